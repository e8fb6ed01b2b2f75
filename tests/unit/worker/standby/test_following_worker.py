"""A standby's worker fills its partitions, follows the archive, and reports in its notes what it couldn't copy."""

import asyncio
from dataclasses import replace

import pytest

from harness.simulation.kafka import NewRecord
from sluice.archive.format.chain import commit_name
from sluice.manifests.names import OFFSET_MAP_TOPIC
from sluice.plan.archive.amendments import ArchiveExpiry, NewTimeline
from sluice.plan.archive.commits import Gap, GapCause, PartitionId
from sluice.plan.replay.position.restore_stall_reason import RestoreNote
from sluice.plan.restore.compaction_limits import CompactionLimits
from sluice.worker.errors import GaveUpError
from tests.unit.worker.standby.following import append_commit, fill_three_records, wait_until, with_sites


def find_with_records(commits):
    return next(commit for commit in commits if commit.chunks)


def block_pack(sites, commit):
    """Let requests for a commit's pack wait until the returned event is set."""
    released = asyncio.Event()

    async def wait(_, name):
        if name == commit.chunks[0].pack.name:
            await released.wait()

    sites.bucket.before = wait
    return released


@with_sites
async def test_new_commits_arrive_within_a_second_also_in_the_notes_of_idle_partitions(sites):
    await fill_three_records(sites)
    async with sites.following():
        for _ in range(3):
            sites.write()
            await sites.archive()
            await wait_until(sites.has_caught_up, seconds=1)

    assert sites.copied() == list(range(12))
    assert sites.note(partition=1) == RestoreNote(commit=sites.head)
    assert len(sites.standby.topics[OFFSET_MAP_TOPIC].partitions[0].records()) == 4


@with_sites
async def test_waiting_for_commits_is_no_stall_and_writes_nothing(sites):
    sites.limits = replace(sites.limits, stall_seconds=10)
    await fill_three_records(sites)
    async with sites.following():
        await asyncio.sleep(1)
        changes, requests = len(sites.standby.journal), len(sites.bucket.requests)
        await asyncio.sleep(120)

    assert len(sites.standby.journal) == changes
    assert len(sites.bucket.requests) - requests < 3 * 120


@with_sites
async def test_a_worker_whose_writes_keep_failing_gives_up_although_the_bucket_responds(sites):
    sites.limits = replace(sites.limits, stall_seconds=10)
    await fill_three_records(sites)
    sites.write()
    await sites.archive()
    sites.standby.refuses = {"Produce": "KAFKA_STORAGE_ERROR"}

    with pytest.raises(GaveUpError, match="no progress"):
        await asyncio.wait_for(sites.make_worker().run(), 100)


@pytest.mark.parametrize("shard", [0, 1], ids=["with partitions", "without partitions"])
@with_sites
async def test_a_worker_runs_until_it_is_stopped(sites, shard):
    await fill_three_records(sites)
    worker = sites.make_worker(shard)
    running = asyncio.create_task(worker.run())
    assert not (await asyncio.wait([running], timeout=20))[0]

    worker.stop()
    assert await asyncio.wait_for(running, 1) is None


@pytest.mark.parametrize("is_filling", [True, False], ids=["filling", "catching up"])
@with_sites
async def test_a_slow_topic_does_not_delay_the_others(sites, is_filling):
    await fill_three_records(sites)
    sites.primary.create_topic("large", 1)
    await sites.archive()
    empty = sites.point
    sites.write(topic="large")
    released = block_pack(sites, find_with_records(await sites.archive()))
    for _ in range(10):
        await append_commit(sites)
    await sites.catch_up()
    sites.point = sites.point if is_filling else empty
    sites.plan_fill("large")

    async with sites.following():
        sites.write()
        sites.write(topic="large")
        await sites.archive()
        await wait_until(lambda: sites.has_caught_up("orders"), seconds=4)
        assert sites.note("large").commit == (0 if is_filling else empty.number)
        released.set()
        await wait_until(sites.has_caught_up, seconds=1)
    assert sites.copied() == sites.copied("large") == list(range(6))


@with_sites
async def test_many_commits_are_caught_up_in_one_batch(sites):
    await fill_three_records(sites)
    for _ in range(6):
        sites.write()
        await sites.archive()
    await sites.catch_up()

    batches = sites.standby.topics["orders"].partitions[0].batches
    assert [len(batch.records) for batch in batches if not batch.control] == [3, 18]


@with_sites
async def test_offsets_that_retention_deleted_before_they_were_archived_stay_in_the_note(sites):
    await fill_three_records(sites)
    for before, missing in ((5, (3, 5)), (9, (3, 9)), (9, (3, 9))):
        sites.write()
        sites.primary.delete_records("orders", 0, before)
        await sites.archive()
        await sites.catch_up()
        assert sites.note().missing == missing

    assert sites.copied() == [0, 1, 2, 5, 9, 10, 11]
    assert not await sites.check_translations({("orders", 0): range(14)})


@pytest.mark.parametrize("cause", [GapCause.REPLACED, GapCause.COMPACTED])
@with_sites
async def test_a_partition_whose_history_has_changed_stops_until_it_is_filled_again(sites, cause):
    sites.write()
    await fill_three_records(sites)
    if cause is GapCause.REPLACED:
        sites.primary.topics["orders"].partitions[0].elect_unclean(3)
    else:
        await append_commit(sites, gaps=[Gap(PartitionId(sites.primary.topics["orders"].id, 0), 3, 6, cause)])
    for _ in range(2):
        sites.write("vwxyz")
        sites.write(partition=1)
        await sites.archive()
        async with sites.following():
            await wait_until(lambda: sites.note(partition=1).commit == sites.head)
    assert sites.note().outdated == cause
    assert sites.copied() == sites.copied(partition=1) == list(range(6))

    sites.plan_fill()
    await sites.catch_up()
    assert sites.copied() == list(range(sites.primary.topics["orders"].partitions[0].end))


@pytest.mark.parametrize("aborts", [0, 1])
@with_sites
async def test_a_partition_that_has_lost_records_in_the_standby_stops_and_the_others_stay_exact(sites, aborts):
    failures = [ConnectionResetError] * aborts

    def lose_commit(call):
        if call.api == "EndTxn" and failures:
            raise failures.pop()

    await fill_three_records(sites)
    sites.standby.topics["orders"].partitions[0].elect_unclean(0)
    sites.standby.before_request = lose_commit
    for _ in range(2):
        sites.write("vwxyz")
        sites.write(partition=1)
        await sites.archive()
        async with sites.following():
            await wait_until(lambda: sites.note(partition=1).commit == sites.head)
        assert sites.note().outdated == "Truncated"

    assert not failures
    assert all(offset < 8 for offset in sites.copied())
    assert not await sites.check_translations({("orders", 1): range(8)})


@pytest.mark.parametrize("is_lost", [True, False])
@pytest.mark.parametrize("count", [1, 2, 3, 20])
@with_sites
async def test_the_aborted_records_of_a_killed_worker_hide_no_lost_records(sites, count, is_lost):
    def kill_worker(call):
        if call.api == "EndTxn" and not killed.done():
            killed.cancel()
            raise ConnectionResetError

    await fill_three_records(sites)
    if is_lost:
        sites.standby.topics["orders"].partitions[0].elect_unclean(0)
    sites.write("x" * count)
    sites.write(partition=1)
    await sites.archive()
    sites.standby.before_request = kill_worker
    async with sites.following():
        [killed] = sites.tasks
        await wait_until(killed.done)

    async with sites.following():
        await wait_until(lambda: sites.note(partition=1).commit == sites.head)
    assert (sites.note().outdated == "Truncated") is is_lost
    assert not sites.note(partition=1).outdated


@pytest.mark.parametrize("is_filled", [True, False])
@with_sites
async def test_a_topic_is_outdated_if_a_commit_that_it_needs_has_expired(sites, is_filled):
    sites.primary.create_topic("held", 1)
    await fill_three_records(sites)
    if not is_filled:
        sites.plan_fill()
    sites.write()
    await sites.archive()
    await sites.repository.catalog.amend(
        ArchiveExpiry(first_commit=sites.head, kept={sites.primary.topics["held"].id: 1})
    )

    async with sites.following():
        await wait_until(lambda: sites.has_caught_up("held"))
    assert (sites.note().outdated, sites.note().missing) == ("Expired", None)


@with_sites
async def test_a_worker_that_is_up_to_date_continues_after_an_expiry_and_a_new_index_key(sites):
    await fill_three_records(sites)
    async with sites.following():
        await asyncio.sleep(1)
        await sites.repository.catalog.amend(ArchiveExpiry(first_commit=sites.head))
        await asyncio.sleep(10)
        await sites.repository.keyrings.replace_index_key(1)
        sites.write()
        await sites.archive()
        await wait_until(sites.has_caught_up, seconds=2)
    assert (sites.copied(), sites.note()) == (list(range(6)), RestoreNote(commit=sites.head))


@with_sites
async def test_commits_of_the_next_archive_generation_are_never_applied(sites):
    await fill_three_records(sites)
    sites.write()
    await sites.archive()
    last = sites.head
    await sites.repository.catalog.amend(NewTimeline(2, sites.primary.cluster_id))
    sites.write()
    await sites.archive()

    for _ in range(2):
        async with sites.following():
            await asyncio.sleep(70)
        assert (sites.copied(), sites.note()) == (list(range(6)), RestoreNote(commit=last))


@with_sites
async def test_a_topic_that_the_archive_no_longer_lists_only_advances_its_commit(sites):
    await fill_three_records(sites)
    await append_commit(sites, names={}, positions={})
    await sites.catch_up()

    assert (sites.copied(), sites.note()) == ([0, 1, 2], RestoreNote(commit=sites.head))


@pytest.mark.parametrize("is_put_back", [True, False], ids=["put back", "allowed"])
@pytest.mark.parametrize("lost", ["pack", "commit", "pack of the fill"])
@with_sites
async def test_a_lost_object_stops_a_partition_until_it_is_back_or_its_loss_is_allowed(sites, lost, is_put_back):
    await fill_three_records(sites)
    sites.write()
    commit = find_with_records(await sites.archive())
    if lost == "pack of the fill":
        sites.plan_fill()
    sites.write()
    await sites.archive()
    name = commit_name(commit.number) if lost == "commit" else commit.chunks[0].pack.name
    versions = sites.bucket.objects.pop(name)

    async with sites.following():
        await asyncio.sleep(70)
        note = sites.note()
        assert (sites.copied(), note.damage.first, note.damage.name) == ([0, 1, 2], 3, name)
        assert note.commit < commit.number
        assert (sites.note(partition=1).commit == sites.head) == (lost != "commit")
        if is_put_back:
            sites.bucket.objects[name] = versions
        else:
            sites.set_options(allowed_missing=(name,))
        await wait_until(sites.has_caught_up)
    assert sites.copied() == (list(range(9)) if is_put_back else [0, 1, 2, 6, 7, 8])
    assert sites.note() == RestoreNote(commit=sites.head, missing=None if is_put_back else (3, 6))


@pytest.mark.parametrize("version", [1, 2])
@with_sites
async def test_a_record_without_a_key_pauses_only_its_compacted_topic(sites, version):
    sites.standby.features["transaction.version"] = version
    sites.primary.create_topic("table", 1)
    await fill_three_records(sites)
    sites.standby.set_config("table", {"cleanup.policy": "compact"})
    sites.write(["a", None], topic="table")

    async with sites.following():
        for _ in range(2):
            sites.write()
            await sites.archive()
            await wait_until(lambda: sites.has_caught_up("orders"), seconds=2)
            await asyncio.sleep(40)
        assert sites.note("table").is_refused
        sites.standby.set_config("table", {"cleanup.policy": "delete"})
        await wait_until(sites.has_caught_up, seconds=32)
    assert (sites.copied(), sites.copied("table")) == (list(range(9)), [0, 1])
    assert not sites.note("table").is_refused


@with_sites
async def test_a_fill_leaves_out_superseded_records_but_no_tombstone(sites):
    sites.write("abab")
    sites.primary.produce("orders", 0, NewRecord("a", None))
    await sites.archive()
    for _ in range(3):
        sites.write("z" * 50)
        await sites.archive()
    sites.primary.set_config("orders", {"cleanup.policy": "compact"})
    sites.primary.topics["orders"].partitions[0].roll()
    sites.primary.clean()
    await sites.archive()
    sites.plan_fill()
    sites.set_options(compacted={sites.primary.topics["orders"].id: CompactionLimits(None, "9999-01-01")})
    sites.write("cc")
    await sites.archive()
    await sites.catch_up()

    records = sites.standby.topics["orders"].partitions[0].records()
    assert [record.value for record in records if record.key != b"z"] == [b"3", None, b"155", b"156"]


@with_sites
async def test_a_fill_has_the_same_records_if_its_keys_need_several_passes(sites):
    keys = [f"key {number}" for number in range(40)]
    for _ in range(8):
        sites.write(keys)
        await sites.archive()
    sites.primary.set_config("orders", {"cleanup.policy": "compact"})
    sites.primary.topics["orders"].partitions[0].roll()
    sites.primary.clean()
    await sites.archive()
    compacted = {sites.primary.topics["orders"].id: CompactionLimits(None, "9999-01-01")}
    copies = []
    for most_keys in (1000, 3):
        sites.plan_fill()
        sites.set_options(compacted=compacted, most_keys=most_keys)
        await sites.catch_up()
        copies.append(sites.copied())
    assert copies[0] == copies[1]
    assert copies[1][-40:] == list(range(280, 320))
    assert len(copies[1]) <= 4 * len(keys)
