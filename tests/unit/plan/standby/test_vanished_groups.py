"""The offsets that a standby keeps after all groups have disappeared from the primary."""

import pytest

from sluice.plan.replay.planning.waiting_groups import name_waiting_group
from sluice.plan.restore.frozen_plan import WORKERS_GROUPS
from sluice.plan.standby.record import PrimaryLoss, SavedOffset, VanishedGroup
from sluice.plan.standby.vanished_groups import (
    rewind_to_losses,
    save_last_offsets,
    select_still_vanished,
    with_vanished_groups,
)
from tests.unit.plan.standby.standby_records import (
    FIRST_ID,
    SECOND_ID,
    make_archived,
    make_point,
    make_record,
    make_topic,
)

BILLING = VanishedGroup(1000, 1500, {"orders-id": {0: SavedOffset(7, "time"), 1: SavedOffset(8, "")}})


def test_the_applications_groups_are_saved_with_their_metadata_and_expiry():
    own = {name: {FIRST_ID: 1} for name in (name_waiting_group("orders-id"), f"{WORKERS_GROUPS[0]}1")}
    groups = own | {"billing": {FIRST_ID: 7, SECOND_ID: 8}, "mail": {FIRST_ID: 2}}
    last = make_point(groups=groups, streams_metadata={"billing": {FIRST_ID: "time"}})
    mail = VanishedGroup(1000, 1500, {"orders-id": {0: SavedOffset(2, "")}})
    assert save_last_offsets(last, 500) == {"billing": BILLING, "mail": mail}


@pytest.mark.parametrize(
    ("time_ms", "groups", "topic", "is_kept"),
    [
        (1499, ["mail"], "orders", True),
        (1500, [], "orders", False),
        (1001, ["billing"], "orders", False),
        (1001, [], "clicks", False),
        (1000, ["billing"], "clicks", True),
    ],
)
def test_only_a_later_restore_point_ends_a_group_by_a_commit_an_expiry_or_a_deletion(time_ms, groups, topic, is_kept):
    point = make_point(make_archived(topic), time_ms=time_ms, groups={group: {} for group in groups})
    assert select_still_vanished({"billing": BILLING}, point) == ({"billing": BILLING} if is_kept else {})


@pytest.mark.parametrize(("first_lost", "offset"), [(5, 5), (9, 7), (None, 0)])
def test_a_group_is_rewound_to_the_first_lost_offset_of_that_partition_only(first_lost, offset):
    record = make_record(make_topic(losses={0: PrimaryLoss(first_lost, 6)}))
    rewound = VanishedGroup(1000, 1500, {"orders-id": {0: (offset, "time"), 1: (8, "")}})
    assert rewind_to_losses({"billing": BILLING}, record) == {"billing": rewound}


def test_a_restore_point_gets_only_the_groups_that_had_vanished_before_it_and_have_not_returned():
    vanished = {"mail": BILLING, "later": VanishedGroup(1001, 1500, BILLING.offsets), "billing": BILLING}
    point = make_point(time_ms=1001, groups={"mail": {FIRST_ID: 3}}, streams_metadata={"mail": {FIRST_ID: "own"}})
    assert with_vanished_groups(point, vanished) == make_point(
        time_ms=1001,
        groups={"mail": {FIRST_ID: 3}, "billing": {FIRST_ID: 7, SECOND_ID: 8}},
        streams_metadata={"mail": {FIRST_ID: "own"}, "billing": {FIRST_ID: "time", SECOND_ID: ""}},
    )
