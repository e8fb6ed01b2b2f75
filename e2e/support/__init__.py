"""Helpers that only the end-to-end scenarios use. The shared helpers are in ``harness.scenarios``."""
