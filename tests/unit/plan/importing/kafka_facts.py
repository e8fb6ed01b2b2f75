"""Topics and ACLs, as an import finds them in Kafka."""

from typing import Any

from sluice.plan.importing.inventory import TopicFacts
from sluice.plan.kafka_types import AclBinding


def topic(**fields: Any) -> TopicFacts:
    return TopicFacts.model_validate({"partitions": 3, "replicas": (2,), "config": {}, **fields})


def acl(principal: str, operation: str = "Read", **fields: str) -> AclBinding:
    return AclBinding("Topic", "orders", "Literal", principal, "*", operation, "Allow")._replace(**fields)
