"""When a broker's disk counts as checked for stray folders, and what a failed or outdated check leaves behind."""

from dataclasses import replace
from unittest.mock import patch

import pytest

from harness.simulated_engine.world import CLUSTER, KilledError, die
from sluice.engine.cluster.step_values import NodeDecision, StrayFoldersView
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.supervisors import SupervisorError
from sluice.plan.cluster.nodes.desired_kafka_nodes import LeftoverNode
from sluice.plan.cluster.pods.starting_brokers import StartingBrokers
from sluice.plan.cluster.restarts.restart_gate import NodesUpToDate, RestartNode
from tests.unit.engine.cluster.running_nodes import (
    MINUTE,
    ask_kafka,
    change_member,
    load,
    make_node,
    observe,
)
from tests.unit.engine.cluster.stray_world import hold_by_id, make_stray_world, put_hold


@pytest.fixture
def world():
    return make_stray_world()


async def check(world, *, members=range(3), stopped=(), leftover=(), restarts=False, member=None, **kafka):
    """``member``: changes of broker 2."""
    observed = change_member(observe(world, await load(world), members=members), 2, **member or {})
    desired = replace(observed.desired, leftover=[LeftoverNode(id_, make_node(id_).name, "n") for id_ in leftover])
    observed = replace(observed, desired=desired, view=replace(observed.view, stopped=frozenset(stopped)))
    step = RestartNode(observed.view.nodes[0], "a change") if restarts else NodesUpToDate()
    decided = NodeDecision(step=step, view=observed.view)
    return await world.cleaner.advance(world.resource(CLUSTER), observed, await ask_kafka(world, **kafka), decided)


async def test_only_a_serving_broker_that_was_found_without_folders_is_known_to_have_none(world):
    put_hold(world)
    world.kafka.stop_broker(1)
    strays = await check(world)
    assert (strays.may_have_strays, strays.clearing) == ({1, 2}, set())


@pytest.mark.parametrize("obstacle", [{"restarts": True}, {"unreachable": "no answer"}])
async def test_no_disk_is_checked_during_a_restart_or_an_outage(world, obstacle):
    strays = await check(world, **obstacle)
    assert (world.disks.lists, strays.clearing, strays.may_have_strays) == (0, {0, 1, 2}, {0, 1, 2})


async def test_an_operator_without_supervisors_reports_nothing(world):
    world.context.supervisors = None
    assert await check(world) == StrayFoldersView()


@pytest.mark.parametrize(
    ("options", "is_checked"),
    [
        ({"members": [0, 1], "leftover": [2]}, True),
        ({"members": [0, 1], "leftover": [2], "stopped": [2]}, False),
        ({"members": [0, 1]}, False),
    ],
    ids=["leaving", "stopped for its removal", "unknown"],
)
async def test_a_broker_outside_the_spec_is_checked_until_it_is_stopped(world, options, is_checked):
    strays = await check(world, **options)
    assert (world.disks.folders == [], 2 in strays.clearing) == (is_checked, is_checked)


async def test_a_controller_with_a_full_disk_is_not_checked(world):
    world.kafka.stop_broker(2)
    await check(world, member={"node": {"broker": False, "disk_fails": True}})
    assert len(world.disks.folders) == 2


async def test_a_broker_is_checked_again_when_it_serves_after_its_disk_was_full(world):
    world.disks.folders = []
    world.kafka.stop_broker(2)
    assert (await check(world, member={"node": {"disk_fails": True}})).may_have_strays == {2}
    world.kafka.start_broker(2)
    await check(world)
    assert world.disks.lists == 4


async def test_an_outage_of_kafka_outdates_no_check_but_a_new_pod_does(world):
    world.disks.folders = []
    await check(world)
    await check(world, description=None)
    await check(world)
    assert world.disks.lists == 3
    await check(world, member={"ready_since": world.now})
    assert world.disks.lists == 4


async def test_the_check_of_a_removed_broker_is_forgotten(world):
    put_hold(world)
    await check(world)
    await check(world, members=[0, 1])
    assert world.read_metric("sluice_stray_bytes", namespace="kafka", cluster="demo", broker="2") is None


async def test_an_error_of_kafka_keeps_the_folders_and_delays_the_replicas_of_their_broker(world):
    with patch.object(await world.admin(), "each_sample", side_effect=KafkaUnreachableError("no answer")):
        strays = await check(world)
    assert (len(world.disks.folders), strays.clearing, strays.entries[0].folders) == (2, {2}, 2)


async def test_a_failed_deletion_is_reported_and_delays_the_replicas(world):
    with patch.object(world.disks, "delete_stray_folders", side_effect=SupervisorError("read-only disk")):
        strays = await check(world)
    assert ("read-only disk" in strays.entries[0].message, strays.clearing) == (True, {2})


async def test_an_error_of_a_supervisor_that_answers_is_not_blamed_on_the_brokers_start(world):
    world.context.clusters.note_starting(CLUSTER, StartingBrokers({2: "demo-n-2"}, {2: MINUTE}, frozenset({0, 1, 2})))
    world.disks.error = SupervisorError("read-only disk")
    assert "read-only disk" in (await check(world)).entries[0].message


async def test_a_hold_on_the_id_of_a_topic_keeps_its_folders_and_no_deletion_is_sent(world):
    hold_by_id(world, world.disks.folders[0].topic_id)
    with patch.object(world.disks, "delete_stray_folders", side_effect=AssertionError):
        assert (await check(world)).entries[0].folders == 2


async def test_an_operator_that_no_longer_leads_deletes_nothing(world):
    world.context.fence = die
    with pytest.raises(KilledError):
        await check(world)
    assert len(world.disks.folders) == 2
