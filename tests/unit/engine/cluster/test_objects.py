"""Whose the objects are that a cluster finds under its names."""

import pytest

from harness.simulated_engine.world import World, refuse_writes, spy_on
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.engine.cluster.certificates import ClusterCertificates
from sluice.engine.cluster.identity import ensure_identity
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.manifests import labels, names
from tests.unit.engine.cluster.found_objects import OURS, load, make_object


def list_written(world: World) -> list[str]:
    return [write.key.name for write in world.writes]


@pytest.mark.parametrize(
    ("kind", "marks"),
    [
        ("Service", None),
        ("Service", {"app.kubernetes.io/managed-by": "Helm"}),
        ("Service", {**OURS, labels.CLUSTER: "another"}),
        ("PodDisruptionBudget", None),
        # Of a User of this cluster, whose spec chose the name.
        ("Secret", {labels.MANAGED_BY: "sluice", labels.CLUSTER: "demo"}),
    ],
)
async def test_what_is_somebody_elses_is_not_written_over(
    world: World, kind: str, marks: dict[str, str] | None
) -> None:
    objects = await load(world, make_object(kind, "demo-operator", marks))
    for write in (objects.ensure, objects.create):
        with pytest.raises(
            UserError, match=rf"{kind} demo-operator already exists and doesn't belong to this cluster"
        ) as told:
            await write(make_object(kind, "demo-operator", OURS, "u"))
        assert told.value.reason is Reason.CONFLICT
        assert "add the labels app.kubernetes.io/name=kafka" in str(told.value)
    assert list_written(world) == []


async def test_what_merely_carries_the_clusters_label_is_not_taken_for_its_own(world: World) -> None:
    objects = await load(
        world, make_object("Service", "theirs", {labels.CLUSTER: "demo"}), make_object("Service", "ours", OURS)
    )
    assert [body["metadata"]["name"] for body in objects.all("Service")] == ["ours"]


async def test_secrets_are_read_one_by_one_only_if_the_list_lacks_them(world: World) -> None:
    own = ["identity", "ca-cert", "operator", "node-certificates"]
    own += ["cluster-ca", "quorum-ca", "cluster-issuer", "clients-issuer"]
    bodies = (
        *(make_object("Secret", f"demo-{name}", OURS) for name in own),
        make_object("Secret", "demo-clients-ca"),
        make_object("Secret", "alice-kafka", {labels.MANAGED_BY: "sluice", labels.CLUSTER: "demo"}),
    )
    get = spy_on(world.context.kube, "get")
    objects = await load(world, *bodies)
    assert [call.args[3] for call in get.call_args_list] == [names.disruption_budget("demo"), "demo-clients-ca"]
    assert len(objects.all("Secret")) == len(own) + 1


async def test_what_lost_its_labels_is_still_its_owners(world: World) -> None:
    objects = await load(world, make_object("Service", "demo-nodes", None, "u"))
    await objects.ensure(make_object("Service", "demo-nodes", OURS, "u"))
    assert list_written(world) == ["demo-nodes"]


async def test_retained_objects_are_adopted_by_their_labels(world: World) -> None:
    bodies = make_object("PersistentVolumeClaim", "data-demo-n-0", OURS), make_object("Secret", "demo-identity", OURS)
    objects = await load(world, *bodies)
    for body in bodies:
        objects.refuse_foreign(body)
    stranger = make_object("Secret", "demo-cluster-ca")
    with pytest.raises(UserError, match="doesn't belong to this cluster"):
        objects.refuse_foreign(stranger)


async def test_what_goes_with_an_earlier_cluster_is_waited_for(world: World) -> None:
    objects = await load(world, make_object("Service", "demo-nodes", OURS, "earlier"))
    with pytest.raises(WaitingError, match="is being deleted"):
        await objects.ensure(make_object("Service", "demo-nodes", OURS, "u"))


@pytest.mark.parametrize(
    ("refusal", "told"),
    [
        (
            (422, "Invalid", "spec.template.spec.tolerations[0].tollerate: field not declared in schema"),
            "tollerate: field not declared",
        ),
        ((403, "Forbidden", "exceeded quota"), "exceeded quota"),
    ],
)
async def test_what_the_api_server_refuses_is_a_persons_to_correct(
    world: World, refusal: tuple[int, str, str], told: str
) -> None:
    objects = await load(world)
    refuse_writes(world.kubernetes, Key("PersistentVolumeClaim", "ns", "data-demo-n-0"), *refusal)
    for write in (objects.ensure, objects.create):
        with pytest.raises(UserError, match=told) as error:
            await write(make_object("PersistentVolumeClaim", "data-demo-n-0", OURS))
        assert error.value.reason is Reason.INVALID_SPEC


async def test_nothing_that_outlives_the_cluster_looks_like_a_part_of_an_argo_application(world: World) -> None:
    objects = await load(world)
    await ensure_identity(world.context, objects)
    await ClusterCertificates(world.context, objects).ensure_authorities()
    written = [world.get(write.key) for write in world.writes if write.key.kind != "Event"]
    kept = {body["metadata"]["name"]: body for body in written if "ownerReferences" not in body["metadata"]}
    assert set(kept) == {"demo-identity", "demo-cluster-ca", "demo-clients-ca", "demo-clients-issuer"}
    for body in kept.values():
        assert "app.kubernetes.io/instance" not in body["metadata"]["labels"]
        objects.refuse_foreign(body)


async def test_an_object_that_was_replaced_since_it_was_read_is_not_deleted(world: World) -> None:
    objects = await load(world, make_object("Service", "demo-nodes", OURS))
    read = objects.get("Service", "demo-nodes")
    world.kubernetes.delete("Service", "ns", "demo-nodes")
    world.kubernetes.put(make_object("Service", "demo-nodes"))
    await objects.delete(read)
    assert (world.exists(Key("Service", "ns", "demo-nodes")), objects.all("Service")) == (True, [])


async def test_an_object_that_is_already_being_deleted_is_not_discarded_again(world: World) -> None:
    going = make_object("Service", "going", OURS)
    going["metadata"] |= {"deletionTimestamp": world.now.isoformat(), "finalizers": ["example.com/wait"]}
    objects = await load(world, going, make_object("Service", "unused", OURS))
    for body in objects.all("Service"):
        await objects.discard(body)
    assert list_written(world) == ["unused"]


async def test_a_further_owner_changes_nothing_about_whose_an_object_is(world: World) -> None:
    objects = await load(world)
    own, inherited = make_object("Service", "a", None, "u"), make_object("Service", "b", OURS, "earlier")
    for body in (own, inherited):
        body["metadata"]["ownerReferences"].append({"kind": "Application", "uid": "another"})
    objects.refuse_foreign(own)
    with pytest.raises(WaitingError):
        objects.refuse_foreign(inherited)
