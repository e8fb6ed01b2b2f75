"""What is said of a replay afterwards: every fact in words, in the order in which things happened."""

import json
from pathlib import Path
from typing import Any

import pytest
from typer.testing import CliRunner

from sluice.api.objects import parse
from sluice.browse.client_config import parse_connection
from sluice.cli.main import app
from sluice.cli.replay.audit_and_report import (
    AuditIdentity,
    entry_of,
    explain_unreadable_audit,
    facts_table,
    keep_replay_facts,
    timeline,
)
from sluice.cli.text_files import read_named_file
from sluice.kafka.errors import KafkaError

ENDED = {"fact": "Completed", "at": "3", "message": "all is there", "records": 1200, "bytes": 5}


@pytest.mark.parametrize(
    ("fact", "text"),
    [
        (
            {
                "fact": "Planned",
                "requestedBy": "ann",
                "source": {"topic": "a"},
                "target": {"topic": "b"},
                "offsets": 1000,
                "partitions": [[0, 0, 1000]],
            },
            "ann requested a copy of a to b: 1,000 offsets in 1 partition",
        ),
        (
            {
                "fact": "Planned",
                "requestedBy": "ann",
                "source": {"topic": "orders-dlq"},
                "redrive": {"format": "Connect", "topics": [{"origin": "orders"}, {"origin": "a", "target": "b"}]},
                "offsets": 7,
                "partitions": [[0, 0, 7]],
            },
            "ann requested a Redrive of orders-dlq to b, orders: 7 offsets in 1 partition",
        ),
        ({"fact": "Approved", "by": "bob", "planHash": "abc", "approvedAt": "2"}, "bob approved plan abc"),
        ({"fact": "GlassBroken", "by": "ann", "reason": "it burns"}, "ann used the break-glass override: it burns"),
        ({"fact": "Started", "approval": None}, "no approval was required"),
        (
            {
                "fact": "Started",
                "approval": {"needed": 2, "approvers": [{"user": "bob"}], "brokenGlass": {"user": "x"}},
            },
            "2 approvals were required; approved by bob; THE BREAK-GLASS OVERRIDE WAS USED",
        ),
        ({"fact": "Cancel", "token": "cancel:12", "by": "eve"}, "requested by eve"),
        ({"fact": "Suspend", "token": "suspend:12"}, "requested by an unknown user"),
        (
            {"fact": "PaceChanged", "by": "ann", "message": "at most 5 records/s"},
            "ann changed the replay's pace: at most 5 records/s",
        ),
        (ENDED, "all is there; 1,200 records, 5 bytes"),
        ({"fact": "Refused", "message": "it would do harm"}, "it would do harm"),
    ],
)
def test_a_fact_is_said_in_words(fact: dict[str, Any], text: str) -> None:
    assert entry_of(fact).text == text


def test_an_approval_has_the_time_at_which_it_was_given() -> None:
    assert entry_of({"fact": "Approved", "at": "9", "approvedAt": "2"}).at == "2"


def test_what_people_wrote_is_shown_as_it_is() -> None:
    assert "[/b] [red]x; 1,200 records" in facts_table([{**ENDED, "job": "ns/job", "message": "[/b] [red]x"}], set())


def test_without_the_audit_status_and_events_tell_the_story_in_order() -> None:
    job = parse(
        {
            "kind": "ReplayJob",
            "metadata": {
                "name": "february",
                "namespace": "n",
                "uid": "u",
                "creationTimestamp": "2026-01-01T00:00:00Z",
                "annotations": {
                    "sluice.dev/requested-by": "ann",
                    "sluice.dev/steered-by": '[{"act":"suspend:12","user":"bob","at":"2026-01-01T00:00:03Z"}]',
                },
            },
            "spec": {"clusterRef": {"name": "demo"}, "source": {"topic": "a"}, "target": {"topic": "b"}},
            "status": {
                "phase": "Completed",
                "plan": {
                    "hash": "abc",
                    "plannedAt": "2026-01-01T00:00:01Z",
                    "sourceTopicId": "s",
                    "targetTopicId": "t",
                    "offsets": 9,
                },
                "approval": {
                    "planHash": "abc",
                    "needed": 1,
                    "brokenGlass": {"user": "dee", "reason": "it burns", "at": "2026-01-01T00:00:02Z"},
                },
                "completionTime": "2026-01-01T00:00:04Z",
            },
        }
    )
    event = {"eventTime": "2026-01-01T00:00:03.123456Z", "reason": "GlassBroken", "note": "loud"}
    found = timeline(job, [event])
    assert [(entry.at[-3:-1], entry.what) for entry in found] == [
        ("00", "Made"),
        ("01", "Planned"),
        ("02", "GlassBroken"),
        ("03", "Event GlassBroken"),
        ("03", "Suspend"),
        ("04", "Completed"),
    ]
    assert (found[0].text, found[2].text) == ("by ann", "dee used the break-glass override: it burns")
    assert found[4].text == "by bob"


def test_a_users_configuration_says_where_and_as_whom_to_connect() -> None:
    config = {
        "bootstrap.servers": "a:1,b:2",
        "security.protocol": "SASL_SSL",
        "ssl.ca.pem": "CA",
        "sasl.mechanism": "SCRAM-SHA-512",
        "sasl.username": "auditor",
        "sasl.password": "p",
    }
    found = parse_connection(json.dumps(config))
    assert (found.bootstrap_servers, found.security_protocol) == (("a:1", "b:2"), "SASL_SSL")
    assert (found.ca_pem, found.username, found.password) == ("CA", "auditor", "p")
    assert parse_connection(json.dumps({"bootstrap.servers": "a:1"})).security_protocol == "PLAINTEXT"


@pytest.mark.parametrize("text", ["", "[]", "{}", "no json", '{"bootstrap.servers": 1}'])
def test_another_file_is_told_in_a_sentence(text: str) -> None:
    with pytest.raises(ValueError, match=r"must be a JSON object with bootstrap\.servers"):
        parse_connection(text)


def test_a_file_may_have_the_other_spellings_of_librdkafka_and_name_further_files(tmp_path: Path) -> None:
    (tmp_path / "ca.crt").write_text("CA")
    config = {"metadata.broker.list": "a:1, b:2", "security.protocol": "sasl_ssl", "sasl.mechanisms": "PLAIN"}
    text = json.dumps(config | {"ssl.ca.location": str(tmp_path / "ca.crt")})
    found = parse_connection(text, read_file=read_named_file)
    assert (found.bootstrap_servers, found.sasl_mechanism, found.ca_pem) == (("a:1", "b:2"), "PLAIN", "CA")
    assert parse_connection(text).ca_pem is None, "a Secret can't have files of this machine read"


@pytest.mark.parametrize(
    ("config", "said"),
    [
        ({"security.protocol": "TLS"}, "security.protocol is TLS"),
        ({"security.protocol": "SASL_SSL"}, "sasl.mechanism is missing"),
        ({"ssl.keystore.location": "user.p12"}, "can't use ssl.keystore.location"),
    ],
)
@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_setting_that_the_command_cannot_follow_is_named(
    config: dict[str, str], said: str, encoding: str, tmp_path: Path
) -> None:
    (tmp_path / "kafka.json").write_text(json.dumps({"bootstrap.servers": "127.0.0.1:1", **config}), encoding)
    assert said in CliRunner().invoke(app, ["audit", "--config", str(tmp_path / "kafka.json")]).output


def test_a_reader_without_the_right_is_named_with_the_missing_acl() -> None:
    error = KafkaError("Sluice's own user isn't authorized for this topic", code="TOPIC_AUTHORIZATION_FAILED")
    assert explain_unreadable_audit(AuditIdentity("auditor", None), error).endswith(
        "User auditor isn't allowed to read it. Add an ACL for Read on topic sluice-replay-audit"
    )
    assert "the user in auditor.json isn't allowed" in explain_unreadable_audit(
        AuditIdentity(None, Path("auditor.json")), error
    )


def test_a_replays_report_leaves_out_a_hold_an_erasure_and_a_restore_of_the_same_name() -> None:
    replays = [{"fact": "Planned", "uid": "first"}, {"fact": "Approved", "uid": "applied-again"}]
    others = [
        {"fact": "Held", "uid": "hold"},
        {"fact": "Approved", "uid": "erasure"},
        {"fact": "ErasureStarted", "uid": "erasure"},
        {"fact": "Planned", "uid": "cluster", "restore": "Archive shop/main"},
        {"fact": "Completed", "uid": "cluster"},
    ]
    assert keep_replay_facts([*others, *replays]) == replays


PLANNED = {"fact": "Planned", "at": "1", "job": "ns/job", "uid": "u", "planHash": "abc", "requestedBy": "ann"}
REWIND = {"rewind": {"group": "billing", "to": {"at": "Earliest"}}, "positions": [["orders", 0, 20, 5]]}


@pytest.mark.parametrize(
    ("entry", "facts"),
    [
        (
            {
                "source": {"topic": "a", "range": {"from": {"at": "Earliest"}, "to": {"offset": 9}}},
                "target": {"topic": "b", "partitioning": "Preserve"},
                "select": {"value": {"cel": "value.n > 1"}},
                "offsets": 9,
                "partitions": [[0, 0, 9]],
            },
            [
                "Range: from Earliest to offset 9",
                "Expression: value.n > 1",
                "On an error: the replay fails",
                "Size: at most 9 records (9 offsets in 1 partition)",
            ],
        ),
        (
            REWIND,
            [
                "Moves to: Earliest",
                "Topics: all topics in which the group has a committed offset",
                "Direction: back only",
                "Size: 15 offsets back and 0 offsets forward, in 1 partition",
            ],
        ),
        ({"restore": "1 topic", "archiveId": "id", "commit": 5}, ["Archive commit: 5", "Archive id: id"]),
        (
            {"fact": "Started", "promotion": "Failover", "reason": "INC-1"},
            [
                "Effect: the standby replaces the primary, and records that weren't archived yet are lost",
                "Reason: INC-1",
            ],
        ),
    ],
)
def test_an_entry_of_an_earlier_release_is_described_as_far_as_it_has_the_facts(
    entry: dict[str, Any], facts: list[str]
) -> None:
    assert [f"{fact.label}: {fact.text}" for fact in entry_of(PLANNED | entry).plan] == facts


def test_a_filter_of_a_later_release_is_not_taken_for_all_records() -> None:
    entry = {"source": {"topic": "a"}, "target": {"topic": "b"}, "select": {"later": 1}, "offsets": 0, "partitions": []}
    table = facts_table([PLANNED | entry], set())
    assert ("can't describe it" in table, "all records" in table) == (True, False)


def test_the_plan_of_an_undo_is_not_described_as_its_rewind() -> None:
    undone: set[str] = set()
    first_page = facts_table([PLANNED | REWIND, {"fact": "Undo", "uid": "u", "job": "ns/job"}], undone)
    second_page = facts_table([PLANNED | REWIND], undone)
    assert "Moves to: Earliest" in first_page
    assert second_page.endswith("the undo restores the group's offsets in 1 partition")


def test_the_final_moves_of_a_rewind_do_not_change_what_was_approved_in_advance() -> None:
    approved = {"inAdvance": True, "targets": [["orders", 0, 30, 20]]}
    final = PLANNED | REWIND | approved | {"positions": [["orders", 0, 40, 30]]}
    texts = [fact.text for fact in entry_of(final).plan]
    assert "10 offsets back and 0 offsets forward, in 1 partition" in texts
    assert "allows the group to skip only up to 10 records at orders/0:20 to 29" in texts


def test_the_row_of_a_redrive_has_only_the_unusual_routes_and_its_report_has_all() -> None:
    routes = [{"origin": "orders"}, {"origin": "refunds", "target": "trial"}]
    redrive = {"redrive": {"format": "Spring", "topics": routes}, "provenance": "Headers"}
    entry = PLANNED | redrive | {"source": {"topic": "dlq"}, "offsets": 0, "partitions": []}
    row = facts_table([entry], set())
    assert "dead letters of refunds go to trial" in row
    assert "dead letters of orders" not in row
    assert "dead letters of orders go to orders" in [fact.text for fact in entry_of(entry).plan]


def test_an_expression_cannot_pass_for_another_filter_in_the_table() -> None:
    select = {"value": {"cel": "true // ; Key: is 1"}}
    entry = {"source": {"topic": "a"}, "target": {"topic": "b"}, "select": select, "offsets": 0, "partitions": []}
    assert 'Expression: "true // ; Key: is 1"; On an error' in facts_table([PLANNED | entry], set())
