"""Compares a replay with the other replays in the ledger that write to the same topics, one at a time."""

import asyncio
from collections.abc import Callable, Mapping, Sequence
from contextlib import aclosing, suppress
from dataclasses import replace

from sluice.api.base import DRY_RUN_OF
from sluice.api.objects import ReplayJob, cluster_key
from sluice.api.replay_plan import ReplayPlan
from sluice.api.replay_selection import Selection
from sluice.api.replay_spec import Mode, ReplayJobSpec
from sluice.engine.replay.approval import count_needed_approvals
from sluice.engine.replay.clusters import ReplayClusters, workers_of
from sluice.engine.replay.identity import ledger_key_of
from sluice.engine.replay.planning.matching_copies import FORGOTTEN, match_copies
from sluice.engine.replay.planning.range_samples import read_logs
from sluice.engine.runtime import conditions
from sluice.engine.runtime.earlier_replays import compute_on_plan, find_spec, has_open_object, read_progress
from sluice.engine.runtime.erasure_hmac import read_hmac_key
from sluice.engine.runtime.reconciler import Context
from sluice.engine.workers.listener_choice import preview_grant
from sluice.journal.ledger import KnownReplay, LedgerEntry, LedgerState, UnreadableEntry
from sluice.kafka.errors import KafkaRefusedError
from sluice.kafka.records.key_partition import hash_murmur2
from sluice.plan.replay.ledger_key import ledger_key, run_name
from sluice.plan.replay.planning.deleted_copies import TargetStart
from sluice.plan.replay.planning.duplicate_warnings import RepeatFacts, RepeatFinder, is_new_rival
from sluice.plan.replay.planning.earlier_replays import EarlierReplay, ReplayHashes, is_same_run, target_ids
from sluice.plan.replay.planning.filter_overlap import FilterOverlap, FilterSummary, summarize_filter
from sluice.plan.replay.planning.target import destination_cluster, is_cross_cluster
from sluice.plan.replay.planning.target_order import ReplayOrder
from sluice.plan.replay.planning.topics import written_topics
from sluice.plan.replay.recreated_topics import skips_by_provenance, written_topic_ids
from sluice.plan.restore.replays_with_old_offsets import list_restored_sources, move_to_restored_sources
from sluice.plan.restored_topics import NOT_RESTORED, RestoredTopics
from sluice.plan.warnings.stored_warnings import find_warnings
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode
from sluice.schema.schema import Schemas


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


class ReplayComparison:
    """One scan of the ledger, which finds a plan's repeats and feeds its ``order``, if it has to keep one.

    Progress, targets and the HMAC key are read only for a replay whose plan shows that it can matter.
    """

    def __init__(
        self,
        context: Context,
        kafkas: ReplayClusters,
        job: ReplayJob,
        plan: ReplayPlan,
        schemas: Sequence[Schemas],
        order: ReplayOrder | None,
    ) -> None:
        self._context, self._kafkas, self._admin = context, kafkas, kafkas.target
        self._job, self._plan, self._schemas, self._order = job, plan, schemas, order
        self._key = ledger_key_of(job)
        self._hidden_filter: FilterSummary | None = None
        self._starts: Mapping[str, TargetStart] | None = None
        self._matches: Mapping[str, bool] | None = None

    async def warn_of_other_copies(self) -> list[ReplayWarning]:
        """Warn of the other replays that copy some of a new plan's records to the same targets."""
        job = self._job
        real_name = job.annotations.get(DRY_RUN_OF) if job.spec.dry_run else None
        key = ledger_key(job.namespace, real_name or job.name, job.spec)
        if count_needed_approvals(self._context, job, written_topics(job.spec)):
            self._matches = {}  # a match reveals something of the records, so it is looked for after the approval

        def is_other(other: str) -> bool:
            """Whether to warn of a replay: not of the ReplayJob that a dry run stands for, which would continue."""
            return other != key and not (real_name and is_same_run(key, other))

        return await self._scan(key, is_other, lambda _: True, "")

    async def warn_of_new_copies(self, *, takes_over: bool) -> list[ReplayWarning]:
        """Warn of the replays that have taken on some records of a frozen plan since it was judged."""
        key, plan = self._key, self._plan
        is_in_doubt = not takes_over and self._job.spec.select and find_warnings(plan, WarningCode.REPEATS_POSSIBLE)
        warnings = await self._scan(
            key,
            lambda _: True,
            lambda other: not is_same_run(key, other.key) and is_new_rival(key, plan, other, takes_over=takes_over),
            "" if is_in_doubt else conditions.format_time(plan.planned_at),
        )
        # The other risks are about restores and upgrades, which happened before the plan was judged.
        return [warning for warning in warnings if warning.code is WarningCode.COPIED_BEFORE]

    async def _scan(
        self, key: str, is_other: Callable[[str], bool], counts: Callable[[EarlierReplay], bool], since: str
    ) -> list[ReplayWarning]:
        """Warn of the replays that ``is_other`` selects by key, and that ``counts`` selects by their progress."""
        repeats = await asyncio.to_thread(RepeatFinder, self._job.spec, self._plan, key)
        restored = await self._read_restored_sources()
        ledger = self._context.ledgers.open(self._admin)
        async with aclosing(ledger.find_replays(target_ids(self._plan), lambda one: one != self._key, since)) as found:
            async for known in found:
                if isinstance(known, UnreadableEntry):
                    if is_other(known.key):
                        repeats.add_unreadable(known.key)
                    continue
                entry, names = self._follow_restore(known, restored)
                overlaps = is_other(entry.key) and await compute_on_plan(entry.plan, repeats.overlaps, entry.plan)
                await self._compare(replace(known, entry=entry), names, repeats if overlaps else None, counts)
        return repeats.warnings()

    async def _compare(
        self,
        known: KnownReplay,
        restored: tuple[str, ...],
        repeats: RepeatFinder | None,
        counts: Callable[[EarlierReplay], bool],
    ) -> None:
        entry, order = known.entry, None if restored else self._order
        is_open = (
            order is not None and entry.state is not LedgerState.COMPLETED and has_open_object(self._context, entry)
        )
        if order and not await compute_on_plan(entry.plan, order.needs_progress, entry.key, entry.plan, is_open):
            order = None
        if not (order or repeats):
            return
        earlier, other_spec = await self._read_progress(known), find_spec(self._context, entry)
        is_copy = self._job.spec.mode is Mode.COPY
        filters = await self._compare_filters(entry, earlier, other_spec)
        is_in_doubt = is_copy and repeats is not None and filters is FilterOverlap.UNKNOWN
        is_proven = is_in_doubt and await self._has_matching_copy(earlier)
        filters = FilterOverlap.CERTAIN if is_proven else filters
        if order:
            await compute_on_plan(entry.plan, order.add, earlier, filters, is_same_run(self._key, entry.key))
        if repeats and (is_proven or counts(earlier)):
            facts = replace(await self._find_facts(entry, earlier), filters=filters, restored=restored)
            await compute_on_plan(earlier.plan, repeats.add, earlier, other_spec, facts)

    async def _compare_filters(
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

    async def _has_matching_copy(self, other: EarlierReplay) -> bool:
        """Whether the filter selects one of another replay's copies. The targets are read once for all replays."""
        if not other.done or other.wrote_nothing:
            return False
        if self._matches is None:
            self._matches = {}
            grant = await preview_grant(self._context, workers_of(self._job), self._kafkas.connect, dry_run=True)
            # The plan then warns that repeats are possible, or is refused for its invalid filter.
            with suppress(KafkaRefusedError, ValueError):
                if not grant.withheld:
                    self._matches = await match_copies(self._admin, self._job.spec, self._plan, self._schemas)
        return self._matches.get(run_name(other.key), self._matches.get(FORGOTTEN, False))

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

    async def _find_facts(self, entry: LedgerEntry, earlier: EarlierReplay) -> RepeatFacts:
        spec = self._job.spec
        if spec.mode is not Mode.COPY:
            return RepeatFacts()
        # The targets must be read after the progress of a replay that may still have been writing.
        if self._starts is None or not earlier.ended:
            self._starts = await self._read_target_starts()
        return RepeatFacts(
            emptied=frozenset(id_ for id_, start in self._starts.items() if start.has_lost_copies_of(earlier)),
            is_recognized=not (skips_by_provenance(spec) and entry.marked_as == ()),
        )

    async def _read_target_starts(self) -> dict[str, TargetStart]:
        """The start of each target, by its id. Those that Sluice may not read are left out."""
        admin = self._admin
        topics = await admin.describe_topics(sorted(written_topic_ids(self._job.spec, self._plan)))
        starts = {}
        for topic in topics.values():
            logs = await read_logs(admin, topic, with_emptied=True)
            try:
                batches = await admin.batch_times({place: log.start for place, log in logs.items() if log})
            except KafkaRefusedError:
                continue
            # A partition that has only the markers of transactions is empty.
            times = [one.timestamp_ms for at, one in batches.items() if not one.control or one.last + 1 < logs[at].stop]
            starts[topic.id] = TargetStart(times, is_trimmed=any(log.start for log in logs.values()))
        return starts
