"""Decides when a topic's full scan is due, sums up its result, and finds the schema versions still in the topic."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Final

from sluice.api.archive import VERIFY_ANNOTATION
from sluice.api.choices import Partitioner
from sluice.api.objects import Topic
from sluice.api.schema import Against
from sluice.api.topic import TopicSpec, TopicStatus
from sluice.api.topic_verification import (
    MAX_KEYS,
    MAX_SCHEMA_IDS,
    MAX_WRITERS,
    OffsetInPartition,
    SeenVersion,
    SeenWriter,
    SplitKey,
    VerificationResult,
    WriterKind,
)
from sluice.plan.records.partitioner_inference import HASHES
from sluice.plan.text import format_count, join_some
from sluice.plan.topic.delivery import assess_writers, is_unfit
from sluice.plan.topic.partitioners import WriterTally, assess_keys, choose_baseline, explain_writers, name_fit

TRUSTED_FOR: Final = timedelta(hours=6)
"""Time for which a pass tells which versions are retained. Records expire, and old writers may come back."""
_RETRY_AFTER: Final = timedelta(minutes=30)
_MOST_UNREAD: Final = 10


def find_retained_ids(status: TopicStatus, now: datetime) -> frozenset[int | str] | None:
    """The schema ids and GUIDs in the topic and its archives; None unless a recent pass has read all of both."""
    run = status.verification
    if run is None or run.result is None or run.completion_time is None or run.topic_id != (status.topic_id or ""):
        return None
    result = run.result
    if result.unread or result.archives is None or result.versions is None or now - run.completion_time > TRUSTED_FOR:
        return None
    return frozenset(name for seen in result.versions for name in (seen.id, seen.guid) if name is not None)


def find_ids_since_change(topic: Topic, now: datetime) -> frozenset[int | str] | None:
    """As `find_retained_ids`, by a pass that began with the present spec: an old writer may have come back before."""
    run = topic.status.verification
    return find_retained_ids(topic.status, now) if run and run.observed_generation == topic.generation else None


def is_pass_due(topic: Topic, now: datetime, *, for_schema: bool) -> bool:
    """Whether a full scan of the topic has to start or continue.

    A user requests a scan with an annotation. ``for_schema`` is True if a schema change needs to know which versions
    still have records. A scan that couldn't read everything isn't repeated for that purpose until a delay has passed.
    """
    run, request = topic.status.verification, topic.annotations.get(VERIFY_ANNOTATION)
    if run is None:
        return bool(request) or for_schema
    if run.completion_time is None:  # a revert of the change ends it, or the removal of the annotation
        return bool(request) or for_schema or (run.request is None and run.observed_generation == topic.generation)
    if request and request != run.request:
        return True
    has_just_failed = run.result is not None and bool(run.result.unread) and now - run.completion_time < _RETRY_AFTER
    return for_schema and not has_just_failed and find_ids_since_change(topic, now) is None


def reads_archives(spec: TopicSpec) -> bool:
    """Whether a pass also searches the cluster's archives for versions."""
    return spec.schema_ is not None and spec.schema_.against is Against.RETAINED


@dataclass(kw_only=True)
class LogCounts:
    """Counts of the records that were read. Fields are as in `VerificationResult`.

    ``versions`` has the records of the log, and those of archives, by schema id or GUID; None is for no frame.
    """

    versions: tuple[Counter[int | str | None], Counter[int | str | None]] | None = None
    has_more_versions: bool = False
    records: int = 0
    writers: dict[tuple[int | None, WriterKind], WriterTally] = field(default_factory=dict)
    keys: int = 0
    one_key_in: int = 1
    split_keys: int = 0
    split_examples: list[tuple[tuple[int, int], tuple[int, int]]] = field(default_factory=list)


def sum_up_pass(
    topic: Topic, partitions: int, counts: LogCounts, unread: Sequence[str], archives: list[str] | None
) -> VerificationResult:
    """The result of a full scan. ``unread`` describes the parts of the topic that it couldn't read.

    The writers in ``counts`` get their ``fits`` set here. Failed checks become problems, and undecided ones become
    doubts. ``archives`` are the archives that were searched too.
    """
    spec = topic.spec
    # A key counts as misplaced if the baseline partitioner would put it in another partition.
    baseline = choose_baseline(spec.partitioner)
    # The result lists only the first writers, so those that break `spec.delivery` or misplace keys come first.
    writers = sorted(counts.writers.values(), key=lambda w: (not is_unfit(w, spec.delivery), -w.misplaced, -w.records))
    explain_writers(writers, baseline, partitions)
    problems, doubts = _check_writers(topic, writers, baseline, partitions)
    if not writers and not unread:
        doubts.append("the topic has no records to check")
    if counts.split_examples:
        problems.append(_describe_split_keys(counts))
    elif counts.one_key_in > 1 and any(writer.misplaced for writer in writers):
        # Without misplaced keys, one hash function places all keys, so a key outside the sample can't be split either.
        doubts.append(
            f"the topic has over {MAX_KEYS:,} keys, so Sluice checked only a sample (one key in {counts.one_key_in}) "
            "for keys that are in more than one partition"
        )
    in_log, archived = counts.versions or (Counter(), Counter())
    doubts += _list_unknown_versions(topic, in_log)
    return VerificationResult(
        problems=problems,
        doubts=doubts,
        unread=_list_unread(counts, unread),
        records=counts.records,
        archives=archives,
        versions=None if counts.versions is None else _list_seen_versions(in_log, archived),
        unframed=in_log[None],
        writers=[_describe_writer(writer, baseline, partitions) for writer in writers[:MAX_WRITERS]],
        other_writers=len(writers[MAX_WRITERS:]),
        keys=counts.keys,
        one_key_in=counts.one_key_in,
        split_keys=counts.split_keys,
        split_examples=[SplitKey(first=_place(first), second=_place(other)) for first, other in counts.split_examples],
    )


def _check_writers(
    topic: Topic, writers: Sequence[WriterTally], baseline: Partitioner, partitions: int
) -> tuple[list[str], list[str]]:
    """Check the writers against the Topic's ``delivery`` and ``partitioner``. Return the problems and the doubts."""
    spec = topic.spec
    verdicts = []
    if writers and spec.delivery:
        verdicts.append(assess_writers(writers, spec.delivery))
    if writers and spec.partitioner in HASHES:
        verdicts.append(assess_keys(writers, baseline, partitions, topic.status.initial_partitions))
    problems = [verdict.message for verdict in verdicts if verdict.is_true is False]
    doubts = [verdict.message for verdict in verdicts if verdict.is_true is None]
    return problems, doubts


def _describe_split_keys(counts: LogCounts) -> str:
    estimate = max(counts.split_keys * counts.one_key_in, len(counts.split_examples))
    keys = format_count(estimate, "key", "are")
    if counts.one_key_in != 1:
        keys = f"based on a sample of one key in {counts.one_key_in}, about {keys}"
    return (
        f"{keys} in more than one partition, which breaks the order of the records. To repair the topic, replay "
        "it into a new topic with target.partitioning: ByKey"
    )


def _list_unread(counts: LogCounts, unread: Sequence[str]) -> list[str]:
    """The status's list of all that a scan has skipped, of a limited length."""
    messages = []
    if counts.has_more_versions:
        messages.append(
            f"the values refer to more than {MAX_SCHEMA_IDS} schema ids, so Sluice stopped counting them: check "
            "spec.schema.framing"
        )
    messages += unread
    if len(messages) <= _MOST_UNREAD:
        return messages
    return [*messages[:_MOST_UNREAD], f"and {len(messages) - _MOST_UNREAD} more"]


def _list_seen_versions(in_log: Counter[int | str | None], archived: Counter[int | str | None]) -> list[SeenVersion]:
    """The number of records for each schema id or GUID, in the topic and in its archives."""
    names = {*in_log, *archived} - {None}
    versions = []
    # Padding to the length of a GUID sorts the ids as numbers, and before all GUIDs.
    for name in sorted(names, key=lambda name: str(name).rjust(36)):
        field = "id" if isinstance(name, int) else "guid"
        versions.append(SeenVersion.model_validate({field: name, "records": in_log[name], "archived": archived[name]}))
    return versions


def _list_unknown_versions(topic: Topic, in_log: Counter[int | str | None]) -> Iterator[str]:
    """Doubts about values that replays can't read. They aren't problems, since the subject may have grown meanwhile."""
    if in_log[None]:
        yield f"{format_count(in_log[None], 'value')} without a schema id can't be read with spec.schema"
    schema, status = topic.spec.schema_, topic.status.schema_
    if schema is None or not schema.versioned:
        return
    known = set()
    if status:
        known = {name for version in status.versions for name in (version.id, version.guid)}
    if unknown := [name for name in in_log if name is not None and name not in known]:
        values = format_count(sum(in_log[name] for name in unknown), "value")
        yield (
            f"{values} can't be read, because status.schema doesn't list the schema id "
            f"({join_some(sorted(map(str, unknown)))}): add the version to spec.schema.versions or to the subject, or "
            "correct the producer"
        )


def _describe_writer(writer: WriterTally, baseline: Partitioner, partitions: int) -> SeenWriter:
    usual = [baseline.value] if writer.keyed and partitions > 1 else []
    return SeenWriter(
        producer_id=writer.producer_id,
        kind=writer.kind,
        records=writer.records,
        example=_place(writer.example),
        misplaced=writer.misplaced,
        partitioners=[name_fit(fit, partitions) for fit in writer.fits] or usual,
    )


def _place(place: tuple[int, int]) -> OffsetInPartition:
    return OffsetInPartition(partition=place[0], offset=place[1])
