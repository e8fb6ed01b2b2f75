"""Copies between two Kafka clusters with authorizers, by workers that log in to each cluster as it requires."""

import asyncio
from collections.abc import AsyncIterator, Iterator
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from harness.integration.kafka_state import state_of, wait_on_every_broker
from harness.integration.replay import (
    KEEP,
    Replay,
    fill,
    moved,
    on_kafka,
    outcome,
    read_back,
    records,
    smaller,
    write_secret,
)
from harness.integration.replay_world import job_of, plan_of, reach_phase, run_of, started
from harness.integration.waiting import eventually_equals
from harness.integration.world import CLUSTER, World, open_world
from harness.servers.kafka import KafkaCluster, start_cluster
from harness.waiting import wait_until
from sluice.api.objects import Key
from sluice.journal.audit import AuditLog
from sluice.journal.ledger import Ledger
from sluice.kafka.admin import requests
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kube.errors import InvalidError
from sluice.plan.kafka_types import NewTopic
from sluice.worker.assignment import Assignment
from sluice.worker.errors import ExitCode
from sluice.worker.pace.rate import Rates
from tests.integration.support.replay_midway import in_the_middle

COUNT = 30_000
ORDERS = "orders"
"""Name of the topic in both clusters."""
LOGIN = {"username": "admin", "password": "secret"}
TO_OTHER = {"topic": ORDERS, "clusterRef": {"name": "other"}}


def guarded_by_password(folder: Path) -> KafkaCluster:
    config = {
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS;User:admin",
    }
    return start_cluster(folder, config=config, tls=True, scram={"admin": "secret"})


def external(kafka: KafkaCluster, trust: str) -> dict[str, Any]:
    return {
        "external": {
            "bootstrapServers": kafka.bootstrap_of("SCRAM").split(","),
            "tls": {"caSecretRef": {"name": trust, "key": "ca.crt"}},
            "authentication": {"type": "SCRAM-SHA-512", "secretName": "login"},
        }
    }


@pytest.fixture(scope="module")
def both(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[KafkaCluster, KafkaCluster]]:
    """A source with records, and the cluster that they go to."""
    folder = tmp_path_factory.mktemp("both")
    with ThreadPoolExecutor(2) as pool:
        first, second = pool.map(guarded_by_password, [folder / "source", folder / "target"])
    with first as source, second as target:
        for kafka in (source, target):
            made = on_kafka(kafka, lambda admin: admin.create_topics([NewTopic(ORDERS, 2, 1, KEEP)]))
            assert made == {ORDERS: None}
        fill(source, ORDERS, COUNT, 2)
        yield source, target


@pytest.fixture
async def here(kubeconfig: Path, both: tuple[KafkaCluster, KafkaCluster]) -> AsyncIterator[World]:
    """A namespace with both, reached as its MessagingClusters say; and the source by another name."""
    source, target = both
    async with open_world(kubeconfig, source, external(source, "trust"), connects=True) as made:
        assert source.ca is not None
        assert target.ca is not None
        await made.make_secret("trust", {"ca.crt": source.ca.ca_pem})
        await made.make_secret("trust-other", {"ca.crt": target.ca.ca_pem})
        await made.make_secret("login", LOGIN)
        await made.apply("MessagingCluster", "other", external(target, "trust-other"))
        await made.apply("MessagingCluster", "alias", external(source, "trust"))
        yield made


async def copy(here: World, target: dict[str, Any], name: str = "replay") -> Key:
    """A ReplayJob."""
    return await here.apply("ReplayJob", name, {"source": {"topic": ORDERS}, "target": target})


async def refusal(here: World, key: Key) -> str:
    """Why it is refused, as it is."""
    (failed,) = [c for c in (await reach_phase(here, key, "Refused"))["conditions"] if c["type"] == "Failed"]
    return str(failed["message"])


async def pod(here: World, key: Key, folder: Path, kafka: KafkaCluster) -> Replay:
    """The files that a worker's pod would see: those of each cluster where the Job mounts them."""
    _, job = await job_of(here, key)
    assert job is not None
    template = job["spec"]["template"]["spec"]
    volumes = {volume["name"]: volume for volume in template["volumes"]}
    for mount in template["containers"][0]["volumeMounts"]:
        if "secret" in (volume := volumes[mount["name"]]):
            secret = await here.kube.get("v1", "Secret", here.namespace, volume["secret"]["secretName"])
            assert secret is not None
            write_secret(folder / Path(mount["mountPath"]).relative_to("/credentials"), secret["data"])
    plan = await plan_of(here, job)
    (folder / "plan.json").write_text(plan["data"]["plan.json"])
    return Replay(kafka, folder, Assignment.read(folder / "plan.json"))


def let_in(kafka: KafkaCluster, run: str) -> tuple[set[tuple[str, str, str]], list[str]]:
    """Permissions and passwords that a replay has in a cluster."""

    async def look(admin: KafkaAdmin) -> tuple[set[tuple[str, str, str]], list[str]]:
        users = sorted(await admin.describe_scram_of(run))
        acls = await admin.describe_acls(f"User:{run}")
        return {(acl.resource, acl.name, acl.operation) for acl in acls}, users

    found: tuple[set[tuple[str, str, str]], list[str]] = on_kafka(kafka, look)
    return found


async def test_each_record_reaches_the_other_cluster_once_despite_killed_processes_and_nothing_is_left_behind(
    here: World, both: tuple[KafkaCluster, KafkaCluster], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    source, target = both
    key = await copy(here, TO_OTHER)
    await started(here, key, restart=True)
    run = run_of(here, key)[1]
    reads = {("Topic", ORDERS, "Read"), ("Topic", ORDERS, "Describe")}
    writes = {("Topic", ORDERS, "Write"), ("TransactionalId", run, "Write"), ("Group", run, "Read")}
    await eventually_equals(lambda: asyncio.to_thread(let_in, source, run), (reads, [run]))
    await asyncio.to_thread(wait_until, lambda: writes < let_in(target, run)[0], "the rights in the target")
    replay = await pod(here, key, tmp_path, target)
    smaller(replay, transaction_bytes=20_000, buffer_bytes=30_000, fetch_bytes=20_000)
    replay.limit(Rates(records=2_000))  # so that something is left after three workers
    for _ in range(3):
        worker = await in_the_middle(replay)
        worker.kill()
        await asyncio.to_thread(worker.communicate)
    assert 0 < await asyncio.to_thread(moved, replay) < COUNT
    replay.limit(Rates())
    source.kill(0)
    here.now += timedelta(seconds=10)
    with monkeypatch.context() as patched:
        patched.setattr(requests, "REQUEST_SECONDS", 1.0)
        error = (await here.reconcile(key))[key]
    assert isinstance(error, KafkaUnreachableError)
    assert error.message.startswith(f"the source cluster, MessagingCluster {here.namespace}/demo: ")
    smaller(replay, transaction_bytes=2**20, buffer_bytes=2**20, fetch_bytes=2**20)  # a good deal larger again
    worker = replay.start()
    await asyncio.to_thread(source.start, 0)
    code, summary = await asyncio.to_thread(outcome, worker)
    assert (code, summary["records"]) == (ExitCode.DONE, COUNT), summary
    status = await reach_phase(here, key, "Completed", restart=True)
    assert status["progress"]["records"] == COUNT
    await here.settle(key)
    copied, there = await asyncio.gather(*(asyncio.to_thread(read_back, kafka, ORDERS) for kafka in (target, source)))
    assert records(copied) == records(there)
    for kafka in both:
        await eventually_equals(partial(asyncio.to_thread, let_in, kafka, run), (set(), []))

    # Ledger and audit are in the cluster that was written to, and in no other.
    uid = (await here.body(key))["metadata"]["uid"]
    facts = await asyncio.to_thread(on_kafka, target, lambda admin: AuditLog(admin, lambda: None).read())
    assert [fact["fact"] for fact in facts if fact["uid"] == uid] == ["Planned", "Started", "Completed"]
    assert facts[0]["sourceCluster"] == f"{here.namespace}/demo"
    entry = run_of(here, key)[0]
    ledgers = [
        await asyncio.to_thread(on_kafka, kafka, lambda admin: Ledger(admin, lambda: None).read(entry))
        for kafka in both
    ]
    assert [found is not None for found in ledgers] == [False, True]

    # Applied again, by a GitOps tool say, it moves nothing.
    await here.delete(key)
    await here.watch()
    await here.settle(await copy(here, TO_OTHER))
    assert (await reach_phase(here, key, "AlreadyCompleted"))["plan"]["offsets"] == COUNT


async def test_a_read_only_cluster_can_be_a_source_and_is_not_changed(
    here: World, both: tuple[KafkaCluster, KafkaCluster], tmp_path: Path
) -> None:
    source, target = both
    spec = external(source, "trust")
    await here.apply("MessagingCluster", CLUSTER, {"external": {**spec["external"], "readOnly": True}})
    made = await asyncio.to_thread(on_kafka, target, lambda admin: admin.create_topics([NewTopic("moved", 2, 1, KEEP)]))
    assert made == {"moved": None}
    await asyncio.to_thread(wait_on_every_broker, target, "moved")
    before = await asyncio.to_thread(on_kafka, source, state_of)
    key = await copy(here, {"topic": "moved", "clusterRef": {"name": "other"}}, "move")
    assert any("readOnly" in warning for warning in (await started(here, key))["plan"]["warnings"])
    replay = await pod(here, key, tmp_path, target)
    code, summary = await asyncio.to_thread(outcome, replay.start())
    assert (code, summary["records"]) == (ExitCode.DONE, COUNT), summary
    await reach_phase(here, key, "Completed")
    await here.settle(key)
    assert await asyncio.to_thread(on_kafka, source, state_of) == before


async def test_a_target_cluster_that_is_the_same_as_the_source_is_rejected(here: World) -> None:
    with pytest.raises(InvalidError, match="target\\.clusterRef refers to the source's cluster"):
        await copy(here, {"topic": "copy", "clusterRef": {"name": "demo"}})
    key = await copy(here, {"topic": ORDERS, "clusterRef": {"name": "alias"}})
    assert "are the same Kafka cluster" in await refusal(here, key)


async def test_records_with_a_residency_are_copied_only_to_clusters_and_topics_in_the_same_regions(
    here: World, both: tuple[KafkaCluster, KafkaCluster]
) -> None:
    name = "orders-eu"  # another test has copied the same records to the target's topic `orders`
    made = await asyncio.to_thread(on_kafka, both[1], lambda admin: admin.create_topics([NewTopic(name, 2, 1, KEEP)]))
    assert made == {name: None}
    await asyncio.to_thread(wait_on_every_broker, both[1], name)
    target = TO_OTHER | {"topic": name}
    held = {"topicName": ORDERS, "partitions": 2, "replicas": 1, "residency": ["eu"]}
    await here.apply("Topic", ORDERS, held)
    assert "other has no spec.regions" in await refusal(here, await copy(here, target, "nowhere"))
    await here.apply("MessagingCluster", "other", {**external(both[1], "trust-other"), "regions": ["eu"]})
    assert f"topic {name} has no spec.residency" in await refusal(here, await copy(here, target, "loose"))
    await here.apply("Topic", "orders-other", {**held, "topicName": name, "clusterRef": {"name": "other"}})
    key = await copy(here, target, "within")
    assert (await started(here, key))["plan"]["residency"] == ["eu"]
