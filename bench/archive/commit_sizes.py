"""The stored size of archive commits, with the real encoding and with random offsets of up to eight digits."""

import random
from base64 import urlsafe_b64encode
from itertools import product
from typing import Final

from harness.simulation.bucket import MemoryBucket
from sluice.archive.format.chain import commit_name
from sluice.archive.format.documents import encode_commit
from sluice.archive.keys.sealing import SealedObjects
from sluice.plan.archive.commits import (
    ArchiveCommit,
    ArchivePosition,
    Chunk,
    KeyId,
    Pack,
    PartitionId,
    RestorePoint,
    TopicAtPoint,
)

_PARTITIONS_OF_A_TOPIC: Final = 10
_NOW_MS: Final = 1_800_000_000_000


def measure_commit_sizes() -> list[dict[str, int]]:
    """The bytes of a commit for several numbers of partitions, of groups on each topic, and of busy partitions."""
    objects = SealedObjects(MemoryBucket().open(), "a" * 32, {1: bytes(32)})
    sizes = []
    for partitions, groups, is_busy in product((100, 1000, 10_000), (0, 3), (False, True)):
        stored = objects.seal(commit_name(1), encode_commit(_make_commit(partitions, groups, is_busy=is_busy)))
        busy = partitions if is_busy else 0
        sizes.append({"partitions": partitions, "groups": groups, "busy_partitions": busy, "bytes": len(stored)})
    return sizes


def _make_commit(partitions: int, groups: int, *, is_busy: bool) -> ArchiveCommit:
    chance = random.Random(1)  # noqa: S311 - only filling
    pack = Pack(f"packs/2027-01-15/{chance.randbytes(16).hex()}", "v" * 32, 1, chance.randbytes(32))
    topics = []
    positions = {}
    chunks: list[Chunk] = []
    offsets: dict[str, dict[PartitionId, int]] = {}
    at = 0
    for number in range(partitions // _PARTITIONS_OF_A_TOPIC):
        topic_id = urlsafe_b64encode(chance.randbytes(16)).decode().rstrip("=")
        ends = [chance.randrange(1000, 10**8) for _ in range(_PARTITIONS_OF_A_TOPIC)]
        starts = [chance.randrange(end) for end in ends]
        sizes = [chance.randrange(10**9) for _ in ends]
        topics.append(
            TopicAtPoint(
                topic_id=topic_id,
                name=f"shop.topic-{number}",
                replicas=3,
                config={"retention.ms": "604800000"},
                starts=starts,
                ends=ends,
                sizes=sizes,
            )
        )
        for partition, end in enumerate(ends):
            place = PartitionId(topic_id, partition)
            copied = chance.randrange(end)
            positions[place] = ArchivePosition(end, 3, copied, copied, chance.randrange(copied, end), _NOW_MS)
            for group in range(groups):
                lag = chance.randrange(1000) if is_busy else 0
                offsets.setdefault(f"group-{number}-{group}", {})[place] = end - lag
            if is_busy:
                records = chance.randrange(1, 1000)
                size = records * chance.randrange(100, 300)
                times = _NOW_MS - chance.randrange(1000, 10_000), _NOW_MS - chance.randrange(1000)
                key = KeyId(topic_id, "2027-01-15")
                chunks.append(Chunk(place, end - records, end, records, *times, 3, key, pack, at, size))
                at += size
    names = {topic.topic_id: topic.name for topic in topics}
    point = RestorePoint(time_ms=_NOW_MS, topics=topics, groups=offsets)
    return ArchiveCommit(
        number=1,
        previous="",
        writer="writer",
        time_ms=_NOW_MS,
        timeline=1,
        kafka_id="kafka",
        names=names,
        positions=positions,
        chunks=chunks,
        point=point,
    )
