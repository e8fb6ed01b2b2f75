"""Deleting a cluster that is protected, or in use."""

from harness.simulation.history import story
from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.themes import THEMES
from sluice.api.objects import Key, key_of


def test_volumes_protect_their_namespace_until_they_are_deleted_also_while_no_operator_runs():
    namespace = Key("Namespace", "", CLUSTER.namespace)
    with Simulation(THEMES["operations"], 1) as simulation:
        simulation.delete(CLUSTER)
        simulation.wait(120)
        simulation.operator.kill()

        assert simulation.delete(namespace) is None
        assert f"delete pvc -l sluice.dev/cluster={CLUSTER.name}" in simulation.notices[-1].text

        for claim in simulation.kubernetes.peek_all("PersistentVolumeClaim", CLUSTER.namespace):
            simulation.delete(key_of(claim))
        simulation.start_operator()
        simulation.wait(5)
        assert simulation.delete(namespace) is not None


def test_a_protected_cluster_stays_and_one_that_is_in_use_goes_with_a_warning():
    with story("topics", 1) as simulation:
        simulation.edit(CLUSTER, {"deletionProtection": True})
        simulation.wait(5)
        assert simulation.delete(CLUSTER) is None
        assert "has spec.deletionProtection" in simulation.notices[-1].text

        simulation.edit(CLUSTER, {"deletionProtection": None})
        simulation.wait(5)
        simulation.delete(CLUSTER)
        [warning] = (one.text for one in simulation.find_notices(CLUSTER) if one.source == "warning")
        assert f"is still used by {len(simulation.kubernetes.peek_all('Topic'))} Topics" in warning
        simulation.wait(5)
        assert simulation.get(CLUSTER) is None
