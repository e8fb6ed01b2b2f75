"""The chart's ``networkPolicy.metricsPeers``, changed under a running cluster."""

from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.themes import THEMES
from sluice.api.kubernetes import NetworkPolicyPeer

PROMETHEUS = {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "monitoring"}}}


def test_new_peers_change_the_policy_and_restart_no_node():
    with Simulation(THEMES["operations"], 1) as simulation:

        def list_pods():
            return {pod["metadata"]["uid"] for pod in simulation.kubernetes.peek_all("Pod", CLUSTER.namespace)}

        before = list_pods()

        simulation.operator_settings["metrics_peers"] = (NetworkPolicyPeer.model_validate(PROMETHEUS),)
        simulation.start_operator()
        simulation.wait(120)

        [policy] = simulation.kubernetes.peek_all("NetworkPolicy", CLUSTER.namespace)
        [metrics] = (rule for rule in policy["spec"]["ingress"] if rule["ports"][0]["port"] == 9404)
        assert PROMETHEUS in metrics["from"]
        assert before
        assert list_pods() == before
        assert all(node["current"] for node in simulation.get_status(CLUSTER)["nodes"])
