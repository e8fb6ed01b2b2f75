"""What ``sluice replay`` shows follows from the object alone."""

import json
from contextlib import nullcontext
from typing import Any

import pytest
import yaml

from sluice.api.objects import ReplayJob, parse, ready_condition
from sluice.api.replay_estimate import ReplayEstimate, SampleRecord
from sluice.api.replay_pace import Pace
from sluice.cli import status
from sluice.cli.replay import plan_output
from sluice.cli.status import format_objects

PLAN = {
    "hash": "abc",
    "plannedAt": "2026-11-01T10:00:00Z",
    "sourceTopicId": "s",
    "targetTopicId": "t",
    "fromTime": "2013-02-01T05:00:00Z",
    "toTime": "2013-03-01T05:00:00Z",
    "offsets": 1500,
    "partitions": [
        {"partition": 0, "start": 100, "end": 1100, "shard": 0},
        {"partition": 1, "start": 0, "end": 500, "shard": 0},
    ],
    "warnings": ["the target is read by a group"],
}


def job(dry_run: bool = False, **status: Any) -> ReplayJob:
    return parse(
        {
            "kind": "ReplayJob",
            "metadata": {"name": "february", "namespace": "n", "uid": "u", "creationTimestamp": "2026-01-01T00:00:00Z"},
            "spec": {
                "clusterRef": {"name": "demo"},
                "source": {"topic": "departures"},
                "target": {"topic": "again"},
                "dryRun": dry_run,
            },
            "status": status,
        }
    )


def test_a_dry_run_leaves_out_the_topic_ids_that_only_an_approval_needs() -> None:
    lines = plan_output.format_plan(job(dry_run=True, plan=PLAN))
    assert lines == [line for line in plan_output.format_plan(job(plan=PLAN)) if "Topic ids" not in line]


def test_an_ordinary_plan_is_short_and_says_that_it_selects_all_records() -> None:
    assert plan_output.format_plan(job(plan=PLAN)) == [
        "departures → again, planned 2026-11-01 10:00:00 UTC (plan abc)",
        "  Cluster:    demo",
        "  Range:      from Earliest to Latest",
        "  Timestamps: from 2013-02-01T05:00:00Z up to, but not including, 2013-03-01T05:00:00Z",
        "  Records:    all records in the range",
        "  Size:       at most 1,500 records (1,500 offsets in 2 partitions)",
        "  Topic ids:  departures s, again t",
        "warning: the target is read by a group",
        "PARTITION  START  END    OFFSETS  WORKER",
        "0          100    1,100  1,000    0",
        "1          0      500    500      0",
    ]


def test_the_plan_says_by_which_schemas_values_go() -> None:
    lines = plan_output.format_plan(job(plan={**PLAN, "schemaHash": "abc", "sourceSchemaHash": "def"}))
    assert "  Validated with: schema abc of again" in lines
    assert "  Read with:      schema def of departures" in lines


def test_the_plan_of_several_topics_counts_each_and_says_who_has_what_now() -> None:
    ids = {"sourceId": "s", "targetId": "t"}
    topics = [
        {"source": "orders", "target": "again", "offsets": 1000, **ids},
        {"source": "payments", "target": "paid-again", "offsets": 500, **ids},
    ]
    partitions = [{**p, "topic": t["source"]} for p, t in zip(PLAN["partitions"], topics, strict=True)]  # type: ignore[call-overload]
    sharing = {"epoch": 1, "parallelism": 2, "shards": [0, 1]}
    lines = plan_output.format_plan(job(plan={**PLAN, "topics": topics, "partitions": partitions, "sharing": sharing}))
    assert [line for line in lines if line.startswith("  Topic:")] == [
        "  Topic:      1,000 offsets from orders to again",
        "  Topic:      500 offsets from payments to paid-again",
    ]
    rows = [line.split() for line in lines[-3:]]
    assert [(row[0], row[-1]) for row in rows] == [("TOPIC", "WORKER"), ("orders", "0"), ("payments", "1")]


@pytest.mark.parametrize(
    ("seconds", "told"), [(1, "in under a minute"), (100, "in about 2m"), (12_000, "in about 3h20m")]
)
def test_an_estimate_has_the_start_of_the_workers_in_it(seconds: int, told: str) -> None:
    expected = ReplayEstimate(records=10, bytes=100, seconds=seconds, looked_at=5)
    (line,) = plan_output.estimate_lines(expected)
    assert f", {told} (estimated from 5 records" in line


def test_a_plan_names_the_offset_from_which_nothing_is_read() -> None:
    partitions = [{**PLAN["partitions"][0], "unreadFrom": 1100}]  # type: ignore[index]
    lines = plan_output.format_plan(job(plan={**PLAN, "partitions": partitions}))
    assert any("reading stops at offset 1100 of partition 0" in line for line in lines)


def test_an_object_that_nobody_has_looked_at_is_not_called_ready() -> None:
    fresh = {"kind": "Topic", "metadata": {"name": "orders", "namespace": "n"}}
    assert ready_condition(fresh) == {}
    assert format_objects([fresh], with_namespace=False).splitlines()[1].split()[2] == "Unknown"


def test_the_overview_shows_messages_as_they_are(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    async def objects(*_: object) -> tuple[list[dict[str, Any]], list[str]]:
        message = {"type": "Ready", "status": "False", "reason": "Refused", "message": "[/b] :bank:"}
        return [
            {"kind": "Topic", "metadata": {"name": "orders", "namespace": "n"}, "status": {"conditions": [message]}}
        ], []

    monkeypatch.setattr(status, "open_kubernetes", nullcontext)
    monkeypatch.setattr(status, "_list_objects", objects)
    assert status.run_status("n", False, None) == 1
    assert "[/b] :bank:" in capsys.readouterr().out


REWIND = {
    "hash": "abc",
    "plannedAt": "2026-11-01T10:00:00Z",
    "snapshot": "back-20261101t100000z",
    "moved": 150,
    "backward": 60_000,
    "forward": 7,
    "positions": [
        {"topic": "departures", "partition": 0, "from": 1500, "to": 500},
        {"topic": "departures", "partition": 1, "to": 7},
    ],
    "warnings": ["departures-1 go ahead: 7 offsets will never be consumed"],
}


def rewind(**status: Any) -> ReplayJob:
    rewind = {"group": "board", "to": {"at": "Earliest"}}
    return parse(
        {
            "kind": "ReplayJob",
            "metadata": {"name": "back", "namespace": "n", "uid": "u", "creationTimestamp": "2026-01-01T00:00:00Z"},
            "spec": {"clusterRef": {"name": "demo"}, "mode": "Rewind", "rewind": rewind},
            "status": {"rewind": REWIND, **status},
        }
    )


def test_the_plan_of_a_rewind_says_who_moves_and_how_far() -> None:
    assert plan_output.format_plan(rewind()) == [
        "group board, planned 2026-11-01 10:00:00 UTC (plan abc)",
        "  Cluster:          demo",
        "  Moves to:         Earliest",
        "  Topics:           all topics in which the group has a committed offset",
        "  Direction:        back or forward, so records may be skipped",
        "  Size:             60,000 offsets back and 7 offsets forward, in 150 partitions; the table shows only the 2 "
        "largest moves, skips first",
        "  All moves:        in the audit log, in the Planned entry of plan abc. To read it, run kubectl sluice audit "
        "NAME --user USER --json, with the name of this Rewind and a User that may read the log",
        "  Previous offsets: saved as snapshot:back-20261101t100000z",
        "warning: departures-1 go ahead: 7 offsets will never be consumed",
        "TOPIC       PARTITION  FROM   TO   OFFSETS",
        "departures  0          1,500  500  -1,000",
        "departures  1          none   7",
    ]


def test_a_plan_is_printed_for_programs_as_the_status_has_it(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def read(*_: object) -> ReplayJob:
        return rewind()

    monkeypatch.setattr(plan_output, "_read", read)
    assert plan_output.run_plan("back", "n", None, "json") == 0
    shown = json.loads(capsys.readouterr().out)
    assert (list(shown), shown["rewind"]["forward"], shown["rewind"]["positions"][0]["from"]) == (["rewind"], 7, 1500)


def test_objects_are_printed_for_programs_as_kubectl_does(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    async def objects(*_: object) -> tuple[list[dict[str, Any]], list[str]]:
        return [{"kind": "Topic", "metadata": {"name": "orders", "managedFields": []}}], []

    monkeypatch.setattr(status, "open_kubernetes", nullcontext)
    monkeypatch.setattr(status, "_list_objects", objects)
    assert status.run_status("n", False, None, "yaml") == 1, "it isn't ready"
    shown = yaml.safe_load(capsys.readouterr().out)
    assert shown == {"apiVersion": "v1", "kind": "List", "items": [{"kind": "Topic", "metadata": {"name": "orders"}}]}


def test_a_sample_shows_binary_contents_by_their_size_and_lets_no_control_character_reach_the_terminal():
    sample = {"topic": "a", "partition": 0, "offset": 0, "key": "k\x1b[2J", "value": "\x02\ufffd", "valueBytes": 2}
    table = plan_output.sample_table(ReplayEstimate.model_construct(samples=[SampleRecord.model_validate(sample)]))
    assert table.endswith("  k\\u001b[2J  2 bytes")


def test_a_limit_of_one_record_is_singular() -> None:
    assert str(Pace(records_per_second=1)) == "at most 1 record/s"
    assert str(Pace(records_per_second=2, bytes_per_second=2048)) == "at most 2 records/s and 2,048 bytes/s"


def test_a_table_that_may_leave_out_targets_of_an_approval_in_advance_says_so() -> None:
    positions = [{"topic": "orders", "partition": number, "from": 5, "to": 5, "target": 5} for number in range(100)]
    lines = plan_output.format_plan(rewind(rewind=REWIND | {"inAdvance": True, "moved": 0, "positions": positions}))
    assert any("the table shows only the 100 largest moves" in line for line in lines)
