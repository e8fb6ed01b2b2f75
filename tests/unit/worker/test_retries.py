"""When a worker tries again, and when it gives up."""

from types import SimpleNamespace

import pytest

from sluice.kafka.record_errors import DeniedError, DoubtError
from sluice.worker import lifecycle
from sluice.worker.errors import UnreachableError
from sluice.worker.lifecycle import Retries

STALL = 100.0


class Clock:
    """A clock that is set."""

    def __init__(self) -> None:
        self.now = 1000.0

    def monotonic(self) -> float:
        return self.now


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> Clock:
    clock = Clock()
    monkeypatch.setattr(lifecycle, "time", clock)
    return clock


@pytest.fixture
def slept(monkeypatch: pytest.MonkeyPatch) -> list[float]:
    """Pauses that were asked for."""
    pauses: list[float] = []

    async def sleep(seconds: float) -> None:
        pauses.append(seconds)

    monkeypatch.setattr(lifecycle, "asyncio", SimpleNamespace(sleep=sleep))
    monkeypatch.setattr(lifecycle, "random", SimpleNamespace(uniform=lambda low, high: 1.0))
    return pauses


def test_a_denial_is_waited_for_from_its_first_moment(clock: Clock) -> None:
    tried = Retries(STALL)
    clock.now += 60  # nothing moved for a minute, which is no denial
    tried.check(DeniedError("no right"))
    clock.now += 19
    tried.check(DeniedError("no right"))
    clock.now += 2
    with pytest.raises(DeniedError):
        tried.check(DeniedError("no right"))


def test_a_worker_gives_up_when_nothing_has_moved_for_too_long(clock: Clock) -> None:
    tried = Retries(STALL)
    clock.now += STALL
    tried.progress()
    clock.now += STALL
    tried.check(DoubtError("connection lost"))
    clock.now += 1
    with pytest.raises(UnreachableError, match="no progress for 101 s: connection lost"):
        tried.check(DoubtError("connection lost"))


async def test_pauses_grow_until_something_is_copied(clock: Clock, slept: list[float]) -> None:
    tried = Retries(STALL)
    for _ in range(9):
        await tried.wait()
    assert slept == [0.05, 0.1, 0.2, 0.4, 0.8, 1.6, 3.2, 5.0, 5.0]
    clock.now += 1
    tried.progress()
    await tried.wait()
    await tried.wait()
    assert slept[9:] == [0.05, 0.1]
