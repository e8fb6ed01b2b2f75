"""The audit log has what destroys records, and who asked for it. No such act depends on the log."""

from __future__ import annotations

import json
from types import SimpleNamespace
from unittest.mock import AsyncMock

from sluice.engine.topic.reconciler import TopicReconciler
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.topic.requesters import CONSENTED_BY
from tests.unit.engine.audit_fakes import use_audit_log
from tests.unit.engine.kafka_fakes import World, refusal


async def with_written_topic():
    here = World(TopicReconciler)
    key = here.put("Topic", "orders", {"deletionPolicy": "Delete", "config": {"retention.ms": "9000"}, "replicas": 1})
    await here.settle(key)
    here.kafka.ends[TopicPartition("orders", 0)] = 5
    return here, key


async def delete_as(here, key, user):
    here.kube.objects[key]["status"]["deletion"] = {"by": user, "at": "2026-02-01T00:00:00Z"}
    here.delete(key)
    await here.settle(key)


async def test_a_deleted_topic_is_recorded_with_its_user(audited):
    here, key = await with_written_topic()
    await delete_as(here, key, "ann")
    [entry] = audited
    assert (entry.fact, entry.job, entry.detail["by"]) == ("TopicDeleted", "ns/orders", "ann")
    assert "was deleted with all its records" in entry.detail["message"]


async def test_a_deletion_is_recorded_by_the_next_operator_if_the_first_one_died(audited):
    here, key = await with_written_topic()
    await here.kafka.delete_topics({"orders": here.status(key)["topicId"]})
    await delete_as(here, key, "ann")
    assert [entry.detail["message"] for entry in audited] == [
        "ann deleted the Topic, and topic orders was gone already"
    ]


async def test_a_topic_is_deleted_with_a_warning_if_the_log_refuses(monkeypatch):
    here, key = await with_written_topic()
    refusing = SimpleNamespace(write=AsyncMock(side_effect=refusal("TOPIC_AUTHORIZATION_FAILED")))
    use_audit_log(monkeypatch, lambda _: refusing)
    await delete_as(here, key, "ann")
    assert ("orders" in here.kafka.topics, key in here.kube.objects) == (False, False)
    assert "NotRecorded" in [reason for _, reason, _ in here.events]


async def test_a_shorter_retention_is_recorded_only_with_its_consent(audited):
    here, key = await with_written_topic()
    spec = {"config": {"retention.ms": "5000"}, "replicas": 1}
    await here.reconcile(here.put("Topic", "orders", spec))
    assert audited == []
    annotations = {CONSENTED_BY: json.dumps({"retention.ms: 5000": "bob"})}
    here.put("Topic", "orders", spec | {"allowShorterRetention": spec["config"]}, annotations=annotations)
    await here.settle(key)
    [entry] = audited
    assert (entry.fact, entry.detail["by"]) == ("RetentionShortened", "bob")
    assert entry.detail["changes"] == ["retention.ms 9000 → 5000"]
