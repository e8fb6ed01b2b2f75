"""The offsets that a standby's groups get, and the offsets below which it deletes records."""

import pytest

from sluice.plan.archive.commits import PartitionId
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.restore.frozen_plan import WORKERS_GROUPS
from sluice.plan.standby.groups import (
    PrimaryOffsets,
    StandbyCommits,
    choose_primary_offsets,
    find_skipped_topics,
    plan_standby_groups,
    translate_primary_groups,
    with_final_groups,
)
from sluice.plan.standby.handover import FinalState
from sluice.plan.standby.record import PrimaryLoss
from tests.unit.plan.standby.standby_records import (
    COMPACTED,
    FIRST,
    FIRST_ID,
    SECOND,
    SECOND_ID,
    THIRD,
    THIRD_ID,
    make_archived,
    make_point,
    make_position,
    make_record,
    make_topic,
)


def choose(topics, archived_topics, groups=None, needed=None, without_position=()):
    record = make_record(*topics)
    positions = {place: make_position() for place in record.fills if place not in without_position}
    return choose_primary_offsets(record, positions, make_point(*archived_topics), groups or {}, needed or {}, "audit")


def test_records_are_kept_from_the_primarys_start_or_from_an_earlier_offset_that_groups_need():
    groups = {
        f"{WORKERS_GROUPS[0]}1": {FIRST_ID: 20},
        "elsewhere": {PartitionId("clicks-id", 0): 1},
        "billing": {FIRST_ID: 2, SECOND_ID: 2, THIRD_ID: 15},
    }
    chosen = choose(
        [make_topic(partitions=3)], [make_archived(starts=[10, 11, 12])], groups, {FIRST_ID: 4, SECOND_ID: 30}
    )
    assert chosen == PrimaryOffsets(
        starts={FIRST: 10, SECOND: 11, THIRD: 12},
        kept={FIRST: 4, SECOND: 11, THIRD: 12},
        groups={"billing": {FIRST: 4, SECOND: 11, THIRD: 15}},
        untrimmed=set(),
    )


def test_the_offsets_of_partitions_that_the_standby_does_not_copy_are_ignored():
    archived = [make_archived("unknown"), make_archived("clicks", topic_id="new"), make_archived(starts=[10, 11, 12])]
    assert choose([make_topic("clicks"), make_topic()], archived, without_position=[FIRST]).starts == {SECOND: 11}


def test_a_partition_with_a_loss_has_its_start_from_before_and_is_left_out_if_its_groups_are_unknown():
    known = PrimaryLoss(15, 6, start=7, groups={})
    topic = make_topic(partitions=3, losses={0: known, 1: PrimaryLoss(15, 6), 2: known})
    groups = {"billing": dict.fromkeys((FIRST_ID, SECOND_ID, THIRD_ID), 9)}
    chosen = choose([topic], [make_archived(starts=[30] * 3)], groups, {FIRST_ID: 2}, without_position=[THIRD])
    assert chosen == PrimaryOffsets({FIRST: 7}, {FIRST: 7}, {"billing": {FIRST: 9}}, {FIRST, SECOND, THIRD})


def test_of_sluices_own_topics_the_audit_log_and_the_compacted_ones_are_not_trimmed():
    topics = [
        make_topic("audit", 1, is_journal=True),
        make_topic("ledger", 1, is_journal=True, config=COMPACTED),
        make_topic("other", 1, is_journal=True),
        make_topic(config=COMPACTED),
    ]
    assert choose(topics, []).untrimmed == {TopicPartition("audit", 0), TopicPartition("ledger", 0)}


def test_an_untrimmed_partition_needs_only_its_groups_offsets_translated():
    groups = {"billing": {FIRST: 15, SECOND: 16}, "mail": {FIRST: 17}}
    offsets = PrimaryOffsets({FIRST: 10, SECOND: 11}, {FIRST: 4, SECOND: 5}, groups, {SECOND})
    assert offsets.list_by_partition() == {FIRST: {4, 10, 15, 17}, SECOND: {16}}


@pytest.mark.parametrize(
    ("offset", "translated", "firsts", "is_skipped"),
    [
        pytest.param(15, {15: 2}, {SECOND: 3}, False, id="the primary still has the record"),
        pytest.param(14, {14: 2}, {SECOND: 3}, True, id="the standby has deleted it"),
        pytest.param(14, {14: 3}, {SECOND: 3}, False, id="it is the standby's first record"),
        pytest.param(10, {}, {}, False, id="it is the first copied record"),
        pytest.param(10, {}, {SECOND: 1}, True, id="the first copied record was deleted"),
        pytest.param(9, {}, {}, True, id="it was never copied"),
    ],
)
def test_a_group_skips_records_only_if_neither_cluster_has_them(offset, translated, firsts, is_skipped):
    offsets = PrimaryOffsets({FIRST: 15, SECOND: 15}, {}, {"billing": {FIRST: 20, SECOND: offset}}, ())
    for config, expected in (({}, {"orders"} if is_skipped else set()), (COMPACTED, set())):
        record = make_record(make_topic(config=config))
        assert find_skipped_topics(record, offsets, {SECOND: translated}, firsts) == expected


def test_the_groups_of_a_closed_primary_replace_those_of_the_restore_point():
    point = make_point(groups={"old": {FIRST_ID: 1}}, streams_metadata={"old": {FIRST_ID: "a"}}, other_metadata=["old"])
    offsets, groups = {"new": {"orders-id": {1: 7}}}, {"new": {SECOND_ID: 7}}
    assert with_final_groups(point, None) == point
    assert with_final_groups(point, FinalState(9, offsets)) == make_point(groups=groups)
    final = FinalState(9, offsets, {"new": {"orders-id": {1: "b"}}}, ("new",))
    expected = make_point(groups=groups, streams_metadata={"new": {SECOND_ID: "b"}}, other_metadata=("new",))
    assert with_final_groups(point, final) == expected


def test_a_group_without_a_translation_or_before_the_first_record_starts_at_that_record():
    groups = {"known": {FIRST: 15}, "deleted": {FIRST: 11}, "unknown": {FIRST: 12, SECOND: 12}}
    translated = translate_primary_groups(groups, {FIRST: {15: 5, 11: 1}, SECOND: {}}, {FIRST: 3})
    assert translated == {"known": {FIRST: 5}, "deleted": {FIRST: 3}, "unknown": {FIRST: 3, SECOND: 0}}


def test_unchanged_offsets_are_committed_only_at_the_promotion():
    offsets = {"same": {FIRST: 1}, "moved": {FIRST: 1, SECOND: 3}, "new time": {FIRST: 1, SECOND: 2}}
    wanted = StandbyCommits(offsets, {"new time": {FIRST: "later"}})
    present = StandbyCommits(offsets | {"moved": {FIRST: 1, SECOND: 2, THIRD: 4}}, {"new time": {FIRST: "earlier"}})
    changes = plan_standby_groups(wanted, present, [FIRST, SECOND], is_last=False)
    changed = {"moved": {SECOND: 3}, "new time": {FIRST: 1}}
    assert changes == ([], (changed, {"moved": {}, "new time": {FIRST: "later"}}))
    last = plan_standby_groups(wanted, present, [FIRST, SECOND], is_last=True)
    assert last == ([], (offsets, {"same": {}, "moved": {}, "new time": {FIRST: "later"}}))


def test_a_group_that_is_deleted_to_remove_one_offset_gets_its_other_offsets_back():
    offsets = {"billing": {FIRST: 1, SECOND: 2, THIRD: 3}, "gone": {FIRST: 1}, "unfollowed": {THIRD: 3}}
    present = StandbyCommits(offsets, {"billing": {THIRD: "time"}})
    wanted = StandbyCommits({"billing": {FIRST: 1}, "new": {FIRST: 5}}, {})
    changes = plan_standby_groups(wanted, present, [FIRST, SECOND], is_last=False)
    assert changes.deletions == ["billing", "gone"]
    assert changes.commits.offsets == {"billing": {FIRST: 1, THIRD: 3}, "new": {FIRST: 5}}
    assert changes.commits.metadata == {"billing": {THIRD: "time"}, "new": {}}
