"""Restarts of clients: once for each change, one at a time, wherever the operator is killed."""

import itertools
from collections import Counter
from typing import Any

import pytest

from harness.simulated_engine.world import CLUSTER, World, refuse_writes
from sluice.api.objects import Key
from sluice.kube.pki import make_authority
from sluice.manifests.client_config import USER_ANNOTATION
from sluice.manifests.metadata import encode_secret_data
from tests.unit.engine.user.users import (
    SCRAM,
    SECRET_KEY,
    START,
    USER_KEY,
    annotate_user,
    apply_user,
    die_and_go_on,
    make_login_world,
    put_own_cluster,
    put_user,
    read_secret,
    reconcile_user,
)

NAMES = ["a", "b"]
LISTED = [f"Deployment/{name}" for name in NAMES]
SATURDAY = [{"schedule": "0 2 * * 6", "durationMinutes": 60}]


def make_client_world(*, logins: bool = True) -> World:
    """With two Deployments. ``world.rollouts`` counts the new pod templates of each."""
    world = make_login_world()
    put_own_cluster(world, logins=logins, **({"keys": {}} if logins else {}))
    world.rollouts, world.templates = Counter(), {}

    def count_rollout(_: str, body: dict[str, Any]) -> None:
        name, template = body["metadata"]["name"], body["spec"]["template"]
        if world.templates[name] != template:
            world.templates[name] = template
            world.rollouts[name] += 1

    world.kubernetes.watch(count_rollout, {"Deployment"})
    for name in NAMES:
        create_deployment(world, name)
    return world


def create_deployment(world: World, name: str, **spec: Any) -> None:
    metadata = {"namespace": "ns", "name": name}
    world.templates[name] = {}
    world.kubernetes.put({"kind": "Deployment", "metadata": metadata, "spec": {"replicas": 2, "template": {}, **spec}})


def get_deployment(world: World, name: str) -> dict[str, Any]:
    return world.get(Key("Deployment", "ns", name))


def change_deployment(world: World, name: str, changes: dict[str, Any]) -> None:
    world.kubernetes.merge("Deployment", "ns", name, changes)


def roll_out(world: World, name: str) -> None:
    counts = dict.fromkeys(("replicas", "updatedReplicas", "availableReplicas", "readyReplicas"), 2)
    change_deployment(
        world, name, {"status": {"observedGeneration": get_deployment(world, name)["metadata"]["generation"], **counts}}
    )


async def start_clients(world: World, way: str = SCRAM, **spec: Any) -> None:
    await apply_user(world, way, restartOnRotation=LISTED, **spec)
    for name in NAMES:
        roll_out(world, name)


async def rotate(world: World, what: str = "rotate", value: str = "1") -> None:
    annotate_user(world, what, value)
    await reconcile_user(world, seconds=1)


async def finish_rollouts(world: World) -> None:
    for name in NAMES:
        roll_out(world, name)
        await reconcile_user(world, seconds=5)


def list_states(world: World) -> list[str]:
    return [one["state"] for one in world.status(USER_KEY)["restarts"]]


def read_reason(world: World) -> str:
    return world.condition(USER_KEY, "ClientsRestarted")[1]


@pytest.fixture
def world() -> World:
    return make_client_world()


async def test_a_new_user_and_other_changes_restart_nothing(world: World) -> None:
    await start_clients(world)
    await start_clients(world, quotas={"producerByteRate": 1000}, secretName="other", secretMountPath="/etc/kafka")
    writes = len(world.writes)
    await reconcile_user(world, days=1)
    assert (world.rollouts, read_reason(world), len(world.writes)) == ({}, "UpToDate", writes)


async def test_a_secret_that_release_0_6_0_wrote_for_a_login_keeps_its_data_and_restarts_nothing(world: World) -> None:
    await start_clients(world)
    await rotate(world)
    await finish_rollouts(world)
    data = dict(world.get(SECRET_KEY)["data"])
    world.rollouts.clear()
    owner = f"{USER_KEY.namespace}/{USER_KEY.name}"
    world.merge(SECRET_KEY, {"metadata": {"annotations": {USER_ANNOTATION: f"{owner} (with a login)"}}})

    await reconcile_user(world, seconds=5)

    assert world.get(SECRET_KEY)["metadata"]["annotations"][USER_ANNOTATION] == owner
    assert world.get(SECRET_KEY)["data"] == data
    assert world.rollouts == {}


@pytest.mark.parametrize("change", ["rotate", "revoke", "password by hand", "Secret deleted", "listed and rotated"])
async def test_each_client_restarts_once_and_after_the_one_before(change: str) -> None:
    for lives in itertools.count():
        world = make_client_world(logins=change not in ("password by hand", "Secret deleted"))
        await (apply_user(world) if change == "listed and rotated" else start_clients(world))
        if change == "password by hand":
            world.merge(SECRET_KEY, {"data": encode_secret_data({"password": "another"})})
        elif change == "Secret deleted":
            world.delete(SECRET_KEY, force=True)
        else:
            put_user(world, restartOnRotation=LISTED)
            annotate_user(world, change.split()[-1].removesuffix("d"))
        await die_and_go_on(world, lives)
        survived, world.lives = world.lives is not None, None
        await reconcile_user(world, seconds=5)
        assert (world.rollouts, list_states(world)) == ({"a": 1}, ["RollingOut", "Waiting"])
        roll_out(world, "a")
        await die_and_go_on(world, lives)
        world.lives = None
        await finish_rollouts(world)
        assert (world.rollouts, read_reason(world)) == ({"a": 1, "b": 1}, "UpToDate")
        if survived:
            break


async def test_other_trusted_cas_restart_clients(world: World) -> None:
    await start_clients(world, "TLS")
    both = read_secret(world)["ca.crt"] + make_authority("next", START).cert_pem
    world.merge(Key("Secret", "kafka", "demo-ca-cert"), {"data": encode_secret_data({"ca.crt": both})})
    await reconcile_user(world)
    await finish_rollouts(world)
    assert world.rollouts == {"a": 1, "b": 1}


@pytest.mark.parametrize(
    ("of", "when"), [("ca", "signsAt"), ("certificates", "signsAt"), ("clientsCa", "formerTrustedUntil")]
)
async def test_clients_do_not_wait_for_a_window_that_opens_after_a_change_of_trust(
    world: World, of: str, when: str
) -> None:
    await start_clients(world, "TLS", restartWindows=SATURDAY)
    both = read_secret(world)["ca.crt"] + make_authority("next", START).cert_pem
    world.merge(Key("Secret", "kafka", "demo-ca-cert"), {"data": encode_secret_data({"ca.crt": both})})
    for day, rollouts in ((8, {}), (6, {"a": 1})):
        cluster = world.get(CLUSTER)
        cluster["status"]["keys"] = {of: {when: f"2026-03-0{day}T00:00:00Z"}}
        world.store(cluster)
        await reconcile_user(world)
        assert world.rollouts == rollouts


async def test_pods_of_a_deleted_user_are_restarted_for_its_successor(world: World) -> None:
    roll_out(world, "b")
    await apply_user(world, restartOnRotation=LISTED)
    assert world.rollouts == {"b": 1}


async def test_a_change_in_the_middle_waits_for_the_rollout_that_is_under_way(world: World) -> None:
    await start_clients(world)
    await rotate(world)
    roll_out(world, "a")
    await reconcile_user(world, seconds=5)
    await rotate(world, value="2")
    assert world.rollouts == {"a": 1, "b": 1}
    roll_out(world, "b")
    await reconcile_user(world, seconds=5)
    await finish_rollouts(world)
    assert (world.rollouts, read_reason(world)) == ({"a": 2, "b": 2}, "UpToDate")


@pytest.mark.parametrize(
    ("what", "keys", "waits"), [("rotate", {}, True), ("rotate", {"maxOverlap": "1d"}, False), ("revoke", {}, False)]
)
async def test_restarts_wait_for_a_window_unless_clients_would_fail_before(
    world: World, what: str, keys: dict[str, str], waits: bool
) -> None:
    await start_clients(world, restartWindows=SATURDAY, keys=keys)
    world.billing.used[read_secret(world)["username"]] = START.replace(year=2030)
    await rotate(world, what)
    if waits:
        assert (world.rollouts, read_reason(world)) == ({}, "WaitingForWindow")
        assert "opens at 2026-03-07T02:00:00Z" in world.message(USER_KEY, "ClientsRestarted")
        await reconcile_user(world, days=4, hours=14)
    assert world.rollouts == {"a": 1}


async def test_a_stuck_rollout_holds_up_clients_that_work_and_not_those_that_are_revoked(world: World) -> None:
    await start_clients(world)
    await rotate(world)
    await reconcile_user(world, minutes=10)
    assert (list_states(world), read_reason(world)) == (["Stuck", "Waiting"], "RolloutStuck")
    assert "kubectl describe deployment/a" in world.message(USER_KEY)
    await rotate(world, "revoke")
    await reconcile_user(world, minutes=10)
    assert world.rollouts == {"a": 2, "b": 1}


async def test_a_missing_workload_is_named_and_holds_up_no_other(world: World) -> None:
    await start_clients(world)
    world.delete(Key("Deployment", "ns", "a"))
    await rotate(world)
    assert (list_states(world), read_reason(world)) == (["Missing", "RollingOut"], "WorkloadNotFound")
    create_deployment(world, "a")
    await finish_rollouts(world)
    assert (world.rollouts, read_reason(world)) == ({"b": 1}, "UpToDate")


async def test_a_refused_patch_is_reported_and_retried(world: World) -> None:
    await start_clients(world)
    refuse_writes(world.kubernetes, Key("Deployment", "ns", "a"), 403, "Forbidden", "a policy says no")
    await rotate(world)
    assert "a policy says no" in world.message(USER_KEY, "ClientsRestarted")
    world.kubernetes.before_write = None
    await reconcile_user(world, seconds=30)
    assert world.rollouts == {"a": 1}


async def test_a_template_that_git_replaces_afterwards_causes_no_further_restart(world: World) -> None:
    await start_clients(world)
    await rotate(world)
    await finish_rollouts(world)
    create_deployment(world, "a")
    await reconcile_user(world, minutes=1)
    assert (world.rollouts, read_reason(world)) == ({"a": 1, "b": 1}, "UpToDate")


async def test_a_restart_that_is_undone_is_repeated_twice_and_then_left_to_people(world: World) -> None:
    await start_clients(world)
    await rotate(world)
    for _ in range(5):
        create_deployment(world, "a")
        roll_out(world, "a")
        await reconcile_user(world, seconds=5)
    assert (world.rollouts["a"], list_states(world)) == (3, ["Manual", "RollingOut"])


async def test_what_the_revoker_may_not_restart_waits_for_a_restart_by_hand(world: World) -> None:
    await start_clients(world)
    annotate_user(world, "not-restarted", "Deployment/a")
    await rotate(world, "revoke")
    await finish_rollouts(world)
    assert (world.rollouts, read_reason(world)) == ({"b": 1}, "ManualRestartNeeded")
    by_hand = {"kubectl.kubernetes.io/restartedAt": "2026-03-02T13:00:09+01:00"}
    change_deployment(world, "a", {"spec": {"template": {"metadata": {"annotations": by_hand}}}})
    await finish_rollouts(world)
    assert read_reason(world) == "UpToDate"
    await rotate(world)
    assert list_states(world)[0] == "RollingOut"


async def test_kafkas_own_nodes_are_never_restarted(world: World) -> None:
    change_deployment(world, "a", {"metadata": {"labels": {"app.kubernetes.io/managed-by": "sluice"}}})
    await start_clients(world)
    await rotate(world)
    assert (world.rollouts, list_states(world)[0]) == ({"b": 1}, "Manual")
