"""Decisions of a primary's operator when a standby is promoted."""
