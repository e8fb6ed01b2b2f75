"""Decisions about a Topic's schema: which changes are accepted, and what is registered in a schema registry."""
