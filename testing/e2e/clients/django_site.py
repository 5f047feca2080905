"""A Django site with time zone support.

Usage: django_site.py OPTION_FILE DATABASE (add-user NAME | join-dates | COMMAND...)
"""

import sys
from datetime import datetime

import django
import pymysql
from django.conf import settings
from django.contrib.auth import get_user_model
from django.core.management import call_command
from django.db.models.functions import TruncDate

# Already January 2 in Tokyo.
DATE_JOINED = datetime.fromisoformat("2024-01-01T20:00:00+00:00")


def configure(option_file: str, database: str) -> None:
    pymysql.install_as_MySQLdb()
    apps = ["auth", "contenttypes", "sessions", "sites", "flatpages"]
    settings.configure(
        DATABASES={
            "default": {
                "ENGINE": "django.db.backends.mysql",
                "NAME": database,
                "OPTIONS": {"read_default_file": option_file},
            }
        },
        INSTALLED_APPS=[f"django.contrib.{app}" for app in apps],
        TIME_ZONE="Asia/Tokyo",
        USE_TZ=True,
    )
    django.setup()


def main() -> None:
    option_file, database, *command = sys.argv[1:]
    configure(option_file, database)
    users = get_user_model().objects
    match command:
        case ["add-user", name]:
            users.create(username=name, date_joined=DATE_JOINED)
        case ["join-dates"]:
            # TruncDate calls CONVERT_TZ, which needs the server's time zone tables.
            for user in users.annotate(day=TruncDate("date_joined")).order_by("id"):
                print(user.username, user.day)
        case _:
            call_command(*command)


if __name__ == "__main__":
    main()
