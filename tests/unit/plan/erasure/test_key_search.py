"""The records that count as an erased key's, and the sums of several searches."""

from datetime import UTC, datetime, timedelta

import pytest

from sluice.api.erasure import ErasureMethod, ErasurePlan, KeyInPartition, RecordPlace
from sluice.plan.erasure.key_search import (
    MOST_OFFSETS,
    MOST_SCHEMAS,
    KeySearch,
    ReplicaSpan,
    add_schema_ids,
    find_value,
    fullest_readings,
    last_places,
    list_erased_keys,
    offsets_of,
    partitions_with_key,
    search_spans,
    searched_until,
    split_schema_id,
)
from sluice.plan.kafka_types import PartitionDescription, TopicDescription

NOW = datetime(2026, 11, 24, tzinfo=UTC)


def frame(schema_id, payload=b"ann"):
    return b"\0" + schema_id.to_bytes(4) + payload


def make_search(partition=0, values=(), tombstones=(), **fields):
    search = KeySearch(span=ReplicaSpan(partition), position=0, end=1000, **{"at": NOW} | fields)
    for offset in sorted([*values, *tombstones]):
        search.note(offset, tombstone=offset in tombstones)
    return search


def make_plan(**fields):
    return ErasurePlan.model_construct(**fields)


@pytest.mark.parametrize("key", [b"", b"ann", frame(7, b""), frame(0), b"\1" + frame(7)[1:]])
def test_a_key_has_no_schema_id_without_the_zero_an_id_and_a_payload(key):
    assert split_schema_id(key) == (0, key)


def test_a_schema_id_has_four_bytes():
    assert split_schema_id(frame(0x01020304, b"*")) == (0x01020304, b"*")


@pytest.mark.parametrize(
    ("key", "other", "tombstone", "counts", "ids"),
    [
        (frame(7), frame(7), False, True, set()),
        (frame(7), frame(8), False, False, {8}),
        (frame(7), frame(8), True, False, set()),
        (frame(7), frame(8, b"joann"), False, False, set()),
        (frame(7), b"ann", False, False, {0}),
        (b"ann", frame(8), False, False, {8}),
    ],
)
def test_without_framing_only_the_very_key_counts_and_values_under_other_ids_are_noted(
    key, other, tombstone, counts, ids
):
    search = make_search()
    assert (search.match_key(key, other, None, tombstone=tombstone), search.schema_ids) == (counts, ids)


def test_with_framing_every_id_counts_and_only_so_many_are_noted():
    search = make_search(any_id=True)
    assert search.match_key(frame(7), b"ann", None, tombstone=True)
    assert all(search.match_key(frame(7), frame(number), None, tombstone=True) for number in range(1, 200))
    assert search.schema_ids == set(range(MOST_SCHEMAS))


def test_a_key_with_its_id_in_a_header_has_none_in_front_unless_it_is_the_very_key():
    search = make_search(any_id=True)
    assert not search.match_key(frame(7), frame(8), b"other", tombstone=False)
    assert search.match_key(frame(7), frame(7), b"id", tombstone=False)
    assert search.match_key(frame(7), b"ann", b"id", tombstone=False)
    assert (search.schema_ids, search.header) == ({0, 7}, b"id")


def test_the_last_short_header_of_a_matching_record_is_remembered():
    search = make_search()
    for other, header in ((frame(7), b"h" * 100), (frame(7), b"h" * 101), (frame(7), None), (b"ann", b"other")):
        search.match_key(frame(7), other, header, tombstone=False)
    assert search.header == b"h" * 100


def test_a_plan_gains_the_ids_and_the_header_of_later_searches():
    searches = [make_search(schema_ids={9}), make_search(schema_ids={1, 7}, header=b"\1")]
    plan = add_schema_ids(make_plan(key_header="02"), [7, 8], searches)
    assert (plan.schema_ids, plan.key_header) == ([1, 7, 8, 9], "01")
    plan = add_schema_ids(make_plan(key_header="02"), None, searches[:1])
    assert (plan.schema_ids, plan.key_header) == (None, "02")


@pytest.mark.parametrize(
    ("ids", "header", "expected"),
    [
        (None, None, {frame(7): None}),
        ([], "01", {frame(7): b"\1"}),
        ([0, 7], "01", {b"ann": b"\1", frame(7): None}),
        ([7, 8], "01", {frame(7): b"\1", frame(8): None}),
        ([8], None, {frame(8): None}),
    ],
)
def test_the_key_is_erased_in_the_forms_that_were_found_and_one_of_them_has_the_header(ids, header, expected):
    assert list_erased_keys(frame(7), make_plan(schema_ids=ids, key_header=header)) == expected


def test_followers_are_searched_only_in_a_compacted_topic():
    each = (PartitionDescription(id=n, leader=n, leader_epoch=0, replicas=(n, 2), isr=(n,)) for n in range(2))
    topic = TopicDescription("customers", "id", tuple(each))
    assert search_spans(topic, ErasureMethod.RETENTION) == [ReplicaSpan(0), ReplicaSpan(1)]
    replicas = [(0, 0), (0, 2), (1, 1), (1, 2)]
    assert search_spans(topic, ErasureMethod.COMPACTION) == [ReplicaSpan(n, broker=broker) for n, broker in replicas]


def test_the_replica_with_the_most_records_stands_for_its_partition():
    searches = [make_search(1), make_search(0, [1, 2]), make_search(0, [2])]
    assert fullest_readings(searches) == [searches[1], searches[0]]


def test_searches_cover_the_time_up_to_the_earliest_of_them():
    assert searched_until([make_search(at=NOW + timedelta(seconds=1)), make_search()]) == NOW


def test_later_records_are_added_to_the_known_ones_of_their_partition():
    known = [KeyInPartition(partition=number, records=2, first=1, last=3) for number in (1, 2)]
    summed = partitions_with_key(
        [make_search(0, [4, 5]), make_search(1), make_search(2, [7], [8]), make_search(3)], known
    )
    assert [(one.partition, one.records, one.first, one.last) for one in summed] == [
        (0, 2, 4, 5),
        (1, 2, 1, 3),
        (2, 4, 1, 8),
    ]


def test_the_last_record_of_a_partition_is_the_latest_on_any_replica():
    searches = [make_search(2, [0]), make_search(1), make_search(0, [3], [9]), make_search(0, [4])]
    assert last_places(searches) == [RecordPlace(partition=0, offset=9), RecordPlace(partition=2, offset=0)]


def test_a_tombstone_is_no_value():
    assert find_value([make_search(0, tombstones=[3])]) is None
    assert find_value([make_search(0, tombstones=[3]), make_search(1, [0], [1])]) == RecordPlace(partition=1, offset=0)


def test_offsets_are_listed_only_if_all_of_them_are_known():
    most = list(range(MOST_OFFSETS))
    assert offsets_of([make_search(0), make_search(1, most)]) == {1: most}
    assert offsets_of([make_search(0), make_search(1, [*most, 999])]) is None
