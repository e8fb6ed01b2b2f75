"""Feature levels that upgrades leave: what is told of them, and when they are raised."""

from dataclasses import replace

import pytest

from harness.simulated_engine.world import World
from sluice.api.reasons import Reason
from sluice.api.upgrade import UpgradePhase, UpgradeStatus
from sluice.engine.cluster.stale_request_annotations import record_past_requests
from sluice.engine.cluster.step_values import KafkaView, NodesView
from sluice.engine.cluster.upgrade.feature_levels import finalise_features
from sluice.engine.runtime.errors import ChangedError
from sluice.manifests import names
from sluice.manifests.labels import cluster_labels
from sluice.manifests.metadata import decode_secret
from sluice.plan.cluster.nodes import identity
from sluice.plan.cluster.nodes.kafka_version import target_version
from sluice.plan.cluster.nodes.node_and_kafka_state import NodeHealth, NodeState
from sluice.plan.cluster.upgrade.soak import UpgradeNode
from tests.unit.engine.cluster.clusters import DEMO, list_ready_nodes, load_objects

NAME = names.identity_secret("demo")


LEVELS = {"metadata.version": (30, 33), "share.version": (1, 2), "kraft.version": (1, 1)}


@pytest.fixture
def world(world: World) -> World:
    """A cluster that was made by 4.3.1 and runs 4.4.0."""
    set_levels(world, LEVELS)
    world.merge(DEMO, {"spec": {"version": "4.4.0"}})
    made = identity.make_identity("demo", "ns", world.resource(DEMO).spec.node_pools, "4.3.1", lambda: "id")
    world.put_secret("ns", NAME, replace(made, version="4.4.0").data(), labels=cluster_labels("demo"))
    return world


def set_levels(world: World, levels: dict[str, tuple[int, int]]) -> None:
    """By name: the level that is finalised, and the one that the brokers support."""
    world.kafka.features = {name: level for name, (level, _) in levels.items()}
    world.kafka.supported_features = {name: supported for name, (_, supported) in levels.items()}


def read_levels(world: World) -> dict[str, tuple[int, int]]:
    return {name: (level, world.kafka.supported_features[name]) for name, level in world.kafka.features.items()}


def read_identity(world: World) -> identity.ClusterIdentity:
    return identity.parse_identity(decode_secret(world.kubernetes.get("Secret", "ns", NAME)))


def ask_to_finalise(world: World, word: str = "now") -> None:
    world.merge(DEMO, {"metadata": {"annotations": {"sluice.dev/upgrade-finalize": word}}})


async def finalise(world: World, phase: UpgradePhase | None = None, *, changes: str | None = None) -> None:
    """Run the step, and write the status. ``phase``: of a change of the configuration; ``changes``: yet to run."""
    cluster, latest = world.resource(DEMO), None
    if phase is not None:
        latest = UpgradeStatus(phase=phase, target="t", what="its configuration", started_at="2026-11-24T00:00:00Z")
    node = NodeState(id=0, name="demo-n-0", controller=True, broker=True, health=NodeHealth.READY)
    at_rest = NodesView(
        bodies={}, members=[UpgradeNode(node=node, why_target=changes)], upgrade=latest, target="t"
    ).at_rest
    objects, kafka = await load_objects(world, cluster), KafkaView(identity=read_identity(world))
    view = await finalise_features(world.context, cluster, objects, world.connect(), kafka, (), at_rest=at_rest)
    if view.features is not None:
        world.merge(DEMO, {"status": {"features": [one.manifest() for one in view.features]}})
    if view.finalized:
        world.merge(DEMO, {"status": {"finalize": view.finalized}})


def list_left(world: World) -> list[str]:
    return [feature["name"] for feature in world.status(DEMO)["features"]]


@pytest.mark.parametrize("since", [None, UpgradePhase.COMPLETE, UpgradePhase.ROLLED_BACK, UpgradePhase.REVERTED])
async def test_levels_are_left_and_can_be_raised_whatever_has_been_changed_since(
    world: World, since: UpgradePhase | None
) -> None:
    await finalise(world, since)
    assert list_left(world) == ["metadata.version", "share.version"]
    ask_to_finalise(world)
    await finalise(world, since)
    assert list_left(world) == []
    assert read_levels(world) == {"metadata.version": (33, 33), "share.version": (2, 2), "kraft.version": (1, 1)}
    assert read_identity(world).format_version == "4.4.0", "no older version can read the metadata"


async def test_what_is_raised_by_itself_is_named_before(world: World) -> None:
    world.merge(DEMO, {"spec": {"upgrade": {"finalize": "AfterSoak"}}})
    await finalise(world, UpgradePhase.PROGRESSING)
    assert "features" not in world.status(DEMO)
    await finalise(world, UpgradePhase.COMPLETE)
    assert world.status(DEMO)["features"][0] == {
        "name": "metadata.version",
        "level": 30,
        "to": 33,
        "irreversible": True,
    }
    assert (read_levels(world)["metadata.version"], read_identity(world).format_version) == ((30, 33), "4.3.1")
    await finalise(world, UpgradePhase.COMPLETE)
    assert (list_left(world), read_levels(world)["metadata.version"], read_identity(world).format_version) == (
        [],
        (33, 33),
        "4.4.0",
    )


async def test_a_spec_that_is_put_back_when_levels_have_been_named_keeps_them(world: World) -> None:
    world.merge(DEMO, {"spec": {"upgrade": {"finalize": "AfterSoak"}}})
    await finalise(world, UpgradePhase.COMPLETE)
    world.merge(DEMO, {"spec": {"version": "4.3.1"}})
    await finalise(world, UpgradePhase.COMPLETE, changes="image 4.3.1")
    assert read_levels(world)["metadata.version"] == (30, 33)


async def test_levels_that_somebody_raised_by_hand_rule_older_versions_out_before_a_node_gets_one(world: World) -> None:
    world.kafka.features["metadata.version"] = 33
    world.merge(DEMO, {"spec": {"version": "4.3.1"}})
    with pytest.raises(ChangedError):
        await finalise(world, UpgradePhase.PROGRESSING)
    _, problem = target_version(world.resource(DEMO).spec, read_identity(world))
    assert problem is not None
    assert problem.reason is Reason.VERSION_NOT_REACHABLE


async def test_a_word_that_comes_while_nodes_wait_for_a_window_is_heard(world: World) -> None:
    ask_to_finalise(world)
    await finalise(world)
    await finalise(world, changes="image of the next release")
    assert list_left(world) == []


async def test_nothing_is_raised_while_nodes_are_upgraded_or_about_to_go_back_to_an_older_version(world: World) -> None:
    await finalise(world)
    ask_to_finalise(world)
    await finalise(world, UpgradePhase.PROGRESSING)
    world.merge(DEMO, {"spec": {"version": "4.3.1"}})
    await finalise(world, changes="image 4.3.1")
    assert read_levels(world)["metadata.version"] == (30, 33)
    assert list_left(world) == ["metadata.version", "share.version"]


async def test_a_word_for_which_there_was_nothing_to_do_does_not_hold_for_later_upgrades(world: World) -> None:
    set_levels(world, {"metadata.version": (30, 30)})
    ask_to_finalise(world, "early")
    await finalise(world)
    set_levels(world, LEVELS)
    await finalise(world)
    await finalise(world)
    assert list_left(world) == ["metadata.version", "share.version"]


async def test_the_annotation_of_an_earlier_upgrade_raises_nothing_when_it_is_restored_without_the_status(
    world: World,
) -> None:
    ask_to_finalise(world, "last-year")
    await record_past_requests(world.context, world.resource(DEMO))
    await finalise(world)
    await finalise(world)
    assert list_left(world) == ["metadata.version", "share.version"]
    ask_to_finalise(world, "today")
    await record_past_requests(world.context, world.resource(DEMO))
    await finalise(world)
    assert list_left(world) == []


async def test_the_first_annotation_on_a_running_cluster_is_a_request(world: World) -> None:
    world.merge(DEMO, {"status": {"nodes": list_ready_nodes("n", 1)}})
    await finalise(world)
    ask_to_finalise(world)
    await record_past_requests(world.context, world.resource(DEMO))
    await finalise(world)
    assert list_left(world) == []


async def test_levels_are_not_raised_while_a_node_is_away_and_the_older_version_stays_possible(world: World) -> None:
    """An upgrade completes without a replaced broker, which Kafka still has registered with its previous version."""
    await finalise(world)
    ask_to_finalise(world)
    cluster, kafka = world.resource(DEMO), KafkaView(identity=read_identity(world))
    objects = await load_objects(world, cluster)
    view = await finalise_features(
        world.context, cluster, objects, world.connect(), kafka, (), at_rest=True, unready=["demo-b-104"]
    )
    (problem,) = view.problems
    assert (problem.waiting, problem.message) == (
        True,
        "Sluice will raise the feature levels when all nodes are ready. Waiting for demo-b-104",
    )
    assert (read_levels(world), read_identity(world).format_version, view.finalized) == (LEVELS, "4.3.1", None)
