"""Stories of brokers that are drained. The subject's checks of replicas and cordons run beside each of them."""

from contextlib import contextmanager

from harness.simulation.history import story
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.production.drains import ANNOTATION
from sluice.api.objects import Key

CORDON = "cordoned.log.dirs"
WITHOUT_RACKS, IN_ZONES = 4, 30
"""Seeds of clusters with four brokers that have no racks, and with two brokers in each of three zones."""
ONE_ALONE_IN_ITS_ZONE = 8
"""The seed of a cluster with four brokers in three zones."""


@contextmanager
def story_with_drained_broker(seed):
    """A cluster whose last broker is drained, and that broker's id."""
    with story("production", seed) as simulation:
        node = simulation.cluster.list_brokers()[-1]
        simulation.drains.drain_broker(node=node)
        simulation.cluster.settle()
        assert read_drain(simulation, node) == {"state": "Drained", "replicas": 0, "cordoned": True}
        yield simulation, node


def read_drain(simulation, node):
    return next(one.get("drain") for one in simulation.get_status(CLUSTER)["nodes"] if one["id"] == node)


def read_message(simulation, type_="Ready"):
    return simulation.get_condition(CLUSTER, type_).get("message", "")


def list_placements(simulation):
    return {partition.place: list(partition.replicas) for partition in simulation.kafka.list_partitions()}


def test_a_drained_broker_stays_empty_and_a_finished_drain_costs_no_planning_and_no_write(monkeypatch):
    with story_with_drained_broker(IN_ZONES) as (simulation, node):
        simulation.drains.create_topic_beside_drains()
        simulation.replicas.rebalance()
        simulation.cluster.settle()
        assert not simulation.kafka.list_partitions(node)
        assert "is drained" in read_message(simulation)
        simulation.cluster.wait(time="3m")
        with monkeypatch.context() as patch:
            patch.delattr("sluice.engine.cluster.replicas.reassignment.plan_reassignment")
            changes, reconciled = len(simulation.kafka.journal), simulation.cluster.finished
            simulation.cluster.wait(time="15m")
        assert simulation.cluster.finished > reconciled
        assert simulation.cluster.is_settled()
        assert len(simulation.kafka.journal) == changes


def test_the_last_broker_of_a_zone_is_not_drained_until_the_other_one_is_undrained():
    with story_with_drained_broker(IN_ZONES) as (simulation, node):
        brokers = simulation.kafka.brokers
        [other] = [one.id for one in brokers.values() if one.rack == brokers[node].rack and one.id != node]
        before = list_placements(simulation)
        simulation.drains.drain_broker(node=other)
        simulation.cluster.wait(time="3m")
        assert list_placements(simulation) == before
        assert read_drain(simulation, other)["state"] == "Refused"
        assert simulation.is_ready(CLUSTER)
        assert "would be on fewer racks" in read_message(simulation, "Reconciling")
        simulation.drains.undrain_broker(which=0)
        simulation.cluster.settle()
        assert read_drain(simulation, other)["state"] == "Drained"


def test_undraining_a_broker_whose_drain_was_refused_at_once_moves_nothing():
    with story("production", ONE_ALONE_IN_ITS_ZONE) as simulation:
        kafka = simulation.kafka
        racks = [broker.rack for broker in kafka.brokers.values()]
        alone, *_ = (one.id for one in kafka.brokers.values() if racks.count(one.rack) == 1)
        # The broker has less than its share, so filling it would move some of these.
        others = [[one] for one in kafka.brokers if one != alone]
        for partition in kafka.create_topic("logs", placements=others * 8).partitions:
            partition.extra_bytes = 4 * 2**30
        simulation.cluster.wait(time="3m")
        before = list_placements(simulation)
        simulation.drains.drain_and_change_mind(node=alone)
        texts = [notice.text for notice in simulation.find_notices(CLUSTER)]
        assert any(f"broker {alone} can't be drained" in text for text in texts)
        assert not any("share of" in text for text in texts)
        assert read_drain(simulation, alone) is None
        assert list_placements(simulation).items() >= before.items(), "only the audit log is new"
        kafka.delete_topic("logs")


def test_a_lost_broker_is_drained_although_a_rolling_restart_waits_for_it():
    with story("production", WITHOUT_RACKS) as simulation:
        node = simulation.cluster.list_brokers()[-1]
        simulation.drains.drain_lost_broker_during_roll(node=node)
        assert not simulation.kafka.is_serving(node)
        assert read_drain(simulation, node)["state"] == "Drained"


def test_a_cordon_is_lifted_while_too_few_other_brokers_run():
    with story_with_drained_broker(WITHOUT_RACKS) as (simulation, node):
        simulation.outages.lose_machine(node=simulation.cluster.list_brokers()[0], time="20m")
        simulation.cluster.wait(time="3m")
        assert "only 2 other brokers are available" in read_drain(simulation, node)["whyNotCordoned"]
        assert not simulation.kafka.brokers[node].is_cordoned
        simulation.cluster.wait(time="2h")
        assert simulation.kafka.brokers[node].is_cordoned


def test_a_topic_that_needs_every_broker_is_created_and_the_drain_is_refused():
    with story_with_drained_broker(WITHOUT_RACKS) as (simulation, node):
        topic = Key("Topic", CLUSTER.namespace, "everywhere")
        simulation.apply(*topic, {"clusterRef": {"name": CLUSTER.name}, "replicas": 4})
        simulation.cluster.wait(time="15m")
        assert simulation.is_ready(topic)
        assert "everywhere (4)" in read_drain(simulation, node)["message"]
        assert read_drain(simulation, node)["replicas"], "it shows that the drain had begun, so an undrain would fill"
        simulation.edit(topic, {"replicas": 3})
        simulation.cluster.wait(time="15m")
        assert read_drain(simulation, node) == {"state": "Drained", "replicas": 0, "cordoned": True}


def test_a_broker_is_undrained_while_it_is_down():
    with story_with_drained_broker(WITHOUT_RACKS) as (simulation, node):
        simulation.drains.undrain_stopped_broker(node=node)
        assert not simulation.kafka.is_serving(node)
        assert simulation.kafka.brokers[node].config == {}
        assert read_drain(simulation, node) is None


def test_an_id_that_is_left_from_a_removal_does_not_drain_the_next_broker_with_that_id():
    with story_with_drained_broker(WITHOUT_RACKS) as (simulation, node):
        simulation.changes.scale(by=-1)
        simulation.cluster.wait(time="3m")
        assert simulation.kafka.unregistered_configs == {node: {}}
        assert f"lists id {node}, but the cluster has no such broker" in read_message(simulation)
        simulation.changes.scale(by=1)
        simulation.cluster.settle()
        assert read_drain(simulation, node)["state"] == "Ignored"
        assert simulation.kafka.list_partitions(node)


def test_a_cordon_that_kubernetes_knows_nothing_of_is_lifted_only_if_it_is_sluices():
    with story("production", WITHOUT_RACKS) as simulation:
        kafka, (*_, by_hand, from_before_a_restore) = simulation.kafka, simulation.cluster.list_brokers()
        kafka.set_broker_config({CORDON: "*"}, by_hand)
        kafka.set_broker_config({CORDON: "*", "sluice.cordoned": "true"}, from_before_a_restore)
        simulation.cluster.after_reconciliation.clear()  # the checks know of no cordons but Sluice's
        simulation.cluster.wait(time="3m")
        assert kafka.brokers[from_before_a_restore].config == {}
        simulation.drains.drain_broker(node=by_hand)
        simulation.cluster.settle()
        simulation.drains.undrain_broker(which=0)
        simulation.cluster.wait(time="3m")
        assert kafka.brokers[by_hand].config == {CORDON: "*"}
        assert "was set outside of Sluice" in read_message(simulation)
        kafka.set_broker_config({CORDON: None}, by_hand)


def test_one_of_two_drained_brokers_gives_its_replica_away_if_only_one_broker_has_room():
    with story("production", IN_ZONES) as simulation:
        kafka, cluster = simulation.kafka, simulation.cluster
        [first, _], [second, full], [third, also_full] = (
            [one.id for one in kafka.brokers.values() if one.rack == rack] for rack in "abc"
        )
        [partition] = kafka.create_topic("both", placements=[[first, second, third]]).partitions
        partition.extra_bytes = 2**30
        for node in (full, also_full):
            kafka.brokers[node].other_bytes = kafka.brokers[node].disk_bytes * 90 // 100 - kafka.count_used_bytes(node)
        simulation.drains.drain_broker(node=second)
        simulation.drains.drain_broker(node=first)
        cluster.wait(time="2h")
        assert first not in partition.replicas
        waiting = read_drain(simulation, second)
        assert (waiting["state"], waiting["cordoned"]) == ("Waiting", True)
        assert "can't be moved yet" in waiting["message"]
        kafka.brokers[full].other_bytes = kafka.brokers[also_full].other_bytes = 0


def test_a_change_of_the_replication_factor_waits_for_the_drain_and_avoids_the_broker():
    with story("production", WITHOUT_RACKS) as simulation:
        topic, node = Key("Topic", CLUSTER.namespace, "clicks"), simulation.kafka.topics["clicks"].partitions[0].leader
        simulation.changes.set_throttle(rate=5 * 2**20)
        simulation.drains.drain_broker(node=node)
        simulation.apply(*topic, {"clusterRef": {"name": CLUSTER.name}, "replicas": 3})
        for _ in range(2):
            simulation.cluster.wait(time="2h")
        assert simulation.is_ready(topic)
        assert not any("cordoned" in notice.text for notice in simulation.find_notices(topic))
        assert not simulation.kafka.list_partitions(node)


def test_an_annotation_that_cannot_be_read_ends_no_drain():
    with story_with_drained_broker(WITHOUT_RACKS) as (simulation, node):
        changes = {"metadata": {"annotations": {ANNOTATION: f"{node};"}}}
        simulation.kubernetes.merge(*CLUSTER, changes)  # as if the webhook were down
        simulation.cluster.wait(time="3m")
        assert read_drain(simulation, node)["state"] == "Drained"
        assert "must be a list of broker ids" in read_message(simulation)


def test_a_drained_node_with_both_roles_is_not_the_canary():
    with story("operations", 1) as simulation:
        simulation.drains.upgrade_beside_drained_broker(node=1, death=None)
        assert simulation.cluster.read_upgrade()["phase"] == "Complete"


def test_a_listed_broker_is_not_removed_while_another_drained_broker_would_have_to_take_its_replicas():
    with story("production", 139) as simulation:
        simulation.drains.drain_broker(node=102)
        simulation.drains.remove_drained_broker(adds_again=False)
        condition = simulation.get_condition(CLUSTER)
        assert condition["reason"] == "ScaleDownRefused"
        assert "broker 102 receives no replicas" in condition["message"]


def test_partitions_are_not_throttled_while_kafka_rejects_their_moves_for_a_stopped_brokers_cordon():
    with story("production", 155) as simulation:
        simulation.changes.set_throttle(rate=5 * 2**20)
        simulation.drains.undrain_stopped_broker(node=0)
        simulation.changes.replace_pool()
        simulation.changes.scale(by=3)
        simulation.cluster.pass_time(120, jumps=(20,))
        assert "Kafka rejects moves" in str(simulation.get_status(CLUSTER))
        orders = simulation.kafka.topics["orders"]
        entries = set(orders.config.get("leader.replication.throttled.replicas", "").split(",")) - {"", "0:2147483647"}
        assert {int(entry.split(":")[0]) for entry in entries} == {one.index for one in orders.partitions if one.moving}
