"""The JSON encoding of archive commits and amendments.

Both consist of rows of numbers, which refer to topics, encryption keys and packs by their index in a table.

The functions that decode raise Python's own errors for malformed input; call them within `sealing.parsing`.
"""

import sys
from collections.abc import Container, Hashable, Iterable, Mapping
from itertools import chain
from typing import Any, Final

from sluice.archive.keys.sealing import Document, refuse_newer_format
from sluice.plan.archive.amendments import Amendment, ArchiveExpiry, ErasedKey, LockedCommits, NewTimeline, ReplacedKey
from sluice.plan.archive.commits import (
    ArchiveCommit,
    ArchivePosition,
    Chunk,
    DamagedCopy,
    Gap,
    GapCause,
    GroupMetadata,
    KeyId,
    Pack,
    PartitionId,
    PointTail,
    RestorePoint,
    TopicAtPoint,
    TopicHistory,
)
from sluice.plan.kafka_types import AclBinding

new_tuple: Final = tuple.__new__
"""Makes a named tuple in half the time of its constructor."""


class IndexTable[H: Hashable](dict[H, int]):
    """Numbers its keys in the order in which they are first looked up."""

    def __missing__(self, key: H) -> int:
        self[key] = index = len(self)
        return index


def require_type[T](kind: type[T], value: object) -> T:
    """The value, which must have exactly this type."""
    if type(value) is not kind:
        raise TypeError(f"{type(value).__name__} in place of {kind.__name__}")
    return value


def number_rows(rows: object) -> list[list[int]]:
    """The rows, which must contain only whole numbers."""
    checked = require_type(list, rows)
    if not {list}.issuperset(map(type, checked)) or not {int}.issuperset(map(type, chain.from_iterable(checked))):
        raise TypeError("a row contains a value that isn't an integer")
    return checked


def read_topic_ids(document: Document) -> dict[int, str]:
    """The table of a document's topic ids. They are interned, since each chunk's partition is looked up by one."""
    return {index: sys.intern(topic_id) for index, topic_id in enumerate(document["topics"])}


def encode_chunks(chunks: Iterable[Chunk], topics: IndexTable[str]) -> Document:
    """The tables ``keys``, ``packs`` and ``chunks``. A chunk's topic is that of its key."""
    keys: IndexTable[KeyId] = IndexTable()
    packs: IndexTable[Pack] = IndexTable()
    rows = []
    for place, first, end, records, min_ms, max_ms, epoch, key, pack, at, size, base in chunks:
        if key.topic_id != place.topic_id:
            raise ValueError(f"a chunk of the topic {place.topic_id} has a key of the topic {key.topic_id}")
        rows.append((keys[key], place[1], first, end, records, min_ms, max_ms, epoch, packs[pack], at, size, int(base)))
    return {
        "keys": [(topics[key.topic_id], key.day, key.number) for key in keys],
        "packs": [(pack.name, pack.version, pack.size, pack.salt.hex()) for pack in packs],
        "chunks": rows,
    }


def decode_chunks(document: Document, rows: object, wanted: Container[str] | None = None) -> list[Chunk]:
    """The chunks in ``rows``, by the tables of ``document``; only those of the ``wanted`` topic ids, if given."""
    topics = read_topic_ids(document)
    keys = {
        index: KeyId(topics[topic], require_type(str, day), require_type(int, number))
        for index, (topic, day, number) in enumerate(document["keys"])
    }
    packs = dict(enumerate(map(_decode_pack, document["packs"])))
    if wanted is not None:
        rows = _filter_chunk_rows(rows, keys, wanted)
    chunks = []
    for key_index, partition, first, end, records, min_ms, max_ms, epoch, pack, at, size, base in number_rows(rows):
        if at < 0 or size < 0:
            raise ValueError("a chunk lies outside its pack")
        key = keys[key_index]
        place = new_tuple(PartitionId, (key.topic_id, partition))
        values = place, first, end, records, min_ms, max_ms, epoch, key, packs[pack], at, size, base > 0
        chunks.append(new_tuple(Chunk, values))
    return chunks


def _decode_pack(row: Any) -> Pack:
    name, version, size, salt = row
    return Pack(
        require_type(str, name),
        None if version is None else require_type(str, version),
        require_type(int, size),
        bytes.fromhex(salt),
    )


def _filter_chunk_rows(rows: object, keys: Mapping[int, KeyId], wanted: Container[str]) -> object:
    """The rows whose key belongs to a wanted topic. Each row starts with the index of its key."""
    unwanted = {index for index, key in keys.items() if key.topic_id not in wanted}
    if not unwanted:
        return rows
    return [row for row in require_type(list, rows) if row[0] not in unwanted]


def encode_gaps(gaps: Iterable[Gap], topics: IndexTable[str]) -> list[Any]:
    """Gaps as rows."""
    return [(topics[gap.place.topic_id], gap.place.partition, gap.first, gap.end, gap.cause.value) for gap in gaps]


def decode_gaps(rows: Iterable[Any], topics: Mapping[int, str]) -> list[Gap]:
    """The reverse of `encode_gaps`."""
    return [
        Gap(
            PartitionId(topics[t], require_type(int, p)),
            require_type(int, first),
            require_type(int, end),
            GapCause(cause),
        )
        for t, p, first, end, cause in rows
    ]


def encode_commit(commit: ArchiveCommit) -> Document:
    """A commit as JSON. Rows refer to a topic by its index in the list "topics", which is therefore written last."""
    topics: IndexTable[str] = IndexTable()
    document = {
        "number": commit.number,
        "previous": commit.previous,
        "writer": commit.writer,
        "time_ms": commit.time_ms,
        "timeline": commit.timeline,
        "kafka_id": commit.kafka_id,
        "base_ms": commit.base_ms,
        "point_commit": commit.point_commit,
        "names": [(topics[topic_id], name) for topic_id, name in commit.names.items()],
        "positions": [(topics[topic_id], p, *position) for (topic_id, p), position in commit.positions.items()],
        **encode_chunks(commit.chunks, topics),
        "gaps": encode_gaps(commit.gaps, topics),
        "stuck": [(topics[topic_id], p, reason) for (topic_id, p), reason in commit.stuck.items()],
        "compacted": [(topics[topic_id], retention) for topic_id, retention in commit.compacted.items()],
        "point": None if commit.point is None else _encode_point(commit.point, topics),
    }
    if commit.spare_bytes:
        document["spare_bytes"] = commit.spare_bytes
    if commit.residency:
        document["residency"] = [(topics[topic_id], *regions) for topic_id, regions in commit.residency.items()]
    if commit.histories:
        document["histories"] = [
            (topics[topic_id], *map(int, history)) for topic_id, history in commit.histories.items()
        ]
    return {**document, "topics": list(topics)}


def decode_commit(
    document: Document, digest: str, wanted: Container[str] | None = None, *, with_positions: bool = True
) -> ArchiveCommit:
    """The reverse of `encode_commit`.

    ``wanted`` limits the positions, chunks and gaps to these topic ids. The restore point then loses its groups, ACLs
    and other large parts, and keeps only the wanted topics and their chunks in its tail. Without ``with_positions``,
    the positions and histories are left out, and so are all topics of a restore point that ``wanted`` has limited.

    In the document, a row refers to its topic by an index, which is the row's first item.
    """
    topics = read_topic_ids(document)
    positions = document["positions"] if with_positions else []
    histories = document.get("histories", []) if with_positions else []
    gaps = decode_gaps(document["gaps"], topics)
    point = document["point"]
    if wanted is not None:
        positions = [row for row in positions if topics[row[0]] in wanted]
        gaps = [gap for gap in gaps if gap.place.topic_id in wanted]
        if point:
            point = _narrow_point(point, topics, wanted, with_topics=with_positions)
    return ArchiveCommit(
        number=require_type(int, document["number"]),
        previous=require_type(str, document["previous"]),
        writer=require_type(str, document["writer"]),
        time_ms=require_type(int, document["time_ms"]),
        timeline=require_type(int, document["timeline"]),
        kafka_id=require_type(str, document["kafka_id"]),
        names={topics[topic]: require_type(str, name) for topic, name in document["names"]},
        positions=_decode_positions(positions, topics),
        base_ms=require_type(int, document["base_ms"]),
        chunks=decode_chunks(document, document["chunks"], wanted),
        gaps=gaps,
        point=None if point is None else _decode_point(point, topics, wanted),
        point_commit=require_type(int, document["point_commit"]),
        stuck=_decode_stuck(document["stuck"], topics),
        compacted={topics[topic]: retention for topic, retention in number_rows(document.get("compacted", []))},
        histories=_decode_histories(histories, topics),
        spare_bytes=require_type(int, document.get("spare_bytes", 0)),
        residency={topics[topic]: _require_strings(regions) for topic, *regions in document.get("residency", [])},
        digest=digest,
    )


def _narrow_point(point: Document, topics: Mapping[int, str], wanted: Container[str], *, with_topics: bool) -> Document:
    """A stored restore point without its large parts, except for the ``wanted`` topics if ``with_topics`` is set."""
    kept_topics = []
    if with_topics:
        kept_topics = [row for row in point["topics"] if topics[row[0]] in wanted]
    return point | {
        "topics": kept_topics,
        "groups": {},
        "acls": [],
        "others": 0,
        "other_names": [],
        "held_back": [],
        "streams_metadata": None,
    }


def _decode_positions(rows: object, topics: Mapping[int, str]) -> dict[PartitionId, ArchivePosition]:
    positions = {}
    for topic, partition, offset, epoch, base_offset, base_end, base_mark, caught_up_ms in number_rows(rows):
        place = PartitionId(topics[topic], partition)
        positions[place] = ArchivePosition(offset, epoch, base_offset, base_end, base_mark, caught_up_ms)
    return positions


def _decode_stuck(rows: Iterable[Any], topics: Mapping[int, str]) -> dict[PartitionId, str]:
    stuck = {}
    for topic, partition, reason in rows:
        place = PartitionId(topics[topic], require_type(int, partition))
        stuck[place] = require_type(str, reason)
    return stuck


def _decode_histories(rows: object, topics: Mapping[int, str]) -> dict[str, TopicHistory]:
    return {
        topics[topic]: TopicHistory(since_ms, size, chunks, follows_base > 0)
        for topic, since_ms, size, chunks, follows_base in number_rows(rows)
    }


def _encode_point(point: RestorePoint, topics: IndexTable[str]) -> Document:
    document: dict[str, Any] = {
        "time_ms": point.time_ms,
        "topics": [_encode_topic_at_point(topic, topics) for topic in point.topics],
        "groups": {group: _encode_offsets(offsets, topics) for group, offsets in point.groups.items()},
        "acls": [tuple(acl) for acl in point.acls],
        "others": point.others,
        "other_names": list(point.other_names),
        "sizes": [(topics[topic.topic_id], *topic.sizes) for topic in point.topics if topic.sizes],
    }
    if point.held_back:
        document["held_back"] = _encode_offsets(point.held_back, topics)
    document["streams_metadata"] = _encode_metadata(point.streams_metadata, topics)
    if point.tail:
        document["tail"] = _encode_tail(point.tail)
    document["other_metadata"] = list(point.other_metadata)
    document["defaults"] = None if point.defaults is None else dict(point.defaults)
    if point.connect_offsets:
        document["connect_offsets"] = [topics[topic_id] for topic_id in sorted(point.connect_offsets)]
    return document


def _encode_topic_at_point(topic: TopicAtPoint, topics: IndexTable[str]) -> tuple[object, ...]:
    return topics[topic.topic_id], topic.name, topic.replicas, dict(topic.config), list(topic.starts), list(topic.ends)


def _decode_point(point: Document, topics: Mapping[int, str], wanted: Container[str] | None) -> RestorePoint:
    sizes = {row[0]: row[1:] for row in number_rows(point.get("sizes", []))}
    return RestorePoint(
        time_ms=require_type(int, point["time_ms"]),
        topics=[_decode_topic_at_point(row, topics, sizes) for row in point["topics"]],
        groups={group: _decode_offsets(rows, topics) for group, rows in point["groups"].items()},
        acls=[AclBinding(*_require_strings(acl)) for acl in point["acls"]],
        others=require_type(int, point["others"]),
        other_names=_require_strings(point["other_names"]),
        held_back=_decode_offsets(point.get("held_back", []), topics),
        streams_metadata=_decode_metadata(point.get("streams_metadata"), topics),
        other_metadata=_require_strings(point.get("other_metadata", ())),
        defaults=_decode_defaults(point.get("defaults")),
        tail=_decode_tail(point["tail"], wanted) if "tail" in point else None,
        connect_offsets=frozenset(topics[index] for index in point.get("connect_offsets", [])),
    )


def _decode_topic_at_point(row: Any, topics: Mapping[int, str], sizes: Mapping[int, list[int]]) -> TopicAtPoint:
    index, name, replicas, config, *bounds = row
    starts, ends = number_rows(bounds)
    return TopicAtPoint(
        topic_id=topics[index],
        name=require_type(str, name),
        replicas=require_type(int, replicas),
        config={setting: require_type(str, value) for setting, value in config.items()},
        starts=starts,
        ends=ends,
        sizes=sizes.get(index, ()),
    )


def _require_strings(values: Iterable[object]) -> tuple[str, ...]:
    return tuple(require_type(str, value) for value in values)


def _encode_tail(tail: PointTail) -> Document:
    topics: IndexTable[str] = IndexTable()
    document = {
        **encode_chunks(tail.chunks, topics),
        "groups": {group: _encode_offsets(offsets, topics) for group, offsets in tail.groups.items()},
        "streams_metadata": _encode_metadata(tail.streams_metadata, topics),
    }
    return {**document, "topics": list(topics)}


def _decode_tail(tail: Document, wanted: Container[str] | None) -> PointTail:
    chunks = decode_chunks(tail, tail["chunks"], wanted)
    if wanted is not None:
        return PointTail(chunks, {}, None)
    topics = read_topic_ids(tail)
    groups = {group: _decode_offsets(rows, topics) for group, rows in tail["groups"].items()}
    return PointTail(chunks, groups, _decode_metadata(tail["streams_metadata"], topics))


def _encode_metadata(metadata: GroupMetadata | None, topics: IndexTable[str]) -> Document | None:
    if metadata is None:
        return None
    return {
        group: [(topics[topic_id], partition, text) for (topic_id, partition), text in texts.items()]
        for group, texts in metadata.items()
    }


def _decode_metadata(metadata: Document | None, topics: Mapping[int, str]) -> GroupMetadata | None:
    if metadata is None:
        return None
    return {
        group: {PartitionId(topics[t], require_type(int, p)): require_type(str, text) for t, p, text in rows}
        for group, rows in metadata.items()
    }


def _decode_defaults(defaults: Document | None) -> dict[str, str] | None:
    if defaults is None:
        return None
    return {setting: require_type(str, value) for setting, value in defaults.items()}


def _encode_offsets(offsets: Mapping[PartitionId, int], topics: IndexTable[str]) -> list[tuple[int, int, int]]:
    return [(topics[topic_id], partition, offset) for (topic_id, partition), offset in offsets.items()]


def _decode_offsets(rows: object, topics: Mapping[int, str]) -> dict[PartitionId, int]:
    return {PartitionId(topics[t], partition): offset for t, partition, offset in number_rows(rows)}


def encode_amendment(amendment: Amendment) -> Document:
    """An amendment as JSON."""
    match amendment:
        case NewTimeline(number, kafka_id, restored_commit):
            return {"kind": "timeline", "number": number, "kafka_id": kafka_id, "restored_commit": restored_commit}
        case ErasedKey(erasure, salt, digest, ends):
            topics: IndexTable[str] = IndexTable()
            rows = _encode_offsets(ends, topics)
            key = {"salt": salt.hex(), "digest": digest.hex()}
            return {"kind": "erased", "erasure": erasure, **key, "ends": rows, "topics": list(topics)}
        case ReplacedKey(key_id, listing, last_commit, erasures, are_packs_deleted):
            where = {"listing": listing, "last_commit": last_commit, "packs_deleted": are_packs_deleted}
            return {"kind": "replaced", "key": tuple(key_id), **where, "erasures": erasures}
        case ArchiveExpiry():
            return _encode_expiry(amendment)


def _encode_expiry(expiry: ArchiveExpiry) -> Document:
    topics: IndexTable[str] = IndexTable()
    damaged = [(topics[copy.place.topic_id], copy.place.partition, *map(int, copy[1:])) for copy in expiry.damaged]
    commits = {"first_commit": expiry.first_commit, "kept": dict(expiry.kept), "for_points": sorted(expiry.for_points)}
    locks = {
        "locked_commits": [tuple(locked) for locked in expiry.locked_commits],
        "locks_read_to": expiry.locks_read_to,
        "locked_topics": dict(expiry.locked_topics),
    }
    return {"kind": "expiry", **commits, **locks, "keep": expiry.keep, "damaged": damaged, "topics": list(topics)}


def _decode_expiry(value: Document) -> ArchiveExpiry:
    topics = read_topic_ids(value) if "damaged" in value else {}
    return ArchiveExpiry(
        first_commit=require_type(int, value["first_commit"]),
        kept=_require_numbers(value["kept"]),
        keep=require_type(str, value.get("keep", "")),
        for_points=frozenset(_require_strings(value.get("for_points", ()))),
        damaged=tuple(_decode_damaged_copy(row, topics) for row in number_rows(value.get("damaged", []))),
        locked_commits=tuple(LockedCommits(*row) for row in number_rows(value.get("locked_commits", []))),
        locks_read_to=require_type(int, value.get("locks_read_to", 0)),
        locked_topics=_require_numbers(value.get("locked_topics", {})),
    )


def _require_numbers(by_topic_id: Mapping[str, object]) -> dict[str, int]:
    return {topic_id: require_type(int, number) for topic_id, number in by_topic_id.items()}


def _decode_damaged_copy(row: list[int], topics: Mapping[int, str]) -> DamagedCopy:
    topic, partition, first, end, base, first_commit, last_commit = row
    return DamagedCopy(PartitionId(topics[topic], partition), first, end, base > 0, first_commit, last_commit)


def decode_amendment(value: Document, name: str) -> Amendment:
    """The reverse of `encode_amendment`, for the object ``name``. An unknown kind is never passed over."""
    match require_type(str, value["kind"]):
        case "timeline":
            restored = None if value["restored_commit"] is None else require_type(int, value["restored_commit"])
            return NewTimeline(require_type(int, value["number"]), require_type(str, value["kafka_id"]), restored)
        case "erased":
            salt, digest = bytes.fromhex(value["salt"]), bytes.fromhex(value["digest"])
            ends = _decode_offsets(value["ends"], read_topic_ids(value))
            return ErasedKey(require_type(str, value["erasure"]), salt, digest, ends)
        case "replaced":
            topic_id, day, number = value["key"]
            key = KeyId(require_type(str, topic_id), require_type(str, day), require_type(int, number))
            erasures = tuple(require_type(str, erasure) for erasure in value["erasures"])
            where = require_type(str, value["listing"]), require_type(int, value["last_commit"])
            return ReplacedKey(key, *where, erasures, require_type(bool, value.get("packs_deleted", False)))
        case "expiry":
            return _decode_expiry(value)
    raise refuse_newer_format(name)
