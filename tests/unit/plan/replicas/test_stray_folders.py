"""Which stray folders may be deleted, and what is said about the others."""

from __future__ import annotations

from dataclasses import replace

import pytest

from sluice.api.failover import UncleanElection
from sluice.plan.kafka_types import PartitionDescription, TopicDescription
from sluice.plan.replicas.stray_folders import (
    HeldNames,
    StrayFolder,
    StrayTopics,
    StrayVerdict,
    describe_deletion,
    judge_stray_folder,
    list_stray_warnings,
    report_stray_folders,
    report_unseen_folders,
)

SUFFIX = f"-0.{'a' * 32}-stray"
FOLDER = StrayFolder(f"orders{SUFFIX}", "orders", 0, "id", 2**30)
LONG = "x" * 249
SHORTENED = StrayFolder(LONG[: 255 - len(SUFFIX)] + SUFFIX, LONG[: 255 - len(SUFFIX)], 0, "id", 1)
WHOLE = PartitionDescription(0, 1, 0, (1, 2, 3), (3, 2, 1))
NO_HOLD = HeldNames()


def described(name="orders", id_="id", **changes):
    topic = TopicDescription(name=name, id=id_, internal=False, partitions=(replace(WHOLE, **changes),))
    return StrayTopics({name: topic})


@pytest.mark.parametrize(
    ("topics", "verdict"),
    [
        (described(), StrayVerdict.DELETE),
        (described(isr=(1, 2)), StrayVerdict.NOT_IN_SYNC),
        (described(replicas=(1, 2, 3, 4)), StrayVerdict.NOT_IN_SYNC),
        (described(leader=None), StrayVerdict.NOT_IN_SYNC),
        (described(offline=(3,)), StrayVerdict.NOT_IN_SYNC),
        (described(id=1), StrayVerdict.UNKNOWN),
        (described(id_="created again", isr=()), StrayVerdict.DELETE),
        (described(id_=""), StrayVerdict.UNKNOWN),
        (StrayTopics({}, absent={"orders"}), StrayVerdict.DELETE),
        (StrayTopics({}), StrayVerdict.UNKNOWN),
    ],
)
def test_a_folder_goes_if_its_partition_is_in_sync_or_its_topic_is_deleted_and_never_while_held(topics, verdict):
    assert judge_stray_folder(FOLDER, topics, NO_HOLD) is verdict
    for held in (HeldNames(names={"orders"}), HeldNames(ids={"id"})):
        assert judge_stray_folder(FOLDER, topics, held) is StrayVerdict.HELD


def test_a_folder_without_an_id_is_taken_for_the_present_topic_of_its_name():
    folder = replace(FOLDER, topic_id="")
    assert judge_stray_folder(folder, described(isr=(1,)), NO_HOLD) is StrayVerdict.NOT_IN_SYNC
    assert judge_stray_folder(folder, described(), NO_HOLD) is StrayVerdict.DELETE


def test_a_shortened_name_is_never_taken_for_a_deleted_topics():
    lagging = replace(described(LONG, isr=(1,)), complete=True)
    assert judge_stray_folder(SHORTENED, lagging, NO_HOLD) is StrayVerdict.NOT_IN_SYNC
    assert judge_stray_folder(replace(SHORTENED, topic_id=""), lagging, NO_HOLD) is StrayVerdict.UNKNOWN
    assert judge_stray_folder(SHORTENED, StrayTopics({}, absent={SHORTENED.topic}), NO_HOLD) is StrayVerdict.UNKNOWN
    assert judge_stray_folder(SHORTENED, StrayTopics({}, complete=True), NO_HOLD) is StrayVerdict.DELETE
    assert judge_stray_folder(SHORTENED, described(LONG), HeldNames(names={LONG})) is StrayVerdict.HELD


def test_after_an_unclean_election_a_folder_stays_while_the_spec_lists_its_partition():
    allowed = UncleanElection(topic="orders", partition=0, reason="the zone is lost")
    assert judge_stray_folder(FOLDER, described(), NO_HOLD, [allowed]) is StrayVerdict.UNCLEAN_ELECTION
    other = allowed.model_copy(update={"partition": 1})
    assert judge_stray_folder(FOLDER, described(), NO_HOLD, [other]) is StrayVerdict.DELETE


def test_the_report_has_the_size_and_the_reason_for_each_topic():
    left = {FOLDER: StrayVerdict.HELD, replace(FOLDER, name="bills", topic="bills"): StrayVerdict.DELETE}
    assert report_stray_folders(4, left, "permission denied").message == (
        "broker 4 has 2Gi in 2 stray folders (leftover replica data that Kafka no longer uses): the folders of topic "
        "bills can't be deleted (permission denied); the folders of topic orders are kept until their "
        "RetentionHold ends"
    )


def test_a_small_size_has_a_unit_in_sentences_and_remains_a_quantity_in_the_status():
    small = replace(FOLDER, size_bytes=43)
    entry = report_stray_folders(4, {small: StrayVerdict.HELD})
    assert entry.size == "43"
    assert entry.message.startswith("broker 4 has 43 bytes in 1 stray folder")
    assert "which freed 43 bytes. " in describe_deletion(4, [small])


def test_brokers_that_cannot_be_asked_cause_a_warning_only_if_they_may_lack_room():
    entries = [report_unseen_folders(broker, "it is old", None) for broker in range(30)]
    assert list_stray_warnings(entries, ()) == []
    assert list_stray_warnings(entries, {7}) == [entries[7].message]
    assert list_stray_warnings(entries, {1, 2, 3})[2:] == ["see status.strayFolders for broker 3"]
