"""The request to delete stray folders: what it deletes, what ends it, and that it never runs later."""

import random
from contextlib import suppress
from datetime import timedelta
from unittest.mock import AsyncMock, patch

import pytest

from harness.simulated_engine.world import CLUSTER, KilledError, World, die
from sluice.api.node_restart import LONGEST_REQUEST, REMEMBERED_REQUESTS, hash_request
from sluice.api.stray_deletion import (
    DELETE_STRAY_ANNOTATION,
    DELETE_STRAY_BY,
    format_stray_deletion,
    parse_stray_deletion,
)
from sluice.engine.cluster.step_values import KafkaView
from sluice.engine.cluster.stray_deletion import delete_requested_strays
from sluice.engine.runtime import conditions
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.supervisors import SupervisorError
from sluice.plan.cluster.node_requests.admission import review_node_requests
from sluice.plan.cluster.node_requests.stray_deletion import read_deletion_request
from sluice.plan.cluster.nodes.identity import ClusterIdentity
from sluice.plan.replicas.stray_folders import StrayFolder
from tests.unit.engine.cluster.clusters import POOL
from tests.unit.engine.cluster.played_supervisors import PlayedSupervisors
from tests.unit.engine.cluster.stray_world import hold_by_id

IDENTITY = ClusterIdentity(
    cluster_id="c",
    pools={},
    directories={},
    initial_controllers="",
    format_version="4.4.0",
    version="4.4.0",
    bootstrapped=True,
)
FIRST, SECOND, THIRD = (f"orders-{partition}.{'a' * 32}-stray" for partition in range(3))


@pytest.fixture
def world():
    """Broker 2 has three stray folders, and no evidence that they can be deleted."""
    world = World()
    world.merge(CLUSTER, {"spec": {"external": None, "nodePools": [POOL | {"replicas": 3}]}})
    world.start_nodes()
    folders = [
        StrayFolder(name=name, topic="orders", partition=number, topic_id="id", size_bytes=1024)
        for number, name in enumerate((FIRST, SECOND, THIRD))
    ]
    world.disks = world.context.supervisors = PlayedSupervisors(folders)
    return world


def annotate(world, value):
    world.merge(CLUSTER, {"metadata": {"annotations": {DELETE_STRAY_ANNOTATION: value, DELETE_STRAY_BY: "ann"}}})
    return value


def request(world, *folders, broker=2):
    world.now += timedelta(seconds=1)
    return annotate(world, format_stray_deletion(broker, world.now, folders))


async def reconcile(world):
    kafka = KafkaView(identity=IDENTITY, description=await (await world.admin()).describe_cluster())
    await delete_requested_strays(world.context, world.resource(CLUSTER), kafka, lambda _: None)
    return world.status(CLUSTER).get("strayDeletion", {})


def list_left(world):
    return [folder.name for folder in world.disks.folders]


async def test_only_the_named_folders_are_deleted_over_several_requests_with_one_audit_entry(world):
    world.disks.at_once = 1
    request(world, FIRST, THIRD)
    assert [(await reconcile(world))["state"] for _ in range(3)] == ["Deleting", "Deleted", "Deleted"]
    assert list_left(world) == [SECOND]
    [entry] = world.read_audit()
    assert (entry["fact"], entry["by"], entry["folders"]) == ("StrayDeletionRequested", "ann", [FIRST, THIRD])
    assert world.find_events("StrayFolders") == ["Sluice deleted 2 stray folders on broker 2, at the request of ann"]


async def test_a_hold_ends_the_request_for_good_even_if_git_sets_it_again(world):
    hold = world.put("RetentionHold", "case", {"topics": ["orders"], "reason": "a lawsuit"})
    old = request(world, FIRST)
    record = await reconcile(world)
    assert record["state"] == "Refused"
    assert "under a RetentionHold" in record["message"]
    world.delete(hold)
    await reconcile(world)
    request(world, SECOND)
    await reconcile(world)
    annotate(world, old)
    await reconcile(world)
    assert list_left(world) == [FIRST, THIRD]


async def test_a_hold_stops_a_deletion_that_has_started(world):
    world.disks.at_once = 1
    request(world, FIRST, SECOND)
    await reconcile(world)
    world.put("RetentionHold", "case", {"topics": ["orders"], "reason": "a lawsuit"})
    assert (await reconcile(world))["state"] == "Stopped"
    assert list_left(world) == [SECOND, THIRD]


@pytest.mark.parametrize("hours", [2, -2])
async def test_a_request_from_a_backup_or_with_a_wrong_time_deletes_nothing(world, hours):
    request(world, FIRST)
    world.now += timedelta(hours=hours)
    assert (await reconcile(world))["state"] == "Refused"
    assert (len(list_left(world)), world.read_audit()) == (3, [])


async def test_a_request_waits_for_its_broker_for_only_an_hour(world):
    world.disks.error = SupervisorError("no answer")
    request(world, FIRST)
    assert (await reconcile(world))["state"] == "Waiting"
    world.now += timedelta(minutes=61)
    assert "The last error was: the request to the broker failed: no answer" in (await reconcile(world))["message"]
    world.disks.error = None
    assert (await reconcile(world))["state"] == "Refused"
    assert len(list_left(world)) == 3


async def test_nothing_is_deleted_without_an_audit_entry_and_a_waiting_request_can_be_withdrawn(world):
    request(world, FIRST)
    with patch.object(world.context.audit, "write", side_effect=KafkaUnreachableError("no leader")):
        assert (await reconcile(world))["state"] == "Waiting"
    annotate(world, None)
    assert (await reconcile(world))["state"] == "Refused"
    assert len(list_left(world)) == 3


async def test_nothing_is_deleted_if_an_older_crd_drops_the_record(world):
    request(world, FIRST)
    with patch.object(conditions, "write_fields", AsyncMock()):
        await reconcile(world)
    assert (len(list_left(world)), world.read_audit()) == (3, [])


@pytest.mark.parametrize(("broker", "why"), [(1, "broker 1 doesn't have stray folder"), (9, "has no broker 9")])
async def test_a_request_for_the_wrong_broker_is_refused(world, broker, why):
    request(world, FIRST, broker=broker)
    record = await reconcile(world)
    assert record["state"] == "Refused"
    assert why in record["message"]


@pytest.mark.parametrize(
    "value",
    [
        "2",
        f"2 {FIRST}",
        f"2 2027-01-01T00:00:00 {FIRST}",
        f"2 2027-13-01T00:00:00Z {FIRST}",
        "2 2027-01-01T00:00:00Z orders-0",
        "2 2027-01-01T00:00:00Z *-stray",
        "2 2027-01-01T00:00:00Z" + f" {FIRST}" * 101,
    ],
    ids=range(7),
)
async def test_a_malformed_request_is_rejected_by_admission_and_by_the_operator(world, value):
    annotate(world, value)
    assert review_node_requests(world.get(CLUSTER), None).refusals
    assert (await reconcile(world))["state"] == "Refused"


def test_a_damaged_request_is_rejected_or_names_only_stray_folders():
    chance = random.Random(1)  # noqa: S311 - it has to be repeatable
    accepted = 0
    for _ in range(3000):
        letters = list(f"2 2027-01-01T00:00:00.123+01:00 {FIRST} {SECOND}")
        for _ in range(chance.randint(1, 3)):
            letters[chance.randrange(len(letters))] = chance.choice(["", *"09aZ.:-+/* \n٣"])
        with suppress(ValueError):
            parsed = parse_stray_deletion("".join(letters))
            assert parsed.at.tzinfo is not None
            assert all(name.endswith("-stray") and "/" not in name for name in parsed.folders)
            accepted += 1
    assert accepted


async def test_a_request_waits_for_kafka_and_outdates_the_known_folders_only_when_it_deletes(world):
    forgotten = []
    request(world, FIRST)
    cluster = await delete_requested_strays(
        world.context, world.resource(CLUSTER), KafkaView(identity=IDENTITY), forgotten.append
    )
    record = cluster.status.stray_deletion
    assert (record.state, bool(record.message), forgotten, world.events) == ("Waiting", True, [], [])
    kafka = KafkaView(identity=IDENTITY, description=await (await world.admin()).describe_cluster())
    record = (await delete_requested_strays(world.context, cluster, kafka, forgotten.append)).status.stray_deletion
    assert (record.state, record.message, forgotten) == ("Deleted", None, [CLUSTER])


async def test_the_error_of_an_earlier_attempt_is_cleared_by_each_kind_of_progress(world):
    world.disks.at_once = 1
    request(world, FIRST, SECOND, THIRD)
    for state in ("Deleting", "Deleting", "Deleted"):
        world.disks.error = SupervisorError("no answer")
        assert "message" in await reconcile(world)
        world.disks.error = None
        record = await reconcile(world)
        assert (record["state"], record.get("message")) == (state, None)


async def test_a_deletion_whose_folders_are_gone_is_complete_even_after_its_hour(world):
    world.disks.at_once = 1
    request(world, FIRST, SECOND)
    await reconcile(world)
    world.disks.folders = []
    world.now += timedelta(hours=2)
    assert (await reconcile(world))["state"] == "Deleted"


async def test_a_request_is_valid_for_exactly_an_hour_and_deletes_its_last_folder_in_one_step(world):
    request(world, FIRST)
    world.now += timedelta(hours=1)
    assert (await reconcile(world))["state"] == "Deleted"


async def test_a_request_waits_if_the_audit_log_takes_too_long(world):
    request(world, FIRST)
    with patch.object(world.context.audit, "write", side_effect=TimeoutError):
        record = await reconcile(world)
    assert (record["state"], "audit" in record["message"], len(list_left(world))) == ("Waiting", True, 3)


@pytest.mark.parametrize(
    "hold",
    [
        lambda world: hold_by_id(world, "id"),
        lambda world: world.kafka.add_acl("User:*", "Delete", "Topic", "orders", permission="Deny"),
    ],
    ids=["by id", "by ACL"],
)
async def test_a_hold_without_an_object_of_this_cluster_ends_the_request(world, hold):
    hold(world)
    request(world, FIRST)
    assert ((await reconcile(world))["state"], len(list_left(world))) == ("Refused", 3)


async def test_an_operator_that_no_longer_leads_deletes_no_requested_folder(world):
    world.disks.at_once = 1
    request(world, FIRST, SECOND)
    await reconcile(world)
    world.context.fence = die
    with pytest.raises(KilledError):
        await reconcile(world)
    assert list_left(world) == [SECOND, THIRD]


async def test_an_operator_without_supervisors_leaves_the_request_alone(world):
    world.context.supervisors = None
    request(world, FIRST)
    assert await reconcile(world) == {}


def test_the_status_remembers_only_the_latest_requests_and_the_start_of_a_malformed_one():
    record, values = None, [f"{number}{'x' * LONGEST_REQUEST}" for number in range(REMEMBERED_REQUESTS + 1)]
    for value in values:
        record = read_deletion_request(record, {DELETE_STRAY_ANNOTATION: value, DELETE_STRAY_BY: ""})
    assert (record.handled, record.request, record.by) == (
        list(map(hash_request, values[1:])),
        values[-1][:LONGEST_REQUEST],
        None,
    )
    assert read_deletion_request(record, {}) == record
