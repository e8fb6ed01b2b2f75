"""Claims that grow, and that get the spec's labels, annotations and attributes. Tests play the storage driver."""

import pytest

from sluice.engine.cluster.volume_growth import grow_volumes
from sluice.manifests import labels
from sluice.plan.cluster.storage.disk_forecast import DiskSample
from tests.unit.engine.cluster.clusters import DEMO, load_objects, read_broker_metric
from tests.unit.engine.cluster.zoned_nodes import CLAIM, apply_pools, make_pool, read_revisions

GIB = 2**30
FIRST = "data-demo-n-0"


@pytest.fixture(autouse=True)
def storage_class(world):
    world.kubernetes.put({"kind": "StorageClass", "metadata": {"name": "cloud"}, "allowVolumeExpansion": True})


async def apply(world, replicas=1, **storage):
    return await apply_pools(
        world, make_pool(replicas, storage={"size": "500Gi", "storageClassName": "cloud", **storage})
    )


async def start(world, replicas=1, **storage):
    observed = await apply(world, replicas, **storage)
    provide_volumes(world)
    return observed


def provide_volumes(world):
    for claim in world.kubernetes.peek_all(CLAIM):
        status = {"phase": "Bound", "capacity": claim["spec"]["resources"]["requests"]}
        world.kubernetes.merge(CLAIM, "ns", claim["metadata"]["name"], {"status": status})


def read_claim(world, name=FIRST):
    return world.kubernetes.get(CLAIM, "ns", name)


def list_sizes(world):
    return [claim["spec"]["resources"]["requests"]["storage"] for claim in world.kubernetes.peek_all(CLAIM)]


async def grow(world, observed, used=450, size=500, others=()):
    """Decide on one measurement of broker 0, as an operator that has just started does."""
    objects = await load_objects(world, world.resource(DEMO))
    samples = {0: [DiskSample(world.now, size * GIB, (size - used) * GIB)]}
    samples |= {broker: [DiskSample(world.now, size * GIB, size * GIB)] for broker in others}
    found = await grow_volumes(world.context, objects, observed.desired, samples, {})
    world.merge(DEMO, {"status": {"conditions": [one.manifest() for one in found]}})
    return found[0] if found else None


async def test_only_the_filling_volume_grows_once_and_the_unchanged_spec_stays_valid(world):
    observed = await start(world, 3, growTo="2Ti")
    for _ in range(3):
        assert (await grow(world, observed, others=(1, 2))).reason == "GrowingVolumes"
        assert (await apply(world, 3, growTo="2Ti")).problems == []
        provide_volumes(world)
    assert list_sizes(world) == ["1000Gi", "500Gi", "500Gi"]
    assert (await grow(world, observed, size=1000, others=(1, 2))).reason == "Ready"
    assert read_broker_metric(world, "sluice_disk_growth_left_bytes", 0) == 1048 * GIB
    (event,) = await world.flush_events()
    assert event["note"] == "expanding volume data-demo-n-0 from 500Gi to 1000Gi, because the disk is 90 % full"


async def test_without_the_field_nothing_is_asked_grown_or_reported(world):
    observed = await start(world, growTo="2Ti")
    await grow(world, observed)
    provide_volumes(world)
    observed = await apply(world)
    world.kubernetes.allows = lambda _, asked: asked["resource"] != "storageclasses" or pytest.fail("it was asked")
    assert await grow(world, observed, used=990, size=1000) is None
    assert (list_sizes(world), observed.problems) == (["1000Gi"], [])
    assert read_broker_metric(world, "sluice_disk_growth_left_bytes", 0) is None


async def test_a_limit_range_gets_the_smaller_step_and_its_refusal_is_reported_once(world):
    observed = await start(world, growTo="2Ti")
    world.kubernetes.claims.largest = "600Gi"
    for _ in range(2):
        refused = await grow(world, observed)
    assert (refused.status, refused.reason) == ("False", "VolumeExpansionFailed")
    assert "maximum storage usage per PersistentVolumeClaim is 600Gi" in refused.message
    assert [event["type"] for event in await world.flush_events()] == ["Warning"]
    world.kubernetes.claims.largest = "800Gi"
    assert (await grow(world, observed)).status == "True"
    assert list_sizes(world) == ["750Gi"]


@pytest.mark.parametrize("expands", [True, False])
async def test_an_operator_that_may_not_list_classes_asks_for_the_step_anyway(world, expands):
    observed = await start(world, growTo="2Ti")
    world.kubernetes.merge("StorageClass", None, "cloud", {"allowVolumeExpansion": expands})
    world.kubernetes.allows = lambda _, asked: asked["resource"] != "storageclasses"
    found = await grow(world, observed)
    assert list_sizes(world) == ["1000Gi" if expands else "500Gi"]
    assert ("must support resize" in found.message) is not expands


@pytest.mark.parametrize(("grow_to", "size"), [("2Ti", "1000Gi"), ("800Gi", "800Gi")])
async def test_new_volumes_are_as_large_as_the_pools_largest_within_the_limit(world, grow_to, size):
    await grow(world, await start(world, 3, growTo="2Ti"))
    provide_volumes(world)
    for node in (1, 2):
        world.kubernetes.delete(CLAIM, "ns", f"data-demo-n-{node}")
    await start(world, 3, growTo=grow_to)
    assert list_sizes(world) == ["1000Gi", size, size]
    assert (await apply(world, 3, growTo=grow_to)).problems == []


async def test_the_lost_volume_of_a_pools_only_node_comes_back_as_large_as_it_was(world):
    await grow(world, await start(world, growTo="2Ti"))
    provide_volumes(world)
    await apply(world, growTo="2Ti")
    world.kubernetes.delete(CLAIM, "ns", FIRST)
    await apply(world, growTo="2Ti")
    assert list_sizes(world) == ["1000Gi"]


async def remove_pool(world):
    world.kubernetes.merge(CLAIM, "ns", FIRST, {"spec": {"volumeName": "disk"}})
    successor = make_pool(1, name="next", storage={"size": "500Gi", "storageClassName": "cloud"})
    return await apply_pools(world, successor)


async def test_the_volume_of_a_removed_pool_grows_up_to_the_pools_last_limit(world):
    await start(world, growTo="2Ti")
    await apply(world, growTo="800Gi")
    observed = await remove_pool(world)
    await grow(world, observed)
    assert read_claim(world)["spec"]["resources"]["requests"]["storage"] == "800Gi"
    provide_volumes(world)
    condition = await grow(world, observed, size=800)
    assert condition.reason == "VolumeLimitReached"
    assert f"change the claim's annotation {labels.GROW_TO_ANNOTATION}" in condition.message


async def test_the_volume_of_a_removed_pool_does_not_grow_if_the_limit_was_removed_before(world):
    await start(world, growTo="2Ti")
    await apply(world)
    assert await grow(world, await remove_pool(world)) is None
    assert list_sizes(world) == ["500Gi", "500Gi"]


async def test_it_is_unknown_whether_a_volume_can_grow_while_its_disk_is_not_measured(world):
    observed = await start(world, 2, growTo="2Ti")
    condition = await grow(world, observed, used=10)
    assert condition.status == "Unknown"
    assert "volume data-demo-n-1," in condition.message


async def test_labels_and_annotations_follow_the_spec_and_those_of_others_stay(world):
    await start(world, labels={"team": "a", "tier": "x"}, annotations={"example.com/backup": "daily"})
    assert read_claim(world)["metadata"]["labels"]["team"] == "a"
    world.kubernetes.merge(CLAIM, "ns", FIRST, {"metadata": {"labels": {"theirs": "1"}}})
    await apply(world, labels={"team": "b", labels.POOL: "other", "not valid": "x"})
    meta = read_claim(world)["metadata"]
    assert [meta["labels"].get(key) for key in ("team", "tier", "theirs", labels.POOL)] == ["b", None, "1", "n"]
    assert "example.com/backup" not in meta["annotations"]
    await apply(world)
    assert set(read_claim(world)["metadata"]["annotations"]) == {
        labels.CLUSTER_ID_ANNOTATION,
        labels.FORMAT_VERSION_ANNOTATION,
    }


async def test_none_of_the_fields_restarts_a_node_and_each_is_written_once(world):
    before = await start(world)
    fields = {"growTo": "2Ti", "labels": {"a": "b"}, "annotations": {"c": "d"}, "volumeAttributesClassName": "fast"}
    after = await apply(world, **fields)
    assert (read_revisions(after), after.view.target) == (read_revisions(before), before.view.target)
    world.kubernetes.journal.clear()
    await apply(world, **fields)
    assert world.writes == []


@pytest.mark.parametrize(
    ("state", "words", "waiting"),
    [
        ("Pending", "check that the class exists", True),
        ("InProgress", "is applying", True),
        ("Infeasible", "rejected", False),
    ],
)
async def test_an_attributes_class_counts_as_applied_only_when_the_driver_says_so(world, state, words, waiting):
    await start(world)
    await apply(world, volumeAttributesClassName="fast")
    status = {"modifyVolumeStatus": {"targetVolumeAttributesClassName": "fast", "status": state}}
    world.kubernetes.merge(CLAIM, "ns", FIRST, {"status": status})
    (problem,) = (await apply(world, volumeAttributesClassName="fast")).problems
    assert (words in problem.message, problem.waiting) == (True, waiting)
    world.kubernetes.merge(CLAIM, "ns", FIRST, {"status": {"currentVolumeAttributesClassName": "fast"}})
    assert (await apply(world, volumeAttributesClassName="fast")).problems == []


async def test_a_kubernetes_that_drops_the_attributes_class_is_reported_until_it_is_upgraded(world):
    world.kubernetes.claims.knows_attributes = False
    await start(world, 3, volumeAttributesClassName="fast")
    world.kubernetes.journal.clear()
    (problem,) = (await apply(world, 3, volumeAttributesClassName="fast")).problems
    assert (problem.reason, problem.waiting, world.writes) == ("VolumeAttributesNotApplied", False, [])
    assert problem.message.startswith("volumes data-demo-n-0, data-demo-n-1, data-demo-n-2: Kubernetes dropped")
    world.kubernetes.claims.knows_attributes = True
    await apply(world, 3, volumeAttributesClassName="fast")
    assert read_claim(world)["spec"]["volumeAttributesClassName"] == "fast"
