"""The status of a standby reports in advance what would stop its promotion, or surprise the user afterwards."""

import hashlib
import hmac

import pytest

from harness.simulated_engine.world import CLUSTER, SLUICE
from sluice.archive.format.chain import amendment_name
from sluice.journal import audit
from sluice.kafka.admin.groups import OFFSETS_TOPIC
from sluice.kafka.admin.transactions import TRANSACTIONS_TOPIC
from sluice.manifests.names import OFFSET_MAP_TOPIC
from sluice.plan.archive.amendments import ErasedKey
from sluice.plan.archive.commits import PartitionId
from tests.unit.engine.archive.archives import open_bucket
from tests.unit.engine.restore.restores import advance, pass_time, read_records, restart_operator, story
from tests.unit.engine.standby.standbys import (
    archive_primary,
    change_restore_from,
    close_primary,
    find_topic_id,
    follow,
    promote,
    read_standby,
    start_standby,
)


async def read_blockers(world, kind="failoverBlockers"):
    await pass_time(world, 30)
    return "".join((await advance(world, 1, workers=False))["standby"].get(kind, ()))


@story
async def test_a_group_with_members_is_reported_even_if_its_offsets_do_not_change(world):
    await start_standby(world)
    await follow(world)
    world.kafka.join("billing", ["orders"])
    assert "group billing has members on the standby" in await read_blockers(world)
    world.kafka.leave("billing")
    assert await read_blockers(world) == ""


@story
async def test_a_client_that_writes_to_the_standby_is_noticed_within_half_a_minute(world):
    await start_standby(world)
    world.kafka.produce("orders", 1, b"stray")
    assert "a client has written to topic orders" in await read_blockers(world, "switchoverBlockers")


@pytest.mark.parametrize("name", [OFFSET_MAP_TOPIC, TRANSACTIONS_TOPIC, audit.TOPIC])
@story
async def test_a_missing_leader_of_an_internal_topic_is_reported_while_the_standby_is_idle(world, name):
    await start_standby(world)
    await follow(world)
    world.kafka.offline.add((name, 0))
    (blocker,) = (await advance(world, 1, workers=False))["standby"]["failoverBlockers"]
    assert f"{name}-0" in blocker


@pytest.mark.parametrize("is_deleted", [False, True])
@story
async def test_a_failover_is_not_reported_as_blocked_by_the_topic_that_it_gives_up(world, is_deleted):
    world.kafka.create_topic("payments", 1)
    primary = await start_standby(world)
    world.kafka.offline.add(("orders", 0))
    primary.produce("payments", 0, b"last payment")
    await archive_primary(world)
    change_restore_from(world, allowMissing=["topics/orders"])
    assert "no leader for orders-0" in await read_blockers(world)

    promote(world, "Failover")

    for _ in range(2):
        status = await advance(world, 1, workers=False)
        assert world.condition(CLUSTER) == ("False", "Promoting"), status["message"]
    assert "restore the leader or delete the topic on the standby" in "".join(status["warnings"])
    if is_deleted:
        world.kafka.delete_topic("orders")
        world.kafka.offline.clear()
    assert (await advance(world))["standby"]["incomplete"] == ["orders"]
    assert read_records(world.kafka, "payments") == read_records(primary, "payments")


@story
async def test_a_promotion_that_lasts_is_no_longer_checked_twice_a_second(world):
    await start_standby(world)
    idle = (await world.try_reconcile(CLUSTER)).requeue_after
    promote(world)
    await advance(world, 1, workers=False)
    assert (await world.try_reconcile(CLUSTER)).requeue_after == 0.5 < idle

    await pass_time(world, 600)

    assert (await world.try_reconcile(CLUSTER)).requeue_after == idle


@story
async def test_an_external_standby_needs_no_acl_for_kafkas_own_topics(world):
    await start_standby(world)
    world.kafka.authorizer, world.kafka.super_users = True, set()
    world.kafka.add_acl(SLUICE, "All", "Cluster")
    for resource in ("Topic", "Group", "TransactionalId"):
        world.kafka.add_acl(SLUICE, "All", resource, "*")
    world.kafka.add_acl(SLUICE, "All", "Topic", OFFSETS_TOPIC, permission="Deny")
    assert not world.kafka.allows(SLUICE, "Describe", "Topic", OFFSETS_TOPIC)
    assert await read_blockers(world) == ""
    promote(world, "Failover")
    assert (await advance(world))["phase"] == "Completed"


@story
async def test_a_forgotten_entry_for_a_copied_topic_is_reported_before_and_after_a_switchover(world):
    await start_standby(world)
    change_restore_from(world, allowMissing=["topics/orders", "topics/unarchived"])
    assert "lists the copied topic orders, so even a switchover" in "".join((await advance(world, 1))["warnings"])
    promote(world)
    await advance(world, 1)
    await close_primary(world)
    assert "groups may repeat the last records of topics orders" in (await advance(world))["message"]


@story
async def test_a_topic_object_that_differs_from_the_primarys_topic_causes_a_warning(world):
    await start_standby(world)
    topic = world.put("Topic", "orders", {"partitions": 3, "config": {"retention.ms": "864000000"}})
    before = (await advance(world, 1))["warnings"]
    assert "Topic objects" not in "".join(before)

    world.merge(topic, {"spec": {"partitions": 6, "config": {"retention.ms": "1000"}}})

    (warning,) = set((await advance(world, 1))["warnings"]).difference(before)
    assert "orders (6 partitions instead of 3, retention.ms=1000 instead of 864000000)" in warning
    assert world.condition(CLUSTER) == ("True", "Following")
    promote(world, "Failover")
    assert warning in (await advance(world))["warnings"]


@pytest.mark.parametrize("has_seen_it", [False, True])
@story
async def test_a_failover_needs_a_confirmation_if_the_amendment_of_an_erasure_is_lost(world, has_seen_it):
    world.kafka.create_topic("people", 1)
    world.kafka.produce("people", 0, (b"ann", b"secret"), (b"bob", b"kept"))
    people = find_topic_id(await start_standby(world), "people")
    repository = await open_bucket(world)
    digest = hmac.digest(b"salt", b"ann", hashlib.sha256)
    await repository.catalog.amend(ErasedKey("plan", b"salt", digest, {PartitionId(people, 0): 2}))
    if has_seen_it:
        await follow(world)
        await restart_operator(world)
    else:  # the Erasure goes on to destroy the encryption key, which is the only sign that remains
        await repository.keyrings.drop([chunk.key async for _, chunk in repository.catalog.stored_chunks(people)][:1])
    world.bucket().lose(amendment_name(2))

    promote(world, "Failover")
    blocked = await advance(world, 2, workers=False)

    assert len(read_records(world.kafka, "people")[0]) == (1 if has_seen_it else 2)
    assert (blocked["phase"], blocked["missing"]) == ("Running", ["lost-amendment/2"])
    assert "erased or expired records may reappear" in read_standby(world)["failoverBlockers"][0]
    change_restore_from(world, allowMissing=blocked["missing"])
    result = await advance(world, workers=False)
    assert result["phase"] == "Completed"
    assert "repeat the Erasures" in "".join(result["warnings"])
