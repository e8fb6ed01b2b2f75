"""A standby keeps its copy if the primary loses records, until a person chooses between the two."""

import asyncio
from contextlib import suppress
from dataclasses import replace
from unittest.mock import patch

import pytest

from harness.simulated_engine.world import CLUSTER
from sluice.archive.erased_keys import erase_key
from sluice.archive.format.chain import FAN_OUT, commit_name, summary_name
from sluice.archive.format.summaries import cover_commits
from sluice.engine.standby import map_size
from sluice.journal import audit, ledger
from sluice.manifests.names import OFFSET_MAP_TOPIC
from sluice.plan.archive.amendments import ArchiveExpiry, NewTimeline
from sluice.plan.archive.commits import GapCause, PartitionId
from sluice.plan.standby.kept_topics import list_kept_topics
from sluice.plan.times import format_ms
from sluice.worker.archiver.next_commit_state import WriterProgress
from sluice.worker.standby.new_commits import NewCommitsWalk
from tests.unit.engine.archive.archives import open_bucket
from tests.unit.engine.restore.restores import (
    advance,
    pass_time,
    read_records,
    read_restore,
    read_unconsumed,
    restart_operator,
    run_workers,
    story,
)
from tests.unit.engine.standby.click_counter import CHANGELOG, count_click, start_counting_standby
from tests.unit.engine.standby.standbys import (
    archive_primary,
    change_handover,
    change_restore_from,
    check_copy,
    find_topic_id,
    follow,
    promote,
    read_handover,
    read_standby,
    start_standby,
)

PAYMENTS = [b"payment 0", b"payment 1", b"payment 2", b"payment 3"]
WAYS_OUT = "To accept the primary's loss instead, delete the topic on the standby"


async def copy_payments(world, config=None):
    """The standby gets four payments, of which a group has read three. Returns the time of that restore point."""
    world.kafka.create_topic("payments", 2, config or {})
    primary = await start_standby(world)
    for number, value in enumerate(PAYMENTS):
        primary.produce("payments", 0, (b"key %d" % number, value))
    primary.commit("books", {("payments", 0): 3})
    await follow(world)
    assert read_payments(world) == PAYMENTS
    return read_standby(world)["completeUntil"]


def lose_payments(world, keep=0, then=0):
    """The primary's log ends after ``keep`` records. It gets so many new ones, and the group reads all of them."""
    primary = world.primary
    primary.topics["payments"].partitions[0].elect_unclean(keep)
    for number in range(then):
        primary.produce("payments", 0, (b"new key %d" % number, b"other"))
    primary.commit("books", {("payments", 0): keep + then})


def read_payments(world):
    return [record[1] for record in read_records(world.kafka, "payments")[0]]


def check_kept(world):
    assert read_payments(world) == PAYMENTS
    assert read_unconsumed(world.kafka, "books")["payments", 0] == PAYMENTS[3:]


async def fail_over(world):
    promote(world, "Failover")
    result = await advance(world)
    assert result["phase"] == "Completed", result
    assert "payments" in result["standby"]["incomplete"]
    return str(result["warnings"])


def read_metric(world):
    labels = {"namespace": CLUSTER.namespace, "cluster": CLUSTER.name}
    return world.context.metrics.registry.get_sample_value("sluice_standby_lost_on_primary", labels)


@pytest.mark.parametrize(
    ("keep", "then", "config"),
    [(0, 0, {}), (3, 0, {}), (1, 1, {}), (1, 9, {}), (1, 9, {"cleanup.policy": "compact"})],
    ids=["the whole log", "the last record", "a shorter log", "a log that has grown again", "a compacted topic"],
)
@story
async def test_a_failover_gets_the_records_that_the_primary_has_lost(world, keep, then, config):
    until = await copy_payments(world, config)
    lose_payments(world, keep, then)
    await follow(world)
    await follow(world)
    check_kept(world)
    standby = read_standby(world)
    assert (standby["state"], standby["lostOnPrimary"], read_metric(world)) == ("Following", ["payments"], 1)
    assert not {"filling", "failoverBlockers"} & standby.keys()
    assert f"is complete until {until}" in str(read_restore(world)["warnings"])

    assert f"is complete until {until}" in await fail_over(world)
    check_kept(world)
    assert (world.deleted_topics, read_metric(world)) == ([OFFSET_MAP_TOPIC], None)


@pytest.mark.parametrize("has_bucket", [True, False])
@story
async def test_a_failover_that_opens_now_gets_the_copy_too(world, has_bucket):
    until = await copy_payments(world)
    lose_payments(world, 1, 9)
    await follow(world)
    world.bucket().unreachable = not has_bucket
    promote(world, "Failover", openNow=f"{read_standby(world)['id']}/INC-1")
    result = await advance(world, 30, workers=False)
    assert (result["phase"], "payments" in result["standby"]["incomplete"]) == ("Completed", True)
    assert f"is complete until {until}" in str(result["warnings"])
    check_kept(world)


@story
async def test_a_switchover_waits_until_the_loss_is_accepted(world):
    await copy_payments(world)
    lose_payments(world, 1, 2)
    await follow(world)
    await pass_time(world, 300)
    await follow(world)
    (blocker,) = read_standby(world)["switchoverBlockers"]
    assert "gets no new records on the standby, and neither retention nor atMost limits it" in blocker
    assert WAYS_OUT in blocker
    assert world.find_events("RecordsMissed") == [blocker]
    assert list(list_kept_topics(await read_handover(world)).values()) == ["payments"]  # for the primary's Erasures
    promote(world)
    assert "the switchover can't start" in (await advance(world, 2))["message"]

    change_restore_from(world, promote=None)
    world.kafka.delete_topic("payments")
    await follow(world)
    await follow(world)
    check_copy(world)
    assert not {"lostOnPrimary", "switchoverBlockers"} & read_standby(world).keys()
    assert read_metric(world) == 0


@story
async def test_the_other_partitions_continue_with_their_records_groups_and_retention(world):
    await copy_payments(world)
    lose_payments(world)
    await follow(world)
    world.primary.produce("payments", 1, b"deleted", b"read", b"unread")
    world.primary.commit("books", {("payments", 1): 2})
    await follow(world)
    world.primary.delete_records("payments", 1, 1)
    await follow(world)
    assert read_records(world.kafka, "payments")[1] == read_records(world.primary, "payments")[1]
    assert read_unconsumed(world.kafka, "books") == {("payments", 0): PAYMENTS[3:], ("payments", 1): [b"unread"]}


@pytest.mark.parametrize("has_workers", [True, False])
@story
async def test_the_retention_of_the_primarys_new_log_deletes_nothing_from_the_copy(world, has_workers):
    await copy_payments(world)
    lose_payments(world, 0, 3)
    await archive_primary(world)
    world.primary.delete_records("payments", 0, 3)
    await archive_primary(world)
    await restart_operator(world)
    await advance(world, 2, workers=has_workers)
    await pass_time(world, 30)
    await advance(world, 1, workers=has_workers)
    check_kept(world)


@story
async def test_an_operator_that_returns_finds_the_loss_through_the_archives_summaries(world):
    await copy_payments(world)
    while (await archive_primary(world)).number < FAN_OUT:
        pass
    lose_payments(world, 0, 3)
    await archive_primary(world)
    world.primary.delete_records("payments", 0, 3)
    while (await archive_primary(world)).number < 2 * FAN_OUT:
        pass
    await (await open_bucket(world)).catalog.tree.summarize(cover_commits(1, 2 * FAN_OUT), 2)
    assert summary_name(1, 2 * FAN_OUT) in world.bucket().objects
    await restart_operator(world)
    await advance(world, 1, workers=False)
    assert read_standby(world)["lostOnPrimary"] == ["payments"]
    check_kept(world)


@story
async def test_a_copy_that_is_deleted_before_the_next_restore_point_is_filled_with_the_lost_records_and_kept(world):
    await copy_payments(world)
    lose_payments(world)
    with patch.object(WriterProgress, "is_point_complete", return_value=False), suppress(TimeoutError):
        await asyncio.wait_for(archive_primary(world), 10)
    await advance(world, 1, workers=False)
    assert read_standby(world)["lostOnPrimary"] == ["payments"]
    world.kafka.delete_topic("payments")
    await advance(world, 2, workers=False)
    assert read_standby(world)["lostOnPrimary"] == read_standby(world)["filling"] == ["payments"]
    await fail_over(world)
    check_kept(world)


@story
async def test_a_log_that_starts_at_a_lower_offset_again_is_not_taken_for_a_loss_of_the_standby(world):
    await copy_payments(world)
    world.primary.delete_records("payments", 0, 2)
    await follow(world)
    log = world.primary.topics["payments"].partitions[0]
    log.elect_unclean(0)
    log.start, log.segment_starts = 0, [0]
    await archive_primary(world)
    for _ in range(3):
        await pass_time(world, 30)
        await advance(world, 1, workers=False)
    assert (read_payments(world), world.deleted_topics) == (PAYMENTS[2:], [])
    assert "the standby has lost records" not in str(read_restore(world))


@story
async def test_a_topic_that_is_being_filled_gets_the_lost_records_from_the_archive(world):
    primary = await start_standby(world)
    primary.create_topic("payments", 2)
    for value in PAYMENTS:
        primary.produce("payments", 0, value)
    primary.commit("books", {("payments", 0): 3})
    await archive_primary(world)
    await advance(world, 1, workers=False)
    lose_payments(world)
    await archive_primary(world)
    await advance(world, 1, workers=False)
    assert read_standby(world)["filling"] == read_standby(world)["lostOnPrimary"] == ["payments"]
    assert "is complete until" not in str(read_restore(world)["warnings"])
    await fail_over(world)
    check_kept(world)


@story
async def test_a_loss_before_the_first_copy_concerns_no_standby(world):
    primary = await start_standby(world)
    primary.create_topic("payments", 1)
    primary.produce("payments", 0, b"lost")
    await archive_primary(world)
    lose_payments(world, 0, 1)
    await follow(world)
    check_copy(world)
    assert "lostOnPrimary" not in read_standby(world)


def stop_compaction(world):
    world.primary.set_config("payments", {"cleanup.policy": ""})


def create_again(world):
    world.primary.delete_topic("payments")
    world.primary.create_topic("payments", 3)


def delete_positions(world):
    world.kafka.delete_group(next(name for name in world.kafka.groups if name.startswith("sluice-restore")))


@pytest.mark.parametrize(
    ("change", "warning"),
    [
        (stop_compaction, "the primary has stopped compacting it"),
        (create_again, "it was deleted and created again on the primary"),
        (lambda world: world.primary.delete_topic("payments"), "may have been deleted on the primary"),
        (delete_positions, "the workers' committed offsets were deleted or have expired"),
        (lambda world: world.kafka.add_partitions("payments", 5), "this cluster has kept its copy"),
    ],
)
@pytest.mark.parametrize("is_noticed_first", [True, False])
@story
async def test_no_other_reason_for_a_refill_deletes_the_copy(world, change, warning, is_noticed_first):
    await copy_payments(world, {"cleanup.policy": "compact"})
    lose_payments(world, 1)
    before_loss = read_standby(world)["completeUntil"]
    await pass_time(world, 60)
    await (follow(world) if is_noticed_first else archive_primary(world))
    change(world)
    await restart_operator(world)
    await follow(world)
    await follow(world)
    assert read_standby(world)["completeUntil"] == before_loss
    assert WAYS_OUT in str(read_standby(world)["switchoverBlockers"])
    assert "filling" not in read_standby(world)
    assert warning in await fail_over(world)
    check_kept(world)


@story
async def test_a_lost_offset_map_rewinds_the_groups_of_the_copy_and_is_reported(world):
    await copy_payments(world)
    lose_payments(world)
    await follow(world)
    world.kafka.delete_topic(OFFSET_MAP_TOPIC)
    await restart_operator(world)
    await follow(world)
    await follow(world)
    assert "the map of its offsets is incomplete" in await fail_over(world)
    assert read_unconsumed(world.kafka, "books") == {("payments", 0): PAYMENTS}


@story
async def test_a_large_offset_map_causes_no_refill_while_a_copy_is_kept(world):
    async def find_all(step, _):
        return {"orders", "payments"}

    await copy_payments(world)
    lose_payments(world)
    await follow(world)
    await change_handover(world, primary=replace((await read_handover(world)).primary, is_recently_verified=True))
    with patch.object(map_size, "_find_worth_refilling", find_all):
        await follow(world)
    assert world.deleted_topics == []


@story
async def test_an_earlier_gap_of_another_cause_does_not_hide_the_loss(world):
    def stop_at_missed_tombstones(walk, commit):
        place = PartitionId(find_topic_id(world.primary, "payments"), 0)
        if walk._needs(place, commit.number):
            walk.outdated[place] = GapCause.COMPACTED
            walk.drop(place)

    until = await copy_payments(world)
    await pass_time(world, 5)
    await archive_primary(world)
    with patch.object(NewCommitsWalk, "_stop_outdated", stop_at_missed_tombstones):
        await run_workers(world)
    lose_payments(world)
    await follow(world)
    await follow(world)
    warnings = await fail_over(world)
    assert f"is complete until {until}" in warnings
    assert "the archive may have missed tombstones" in warnings
    check_kept(world)


async def expire_old_commits(world):
    commit = await archive_primary(world)
    await run_workers(world)
    await (await open_bucket(world)).catalog.amend(ArchiveExpiry(first_commit=commit.number))
    for number in range(1, commit.number):
        del world.bucket().objects[commit_name(number)]
    await restart_operator(world)


@story
async def test_a_failover_works_after_the_commits_of_the_loss_and_the_standbys_offsets_have_expired(world):
    until = await copy_payments(world)
    lose_payments(world, 1, 9)
    await follow(world)
    await expire_old_commits(world)
    world.kafka.delete_group("books")
    await pass_time(world, 3600)
    await follow(world)
    assert f"is complete until {until}" in await fail_over(world)
    check_kept(world)
    # The previous primary can no longer find the gap, but must count its new records as stranded.
    assert (await read_handover(world)).copied[find_topic_id(world.primary, "payments")][0] == 1


@story
async def test_the_workers_note_is_enough_if_the_operator_returns_after_the_gap_has_expired(world):
    await copy_payments(world)
    lose_payments(world, 1, 9)
    await expire_old_commits(world)
    await follow(world)
    assert "may be missing records from before the loss too" in await fail_over(world)
    check_kept(world)


@story
async def test_groups_are_kept_while_the_primary_has_lost_records_of_every_partition(world):
    await copy_payments(world)
    for topic in ("orders", "payments"):
        for number in range(len(world.primary.topics[topic].partitions)):
            world.primary.produce(topic, number, b"last")
    await follow(world)
    for topic in ("orders", "payments"):
        for log in world.primary.topics[topic].partitions:
            log.elect_unclean(log.start)
    await follow(world)
    world.kafka.delete_group("books")
    await follow(world)
    assert read_unconsumed(world.kafka, "books") == {("payments", 0): [PAYMENTS[3], b"last"]}
    await fail_over(world)


@story
async def test_groups_that_vanish_just_before_the_records_keep_their_offsets_in_the_copy(world):
    await copy_payments(world)
    for group in ("billing", "mail", "books"):
        world.primary.delete_group(group)
    await archive_primary(world)
    lose_payments(world, 0, 1)
    await follow(world)
    check_kept(world)


@pytest.mark.parametrize("topics", [["payments"], ["payments", "orders"]])
@story
async def test_groups_that_vanish_with_the_records_skip_nothing_after_the_loss_is_accepted(world, topics):
    await copy_payments(world)
    world.primary.produce("orders", 2, b"last")
    await follow(world)
    for log in (log for name in topics for log in world.primary.topics[name].partitions):
        log.elect_unclean(log.start)
    for group in ("billing", "mail", "books"):
        world.primary.delete_group(group)
    world.primary.produce("payments", 0, b"new 0", b"new 1")
    assert "keeps the last offsets of groups billing, books, mail" in str((await follow(world))["warnings"])
    check_kept(world)
    world.kafka.delete_topic("payments")
    await follow(world)
    await follow(world)
    assert read_unconsumed(world.kafka, "books") == {("payments", 0): [b"new 0", b"new 1"]}


@story
async def test_vanished_groups_skip_nothing_if_the_loss_is_accepted_while_the_workers_are_behind(world):
    await copy_payments(world)
    lose_payments(world, 1, 4)
    for group in ("billing", "mail", "books"):
        world.primary.delete_group(group)
    await archive_primary(world)
    await advance(world, 1, workers=False)
    assert read_standby(world)["lostOnPrimary"] == ["payments"]
    world.kafka.delete_topic("payments")
    await advance(world, 2, workers=False)
    assert "keeps the last offsets of groups billing, books, mail" in str((await follow(world))["warnings"])
    assert read_unconsumed(world.kafka, "books") == {("payments", 0): [b"other"] * 4}


@pytest.mark.parametrize("clicks", [0, 9], ids=["a shorter log", "a log that has grown again"])
@story
async def test_a_failover_reports_that_a_kept_changelog_is_older_than_the_applications_offsets(world, clicks):
    primary = await start_counting_standby(world)
    primary.topics[CHANGELOG].partitions[0].elect_unclean(0)
    for _ in range(clicks):
        count_click(primary)
    await follow(world)
    promote(world, "Failover")
    warnings = str((await advance(world))["warnings"])
    assert f"the state in topic {CHANGELOG} is from before the primary's loss" in warnings
    assert "newer than the consumer groups' offsets" not in warnings


@story
async def test_a_standby_of_a_replaced_primary_opens_with_the_copy_although_its_operator_had_missed_the_loss(world):
    await copy_payments(world)
    lose_payments(world, 0, 9)
    await archive_primary(world)
    world.primary.delete_records("payments", 0, 4)
    await archive_primary(world)
    await run_workers(world)
    world.primary.cluster_id = "north"
    await (await open_bucket(world)).catalog.amend(NewTimeline(2, "north", 1))
    await archive_primary(world)
    world.merge(CLUSTER, {"spec": {"restoreFrom": None}})
    assert (await advance(world, 30, workers=False))["phase"] == "Abandoned"
    check_kept(world)


@story
async def test_an_erasure_takes_the_copy_only_after_an_announcement(world):
    await copy_payments(world)
    lose_payments(world, 2)
    await follow(world)
    ends = {PartitionId(find_topic_id(world.primary, "payments"), 0): 4}
    await (await open_bucket(world)).catalog.amend(erase_key("plan", b"key 0", ends))
    await world.reconcile(CLUSTER)
    announcement = world.find_events("RecordsMissed")[-1]
    assert "Sluice is about to delete the standby's copy of topic payments" in announcement
    assert (announcement in read_restore(world)["warnings"], read_payments(world)) == (True, PAYMENTS)
    await follow(world)
    assert (read_payments(world), "lostOnPrimary" in read_standby(world)) == (PAYMENTS[1:2], False)


@story
async def test_the_ledger_is_kept_until_it_is_deleted_and_the_audit_log_continues(world):
    for name in (audit.TOPIC, ledger.TOPIC):
        world.kafka.create_topic(name, 1)
    primary = await start_standby(world)
    for name in (audit.TOPIC, ledger.TOPIC):
        primary.produce(name, 0, (b"lost", b"{}"))
    await follow(world)
    for name in (audit.TOPIC, ledger.TOPIC):
        primary.topics[name].partitions[0].elect_unclean(0)
        primary.produce(name, 0, (b"new", b"{}"))
    await follow(world)
    await follow(world)

    def read_keys(name):
        return {record[0] for record in read_records(world.kafka, name)[0]} & {b"lost", b"new"}

    assert (read_keys(audit.TOPIC), read_keys(ledger.TOPIC)) == ({b"lost", b"new"}, {b"lost"})
    assert read_standby(world)["lostOnPrimary"] == [ledger.TOPIC]
    world.kafka.delete_topic(ledger.TOPIC)
    await follow(world)
    assert (read_keys(ledger.TOPIC), "switchoverBlockers" in read_standby(world)) == ({b"new"}, False)


@story
async def test_the_time_is_that_of_the_last_restore_point_before_the_loss_even_if_the_workers_were_behind(world):
    await copy_payments(world)
    await pass_time(world, 60)
    world.primary.produce("payments", 0, b"last payment")
    last = await archive_primary(world)
    lose_payments(world)
    await archive_primary(world)
    assert f"is complete until {format_ms(last.point.complete_ms)}" in await fail_over(world)
    assert read_unconsumed(world.kafka, "books") == {("payments", 0): [PAYMENTS[3], b"last payment"]}
