"""Copies from the smallest manifests that share offsets: the target gets each record once."""

from datetime import UTC, datetime

import pytest

from harness.simulation.kafka import NewRecord
from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import ExternalCluster
from harness.simulation.subjects.replays.episodes import KEEP, run_replay
from harness.simulation.subjects.replays.workers import ReplayWorkers

COPY = {"source": {"topic": "orders"}, "target": {"topic": "copy"}}
WRITTEN = [(1, b"jane"), (1, b"joe"), (2, b"jane"), (1, b"late"), (2, b"joe")]
"""The month and the key of each record."""


@pytest.fixture
def shop():
    with Simulation([ExternalCluster, ReplayWorkers], 1) as running:
        for topic in ("orders", "copy"):
            running.kafka.create_topic(topic, 1, KEEP)
        for number, (month, key) in enumerate(WRITTEN):
            time_ms = int(datetime(2013, month, 15, tzinfo=UTC).timestamp()) * 1000
            running.kafka.produce("orders", 0, NewRecord(key, b"%d" % number, (), time_ms))
        yield running


def copy_month(number):
    bounds = {"from": {"time": f"2013-0{number}-01T00:00:00Z"}, "to": {"time": f"2013-0{number + 1}-01T00:00:00Z"}}
    return COPY | {"source": {"topic": "orders", "range": bounds}}


def list_copies(shop):
    return [int(record.value) for record in shop.kafka.topics["copy"].partitions[0].records()]


@pytest.mark.parametrize("name", ["january", "february"], ids=["one name", "two names"])
def test_february_follows_january_although_their_offsets_overlap(shop, name):
    assert shop.workers.remove(run_replay(shop, "january", copy_month(1)))

    february = run_replay(shop, name, copy_month(2))

    assert february.message.startswith("the replay succeeded")
    assert list_copies(shop) == [0, 1, 3, 2, 4]


def test_one_customer_is_resent_after_another_but_not_a_second_time(shop):
    for name in ("jane", "joe"):
        assert shop.workers.remove(run_replay(shop, name, COPY | {"select": {"key": {"exact": [name]}}}))

    both = run_replay(shop, "both", COPY | {"select": {"key": {"exact": ["joe", "late"]}}}, ends_as="Refused")

    assert "ReplayJob shop/joe copied at most 2 of these offsets" in both.message
    assert list_copies(shop) == [0, 2, 1, 4]
