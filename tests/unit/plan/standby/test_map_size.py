"""The limits within which a true copy may be given up to shrink the offset map."""

from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest

from sluice.plan.standby.map_size import is_recently_verified, is_worth_refilling, list_large_map_partitions
from tests.unit.plan.standby.standby_records import FIRST, SECOND, make_topic

NOW = datetime(2026, 11, 24, tzinfo=UTC)
VERIFIED = SimpleNamespace(type="Verified", status="True")


def test_a_partition_of_the_map_is_large_above_two_gibibytes():
    assert list_large_map_partitions({FIRST: 2**31, SECOND: 2**31 + 1}) == {1: 2**31 + 1}


def test_a_refill_has_to_copy_less_than_it_frees():
    sizes = {FIRST: 40, SECOND: 60}
    assert [is_worth_refilling([make_topic()], sizes, size) for size in (100, 101)] == [False, True]


def test_one_tiered_topic_prevents_the_refill_of_all():
    topics = [make_topic(), make_topic("clicks", config={"remote.storage.enable": "true"})]
    assert not is_worth_refilling(topics, {place: 1 for topic in topics for place in topic.places}, 100)


@pytest.mark.parametrize(
    ("run", "conditions", "expected"),
    [
        (SimpleNamespace(completion_time=NOW - timedelta(days=1, seconds=-1)), [VERIFIED], True),
        (SimpleNamespace(completion_time=NOW - timedelta(days=1)), [VERIFIED], False),
        (SimpleNamespace(completion_time=None), [VERIFIED], False),
        (SimpleNamespace(completion_time=NOW), [], False),
        (None, [VERIFIED], False),
    ],
)
def test_a_verification_counts_for_less_than_a_day_after_it_has_succeeded(run, conditions, expected):
    archive = SimpleNamespace(status=SimpleNamespace(verification=run, conditions=conditions))
    assert is_recently_verified(archive, NOW) is expected
