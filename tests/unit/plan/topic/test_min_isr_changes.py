"""Changes of min.insync.replicas while a partition has no leader."""

import pytest

from sluice.api.base import API_VERSION
from sluice.api.objects import parse
from sluice.plan.kafka_types import LeaderCandidates, TopicPartition
from sluice.plan.topic.min_isr_changes import ALL_TOPICS, refuse_changes

METADATA = {"name": "demo", "namespace": "kafka", "uid": "u", "creationTimestamp": "2026-01-01T00:00:00Z"}
CLUSTER = parse({"apiVersion": API_VERSION, "kind": "MessagingCluster", "metadata": METADATA})


@pytest.mark.parametrize(
    ("candidates", "waiting"),
    [
        ({"isr": (), "eligible": (0,)}, {"orders", ALL_TOPICS}),
        ({"isr": (), "last_known": (0,)}, {"orders", ALL_TOPICS}),
        ({"isr": (0,)}, set()),
    ],
    ids=["eligible replica", "last leader", "feature is off"],
)
def test_a_change_waits_if_it_would_leave_a_partition_without_a_replica_to_elect(candidates, waiting):
    offline = LeaderCandidates(topic_id="id", leader=None, leader_epoch=1, replicas=(0, 1), **candidates)
    changes = dict.fromkeys(["orders", "clicks", ALL_TOPICS], "1")

    problems = refuse_changes(CLUSTER, changes, {TopicPartition("orders", 0): offline}, serving={2})

    assert problems.keys() == waiting
