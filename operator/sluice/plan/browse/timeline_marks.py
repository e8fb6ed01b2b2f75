"""Places of groups, snapshots and replays on a topic's timeline.

Objects and the ledger's entries are read as JSON, since importing their models takes longer than a timeline.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any

from sluice.api.body import status_of
from sluice.plan.browse.replay_outcomes import ReplayRun, judge_copy, judge_invalid_records, judge_rewind, list_targets
from sluice.plan.browse.timeline import Curves, MarkKind, PartitionCurve, TimelineMark
from sluice.plan.text import format_count
from sluice.plan.times import round_to_ms

Json = Mapping[str, Any]


@dataclass(frozen=True)
class MarkPlacer:
    """Makes the marks of one topic, which has at least one curve."""

    topic: str
    topic_id: str
    curves: Curves
    edges: range

    def place(self, kind: MarkKind, name: str, detail: str, times: Sequence[int]) -> TimelineMark:
        """A mark from the earliest to the latest of ``times``, cut to the range that is shown."""
        first, last, start, end = min(times), max(times), self.edges[0], self.edges[-1]
        if last < start or first >= end:
            return TimelineMark(
                kind=kind,
                name=name,
                detail=detail,
                start_ms=None,
                end_ms=None,
                outside="before" if last < start else "after",
            )
        return TimelineMark(kind=kind, name=name, detail=detail, start_ms=max(first, start), end_ms=min(last, end - 1))

    def mark_positions(self, kind: MarkKind, name: str, positions: Mapping[int, int]) -> Iterator[TimelineMark]:
        """Yield a mark that spans the times of the next records of a group or a snapshot.

        ``positions`` are its committed offsets by partition. Without any lag, the mark is at the newest record.
        """
        committed = [(self.curves[number], offset) for number, offset in positions.items() if number in self.curves]
        if not committed:
            return
        # Offsets before a curve's first point don't count as lag.
        behind = [(curve, max(offset, curve.points[0][0])) for curve, offset in committed if offset < curve.end]
        lag = sum(curve.end - offset for curve, offset in behind)
        detail = f"{format_count(lag, 'offset')} before the end" if lag else "at the end"
        if missing := len(self.curves) - len(committed):
            detail += f", without a committed offset in {format_count(missing, 'partition')}"
        if behind:
            times = [curve.time_at(offset) for curve, offset in behind]
        else:
            times = [max(curve.time_at(offset) for curve, offset in committed)]
        yield self.place(kind, name, detail, times)

    def mark_copy(self, name: str, run: ReplayRun, plan: Json, ended: str | None) -> Iterator[TimelineMark]:
        """Marks of a replay's plan: the range that it copies from the topic, and the time of its writes into it."""
        outcome = judge_copy(run, plan)
        routes = [*(plan.get("topics") or ()), *(plan.get("destinations") or ())]
        times = []
        for partition in self._list_own_ranges(plan, routes):
            times += self._find_first_and_last_time(plan, partition)
        if times:
            detail = f"{run.state}, {outcome.summary}, planned {plan['plannedAt']} for this range"
            yield replace(self.place("replay", name, detail, times), outcome=outcome)
        if self.topic_id in list_targets(plan):
            role = "a target"
        elif self.topic_id == plan.get("deadLetterTopicId"):
            role = "the target of invalid records"
            outcome = judge_invalid_records(run, plan)
        else:
            return
        ran = [_to_ms(time) for time in (plan["plannedAt"], ended) if time]
        detail = f"{run.state}, {outcome.summary}, planned {plan['plannedAt']} with this topic as {role}"
        yield replace(self.place("write", name, detail, ran), outcome=outcome)

    def _list_own_ranges(self, plan: Json, routes: Sequence[Json]) -> Iterator[Json]:
        """The plan's ranges in this topic that aren't empty, and whose partitions have a curve."""
        is_only_source = plan.get("sourceTopicId") == self.topic_id
        own_names = {route["source"] for route in routes if route.get("sourceId") == self.topic_id}
        for partition in plan.get("partitions") or ():
            is_own = is_only_source or partition.get("topic") in own_names
            if is_own and partition["partition"] in self.curves and partition["start"] < partition["end"]:
                yield partition

    def _find_first_and_last_time(self, plan: Json, partition: Json) -> list[int]:
        """The times that limit a partition's range: those in the plan, or else those of its records."""
        since = partition.get("fromTime") or plan.get("fromTime")
        until = partition.get("toTime") or plan.get("toTime")
        covered = _list_times(self.curves[partition["partition"]], partition["start"], partition["end"])
        first = _to_ms(since) if since else min(covered)
        last = _to_ms(until) - 1 if until else max(covered)
        return [first, last]

    def mark_rewind(self, name: str, state: str, group: str, moves: Sequence[Sequence[Any]]) -> Iterator[TimelineMark]:
        """A mark over the (partition, offset before, offset after) ``moves`` of a Rewind."""
        moved = [(self.curves[number], ends) for number, *ends in moves if number in self.curves and ends[0] != ends[1]]
        times = []
        for curve, ends in moved:
            offsets = [at for at in ends if at is not None]
            times += _list_times(curve, min(offsets), max(offsets) + 1)
        if times:
            outcome = judge_rewind(state)
            detail = f"{state}, {outcome.summary}, planned for group {group} over this range"
            yield replace(self.place("rewind", name, detail, times), group=group, outcome=outcome)

    def mark_job(self, job: Json) -> Iterator[TimelineMark]:
        """Marks of a ReplayJob of the topic's cluster. A dry run has none."""
        spec, status = job["spec"], status_of(job)
        name, state = "{namespace}/{name}".format(**job["metadata"]), status.get("phase", "Pending")
        if status.get("plan") and not spec.get("dryRun"):
            yield from self.mark_copy(name, ReplayRun.of_status(status), status["plan"], status.get("completionTime"))
        elif status.get("rewind") and not spec.get("dryRun"):
            positions = [at for at in status["rewind"].get("positions") or () if at["topic"] == self.topic]
            moves = [(at["partition"], at.get("from"), at["to"]) for at in positions]
            yield from self.mark_rewind(name, state, spec["rewind"]["group"], moves)

    def mark_entry(self, key: str, entry: Json) -> Iterator[TimelineMark]:
        """Yield the marks for one entry of the ledger or of the snapshots' topic, whose record has this ``key``.

        The entry's fields show whether it is a snapshot, a replay that copies records, or a Rewind.
        """
        name = "/".join(key.partition(":")[2].split("/")[:2])
        if "takenAt" in entry:
            if entry["topics"].get(self.topic) == self.topic_id:
                positions = {int(number): at for number, at in entry["positions"].get(self.topic, {}).items()}
                yield from self.mark_positions("snapshot", key.rpartition("/")[2], positions)
        elif "plan" in entry:
            yield from self.mark_copy(name, ReplayRun.of_entry(entry), entry["plan"], entry["at"])
        elif (plan := entry.get("rewind")) and plan["topics"].get(self.topic) == self.topic_id:
            moves = plan["moves"].get(self.topic, ())
            yield from self.mark_rewind(name, entry["state"].capitalize(), plan["group"], moves)


def _list_times(curve: PartitionCurve, start: int, end: int) -> list[int]:
    """The times of a range of offsets, whose records may be out of order. Deleted records precede every range."""
    first_kept = curve.points[0][0]
    deleted = [-1] if start < first_kept else []
    kept = curve.times_between(max(start, first_kept), end) if end > first_kept else []
    return [*deleted, *kept]


def _to_ms(time: str) -> int:
    return round_to_ms(datetime.fromisoformat(time))
