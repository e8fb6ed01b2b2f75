"""Packs and sealed objects resist changes, and the chains have one head that can be found."""

import random
import subprocess
import sys
from dataclasses import replace

import orjson
import pytest

from harness.simulation.bucket import MemoryBucket
from sluice.archive.errors import (
    ArchiveKeyError,
    BucketUnreachableError,
    DamagedArchiveError,
    NameTakenError,
    NewerFormatError,
)
from sluice.archive.format import packs
from sluice.archive.format.chain import AmendmentChain, CommitChain, amendment_name, commit_name
from sluice.archive.format.documents import decode_amendment, decode_commit, encode_amendment, encode_commit
from sluice.archive.format.packs import PackBuilder, open_chunk
from sluice.archive.format.summaries import decode_summary, encode_summary, summarize_commit
from sluice.archive.keys.sealing import SealedObjects, parsing
from sluice.plan.archive.amendments import ArchiveExpiry, ErasedKey, NewTimeline, ReplacedKey
from sluice.plan.archive.commits import (
    RESTORE_POINTS,
    ArchiveCommit,
    ArchivePosition,
    Chunk,
    Gap,
    GapCause,
    KeyId,
    Pack,
    PartitionId,
    RestorePoint,
    TopicAtPoint,
    TopicHistory,
)
from sluice.plan.kafka_types import AclBinding

KEY, INDEX_KEYS = b"k" * 32, {1: b"i" * 32}
PLACE, KEY_ID = PartitionId("orders-id", 3), KeyId("orders-id", "2027-01-01")
FACTS = {"place": PLACE, "first": 5, "end": 9, "records": 4, "min_ms": 1, "max_ms": 2, "epoch": 7}
FULL_COMMIT = ArchiveCommit(
    number=1,
    previous="",
    writer="a-writer",
    time_ms=1000,
    timeline=2,
    kafka_id="a-kafka",
    names={"orders-id": "orders"},
    positions={PLACE: ArchivePosition(9, 7, 1, 2, 3, 4)},
    base_ms=500,
    chunks=[Chunk(PLACE, 5, 9, 4, 1, 2, 7, KEY_ID, Pack("packs/2027-01-01/a", "v1", 99, b"s" * 32), 0, 99, True)],
    gaps=[Gap(PLACE, 0, 5, GapCause.EXPIRED)],
    point=RestorePoint(
        time_ms=900,
        topics=[
            TopicAtPoint(
                topic_id="orders-id",
                name="orders",
                replicas=3,
                config={"retention.ms": "5"},
                starts=[0, 5],
                ends=[0, 9],
            )
        ],
        groups={"billing": {PLACE: 6}},
        acls=[AclBinding("Topic", "orders", "Literal", "User:a", "*", "Read", "Deny")],
        streams_metadata={"billing": {PLACE: "AgAAAAAAAAAF"}},
        other_metadata=("audit",),
        defaults={"cleanup.policy": "compact"},
    ),
    histories={"orders-id": TopicHistory(400, 1000, 10, follows_base=True)},
    spare_bytes=5000,
    point_commit=1,
    stuck={PLACE: "no leader", RESTORE_POINTS: "no coordinator"},
)
AMENDMENTS = [
    NewTimeline(2, "a-kafka", 1),
    ErasedKey("uid", b"s" * 32, b"d" * 32, {PLACE: 9}),
    ReplacedKey(KEY_ID, "listings/a", 1, ("uid",)),
    ArchiveExpiry(first_commit=5, kept={"orders-id": 2}),
]


def open_chain(bucket: MemoryBucket) -> CommitChain:
    return CommitChain(bucket.open(), "an-archive", INDEX_KEYS)


async def write_commits(count: int, *, versioned: bool = True) -> MemoryBucket:
    bucket, digest = MemoryBucket(versioned=versioned), ""
    for number in range(1, count + 1):
        digest = (
            await open_chain(bucket).append(
                ArchiveCommit(
                    number=number, previous=digest, writer="first", time_ms=number, timeline=1, kafka_id="kafka"
                )
            )
        ).digest
    return bucket


def stop_listing(monkeypatch) -> None:
    async def list_nothing(*_, **__):
        return []

    monkeypatch.setattr("harness.simulation.bucket.MemoryStore.list", list_nothing)


async def write_pack(bucket: MemoryBucket, *contents: list[bytes]) -> list[tuple[Chunk, bytes]]:
    pack = PackBuilder("an-archive", "2027-01-01")
    for batches in contents:
        pack.add(batches, KEY_ID, KEY, **FACTS)
    return [(c, bucket.read_range(c.pack.name, c.at, c.size, c.pack.version)) for c in await pack.upload(bucket.open())]


async def test_each_chunk_of_a_pack_opens_alone_also_an_empty_one_and_one_larger_than_a_pack(monkeypatch):
    monkeypatch.setattr(packs, "PACK_BYTES", 64)
    contents = [[b"one", memoryview(b"two")], [], [b"x" * 1000], [b"last"]]
    written = await write_pack(MemoryBucket(), *contents)
    opened = [open_chunk("an-archive", chunk, KEY, sealed) for chunk, sealed in written]
    assert opened == [b"".join(batches) for batches in contents]
    assert not opened[0].readonly
    assert {chunk.pack.size for chunk, _ in written} == {sum(len(sealed) for _, sealed in written)}


async def test_equal_offsets_never_get_the_same_key_stream_in_one_pack_or_in_two():
    written = [each for _ in range(2) for each in await write_pack(MemoryBucket(), [bytes(32)], [bytes(32)])]
    assert len({sealed[:32] for _, sealed in written}) == 4


async def test_a_chunk_opens_only_unchanged_and_in_its_own_place():
    ((chunk, sealed),) = await write_pack(MemoryBucket(), [b"records"])
    moved = [{"first": 6}, {"at": 1}, {"place": PLACE._replace(partition=4)}, {"place": PLACE._replace(topic_id="b")}]
    changed = [sealed[:at] + bytes([sealed[at] ^ 1]) + sealed[at + 1 :] for at in range(len(sealed))]
    for attempt in (
        ("another-archive", chunk, KEY, sealed),
        ("an-archive", chunk, b"o" * 32, sealed),
        *(("an-archive", chunk._replace(**change), KEY, sealed) for change in moved),
        *(("an-archive", chunk, KEY, data) for data in (*changed, sealed[:-1], b"")),
    ):
        with pytest.raises(
            DamagedArchiveError, match=r"changed in the part that contains offsets \d to 8 of partition"
        ):
            open_chunk(*attempt)


async def test_a_pack_whose_answer_was_lost_is_uploaded_again_as_the_same_version():
    bucket, pack = MemoryBucket(lost_answers=1), PackBuilder("an-archive", "2027-01-01")
    pack.add([b"records"], KEY_ID, KEY, **FACTS)
    with pytest.raises(BucketUnreachableError):
        await pack.upload(bucket.open())
    (chunk,) = await pack.upload(bucket.open())
    assert [stored.version for stored in bucket.objects[chunk.pack.name]] == [chunk.pack.version]


def test_a_sealed_object_opens_only_unchanged_and_under_its_own_name():
    objects = SealedObjects(MemoryBucket().open(), "an-archive", INDEX_KEYS)
    data = objects.seal("commits/1", {"a": 1})
    assert objects.open("commits/1", data) == {"format": 1, "a": 1}
    assert not objects.is_authentic("commits/2", data)
    assert not SealedObjects(objects.store, "another-archive", INDEX_KEYS).is_authentic("commits/1", data)
    for at in range(len(data)):
        assert not objects.is_authentic("commits/1", data[:at] + bytes([data[at] ^ 1]) + data[at + 1 :])
        assert not objects.is_authentic("commits/1", data[:at])


async def test_the_newest_index_key_seals_and_a_reader_without_it_says_so():
    bucket = await write_commits(1)
    chain = CommitChain(bucket.open(), "an-archive", {**INDEX_KEYS, 2: b"j" * 32})
    await chain.append(replace(FULL_COMMIT, number=2))
    assert [(await chain.read(number)).number for number in (1, 2)] == [1, 2]
    with pytest.raises(ArchiveKeyError, match="is encrypted with index key 2"):
        await open_chain(bucket).find_head()


@pytest.mark.parametrize("document", [{"format": 2}, {"previous": "", "amendment": {"kind": "unheard-of"}}])
async def test_a_later_format_or_kind_of_amendment_asks_for_an_upgrade(document):
    chain = AmendmentChain(MemoryBucket().open(), "an-archive", INDEX_KEYS)
    await chain.objects.create(amendment_name(1), document)
    with pytest.raises(NewerFormatError, match="upgrade Sluice"):
        await chain.refresh()


async def test_a_commit_is_read_as_it_was_written():
    bucket = MemoryBucket()
    written = await open_chain(bucket).append(FULL_COMMIT)
    assert await open_chain(bucket).read(1) == written == replace(FULL_COMMIT, digest=written.digest)
    assert b"orders" not in bucket.read(commit_name(1))


async def test_a_commit_of_a_thousand_partitions_has_under_forty_bytes_for_each():
    draw, bucket = random.Random(1), MemoryBucket()  # noqa: S311
    chunks, positions = [], {}
    for number in range(1000):
        first, time_ms = draw.randrange(10**9), 1_800_000_000_000 + draw.randrange(10_000)
        facts = {"first": first, "end": first + 50, "min_ms": time_ms, "max_ms": time_ms + 9000, "at": number * 10_007}
        chunks.append(FULL_COMMIT.chunks[0]._replace(place=PLACE._replace(partition=number), **facts))
        positions[chunks[-1].place] = ArchivePosition(first + 50, 7, caught_up_ms=1_800_000_000_000)
    await open_chain(bucket).append(replace(FULL_COMMIT, chunks=chunks, positions=positions))
    assert len(bucket.read(commit_name(1))) < 40_000


async def test_a_zombie_writer_cannot_add_the_commit_that_its_successor_has_written():
    bucket = await write_commits(3)
    with pytest.raises(NameTakenError):
        await open_chain(bucket).append(replace(FULL_COMMIT, number=3))
    assert (await open_chain(bucket).find_head()).writer == "first"


@pytest.mark.parametrize("count", [0, 1, 2, 7, 8, 9, 100])
async def test_the_head_is_found_in_a_store_that_lists_nothing_yet(count, monkeypatch):
    stop_listing(monkeypatch)
    head = await open_chain(await write_commits(count)).find_head()
    assert (head.number if head else 0) == count


@pytest.mark.parametrize("lists", [True, False])
async def test_the_head_is_found_after_the_first_commits_have_expired(lists, monkeypatch):
    bucket, slept = await write_commits(60), None
    if lists:
        slept = open_chain(bucket)
    else:
        stop_listing(monkeypatch)
        await AmendmentChain(bucket.open(), "an-archive", INDEX_KEYS).append(ArchiveExpiry(first_commit=41))
    for number in range(1, 41):
        bucket.lose(commit_name(number))
    assert (await open_chain(bucket).find_head()).number == 60
    assert slept is None or (await slept.find_head(known=5)).number == 60


@pytest.mark.parametrize("lost", range(1, 12))
async def test_a_missing_commit_is_damage_and_not_the_end_even_without_listings(lost, monkeypatch):
    stop_listing(monkeypatch)
    bucket = await write_commits(12)
    bucket.lose(commit_name(lost))
    assert (await open_chain(bucket).find_head()).number == 12
    with pytest.raises(DamagedArchiveError, match="is missing; copy the object back"):
        await open_chain(bucket).read(lost)


async def test_many_missing_commits_and_stray_objects_do_not_end_the_chain():
    bucket = await write_commits(50)
    for number in range(4, 49):
        bucket.lose(commit_name(number))
    for number in range(20):
        bucket.overwrite(f"{commit_name(3)}.copy{number}", b"stray")
    assert (await open_chain(bucket).find_head()).number == 50


@pytest.mark.parametrize("data", [None, b"", b"something else"])
async def test_the_oldest_version_of_a_hidden_or_overwritten_commit_counts(data):
    bucket = await write_commits(6)
    for number in (2, 5, 6):
        bucket.overwrite(commit_name(number), data)
    assert (await open_chain(bucket).find_head()).number == 6
    assert (await open_chain(bucket).read(2)).number == 2


async def test_an_overwritten_commit_in_a_bucket_without_versions_is_damage():
    bucket = await write_commits(2, versioned=False)
    bucket.overwrite(commit_name(2), bucket.read(commit_name(1)))
    with pytest.raises(DamagedArchiveError, match="was changed"):
        await open_chain(bucket).find_head()


@pytest.mark.parametrize(
    "witness", ["caller", "itself", "summary", NewTimeline(2, "k", 64), ArchiveExpiry(first_commit=64)]
)
async def test_a_chain_that_ends_below_a_known_commit_was_cut_off(witness):
    bucket = await write_commits(64)
    chain = open_chain(bucket)
    if witness == "itself":
        await chain.find_head()
    elif witness == "summary":
        await chain.objects.create(f"summaries/1/{64:020}", {})
    elif witness != "caller":
        await AmendmentChain(bucket.open(), "an-archive", INDEX_KEYS).append(witness)
    for number in (63, 64):
        bucket.lose(commit_name(number))
    for _ in range(2):
        with pytest.raises(DamagedArchiveError, match="newest commits are missing"):
            await chain.find_head(64 if witness == "caller" else 0)


async def test_a_reader_needs_at_most_sixty_four_amendments_however_many_there_are():
    bucket = MemoryBucket()
    writer, follower, newcomer = (AmendmentChain(bucket.open(), "an-archive", INDEX_KEYS) for _ in range(3))
    for number in range(200):
        await writer.append(AMENDMENTS[number % 4])
        if number in (10, 62, 63, 70):
            assert await follower.refresh() == writer.amendments
    bucket.requests.clear()
    assert await newcomer.refresh() == writer.amendments
    assert len(bucket.requests) < 40
    assert await follower.refresh() == writer.amendments


async def test_a_missing_amendment_is_never_passed_over_since_it_may_erase_a_key():
    bucket = MemoryBucket()
    writer = AmendmentChain(bucket.open(), "an-archive", INDEX_KEYS)
    for amendment in AMENDMENTS:
        await writer.append(amendment)
    bucket.lose(amendment_name(2))
    with pytest.raises(DamagedArchiveError, match="is missing"):
        await AmendmentChain(bucket.open(), "an-archive", INDEX_KEYS).refresh()
    bucket.lose(amendment_name(4))
    with pytest.raises(DamagedArchiveError, match="newest amendments are missing"):
        await writer.refresh()


def mutate(value, draw: random.Random):
    """The value with one part replaced, removed or doubled."""
    if isinstance(value, list | dict) and value and draw.random() < 0.85:
        copy, key = value.copy(), draw.choice(list(value) if isinstance(value, dict) else range(len(value)))
        if draw.random() < 0.1:
            del copy[key]
        elif isinstance(copy, list) and draw.random() < 0.1:
            copy.append(copy[key])
        else:
            copy[key] = mutate(copy[key], draw)
        return copy
    return draw.choice([None, True, -1, 0, 2**63 - 1, 0.5, "", "text", [], [[]], [1], {}, {"a": 1}])


@pytest.mark.parametrize(
    ("document", "decode", "encode"),
    [
        (encode_commit(FULL_COMMIT), lambda d: decode_commit(d, ""), lambda c: (encode_commit(c), summarize_commit(c))),
        (encode_commit(FULL_COMMIT), lambda d: decode_commit(d, "", {"orders-id"}), summarize_commit),
        (encode_summary(summarize_commit(FULL_COMMIT)), decode_summary, encode_summary),
        *((encode_amendment(each), lambda d: decode_amendment(d, "a"), encode_amendment) for each in AMENDMENTS),
    ],
)
def test_a_malformed_document_is_refused_or_gives_a_usable_value(document, decode, encode):
    draw, refused = random.Random(1), 0  # noqa: S311
    document = orjson.loads(orjson.dumps(document))
    for _ in range(1000):
        try:
            with parsing("an object"):
                value = decode(mutate(document, draw))
        except DamagedArchiveError, NewerFormatError:
            refused += 1
        else:
            encode(value)
    assert 500 < refused < 1000


def test_archives_are_read_and_written_without_loading_pydantic():
    code = "import sys, sluice.archive.repository, sluice.archive.upkeep.verify; print(*sys.modules)"
    loaded = subprocess.run([sys.executable, "-c", code], check=True, capture_output=True, text=True).stdout.split()
    assert {"pydantic", "numpy", "botocore"}.isdisjoint(loaded)
