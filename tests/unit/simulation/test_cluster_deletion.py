"""Deleting a cluster that is protected, or in use."""

from harness.simulation.history import story
from harness.simulation.subjects.cluster import CLUSTER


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
