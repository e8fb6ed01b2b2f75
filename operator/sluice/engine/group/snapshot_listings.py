"""Reads which snapshots Kafka has. A read goes through the whole topic, so it is rare, and serves many groups."""

from collections.abc import Iterator, Sequence
from datetime import date, datetime, timedelta
from typing import Final

from sluice.api.objects import ConsumerGroup, Key, key_of
from sluice.engine.runtime.bulk import cluster_key_of, get_readable
from sluice.engine.runtime.reconciler import Context
from sluice.journal.group_snapshots import SnapshotListing, SnapshotTopic
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.group.snapshot_schedule import periods_behind, recorded_snapshots
from sluice.plan.group.start_positions import group_id

_GOOD_FOR: Final = timedelta(minutes=10)


class ListingCache:
    """Caches the list of each group's offset snapshots in Kafka, until the group's next scan takes it."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._read: dict[Key, tuple[str, datetime, SnapshotListing]] = {}
        """Kafka's cluster id, the time of the read, and its result."""
        self._since: dict[Key, date] = {}
        """The day on which each group was first seen, or its status was last compared with Kafka."""
        self._checked_at: dict[Key, datetime] = {}
        self._unsure: set[Key] = set()

    def is_doubtful(self, group: ConsumerGroup, cluster_id: str) -> bool:
        """Whether the snapshot names in the group's status may differ from Kafka's, so that they have to be read again.

        The status is written after Kafka, so an operator that dies in between leaves a snapshot that nothing lists.
        Hence each status is checked once a day, and at once if it is missing or old, as after a restore of Kubernetes.
        """
        key = group.key
        now = self._context.clock()
        status = recorded_snapshots(group, cluster_id)
        if status is None or self._since.setdefault(key, now.date()) != now.date():
            return True
        if key in self._checked_at and now - self._checked_at[key] < _GOOD_FOR:  # writes may fail in every scan
            return False
        schedule = group.spec.snapshots
        behind = None if schedule is None else periods_behind(schedule, status.kept, now)
        return key in self._unsure or (behind is not None and behind > 1)

    def mark_doubtful(self, key: Key) -> None:
        """Mark the group's snapshot list for a check against Kafka, after a write with an unknown result."""
        self._unsure.add(key)

    async def read(
        self, admin: KafkaAdmin, cluster_id: str, groups: Sequence[ConsumerGroup]
    ) -> dict[Key, SnapshotListing]:
        """List the stored snapshots of one cluster's groups. The read also caches lists for other groups that need one.

        Raises:
            KafkaError: the topic can't be read.
        """
        if unread := [group for group in groups if self._get_fresh(group.key, cluster_id) is None]:
            everybody = [*unread, *self._find_other_doubtful(unread[0], cluster_id)]
            owners = {group.key: (group.namespace, group_id(group)) for group in everybody}
            found = await SnapshotTopic(admin, self._context.fence).listings(set(owners.values()))
            now = self._context.clock()
            self._read |= {key: (cluster_id, now, found[owner]) for key, owner in owners.items()}
        return {group.key: self._read[group.key][2] for group in groups if group.key in self._read}

    def take(self, key: Key, cluster_id: str) -> SnapshotListing | None:
        """Remove and return the group's cached snapshot list, if it is fresh. The caller puts it into the status."""
        listing = self._get_fresh(key, cluster_id)
        self._read.pop(key, None)
        if listing is not None:
            self._checked_at[key] = now = self._context.clock()
            self._since[key] = now.date()
            self._unsure.discard(key)
        return listing

    def forget(self, key: Key) -> None:
        """Drop the cached snapshot list of a group that is no longer scanned."""
        self._read.pop(key, None)
        self._since.pop(key, None)
        self._checked_at.pop(key, None)
        self._unsure.discard(key)

    def _get_fresh(self, key: Key, cluster_id: str) -> SnapshotListing | None:
        cached = self._read.get(key)
        if cached is None:
            return None
        of_cluster, at, listing = cached
        return listing if of_cluster == cluster_id and self._context.clock() - at < _GOOD_FOR else None

    def _find_other_doubtful(self, group: ConsumerGroup, cluster_id: str) -> list[ConsumerGroup]:
        """The ConsumerGroups of the same cluster whose listing is doubtful."""
        index = self._context.index
        body = index.get(group.key)
        if body is None:
            return []
        keys = map(key_of, index.of_cluster(cluster_key_of(body), group.key.kind))
        others: Iterator[ConsumerGroup] = filter(None, (get_readable(self._context, key) for key in keys))
        return [one for one in others if not (one.paused or one.spec.is_share) and self.is_doubtful(one, cluster_id)]
