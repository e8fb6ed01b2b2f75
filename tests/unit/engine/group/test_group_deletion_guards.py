"""The checks before a group is deleted with its object, and the offsets that are saved first."""

import pytest

from harness.simulated_engine.world import CLUSTER, World
from harness.simulation.kubernetes import ApiError
from sluice.api.objects import Key
from sluice.engine.group.deletion import DeletionStep, save_window_offsets
from sluice.engine.runtime.finalizers import finalizer_of
from sluice.engine.runtime.steps import DepartureReason
from sluice.journal import group_snapshots, ledger
from sluice.kafka.errors import KafkaRefusedError
from tests.unit.engine.group.groups import A, commit, put_group
from tests.unit.engine.window import windows

GROUP = Key("ConsumerGroup", "ns", "g")
FINALIZER = finalizer_of(GROUP.kind)


@pytest.fixture
async def world(world: World) -> World:
    """Sluice has created the group ``g`` and its first snapshot, for an object that deletes them."""
    await world.settle(put_group(world, deletionPolicy="Delete"))
    return world


async def is_deleted_with_object(world: World, why: DepartureReason = DepartureReason.DELETING) -> bool:
    world.delete(GROUP)
    await DeletionStep(world.context).leave(GROUP, world.resource(GROUP), why)
    return "g" not in world.offsets


def set_tenants(world: World, **prefixes: str) -> None:
    tenants = [{"namespace": namespace, "prefixes": [prefix]} for namespace, prefix in prefixes.items()]
    world.merge(CLUSTER, {"spec": {"tenants": tenants}})


@pytest.mark.parametrize("why", DepartureReason)
async def test_a_group_is_deleted_only_for_the_deletion_of_its_object(world, why):
    assert await is_deleted_with_object(world, why) == (why is DepartureReason.DELETING)
    await DeletionStep(world.context).leave(GROUP, None, why)


async def test_a_group_that_comes_back_is_not_deleted_again_while_another_finalizer_keeps_the_object(world):
    world.merge(GROUP, {"metadata": {"finalizers": ["example.com/keep"]}})
    assert not await is_deleted_with_object(world)


@pytest.mark.parametrize(("prefix", "is_deleted"), [("g", True), ("shop.", False)])
async def test_a_group_outside_its_tenants_prefixes_is_kept(world, prefix, is_deleted):
    set_tenants(world, ns=prefix)
    assert (await is_deleted_with_object(world), world.reasons) == (is_deleted, [] if is_deleted else ["GroupKept"])


@pytest.mark.parametrize(
    ("namespace", "tenants", "is_deleted"),
    [("other", {}, False), ("refused", {}, True), ("other", {"other": "x"}, True)],
)
async def test_another_object_saves_the_group_only_if_its_namespace_may_use_it(world, namespace, tenants, is_deleted):
    put_group(world, "rival", namespace=namespace, groupId="g")
    world.merge(Key(GROUP.kind, namespace, "rival"), {"status": {"clusterId": "cluster"}})
    set_tenants(world, **tenants)
    assert await is_deleted_with_object(world) == is_deleted


@pytest.mark.parametrize("exists", [True, False])
async def test_an_object_of_another_cluster_for_the_same_kafka_saves_the_group_while_that_cluster_exists(world, exists):
    for name in ("second", "third"):
        put_group(
            world, name, groupId="g" if name == "second" else "h", clusterRef={"name": name, "namespace": "kafka"}
        )
        world.merge(GROUP._replace(name=name), {"status": {"clusterId": "cluster"}})
        if exists or name == "third":
            world.put("MessagingCluster", name, world.get(CLUSTER)["spec"], namespace="kafka")
    assert await is_deleted_with_object(world) != exists


async def test_a_refusal_of_kafka_is_reported_as_such_and_keeps_the_snapshots(world):
    world.kafka.refuses["DeleteGroups"] = "GROUP_AUTHORIZATION_FAILED"
    with pytest.raises(KafkaRefusedError):
        await is_deleted_with_object(world)
    assert world.snapshots.stored()


@pytest.mark.parametrize("snapshots", [None, {"kept": None}, {"clusterId": "another"}])
async def test_the_topic_of_snapshots_is_not_created_for_a_group_without_any(world, snapshots):
    world.kafka.delete_topic(group_snapshots.TOPIC)
    world.kubernetes.merge(*GROUP, {"status": {"snapshots": snapshots}})
    assert await is_deleted_with_object(world)
    assert group_snapshots.TOPIC not in world.kafka.topics


@pytest.mark.parametrize(
    ("options", "needs_finalizer"),
    [
        ({}, False),
        ({"annotations": {"argocd.argoproj.io/tracking-id": "shop:sluice.dev/ConsumerGroup:ns/h"}}, True),
        (
            {"lagObjective": {"maxRecords": 9}, "backpressure": {"users": [{"name": "a"}], "minBytesPerSecond": 2500}},
            True,
        ),
    ],
)
async def test_a_retained_group_gets_the_finalizer_only_if_a_successor_may_need_its_status(
    world, options, needs_finalizer
):
    await world.settle(key := put_group(world, "h", **options))
    assert (FINALIZER in world.get(key)["metadata"].get("finalizers", ())) == needs_finalizer


async def test_a_group_whose_finalizer_can_not_be_added_reports_that(world):
    def refuse_finalizer(request):
        if "finalizers" in str(request.body):
            raise ApiError(403, "Forbidden", "no")

    world.kubernetes.before_write = refuse_finalizer
    await world.settle(key := put_group(world, "h", deletionPolicy="Delete"))
    assert world.condition(key, "DeletedWithObject")[0] == "Unknown"


# Offsets in topics with a deletion window


async def save(world: World, group: str = "billing") -> bool:
    """Save the group's offsets. ``world.asked`` has the requests of that alone."""
    admin = await world.admin()
    world.asked.clear()
    return await save_window_offsets(world.context, world.resource(CLUSTER), admin, group)


@pytest.mark.parametrize("topic", [{"of": "plain"}, {"deletionPolicy": "Retain"}, {"partitions": "unreadable"}])
async def test_kafka_is_not_asked_if_no_topic_can_get_a_window(topic):
    world = windows.make_window_world()
    windows.put_topic(world, **topic)
    assert (await save(world), world.asked) == (True, {})


@pytest.mark.parametrize("group", ["missing", "share", "of another topic"])
async def test_a_group_without_offsets_in_such_a_topic_may_be_deleted_whatever_its_members(group):
    world = windows.make_window_world()
    await windows.put_used_topic(world)
    world.kafka.create_topic("a")
    if group == "share":
        world.kafka.join("g", "orders", type="share")
    elif group == "of another topic":
        world.kafka.join("g", "a")
        commit(world, {A: 0})
    assert (await save(world, "g"), world.read_ledger()) == (True, {})
    assert bool(world.asked["OffsetFetch"]) == (group == "of another topic")


@pytest.mark.parametrize("kind", [windows.OWN, windows.EXTERNAL], ids=["own", "external"])
async def test_offsets_are_saved_once_the_members_have_left_in_a_ledger_that_only_sluice_may_write(kind):
    world = windows.make_window_world(kind)
    await windows.put_used_topic(world)
    windows.put_topic(world, name="uncreated", topicName="uncreated")
    world.kafka.acls.clear()
    world.kafka.join("billing", "orders")
    assert (await save(world), world.read_ledger()) == (False, {})
    world.kafka.leave("billing")
    assert (await save(world), len(world.read_ledger())) == (True, 1)
    assert any(acl.name == ledger.TOPIC for acl in world.kafka.acls) == (kind is windows.OWN)
