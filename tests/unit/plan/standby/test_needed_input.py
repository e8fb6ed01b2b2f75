"""The deleted records that a standby keeps because its groups would read them again."""

from sluice.plan.archive.commits import PartitionId
from sluice.plan.standby.needed_input import find_needed_starts, is_worth_keeping, keep_unread_repartitions
from tests.unit.plan.standby.standby_records import FIRST_ID, SECOND_ID, THIRD_ID, make_archived, make_point

REPARTITION = "shop-by-user-repartition"
BEHIND, AHEAD, UNKNOWN = (PartitionId(f"{REPARTITION}-id", number) for number in range(3))


def test_records_are_kept_for_groups_that_are_at_most_an_hour_behind():
    applied = make_point(time_ms=5000, held_back={FIRST_ID: 1000})
    assert is_worth_keeping(applied, make_point(time_ms=3_601_000))
    assert not is_worth_keeping(applied, make_point(time_ms=3_601_001))


def test_a_partition_is_needed_from_the_lower_of_its_starts_in_both_restore_points():
    point = make_point(make_archived(starts=[10, 10, 10]))
    earlier = make_point(make_archived("deleted"), make_archived(starts=[4, 12]))
    assert find_needed_starts(point, earlier) == {FIRST_ID: 4, SECOND_ID: 10, THIRD_ID: 10}
    assert find_needed_starts(point, None) == {FIRST_ID: 10, SECOND_ID: 10, THIRD_ID: 10}


def test_only_an_applications_own_repartition_topic_is_kept_from_its_offset_on():
    groups = {"shop": {FIRST_ID: 1, BEHIND: 3, AHEAD: 12, UNKNOWN: 2}, "spy": {AHEAD: 1}}
    point = make_point(make_archived(starts=[10]), make_archived(REPARTITION, starts=[10] * 3), groups=groups)
    kept = {FIRST_ID: 10, BEHIND: 3, AHEAD: 10}
    assert keep_unread_repartitions(dict.fromkeys(kept, 10), point) == kept
    assert find_needed_starts(point, None) == kept | {UNKNOWN: 2}
