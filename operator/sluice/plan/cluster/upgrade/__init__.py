"""Decisions about upgrades: the next step, whether a canary is healthy, and when to roll back."""
