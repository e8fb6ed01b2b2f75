"""The probe and clients in use stop writing when their cluster turns read-only."""

from unittest.mock import Mock

from harness.simulated_engine.world import CLUSTER, World, keep_unknown_fields
from sluice.engine.cluster.reconciler import ClusterReconciler
from sluice.engine.topic.reconciler import TopicReconciler


async def test_they_stop_though_the_clusters_spec_cant_be_read() -> None:
    world, probing = World(TopicReconciler), Mock()
    world.context.clusters = clients = Mock()
    ClusterReconciler(world.context, probing)
    keep_unknown_fields(world.kubernetes, "MessagingCluster")
    spec = {"external": {"bootstrapServers": ["a:1"], "readOnly": True}, "deletionPolicy": "Archive"}
    world.put("MessagingCluster", CLUSTER.name, spec, namespace=CLUSTER.namespace)
    probing.stop_probe.assert_called_once_with(CLUSTER)
    clients.stop_writing.assert_called_once_with(CLUSTER)
