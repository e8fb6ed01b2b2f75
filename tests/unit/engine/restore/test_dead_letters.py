"""Dead letters that were sent or given up before the restore point don't wait again, or Sluice warns that they do."""

from unittest.mock import patch

import pytest

from harness.simulated_engine.world import CLUSTER
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaUnreachableError, error_from_code
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.replay.planning.waiting_groups import WAITING_GROUPS
from tests.unit.engine.archive.archives import open_bucket
from tests.unit.engine.restore.dead_letters import (
    GROUP,
    add_dead_letters,
    apply_group,
    build_redrive,
    dismiss_before,
    fail,
    handle_first_four,
    list_waiting_again,
    read_waiting_groups,
    redrive_waiting,
    run_job,
)
from tests.unit.engine.restore.reconciling import reconcile_often
from tests.unit.engine.restore.restores import (
    RESTORE,
    advance,
    archive_kafka,
    lose_everything,
    pass_time,
    read_restore,
    story,
)

ACCEPT = ["WaitingAgain"]
GROUP_AUTHORIZATION_FAILED = 30


async def restore_now(world, **archived):
    await archive_kafka(world, **archived)
    await lose_everything(world)
    result = await advance(world)
    assert result["phase"] == "Completed", result
    return result


def reject_commits(error):
    commit = KafkaAdmin.alter_group_offsets

    async def reject(admin, group, *arguments):
        if group.startswith(WAITING_GROUPS):
            raise error
        await commit(admin, group, *arguments)

    return patch.object(KafkaAdmin, "alter_group_offsets", reject)


async def scan_after(world, seconds):
    await pass_time(world, seconds)
    await world.settle(GROUP)


@story
async def test_after_a_restore_a_redrive_sends_only_those_that_were_waiting(world):
    await add_dead_letters(world)
    await handle_first_four(world)
    result = await restore_now(world)
    assert (result["groups"], list_waiting_again(result)) == (2, [])
    assert "and 2 groups" in result["message"]
    await apply_group(world)
    assert world.status(GROUP)["deadLetters"]["redriven"]
    fail(world.kafka, 6)
    assert await redrive_waiting(world) == ([4, 5, 6], set())


@story
async def test_the_markers_of_a_restore_dont_wait_and_arent_reported_as_lost(world):
    await add_dead_letters(world)
    await redrive_waiting(world)
    await restore_now(world)
    await apply_group(world)
    (partition,) = world.kafka.topics["dead"].partitions
    assert partition.batches[-1].control
    world.kafka.delete_records("dead", 0, partition.end)
    await scan_after(world, 15)
    assert "deleted" not in world.status(GROUP)["deadLetters"]


@story
async def test_nothing_waits_again_after_a_second_restore_or_after_the_restored_offsets_have_expired(world):
    await add_dead_letters(world)
    await handle_first_four(world)
    await restore_now(world)
    await apply_group(world)
    await (await open_bucket(world)).catalog.amend(
        NewTimeline(2, world.kafka.cluster_id, read_restore(world)["commit"])
    )
    assert not list_waiting_again(await restore_now(world))
    for name in read_waiting_groups(world.kafka):
        del world.kafka.groups[name]
    assert await redrive_waiting(world) == ([4, 5], set())


@story
async def test_those_that_were_handled_after_the_restore_point_wait_again_with_a_warning(world):
    await add_dead_letters(world)
    await dismiss_before(world, 4)
    point = await archive_kafka(world)
    await dismiss_before(world, 8)
    newest = await archive_kafka(world)
    await lose_everything(world, RESTORE | {"time": point, "allowOlderThan": newest})
    (warning,) = list_waiting_again(await advance(world))
    assert "in topic dead that were sent or given up may wait again" in warning
    assert await redrive_waiting(world, accept=ACCEPT) == ([2, 3, 4, 5], {"WaitingAgain"})
    fail(world.kafka, 6)
    assert await redrive_waiting(world) == ([6], set())


@story
async def test_those_beyond_the_first_waiting_one_are_sent_again_only_if_that_is_accepted(world):
    await add_dead_letters(world)
    await dismiss_before(world, 2)
    await run_job(world, build_redrive({"from": {"offset": 6}, "to": {"offset": 8}}))
    assert list_waiting_again(await restore_now(world))
    refused = await run_job(world, build_redrive(), ends_as="Refused")
    assert "spec.accept: [WaitingAgain]" in str(refused["conditions"])
    assert await redrive_waiting(world, accept=ACCEPT) == ([1, 2, 3, 4, 5], {"WaitingAgain"})


@story
async def test_a_skipped_dead_letter_still_waits_and_refuses_only_one_redrive(world):
    await add_dead_letters(world, 1)
    fail(world.kafka, 1, origin=b"refunds")
    fail(world.kafka, 2)
    assert await redrive_waiting(world, on_unroutable="Skip") == ([0, 2], set())
    assert list_waiting_again(await restore_now(world))
    assert await redrive_waiting(world, on_unroutable="Skip", accept=ACCEPT) == ([2], {"WaitingAgain"})
    fail(world.kafka, 3)
    assert await redrive_waiting(world, on_unroutable="Skip") == ([3], set())
    assert (await redrive_waiting(world, origin="refunds", on_unroutable="Skip"))[0] == [1]


@story
async def test_a_group_that_gets_another_topic_after_the_restore_keeps_its_start(world):
    await add_dead_letters(world)
    await handle_first_four(world)
    await restore_now(world)
    await apply_group(world, ("orders", "retries"))
    assert world.status(GROUP)["deadLetters"]["redriven"]


@story
async def test_an_offset_of_a_deleted_topic_gives_up_nothing_in_the_new_one(world):
    await add_dead_letters(world)
    await handle_first_four(world)
    old_groups = read_waiting_groups(world.kafka)
    world.kafka.delete_topic("dead")
    world.kafka.create_topic("dead", 1)
    fail(world.kafka, *range(10, 16))
    for name, offsets in old_groups.items():  # a commit that was on its way
        world.kafka.commit(name, offsets)
    await dismiss_before(world, 2)
    await restore_now(world)
    assert await redrive_waiting(world) == ([11, 12, 13, 14, 15], set())


@story
async def test_without_an_archive_there_is_no_group_until_the_scan_finds_one(world):
    await add_dead_letters(world, is_archived=False)
    await handle_first_four(world)
    await scan_after(world, 15)
    assert not read_waiting_groups(world.kafka)
    world.put_archive()
    await scan_after(world, 15)
    assert list(read_waiting_groups(world.kafka).values()) == [{("dead", 0): 8}]


@story
async def test_the_scan_commits_the_offsets_again_each_hour_but_not_in_between(world):
    await add_dead_letters(world)
    await handle_first_four(world)
    await scan_after(world, 15)
    (name,) = saved = read_waiting_groups(world.kafka)
    del world.kafka.groups[name]
    await scan_after(world, 1800)
    assert not read_waiting_groups(world.kafka)
    await scan_after(world, 1800)
    assert read_waiting_groups(world.kafka) == saved


@story
async def test_the_scan_corrects_an_offset_that_somebody_has_reset_to_the_end(world):
    await add_dead_letters(world)
    await handle_first_four(world)
    (name,) = saved = read_waiting_groups(world.kafka)
    world.kafka.commit(name, {("dead", 0): 12})
    await scan_after(world, 3600)
    assert read_waiting_groups(world.kafka) == saved


@story
async def test_the_scan_commits_nothing_in_a_read_only_cluster(world):
    await add_dead_letters(world, is_archived=False)
    await handle_first_four(world)
    world.merge(CLUSTER, {"spec": {"external": {"readOnly": True}}})
    world.put_archive()
    await scan_after(world, 3600)
    assert world.status(GROUP)["deadLetters"]["redriven"] == {"0": 8}
    assert (read_waiting_groups(world.kafka), world.find_events("KafkaRefused")) == ({}, [])


@story
async def test_a_deletion_window_doesnt_count_sluices_group(world):
    await add_dead_letters(world)
    await handle_first_four(world)
    world.kafka.commit("inspector", {("dead", 0): 0})
    topic = world.put("Topic", "dead", {"partitions": 1, "deletionPolicy": "Delete", "deletionWindow": "30d"})
    await reconcile_often(world, topic)
    world.merge(topic, {"spec": {"allowRemovalOf": world.status(topic)["topicId"]}})
    world.delete(topic)
    await reconcile_often(world, topic)
    (window,) = world.find_keys("DeletedTopic")
    await reconcile_often(world, window)
    assert world.status(window)["groups"] == 1


@story
async def test_a_failed_commit_is_reported_delays_nothing_and_is_repeated_by_the_scan(world):
    await add_dead_letters(world)
    with reject_commits(KafkaUnreachableError("the coordinator is moving")):
        await handle_first_four(world)
        await scan_after(world, 15)
    assert any("the coordinator is moving" in message for message in world.find_events("KafkaUnreachable"))
    await scan_after(world, 120)
    assert list(read_waiting_groups(world.kafka).values()) == [{("dead", 0): 8}]


@story
async def test_without_the_acl_all_wait_again_and_the_event_the_result_and_the_plan_warn(world):
    await add_dead_letters(world)
    with reject_commits(error_from_code(GROUP_AUTHORIZATION_FAILED, "offsets")):
        await handle_first_four(world)
    assert any(
        f"on groups with the prefix {WAITING_GROUPS}" in message for message in world.find_events("KafkaRefused")
    )
    assert list_waiting_again(await restore_now(world))
    assert await redrive_waiting(world, accept=ACCEPT) == ([0, 1, 2, 3, 4, 5], {"WaitingAgain"})


@story
async def test_an_operator_that_dies_after_the_ledger_entry_commits_before_it_reports_the_end(world):
    await add_dead_letters(world)
    with reject_commits(SystemError("killed")), pytest.raises((SystemError, AssertionError, KeyError)):
        await dismiss_before(world, 8)
    (key,) = world.find_keys("ReplayJob")
    assert world.status(key).get("phase") != "Completed"
    world.restart()
    await world.settle(key)
    assert world.status(key)["phase"] == "Completed"
    assert list(read_waiting_groups(world.kafka).values()) == [{("dead", 0): 8}]


@story
async def test_a_dead_letter_topic_that_isnt_archived_causes_no_warning_about_sluices_group(world):
    await add_dead_letters(world)
    await handle_first_four(world)
    assert WAITING_GROUPS not in str(await restore_now(world, without=("dead",)))
