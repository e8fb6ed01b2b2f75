"""Decisions about Erasures: their plan, their next step, and their result."""
