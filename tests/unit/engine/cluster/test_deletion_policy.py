"""The volumes and Secrets of a deleted cluster: which are deleted, what keeps them, and when the request expires."""

from datetime import timedelta

import pytest

from sluice.api.objects import Key
from sluice.engine.cluster.deletion_policy import ClusterData
from sluice.engine.runtime.errors import ChangedError
from sluice.engine.runtime.finalizers import finalizer_of
from sluice.manifests.labels import CLUSTER_ID_ANNOTATION, cluster_labels
from sluice.plan.late_requests import REQUEST_LIMIT
from tests.unit.engine.cluster.clusters import DEMO, load_objects, make_cluster_body
from tests.unit.engine.cluster.found_objects import OURS, make_object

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


SECRETS = ["demo-quorum-ca", "demo-cluster-issuer", "demo-clients-issuer", "demo-cluster-ca", "demo-identity"]


def request_deletion(world, *, age=MINUTE, finalizers=(), **spec):
    """A deleted cluster with one volume and its Secrets. The clients' CA is the user's own."""
    world.kubernetes.runs_controllers = False
    body = make_cluster_body(status={"clusterId": "reported"}, **{"deletionPolicy": "Delete", **spec})
    body["metadata"] |= {
        "deletionTimestamp": (world.now - age).isoformat(),
        "finalizers": [finalizer_of(DEMO.kind), *finalizers],
    }
    world.store(body)
    put_claim(world, "data")
    for name in SECRETS:
        world.put_secret("ns", name, {"cluster-id": "stored"}, labels=OURS)
    world.put_secret("ns", "demo-clients-ca", {})


async def finalize(world):
    """The names of the deleted objects, in order."""
    await ClusterData(world.context).finalize(world.resource(DEMO))
    assert finalizer_of(DEMO.kind) not in (world.get(DEMO) or {}).get("metadata", {}).get("finalizers", ())
    return [write.key.name for write in world.writes if write.verb == "delete"]


def list_owners(world, kind, name):
    return [owner["uid"] for owner in world.get(Key(kind, "ns", name))["metadata"].get("ownerReferences", ())]


async def test_the_clusters_own_volumes_are_deleted_first_and_its_identity_last(world):
    request_deletion(world)
    for cluster_id in ("foreign", "reported", "stored"):
        put_claim(world, cluster_id, annotations={CLUSTER_ID_ANNOTATION: cluster_id})
    put_claim(world, "terminating", deletionTimestamp=world.now.isoformat(), finalizers=["example.com/wait"])
    world.kubernetes.put(make_object("StatefulSet", "demo-n-0", OURS, "u"))
    assert await finalize(world) == ["data", "reported", "stored", *SECRETS]


async def test_data_is_kept_and_loses_its_owner_if_the_policy_has_just_changed(world):
    request_deletion(world)
    world.kubernetes.put(make_object("PersistentVolumeClaim", "data", OURS, "u"))
    world.kubernetes.merge(*DEMO, {"spec": {"deletionPolicy": "Retain"}})
    with pytest.raises(ChangedError):
        await finalize(world)
    world.deliver(DEMO)
    assert (await finalize(world), list_owners(world, "PersistentVolumeClaim", "data")) == ([], [])


async def test_data_is_kept_while_kubernetes_orphans_the_nodes(world):
    request_deletion(world, finalizers=["orphan"])
    assert await finalize(world) == []


async def test_data_is_kept_if_any_node_is_already_orphaned(world):
    request_deletion(world)
    for name, owners in (("demo-n-0", ["u"]), ("demo-n-1", [])):
        world.kubernetes.put(make_object("StatefulSet", name, OURS, *owners))
    assert await finalize(world) == []


async def test_an_external_cluster_deletes_nothing_that_has_its_name(world):
    request_deletion(world, nodePools=None, external={"bootstrapServers": ["a:1"]})
    assert await finalize(world) == []


@pytest.mark.parametrize(
    ("policy", "late", "is_deleted", "warns"),
    [("Delete", 0, True, False), ("Delete", 1, False, True), ("Retain", 1, False, False)],
)
async def test_a_request_expires_with_a_warning_just_after_its_limit(world, policy, late, is_deleted, warns):
    request_deletion(world, age=REQUEST_LIMIT + timedelta(seconds=late), deletionPolicy=policy)
    assert bool(await finalize(world)) is is_deleted
    assert [event["reason"] for event in await world.flush_events()] == ["VolumesKept"] * warns


async def test_the_secrets_of_an_expired_request_are_deleted_if_no_volume_is_left(world):
    request_deletion(world, age=2 * REQUEST_LIMIT)
    world.kubernetes.delete("PersistentVolumeClaim", "ns", "data", force=True)
    assert await finalize(world) == SECRETS


@pytest.mark.parametrize("age", [2 * REQUEST_LIMIT, REQUEST_LIMIT], ids=["first", "last"])
async def test_a_claim_that_was_deleted_in_the_first_or_last_second_of_the_request_continues_it(world, age):
    request_deletion(world, age=2 * REQUEST_LIMIT)
    put_claim(world, "terminating", deletionTimestamp=(world.now - age).isoformat(), finalizers=["example.com/wait"])
    assert "data" in await finalize(world)


async def protect(world, policy):
    world.kubernetes.journal.clear()
    world.merge(DEMO, {"spec": {"deletionPolicy": policy}})
    cluster = world.resource(DEMO)
    await ClusterData(world.context).protect(cluster, await load_objects(world, cluster))
    return [write.key.name for write in world.writes]


async def test_only_the_policy_delete_has_a_finalizer(world):
    for policy, finalizers in (("Delete", [finalizer_of(DEMO.kind)]), ("Retain", [])):
        assert await protect(world, policy) == ["demo"]
        assert world.get(DEMO)["metadata"].get("finalizers", []) == finalizers
        assert await protect(world, policy) == []


async def test_data_that_an_early_release_has_owned_loses_only_that_owner(world):
    world.kubernetes.runs_controllers = False
    world.kubernetes.put(make_object("PersistentVolumeClaim", "data", OURS, "u", "backup"))
    world.kubernetes.put(make_object("PersistentVolumeClaim", "other", OURS, "backup"))
    world.kubernetes.put(make_object("Secret", "demo-identity", OURS, "u"))
    assert await protect(world, "Retain") == ["data", "demo-identity"]
    assert (list_owners(world, "PersistentVolumeClaim", "data"), list_owners(world, "Secret", "demo-identity")) == (
        ["backup"],
        [],
    )
