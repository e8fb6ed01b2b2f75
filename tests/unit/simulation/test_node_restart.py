"""Stories of ``kubectl sluice node restart``, in a cluster of three combined nodes and one broker."""

from contextlib import contextmanager
from unittest.mock import patch

import pytest

from harness.simulation.history import story
from harness.simulation.simulation import INTERRUPTED
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.operations.nodes import Behavior, read_image
from harness.simulation.subjects.production.requests import RESTART, read_audit, run_node_command
from sluice.api.cluster import MessagingClusterStatus
from sluice.engine.runtime import conditions
from sluice.engine.runtime.measurements import clear_measured_fields


@contextmanager
def small_cluster():
    with story("operations", 1) as simulation:
        simulation.cluster.begin_episode()
        simulation.kafka.create_topic("payments", 4, {}, replicas=3)
        yield simulation


def restart(simulation, node, *flags, **options):
    return run_node_command(simulation, "restart", node, *flags, **options)


def read_record(simulation):
    return simulation.get_status(CLUSTER).get("restart", {})


def list_restarted(simulation):
    return [one.node for one in simulation.cluster.restarts]


def list_entries(simulation):
    return [(one["fact"], one.get("by"), one["message"]) for one in read_audit(simulation.kafka)]


def wait_for_end(simulation):
    def has_ended():
        status = simulation.get_status(CLUSTER)
        return status.get("restart", {}).get("state") == "Restarted" and "nodeAudit" not in status

    simulation.cluster.expect("the restart ends", has_ended, seconds=600)


def hold_back(simulation):
    """Node 1 falls behind, so that no other broker may stop."""
    simulation.cluster.nodes.lagging.add(1)
    simulation.kafka.fall_behind(1, missing_bytes=2**20)


def test_a_node_is_restarted_by_the_name_of_its_pod_and_the_audit_log_has_the_user_and_the_reason():
    with small_cluster() as simulation:
        simulation.cluster.nodes.usual.first_start = 5  # longer than the command's pause between two looks
        result = restart(simulation, "pod/demo-nodes-2-0", "--reason", "it leaks file handles")
        assert (result.exit_code, result.stdout) == (0, "demo-nodes-2 has restarted, and has caught up\n")
        assert "restarting demo-nodes-2" in result.stderr
        wait_for_end(simulation)
        assert list_restarted(simulation) == [2]
        message = "demo-nodes-2 was restarted at the request of nora: it leaks file handles"
        assert list_entries(simulation) == [("NodeRestarted", "nora", message)]


def test_a_node_restarts_once_and_is_audited_once_wherever_the_operator_dies():
    with small_cluster() as simulation:
        deaths = range(1, 15)
        for writes in deaths:
            simulation.operator.writes_left = writes
            assert simulation.annotate(CLUSTER, {RESTART: f"100 death-{writes}"}, user="ann")
            simulation.wait(0.5)
            simulation.cluster.expect("it is seen", lambda n=writes: f"death-{n}" in str(read_record(simulation)), 60)
            wait_for_end(simulation)
            simulation.cluster.end_episode()
        assert list_restarted(simulation) == [100] * len(deaths)
        assert [entry[:2] for entry in list_entries(simulation)] == [("NodeRestarted", "ann")] * len(deaths)


def test_a_restart_that_the_gate_holds_back_says_why_refuses_a_second_request_and_can_be_withdrawn():
    with small_cluster() as simulation:
        hold_back(simulation)
        waiting = restart(simulation, 0, "--timeout=10s")
        assert waiting.exit_code == 3
        assert "these partitions would have too few in-sync replicas" in waiting.stderr
        assert simulation.is_ready(CLUSTER)
        assert "The restart of demo-nodes-0 is waiting" in simulation.get_condition(CLUSTER)["message"]
        assert "waiting for its requested restart" in simulation.command("status", "-n", "kafka").stdout

        again = restart(simulation, 0, ctrl_c=3)
        assert again.exit_code == INTERRUPTED
        assert "already waiting" in again.stderr
        assert "the request continues" in again.stderr
        other = restart(simulation, 2, user="bob")
        assert other.exit_code == 1
        assert "kubectl sluice node restart demo 0 --cancel -n kafka" in other.stderr
        assert simulation.annotate(CLUSTER, {RESTART: "2 by-hand"}) is None

        assert restart(simulation, 2, "--cancel").exit_code == 1
        assert restart(simulation, 0, "--cancel").exit_code == 0
        simulation.cluster.nodes.let_catch_up(1)
        simulation.cluster.wait(time="15m")
        assert read_record(simulation)["state"] == "Withdrawn"
        assert (list_restarted(simulation), list_entries(simulation)) == ([], [])


def test_a_waiting_restart_survives_that_git_puts_its_own_request_back():
    with small_cluster() as simulation:
        simulation.annotate(CLUSTER, {RESTART: "100 in-git"}, user="argo")
        wait_for_end(simulation)
        hold_back(simulation)
        assert restart(simulation, 0, "--no-wait").exit_code == 0
        assert simulation.annotate(CLUSTER, {RESTART: "100 in-git"}, user="argo")
        simulation.cluster.nodes.let_catch_up(1)
        wait_for_end(simulation)
        assert list_restarted(simulation) == [100, 0]
        assert [entry[1] for entry in list_entries(simulation)] == ["argo", "nora"]


def test_the_annotation_restarts_nothing_in_a_cluster_that_was_restored_without_its_status():
    with small_cluster() as simulation:
        restart(simulation, 100)
        wait_for_end(simulation)
        simulation.operator.kill()
        simulation.kubernetes.merge(*CLUSTER, {"status": None})
        simulation.cluster.wait(time="15m")
        assert read_record(simulation)["state"] == "Ignored"
        assert (list_restarted(simulation), len(list_entries(simulation))) == ([100], 1)


def test_a_restart_does_not_wait_for_the_audit_log_whose_entry_follows_later():
    with small_cluster() as simulation:
        simulation.kafka.refuses["CreateTopics"] = "POLICY_VIOLATION"
        assert restart(simulation, 100).exit_code == 0
        simulation.cluster.wait(time="3m")
        assert "not recorded in the audit log yet" in simulation.get_condition(CLUSTER)["message"]
        simulation.kafka.refuses.clear()
        simulation.start_operator()
        wait_for_end(simulation)
        assert len(list_entries(simulation)) == 1


def test_a_release_that_waits_for_its_maintenance_window_does_not_come_with_a_restart():
    with small_cluster() as simulation:
        cluster, nodes = simulation.cluster, simulation.cluster.nodes.processes
        cluster.apply(maintenanceWindows=[{"schedule": "0 0 29 2 *", "durationMinutes": 10}])
        before = read_image(nodes[100])
        simulation.operator_settings["broker_image"] = "registry.example/sluice:next-kafka-{version}"
        simulation.start_operator()
        cluster.wait(time="30s")
        assert restart(simulation, 100).exit_code == 0
        cluster.wait(time="15m")
        assert (list_restarted(simulation), read_image(nodes[100])) == ([100], before)
        assert "from another Sluice release" in simulation.get_condition(CLUSTER)["message"]


def test_restarts_during_a_soak_neither_spread_the_change_nor_roll_it_back():
    with small_cluster() as simulation:
        cluster, changed = simulation.cluster, Behavior()
        cluster.change_revision(changed)
        cluster.apply(upgrade={"canary": {"soakSeconds": 4000}, "soakSeconds": 0})
        cluster.expect("a canary soaks", lambda: cluster.restarts and cluster.restarts[0].back, seconds=120)
        canary = cluster.restarts[0].node
        for node in (100, *[canary] * 6):
            assert restart(simulation, node).exit_code == 0
        assert [node for node in cluster.list_nodes() if cluster.nodes.find_behavior(node) is changed] == [canary]
        cluster.end_episode()
        assert cluster.read_upgrade()["phase"] == "Complete"


def test_partitions_with_one_replica_pause_as_in_a_rolling_restart_and_the_command_says_so():
    with small_cluster() as simulation, patch.object(simulation.outages, "_list_protected", lambda _: []):
        simulation.kafka.create_topic("single", 4, {"min.insync.replicas": 1}, replicas=1)
        result = restart(simulation, 100)
        assert result.exit_code == 0
        assert "Writes to these partitions pause while demo-brokers-100 restarts" in result.stderr


def test_a_command_that_does_not_wait_shows_where_the_status_will_report_partitions_with_one_replica():
    with small_cluster() as simulation, patch.object(simulation.outages, "_list_protected", lambda _: []):
        simulation.kafka.create_topic("single", 4, {"min.insync.replicas": 1}, replicas=1)
        hold_back(simulation)
        result = restart(simulation, 0, "--no-wait")
        assert (result.exit_code, result.stdout) == (0, "requested a restart of demo-nodes-0\n")
        assert "if a partition on demo-nodes-0 has no spare replica" in result.stderr
        assert "get messagingcluster.sluice.dev demo -o 'jsonpath={.status.restart.warnings}' -n kafka" in result.stderr
        simulation.cluster.nodes.let_catch_up(1)
        wait_for_end(simulation)
        [warning] = read_record(simulation)["warnings"]
        assert "Writes to these partitions pause while demo-nodes-0 restarts" in warning


def test_a_request_that_an_older_crd_drops_from_the_status_restarts_nothing():
    write = conditions._patch

    async def drop_fields(context, resource, change):
        def rename(old):
            return {"unknown" if name == "restart" else name: value for name, value in change(old).items()}

        return await write(context, resource, rename)

    with small_cluster() as simulation, patch.object(conditions, "_patch", drop_fields):
        assert restart(simulation, 100, "--timeout=20s").exit_code == 3
        assert list_restarted(simulation) == []
        assert "the CRDs are older than the operator" in simulation.get_condition(CLUSTER)["message"]


@pytest.mark.parametrize("verb", ["restart", "drain", "remove"])
def test_a_request_that_cannot_work_fails_and_leaves_no_annotation(verb):
    with small_cluster() as simulation:
        before = simulation.get(CLUSTER)["metadata"]["annotations"]

        def fail(node, *flags):
            result = run_node_command(simulation, verb, node, *flags)
            assert result.exit_code == 1
            return result.stderr

        assert "Its nodes are 0 (demo-nodes-0), 1 (demo-nodes-1)" in fail(7)
        simulation.annotate(CLUSTER, {"sluice.dev/paused": "true"})
        assert "is paused" in fail(100)
        simulation.annotate(CLUSTER, {"sluice.dev/paused": None})
        simulation.operator.kill()
        assert "can't call the operator's webhook" in fail(100)
        # An older release has no webhook for these annotations, and its operator ignores them.
        for body in simulation.kubernetes.peek_all("MutatingWebhookConfiguration"):
            simulation.kubernetes.delete(body["kind"], None, body["metadata"]["name"])
        assert "older than this version of kubectl sluice" in fail(100)
        assert simulation.get(CLUSTER)["metadata"]["annotations"] == before


@pytest.mark.parametrize("verb", ["restart", "drain", "undrain", "remove"])
def test_the_nodes_of_an_external_cluster_are_not_handled(verb):
    with story("topics", 1) as simulation:
        result = run_node_command(simulation, verb, 1)
        assert (result.exit_code, result.stderr) == (
            1,
            "demo is an external cluster, so Sluice doesn't run its nodes\n",
        )


def test_a_restart_waits_for_a_lost_zone_and_a_drain_and_a_roll_do_not_repeat_it():
    with story("production", 3) as simulation:
        requests = simulation.node_requests
        requests.restart_without_zone(node=100, zone="c")
        assert read_record(simulation)["state"] == "Waiting"
        simulation.changes.scale(by=1)
        simulation.cluster.wait(time="15m")
        assert read_record(simulation)["state"] == "Restarted"
        requests.drain(node=100, verb="drain")
        requests.restart_during_roll(node=1, restarted=1)
        requests.put_old_request_back()
        requests.undrain(node=100)
        requests.restart(node=101, waits=True, death=4)


def test_status_shows_the_quorums_leader_as_the_active_controller_and_none_while_it_is_unmeasured():
    def list_active():
        lines = simulation.command("status", "-n", "kafka").stdout.splitlines()
        return [line.removeprefix("Nodes:").split()[0] for line in lines if line.endswith(", active controller")]

    with small_cluster() as simulation:
        for leader in (2, 1):
            simulation.kafka.active_controller = leader
            simulation.wait(90)
            assert list_active() == [f"demo-nodes-{leader}:"]
        status = MessagingClusterStatus.model_validate(simulation.get_status(CLUSTER))
        assert "activeController" not in str(clear_measured_fields(status).manifest())
