"""Polling for conditions that can't be watched, and the time limit of all waits in tests."""

import time
from collections.abc import Callable
from typing import Final

PATIENCE: Final = 300.0
"""Seconds after which a wait is given up. It ends what hangs, and claims no speed: a busy machine is slow."""


def wait_until(
    condition: Callable[[], bool], what: str | Callable[[], str], *, every: float = 0.05, timeout: float = PATIENCE
) -> None:
    """Ask ``condition`` until it holds. Raises TimeoutError that says ``what`` was waited for."""
    deadline = time.monotonic() + timeout
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited {timeout:g} s in vain: {what if isinstance(what, str) else what()}")
        time.sleep(every)
