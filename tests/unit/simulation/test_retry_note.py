"""Only the user of a command is told how to try a replay again without a manifest."""

import pytest

from harness.simulation.kafka import NewRecord
from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER_REF, ExternalCluster
from harness.simulation.subjects.replays.episodes import KEEP
from harness.simulation.subjects.replays.workers import ReplayWorkers
from tests.unit.simulation.advice import Reader

SPEC = {"clusterRef": CLUSTER_REF, "source": {"topic": "orders"}, "target": {"topic": "found"}}
NOTE = "repeat the command that created this ReplayJob"


@pytest.fixture
def simulation():
    with Simulation([ExternalCluster, ReplayWorkers], 1) as running:
        running.kafka.create_topic("orders", 1, KEEP)
        running.kafka.create_topic("found", 1, KEEP | {"cleanup.policy": "compact"})
        running.kafka.produce("found", 0, NewRecord("a", "0"))
        running.kafka.produce("orders", 0, NewRecord("a", "1"), NewRecord("b", "2"))
        yield running


@pytest.mark.parametrize(
    ("verb", "labels", "has_note"),
    [("create", {}, True), ("apply", {}, False), ("create", {"kustomize.toolkit.fluxcd.io/name": "shop"}, False)],
)
def test_a_refused_replay_has_the_note_unless_it_came_from_a_manifest(simulation, verb, labels, has_note):
    metadata = {"namespace": "shop", "name": "again", "labels": labels}
    body = {"apiVersion": "sluice.dev/v1alpha1", "kind": "ReplayJob", "metadata": metadata, "spec": SPEC}
    simulation.kubectl(verb, body)
    assert (NOTE in Reader(simulation).run("replay watch again", exit_code=1)) is has_note


def test_a_success_has_no_note_and_its_duration_doesnt_follow_the_skipped_records(simulation):
    reader = Reader(simulation)
    reader.run("replay create again --cluster kafka/demo --source orders --target found --accept-reordering --key a")
    told = reader.run("replay watch again")
    assert NOTE not in told
    assert "s, 1 not selected (the replay succeeded" in told
