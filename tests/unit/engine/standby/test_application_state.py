"""After a failover, an application's state matches its group's offsets, and the group finds all of its input."""

import asyncio
from contextlib import suppress
from unittest.mock import patch

import pytest

from harness.simulated_engine.world import CLUSTER, KilledError
from sluice.plan.archive.commits import PartitionId, RestorePoint, TopicAtPoint
from sluice.worker.archiver import tail_copy
from tests.unit.engine.restore.restores import (
    advance,
    lose_everything,
    make_workers,
    pass_time,
    read_restore,
    read_unconsumed,
    restart_operator,
    run_workers,
    story,
)
from tests.unit.engine.restore.small_restores import make_archive
from tests.unit.engine.standby.click_counter import (
    CHANGELOG,
    archive_without_point,
    count_click,
    create_counter,
    fail_over,
    finish_counting,
    read_values,
    start_counting_standby,
)
from tests.unit.engine.standby.standbys import (
    FOLLOW,
    archive_primary,
    change_restore_from,
    check_copy,
    close_primary,
    create_standby,
    follow,
    promote,
    read_handover,
    read_standby,
    start_standby,
)

REPARTITION = "counter-keys-repartition"


def find_warning(world, words):
    (warning,) = [each for each in read_restore(world)["warnings"] if words in each]
    return warning


@story
async def test_state_ends_at_the_last_restore_point_and_other_topics_have_all_archived_records(world):
    primary = await start_counting_standby(world)
    for _ in range(4):
        count_click(primary)
    await archive_without_point(world)
    await advance(world, 2)
    result = await fail_over(world)
    assert read_values(world.kafka, CHANGELOG) == ["1"]
    assert finish_counting(world.kafka) == len(read_values(world.kafka, "clicks")) == 5
    assert f"topic {CHANGELOG}." in find_warning(world, "the archive has later records")
    assert "incomplete" not in result["standby"]
    assert (await read_handover(world)).state_topics == (CHANGELOG,)


@story
async def test_the_offsets_of_kafka_connect_end_at_the_last_restore_point(world):
    world.kafka.create_topic("progress", 1, {"cleanup.policy": "compact"})
    world.kafka.produce("progress", 0, (b"source", b"row 1"))
    primary = await start_standby(world)
    await archive_primary(world, connect_offsets=["progress"])
    await advance(world, 1)
    primary.produce("progress", 0, (b"source", b"row 3"))
    await archive_without_point(world)
    await fail_over(world)
    assert read_values(world.kafka, "progress") == ["row 1"]
    assert "topic progress." in find_warning(world, "the archive has later records")


@story
async def test_a_busy_changelog_is_not_filled_with_the_history_that_the_primary_has_compacted(world):
    archive = await make_archive(world)
    compact = {"cleanup.policy": "compact"}
    clicks = archive.add_topic("clicks")
    changelog = archive.add_topic(CHANGELOG, config=compact)
    archive.append(clicks, 0, [(None, b"click")])

    def count_up_to(end):
        for total in range(len(archive.log[PartitionId(changelog, 0)]), end):
            archive.append(changelog, 0, [(b"total", b"%d" % total)])

    def make_point(end):
        topics = [
            TopicAtPoint(topic_id=clicks, name="clicks", replicas=1, config={}, starts=[0], ends=[1], sizes=[100]),
            TopicAtPoint(
                topic_id=changelog, name=CHANGELOG, replicas=1, config=compact, starts=[0], ends=[end], sizes=[500]
            ),
        ]
        return RestorePoint(time_ms=archive.now_ms, topics=topics, groups={"counter": {PartitionId(clicks, 0): 1}})

    for end in range(10, 410, 10):
        count_up_to(end)
        await archive.commit()
    await archive.commit(point=make_point(400))
    count_up_to(405)
    await archive.commit()
    count_up_to(415)
    await archive.commit(point=make_point(410))
    await archive.catalog.summarize()
    await lose_everything(world, FOLLOW)
    await advance(world, 4)
    filled = read_values(world.kafka, CHANGELOG)
    assert filled[-1] == "409"
    assert len(filled) < 100


@story
async def test_a_standby_warns_before_the_promotion_if_the_primary_archives_no_metadata(world):
    archive = await make_archive(world)
    clicks = archive.add_topic("clicks")
    compact = {"cleanup.policy": "compact"}
    topics = [
        TopicAtPoint(topic_id=clicks, name="clicks", replicas=1, config={}, starts=[0], ends=[0]),
        TopicAtPoint(
            topic_id=archive.add_topic(CHANGELOG, config=compact),
            name=CHANGELOG,
            replicas=1,
            config=compact,
            starts=[0],
            ends=[0],
        ),
    ]
    await archive.commit(
        point=RestorePoint(time_ms=archive.now_ms, topics=topics, groups={"counter": {PartitionId(clicks, 0): 0}})
    )
    await lose_everything(world, FOLLOW)
    await advance(world, 3)
    assert "application counter" in find_warning(world, "without their metadata")


@story
async def test_a_failover_of_a_standby_that_has_caught_up_needs_no_workers(world):
    primary = await start_counting_standby(world)
    count_click(primary)
    await archive_without_point(world)
    await run_workers(world)
    promote(world, "Failover")
    assert (await advance(world, 1, workers=False))["phase"] == "Completed"


@story
async def test_state_catches_up_when_restore_points_return_and_a_switchover_has_all_of_it(world):
    primary = await start_counting_standby(world)
    count_click(primary)
    await archive_without_point(world)
    await advance(world, 2)
    promote(world)
    await advance(world, 1)
    count_click(primary)
    await close_primary(world)
    await advance(world)
    assert read_values(world.kafka, CHANGELOG) == ["1", "2", "3"]
    assert (read_restore(world)["phase"], finish_counting(world.kafka)) == ("Completed", 3)


@story
async def test_a_fill_does_not_pass_the_restore_point_although_its_commit_has_later_records(world):
    create_counter(world.kafka)
    primary = await create_standby(world)
    await advance(world, 1, workers=False)
    world.kafka.delete_topic(CHANGELOG)

    async def keep_counting():
        while True:
            count_click(primary)
            await asyncio.sleep(0.1)

    slow = primary.begin("slow")  # the restore point waits for it, while the application continues
    primary.produce("orders", 2, b"slow", transaction=slow)
    asyncio.get_running_loop().call_later(4, primary.commit, slow)
    counting = asyncio.create_task(keep_counting())
    commit = await archive_primary(world)
    counting.cancel()
    (changelog,) = [topic for topic in commit.point.topics if topic.name == CHANGELOG]
    assert commit.positions[changelog.topic_id, 0].offset > changelog.ends[0]
    await fail_over(world)
    at_point = [
        record for record in primary.topics[CHANGELOG].partitions[0].records() if record.offset < changelog.ends[0]
    ]
    assert read_values(world.kafka, CHANGELOG)[-1] == at_point[-1].value.decode()


async def start_failover_beside_a_living_writer(world):
    """The workers reach the approved commit, but the archive has another restore point by then."""
    primary = await start_counting_standby(world)
    count_click(primary)
    await archive_primary(world)
    promote(world, "Failover")
    await advance(world, 1)
    count_click(primary)
    await archive_primary(world)
    return primary


@story
async def test_a_failover_ends_at_one_commit_although_the_archive_keeps_growing(world):
    primary = await start_failover_beside_a_living_writer(world)
    await advance(world, 2, workers=False)
    count_click(primary)
    await archive_primary(world)
    assert (await advance(world))["phase"] == "Completed"
    assert read_values(world.kafka, CHANGELOG) == ["1", "2", "3"]
    assert finish_counting(world.kafka) == len(read_values(world.kafka, "clicks")) == 3


@story
async def test_a_worker_that_outlives_its_job_copies_nothing_after_the_groups_were_set(world):
    primary = await start_counting_standby(world)
    (worker,) = make_workers(world)
    running = asyncio.create_task(worker.run())
    await pass_time(world, 2)
    world.kafka.join("billing", ["orders"])  # this stops the failover just before it takes over
    promote(world, "Failover")
    await advance(world, 1, workers=False)
    count_click(primary)
    await archive_primary(world)
    await pass_time(world, 5)
    running.cancel()
    await asyncio.gather(running, return_exceptions=True)
    world.kafka.leave("billing")
    assert (await advance(world))["phase"] == "Completed"
    assert (read_values(world.kafka, CHANGELOG), finish_counting(world.kafka)) == (["1"], 1)


@story
async def test_a_cancelled_failover_lets_the_standby_follow_again(world):
    primary = await start_failover_beside_a_living_writer(world)
    await advance(world, 2, workers=False)
    change_restore_from(world, promote=None)
    await advance(world, 1)
    count_click(primary)
    await follow(world)
    check_copy(world)


@pytest.mark.parametrize("lives", range(5))
@story
async def test_the_operator_may_die_while_it_fixes_the_last_commit(world, lives):
    await start_failover_beside_a_living_writer(world)
    world.lives = lives
    with suppress(KilledError):
        await world.settle(CLUSTER)
    world.lives = None
    await restart_operator(world)
    assert (await advance(world))["phase"] == "Completed"
    assert (read_values(world.kafka, CHANGELOG), finish_counting(world.kafka)) == (["1", "2", "3"], 3)


@story
async def test_a_failover_reports_state_that_was_copied_before_its_application_was_recognized(world):
    world.kafka.create_topic("clicks", 1)
    world.kafka.create_topic(CHANGELOG, 1, {"cleanup.policy": "compact"})
    primary = await start_standby(world)
    count_click(primary)
    await archive_primary(world)
    count_click(primary)
    await archive_without_point(world)
    await run_workers(world)
    result = await fail_over(world)
    assert find_warning(world, "newer than the consumer groups' offsets").startswith(f"topic {CHANGELOG} contains")
    assert result["standby"]["incomplete"] == [CHANGELOG]


@story
async def test_an_abandoned_standby_has_the_groups_that_match_its_state(world):
    primary = await start_counting_standby(world)
    count_click(primary)
    await archive_primary(world)
    await run_workers(world)
    world.merge(CLUSTER, {"spec": {"restoreFrom": None}})
    result = await advance(world, workers=False)
    assert (result["phase"], result.get("warnings", []), finish_counting(world.kafka)) == ("Abandoned", [], 2)


@story
async def test_a_standby_that_is_abandoned_without_its_bucket_warns_of_its_state(world):
    await start_counting_standby(world)
    world.bucket().unreachable = True
    world.merge(CLUSTER, {"spec": {"restoreFrom": None}})
    await advance(world, 1, workers=False)
    await pass_time(world, 60)
    assert (await advance(world, workers=False))["phase"] == "Abandoned"
    assert CHANGELOG in find_warning(world, "may be newer than the consumer groups' offsets")


@story
async def test_a_failover_copies_topics_and_partitions_that_are_in_no_restore_point(world):
    primary = await start_counting_standby(world)
    primary.create_topic("new", 2, {"retention.ms": "31536000000"})
    primary.produce("new", 1, b"n1", b"n2")
    primary.add_partitions("clicks", 2)
    primary.produce("clicks", 1, b"added")
    await archive_without_point(world)
    result = await fail_over(world)
    assert read_values(world.kafka, "new", 1) == ["n1", "n2"]
    assert read_values(world.kafka, "clicks", 1) == ["added"]
    assert world.kafka.topics["new"].config["retention.ms"] == "-1"
    assert find_warning(world, "no settings").startswith("topic new was in no restore point")
    assert "topic clicks" in find_warning(world, "partitions were added")
    assert "incomplete" not in result["standby"]


@story
async def test_a_failover_lists_the_archived_topics_that_it_cannot_copy_as_incomplete(world):
    primary = await start_counting_standby(world)
    primary.create_topic("other-totals-changelog", 1, {"cleanup.policy": "compact"})
    primary.produce("other-totals-changelog", 0, (b"total", b"1"))
    primary.delete_topic("clicks")
    primary.create_topic("clicks", 1)
    primary.produce("clicks", 0, b"again")
    await archive_without_point(world)
    result = await fail_over(world)
    assert result["standby"]["incomplete"] == ["clicks", "other-totals-changelog"]
    assert "other-totals-changelog" not in world.kafka.topics
    assert (await read_handover(world)).state_topics == (CHANGELOG, "other-totals-changelog")


@story
async def test_a_failover_copies_what_the_archive_has_of_an_unfinished_topic(world):
    archive = await make_archive(world)
    clicks = archive.add_topic("clicks")
    large = archive.add_topic("large")
    archive.append(clicks, 0, [(None, b"click")])
    archive.append(large, 0, [(None, b"before the point")])
    topics = [TopicAtPoint(topic_id=clicks, name="clicks", replicas=1, config={}, starts=[0], ends=[1])]
    await archive.commit(
        point=RestorePoint(time_ms=archive.now_ms, topics=topics, groups={}, others=1, other_names=["large"])
    )
    archive.append(large, 0, [(None, b"after the point")])
    await archive.commit()
    await lose_everything(world, FOLLOW)
    await advance(world, 3)
    result = await fail_over(world)
    assert read_values(world.kafka, "large") == ["before the point", "after the point"]
    assert result["standby"]["incomplete"] == ["large"]


def create_repartition(kafka):
    kafka.create_topic(REPARTITION, 1, {"retention.ms": "-1"})
    kafka.create_topic("output", 1)
    kafka.produce(REPARTITION, 0, *(b"in %d" % number for number in range(10)))
    kafka.produce("output", 0, b"out 0", b"out 1")
    kafka.commit("counter", {(REPARTITION, 0): 2})


async def purge_behind_open_transaction(world):
    """The application's output is behind somebody else's open transaction, and it purges what it has processed."""
    primary = world.primary
    primary.produce("output", 0, b"other", transaction=primary.begin("flink", timeout_ms=900_000))
    transaction = primary.begin("counter")
    primary.produce("output", 0, *(b"out %d" % number for number in range(2, 8)), transaction=transaction)
    primary.commit("counter", {(REPARTITION, 0): 8}, transaction=transaction)
    primary.commit(transaction)
    primary.delete_records(REPARTITION, 0, 8)
    with patch.object(tail_copy, "MOST_TAIL_CHUNKS", -1):  # with a tail, the group wouldn't go back
        point = (await archive_primary(world)).point
    assert (bool(point.held_back), point.tail) == (True, None)


def list_unprocessed_input(kafka):
    """The inputs that have no output, and that the application won't read either."""
    unread = [value.decode() for value in read_unconsumed(kafka, "counter")[REPARTITION, 0]]
    covered = {int(value.split()[1]) for value in (*read_values(kafka, "output"), *unread)}
    return sorted(set(range(10)) - covered)


@pytest.mark.parametrize("is_filled", [True, False], ids=["following", "filled afterwards"])
@story
async def test_a_failover_keeps_purged_input_whose_output_is_held_back(world, is_filled):
    create_repartition(world.kafka)
    await start_standby(world)
    await purge_behind_open_transaction(world)
    if not is_filled:
        world.kafka.delete_topic(REPARTITION)
    await advance(world, 2)
    await pass_time(world, 30)
    await advance(world, 1)
    result = await fail_over(world)
    assert (list_unprocessed_input(world.kafka), result["standby"].get("incomplete")) == ([], None)


@story
async def test_purged_input_is_kept_for_stopped_workers_only_for_an_hour(world):
    create_repartition(world.kafka)
    primary = await start_standby(world)
    primary.commit("counter", {(REPARTITION, 0): 8})
    primary.delete_records(REPARTITION, 0, 8)
    for seconds, first in ((30, "in 2"), (3600, "in 8")):
        await pass_time(world, seconds)
        await archive_primary(world)
        await advance(world, 1, workers=False)
        assert read_values(world.kafka, REPARTITION)[0] == first
    assert "filling" not in read_standby(world)


@story
async def test_purged_input_is_given_up_when_a_disk_is_full(world):
    create_repartition(world.kafka)
    await start_standby(world)
    await purge_behind_open_transaction(world)
    for broker in world.kafka.brokers.values():
        broker.other_bytes = broker.disk_bytes
    await pass_time(world, 30)
    await advance(world, 1, workers=False)
    assert read_values(world.kafka, REPARTITION) == ["in 8", "in 9"]


@story
async def test_a_failover_reports_input_that_the_standby_has_given_up(world):
    create_repartition(world.kafka)
    await start_standby(world)
    await purge_behind_open_transaction(world)
    world.kafka.delete_records(REPARTITION, 0, 8)  # as release 0.4.0 does, or after an hour
    result = await fail_over(world)
    assert list_unprocessed_input(world.kafka) == [2, 3, 4, 5, 6, 7]
    assert result["standby"]["incomplete"] == [REPARTITION]
    assert REPARTITION in find_warning(world, "would have to read again")
