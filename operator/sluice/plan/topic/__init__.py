"""Decisions about Topics: which settings have to change, what needs a confirmation, and when records are deleted."""
