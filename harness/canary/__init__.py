"""Harmful and harmless changes to a cluster with real clients, for the canary benchmark and its scenarios."""
