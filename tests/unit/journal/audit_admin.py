"""A stub of the admin client of a cluster that has an audit topic."""

from typing import Any

from sluice.journal.audit import TOPIC
from sluice.kafka.errors import KafkaError
from sluice.plan.external_kafka.required_requests import OWN_TOPICS
from sluice.plan.kafka_types import AclBinding, ConfigValue, NewTopic, PartitionDescription, TopicDescription

KEPT = {"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1", "min.insync.replicas": "2"}


class Admin:
    """A cluster whose audit topic has some configuration."""

    spec_brokers = None
    settings = None

    def __init__(self, problem: KafkaError | None = None, **config: str) -> None:
        self.config = KEPT | {key.replace("_", "."): value for key, value in config.items()}
        self.problem = problem
        self.acls: set[AclBinding] = set()
        self.did: list[str] = []

    async def list_versions(self) -> dict[str, int]:
        return dict(OWN_TOPICS.requests)

    async def describe_topics(self, _: list[str]) -> dict[str, TopicDescription]:
        return {
            TOPIC: TopicDescription(
                TOPIC, "id", (PartitionDescription(id=0, leader=0, leader_epoch=0, replicas=(0, 1, 2), isr=(0, 1, 2)),)
            )
        }

    async def describe_topic_configs(self, keys: dict[str, Any]) -> dict[str, dict[str, ConfigValue]]:
        return {
            TOPIC: {key: ConfigValue(self.config[key], overridden=True) for key in keys[TOPIC] if key in self.config}
        }

    async def create_topics(self, _: list[NewTopic]) -> dict[str, None]:
        raise AssertionError("it is there")

    async def alter_topic_configs(self, changes: dict[str, dict[str, str]]) -> dict[str, KafkaError | None]:
        if self.problem is None:
            self.config |= changes[TOPIC]
            self.did.append("altered")
        return {TOPIC: self.problem}

    async def describe_acls(self, principal: str) -> set[AclBinding]:
        return {acl for acl in self.acls if acl.principal == principal}

    async def create_acls(self, acls: list[AclBinding]) -> None:
        self.acls |= set(acls)
        self.did.append("denied")
