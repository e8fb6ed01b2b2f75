"""Fixtures, pytest plugins and helpers that only the tests use. Code that the tools need too is in `harness`."""
