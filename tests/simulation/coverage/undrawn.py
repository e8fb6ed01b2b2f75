"""The fields on which no check of the simulation depends, each with the reason, and with the tests that have it."""

UNDRAWN = {}
"""By the field's path. A path names one field, so that a new field beside it can't be forgotten."""
