"""A deleted topic is restored from brokers that answer in part."""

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
