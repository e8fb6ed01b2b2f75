"""The work queue, which decides which objects are due and when a failed one is retried. It uses no clock or I/O.

Level-based: a key says "reconcile this object", so any number of events are one entry. Keys are grouped in lanes,
usually one per kind and cluster. A lane's due keys are handed out as a batch, lanes take turns, and neither a lane nor
a key runs twice at once.
"""

import heapq
import itertools
import random
from collections import Counter
from dataclasses import dataclass
from typing import Final, NamedTuple

from sluice.api.objects import Key

FIRST_BACKOFF: Final = 1.0
LONGEST_BACKOFF: Final = 300.0
LARGEST_BATCH: Final = 200
"""Most keys in one batch, so that planning them doesn't block other lanes for long."""
UNDIVIDED: Final = frozenset({"ConsumerGroup"})
"""Kinds of which all due keys of a lane are handed out together, because they share each request to Kafka."""
_FEW_TIMERS: Final = 100


class Lane(NamedTuple):
    """Identifier of the objects that are reconciled together."""

    kind: str
    name: str


@dataclass(frozen=True)
class DueKeys:
    """Keys of one lane, to be reconciled now; the lane is taken until ``WorkQueue.done``."""

    lane: Lane
    keys: tuple[Key, ...]


def backoff(failures: int, chance: random.Random) -> float:
    """Seconds until the next try after so many failures in a row: doubling from 1 s to 5 min, with jitter.

    At least half of the nominal time, so that there is always a pause; never more than all of it.
    """
    nominal = min(LONGEST_BACKOFF, FIRST_BACKOFF * 2.0 ** min(failures - 1, 20))
    return nominal * chance.uniform(0.5, 1.0)


class WorkQueue:
    """The reconcilers' work queue: keys that are waiting, due or running. Times are monotonic seconds."""

    def __init__(self, chance: random.Random | None = None) -> None:
        self._chance = chance or random.Random()  # noqa: S311 - jitter, not secrets
        # A key is first waiting, then due, and then running. ``_timers`` is a heap of the waiting keys' times, in which
        # ``_sequence`` breaks ties. ``_due_in`` and ``_runs_in`` have the lane of each due and each running key.
        self._waiting: dict[Key, tuple[float, Lane]] = {}  # not yet due: when, and in which lane
        self._timers: list[tuple[float, int, Key]] = []  # may hold entries that are overtaken
        self._sequence = 0
        self._due: dict[Lane, dict[Key, None]] = {}  # in order of becoming due
        self._due_in: dict[Key, Lane] = {}
        self._turn: dict[Lane, None] = {}  # lanes with due keys that don't run, in order of their turn
        self._running: dict[Lane, tuple[Key, ...]] = {}
        self._runs_in: dict[Key, Lane] = {}
        self._again: dict[Key, Lane] = {}  # run, and are due again once they don't
        self._failures: dict[Key, int] = {}

    def add(self, key: Key, lane: Lane, at: float, now: float) -> None:
        """Schedule ``key`` for the time ``at``, unless it is scheduled earlier already.

        The key moves to ``lane`` in any case, so that a deleted object doesn't wait for its previous batch. A key that
        is running is reconciled again afterwards.
        """
        if at <= now or key in self._due_in or key in self._again:
            self._waiting.pop(key, None)
            self._make_due(key, lane)
            return
        known = self._waiting.get(key)
        if known is not None and known[0] <= at:
            self._waiting[key] = (known[0], lane)
            return
        self._waiting[key] = (at, lane)
        self._sequence += 1
        heapq.heappush(self._timers, (at, self._sequence, key))
        if len(self._timers) > 2 * len(self._waiting) + _FEW_TIMERS:
            self._drop_overtaken_timers()

    def take(self, now: float) -> DueKeys | None:
        """Dequeue the next lane's due keys, longest waiting first; None if nothing may run now."""
        self._promote(now)
        lane = next(iter(self._turn), None)
        if lane is None:
            return None
        del self._turn[lane]
        most = None if lane.kind in UNDIVIDED else LARGEST_BATCH
        keys = self._running[lane] = tuple(itertools.islice(self._due[lane], most))
        for key in keys:
            del self._due[lane][key], self._due_in[key]
            self._runs_in[key] = lane
        if not self._due[lane]:
            del self._due[lane]
        return DueKeys(lane, keys)

    def done(self, lane: Lane) -> None:
        """Release a lane after its batch was reconciled. Keys that became due meanwhile are queued again."""
        for key in self._running.pop(lane, ()):
            del self._runs_in[key]
            again = self._again.pop(key, None)
            if again is not None:
                self._make_due(key, again)
        if lane in self._due:
            self._turn.setdefault(lane, None)

    def reset_backoff(self, key: Key) -> None:
        """Reset the key's backoff after a successful reconciliation."""
        self._failures.pop(key, None)

    def schedule_retry(self, key: Key, lane: Lane, now: float) -> int:
        """Schedule a retry of the key with exponential backoff; returns the number of failures in a row."""
        count = self._failures[key] = self.failures(key) + 1
        self.add(key, lane, now + backoff(count, self._chance), now)
        return count

    def failures(self, key: Key) -> int:
        """Number of the key's failures in a row."""
        return self._failures.get(key, 0)

    def next_due(self, now: float) -> float | None:
        """The next time at which ``take`` may have work; None: only after ``add`` or ``done``."""
        self._promote(now)
        if self._turn:
            return now
        return self._timers[0][0] if self._timers else None

    def depth(self) -> int:
        """Number of keys that are due, and don't run yet or are to run again."""
        return len(self._due_in) + len(self._again)

    def depth_by_kind(self) -> dict[str, int]:
        """Number of due keys by kind."""
        depths = Counter(lane.kind for lane in self._again.values())
        for lane, keys in self._due.items():
            depths[lane.kind] += len(keys)
        return depths

    def clear(self) -> None:
        """Drop all queued keys, after a loss of leadership. Running batches go on until `done`."""
        for part in (self._waiting, self._due, self._due_in, self._turn, self._again, self._failures):
            part.clear()
        self._timers.clear()

    def _drop_overtaken_timers(self) -> None:
        """Remove the outdated entries from the heap of timers, so that each waiting key has one entry.

        Otherwise, they would remain until their time, which can be months away, and each reconciliation can add one.
        """
        current: dict[Key, tuple[float, int, Key]] = {}
        for timer in self._timers:
            at, _, key = timer
            if key in self._waiting and self._waiting[key][0] == at:
                current[key] = min(timer, current.get(key, timer))
        self._timers = list(current.values())
        heapq.heapify(self._timers)

    def _promote(self, now: float) -> None:
        """Make the keys due whose timers have expired.

        ``_waiting`` contains each key's valid time. A heap entry with another time is outdated, and is dropped here.
        """
        while self._timers:
            due_time, _, key = self._timers[0]
            known = self._waiting.get(key)
            is_current = known is not None and known[0] == due_time  # not replaced by an earlier time
            if is_current and due_time > now:
                return
            heapq.heappop(self._timers)
            if known is not None and is_current:
                del self._waiting[key]
                self._make_due(key, known[1])

    def _make_due(self, key: Key, lane: Lane) -> None:
        if key in self._runs_in:
            self._again[key] = lane
            return
        previous = self._due_in.get(key)
        if previous == lane:
            return  # and keeps its turn
        if previous is not None:
            self._leave(key, previous)
        self._due.setdefault(lane, {})[key] = None
        self._due_in[key] = lane
        if lane not in self._running:
            self._turn.setdefault(lane, None)

    def _leave(self, key: Key, lane: Lane) -> None:
        """Remove a due key from a lane. A lane without due keys loses its turn."""
        del self._due[lane][key]
        if not self._due[lane]:
            del self._due[lane]
            self._turn.pop(lane, None)
