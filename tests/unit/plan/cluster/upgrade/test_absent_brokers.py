"""An upgrade goes on without brokers that were replaced, unless its own restarts lose them one after the other."""

from datetime import timedelta

from sluice.api.upgrade import UpgradePhase
from sluice.plan.cluster.nodes.node_and_kafka_state import KafkaState, PartitionState
from sluice.plan.cluster.restarts.restart_gate import RestartWait
from sluice.plan.cluster.upgrade.rollback_cause import list_disturbances
from sluice.plan.kafka_types import TopicPartition
from tests.unit.plan.cluster.upgrade.upgrade_fleet import Fleet

NO_MACHINE = "no machine has room"


def play_without_machines(fleet, homeless):
    """The next pods of these brokers fit no machine, and each is replaced an hour later. Returns the last decision."""
    for _ in range(300):
        decision = fleet.look()
        for node in (fleet.nodes[number] for number in homeless):
            if node.restarted and not node.trouble:
                node.trouble = NO_MACHINE
            elif node.trouble and not node.idle:
                node.idle, fleet.now = True, fleet.now + timedelta(hours=1)
    return decision


def make_fleet():
    return Fleet(["c"] * 3 + ["b"] * 8)


def test_an_upgrade_goes_on_without_one_broker_that_finds_no_machine_after_its_restart():
    fleet = make_fleet()
    play_without_machines(fleet, [4])
    assert fleet.record.phase is UpgradePhase.COMPLETE


def test_an_upgrade_waits_at_the_second_broker_that_does_not_come_back_from_its_restart():
    fleet = make_fleet()
    decision = play_without_machines(fleet, [4, 6, 8, 10])
    assert [node.id for node in fleet.nodes if node.trouble] == [4, 6]
    assert decision == RestartWait([f"node-{number} isn't ready: {NO_MACHINE}" for number in (4, 6)], blocked=True)
    for node in fleet.nodes:
        node.trouble, node.idle = "", False
    fleet.play(UpgradePhase.COMPLETE)
    assert {node.restarted for node in fleet.nodes} == {1}


def test_an_upgrade_goes_on_without_upgraded_brokers_whose_zone_is_lost_later():
    fleet = make_fleet()
    while not fleet.nodes[6].restarted:
        fleet.look()
    fleet.now += timedelta(hours=1)
    for node in fleet.nodes[3:6]:
        node.trouble, node.idle, node.made_at = "its machine is lost", True, fleet.now
    fleet.play(UpgradePhase.COMPLETE)


def test_a_rollback_goes_on_without_brokers_that_were_away_before_it_restarted_them():
    fleet = make_fleet()
    while not fleet.nodes[8].restarted:
        fleet.look()
    for node in fleet.nodes[3:6]:
        node.trouble, node.idle = "its machine is lost", True
    fleet.target = "old"
    fleet.play(UpgradePhase.REVERTED)


def test_idle_brokers_excuse_bad_measurements_only_if_the_probe_cannot_write_without_them():
    fleet = make_fleet()
    for node in fleet.nodes[4:6]:
        node.trouble, node.idle = NO_MACHINE, True

    def list_with_probe_on(*brokers):
        replicas = frozenset(brokers)
        probe = PartitionState(
            name=TopicPartition("sluice-probe", 0),
            replicas=replicas,
            isr=replicas - {4, 5},
            min_isr=2,
            staying=replicas,
        )
        return list_disturbances([fleet.member(node) for node in fleet.nodes], KafkaState(frozenset(), None, [probe]))

    assert list_with_probe_on(3, 4, 6) == []
    assert list_with_probe_on(3, 4, 5) == ["node-4 isn't ready", "node-5 isn't ready"]
