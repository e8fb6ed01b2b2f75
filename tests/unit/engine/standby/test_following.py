"""A standby follows the primary's topics, records and groups, and fills a topic again that has stopped being a copy."""

import hashlib
import hmac
from contextlib import suppress
from unittest.mock import patch

import pytest

from harness.simulated_engine.world import CLUSTER, KilledError
from sluice.engine.standby.workers import build_standby_assignment
from sluice.journal import audit, internal_topic
from sluice.manifests.names import OFFSET_MAP_TOPIC
from sluice.plan.archive.amendments import ErasedKey, NewTimeline
from sluice.plan.archive.commits import PartitionId
from sluice.plan.restore.targets import NEEDED
from sluice.plan.standby.record import PartitionFill, StandbyRecord, StandbyTopic
from sluice.plan.standby.topics import list_standby_settings
from sluice.worker.assignment import Assignment, KafkaAccess
from sluice.worker.compressed_assignment import compress_assignment
from tests.unit.engine.archive.archives import open_bucket
from tests.unit.engine.restore.restores import (
    advance,
    lose_kubernetes,
    pass_time,
    read_records,
    restart_operator,
    run_workers,
    story,
)
from tests.unit.engine.standby.standbys import (
    FOLLOW,
    archive_primary,
    change_restore_from,
    check_copy,
    create_standby,
    find_topic_id,
    follow,
    promote,
    read_standby,
    start_standby,
)


@pytest.mark.parametrize("workers", [1, 4])
@story
async def test_records_topics_partitions_settings_and_groups_arrive(world, workers):
    primary = await start_standby(world, FOLLOW | {"parallelism": workers})
    check_copy(world)
    primary.add_partitions("orders", 4)
    primary.set_config("orders", {"segment.ms": "3600000"})
    primary.create_topic("prices", 1, {"cleanup.policy": "compact"})
    primary.produce("prices", 0, (b"tea", b"1"), (b"tea", b"2"))
    for number in range(4):
        primary.produce("orders", number, b"d 0", b"d 1")
    primary.commit("billing", {("orders", 0): 6, ("orders", 3): 1})
    primary.delete_group("mail")
    await follow(world)
    assert read_records(world.kafka, "prices")[0][-1][:2] == (b"tea", b"2")
    assert world.kafka.topics["prices"].config["cleanup.policy"] == "compact,delete"
    assert world.kafka.topics["orders"].config["segment.ms"] == "3600000"
    primary.delete_topic("prices")
    await follow(world)
    check_copy(world)
    assert not {"switchoverBlockers", "failoverBlockers", "filling"} & read_standby(world).keys()
    assert len(world.find_keys("ConfigMap")) == 2, "only the current assignment and the pace are left"


@story
async def test_it_deletes_the_records_that_the_primary_has_deleted_and_no_others(world):
    primary = await start_standby(world)
    assert world.kafka.topics["orders"].config["retention.ms"] == "-1"
    primary.delete_records("orders", 0, 8)
    await follow(world)
    check_copy(world)
    assert world.kafka.groups["billing"].offsets["orders", 0] == world.kafka.topics["orders"].partitions[0].start


@story
async def test_a_new_audit_entry_is_read_without_the_earlier_ones(world):
    world.kafka.create_topic(audit.TOPIC, 1, dict(audit.CONFIG))
    primary = await start_standby(world)
    for entry in (b'{"id":"first"}', b'{"id":"second"}'):
        primary.produce(audit.TOPIC, 0, entry)
        with patch.object(internal_topic, "key_and_value", wraps=internal_topic.key_and_value) as parse:
            await follow(world)
        assert [internal_topic.key_and_value(*call.args)[1] for call in parse.call_args_list] == [entry]


def create_again(world):
    world.primary.delete_topic("orders")
    world.primary.create_topic("orders", 2)
    world.primary.produce("orders", 0, b"new")


def delete_positions(world):
    world.kafka.delete_group(next(name for name in world.kafka.groups if name.startswith("sluice-restore")))


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        (create_again, "it was deleted and created again on the primary"),
        (lambda world: world.kafka.topics["orders"].partitions[0].elect_unclean(0), "the standby has lost records"),
        (lambda world: world.kafka.delete_records("orders", 0, 2), "the standby has lost records"),
        (delete_positions, "the workers' committed offsets were deleted or have expired"),
        (lambda world: world.kafka.delete_topic("orders"), "it was deleted on the standby"),
        (lambda world: world.kafka.add_partitions("orders", 5), "somebody has added partitions on the standby"),
        (lambda world: world.kafka.delete_topic(OFFSET_MAP_TOPIC), "the map of its offsets is incomplete"),
    ],
)
@story
async def test_a_topic_that_is_no_true_copy_is_filled_again_once(world, change, reason):
    await start_standby(world)
    change(world)
    await restart_operator(world)
    await follow(world)
    await follow(world)
    check_copy(world)
    (event,) = world.find_events("Following")
    assert event.startswith(f"the standby fills topic orders again, because {reason}")


@story
async def test_an_erased_key_leaves_the_standby_and_other_topics_are_not_filled_again(world):
    world.kafka.create_topic("people", 1)
    world.kafka.produce("people", 0, (b"ann", b"secret"), (b"bob", b"kept"))
    primary = await start_standby(world)
    ends = {PartitionId(find_topic_id(primary, "people"), 0): 2}
    erased = ErasedKey("plan", b"salt", hmac.digest(b"salt", b"ann", hashlib.sha256), ends)
    await (await open_bucket(world)).catalog.amend(erased)
    await follow(world)
    assert [record[0] for record in read_records(world.kafka, "people")[0]] == [b"bob"]
    assert world.deleted_topics == ["people"]


@story
async def test_a_hold_brings_back_what_the_standby_compacted_before_it_knew_of_the_hold(world):
    world.kafka.create_topic("prices", 1, {"cleanup.policy": "compact"})
    primary = await start_standby(world)
    primary.set_config("prices", {"cleanup.policy": ""})
    primary.produce("prices", 0, (b"tea", b"1"), (b"tea", b"2"))
    await archive_primary(world)
    await run_workers(world)
    world.kafka.topics["prices"].partitions[0].roll()
    world.kafka.clean()
    assert len(read_records(world.kafka, "prices")[0]) == 1
    await follow(world)
    check_copy(world)


@pytest.mark.parametrize("lives", range(0, 24, 3))
@story
async def test_the_operator_may_die_while_it_replaces_a_topic(world, lives):
    await start_standby(world)
    create_again(world)
    await archive_primary(world)
    world.lives = lives
    with suppress(KilledError):
        await world.settle(CLUSTER)
    world.lives = None
    await restart_operator(world)
    await follow(world)
    check_copy(world)


@story
async def test_it_continues_after_kubernetes_has_lost_all_objects(world):
    primary = await start_standby(world)
    await lose_kubernetes(world, None)
    await advance(world, 1)
    assert world.condition(CLUSTER) == ("False", "RestoreBlocked")
    await lose_kubernetes(world, FOLLOW)
    primary.produce("orders", 2, b"later")
    await follow(world)
    check_copy(world)
    assert world.deleted_topics == []


@story
async def test_a_clients_records_block_a_switchover_and_are_not_deleted(world):
    await start_standby(world)
    world.kafka.produce("orders", 1, b"stray")
    await pass_time(world, 600)
    await follow(world)
    (blocker,) = read_standby(world)["switchoverBlockers"]
    assert blocker.startswith("a client has written to topic orders on the standby")
    assert world.deleted_topics == []
    world.kafka.delete_topic("orders")
    await follow(world)
    check_copy(world)
    assert "switchoverBlockers" not in read_standby(world)


@story
async def test_a_topic_that_cannot_be_created_does_not_stop_the_others(world):
    primary = await start_standby(world)
    for kafka in (primary, world.kafka):
        kafka.create_topic("clicks", 1)
        kafka.produce("clicks", 0, kafka.cluster_id.encode())
    primary.produce("orders", 2, b"later")
    await follow(world)
    assert read_records(world.kafka) == read_records(primary)
    assert (world.condition(CLUSTER), read_standby(world)["filling"]) == (("False", "RestoreBlocked"), ["clicks"])
    assert "clicks exists on the standby with other records" in world.message(CLUSTER)


@story
async def test_the_delay_grows_while_the_bucket_is_unreachable(world):
    await start_standby(world)
    world.bucket().unreachable = True
    await pass_time(world, 300)
    await advance(world, 1, workers=False)
    assert world.condition(CLUSTER) == ("False", "BucketUnreachable")
    assert read_standby(world)["delaySeconds"] > 300
    (blocker,) = read_standby(world)["failoverBlockers"]
    assert blocker.startswith(f"{world.message(CLUSTER)}. To fail over anyway")


@story
async def test_failed_workers_are_started_again(world):
    primary = await start_standby(world)
    failed = {"type": "Failed", "status": "True", "message": "out of memory"}
    world.kubernetes.merge(*world.find_keys("Job")[0], {"status": {"conditions": [failed]}})
    primary.produce("orders", 2, b"later")
    assert "out of memory" in (await advance(world, 1))["message"]
    await pass_time(world, 30)
    await follow(world)
    check_copy(world)


@story
async def test_topics_keep_the_retention_that_the_primarys_brokers_gave_them(world):
    world.kafka.static_config["log.retention.ms"] = "-1"
    world.kafka.create_topic("clicks", 1)
    await start_standby(world)
    promote(world, "Failover")
    await advance(world)
    assert world.kafka.topics["clicks"].config == {"retention.ms": "-1"}
    assert world.kafka.topics["orders"].config == world.primary.topics["orders"].config


@story
async def test_it_stops_when_another_cluster_takes_over_the_archive(world):
    await start_standby(world)
    await (await open_bucket(world)).catalog.amend(NewTimeline(2, "third"))
    promote(world, "Failover")
    assert "Kafka cluster third has replaced Kafka cluster cluster" in (await advance(world, 2))["message"]
    assert not world.find_keys("Job")


@story
async def test_it_needs_an_archive_of_its_own(world):
    await create_standby(world)
    world.put_archive(clusterRef={"name": "east"})
    assert "a standby needs an Archive of its own" in (await advance(world, 2))["message"]
    assert world.topic_names == set()


@story
async def test_without_follow_it_remains_a_standby_and_says_so(world):
    await start_standby(world)
    change_restore_from(world, follow=None)
    assert "follow was removed, but the cluster remains a standby" in (await follow(world))["message"]
    assert read_standby(world)["state"] == "Following"


@story
async def test_a_compacted_topic_gets_the_records_without_a_key_from_before_its_compaction(world):
    primary = await start_standby(world)
    primary.produce("orders", 2, b"without a key")
    primary.set_config("orders", {"cleanup.policy": "compact"})
    await follow(world)
    await follow(world)
    check_copy(world)
    assert world.kafka.topics["orders"].config["cleanup.policy"] == "compact,delete"


@story
async def test_a_week_without_workers_or_bucket_costs_no_topic(world):
    await start_standby(world)
    world.bucket().unreachable = True
    for _ in range(4):
        await pass_time(world, 3 * 86_400)
        world.kafka.expire_offsets()
        await advance(world, 1, workers=False)
    world.bucket().unreachable = False
    await follow(world)
    check_copy(world)
    assert world.deleted_topics == []


@story
async def test_it_frees_disk_space_while_its_workers_are_stopped(world):
    primary = await start_standby(world)
    primary.delete_records("orders", 0, 8)
    await archive_primary(world)
    await pass_time(world, 30)
    await advance(world, 1, workers=False)
    assert read_records(world.kafka) == read_records(primary)


def test_a_tiered_topic_leaves_the_disks_although_the_standby_has_no_retention():
    topic = StandbyTopic(
        name="orders",
        source_id="a",
        target_id="b",
        replicas=1,
        config={"remote.storage.enable": "true"},
        erasures=0,
        is_journal=False,
    )
    assert (
        list_standby_settings(topic, NEEDED, 1).items() >= {"retention.ms": "-1", "local.retention.ms": "1000"}.items()
    )


def test_a_compressed_assignment_keeps_the_commits_of_the_fills():
    topic = StandbyTopic(
        name="orders",
        source_id="a",
        target_id="b",
        replicas=1,
        config={},
        erasures=0,
        is_journal=False,
        fills=(PartitionFill(3, 9, 1234567, 0),),
    )
    record = StandbyRecord(
        archive="main",
        archive_id="id",
        timeline=1,
        primary_kafka_id="east",
        kafka_id="west",
        parallelism=1,
        start_time="",
        approval=None,
        map_topic_id="map",
    ).with_topics(topic)
    assignment = build_standby_assignment(record, "west", "run", KafkaAccess(()), {"orders": 1000})
    compressed = compress_assignment(assignment.to_json())
    assert ('"standby"' in compressed, Assignment.from_json(compressed)) == (False, assignment)
