"""Changes that arrive while Sluice is about to delete stray folders or the volumes of a cluster."""

from harness.simulated_engine.world import CLUSTER, World
from sluice.api.objects import Key
from sluice.api.stray_deletion import DELETE_STRAY_ANNOTATION, format_stray_deletion
from sluice.engine.cluster.deletion_policy import ClusterData
from sluice.engine.cluster.step_values import KafkaView
from sluice.engine.cluster.stray_deletion import delete_requested_strays
from sluice.engine.runtime.finalizers import finalizer_of
from sluice.manifests.labels import cluster_labels
from tests.unit.engine.cluster.clusters import DEMO, make_cluster_body
from tests.unit.engine.cluster.stray_world import IDENTITY, make_stray_world, put_hold, reconcile
from tests.unit.engine.last_checks import DestructiveAct, list_unnoticed

CLAIM = Key("PersistentVolumeClaim", DEMO.namespace, "data")


def are_folders_deleted(world):
    return not world.disks.folders


async def leave_copied_folders():
    return make_stray_world()


async def test_a_hold_saves_stray_folders_until_their_deletion_is_sent():
    cleanup = DestructiveAct(prepare=leave_copied_folders, run=reconcile, is_done=are_folders_deleted)
    assert await list_unnoticed(cleanup, put_hold) == []


async def request_deletion_of_folders():
    world = make_stray_world()
    request = format_stray_deletion(2, world.now, [folder.name for folder in world.disks.folders])
    world.merge(CLUSTER, {"metadata": {"annotations": {DELETE_STRAY_ANNOTATION: request}}})
    return world


async def carry_out_request(world):
    kafka = KafkaView(identity=IDENTITY, description=await (await world.admin()).describe_cluster())
    await delete_requested_strays(world.context, world.resource(CLUSTER), kafka, lambda _: None)


async def test_a_hold_ends_a_request_to_delete_stray_folders_until_their_deletion_is_sent():
    deletion = DestructiveAct(prepare=request_deletion_of_folders, run=carry_out_request, is_done=are_folders_deleted)
    assert await list_unnoticed(deletion, put_hold) == []


async def delete_cluster_object():
    world = World.empty()
    body = make_cluster_body(deletionPolicy="Delete")
    body["metadata"] |= {"deletionTimestamp": world.now.isoformat(), "finalizers": [finalizer_of(DEMO.kind)]}
    world.store(body)
    metadata = {"namespace": CLAIM.namespace, "name": CLAIM.name, "labels": cluster_labels(DEMO.name)}
    world.kubernetes.put({"kind": CLAIM.kind, "metadata": metadata, "spec": {}})
    return world


def is_volume_deleted(world):
    return not world.exists(CLAIM) or "deletionTimestamp" in world.get(CLAIM)["metadata"]


VOLUME_DELETION = DestructiveAct(
    prepare=delete_cluster_object,
    run=lambda world: ClusterData(world.context).finalize(world.resource(DEMO)),
    is_done=is_volume_deleted,
)


async def test_a_hold_saves_the_volumes_of_a_cluster_until_the_first_deletion_is_sent():
    spec = {"clusterRef": {"name": DEMO.name}, "topics": ["orders"], "reason": "a lawsuit"}
    assert await list_unnoticed(VOLUME_DELETION, lambda world: world.put("RetentionHold", "case", spec)) == []
