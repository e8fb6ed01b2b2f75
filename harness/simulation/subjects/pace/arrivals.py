"""Computes when a ``read_committed`` consumer could read each record, and checks that against a replay's pace."""

from typing import NamedTuple

MAXIMUM_RATE = "a read_committed consumer gets no more than the pace allows"
_AHEAD_SECONDS = 2
"""The manual: in t seconds, at most what the pace allows in t + 2. That is 3 times the pace in one, and 1.2 in ten."""


class Arrival(NamedTuple):
    time: float
    records: int
    size: int


def list_arrivals(topic):
    """The committed batches in the order of time. Each is readable once all transactions up to it have ended."""
    arrivals = []
    for log in topic.partitions:
        ends, decided = {}, []
        for batch in reversed(log.batches):
            if batch.control:
                ends[batch.producer_id] = batch.appended
            else:
                decided.append((batch, ends.get(batch.producer_id) if batch.transactional else batch.appended))
        readable = 0.0
        for batch, time in reversed(decided):
            if time is None:
                break
            readable = max(readable, time)
            if not batch.aborted:
                arrivals.append(Arrival(readable, len(batch.records), batch.size))
    return sorted(arrivals)


def check_maximum_rates(simulation, arrivals, pace):
    limits = {"records": pace.get("recordsPerSecond"), "size": pace.get("bytesPerSecond")}
    for unit, limit in limits.items():
        if not limit:
            continue
        for number, first in enumerate(arrivals):
            total = 0
            for last in arrivals[number:]:
                total += getattr(last, unit)
                if total > (last.time - first.time + _AHEAD_SECONDS) * limit:
                    simulation.violate(MAXIMUM_RATE, f"{unit} {total} in {last.time - first.time:.1f} s, at {pace}")
                    return
