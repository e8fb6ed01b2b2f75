"""Commits the offsets that deletion windows have saved, before a scan would commit start positions in their place.

A window looks for expired offsets only every ten minutes, so a group's scan nearly always finds them first.
"""

from collections.abc import Mapping, Sequence

from sluice.api.objects import Cluster, ConsumerGroup, DeletedTopic, Key
from sluice.engine.group.deleted_topic_offset_ledger import SavedOffsets
from sluice.engine.group.scan_cache import ScanCache
from sluice.engine.runtime.bulk import collect_errors
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.topic_policies import find_at_most_once_topics
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.group.snapshot import Positions
from sluice.plan.group.start_positions import group_id, partitions_of
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.read_only import is_read_only
from sluice.plan.window.deleted_topic import KIND
from sluice.plan.window.group_offsets import recent_snapshots
from sluice.plan.window.lookup import DeletionWindows, is_open


class WindowOffsets:
    """Gives groups without members their offsets back in topics that are in a deletion window."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._unsaved: dict[Key, set[tuple[str, TopicPartition]]] = {}
        """Windows' UIDs, and partitions in which they had no offset for a group: asking reads the whole ledger."""

    def forget(self, key: Key) -> None:
        """Drop what is remembered of a group that is no longer scanned."""
        self._unsaved.pop(key, None)

    async def restore(
        self,
        cluster: Cluster,
        admin: KafkaAdmin,
        groups: Sequence[ConsumerGroup],
        known: ScanCache,
        committed: dict[str, dict[TopicPartition, int]],
    ) -> dict[Key, Exception]:
        """Commit saved offsets, and add them to ``committed``. Returns the errors of groups that have to wait."""
        bodies = [] if is_read_only(cluster) else self._context.index.list(KIND)
        if not bodies:
            self._unsaved.clear()
            return {}
        windows = _find_open_windows(DeletionWindows(bodies), cluster, groups, known)
        if not windows:
            return {}
        saved = SavedOffsets(self._context, cluster, admin)

        async def restore_group(group: ConsumerGroup) -> None:
            name = group_id(group)
            topics = {place.topic for _, place in _find_missing(group, committed[name], windows, known)}
            # In a topic that forbids repeats, only the offsets that the group's own scans have seen can be exact.
            topics -= set(find_at_most_once_topics(self._context, cluster, topics & group.status.topic_ids.keys()))
            was_refused = await _commit_saved(saved, name, [windows[topic] for topic in sorted(topics)])
            answers = await admin.each_group_offsets({name: None})
            committed[name] = dict(answers.all()[name])
            if not was_refused:  # otherwise the next scan tries again, as when a member has just joined
                self._unsaved[group.key] = _find_missing(group, committed[name], windows, known)

        # ``_unsaved`` has the partitions for which an earlier scan found no saved offset. They aren't looked up again,
        # because each lookup reads the whole ledger.
        due = []
        for group in groups:
            missing = _find_missing(group, committed[group_id(group)], windows, known)
            unsaved = self._unsaved.pop(group.key, set())
            if missing and missing <= unsaved:
                self._unsaved[group.key] = missing
            elif missing and _relies_on_windows(group, known):
                due.append(group)
        return await collect_errors(due, restore_group)


def _relies_on_windows(group: ConsumerGroup, known: ScanCache) -> bool:
    """Whether Kafka would accept a window's offsets for the group, which has no snapshots of its own to restore."""
    membership = known.memberships.get(group_id(group))
    snapshots = group.status.snapshots
    has_snapshots = group.spec.snapshots is not None and snapshots is not None and bool(snapshots.kept)
    return not (group.spec.is_share or has_snapshots) and (membership is None or membership.empty)


def _find_open_windows(
    windows: DeletionWindows, cluster: Cluster, groups: Sequence[ConsumerGroup], known: ScanCache
) -> dict[str, DeletedTopic]:
    """The open deletion windows of the groups' topics, by topic name."""
    declared = {name for group in groups for name in group.spec.topics}
    found = {}
    for name in declared & known.topics.keys():
        topic_id = known.topics[name].id
        for window in windows.of(cluster.key, name, topic_id):
            if is_open(window) and window.spec.topic_id == topic_id:
                found[name] = window
    return found


def _find_missing(
    group: ConsumerGroup, offsets: Positions, windows: Mapping[str, DeletedTopic], known: ScanCache
) -> set[tuple[str, TopicPartition]]:
    """The partitions in deletion windows for which the group has no committed offset, each with its window's UID."""
    places = partitions_of(windows.keys() & set(group.spec.topics), known.topics)
    return {(windows[place.topic].uid, place) for place in places if place not in offsets}


async def _commit_saved(saved: SavedOffsets, group: str, windows: Sequence[DeletedTopic]) -> bool:
    """Commit the offsets that these deletion windows have saved for a group. Returns whether Kafka refused any."""
    refusals = []
    for window in windows:
        snapshot = recent_snapshots(window, await saved.read(window)).get(group)
        if snapshot is not None:
            refusals += await saved.restore(window, snapshot)
    return bool(refusals)
