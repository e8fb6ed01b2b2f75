"""A Rewind of single partitions, such as one that skips a poison record."""

import json
import shlex
from datetime import UTC, datetime
from typing import Any

import pytest
from typer.testing import CliRunner, Result

from harness.manual.docs import understood
from sluice.api.group_lag import StuckPartition
from sluice.api.objects import Key, parse
from sluice.api.replay_rewind import RewindStatus
from sluice.cli.group_show import offer_skip
from sluice.cli.main import app
from sluice.plan.doctor.object_advice import diagnose_object
from sluice.plan.group.stuck_partitions import StalledOffset, explain_stuck, format_skip_command
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.rewind.descriptions import describe_skips

NOW = datetime(2026, 11, 24, tzinfo=UTC)
SKIP = "kubectl sluice group rewind billing --topic orders:2 --to 38 --only-forward -n shop"


def create(flags: str) -> Result:
    return CliRunner().invoke(app, shlex.split(f"replay create job --cluster demo --rewind billing -o json {flags}"))


@pytest.mark.parametrize(
    ("flags", "topics"),
    [
        ("--to 38 --topic orders:2", [{"topic": "orders", "partitions": [2]}]),
        ("--to 38 --topic orders:2,0,1", [{"topic": "orders", "partitions": [0, 1, 2]}]),
        ("--to 38 --topic orders:3 --topic orders:0", [{"topic": "orders", "partitions": [0, 3]}]),
        ("--to 38 --topic orders:0 --topic sales", [{"topic": "orders", "partitions": [0]}, {"topic": "sales"}]),
        ("--to orders/2:38", [{"topic": "orders", "partitions": [2]}]),
        ("--to 12:38 --topic orders:12 --to orders/12:38", [{"topic": "orders", "partitions": [12]}]),
        ("--to 31:38 --topic orders", [{"topic": "orders", "partitions": [31]}]),
    ],
)
def test_partitions_are_chosen_as_in_kafkas_own_tool_or_by_a_position(flags: str, topics: list[Any]) -> None:
    rewind = json.loads(create(flags).stdout)["spec"]["rewind"]
    assert rewind == {"group": "billing", "to": {"offset": 38}, "topics": topics}


@pytest.mark.parametrize(
    ("flags", "remedy"),
    [
        ("--to 38 --topic orders:", "such as orders:2"),
        ("--to 38 --topic orders:0-2", "such as orders:2"),
        ("--to 38 --topic orders/2", "such as orders:2"),
        ("--to 38 --topic orders,sales", "repeat --topic"),
        ("--to +1 --topic orders/2:37", "To skip that record, use --topic orders:2 --to 38"),
        ("--to 38 --topic orders --topic orders:2", "both with and without partitions"),
        ("--to 31:38", "use --to TOPIC/31:38"),
        ("--to orders/2:38 --topic orders:1", "--topic specifies other partitions"),
        ("--to orders/2:38 --topic sales", "--topic specifies other partitions"),
        ("--to 14:30 --topic orders", "such as orders/14:30"),
    ],
)
def test_a_slip_is_answered_with_the_right_form(flags: str, remedy: str) -> None:
    result = create(flags)
    assert result.exit_code != 0
    assert remedy in result.stderr


@pytest.mark.parametrize(
    ("moves", "skipped", "text"),
    [
        ([(37, 38)], 1, "the record at orders/0:37"),
        ([(50, 40), (37, 40), (39, 40)], 4, "up to 4 records at orders/1:37 to 39, orders/2:39"),
        ([(0, 40)], 5, "up to 5 records"),
        ([(50, 40), (None, 40)], 0, ""),
    ],
)
def test_the_skipped_records_are_named(moves: list[tuple[int | None, int]], skipped: int, text: str) -> None:
    positions = [{"topic": "orders", "partition": n, "from": old, "to": new} for n, (old, new) in enumerate(moves)]
    forward = sum(max(0, new - old) for old, new in moves if old is not None)
    totals = {"moved": len(moves), "backward": 0, "forward": forward, "skipped": skipped}
    status = RewindStatus.model_validate({"hash": "h", "plannedAt": NOW, "positions": positions, **totals})
    assert describe_skips(status) == text


@pytest.mark.parametrize(
    ("to", "text"),
    [
        (38, "no committed record (the next one is at orders/2:38)"),
        (39, "the record at orders/2:38"),
        (41, "up to 3 records at orders/2:38 to 40"),
    ],
)
def test_a_transactions_marker_is_not_called_a_record(to: int, text: str) -> None:
    positions = [{"topic": "orders", "partition": 2, "from": 37, "to": to, "nextRecord": 38}]
    totals = {"moved": 1, "backward": 0, "forward": to - 37, "skipped": to - 37}
    status = RewindStatus.model_validate({"hash": "h", "plannedAt": NOW, "positions": positions, **totals})
    assert describe_skips(status) == text


def make_stuck_group(*, blocked: bool) -> dict[str, Any]:
    stuck = StuckPartition(topic="orders", partition=2, offset=36, next_record=37, since=NOW)
    waits = {TopicPartition("orders", 2): StalledOffset(36, NOW, 50, blocked=blocked)}
    reason, message = explain_stuck(Key("ConsumerGroup", "shop", "billing"), [stuck], waits)
    common = {"status": "True", "lastTransitionTime": "2026-11-24T00:00:00Z", "observedGeneration": 1}
    conditions = [
        {"type": "Ready", "reason": "Ready", "message": "", **common},
        {"type": "Stuck", "reason": reason.value, "message": message, **common},
    ]
    metadata = {"name": "billing", "namespace": "shop", "uid": "u", "generation": 1}
    return {
        "kind": "ConsumerGroup",
        "metadata": {**metadata, "creationTimestamp": "2026-01-01T00:00:00Z"},
        "spec": {"clusterRef": {"name": "demo"}, "topics": ["orders"]},
        "status": {"observedGeneration": 1, "conditions": conditions, "stuck": [stuck.manifest()]},
    }


def test_group_show_and_doctor_offer_the_command_that_skips_one_record() -> None:
    body = make_stuck_group(blocked=False)
    assert offer_skip(parse(body)) == f"To skip the record at orders/2:37, run:\n  {SKIP}"
    assert any(SKIP in finding.what for finding in diagnose_object(body, NOW))
    understood(SKIP)


def test_group_show_offers_no_skip_while_the_member_is_busy() -> None:
    body = make_stuck_group(blocked=False)
    body["status"]["stuck"][0]["memberBusy"] = True
    assert offer_skip(parse(body)) == ""


def test_a_rewind_has_at_most_one_direction() -> None:
    assert json.loads(create("--to 38 --only-forward").stdout)["spec"]["rewind"]["onlyForward"] is True
    result = create("--to 38 --only-forward --only-back")
    assert (result.exit_code, result.stderr.strip()) == (1, "set only one of --only-back and --only-forward")


def test_no_skip_is_offered_behind_an_open_transaction() -> None:
    assert offer_skip(parse(make_stuck_group(blocked=True))) == ""


def test_an_offered_offset_is_never_taken_for_a_time() -> None:
    stuck = StuckPartition(topic="orders", partition=2, offset=0, next_record=1_706_745_599, since=NOW)
    assert "--to offset:1706745600 " in (format_skip_command("billing", "shop", stuck) or "")
