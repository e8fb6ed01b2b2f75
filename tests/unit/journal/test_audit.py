"""The audit's topic: facts once, however often they are written; kept for good, whatever somebody set."""

import json
from dataclasses import replace
from typing import Any

import pytest

from sluice.api.reasons import Reason
from sluice.journal.audit import TOPIC, AuditLog, deduplicate_facts
from sluice.journal.audit_entries import AuditFact, AuditRecord
from sluice.journal.internal_topic import InternalTopic, protect_internal_topics
from sluice.kafka.errors import KafkaRefusedError
from tests.unit.journal.audit_admin import KEPT, Admin


def fact(kind: AuditFact = AuditFact.STARTED, at: str = "1", distinct: str = "", **detail: Any) -> AuditRecord:
    return AuditRecord(
        fact=kind, at=at, job="ns/job", uid="uid", run="run", plan_hash="hash", distinct=distinct, detail=detail
    )


@pytest.fixture(autouse=True)
def written(monkeypatch: pytest.MonkeyPatch) -> list[dict[str, Any]]:
    """What has been appended."""
    found: list[dict[str, Any]] = []

    async def append(self: InternalTopic, topic_id: str, records: list[tuple[bytes, bytes]]) -> int:
        assert {key for key, _ in records} == {b"ns/job"}
        found.extend(json.loads(value) for _, value in records)
        return len(found) - len(records)

    monkeypatch.setattr(InternalTopic, "append_many", append)
    return found


async def write(admin: Admin) -> str | None:
    client: Any = admin
    losses: list[str] = []
    await AuditLog(client, lambda: None, losses.append).write([fact()])
    return "; ".join(losses) or None


async def test_a_fact_says_what_of_which_job_and_which_plan(written: list[dict[str, Any]]) -> None:
    assert await write(Admin()) is None
    assert written == [
        {
            "id": fact().id,
            "fact": "Started",
            "at": "1",
            "job": "ns/job",
            "uid": "uid",
            "run": "run",
            "planHash": "hash",
        }
    ]


def test_the_same_fact_is_read_once_as_it_was_first_written_and_others_each() -> None:
    facts = [fact(), fact(at="2"), fact(AuditFact.COMPLETED), fact(distinct="other"), fact(at="3", records=7)]
    values = [record.to_json().encode() for record in facts]
    found = deduplicate_facts([*values, b"no fact", None, b"[]", b'{"id": 1}'])
    assert [(one["fact"], one["at"]) for one in found] == [("Started", "1"), ("Completed", "1"), ("Started", "1")]


@pytest.mark.parametrize("config", [{"retention_ms": "1000"}, {"retention_bytes": "1"}, {"cleanup_policy": "compact"}])
async def test_a_retention_that_somebody_shortened_is_put_back_and_told(
    config: dict[str, str], written: list[dict[str, Any]]
) -> None:
    admin = Admin(**config)
    said = await write(admin)
    ((key, value),) = config.items()
    assert f"was set to {key.replace('_', '.')}={value}, so audit entries may be missing" in str(said)
    assert (admin.config, [one["fact"] for one in written]) == (KEPT, ["Started", "FactsLost"])


@pytest.mark.parametrize(("known", "lost"), [("planned:x", False), ("started:x", True), ("completed:x", True)])
async def test_that_everything_is_gone_from_it_is_told_and_stands_in_it(
    monkeypatch: pytest.MonkeyPatch, written: list[dict[str, Any]], known: str, lost: bool
) -> None:
    async def records(_):
        yield known.encode(), b"{}"

    monkeypatch.setattr(InternalTopic, "records", records)
    assert ("the earlier audit entries are lost" in str(await write(Admin()))) is lost
    assert await write(Admin()) is None
    assert [one["fact"] for one in written] == ["Started", *(["FactsLost"] if lost else []), "Started"]


async def test_what_cannot_be_kept_is_not_written(written: list[dict[str, Any]]) -> None:
    with pytest.raises(KafkaRefusedError):
        await write(Admin(KafkaRefusedError(Reason.KAFKA_REFUSED, "no right"), retention_ms="1"))
    assert written == []


async def test_nobody_else_may_write_it_or_take_it_away() -> None:
    admin: Any = Admin()
    await protect_internal_topics(admin, [TOPIC])
    assert {(acl.name, acl.principal, acl.operation, acl.permission) for acl in admin.acls} == {
        (TOPIC, "User:*", operation, "Deny") for operation in ("Write", "Delete", "Alter", "AlterConfigs")
    }
    await protect_internal_topics(admin, [TOPIC])
    assert admin.did == ["denied"]


async def test_the_stream_has_each_fact_of_one_object_once_before_the_log_is_read_to_its_end(monkeypatch) -> None:
    read = []

    async def records(_):
        for one in (fact(), fact(at="2"), replace(fact(), job="ns/other", uid="other"), fact(AuditFact.COMPLETED)):
            read.append(one)
            yield one.job.encode(), one.to_json().encode()

    monkeypatch.setattr(InternalTopic, "records", records)
    stream = AuditLog(Admin(), lambda: None).stream("ns/job")
    assert [(one["fact"], len(read)) async for one in stream] == [("Started", 1), ("Completed", 4)]
