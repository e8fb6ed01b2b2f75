"""How Sluice recognizes and records the principals that it has created."""

import pytest

from harness.simulated_engine.world import CLUSTER, World
from harness.simulation.kubernetes.values import omit
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.engine.user.adoption import is_created_by_sluice
from sluice.engine.user.secret import UserSecret
from sluice.kube.pki import make_authority
from sluice.manifests.metadata import decode_secret, encode_secret_data
from sluice.plan.user.scram import PLACEHOLDER_ITERATIONS
from tests.unit.engine.user.edits import read_access
from tests.unit.engine.user.own_passwords import set_up
from tests.unit.engine.user.user_objects import user
from tests.unit.engine.user.users import SCRAM, START, USER_KEY, annotate_user, put_user, set_password

FORBIDDEN = "CLUSTER_AUTHORIZATION_FAILED"


async def apply_and_lose_status(world: World, name: str, namespace: str, way: str) -> tuple[Key, dict]:
    """A User as a backup restores it, and its Secret."""
    key = user(world, name, namespace, authentication=way)
    await world.settle(key)
    world.store({**world.get(key), "status": {}})
    return key, world.get(Key("Secret", namespace, f"{name}-kafka"))


async def is_proof(world: World, key: Key, secret: dict, **data: str | None) -> bool:
    """Whether the Secret proves the origin with these changes, although it records no cluster id."""
    metadata = {**secret["metadata"], "annotations": {}}
    texts = {name: text for name, text in (decode_secret(secret) | data).items() if text is not None}
    secrets = [UserSecret("missing", None), UserSecret("s", {"metadata": metadata, "data": encode_secret_data(texts)})]
    return await is_created_by_sluice(world.context, world.resource(CLUSTER), world.resource(key), secrets, "cluster")


async def test_in_the_clusters_namespace_the_ca_is_the_proof():
    world = set_up("own without keys")
    key, secret = await apply_and_lose_status(world, "app", "kafka", SCRAM)
    assert await is_proof(world, key, secret, password="wrong")
    assert not await is_proof(world, key, secret, **{"ca.crt": make_authority("another", START).cert_pem})
    assert not await is_proof(world, key, secret, **{"ca.crt": None})


async def test_elsewhere_a_certificate_has_to_be_trusted_and_for_this_user():
    world = set_up("own without keys")
    key, secret = await apply_and_lose_status(world, "app", "ns", "TLS")
    _, of_neighbour = await apply_and_lose_status(world, "neighbour", "ns", "TLS")
    foreign = make_authority("app", START)
    assert await is_proof(world, key, secret)
    assert not await is_proof(world, key, of_neighbour, username="app")
    assert not await is_proof(world, key, secret, **{"user.crt": foreign.cert_pem, "user.key": foreign.key_pem})
    assert not await is_proof(world, key, secret, **{"user.key": None})


@pytest.mark.parametrize(("where", "namespace"), [("own without keys", "ns"), ("external without keys", "kafka")])
async def test_otherwise_the_password_has_to_work_and_be_for_this_user(where, namespace):
    world = set_up(where)
    key, secret = await apply_and_lose_status(world, "app", namespace, SCRAM)
    _, of_neighbour = await apply_and_lose_status(world, "neighbour", namespace, SCRAM)
    assert await is_proof(world, key, secret)
    assert not await is_proof(world, key, secret, password="wrong")
    assert not await is_proof(world, key, of_neighbour)


async def test_a_certificate_in_the_secret_is_ignored_on_an_external_cluster():
    world = set_up("external without keys")
    key, secret = await apply_and_lose_status(world, "app", "ns", SCRAM)
    assert await is_proof(world, key, secret, **{"user.crt": "theirs"})


async def test_a_secret_that_names_a_lookalike_takes_no_principal_over():
    world = set_up("external")
    key, secret = await apply_and_lose_status(world, "app", "kafka", SCRAM)
    set_password(world, "app~00000001", "theirs", 4096)
    world.kubernetes.put({**secret, "data": secret["data"] | encode_secret_data({"username": "app~00000001"})})
    before = read_access(world)
    assert (await world.try_reconcile(key)).reason is Reason.CONFLICT
    assert read_access(world) == before


@pytest.mark.parametrize(("is_restored", "has_acls"), [(True, False), (True, True), (False, False)])
async def test_a_lone_placeholder_counts_as_sluices_only_in_a_restored_cluster(is_restored, has_acls):
    world = set_up("external")
    set_password(world, "billing~00000001", "unknown", PLACEHOLDER_ITERATIONS)
    if has_acls:
        world.kafka.add_acl("billing~00000001", "Read", "Topic", "salaries")
    if is_restored:
        restore = {"phase": "Completed", "kafkaId": "cluster", "startTime": "2026-03-02T12:00:00Z"}
        world.merge(CLUSTER, {"status": {"restore": restore}})
    put_user(world)
    assert isinstance(await world.try_reconcile(USER_KEY), Exception) == (has_acls or not is_restored)


async def test_a_restored_user_records_its_own_principal_as_created():
    world = set_up("own without keys")
    key, _ = await apply_and_lose_status(world, "app", "kafka", SCRAM)
    await world.settle(key)
    assert world.status(key)["origin"] == "Created"


@pytest.mark.parametrize(
    ("namespace", "way", "is_recorded"),
    [("kafka", SCRAM, False), ("ns", SCRAM, True), ("kafka", "External", True), ("kafka", "None", True)],
)
@pytest.mark.parametrize("earlier", [{}, {"userName": "app", "clusterId": "another"}, {"clusterId": "cluster"}])
async def test_the_status_names_the_principal_before_its_first_acl_unless_the_secret_proves_it(
    earlier, namespace, way, is_recorded
):
    world = set_up("own" if way == "None" else "own without keys")
    key = user(world, "app", namespace, authentication=way)
    world.merge(key, {"status": earlier})
    world.kafka.refuses["CreateAcls"] = FORBIDDEN
    await world.reconcile(key)
    claim = {"userName": "app", "clusterId": "cluster", "origin": "Created"}
    assert omit(world.status(key), "observedGeneration") == (claim if is_recorded else earlier)
    world.kubernetes.journal.clear()
    await world.reconcile(key)
    assert [write for write in world.writes if write.key == key] == []


async def test_the_status_gets_the_fulfilled_revocation_back_together_with_the_principal():
    world = set_up("own")
    put_user(world)
    annotate_user(world, "revoke", "1")
    await world.settle(USER_KEY)
    world.store({**world.get(USER_KEY), "status": {}})
    world.kafka.add_acl("billing", "Read", "Topic", "salaries")
    world.kafka.refuses["DeleteAcls"] = FORBIDDEN
    await world.reconcile(USER_KEY)
    assert (world.status(USER_KEY)["userName"], world.status(USER_KEY)["revoke"]) == ("billing", "1")
