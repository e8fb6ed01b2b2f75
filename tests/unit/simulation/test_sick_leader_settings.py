"""Changes of min.insync.replicas and pauses, while a leader is sick or is kept stopped."""

from harness.simulation.history import story
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from harness.simulation.subjects.sickness.producers import TOPIC

SEED = 3
MIN_ISR = "min.insync.replicas"
ORDERS = CLUSTER._replace(kind="Topic", name=TOPIC)


def lower_topic_minimum(simulation):
    assert simulation.apply(*ORDERS, {"clusterRef": CLUSTER_REF, "config": {MIN_ISR: "1", "segment.ms": "86400000"}})


def has_lowered_topic(simulation):
    return simulation.kafka.topics[TOPIC].config.get(MIN_ISR) == "1"


def list_eligible(simulation, leader):
    return [set(one.eligible) for one in simulation.stops.list_alone(leader) if one.topic.name == TOPIC]


def test_a_topics_minimum_waits_until_its_sick_leader_has_restarted():
    with story("sickness", SEED) as simulation, simulation.sick.episode():
        leader = simulation.sick.make_sick(0)

        lower_topic_minimum(simulation)

        simulation.cluster.run_for(20)
        assert simulation.get_condition(ORDERS)["reason"] == "MinInSyncChangeRefused"
        assert all(list_eligible(simulation, leader))
        assert simulation.kafka.topics[TOPIC].config["segment.ms"] == "86400000"

        simulation.sick.request_restart(leader)

        assert simulation.cluster.run_for(400, lambda: has_lowered_topic(simulation))


def test_a_change_waits_even_before_the_status_reports_the_sick_leader():
    with story("sickness", SEED) as simulation, simulation.sick.episode():
        leader = simulation.cluster.list_brokers()[0]
        simulation.operator_stays_away = True
        simulation.operator.kill()
        lower_topic_minimum(simulation)
        simulation.cluster.config[MIN_ISR] = "1"
        simulation.cluster.apply()
        simulation.producers.makes_sick = lambda process: process.id == leader
        assert simulation.cluster.run_for(100, lambda: list_eligible(simulation, leader))
        simulation.operator_stays_away = False

        simulation.start_operator()

        assert simulation.cluster.run_for(100, lambda: simulation.sick.is_reported(leader))
        assert simulation.get_condition(ORDERS)["reason"] == "MinInSyncChangeRefused"
        assert simulation.kafka.default_config[MIN_ISR] == "2"
        assert all(list_eligible(simulation, leader))


def test_a_confirmation_applies_only_to_its_topic_and_value():
    with story("sickness", SEED) as simulation, simulation.sick.episode():
        cluster, leader = simulation.cluster, simulation.sick.make_sick(0)
        lower_topic_minimum(simulation)
        cluster.config[MIN_ISR] = "1"
        cluster.fields["failover"] = {"allowMinInSyncReplicas": {TOPIC: "1", "*": "3"}}

        cluster.apply()

        assert cluster.run_for(100, lambda: has_lowered_topic(simulation))
        assert not any(list_eligible(simulation, leader))
        assert simulation.kafka.default_config[MIN_ISR] == "2"
        assert '"*": "1" in spec.failover.allowMinInSyncReplicas' in simulation.get_condition(CLUSTER)["message"]


def test_a_paused_cluster_says_how_to_start_the_broker_that_it_keeps_stopped():
    with story("sickness", SEED) as simulation, simulation.sick.episode("Restart"):
        name = f"demo-nodes-{simulation.sick.keep_stopped(1)}"
        command = f"kubectl -n {CLUSTER.namespace} scale statefulset {name} --replicas=1"

        simulation.annotate(CLUSTER, {"sluice.dev/paused": "true"})

        simulation.cluster.run_for(10)
        assert simulation.get_condition(CLUSTER)["reason"] == "Paused"
        assert command in simulation.get_condition(CLUSTER)["message"]
        assert command in " ".join(simulation.command("doctor", CLUSTER.name, "-n", CLUSTER.namespace).output.split())
        simulation.producers.reset()

        simulation.kubernetes.merge("StatefulSet", CLUSTER.namespace, name, {"spec": {"replicas": 1}})

        assert simulation.cluster.run_for(100, lambda: command not in simulation.get_condition(CLUSTER)["message"])
        simulation.annotate(CLUSTER, {"sluice.dev/paused": None})
