"""The grace period in which an object that Argo CD has pruned may still get a successor."""

import asyncio
from dataclasses import replace
from datetime import timedelta
from unittest.mock import patch

import pytest

from harness.simulated_engine.world import CLUSTER, World
from harness.simulation.kubernetes import ApiError
from sluice.api.keys import REVOKE_ANNOTATION
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.engine.runtime.deletion_grace import is_in_grace, keeps_policy_in_grace, wait_out_graces
from sluice.engine.runtime.finalizers import finalizer_of
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.kube.errors import KubeError

TRACKED = {"argocd.argoproj.io/tracking-id": "app"}
DELETING = {"deletionPolicy": "Delete"}
RESTRICTED = {"delivery": "AtMostOnce"}


@pytest.fixture
def world():
    made = World(TopicReconciler, allowed=["ns", "other", "hidden"])
    made.kubernetes.runs_controllers = False
    return made


def prune(world, name="old", spec=DELETING, *, kind="Topic", **metadata):
    key = world.put(kind, name, spec, **{"annotations": TRACKED, "finalizers": [finalizer_of(kind)], **metadata})
    world.delete(key)
    return world.resource(key)


@pytest.mark.parametrize(
    ("metadata", "waits"),
    [
        ({}, True),
        ({"annotations": {}}, False),
        ({"finalizers": ["other/one"]}, False),
        ({"namespace": "stranger"}, False),
    ],
)
async def test_only_a_tracked_object_with_our_finalizer_in_an_allowed_namespace_waits(world, metadata, waits):
    assert is_in_grace(world.context, prune(world, **metadata)) is waits


@pytest.mark.parametrize("finalizers", [[], ["other/one"]])
async def test_nothing_waits_for_a_successor_in_a_deleted_cluster(world, finalizers):
    pruned = prune(world)
    world.merge(CLUSTER, {"metadata": {"finalizers": finalizers}})
    world.delete(CLUSTER)
    assert not is_in_grace(world.context, pruned)


@pytest.mark.parametrize(
    ("kind", "revokes", "waits"), [("User", False, True), ("User", True, False), ("Topic", True, True)]
)
async def test_a_user_with_an_open_revocation_does_not_wait(world, kind, revokes, waits):
    spec = {"authentication": "SCRAM-SHA-512"} if kind == "User" else DELETING
    pruned = prune(
        world, spec=spec, kind=kind, annotations=TRACKED | ({REVOKE_ANNOTATION: "leaked"} if revokes else {})
    )
    assert is_in_grace(world.context, pruned) is waits


@pytest.mark.parametrize(
    ("waited", "left", "retry_after"), [(0, 32, 25.6), (22, 10, 8), (31.9, 0.1, 0.5), (32, 0, None)]
)
async def test_each_object_has_its_own_timer_and_is_retried_before_it_ends(world, waited, left, retry_after):
    first, second, graces = prune(world), prune(world, "second"), world.context.graces
    living = world.put("Topic", "living", DELETING, annotations=TRACKED)
    loop = asyncio.get_running_loop()
    start = int(loop.time())
    with patch.object(loop, "time", return_value=start):
        graces.seconds_left(first.key)
    with patch.object(loop, "time", return_value=start + waited):
        keys = (first.key, second.key, living, Key("Topic", "ns", "gone"))
        assert [graces.seconds_left(key) for key in keys] == pytest.approx([left, 32, 0, 0])
        errors = await wait_out_graces(world.context, [first])
    assert [error.retry_after for error in errors.values()] == pytest.approx([retry_after] if left else [])


async def test_an_object_waits_unless_its_namespace_is_known_to_be_going(world):
    def refuse(request):
        if request.key == Key("Namespace", "", "hidden"):
            raise ApiError(403, "Forbidden", "no")

    hidden, going, staying = (prune(world, namespace=namespace) for namespace in ("hidden", "other", "ns"))
    world.delete(Key("Namespace", "", "other"))
    world.kubernetes.before_read = refuse
    errors = await wait_out_graces(world.context, [hidden, going, staying])
    assert errors.keys() == {hidden.key, staying.key}
    assert isinstance(errors[hidden.key], KubeError)
    assert errors[staying.key].reason is Reason.PROGRESSING


async def test_only_a_tracked_topic_with_restrictions_keeps_them_in_the_grace_period(world):
    restricted = prune(world, spec=RESTRICTED)
    assert keeps_policy_in_grace(world.context, restricted)
    gone = replace(restricted, key=Key("Topic", "ns", "gone"))
    for other in (gone, prune(world, "plain", {}), prune(world, "untracked", RESTRICTED, annotations={})):
        assert not keeps_policy_in_grace(world.context, other)


@pytest.mark.parametrize(
    ("spec", "successor_in", "waits"),
    [
        (DELETING, None, True),
        (RESTRICTED, None, True),
        ({}, None, False),
        (DELETING, "ns", False),
        (DELETING, "other", True),
    ],
)
async def test_a_pruned_topic_waits_until_its_own_namespace_has_a_successor(world, spec, successor_in, waits):
    pruned = prune(world, spec=spec)
    if successor_in:
        world.put("Topic", "new", {"topicName": "old"}, namespace=successor_in)
    result = await world.try_reconcile(pruned.key)
    assert world.exists(pruned.key) is isinstance(result, Exception) is waits
    world.now += timedelta(minutes=6)
    await world.settle(pruned.key)
    assert not world.exists(pruned.key)
