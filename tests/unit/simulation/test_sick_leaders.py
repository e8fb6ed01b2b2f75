"""Sick leaders in the simulation: each remedy, the limits of Sluice's own stops, and faults that only look alike."""

import pytest

from harness.simulation.history import story
from harness.simulation.subjects.cluster import CLUSTER

WITH_PROBE, WITH_FOUR_BROKERS, WITHOUT_PROBE = 1, 2, 3
"""Seeds."""


@pytest.mark.parametrize("remedy", ["none", "revert", "fix"])
def test_a_sick_canary_is_rolled_back_or_corrected(remedy):
    with story("sickness", WITHOUT_PROBE) as simulation:
        simulation.sick.upgrade_to_sick_canary(remedy=remedy, death=None)
        assert simulation.stops.all[1].at_stake


@pytest.mark.parametrize("death", [None, 3])
def test_a_sick_leader_restarts_on_request_but_not_by_default(death):
    with story("sickness", WITHOUT_PROBE) as simulation:
        simulation.sick.restart_sick_leader(broker=1, death=death)
        assert [stop.node for stop in simulation.stops.all] == [1]


def test_only_the_sick_leader_may_be_evicted():
    with story("sickness", WITH_PROBE) as simulation:
        simulation.sick.evict_sick_leader(broker=2)
        assert any("allows the eviction of demo-nodes-2" in notice.text for notice in simulation.notices)


def test_nothing_stops_a_sick_leader_without_an_eligible_replica():
    with story("sickness", WITHOUT_PROBE) as simulation:
        simulation.sick.lack_eligible_replica(broker=0)


@pytest.mark.parametrize(("seed", "death"), [(WITH_PROBE, None), (WITHOUT_PROBE, 2), (WITHOUT_PROBE, 3)])
def test_sluice_restarts_a_sick_leader_once_wherever_it_dies(seed, death):
    with story("sickness", seed) as simulation:
        simulation.sick.cure_by_restart(broker=0, death=death)
        assert len(simulation.stops.all) == len(simulation.get_status(CLUSTER)["sickLeaderStops"]) == 1


@pytest.mark.parametrize(("seed", "death"), [(WITH_PROBE, None), (WITHOUT_PROBE, 2)])
def test_a_sick_leader_that_sluice_may_stop_is_the_first_to_get_a_change(seed, death):
    with story("sickness", seed) as simulation:
        simulation.sick.cure_by_change(broker=1, death=death)
        assert [stop.node for stop in simulation.stops.all].count(1) == 1
        assert "sickLeaderStops" not in simulation.get_status(CLUSTER)


def test_by_default_a_change_does_not_stop_a_sick_leader():
    with story("sickness", WITHOUT_PROBE) as simulation, simulation.sick.episode():
        simulation.sick.make_sick(1)
        simulation.sick.change_brokers()
        simulation.cluster.run_for(300)
        assert 1 not in [stop.node for stop in simulation.stops.all]


def test_a_leader_that_serves_its_followers_only_a_trickle_is_restarted():
    with story("sickness", WITHOUT_PROBE) as simulation:
        simulation.sick.serve_trickle(broker=1)
        assert [stop.node for stop in simulation.stops.automatic] == [1]


@pytest.mark.parametrize("newcomer", ["idle", "empty"])
def test_a_new_broker_among_its_followers_does_not_hide_a_sick_leader(newcomer):
    with story("sickness", WITHOUT_PROBE) as simulation:
        simulation.sick.sicken_grown_cluster(broker=1, brokers=6, newcomer=newcomer)
        assert [stop.node for stop in simulation.stops.automatic] == [1]


@pytest.mark.parametrize(("seed", "end"), [(WITH_FOUR_BROKERS, "request"), (WITHOUT_PROBE, "spec"), (9, "need")])
def test_a_broker_that_relapses_stays_stopped_until_it_is_wanted(seed, end):
    with story("sickness", seed) as simulation:
        simulation.sick.relapse(broker=1, death=None, end=end)
        assert len(simulation.stops.automatic) == 2


def test_a_stopped_broker_that_somebody_else_starts_is_not_stopped_again():
    """An earlier release of Sluice scales the StatefulSet up, and leaves the record in the status."""
    with story("sickness", WITHOUT_PROBE) as simulation, simulation.sick.episode("Restart"):
        node = simulation.sick.keep_stopped(1)
        simulation.producers.reset()
        simulation.kubernetes.merge("StatefulSet", CLUSTER.namespace, f"demo-nodes-{node}", {"spec": {"replicas": 1}})
        assert simulation.cluster.run_for(200, simulation.cluster.is_settled)
        assert not any(stop.get("keptStopped") for stop in simulation.get_status(CLUSTER)["sickLeaderStops"])


def test_other_brokers_take_over_the_replicas_of_a_broker_that_is_kept_stopped():
    with story("sickness", WITH_FOUR_BROKERS) as simulation, simulation.sick.episode("Restart"):
        node = simulation.sick.keep_stopped(1)
        simulation.producers.stop()
        simulation.cluster.pass_time(3600, jumps=(1800,))
        simulation.producers.start()
        orders = simulation.kafka.topics["orders"].partitions
        assert simulation.cluster.run_for(300, lambda: all(node not in one.replicas for one in orders))
        assert node not in simulation.cluster.nodes.processes
        simulation.sick.request_restart(node)


@pytest.mark.parametrize("seed", [WITH_PROBE, WITHOUT_PROBE])
def test_a_leader_that_refuses_the_operator_too_is_restarted_with_an_unknown_loss(seed):
    with story("sickness", seed) as simulation, simulation.sick.episode("Restart"):
        simulation.producers.refuses_operator = True
        simulation.sick.await_unasked_stop(simulation.sick.make_sick(0))
        assert any("their number is unknown" in notice.text for notice in simulation.notices)


def test_a_symptom_that_moves_only_alerts():
    with story("sickness", WITHOUT_PROBE) as simulation:
        simulation.sick.move_symptom(broker=0)
        assert any("may be overloaded" in notice.text for notice in simulation.notices)


@pytest.mark.parametrize("seed", [WITH_PROBE, WITHOUT_PROBE])
@pytest.mark.parametrize("fault", ["frozen", "stalled", "all stalled", "catching up"])
def test_trouble_of_followers_blames_and_stops_no_leader(seed, fault):
    with story("sickness", seed) as simulation:
        simulation.sick.trouble_followers(broker=1, fault=fault)
        assert not any("sick leader" in notice.text for notice in simulation.notices)


def test_the_eligible_replicas_are_read_again_just_before_the_stop():
    with story("sickness", WITHOUT_PROBE) as simulation, simulation.sick.episode():
        node = simulation.sick.make_sick(0)
        eligible = {partition: set(partition.eligible) for partition in simulation.stops.list_alone(node)}

        def lose_successors(_, budget):
            """Sluice closes the budget after its decision to restart the node."""
            if len(budget["spec"]["selector"].get("matchExpressions", ())) < expressions:
                for partition in eligible:
                    partition.eligible.clear()

        [budget] = simulation.kubernetes.peek_all("PodDisruptionBudget", CLUSTER.namespace)
        expressions = len(budget["spec"]["selector"]["matchExpressions"])
        simulation.kubernetes.watch(lose_successors, {"PodDisruptionBudget"})
        simulation.sick.request_restart(node)
        simulation.cluster.run_for(20)
        assert not any(partition.eligible for partition in eligible)
        assert not simulation.stops.all


def test_topics_are_reconciled_while_a_leader_is_sick():
    with story("sickness", WITHOUT_PROBE) as simulation, simulation.sick.episode():
        simulation.sick.make_sick(0)
        topic = CLUSTER._replace(kind="Topic", name="new")
        simulation.apply(*topic, {"clusterRef": {"name": CLUSTER.name}, "partitions": 3})
        assert simulation.cluster.run_for(30, lambda: simulation.is_ready(topic))
        assert "is a sick leader" in " ".join(simulation.command("status", "-n", CLUSTER.namespace).output.split())
