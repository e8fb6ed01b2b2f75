"""Whether topics have changed is seen by what a broker answers, and by nothing else that it says."""

import pytest
from kafka.protocol.api_message import ApiMessage
from kafka.protocol.metadata import MetadataResponse

from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.settings import ConnectionSettings


class Metadata(KafkaAdmin):
    """Answers with a topic on these replicas, as a broker would that takes another for the controller each time."""

    def __init__(self, version: int, *replicas: int) -> None:
        super().__init__(ConnectionSettings(bootstrap_servers=("a:1",)))
        self.version = version
        self.replicas = list(replicas)
        self.controller = 0

    async def read_raw(self, request: ApiMessage, what: str) -> bytes:
        request.API_VERSION = self.version
        self.controller += 1
        topic = MetadataResponse.MetadataResponseTopic
        partition = topic.MetadataResponsePartition(
            partition_index=0, leader_id=1, replica_nodes=self.replicas, isr_nodes=[1], version=self.version
        )
        broker = MetadataResponse.MetadataResponseBroker(node_id=1, host="kafka-1", port=9092, version=self.version)
        answer = MetadataResponse(
            brokers=[broker],
            cluster_id="cluster",
            controller_id=self.controller,
            topics=[topic(name="orders", partitions=[partition], version=self.version)],
            version=self.version,
        )
        return bytes(answer.encode())[4:]


@pytest.mark.parametrize("version", [8, 12, 13])
async def test_topics_that_stay_as_they_are_look_the_same_whoever_is_named_as_controller(version: int) -> None:
    admin = Metadata(version, 1, 2)
    first = await admin.topics_fingerprint({"orders": []})
    assert await admin.topics_fingerprint({"orders": []}) == first
    assert await Metadata(version, 1, 3).topics_fingerprint({"orders": []}) != first
