"""Shared parts of all reconcilers: index, queue, connections, conditions."""
