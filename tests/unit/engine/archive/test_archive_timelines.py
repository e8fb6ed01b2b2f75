"""The Kafka that an archive follows, and the Archive that writes it."""

from datetime import timedelta

from harness.simulated_engine.world import BUCKET, CLUSTER
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.times import format_time
from tests.unit.engine.archive.archives import (
    commit,
    fail,
    find_jobs,
    go_on,
    open_bucket,
    read_assignment,
    replace_kafka,
    set_restore,
)


async def test_it_can_be_read_before_its_cluster_exists(world, archive):
    world.delete(archive, force=True)
    world.delete(CLUSTER)
    reason, message = await fail(world, world.put_archive())
    assert reason == "ClusterNotFound"
    assert "can be restored from it" in message
    assert world.status(archive)["lastCommit"]["number"] == 1


async def test_no_empty_archive_is_begun_while_a_cluster_is_to_be_restored_from_it(world):
    key = world.put_archive()
    spec = {"external": {"bootstrapServers": ["b:1"]}, "restoreFrom": {"archive": {"name": "main"}}}
    other = world.put("MessagingCluster", "rehearsal", spec, namespace="kafka")
    assert (await fail(world, key))[0] == "ArchiveNotFound"
    world.delete(other)
    set_restore(world, key, "Pending")
    assert f"{BUCKET} doesn't contain an archive" in (await fail(world, key))[1]
    assert world.bucket().objects == {}


async def test_another_kafka_writes_nothing_until_a_confirmation_names_the_previous_one(world, archive):
    await replace_kafka(world, "second")
    before = set(world.bucket().objects)
    reason, message = await fail(world, world.put_archive(allowTakeoverFrom="second"), 86400)
    assert reason == "OtherTimeline"
    assert "spec.allowTakeoverFrom: cluster" in message
    assert (set(world.bucket().objects), find_jobs(world)) == (before, [])
    await go_on(world, world.put_archive(allowTakeoverFrom="cluster"))
    assert (read_assignment(world).timeline, read_assignment(world).kafka_id) == (2, "second")
    assert world.facts[0] == "ArchiveTakenOver"
    assert world.condition(archive) == ("False", "Progressing")

    await (await open_bucket(world)).catalog.amend(NewTimeline(3, "cluster"))
    assert "has taken the archive back" in (await fail(world, archive))[1]
    assert find_jobs(world) == []


async def test_a_restored_cluster_begins_a_timeline_once_the_previous_writer_is_silent(world, archive):
    await replace_kafka(world, "second")
    set_restore(world, archive, "Running", commit=1, startTime=format_time(world.now))
    assert (await fail(world, archive))[0] == "Restoring"
    assert find_jobs(world) == []
    set_restore(world, archive, "Completed")
    assert "previous archive writer has been inactive" in (await fail(world, archive))[1]
    await go_on(world, archive, 60)
    assert (await open_bucket(world)).catalog.amendments.timelines[-1] == NewTimeline(2, "second", 1)
    assert world.facts[0] == "TimelineBegun"


async def test_a_rehearsal_never_takes_over_even_when_the_live_writer_pauses_later(world, archive):
    await replace_kafka(world, "second")
    set_restore(world, archive, "Completed", commit=1, startTime=format_time(world.now))
    world.now += timedelta(seconds=10)
    await commit(world)
    reason, message = await fail(world, archive, 3600)
    assert reason == "OtherTimeline"
    assert "rehearsal" in message


async def test_a_previous_writers_clock_neither_delays_a_restored_cluster_nor_hides_a_rehearsal(world, archive):
    await commit(world, skew=timedelta(days=3))
    await replace_kafka(world, "second")
    set_restore(world, archive, "Completed", commit=1, newestCommit=1, startTime=format_time(world.now))
    await commit(world, skew=timedelta(days=-3))
    assert "rehearsal" in (await fail(world, archive, 3600))[1]
    last = await commit(world, skew=timedelta(days=3))
    set_restore(world, archive, "Completed", newestCommit=last.number)
    await go_on(world, archive)
    assert read_assignment(world).timeline == 2


async def test_of_two_archives_on_one_prefix_the_first_writes(world, archive):
    second = world.put_archive("another")
    reason, message = await fail(world, second)
    assert (reason, message[:18]) == ("Conflict", "Archive kafka/main")
    await go_on(world, archive)
    assert read_assignment(world).name == "kafka/main"
