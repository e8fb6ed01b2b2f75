"""The admission policy that keeps held or protected clusters, and their namespaces, from being deleted."""

from dataclasses import replace

import pytest

from harness.simulated_engine.world import CLUSTER, World, spy_on
from sluice.api.objects import Key
from sluice.engine.hold.deletion_guard import DeletionPolicyGuard
from sluice.kube.errors import ForbiddenError
from sluice.plan.hold.deletion_guard import POLICY, find_hold_protected, find_protected
from tests.unit.engine.hold.holds import make_hold_world, put_hold, read_protected_objects, release

HELD = {"topics": [{"name": "orders", "cleanupPolicy": "delete", "overridden": False}]}


def namespace(name):
    return Key("Namespace", "", name)


@pytest.fixture
def world():
    return World()


def keep_topics(world, name="case"):
    key = put_hold(world, name)
    world.merge(key, {"status": HELD})
    return key


async def sync(world):
    assert await DeletionPolicyGuard(world.context).sync() is None
    return read_protected_objects(world)


def test_the_first_hold_that_keeps_topics_protects_its_cluster_and_both_namespaces(world):
    keys = [keep_topics(world, "c-later"), put_hold(world, "a-new"), keep_topics(world, "b-first")]
    refusals = find_hold_protected(map(world.get, keys))
    assert set(refusals) == {CLUSTER, namespace("kafka"), namespace("legal")}
    assert all("b-first" in refusal for refusal in refusals.values())


def test_deletion_protection_covers_a_cluster_and_its_namespace_until_it_is_being_deleted(world):
    world.merge(CLUSTER, {"spec": {"deletionProtection": True}})
    body = world.get(CLUSTER)
    assert set(find_protected([body])) == {CLUSTER, namespace("kafka")}
    body["metadata"]["deletionTimestamp"] = world.now.isoformat()
    assert find_protected([body]) == {}


@pytest.mark.parametrize("is_released", [False, True])
@pytest.mark.parametrize("cluster", ["writable", "read-only", "gone"])
async def test_a_hold_protects_nothing_once_it_is_over_and_its_cluster_can_no_longer_free_the_topics(
    world, cluster, is_released
):
    key = keep_topics(world)
    if is_released:
        release(world, key)
    if cluster == "read-only":
        world.merge(CLUSTER, {"spec": {"external": {"readOnly": True}}})
    elif cluster == "gone":
        world.delete(CLUSTER)
    assert bool(await sync(world)) is (cluster == "writable" or not is_released)


async def test_no_deletion_is_sent_for_a_policy_that_does_not_exist(world):
    verbs = []
    world.kubernetes.after_request = lambda request: verbs.append(request.verb)
    await sync(world)
    assert verbs == ["list", "get"]


async def test_the_policy_is_named_after_the_webhook_configuration(world):
    world.context.settings = replace(world.context.settings, webhook_configuration="second")
    keep_topics(world)
    await sync(world)
    assert world.exists(Key("ValidatingAdmissionPolicy", "", "second-held"))


def put_claim(world, space="kafka", *, volume="pv-1", cluster_id="first", **metadata):
    marks = {"app.kubernetes.io/managed-by": "sluice", "sluice.dev/cluster": "own"}
    meta = {"namespace": space, "name": "data", "labels": marks, "annotations": {"sluice.dev/cluster-id": cluster_id}}
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    bound = {"volumeName": volume} if volume else {}
    world.kubernetes.put({"kind": "PersistentVolumeClaim", "metadata": meta | metadata, "spec": spec | bound})


def put_own_cluster(world, policy):
    pool = {"name": "n", "roles": ["controller", "broker"], "replicas": 1, "storage": {"size": "1Gi"}}
    key = world.put("MessagingCluster", "own", {"nodePools": [pool], "deletionPolicy": policy}, namespace="kafka")
    world.merge(key, {"status": {"clusterId": "first"}})


DELETE_CLAIMS = "kubectl -n kafka delete pvc -l sluice.dev/cluster=own"


async def test_the_volume_of_a_cluster_with_retain_protects_its_namespace(world):
    put_own_cluster(world, "Retain")
    put_claim(world)
    assert "kafka/own. To delete them with all records, first set its spec.deletionPolicy" in await sync(world)


async def test_the_volume_of_a_cluster_with_delete_protects_nothing(world):
    put_own_cluster(world, "Delete")
    put_claim(world)
    assert await sync(world) == ""


@pytest.mark.parametrize("successor", [None, "external", "with Delete"])
async def test_a_volume_protects_its_namespace_after_its_cluster_is_gone(world, successor):
    put_claim(world, cluster_id="earlier")
    if successor == "external":
        world.put("MessagingCluster", "own", {"external": {"bootstrapServers": ["kafka:9092"]}}, namespace="kafka")
    elif successor:
        put_own_cluster(world, "Delete")
    assert DELETE_CLAIMS in await sync(world)


async def test_a_claim_that_never_got_a_volume_protects_nothing(world):
    put_claim(world, volume=None)
    assert await sync(world) == ""


async def test_a_claim_that_is_being_deleted_protects_nothing(world):
    put_claim(world, finalizers=["example.com/in-use"])
    world.kubernetes.delete("PersistentVolumeClaim", "kafka", "data")
    assert await sync(world) == ""


async def test_a_watched_namespace_that_is_gone_does_not_end_the_protection_of_the_others(world, monkeypatch):
    world.context.settings = replace(world.context.settings, watch_namespaces=("gone", "kafka"))
    put_claim(world)
    list_objects = world.context.kube.list

    async def list_with_roles(version, kind, space, marks):
        if space == "gone":
            raise ForbiddenError(403, "Forbidden", "no Role")
        return await list_objects(version, kind, space, marks)

    monkeypatch.setattr(world.context.kube, "list", list_with_roles)
    assert DELETE_CLAIMS in await sync(world)


async def test_the_checks_of_a_hold_keep_volumes_protected_without_listing_them_again():
    world = make_hold_world()
    put_claim(world, "data")
    hold = put_hold(world)
    await world.reconcile(hold)
    listing = spy_on(world.context.kube, "list")

    await world.reconcile(hold)

    assert "PersistentVolumeClaim" not in str(listing.call_args_list)
    assert "Namespace data can't be deleted" in read_protected_objects(world)


async def test_the_event_of_a_new_volume_protects_its_namespace():
    world = make_hold_world()
    await world.reconcile(put_hold(world))
    put_claim(world, "data")

    await world.reconcile(POLICY)

    assert "Namespace data can't be deleted" in read_protected_objects(world)


async def test_a_cluster_with_delete_that_vanishes_during_a_sync_leaves_no_refusal(world):
    put_own_cluster(world, "Delete")
    put_claim(world)

    def finish_deletion(_):
        world.kubernetes.after_request = None
        world.kubernetes.delete("PersistentVolumeClaim", "kafka", "data")
        world.delete(Key("MessagingCluster", "kafka", "own"))

    world.kubernetes.after_request = finish_deletion

    assert await sync(world) == ""
