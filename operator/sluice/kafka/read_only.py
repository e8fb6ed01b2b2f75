"""Blocks requests that would change a read-only cluster. Every client checks every request here.

It knows the requests that change nothing, and refuses all others: a new kind of request is refused until it is listed.
"""

from typing import TYPE_CHECKING, Final

from kafka.protocol.metadata import CoordinatorType, MetadataRequest

from sluice.api.reasons import Reason
from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError
from sluice.kafka.settings import ConnectionSettings

if TYPE_CHECKING:
    from sluice.kafka.admin.requests import RequestChannel

FIND_COORDINATOR: Final = 10
READS: Final[dict[int, str]] = {
    1: "Fetch",
    2: "ListOffsets",
    3: "Metadata",
    9: "OffsetFetch",
    FIND_COORDINATOR: "FindCoordinator",
    15: "DescribeGroups",
    16: "ListGroups",
    17: "SaslHandshake",
    18: "ApiVersions",
    29: "DescribeAcls",
    32: "DescribeConfigs",
    35: "DescribeLogDirs",
    36: "SaslAuthenticate",
    46: "ListPartitionReassignments",
    48: "DescribeClientQuotas",
    50: "DescribeUserScramCredentials",
    55: "DescribeQuorum",
    60: "DescribeCluster",
    61: "DescribeProducers",
    65: "DescribeTransactions",
    66: "ListTransactions",
    69: "ConsumerGroupDescribe",
    75: "DescribeTopicPartitions",
    77: "ShareGroupDescribe",
    89: "StreamsGroupDescribe",
    90: "DescribeShareGroupOffsets",
}
"""Requests that change nothing, by their keys in Kafka's protocol."""
CODE: Final = "READ_ONLY"
"""Error code of Sluice's own refusal, where other errors have Kafka's."""
_UNKNOWN_TOPIC: Final = 3
_COORDINATED_BY: Final = {
    CoordinatorType.GROUP: "__consumer_offsets",
    CoordinatorType.TRANSACTION: "__transaction_state",
}


def require_permitted(settings: ConnectionSettings, api_key: int, what: str) -> None:
    """Check that a request may be sent to the cluster of these settings.

    Raises:
        KafkaRefusedError: the cluster is read-only, and the request isn't known to change nothing.
    """
    if settings.read_only and api_key not in READS:
        raise KafkaRefusedError(
            Reason.READ_ONLY,
            f"{what}: Sluice didn't send the request, because the MessagingCluster has spec.external.readOnly: true."
            " To allow changes, set it to false",
            code=CODE,
        )


async def find_coordinator_error(channel: RequestChannel, kind: CoordinatorType) -> KafkaUnreachableError | None:
    """Return an error if looking up a coordinator would change a read-only cluster, and otherwise None.

    The lookup makes Kafka create the coordinators' internal topic if it is missing. Some services only hide that topic,
    so the lookup is also allowed if a broker lists any group.
    """
    if not channel.settings.read_only:
        return None
    from kafka.protocol.admin import ListGroupsRequest  # late: a search needs none of that package

    name = _COORDINATED_BY[kind]
    topic = MetadataRequest.MetadataRequestTopic(name=name)
    response = await channel.read(MetadataRequest(topics=[topic], allow_auto_topic_creation=False), f"topic {name}")
    if not any(topic_metadata.error_code == _UNKNOWN_TOPIC for topic_metadata in response.topics):
        return None
    if kind is CoordinatorType.GROUP:
        for broker in await channel.broker_ids():
            listed = await channel.read(ListGroupsRequest(), "groups", node=broker)
            if listed.groups:
                return None
    return KafkaUnreachableError(
        f"topic {name} doesn't exist in this Kafka cluster yet. Sluice doesn't look up a coordinator, because the"
        " lookup would create the topic and spec.external.readOnly is true. Kafka creates the topic when the first"
        " client needs it",
        code=CODE,
    )
