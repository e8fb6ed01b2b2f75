"""Whoever confuses a ConsumerGroup's name with its group id is told the other one."""

from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER_REF, ExternalCluster


def test_group_show_and_a_rewind_name_what_was_meant():
    with Simulation([ExternalCluster], 1) as simulation:
        simulation.kafka.create_topic("orders")
        spec = {"clusterRef": CLUSTER_REF, "groupId": "com.shop/Billing", "topics": ["orders"]}
        simulation.apply("ConsumerGroup", "shop", "billing", spec)
        rewind = {"group": "billing", "to": {"at": "Earliest"}}
        simulation.apply("ReplayJob", "shop", "back", {"clusterRef": CLUSTER_REF, "mode": "Rewind", "rewind": rewind})
        simulation.wait(10)
        shown = simulation.command("group", "show", "com.shop/Billing", "-n", "shop")
        assert "the groupId of ConsumerGroup billing" in shown.output
        assert any("has the groupId com.shop/Billing" in notice.text for notice in simulation.notices)
