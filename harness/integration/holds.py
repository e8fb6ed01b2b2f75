"""Helpers for tests of RetentionHolds: a Kafka cluster that deletes records immediately, and a user with all ACLs."""

from collections.abc import Callable, Iterable, Mapping
from typing import Any, Final

from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, ResourceType

from harness.servers.kafka import KafkaCluster
from sluice.plan.kafka_types import AclBinding

BROKER: Final = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
    "log.retention.check.interval.ms": "1000",
    "log.initial.task.delay.ms": "100",
    "log.cleaner.backoff.ms": "100",
}
"""Settings of brokers with an authorizer, which delete what may go every second."""
PASSWORD: Final = "of-a-test"
_RESOURCES: Final = {"Topic": "*", "Group": "*", "Cluster": "kafka-cluster", "TransactionalId": "*"}


def every_right(user: str, resources: Iterable[str] = _RESOURCES) -> list[AclBinding]:
    """ACLs that allow a user everything on these kinds of resources."""
    return [AclBinding(kind, _RESOURCES[kind], "Literal", f"User:{user}", "*", "All", "Allow") for kind in resources]


def admin_of(kafka: KafkaCluster, user: str) -> AdminClient:
    """librdkafka's admin client for a user who has `PASSWORD`."""
    assert kafka.ca is not None
    return AdminClient(
        {
            "bootstrap.servers": kafka.bootstrap_of("SCRAM"),
            "security.protocol": "SASL_SSL",
            "sasl.mechanism": "SCRAM-SHA-512",
            "sasl.username": user,
            "sasl.password": PASSWORD,
            "ssl.ca.pem": kafka.ca.ca_pem,
            "log_level": 0,
        }
    )


def config_of(kind: ResourceType, name: str, changes: Mapping[str, str], how: AlterConfigOpType) -> ConfigResource:
    """An incremental change of a configuration."""
    entries = [ConfigEntry(key, value, incremental_operation=how) for key, value in changes.items()]
    return ConfigResource(kind, name, incremental_configs=entries)


def tried(request: Callable[[], Mapping[Any, Any]]) -> bool:
    """Whether Kafka did what an admin client asked; False if a permission was missing. Other errors are raised."""
    try:
        for future in request().values():
            future.result(60)
    except KafkaException as error:
        if "authorization" not in str(error).lower():
            raise
        return False
    return True
