"""Runs single reconcilers on the simulation's test doubles, for the engine's unit tests and for benchmarks."""
