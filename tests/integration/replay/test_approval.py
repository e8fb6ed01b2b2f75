"""Replays that need approval: a real API server asks the operator's webhook and RBAC about people with real tokens."""

import asyncio
import json
from collections.abc import AsyncIterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Consumer

from harness.chart.helm import Helm
from harness.integration.admission import admission, people
from harness.integration.groups import produce, topic
from harness.integration.replay import fill
from harness.integration.replay_world import Deaths, apply, job_of, pod, reach_phase, started, topics
from harness.integration.replica import running_replica
from harness.integration.waiting import eventually, eventually_equals
from harness.integration.world import open_world
from harness.local_kubernetes.embedded import binaries
from harness.servers.kafka import KafkaCluster
from harness.waiting import PATIENCE
from sluice.api.base import API_VERSION, REQUESTED_BY
from sluice.api.objects import Key
from sluice.journal.audit import TOPIC as AUDIT
from sluice.journal.audit import AuditLog
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError, InvalidError, KubeError
from sluice.plan.approval.approvers import APPROVED_BY
from tests.integration.support.approvals import Place

ROLES = {
    "ann": ["sluice-edit"],
    "bob": ["sluice-replay-approver"],
    "cem": ["sluice-replay-approver"],
    "dee": ["sluice-edit", "sluice-replay-break-glass"],
    "eve": ["sluice-replay-approver", "sluice-replay-break-glass"],
}
START_MS = 1357002000000  # 2013-01-01T01:00:00Z
FORGED = '[{"user":"system:serviceaccount:x:bob","planHash":"%s","at":"2026"}]'


@pytest.fixture
async def place(
    kubeconfig: Path, kafka: KafkaCluster, tmp_path: Path, tmp_path_factory: pytest.TempPathFactory
) -> AsyncIterator[Place]:
    """A cluster whose replays need two approvals, in a namespace with people in it."""
    chart = Helm(binaries.helm(), tmp_path_factory.mktemp("helm")).render()
    spec = {"external": {"bootstrapServers": kafka.bootstrap.split(",")}, "replayPolicy": {"approvals": 2}}
    async with open_world(kubeconfig, kafka, spec) as here:
        # People have tokens of service accounts here; eve's is one that the chart doesn't name.
        named = ",".join(f"{here.namespace}/{name}" for name in ROLES if name != "eve")
        settings = {"SLUICE_REPLAY_APPROVING_SERVICE_ACCOUNTS": named}
        with running_replica(kubeconfig, here.namespace, tmp_path, **settings) as replica:
            await eventually(replica.ready, "the replica is ready")
            kubeconfigs = await asyncio.to_thread(people, kubeconfig, here.namespace, chart, ROLES, tmp_path)
            async with admission(here.kube, here.namespace, replica, chart, tmp_path) as front:
                yield Place(here, front, kubeconfigs)


async def filled(place: Place, kafka: KafkaCluster) -> tuple[str, str]:
    """Source and target, with something to copy."""
    source, target = await topics(place.here, 1)
    await asyncio.to_thread(fill, kafka, source, 100)
    return source, target


async def test_a_replay_waits_for_two_approvals_and_the_audit_log_records_every_step(
    place: Place, kafka: KafkaCluster, tmp_path: Path
) -> None:
    here = place.here
    source, target = await filled(place, kafka)
    forged = {"sluice.dev/requested-by": "somebody", "sluice.dev/approved-by": FORGED % "x"}
    key = await place.apply("ann", source, target, annotations=forged)
    assert (await here.body(key))["metadata"]["annotations"] == {"sluice.dev/requested-by": place.user("ann")}
    status = await reach_phase(here, key, "AwaitingApproval")
    plan = status["plan"]["hash"]
    assert (await job_of(here, key))[1] is None

    with pytest.raises(InvalidError, match="another user must approve it"):
        await place.annotate("ann", key, approve=plan)
    with pytest.raises(InvalidError, match=f"the plan of this replay is {plan}"):
        await place.annotate("bob", key, approve="0000000000")
    with pytest.raises(ForbiddenError, match="the verb approve on replayjobs"):
        await place.annotate("dee", key, approve=plan)
    with pytest.raises(ForbiddenError, match="the verb break-glass on replayjobs"):
        await place.annotate("bob", key, break_glass="I want to")
    for claim in ({"approve": plan}, {"break_glass": "committed to Git"}):
        with pytest.raises(ForbiddenError, match="eve may not"):
            await place.annotate("eve", key, **claim)
    found = await place.annotate("dee", key, approved_by=FORGED % plan, requested_by="nobody", resume="one")
    assert "sluice.dev/approved-by" not in found
    assert found["sluice.dev/requested-by"] == place.user("ann")

    approved = await place.sluice("bob", "replay", "approve", "replay", "--plan", plan)
    assert (approved.returncode, approved.stderr) == (0, "")
    await here.settle(key)
    (ready,) = [c for c in (await here.status(key))["conditions"] if c["type"] == "Ready"]
    assert f"and has 1 ({place.user('bob')})" in ready["message"]
    await place.annotate("cem", key, approve=f"{plan} cem")
    status = await started(here, key)
    assert [approver["user"] for approver in status["approval"]["approvers"]] == [place.user("bob"), place.user("cem")]

    replay = await pod(here, key, tmp_path / "pod", kafka)
    assert (await asyncio.to_thread(replay.run))[0] == 0

    # Somebody shortens the audit's retention meanwhile: it is put back with what is written next.
    async def read_settings() -> dict[str, str | None]:
        configs = await here.admin.describe_topic_configs({AUDIT: ["retention.ms", "cleanup.policy"]})
        return {name: found.value for name, found in configs[AUDIT].items()}

    await here.admin.alter_topic_configs({AUDIT: {"retention.ms": "86400000"}})
    await eventually_equals(read_settings, {"retention.ms": "86400000", "cleanup.policy": "delete"})
    await reach_phase(here, key, "Completed", restart=True)
    await eventually_equals(read_settings, {"retention.ms": "-1", "cleanup.policy": "delete"})
    facts = await place.facts()
    # Whoever writes next records the repair, and other tests share the log.
    steps = [fact for fact in facts if fact["fact"] != "FactsLost"]
    assert [(fact["fact"], fact.get("by", fact.get("requestedBy"))) for fact in steps] == [
        ("Planned", place.user("ann")),
        ("Resume", place.user("dee")),
        ("Approved", place.user("bob")),
        ("Approved", place.user("cem")),
        ("Started", place.user("ann")),
        ("Completed", None),
    ]
    assert {fact["planHash"] for fact in steps if fact["fact"] != "Resume"} == {plan}
    assert (facts[0]["partitions"], steps[-1]["records"]) == ([[0, 0, 100]], 100)

    config = tmp_path / "librdkafka.json"
    config.write_text(json.dumps({"bootstrap.servers": kafka.bootstrap}))
    shown = await place.sluice("ann", "audit", "replay", "--config", str(config), "--json")
    assert [json.loads(line) for line in shown.stdout.splitlines()] == facts, shown.stderr
    report = await place.sluice("ann", "replay", "report", "replay", "--config", str(config))
    assert (report.returncode, report.stderr) == (0, "")
    assert f"Approved: {place.user('cem')} approved plan {plan}" in report.stdout


async def test_a_time_without_a_time_zone_is_rejected_with_the_value_to_set(place: Place) -> None:
    source = {"topic": "orders", "range": {"from": {"time": "2013-02-01"}}}
    body = {
        "apiVersion": API_VERSION,
        "kind": "ReplayJob",
        "metadata": {"name": "february", "namespace": place.here.namespace},
        "spec": {"clusterRef": {"name": "demo"}, "source": source, "target": {"topic": "again"}},
    }
    with pytest.raises(InvalidError, match=r"range.from.time 2013-02-01 .* set 2013-02-01T00:00:00Z for UTC"):
        await place.here.kube.create(body)


async def test_while_the_webhook_is_down_only_writes_to_guarded_annotations_fail(
    place: Place, kafka: KafkaCluster
) -> None:
    here = place.here
    source, target = await filled(place, kafka)
    await place.front.close()
    with pytest.raises(KubeError, match="failed calling webhook"):
        await place.apply("ann", source, target, annotations={"sluice.dev/requested-by": "somebody"})
    key = await place.apply("ann", source, target)  # nobody knows by whom
    status = await reach_phase(here, key, "AwaitingApproval")
    plan = status["plan"]["hash"]
    assert "needs 3 approvals from different people" in status["conditions"][0]["message"]
    for guarded in ({"approve": plan}, {"break_glass": "why"}, {"approved_by": FORGED % plan}, {"steered_by": "x"}):
        with pytest.raises(KubeError, match="failed calling webhook"):
            await place.annotate("dee", key, **guarded)
    forged_by_status = {"metadata": {"annotations": {"sluice.dev/approved-by": FORGED % plan}}}
    await here.kube.patch(API_VERSION, key.kind, key.namespace, key.name, forged_by_status, subresource="status")
    assert "annotations" not in (await here.body(key))["metadata"]
    await place.annotate("dee", key, suspend="one")
    await reach_phase(here, key, "Suspended")
    await place.annotate("dee", key, resume="2099-01-01T00:00:00Z")

    await place.front.open()
    broken = await place.sluice("dee", "replay", "approve", "replay", "--break-glass", "the shop is down")
    assert (broken.returncode, broken.stderr) == (0, "")
    status = await started(here, key)
    assert status["approval"]["brokenGlass"]["user"] == place.user("dee")
    assert "used the break-glass override: the shop is down" in status["conditions"][0]["message"]
    assert [fact["fact"] for fact in await place.facts()][-2:] == ["GlassBroken", "Started"]

    # To revoke takes no verb, but who did it is recorded, and nobody else can say who it was.
    found = await place.annotate("dee", key, steered_by='[{"act": "suspend:x", "user": "somebody"}]')
    assert "somebody" not in found.get("sluice.dev/steered-by", "")
    revoked = await place.sluice("bob", "replay", "revoke", "replay", "--reason", "its key leaked")
    assert (revoked.returncode, revoked.stderr) == (0, "")
    status = await reach_phase(here, key, "Cancelled")
    assert f"by {place.user('bob')}: its key leaked" in status["conditions"][0]["message"]
    assert [(fact["fact"], fact.get("by")) for fact in await place.facts()][-2:] == [
        ("Revoke", place.user("bob")),
        ("Cancelled", None),
    ]


async def test_a_replay_starts_once_and_is_audited_once_although_the_operator_is_killed_after_each_write(
    kubeconfig: Path, kafka: KafkaCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    spec = {"external": {"bootstrapServers": kafka.bootstrap.split(",")}, "replayPolicy": {"approvals": 1}}
    async with open_world(kubeconfig, kafka, spec) as here:
        source, target = await topics(here, 1)
        await asyncio.to_thread(fill, kafka, source, 100)
        key = await apply(here, source, target)
        deaths = Deaths(here, key, monkeypatch)

        async def waits(body: dict[str, Any]) -> bool:
            return body["status"].get("phase") == "AwaitingApproval"

        async def runs(body: dict[str, Any]) -> bool:
            return body["status"]["phase"] == "Running" and (await job_of(here, key))[1] is not None

        assert await deaths.go_on(waits) >= 2
        plan = (await here.status(key))["plan"]["hash"]
        # As admission would record it; no webhook stands before this namespace.
        recorded = {REQUESTED_BY: "ann", APPROVED_BY: json.dumps([{"user": "bob", "planHash": plan, "at": "2026"}])}
        patch = {"metadata": {"annotations": recorded}}
        await here.kube.patch(API_VERSION, key.kind, key.namespace, key.name, patch)
        assert await deaths.go_on(runs) >= 2
        facts = await AuditLog(here.admin, lambda: None).read()
        told = [fact["fact"] for fact in facts if fact["job"] == f"{here.namespace}/replay"]
        assert told == ["Planned", "Approved", "Started"]


async def test_the_requester_of_a_restore_is_recorded_and_break_glass_requires_its_role(place: Place) -> None:
    key = place.here.cluster
    kube = await Kube.connect(kubeconfig=str(place.kubeconfigs["ann"]))
    try:
        restore = {"spec": {"restoreFrom": {"archive": {"name": "main"}}}}
        await kube.patch(API_VERSION, key.kind, key.namespace, key.name, restore)
    finally:
        await kube.close()
    with pytest.raises(KubeError, match="may not break-glass messagingclusters"):
        await place.annotate("ann", key, break_glass="it burns")
    annotations = await place.annotate("dee", key, break_glass="it burns", requested_by="dee")
    assert annotations["sluice.dev/requested-by"] == place.user("ann")
    assert place.user("dee") in annotations["sluice.dev/glass-broken-by"]


async def test_a_rewind_is_approved_while_its_consumer_runs_and_moves_the_group_when_it_stops(
    place: Place, kafka: KafkaCluster
) -> None:
    here = place.here
    name = f"running-{here.namespace}"
    await topic(here, name, partitions=1)
    await asyncio.to_thread(produce, kafka, name, 10, START_MS)
    key = Key("ReplayJob", here.namespace, "rewind")
    settings = {"group.id": name, "auto.offset.reset": "earliest", "enable.auto.commit": False}

    def read(consumer: Consumer, count: int) -> list[int]:
        records = consumer.consume(count, PATIENCE)
        consumer.commit(asynchronous=False)
        return [record.offset() for record in records]

    with closing(Consumer({"bootstrap.servers": kafka.bootstrap, **settings})) as consumer:
        consumer.subscribe([name])
        assert await asyncio.to_thread(read, consumer, 5) == [0, 1, 2, 3, 4]
        flags = ["--cluster=demo", f"--rewind={name}", f"--topic={name}:0", "--to=2013-01-01T01:00:00.002Z"]
        created = await place.sluice("ann", "replay", "create", key.name, *flags, "--wait=10m", "--yes")
        assert created.returncode == 0, created.stderr
        plan = (await reach_phase(here, key, "AwaitingApproval"))["rewind"]
        assert plan["positions"] == [{"topic": name, "partition": 0, "from": 5, "to": 2, "target": 2}]
        assert "target offsets" in (await place.sluice("bob", "replay", "plan", key.name)).stdout
        for approver in ("bob", "cem"):
            await asyncio.to_thread(read, consumer, 2)
            await here.settle(key)
            approved = await place.sluice(approver, "replay", "approve", key.name, "--plan", plan["hash"])
            assert approved.returncode == 0, approved.stderr
        await reach_phase(here, key, "Pending")
        assert await asyncio.to_thread(read, consumer, 1) == [9]

    status = await reach_phase(here, key, "Completed", restart=True)
    assert status["approval"]["planHash"] == plan["hash"]
    assert status["rewind"]["positions"] == [{"topic": name, "partition": 0, "from": 10, "to": 2}]
    with closing(Consumer({"bootstrap.servers": kafka.bootstrap, **settings})) as consumer:
        consumer.subscribe([name])
        assert await asyncio.to_thread(read, consumer, 8) == list(range(2, 10))
