"""Remembers which offsets of a partition can be read, and their records' times. All groups share this data.

One Fetch reads at one offset of each partition, however many groups there are. So what was read is remembered, and a
position in between gets its time from the records around it, and from when the partition's end passed it.

A record's age counts from its arrival. Its timestamp tells that more exactly than scans do, unless it is far from what
they saw: replays, mirrors and stream processors write earlier times, and some clients none.
"""

from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Collection, Iterable, Sequence
from typing import Final, NamedTuple

from sluice.plan.group.lag import Lag, PartitionEnds, UnknownLag

TOLERANCE_MS: Final = 15_000
"""Largest error of an age. A position whose age is less certain is read with another request."""
ROUGH_SHARE: Final = 0.1
"""Largest error, as a share of the age, that is still reported when a scan has no request left."""
LATENCY_MS: Final = 5_000
"""A record counts as punctual if its time is within this of its arrival."""
MOST_RUNS: Final = 64
MOST_ARRIVALS: Final = 1024
RECHECK_MS: Final = 600_000
"""Interval at which positions that stand still are read again, because compaction may have removed their records."""
WAITING_MS: Final = 120_000
"""Time after which a group that stands still inside an open transaction counts as waiting for it. Consumers of
uncommitted records move on there; others get there by a start at the end."""
_STANDING_TURN: Final = 4
"""Positions that stand still go before the newest one in every fourth scan."""


class OffsetRun(NamedTuple):
    """Offsets from ``start`` to before ``end``, of which those before ``first`` have no record that can be read.

    If ``first < end``, the last offset has one, and the records' times lie from ``earliest_ms`` to ``latest_ms``.
    """

    start: int
    first: int
    end: int
    earliest_ms: int = 0
    latest_ms: int = 0

    @property
    def readable(self) -> bool:
        """Whether the offset range has a record that consumers get."""
        return self.first < self.end


def _estimate_age(arrival: tuple[int, int, float], now_ms: int, *, is_exact: bool) -> tuple[float, float] | None:
    """A record's age in seconds, and the seconds by which it may be lower; None if its arrival is too uncertain.

    ``arrival`` has the earliest and the latest possible time in milliseconds, and a fraction that estimates where
    between them the record arrived. ``is_exact`` means that the record's timestamp was read.
    """
    earliest, latest, share = arrival
    time = earliest + (latest - earliest) * share
    if latest - earliest <= 2 * TOLERANCE_MS:
        # Keep the estimate within the tolerance of both bounds, and so of the true time.
        time = min(max(time, latest - TOLERANCE_MS), earliest + TOLERANCE_MS)
    elif latest - earliest > ROUGH_SHARE * (now_ms - latest):
        return None
    seconds = max(0.0, round(now_ms - time) / 1000)
    doubt = 0.0 if is_exact else (latest - time) / 1000
    return seconds, doubt


class Timeline:
    """Maps one partition's offsets to the times of their records, to give lag in seconds with few Fetch requests.

    Attributes:
        ends: its first and end offset.
        stable: its last stable offset. Records from there on may still be aborted.
    """

    def __init__(self, ends: PartitionEnds, now_ms: int) -> None:
        self.ends = ends
        self.stable = ends.end
        self._runs: list[OffsetRun] = []
        """The offset ranges that were fetched, in order, with the times of their records."""
        self._starts: list[int] = []
        """The start of each run, for binary search."""
        self._arrived = array("q", [ends.end])
        """End offsets, and in ``_arrived_ms`` when they were seen."""
        self._arrived_ms = array("q", [now_ms])
        self._watched_from = ends.end
        """Offset from which the end was seen often enough to tell each arrival within the tolerance."""
        self._punctual = False
        """Whether the last record that was read has about the time of its arrival."""
        self._compared_from = 0
        """Offset from which no record is known to differ from that."""
        self._stood: Collection[int] = ()
        """The groups' positions in the last scan, except those at the end."""
        self._unstable_since: dict[int, int] = {}
        """Positions beyond the last stable offset, and when they were first seen there."""
        self._recheck: set[int] = set()
        """Positions to read again, because compaction may have removed their records."""
        self._rechecked_ms = now_ms
        self._scans = 0

    # Learning

    def record_ends(self, ends: PartitionEnds, stable: int, now_ms: int) -> None:
        """Record the partition's present start, end and last stable offset, and so when records arrived.

        ``_arrived`` lists the end offsets that scans have seen, and ``_arrived_ms`` their times. ``_runs`` are the
        offset ranges that were fetched.
        """
        # After a long gap between scans, the arrival of the new records is known only roughly.
        if ends.end != self.ends.end and not 0 <= now_ms - self._arrived_ms[-1] <= 2 * TOLERANCE_MS - LATENCY_MS:
            self._watched_from = ends.end
        if ends.end < self.ends.end or now_ms < self._arrived_ms[-1]:  # records were lost, or the clock was set back
            self._set_runs([])
            self._arrived, self._arrived_ms = array("q", [ends.end]), array("q", [now_ms])
            self._compared_from = 0
        elif len(self._arrived) > 1 and self._arrived[-2] == ends.end:
            # While the end doesn't move, two entries are enough: its first and its latest sighting.
            self._arrived_ms[-1] = now_ms
        else:
            self._arrived.append(ends.end)
            self._arrived_ms.append(now_ms)
            self._forget_arrivals(len(self._arrived) - MOST_ARRIVALS)
        # Records that were fetched beyond the previous stable offset may have been aborted since.
        if stable != self.stable and self._runs and self._runs[-1].end > self.stable:
            self._set_runs([run for run in self._runs if run.end <= self.stable])
        self.ends, self.stable = ends, stable

    def record_runs(self, runs: Sequence[OffsetRun]) -> None:
        """Record consecutive fetched offset ranges with their times, in place of what was known of these offsets."""
        start, end = runs[0].start, runs[-1].end
        self._recheck = {position for position in self._recheck if not start <= position < end}
        before, after = self._runs[: bisect_left(self._starts, start)], self._runs[bisect_left(self._starts, end) :]
        # A known run that overlaps the new ones is dropped. Its first part is kept only if that has no readable record.
        if before and before[-1].end > start:
            cut = before.pop()
            if cut.first >= start:
                before.append(OffsetRun(cut.start, start, start))
        self._set_runs([*before, *runs, *after])
        if (run := next((run for run in runs if run.readable), None)) is not None:
            self._compare_with_arrival(run)

    def finish_scan(self, positions: Collection[int], now_ms: int) -> None:
        """End a scan of all groups: record their ``positions``, and drop the offsets and times that none needs.

        A *run* is an offset range that was fetched, and an *arrival* is an end offset with the time at which it was
        seen.
        """
        self._scans += 1
        self._stood = array("q", [position for position in positions if position < self.ends.end])
        self._unstable_since = {
            position: self._unstable_since.get(position, now_ms) for position in self._stood if position > self.stable
        }
        # Compaction may have removed the records at these positions, so they are fetched again from time to time.
        if abs(now_ms - self._rechecked_ms) >= RECHECK_MS:
            self._rechecked_ms = now_ms
            self._recheck = set(self._stood)

        lowest = min(positions, default=self.ends.end)
        # The last arrival up to the lowest position stays, because it shows the earliest time of the next record.
        self._forget_arrivals(bisect_right(self._arrived, lowest) - 1)
        # Keep the run at the lowest position and the one before it, because they bound the times of unread records.
        first_needed_run = bisect_right(self._starts, lowest) - 2
        if first_needed_run > 0:
            self._set_runs(self._runs[first_needed_run:])
        while len(self._runs) > MOST_RUNS and (spare := self._find_spare_runs(positions)):
            self._set_runs([run for index, run in enumerate(self._runs) if index not in spare])

    # Answers

    def lag(self, position: int | None, now_ms: int) -> Lag:
        """The lag in records and seconds at a committed offset, or at the partition's start for None.

        The age is that of the next readable record. Its timestamp is known if it was fetched, and is otherwise
        estimated from the records around it. The timestamp is then corrected by the time at which the record was seen
        to arrive.
        """
        start, end = self.ends
        if position is not None and position > end:
            return Lag(None, None, in_range=False)
        in_range = position is None or position >= start
        reads_from = start if position is None else max(position, start)
        offset, next_run_index, known_run = self._next(reads_from)
        if offset >= end:
            return Lag(0, 0.0, in_range)
        blocked = self.stable <= offset and self._waits_for_transaction(position or 0, now_ms)
        # The earliest and the latest possible time, and a fraction that estimates where between them the record is.
        if known_run is None:
            timestamps = self._bounds(offset, next_run_index, now_ms)
        else:
            timestamps = (known_run.earliest_ms, known_run.latest_ms, 0.0)
        if timestamps is None:
            return Lag(end - offset, None, in_range, blocked=blocked)
        arrival = self._arrival(offset, *timestamps)
        if arrival is None:
            _, latest_ms, _ = timestamps
            missing = None if latest_ms >= 0 else UnknownLag.TIMESTAMP
            return Lag(end - offset, None, in_range, missing=missing, blocked=blocked)
        is_exact = known_run is not None and arrival == timestamps
        age = _estimate_age(arrival, now_ms, is_exact=is_exact)
        seconds, doubt = (None, 0.0) if age is None else age
        return Lag(end - offset, seconds, in_range, doubt, blocked=blocked)

    def _waits_for_transaction(self, position: int, now_ms: int) -> bool:
        """Whether a group is at most at the last stable offset, or has stood beyond it for `WAITING_MS`."""
        waited_ms = now_ms - self._unstable_since.get(position, now_ms)
        return position <= self.stable or waited_ms >= WAITING_MS

    def choose_offset(self, positions: Collection[int], now_ms: int) -> int:
        """Choose the one offset at which this scan fetches, so that it reveals most about the groups' ``positions``.

        A position is *unread* if its next record hasn't been fetched, and *unmoved* if the last scan saw it too.
        """
        start, end = self.ends
        unmoved = sorted({*positions}.intersection(self._stood))
        unread_offsets = [offset for position in unmoved if (offset := self._find_unread(position)) is not None]

        # No record is known from this offset on, so the group that stands still there may have no lag at all.
        if unread_offsets and unread_offsets[-1] > self._last_readable():
            return unread_offsets[-1]

        # The group that is furthest behind comes next, if the time of its next record is only roughly known.
        lowest_position = max(start, min(positions, default=end))
        oldest_offset = self._find_unread(lowest_position)
        if oldest_offset is not None and oldest_offset < end and self._is_vague(oldest_offset, now_ms):
            return oldest_offset

        # Otherwise, the unmoved positions take turns with the newest position, unless that needs no fetch.
        newest_offset = self._choose_newest_offset(positions)
        waiting_offsets = unread_offsets or [position for position in unmoved if position in self._recheck]
        is_turn_of_unmoved = newest_offset == end or self._scans % _STANDING_TURN == 0
        if waiting_offsets and is_turn_of_unmoved:
            # The lowest goes first, because its batches also cover the positions just after it. A fetch at one of
            # those would replace what is known of the lowest, and both lags would alternate by a transaction's marker.
            return waiting_offsets[0]
        return newest_offset

    def _choose_newest_offset(self, positions: Iterable[int]) -> int:
        """The offset to fetch at for the highest position that isn't the end; the end if its next record is known."""
        end = self.ends.end
        highest_position = max((position for position in positions if position != end), default=end)
        offset = self._find_unread(highest_position)
        return end if offset is None else offset

    def choose_extra_offset(self, positions: Iterable[int], now_ms: int, *, all_stand: bool) -> int | None:
        """Choose an offset for an extra Fetch, where a group may have no lag or its age is too vague; otherwise None.

        Of the vague offsets, the middle one is chosen, because its time also narrows down the others. ``all_stand`` is
        whether to treat all positions as unmoved, and not only those that the last scan saw too.
        """
        last_readable = self._last_readable()
        unread = self._map_unread_offsets(positions, last_readable)
        behind = sorted(offset for offset in unread if offset < self.ends.end)
        standing = set() if all_stand else set(self._stood)
        for offset in reversed(behind):
            # No record is known after this offset, so a group that stands still there may have read everything.
            if offset > last_readable and (all_stand or unread[offset] in standing):
                return offset
        vague = [offset for offset in behind if self._is_vague(offset, now_ms)]
        return vague[len(vague) // 2] if vague else None

    def _map_unread_offsets(self, positions: Iterable[int], last_readable: int) -> dict[int, int]:
        """For the ``positions`` whose next record wasn't fetched, map the offset to fetch at to the position.

        While records are *punctual*, which means that their timestamps match their arrival, a position needs no fetch
        if scans watched its record arrive and a readable record is known at or after it.
        """
        timed_from = self.ends.end
        if self._punctual:
            timed_from = max(self._watched_from, self._arrived[0], self._compared_from)
        unread = {}
        for position in positions:
            if timed_from <= position <= last_readable:
                continue
            offset = self._find_unread(position)
            if offset is not None:
                unread[offset] = position
        return unread

    # Inside

    def _next(self, at: int) -> tuple[int, int, OffsetRun | None]:
        """The first offset from ``at`` on that may be readable, the index of the run after it, and its own run."""
        index = bisect_right(self._starts, at)
        while index and at < (run := self._runs[index - 1]).end:
            if run.first < run.end:
                return max(at, run.first), index, run
            at = run.end
            index = bisect_right(self._starts, at)
        return at, index, None

    def _find_unread(self, position: int) -> int | None:
        """The offset to read at for a position; None if its next record is known."""
        at, _, known = self._next(max(position, self.ends.start))
        return at if known is None else None

    def _is_vague(self, at: int, now_ms: int) -> bool:
        bounds = self._bounds(at, bisect_right(self._starts, at), now_ms)
        return bounds is None or bounds[1] - bounds[0] > 2 * TOLERANCE_MS

    def _bounds(self, at: int, index: int, now_ms: int) -> tuple[int, int, float] | None:
        """Estimate the time of the record at offset ``at``, which wasn't fetched; None if nothing earlier is known.

        The result is the earliest and the latest possible time, and the fraction of the way between them at which the
        offset lies. ``index`` is that of the first fetched range (run) after the offset.
        """
        # The offset and time of the nearest fetched record on each side.
        low, high = self._find_neighbours(index)
        # If timestamps match arrivals, the scans before and after the record's arrival may give tighter bounds.
        first_seen_in = bisect_right(self._arrived, at)
        if self._punctual and at >= self._compared_from and 0 < first_seen_in < len(self._arrived):
            not_before = self._arrived_ms[first_seen_in - 1] - LATENCY_MS
            not_after = self._arrived_ms[first_seen_in]
            if low is None or low[1] < not_before:
                low = self._arrived[first_seen_in - 1], not_before
            if high is None or high[1] > not_after:
                high = self._arrived[first_seen_in], not_after
        if low is None:
            return None
        low_offset, low_ms = low
        high_offset, high_ms = high or (self.ends.end, max(now_ms, low_ms))
        if high_ms < low_ms:  # records aren't in order of time
            return high_ms, low_ms, 0.5
        return low_ms, high_ms, (at - low_offset) / (high_offset - low_offset)

    def _find_neighbours(self, index: int) -> tuple[tuple[int, int] | None, tuple[int, int] | None]:
        """Offset and time of the nearest known record in the two runs before ``index``, and in the two from it on."""
        before = after = None
        for run in self._runs[max(0, index - 2) : index]:
            if run.first < run.end:
                before = run.end - 1, run.earliest_ms
        for run in self._runs[index : index + 2]:
            if run.first < run.end:
                after = run.first, run.latest_ms
                break
        return before, after

    def _arrival(self, at: int, earliest: int, latest: int, share: float) -> tuple[int, int, float] | None:
        """The bounds of the time at which the record at offset ``at`` arrived in Kafka; None if nothing shows them.

        ``earliest`` and ``latest`` bound its timestamp (-1 if it has none), and ``share`` is the estimated fraction of
        the way between them. The result has the same form. The timestamp is trusted only as far as it fits between the
        scans before and after the arrival, whose end offsets and times are in ``_arrived`` and ``_arrived_ms``.
        """
        arrived, first_seen_in = self._arrived, bisect_right(self._arrived, at)
        not_after = self._arrived_ms[first_seen_in]
        if first_seen_in == 0:
            # The record was already there at the oldest scan that is remembered.
            return None if earliest < 0 else (min(earliest, not_after), min(latest, not_after), share)
        not_before = self._arrived_ms[first_seen_in - 1]
        if latest < not_before - LATENCY_MS or earliest > not_after:
            # The timestamp doesn't fit, so only the scans count. After a long gap between them, no fetch would
            # reveal more, so the record counts as having arrived shortly before it was first seen.
            share = (at - arrived[first_seen_in - 1]) / (arrived[first_seen_in] - arrived[first_seen_in - 1])
            return max(not_before, not_after - 2 * TOLERANCE_MS), not_after, share
        return max(earliest, not_before - LATENCY_MS), min(latest, not_after), share

    def _last_readable(self) -> int:
        return next((run.end - 1 for run in reversed(self._runs) if run.readable), -1)

    def _compare_with_arrival(self, run: OffsetRun) -> None:
        """Arrivals stand in for records' times only from a punctual record on, and until one isn't."""
        mark = bisect_right(self._arrived, run.first)
        if not 0 < mark < len(self._arrived) or run.first < self._compared_from:
            return
        punctual = self._arrived_ms[mark - 1] - LATENCY_MS <= run.earliest_ms <= self._arrived_ms[mark] + LATENCY_MS
        if not punctual or not self._punctual:
            self._compared_from = self._arrived[mark - 1 if punctual else mark]
        self._punctual = punctual

    def _forget_arrivals(self, count: int) -> None:
        if count > 0:
            del self._arrived[:count], self._arrived_ms[:count]

    def _set_runs(self, runs: list[OffsetRun]) -> None:
        self._runs, self._starts = runs, [run.start for run in runs]

    def _find_spare_runs(self, positions: Iterable[int]) -> set[int]:
        """Indexes of runs that no group is in, and whose neighbours are closest in time; no two are neighbours."""
        runs, used = self._runs, {bisect_right(self._starts, position) - 1 for position in positions}
        free = [index for index in range(1, len(runs) - 1) if index not in used][::2]
        free.sort(key=lambda index: abs(runs[index + 1].earliest_ms - runs[index - 1].earliest_ms))
        return set(free[: max(len(runs) - MOST_RUNS, MOST_RUNS // 8)])
