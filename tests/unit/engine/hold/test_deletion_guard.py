"""The admission policy that keeps held or protected clusters, and their namespaces, from being deleted."""

from dataclasses import replace

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.api.objects import Key
from sluice.engine.hold.deletion_guard import DeletionPolicyGuard
from sluice.plan.hold.deletion_guard import find_hold_protected, find_protected
from tests.unit.engine.hold.holds import put_hold, read_protected_objects, release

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
    assert verbs == ["get"]


async def test_the_policy_is_named_after_the_webhook_configuration(world):
    world.context.settings = replace(world.context.settings, webhook_configuration="second")
    keep_topics(world)
    await sync(world)
    assert world.exists(Key("ValidatingAdmissionPolicy", "", "second-held"))
