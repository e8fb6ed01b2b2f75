"""The stage of unit tests of replays: a ReplayJob, its clusters, and an operator that can be restarted."""

from __future__ import annotations

import json
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any

import pytest

from sluice.api.objects import Key
from sluice.engine.replay import audit_trail, cleanup, control, identity, repartition, running
from sluice.engine.replay import reconciler as engine
from sluice.engine.replay.planning import continuation, frozen_plan
from sluice.engine.replay.reconciler import ReplayJobReconciler
from sluice.engine.runtime import audit as audit_service
from sluice.engine.runtime.reconciler import Context, Outcome
from sluice.journal.audit import once
from sluice.plan.kafka_types import (
    PartitionDescription,
    TopicDescription,
    TopicPartition,
)
from sluice.plan.replay.planning.observed import Observed, SourcePartition
from sluice.plan.replay.progress import Committed
from sluice.worker.assignment import Assignment
from tests.unit.engine.engine_fakes import NOW, FakeKube, make_context
from tests.unit.engine.replay.replay_kafka_fake import FakeAudit, FakeLedger, ReplayKafka

JOB = Key("ReplayJob", "ns", "job")
CLUSTER = Key("MessagingCluster", "kafka", "demo")


class ReplayKube(FakeKube):
    """An API server that also makes and deletes."""

    async def create_if_absent(self, body: Mapping[str, Any]) -> tuple[dict[str, Any], bool]:
        meta = body["metadata"]
        key = Key(body["kind"], meta["namespace"], meta["name"])
        if key in self.objects:
            return self.objects[key], False
        made = dict(body)
        made["metadata"] = {**meta, "uid": f"uid-{meta['name']}"}
        return self.put(made), True

    async def apply(self, body: Mapping[str, Any]) -> dict[str, Any]:
        return self.put(dict(body))

    async def ensure(self, desired: Mapping[str, Any]) -> bool:
        await self.apply(desired)
        return True

    async def delete(self, api_version: str, kind: str, namespace: str, name: str, *, uid: str | None = None) -> bool:
        return self.objects.pop(Key(kind, namespace, name), None) is not None

    async def list(self, *_: Any) -> list[dict[str, Any]]:
        return []


@dataclass
class Stage:
    """A ReplayJob in one namespace, its cluster in another."""

    kube: ReplayKube
    kafka: ReplayKafka
    context: Context
    reconciler: ReplayJobReconciler
    now: datetime = NOW

    def restart(self) -> None:
        """Another operator."""
        self.context.audit = audit_service.AuditService(self.context)
        self.reconciler = ReplayJobReconciler(self.context)

    def topic(self, **spec: Any) -> None:
        """A Topic: of the target, unless it says another ``topicName``."""
        name = spec.get("topicName", "target")
        body = {
            "apiVersion": "sluice.dev/v1alpha1",
            "kind": "Topic",
            "metadata": {
                "namespace": CLUSTER.namespace,
                "name": name,
                "uid": f"t-{name}",
                "generation": 1,
                "creationTimestamp": "2026-11-23T00:00:00Z",
            },
            "spec": {"clusterRef": {"name": CLUSTER.name}, **spec},
        }
        self.context.index.put(self.kube.put(body))

    def apply(self, uid: str = "1", status: Mapping[str, Any] | None = None, **spec: Any) -> None:
        """The job as a user makes it."""
        body = {
            "apiVersion": "sluice.dev/v1alpha1",
            "kind": JOB.kind,
            "metadata": {
                "namespace": JOB.namespace,
                "name": JOB.name,
                "uid": uid,
                "generation": 1,
                "creationTimestamp": "2026-11-23T00:00:00Z",
            },
            "spec": {
                "clusterRef": {"name": CLUSTER.name, "namespace": CLUSTER.namespace},
                **({} if "mode" in spec else {"source": {"topic": "source"}, "target": {"topic": "target"}}),
                **spec,
            },
            "status": dict(status or {}),
        }
        self.context.index.put(self.kube.put(body))

    def annotate(self, **tokens: str) -> None:
        """Somebody asks for something: ``suspend``, ``resume`` or ``cancel``."""
        meta = self.kube.objects[JOB]["metadata"]
        asked = {f"sluice.dev/{act}": token for act, token in tokens.items()}
        meta["annotations"] = {**meta.get("annotations", {}), **asked}
        self.context.index.put(self.kube.put(self.kube.objects[JOB]))

    def mark_deleted(self, key: Key) -> None:
        """Somebody deletes it; finalizers hold it."""
        body = self.kube.objects[key]
        body["metadata"]["deletionTimestamp"] = "2026-11-24T00:00:00Z"
        stored = self.kube.put(body)
        if key.namespace:
            self.context.index.put(stored)

    async def reconcile(self, times: int = 1) -> Outcome:
        """Reconcile, and insist on success."""
        for _ in range(times):
            result = (await self.reconciler.reconcile([JOB]))[JOB]
            assert isinstance(result, Outcome), result
        return result

    async def error(self) -> Exception:
        """Reconcile, and insist on an error."""
        result = (await self.reconciler.reconcile([JOB]))[JOB]
        assert isinstance(result, Exception), result
        return result

    @property
    def status(self) -> dict[str, Any]:
        """Status of the job."""
        return dict(self.kube.objects[JOB].get("status") or {})

    @property
    def finalizers(self) -> list[str]:
        """Finalizers of the job."""
        return list(self.kube.objects[JOB]["metadata"].get("finalizers") or [])

    def workers(self) -> list[Key]:
        """Kubernetes Jobs that are there."""
        return [key for key in self.kube.objects if key.kind == "Job"]

    def plan_of_workers(self) -> Assignment:
        """What the workers are told."""
        return Assignment.from_json(self._told("plan.json"))

    def pace_of_workers(self) -> str:
        """How fast workers may be."""
        return self._told("pace.json")

    def _told(self, file: str) -> str:
        maps = [body["data"] for key, body in self.kube.objects.items() if key.kind == "ConfigMap"]
        (found,) = [data[file] for data in maps if file in data]
        return str(found)

    def secret(self) -> dict[str, str] | None:
        """Data of the workers' Secret."""
        found = [
            body for key, body in self.kube.objects.items() if key.kind == "Secret" and key.name.startswith("job-")
        ]
        return found[0].get("data", {}) if found else None

    def facts(self) -> list[str]:
        """What a reader of the audit sees, in order."""
        return [fact["fact"] for fact in once(record.to_json().encode() for record in self.kafka.audit)]

    def recorded(self, **annotations: Any) -> None:
        """Admission has recorded something: ``requested_by``, ``approved_by`` or ``glass_broken_by``."""
        named = {name.replace("_", "-"): value for name, value in annotations.items()}
        self.annotate(**{n: v if isinstance(v, str) else json.dumps(v) for n, v in named.items()})

    def cluster(self, external: Mapping[str, Any], namespace: str = CLUSTER.namespace, **spec: Any) -> None:
        """The cluster is an external one."""
        body = {
            "apiVersion": "sluice.dev/v1alpha1",
            "kind": CLUSTER.kind,
            "metadata": {
                "namespace": namespace,
                "name": CLUSTER.name,
                "uid": "c",
                "generation": 1,
                "creationTimestamp": "2026-11-23T00:00:00Z",
            },
            "spec": {"external": {"bootstrapServers": ["kafka:9092"], **external}, "allowedNamespaces": ["*"], **spec},
        }
        self.context.index.put(self.kube.put(body))


def stage(monkeypatch: pytest.MonkeyPatch) -> Stage:
    """Everything in its place; the cluster is external and in plain text."""
    kube, kafka = ReplayKube(), ReplayKafka()
    context = make_context(kube)
    context.clusters._make = lambda _: kafka  # type: ignore[assignment,return-value]
    made = Stage(kube, kafka, context, ReplayJobReconciler(context))
    context.clock = lambda: made.now
    for namespace in (JOB.namespace, CLUSTER.namespace):
        kube.put({"kind": "Namespace", "metadata": {"name": namespace}})
    made.cluster({})
    for module, name, fake in (
        (engine, "Ledger", FakeLedger),
        (frozen_plan, "observe", _observe),
        (cleanup, "Ledger", FakeLedger),
        (continuation, "Ledger", FakeLedger),
        (continuation, "read_positions", _read_positions),
        (continuation, "hand_over", _hand_over),
        (audit_trail, "Audit", FakeAudit),
        (audit_service, "Audit", FakeAudit),
        (identity, "read_positions", _read_positions),
        (running, "commit_starts", _commit_starts),
        (control, "recommit", _recommit),
        (control, "keep_positions", _keep_positions),
        (control, "end_transactions", _end_transactions),
        (cleanup, "end_transactions", _end_transactions),
        (repartition, "hand_over", _hand_over),
    ):
        monkeypatch.setattr(module, name, fake)
    made.restart()
    return made


def seen_as(monkeypatch: pytest.MonkeyPatch, change: Callable[[Observed], Observed]) -> None:
    """Let planning see Kafka otherwise: as it would, and changed."""

    async def observe(*args: Any) -> Observed:
        return change(await _observe(*args))

    monkeypatch.setattr(frozen_plan, "observe", observe)


async def _observe(
    _: ReplayKafka, job: Any, notes: Sequence[str], now: datetime, snapshots: Any, *_rest: Any
) -> Observed:
    def topic(name: str) -> TopicDescription:
        return TopicDescription(name, f"id-{name}", tuple(PartitionDescription(n, 0, 0, (0,), (0,)) for n in range(3)))

    kept = SourcePartition(0, 100, 100)
    return Observed(
        topic(job.spec.source.topic), topic(job.spec.targets[0]), dict.fromkeys(range(3), kept), {}, notes=tuple(notes)
    )


async def _read_positions(kafka: ReplayKafka, run: str, **_: Any) -> dict[TopicPartition, Committed]:
    return dict(kafka.groups.get(run, {}))


async def _commit_starts(
    kafka: ReplayKafka, _: Any, run: str, shards: Mapping[int, Any], predecessors: Collection[str]
) -> None:
    kafka.did.append("starts committed")
    known = kafka.groups.setdefault(run, {})
    for starts in shards.values():
        for place, start in starts.items():
            if place not in known or known[place].offset < start:
                known[place] = Committed(start)


async def _recommit(kafka: ReplayKafka, run: str, positions: Mapping[TopicPartition, Committed]) -> None:
    assert all(kafka.groups[run][place] == position for place, position in positions.items())
    kafka.did.append(f"recommitted {sorted(place.partition for place in positions)}")


async def _keep_positions(kafka: ReplayKafka, _: Any, run: str, shards: Mapping[int, Any]) -> None:
    kafka.did.append(f"kept {sorted(place.partition for places in shards.values() for place in places)}")


async def _hand_over(kafka: ReplayKafka, _: Any, run: str, shards: Mapping[int, Any], written: Collection[str]) -> None:
    assert written, "it has to be known where they wrote"
    for shard, owners in shards.items():
        kafka.did.append(f"worker {shard} gave {sorted(place.partition for place in owners)}")
        for place, owner in owners.items():
            kafka.groups[run][place] = replace(kafka.groups[run][place], owner=owner)


async def _end_transactions(kafka: ReplayKafka, _: Any, run: str, shards: int, written: Collection[str]) -> None:
    assert written, "it has to be known where they wrote"
    kafka.did.append(f"transactions of {shards} ended")
