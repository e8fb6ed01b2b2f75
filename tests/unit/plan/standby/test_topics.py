"""The reasons for which a standby deletes its copy of a topic, and the settings that keep a copy's records."""

from dataclasses import replace

import pytest

from sluice.plan.kafka_types import PartitionDescription, TopicDescription, TopicPartition
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.plan.replay.position.restore_stall_reason import TARGET_TRUNCATED, DamagedRange
from sluice.plan.replay.progress import CommittedPosition
from sluice.plan.restore.targets import TIERED
from sluice.plan.standby.lost_records import PRIMARY_LOSS
from sluice.plan.standby.record import KeyRemoval, PrimaryLoss
from sluice.plan.standby.topics import (
    EXTRA_PARTITIONS,
    POSITIONS_LOST,
    RECREATED,
    TRUNCATED,
    decide_removal,
    explain_outdated,
    find_truncated_topics,
    is_kept_for_loss,
    is_scanning_keys,
    list_standby_settings,
    list_wanted_topics,
)
from tests.unit.plan.standby.standby_records import (
    COMPACTED,
    FIRST,
    SECOND,
    make_archived,
    make_commit,
    make_position,
    make_record,
    make_topic,
)

AT_ONCE, URGENT_REFILL, REFILL = (True, False), (True, True), (False, True)
"""Whether a removal is urgent, and whether the archive has to be able to replace the copy."""
FOLLOWING = {FIRST: make_position(commit=7), SECOND: make_position(commit=7)}
LOSSES = {0: PrimaryLoss(15, 6)}
ERASING = make_topic(key_removal=KeyRemoval.REFILLING)
UNLIMITED = {"retention.ms": "-1", "retention.bytes": "-1"}


def describe(topic_id="orders-copy", partitions=2):
    each = (PartitionDescription(id=n, leader=0, leader_epoch=0, replicas=(0,), isr=(0,)) for n in range(partitions))
    return TopicDescription("orders", topic_id, tuple(each))


def decide(**changes):
    usual = {"topic": make_topic(), "wanted": make_archived(), "found": describe(), "newest": make_commit()}
    return decide_removal(**usual | {"positions": FOLLOWING, "removed": (), "given_up": ()} | changes)


def with_second(**note):
    return FOLLOWING | {SECOND: make_position(**note)}


KEPT = {
    "a true copy": {},
    "left the archive, unconfirmed": {"topic": make_topic(archived_until=8), "wanted": None, "removed": ["other-id"]},
    "confirmed, but still archived": {"removed": ["orders-id"]},
    "given up with an erased key": {"topic": ERASING, "given_up": ["orders"]},
    "given up without positions": {"positions": {}, "given_up": ["orders"]},
    "compaction removes the key": {"topic": make_topic(key_removal=KeyRemoval.COMPACTING)},
    "has lost records, recreated": {"topic": make_topic(losses=LOSSES), "wanted": make_archived(topic_id="new")},
    "has lost records, given up": {
        "topic": replace(ERASING, losses=LOSSES),
        "wanted": make_archived(topic_id="new"),
        "given_up": ["orders"],
    },
    "the primary has the added partition": {"found": describe(partitions=3), "wanted": make_archived(starts=[0] * 3)},
    "the record has the added partition": {"wanted": make_archived(starts=[0])},
}


@pytest.mark.parametrize("state", KEPT.values(), ids=KEPT)
def test_a_copy_is_kept(state):
    assert decide(**state) is None


REMOVED = {
    "confirmed": ({"topic": make_topic(archived_until=8), "wanted": None, "removed": ["orders-id"]}, AT_ONCE),
    "internal": (
        {"topic": make_topic("__consumer_offsets", target_id="orders-copy", losses=LOSSES), "wanted": None},
        AT_ONCE,
    ),
    "recreated on the primary": ({"wanted": make_archived(topic_id="new")}, AT_ONCE),
    "deleted on the standby": ({"found": None, "given_up": ["orders"]}, AT_ONCE),
    "recreated on the standby": ({"found": describe("new")}, AT_ONCE),
    "loss accepted": ({"topic": make_topic(losses=LOSSES), "found": None}, AT_ONCE),
    "erased key": ({"topic": ERASING, "wanted": None}, URGENT_REFILL),
    "erased key and lost records": ({"topic": replace(ERASING, losses=LOSSES)}, URGENT_REFILL),
    "one position lost": ({"positions": {FIRST: make_position()}}, URGENT_REFILL),
    "extra partition": ({"found": describe(partitions=3)}, REFILL),
    "marked by the operator": ({"topic": make_topic(outdated="why"), "newest": make_commit(1)}, REFILL),
}


@pytest.mark.parametrize(("state", "expected"), REMOVED.values(), ids=REMOVED)
def test_a_copy_whose_records_are_still_wanted_is_removed_only_for_a_replacement(state, expected):
    removal = decide(**state)
    assert (removal.is_urgent, removal.needs_replacement) == expected


def test_a_removal_has_the_reason_that_applies():
    assert decide(wanted=make_archived(topic_id="new")).reason == RECREATED
    assert decide(positions={}).reason == POSITIONS_LOST
    assert decide(found=describe(partitions=3)).reason == EXTRA_PARTITIONS
    assert decide(positions=with_second(outdated=TARGET_TRUNCATED), newest=make_commit(1)).reason == TRUNCATED


@pytest.mark.parametrize(("stops", "last"), [((8, 6), 8), ((6, 8), 8), ((0, 0), 5), ((6, None), 6)])
def test_a_refill_waits_for_a_restore_point_after_the_last_gap(stops, last):
    notes = [
        make_position(points_commit=at, outdated="Expired") if at is not None else FOLLOWING[FIRST] for at in stops
    ]
    positions = dict(zip((FIRST, SECOND), notes, strict=True))
    assert decide(positions=positions, newest=make_commit(last)) is None
    assert decide(positions=positions, newest=make_commit(last + 1))[1:] == REFILL


@pytest.mark.parametrize(("end", "is_refilled"), [(10, False), (11, True), (50, True), (51, False)])
def test_skipped_offsets_cause_a_refill_only_if_the_restore_point_has_some_of_them(end, is_refilled):
    removal = decide(positions=with_second(missing=(3, end)))
    assert (removal and removal[1:]) == (REFILL if is_refilled else None)


def test_offsets_that_were_skipped_as_damaged_cause_no_refill():
    damaged = replace(make_position(missing=(20, 30)), counts=Counts(invalid=1))
    assert decide(positions=FOLLOWING | {SECOND: damaged}) is None


def test_only_the_standbys_own_copy_is_kept_for_a_loss():
    lossy = make_topic(losses=LOSSES)
    assert [is_kept_for_loss(lossy, found) for found in (describe(), describe("new"), None)] == [True, False, False]
    assert not is_kept_for_loss(make_topic(), describe())


def test_the_primarys_loss_hides_no_other_reason_why_a_copy_is_outdated():
    lost = {FIRST: make_position(outdated="Replaced")}
    assert explain_outdated(make_topic(), FOLLOWING) == ""
    assert explain_outdated(make_topic(), lost) == PRIMARY_LOSS
    assert explain_outdated(make_topic(), lost | {SECOND: make_position()}) == PRIMARY_LOSS
    assert explain_outdated(make_topic(), lost | {SECOND: make_position(outdated="Unknown")}) == "Unknown"
    assert explain_outdated(make_topic(outdated="why"), lost) == "why"


@pytest.mark.parametrize(
    ("config", "first", "end", "is_truncated"),
    [({}, 4, 9, False), ({}, 5, 9, True), ({}, 4, 8, True), (COMPACTED, 5, 9, False), (COMPACTED, 4, 8, True)],
)
def test_a_log_that_starts_too_late_or_ends_too_early_is_truncated(config, first, end, is_truncated):
    record = make_record(make_topic(config=config))
    positions = {FIRST: CommittedPosition(offset=20, bookmarks=(2, 6, 9)), SECOND: CommittedPosition(offset=10)}
    found = find_truncated_topics(record, positions, {FIRST: 4, SECOND: 0}, {FIRST: first}, {FIRST: end, SECOND: 0})
    assert found == ({"orders"} if is_truncated else set())


@pytest.mark.parametrize(
    ("note", "is_scanning"),
    [
        ({"scanned": 11}, True),
        ({"scanned": 10}, False),
        ({"scanned": 11, "commit": 5}, False),
        ({"scanned": 11, "damage": DamagedRange(11, 12, "pack")}, False),
        ({"scanned": 11, "is_refused": True}, False),
        ({"scanned": 11, "outdated": "Expired"}, False),
    ],
)
def test_only_a_scan_that_can_continue_is_worth_waiting_for(note, is_scanning):
    record = make_record(make_topic("clicks"), make_topic())
    positions = {TopicPartition("clicks", 0): make_position(commit=7), SECOND: make_position(**note)}
    assert is_scanning_keys(record, positions, ["clicks"]) is is_scanning
    assert not is_scanning_keys(record, positions, ["orders"])


def test_a_wanted_topic_has_the_primarys_defaults_where_the_standbys_differ():
    primary = {"cleanup.policy": "delete", "retention.ms": "9", "retention.bytes": "5"}
    topics = [make_archived(), make_archived("clicks", config={"retention.ms": "7"})]
    wanted = list_wanted_topics(topics, primary, primary | {"retention.ms": "1"}, ["orders-id"])
    assert wanted == {"orders": make_archived(config={"retention.ms": "9"}), "clicks": topics[1]}


def test_a_topic_that_an_unknown_default_may_have_compacted_gets_no_limits():
    limits = {"retention.ms": "9", "retention.bytes": "5"}
    topics = [make_archived(), make_archived("clicks")]
    wanted = list_wanted_topics(topics, limits, limits | {"cleanup.policy": "delete"}, ["orders-id"])
    assert (wanted["orders"].config, wanted["clicks"].config) == (UNLIMITED, {})


@pytest.mark.parametrize(
    ("fields", "policy"),
    [
        ({}, "delete"),
        ({"config": COMPACTED}, "compact,delete"),
        ({"config": COMPACTED, "is_journal": True}, "compact"),
        ({"config": COMPACTED, "uncompacted_until": 7}, "delete"),
    ],
)
def test_a_copy_is_compacted_like_its_original_and_accepts_deletions(fields, policy):
    lifted = UNLIMITED | {"cleanup.policy": "delete"}
    assert list_standby_settings(make_topic(**fields), lifted, 3) == UNLIMITED | {"cleanup.policy": policy}


def test_a_copy_has_the_primarys_settings_without_their_retention():
    own = {"segment.ms": "5", "retention.ms": "9", "min.insync.replicas": "3"}
    expected = UNLIMITED | {"segment.ms": "5", "min.insync.replicas": "2"}
    assert list_standby_settings(make_topic(config=own), UNLIMITED, 2) == expected
    tiered = {"remote.storage.enable": "true"}
    assert list_standby_settings(make_topic(config=tiered), {}, 2) == TIERED
    tiered["local.retention.ms"] = "77"
    assert list_standby_settings(make_topic(config=tiered), {}, 2) == tiered
