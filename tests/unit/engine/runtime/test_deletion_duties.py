"""The cleanup that a deleted object owes, depending on its cluster and its namespace."""

import asyncio
from dataclasses import replace
from datetime import timedelta

import pytest

from harness.simulated_engine.world import CLUSTER, NOW, World, refuse_writes
from harness.simulation.kubernetes import ApiError
from sluice.api.objects import Key, parse
from sluice.api.reasons import Reason
from sluice.engine.runtime import deletion
from sluice.engine.runtime.deletion import finalize_resources, find_deletion_deadline
from sluice.engine.runtime.errors import ChangedError, NotLeaderError, WaitingError
from sluice.engine.runtime.finalizers import add_finalizer, finalizer_of, read_fresh, remove_finalizer
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kube.errors import KubeError

DELETED = {"deletionTimestamp": "2026-11-24T00:00:00Z", "finalizers": ["other/one"]}
TRACKED = {"argocd.argoproj.io/tracking-id": "app"}


@pytest.fixture
def world():
    """The namespace ``going`` is being deleted."""
    made = World(allowed=["ns", "going"])
    made.kubernetes.runs_controllers = False
    made.kubernetes.put({"kind": "Namespace", "metadata": {"name": "going", **DELETED}})
    return made


def put_deleted(world, name, namespace="ns", kind="Topic", **metadata):
    spec = {"deletionPolicy": "Delete"} if kind == "Topic" else {"authentication": "SCRAM-SHA-512"}
    key = world.put(kind, name, spec, namespace=namespace, finalizers=[finalizer_of(kind)], **metadata)
    world.delete(key)
    return world.resource(key)


def make_read_only(world):
    world.merge(CLUSTER, {"spec": {"external": {"readOnly": True}}})


class Cleanup(list):
    """Notes the names of the objects that it has finished with, or raises an error."""

    def __init__(self, error=None):
        super().__init__()
        self.error = error

    async def __call__(self, resources):
        for _ in range(3):
            await asyncio.sleep(0)
        if self.error:
            raise self.error
        self.extend(resource.name for resource in resources)
        return {}


async def finalize(world, resources, undo, **options):
    return await finalize_resources(world.context, CLUSTER, resources, **{"due": resources, "undo": undo, **options})


@pytest.mark.parametrize(
    ("change", "is_undone", "warned"),
    [
        (lambda _: None, True, []),
        (make_read_only, False, ["a", "b"]),
        (lambda world: world.delete(CLUSTER), False, ["a"]),
    ],
    ids=["writable", "read-only", "gone"],
)
async def test_only_due_objects_are_cleaned_up_and_only_in_a_writable_cluster(world, change, is_undone, warned):
    due, idle = [put_deleted(world, "a"), put_deleted(world, "b", "going")], put_deleted(world, "idle")
    change(world)
    undo, instead = Cleanup(), Cleanup()
    assert await finalize(world, [*due, idle], undo, due=due, instead=instead) == {}
    assert (undo, instead) == ((["a", "b"], []) if is_undone else ([], ["a", "b"]))
    assert [name for name, _, _ in world.events] == warned
    assert all(("read-only" in message) is (change is make_read_only) for _, _, message in world.events)
    assert world.find_keys("Topic") == []


@pytest.mark.parametrize("is_unhurried", [False, True])
@pytest.mark.parametrize(
    ("error", "is_given_up"),
    [
        (KafkaUnreachableError("down"), True),
        (WaitingError(Reason.HELD, "held"), True),
        (TimeoutError(), True),
        (ChangedError("it"), False),
        (ValueError("a defect"), False),
    ],
)
async def test_only_a_namespace_that_is_being_deleted_gives_up_on_kafka(world, error, is_given_up, is_unhurried):
    staying, going = put_deleted(world, "a"), put_deleted(world, "b", "going")
    errors = await finalize(world, [staying, going], Cleanup(error), unhurried=[going.key] * is_unhurried)
    assert (
        errors.keys() == set(world.find_keys("Topic")) == ({staying.key} if is_given_up else {staying.key, going.key})
    )


async def test_a_namespace_that_is_being_deleted_waits_only_for_unhurried_objects(world, monkeypatch):
    monkeypatch.setattr(deletion, "LAST_TRY_SECONDS", 0)
    hurried, unhurried, undo = put_deleted(world, "a", "going"), put_deleted(world, "b", "going"), Cleanup()
    assert await finalize(world, [hurried, unhurried], undo, unhurried=[unhurried.key]) == {}
    assert (undo, world.find_keys("Topic")) == (["b"], [])


async def test_the_loss_of_leadership_stops_the_cleanup(world):
    with pytest.raises(NotLeaderError):
        await finalize(world, [put_deleted(world, "a")], Cleanup(NotLeaderError()))


async def test_an_object_remains_without_a_warning_if_its_other_cleanup_or_its_finalizer_fails(world):
    found = put_deleted(world, "a")
    world.delete(CLUSTER)
    assert (await finalize(world, [found], Cleanup(), instead=Cleanup(ValueError()))).keys() == {found.key}
    refuse_writes(world.kubernetes, found.key, 403, "Forbidden", "no")
    assert isinstance((await finalize(world, [found], Cleanup()))[found.key], KubeError)
    assert (world.find_keys("Topic"), world.events) == ([found.key], [])


async def test_only_the_record_of_previous_settings_waits_for_the_end_of_read_only(world):
    waiting, going, plain = put_deleted(world, "a"), put_deleted(world, "b", "going"), put_deleted(world, "c")
    make_read_only(world)
    errors = await finalize(world, [waiting, going, plain], Cleanup(), remembering=[waiting.key, going.key])
    assert {key: error.reason for key, error in errors.items()} == {waiting.key: Reason.READ_ONLY}
    assert world.find_keys("Topic") == [waiting.key]


async def test_errors_of_all_namespaces_are_returned_and_stop_no_other_object(world):
    def refuse(request):
        if request.key == Key("Namespace", "", "hidden"):
            raise ApiError(403, "Forbidden", "no")

    hidden, plain, undo = put_deleted(world, "a", "hidden"), put_deleted(world, "b"), Cleanup()
    world.kubernetes.before_read = refuse
    assert (await finalize(world, [hidden, plain], undo, instead=Cleanup())).keys() == {hidden.key}
    assert (undo, world.find_keys("Topic")) == (["b"], [hidden.key])


@pytest.mark.parametrize(
    ("finalizer", "undone"), [(finalizer_of("MessagingCluster"), ["tracked", "plain"]), ("other/one", [])]
)
async def test_a_deleted_cluster_cleans_up_its_users_only_if_it_waits_for_them(world, finalizer, undone):
    users = [put_deleted(world, "tracked", kind="User", annotations=TRACKED), put_deleted(world, "plain", kind="User")]
    world.merge(CLUSTER, {"metadata": {"finalizers": [finalizer]}})
    world.delete(CLUSTER)
    undo = Cleanup()
    await finalize(world, users, undo)
    assert undo == undone


async def test_only_the_deleted_object_itself_has_a_deadline(world):
    deleted, living = put_deleted(world, "a"), world.resource(world.put("Topic", "b", {}))
    assert find_deletion_deadline(world.context, deleted) == NOW + timedelta(minutes=15)
    for other in (living, replace(deleted, uid="earlier"), replace(deleted, key=Key("Topic", "ns", "gone"))):
        with pytest.raises(ChangedError):
            find_deletion_deadline(world.context, other)


async def test_reading_an_object_again_brings_its_deletion_to_the_index(world):
    known = world.resource(world.put("Topic", "a", {}, finalizers=["other/one"]))
    world.kubernetes.delete(*known.key)
    deleting = replace(known, generation=world.get(known.key)["metadata"]["generation"])
    with pytest.raises(ChangedError):
        await read_fresh(world.context, deleting)
    assert world.resource(known.key).deleting
    world.kubernetes.delete(*known.key, force=True)
    with pytest.raises(ChangedError):
        await read_fresh(world.context, known)
    assert world.context.index.get(known.key) is None


async def test_an_object_whose_spec_can_only_partly_be_read_is_still_confirmed(world):
    key = world.put("Topic", "a", {"partitions": 2, "deletionPolicy": "FromALaterRelease"})
    known = parse(world.get(key), to_stop=True)
    assert await read_fresh(world.context, known) == known


async def test_the_finalizers_of_a_later_object_with_the_same_name_are_left_alone(world):
    later = put_deleted(world, "a")
    await remove_finalizer(world.context, replace(later, uid="earlier"))
    with pytest.raises(ChangedError):
        await add_finalizer(world.context, replace(world.resource(world.put("Topic", "b", {})), uid="earlier"))
    assert (world.exists(later.key), world.writes) == (True, [])
