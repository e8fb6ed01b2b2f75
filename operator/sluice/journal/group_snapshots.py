"""The topic with the snapshots of ConsumerGroups' committed offsets.

Snapshots aren't in the ledger, since every replay reads the whole ledger. A snapshot is one record, so it is never
stored in part.
"""

import json
from collections import defaultdict
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Final

from sluice.api.reasons import Reason
from sluice.api.topic import CLEANUP_POLICY
from sluice.journal.internal_topic import InternalTopic, InternalTopicState, compact_json
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.group.snapshot import (
    OffsetMetadata,
    Snapshot,
    is_of_consumer_group,
    parse_snapshot_stem,
    snapshot_stem,
)
from sluice.plan.kafka_types import TopicPartition

TOPIC: Final = "sluice-group-snapshots"
CONFIG: Final = (("cleanup.policy", "compact"),)
_OPTIONAL: Final = (("retention.ms", "-1"), ("segment.ms", "21600000"))
"""Kafka compacts only closed segments, so one is closed every six hours."""
_MOST_METADATA_BYTES: Final = 4 * 1024 * 1024
"""Half of a record's limit. Kafka allows 4 KiB for each offset, which must not cost a large group its snapshots."""

Owner = tuple[str, str]
"""A namespace and a group id."""


@dataclass
class SnapshotListing:
    """The names of a group's offset snapshots in the order of writing, and the newest snapshot.

    ``damaged`` names records that can't be parsed. It is only filled if the newest record is damaged.
    """

    names: list[str] = field(default_factory=list)
    newest: Snapshot | None = None
    damaged: list[str] = field(default_factory=list)


class SnapshotTopic:
    """The topic that stores snapshots of groups' committed offsets. Each read scans the whole topic."""

    def __init__(self, admin: KafkaAdmin, fence: Callable[[], None]) -> None:
        """``fence`` is called before each write, and raises if this operator isn't the leader."""
        self._topic = InternalTopic(admin, fence, TOPIC, CONFIG, _OPTIONAL)

    async def write(self, taken: Sequence[tuple[str, Snapshot]], removed: Sequence[tuple[str, str]]) -> None:
        """Store the ``taken`` (namespace, snapshot) pairs, then delete the ``removed`` (namespace, name) pairs.

        Raises:
            KafkaUnreachableError: only some of the records may have been written.
            KafkaRefusedError: the topic can't be created, or would delete snapshots.
        """
        records: list[tuple[bytes, bytes | None]] = [
            *((snapshot_key(space, snap.name).encode(), serialize_snapshot(snap).encode()) for space, snap in taken),
            *((snapshot_key(space, name).encode(), None) for space, name in removed),
        ]
        kept = await self._topic.ensure()
        _check_policy(kept)
        await self._topic.append_many(kept.topic_id, records)

    async def check_topic(self) -> None:
        """Raise `KafkaRefusedError` if the topic exists, and its ``cleanup.policy`` isn't ``compact``."""
        kept = await self._topic.describe()
        if kept is not None:
            _check_policy(kept)

    async def listings(self, owners: Collection[Owner]) -> dict[Owner, SnapshotListing]:
        """List the offset snapshots of each (namespace, group id). Only each group's newest one stays in memory."""
        listings = await self._scan_listings(owners)
        # If a group's newest record can't be parsed, read all of its records to find out which ones are usable.
        doubtful = [owner for owner, listing in listings.items() if listing.names and listing.newest is None]
        if not doubtful:
            return listings
        stems = {snapshot_key(namespace, snapshot_stem(group)) for namespace, group in doubtful}
        stored = await self._read_snapshots(stems, ())
        for namespace, group in doubtful:
            by_name = {name: stored.get(snapshot_key(namespace, name)) for name in listings[namespace, group].names}
            usable = [name for name, snapshot in by_name.items() if snapshot is not None]
            unusable = sorted(by_name.keys() - usable)
            newest = by_name[usable[-1]] if usable else None
            listings[namespace, group] = SnapshotListing(usable, newest, unusable)
        return listings

    async def _scan_listings(self, owners: Collection[Owner]) -> dict[Owner, SnapshotListing]:
        """Scan the topic once for the names of each owner's snapshots, and parse only the newest snapshot of each.

        A key's stem is the part that all snapshots of one group share. ``newest`` is None in a listing whose last
        written snapshot is damaged or was deleted.
        """
        by_stem = {snapshot_key(space, snapshot_stem(group)): (space, group) for space, group in owners}
        # The inner dictionaries are sets that keep the order of writing.
        names: dict[Owner, dict[str, None]] = {owner: {} for owner in owners}
        last: dict[Owner, tuple[str, bytes]] = {}

        def note(key: bytes | None, value: bytes | None) -> bool:
            text = (key or b"").decode(errors="replace")
            owner = by_stem.get(parse_snapshot_stem(text))
            if owner is not None:
                name = text.partition("/")[2]
                # Until Kafka compacts the topic, it still contains a deleted snapshot, followed by its tombstone.
                names[owner].pop(name, None)
                if value and is_of_consumer_group(name):
                    names[owner][name] = None
                    last[owner] = (name, value)
            return False  # the read doesn't have to keep any record

        await self._topic.read(note)
        newest = {owner: parse_valid_snapshot(*record) for owner, record in last.items() if record[0] in names[owner]}
        return {owner: SnapshotListing(list(kept), newest.get(owner)) for owner, kept in names.items()}

    async def read(self, namespace: str, names: Collection[str], groups: Collection[str]) -> dict[str, Snapshot]:
        """Read a namespace's offset snapshots that have one of ``names`` or belong to one of ``groups``, by name."""
        keys = {snapshot_key(namespace, name) for name in names}
        stems = {snapshot_key(namespace, snapshot_stem(group)) for group in groups}
        return {snapshot.name: snapshot for snapshot in (await self._read_snapshots(stems, keys)).values()}

    async def _read_snapshots(self, stems: Collection[str], keys: Collection[str]) -> dict[str, Snapshot]:
        """The snapshots with these key prefixes or keys, by record key. Damaged records are left out."""

        def wanted(key: bytes | None, _: bytes | None) -> bool:
            text = (key or b"").decode(errors="replace")
            return text in keys or parse_snapshot_stem(text) in stems

        records = await self._topic.read(wanted)
        last_values = {key.decode(errors="replace"): value for key, value in records if key}
        snapshots = {}
        for key, value in last_values.items():
            _, _, name = key.partition("/")
            if not value or not is_of_consumer_group(name):
                continue
            snapshot = parse_valid_snapshot(name, value)
            if snapshot is not None:
                snapshots[key] = snapshot
        return snapshots


def _check_policy(kept: InternalTopicState) -> None:
    policy = kept.config.get(CLEANUP_POLICY, "")
    if policy != "compact":
        raise KafkaRefusedError(
            Reason.KAFKA_REFUSED,
            f"topic {TOPIC} has {CLEANUP_POLICY}={policy}, so Kafka may delete snapshots that Sluice still needs: set"
            f" {CLEANUP_POLICY}=compact on the topic",
        )


def snapshot_key(namespace: str, name: str) -> str:
    """The record key of an offset snapshot. It starts with the namespace, which keeps namespaces apart."""
    return f"{namespace}/{name}"


def serialize_snapshot(snapshot: Snapshot) -> str:
    """A snapshot as JSON, without its name."""
    positions: dict[str, dict[str, int]] = defaultdict(dict)
    for place, offset in snapshot.positions.items():
        positions[place.topic][str(place.partition)] = offset
    metadata = encode_offset_metadata(snapshot.metadata)
    is_too_large = len(compact_json(metadata).encode()) > _MOST_METADATA_BYTES

    fields: dict[str, object] = {
        "group": snapshot.group,
        "takenAt": snapshot.taken_at,
        "topics": dict(snapshot.topic_ids),
        "positions": positions,
    }
    if snapshot.active_at:
        fields["activeAt"] = snapshot.active_at
    if metadata and not is_too_large:
        fields["metadata"] = metadata
    if is_too_large or snapshot.is_metadata_dropped:
        fields["metadataDropped"] = True
    return compact_json(fields)


def parse_snapshot(name: str, text: str | bytes) -> Snapshot:
    """Read what `serialize_snapshot` wrote."""
    value: dict[str, Any] = json.loads(text)
    positions = {
        TopicPartition(topic, int(partition)): offset
        for topic, offsets in value["positions"].items()
        for partition, offset in offsets.items()
    }
    return Snapshot(
        name=name,
        group=value["group"],
        taken_at=value["takenAt"],
        topic_ids=value["topics"],
        positions=positions,
        active_at=value.get("activeAt"),
        metadata=decode_offset_metadata(value.get("metadata", {})),
        is_metadata_dropped=bool(value.get("metadataDropped")),
    )


def encode_offset_metadata(metadata: OffsetMetadata) -> dict[str, dict[str, str]]:
    """Metadata by topic and partition, for JSON."""
    by_topic: dict[str, dict[str, str]] = defaultdict(dict)
    for place, text in metadata.items():
        by_topic[place.topic][str(place.partition)] = text
    return by_topic


def decode_offset_metadata(by_topic: Mapping[str, Mapping[str, str]]) -> OffsetMetadata:
    """The reverse of `encode_offset_metadata`."""
    return {
        TopicPartition(topic, int(number)): text for topic, texts in by_topic.items() for number, text in texts.items()
    }


def parse_valid_snapshot(name: str, text: bytes) -> Snapshot | None:
    """Parse and validate an offset snapshot; None for any other record, which another client may have written."""
    try:
        snapshot = parse_snapshot(name, text)
        times = [datetime.fromisoformat(at) for at in (snapshot.taken_at, snapshot.active_at or snapshot.taken_at)]
        sound = (
            snapshot_stem(snapshot.group) == parse_snapshot_stem(name)
            and all(time.tzinfo is not None for time in times)
            and all(isinstance(id_, str) for id_ in snapshot.topic_ids.values())
            and all(type(offset) is int and 0 <= offset < 2**63 for offset in snapshot.positions.values())
            and all(isinstance(text, str) for text in snapshot.metadata.values())
        )
    except ValueError, KeyError, TypeError, AttributeError, RecursionError:
        return None
    return snapshot if sound else None
