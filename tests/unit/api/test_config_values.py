"""Values of Kafka's configuration as people write them in YAML."""

from typing import Any

import pytest
import yaml
from pydantic import ValidationError

from sluice.api.cluster import MessagingClusterSpec
from sluice.api.topic import TopicSpec


def topic(config: str) -> TopicSpec:
    said: dict[str, Any] = {"clusterRef": {"name": "demo"}, "config": yaml.safe_load(config)}
    return TopicSpec.model_validate(said)


def test_whole_numbers_mean_the_same_with_and_without_quotes() -> None:
    assert topic("{retention.ms: 604800000}") == topic('{retention.ms: "604800000"}')
    cluster = {"external": {"bootstrapServers": ["a:1"]}, "config": {"log.retention.ms": -1}}
    assert MessagingClusterSpec.model_validate(cluster).config == {"log.retention.ms": "-1"}


@pytest.mark.parametrize("value", ["false", "0.5", "[1]", "null"])
def test_what_the_api_server_refuses_without_quotes_is_refused_here_too(value: str) -> None:
    with pytest.raises(ValidationError):
        topic(f"{{preallocate: {value}}}")
