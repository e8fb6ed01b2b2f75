"""A pytest plugin that keeps other workers idle while a scenario that must run alone is running.

Such a scenario stops the API server, takes a machine away or removes the operator. So a worker holds a lock for as
long as it touches Kubernetes: also while fixtures of any scope start and end, and between the tests of a module,
whose fixtures may have pods.
"""

from collections.abc import Generator
from contextlib import ExitStack
from typing import Final

import pytest

from harness.builds.cache import locked

ALONE: Final = "alone"
"""Mark of scenarios that nothing may run beside."""
LOCK: Final = "e2e-operator"


class _Turn:
    """The lock, as this worker holds it."""

    def __init__(self) -> None:
        self._held = ExitStack()
        self._shared: bool | None = None

    def take(self, *, shared: bool) -> None:
        if self._shared is not shared:
            self.leave()  # two that share it would wait for each other
            self._held.enter_context(locked(LOCK, shared=shared))
            self._shared = shared

    def leave(self) -> None:
        self._held.close()
        self._shared = None


_TURN: Final = _Turn()


def runs_alone(item: pytest.Item) -> bool:
    """Whether a scenario has the mark."""
    return item.get_closest_marker(ALONE) is not None


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_protocol(item: pytest.Item, nextitem: pytest.Item | None) -> Generator[None, object, object]:
    """Hold the lock from before a scenario's first fixture starts until its last one has ended."""
    _TURN.take(shared=True)
    try:
        return (yield)
    finally:
        if runs_alone(item) or nextitem is None or nextitem.path != item.path:
            _TURN.leave()


@pytest.fixture(autouse=True)
def alone_if_marked(request: pytest.FixtureRequest) -> None:
    """Wait until no other worker does anything. Fixtures of modules and of the session have started beside others."""
    if runs_alone(request.node):
        _TURN.take(shared=False)
