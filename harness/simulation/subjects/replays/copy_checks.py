"""Checks the records in a Copy's target against the guarantees in the manual."""

import math
from dataclasses import dataclass
from datetime import datetime
from typing import NamedTuple

from harness.replay_checks.copy_rules import COUNT, JOB, PLACE
from harness.simulation.kafka import Record
from harness.simulation.subject import to_seconds
from harness.simulation.subjects.plan_warnings import list_warned
from harness.simulation.subjects.replays.workers import Attempt


@dataclass(eq=False)
class SourceRecord:
    """``stable``: since when consumers can read it; None: its transaction is open, or was aborted."""

    topic_id: str
    partition: int
    record: Record
    amount: int | None
    stable: float | None

    def __str__(self):
        return f"offset {self.record.offset} of partition {self.partition}"


class TargetRecord(NamedTuple):
    """``source`` and ``attempt`` are None for a record that an application wrote."""

    partition: int
    record: Record
    source: SourceRecord | None
    attempt: Attempt | None


def is_selected(spec, source):
    select = spec.get("select", {})
    has_key = "key" not in select or (source.record.key or b"").decode() in select["key"]["exact"]
    return has_key and ("value" not in select or (source.amount or 0) > 1)


def is_in_range(spec, source, frozen):
    """Whether a record is in the range of a plan that is made at the time ``frozen``."""
    chosen, record = spec["source"]["range"], source.record
    start, end = chosen.get("from", {}), chosen.get("to", {})
    since = frozen - to_seconds(start["ago"]) if "ago" in start else _read_time(start, -math.inf)
    return (
        source.partition in chosen.get("partitions", [source.partition])
        and start.get("offset", 0) <= record.offset < end.get("offset", math.inf)
        and since <= record.timestamp / 1000 < _read_time(end, math.inf)
    )


def _share_key(one, other):
    return one.key is not None and one.key == other.key


def _is_marked(record):
    return PLACE in dict(record.headers)


def _read_time(bound, default):
    return datetime.fromisoformat(bound["time"]).timestamp() if "time" in bound else default


def _describe_records(spec):
    """The parts of a spec that make it the same replay, however single records are judged."""
    select = spec.get("select", {})
    cel = select.get("value", {}).get("cel")
    rules = spec.get("provenance"), spec.get("skipPresent"), spec.get("ordering") == "SkipSuperseded"
    bounds = {name: bound for name, bound in spec["source"]["range"].items() if name != "readToEnd"}
    return bounds, select.get("key"), cel, rules


class CopyLog:
    """One target, and the attempts to copy into it. Kafka removes none of its records."""

    def __init__(self, simulation, sources, kafka, topic):
        self.kafka = kafka
        self.attempts = []
        self._simulation, self._sources, self._topic = simulation, sources, topic
        self._is_compacted = topic.endswith("latest")
        self._goals = {}
        self._records = []
        self._ends = {}

    def add(self, attempt, goal):
        """``goal``: the attempt whose advice it follows."""
        self.attempts.append(attempt)
        self._goals[attempt] = goal or attempt

    def check(self, source_topic):
        if not self.attempts:
            return
        for number, partition in enumerate(self.kafka.topics[self._topic].partitions):
            for record in partition.records():
                if record.offset >= self._ends.get(number, 0):
                    self._ends[number] = record.offset + 1
                    source = self._sources.get(record.value)
                    new = TargetRecord(number, record, source, source and self.attempts[-1])
                    if source:
                        self._check_copy(new)
                    self._records.append(new)
        last = self.attempts[-1]
        if not last.is_judged and (last.phase in ("Completed", "AlreadyCompleted") or "is complete" in last.message):
            last.is_judged = True
            self._check_whole(last, source_topic)

    def _violate(self, check, attempt, details):
        self._simulation.violate(check, f"{details}; {attempt.key.name} says: {attempt.words}")

    def _list_freezes(self, attempt):
        """The times between which the range may have been frozen: it stays that of the first spec that began."""
        same = _describe_records(attempt.spec)
        freezes = []
        for one in self.attempts[: self.attempts.index(attempt) + 1]:
            if one.run == attempt.run and _describe_records(one.spec) == same:
                freezes.append((one.applied, one.planned or self._simulation.now))
                if one.has_begun and self._has_same_source(one, attempt):
                    break
        return freezes

    def _has_same_source(self, one, other):
        ids = [attempt.status.get("plan", {}).get("sourceTopicId") for attempt in (one, other)]
        return None in ids or ids[0] == ids[1]

    def _check_copy(self, copy):
        source, attempt, record = copy.source, copy.attempt, copy.record
        original = source.record
        marks = (JOB, COUNT, PLACE) if attempt.spec.get("provenance") == "Headers" else ()
        headers = tuple((name, None if name in marks else value) for name, value in record.headers)
        kept = (
            original.key,
            original.timestamp,
            (*original.headers, *((name, None) for name in marks)),
            source.partition,
        )
        if (record.key, record.timestamp, headers, copy.partition) != kept:
            self._violate("a copy keeps key, timestamp, headers and partition", attempt, f"{original} became {record}")
        if self._is_compacted and record.key is None:
            self._violate("a replay writes only what the target's own policy keeps", attempt, source)
        is_asked = any(
            original.appended <= planned and is_in_range(attempt.spec, source, applied - 1)
            for applied, planned in self._list_freezes(attempt)
        )
        if not (is_asked and is_selected(attempt.spec, source)) or source.stable is None:
            self._violate("a replay copies only what its frozen range and its selection have", attempt, source)
        for earlier in self._records:
            if earlier.partition == copy.partition:
                self._check_pair(earlier, copy)

    def _check_pair(self, earlier, copy):
        source, attempt = copy.source, copy.attempt
        ordering = attempt.spec.get("ordering", "Refuse")
        is_same_run = (
            earlier.source and earlier.attempt.run == attempt.run and earlier.source.topic_id == source.topic_id
        )
        if earlier.source is source:
            self._check_repeat(earlier, copy)
            return
        is_older = copy.record.timestamp < earlier.record.timestamp
        is_behind = is_same_run and source.record.offset < earlier.source.record.offset
        fills_gaps = "skipPresent" in attempt.spec
        if ordering == "Refuse" and is_behind and ((is_older and not fills_gaps) or earlier.attempt is attempt):
            self._violate("a replay keeps the order of a partition", attempt, f"{source} follows {earlier.source}")
        is_guarded = ordering == "SkipSuperseded" or (ordering == "Refuse" and self._is_compacted)
        began = min(applied for applied, _ in self._list_freezes(attempt))
        is_newer_value = _share_key(earlier.record, copy.record) and is_older and earlier.record.appended < began
        if is_guarded and is_newer_value and (is_behind or not is_same_run):
            self._violate(
                "no old value replaces a newer one without consent", attempt, f"{source} follows {earlier.record}"
            )

    def _check_repeat(self, earlier, copy):
        """A record may come twice with another runId, or with a warning if neither filter includes the other."""
        first, second = earlier.attempt, copy.attempt
        skips_present = "skipPresent" in second.spec
        if skips_present and _is_marked(earlier.record):
            self._violate("skipPresent leaves out what the target has", second, copy.source)
        if first.key == second.key and first.run != second.run:
            return
        own, others = (one.spec.get("select", {}).keys() for one in (second, first))
        if own <= others or others <= own:
            self._violate("a replay that would copy a record twice is refused", second, copy.source)
        runs = [one for one in self.attempts if one.run in (first.run, second.run)]
        if not any(list_warned(one.status, "RepeatsPossible", "CopiedUnlessPresent") for one in runs):
            self._violate("no record is copied twice without a word", second, copy.source)

    def _check_whole(self, attempt, source_topic):
        if attempt.status.get("plan", {}).get("sourceTopicId", source_topic.id) != source_topic.id:
            return
        goal = self._goals[attempt]
        kept = [self._sources[one.value] for partition in source_topic.partitions for one in partition.records()]
        if not any("source's retention" in one.words for one in self.attempts if one.run == attempt.run):
            kept += self._list_expired(source_topic, max(planned for _, planned in self._list_freezes(goal)))
        absent = [one for one in kept if is_selected(goal.spec, one) and not self._is_accounted_for(attempt, one)]
        missing = min(
            (
                [one for one in absent if (one.stable or math.inf) < applied and is_in_range(goal.spec, one, planned)]
                for applied, planned in self._list_freezes(goal)
            ),
            key=len,
        )
        if missing:
            check = "a completed replay has copied all that was asked for, or says what is missing"
            check = check if goal is attempt else "whoever follows the advice gets all that was asked for"
            self._violate(check, attempt, f"{len(missing)} are missing, such as {missing[0]}")

    def _list_expired(self, source_topic, since):
        """The source's records that Kafka has deleted after a time."""
        removals = (one for one in self._simulation.kafka.journal if one.kind == "remove" and one.time > since)
        records = (record for one in removals if one.subject[0] == source_topic.name for record in one.records)
        return [source for one in records if (source := self._sources[one.value]).topic_id == source_topic.id]

    def _is_accounted_for(self, attempt, source):
        """Whether the run has copied a record, or one of its specs has a reason to leave it out."""
        skips_present = any("skipPresent" in one.spec for one in self.attempts if one.run == attempt.run)
        for one in self._records:
            is_of_run = one.attempt is not None and one.attempt.run == attempt.run
            if one.source is source and (is_of_run or (skips_present and _is_marked(one.record))):
                return True
            is_newer = _share_key(one.record, source.record) and one.record.timestamp >= source.record.timestamp
            is_own = is_of_run and one.attempt.spec == attempt.spec
            supersedes = is_newer and one.partition == source.partition and not is_own
            if supersedes and attempt.spec.get("ordering") == "SkipSuperseded":
                return True
        return False
