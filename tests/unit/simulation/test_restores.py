"""Restores: of a deleted topic from brokers that answer in part, and of Kubernetes from a backup."""

from unittest.mock import AsyncMock, patch

from sluice.kafka.admin.client import KafkaAdmin
from tests.simulation.history import story
from tests.simulation.subjects.topics import ORDERS


def test_records_that_a_broker_does_not_return_may_be_of_any_age():
    with story("retention", 1) as simulation:
        simulation.topics.produce(name=ORDERS, age="now", keys=True)
        simulation.retention.allow_deletion(name=ORDERS, window="72h")
        simulation.retention.delete(name=ORDERS, with_group=False, then=35)
        with patch.object(KafkaAdmin, "_batch_at", AsyncMock(return_value=None)):
            simulation.retention.restore(name=ORDERS)
        assert simulation.kafka.topics[ORDERS].number("retention.ms") > simulation.now * 1000


def test_a_watched_hold_from_a_backup_does_not_bring_back_a_policy_that_was_replaced_after_its_release():
    with story("retention", 5) as simulation:
        retention, topic = simulation.retention, simulation.kafka.topics[ORDERS]
        retention.hold(name=ORDERS, days=None)
        simulation.gitops.back_up()
        retention.release(hold="case-0")
        retention.configure(name=ORDERS, config="compacted")
        retention.consent_as_advised(name=ORDERS)
        simulation.gitops.restore(statuses=True)
        retention.release(hold="case-0")
        assert topic.config["cleanup.policy"] == ""

        retention.configure(name=ORDERS, config="compacted")
        retention.consent_as_advised(name=ORDERS)
        assert topic.config["cleanup.policy"] == "compact"
