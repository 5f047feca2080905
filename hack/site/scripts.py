"""Adds the scripts for diagrams and for the search, so that the site needs no other host."""

import posixpath
from pathlib import Path

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files
from mkdocs.structure.pages import Page

HERE = Path(__file__).resolve().parent
MERMAID = "assets/javascripts/mermaid.min.js"
# `build` unpacks it.
MERMAID_SOURCE = HERE.parents[1] / "target/site-tools/package/dist/mermaid.min.js"
# The weight of each folder in the search. A user looks for a procedure first.
BOOSTS = {"guide": 2, "runbooks": 2, "internals": 0.5, "repository": 0.5}


def on_files(files: Files, config: MkDocsConfig) -> None:
    files.append(File.generated(config, MERMAID, abs_src_path=str(MERMAID_SOURCE)))
    (worker,) = (file for file in files if Path(file.src_uri).match("workers/search.*.min.js"))
    worker.content_string = (HERE / "stem.js").read_text(encoding="utf-8") + worker.content_string


def on_page_content(html: str, page: Page, **_: object) -> str:
    page.meta["search"] = {"boost": BOOSTS.get(page.url.split("/")[0], 1)}
    # The theme fetches Mermaid from another host, unless the page has loaded it.
    if 'class="mermaid"' not in html:
        return html
    return f'{html}<script src="{posixpath.relpath(f"/{MERMAID}", f"/{page.url}")}"></script>'
