"""The ledger entries of Redrives, across an upgrade from release 0.4.0 or 0.6.0."""

import json
from datetime import UTC, datetime

import pytest

from harness.scenarios.releases import FOURTH, SIXTH
from sluice.api.objects import Key
from sluice.api.replay_progress import ReplayProgress
from sluice.api.replay_redrive import Destination
from sluice.plan.offset_ranges import parse_by_partition
from sluice.plan.replay.handled_dead_letters import describe_unsent
from sluice.plan.replay.planning.earlier_replays import EarlierReplay, ReplayHashes
from sluice.plan.replay.planning.frozen_plan import empty_plan
from sluice.plan.replay.planning.redrive_start_offsets import RedriveSource
from sluice.plan.replay.planning.released_redrives import has_waiting_spec
from tests.support.released_code import run_in_release
from tests.unit.plan.replay.filtered_redrives import make_plan

PLAN = empty_plan(datetime(2026, 11, 1, tzinfo=UTC))
TOPIC = RedriveSource(Key("MessagingCluster", "shop", "demo"), "orders-dlq", "id")


@pytest.fixture(scope="module")
def hashes_by_start():
    def hash_commands():
        from sluice.api.replay import ReplayJobSpec
        from sluice.cli.replay.create import ReplayFlags, replay_manifest
        from sluice.plan.replay.planning.earlier_replays import ReplayHashes

        hashes = {}
        for start in ("Waiting", "offset:20"):
            flags = ReplayFlags(
                "morning",
                "demo",
                "orders-dlq",
                None,
                start,
                None,
                redrive="Spring",
                topics=("orders",),
                accept_reordering=True,
                records_per_second=5,
            )
            spec = ReplayJobSpec.model_validate(replay_manifest(flags)["spec"])
            hashes[start] = ReplayHashes.of("shop", "morning", spec).as_json()
        return hashes

    return run_in_release(hash_commands, commit=FOURTH)


@pytest.mark.parametrize(("start", "is_waiting"), [("Waiting", True), ("offset:20", False)])
def test_a_redrive_of_waiting_dead_letters_is_recognized_by_its_hash(hashes_by_start, start, is_waiting):
    route = Destination(origin="orders", target="orders", target_id="t", partitions=1)
    plan = PLAN.model_copy(update={"destinations": [route]})
    earlier = EarlierReplay(
        key="shop/morning/v1/h", plan=plan, at="", copied={}, likeness=ReplayHashes.read(hashes_by_start[start])
    )
    assert has_waiting_spec(earlier, TOPIC) is is_waiting


def find_waiting_after_each(texts):
    """For each completed entry of 14 offsets: those that wait for its own origin, and for another."""
    from sluice.engine.runtime.earlier_replays import _describe_replay
    from sluice.journal.ledger import KnownReplay, LedgerEntry
    from sluice.plan.replay.planning.redrive_start_offsets import WaitingStart

    found = []
    for text in texts:
        known = KnownReplay(LedgerEntry.from_json("shop/job/v1/h", text), begun=True)
        for origin in ("orders", "refunds"):
            start = WaitingStart([origin], {0: 0})
            start.add(_describe_replay(known, {("", 0): 14}, is_open=False))
            found.append(str(start.find_waiting({0: 14})[0]))
    return found


def test_the_same_dead_letters_wait_after_the_redrives_of_0_6_0_as_in_that_release():
    entry = {"state": "completed", "uid": "u", "plan": make_plan(14).manifest(), "maxBatchBytes": 1, "at": "2026"}
    outcomes = [
        {"records": 14},
        {"records": 9, "exhausted": 3, "invalid": 1, "unresolvable": 1},
        {"records": 12, "unroutable": 2},
        {"records": 0, "unroutable": 14},
        {"records": 12, "filtered": 2},
        {"records": 10, "filtered": 2, "exhausted": 2, "handled": {"0": "0-3,5-8,10-13"}},
        {"records": 10, "filtered": 2, "unroutable": 2, "handled": {"0": "0-3,5-8,10-13"}},
    ]
    texts = [json.dumps(entry | {"bytes": 1} | outcome) for outcome in outcomes]

    waiting = find_waiting_after_each(texts)

    assert waiting == run_in_release(find_waiting_after_each, texts, commit=SIXTH)
    assert set(waiting) == {"", "0-13", "4,9"}


@pytest.mark.parametrize(
    ("counts", "handled", "is_waiting"),
    [
        ({"records": 12, "exhausted": 2}, {"0": "0-11"}, True),
        ({"records": 12, "exhausted": 2}, {"0": "0-13"}, False),
        ({"records": 12, "exhausted": 2}, {}, False),
        ({"records": 10, "exhausted": 2, "filtered": 2}, {"0": "0-9"}, True),
        ({"records": 10, "exhausted": 2, "filtered": 2}, {"0": "0-11"}, False),
        ({"records": 0, "unroutable": 14}, {"0": "0-13"}, True),
    ],
)
def test_a_result_says_that_dead_letters_wait_unless_a_worker_of_0_6_0_has_passed_them(counts, handled, is_waiting):
    measured = ReplayProgress.model_construct(**counts)

    text = describe_unsent(2, make_plan(14), measured, parse_by_partition(handled))

    assert ("still waiting" in text) is is_waiting
