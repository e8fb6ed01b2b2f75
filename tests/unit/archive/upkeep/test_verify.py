"""`verify_archive` finds each kind of damage, names what it costs, and goes on."""

import copy
import itertools
from dataclasses import replace

import pytest

from harness.simulation.archive_builder import ArchiveBuilder, ArchivedRecord, make_batch
from harness.simulation.bucket import make_root_key
from sluice.archive.errors import ArchiveKeyError, BucketUnreachableError
from sluice.archive.format import chain, summaries
from sluice.archive.format.chain import amendment_name, commit_name, summary_name
from sluice.archive.format.documents import encode_commit
from sluice.archive.keys.keyrings import Keyrings
from sluice.archive.keys.root_keys import SecretRootKey, compute_fingerprint
from sluice.archive.keys.sealing import RESTORE_OBJECT
from sluice.archive.repository import ArchiveRepository
from sluice.archive.upkeep import verify
from sluice.archive.upkeep.verify import verify_archive
from sluice.plan.archive.amendments import ArchiveExpiry
from sluice.plan.archive.commits import PartitionId


@pytest.fixture
async def archive(monkeypatch) -> ArchiveBuilder:
    """18 commits, with two records in each of two partitions, and two levels of summaries."""
    for module in (chain, summaries, verify):
        monkeypatch.setattr(module, "FAN_OUT", 4)
    archive = await ArchiveBuilder.create()
    orders = archive.add_topic("orders", 2, topic_id="orders-id")
    for _ in range(18):
        for partition in range(2):
            archive.append(orders, partition, [(b"ann", b"1"), (b"bob", b"2")], per_batch=1)
        await archive.commit(point=True, refresh=False)
    await archive.catalog.refresh()
    assert await archive.catalog.summarize() == 5
    return archive


async def check(archive: ArchiveBuilder, *arguments, **choices):
    repository = await ArchiveRepository.open(archive.store, archive.root_key, refresh=False)
    return await verify_archive(repository, *arguments, **choices)


async def find_pack(archive: ArchiveBuilder, commit: int) -> str:
    return (await archive.catalog.read_commit(commit)).chunks[0].pack.name


async def test_an_intact_archive_has_no_findings_and_is_only_read(archive):
    await archive.erase("orders-id", b"ann")
    await archive.replace_key(archive.head.chunks[0].key)
    archive.bucket.requests.clear()
    progress = []
    result = await check(archive, lambda state: progress.append((state.commits, state.all_commits)))
    assert (result.findings, result.chunks, result.records) == ([], 36, 36)
    assert result.point_ms == archive.head.point.time_ms
    assert progress == [(done, 18) for done in (0, 4, 18)]
    actions = [action for action, _ in archive.bucket.requests]
    assert (actions.count("get_range"), actions.count("create")) == (18, 0)


async def test_an_archive_without_commits_has_no_findings():
    result = await check(await ArchiveBuilder.create())
    assert (result.findings, result.all_commits, result.point_ms) == ([], 0, None)


async def test_a_changed_bit_in_any_object_is_found(archive):
    await archive.erase("orders-id", b"ann")
    names = [name for name in archive.bucket.objects if not name.startswith(("archive.json", "keys/index"))]
    assert {name.split("/")[0] for name in names} == {"amendments", "commits", "keys", "packs", "summaries"}
    for name in names:
        archive.bucket.damage(name, -8)
        result = await check(archive)
        assert any(name in finding.message for finding in result.findings), name
        assert result.commits == (17 if name == f"commits/{18:020}" else 18)
        archive.bucket.damage(name, -8)


async def test_damaged_and_missing_packs_are_listed_with_their_records_and_the_rest_is_checked(archive):
    archive.bucket.damage(await find_pack(archive, 2))
    archive.bucket.lose(await find_pack(archive, 7))
    short = archive.bucket.objects[await find_pack(archive, 11)][0]
    short.data = short.data[:-1]
    result = await check(archive)
    lost = [(f.topic, f.place.partition, f.first, f.end) for f in result.findings]
    assert lost == [("orders", 1, 2, 4), ("orders", 0, 12, 14), ("orders", 1, 12, 14), ("orders", 1, 20, 22)]
    assert str(result.findings[0]).startswith("topic orders, partition 1, offsets 2 to 3: the object packs/")
    assert result.chunks == 32


@pytest.mark.parametrize("number", [1, 6, 17])
async def test_a_missing_commit_is_one_finding(archive, number):
    archive.bucket.lose(commit_name(number))
    result = await check(archive)
    assert ([finding.name for finding in result.findings], result.chunks) == ([commit_name(number)], 34)


@pytest.mark.parametrize("name", [commit_name(5), amendment_name(1)])
async def test_a_hidden_object_is_reported_although_nothing_is_lost(archive, name):
    archive.bucket.hide(name)
    result = await check(archive)
    assert ["readers use its oldest version" in finding.message for finding in result.findings] == [True]
    assert result.chunks == 36


async def test_a_commit_that_a_holder_of_the_key_has_replaced_breaks_the_chain(archive):
    other = encode_commit(replace(await archive.catalog.read_commit(6), writer="a zombie"))
    archive.bucket.overwrite(commit_name(6), archive.catalog.commit_chain.objects.seal(commit_name(6), other))
    assert [finding.name for finding in (await check(archive)).findings] == [commit_name(7)]


async def test_a_summary_that_differs_from_its_commits_is_found(archive):
    objects, name = archive.catalog.commit_chain.objects, summary_name(2, 16)
    document = objects.open(name, archive.bucket.read(name))
    archive.bucket.overwrite(name, objects.seal(name, {**document, "latest_ms": 5}))
    assert [finding.name for finding in (await check(archive)).findings] == [name]


async def test_a_missing_listing_is_found(archive):
    await archive.replace_key(archive.head.chunks[0].key)
    archive.bucket.lose(page := f"{archive.catalog.amendments.replaced[0].listing}.0")
    assert [page in finding.message for finding in (await check(archive)).findings] == [True]


async def test_a_destroyed_key_that_is_still_needed_is_found(archive):
    await archive.repository.keyrings.drop([archive.head.chunks[0].key])
    result = await check(archive)
    assert (len(result.findings), result.chunks) == (36, 0)


def make_batches(*offsets: int, **choices) -> list[bytes]:
    return [make_batch([ArchivedRecord(None, b"v", 5, (), offset)], **choices) for offset in offsets]


@pytest.mark.parametrize(
    ("batches", "problem"),
    [
        ([make_batches(36)[0][:-1] + b"\1", *make_batches(37)], "its CRC is wrong"),
        ([*make_batches(36, 37), b"more"], "incomplete"),
        (make_batches(37, 36), "offset 36 is out of place"),
        (make_batches(36, 38), "offset 38 is out of place"),
        (make_batches(36), "record count of 2, but the batches contain 1"),
        (make_batches(36, 37, attributes=0x20), "marker"),
        ([*make_batches(36), make_batch([ArchivedRecord(None, b"v", 6, (), 37)])], "has a later timestamp than"),
    ],
)
async def test_batches_that_were_wrong_before_they_were_sealed_are_found(archive, batches, problem):
    archive.append("orders-id", 0, [(None, b"v", 5)] * 2)
    archive._pending[0][0][:] = batches
    await archive.commit()
    (finding,) = (await check(archive)).findings
    assert problem in finding.message
    assert (finding.first, finding.end) == (36, 38)


async def test_expiry_without_a_base_leaves_the_newest_point_uncovered(archive):
    archive.copy_base("orders-id", 0, 0, 8)
    await archive.commit(point=True)
    await archive.catalog.amend(ArchiveExpiry(first_commit=5))
    (finding,) = (await check(archive)).findings
    assert (finding.place, finding.first, finding.end) == (PartitionId("orders-id", 1), 0, 8)
    assert "newest restore point" in finding.message


async def test_records_that_kafka_deleted_just_after_the_newest_point_are_a_gap_and_no_defect(archive):
    starts = dict(archive.starts)
    archive.miss("orders-id", 0, 2)
    archive.starts = starts
    await archive.commit(point=True)
    assert (await check(archive)).findings == []


def interrupt(archive, request, change):
    """Let something happen before the request with this number. Returns a list that is empty until it has."""
    happened, count = [], itertools.count()

    async def before(*_):
        if next(count) == request:
            archive.bucket.before = None
            happened.append(await change())

    archive.bucket.before = before
    return happened


async def test_what_expires_or_is_written_again_before_any_of_its_requests_is_no_damage(archive):
    archive.starts = dict.fromkeys(archive.starts, 20)
    await archive.commit(point=True)
    objects = copy.deepcopy(archive.bucket.objects)
    doomed = [*map(commit_name, range(1, 11)), summary_name(1, 4), summary_name(1, 8)]
    doomed += [name for name in objects if name.startswith("packs/")]
    old_key = (await archive.catalog.read_commit(1)).chunks[0].key
    await archive.repository.keyrings.replace_index_key(1)
    await archive.replace_key(old_key)
    await archive.repository.keyrings.drop([old_key])
    await archive.commit(point=True)
    await archive.catalog.summarize()
    await archive.catalog.amend(ArchiveExpiry(first_commit=11))
    later = {name: versions for name, versions in archive.bucket.objects.items() if name not in doomed}

    async def jump():
        archive.bucket.objects = later

    for request in itertools.count(step=3):
        archive.bucket.objects = objects
        happened = interrupt(archive, request, jump)
        result = await check(archive)
        assert (result.findings, result.point_ms is None) == ([], False), request
        if not happened:
            break
    assert request > 60


async def test_the_remedy_for_a_commit_that_is_lost_at_the_very_end_gives_up_no_other_commit(archive):
    def lose(state):
        if state.commits == 18:
            archive.bucket.lose(commit_name(17))

    (finding,) = (await check(archive, lose)).findings
    assert finding.message == f"the object {commit_name(17)} is missing; {RESTORE_OBJECT}"


async def test_a_root_key_that_is_rotated_while_it_runs_is_an_error_and_no_damage(archive):
    keys = {"old": (b"\1" * 32).hex().encode(), "new": (b"\2" * 32).hex().encode()}
    rotated = SecretRootKey(keys, compute_fingerprint(b"\2" * 32))

    async def rotate(action, _):
        if action == "get_range":
            archive.bucket.before = None
            await Keyrings(archive.store, archive.repository.identity.archive_id, rotated).rewrap()

    archive.bucket.before = rotate
    with pytest.raises(ArchiveKeyError, match="needs the root key"):
        await check(archive)


async def test_a_request_that_fails_once_does_not_end_it(archive, monkeypatch):
    monkeypatch.setattr(verify, "_PAUSES", (0,))

    async def fail(_, name):
        if name == commit_name(9):
            archive.bucket.before = None
            raise BucketUnreachableError("it answers HTTP 503")

    archive.bucket.before = fail
    result = await check(archive)
    assert (result.findings, result.chunks, archive.bucket.before) == ([], 36, None)


async def test_the_more_partitions_commits_have_the_fewer_are_checked_at_once(archive, monkeypatch):
    monkeypatch.setattr(verify, "_PARTITIONS_AT_ONCE", 12)
    progress = []
    await check(archive, lambda state: progress.append(state.commits))
    assert progress == [0, 4, 10, 16, 18]


async def test_findings_beyond_the_most_are_counted(archive, monkeypatch):
    monkeypatch.setattr(verify, "MOST_FINDINGS", 3)
    for number in range(1, 6):
        archive.bucket.lose(await find_pack(archive, number))
    result = await check(archive)
    assert (len(result.findings), result.unlisted) == (3, 7)


async def test_a_wrong_root_key_or_an_outage_is_an_error_and_no_finding(archive, monkeypatch):
    monkeypatch.setattr(verify, "_PAUSES", (0, 0))
    with pytest.raises(ArchiveKeyError, match="needs the root key"):
        await verify_archive(await ArchiveRepository.open(archive.store, make_root_key(2), refresh=False))
    with pytest.raises(BucketUnreachableError):
        await check(archive, lambda _: setattr(archive.bucket, "unreachable", True))
