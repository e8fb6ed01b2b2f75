"""Checks what a plan has yet to copy against its targets: their retention, newer values, and the places of keys.

These checks follow all subtractions from the range, and they read the records that are really copied.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Final

from sluice.api.body import Body
from sluice.api.objects import ReplayJob, cluster_key
from sluice.api.reasons import Reason
from sluice.api.replay import Mode, Ordering, ReplayJobSpec
from sluice.api.replay_plan import ReplayPlan
from sluice.api.replay_risks import Risk
from sluice.concurrent_tasks import run_concurrently
from sluice.engine.replay.archive import open_source_log
from sluice.engine.replay.clusters import ReplayClusters
from sluice.engine.replay.identity import ledger_key_of
from sluice.engine.replay.planning import target_order
from sluice.engine.replay.planning.range_samples import RangeSampler, read_key_times, read_logs, sample_latest_keys
from sluice.engine.replay.planning.repeats import ReplayComparison
from sluice.engine.replay.target_settings import find_compacted, read_own_settings
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.holds import all_overrides, own_settings_in
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.topic_policies import find_topic_objects
from sluice.journal.ledger import LedgerEntry
from sluice.kafka.errors import name_cluster_in_errors
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.records.partitioner_inference import KeySample
from sluice.plan.records.record_expiry import TopicExpiry
from sluice.plan.replay.planning import pending_topics, target_retention, tombstones
from sluice.plan.replay.planning.earlier_replays import list_ranges
from sluice.plan.replay.planning.key_placement import (
    SampledKeys,
    list_grown_targets,
    needs_range_keys,
    place_keys,
    warn_of_grown_target,
)
from sluice.plan.replay.planning.plan_input import PlanInput
from sluice.plan.replay.planning.redrive import follows_pointers
from sluice.plan.replay.planning.refusal import explain_refusal, list_unaccepted
from sluice.plan.replay.planning.target import destination_cluster, explain_reordering
from sluice.plan.replay.planning.target_order import ReplayOrder, describe_awaited
from sluice.plan.settings.temporary_topic_overrides import OwnSettings
from sluice.plan.times import round_to_ms
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode

_TOPIC_RETRY_SECONDS: Final = 2.0
_REPLAY_RETRY_SECONDS: Final = 5.0
_SOLVED_BY_TOPICS: Final = (WarningCode.SHORT_RETENTION, WarningCode.KEYS_SPLIT)


@dataclass(frozen=True)
class _WrittenTopic:
    """A topic that a replay writes to, its Topic object if it has one, and its own settings in Kafka."""

    topic: TopicDescription
    body: Body | None
    config: Mapping[str, str]


@dataclass(frozen=True)
class _SourceCheck:
    """One source topic: its part of the spec, its observation, and the timestamp of each partition's first copy."""

    spec: ReplayJobSpec
    found: PlanInput
    sampler: RangeSampler
    oldest: Mapping[int, int]

    @property
    def written(self) -> list[TopicDescription]:
        """The topics that its records may go to."""
        return _list_written(self.found)


class TargetChecks:
    """The checks of one plan, whose partitions start where the replay is going to start or continue."""

    def __init__(
        self,
        context: Context,
        kafkas: ReplayClusters,
        job: ReplayJob,
        plan: ReplayPlan,
        sources: Sequence[_SourceCheck],
        written: Mapping[str, _WrittenTopic],
    ) -> None:
        self._context, self._kafkas, self._admin = context, kafkas, kafkas.target
        self._job, self._plan, self._sources, self._written = job, plan, sources, written

    @classmethod
    async def prepare(
        cls, context: Context, kafkas: ReplayClusters, job: ReplayJob, observed: Sequence[PlanInput], plan: ReplayPlan
    ) -> TargetChecks:
        """Read the written topics' present settings, and the first records of the plan."""
        topics = {topic.name: topic for found in observed for topic in _list_written(found)}
        cluster = context.clusters.resolve(destination_cluster(job.spec), job.namespace)
        # The objects are read before Kafka, so that the settings are no older than a status that reports them.
        bodies = dict(find_topic_objects(context, cluster, topics))
        own = _own_in_target(context, job)
        configs = await read_own_settings(kafkas.target, topics.values(), target_retention.RETENTION_CONFIGS, own)
        written = {name: _WrittenTopic(topic, bodies.get(name), configs[name]) for name, topic in topics.items()}

        async def prepare_source(part: ReplayJobSpec, found: PlanInput) -> _SourceCheck:
            parts = [one for one in plan.partitions if one.topic in (None, found.source.name)]
            sampler = RangeSampler(log.read_at, part, found, plan, parts)
            return _SourceCheck(part, found, sampler, await sampler.read_oldest())

        with name_cluster_in_errors(kafkas.source_label):
            log = await open_source_log(context, kafkas, job, plan)
            sources = await run_concurrently(*map(prepare_source, job.spec.parts, observed, strict=True))
        return cls(context, kafkas, job, plan, sources, written)

    # Keys

    async def place_keys(self) -> ReplayPlan:
        """The plan with the partitioners that the topics' keys show, and with warnings about split keys."""
        samples = await run_concurrently(*map(self._sample_keys, self._sources))
        return place_keys(self._job.spec, self._plan, [source.found for source in self._sources], samples)

    async def check_growth(self, grown: Collection[str]) -> list[ReplayWarning]:
        """Warnings about those of the ``grown`` targets that receive records with a key."""
        sources = [source for source in self._sources if source.found.target.name in grown]
        return [
            warn_of_grown_target(source.found.target.name)
            for source in sources
            if (await self._sample_keys(source)).has_keys
        ]

    async def _sample_keys(self, source: _SourceCheck) -> SampledKeys:
        found, declared = source.found, source.found.declared
        no_keys = KeySample(len(found.source.partitions))
        if not source.oldest:
            return SampledKeys(no_keys)
        topics = {name: topic for name, topic in found.origins.items() if name not in declared.of_sources}
        targets = (view.target for view in found.split_by_target())
        topics |= {topic.name: topic for topic in targets if topic.name not in declared.partitioners}
        beside = len(topics) * len(self._sources)
        samples = await run_concurrently(*(sample_latest_keys(self._admin, one, beside) for one in topics.values()))
        by_topic = dict(zip(topics, samples, strict=True))
        if follows_pointers(source.spec):  # the keys are those of the originals
            of_origins = [by_topic.get(name) for name in found.origins]
            has_none = all(sample is not None and not sample.keys for sample in of_origins)
            return SampledKeys(no_keys if has_none else None, by_topic)
        if not needs_range_keys(source.spec, found, by_topic):
            return SampledKeys(no_keys, by_topic)
        with name_cluster_in_errors(self._kafkas.source_label):
            return SampledKeys(await source.sampler.read_keys(), by_topic)

    async def check_tombstones(self) -> list[ReplayWarning]:
        """Warnings about compacted targets that may have keys of an earlier range, which workers can't recognize."""
        continued = {part.topic for part in self._plan.partitions if 0 < part.start < part.end}
        return [
            tombstones.warn_of_unknown_keys(target.name, reason)
            for source in self._sources
            if (target := source.found.target).name in (self._plan.tombstone_targets or ())
            and continued & {None, source.found.source.name}
            and (reason := tombstones.explain_unknown_keys(source.spec, source.found))
            and await read_logs(self._admin, target)
        ]

    # Retention

    async def check_retention(self) -> list[ReplayWarning]:
        """Warnings about copies that Kafka would delete at its next retention check."""
        by_source = await run_concurrently(*map(self._check_retention_of, self._sources))
        return [warning for warnings in by_source for warning in warnings]

    async def _check_retention_of(self, source: _SourceCheck) -> list[ReplayWarning]:
        warnings = []
        for topic in source.written:
            expiry = TopicExpiry.of(self._written[topic.name].config, round_to_ms(self._context.clock()))
            if expiry is not None:
                warnings += await self._check_age(source, topic, expiry)
        target = source.found.target
        limit = target_retention.find_size_limit(source.spec, self._written[target.name].config)
        if limit is not None:
            with name_cluster_in_errors(self._kafkas.source_label):
                sizes = await source.sampler.estimate_sizes()
            warnings += target_retention.warn_of_overflow(source.spec, target, limit, sizes)
        return warnings

    async def _check_age(
        self, source: _SourceCheck, topic: TopicDescription, expiry: TopicExpiry
    ) -> list[ReplayWarning]:
        found = source.found
        cluster = cluster_key(self._job.spec.cluster_ref, self._job.namespace)
        is_held = all_overrides(self._context.index).holds.find(cluster, found.source.name, found.source.id)
        source_config = None if is_held else found.source_config
        expiring = target_retention.list_expiring(source.spec, source_config, expiry, source.oldest)
        arriving = target_retention.spread_oldest(source.spec, topic, expiring)
        places = [TopicPartition(topic.name, number) for number in arriving]
        newer = await self._admin.offsets_for_times(dict.fromkeys(places, expiry.kept_from_ms))
        protected = {place.partition for place, first in newer.items() if first.offset is not None}
        return target_retention.warn_of_expiring(topic.name, expiry, arriving, protected)

    # Repeats and order

    async def compare_with_others(self) -> tuple[list[ReplayWarning], list[str]]:
        """Warnings about repeats, and the reasons to refuse a replay that would put old values after newer ones."""
        spec = self._job.spec
        targets = [source.found.target for source in self._sources if target_order.protects_order(spec)]
        logs = await run_concurrently(*(read_logs(self._admin, target) for target in targets))
        compacted = [target.id for target in targets if self._is_compacted(target)]
        filled = [target.id for target, filled_logs in zip(targets, logs, strict=True) if filled_logs]
        schemas = [source.found.schemas for source in self._sources]

        async def compare(plan: ReplayPlan) -> tuple[list[ReplayWarning], ReplayOrder | None]:
            order = _start_order(self._job, plan, compacted, filled)
            comparison = ReplayComparison(self._context, self._kafkas, self._job, plan, schemas, order)
            return await comparison.warn_of_other_copies(), order

        repeats, order = await compare(self._plan)
        if spec.mode is Mode.REDRIVE and spec.ordering is Ordering.REFUSE:
            return repeats, await self._check_redrive_order(self._sources[0])
        if spec.mode is Mode.COPY and list_unaccepted(spec, repeats) and (dated := await self._date_ranges()):
            repeats, order = await compare(dated)
        if order is None or order.refusal is not None:
            return repeats, [order.refusal] if order and order.refusal else []
        reasons = [
            await self._explain_target_records(source, source.found.target, own_logs, order.earlier)
            for source, own_logs in zip(self._sources, logs, strict=True)
            if not source.found.target_writers  # a target with an active producer is refused for that reason
        ]
        return repeats, [reason for reason in reasons if reason]

    async def _date_ranges(self) -> ReplayPlan | None:
        """A plan by offsets that starts at the time of its oldest record, if the ranges are short enough to find that.

        An earlier range by time has all offsets up to the end of its partitions, but none of the later records.
        """
        if self._plan.from_time is not None:
            return None
        oldest_ms = round_to_ms(self._context.clock())
        for source in self._sources:
            if (times := await source.sampler.read_whole()) is None:
                return None
            oldest_ms = min([oldest_ms, *times.values()])
        return self._plan.model_copy(update={"from_time": datetime.fromtimestamp(max(0, oldest_ms) / 1000, UTC)})

    async def _check_redrive_order(self, source: _SourceCheck) -> list[str]:
        reasons = []
        for view in source.found.split_by_target():
            # These targets are already refused, whatever records they have.
            if not view.target_writers and not self._is_compacted(view.target):
                logs = await read_logs(self._admin, view.target)
                reasons.append(await self._explain_target_records(source, view.target, logs, set()))
        return [reason for reason in reasons if reason]

    async def _explain_target_records(
        self, source: _SourceCheck, target: TopicDescription, logs: Mapping[TopicPartition, range], earlier: set[str]
    ) -> str | None:
        by_number = target_retention.spread_oldest(source.spec, target, source.oldest)
        arriving = {place: by_number[place.partition] for place in logs if place.partition in by_number}
        receiving = {place: logs[place] for place in arriving}
        if not receiving:
            return None
        if self._is_compacted(target):
            why = await target_order.explain_replaced_values(self._admin, source.spec, receiving, earlier)
        else:
            why = await target_order.explain_newer_records(self._admin, source.spec, receiving, arriving)
        return why if why and await self._may_share_keys(source, receiving) else None

    async def _may_share_keys(self, source: _SourceCheck, logs: Mapping[TopicPartition, range]) -> bool:
        """Whether a key may be both in the range and in the target. All records without a key count as one key."""
        # A pointer doesn't have its original's key, and a translated key gets other bytes.
        if follows_pointers(source.spec) or any(mapping.key for mapping in source.found.schemas.mappings):
            return True
        if source.spec.mode is Mode.REDRIVE:
            return await source.sampler.may_follow_newer(self._admin.read_at, logs)
        there = await read_key_times(self._admin.read_at, logs)
        copied = None if there is None else await source.sampler.read_whole()
        return there is None or copied is None or not there.keys().isdisjoint(copied)

    def _is_compacted(self, topic: TopicDescription) -> bool:
        return "compact" in self._written[topic.name].config.get("cleanup.policy", "")

    async def explain_late_refusal(self, warnings: Sequence[ReplayWarning]) -> str | None:
        """The reason to refuse a frozen plan for these warnings, or for its order. Raises as `wait_for_topics`."""
        if list_unaccepted(self._job.spec, warnings):
            self.wait_for_topics(warnings, has_problems=False)
        of_writers = (
            explain_reordering(source.spec, source.found.target.name, {}, source.found.target_writers)
            for source in self._sources
            if target_order.protects_order(source.spec)
        )
        of_order = (await self.compare_with_others())[1] if self._job.spec.ordering is Ordering.REFUSE else []
        return explain_refusal(self._job.spec, [*filter(None, of_writers), *of_order], warnings)

    # Topic objects

    def wait_for_topics(self, warnings: Sequence[ReplayWarning], *, has_problems: bool) -> None:
        """Raise `WaitingError` while a change of a Topic is on its way, and may change the plan or its refusal."""
        job = self._job
        has_risk = any(warning.code in _SOLVED_BY_TOPICS for warning in list_unaccepted(job.spec, warnings))
        is_refused = has_risk or (has_problems and job.spec.mode is Mode.COPY and self._lacks_partitions())
        for one in self._written.values():
            if one.body is None:
                continue
            if why := pending_topics.explain_wait(job, one.body, one.topic, one.config, is_refused=is_refused):
                raise WaitingError(Reason.PROGRESSING, why, _TOPIC_RETRY_SECONDS)
        if is_refused and pending_topics.may_precede_topic(job, self._context.clock()):
            why = "the replay is waiting a few seconds for changes of Topics that may have been applied with it"
            raise WaitingError(Reason.PROGRESSING, why, _TOPIC_RETRY_SECONDS)

    def _lacks_partitions(self) -> bool:
        return any(
            len(topic.partitions) < len(source.found.source.partitions)
            for source in self._sources
            for topic in source.written
        )


async def check_turn(
    context: Context, kafkas: ReplayClusters, job: ReplayJob, entry: LedgerEntry, rest: ReplayPlan | None = None
) -> str | None:
    """The reason that a Copy can't start, or continue with its ``rest``, because of replays since it was planned.

    Raises:
        WaitingError: another replay has yet to copy earlier records.
    """
    admin, plan = kafkas.target, rest or entry.plan
    order: ReplayOrder | None = None
    if target_order.protects_order(job.spec):
        topics = await admin.describe_topics(list(job.spec.targets))
        compacted = [
            topics[name].id for name in await find_compacted(admin, list(topics), _own_in_target(context, job))
        ]
        filled = [topic.id for topic in topics.values() if await read_logs(admin, topic)]
        order = _start_order(job, plan, compacted, filled, has_begun=rest is not None)
    elif job.spec.mode is not Mode.COPY or Risk.COPIED_BEFORE in (job.spec.accept or ()):
        return None
    comparison = ReplayComparison(context, kafkas, job, plan, entry.schemas, order)
    repeats = await comparison.warn_of_new_copies(takes_over=entry.uid != job.uid)
    why = explain_refusal(job.spec, [order.refusal] if order and order.refusal else [], repeats)
    if why is None and order and order.awaited:
        raise WaitingError(Reason.PROGRESSING, describe_awaited(order.awaited), _REPLAY_RETRY_SECONDS)
    return why


def _start_order(
    job: ReplayJob, plan: ReplayPlan, compacted: Collection[str], filled: Collection[str], *, has_begun: bool = False
) -> ReplayOrder | None:
    if not target_order.protects_order(job.spec):
        return None
    wanted = [span for span in list_ranges(plan) if span.start < span.end]
    rank = None if has_begun else (plan.planned_at, ledger_key_of(job))
    order = ReplayOrder(
        spec=job.spec, wanted=wanted, compacted=frozenset(compacted), filled=frozenset(filled), rank=rank
    )
    order.earlier.add(ledger_key_of(job))
    return order


async def find_grown_targets(kafkas: ReplayClusters, job: ReplayJob, plan: ReplayPlan) -> list[str]:
    """The result of `list_grown_targets` for the topics as they are now."""
    if job.spec.mode is not Mode.COPY:
        return []
    targets = await kafkas.target.describe_topics(list(job.spec.targets))
    if not list_grown_targets(job.spec, plan, {}, targets):
        return []
    with name_cluster_in_errors(kafkas.source_label):
        sources = await (await kafkas.source()).describe_topics(list(job.spec.sources))
    return list_grown_targets(job.spec, plan, sources, targets)


def _own_in_target(context: Context, job: ReplayJob) -> OwnSettings:
    return own_settings_in(context.index, cluster_key(destination_cluster(job.spec), job.namespace))


def _list_written(found: PlanInput) -> list[TopicDescription]:
    return [*(view.target for view in found.split_by_target()), *filter(None, [found.dead_letters])]
