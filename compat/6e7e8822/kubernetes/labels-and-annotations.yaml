{expanded-for-restore: mysql.katazuke.dev/expanded-for-restore, expanded-from: mysql.katazuke.dev/expanded-from, force-upgrade: mysql.katazuke.dev/force-upgrade,
  ignore-backups: mysql.katazuke.dev/ignore-backups, ignore-volumes: mysql.katazuke.dev/ignore-volumes, maintenance-state: mysql.katazuke.dev/maintenance-state,
  proxy: mysql.katazuke.dev/proxy, restart-request: mysql.katazuke.dev/restart-request, restarted-at: kubectl.kubernetes.io/restartedAt,
  start-maintenance: mysql.katazuke.dev/start-maintenance}
