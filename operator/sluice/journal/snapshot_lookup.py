"""Looks up the snapshots that a ReplayJob refers to, in the ledger and in the topic of snapshots."""

from collections.abc import Collection
from datetime import datetime

from sluice.journal.group_snapshots import SnapshotTopic
from sluice.journal.rewind_ledger import RewindLedger
from sluice.plan.group.lost_offsets import with_rewinds
from sluice.plan.group.snapshot import Snapshot, is_of_consumer_group
from sluice.plan.group.snapshot_choice import (
    NoSnapshot,
    Reference,
    Snapshots,
    find_snapshot_by_time,
    refuse_unknown_snapshot,
)
from sluice.plan.times import to_utc


async def look_up_snapshots(
    ledger: RewindLedger, topic: SnapshotTopic, namespace: str, references: Collection[Reference], now: datetime
) -> Snapshots:
    """Resolve references, by name or by time, to a namespace's offset snapshots, or to the reason that none fits.

    A snapshot that is chosen by time includes the offsets that Rewinds had set in its group by that time. Raises
    `KafkaError` if the ledger or the topic of snapshots can't be read.
    """
    names = {item for item in references if isinstance(item, str)}
    by_time = [item for item in references if not isinstance(item, str)]
    groups = {item.group for item in by_time}
    # A name shows whether its snapshot is in the topic or in the ledger. A search by time has to read both.
    names_in_topic = set(filter(is_of_consumer_group, names))
    names_in_ledger = names - names_in_topic
    snapshots: dict[str, Snapshot] = {}
    if groups or names_in_ledger:
        snapshots |= await ledger.snapshots(namespace, names, groups)
    if groups or names_in_topic:
        snapshots |= await topic.read(namespace, names_in_topic, groups)

    chosen: dict[Reference, Snapshot | NoSnapshot] = {
        name: snapshots.get(name, refuse_unknown_snapshot(name)) for name in names
    }
    for wanted in by_time:
        snapshot = find_snapshot_by_time(wanted, snapshots.values(), now)
        if isinstance(snapshot, Snapshot):
            rewinds = await ledger.read_rewinds([snapshot])
            snapshot = with_rewinds(snapshot, (item for item in rewinds if item.at <= to_utc(wanted.time)))
        chosen[wanted] = snapshot
    return chosen
