"""A model of the manual's rules for a Copy, which predicts from a spec whether it is rejected and what it writes."""

import math
import re
from collections import Counter
from dataclasses import dataclass, field
from datetime import datetime
from typing import NamedTuple

from harness.replay_checks import copy_rules
from harness.simulation.kafka import NO_TIMESTAMP
from harness.simulation.subject import to_seconds
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.copying import tombstones

SOURCE_CLUSTER = f"{CLUSTER.namespace}/{CLUSTER.name}"
_EARLIEST, _LATEST = {"at": "Earliest"}, {"at": "Latest"}


class SourceLog(NamedTuple):
    """A partition of a source.

    Attributes:
        records: those that a ``read_committed`` consumer gets, once the open transaction is committed.
        first_ms: the timestamp of the first record that is left, even if it was aborted.
        deleted: the records that were before ``start``.
        written: all records, with the aborted ones, which the samples of a plan may contain.
    """

    records: list
    start: int
    first_ms: int | None
    deleted: list
    written: list


class TargetTopic(NamedTuple):
    """``partitions`` has the committed records of each."""

    partitions: list
    is_compacted: bool
    has_writer: bool
    has_append_time: bool


class GroupSnapshot(NamedTuple):
    """``name`` is None for the positions to which a Rewind has moved the group."""

    name: str | None
    group: str
    time: float
    positions: dict
    is_of_rewind: bool = False


class Situation(NamedTuple):
    """Kafka at the time of a plan. A key of ``targets`` is whether a topic is in the other cluster, and its name."""

    now: float
    sources: dict
    targets: dict
    snapshots: list


class Limit(NamedTuple):
    """One end of a partition's range: ``by`` is the attribute of records that is compared with ``value``."""

    by: str
    value: float


class Span(NamedTuple):
    """The range of one partition, and the key of its target in `Situation`."""

    source: str
    partition: int
    target: tuple
    start: Limit
    end: Limit

    @property
    def place(self):
        return self.source, self.partition

    def has(self, record):
        return self.start.value <= getattr(record, self.start.by) and getattr(record, self.end.by) < self.end.value


class Copy(NamedTuple):
    """The offset of a record in its source, its partition in the target, and its key, value, headers and timestamp."""

    offset: int
    partition: int
    content: tuple


@dataclass
class Prediction:
    """The result of a spec.

    Attributes:
        refusals: a regular expression for each reason to refuse the spec. If there is one, the rest means nothing.
        doubts: the causes for which the spec may be refused, depending on what a plan samples.
        copies: by span, what is written, in this order.
        failures: by span, the offset of each record that ends the replay, with the reason of the condition.
        counts: fields of ``status.progress``.
        unevaluated: by span and offset, the cause for which the expression can't be evaluated for a record.
        deleted_keys: by span, the keys of the tombstones that are judged by what the target contains.
        is_ambiguous: whether such a judgement depends on the order of the workers, or on where the spec is changed.
    """

    refusals: list = field(default_factory=list)
    doubts: list = field(default_factory=list)
    copies: dict = field(default_factory=dict)
    failures: dict = field(default_factory=dict)
    counts: Counter = field(default_factory=Counter)
    unevaluated: dict = field(default_factory=dict)
    deleted_keys: dict = field(default_factory=dict)
    is_ambiguous: bool = False


class _NoPositionError(Exception):
    """A bound stands for no offset or time. The argument is what the refusal has to say."""


def predict(name, spec, situation, unread=()):
    """The result of the ReplayJob ``name``. ``unread``: by place, the offset from which its plan reads nothing."""
    prediction = Prediction()
    spans = _list_spans(spec, situation, prediction.refusals)
    prediction.refusals += _list_target_refusals(spec, situation, spans)
    for span in spans:
        for code, is_certain in (*_list_range_risks(spec, span, situation), *_list_target_risks(spec, span, situation)):
            if code not in spec.get("accept", ()):
                (prediction.refusals if is_certain else prediction.doubts).append(code)
    if not prediction.refusals:
        for span in spans:
            end = dict(unread).get(span.place, math.inf)
            records = situation.sources[span.source][span.partition].records
            records = [record for record in records if record.offset < end and span.has(record)]
            _copy_span(name, spec, span, records, situation.targets[span.target], prediction)
        prediction.is_ambiguous |= _has_split_deleted_keys(spec, situation, prediction)
    return prediction


def list_topic_pairs(spec):
    """Each source topic, with the range that applies to it and the key of its target."""
    source, target = spec["source"], spec["target"]
    names = {pair["source"]: pair["topic"] for pair in target.get("topics", ())}
    for entry in source.get("topics") or [{"topic": source["topic"]}]:
        key = "clusterRef" in target, names.get(entry["topic"], target.get("topic"))
        yield entry["topic"], source.get("range", {}) | entry, key


def read_content(record, target):
    """What a copy keeps of a record."""
    return record.key, record.value, tuple(record.headers), None if target.has_append_time else record.timestamp


def read_time(text):
    return datetime.fromisoformat(text).timestamp()


def _list_spans(spec, situation, refusals):
    spans = []
    if _is_inverted(spec["source"].get("range", {})):
        refusals.append("ends before it starts")
    for source, chosen, target in list_topic_pairs(spec):
        logs = situation.sources[source]
        partitions = sorted(set(chosen.get("partitions") or range(len(logs))))
        refusals += _list_invalid_bounds(chosen, situation)
        overrides = {override["partition"]: override for override in chosen.get("overrides", ())}
        refusals += [f"partition {number} isn't replayed" for number in overrides if number not in partitions]
        if any(_is_inverted(chosen | overrides.get(number, {})) for number in {*partitions, *overrides}):
            refusals.append("ends before it starts")
        for number in partitions:
            bounds = chosen | overrides.get(number, {})
            if number >= len(logs):
                refusals.append(f"no partition {number}")
                continue
            try:
                start = _resolve(bounds.get("from", _EARLIEST), (source, number), situation)
                end = _resolve(bounds.get("to", _LATEST), (source, number), situation)
            except _NoPositionError as error:
                refusals.append(str(error))
                continue
            spans.append(Span(source, number, target, start, end))
            first_kept = min(logs[number].start, end.value if end.by == "offset" else math.inf)
            if _needs_all_records(spec, bounds.get("from", {}), situation) and start.value < first_kept:
                refusals.append("deleted .*onExpired")
    return spans


def _list_invalid_bounds(chosen, situation):
    """Each bound has to be valid, even if overrides replace it in all partitions."""
    for bound in (one.get(side, {}) for one in (chosen, *chosen.get("overrides", ())) for side in ("from", "to")):
        if bound.get("at") == "Waiting":
            yield "Waiting needs mode: Redrive"
        if bound.keys() & {"snapshot", "snapshotAt"}:
            try:
                _find_snapshot(bound, situation)
            except _NoPositionError as error:
                yield str(error)


def _is_inverted(bounds):
    start, end = bounds.get("from", {}), bounds.get("to", {})
    orders = {"offset": int, "time": read_time, "ago": lambda text: -to_seconds(text)}
    return any(order(start[form]) > order(end[form]) for form, order in orders.items() if form in start and form in end)


def _resolve(bound, place, situation):
    [(form, value)] = bound.items()
    match form:
        case "offset":
            return Limit("offset", value)
        case "time":
            return Limit("timestamp", round(read_time(value) * 1000))
        case "ago":
            return Limit("timestamp", (int(situation.now) - to_seconds(value)) * 1000)
        case "at":
            return Limit("offset", math.inf if value == "Latest" else -math.inf)
    snapshot = _find_snapshot(bound, situation)
    if place not in snapshot.positions:
        raise _NoPositionError(f"no committed offset in partition {place[1]} of {place[0]}")
    return Limit("offset", snapshot.positions[place])


def _find_snapshot(bound, situation):
    if name := bound.get("snapshot"):
        if found := next((one for one in situation.snapshots if one.name == name), None):
            return found
        raise _NoPositionError(f"snapshot {name} doesn't exist")
    wanted = bound["snapshotAt"]
    time = read_time(wanted["time"])
    if time > situation.now:
        raise _NoPositionError("is in the future")
    earlier = [one for one in situation.snapshots if one.group == wanted["group"] and one.time <= time]
    if not earlier:
        raise _NoPositionError("oldest snapshot|has no snapshot")
    if time - earlier[-1].time > to_seconds(wanted.get("within", "2h")):
        raise _NoPositionError("increase snapshotAt.within")
    return earlier[-1]


def _needs_all_records(spec, start, situation):
    """Whether a start is refused if its records are deleted. A Rewind's snapshot, if named, only gives a warning."""
    if spec["source"].get("onExpired") == "Skip":
        return False
    return "snapshotAt" in start or ("snapshot" in start and not _find_snapshot(start, situation).is_of_rewind)


def _list_range_risks(spec, span, situation):
    """The code of each risk of a partition's range, and whether a plan is certain to find it."""
    log, start, end = situation.sources[span.source][span.partition], span.start, span.end
    is_by_time = start.by == "timestamp"
    if log.start > 0 and spec["source"].get("onExpired") != "Skip":
        if is_by_time:  # the sources keep their records for ever, so no retention explains a deletion
            has_no_older = log.first_ms is None or log.first_ms >= start.value
            yield "StartDeleted", has_no_older and any(map(span.has, log.deleted))
        elif 0 < start.value < min(log.start, end.value if end.by == "offset" else math.inf):
            yield "StartDeleted", True
    if is_by_time and any(record.timestamp == NO_TIMESTAMP for record in log.written):
        yield from (("UndatedRecords", False), ("EmptyUndatedRange", False))
    if end.by == "timestamp" and end.value > (situation.now + to_seconds("1d")) * 1000:
        yield "EndNotReached", True


def _list_target_risks(spec, span, situation):
    """As `_list_range_risks`, for the places of keys, and for the records that the target already has."""
    logs, target = situation.sources[span.source], situation.targets[span.target]
    records = [record for record in logs[span.partition].records if span.has(record)]
    sampled = [record for record in logs[span.partition].written if span.has(record)]
    partitioning = spec["target"].get("partitioning", "Preserve")
    if any(record.key is not None for record in sampled):
        if partitioning == "ByKey":  # the keys are in random partitions, so they may fit no partitioner
            yield "KeysSplit", False
        elif partitioning == "Preserve" and len(target.partitions) != len(logs):
            yield "KeysSplit", any(record.key for record in records)
    if spec.get("ordering", "Refuse") == "Refuse":
        yield from _list_order_risks(spec, span, target, records, sampled)


def _list_order_risks(spec, span, target, records, sampled):
    """Only a record that no replay has written counts, and the model doesn't know the writers."""
    if "CopiedBefore" in spec.get("accept", ()):  # the user accepts that if another replay had the same topics
        yield "has copied later records", False
    number = copy_rules.choose_partition(spec["target"], len(target.partitions), span.partition, None)
    is_spread = spec["target"].get("partitioning") == "ByKey"
    there = [one for index, log in enumerate(target.partitions) if is_spread or index == number for one in log]
    if not (sampled and there):
        return
    if target.is_compacted:
        yield f"{span.target[1]} is compacted", not {one.key for one in records}.isdisjoint(one.key for one in there)
    elif max(one.timestamp for one in there) > min(one.timestamp for one in sampled):
        yield f"{span.target[1]} has newer records", False


def _list_target_refusals(spec, situation, spans):
    ordering, keeps_numbers = (
        spec.get("ordering", "Refuse"),
        spec["target"].get("partitioning", "Preserve") == "Preserve",
    )
    if not keeps_numbers and (ordering == "SkipSuperseded" or "skipPresent" in spec):
        yield "partitioning: Preserve"
    for span in spans:
        target, (is_elsewhere, name) = situation.targets[span.target], span.target
        count = len(target.partitions)
        partition = copy_rules.choose_partition(spec["target"], count, span.partition, None)
        if partition is None:
            yield f"no entry for partition .*{span.partition}"
        elif partition >= count:
            yield f"{name} needs at least|partition {partition} of {name}"
        if is_elsewhere and span.partition >= count:
            yield f"{name} needs at least"
        if ordering == "Refuse" and target.has_writer:
            yield f"{name} is being written to"
        if ordering == "SkipSuperseded" and target.has_append_time:
            yield f"{name} has .*LogAppendTime"


def _copy_span(name, spec, span, in_range, target, prediction):
    """Apply the rules in the order of "Skipping records" in docs/reference/replay-behavior.md."""
    select, selected, failures = spec.get("select", {}), [], []
    unevaluated = prediction.unevaluated[span] = {}
    keeps_tombstones, by_key = tombstones.are_kept(spec, target), []
    for record in in_range:
        if spec.get("excludeReplayed") and copy_rules.is_replayed(record):
            continue
        try:
            if keeps_tombstones and record.value is None and not tombstones.is_matched(select, record):
                if tombstones.depends_on_key(select, record):
                    by_key.append(record)
                    selected.append(record)
            elif copy_rules.is_selected(select, record, unevaluated):
                selected.append(record)
        except copy_rules.ExpressionError:
            failures.append((record.offset, "InvalidRecord"))
    if select.get("latestPerKey"):
        selected = copy_rules.keep_latest(selected)
    prefix = f"{f'{SOURCE_CLUSTER}/' if span.target[0] else ''}{span.source}/{span.partition}/"
    absent = newer = selected
    if rule := spec.get("skipPresent"):
        absent = newer = _drop_present(rule, selected, target.partitions[span.partition], prefix)
    if spec.get("ordering") == "SkipSuperseded":
        newer = [record for record in absent if not _is_superseded(record, target.partitions[span.partition])]
    prediction.is_ambiguous |= bool(by_key and failures)  # the user continues with another onError
    needless = _find_needless_tombstones(spec, span, by_key, newer, target, prediction)
    selected, absent, newer = ([one for one in some if one not in needless] for some in (selected, absent, newer))
    if target.is_compacted:
        failures += [(record.offset, "WorkerFailed") for record in newer if record.key is None]
    if failures:
        prediction.failures[span] = failures
    job = "/".join(["shop", name, *filter(None, [spec.get("runId")])]) if spec.get("provenance") == "Headers" else None
    copies = prediction.copies[span] = []
    for record in newer:
        headers = copy_rules.change_headers(record.headers, spec.get("headers", {}), job, f"{prefix}{record.offset}")
        partition = copy_rules.choose_partition(spec["target"], len(target.partitions), span.partition, record.key)
        copies.append(Copy(record.offset, partition, read_content(record._replace(headers=headers), target)))
    prediction.counts.update(
        filtered=len(in_range) - len(selected),
        unevaluated=len(unevaluated),
        present=len(selected) - len(absent),
        superseded=len(absent) - len(newer),
        records=len(newer),
    )


def _find_needless_tombstones(spec, span, by_key, to_write, target, prediction):
    """Those of the tombstones ``by_key`` that would delete no selected key. ``to_write`` may include them."""
    select, needless = spec.get("select", {}), []
    prediction.deleted_keys[span] = {record.key for record in by_key}
    for tombstone in by_key:
        number = copy_rules.choose_partition(spec["target"], len(target.partitions), span.partition, tombstone.key)
        before = [one for one in to_write if one.offset < tombstone.offset and one not in needless]
        is_written = any(one.key == tombstone.key for one in before)
        is_needed = is_written or tombstones.deletes_match(spec, tombstone, target.partitions[number])
        if not is_needed:
            needless.append(tombstone)
        if "value" in select and select["value"].get("onError", "Fail") == "Fail":
            # If the spec is changed, the copies of the earlier spec count as those of another producer.
            changes = spec.get("headers", {})
            copies = [one._replace(headers=copy_rules.change_headers(one.headers, changes)) for one in before]
            is_needed_later = tombstones.deletes_match(spec, tombstone, [*target.partitions[number], *copies])
            prediction.is_ambiguous |= is_needed != is_needed_later
    return needless


def _has_split_deleted_keys(spec, situation, prediction):
    """Whether a copy that merges partitions deletes a key that is also in another partition of either topic."""
    if spec["target"].get("partitioning", "Preserve") == "Preserve":
        return False
    for span, keys in prediction.deleted_keys.items():
        others = [
            copies for other, copies in prediction.copies.items() if other != span and other.target == span.target
        ]
        if any(copy.content[0] in keys for copies in others for copy in copies):
            return True
        partitions = situation.targets[span.target].partitions
        for number, records in enumerate(partitions):
            for key in keys.intersection(record.key for record in records):
                if number != copy_rules.choose_partition(spec["target"], len(partitions), span.partition, key):
                    return True
    return False


def _drop_present(rule, records, in_target, prefix):
    if rule["by"] == "Provenance":
        marks = {dict(record.headers).get(copy_rules.PLACE) for record in in_target}
        return [record for record in records if f"{prefix}{record.offset}".encode() not in marks]
    ids = {_read_id(rule, record) for record in in_target} - {None}
    return [record for record in records if _read_id(rule, record) not in ids]


def _read_id(rule, record):
    if rule["by"] == "Header":
        return dict(record.headers).get(rule["header"])
    try:
        found = copy_rules.read_json(record.value, is_framed=(record.value or b"").startswith(b"\0"))
        for name in re.findall(r"[\w-]+", rule["field"])[1:]:
            found = found[name]
    except ValueError, KeyError, TypeError:
        return None
    return found


def _is_superseded(record, in_target):
    times = [other.timestamp for other in in_target if other.key == record.key]
    return record.key is not None and any(time == NO_TIMESTAMP or time >= record.timestamp for time in times)
