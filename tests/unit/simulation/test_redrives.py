"""Redrives that meet."""

from harness.simulation.history import story
from harness.simulation.kafka import NewRecord
from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER_REF, ExternalCluster
from harness.simulation.subjects.replays.workers import ReplayWorkers


def test_a_second_redrive_of_a_groups_dead_letters_waits_for_the_first():
    with story("redrives", 1) as simulation:
        simulation.redrives.redrive_side_by_side(kind="spring", then=60)
        records = simulation.kafka.topics["tasks-spring"].partitions[0].records()
        assert len(records) == 2 * len({record.value for record in records})


def test_group_redrive_sends_what_waits_and_then_nothing():
    with story("redrives", 1) as simulation:
        simulation.redrives.redrive_by_command(kind="spring")
        simulation.redrives.redrive_by_command(kind="spring")
        first, second = (one for one in simulation.notices if one.source == "command")
        assert (first.type, second.type) == ("0", "0")
        assert "no dead letters are waiting" in second.text


def test_invalid_records_follow_a_copy_into_the_partitions_of_their_keys():
    with story("letters", 1) as simulation:
        simulation.routes.move_and_send_on(partitions=7, partitioner="Murmur2")
        assert sum(bool(one.records()) for one in simulation.kafka.topics["customers-1-v2"].partitions[3:]) > 1


def test_group_redrive_names_the_trial_that_took_the_dead_letters():
    with story("letters", 1) as simulation:
        simulation.routes.redrive(kind="Spring", of_origin=None, to="wider", of_target=None, by_group=True)
        *_, command = (one for one in simulation.notices if one.source == "command")
        assert "by ReplayJob shop/orders-1, which sent 9 records to orders-1-retry" in command.text


def make_shop(simulation, *origins):
    """A group ``billing`` with a dead letter from each origin."""
    for name in ("orders", "staging", "letters"):
        simulation.apply("Topic", "shop", name, {"clusterRef": CLUSTER_REF, "partitions": 1, "replicas": 1})
    group = {"clusterRef": CLUSTER_REF, "topics": ["orders"], "deadLetters": {"topic": "letters", "format": "Connect"}}
    simulation.apply("ConsumerGroup", "shop", "billing", group)
    simulation.wait(20)
    for origin in origins:
        headers = (("__connect.errors.topic", origin.encode()), ("__connect.errors.partition", b"0"))
        simulation.kafka.produce("letters", 0, NewRecord("k", "v", headers))


def run_and_delete_trial(simulation):
    """Send the dead letters to ``staging``, and return the phase in which the ReplayJob has ended."""
    redrive = {"format": "Connect", "topics": [{"origin": "orders", "target": "staging"}], "onUnroutable": "Skip"}
    spec = {"mode": "Redrive", "source": {"topic": "letters"}, "redrive": redrive, "provenance": "Headers"}
    attempt = simulation.workers.create("trial", spec)
    simulation.wait(90)
    phase = attempt.phase
    assert simulation.workers.remove(attempt)
    simulation.wait(30)
    return phase


def test_group_show_names_the_trial_that_took_the_dead_letters_after_it_is_deleted():
    with Simulation([ExternalCluster, ReplayWorkers], 1) as simulation:
        make_shop(simulation, "orders", "orders")
        assert run_and_delete_trial(simulation) == "Completed"
        shown = simulation.command("group", "show", "billing", "-n", "shop").stdout
        assert "0 records are waiting in letters\nHandled by:    ReplayJob shop/trial, which sent 2 records to" in shown


def test_a_dead_letter_that_a_deleted_redrive_has_skipped_still_waits():
    with Simulation([ExternalCluster, ReplayWorkers], 1) as simulation:
        make_shop(simulation, "orders", "payments")
        assert [run_and_delete_trial(simulation) for _ in range(2)] == ["Completed", "AlreadyCompleted"]
        shown = simulation.command("group", "show", "billing", "-n", "shop").stdout
        assert "1 record is waiting" in shown
