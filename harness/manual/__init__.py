"""Reads the manual's pages, so that tests can check their links and run their commands."""
