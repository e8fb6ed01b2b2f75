"""The evidence that the supervisor reads from segments: a stray folder's last batch and time, and deleted topics."""

import random
import struct
import uuid
from pathlib import Path

from crc32c import crc32c

from harness.simulation.kafka.batches import Batch, Record
from harness.simulation.kafka.topics import print_id
from sluice.plan.replicas.stray_folders import StrayBatch, StrayEvidence
from tests.integration.support.supervisor_pod import CLIENT, SEGMENT, Pod, pod

__all__ = ["pod"]

INDEX = SEGMENT.replace(".log", ".index")
TIME_INDEX = SEGMENT.replace(".log", ".timeindex")
REMOVE_TOPIC = bytes([1, 9, 0])


def encode_batch(base: int, *values: bytes, control: bool = False, time: int = 1000) -> bytes:
    records = [Record(base + number, None, value, (), time, 0.0) for number, value in enumerate(values)]
    return Batch(records, base=base, last=records[-1].offset, max_timestamp=time, control=control).encode()


def describe_batch(batch: bytes) -> StrayBatch:
    [base] = struct.unpack_from(">q", batch)
    [delta] = struct.unpack_from(">i", batch, 23)
    return StrayBatch(base + delta, len(batch), batch[:61])


def encode_removal(topic: int) -> bytes:
    return REMOVE_TOPIC + uuid.UUID(int=topic).bytes + b"\0"


def add_stray(pod: Pod, number: int, files: dict[str, bytes]) -> None:
    """Add a folder whose partition and topic id are both ``number``."""
    folder = pod.data / f"orders-{number}.{'0a' * 16}-stray"
    folder.mkdir(parents=True)
    (folder / "partition.metadata").write_text(f"version: 0\ntopic_id: {print_id(uuid.UUID(int=number))}")
    for name, content in files.items():
        (folder / name).write_bytes(content)


def make_metadata_folder(pod: Pod) -> Path:
    folder = pod.data / "__cluster_metadata-0"
    folder.mkdir(parents=True)
    return folder


async def read_evidence(pod: Pod) -> dict[int, StrayEvidence]:
    folders = await CLIENT.list_stray_folders(pod.host, pod.settings())
    return {folder.partition: folder.evidence for folder in folders if folder.evidence}


async def list_deleted(pod: Pod) -> set[int]:
    return {number for number, evidence in (await read_evidence(pod)).items() if evidence.topic_deleted}


def damage(chance: random.Random, data: bytes) -> bytes:
    """Cut the data short, or overwrite or insert a few bytes."""
    at = chance.randrange(len(data))
    noise = chance.choice((chance.randbytes(chance.randint(1, 8)), b"\xff" * 11, bytes(4), b"\x7f\xff\xff\xff"))
    cut = data[:at]
    overwritten = (data[:at] + noise + data[at + len(noise) :])[: len(data)]
    inserted = data[:at] + noise + data[at:]
    return chance.choice((cut, overwritten, overwritten, inserted))


async def test_the_last_batch_is_reported_only_if_the_log_ends_with_it(pod: Pod) -> None:
    first = encode_batch(0, b"a", b"b")
    last = encode_batch(2, b"c", b"d", b"e")
    index = struct.pack(">ii", 4, len(first))
    readable = [
        {SEGMENT: first + last},
        {SEGMENT: first, "00000000000000000002.log": last, "00000000000000000005.log": b""},
        {SEGMENT: bytes(len(first)) + last, INDEX: index + bytes(2**20)},  # what precedes the entry isn't read
        {SEGMENT: first + last, INDEX: index + struct.pack(">ii", 9, 10_000)},
    ]
    unreadable = [
        {},
        {SEGMENT: b""},
        {SEGMENT: first + last[:-1]},
        {SEGMENT: first + bytes(100)},
        {SEGMENT: last + first},
        {SEGMENT: first, "00000000000000000002.log": last[:30]},
    ]
    for number, files in enumerate(readable + unreadable):
        add_stray(pod, number, files)
    pod.start()
    found = [evidence.last_batch for _, evidence in sorted((await read_evidence(pod)).items())]
    assert found == [describe_batch(last)] * len(readable) + [None] * len(unreadable)


async def test_the_greatest_timestamp_is_reported_only_if_that_of_every_segment_is_known(pod: Pod) -> None:
    late = encode_batch(0, b"a", time=9000)
    early = encode_batch(1, b"b", time=2000)
    undated = encode_batch(2, b"c", time=-1)
    later_segment = {"00000000000000000003.log": encode_batch(3, b"d", time=3000)}
    indexed = {SEGMENT: late + early, INDEX: struct.pack(">ii", 1, len(late))}
    times = struct.pack(">qiqi", 500, 0, 9000, 0)
    known = [
        {SEGMENT: late + early},
        {SEGMENT: late, **later_segment, "00000000000000000004.log": b""},
        {**indexed, TIME_INDEX: times},
        {**indexed, TIME_INDEX: times + bytes(12 * 100_000)},
        {**indexed, SEGMENT: late + early + encode_batch(2, b"c", time=9000), TIME_INDEX: times[:12]},
    ]
    unknown = [
        {SEGMENT: b""},
        {SEGMENT: undated},
        {SEGMENT: late + undated},
        {SEGMENT: undated, **later_segment},
        {SEGMENT: late[:-1], **later_segment},
        indexed,
        {**indexed, TIME_INDEX: b""},
        {**indexed, TIME_INDEX: bytes(120)},
        {**indexed, TIME_INDEX: times[:-1]},
        {**indexed, TIME_INDEX: struct.pack(">qi", -1, 0)},
    ]
    for number, files in enumerate(known + unknown):
        add_stray(pod, number, files)
    pod.start()
    found = [evidence.max_timestamp_ms for _, evidence in sorted((await read_evidence(pod)).items())]
    assert found == [9000] * len(known) + [None] * len(unknown)


async def test_a_topic_counts_as_deleted_once_the_metadata_log_has_the_record(pod: Pod) -> None:
    for number in range(1, 7):
        add_stray(pod, number, {})
    other_type = bytes([1, 2, 0]) + uuid.UUID(int=2).bytes + encode_removal(2)
    log = encode_batch(0, other_type, encode_removal(1)) + encode_batch(2, encode_removal(3), control=True)
    segment = make_metadata_folder(pod) / SEGMENT
    segment.write_bytes(log)
    pod.start()
    assert await list_deleted(pod) == {1}

    appended = encode_batch(3, encode_removal(4))
    segment.write_bytes(log + appended[:-5])
    assert await list_deleted(pod) == {1}, "Kafka is still writing the batch"
    segment.write_bytes(log + appended)
    assert await list_deleted(pod) == {1, 4}

    segment.write_bytes(encode_batch(0, encode_removal(5)))
    assert await list_deleted(pod) == {1, 4, 5}, "Kafka has truncated the log"


async def test_damaged_segments_and_indexes_never_yield_an_earlier_batch_than_the_last(pod: Pod) -> None:
    chance = random.Random(1)  # noqa: S311 - it has to be repeatable
    logs = {}
    for number in range(600):
        batches = [encode_batch(base, chance.randbytes(chance.randrange(40))) for base in range(chance.randint(2, 5))]
        files = {SEGMENT: b"".join(batches), INDEX: struct.pack(">ii", 1, len(batches[0])) + bytes(16)}
        name = chance.choice((SEGMENT, SEGMENT, INDEX))
        files[name] = damage(chance, files[name])
        logs[number] = files[SEGMENT]
        add_stray(pod, number, files)
    pod.start()
    evidence = await read_evidence(pod)
    assert evidence.keys() == logs.keys()
    found = {number: one.last_batch for number, one in evidence.items() if one.last_batch}
    assert 100 < len(found) < 500
    for number, batch in found.items():
        assert describe_batch(logs[number][-batch.size_bytes :]) == batch


async def test_a_damaged_metadata_log_yields_no_deletion_that_it_does_not_contain(pod: Pod) -> None:
    chance = random.Random(2)  # noqa: S311 - it has to be repeatable
    folder = make_metadata_folder(pod)
    possible = set()
    for number in range(1, 601):
        topic = chance.getrandbits(31)
        add_stray(pod, topic, {})
        intact = encode_batch(0, chance.randbytes(5), encode_removal(topic))
        batch = bytearray(damage(chance, intact))
        has_right_checksum = batch[17:] == intact[17:] or bytes(batch).startswith(intact[:-1])
        if number % 2 and len(batch) >= 61:  # otherwise hardly any damage would reach the parser of records
            struct.pack_into(">i", batch, 8, len(batch) - 12)
            struct.pack_into(">I", batch, 17, crc32c(bytes(batch[21:])))
            has_right_checksum = True
        if has_right_checksum and encode_removal(topic)[:-1] in batch:
            possible.add(topic)
        (folder / f"{number:020}.log").write_bytes(batch)
    pod.start()
    deleted = await list_deleted(pod)
    assert len(deleted) > 50
    assert deleted <= possible
