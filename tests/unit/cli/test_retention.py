"""The report on retention, for people, programs and spreadsheets."""

import csv
import io
from datetime import UTC, datetime
from typing import Any

from sluice.api.objects import Key
from sluice.cli.retention_report import report_csv
from sluice.plan.topic.record_lifetime import DeletionDelays
from sluice.plan.topic.retention_report import (
    ExactRow,
    KeptTopic,
    RetentionFacts,
    RetentionRow,
    retention_rows,
    with_holds,
    with_window_ends,
)
from sluice.plan.topic.shorter_retention_effect import change_rows, find_below_minimum_retention

NOW = datetime(2026, 12, 24, tzinfo=UTC)
NOW_MS = int(NOW.timestamp() * 1000)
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
    facts = RetentionFacts(topics={"orders": KeptTopic.of({**CONFIG, **named}, DeletionDelays(), oldest)})
    [row] = retention_rows(facts, ("kafka", "demo"), [body] if body else [], NOW)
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
    assert report(oldest=NOW_MS) == {
        "topic": "orders",
        "class": "",
        "keeps": "7d",
        "oldestRecord": "2026-12-24T00:00:00Z",
        "promisedUntil": "",
        "goneBy": "2027-01-07T01:06:00Z",
        "holds": [],
        "windowUntil": "",
        "retentionMs": 7 * DAY,
        "retentionBytes": None,
        "compacted": False,
        "oldestRecordMs": NOW_MS,
        "promisedUntilMs": None,
        "promisedForEver": False,
        "goneByMs": NOW_MS + 14 * DAY + 66 * 60_000,
        "holdNames": [],
        "heldUntilMs": None,
        "windowUntilMs": None,
    }


def test_a_minimum_retention_is_a_date_until_which_a_record_stays() -> None:
    assert report(message_timestamp_before_max_ms=str(DAY))["promisedUntil"] == "2026-12-30T00:00:00Z"


def test_what_is_never_deleted_has_no_last_day() -> None:
    found = report(retention_ms="-1")
    assert (found["keeps"], found["promisedUntil"], found["goneBy"]) == ("for ever", "for ever", "")
    assert (found["retentionMs"], found["promisedUntilMs"], found["promisedForEver"]) == (None, None, True)
    found = report(cleanup_policy="compact")
    assert (found["keeps"], found["compacted"], found["retentionMs"]) == ("compacted", True, None)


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
    facts = RetentionFacts(topics={"orders": KeptTopic.of({**CONFIG, "cleanup.policy": ""}, DeletionDelays(), None)})
    [row] = retention_rows(
        with_holds(facts, Key("MessagingCluster", "kafka", "demo"), holds), ("kafka", "demo"), [], NOW
    )
    assert row.holds == ["kafka/case", "kafka/tax until 2027-12-31"]
    assert (row.promised_until, row.gone_by) == ("while held", "")
    assert (row.hold_names, row.held_until_ms) == (["kafka/case", "kafka/tax"], None)
    holds = [hold("tax", until="2026-12-25"), hold("case", until="2026-12-24T12:00:00Z")]
    [row] = retention_rows(
        with_holds(facts, Key("MessagingCluster", "kafka", "demo"), holds), ("kafka", "demo"), [], NOW
    )
    assert row.held_until_ms == NOW_MS + 2 * DAY
    assert report_csv(ExactRow, [row]).endswith(f',,,,false,,,false,,"kafka/case, kafka/tax",{NOW_MS + 2 * DAY},\n')


def test_a_topic_in_its_deletion_window_is_not_promised_for_ever() -> None:
    facts = RetentionFacts(topics={"orders": KeptTopic.of({**CONFIG, "retention.ms": "-1"}, DeletionDelays(), None)})
    ends = {"orders": "2027-01-24T00:00:00Z", "gone": "unknown"}
    [row] = retention_rows(with_window_ends(facts, ends), ("kafka", "demo"), [], NOW)
    assert (row.keeps, row.promised_until, row.window_until) == ("all records", "", "2027-01-24T00:00:00Z")
    assert row.window_until_ms == NOW_MS + 31 * DAY


def test_a_topic_below_its_minimum_retention_does_not_wait_for_confirmation() -> None:
    cluster, body = Key("MessagingCluster", "kafka", "demo"), topic(wanted=None, has=None)
    ready = {"type": "Ready", "status": "False", "reason": "BelowFloor", "message": "a class guarantees more"}
    body["status"] = {"shortening": {"changes": ["retention.ms 2 → 1"], "records": 3}, "conditions": [ready]}
    assert change_rows(cluster, [], [body]) == []
    assert find_below_minimum_retention(cluster, [body]) == {Key("Topic", "shop", "orders"): "a class guarantees more"}


def test_text_stays_text_in_a_spreadsheet() -> None:
    names = ["=1+1", "+1", "-1", "@sum", "orders"]
    cells = list(
        csv.reader(io.StringIO(report_csv(RetentionRow, [RetentionRow(topic=name, keeps="7d") for name in names])))
    )
    assert cells[0] == ["topic", "class", "keeps", "oldestRecord", "promisedUntil", "goneBy", "holds", "windowUntil"]
    assert [row[0] for row in cells[1:]] == ["'=1+1", "'+1", "'-1", "'@sum", "orders"]
