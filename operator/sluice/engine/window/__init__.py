"""Deletion windows: topics that stay for a while after their objects, and can be restored."""
