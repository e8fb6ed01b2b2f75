"""Attempts to get records out of held topics."""
