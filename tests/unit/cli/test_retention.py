"""The report on retention, for people, programs and spreadsheets."""

from __future__ import annotations

import csv
import io
from datetime import UTC, datetime
from typing import Any

from sluice.api.objects import Key
from sluice.cli.retention_report import as_csv
from sluice.plan.topic.lifetime import Brokers
from sluice.plan.topic.retention_report import KeptTopic, RetentionFacts, Row, rows, with_holds, with_window_ends

NOW = datetime(2026, 12, 24, tzinfo=UTC)
DAY = 86_400_000
CONFIG = {
    "cleanup.policy": "delete",
    "retention.ms": str(7 * DAY),
    "retention.bytes": "-1",
    "message.timestamp.before.max.ms": str(2**63 - 1),
    "message.timestamp.after.max.ms": "3600000",
    "segment.ms": str(7 * DAY),
    "file.delete.delay.ms": "60000",
}


def report(body: dict[str, Any] | None = None, oldest: int | None = None, **config: str) -> dict[str, Any]:
    """The line of a topic with some settings."""
    named = {key.replace("_", "."): value for key, value in config.items()}
    facts = RetentionFacts(topics={"orders": KeptTopic.of({**CONFIG, **named}, Brokers(), oldest)})
    [row] = rows(facts, ("kafka", "demo"), [body] if body else [], NOW)
    return row.manifest()


def topic(*, wanted: str | None, has: str | None, cluster: str = "demo") -> dict[str, Any]:
    spec: dict[str, Any] = {"clusterRef": {"name": cluster, "namespace": "kafka"}}
    return {
        "kind": "Topic",
        "metadata": {"name": "orders", "namespace": "shop"},
        "spec": spec | ({"retention": {"class": wanted}} if wanted else {}),
        "status": {"retention": {"class": has}} if has else {},
    }


def test_a_topic_without_class_is_shown_with_what_kafka_does() -> None:
    assert report(oldest=int(NOW.timestamp() * 1000)) == {
        "topic": "orders",
        "class": "",
        "keeps": "7d",
        "oldestRecord": "2026-12-24T00:00:00Z",
        "promisedUntil": "",
        "goneBy": "2027-01-07T01:06:00Z",
        "holds": [],
        "windowUntil": "",
    }


def test_a_floor_is_a_date_until_which_a_record_stays() -> None:
    assert report(message_timestamp_before_max_ms=str(DAY))["promisedUntil"] == "2026-12-30T00:00:00Z"


def test_what_is_never_deleted_has_no_last_day() -> None:
    found = report(retention_ms="-1")
    assert (found["keeps"], found["promisedUntil"], found["goneBy"]) == ("for ever", "for ever", "")
    assert report(cleanup_policy="compact")["keeps"] == "compacted"


def test_a_class_counts_once_the_topic_has_it() -> None:
    assert report(topic(wanted="standard", has="standard"))["class"] == "standard"
    assert report(topic(wanted="standard", has="payments"))["class"] == "standard (not applied)"
    assert report(topic(wanted="standard", has="standard", cluster="other"))["class"] == ""


def test_a_held_topic_has_all_its_holds_and_no_promise_beyond_them() -> None:
    def hold(name: str, *, keeps: bool = True, cluster: str = "demo", **spec: str) -> dict[str, Any]:
        return {
            "kind": "RetentionHold",
            "metadata": {"name": name, "namespace": "kafka"},
            "spec": {"clusterRef": {"name": cluster}, "topics": ["orders"], **spec},
            "status": {"topics": [{"name": "orders"}] if keeps else []},
        }

    holds = [hold("tax", until="2027-12-31"), hold("case"), hold("over", keeps=False), hold("far", cluster="other")]
    facts = RetentionFacts(topics={"orders": KeptTopic.of({**CONFIG, "cleanup.policy": ""}, Brokers(), None)})
    [row] = rows(with_holds(facts, Key("MessagingCluster", "kafka", "demo"), holds), ("kafka", "demo"), [], NOW)
    assert row.holds == ["kafka/case", "kafka/tax until 2027-12-31"]
    assert (row.promised_until, row.gone_by) == ("while held", "")


def test_a_topic_in_its_deletion_window_is_not_promised_for_ever() -> None:
    facts = RetentionFacts(topics={"orders": KeptTopic.of({**CONFIG, "retention.ms": "-1"}, Brokers(), None)})
    ends = {"orders": "2027-01-24T00:00:00Z", "gone": "unknown"}
    [row] = rows(with_window_ends(facts, ends), ("kafka", "demo"), [], NOW)
    assert (row.keeps, row.promised_until, row.window_until) == ("all records", "", "2027-01-24T00:00:00Z")


def test_text_stays_text_in_a_spreadsheet() -> None:
    names = ["=1+1", "+1", "-1", "@sum", "orders"]
    cells = list(csv.reader(io.StringIO(as_csv(Row, [Row(topic=name, keeps="7d") for name in names]))))
    assert cells[0] == ["topic", "class", "keeps", "oldestRecord", "promisedUntil", "goneBy", "holds", "windowUntil"]
    assert [row[0] for row in cells[1:]] == ["'=1+1", "'+1", "'-1", "'@sum", "orders"]
