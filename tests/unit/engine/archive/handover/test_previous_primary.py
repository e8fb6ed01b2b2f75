"""A primary after the promotion of its standby."""

from dataclasses import replace

import pytest

from harness.simulated_engine.world import CLUSTER
from sluice.api.objects import Key
from sluice.api.replay import ReplayJobSpec
from sluice.archive.format.handovers import handover_name
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.handover.closing import DENY_READ, DENY_WRITE
from sluice.plan.handover.stranded_replays import build_stranded_replays
from sluice.plan.standby.handover import HandoverStage, LossReport, StrandedOffsets
from tests.unit.engine.archive.archives import find_jobs, open_bucket, replace_kafka, set_restore
from tests.unit.engine.archive.handover.primaries import (
    ARCHIVE,
    REQUEST,
    change_handover,
    close,
    followed_primary,
    list_allowed,
    promote,
    read_handover,
    read_message,
    run_for,
    stop,
)
from tests.unit.engine.restore.restores import restart_operator, run_workers, story

WEST = Key("MessagingCluster", CLUSTER.namespace, "west")


async def read_stranded(world):
    await run_for(world, 1)
    return list((await read_handover(world)).loss.stranded)


@story
async def test_a_switchover_strands_nothing_and_ends_all_writes_to_the_archive(world):
    async with followed_primary(world) as writer:
        await close(world)
        await promote(world)
        await run_for(world, 1)
        assert (await read_handover(world)).loss == LossReport(is_closed=True)
        assert (list_allowed(world), find_jobs(world)) == (set(), [])
        await stop(writer)
    objects = set(world.bucket().objects)
    world.kubernetes.journal.clear()
    await run_for(world, 2)
    assert not world.writes
    await run_for(world, 500 * 86_400, step=250 * 86_400)
    assert set(world.bucket().objects) == objects
    assert world.condition(ARCHIVE, "Stalled") == ("True", "Demoted")


@story
async def test_the_cluster_is_not_ready_for_as_long_as_it_is_closed(world):
    async with followed_primary(world):
        await promote(world)
    await run_for(world, 1)
    await world.settle(CLUSTER)
    world.delete(ARCHIVE)
    await world.settle(ARCHIVE)
    await world.settle(CLUSTER)
    assert (world.condition(CLUSTER), list_allowed(world)) == (("False", "Demoted"), set())
    world.remove_acls([DENY_READ, DENY_WRITE])
    await world.settle(CLUSTER)
    assert world.condition(CLUSTER) == ("True", "Ready")


@pytest.mark.parametrize(
    "stored",
    [
        pytest.param({"conditions": [{"reason": "Demoted"}]}, id="as release 0.4.0 stored it"),
        pytest.param({"conditions": [{"reason": "KafkaUnreachable"}], "demoted": True}, id="after an outage"),
    ],
)
@story
async def test_a_previous_primary_without_its_archive_remains_closed(world, stored):
    await world.settle(CLUSTER)
    world.add_acls([DENY_READ, DENY_WRITE])
    ready = {**world.status(CLUSTER)["conditions"][0], "status": "False", **stored["conditions"][0]}
    world.merge(CLUSTER, {"status": {**stored, "conditions": [ready]}})
    await world.settle(CLUSTER)
    assert world.condition(CLUSTER) == ("False", "Demoted")
    assert world.status(CLUSTER)["demoted"] is True
    world.remove_acls([DENY_READ, DENY_WRITE])
    await world.settle(CLUSTER)
    assert "demoted" not in world.status(CLUSTER)


@story
async def test_it_closes_before_the_standby_reports_what_it_has(world):
    async with followed_primary(world):
        await change_handover(world, stage=HandoverStage.PROMOTED, request=REQUEST)
    await run_for(world, 1)
    assert "Write" not in list_allowed(world)
    assert (await read_handover(world)).loss is None


@story
async def test_stranded_state_of_applications_is_listed_with_a_warning_not_to_copy_it(world):
    async with followed_primary(world):
        await promote(world)
    await change_handover(world, state_topics=("orders", "without-stranded-records"))
    world.kafka.produce("orders", 1, b"stranded")
    assert [each.topic for each in await read_stranded(world)] == ["orders"]
    assert world.status(ARCHIVE)["handover"]["stateTopics"] == ["orders"]
    assert "Don't copy the records of topic orders" in read_message(world)
    assert "before retention deletes them" not in read_message(world)


@story
async def test_a_returning_primary_reports_its_stranded_records_and_replays_copy_them(world):
    kafka = world.kafka
    kafka.create_topic("complete", 1)
    async with followed_primary(world):
        await promote(world)
    await (await open_bucket(world)).catalog.amend(NewTimeline(2, "west-id"))
    kafka.produce("orders", 1, b"stranded")
    kafka.produce("orders", 1, b"never committed", transaction=kafka.begin("shop"))
    kafka.create_topic("Prices_", 1, {"cleanup.policy": "compact"})
    kafka.produce("Prices_", 0, (b"tea", b"old"), (b"milk", b"only here"))
    world.merge(ARCHIVE, {"status": {"handover": None, "timeline": None}})
    await restart_operator(world)
    assert await read_stranded(world) == [("Prices_", 0, 0, 2), ("orders", 1, 2, 5)]
    assert (list_allowed(world), list_allowed(world, "complete")) == ({"Read"}, set())

    west = world.add_kafka("west:1", cluster_id="west-id")
    west.create_topic("orders", 3)
    west.create_topic("Prices_", 1, {"cleanup.policy": "compact"})
    west.produce("orders", 1, b"new")
    west.produce("Prices_", 0, (b"tea", b"new"))
    world.put(WEST.kind, WEST.name, {"external": {"bootstrapServers": ["west:1"]}}, namespace=WEST.namespace)
    for cluster in (CLUSTER, WEST):
        await world.settle(cluster)
    shown = world.resource(ARCHIVE).status.handover
    for job in build_stranded_replays(shown.stranded, shown.id, source=CLUSTER, target=WEST, compacted=shown.compacted):
        key = world.put("ReplayJob", job["metadata"]["name"], job["spec"], namespace=job["metadata"]["namespace"])
        for _ in range(3):
            await world.settle(key)
        await run_workers(world)
    assert [record.value for record in west.topics["orders"].partitions[1].records()] == [b"new", b"stranded"]
    assert [record.value for record in west.topics["Prices_"].partitions[0].records()] == [b"new", b"only here"]

    kafka.delete_topic("Prices_")
    assert len(await read_stranded(world)) == 2


@story
@pytest.mark.parametrize("writer_notices", [False, True])
async def test_offsets_that_were_written_again_are_stranded(world, writer_notices):
    world.kafka.produce("orders", 1, b"lost")
    async with followed_primary(world) as writer:
        copied = (await open_bucket(world)).catalog.head
        if not writer_notices:
            await stop(writer)
        world.kafka.topics["orders"].partitions[1].elect_unclean(2)
        world.kafka.produce("orders", 1, b"at the same offset")
        await run_for(world, 30, step=10)
        await promote(world, copied)
    world.kafka.compares_epochs = not writer_notices
    assert await read_stranded(world) == await read_stranded(world) == [("orders", 1, 2, 3)]


@story
@pytest.mark.parametrize(
    ("fields", "words", "allowed"),
    [
        ({"incomplete": ("orders",)}, "topic orders is incomplete", {"Read"}),
        ({"copied_commit": 0}, "couldn't check", set()),
    ],
)
async def test_it_does_not_claim_a_complete_copy_without_proof(world, fields, words, allowed):
    async with followed_primary(world):
        await promote(world)
        await change_handover(world, **fields)
    await run_for(world, 2)
    assert words in read_message(world)
    assert "has all" not in read_message(world)
    assert list_allowed(world) == allowed


@story
async def test_a_super_users_write_after_a_switchover_is_reported(world):
    async with followed_primary(world):
        await close(world)
        await promote(world)
    assert await read_stranded(world) == []
    world.kafka.produce("orders", 2, b"late")
    assert await read_stranded(world) == [("orders", 2, 0, 1)]
    assert list_allowed(world) == {"Read"}


@story
async def test_a_loss_that_keeps_growing_adds_few_objects(world):
    world.kafka.authorizer = False
    async with followed_primary(world, closable=False):
        await promote(world)
    before = await read_handover(world)
    for _ in range(40):
        world.kafka.produce("orders", 2, b"a forgotten producer")
        await run_for(world, 10, step=10)
    after = await read_handover(world)
    assert (after.loss.is_closed, after.number - before.number) == (False, 7)
    assert world.status(ARCHIVE)["handover"]["strandedOffsets"] == 40
    assert "stop its clients" in read_message(world)


@story
async def test_taking_the_archive_back_reopens_the_cluster(world):
    async with followed_primary(world):
        await promote(world)
    await (await open_bucket(world)).catalog.amend(NewTimeline(2, "west-id"))
    await run_for(world, 1)
    await world.settle(world.put_archive(allowTakeoverFrom="west-id"))
    assert (list_allowed(world), world.status(ARCHIVE)["timeline"]) == ({"Read", "Write"}, 3)
    assert "handover" not in world.status(ARCHIVE)
    reopened = await read_handover(world)
    assert (reopened.loss.is_closed, reopened.open_because) == (False, "it has taken the archive back")


@story
async def test_a_cluster_that_has_returned_the_archive_says_why_it_cant_take_it_again(world):
    async with followed_primary(world):
        await promote(world)
    bucket = await open_bucket(world)
    own_id = bucket.catalog.amendments.timelines[-1].kafka_id
    promoted = await read_handover(world)
    for number, kafka_id in enumerate(["west-id", own_id, "west-id"], start=2):
        await bucket.catalog.amend(NewTimeline(number, kafka_id))
    await bucket.handovers.write(3, replace(promoted, number=0))
    await run_for(world, 1)
    await world.settle(world.put_archive(allowTakeoverFrom="west-id"))
    assert "Write" not in list_allowed(world)
    assert "Sluice doesn't follow spec.allowTakeoverFrom" in read_message(world)


@pytest.mark.parametrize("is_cluster_deleted_first", [False, True])
@story
async def test_the_agreement_stops_calling_it_closed_when_its_archive_is_deleted(world, is_cluster_deleted_first):
    async with followed_primary(world):
        await promote(world)
    await run_for(world, 1)
    assert (await read_handover(world)).loss.is_closed
    if is_cluster_deleted_first:
        world.delete(CLUSTER)
    world.delete(ARCHIVE)
    await world.settle(ARCHIVE)
    released = await read_handover(world)
    assert not world.exists(ARCHIVE)
    assert (released.loss.is_closed, "Archive was deleted" in released.open_because) == (False, True)


@story
async def test_it_is_not_called_closed_if_its_archive_is_deleted_before_it_has_seen_the_promotion(world):
    async with followed_primary(world):
        await close(world)
        await promote(world)
    world.delete(ARCHIVE)
    await world.settle(ARCHIVE)
    assert not world.exists(ARCHIVE)
    assert "Archive was deleted" in (await read_handover(world)).open_because


@pytest.mark.parametrize("phase", ["Completed", "Abandoned"])
@pytest.mark.parametrize("is_later", [False, True])
@story
async def test_it_is_not_closed_again_after_it_was_emptied_and_used_for_a_rehearsal(world, phase, is_later):
    async with followed_primary(world):
        await promote(world)
    await (await open_bucket(world)).catalog.amend(NewTimeline(2, "west-id"))
    await change_handover(world, loss=LossReport(is_closed=True))
    set_restore(world, ARCHIVE, phase, commit=(await read_handover(world)).copied_commit + is_later)
    await world.try_reconcile(ARCHIVE)
    assert ("Write" in list_allowed(world), "handover" in world.status(ARCHIVE)) == (is_later, not is_later)
    assert (await read_handover(world)).loss.is_closed is not is_later


@story
async def test_it_confirms_again_that_it_is_closed_after_its_report_was_damaged(world):
    async with followed_primary(world):
        await promote(world)
    await run_for(world, 1)
    name = handover_name(1, (await read_handover(world)).number + 1)
    world.bucket().overwrite(name, b"junk")
    assert name in (await read_handover(world)).open_because
    await run_for(world, 1)
    confirmed = await read_handover(world)
    assert (confirmed.loss.is_closed, confirmed.open_because, list_allowed(world)) == (True, "", set())


@story
async def test_a_promoted_standby_starts_the_next_generation_immediately(world):
    async with followed_primary(world):
        await promote(world)
    await replace_kafka(world, "west-id")
    standby = {"id": "1", "state": "Promoted", "primaryKafkaId": "cluster", "timeline": 1}
    set_restore(world, ARCHIVE, "Completed", commit=1, standby=standby)
    await run_for(world, 1)
    assert (await open_bucket(world)).catalog.amendments.timelines[-1] == NewTimeline(2, "west-id", 1)


def test_a_topic_with_very_many_partitions_gets_several_valid_replays():
    stranded = [StrandedOffsets("orders", number, 1, 2) for number in range(1500)]
    jobs = build_stranded_replays(stranded, "4f1c", source=CLUSTER, target=WEST)
    assert [len(ReplayJobSpec.model_validate(job["spec"]).source.range.overrides) for job in jobs] == [1000, 500]
    assert len({job["metadata"]["name"] for job in jobs}) == 2
