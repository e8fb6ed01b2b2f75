"""No request asks Kafka for more metadata records than it takes from one, however many topics are due at once."""

from typing import Any, Final

import pytest
from kafka.protocol.admin import CreatePartitionsResponse, CreateTopicsResponse, IncrementalAlterConfigsResponse

from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import NewTopic

LIMIT: Final = 10_000
"""Kafka's ``MAX_RECORDS_PER_USER_OP``."""
NAMES: Final = [f"topic-{number}" for number in range(1_000)]


@pytest.fixture
def sent(monkeypatch: pytest.MonkeyPatch) -> list[Any]:
    """Requests that a client has sent; each is answered with success."""
    requests: list[Any] = []

    async def write(_: KafkaAdmin, request: Any, what: str, **__: Any) -> Any:
        requests.append(request)
        match what:
            case "create topics":
                made = CreateTopicsResponse.CreatableTopicResult
                return CreateTopicsResponse(topics=[made(name=topic.name) for topic in request.topics])
            case "add partitions":
                grown = CreatePartitionsResponse.CreatePartitionsTopicResult
                return CreatePartitionsResponse(results=[grown(name=topic.name) for topic in request.topics])
        changed = IncrementalAlterConfigsResponse.AlterConfigsResourceResponse
        return IncrementalAlterConfigsResponse(
            responses=[changed(resource_name=one.resource_name) for one in request.resources]
        )

    monkeypatch.setattr(KafkaAdmin, "write", write)
    return requests


@pytest.fixture
def admin() -> KafkaAdmin:
    return KafkaAdmin(ConnectionSettings(bootstrap_servers=("nowhere:9092",)))


async def test_new_topics_count_with_their_partitions_and_configuration(admin: KafkaAdmin, sent: list[Any]) -> None:
    config = tuple((f"key-{number}", "1") for number in range(4))
    results = await admin.create_topics([NewTopic(name, 6, 3, config) for name in NAMES])
    assert results == dict.fromkeys(NAMES)
    records = [sum(1 + topic.num_partitions + len(topic.configs) for topic in request.topics) for request in sent]
    assert sum(records) == 11_000
    assert max(records) <= LIMIT


async def test_new_partitions_count(admin: KafkaAdmin, sent: list[Any]) -> None:
    assert await admin.create_partitions(dict.fromkeys(NAMES, 30)) == dict.fromkeys(NAMES)
    assert max(sum(topic.count for topic in request.topics) for request in sent) <= LIMIT


async def test_changed_keys_count(admin: KafkaAdmin, sent: list[Any]) -> None:
    changes = {f"key-{number}": "1" for number in range(12)}
    assert await admin.alter_topic_configs(dict.fromkeys(NAMES, changes)) == dict.fromkeys(NAMES)
    assert max(sum(len(one.configs) for one in request.resources) for request in sent) <= LIMIT


async def test_a_topic_that_is_too_large_for_any_request_holds_up_no_other(admin: KafkaAdmin, sent: list[Any]) -> None:
    await admin.create_topics([NewTopic("small", 1, 1), NewTopic("huge", 20_000, 1), NewTopic("other", 1, 1)])
    assert [[topic.name for topic in request.topics] for request in sent] == [["small"], ["huge"], ["other"]]
