"""Dead letters of a group: which are waiting, their reasons, and who may see these."""

from typing import Any

import pytest

from sluice.api.base import ConditionType
from sluice.api.choices import DeadLetterFormat as Format
from sluice.api.group_dead_letters import DeadLetters, DeadLettersStatus
from sluice.api.objects import parse
from sluice.api.reasons import Reason
from sluice.engine.runtime.conditions import make_condition
from sluice.plan.doctor.redaction import _OF_RECORDS
from sluice.plan.group import dead_letters
from sluice.plan.group.dead_letters import (
    LONGEST_REASON,
    NO_REASON,
    EndsAtTime,
    WaitingLetters,
    count_deleted_unread,
    failure_reason,
    rank_reasons,
)
from sluice.plan.group.hidden_records import explain_hidden_records
from sluice.plan.group.lag import BatchTime, PartitionEnds
from sluice.plan.problem import Problem
from sluice.plan.records.record_redaction import quote_record_text
from sluice.plan.replay.ledger_key import ledger_key
from sluice.plan.replay.planning.redrive import source_topic
from sluice.plan.tenant.prefixes import Tenancy

REDRIVE = {
    "mode": "Redrive",
    "provenance": "Headers",
    "redrive": {"format": "Spring", "topics": [{"origin": "shop.a"}]},
}
POOL = {"name": "kafka", "roles": ["controller", "broker"], "replicas": 1, "storage": {"size": "1Gi"}}
TENANTS = [{"namespace": "shop", "prefixes": ["shop."]}]


def body(kind: str, spec: dict[str, Any], **status: Any) -> dict[str, Any]:
    own = kind == "MessagingCluster"
    metadata = {"namespace": "kafka" if own else "shop", "name": "demo", "uid": "1", "creationTimestamp": "2026-01-01"}
    reference = {} if own else {"clusterRef": {"name": "demo", "namespace": "kafka"}}
    return {"kind": kind, "metadata": metadata, "spec": reference | spec, "status": status}


@pytest.mark.parametrize(
    ("format_", "headers", "reason"),
    [
        (Format.CONNECT, [("__connect.errors.exception.class.name", "a.B")], "a.B"),
        (Format.CONNECT, [("__connect.errors.exception.message", "card 4111")], NO_REASON),
        (Format.SPRING, [("kafka_dlt-exception-cause-fqcn", "Cause"), ("kafka_dlt-exception-fqcn", "Wrap")], "Cause"),
        (Format.SPRING, [("kafka_exception-fqcn", "Old"), ("kafka_exception-fqcn", "New")], "New"),
        (Format.SMALL_RYE, [("dead-letter-exception-class-name", name) for name in ("New", "Old")], "New"),
        (
            Format.SLUICE,
            [("sluice-dead-letter-reason", f"no number: {quote_record_text('Ada')}")],
            "no number: (redacted)",
        ),
        (Format.SLUICE, [("sluice-dead-letter-reason", f"bad: {quote_record_text('Ada' * 900)}")], "bad: (redacted)"),
        (Format.SHARE_GROUP, [("__dlq.errors.message", "a\x1b[2J\nb")], "a [2J b"),
        (Format.SHARE_GROUP, [("__dlq.errors.message", "ä" * 9000)], "ä" * (LONGEST_REASON - 1) + "…"),
    ],
)
def test_a_reason_is_one_short_line_without_the_record(
    format_: Format, headers: list[tuple[str, str]], reason: str
) -> None:
    assert failure_reason(format_, [(name.encode(), value.encode()) for name, value in headers]) == reason


def test_five_reasons_are_told_and_a_near_tie_keeps_their_order() -> None:
    assert rank_reasons("aabbbcdefg", []) == ["b", "a", "c", "d", "e"]
    assert rank_reasons("a" * 10 + "b" * 11, ["a", "b"]) == ["a", "b"]
    assert rank_reasons("a" * 10 + "b" * 20, ["a", "b", "gone"]) == ["b", "a"]


def test_a_support_archive_has_no_reasons() -> None:
    assert _OF_RECORDS["deadLetters"] == {"reasons"}


@pytest.mark.parametrize(
    ("external", "namespace", "topic", "owner", "shown"),
    [
        (True, "kafka", "dlq", "other", True),
        (True, "kafka", "sluice-audit", None, False),
        (True, "shop", "shop.dlq", None, True),
        (True, "shop", "dlq", "shop", False),
        (True, "other", "dlq", "other", False),
        (False, "other", "dlq", "other", True),
        (False, "other", "dlq", "kafka", False),
        (False, "other", "dlq", None, False),
    ],
)
def test_reasons_are_shown_only_where_the_topic_is_the_namespaces(
    external: bool, namespace: str, topic: str, owner: str | None, shown: bool
) -> None:
    where = {"external": {"bootstrapServers": ["a:1"]}} if external else {"nodePools": [POOL]}
    cluster = parse(body("MessagingCluster", {**where, "allowedNamespaces": ["*"], "tenants": TENANTS}))
    assert (explain_hidden_records(cluster, namespace, topic, owner) is None) == shown


def test_the_marker_of_a_transaction_is_no_dead_letter() -> None:
    assert dead_letters.measure_waiting(PartitionEnds(4, 5), BatchTime(4, 4, 0, control=True), 9)[:2] == (0, 0)
    assert dead_letters.measure_waiting(PartitionEnds(4, 9), BatchTime(5, 8, 2000, control=False), 9)[:2] == (4, 7)
    assert dead_letters.measure_waiting(PartitionEnds(4, 9), None, 9)[:2] == (5, None)


def test_marks_reach_back_an_hour_and_stay_few() -> None:
    marks: list[EndsAtTime] = []
    for second in range(0, 10_000, 15):
        marks = dead_letters.update_marks(marks, EndsAtTime(second, {0: second}))
    assert len(marks) <= 62
    assert 3600 <= 9990 - marks[0].time <= 3660


def test_a_limit_may_be_reached_and_its_message_has_no_changing_number() -> None:
    limits = DeadLetters(topic="d", max_records=5, max_seconds=60, max_per_hour=2)
    assert dead_letters.exceeded_limits(limits, WaitingLetters(records=5, seconds=60, last_hour=2)) == {}
    assert len(dead_letters.exceeded_limits(limits, WaitingLetters(records=6, seconds=61, last_hour=3))) == 3
    assert dead_letters.exceeded_limits(
        limits, WaitingLetters(records=6, seconds=61, last_hour=3)
    ) == dead_letters.exceeded_limits(limits, WaitingLetters(records=60, seconds=610, last_hour=30))


def test_a_redrive_by_a_groups_name_is_the_redrive_of_its_topic() -> None:
    by_group = {**REDRIVE, "source": {"deadLettersOf": "g"}}
    assert parse(body("ReplayJob", by_group)).spec.sources == []
    frozen = body("ReplayJob", by_group, sourceTopic="dlq")
    by_topic = body("ReplayJob", {**REDRIVE, "source": {"topic": "dlq"}})
    assert ledger_key("shop", "a", parse(frozen).spec) == ledger_key("shop", "a", parse(by_topic).spec)
    tenancy = Tenancy(parse(body("MessagingCluster", {"nodePools": [POOL], "tenants": TENANTS})))
    assert "topic dlq" in (tenancy.refusal(frozen) or "")


@pytest.mark.parametrize(
    ("group", "reason", "words"),
    [
        ({}, Reason.PROGRESSING, "set its spec.deadLetters.topic"),
        ({"clusterRef": {"name": "other"}}, Reason.REFUSED, "belongs to MessagingCluster shop/other"),
        ({"deadLetters": {"topic": "shop.a"}}, Reason.REFUSED, "can't be sent to the topic that they are read from"),
        ({"deadLetters": {"topic": "bad"}}, Reason.REFUSED, "can't be a source or a target"),
    ],
)
def test_a_group_that_gives_no_source_says_why(group: dict[str, Any], reason: Reason, words: str) -> None:
    validation = {"onInvalid": "DeadLetter", "deadLetterTopic": "bad"}
    job = parse(body("ReplayJob", {**REDRIVE, "source": {"deadLettersOf": "g"}, "validation": validation}))
    found = source_topic(job, parse(body("ConsumerGroup", {"topics": ["shop.a"], **group})))
    assert isinstance(found, Problem)
    assert found.reason is reason
    assert words in found.message


def test_deleted_dead_letters_are_lost_unless_a_redrive_has_read_them():
    assert count_deleted_unread({0: 0}, {0: 10}, {}, {0: 10}) == 0
    assert count_deleted_unread({0: 0}, {0: 4}, {}, {0: 10}) == 6
    assert count_deleted_unread({0: 10}, {}, {}, {0: 10, 1: 3}) == 3


def test_exceeded_limits_are_recalled_from_the_status_and_from_the_message_of_an_earlier_release() -> None:
    released = (
        "in topic d, more than 1 dead letter is waiting (spec.deadLetters.maxRecords), and a dead letter is older than "
        "86,400 seconds (spec.deadLetters.maxSeconds), and more than 2 dead letters arrived in an hour "
        "(spec.deadLetters.maxPerHour): correct the consumer, then send them back with a Redrive"
    )
    condition = make_condition(ConditionType.DEAD_LETTERS_WITHIN_LIMIT, False, Reason.TOO_MANY_DEAD_LETTERS, released)
    recalled = dead_letters.recall_exceeded_limits(DeadLettersStatus(topic_id="id"), condition)
    assert recalled == {"maxRecords": 1, "maxSeconds": 86_400, "maxPerHour": 2}
    stored = DeadLettersStatus(topic_id="id", exceeded={"maxPerHour": 7})
    assert dead_letters.recall_exceeded_limits(stored, condition) == {"maxPerHour": 7}


@pytest.mark.parametrize(("limit", "carried"), [(2, {"maxPerHour": 2}), (3, {})])
def test_an_exceeded_rate_outlasts_a_restart_unless_its_limit_has_changed(limit: int, carried: dict[str, int]) -> None:
    limits = DeadLetters(topic="d", max_per_hour=limit)
    assert (
        dead_letters.carry_rate_excess(limits, WaitingLetters(records=9, seconds=0, last_hour=0), {"maxPerHour": 2})
        == carried
    )
