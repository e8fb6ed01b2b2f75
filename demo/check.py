"""Checks a replay or a restore, by comparing what an independent client read with the input and the source topic.

Pure: lists in, findings out. Nothing here knows Sluice.
"""

import datetime
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from demo.flights import Event
from harness.replay_checks.checker import by_partition
from harness.scenarios.kafka import Content, Read
from harness.scenarios.region_clients import RegionClients, count_violations


@dataclass(frozen=True)
class Finding:
    """One thing that was checked."""

    holds: bool
    text: str


def judge(
    expected: Sequence[Event],
    source: Sequence[Read],
    target: Sequence[Read],
    start: datetime.datetime,
    end: datetime.datetime,
) -> list[Finding]:
    """Check that ``target`` is exactly the part of ``source`` from ``start`` to before ``end``.

    ``expected`` is that part of the input, before Kafka ever saw it. ``source`` and ``target`` are whole topics, in the
    order of each partition.
    """
    first, last = start.timestamp() * 1000, end.timestamp() * 1000
    in_range = [read for read in source if first <= read.timestamp < last]
    return [*_compare_with_input(expected, target, "month"), _same_order(in_range, target)]


def check_restore(
    expected: Sequence[Event],
    lost: Sequence[Read],
    restored: Sequence[Read],
    lost_offsets: Mapping[int, int],
    restored_offsets: Mapping[int, int],
) -> list[Finding]:
    """Check that a restored topic is the lost one, and that a group has the same records still to read.

    The offsets are the group's, by partition. A restore may change them, so records are compared.
    """
    unread, unread_now = _select_unread(lost, lost_offsets), _select_unread(restored, restored_offsets)
    skipped, repeated = (unread - unread_now).total(), (unread_now - unread).total()
    position = f"{unread_now.total():,} records left to read, {skipped:,} skipped, {repeated:,} to be read again"
    return [
        *_compare_with_input(expected, restored, "year"),
        _same_order(lost, restored),
        Finding(unread == unread_now, f"the group's position: {position}"),
    ]


def check_switchover(
    expected: Sequence[Event], before: Sequence[Read], after: Sequence[Read], old: RegionClients, new: RegionClients
) -> list[Finding]:
    """Check the new primary's topic. ``before`` is the old primary's topic before the clients started."""
    flights = [read for read in after if read.headers]  # the running producers set no headers
    found = count_violations([old, new], after)

    def expect_none(subject: str, *kinds: str) -> Finding:
        counts = ", ".join(f"{found[kind]:,} {kind}" for kind in kinds)
        return Finding(not any(found[kind] for kind in kinds), f"{subject}: {counts}")

    written = (
        f"{len(old.acknowledged):,} records written in the {old.name}, {len(new.acknowledged):,} in the {new.name}"
    )
    read = f"{len(old.list_committed()):,} records in the {old.name}, {len(new.list_committed()):,} in the {new.name}"
    return [
        *_compare_with_input(expected, flights, "year"),
        _same_order(before, flights),
        expect_none(written, "lost", "doubled", "out of order"),
        expect_none(f"the {old.name} closed before the {new.name} opened", "acknowledged too late"),
        expect_none(f"the group read {read}", "skipped", "repeated"),
    ]


def _select_unread(reads: Sequence[Read], offsets: Mapping[int, int]) -> Counter[Content]:
    return Counter(read.content for read in reads if read.offset >= offsets.get(read.partition, 0))


def _compare_with_input(expected: Sequence[Event], target: Sequence[Read], period: str) -> list[Finding]:
    wanted: Counter[Content] = Counter((e.key, e.value, e.timestamp, tuple(e.headers)) for e in expected)
    found = Counter(read.content for read in target)
    missing, surplus = wanted - found, found - wanted
    twice = sum(count - 1 for count in found.values() if count > 1)
    unknown = sum(count for content, count in surplus.items() if content not in wanted)
    return [
        Finding(
            len(target) == len(expected),
            f"count: {len(target):,} records in the target, {len(expected):,} flights in the input's {period}",
        ),
        Finding(twice == 0, f"nothing twice: {twice:,} repeated records"),
        Finding(unknown == 0, f"nothing else: {unknown:,} records that aren't flights of the {period}"),
        Finding(
            not missing,
            "keys, values, headers and timestamps are the input's: "
            f"{sum(missing.values()):,} flights missing or changed",
        ),
    ]


def _same_order(source: Sequence[Read], target: Sequence[Read]) -> Finding:
    """Every partition of the target is the same partition of the source, record by record; so is every key's order."""
    theirs, ours = by_partition(source), by_partition(target)
    differing = sorted(p for p in theirs.keys() | ours.keys() if theirs.get(p) != ours.get(p))
    keys = len({read.key for read in target if read.key is not None})
    if differing:
        return Finding(False, f"order: partitions {differing} of the target aren't in the order of the source")
    return Finding(True, f"order: every partition, and so each of {keys:,} keys, is in the order of the source")
