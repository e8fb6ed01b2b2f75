"""Which logins, ACLs and Secrets of workers are removed, and which are somebody else's."""

import asyncio
from dataclasses import replace
from datetime import timedelta

import pytest

from harness.simulated_engine.world import CLUSTER, World, pause, refuse_writes
from sluice.api.base import ClusterReference
from sluice.api.objects import Key, parse
from sluice.engine.workers.credentials import revoke_credentials, revoke_workers
from sluice.engine.workers.orphaned_credentials import OrphanedCredentials
from sluice.engine.workers.passwords import remove_worker_quotas, revoke_all_logins, revoke_logins
from sluice.engine.workers.worker_set import WorkerCluster
from sluice.kafka.errors import KafkaRefusedError
from sluice.kube.errors import KubeError
from sluice.manifests.metadata import encode_secret_data
from sluice.plan.workers.logins import WorkerLogin
from tests.unit.engine.cluster.clusters import make_cluster, make_cluster_body
from tests.unit.engine.workers.topic_workers import KIND, make_workers, put_job

RUN = "sluice-archive-0123456789ab"
FORBIDDEN = "CLUSTER_AUTHORIZATION_FAILED"
OWN, SHARED = ({"username": name, "password": "secret"} for name in (RUN, "boss"))


@pytest.fixture
def world() -> World:
    return World()


def add_login(world: World, name: str, *, password: bool = True, acl: bool = True) -> None:
    if password:
        world.kafka.set_password(name, "secret")
    if acl:
        world.kafka.add_acl(name, "Read", "Topic", "orders")


def list_names(world: World) -> set[str]:
    return {acl.principal.removeprefix("User:") for acl in world.acls} | world.kafka.credentials.keys()


@pytest.mark.parametrize(
    ("present", "ended"), [(None, {1, 2}), (RUN, {1, 2}), ("boss", {1, 2}), (f"{RUN}-5", {1, 4, 5, 6})]
)
async def test_logins_without_a_password_are_looked_for_around_the_one_in_the_secret(world, present, ended):
    names = {number: f"{RUN}-{number}" for number in range(2, 8)} | {1: RUN}
    for name in names.values():
        add_login(world, name, password=False)
    add_login(world, f"{RUN}-9")
    add_login(world, f"{RUN}-mine")
    await revoke_all_logins(await world.admin(), RUN, present and WorkerLogin(present, "secret"))
    assert list_names(world) == {f"{RUN}-mine", *(name for number, name in names.items() if number not in ended)}


async def test_passwords_are_revoked_without_an_authorizer_but_not_before_acls_that_kafka_keeps(world):
    add_login(world, RUN)
    known = {RUN: frozenset({"SCRAM-SHA-512"})}
    world.kafka.refuses["DeleteAcls"] = FORBIDDEN
    with pytest.raises(KafkaRefusedError):
        await revoke_logins(await world.admin(), [RUN], known)
    assert RUN in world.kafka.credentials
    world.kafka.refuses.clear()
    world.kafka.authorizer = False
    await revoke_logins(await world.admin(), [f"{RUN}-2", RUN], known)
    assert world.kafka.credentials == {}


async def test_no_request_is_sent_to_revoke_nobody(world):
    admin = await world.admin()
    world.asked.clear()
    await revoke_logins(admin, [], {})
    assert not world.asked


async def test_only_the_producer_quota_is_removed_and_a_refusal_is_no_obstacle(world):
    other = {"consumer_byte_rate": 1}
    world.kafka.set_quotas("a", {"producer_byte_rate": 1, **other})
    world.kafka.set_quotas("b", other)
    await remove_worker_quotas(await world.admin(), ["a", "b"])
    await remove_worker_quotas(await world.admin(), ["b"])
    assert (world.kafka.quotas, world.asked["AlterClientQuotas"]) == ({"a": other, "b": other}, 1)
    world.kafka.refuses["DescribeClientQuotas"] = FORBIDDEN
    await remove_worker_quotas(await world.admin(), ["a"])


def describe_cluster(authentication: str | None):
    """A cluster that Sluice runs (``own``), or an external one at which Sluice logs in like this."""
    if authentication == "own":
        return make_cluster()
    login = {"tls": {}, "authentication": {"type": authentication, "secretName": "login"}} if authentication else {}
    return parse(make_cluster_body() | {"spec": {"external": {"bootstrapServers": ["a:1"], **login}}})


@pytest.mark.parametrize(
    ("cluster", "files", "is_revoked"),
    [
        ("own", {"user.crt": "certificate"}, True),
        (None, None, True),
        (None, {"tracing.json": "{}"}, True),
        (None, OWN, True),
        (None, SHARED, False),
        (None, {"tracing.json": "{}", "user.crt": "certificate"}, False),
    ],
)
async def test_workers_with_an_external_clusters_own_credentials_have_nothing_to_revoke(
    world, cluster, files, is_revoked
):
    add_login(world, RUN)
    secret = files and {"data": encode_secret_data(files)}
    assert await revoke_credentials(await world.admin(), RUN, describe_cluster(cluster), secret) is is_revoked
    assert list_names(world) == (set() if is_revoked else {RUN})


@pytest.mark.parametrize(
    ("cluster", "files", "is_error"),
    [
        ("own", None, True),
        ("SCRAM-SHA-256", None, True),
        (None, OWN, True),
        ("PLAIN", None, False),
        (None, None, False),
    ],
)
async def test_a_refusal_is_an_error_wherever_sluice_may_have_created_a_password(world, cluster, files, is_error):
    world.kafka.refuses["DescribeUserScramCredentials"] = FORBIDDEN
    revocation = revoke_credentials(
        await world.admin(), RUN, describe_cluster(cluster), files and {"data": encode_secret_data(files)}
    )
    if is_error:
        with pytest.raises(KafkaRefusedError):
            await revocation
    else:
        assert await revocation is False


# Running workers


@pytest.mark.parametrize(("has_secret", "has_started"), [(True, False), (False, True), (False, False)])
async def test_kafka_is_left_alone_only_if_the_workers_never_got_anything(world, has_secret, has_started):
    workers = make_workers(world, has_started=has_started)
    add_login(world, workers.run_name)
    if has_secret:
        world.put_secret("ns", workers.objects.secret, OWN | {"username": workers.run_name})
    await revoke_workers(world.context, workers)
    assert (bool(list_names(world)), world.find_keys("Secret")) == (not has_secret and not has_started, [])


@pytest.mark.parametrize("is_cluster_gone", [False, True])
async def test_a_secret_with_shared_credentials_stays_as_long_as_its_cluster(world, is_cluster_gone):
    workers = make_workers(world)
    world.put_secret("ns", workers.objects.secret, SHARED)
    if is_cluster_gone:
        world.delete(CLUSTER)
    world.kubernetes.journal.clear()
    await revoke_workers(world.context, workers)
    assert bool(world.find_keys("Secret")) != is_cluster_gone
    assert sum(entry.key.kind == "Secret" for entry in world.kubernetes.journal) == is_cluster_gone


@pytest.mark.parametrize("reads_archive", [False, True])
async def test_both_secrets_and_the_grant_go_and_the_revocation_is_audited_once(world, reads_archive):
    workers = make_workers(world, reads_archive=reads_archive)
    source = WorkerCluster(cluster=ClusterReference(name="demo", namespace="kafka"), reads=(), commits=False)
    objects, audits = workers.objects, []
    for name in (objects.secret, objects.source, objects.grant):
        world.put_secret("ns", name, {})

    async def audit():
        audits.append(1)

    await revoke_workers(world.context, replace(workers, clusters=[*workers.clusters, source]), audit)
    assert ([key.name for key in world.find_keys("Secret")], audits) == ([] if reads_archive else [objects.grant], [1])


async def test_the_acls_go_before_the_pods(world):
    workers, names_at_deletion = make_workers(world), []
    add_login(world, workers.run_name)
    put_job(world, workers.objects.job)
    world.kubernetes.before_write = lambda _: names_at_deletion.append(list_names(world))
    await revoke_workers(world.context, workers)
    assert (names_at_deletion[0], world.find_keys("Job")) == (set(), [])


async def test_a_revocation_that_fails_in_kubernetes_leaves_no_task_behind(world, monkeypatch):
    monkeypatch.setattr("sluice.engine.workers.credentials.ACLS_FIRST_SECONDS", 0.01)
    workers, answer = make_workers(world), asyncio.Event()
    add_login(world, workers.run_name)
    refuse_writes(world.kubernetes, Key("Job", "ns", workers.objects.job), 403, "Forbidden", "no")
    with pytest.raises(KubeError):
        await revoke_workers(world.context, workers, answer.wait)
    answer.set()
    await pause()
    assert list_names(world) == {workers.run_name}


# Workers without an owner


async def test_sweeps_are_ten_minutes_apart_and_find_lone_passwords_and_lone_acls(world):
    orphans = OrphanedCredentials(world.context, KIND)

    async def sweep(minutes: float) -> set[str]:
        world.now += timedelta(minutes=minutes)
        await orphans.sweep(world.resource(CLUSTER), await world.admin())
        return list_names(world)

    await sweep(0)
    for _ in range(2):
        add_login(world, RUN, acl=False)
        add_login(world, f"{RUN}-2", password=False)
        assert await sweep(9.99) == {RUN, f"{RUN}-2"}
        assert await sweep(0.01) == set()


async def test_nothing_is_swept_while_an_owner_can_not_be_read(world):
    add_login(world, RUN)
    world.put("Topic", "orders", {"partitions": "many"})
    orphans = OrphanedCredentials(world.context, KIND)
    for _ in range(2):
        await orphans.sweep(world.resource(CLUSTER), await world.admin())
        world.now += timedelta(minutes=10)
    assert list_names(world) == {RUN}
