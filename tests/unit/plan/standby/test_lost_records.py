"""The state that a standby stores of a partition in which the primary has lost records."""

from sluice.plan.archive.commits import PartitionId
from sluice.plan.restore.frozen_plan import WORKERS_GROUPS
from sluice.plan.standby.lost_records import (
    LossKeptCopy,
    add_primary_losses,
    assess_kept_copy,
    list_stopped_by_loss,
    list_unaffected_commits,
    make_primary_loss,
    with_offsets_before_losses,
)
from sluice.plan.standby.record import PrimaryLoss, SavedOffset
from tests.unit.plan.standby.standby_records import (
    FIRST,
    FIRST_ID,
    SECOND,
    SECOND_ID,
    THIRD,
    THIRD_ID,
    make_point,
    make_position,
    make_record,
    make_topic,
)

LOSS = PrimaryLoss(15, 6)


def test_a_loss_concerns_a_copy_after_its_fill_and_after_the_commits_that_it_has_followed():
    record = make_record(make_topic(partitions=4, losses={3: LOSS}), make_topic("audit"))
    positions = {FIRST: make_position(commit=6, points_commit=8), SECOND: make_position()}
    assert list_unaffected_commits(record, positions, "audit") == {FIRST_ID: 8, SECOND_ID: 5, THIRD_ID: 5}


def test_a_worker_that_has_stopped_for_another_reason_shows_no_loss():
    words = {FIRST: "Expired", SECOND: "Replaced", THIRD: ""}
    positions = {place: make_position(outdated=word) for place, word in words.items()}
    assert list_stopped_by_loss(make_record(make_topic(partitions=3)), positions) == {SECOND_ID}


def test_a_loss_stores_the_applications_offsets_in_its_partition_from_the_first_record_on():
    groups = {
        "behind": {FIRST_ID: 2},
        "streams": {FIRST_ID: 9, SECOND_ID: 1},
        "other metadata": {FIRST_ID: 8},
        "elsewhere": {SECOND_ID: 0},
        f"{WORKERS_GROUPS[0]}1": {FIRST_ID: 9},
    }
    metadata = {"streams": {FIRST_ID: "time"}, "other metadata": {SECOND_ID: "time"}}
    point = make_point(groups=groups, streams_metadata=metadata, held_back={SECOND_ID: 900})
    saved = {"behind": (4, ""), "streams": (9, "time"), "other metadata": (8, "")}
    assert make_primary_loss(FIRST_ID, 15, 6, point, {FIRST_ID: 4}) == PrimaryLoss(15, 6, 900, 4, saved)
    saved = {"streams": (1, ""), "elsewhere": (0, "")}
    point = make_point(groups=groups)
    assert make_primary_loss(SECOND_ID, None, 6, point, {}) == PrimaryLoss(None, 6, 1000, 0, saved)


def test_without_a_restore_point_the_groups_of_a_loss_are_unknown():
    assert make_primary_loss(FIRST_ID, 15, 6, None, {FIRST_ID: 4}) == LOSS


def test_new_losses_join_or_replace_the_known_ones_of_their_topic():
    record = make_record(make_topic(partitions=3, losses={0: LOSS, 1: LOSS}), make_topic("clicks"))
    new = PrimaryLoss(3, 4)
    added = add_primary_losses(record, {SECOND_ID: new, THIRD_ID: new, PartitionId("unknown", 0): new})
    assert (added.losses, list(added.topics)) == ({FIRST: LOSS, SECOND: new, THIRD: new}, ["orders", "clicks"])


def test_groups_have_only_their_offsets_from_before_a_loss_in_its_partition():
    saved = {"billing": SavedOffset(4, "before"), "gone": SavedOffset(3, "")}
    record = make_record(make_topic(partitions=3, losses={0: PrimaryLoss(15, 6, groups=saved), 2: LOSS}))
    groups = {"billing": {FIRST_ID: 30, SECOND_ID: 31, THIRD_ID: 32}, "new": {FIRST_ID: 33}}
    metadata = {group: dict.fromkeys(offsets, "after") for group, offsets in groups.items()}
    point = make_point(groups=groups, streams_metadata=metadata)
    assert with_offsets_before_losses(point, record) == make_point(
        groups={"billing": {FIRST_ID: 4, SECOND_ID: 31}, "new": {}, "gone": {FIRST_ID: 3}},
        streams_metadata={"billing": {FIRST_ID: "before", SECOND_ID: "after"}, "new": {}, "gone": {FIRST_ID: ""}},
    )


def test_without_a_loss_unknown_metadata_remains_unknown():
    assert with_offsets_before_losses(make_point(), make_record(make_topic())).streams_metadata is None


def test_a_kept_copy_is_complete_until_its_earliest_loss_once_all_workers_have_stopped():
    topic = make_topic(losses={1: PrimaryLoss(15, 6, 700), 0: PrimaryLoss(15, 6, 800)}, ends_at_point=True)
    stopped = {FIRST: make_position(outdated="Replaced")}
    assert assess_kept_copy(topic, stopped, "why") == LossKeptCopy([FIRST, SECOND], 700, "why", True)
    assert assess_kept_copy(topic, stopped | {SECOND: make_position()}, "").complete_ms is None
    partly_unknown = make_topic(losses={0: PrimaryLoss(15, 6, 800), 1: LOSS})
    assert assess_kept_copy(partly_unknown, stopped, "").complete_ms is None
