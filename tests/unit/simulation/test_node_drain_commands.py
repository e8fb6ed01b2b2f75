"""Stories of ``kubectl sluice node drain``, ``undrain`` and ``remove``."""

import json
import shlex
from contextlib import contextmanager
from datetime import UTC, datetime

import jsonpatch
import pytest
import yaml

from harness.simulation.history import story
from harness.simulation.simulation import INTERRUPTED
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.production.requests import DRAIN, read_audit, run_node_command
from sluice.plan.doctor.node_requests import diagnose_node_requests

ONE_BROKER_IN_RACK_C = 29
"""The seed of a cluster with four brokers, and a pool for each of three racks."""


@contextmanager
def cluster_with(brokers):
    """Three combined nodes, and a pool of brokers."""
    with story("operations", 1) as simulation:
        simulation.cluster.begin_episode(brokers=brokers)
        yield simulation


def read_annotation(simulation):
    return simulation.get(CLUSTER)["metadata"]["annotations"].get(DRAIN)


def list_entries(simulation):
    simulation.wait(1)
    return [(one["fact"], one["node"], one.get("by")) for one in read_audit(simulation.kafka)]


def test_a_broker_is_drained_shown_as_drained_and_undrained_with_an_audit_entry_for_each():
    with cluster_with(brokers=1) as simulation:
        drained = run_node_command(simulation, "drain", "demo-brokers-100")
        assert drained.exit_code == 0
        assert "moving replicas off demo-brokers-100" in drained.stderr
        assert not simulation.kafka.list_partitions(100)
        assert "demo-brokers-100: ready, broker, drained" in simulation.command("status", "-n", "kafka").stdout
        [finding] = diagnose_node_requests(simulation.get(CLUSTER), datetime.now(UTC))
        assert (finding.reason, finding.next) == ("BrokerDrained", "kubectl sluice node undrain demo 100 -n kafka")
        assert run_node_command(simulation, "drain", 100).exit_code == 0, "a second time changes nothing"

        undrained = run_node_command(simulation, "undrain", 100, user="bob")
        assert (undrained.exit_code, undrained.stdout) == (0, "demo-brokers-100 is no longer drained\n")
        assert simulation.kafka.list_partitions(100)
        assert read_annotation(simulation) is None
        assert list_entries(simulation) == [("DrainRequested", 100, "nora"), ("UndrainRequested", 100, "bob")]


def test_a_drain_keeps_the_id_that_somebody_adds_between_its_read_and_its_write():
    with cluster_with(brokers=2) as simulation:
        server = simulation.kubernetes
        before_write = server.before_write

        async def let_bob_come_first(request):
            if request.user["username"] == "nora":
                server.before_write = before_write
                await server.kubectl("bob").annotate(*CLUSTER, {DRAIN: "101"})
            before_write(request)

        server.before_write = let_bob_come_first
        assert run_node_command(simulation, "drain", 100).exit_code == 0
        assert read_annotation(simulation) == "100,101"
        assert sorted(list_entries(simulation)) == [("DrainRequested", 100, "nora"), ("DrainRequested", 101, "bob")]


def test_each_change_of_the_annotation_has_one_entry_wherever_the_operator_dies():
    with cluster_with(brokers=1) as simulation:
        deaths = range(1, 7)
        for writes in deaths:
            simulation.operator.writes_left = writes
            assert simulation.annotate(CLUSTER, {DRAIN: "100" if writes % 2 else None}, user=f"user-{writes}")
            simulation.cluster.wait(time="30s")
            simulation.cluster.end_episode()
        assert [entry[2] for entry in list_entries(simulation)] == [f"user-{writes}" for writes in deaths]


def test_a_drain_continues_after_ctrl_c_and_after_a_timeout():
    with cluster_with(brokers=1) as simulation:
        interrupted = run_node_command(simulation, "drain", 100, ctrl_c=2)
        assert interrupted.exit_code == INTERRUPTED
        assert "the request continues. To end the drain, run: kubectl sluice node undrain" in interrupted.stderr
        late = run_node_command(simulation, "remove", 100, "--timeout=2s")
        assert (late.exit_code, late.stdout) == (3, "")
        assert "replicas left" in late.stderr
        assert run_node_command(simulation, "drain", 100).exit_code == 0


def test_a_drain_that_the_other_brokers_cannot_take_over_fails_and_says_that_the_request_remains():
    with cluster_with(brokers=0) as simulation:
        refused = run_node_command(simulation, "drain", 1)
        assert refused.exit_code == 1
        assert "higher replication factor" in refused.stderr
        assert "The request remains" in refused.stderr
        assert run_node_command(simulation, "undrain", 1).exit_code == 0


def test_a_broker_that_is_down_is_undrained_without_waiting_for_its_return():
    with cluster_with(brokers=1) as simulation:
        run_node_command(simulation, "drain", 100)
        simulation.outages.lose_machine(node=100, time="20m")
        simulation.cluster.wait(time="30s")
        result = run_node_command(simulation, "undrain", 100, "--timeout=1m")
        assert result.exit_code == 0
        assert "The broker is down" in result.stdout
        simulation.cluster.wait(time="2h")


def test_the_printed_change_removes_a_broker_from_the_middle_of_its_pool_and_applies_only_once():
    with cluster_with(brokers=3) as simulation:
        before = simulation.get(CLUSTER)["spec"]
        result = run_node_command(simulation, "remove", 101)
        assert result.exit_code == 0
        assert simulation.get(CLUSTER)["spec"] == before
        [for_git] = yaml.safe_load(result.stdout.split("\n\n")[1])["spec"]["nodePools"]
        assert for_git == {"name": "brokers", "replicas": 2, "removedIds": [101]}
        assert "If you remove another broker first, run this command again" in result.stdout
        words = shlex.split(next(line for line in result.stdout.splitlines() if "kubectl patch" in line))
        patch = json.loads(words[words.index("-p") + 1])
        assert patch == json.loads(run_node_command(simulation, "remove", 101, "-o", "json").stdout)

        simulation.cluster.pools["brokers"] |= {"replicas": 2, "removedIds": [101]}
        patched = jsonpatch.apply_patch(simulation.get(CLUSTER), patch)["spec"]
        simulation.cluster.apply()
        assert simulation.get(CLUSTER)["spec"] == patched
        with pytest.raises(jsonpatch.JsonPatchTestFailed):
            jsonpatch.apply_patch(simulation.get(CLUSTER), patch)
        simulation.cluster.expect("it is removed", lambda: 101 not in simulation.kafka.brokers, seconds=600)
        simulation.cluster.end_episode()
        assert simulation.cluster.list_brokers() == [0, 1, 2, 100, 102]
        assert run_node_command(simulation, "undrain", 101).exit_code == 0
        assert read_annotation(simulation) is None
        assert list_entries(simulation) == [("DrainRequested", 101, "nora")]


def test_a_removed_broker_is_undrained_by_its_name_or_the_name_of_its_pod():
    with cluster_with(brokers=3) as simulation:
        assert simulation.annotate(CLUSTER, {DRAIN: "101,102"})
        simulation.cluster.pools["brokers"] |= {"replicas": 1, "removedIds": [101, 102]}
        simulation.cluster.apply()

        def are_removed():
            return [node["id"] for node in simulation.get_status(CLUSTER)["nodes"]] == [0, 1, 2, 100]

        simulation.cluster.expect("both are removed", are_removed, seconds=1200)
        for wrong in ("other-brokers-101", "demo-brokers-1101"):
            assert run_node_command(simulation, "undrain", wrong).exit_code == 1
        assert read_annotation(simulation) == "101,102"
        by_name = run_node_command(simulation, "undrain", "demo-brokers-101")
        assert (by_name.exit_code, read_annotation(simulation)) == (0, "102")
        assert "demo has no node 101" in by_name.stdout
        by_pod = run_node_command(simulation, "undrain", "pod/demo-brokers-102-0")
        assert (by_pod.exit_code, read_annotation(simulation)) == (0, None)


def test_the_last_broker_of_a_pool_goes_with_its_pool_and_a_controller_is_not_even_drained():
    with cluster_with(brokers=1) as simulation:
        refused = run_node_command(simulation, "remove", 1)
        assert (refused.exit_code, read_annotation(simulation)) == (1, None)
        assert "you can't choose which controller is removed" in refused.stderr
        result = run_node_command(simulation, "remove", 100)
        assert "delete the pool brokers from spec.nodePools" in result.stdout
        assert '{"op":"remove","path":"/spec/nodePools/1"}' in result.stdout


def test_the_last_broker_of_a_rack_is_not_drained_but_the_refusal_has_the_change_that_gives_the_rack_up():
    with story("production", ONE_BROKER_IN_RACK_C) as simulation:
        kafka, run = simulation.kafka, simulation.node_requests.run
        [node] = [broker.id for broker in kafka.brokers.values() if broker.rack == "c"]
        for_script = run("remove", node, "-o", "json")
        assert (for_script.exit_code, for_script.stdout) == (1, ""), "no script may give up a rack unasked"
        refused = run("remove", node)
        assert (refused.exit_code, refused.stdout) == (1, "")
        assert "no other broker in rack c would remain" in refused.stderr
        assert "delete the pool brokers-c from spec.nodePools" in refused.stderr
        assert kafka.list_partitions(node)

        words = shlex.split(next(line for line in refused.stderr.splitlines() if "kubectl patch" in line))
        patched = jsonpatch.apply_patch(simulation.get(CLUSTER), json.loads(words[words.index("-p") + 1]))
        simulation.kubernetes.merge(*CLUSTER, {"spec": patched["spec"]})
        simulation.cluster.settle()
        assert node not in kafka.brokers
        assert run("undrain", node).exit_code == 0
        simulation.cluster.settle()
        assert simulation.cluster.apply(), "the rack returns, because the last checks compare the cluster with Git"


def test_a_node_that_is_only_a_controller_cannot_be_drained():
    with story("production", 3) as simulation:
        result = run_node_command(simulation, "drain", 0)
        assert (result.exit_code, read_annotation(simulation)) == (1, None)
        assert "is only a controller" in result.stderr
        assert simulation.annotate(CLUSTER, {DRAIN: "0"}) is None
