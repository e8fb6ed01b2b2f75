"""As whom a replay's workers come to an external cluster, and what they leave there."""

import base64
from datetime import timedelta
from typing import Any

import pytest

from harness.simulated_engine.world import CLUSTER, World
from harness.simulation.kafka import Acl
from harness.simulation.lifetime import Lifetime
from sluice.api.objects import Key
from sluice.engine.runtime.conditions import format_time
from sluice.engine.runtime.errors import CredentialsWithheldError
from sluice.engine.runtime.reconciler import Outcome
from sluice.kafka.admin.client import KafkaAdmin
from sluice.manifests.metadata import encode_secret_data
from sluice.manifests.workers import CREDENTIALS_SINCE
from sluice.plan.replay.ledger_key import run_name
from sluice.plan.warnings.warning_codes import WarningCode
from tests.support.plan_warnings import codes_of, texts_of
from tests.unit.engine.replay.credentials.logins import login
from tests.unit.engine.replay.replays import JOB, deny_operator, put_topic

FORBIDDEN = "CLUSTER_AUTHORIZATION_FAILED"


NEARBY: dict[str, Any] = {"clusterRef": {"name": CLUSTER.name}}
"""Of a job in its cluster's namespace."""


def files(world: World) -> dict[str, str]:
    return {key: base64.b64decode(value).decode() for key, value in (world.job.secret() or {}).items()}


@pytest.mark.parametrize("mechanism", ["SCRAM-SHA-256", "SCRAM-SHA-512"])
async def test_workers_log_in_by_the_mechanism_that_the_cluster_has(world: World, mechanism: str) -> None:
    login(world, mechanism)
    world.job.apply()
    await world.job.reconcile(2)
    name = files(world)["username"]
    assert name.startswith("sluice-replay-")
    assert world.traces.scram == {name: mechanism}
    assert world.job.plan_of_workers().target.sasl_mechanism == mechanism
    assert {acl.principal for acl in world.traces.acls} == {f"User:{name}"}
    world.delete(JOB)
    await world.job.reconcile()
    assert (world.traces.scram, world.traces.acls) == ({}, set())


def theirs(resource: str, name: str) -> Acl:
    """An ACL of another client of the cluster."""
    return Acl(resource, name, "Literal", "User:shop", "*", "Read", "Allow")


async def test_where_everybody_may_do_what_no_acl_forbids_others_are_not_locked_out(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    told: list[str] = []
    monkeypatch.setattr(world.context.events, "publish", lambda job, type_, reason, text, **_: told.append(text))
    login(world, "SCRAM-SHA-512")
    world.kafka.static_config["allow.everyone.if.no.acl.found"] = "true"
    world.job.apply()
    await world.job.reconcile(2)
    assert world.job.workers()
    assert world.traces.acls == set()
    assert codes_of(world.job.status) == [WarningCode.ACCESS_NOT_LIMITED]
    # Others begin to use ACLs on the source, and stop.
    for others, resources in (({theirs("Topic", "source")}, {"source"}), (set(), set())):
        world.kafka.acls = [*(acl for acl in world.kafka.acls if acl.principal != "User:shop"), *others]
        world.now += timedelta(seconds=10)
        await world.job.reconcile()
        assert {acl.name for acl in world.traces.acls - others} == resources
    assert not [text for text in told if "Sluice has restored it" in text]


async def test_acls_of_an_earlier_release_that_lock_others_out_are_removed(world: World) -> None:
    await running(world)
    assert world.traces.acls
    world.kafka.static_config["allow.everyone.if.no.acl.found"] = "true"
    world.restart()
    await world.job.reconcile()
    assert world.traces.acls == set()


async def test_a_password_is_kept_by_the_next_operator(world: World) -> None:
    login(world, "SCRAM-SHA-256")
    world.job.apply()
    await world.job.reconcile(2)
    before = files(world)
    world.restart()
    await world.job.reconcile()
    assert files(world) == before


async def test_a_secret_that_was_there_before_the_replay_brings_no_password_that_somebody_knows(world: World) -> None:
    login(world, "SCRAM-SHA-256")
    world.job.apply()
    await world.job.reconcile()
    body = {
        "kind": "Secret",
        "metadata": {
            "namespace": JOB.namespace,
            "name": "job-1",
            "annotations": {CREDENTIALS_SINCE: format_time(world.now)},
        },
        "data": encode_secret_data({"username": run_name(world.traces.key), "password": "known"}),
    }
    world.kubernetes.put(body)
    await world.job.reconcile()
    assert world.job.phase == "Running"
    assert files(world)["password"] != "known"


async def test_where_passwords_are_not_ours_to_set_the_clusters_own_are_used_and_it_is_said(world: World) -> None:
    login(world, "SCRAM-SHA-256", JOB.namespace)
    world.traces.refuse_access(FORBIDDEN)
    world.job.apply(**NEARBY)
    await world.job.reconcile(2)
    assert files(world) == {"username": "boss", "password": "boss-secret"}
    assert world.job.plan_of_workers().target.sasl_mechanism == "SCRAM-SHA-256"
    (warning,) = texts_of(world.job.status, WarningCode.SHARED_CREDENTIALS)
    assert FORBIDDEN in warning
    assert world.job.workers()
    world.restart()
    await world.job.reconcile()
    assert world.job.status["plan"]["warnings"] == [warning]
    world.traces.ledger.clear()
    world.restart()
    await world.job.reconcile()
    assert world.job.status["plan"]["warnings"] == [warning]
    world.delete(JOB)
    await world.job.reconcile()  # nothing of its own is there to be taken away, and asking would be refused, too
    assert (world.job.secret(), world.job.finalizers) == (None, [])


async def test_the_clusters_own_password_never_becomes_a_replays(world: World) -> None:
    login(world, "SCRAM-SHA-256", JOB.namespace)
    world.traces.refuse_access(FORBIDDEN)
    world.job.apply(**NEARBY)
    await world.job.reconcile(2)
    world.traces.refuse_access(None)
    world.restart()
    await world.job.reconcile()
    now = files(world)
    assert now["username"].startswith("sluice-replay-")
    assert now["password"] != "boss-secret"


def shown(world: World) -> list[str]:
    """Secrets that whoever may read the job's namespace sees."""
    return [key.name for key in world.job.list_keys("Secret")]


@pytest.mark.parametrize("mechanism", ["PLAIN", "TLS"])
async def test_another_namespace_never_sees_the_clusters_own_credentials(world: World, mechanism: str) -> None:
    login(world, mechanism)
    world.job.apply()
    error = await world.job.expect_error()
    assert isinstance(error, CredentialsWithheldError)
    assert f"connects to that cluster with {mechanism}" in error.message
    assert "Create the ReplayJob in namespace kafka, or refer to a MessagingCluster in ns whose" in error.message
    assert (shown(world), world.traces.did, world.job.finalizers) == ([], [], [])


@pytest.mark.parametrize("mechanism", ["PLAIN", "TLS"])
async def test_in_the_clusters_namespace_they_are_used(world: World, mechanism: str) -> None:
    login(world, mechanism, JOB.namespace)
    world.job.apply(**NEARBY)
    await world.job.reconcile(2)
    assert world.job.workers()
    name, given = ("tls.key" if mechanism == "TLS" else "password"), world.get(Key("Secret", JOB.namespace, "login"))
    assert base64.b64decode(given["data"][name]).decode().strip() in "".join(files(world).values())


async def test_who_may_not_make_passwords_says_so_before_anything_is_planned(world: World) -> None:
    login(world, "SCRAM-SHA-512")
    denied = deny_operator(world, "Alter")
    world.job.apply()
    error = await world.job.expect_error()
    assert isinstance(error, CredentialsWithheldError)
    assert "(Sluice doesn't have the Alter permission on that cluster)" in error.message
    assert (shown(world), world.traces.did, world.job.finalizers) == ([], [], [])
    world.kafka.remove_acl(denied)
    await world.job.reconcile(2)
    assert world.job.workers()


@pytest.mark.parametrize("mechanism", ["PLAIN", "TLS", "SCRAM-SHA-512"])
async def test_a_dry_run_has_no_workers_to_let_in_and_says_what_they_would_lack(world: World, mechanism: str) -> None:
    login(world, mechanism)
    deny_operator(world, "Alter")
    put_topic(world, schema={"format": "JSONSchema", "definition": "{}"})
    world.job.apply(dryRun=True, validation={"samples": "Full"})
    await world.job.reconcile()
    assert world.job.phase == "Planned"
    (lacking,) = texts_of(world.job.status, WarningCode.CREDENTIALS_WITHHELD)
    assert "Create the ReplayJob in namespace kafka" in lacking
    assert shown(world) == []
    assert "estimate" not in world.job.status


async def test_another_namespace_waits_until_passwords_may_be_made(world: World) -> None:
    login(world, "SCRAM-SHA-512")
    world.traces.refuse_access(FORBIDDEN)
    world.job.apply()
    await world.job.reconcile()
    error = await world.job.expect_error()
    assert isinstance(error, CredentialsWithheldError)
    assert FORBIDDEN in error.message
    assert (shown(world), world.job.workers()) == ([], [])
    world.traces.refuse_access(None)
    await world.job.reconcile()
    assert files(world)["username"].startswith("sluice-replay-")
    assert world.job.workers()


async def test_who_waits_for_credentials_can_be_deleted(world: World) -> None:
    login(world, "SCRAM-SHA-512")
    world.traces.refuse_access(FORBIDDEN)
    world.job.apply()
    await world.job.reconcile()
    await world.job.expect_error()
    assert world.job.finalizers
    world.delete(JOB)
    await world.job.reconcile()
    assert world.job.finalizers == []


# -- renewed while it runs ---------------------------------------------------------------------------------------------


async def after(world: World, minutes: int) -> dict[str, str]:
    """What the workers have, so much later."""
    world.now += timedelta(minutes=minutes)
    await world.job.reconcile()
    return files(world)


async def running(world: World) -> dict[str, str]:
    login(world, "SCRAM-SHA-256")
    world.job.apply()
    await world.job.reconcile(2)
    return files(world)


@pytest.mark.parametrize("restart", [False, True])
async def test_a_password_is_followed_by_another_which_workers_see_before_the_last_one_goes(
    world: World, restart: bool
) -> None:
    first = await running(world)
    kept = await after(world, 29)
    if restart:
        world.restart()
    second = await after(world, 1)
    assert kept == first
    assert second["username"] != first["username"]
    assert second["password"] != first["password"]
    assert set(world.traces.scram) == {first["username"], second["username"]}
    assert {acl.principal for acl in world.traces.acls} == {f"User:{user}" for user in world.traces.scram}
    if restart:
        world.restart()
    assert await after(world, 15) == second
    assert set(world.traces.scram) == {second["username"]}
    assert {acl.principal for acl in world.traces.acls} == {f"User:{second['username']}"}
    third = await after(world, 15)
    assert third["username"] not in (first["username"], second["username"])


async def test_acls_are_those_of_the_replay_by_whatever_name_its_workers_come(world: World) -> None:
    first = await running(world)
    before = {(acl.resource, acl.name, acl.operation) for acl in world.traces.acls}
    await after(world, 30)
    await after(world, 15)
    assert {(acl.resource, acl.name, acl.operation) for acl in world.traces.acls} == before
    assert ("Group", first["username"], "Read") in before


async def test_passwords_are_renewed_while_it_rests_too(world: World) -> None:
    first = await running(world)
    world.job.annotate(suspend="one")
    await world.job.reconcile()
    assert world.job.phase == "Suspended"
    assert (await after(world, 30))["username"] != first["username"]


@pytest.mark.parametrize("end", ["deleted", "revoked"])
async def test_at_the_end_all_who_were_let_in_are_taken_away(world: World, end: str) -> None:
    await running(world)
    await after(world, 30)
    assert len(world.traces.scram) == 2
    if end == "deleted":
        world.delete(JOB)
    else:
        world.job.annotate(revoke="why not")
    await world.job.reconcile(2)
    assert (world.traces.scram, world.traces.acls, world.job.secret()) == ({}, set(), None)


@pytest.mark.parametrize("lost", ["password", "ACLs", "Secret"])
async def test_what_somebody_deletes_comes_back_and_is_told(
    world: World, lost: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    first = await running(world)
    told: list[str] = []
    monkeypatch.setattr(world.context.events, "publish", lambda job, type_, reason, text, **_: told.append(text))
    if lost == "password":
        del world.kafka.credentials[first["username"]]
    elif lost == "ACLs":
        world.kafka.acls.clear()
    else:
        for key in world.job.list_keys("Secret"):
            world.delete(key)
    world.now += timedelta(seconds=10)
    await world.job.reconcile()
    assert [text for text in told if lost in text and "Sluice has restored it" in text]
    now = files(world)
    assert (now == first) is (lost != "Secret")
    assert now["username"] in world.traces.scram
    assert f"User:{now['username']}" in {acl.principal for acl in world.traces.acls}
    told.clear()
    world.now += timedelta(seconds=10)
    await world.job.reconcile()
    assert not [text for text in told if "again" in text]


async def test_who_has_a_login_of_its_own_is_not_given_a_mightier_one(world: World) -> None:
    first = await running(world)
    world.traces.refuse_access(FORBIDDEN)
    world.now += timedelta(minutes=30)
    assert FORBIDDEN in str(await world.job.expect_error())
    assert files(world) == first


async def test_an_operator_may_die_after_each_effect_of_a_renewal(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    first = await running(world)
    lifetime = Lifetime(monkeypatch)
    lifetime.counts(KafkaAdmin, "upsert_scram", "create_acls", "delete_acls_of", "delete_scram")
    lifetime.counts(world.context.kube, "apply")
    for minutes in (30, 15):
        world.now += timedelta(minutes=minutes)
        for survived in range(10):
            lifetime.left = survived
            world.restart()
            if isinstance(await world.job.try_reconcile(), Outcome):
                break
            assert files(world)["username"] in world.traces.scram
        else:
            raise AssertionError("it never came there")
    now = files(world)["username"]
    assert now != first["username"]
    assert set(world.traces.scram) == {now}
    assert {acl.principal for acl in world.traces.acls} == {f"User:{now}"}
