"""The stages by which an erased key leaves a standby's topic."""

from collections import Counter
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from sluice.archive.erased_keys import erase_key
from sluice.plan.archive.commits import PartitionId
from sluice.plan.standby.key_removal import (
    KeyRemovalProgress,
    ReplicaSearch,
    begin_key_removal,
    decide_key_removal,
    find_erased_topics,
    has_applied,
    list_erased_keys,
)
from sluice.plan.standby.record import KeyFingerprint, KeyRemoval
from tests.unit.plan.standby.standby_records import (
    COMPACTED,
    FIRST,
    FIRST_ID,
    SECOND,
    SECOND_ID,
    make_position,
    make_record,
    make_topic,
)

NOW = datetime(2026, 11, 24, tzinfo=UTC)
SEARCHING, ROLLING, COMPACTING, REFILLING = KeyRemoval
ANN, BOB = (erase_key("plan", key, {FIRST_ID: 9, SECOND_ID: 0}) for key in (b"ann", b"bob"))
CLEAN, UNREAD, UNDELETED, SUPERSEDED = (
    {},
    {"position": 8},
    {"first_value": 0, "undeleted": {b"ann"}},
    {"first_value": 0},
)


def make_search(place=FIRST, broker=0, **fields):
    return ReplicaSearch(place=place, broker=broker, **{"end": 9, "position": 9} | fields)


def make_progress(*states, **fields):
    """Each state is that of a replica of the first partition."""
    searches = {(FIRST, broker): make_search(broker=broker, **state) for broker, state in enumerate(states)}
    usual = {"erasures": 2, "keys": [ANN], "commit": 5, "advanced": NOW, "started": NOW, "searches": searches}
    return KeyRemovalProgress(**usual | fields)


def read_state(search):
    return search.is_clean, search.awaits_tombstone, search.awaits_compaction


def test_a_replica_awaits_compaction_once_each_keys_last_record_is_a_tombstone():
    search = make_search()
    search.note(b"ann", 0, is_tombstone=True)
    assert read_state(search) == (True, False, False)
    search.note(b"ann", 1, is_tombstone=False)
    search.note(b"bob", 2, is_tombstone=False)
    search.note(b"ann", 3, is_tombstone=True)
    assert read_state(search) == (False, True, False)
    search.note(b"bob", 4, is_tombstone=True)
    assert (read_state(search), search.first_value, search.last_value) == ((False, False, True), 1, 2)


@pytest.mark.parametrize("state", [CLEAN, UNDELETED, SUPERSEDED])
def test_a_replica_that_was_not_read_to_its_end_proves_nothing(state):
    assert not any(read_state(make_search(**state | UNREAD)))


def test_a_search_that_has_begun_covers_only_the_keys_that_it_looks_for():
    assert make_progress().can_include([ANN, BOB])
    assert make_progress(CLEAN).can_include([ANN, ANN])
    assert not make_progress(CLEAN).can_include([ANN, BOB])


def test_a_turn_adds_new_replicas_drops_previous_ones_and_extends_the_wait_for_a_tombstone():
    progress = make_progress(CLEAN, UNDELETED, SUPERSEDED, CLEAN)
    replicas = [(FIRST, 0), (FIRST, 1), (FIRST, 2), (SECOND, 3)]
    progress.prepare_turn(replicas, {FIRST: 12, SECOND: 4}, NOW + timedelta(seconds=1), is_up_to_date=True)
    assert list(progress.searches) == replicas
    assert [(one.position, one.end) for one in progress.searches.values()] == [(9, 9), (9, 12), (9, 9), (0, 4)]
    assert (progress.searches[SECOND, 3], progress.started) == (make_search(SECOND, 3, position=0, end=4), NOW)


def test_a_search_that_starts_again_reads_every_replica_to_its_new_end():
    progress = make_progress(CLEAN, started=None)
    progress.prepare_turn([(FIRST, 0)], {FIRST: 12}, NOW, is_up_to_date=True)
    assert (progress.searches[FIRST, 0], progress.started) == (make_search(end=12), NOW)


@pytest.mark.parametrize(
    ("seconds", "is_up_to_date", "is_final"), [(59, True, False), (60, True, True), (60, False, False)]
)
def test_a_tombstone_is_overdue_after_a_minute_if_the_workers_have_caught_up(seconds, is_up_to_date, is_final):
    progress = make_progress(UNDELETED)
    progress.prepare_turn([(FIRST, 0)], {FIRST: 9}, NOW + timedelta(seconds=seconds), is_up_to_date=is_up_to_date)
    assert progress.searches[FIRST, 0].is_final is is_final


def test_a_topic_may_contain_the_keys_that_were_erased_in_its_records_since_its_last_check():
    elsewhere = erase_key("plan", b"cat", {PartitionId("clicks-id", 0): 9, FIRST_ID: 0})
    erased = [ANN, BOB, elsewhere]
    assert [list_erased_keys(make_topic(erasures=known), erased) for known in range(3)] == [[ANN, BOB], [BOB], []]
    assert find_erased_topics(make_record(make_topic(erasures=1), make_topic("mail")), erased) == {"orders"}
    assert find_erased_topics(make_record(make_topic(erasures=2), make_topic("clicks")), erased) == {"clicks"}
    assert find_erased_topics(make_record(make_topic(key_removal=ROLLING)), []) == {"orders"}


@pytest.mark.parametrize(
    ("fields", "stage"),
    [
        ({}, REFILLING),
        ({"config": COMPACTED, "is_journal": True}, REFILLING),
        ({"config": COMPACTED}, SEARCHING),
        ({"config": COMPACTED, "key_removal": ROLLING}, ROLLING),
        ({"key_removal": ROLLING}, REFILLING),
    ],
)
def test_only_a_clients_compacted_topic_can_lose_a_key_without_a_refill(fields, stage):
    assert begin_key_removal(make_topic(**fields)) == make_topic(**fields | {"key_removal": stage})


@pytest.mark.parametrize(
    ("note", "expected"), [({"commit": 7}, True), ({"commit": 6}, False), ({"outdated": "Expired"}, True)]
)
def test_a_commit_is_applied_when_every_partition_has_reached_it_or_has_stopped(note, expected):
    positions = {FIRST: make_position(commit=8), SECOND: make_position(**note)}
    assert has_applied(make_topic(partitions=3), positions, 7) is expected


STAGES = {
    "not started": (SEARCHING, make_progress(keys=[], started=None), SEARCHING),
    "key forgotten": (SEARCHING, make_progress(CLEAN, keys=[]), REFILLING),
    "a replica is unread": (SEARCHING, make_progress(CLEAN, UNREAD), SEARCHING),
    "tombstone awaited": (SEARCHING, make_progress(CLEAN | {"is_final": True}, UNDELETED), SEARCHING),
    "tombstone overdue": (SEARCHING, make_progress(CLEAN, UNDELETED | {"is_final": True}), REFILLING),
    "slow": (COMPACTING, make_progress(UNREAD, advanced=NOW - timedelta(seconds=899)), COMPACTING),
    "stalled": (COMPACTING, make_progress(UNREAD, advanced=NOW - timedelta(seconds=900)), REFILLING),
    "two markers": (SEARCHING, make_progress(CLEAN, SUPERSEDED, markers=Counter({FIRST: 2})), ROLLING),
    "three markers": (SEARCHING, make_progress(CLEAN, SUPERSEDED, markers=Counter({FIRST: 3})), COMPACTING),
    "nothing left to roll": (ROLLING, make_progress(UNREAD), COMPACTING),
}


@pytest.mark.parametrize(("before", "progress", "after"), STAGES.values(), ids=STAGES)
def test_the_stage_follows_the_searches(before, progress, after):
    assert decide_key_removal(make_topic(key_removal=before), progress, NOW) == make_topic(key_removal=after)


def test_clean_replicas_end_the_removal_of_only_the_keys_that_were_searched():
    searched = KeyFingerprint(erasures=2, plan_hash="plan", noticed="", salt="", secret_id="", value="")
    later = replace(searched, erasures=3)
    topic = make_topic(key_removal=COMPACTING, erased_keys=(searched, later))
    assert decide_key_removal(topic, make_progress(CLEAN, CLEAN), NOW) == make_topic(erasures=2, erased_keys=(later,))
