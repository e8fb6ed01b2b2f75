"""Requests on a listener without authentication whose User has ``All`` on everything, and whether Kafka allows them.

The topics `EXISTING_TOPICS`, ``__consumer_offsets`` and ``__transaction_state`` have to exist.
"""

from collections.abc import Awaitable, Callable, Mapping
from typing import Final, NamedTuple

from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError, KafkaRefusedError
from sluice.plan.kafka_types import AclBinding, NewTopic, TopicPartition

EXISTING_TOPICS: Final = ("orders", "sluice-probe")
CLUSTER: Final = "kafka-cluster"
_ACL: Final = AclBinding("Topic", "orders", "Literal", "User:guest", "*", "Read", "Allow")
_ORDERS: Final = TopicPartition("orders", 0)


class OpenListenerCase(NamedTuple):
    """A request, with the operation and the resource that Kafka's authorizer is asked about."""

    request: str
    operation: str
    resource: str
    name: str
    allowed: bool


def _cases(
    request: str, operation: str, resource: str, allowed: tuple[str, ...], denied: tuple[str, ...]
) -> list[OpenListenerCase]:
    return [OpenListenerCase(request, operation, resource, name, name in allowed) for name in (*allowed, *denied)]


def _on_cluster(request: str, operation: str, *, allowed: bool) -> OpenListenerCase:
    return OpenListenerCase(request, operation, "Cluster", CLUSTER, allowed)


_PROTECTED: Final = ("sluice-probe", "__consumer_offsets", "__transaction_state")
_ORDINARY: Final = ("_schemas", "__debezium-heartbeat.shop", "sluice", "shop-sluice-changelog")
_RESERVED: Final = (
    "sluice-replay-ledger",
    "__share_group_state",
    "__share.group.state",
    "__remote_log_metadata",
)
_OWN_GROUPS: Final = ("sluice-replay-0123456789ab", "sluice-archive.demo", "sluice-probe-0")
CASES: Final = (
    *_cases("CreateTopics", "Create", "Topic", _ORDINARY, _RESERVED),
    *_cases("DeleteTopics", "Delete", "Topic", _ORDINARY, _PROTECTED),
    *_cases("Metadata", "Describe", "Topic", ("orders",), (*_PROTECTED, "__cluster_metadata")),
    *_cases("CreatePartitions", "Alter", "Topic", ("orders",), _PROTECTED),
    *_cases("IncrementalAlterConfigs", "AlterConfigs", "Topic", ("orders",), _PROTECTED),
    *_cases("OffsetCommit", "Read", "Group", ("billing",), _OWN_GROUPS),
    *_cases("DeleteGroups", "Delete", "Group", ("billing",), _OWN_GROUPS),
    *_cases("DescribeTransactions", "Describe", "TransactionalId", ("billing-0",), ("sluice-replay-0123456789ab-0",)),
    _on_cluster("DescribeConfigs", "DescribeConfigs", allowed=True),
    _on_cluster("DescribeLogDirs", "Describe", allowed=True),
    _on_cluster("ListPartitionReassignments", "Describe", allowed=True),
    _on_cluster("DescribeQuorum", "Describe", allowed=True),
    _on_cluster("DescribeAcls", "Describe", allowed=False),
    _on_cluster("DescribeUserScramCredentials", "Describe", allowed=False),
    _on_cluster("CreateAcls", "Alter", allowed=False),
    _on_cluster("DeleteAcls", "Alter", allowed=False),
    _on_cluster("AlterUserScramCredentials", "Alter", allowed=False),
    _on_cluster("AlterPartitionReassignments", "Alter", allowed=False),
    _on_cluster("ElectLeaders", "Alter", allowed=False),
    _on_cluster("UnregisterBroker", "Alter", allowed=False),
    _on_cluster("UpdateFeatures", "Alter", allowed=False),
    _on_cluster("AlterClientQuotas", "AlterConfigs", allowed=False),
    _on_cluster("AlterBrokerConfigs", "AlterConfigs", allowed=False),
)

_REQUESTS: Final[Mapping[str, Callable[[KafkaAdmin, str], Awaitable[object]]]] = {
    "CreateTopics": lambda admin, name: admin.create_topics([NewTopic(name, 1, 1)]),
    "DeleteTopics": lambda admin, name: admin.delete_topics([name]),
    "Metadata": lambda admin, name: admin.describe_topics([name]),
    "CreatePartitions": lambda admin, name: admin.create_partitions({name: 5}),
    "IncrementalAlterConfigs": lambda admin, name: admin.alter_topic_configs({name: {"retention.ms": "86400000"}}),
    "OffsetCommit": lambda admin, name: admin.alter_group_offsets(name, {_ORDERS: 0}),
    "DeleteGroups": lambda admin, name: admin.delete_group(name),
    "DescribeTransactions": lambda admin, name: admin.require_all_transactions_visible(name),
    "DescribeConfigs": lambda admin, _: admin.describe_broker_defaults(),
    "DescribeLogDirs": lambda admin, _: admin.check_log_dirs(),
    "ListPartitionReassignments": lambda admin, _: admin.list_reassignments(),
    "DescribeQuorum": lambda admin, _: admin.describe_quorum(),
    "DescribeAcls": lambda admin, _: admin.describe_acls(),
    # By name, because Kafka never responds to a request for all users that it denies.
    "DescribeUserScramCredentials": lambda admin, _: admin.describe_passwords(["guest"]),
    "CreateAcls": lambda admin, _: admin.create_acls([_ACL]),
    "DeleteAcls": lambda admin, _: admin.delete_acls([_ACL]),
    "AlterUserScramCredentials": lambda admin, _: admin.upsert_scram("guest", "a password"),
    "AlterPartitionReassignments": lambda admin, _: admin.reassign({_ORDERS: None}),
    "ElectLeaders": lambda admin, _: admin.elect_preferred([_ORDERS]),
    "UnregisterBroker": lambda admin, _: admin.unregister_broker(999),
    "UpdateFeatures": lambda admin, _: admin.raise_feature("group.version", 1),
    "AlterClientQuotas": lambda admin, _: admin.alter_user_quotas("guest", {"producer_byte_rate": 1e9}),
    "AlterBrokerConfigs": lambda admin, _: admin.alter_broker_configs({"message.max.bytes": "2000000"}),
}


async def is_allowed(admin: KafkaAdmin, request: str, name: str = CLUSTER) -> bool:
    """Send a request, and return whether Kafka has allowed it. Errors other than a denial are raised."""
    try:
        result = await _REQUESTS[request](admin, name)
        if isinstance(result, dict):
            for outcome in result.values():
                if isinstance(outcome, KafkaError):
                    raise outcome
    except KafkaRefusedError as error:
        if str(error.code).endswith("AUTHORIZATION_FAILED"):
            return False
        raise
    return True
