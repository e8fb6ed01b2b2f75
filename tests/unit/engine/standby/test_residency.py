"""A standby copies no records outside their residency, and reports that before anybody needs a promotion."""

import hmac
from unittest.mock import patch

import pytest

from harness.simulated_engine.world import CLUSTER
from sluice.engine.standby import residency as residency_step
from sluice.plan.archive.amendments import ErasedKey
from sluice.plan.archive.commits import PartitionId
from tests.support.restore_points import take_point
from tests.unit.engine.archive.archives import open_bucket
from tests.unit.engine.restore.restores import advance, pass_time, read_records, story
from tests.unit.engine.standby.standbys import (
    PRIMARY,
    archive_primary,
    change_restore_from,
    close_primary,
    create_standby,
    find_topic_id,
    promote,
    read_standby,
    start_standby,
)

EUROPEAN = {"ledger": ("eu-north-1", "eu-west-1")}


def add_ledger(kafka):
    kafka.create_topic("ledger", 1)
    kafka.produce("ledger", 0, b"first")
    kafka.commit("auditors", {("ledger", 0): 1})


async def write_and_follow(world, value, residency=EUROPEAN):
    world.primary.produce("ledger", 0, value)
    world.primary.produce("orders", 2, value)
    await archive_primary(world, residency=residency)
    status = await advance(world, 3)
    assert read_records(world.kafka) == read_records(world.primary), "the other topics continue"
    return status


def read_ledger(world):
    return [record[1] for record in read_records(world.kafka, "ledger")[0]]


@pytest.mark.parametrize(("spec", "where"), [({}, "has no spec.regions"), ({"regions": ["us-1"]}, "is in us-1")])
@story
async def test_a_new_standby_never_copies_a_topic_that_only_the_primary_restricts(world, spec, where):
    add_ledger(world.kafka)
    await create_standby(world, **spec)

    status = await write_and_follow(world, b"second")

    assert "ledger" not in world.kafka.topics
    assert (world.condition(CLUSTER), status["missing"]) == (("False", "RestoreBlocked"), ["topics/ledger"])
    (blocker,) = status["standby"]["failoverBlockers"]
    assert f"must remain in eu-north-1, eu-west-1), but this cluster {where}" in blocker
    assert status["standby"]["switchoverBlockers"] == [blocker]
    promote(world, "Failover")
    assert (await advance(world, 2))["message"].startswith(f"the failover can't finish: {blocker}")


@story
async def test_a_standby_in_an_allowed_region_copies_the_topic(world):
    add_ledger(world.kafka)
    await create_standby(world)
    await write_and_follow(world, b"second")

    world.merge(CLUSTER, {"spec": {"regions": ["eu-west-1"]}})
    await advance(world, 3)

    assert (read_ledger(world), world.condition(CLUSTER)) == ([b"first", b"second"], ("True", "Following"))


@pytest.mark.parametrize("mode", ["Switchover", "Failover"])
@story
async def test_a_promotion_can_leave_a_restricted_topic_behind(world, mode):
    add_ledger(world.kafka)
    await create_standby(world, regions=["us-1"])
    change_restore_from(world, allowMissing=["topics/ledger"])
    await write_and_follow(world, b"second")
    assert world.condition(CLUSTER) == ("True", "Following")
    assert not read_standby(world).keys() & {"failoverBlockers", "switchoverBlockers"}

    promote(world, mode)
    if mode == "Switchover":
        await advance(world, 1)
        await close_primary(world, residency=EUROPEAN)
    result = await advance(world)

    assert (result["phase"], result["standby"]["incomplete"]) == ("Completed", ["ledger"])
    assert "so Sluice doesn't copy these records" in "".join(result["warnings"])
    assert "ledger" not in world.kafka.topics


@story
async def test_a_change_of_the_regions_stops_the_copy_and_keeps_it_until_somebody_deletes_it(world):
    add_ledger(world.kafka)
    await create_standby(world, regions=["eu-west-1"])
    await write_and_follow(world, b"second")
    world.merge(CLUSTER, {"spec": {"regions": ["eu-central-1"]}})
    await advance(world, 1)

    status = await write_and_follow(world, b"third")

    assert read_ledger(world) == [b"first", b"second"]
    assert "is in eu-central-1" in status["standby"]["failoverBlockers"][0]
    change_restore_from(world, allowMissing=["topics/ledger"])
    await pass_time(world, 30)
    standby = (await advance(world, 1))["standby"]
    assert "failoverBlockers" not in standby
    assert "still contains earlier records of topic ledger" in standby["switchoverBlockers"][0]
    world.kafka.delete_topic("ledger")
    assert "switchoverBlockers" not in (await write_and_follow(world, b"fourth"))["standby"]
    assert "ledger" not in world.kafka.topics


@story
async def test_a_restricted_topic_remains_restricted_after_it_has_left_the_archive(world):
    add_ledger(world.kafka)
    await start_standby(world, regions=["us-1"])
    await archive_primary(world, residency=EUROPEAN)
    await advance(world, 1)
    await write_and_follow(world, b"second")

    names = {find_topic_id(world.primary, "orders"): "orders"}
    for _ in range(2):  # the first commit still lists the topic
        await pass_time(world, 1)
        await take_point(world.bucket().open, PRIMARY, world.primary.cluster_id, names, world.folder)
    status = await advance(world, 3)

    assert (read_ledger(world), status.get("missing")) == ([b"first"], ["topics/ledger"])


@story
async def test_an_erased_key_does_not_remain_in_a_copy_that_has_stopped(world):
    world.kafka.create_topic("ledger", 1, {"cleanup.policy": "compact"})
    world.kafka.produce("ledger", 0, (b"ann", b"secret"))
    await create_standby(world, regions=["eu-west-1"])
    await write_and_follow(world, (b"bob", b"kept"))
    world.merge(CLUSTER, {"spec": {"regions": ["us-1"]}})
    await advance(world, 1)
    assert read_ledger(world) == [b"secret", b"kept"]

    ends = {PartitionId(find_topic_id(world.primary, "ledger"), 0): 2}
    await (await open_bucket(world)).catalog.amend(
        ErasedKey("p", b"salt", hmac.digest(b"salt", b"ann", "sha256"), ends)
    )
    await write_and_follow(world, (b"ann", None))

    assert "ledger" not in world.kafka.topics


@story
async def test_the_residency_in_the_standbys_own_topic_object_counts_too(world):
    add_ledger(world.kafka)
    await start_standby(world)
    world.put("Topic", "ledger", {"residency": ["eu-west-1"]})
    await advance(world, 1)

    status = await write_and_follow(world, b"second", None)

    assert (read_ledger(world), status["missing"]) == ([b"first"], ["topics/ledger"])


@story
async def test_the_rules_are_read_again_only_when_one_may_have_changed(world):
    add_ledger(world.kafka)
    await start_standby(world, regions=["us-1"])
    topic = world.put("Topic", "ledger", {"residency": ["us-1"]})
    await advance(world, 1, workers=False)

    with patch.object(residency_step, "read_topic_regions", wraps=residency_step.read_topic_regions) as read:
        await advance(world, 3, workers=False)
        assert read.call_count == 0

    world.merge(topic, {"spec": {"residency": ["eu-west-1"]}})
    for _ in range(2):
        assert (await advance(world, 1, workers=False))["missing"] == ["topics/ledger"]


@story
async def test_a_standby_of_an_earlier_release_without_regions_keeps_copying_and_warns(world):
    add_ledger(world.kafka)
    with patch("sluice.engine.standby.reconciler.draw_random_id", str):
        await start_standby(world)

    status = await write_and_follow(world, b"second")

    assert (read_ledger(world), world.condition(CLUSTER)) == ([b"first", b"second"], ("True", "Following"))
    assert "Set spec.regions" in status["warnings"][0]
