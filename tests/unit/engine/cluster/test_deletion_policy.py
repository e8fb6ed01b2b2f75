"""An expired request to delete a cluster's volumes is finished only if Sluice may have begun it in time."""

from datetime import timedelta

import pytest

from sluice.engine.cluster.deletion_policy import ClusterData
from sluice.engine.runtime.finalizers import finalizer_of
from sluice.manifests.labels import cluster_labels
from sluice.plan.late_requests import REQUEST_LIMIT
from tests.unit.engine.cluster.clusters import DEMO, make_cluster_body

MINUTE = timedelta(minutes=1)


def put_claim(world, name, **metadata):
    metadata |= {"namespace": "ns", "name": name, "labels": cluster_labels("demo")}
    world.kubernetes.put({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": {}})


@pytest.mark.parametrize(("delay", "is_kept"), [(-MINUTE, True), (MINUTE, False), (REQUEST_LIMIT + MINUTE, True)])
async def test_a_terminating_claim_continues_an_expired_deletion_only_if_it_was_deleted_in_time(world, delay, is_kept):
    requested = world.now - 2 * REQUEST_LIMIT
    body = make_cluster_body(deletionPolicy="Delete")
    body["metadata"] |= {"deletionTimestamp": requested.isoformat(), "finalizers": [finalizer_of(DEMO.kind)]}
    world.store(body)
    deleted = (requested + delay).isoformat()
    put_claim(world, "terminating", deletionTimestamp=deleted, finalizers=["kubernetes.io/pvc-protection"])
    put_claim(world, "other")
    await ClusterData(world.context).finalize(world.resource(DEMO))
    other = world.kubernetes.peek("PersistentVolumeClaim", "ns", "other")
    assert (other is not None and "deletionTimestamp" not in other["metadata"]) == is_kept
