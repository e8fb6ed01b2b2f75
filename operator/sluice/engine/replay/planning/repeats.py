"""Compares a replay with the other replays in the ledger that write to the same topics, one at a time."""

import asyncio
from collections.abc import Callable, Mapping
from contextlib import aclosing
from dataclasses import replace

from sluice.api.base import DRY_RUN_OF
from sluice.api.objects import ReplayJob, cluster_key
from sluice.api.replay_plan import Place, ReplayPlan
from sluice.api.replay_risks import Risk
from sluice.api.replay_selection import Selection
from sluice.api.replay_spec import Mode, ReplayJobSpec
from sluice.engine.replay.identity import ledger_key_of, positions_of
from sluice.engine.runtime.earlier_replays import compute_on_plan, find_spec, read_progress
from sluice.engine.runtime.erasure_hmac import read_hmac_key
from sluice.engine.runtime.reconciler import Context
from sluice.journal.ledger import KnownReplay, LedgerEntry, UnreadableEntry
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError
from sluice.kafka.records.key_partition import hash_murmur2
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.ledger_key import ledger_key
from sluice.plan.replay.planning.deleted_copies import TargetStart
from sluice.plan.replay.planning.duplicate_warnings import RepeatFacts, RepeatFinder, is_new_rival
from sluice.plan.replay.planning.earlier_replays import EarlierReplay, ReplayHashes, is_same_run, target_ids
from sluice.plan.replay.planning.filter_overlap import FilterOverlap, FilterSummary, summarize_filter
from sluice.plan.replay.planning.refusal import explain_refusal
from sluice.plan.replay.planning.target import destination_cluster, is_cross_cluster
from sluice.plan.replay.recreated_topics import skips_by_provenance, written_topic_ids
from sluice.plan.restore.replays_with_old_offsets import list_restored_sources, move_to_restored_sources
from sluice.plan.restored_topics import NOT_RESTORED, RestoredTopics
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode


async def warn_of_other_copies(
    context: Context, admin: KafkaAdmin, job: ReplayJob, plan: ReplayPlan
) -> list[ReplayWarning]:
    """Warn of the other replays that copy some of a new plan's records to the same targets."""
    real_name = job.annotations.get(DRY_RUN_OF) if job.spec.dry_run else None
    key = ledger_key(job.namespace, real_name or job.name, job.spec)

    def is_other(other: str) -> bool:
        """Whether to warn of a replay: not of the ReplayJob that a dry run stands for, which would continue."""
        return other != key and not (real_name and is_same_run(key, other))

    return await _RepeatSearch(context, admin, job, plan, key).run(is_other, lambda _: True, {})


async def check_repeats(context: Context, admin: KafkaAdmin, job: ReplayJob, entry: LedgerEntry) -> str | None:
    """The reason not to start or continue a Copy: another replay has taken on some of its records since its plan."""
    if job.spec.mode is not Mode.COPY or Risk.COPIED_BEFORE in (job.spec.accept or ()):
        return None
    key = ledger_key_of(job)
    positions = {place: position.offset for place, position in (await positions_of(admin, job)).items()}
    warnings = await _RepeatSearch(context, admin, job, entry.plan, key).run(
        lambda other: other != key and not is_same_run(key, other),
        lambda other: is_new_rival(key, entry.plan, other, takes_over=entry.uid != job.uid),
        positions,
    )
    # The other risks are about restores and upgrades, which happened before the plan was judged.
    return explain_refusal(job.spec, [], (warning for warning in warnings if warning.code is WarningCode.COPIED_BEFORE))


async def hide_own_filter(context: Context, job: ReplayJob, rival: Selection | None = None) -> FilterSummary:
    """The summary of a replay's filter for the ledger; ``rival`` is as in `summarize_filter`.

    The HMAC key is that of the target cluster's namespace, so that replays of all namespaces can be compared.
    """
    if job.spec.select is None:
        return FilterSummary()
    secret = await read_hmac_key(context, cluster_key(destination_cluster(job.spec), job.namespace).namespace)
    return await asyncio.to_thread(lambda: summarize_filter(job.spec.select, hash_murmur2, rival).hide(secret))


def _compare_specs(own: ReplayJobSpec, other: ReplayJobSpec) -> FilterOverlap:
    summary = summarize_filter(own.select, hash_murmur2, other.select)
    return summary.compare(summarize_filter(other.select, hash_murmur2, own.select))


class FilterComparison:
    """Compares a replay's filter with those of other replays. The HMAC key is read only for a deleted ReplayJob."""

    def __init__(self, context: Context, job: ReplayJob) -> None:
        self._context = context
        self._job = job
        self._hidden_filter: FilterSummary | None = None

    async def compare(
        self, entry: LedgerEntry, earlier: EarlierReplay, other_spec: ReplayJobSpec | None
    ) -> FilterOverlap:
        """Whether records can match both filters. ``other_spec`` is known while the other ReplayJob exists."""
        job = self._job
        if job.spec.select is None:
            return FilterOverlap.CERTAIN
        if other_spec is not None:
            return await asyncio.to_thread(_compare_specs, job.spec, other_spec)
        own = ReplayHashes.of(job.namespace, job.name, job.spec)
        if entry.likeness is not None and entry.likeness.records == own.records:
            return FilterOverlap.CERTAIN
        if entry.filter is None:  # an earlier release has stored only how many records didn't match
            return FilterOverlap.UNKNOWN if earlier.counts.filtered else FilterOverlap.CERTAIN
        self._hidden_filter = self._hidden_filter or await hide_own_filter(self._context, job, Selection())
        return entry.filter.compare(self._hidden_filter)


class _RepeatSearch:
    """One comparison of a plan with the ledger. Targets and the HMAC key are read only if another replay overlaps."""

    def __init__(self, context: Context, admin: KafkaAdmin, job: ReplayJob, plan: ReplayPlan, key: str) -> None:
        self._context = context
        self._admin = admin
        self._job = job
        self._plan = plan
        self._key = key
        self._filters = FilterComparison(context, job)
        self._starts: Mapping[str, TargetStart] | None = None

    async def run(
        self, is_other: Callable[[str], bool], counts: Callable[[EarlierReplay], bool], positions: Mapping[Place, int]
    ) -> list[ReplayWarning]:
        """Warn of the replays that ``is_other`` selects by key, and that ``counts`` selects by their progress."""
        context, spec = self._context, self._job.spec
        repeats = await asyncio.to_thread(RepeatFinder, spec, self._plan, self._key, positions)
        restored = await self._read_restored_sources()
        async with aclosing(context.ledgers.open(self._admin).find_replays(target_ids(self._plan), is_other)) as found:
            async for known in found:
                if isinstance(known, UnreadableEntry):
                    repeats.add_unreadable(known.key)
                    continue
                entry, names = self._follow_restore(known, restored)
                if not await compute_on_plan(entry.plan, repeats.overlaps, entry.plan):
                    continue
                earlier = await self._read_progress(replace(known, entry=entry))
                if counts(earlier):
                    other_spec = find_spec(context, entry)
                    facts = replace(await self._find_facts(entry, earlier, other_spec), restored=names)
                    await compute_on_plan(earlier.plan, repeats.add, earlier, other_spec, facts)
        return repeats.warnings()

    async def _read_restored_sources(self) -> RestoredTopics:
        """A restore updates the ledger of its own Kafka cluster. Another cluster's ledger keeps the previous ids."""
        job = self._job
        if not is_cross_cluster(job.spec):
            return NOT_RESTORED
        return await self._context.restores.read(cluster_key(job.spec.cluster_ref, job.namespace))

    def _follow_restore(self, known: KnownReplay, restored: RestoredTopics) -> tuple[LedgerEntry, tuple[str, ...]]:
        """A replay's entry with the present ids of its sources, and the names of those that were restored since."""
        entry = known.entry
        if not known.begun or not restored.new_ids:
            return entry, ()
        names = list_restored_sources(self._job.spec, entry.plan, self._plan, restored)
        if not names:
            return entry, ()
        moved = move_to_restored_sources(entry.plan, self._plan, restored)
        return replace(entry, plan=moved, restored=True), tuple(names)

    async def _read_progress(self, known: KnownReplay) -> EarlierReplay:
        is_own = is_same_run(self._key, known.entry.key)
        is_across = is_cross_cluster(self._job.spec)
        run = await read_progress(self._context, self._admin, known, is_own=is_own, is_cross_cluster=is_across)
        # Earlier specs of this ReplayJob copy no more: what they have left is taken before anything begins.
        return replace(run.earlier, open=False) if is_own or known.entry.restored else run.earlier

    async def _find_facts(
        self, entry: LedgerEntry, earlier: EarlierReplay, other_spec: ReplayJobSpec | None
    ) -> RepeatFacts:
        spec = self._job.spec
        if spec.mode is not Mode.COPY:
            return RepeatFacts(filters=await self._filters.compare(entry, earlier, other_spec))
        # The targets must be read after the progress of a replay that may still have been writing.
        if self._starts is None or not earlier.ended:
            self._starts = await self._read_target_starts()
        return RepeatFacts(
            filters=await self._filters.compare(entry, earlier, other_spec),
            emptied=frozenset(id_ for id_, start in self._starts.items() if start.has_lost_copies_of(earlier)),
            is_recognized=not (skips_by_provenance(spec) and entry.marked_as == ()),
        )

    async def _read_target_starts(self) -> dict[str, TargetStart]:
        """The start of each target, by its id. Those that Sluice may not read are left out."""
        admin = self._admin
        topics = await admin.describe_topics(sorted(written_topic_ids(self._job.spec, self._plan)))
        starts = {}
        for name, topic in topics.items():
            places = [TopicPartition(name, partition.id) for partition in topic.partitions]
            earliest, latest = await admin.earliest_offsets(places), await admin.latest_offsets(places)
            try:
                batches = await admin.batch_times({at: earliest[at] for at in places if earliest[at] < latest[at]})
            except KafkaRefusedError:
                continue
            # A partition that has only the markers of transactions is empty.
            times = [one.timestamp_ms for at, one in batches.items() if not one.control or one.last + 1 < latest[at]]
            starts[topic.id] = TargetStart(times, is_trimmed=any(earliest.values()))
        return starts
