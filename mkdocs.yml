# `make site` builds the manual. The navigation comes from docs/README.md.
site_name: topicfs
site_dir: build/site
strict: true
# Links name HTML files, so the site also works without a web server.
use_directory_urls: false
hooks:
  - packaging/tools/site/hooks.py
theme:
  name: material
  custom_dir: packaging/tools/site/theme
  # The default fonts are loaded from another host.
  font: false
  features:
    - navigation.tabs
    - toc.integrate
plugins:
  - search:
      # Dots and underscores stay in a word, so that settings and metrics are found by name.
      separator: '[\s\-/=@,:"()]+'
