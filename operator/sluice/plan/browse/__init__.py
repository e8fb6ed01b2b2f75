"""Decisions and values of `sluice.browse`."""
