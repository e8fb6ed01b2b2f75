"""The agreement in the bucket decides who is the primary, whatever manifests, records and statuses remember."""

from dataclasses import replace

import pytest

from harness.simulated_engine.world import CLUSTER
from sluice.api.standby import PromotionMode
from sluice.archive.errors import BucketUnreachableError, NameTakenError
from sluice.archive.format.handovers import handover_name
from sluice.journal.standby_record import StandbyRecords
from sluice.manifests.names import RECORD_TOPIC
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.handover.closing import DENY_READ, DENY_WRITE
from sluice.plan.standby.handover import HandoverStage, LossReport, PromotionRequest
from sluice.plan.standby.record import TakeoverAttempt
from sluice.plan.standby.takeover import has_taken_over
from tests.unit.engine.archive.archives import open_bucket
from tests.unit.engine.restore.restores import (
    RESTORE,
    advance,
    archive_kafka,
    check_restored,
    lose_everything,
    lose_kubernetes,
    read_records,
    read_restore,
    restart_operator,
    story,
)
from tests.unit.engine.standby.standbys import (
    FOLLOW,
    archive_primary,
    change_handover,
    change_restore_from,
    close_primary,
    promote,
    read_handover,
    read_standby,
    start_standby,
)

FOLLOWING = ("True", "Following")
BLOCKED = ("False", "RestoreBlocked")


def delete_topics(world, *prefixes):
    for name in [name for name in world.kafka.topics if name.startswith(prefixes)]:
        world.kafka.delete_topic(name)


def make_clones_request(world, mode):
    return PromotionRequest(
        id="of-the-clone",
        mode=mode,
        kafka_id=world.kafka.cluster_id,
        cluster="kafka/clone",
        time_ms=1,
        token="of the clone",
    )


async def fail_over(world):
    primary = await start_standby(world)
    promote(world, "Failover")
    await advance(world)
    world.merge(*world.find_keys("Archive"), {"status": {"archiveId": read_restore(world)["archiveId"]}})
    return primary


async def read_previous_primary(world):
    await advance(world)
    previous = read_standby(world)["previousPrimary"]
    return previous["state"], previous["message"]


async def damage_next_entry(world):
    name = handover_name(1, (await read_handover(world)).number + 1)
    world.bucket().overwrite(name, b"junk")
    return name


@story
async def test_a_promotion_that_is_left_in_git_after_a_rehearsal_on_a_copy_does_not_close_production(world):
    await start_standby(world)
    real = set(world.bucket().objects)
    promote(world, "Failover")
    manifest = world.resource(CLUSTER).spec.restore_from.manifest()
    assert (await advance(world))["phase"] == "Completed"
    for name in set(world.bucket().objects) - real:  # these were only in the copy
        del world.bucket().objects[name]
    delete_topics(world, "orders", "sluice-")
    await lose_kubernetes(world, manifest)
    assert "promote has no effect" in (await advance(world))["message"]
    assert ((await read_handover(world)).stage, world.condition(CLUSTER)) == ("Open", FOLLOWING)


@pytest.mark.parametrize("is_emptied", [False, True])
@story
async def test_a_standby_keeps_its_id_exactly_as_long_as_its_topics(world, is_emptied):
    await start_standby(world)
    first = read_standby(world)["id"]
    if is_emptied:
        delete_topics(world, "orders")
    await lose_kubernetes(world, FOLLOW)
    await advance(world, 3)
    assert (read_standby(world)["id"] != first, world.condition(CLUSTER)) == (is_emptied, FOLLOWING)
    assert list((await read_handover(world)).standby_ids.values()) == [read_standby(world)["id"]]


@story
async def test_the_failover_of_a_clone_does_not_open_the_original(world):
    await start_standby(world)
    request = make_clones_request(world, PromotionMode.FAILOVER)
    await change_handover(world, stage=HandoverStage.PROMOTED, request=request, point_commit=1)
    result = await advance(world, 2)
    assert (result["phase"], world.condition(CLUSTER)) == ("Running", BLOCKED)
    assert result["message"].startswith("a clone of this cluster has replaced")
    assert (await read_handover(world)).copied is None


@pytest.mark.parametrize("token", ["of the clone", pytest.param("", id="dropped by a primary of release 0.4.0")])
@story
async def test_a_clone_that_was_made_during_a_failover_does_not_open_the_original(world, token):
    primary = await start_standby(world)
    primary.produce("orders", 2, b"still to copy")
    await archive_primary(world)
    promote(world, "Failover")
    await advance(world, 1, workers=False)
    approved = (await StandbyRecords(await world.admin(), lambda: None).read()).promotion
    request = replace(approved.request, time_ms=world.context.archives.read_clock_ms(), token=token)
    await change_handover(world, stage=HandoverStage.PROMOTED, request=request, point_commit=approved.commit)
    assert (await advance(world, 3))["message"].startswith("a clone of this cluster has replaced")


@story
async def test_a_clone_does_not_open_the_original_with_an_attempt_that_it_has_inherited(world):
    await start_standby(world)
    records = StandbyRecords(await world.admin(), lambda: None)
    failed = TakeoverAttempt((await read_handover(world)).number + 1, 1, world.resource(CLUSTER).uid)
    await records.write(original := replace(await records.read(), takeover=failed))
    await lose_kubernetes(world, FOLLOW)  # the same volumes with other objects are the clone
    await advance(world, 3)
    assert (await read_handover(world)).number + 1 == failed.number
    promote(world, "Failover")
    assert (await advance(world))["phase"] == "Completed"
    assert not has_taken_over(await read_handover(world), original)


@story
async def test_a_takeover_that_timed_out_cannot_arrive_after_the_failover_was_cancelled(world):
    async def time_out(action, name):
        if action == "create" and name.startswith("handovers/"):
            delayed.append(name)
            raise BucketUnreachableError("the request timed out")

    await start_standby(world)
    delayed, bucket = [], world.bucket()
    before, bucket.before = bucket.before, time_out
    promote(world, "Failover")
    await advance(world, 2)
    bucket.before = before
    assert (await StandbyRecords(await world.admin(), lambda: None).read()).takeover
    change_restore_from(world, promote=None)
    await advance(world, 2)
    assert world.condition(CLUSTER) == FOLLOWING
    with pytest.raises(NameTakenError):
        await bucket.open().create(delayed[-1], b"the takeover")


@story
async def test_a_standby_without_a_response_from_the_primary_says_that_it_may_have_to_be_listed(world):
    await start_standby(world)
    await change_handover(world, primary=None)
    advice = f"it won't close unless that list contains the id {read_standby(world)['id']}"
    assert any(advice in warning for warning in (await advance(world, 1))["warnings"])
    promote(world, "Failover")
    await advance(world)
    assert advice in read_standby(world)["previousPrimary"]["message"]


@story
async def test_a_standby_objects_to_the_switchover_of_its_clone_and_does_not_fight_over_its_name(world):
    await start_standby(world)
    request = make_clones_request(world, PromotionMode.SWITCHOVER)
    names = {request.kafka_id: request.cluster}
    await change_handover(world, stage=HandoverStage.REQUESTED, request=request, standbys=names)
    await advance(world, 2)
    entry = await read_handover(world)
    assert (entry.stage, entry.cancelled, entry.standbys) == ("Open", request.id, names)
    assert "delete the clone" in entry.cancelled_because


@pytest.mark.parametrize("is_entered", [True, pytest.param(False, id="by release 0.4.0")])
@story
async def test_no_failover_follows_a_takeover_and_the_standby_says_how_to_keep_its_records(world, is_entered):
    await start_standby(world)
    if is_entered:
        await change_handover(world, taken_over_by="staging")
    else:
        await (await open_bucket(world)).catalog.amend(NewTimeline(2, "staging", 1))
    promote(world, "Failover")
    message = (await advance(world, 2))["message"]
    assert message.startswith("Kafka cluster staging has replaced")
    assert "remove spec.restoreFrom to open it" in message
    assert (await read_handover(world)).stage == "Open"


@story
async def test_a_deleted_standby_leaves_the_agreement_and_lets_the_primary_reopen(world):
    await start_standby(world)
    promote(world)
    await advance(world, 1)
    await close_primary(world)
    for key in (*world.find_keys("Archive"), *world.find_keys("Secret"), CLUSTER):
        world.delete(key, force=True)
    await world.settle(CLUSTER)
    world.put_archive()
    entry = await read_handover(world)
    assert (entry.stage, entry.standbys, entry.standby_ids) == ("Open", {}, {})


@story
async def test_a_failover_gets_past_a_damaged_entry_with_a_confirmation(world):
    primary = await start_standby(world)
    name = await damage_next_entry(world)
    promote(world, "Failover")
    result = await advance(world, 2)
    assert (result["phase"], result["missing"]) == ("Running", [name])
    assert "may be another standby's promotion" in result["message"]
    change_restore_from(world, allowMissing=[name])
    await advance(world)
    check_restored(world, primary)
    assert (await read_handover(world)).promoted == world.kafka.cluster_id


@story
async def test_a_standby_that_is_created_in_a_disaster_gets_past_a_damaged_entry(world):
    await archive_kafka(world)
    name = await damage_next_entry(world)
    await lose_everything(world, FOLLOW)
    assert (await advance(world, 3))["missing"] == [name]
    change_restore_from(world, allowMissing=[name])
    await advance(world, 3)
    assert world.condition(CLUSTER) == FOLLOWING


@story
async def test_a_switchover_does_not_finish_past_a_damaged_entry_that_may_have_reopened_the_primary(world):
    await start_standby(world)
    promote(world)
    await advance(world, 1)
    await close_primary(world)
    change_restore_from(world, allowMissing=[await damage_next_entry(world)])
    assert "was damaged" in (await advance(world, 3))["message"]
    entry = await read_handover(world)
    assert (entry.stage, set(entry.denied)) == ("Open", {DENY_READ, DENY_WRITE})


@pytest.mark.parametrize(("lost", "denied"), [(1, set()), (2, {DENY_READ, DENY_WRITE})])
@story
async def test_the_primary_can_reopen_if_all_entries_of_its_closing_are_damaged(world, lost, denied):
    await start_standby(world)
    promote(world)
    await advance(world, 1)
    requested = await read_handover(world)
    names = [handover_name(1, requested.number + 1 + each) for each in range(lost)]
    for name in names:
        world.bucket().overwrite(name, b"junk")
    change_restore_from(world, allowMissing=names[-1:])
    await advance(world, 1)
    entry = await read_handover(world)
    assert (requested.stage, entry.stage, set(entry.denied)) == ("Requested", "Open", denied)


@story
async def test_no_confirmation_overwrites_a_promotion_whose_generation_has_started(world):
    await start_standby(world)
    name = await damage_next_entry(world)
    await (await open_bucket(world)).catalog.amend(NewTimeline(2, "north", 1))
    change_restore_from(world, allowMissing=[name])
    assert "Kafka cluster north has replaced" in (await advance(world, 2))["message"]
    assert max(each for each in world.bucket().objects if each.startswith("handovers/")) == name


@pytest.mark.parametrize("is_entered", [True, pytest.param(False, id="by release 0.4.0")])
@story
async def test_the_new_primary_reports_that_the_previous_primary_was_reopened(world, is_entered):
    await fail_over(world)
    await change_handover(world, loss=LossReport(is_closed=True))
    assert (await read_previous_primary(world))[0] == "Closed"
    repository = await open_bucket(world)
    if is_entered:
        await repository.handovers.write(1, (await read_handover(world)).release("it has taken the archive back"))
    else:
        await repository.catalog.amend(NewTimeline(2, world.kafka.cluster_id, 1))
        await repository.catalog.amend(NewTimeline(3, "cluster"))
    state, message = await read_previous_primary(world)
    assert (state, "taken the archive back" in message) == ("MayBeOpen", True)
    assert ("the archive's primary is now Kafka cluster cluster" in read_restore(world)["message"]) is not is_entered


@story
async def test_the_previous_primary_is_not_called_closed_while_the_bucket_is_unreadable(world):
    await fail_over(world)
    await change_handover(world, loss=LossReport(is_closed=True))
    assert (await read_previous_primary(world))[0] == "Closed"
    world.bucket().unreachable = True
    assert (await read_previous_primary(world))[0] == "MayBeOpen"
    world.bucket().unreachable = False
    assert (await read_previous_primary(world))[0] == "Closed"


@story
async def test_the_closing_for_another_standby_does_not_count_for_a_rehearsal(world):
    await fail_over(world)
    request = replace((await read_handover(world)).request, kafka_id="north")
    await change_handover(world, request=request, loss=LossReport(is_closed=True))
    state, message = await read_previous_primary(world)
    assert (state, "copy of the bucket" in message) == ("MayBeOpen", True)


@story
async def test_a_cluster_that_is_restored_a_second_time_does_not_show_the_first_result(world):
    await archive_kafka(world)
    lost = await lose_everything(world)
    await advance(world)
    delete_topics(world, "orders")
    await lose_kubernetes(world, RESTORE)
    result = await advance(world, 2)
    assert (result["phase"], world.condition(CLUSTER)) == ("Pending", BLOCKED)
    assert f"topics sluice-replay-audit, {RECORD_TOPIC}" in result["message"]
    delete_topics(world, "sluice-")
    await advance(world)
    assert read_records(world.kafka) == read_records(lost)


@story
async def test_a_promoted_cluster_in_use_does_not_wait_because_its_copied_topics_are_gone(world):
    await fail_over(world)
    delete_topics(world, "orders")
    world.kafka.create_topic("payments", 1)
    world.kafka.produce("payments", 0, b"paid")
    await lose_kubernetes(world, FOLLOW)
    assert (await advance(world))["phase"] == "Refused"
    assert world.condition(CLUSTER) == ("True", "Ready")


@story
async def test_a_promoted_cluster_shows_its_result_after_kubernetes_was_lost(world):
    await fail_over(world)
    await lose_kubernetes(world, FOLLOW)
    await restart_operator(world)
    assert (await advance(world))["standby"]["state"] == "Promoted"
