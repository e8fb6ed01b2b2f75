"""The offsets that are saved for a restore, and what a restore concludes from them."""

from datetime import UTC, datetime

import pytest

from sluice.api.replay_plan import ReplayPlan
from sluice.engine.restore.waiting_dead_letters import list_possibly_handled
from sluice.journal.ledger import LedgerEntry, LedgerState
from sluice.plan.archive.commits import PartitionId
from sluice.plan.offset_ranges import OffsetRanges
from sluice.plan.replay.planning.earlier_replays import CarriedStart, EarlierReplay
from sluice.plan.replay.planning.waiting_groups import name_waiting_group, plan_waiting_groups
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.plan.restore.waiting_dead_letters import HandledDeadLetters, WaitingAtPoint, has_waiting_again

PLACE = PartitionId("dead", 0)
COMMON = name_waiting_group("dead")


def make_plan(start, end, origins=("orders",)):
    routes = [{"origin": origin, "target": origin, "targetId": origin, "partitions": 1} for origin in origins]
    fields = {"hash": "0", "plannedAt": datetime(2026, 1, 1, tzinfo=UTC), "offsets": end - start}
    fields |= {"sourceTopicId": "dead", "targetTopicId": "", "destinations": routes}
    return ReplayPlan.model_validate(
        fields | {"partitions": [{"partition": 0, "start": start, "end": end, "shard": 0}]}
    )


def make_redrive(start, end, origins=("orders",), skipped=0):
    counts = Counts(records=1, unroutable=skipped)
    plan = make_plan(start, end, origins)
    return EarlierReplay(
        key=f"shop/{start}/v1/0",
        plan=plan,
        at="",
        copied={("", 0): end},
        ended=True,
        counts=counts,
        from_waiting=True,
        hides_unroutable=skipped > 0,
    )


def make_entry(state=LedgerState.COMPLETED, **fields):
    return LedgerEntry(
        key="shop/job/v1/0",
        state=state,
        uid="uid",
        plan=make_plan(10, 20),
        max_batch_bytes=0,
        at="2026-01-01T00:00:00Z",
        **fields,
    )


def test_one_group_is_enough_for_redrives_that_have_skipped_nothing():
    replays = [make_redrive(0, 5), make_redrive(5, 9, ("orders", "refunds"))]
    assert plan_waiting_groups("dead", replays, {0: 0, 1: 3}) == {COMMON: {0: 9, 1: 3}}
    assert plan_waiting_groups("dead", replays, {0: 9, 1: 3}) == {}


def test_the_offset_for_several_origins_doesnt_pass_dead_letters_that_release_0_6_0_has_skipped_for_one_of_them():
    replays = [make_redrive(0, 5, ("orders", "refunds")), make_redrive(5, 9, ("refunds",), skipped=1)]
    own = name_waiting_group("dead", ["refunds"])
    assert plan_waiting_groups("dead", replays, {0: 0}) == {COMMON: {0: 5}, own: {0: 9}}


@pytest.mark.parametrize(
    ("fields", "handled"),
    [
        ({}, "10-19"),
        ({"state": LedgerState.STARTED}, "10-19"),
        ({"state": LedgerState.STARTED, "stopped_at": (13,)}, "10-12"),
        ({"state": LedgerState.CANCELLED, "positions": (10,)}, ""),
        ({"counts": Counts(records=2, filtered=8), "handled": {0: OffsetRanges.parse("11,14")}}, "11,14"),
        ({"counts": Counts(records=2, filtered=8)}, "10-19"),
        ({"counts": Counts(unroutable=10)}, ""),
        ({"restored": True, "stopped_at": (13,)}, "10-19"),
    ],
)
def test_whatever_the_ledger_doesnt_rule_out_may_have_been_handled(fields, handled):
    assert str(list_possibly_handled(make_entry(**fields)).get(0, "")) == handled


@pytest.mark.parametrize(
    ("fields", "end"),
    [
        ({"previous": {COMMON: {PLACE: 20}}, "translated": {COMMON: {PLACE: 7}}}, 7),
        ({"previous": {COMMON: {PLACE: 19}}, "translated": {COMMON: {PLACE: 6}}}, 50),
        ({"previous": {COMMON: {PLACE: 20}}}, 50),
        ({"translated": {COMMON: {PLACE: 7}}}, 50),
        ({"firsts": {PLACE: 20}}, 0),
        ({"firsts": {PLACE: 19}}, 50),
        ({"ends": {PLACE: 10}}, 0),
        ({"ends": {PLACE: 11}}, 50),
    ],
)
def test_a_restored_range_is_only_narrowed_if_none_of_its_dead_letters_waits_again(fields, end):
    waiting = WaitingAtPoint(**fields)
    handled = {0: OffsetRanges.between(10, 20)}
    assert waiting.narrow_range(make_plan(0, 50), "dead", handled).partitions[0].end == end


ORDERS, REFUNDS = frozenset({"orders"}), frozenset({"refunds"})
DISMISSAL = HandledDeadLetters(ORDERS, True, {0: 9}, CarriedStart({0: 2}, {0: 9}))
"""An earlier Redrive of orders has skipped the dead letter at offset 2."""


@pytest.mark.parametrize(
    ("replays", "readers", "waits_again"),
    [
        ([DISMISSAL], [ORDERS], False),
        ([DISMISSAL], [ORDERS, REFUNDS], True),
        ([DISMISSAL], [], True),
        ([DISMISSAL._replace(is_for_all=False)], [ORDERS, REFUNDS], False),
        ([DISMISSAL, DISMISSAL._replace(origins=REFUNDS, is_for_all=False)], [ORDERS, REFUNDS], False),
        ([DISMISSAL._replace(is_for_all=False, ends={0: 10})], [REFUNDS], True),
    ],
)
def test_dead_letters_wait_again_if_any_group_starts_before_them(replays, readers, waits_again):
    assert has_waiting_again(replays, readers) is waits_again


def test_the_ledger_keeps_the_carried_offsets():
    entry = make_entry(restored=True, carried=CarriedStart({0: 3}, {0: 7}))
    assert LedgerEntry.from_json(entry.key, entry.to_json()) == entry
