"""``make docs``: builds the manual into a static site with Zensical.

The Markdown is written for a Git host, and the site adapts to it. ``pages.py`` converts the pages and checks their
links, ``navigation.py`` derives the navigation from the manual's indexes, and ``build.py`` runs Zensical.
"""
