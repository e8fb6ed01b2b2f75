"""When a disk will be full: told in time, not for nothing, and written down only when it matters."""

from collections.abc import Callable
from datetime import UTC, datetime, timedelta

import pytest

from sluice.api.storage_status import BrokerStorage, Room
from sluice.plan.cluster.storage.disk_forecast import DiskSample, assess_disk, forecast_disk, warn_of_full_disk

NOW = datetime(2026, 12, 17, 12, tzinfo=UTC)
GIB = 2**30
SIZE = 100 * GIB


def watched(minutes: int, used: Callable[[float], float], size: int = SIZE) -> list[DiskSample]:
    """Measurements of each minute until now; ``used``: GiB, by hours before now (0 at the end)."""
    return [
        DiskSample(NOW - timedelta(minutes=left), size, size - int(used(left / 60) * GIB))
        for left in range(minutes, -1, -1)
    ]


def room(measured: list[DiskSample], before: Room | None = None) -> Room:
    said = None if before is None else BrokerStorage(broker=1, room=before, size="100Gi", used="1Gi")
    return assess_disk(1, measured, said).room


def test_it_is_the_slope_of_the_last_hours_that_counts() -> None:
    found = forecast_disk(watched(360, lambda ago: 50 - ago))  # a GiB an hour
    assert found.full_at is not None
    assert abs(found.full_at - NOW - timedelta(hours=50)) < timedelta(minutes=5)


def test_nothing_is_foretold_for_longer_than_what_was_watched_allows() -> None:
    def growing(ago: float) -> float:
        return 50 - ago

    assert forecast_disk(watched(60, growing)).full_at is None
    assert forecast_disk(watched(60, growing)).lasts == timedelta(hours=24)
    assert forecast_disk(watched(2, growing)).lasts == timedelta(0)


@pytest.mark.parametrize(
    ("measured", "expected"),
    [
        pytest.param(watched(360, lambda ago: 50.0), Room.ENOUGH, id="nothing is written"),
        pytest.param(watched(360, lambda ago: 50 - ago), Room.FILLING, id="full in two days"),
        pytest.param(watched(360, lambda ago: 50 - ago / 4), Room.ENOUGH, id="full in eight days"),
        pytest.param(watched(10, lambda ago: 50 - 60 * ago), Room.LOW, id="full within the hour, seen after minutes"),
        pytest.param(watched(0, lambda ago: 91.0), Room.LOW, id="nearly full, at the first look"),
        pytest.param(watched(360, lambda ago: 70 - ago % 1), Room.ENOUGH, id="old segments go as new ones come"),
    ],
)
def test_what_becomes_of_a_disk(measured: list[DiskSample], expected: Room) -> None:
    assert room(measured) is expected


def test_a_warning_is_taken_back_only_when_it_is_known_to_be_over() -> None:
    idle = lambda ago: 50.0  # noqa: E731
    assert room(watched(10, idle), Room.FILLING) is Room.FILLING, "this operator has just begun to look"
    assert room(watched(300, idle), Room.FILLING) is Room.ENOUGH
    assert room(watched(360, lambda ago: 88.0), Room.LOW) is Room.LOW, "a little more than a tenth is free"
    assert room(watched(360, lambda ago: 80.0), Room.LOW) is Room.ENOUGH


def test_the_status_changes_when_a_threshold_is_crossed_and_not_with_every_byte() -> None:
    first = assess_disk(1, watched(360, lambda ago: 20.0), None)
    assert first == BrokerStorage(broker=1, room=Room.ENOUGH, size="100Gi", used="20Gi")
    assert assess_disk(1, watched(360, lambda ago: 30.0), first) is first
    filling = assess_disk(1, watched(360, lambda ago: 50 - ago), first)
    assert filling.full_at is not None
    assert filling.full_at.startswith("2026-12-19T14:0")
    assert assess_disk(1, watched(360, lambda ago: 51 - ago), filling) is filling
    assert assess_disk(1, watched(360, lambda ago: 51 - ago, 2 * SIZE), filling).size == "200Gi"


def test_a_forecast_that_did_not_come_true_is_made_anew() -> None:
    before = BrokerStorage(broker=1, room=Room.FILLING, size="100Gi", used="90Gi", full_at="2026-12-17T11:00:00Z")
    again = assess_disk(1, watched(360, lambda ago: 50 - ago), before)
    assert again.full_at is not None
    assert again.full_at > "2026-12-19"


def test_the_forecast_of_a_burst_is_withdrawn_when_the_growth_has_stopped() -> None:
    before = assess_disk(1, watched(10, lambda ago: 70 - 60 * ago), None)
    assert (before.room, before.full_at is None) == (Room.LOW, False)
    assert assess_disk(1, watched(10, lambda ago: 70 - 60 * ago), before) == before
    assert assess_disk(1, watched(15, lambda _: 70.0), before).full_at is None


def test_a_warning_says_what_comes_and_what_to_do() -> None:
    told = warn_of_full_disk(assess_disk(1, watched(360, lambda ago: 50 - ago), None))
    assert "the disk of broker 1 may run out of space (50Gi of 100Gi used)" in told
    assert "the disk will be full at 2026-12-19T14:0" in told
    assert "Raise storage.size in the broker's pool" in told
