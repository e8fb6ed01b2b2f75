"""The copies that one reconciliation of a standby deletes, keeps or marks."""

from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from sluice.archive.erased_keys import erase_key
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.standby.topics import (
    follow_topics,
    list_remaining_copies,
    look_for_other_writers,
    note_archive_changes,
)
from sluice.journal import audit
from sluice.manifests.names import RECORD_TOPIC
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.restore.frozen_plan import NumberedPoint
from sluice.plan.standby.handover import PrimaryReport
from sluice.plan.standby.record import KeyRemoval, PrimaryLoss
from sluice.plan.standby.topics import EXTRA_PARTITIONS
from tests.unit.engine.standby.standby_passes import (
    add_copy,
    approve_failover,
    archive,
    change_topic,
    identify,
    lose_position,
    make_pass_world,
    read_topic,
    request_failover,
    set_notes,
)

COMPACTED = {"cleanup.policy": "compact"}
LOSSES = {0: PrimaryLoss(14, 1)}


@pytest.fixture
async def world():
    world = await make_pass_world()
    world.pack = (await add_copy(world)).chunks[0].pack.name
    await add_copy(world, "clicks")
    world.step.note_done("writers")  # the test has written the copies
    return world


async def read_newest(world):
    newest = await world.writer.catalog.find_point()
    return newest, world.step.list_wanted(NumberedPoint(newest.number, newest.point))


async def follow(world):
    """Returns the names of the topics that Sluice has deleted so far."""
    world.step.problems.clear()
    await follow_topics(world.step, AsyncMock(), *await read_newest(world))
    return world.deleted_topics


async def erase(world, name="orders"):
    await world.writer.catalog.amend(erase_key("plan", b"key 0", {identify(world, name): 16}))


async def stop_archiving(world, name="orders"):
    world.writer.delete_topic(identify(world, name).topic_id)
    await archive(world)


def confirm_removal(world, name="orders"):
    report = PrimaryReport(removed_topics=(identify(world, name).topic_id,))
    world.step.handover = replace(world.step.handover, primary=report)


def read_reports(world):
    """The numbers of problems and of warnings about refills."""
    return len(world.step.problems), len(world.step.known.warnings["refills"])


async def test_positions_are_read_again_only_if_one_is_missing(world):
    assert (await follow(world), read_reports(world)) == ([], (0, 0))
    assert [call.kwargs for call in world.step.read_positions.await_args_list] == [{}]
    place, positions = TopicPartition("orders", 0), dict(world.step.positions)
    del world.step.positions[place]
    world.step.read_positions.side_effect = lambda require_stable=False: world.step.positions.update(
        positions if require_stable else {}
    )
    assert await follow(world) == []


@pytest.mark.parametrize("name", ["orders", RECORD_TOPIC])
async def test_nothing_happens_while_the_brokers_fail_to_report_a_topic(world, name):
    await follow(world)
    world.kafka.hidden_topics.add(name)
    with pytest.raises(WaitingError):
        await follow(world)


async def test_only_the_standbys_own_copies_remain(world):
    await add_copy(world, "mail")
    admin, record = world.step.current.admin, world.step.record
    for name in ("orders", "mail"):
        world.kafka.delete_topic(name)
    world.kafka.create_topic("mail", 1)
    assert await list_remaining_copies(admin, record, record.topics) == {"clicks"}
    world.kafka.hidden_topics.add("clicks")
    with pytest.raises(WaitingError):
        await list_remaining_copies(admin, record, record.topics)
    world.asked.clear()
    assert (await list_remaining_copies(admin, record, []), world.asked) == (set(), {})


async def test_other_writers_are_looked_for_in_the_topics_that_have_leaders(world):
    found = await world.step.current.admin.describe_topics(["orders", "clicks"])
    world.kafka.offline.add(("clicks", 0))
    world.step.leaderless = {TopicPartition("clicks", 0)}
    world.step.known.last_runs.clear()
    await look_for_other_writers(world.step, found)
    assert [topic.has_other_records for topic in world.step.record.topics.values()] == [True, False]
    assert "writers" in world.step.known.last_runs


async def test_a_topic_that_has_left_the_archive_remembers_its_last_commit(world):
    last = await archive(world)
    await stop_archiving(world)
    await archive(world)
    await note_archive_changes(world.step, *await read_newest(world))
    assert [topic.archived_until for topic in world.step.record.topics.values()] == [last.number, 0]
    change_topic(world, archived_until=1)
    await note_archive_changes(world.step, *await read_newest(world))
    assert read_topic(world).archived_until == 1


async def test_a_topic_that_is_only_missing_from_the_restore_point_has_not_left_the_archive(world):
    newest, _ = await read_newest(world)
    await note_archive_changes(world.step, newest, {})
    assert read_topic(world).archived_until == 0


async def test_a_copy_does_not_get_the_settings_or_the_role_of_another_topic_with_its_name(world):
    change_topic(world, ends_at_point=True)
    change_topic(world, "clicks", ends_at_point=True)
    world.writer.delete_topic(identify(world).topic_id)
    world.writer.add_topic("orders", config=COMPACTED)
    await archive(world)
    before = read_topic(world)
    await note_archive_changes(world.step, *await read_newest(world))
    assert (read_topic(world), read_topic(world, "clicks").ends_at_point) == (before, False)


async def test_a_residency_applies_before_its_first_restore_point_and_is_remembered(world):
    await archive(world, point=False, residency={identify(world).topic_id: ("eu",)})
    await note_archive_changes(world.step, *await read_newest(world))
    assert read_topic(world).residency == ("eu",)
    await stop_archiving(world)
    await note_archive_changes(world.step, *await read_newest(world))
    assert read_topic(world).residency == ("eu",)


@pytest.mark.parametrize("is_failing_over", [False, True])
async def test_kept_topics_are_listed_for_the_primary_unless_a_failover_is_requested(world, is_failing_over):
    await stop_archiving(world)
    if is_failing_over:
        request_failover(world)
    assert (await follow(world), bool(world.step.handover.kept_topics)) == ([], not is_failing_over)


async def test_a_topic_whose_deletion_kafka_rejects_remains_in_the_record(world):
    await stop_archiving(world)
    confirm_removal(world)
    world.kafka.refuses["DeleteTopics"] = "TOPIC_AUTHORIZATION_FAILED"
    await follow(world)
    assert ("orders" in world.step.record.topics, len(world.step.problems), world.events) == (True, 1, [])
    world.kafka.refuses.clear()
    assert (await follow(world), list(world.step.record.topics)) == (["orders"], ["clicks"])
    assert (world.reasons, world.step.known.checks.removed) == (["Following"], set())


async def test_a_confirmation_of_a_primary_that_has_lost_everything_deletes_nothing(world):
    await add_copy(world, audit.TOPIC)
    confirm_removal(world)
    for name in world.step.record.topics:
        await stop_archiving(world, name)
    assert (await follow(world), len(world.step.known.warnings["primary"])) == ([], 1)


@pytest.mark.parametrize("is_urgent", [False, True])
async def test_a_refill_waits_for_a_scan_of_keys_unless_it_is_urgent(world, is_urgent):
    set_notes(world, "clicks", scanned=11)
    change_topic(world, outdated="why")
    if is_urgent:
        await erase(world)
    assert await follow(world) == (["orders"] if is_urgent else [])
    assert ("orders" in world.step.record.topics, world.step.known.checks.removed) == (
        True,
        {"orders"} if is_urgent else set(),
    )


async def test_a_failover_keeps_an_outdated_copy_and_marks_one_with_extra_partitions(world):
    change_topic(world, outdated="why")
    for name in ("orders", "clicks"):
        world.kafka.add_partitions(name, 2)
    await add_copy(world, "mail")
    set_notes(world, "mail", commit=1, outdated="Expired")
    await archive(world)
    request_failover(world)
    assert (await follow(world), world.step.known.checks.refills) == ([], {})
    assert [topic.outdated for topic in world.step.record.topics.values()] == ["why", EXTRA_PARTITIONS, ""]


@pytest.mark.parametrize("obstacle", ["other records", "damage"])
@pytest.mark.parametrize("is_urgent", [False, True])
async def test_a_blocked_refill_is_a_problem_if_it_is_urgent_and_otherwise_a_warning(world, obstacle, is_urgent):
    change_topic(world, outdated="why", has_other_records=obstacle == "other records")
    if obstacle == "damage":
        world.bucket().damage(world.pack)
    if is_urgent:
        lose_position(world)
    assert (await follow(world), read_reports(world)) == ([], (1, 0) if is_urgent else (0, 1))


@pytest.mark.parametrize("is_urgent", [False, True])
async def test_the_audit_log_is_copied_again_without_being_deleted_and_in_a_hurry_without_verification(
    world, is_urgent
):
    world.bucket().damage((await add_copy(world, audit.TOPIC, outdated="why")).chunks[0].pack.name)
    if is_urgent:
        lose_position(world, audit.TOPIC)
    assert await follow(world) == []
    assert read_topic(world, audit.TOPIC).outdated == ("" if is_urgent else "why")


async def test_an_audit_log_that_is_no_longer_archived_is_not_given_up_for_an_erased_key(world):
    await add_copy(world, audit.TOPIC, key_removal=KeyRemoval.REFILLING)
    await stop_archiving(world, audit.TOPIC)
    await follow(world)
    assert (audit.TOPIC in world.step.record.topics, read_reports(world)) == (True, (1, 0))


async def test_a_copy_with_lost_records_is_announced_first_and_does_not_delay_other_refills(world):
    change_topic(world, losses=LOSSES)
    await erase(world)
    await erase(world, "clicks")
    assert await follow(world) == ["clicks"]
    assert (await follow(world))[:2] == ["clicks", "orders"]


async def test_a_failover_neither_announces_nor_deletes_a_copy_with_lost_records(world):
    change_topic(world, losses=LOSSES)
    await erase(world)
    request_failover(world)
    for _ in range(2):
        assert (await follow(world), len(world.step.problems), world.events) == ([], 1, [])
    assert world.step.known.checks.refills == {}


@pytest.mark.parametrize("is_approved", [False, True])
async def test_a_topic_that_a_failover_gives_up_is_not_filled_again_for_an_erased_key(world, is_approved):
    await erase(world)
    if is_approved:
        approve_failover(world, ("orders",))
    else:
        request_failover(world, allowMissing=["topics/orders"])
    assert (await follow(world), world.step.known.checks.refills) == ([], {})


@pytest.mark.parametrize(
    ("state", "is_deleted"),
    [("true", False), ("outdated", False), ("erased", True), ("erased in a failover", False), ("recreated", True)],
)
async def test_a_copy_that_its_residency_forbids_is_deleted_only_if_it_needs_no_refill_or_has_an_erased_key(
    world, state, is_deleted
):
    await add_copy(world, "people", config=COMPACTED, outdated="why" if state == "outdated" else "")
    source_id = identify(world, "people").topic_id
    if state.startswith("erased"):
        await erase(world, "people")
    if state == "erased in a failover":
        request_failover(world)
    if state == "recreated":
        world.writer.delete_topic(source_id)
        source_id = world.writer.add_topic("people")
    await archive(world, residency={source_id: ("eu",)})
    assert await follow(world) == (["people"] if is_deleted else [])
    assert world.step.residency.forbidden == {"people"}
    assert bool(world.step.known.checks.refills) is (state == "erased")


async def test_a_topic_that_the_archive_no_longer_knows_has_left_it(world):
    change_topic(world, source_id="expired")
    await note_archive_changes(world.step, (await read_newest(world))[0], {})
    assert read_topic(world).archived_until == 1


async def test_a_topic_that_was_deleted_for_a_refill_is_remembered_until_it_exists_again(world):
    await follow(world)
    await erase(world)
    world.kafka.protected_settings.add("retention.ms")
    world.step.known.lifted = {"retention.ms": "-1"}
    for _ in range(2):
        assert (await follow(world), world.step.known.checks.removed) == (["orders"], {"orders"})
    world.kafka.protected_settings.clear()
    await follow(world)
    assert (await follow(world), world.step.known.checks.removed) == (["orders"], set())


async def test_rejected_records_are_a_problem_and_suspend_the_compaction(world):
    added = await add_copy(world, "people", config=COMPACTED)
    set_notes(world, "people", is_refused=True)
    await follow(world)
    assert (len(world.step.problems), read_topic(world, "people").uncompacted_until) == (1, added.number)


async def test_a_topic_without_positions_is_not_taken_for_one_that_scans_its_keys(world):
    await add_copy(world, "mail", 2, has_other_records=True)
    set_notes(world, "mail", scanned=11)
    lose_position(world, "mail")
    change_topic(world, outdated="why")
    assert await follow(world) == ["orders"]


async def test_a_failover_deletes_no_verified_copy_before_it_has_replaced_the_workers(world):
    await erase(world)
    request_failover(world)
    assert (await follow(world), bool(world.step.known.checks.refills)) == ([], True)
