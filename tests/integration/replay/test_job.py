"""ReplayJobs on a real API server and a real Kafka with an authorizer; the test is the kubelet and runs the workers."""

import asyncio
import base64
import json
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest
from cryptography import x509

from harness.integration.replay import (
    fill,
    read_back,
    records,
    transaction,
    until_moved,
)
from harness.integration.replay_world import (
    Deaths,
    acls,
    apply,
    job_of,
    plan_of,
    pod,
    reach_phase,
    run_of,
    started,
    topics,
)
from harness.integration.waiting import eventually, eventually_equals
from harness.integration.world import World
from harness.servers.kafka import KafkaCluster
from sluice.journal.audit import TOPIC as AUDIT
from sluice.journal.audit import AuditLog
from sluice.journal.audit_entries import AuditFact, AuditRecord
from sluice.journal.group_snapshots import TOPIC as SNAPSHOTS
from sluice.journal.ledger import TOPIC as LEDGER
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError
from sluice.kafka.records.batch import split_batches
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import AclBinding, TopicPartition
from sluice.worker.kafka_access import connection_settings
from sluice.worker.pace.rate import Rates


async def checksum(admin: KafkaAdmin, topic: str, partitions: int) -> int:
    """Sum of the CRCs of the batches with records in a topic, as its log has them."""
    found = 0
    for number in range(partitions):
        offset = 0
        while data := (await admin.batches_at([(TopicPartition(topic, number), offset)]))[0]:
            for batch in split_batches(memoryview(bytearray(data)), topic):
                found += 0 if batch.control else int.from_bytes(batch.view[17:21], "big")
                offset = batch.next_offset
    return found


async def test_a_replay_runs_from_plan_to_completion_with_its_own_credentials(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    source, target = await topics(here)
    await asyncio.to_thread(fill, guarded, source, 2000, 2)
    key = await apply(here, source, target, parallelism=2)
    status = await started(here, key, restart=True)
    assert status["phase"] == "Running"
    assert status["plan"]["offsets"] == 2000
    assert [p["shard"] for p in status["plan"]["partitions"]] == [0, 1]
    replay = await pod(here, key, tmp_path, guarded)
    _, name = run_of(here, key)
    uid = (await here.body(key))["metadata"]["uid"]
    certificate = x509.load_pem_x509_certificate((tmp_path / "user.crt").read_bytes())
    assert certificate.subject.rfc4514_string() == f"CN={name}"
    assert (certificate.not_valid_after_utc - here.now).total_seconds() <= 3600

    async def list_permissions() -> set[tuple[str, str]]:
        return {(a.resource, a.operation) for a in await acls(here.admin, name)}

    permissions = {
        ("Topic", "Read"),
        ("Topic", "Write"),
        ("Topic", "Describe"),
        ("Group", "Read"),
        ("TransactionalId", "Write"),
        ("TransactionalId", "Describe"),
    }
    await eventually_equals(list_permissions, permissions)
    _, job = await job_of(here, key)
    assert job is not None
    assert (job["spec"]["completions"], job["spec"]["completionMode"]) == (2, "Indexed")
    assert job["metadata"]["ownerReferences"][0]["kind"] == "ReplayJob"
    await apply(here, source, target, parallelism=2, backoffLimit=9)
    await here.settle(key)
    _, job = await job_of(here, key)
    assert job is not None
    assert job["spec"]["backoffLimit"] == 9
    for shard in (0, 1):
        code, summary = await asyncio.to_thread(replay.run, shard)
        assert code == 0, summary
    status = await reach_phase(here, key, "Completed", restart=True)
    assert (status["progress"]["records"], status["progress"]["percent"]) == (2000, 100)
    assert await here.condition(key) == ("True", "Completed")
    await here.settle(key)
    await eventually_equals(lambda: acls(here.admin, name), set())
    facts = [fact for fact in await AuditLog(here.admin, lambda: None).read() if fact["uid"] == uid]
    assert [fact["fact"] for fact in facts] == ["Planned", "Started", "Completed"]
    assert facts[-1]["checksum"] == await checksum(here.admin, target, 2), "the target's log says the same"
    # Tests of groups may have protected the topic of their snapshots on this broker.
    denied = {(acl.name, acl.operation) for acl in await here.admin.describe_acls("User:*") if acl.name != SNAPSHOTS}
    operations = ("Write", "Delete", "Alter", "AlterConfigs")
    assert denied == {(topic, operation) for topic in (AUDIT, LEDGER) for operation in operations}
    assert (await here.body(key))["metadata"].get("finalizers") is None
    same = (
        await asyncio.to_thread(read_back, guarded, source),
        await asyncio.to_thread(read_back, guarded, target),
    )
    assert records(same[0]) == records(same[1])
    writes = here.writes()
    await here.settle(key)
    assert here.writes() == writes


async def test_a_user_with_all_permissions_on_topics_can_only_read_the_audit_log_and_the_ledger(
    here: World, guarded: KafkaCluster
) -> None:
    source, target = await topics(here, 1)
    await reach_phase(here, await apply(here, source, target), "Completed")  # there is nothing to copy
    everything = AclBinding("Topic", "*", "Literal", "User:mighty", "*", "All", "Allow")
    await here.admin.create_acls([everything])
    await eventually(lambda: here.admin.describe_acls(everything.principal), "the broker knows the rule")
    assert guarded.ca is not None
    pair = guarded.ca.issue("mighty")
    mighty = KafkaAdmin(
        ConnectionSettings(
            bootstrap_servers=(guarded.bootstrap_of("TLS"),),
            tls=True,
            ca_pem=guarded.ca.ca_pem,
            cert_pem=pair.cert_pem,
            key_pem=pair.key_pem,
        )
    )
    try:
        audit = AuditLog(mighty, lambda: None)
        assert f"{here.namespace}/replay" in {fact["job"] for fact in await audit.read()}
        with pytest.raises(KafkaRefusedError, match="AUTHORIZATION_FAILED"):
            await audit.write(
                [AuditRecord(fact=AuditFact.COMPLETED, at="", job="forged", uid="", run="", plan_hash="")]
            )
        for name in (AUDIT, LEDGER):
            changed = await mighty.alter_topic_configs({name: {"retention.ms": "1000"}})
            deleted = await mighty.delete_topics([name])
            for problem in (changed[name], deleted[name]):
                assert problem is not None
                assert problem.code == "TOPIC_AUTHORIZATION_FAILED"
    finally:
        await mighty.close()
        await here.admin.delete_acls([everything])


async def test_a_completed_replay_that_is_applied_again_copies_nothing_unless_it_is_a_new_run(
    outside: World, kafka: KafkaCluster, tmp_path: Path
) -> None:
    source, target = await topics(outside, 1)
    await asyncio.to_thread(fill, kafka, source, 100)
    key = await apply(outside, source, target)
    await started(outside, key)
    replay = await pod(outside, key, tmp_path, kafka)
    assert (await asyncio.to_thread(replay.run))[0] == 0
    await reach_phase(outside, key, "Completed")
    await outside.settle(key)
    await outside.delete(key)
    key = await apply(outside, source, target)
    status = await reach_phase(outside, key, "AlreadyCompleted")
    assert "100 records" in status["conditions"][0]["message"]
    assert (await job_of(outside, key))[1] is None
    await outside.delete(key)
    key = await apply(outside, source, target, runId="again", ordering="AcceptReordering")
    assert (await started(outside, key))["phase"] == "Running"


async def test_a_replay_that_is_deleted_midway_and_applied_again_continues_with_the_same_plan(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    source, target = await topics(here, 1)
    await asyncio.to_thread(fill, guarded, source, 60_000)
    key = await apply(here, source, target)
    first = await started(here, key)
    replay = await pod(here, key, tmp_path / "one", guarded)
    # Transactions of a few records, so that it can be met in the middle.
    plan = json.loads(replay.plan.to_json())
    plan["limits"] |= {"transaction_bytes": 20_000, "buffer_bytes": 30_000, "fetch_bytes": 20_000}
    (tmp_path / "one" / "plan.json").write_text(json.dumps(plan))
    replay.limit(Rates(records=1_000))
    worker = replay.start()
    await asyncio.to_thread(until_moved, replay, 0)
    worker.kill()
    worker.communicate()
    here.now += timedelta(seconds=3)
    await here.settle(key)
    assert 0 < (await here.status(key))["progress"]["records"] < 60_000
    _, name = run_of(here, key)
    await here.delete(key)
    await here.settle(key)
    await eventually_equals(lambda: acls(here.admin, name), set())
    await asyncio.to_thread(fill, guarded, source, 500)  # newer than the frozen range
    key = await apply(here, source, target)
    again = await started(here, key)
    assert again["plan"] == first["plan"]
    replay = await pod(here, key, tmp_path / "two", guarded)
    code, summary = await asyncio.to_thread(replay.run)
    assert (code, summary["records"]) == (0, 60_000), summary
    await reach_phase(here, key, "Completed")
    whole = records(await asyncio.to_thread(read_back, guarded, source))[0]
    assert records(await asyncio.to_thread(read_back, guarded, target))[0] == whole[:60_000]


async def test_a_range_with_only_markers_and_aborted_records_completes(
    outside: World, kafka: KafkaCluster, tmp_path: Path
) -> None:
    source, target = await topics(outside, 1)
    await asyncio.to_thread(transaction, kafka, source, range(20), commit=False)
    place = TopicPartition(source, 0)
    await eventually_equals(lambda: outside.admin.stable_offsets([place]), {place: 21})  # the marker comes later
    key = await apply(outside, source, target)
    await started(outside, key)
    replay = await pod(outside, key, tmp_path, kafka)
    assert (await asyncio.to_thread(replay.run))[0] == 0
    status = await reach_phase(outside, key, "Completed")
    assert status["progress"]["records"] == 0


async def test_credentials_are_renewed_while_a_replay_runs(here: World, guarded: KafkaCluster, tmp_path: Path) -> None:
    source, target = await topics(here, 1)
    await asyncio.to_thread(fill, guarded, source, 10)
    key = await apply(here, source, target)
    await started(here, key)
    name, _ = await job_of(here, key)
    before = await here.secret(name)
    await here.settle(key)
    assert await here.secret(name) == before
    here.now += timedelta(minutes=31)
    await here.settle(key)
    after = await here.secret(name)
    assert before is not None
    assert after is not None
    assert after["user.crt"] != before["user.crt"]
    assert after["ca.crt"] == before["ca.crt"]


async def test_the_status_is_written_only_when_progress_has_changed(outside: World, kafka: KafkaCluster) -> None:
    source, target = await topics(outside, 1)
    await asyncio.to_thread(fill, kafka, source, 10)
    key = await apply(outside, source, target)
    await started(outside, key)
    await outside.settle(key)
    writes = outside.writes()
    for _ in range(5):
        await outside.settle(key)
    assert outside.writes() == writes


async def test_the_plan_and_the_job_contain_no_private_key(here: World, guarded: KafkaCluster, tmp_path: Path) -> None:
    source, target = await topics(here, 1)
    await asyncio.to_thread(fill, guarded, source, 10)
    key = await apply(here, source, target)
    await started(here, key)
    replay = await pod(here, key, tmp_path, guarded)
    settings = connection_settings(replay.plan.source, tmp_path)
    assert settings.key_pem is not None
    _, job = await job_of(here, key)
    assert job is not None
    plan = await plan_of(here, job)
    body = base64.b64encode(settings.key_pem.encode()).decode()
    for public in (json.dumps(job), json.dumps(plan)):
        assert settings.key_pem.splitlines()[1] not in public
        assert body not in public


async def test_a_replay_completes_although_the_operator_is_killed_after_each_write(
    here: World, guarded: KafkaCluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    source, target = await topics(here, 1)
    await asyncio.to_thread(fill, guarded, source, 1000)
    key = await apply(here, source, target)
    deaths = Deaths(here, key, monkeypatch)

    async def running(body: dict[str, Any]) -> bool:
        return (body.get("status") or {}).get("phase") == "Running" and (await job_of(here, key))[1] is not None

    async def completed(body: dict[str, Any]) -> bool:
        return body["status"].get("phase") == "Completed" and not body["metadata"].get("finalizers")

    assert await deaths.go_on(running) >= 2
    replay = await pod(here, key, tmp_path, guarded)
    code, summary = await asyncio.to_thread(replay.run)
    assert (code, summary["records"]) == (0, 1000), summary
    assert await deaths.go_on(completed) >= 2
    _, name = run_of(here, key)
    await eventually_equals(lambda: acls(here.admin, name), set())
    assert (await here.status(key))["progress"]["records"] == 1000
    original, copy = [await asyncio.to_thread(read_back, guarded, topic) for topic in (source, target)]
    assert records(original) == records(copy)
