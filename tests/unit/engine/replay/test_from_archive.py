"""Replays from an archive: what is planned and refused, who may read, and the workers' grant."""

import base64
from datetime import timedelta

import pytest

from harness.simulated_engine.world import CLUSTER, NOW
from harness.simulation.archive_builder import ArchiveBuilder, ArchivedRecord
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.api.replay import ReplayJobSpec
from sluice.archive.erased_keys import erase_key
from sluice.archive.reading import replay_read_grants
from sluice.archive.reading.replay_read_grants import ArchiveGrant
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.archive.commits import DamagedCopy, Gap, GapCause, PartitionId
from sluice.plan.replay.planning.archive import warn_of_unarchived_topic
from sluice.plan.warnings.warning_codes import WarningCode
from sluice.worker.assignment import ArchiveReading
from tests.support.plan_warnings import codes_of, texts_of, warnings_of
from tests.unit.engine.replay.planning.schema_versions import FIRST, SECOND, list_versions
from tests.unit.engine.replay.replays import (
    JOB,
    YESTERDAY,
    add_source,
    add_targets,
    add_traced_kafka,
    find_topic_id,
    put_cluster,
    put_object,
    put_topic,
    start_replay,
    write_records,
)

DAY_MS = 86_400_000
NOW_MS = int(NOW.timestamp() * 1000)
ARCHIVE = {"name": "main"}
OWN = {"name": CLUSTER.name, "namespace": JOB.namespace}
"""A cluster for the same Kafka, in the job's namespace."""


def put_archive(world, namespace=CLUSTER.namespace, **spec):
    spec = {
        "clusterRef": {"name": CLUSTER.name},
        "topics": {"all": True},
        "storage": {"url": "s3://bucket/main", "secretName": "bucket"},
        "encryption": {"secretName": "root"},
        "keep": "400d",
        **spec,
    }
    put_object(world, Key("Archive", namespace, "main"), spec)
    world.put_secret(namespace, "bucket", {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "key"})
    world.put_secret(namespace, "root", {"key": "unused"})


def keep_all(kafka, topic):
    """Give a target the retention that archived records need."""
    kafka.set_config(topic, {"retention.ms": -1})


@pytest.fixture
async def archive(world):
    """An empty archive that began a hundred days ago, for clusters in the job's namespace and in another."""
    made = await ArchiveBuilder.create(now_ms=NOW_MS - 100 * DAY_MS)
    world.context.archives.open_store = lambda *_: made.store
    world.context.archives.make_root_key = lambda _: made.root_key
    put_cluster(world, {}, JOB.namespace)
    put_archive(world)
    put_archive(world, JOB.namespace)
    keep_all(world.kafka, "target")
    return made


async def fill(archive, topic_id, days, partitions=range(3)):
    """Ten records in each partition on each of so many days, a minute apart, with the keys 0 to 9."""
    for _ in range(days):
        for number in partitions:
            records = [ArchivedRecord(b"%d" % n, b"{}", archive.now_ms + n * 60_000) for n in range(10)]
            archive.append(topic_id, number, records, per_batch=5)
        await archive.commit()
        archive.now_ms += DAY_MS - 10_000


async def archive_source(world, archive, days=8, *, kafka_from=60, start=0):
    """The live source, of whose offsets 0 to 99 the archive has ten a day, and Kafka those from ``kafka_from`` on."""
    topic_id = archive.add_topic("source", 3, topic_id=find_topic_id(world, "source"), start=start)
    await fill(archive, topic_id, days)
    for partition in world.kafka.topics["source"].partitions:
        partition.move_start(kafka_from, "retention")
    return topic_id


async def archive_deleted(archive, name="gone", days=3):
    topic_id = archive.add_topic(name, 3)
    await fill(archive, topic_id, days)
    archive.delete_topic(topic_id)
    await archive.commit()
    return topic_id


def read_from(topic="source", start=None, end=None, archive=ARCHIVE, *, to_end=None, **more):
    bounds = {name: value for name, value in (("from", start), ("to", end), ("readToEnd", to_end)) if value is not None}
    return {"source": {"topic": topic, "archive": archive, "range": bounds, **more}}


async def plan(world, **spec):
    world.job.apply(**spec)
    await world.job.reconcile()
    assert world.job.phase == "Planned", world.job.message()
    return world.job.status["plan"]


async def refuse(world, **spec):
    world.job.apply(**spec)
    await world.job.reconcile()
    assert world.job.phase == "Refused", world.job.status
    return world.job.message()


def list_ranges(frozen):
    return {(p["start"], p["end"]) for p in frozen["partitions"]}


def read_grant(world):
    found = [world.get(key) for key in world.job.list_keys("Secret") if key.name.endswith("-grant")]
    return ArchiveGrant.from_bytes(base64.b64decode(found[0]["data"]["grant"])) if found else None


def days_ago(days, minutes=0):
    return {"time": (NOW - timedelta(days=days, minutes=-minutes)).isoformat()}


async def test_a_replay_runs_from_the_archive_into_the_live_log_and_its_end_takes_the_grant_away(world, archive):
    topic_id, archive_id = await archive_source(world, archive), archive.repository.identity.archive_id
    await start_replay(world, **read_from())
    frozen, told = world.job.status["plan"], world.job.plan_of_workers()
    assert (list_ranges(frozen), frozen["archive"]) == ({(0, 100)}, {"name": "main", "id": archive_id})
    assert told.archive == ArchiveReading(archive_id, (topic_id,))
    assert {(w.start, w.end, w.archived_end) for w in read_grant(world).windows.values()} == {(0, 80, 80)}
    planned = next(entry for entry in world.read_facts() if entry["fact"] == "Planned")
    assert archive_id in str(planned)

    world.traces.at(50, 50, 100, topic="target")
    world.now += timedelta(minutes=4)
    await world.job.reconcile()
    assert {place.partition: w.start for place, w in read_grant(world).windows.items()} == {0: 50, 1: 50}

    world.traces.at(100, 100, 100, topic="target")
    await world.job.reconcile_until("Completed")
    await world.job.reconcile()
    assert read_grant(world) is None


@pytest.mark.parametrize(
    ("start", "end", "expected"),
    [
        (days_ago(98, 3), days_ago(96, 5), (23, 100)),
        ({"ago": "97d"}, None, (30, 100)),
        ({"ago": "2d"}, None, (80, 100)),
        ({"offset": 15}, {"offset": 90}, (15, 90)),
        (None, {"ago": "50d"}, (0, 80)),
        (None, {"time": (YESTERDAY + timedelta(seconds=1)).isoformat()}, (0, 100)),
    ],
)
async def test_bounds_are_found_on_either_side_of_the_seam(world, archive, start, end, expected):
    await archive_source(world, archive)
    assert list_ranges(await plan(world, **read_from("source", start, end))) == {expected}


async def test_a_range_by_time_reads_on_to_a_record_that_came_days_late(world, archive):
    topic_id = await archive_source(world, archive, 6, kafka_from=0)
    archive.append(topic_id, 0, [ArchivedRecord(b"late", b"{}", NOW_MS - 100 * DAY_MS)])
    await fill(archive, topic_id, 1)
    frozen = await plan(world, **read_from(end=days_ago(99, -1), to_end=False))
    assert [p["end"] for p in frozen["partitions"]] == [61, 20, 20]
    assert [p["unreadFrom"] for p in frozen["partitions"]] == [61, 20, 20]  # a batch may hide another


async def test_an_hour_is_planned_without_reading_the_commits_of_other_times(world, archive):
    topic_id = archive.add_topic("gone", 1)
    for _ in range(300):
        archive.append(topic_id, 0, [b"{}"])
        await archive.commit(refresh=False)
        archive.now_ms += 590_000
    await archive.catalog.refresh()
    await archive.catalog.summarize()
    archive.bucket.requests.clear()
    world.kafka.create_topic("hour", 1, {"retention.ms": -1})
    source = read_from("gone", days_ago(99), days_ago(99, 60), to_end=False)
    frozen = await plan(world, clusterRef=OWN, target={"topic": "hour"}, **source)
    assert list_ranges(frozen) == {(144, 156)}
    read = {name for _, name in archive.bucket.requests}
    assert len([name for name in read if name.startswith("packs/")]) <= 3, "the first record, and the range's ends"
    others = read & {f"commits/{number:020}" for number in [*range(65, 129), *range(193, 257)]}
    assert len(others) < 10, "only the search for the newest commit passes by"


async def make_gap(world, archive):
    topic_id = await archive_source(world, archive, 3)
    archive.miss(topic_id, 1, 10)
    await fill(archive, topic_id, 4)
    return topic_id


@pytest.mark.parametrize("start", [None, {"offset": 35}, days_ago(97, -5)])
async def test_a_range_that_may_have_had_records_in_a_gap_is_refused(world, archive, start):
    await make_gap(world, archive)
    message = await refuse(world, **read_from(start=start))
    assert "to 39 in partition 1) of topic source" in message
    assert "onExpired to Skip" in message


async def test_a_gap_outside_of_the_range_does_no_harm(world, archive):
    await make_gap(world, archive)
    assert WarningCode.ARCHIVE_GAPS not in codes_of(await plan(world, **read_from(start=days_ago(96))))


@pytest.mark.parametrize("on_expired", ["Fail", "Skip"])
async def test_late_records_are_also_looked_for_behind_a_gap_that_follows_later_records(world, archive, on_expired):
    await make_gap(world, archive)

    frozen = await plan(world, **read_from(end=days_ago(99, -120), onExpired=on_expired))

    assert list_ranges(frozen) == {(0, 100)}
    assert frozen["gaps"] == {"1": "30-39"}
    assert WarningCode.ARCHIVE_GAPS not in codes_of(frozen)


async def test_a_gap_that_no_later_record_precedes_refuses_a_range_by_time(world, archive):
    await make_gap(world, archive)

    message = await refuse(world, **read_from(end=days_ago(98, 120)))

    assert "nothing shows that their records were outside the range's times" in message


async def test_with_skip_gaps_and_expired_offsets_stay_in_the_range_so_that_workers_count_them(world, archive):
    await archive_source(world, archive, 6, start=20)
    assert "45 offsets (5 to 19 in partition 0" in await refuse(world, **read_from(start={"offset": 5}))
    await start_replay(world, uid="2", **read_from(start={"offset": 5}, onExpired="Skip"))
    assert list_ranges(world.job.status["plan"]) == {(5, 100)}
    assert world.job.plan_of_workers().skip_expired
    world.traces.at(100, 100, 100, topic="target")
    await world.job.reconcile_until("Completed")
    assert "part of the range is missing from the archive" in world.job.message()


async def test_a_time_before_the_archives_beginning_is_refused_but_earliest_is_not(world, archive):
    await archive_source(world, archive, 6, start=20)
    assert "the range starts before the first record that Archive main" in await refuse(
        world, **read_from(start={"ago": "300d"})
    )
    assert list_ranges(await plan(world, uid="2", **read_from())) == {(20, 100)}


async def test_offsets_that_kafka_deleted_behind_the_archives_end_are_a_gap(world, archive):
    topic_id = await archive_source(world, archive, 5)
    assert "50 to 59 in partition 0" in await refuse(world, **read_from())
    archive.delete_topic(topic_id)
    await archive.commit()
    assert "no longer archives topic source" in await refuse(world, uid="2", **read_from(onExpired="Skip"))


async def test_tombstones_that_the_archive_may_have_missed_are_told(world, archive):
    topic_id = await archive_source(world, archive)
    archive.add_gap(Gap(PartitionId(topic_id, 0), 10, 20, GapCause.COMPACTED))
    await archive.commit()
    assert WarningCode.TOMBSTONES_MAY_BE_MISSING in codes_of(await plan(world, **read_from()))


async def test_a_compacted_target_is_refused_if_the_archive_may_have_missed_tombstones(world, archive):
    topic_id = await archive_source(world, archive)
    archive.add_gap(Gap(PartitionId(topic_id, 0), 10, 20, GapCause.COMPACTED))
    await archive.commit()
    world.kafka.set_config("target", {"cleanup.policy": "compact"})

    message = await refuse(world, ordering="AcceptReordering", **read_from())

    assert "spec.accept: [TombstonesMissing]" in message


@pytest.mark.parametrize("cause", ["a later base", "a writer that is behind", None])
async def test_tombstones_that_the_chosen_copies_or_kafka_may_lack_are_told(world, archive, cause):
    topic_id = await archive_source(world, archive)
    if cause == "a later base":  # than the values before it
        archive.copy_base(topic_id, 0, 0, 20, without=[12])
        await archive.catalog.record_damage([DamagedCopy(PartitionId(topic_id, 0), 10, 20, False, 2, 2)])
    caught_up_ms = NOW_MS - (2 * DAY_MS if cause == "a writer that is behind" else 0)
    archive.positions = {place: at._replace(caught_up_ms=caught_up_ms) for place, at in archive.positions.items()}
    await archive.commit(compacted={topic_id: DAY_MS})
    codes = codes_of(await plan(world, **read_from()))
    assert (WarningCode.TOMBSTONES_MAY_BE_MISSING in codes) == bool(cause)


async def test_a_deleted_topic_is_replayed_without_its_name_in_kafka(world, archive):
    topic_id = await archive_deleted(archive)
    await start_replay(world, clusterRef=OWN, **read_from("gone"))
    told = world.job.plan_of_workers()
    assert (told.archive.live, told.routes[0].source_id) == ((), topic_id)
    assert list_ranges(world.job.status["plan"]) == {(0, 30)}
    world.traces.at(30, 30, 30, topic="target")
    await world.job.reconcile_until("Completed")


async def test_a_range_that_reaches_into_an_earlier_topic_of_the_name_is_told_with_its_id(world, archive):
    previous = await archive_deleted(archive, "source")
    live = await archive_source(world, archive)
    message = await refuse(world, clusterRef=OWN, **read_from(start={"ago": "300d"}))
    assert f"id {previous}, with records from 2026-08-16T00:00:00Z" in message
    assert live in message

    assert await refuse(world, uid="everything", clusterRef=OWN, **read_from()) == message

    frozen = await plan(world, uid="2", clusterRef=OWN, **read_from(archive={**ARCHIVE, "topicId": live}))
    assert frozen["sourceTopicId"] == live
    assert any(previous in text for text in texts_of(frozen, WarningCode.OTHER_TOPIC_LEFT_OUT))

    frozen = await plan(world, uid="3", clusterRef=OWN, **read_from(start={"ago": "95d"}))
    assert WarningCode.OTHER_TOPIC_UNREAD not in codes_of(frozen)

    frozen = await plan(world, uid="4", clusterRef=OWN, **read_from(archive={**ARCHIVE, "topicId": previous}))
    assert (frozen["sourceTopicId"], list_ranges(frozen)) == (previous, {(0, 30)})


async def test_a_replay_of_everything_is_refused_if_the_topic_was_created_again_and_is_empty(world, archive):
    previous = await archive_deleted(archive, "source")
    archive.add_topic("source", 3, topic_id=find_topic_id(world, "source"))
    await archive.commit(point=True)
    message = await refuse(world, clusterRef=OWN, **read_from())
    assert (f"id {previous}, with records from" in message, "spec.source.archive.topicId" in message) == (True, True)


async def archive_restored(world, archive):
    """Five days of a lost topic, and its successor, which got three of them in partition 0, and the last in all."""
    previous = archive.add_topic("source", 3)
    await fill(archive, previous, 5)
    point = await archive.commit(point=True)
    archive.delete_topic(previous)
    await archive.catalog.amend(NewTimeline(2, "restored-kafka", point.number))
    live = archive.add_topic("source", 3, topic_id=find_topic_id(world, "source"))
    for number, first in enumerate((20, 40, 40)):
        restored = archive.log[PartitionId(previous, number)][first:]
        archive.append(live, number, [record._replace(offset=None) for record in restored])
    await archive.commit()
    return previous, live


@pytest.mark.parametrize("days", [300, 97])
async def test_after_a_restore_a_range_is_split_at_the_restore_point_if_any_partition_lacks_its_start(
    world, archive, days
):
    previous, live = await archive_restored(world, archive)
    message = await refuse(world, clusterRef=OWN, **read_from(start=days_ago(days)))
    assert f"{previous} up to 2026-08-21T00:00:00Z" in message
    assert f"{live} from that time on" in message


async def test_after_a_restore_a_range_that_all_partitions_have_takes_one_replay(world, archive):
    _, live = await archive_restored(world, archive)
    assert (await plan(world, clusterRef=OWN, **read_from(start=days_ago(96))))["sourceTopicId"] == live


async def test_a_time_before_the_archives_beginning_is_refused_also_if_no_record_is_left(world, archive):
    archive.add_topic("gone", 3, start=20)
    await archive.commit()
    message = await refuse(world, clusterRef=OWN, **read_from("gone", {"ago": "300d"}))
    assert "the range starts before the first record that Archive main" in message


async def test_without_the_live_topic_the_newest_is_read_and_the_plan_says_so(world, archive):
    await archive_deleted(archive, "source")
    newest = await archive_deleted(archive, "source")
    frozen = await plan(world, clusterRef=OWN, accept=["OtherTopicUnread"], **read_from())
    assert frozen["sourceTopicId"] == newest
    assert warn_of_unarchived_topic("source", find_topic_id(world, "source")) in warnings_of(frozen)


async def test_an_earlier_topic_may_fill_its_successor_but_not_itself(world, archive):
    previous, live = await archive_deleted(archive, "source"), await archive_source(world, archive)
    into = {"clusterRef": OWN, "target": {"topic": "source"}, "ordering": "AcceptReordering"}
    assert "to itself" in await refuse(world, **into, **read_from(archive={**ARCHIVE, "topicId": live}))
    await plan(world, uid="2", **into, **read_from(archive={**ARCHIVE, "topicId": previous}))


@pytest.mark.parametrize(
    ("source", "reason", "words"),
    [
        (read_from(archive={"name": "other"}), Reason.ARCHIVE_NOT_FOUND, "doesn't exist"),
        (read_from("target2"), Reason.TOPIC_NOT_FOUND, "doesn't contain topic target2"),
        (read_from(archive={**ARCHIVE, "topicId": "x"}), Reason.TOPIC_NOT_FOUND, "with the id x, only with id"),
        (read_from("gone"), Reason.CLUSTER_REFUSES_NAMESPACE, "only ReplayJobs in namespace kafka may read it"),
    ],
)
async def test_a_replay_waits_for_what_is_missing_or_not_its_own(world, archive, source, reason, words):
    await archive_deleted(archive)
    await archive_source(world, archive)
    world.job.apply(dryRun=True, **source)
    error = await world.job.expect_error()
    assert (error.reason, words in error.message) == (reason, True), error.message


async def test_the_archive_of_another_cluster_is_not_read(world, archive):
    await archive_source(world, archive)
    put_archive(world, clusterRef={"name": "other"})
    world.job.apply(**read_from())
    assert "belongs to" in (await world.job.expect_error()).message


async def test_another_namespace_loses_the_archive_when_the_topic_is_created_again(world, archive):
    await archive_source(world, archive)
    await start_replay(world, **read_from())
    add_source(world, "source")
    await world.job.reconcile(2)
    assert (world.job.phase, read_grant(world), world.job.workers()) == ("Failed", None, [])
    assert "only ReplayJobs in namespace kafka" in world.job.message()


async def test_another_namespace_does_not_read_a_topic_in_its_deletion_window(world, archive):
    topic_id = await archive_source(world, archive)
    window = {
        "topicName": "source",
        "topicId": topic_id,
        "window": "7d",
        "former": {"namespace": "ns", "name": "source", "spec": {}},
        "deletedAt": YESTERDAY.isoformat(),
    }
    put_object(
        world, Key("DeletedTopic", CLUSTER.namespace, "source"), {"clusterRef": {"name": CLUSTER.name}, **window}
    )
    world.job.apply(**read_from())
    assert (await world.job.expect_error()).reason is Reason.CLUSTER_REFUSES_NAMESPACE


async def test_a_deleted_topic_stays_within_the_archives_regions(world, archive):
    await archive_deleted(archive)
    put_archive(world, JOB.namespace, regions=["eu-west"])
    message = await refuse(world, clusterRef=OWN, **read_from("gone"))
    assert "must stay within eu-west (spec.regions of Archive" in message


async def test_the_sources_policy_counts_and_approvers_are_told_the_archive(world, archive):
    await archive_source(world, archive)
    put_topic(world, topicName="source", replayPolicy={"approvals": 1})
    world.job.apply(**read_from())
    await world.job.reconcile_until("AwaitingApproval")
    assert "of source in Archive main" in str(world.job.status["conditions"])
    assert read_grant(world) is None


async def test_a_dry_run_estimates_from_archived_records_without_erased_ones(world, archive):
    topic_id = await archive_deleted(archive)
    spec = {"clusterRef": OWN, "dryRun": True, "select": {"key": {"exact": ["3"]}}, **read_from("gone")}
    await plan(world, **spec)
    assert world.job.status["estimate"]["records"] > 0
    ends = {PartitionId(topic_id, number): 30 for number in range(3)}
    await archive.catalog.amend(erase_key("erasure", b"3", ends))
    await plan(world, uid="2", **spec)
    assert world.job.status["estimate"]["records"] == 0
    assert read_grant(world) is None


async def test_several_topics_are_read_whether_they_are_live_or_not(world, archive):
    gone, live = await archive_deleted(archive), await archive_source(world, archive)
    add_targets(world, "second")
    keep_all(world.kafka, "second")
    await start_replay(
        world,
        clusterRef=OWN,
        source={"topics": [{"topic": "gone"}, {"topic": "source"}], "archive": ARCHIVE},
        target={"topics": [{"source": "gone", "topic": "second"}, {"source": "source", "topic": "target"}]},
    )
    assert world.job.plan_of_workers().archive.live == (live,)
    assert {(place.topic_id, w.end) for place, w in read_grant(world).windows.items()} == {(gone, 30), (live, 80)}


async def test_a_gap_after_the_end_time_refuses_a_replay_of_several_topics(world, archive):
    await archive_deleted(archive)
    await make_gap(world, archive)
    add_targets(world, "second")
    keep_all(world.kafka, "second")
    source = {
        "topics": [{"topic": "gone"}, {"topic": "source"}],
        "archive": ARCHIVE,
        "range": {"to": days_ago(99, -120)},
    }
    target = {"topics": [{"source": "gone", "topic": "second"}, {"source": "source", "topic": "target"}]}

    message = await refuse(world, clusterRef=OWN, source=source, target=target)

    assert "30 to 39 in partition 1" in message


async def test_a_deleted_topic_is_copied_to_another_cluster(world, archive):
    await archive_deleted(archive)
    there = add_traced_kafka(world, "other:9092", cluster_id="other")
    keep_all(there.kafka, "target")
    put_object(world, Key(CLUSTER.kind, JOB.namespace, "other"), {"external": {"bootstrapServers": ["other:9092"]}})
    target = {"topic": "target", "clusterRef": {"name": "other"}}
    await start_replay(world, clusterRef=OWN, target=target, **read_from("gone"))
    assert {window.end for window in read_grant(world).windows.values()} == {30}
    there.at(30, 30, 30, topic="target")
    await world.job.reconcile_until("Completed")


async def test_a_completed_replay_of_an_earlier_topic_stays_completed_though_the_name_has_another_id(world, archive):
    previous = await archive_deleted(archive, "source")
    spec = {"clusterRef": OWN, **read_from(archive={**ARCHIVE, "topicId": previous})}
    await start_replay(world, **spec)
    world.traces.at(30, 30, 30, topic="target")
    await world.job.reconcile_until("Completed")
    world.job.apply(uid="2", **spec)
    await world.job.reconcile_until("AlreadyCompleted")


async def test_latest_per_key_is_refused_where_one_grant_cannot_hold_the_range(world, archive, monkeypatch):
    await archive_source(world, archive)
    monkeypatch.setattr(replay_read_grants, "MOST_CHUNKS", 12)
    assert "latestPerKey" in await refuse(world, select={"latestPerKey": True}, **read_from())


async def test_a_target_needs_a_partition_for_each_position(world, archive):
    await archive_source(world, archive)
    world.kafka.create_topic("narrow", 1)
    assert "at least 3 partitions" in await refuse(
        world, target={"topic": "narrow", "partitioning": "ByKey"}, **read_from()
    )


async def test_a_replay_that_retention_overtook_goes_on_from_the_archive(world, archive):
    await start_replay(world, source={"topic": "source", "range": {"from": {"offset": 10}}})
    world.traces.at(20, 20, 20)
    world.delete(JOB)
    await world.job.reconcile()
    await archive_source(world, archive)
    await start_replay(world, uid="2", **read_from(start={"offset": 10}))
    assert list_ranges(world.job.status["plan"]) == {(20, 100)}


async def test_a_replay_from_kafka_is_warned_of_one_from_the_archive(world, archive):
    await archive_source(world, archive)
    await start_replay(world, **read_from())
    world.traces.at(70, 70, 70, topic="target")
    world.job.key = JOB._replace(name="second")
    write_records(world, 70, topic="target")
    planned = await plan(world, uid="2", dryRun=True, ordering="AcceptReordering", accept=["CopiedBefore"])
    (repeats,) = texts_of(planned, WarningCode.COPIED_BEFORE)
    assert " 30 " in repeats


async def test_workers_wait_while_the_bucket_is_unreachable_and_lose_their_grant_when_revoked(world, archive):
    await archive_source(world, archive)
    await start_replay(world, **read_from())
    archive.bucket.unreachable = True
    error = await world.job.expect_error()
    assert (error.reason, world.job.phase) == (Reason.BUCKET_UNREACHABLE, "Running")
    world.job.annotate(revoke="now")
    await world.job.reconcile_until("Cancelled")
    assert read_grant(world) is None


async def test_a_plan_is_not_run_from_another_archive_of_the_same_name(world, archive):
    await archive_source(world, archive)
    await plan(world, **read_from())
    other = await ArchiveBuilder.create()
    world.context.archives.open_store = lambda *_: other.store
    world.context.archives.forget(Key("Archive", CLUSTER.namespace, "main"))
    assert (await world.job.expect_error()).reason is Reason.FOREIGN_BUCKET
    assert not world.job.workers()


async def test_a_resumed_replay_with_more_workers_gets_its_grant_again(world, archive):
    await archive_source(world, archive)
    await start_replay(world, **read_from())
    world.traces.at(30, 30, 30, topic="target")
    world.job.annotate(suspend="one")
    await world.job.reconcile_until("Suspended")
    world.now += timedelta(hours=1)
    world.job.edit(parallelism=2)
    world.job.annotate(resume="one")
    await world.job.reconcile_until("Running")
    assert {window.start for window in read_grant(world).windows.values()} == {30}


@pytest.mark.parametrize(
    ("spec", "words"),
    [
        (
            {"mode": "Redrive", "provenance": "Headers", "redrive": {"format": "Sluice", "topics": [{"origin": "a"}]}}
            | read_from(),
            "works only in mode Copy",
        ),
        (
            {
                "source": {"topics": [{"topic": "a"}], "archive": {**ARCHIVE, "topicId": "x"}},
                "target": {"topics": [{"source": "a", "topic": "b"}]},
            },
            "the id of one topic",
        ),
    ],
)
def test_what_cannot_be_read_from_an_archive_is_invalid(spec, words):
    with pytest.raises(ValueError, match=words):
        ReplayJobSpec.model_validate({"clusterRef": OWN, **spec})


async def test_a_deleted_topic_is_migrated_into_its_successor_by_that_ones_versions(world, archive):
    earlier = await archive_deleted(archive)
    add_targets(world, "gone")
    keep_all(world.kafka, "gone")
    schema = list_versions({1: FIRST, 2: SECOND})
    put_object(world, Key("Topic", JOB.namespace, "gone"), {"clusterRef": OWN, "schema": schema})
    source = read_from("gone", archive=ARCHIVE | {"topicId": earlier})
    frozen = await plan(world, clusterRef=OWN, **source, target={"topic": "gone", "schema": "Migrate"})
    assert [(one["fromId"], one["toId"]) for one in frozen["schemaMap"]] == [(1, 2), (2, 2)]


async def archive_two_epochs(world, archive):
    """The archive has offsets 0 to 9 of leader epoch 0, and 10 to 19 of epoch 1. Returns Kafka's log, with 0 to 9."""
    add_source(world, "source", 10)
    world.kafka.compares_epochs = True
    topic_id = archive.add_topic("source", 3, topic_id=find_topic_id(world, "source"))
    await fill(archive, topic_id, 1)
    place = PartitionId(topic_id, 0)
    archive.positions[place] = archive.positions[place]._replace(epoch=1)
    await fill(archive, topic_id, 1, partitions=[0])
    return world.kafka.topics["source"].partitions[0]


@pytest.mark.parametrize("epoch", [0, 2])
async def test_a_replay_waits_while_kafka_has_records_of_another_epoch_at_archived_offsets(world, archive, epoch):
    log = await archive_two_epochs(world, archive)
    log.leader_epoch = epoch
    write_records(world, 10, partitions=[0])
    log.leader_epoch = 2
    write_records(world, 10, partitions=[0])
    world.job.apply(**read_from())
    error = await world.job.expect_error()
    assert error.reason is Reason.ARCHIVE_BEHIND
    assert error.message.startswith("Kafka has lost records of topic source in partition 0,")


async def test_an_epoch_that_compaction_has_removed_from_kafka_is_no_loss(world, archive):
    log = await archive_two_epochs(world, archive)
    write_records(world, 10, partitions=[0])
    log.batches.pop()
    log.leader_epoch = 2
    write_records(world, 10, partitions=[0])
    assert (await plan(world, **read_from()))["partitions"][0]["end"] == 30
