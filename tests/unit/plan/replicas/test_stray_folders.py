"""Which stray folders may be deleted, and what is said about the others."""

from dataclasses import replace

import pytest

from sluice.plan.kafka_types import PartitionDescription, TopicDescription
from sluice.plan.replicas.stray_folders import (
    HeldNames,
    StrayBatch,
    StrayEvidence,
    StrayFolder,
    StrayTopics,
    StrayVerdict,
    describe_deletion,
    judge_live_batch,
    judge_stray_folder,
    list_stray_warnings,
    report_stray_folders,
    report_unseen_folders,
)

SUFFIX = f"-0.{'a' * 32}-stray"
LAST = StrayBatch(last_offset=9, size_bytes=100, header=bytes(range(61)))
EVIDENCE = StrayEvidence(LAST, topic_deleted=False)
FOLDER = StrayFolder(
    name=f"orders{SUFFIX}", topic="orders", partition=0, topic_id="id", size_bytes=2**30, evidence=EVIDENCE
)
OF_DELETED_TOPIC = replace(FOLDER, evidence=StrayEvidence(LAST, topic_deleted=True))
LONG = "x" * 249
SHORTENED = StrayFolder(
    name=LONG[: 255 - len(SUFFIX)] + SUFFIX,
    topic=LONG[: 255 - len(SUFFIX)],
    partition=0,
    topic_id="id",
    size_bytes=1,
    evidence=EVIDENCE,
)
WHOLE = PartitionDescription(id=0, leader=1, leader_epoch=0, replicas=(1, 2, 3), isr=(3, 2, 1))
NO_HOLD = HeldNames()


def described(name="orders", id_="id", **changes):
    topic = TopicDescription(name=name, id=id_, internal=False, partitions=(replace(WHOLE, **changes),))
    return StrayTopics({name: topic})


@pytest.mark.parametrize(
    ("topics", "verdict"),
    [
        (described(), StrayVerdict.COMPARING),
        (described(isr=(1, 2)), StrayVerdict.NOT_IN_SYNC),
        (described(replicas=(1, 2, 3, 4)), StrayVerdict.NOT_IN_SYNC),
        (described(leader=None), StrayVerdict.NOT_IN_SYNC),
        (described(offline=(3,)), StrayVerdict.NOT_IN_SYNC),
        (described(id=1), StrayVerdict.NO_PARTITION),
        (described(id_="created again"), StrayVerdict.NO_PARTITION),
        (StrayTopics({}), StrayVerdict.NO_PARTITION),
        (StrayTopics({}, unanswered={"orders"}), StrayVerdict.UNKNOWN),
    ],
)
def test_no_description_of_a_topic_is_enough_to_delete_a_folder(topics, verdict):
    assert judge_stray_folder(FOLDER, topics, NO_HOLD) is verdict


def test_a_folder_is_deleted_only_if_the_live_batch_has_the_same_header():
    assert judge_live_batch(LAST, LAST.header + b"records") is StrayVerdict.DELETE
    for live in (b"", LAST.header[:-1], *(LAST.header.replace(bytes([byte]), b"\xff") for byte in LAST.header)):
        assert judge_live_batch(LAST, live) is StrayVerdict.NOT_CONTINUED


@pytest.mark.parametrize(
    ("topics", "verdict"),
    [
        (StrayTopics({}), StrayVerdict.DELETE),
        (described(id_="created again", isr=()), StrayVerdict.DELETE),
        (StrayTopics({}, unanswered={"orders"}), StrayVerdict.UNKNOWN),
        (described(), StrayVerdict.COMPARING),
    ],
)
def test_a_recorded_deletion_counts_unless_restored_controllers_may_have_the_topic_again(topics, verdict):
    assert judge_stray_folder(OF_DELETED_TOPIC, topics, NO_HOLD) is verdict


def test_a_folder_of_unknown_content_is_kept_unless_it_is_empty():
    damaged = replace(FOLDER, evidence=StrayEvidence(None, topic_deleted=False))
    assert judge_stray_folder(damaged, described(), NO_HOLD) is StrayVerdict.UNREADABLE
    assert judge_stray_folder(replace(damaged, size_bytes=0), described(), NO_HOLD) is StrayVerdict.DELETE


@pytest.mark.parametrize("held", [HeldNames(names={"orders"}), HeldNames(ids={"id"})])
def test_a_hold_keeps_a_folder_whatever_the_evidence(held):
    assert judge_stray_folder(FOLDER, described(), held) is StrayVerdict.HELD
    assert judge_stray_folder(OF_DELETED_TOPIC, StrayTopics({}), held) is StrayVerdict.HELD


def test_a_folder_without_an_id_is_compared_with_the_present_topic_of_its_name():
    assert judge_stray_folder(replace(FOLDER, topic_id=""), described(), NO_HOLD) is StrayVerdict.COMPARING


def test_a_folder_with_a_shortened_name_is_found_by_its_id():
    assert judge_stray_folder(SHORTENED, described(LONG), NO_HOLD) is StrayVerdict.COMPARING
    assert judge_stray_folder(SHORTENED, StrayTopics({}, unanswered={LONG}), NO_HOLD) is StrayVerdict.UNKNOWN
    assert judge_stray_folder(SHORTENED, described(LONG), HeldNames(names={LONG})) is StrayVerdict.HELD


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


def test_a_hold_on_a_longer_name_keeps_only_a_folder_whose_name_is_shortened():
    assert judge_stray_folder(FOLDER, described(), HeldNames(names={"orders-2"})) is StrayVerdict.COMPARING
    assert judge_stray_folder(SHORTENED, described(LONG), HeldNames(names={"orders"})) is StrayVerdict.COMPARING
    assert judge_stray_folder(SHORTENED, described(LONG), HeldNames(names={"orders", LONG})) is StrayVerdict.HELD


def test_only_an_error_for_its_own_topic_postpones_the_verdict_on_a_folder():
    assert judge_stray_folder(OF_DELETED_TOPIC, StrayTopics({}, {"orders-2"}), NO_HOLD) is StrayVerdict.DELETE
    assert judge_stray_folder(OF_DELETED_TOPIC, StrayTopics({}, {"bills", "orders"}), NO_HOLD) is StrayVerdict.UNKNOWN
