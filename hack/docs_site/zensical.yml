# build.py adds the directories and the navigation. There is no site_url, so the site works at any address.
site_name: Sluice
site_description: A Kubernetes operator for Apache Kafka
use_directory_urls: false
validation:
  invalid_links: true
  invalid_link_anchors: true
theme:
  # The reader's system fonts. The theme would otherwise load fonts from another host.
  font: false
  favicon: assets/logo.svg
  logo: assets/logo.svg
  features:
    - content.code.copy
    - navigation.footer
    - navigation.indexes
    - navigation.path
    - navigation.prune
    - navigation.top
    - search.highlight
    - toc.follow
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      toggle: {icon: lucide/sun, name: Switch to dark mode}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      toggle: {icon: lucide/moon, name: Switch to light mode}
extra_css: [assets/site.css]
markdown_extensions:
  # pages.py sets GitHub's anchor on each heading, in the syntax of this extension.
  - attr_list
  - toc: {permalink: true, toc_depth: 3}
