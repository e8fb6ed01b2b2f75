"""Forecast of the time at which a broker's disk is full, and the thresholds for a warning.

Growth is the slope of a line through the measurements of the last hours (Kafka deletes whole segments, so that a
disk in balance goes up and down). A forecast reaches at most a multiple of the observed time ahead. So a disk that is
full within the hour is reported after minutes, and a disk that is full within days after hours. An operator that has
just started neither raises a false warning nor withdraws a warning.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from itertools import pairwise
from statistics import linear_regression
from typing import Final

from sluice.api.storage_status import BrokerStorage, Room
from sluice.plan.cluster.nodes.termination_message import FullDisk
from sluice.plan.cluster.storage.shared_file_systems import has_ample_space, is_shared
from sluice.plan.text import format_bytes

WINDOW: Final = timedelta(hours=6)
"""The period over which growth is measured."""
_AHEAD: Final = 24
"""A forecast reaches at most this multiple of the observed time ahead."""
_FEWEST: Final = 5
"""The fewest measurements that allow a forecast."""
_SHORTEST: Final = timedelta(minutes=30)
"""The shortest time that shows a disk's lasting growth. Kafka deletes old segments only every five minutes."""
_RESIZED: Final = 0.01
"""A file system whose size changes by this share was expanded, which also changes its own overhead."""
_FILLING: Final = (timedelta(days=3), timedelta(days=4))
"""Time left below which a disk starts to count as filling, and time left above which that ends."""
_LOW: Final = (timedelta(hours=6), timedelta(hours=12))
_SHARE_FREE: Final = (0.10, 0.15)
"""Free share below which a disk starts to count as low, and free share above which that ends."""


@dataclass(frozen=True, slots=True)
class DiskSample:
    """One measurement of a disk, in bytes. ``is_copying``: replicas were being moved, restored or caught up."""

    at: datetime
    size: int
    free: int
    is_copying: bool = False

    @property
    def used(self) -> int:
        """Bytes used on the volume, by Kafka and by anything else."""
        return self.size - self.free


@dataclass(frozen=True)
class DiskForecast:
    """The time for which a disk will have room.

    Attributes:
        lasts: time until the disk is full, or the forecast's horizon if the disk lasts longer.
        full_at: the time at which the disk is full; None if that can't be forecast.
    """

    lasts: timedelta
    full_at: datetime | None = None


@dataclass(frozen=True)
class DiskGrowth:
    """A disk's growth in bytes a second, and the time for which it may be extrapolated."""

    rate: float
    horizon: timedelta


def measure_growth(measured: Sequence[DiskSample], period: timedelta) -> DiskGrowth | None:
    """The growth that producers have caused within the latest ``period``; None if too little of it was measured.

    Times in which replicas were copied are left out, since copying is fast, and ends by itself.
    """
    # Running totals of time and of growth, over only the intervals that count.
    seconds, used = [0.0], [0]
    for first, second in pairwise(measured):
        is_resized = abs(second.size - first.size) > _RESIZED * first.size
        if measured[-1].at - second.at < period and not (first.is_copying or second.is_copying or is_resized):
            seconds.append(seconds[-1] + (second.at - first.at).total_seconds())
            used.append(used[-1] + second.used - first.used)
    observed = timedelta(seconds=seconds[-1])
    if len(seconds) < _FEWEST or observed < _SHORTEST:
        return None
    return DiskGrowth(linear_regression(seconds, used).slope, _AHEAD * observed)


def forecast_disk(measured: Sequence[DiskSample]) -> DiskForecast:
    """Forecast when a disk is full, from a straight line through its measurements (oldest first).

    The forecast looks ahead only for a multiple of the observed time. A disk that lasts longer gets no ``full_at``.
    """
    if len(measured) < _FEWEST:
        return DiskForecast(timedelta(0))
    latest, started_at = measured[-1], measured[0].at
    horizon = _AHEAD * (latest.at - started_at)
    seconds = [(sample.at - started_at).total_seconds() for sample in measured]
    growth = linear_regression(seconds, [sample.used for sample in measured]).slope if horizon else 0.0
    if growth <= 0 or latest.free / growth > horizon.total_seconds():
        return DiskForecast(horizon)
    left = timedelta(seconds=latest.free / growth)
    return DiskForecast(left, latest.at + left)


def assess_disk(
    broker: int,
    measured: Sequence[DiskSample],
    before: BrokerStorage | None,
    *,
    claimed: int | None = None,
    stored: int | None = None,
) -> BrokerStorage:
    """A disk's entry in the status.

    To avoid needless status writes, the previous entry ``before`` is returned unless the disk's level or size has
    changed, or its forecast is far from the previous one.

    Args:
        measured: measurements, the oldest first; at least one.
        claimed: the size of the broker's PersistentVolumeClaim.
        stored: the size of the broker's replicas, which only matters if `may_need_no_warning`.
    """
    latest = measured[-1]
    forecast = forecast_disk(measured)
    room = _room(latest, forecast, before.room if before is not None else Room.ENOUGH)
    is_within_claim = claimed is not None and stored is not None and stored < claimed
    if is_within_claim and may_need_no_warning(latest, claimed, before):
        room = Room.ENOUGH
    # None instead of False leaves the field out of the status.
    shared = True if is_shared(latest.size, claimed) else None
    if before is not None and (before.room, before.size, before.shared) == (room, format_bytes(latest.size), shared):
        time_left = datetime.fromisoformat(before.full_at) - latest.at if before.full_at else None
        if time_left is None or not _is_outdated(time_left, forecast):
            return before
    return BrokerStorage(
        broker=broker,
        room=room,
        size=format_bytes(latest.size),
        used=format_bytes(latest.used),
        full_at=f"{forecast.full_at:%Y-%m-%dT%H:%M:00Z}" if forecast.full_at and room is not Room.ENOUGH else None,
        shared=shared,
    )


def may_need_no_warning(now: DiskSample, claimed: int | None, before: BrokerStorage | None) -> bool:
    """Whether a disk is a shared file system with so much free space that only a broker beyond its claim is at risk."""
    if claimed is None or not is_shared(now.size, claimed):
        return False
    is_warning = before is not None and before.room is not Room.ENOUGH
    return has_ample_space(now.free, claimed, is_warning=is_warning)


def add_full_disks(
    measured: Iterable[BrokerStorage], full: Mapping[int, FullDisk], claims: Mapping[int, int]
) -> list[BrokerStorage]:
    """The entries of ``status.storage``: the measured disks, and the ``full`` disks on which brokers are waiting."""
    disks = {disk.broker: disk for disk in measured}
    for broker, disk in full.items():
        disks[broker] = BrokerStorage(
            broker=broker,
            room=Room.LOW,
            size=format_bytes(disk.size),
            used=format_bytes(disk.size - disk.free),
            shared=True if is_shared(disk.size, claims.get(broker)) else None,
        )
    return [disks[broker] for broker in sorted(disks)]


def warn_of_full_disk(disk: BrokerStorage, grow_to: str | None = None, *, has_pool: bool = True) -> str:
    """The warning about a disk that may run out of space, with advice.

    ``grow_to`` is the ``storage.growTo`` of the broker's pool, and ``has_pool`` is whether that pool is still in the
    spec.
    """
    if grow_to is not None and not disk.shared:
        return (
            f"the disk of broker {disk.broker} is filling up ({disk.used} of {disk.size} used). Sluice expands the "
            f"volume up to storage.growTo ({grow_to}), and the cluster's VolumesCanGrow condition reports if it can't"
        )
    when = (
        f" At its recent growth rate, the disk will be full at {disk.full_at}, and the broker will then stop."
        if disk.full_at
        else ""
    )
    remedy = "Raise storage.size in the broker's pool, or shorten the retention of topics"
    if disk.shared:
        remedy = (
            "The volume is part of a larger file system that other programs may also write to, so a larger "
            "storage.size doesn't help. Free up space in that file system, or shorten the retention of topics"
        )
    elif not has_pool:
        remedy = (
            "The broker's pool is no longer in the spec. If the pool had storage.growTo, Sluice still expands the "
            "volume. Otherwise raise the size in its PersistentVolumeClaim, or shorten the retention of topics"
        )
    return f"the disk of broker {disk.broker} may run out of space ({disk.used} of {disk.size} used).{when} {remedy}"


def _is_outdated(left: timedelta, ahead: DiskForecast) -> bool:
    """Whether the time ``left`` by an earlier forecast is over, or is off by more than a factor of two."""
    left += timedelta(minutes=1)  # the status has whole minutes
    return (
        left <= timedelta(0)
        or ahead.lasts > 2 * left
        or (ahead.full_at is not None and 2 * ahead.lasts + timedelta(minutes=2) < left)
    )


def _room(now: DiskSample, ahead: DiskForecast, before: Room) -> Room:
    """Rate a disk by its free share and its forecast, given its previous rating ``before``.

    Each limit is a pair. A warning starts below the first value and ends above the second, so that it doesn't flap.
    """
    free_share = now.free / now.size if now.size else 0.0
    will_fill_up = ahead.full_at is not None
    if free_share < _SHARE_FREE[0] or (will_fill_up and ahead.lasts < _LOW[0]):
        return Room.LOW
    if before is Room.LOW and (free_share < _SHARE_FREE[1] or ahead.lasts < _LOW[1]):
        return Room.LOW
    if (will_fill_up and ahead.lasts < _FILLING[0]) or (before is not Room.ENOUGH and ahead.lasts < _FILLING[1]):
        return Room.FILLING
    return Room.ENOUGH
