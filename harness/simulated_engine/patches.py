"""Patches that a helper makes without a fixture."""

from contextlib import ExitStack

UNTIL_TEST_ENDS = ExitStack()
