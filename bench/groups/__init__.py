"""Benchmark of consumer groups."""
