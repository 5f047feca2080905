site_name: Katazuke
site_url: !ENV [KATAZUKE_SITE_URL, ""]
docs_dir: ../../docs
site_dir: ../../target/site
extra:
  source_url: !ENV [KATAZUKE_SOURCE_URL, ""]

strict: true
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn
not_in_nav: /repository/

# pages.py takes the navigation from docs/README.md.
hooks: [pages.py, github_markdown.py, schemas.py, scripts.py]

plugins:
  - search:
      pipeline: [trimmer, stopWordFilter, stemmer]
      # The same words as in stem.js.
      separator: '(?:&\w+;|[^\w.]|\.(?!\d))+'
      fields:
        title: {boost: 10}

theme:
  name: material
  font: false
  features: [content.code.copy, navigation.indexes, navigation.tabs, search.highlight]

markdown_extensions:
  - sane_lists
  - toc:
      permalink: true
      # The same anchors as on GitHub.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}
  - pymdownx.highlight
  - pymdownx.superfences:
      custom_fences:
        - name: mermaid
          class: mermaid
          format: !!python/name:pymdownx.superfences.fence_code_format
