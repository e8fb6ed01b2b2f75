"""Stories of brokers that the operator can't reach for a while after their start."""

from unittest.mock import patch

import pytest

from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.own_cluster import OwnCluster
from harness.simulation.subjects.own_cluster.starts import BrokerStarts
from sluice.api.objects import Key
from sluice.kafka.errors import BrokerStartingError, KafkaUnreachableError
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.wire.single_requests import connect_to_topic


def build_simulation(nodes):
    simulation = Simulation((OwnCluster, BrokerStarts), 2)
    simulation.cluster.size = simulation.cluster.spec["nodePools"][0]["replicas"] = nodes
    return simulation


@pytest.mark.parametrize("nodes", [1, 3])
def test_a_new_cluster_and_its_objects_report_no_connection_error(nodes):
    simulation = build_simulation(nodes)
    simulation.starts.delay = 30
    with patch.object(simulation.cluster, "begin"), simulation:
        simulation.apply(*CLUSTER, simulation.cluster.spec)
        topic = simulation.starts.create_topic()
        user = Key("User", CLUSTER.namespace, "billing")
        simulation.apply(*user, {"clusterRef": {"name": CLUSTER.name}, "authentication": "TLS"})
        simulation.wait(25)
        assert not simulation.is_ready(CLUSTER)
        simulation.wait(15)
        simulation.starts.check_notices(since=0)
        simulation.expect_ready(CLUSTER, topic, user)


@pytest.mark.parametrize("nodes", [1, 3])
@pytest.mark.parametrize("by", ["pod", "spec"])
def test_a_restart_causes_no_connection_error(nodes, by):
    with build_simulation(nodes) as simulation:
        simulation.starts.restart_slowly(delay=30, by=by)


@pytest.mark.parametrize("nodes", [1, 3])
def test_brokers_that_remain_unreachable_are_reported_with_the_error(nodes):
    with build_simulation(nodes) as simulation:
        simulation.starts.restart_out_of_reach()


def test_the_start_of_one_broker_does_not_hide_that_the_others_are_unreachable():
    with build_simulation(3) as simulation:
        simulation.wait(120)
        simulation.cluster.delete_pod(node=0)
        simulation.kafka.unreachable = True
        simulation.wait(20)
        assert simulation.get_condition(CLUSTER)["reason"] == "KafkaUnreachable"


def test_a_failed_connection_for_records_is_reported_as_a_start_too():
    """The audit log and the ledger don't use the admin client's connections."""
    with build_simulation(1) as simulation:
        admin = simulation.network.make_admin(
            ConnectionSettings(bootstrap_servers=(f"{simulation.kafka.brokers[0].host}:9091",))
        )
        admin.explain_start = lambda _: "the broker is starting"
        simulation.starts.delay = 1000

        async def connect():
            async with connect_to_topic(admin, "orders", ""):
                pass

        with pytest.raises(BrokerStartingError):
            simulation.run(connect())
        admin.explain_start = lambda _: None
        with pytest.raises(KafkaUnreachableError, match="can't be reached"):
            simulation.run(connect())
