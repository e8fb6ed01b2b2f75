"""Decisions about users' requests to restart or drain a node or to delete stray folders, and their audit entries."""
