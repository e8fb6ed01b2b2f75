"""Decisions about Rewinds, which change a consumer group's committed offsets, and about undoing them."""
