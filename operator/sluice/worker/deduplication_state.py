"""The keys that a worker has seen in its partitions and in the target. They are read once, and kept across sessions."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Final

from sluice.concurrent_tasks import run_concurrently
from sluice.plan.topic_partition import TopicPartition
from sluice.worker.assignment import WorkerLimits
from sluice.worker.deduplication_scans import PartitionScan, ScanCallbacks, resume_scans, run_scans
from sluice.worker.partition import BatchDestination, PartitionCopy
from sluice.worker.selection.deduplication import Deduplicator
from sluice.worker.selection.deduplication_hash_table import EntryBudget
from sluice.worker.selection.pass_through_or_repack import PartitionSelection
from sluice.worker.selection.record_rules import NO_RULES, RecordRules, RedriveRules
from sluice.worker.selection.tombstones import TombstoneKeeper, learn_copies, learn_others
from sluice.worker.source import BatchSource, SearchableSource

_ANY_SIZE: Final = 2**31 - 1


class SeenKeys:
    """The deduplicators of all partitions of a worker."""

    def __init__(self, limits: WorkerLimits) -> None:
        self._limits = limits
        self._room = EntryBudget()
        self._deduplicators: dict[TopicPartition, Deduplicator] = {}
        self._reached: dict[TopicPartition, int] = {}
        # How far the scans for tombstones have read the source and the target. Both end before anything is copied.
        self._reached_for_tombstones: dict[TopicPartition, int] = {}
        self._reached_for_deleted_keys: dict[TopicPartition, int] = {}
        self._knows_deleted_keys = False

    def of(self, source: TopicPartition, rules: RecordRules, redrive: RedriveRules | None = None) -> Deduplicator:
        """Deduplication state of a partition whose records follow ``rules``."""
        if source not in self._deduplicators:
            mark = f"{source.topic}/{source.partition}"
            self._deduplicators[source] = Deduplicator(rules, mark, self._room.take, redrive)
        return self._deduplicators[source]

    async def learn(
        self, source: BatchSource, target: SearchableSource, partitions: Sequence[PartitionCopy], watch: ScanCallbacks
    ) -> None:
        """Scan the rest of the range and the target for deduplication. Raises as `run_scans` and `EntryBudget.take`.

        Of the range only what isn't copied yet matters: a record is its key's last if no later one follows it.
        """
        left = [p for p in partitions if not p.done]
        if not self._knows_deleted_keys:
            keepers = {p: keeper for p in left if (keeper := self._deduplicators[p.source].tombstones) is not None}
            await self._learn_tombstones(source, keepers, watch)
            if watch.goes_on():
                await self._learn_deleted_keys(target, keepers, watch)
            self._knows_deleted_keys = watch.goes_on()
        await run_concurrently(self._learn_ranges(source, left, watch), self.learn_target(target, left, watch))

    async def _learn_tombstones(
        self, source: BatchSource, partitions: Iterable[PartitionCopy], watch: ScanCallbacks
    ) -> None:
        """Scan the rest of the range for tombstones, without evaluating the filter."""
        scans = [
            PartitionScan(
                topic_id=p.route.source_id,
                place=p.source,
                position=p.position,
                selection=replace(p.selection, rules=NO_RULES),
                take=self._deduplicators[p.source].learn_tombstones,
            )
            for p in partitions
        ]
        await resume_scans(source, scans, self._reached_for_tombstones, self._limits, watch)

    async def _learn_deleted_keys(
        self, target: SearchableSource, keepers: Mapping[PartitionCopy, TombstoneKeeper], watch: ScanCallbacks
    ) -> None:
        """Scan the partitions of the target in which the tombstones of the range could delete a key."""
        senders: defaultdict[BatchDestination, list[PartitionCopy]] = defaultdict(list)
        for p, keeper in keepers.items():
            keeper.finish_range()
            for destination in p.destinations if keeper else ():
                senders[destination].append(p)
        scans = []
        for (place, topic_id), partitions in senders.items():
            # Another worker's open transaction may precede records that this worker's predecessor has committed.
            end = await target.high_watermark(place)
            receivers = [keepers[p] for p in partitions]
            scan = PartitionScan(
                topic_id=topic_id,
                place=place,
                position=await target.first_offset(place) or 0,
                selection=_select_all(place, end),
                take=partial(learn_others, receivers),
                without=frozenset(own for p in partitions for own in self._deduplicators[p.source].own),
                take_without=partial(learn_copies, receivers),
            )
            scans.append(scan)
        await resume_scans(target, scans, self._reached_for_deleted_keys, self._limits, watch)

    async def _learn_ranges(
        self, source: BatchSource, partitions: Sequence[PartitionCopy], watch: ScanCallbacks
    ) -> None:
        scans = [
            PartitionScan(
                topic_id=p.route.source_id,
                place=p.source,
                position=p.position,
                selection=p.selection,
                take=keys.learn_range,
                follow=p.follow,
            )
            for p in partitions
            if (keys := self._deduplicators[p.source]).scans_range
        ]
        await resume_scans(source, scans, self._reached, self._limits, watch)

    async def learn_target(
        self, target: SearchableSource, partitions: Sequence[PartitionCopy], watch: ScanCallbacks
    ) -> None:
        """Scan what was written to the target since its last scan, for each partition's deduplicator.

        Records from this replay's own producers are ignored. The offset that each scan reaches is stored in the
        deduplicator's ``scanned``, even after an error. Raises the same errors as `learn`.
        """
        scans: list[tuple[Deduplicator, PartitionScan]] = []
        for p in partitions:
            deduplicator = self._deduplicators[p.source]
            if not deduplicator.scans_target:
                continue
            place = p.destinations[0].place  # rules that look at the target are refused with other routing
            end = await target.end_offset(place)  # first, so that what is found by time can't be behind it
            start = deduplicator.scanned
            if start is None:
                # The first scan skips records that are older than the replay's range, unless the rules need them.
                start = await target.first_offset(place, None if deduplicator.scans_older else p.selection.from_ms)
                start = end if start is None else start
            own = frozenset(deduplicator.own)
            scan = PartitionScan(
                topic_id=p.route.target_id,
                place=place,
                position=start,
                selection=_select_all(place, end),
                take=deduplicator.learn_target,
                without=own,
            )
            scans.append((deduplicator, scan))
        try:
            await run_scans(target, [scan for _, scan in scans], self._limits, watch)
        finally:
            for deduplicator, scan in scans:
                deduplicator.scanned = max(scan.position, deduplicator.scanned or 0)


def _select_all(place: TopicPartition, end: int) -> PartitionSelection:
    return PartitionSelection(end=end, from_ms=None, to_ms=None, max_batch_bytes=_ANY_SIZE, where=str(place))
