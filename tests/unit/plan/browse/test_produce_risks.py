"""``topic produce`` rejects records that would be deleted immediately, or separated from their keys."""

import pytest

from sluice.api.choices import Partitioner
from sluice.api.produce_risks import ProduceRisk
from sluice.plan.browse.produce_risks import ProduceGuard
from sluice.plan.browse.record_input import InputLineError, NewRecord
from sluice.plan.records.record_expiry import TopicExpiry
from tests.unit.plan.browse.placed_keys import KEYS, java, librdkafka, look_at

DAY_MS = 86_400_000
NOW_MS = 1_800_000_000_000
WEEK = TopicExpiry(7 * DAY_MS, NOW_MS)
OLD = NewRecord(1, None, b"v", timestamp=NOW_MS - 30 * DAY_MS)


def list_rejected(guard, records, placer=None):
    placer = placer or look_at([])
    placer.learn((record.key, record.partition) for record in records if record.key)
    rejected = []
    for record in records:
        try:
            guard.check(record, record.partition or 0, placer)
        except InputLineError as error:
            rejected.append(str(error))
    return rejected


def place_lines(rule):
    return [NewRecord(line, key, b"v", partition=rule(key)) for line, key in enumerate(KEYS, 1)]


def test_an_expired_record_is_rejected_with_the_retention_that_it_needs():
    (message,) = list_rejected(ProduceGuard("orders", expiry=WEEK), [OLD])

    assert "increase the topic's retention to 37d" in message
    assert "--accept ShortRetention" in message


def test_a_record_of_an_hour_ago_is_rejected_if_the_retention_is_unknown():
    guard = ProduceGuard("orders", expiry=TopicExpiry.of_unknown_retention({}, NOW_MS), is_retention_unknown=True)

    (message,) = list_rejected(guard, [NewRecord(1, None, b"v", timestamp=NOW_MS - 3_600_000)])

    assert "use a User with the DescribeConfigs ACL" in message


def test_a_table_needs_no_known_retention():
    assert TopicExpiry.of_unknown_retention({"cleanup.policy": "compact"}, NOW_MS) is None


@pytest.mark.parametrize(
    ("guard", "before"),
    [
        (ProduceGuard("orders", [ProduceRisk.SHORT_RETENTION], WEEK), []),
        (ProduceGuard("orders", expiry=WEEK, protected=[0]), []),
        (ProduceGuard("orders", expiry=WEEK), [NewRecord(1, None, b"new")]),
        (ProduceGuard("orders"), []),
    ],
)
def test_an_old_record_is_written_if_it_survives_or_its_loss_is_accepted(guard, before):
    assert list_rejected(guard, [*before, OLD]) == []


def test_a_timestamp_in_seconds_is_rejected_whatever_the_retention():
    records = [NewRecord(1, None, b"v", timestamp=NOW_MS // 1000)]

    (message,) = list_rejected(ProduceGuard("orders"), records)

    assert f"write {NOW_MS}" in message
    assert list_rejected(ProduceGuard("orders", [ProduceRisk.TIMESTAMP_IN_SECONDS]), records) == []


@pytest.mark.parametrize("rule", [java, librdkafka])
def test_lines_from_a_topic_with_as_many_partitions_fit_an_empty_topic(rule):
    assert list_rejected(ProduceGuard("orders"), place_lines(rule)) == []


def test_exactly_the_misplaced_lines_from_a_smaller_topic_are_rejected():
    rejected = list_rejected(ProduceGuard("orders"), place_lines(lambda key: java(key, 3)))

    misplaced = [f"line {line}" for line, key in enumerate(KEYS, 1) if java(key, 3) != java(key)]
    assert [message.partition(":")[0] for message in rejected] == misplaced


def test_a_partition_that_already_has_the_key_contradicts_no_partitioner():
    placer = look_at([(key, librdkafka(key)) for key in KEYS], Partitioner.MURMUR2)

    assert list_rejected(ProduceGuard("orders"), place_lines(librdkafka), placer) == []


@pytest.mark.parametrize(
    ("sample", "initial_partitions"), [([(key, java(key, 3)) for key in KEYS[20:]], None), ([], 3), (None, 3)]
)
@pytest.mark.parametrize(
    ("value", "is_chosen", "is_rejected"), [(b"v", True, False), (None, False, False), (b"v", False, True)]
)
def test_a_keys_partition_from_before_the_topic_grew_can_be_chosen(
    sample, initial_partitions, value, is_chosen, is_rejected
):
    key = next(key for key in KEYS[:20] if java(key, 3) != java(key))
    placer = look_at(sample, Partitioner.MURMUR2, initial_partitions)
    record = NewRecord(1, key, value, partition=java(key, 3))

    rejected = list_rejected(ProduceGuard("orders", is_partition_chosen=is_chosen), [record], placer)

    assert bool(rejected) is is_rejected


def test_a_partition_that_never_was_the_keys_is_rejected_in_a_topic_that_has_grown():
    record = NewRecord(1, KEYS[0], b"v", partition=(java(KEYS[0], 3) + 1) % 3)

    rejected = list_rejected(
        ProduceGuard("orders", is_partition_chosen=True), [record], look_at([], Partitioner.MURMUR2, 3)
    )

    assert len(rejected) == 1


def test_an_accepted_partition_is_not_rejected():
    assert list_rejected(ProduceGuard("orders", [ProduceRisk.KEYS_SPLIT]), place_lines(lambda _: 0)) == []
