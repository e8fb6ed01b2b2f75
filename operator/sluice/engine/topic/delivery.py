"""The conditions of topics with ``delivery`` or ``partitioner``: from their settings, and from samples of their logs.

A sample has the newest records of some partitions. All topics share one rate of reading, and wait for their turns.
"""

import asyncio
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from sluice.api.base import ConditionType
from sluice.api.objects import Key, Topic
from sluice.api.reasons import Reason
from sluice.api.topic_verification import WriterKind
from sluice.engine.runtime.bulk import call_each
from sluice.engine.runtime.conditions import make_condition
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.steps import DepartureReason, ReportingStep, Reports, StepReport
from sluice.engine.topic.retention_checks import unknown_reason_of
from sluice.engine.topic.step_values import TopicScan
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError, KafkaUnreachableError
from sluice.kafka.record_errors import CorruptBatchError
from sluice.observability.metrics import Labels
from sluice.plan.cluster.nodes.spec_brokers import count_spec_brokers
from sluice.plan.external_kafka.internal_topic_settings import IN_SYNC, UNCLEAN
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.records.partitioner_inference import HASHES
from sluice.plan.text import format_count
from sluice.plan.topic.delivery import REPLICATED, assess_replication, assess_writers
from sluice.plan.topic.partitioners import (
    CUSTOM_VERDICT,
    DeliveryVerdict,
    WriterTally,
    assess_keys,
    choose_baseline,
    explain_writers,
    find_initial_partitions,
)

if TYPE_CHECKING:
    from sluice.engine.topic.record_batch_statistics import LogTally

SAMPLE_SECONDS: Final = 300.0
_RETRY_SECONDS: Final = 60.0
_NEW_SECONDS: Final = 60.0
_NEW_RETRY_SECONDS: Final = 5.0
"""The time that the leaders of new partitions may need to serve them, and the interval between samples until then."""
_LEADER_NOT_READY: Final = ("UNKNOWN_TOPIC_OR_PARTITION", "LEADER_NOT_AVAILABLE", "NOT_LEADER_FOR_PARTITION")
_SETTINGS_SECONDS: Final = 900.0
_PARTITIONS: Final = 16
_OFFSETS: Final = 100
_BYTES: Final = 64 * 1024
"""A sample's partitions, and the offsets and bytes of each. A larger batch is read whole."""
_SECONDS_A_TOPIC: Final = 0.4
_SECONDS_A_PARTITION: Final = 0.1
_BYTES_A_SECOND: Final = 1024 * 1024
_BURST_SECONDS: Final = 15.0
"""The price of a sample in time, and how much unused time is saved up."""
_TIMEOUT_SECONDS: Final = 20.0
_NOT_CREATED: Final = DeliveryVerdict(None, Reason.NO_EVIDENCE, "the topic doesn't exist in Kafka yet")
_WAITING: Final = DeliveryVerdict(None, Reason.PROGRESSING, "the topic is queued for sampling")
_WAITING_FOR_LEADERS: Final = DeliveryVerdict(
    None, Reason.PROGRESSING, "Sluice samples the topic's records as soon as the leaders of all partitions are ready"
)
_TRUTH: Final = {"True": True, "False": False}

_Verdicts = Mapping[ConditionType, DeliveryVerdict]


def _report(context: Context, topic: Topic, verdicts: _Verdicts, again: float) -> StepReport:
    """A report with the verdicts as conditions. One that is newly false gets an Event."""
    before = {(condition.type, condition.reason) for condition in topic.status.conditions}
    for type_, verdict in verdicts.items():
        if verdict.is_true is False and (type_, verdict.reason) not in before:
            context.events.publish(topic, "Warning", verdict.reason, verdict.message)
    return StepReport(conditions=[make_condition(type_, *verdict) for type_, verdict in verdicts.items()], again=again)


class ReplicationCheck(ReportingStep[Topic, TopicScan]):
    """Reports ``ReplicationFits`` by the settings in Kafka, wherever they come from."""

    conditions = (ConditionType.REPLICATION_FITS,)

    def wants(self, topic: Topic, /) -> bool:
        """Whether the Topic's guarantee demands replication."""
        return topic.spec.delivery in REPLICATED

    async def run(self, scan: TopicScan, /) -> Reports:
        """Read the settings of all topics in one request."""
        described = {topic.key: scan.described[topic.key] for topic in scan.resources if topic.key in scan.described}
        configs = await scan.admin.each_topic_config({found.name: [IN_SYNC, UNCLEAN] for found in described.values()})
        reports: dict[Key, StepReport | Exception] = {}
        for topic in scan.resources:
            verdict = _NOT_CREATED
            found = described.get(topic.key)
            if found is not None and topic.spec.delivery is not None:
                if found.name in configs.errors:
                    reports[topic.key] = configs.errors[found.name]
                    continue
                values = configs.found.get(found.name, {}).items()
                config = {key: setting.value for key, setting in values if setting.value is not None}
                replicas = min(len(partition.replicas) for partition in found.partitions)
                brokers = count_spec_brokers(scan.cluster.spec) or len(scan.brokers.brokers)
                verdict = assess_replication(topic.spec.delivery, replicas, config, brokers)
            reports[topic.key] = _report(scan.context, topic, {self.conditions[0]: verdict}, _SETTINGS_SECONDS)
        return reports


@dataclass(kw_only=True)
class _TopicSample:
    """A topic's last sample, for the id, partitions and spec in ``subject``. Times are Unix seconds.

    ``since``: when the subject was first seen.
    ``due``: the time of the next sample; with ``has_turn``, its share of the rate is reserved.
    """

    subject: object
    since: float
    due: float = 0.0
    has_turn: bool = False
    rounds: int = 0
    verdicts: _Verdicts = field(default_factory=dict)


class LogSampler(ReportingStep[Topic, TopicScan]):
    """Reports ``WritersFit`` and ``KeysFit``. After a restart, the conditions stay until the topic has its turn."""

    conditions = (ConditionType.WRITERS_FIT, ConditionType.KEYS_FIT)

    def __init__(self, context: Context) -> None:
        self._context = context
        self._samples: dict[Key, _TopicSample] = {}
        # The Unix time up to which the shared read rate is reserved for samples.
        self._free_at = 0.0

    def wants(self, topic: Topic, /) -> bool:
        """Whether the Topic has one of the fields, or had."""
        return bool(topic.spec.delivery or topic.spec.partitioner) or topic.key in self._samples

    async def leave(self, key: Key, _topic: Topic | None, _why: DepartureReason, /) -> None:
        """Forget the Topic's sample."""
        self._forget(key)

    def _forget(self, key: Key) -> None:
        self._samples.pop(key, None)
        self._measure(key, None)

    async def run(self, scan: TopicScan, /) -> Reports:
        """Sample the topics whose turn it is, and repeat the last verdicts of the others."""
        reports = await call_each(scan.resources, lambda topic: self._check(scan, topic), limit=4)
        return {topic.key: report for topic, report in zip(scan.resources, reports, strict=True)}

    async def _check(self, scan: TopicScan, topic: Topic) -> StepReport:
        """Report the verdicts of the topic's last sample, after taking a new one if it is the topic's turn."""
        now = self._context.clock().timestamp()
        found = scan.described.get(topic.key)
        types = _list_sampled_conditions(topic)
        has_custom_partitioner = topic.spec.partitioner not in (None, *HASHES)
        custom = {ConditionType.KEYS_FIT: CUSTOM_VERDICT} if has_custom_partitioner else {}
        if found is None or not types:
            self._forget(topic.key)
            verdicts = dict.fromkeys(types, _NOT_CREATED) | custom
            return _report(self._context, topic, verdicts, _SETTINGS_SECONDS) if verdicts else StepReport()

        sample = self._recall_sample(topic, found, now)
        # Reserving a turn can move `sample.due` into the future, so it is checked again afterwards.
        if sample.due <= now and not sample.has_turn:
            self._reserve_turn(sample, found, now)
        if sample.due <= now:
            await self._renew_sample(scan.admin, topic, found, sample, now)
        verdicts = {type_: sample.verdicts.get(type_, _WAITING) for type_ in types} | custom
        return _report(self._context, topic, verdicts, sample.due - now)

    def _recall_sample(self, topic: Topic, found: TopicDescription, now: float) -> _TopicSample:
        """The topic's last sample. Its verdicts are dropped if the topic or what its spec declares has changed."""
        subject = (found.id, len(found.partitions), topic.spec.delivery, topic.spec.partitioner)
        sample = self._samples.get(topic.key)
        if sample is None:
            stored = _read_verdicts(topic, _list_sampled_conditions(topic), found)
            sample = _TopicSample(subject=subject, since=now, verdicts=stored)
            self._samples[topic.key] = sample
        elif sample.subject != subject:
            sample.subject = subject
            sample.verdicts = {}
            sample.since = now
            if not sample.has_turn:
                sample.due = 0.0
        return sample

    def _reserve_turn(self, sample: _TopicSample, found: TopicDescription, now: float) -> None:
        """Give the topic the next free time, so that the samples of all topics together keep to one rate."""
        seconds = _SECONDS_A_TOPIC + _SECONDS_A_PARTITION * min(len(found.partitions), _PARTITIONS)
        sample.due = max(self._free_at, now - _BURST_SECONDS)
        sample.has_turn = True
        self._free_at = sample.due + seconds

    async def _renew_sample(
        self, admin: KafkaAdmin, topic: Topic, found: TopicDescription, sample: _TopicSample, now: float
    ) -> None:
        """Take a new sample, and store its verdicts and the time of the next one in ``sample``.

        If the topic can't be read, the verdicts report that, and the next attempt is earlier.
        """
        sample.has_turn = False
        sample.rounds += 1
        sample.due = now + SAMPLE_SECONDS
        try:
            sample.verdicts = await self._sample(admin, topic, found, sample.rounds)
        except (KafkaError, CorruptBatchError, TimeoutError) as error:
            # One broker can describe a new partition before another one has become its leader.
            is_new = now < sample.since + _NEW_SECONDS
            if is_new and isinstance(error, KafkaError) and error.code in _LEADER_NOT_READY:
                verdict = _WAITING_FOR_LEADERS
                sample.due = now + _NEW_RETRY_SECONDS
            else:
                verdict = _explain_unread(error)
                sample.due = now + _RETRY_SECONDS
            sample.verdicts = dict.fromkeys(_list_sampled_conditions(topic), verdict)
            self._measure(topic.key, None)

    async def _sample(self, admin: KafkaAdmin, topic: Topic, found: TopicDescription, rounds: int) -> _Verdicts:
        """Read the newest records of some partitions, and judge the producers that have written them."""
        from sluice.engine.topic.record_batch_statistics import LogTally

        spec = topic.spec
        count = len(found.partitions)
        baseline = choose_baseline(spec.partitioner)
        tally = LogTally(baseline, count)
        async with asyncio.timeout(_TIMEOUT_SECONDS):
            sampled = await self._read_newest(admin, found, rounds, tally)

        writers = list(tally.counts.writers.values())
        verdicts = {}
        if spec.delivery:
            verdicts[ConditionType.WRITERS_FIT] = assess_writers(writers, spec.delivery)
        if spec.partitioner in HASHES:
            await asyncio.to_thread(explain_writers, writers, baseline, count)
            initial = find_initial_partitions(topic, found.id)
            verdicts[ConditionType.KEYS_FIT] = assess_keys(writers, baseline, count, initial)
        self._measure(topic.key, writers, with_keys=spec.partitioner in HASHES)

        scope = "The topic had no committed records at the last check, which Sluice repeats every few minutes"
        if sampled:
            scope = (
                f"Sluice read {format_count(tally.counts.records, 'committed record')} near the ends of {sampled} of "
                f"{format_count(count, 'partition')}. To check all records, run kubectl sluice topic verify"
            )
        return {type_: verdict._replace(message=f"{verdict.message}. {scope}") for type_, verdict in verdicts.items()}

    async def _read_newest(self, admin: KafkaAdmin, found: TopicDescription, rounds: int, tally: LogTally) -> int:
        """Add the newest records of this round's partitions to ``tally``. Returns the number of these partitions.

        ``rounds`` is the number of this sample, starting at 1. The bytes that are read delay the samples of other
        topics.
        """
        topics = {found.name: found}
        places = [TopicPartition(found.name, partition.id) for partition in found.partitions]
        starts = await admin.earliest_offsets(places, topics)
        ends = await admin.stable_offsets(places, topics)
        filled = [place for place in places if starts[place] < ends[place]]
        # Each round continues with the partitions after those of the previous round.
        first = (rounds - 1) * _PARTITIONS % max(1, len(filled))
        chosen = sorted([*filled[first:], *filled[:first]][:_PARTITIONS])

        for place in chosen:  # one by one: only the first batch of an answer may exceed its size
            start = max(starts[place], ends[place] - _OFFSETS)
            answer = await admin.each_sample({place: (start, _BYTES)}, topics, wait_ms=500)
            if place in answer.errors:
                raise answer.errors[place]
            part = answer.found[place]
            self._free_at += len(part.batches) / _BYTES_A_SECOND
            data = memoryview(part.batches)
            reached = await asyncio.to_thread(tally.add, data, part.aborted, place.partition, start, ends[place])
            if reached == start:
                raise KafkaUnreachableError(f"the leader returns no records of {place} at or after offset {start}")
        return len(chosen)

    def _measure(self, key: Key, writers: list[WriterTally] | None, *, with_keys: bool = False) -> None:
        metrics = self._context.metrics
        labels = (key.namespace, key.name)
        records: dict[Labels, float] = {
            (*labels, kind.value): sum(w.records for w in writers or () if w.kind is kind) for kind in WriterKind
        }
        metrics.replace(key, metrics.topic_sampled, {} if writers is None else records)
        misplaced: dict[Labels, float] = {labels: sum(writer.misplaced for writer in writers or ())}
        metrics.replace(key, metrics.topic_misplaced, misplaced if with_keys else {})


def _list_sampled_conditions(topic: Topic) -> list[ConditionType]:
    types = []
    if topic.spec.delivery:
        types.append(ConditionType.WRITERS_FIT)
    if topic.spec.partitioner in HASHES:
        types.append(ConditionType.KEYS_FIT)
    return types


def _read_verdicts(topic: Topic, types: list[ConditionType], found: TopicDescription) -> _Verdicts:
    """The verdicts in the status, if they are about this spec and this topic."""
    return {
        ConditionType(condition.type): DeliveryVerdict(
            _TRUTH.get(condition.status), Reason(condition.reason), condition.message
        )
        for condition in topic.status.conditions
        if condition.type in types
        and condition.reason in set(Reason)
        and condition.observed_generation == topic.generation
        if topic.status.topic_id == (found.id or None)
    }


def _explain_unread(error: Exception) -> DeliveryVerdict:
    why = str(error) or f"Kafka didn't respond within {_TIMEOUT_SECONDS:g} s"
    reason = Reason.KAFKA_REFUSED if isinstance(error, CorruptBatchError) else Reason.KAFKA_UNREACHABLE
    if isinstance(error, KafkaError):
        reason = unknown_reason_of(error)
        why = error.message
    return DeliveryVerdict(None, reason, f"Sluice can't sample the topic's records: {why}")
