"""Helpers for integration tests of ReplayJobs: brokers with an authorizer, a simulated kubelet, and operator kills."""

from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest

from harness.integration.replay import KEEP, Replay, wait_for_leaders, write_secret
from harness.integration.waiting import eventually
from harness.integration.world import World, open_world
from harness.servers.kafka import KafkaCluster, start_cluster
from harness.servers.shared_brokers import PAUSABLE
from harness.simulation.lifetime import KilledError, Lifetime
from harness.tls.certificates import _pem as key_pem
from sluice.api.objects import Key
from sluice.engine.replay import running, suspend_resume_cancel
from sluice.engine.replay.planning import changed_spec
from sluice.engine.runtime.reconciler import Outcome
from sluice.journal.audit import AuditLog
from sluice.journal.ledger import Ledger
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaUnreachableError
from sluice.manifests.workers import plan_digest_of
from sluice.plan.kafka_types import AclBinding, NewTopic
from sluice.plan.replay.ledger_key import ledger_key, run_name
from sluice.worker.assignment import Assignment

POOL = {"name": "kafka", "roles": ["controller", "broker"], "replicas": 1, "storage": {"size": "1Gi"}}


def guarded_broker(folder: Path) -> KafkaCluster:
    """A broker that allows only what ACLs say."""
    config = {
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS",
        "ssl.principal.mapping.rules": "RULE:^CN=([^,]+).*$/$1/",
        "offsets.retention.check.interval.ms": str(24 * 3_600_000),  # no test's empty group goes during another test
    }
    return start_cluster(folder, config={**config, **PAUSABLE}, tls=True)


@asynccontextmanager
async def guarded_world(kubeconfig: Path, guarded: KafkaCluster, listener: str = "TLS") -> AsyncIterator[World]:
    """A namespace with a cluster that runs in Sluice's way, with the ``listener`` TLS or SCRAM."""
    by = {"TLS": "TLS", "SCRAM": "SCRAM-SHA-512"}[listener]
    spec = {"nodePools": [POOL], "listeners": [{"name": "clients", "port": 9093, "authentication": by}]}
    async with open_world(kubeconfig, guarded, spec) as made:
        assert guarded.ca is not None
        status = {"status": {"listeners": [{"name": "clients", "bootstrapServers": guarded.bootstrap_of(listener)}]}}
        await made.kube.patch(
            "sluice.dev/v1alpha1", "MessagingCluster", made.namespace, "demo", status, subresource="status"
        )
        await made.make_secret("demo-ca-cert", {"ca.crt": guarded.ca.ca_pem})
        await made.make_secret("demo-clients-issuer", {"ca.crt": guarded.ca.ca_pem, "ca.key": key_pem(guarded.ca._key)})
        yield made


async def topics(here: World, partitions: int = 2, *, prefix: str = "", **target: str) -> tuple[str, str]:
    """Source and target of this test, of which there may be several with a ``prefix`` each."""
    source, goal = f"{here.namespace}.{prefix}source", f"{here.namespace}.{prefix}target"
    made = await here.admin.create_topics(
        [NewTopic(source, partitions, 1, KEEP), NewTopic(goal, partitions, 1, (*KEEP, *target.items()))]
    )
    assert set(made.values()) == {None}
    await wait_for_leaders(here.admin, {source: partitions, goal: partitions})
    return source, goal


async def apply(here: World, source: str, target: str, name: str = "replay", **spec: Any) -> Key:
    """A ReplayJob."""
    return await here.apply("ReplayJob", name, {"source": {"topic": source}, "target": {"topic": target}, **spec})


async def job_of(here: World, key: Key) -> tuple[str, dict[str, Any] | None]:
    """Name and body of the Kubernetes Job of a replay."""
    uid = (await here.body(key))["metadata"]["uid"].replace("-", "")[:8]
    name = f"{key.name}-{uid}"
    return name, await here.kube.get("batch/v1", "Job", here.namespace, name)


async def plan_of(here: World, job: dict[str, Any]) -> dict[str, Any]:
    """The ConfigMap with the plan that the pods of a Kubernetes Job are told."""
    volumes = {volume["name"]: volume for volume in job["spec"]["template"]["spec"]["volumes"]}
    plan = await here.kube.get("v1", "ConfigMap", here.namespace, volumes["plan"]["configMap"]["name"])
    assert plan is not None
    return plan


async def pod(here: World, key: Key, folder: Path, kafka: KafkaCluster) -> Replay:
    """The files that a worker's pod would see, in a folder."""
    name, job = await job_of(here, key)
    assert job is not None
    plan = await plan_of(here, job)
    secret = await here.kube.get("v1", "Secret", here.namespace, name)
    assert secret is not None
    write_secret(folder, secret.get("data") or {})
    (folder / "plan.json").write_text(plan["data"]["plan.json"])
    digest = plan_digest_of(job)
    assert digest is not None
    return Replay(kafka, folder, Assignment.read(folder / "plan.json", digest))


async def reach_phase(here: World, key: Key, phase: str, *, restart: bool = False) -> dict[str, Any]:
    """Reconcile until a phase is reached; with ``restart``, by a new operator each time."""
    status: dict[str, Any] = {}

    async def is_reached() -> bool:
        nonlocal status
        if restart:
            here.restart_reconcilers("ReplayJob")
        await here.settle(key)
        status = await here.status(key)
        return status.get("phase") == phase

    await eventually(is_reached, lambda: f"no {phase}: {status}", pause=0.1)
    return status


async def started(here: World, key: Key, *, restart: bool = False) -> dict[str, Any]:
    """Reconcile until the workers' Job is there."""
    for _ in range(20):
        if restart:
            here.restart_reconcilers("ReplayJob")
        await here.settle(key)
        if (await job_of(here, key))[1] is not None:
            return await here.status(key)
    raise AssertionError(f"not started: {await here.status(key)}")


async def acls(admin: KafkaAdmin, name: str) -> set[AclBinding]:
    return await admin.describe_acls(f"User:{name}")


def run_of(here: World, key: Key) -> tuple[str, str]:
    """Ledger key and run name of a replay."""
    job = here.index.resource(key)
    assert job is not None
    found = ledger_key(job.namespace, job.name, job.spec)
    return found, run_name(found)


class Deaths:
    """Every write to Kafka and to Kubernetes is the last one of some operator."""

    def __init__(self, here: World, key: Key, monkeypatch: pytest.MonkeyPatch) -> None:
        self._here = here
        self._key = key
        self._lifetime = life = Lifetime(monkeypatch)
        life.counts(here.kube, "create", "create_if_absent", "apply", "patch", "delete")
        life.counts(here.admin, "write", "create_acls", "delete_acls_of", "create_topics")
        life.counts(running, "commit_starts")
        life.counts(running, "hand_over_positions")
        life.counts(changed_spec, "hand_over_positions")
        life.counts(suspend_resume_cancel, "renew_positions", "end_transactions")
        life.counts(Ledger, "put")
        life.counts(AuditLog, "write")

    async def go_on(self, reached: Callable[[dict[str, Any]], Awaitable[bool]]) -> int:
        """Operators, each getting one effect further than the last, until the object is as asked; how many died.

        How many do depends on what other tests have left: topics of Sluice's own are made once in a cluster.
        """
        here, key = self._here, self._key

        async def reconcile() -> Outcome | Exception:
            result = (await here.reconcilers[key.kind].reconcile([key]))[key]
            if isinstance(result, KafkaUnreachableError):  # as with a new topic or coordinator: the queue tries again
                raise result
            return result

        for survived in range(60):
            here.restart_reconcilers("ReplayJob")
            await here.watch()
            self._lifetime.left = survived
            for _ in range(4):
                result = await eventually(reconcile, despite=KafkaUnreachableError)
                if isinstance(result, KilledError):
                    break
                assert isinstance(result, Outcome), result
                left, self._lifetime.left = self._lifetime.left, None
                if await reached(await here.body(key)):
                    return survived
                self._lifetime.left = left
        raise AssertionError(f"it never came there; the last operator's {result} left {await here.body(key)}")
