"""Decisions about a Topic's schema: which changes are accepted, and what goes to a registry."""
