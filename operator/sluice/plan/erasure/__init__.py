"""Decisions about erasures."""
