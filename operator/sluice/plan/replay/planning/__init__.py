"""Builds a replay's plan: its range, the selected records, its target, and the warnings and refusals."""
