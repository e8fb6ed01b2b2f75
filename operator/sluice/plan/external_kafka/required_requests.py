"""Compares the requests that each feature needs with those that a Kafka cluster supports.

The results appear in the refusals of objects, and in ``doctor``.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final

from sluice.api.capabilities import Capability
from sluice.plan.text import name_items

OLDEST_KAFKA: Final = "3.1"
"""The oldest release that has all versions of requests that are needed here."""


@dataclass(frozen=True)
class KafkaOffer:
    """The API requests and versions that a Kafka cluster supports.

    Attributes:
        versions: the highest version of each request that it has, by name.
        topic_without_id: the name of a topic that has no id, if one is known.
    """

    versions: Mapping[str, int] = field(default_factory=dict)
    topic_without_id: str | None = None


@dataclass(frozen=True)
class FeatureNeeds:
    """The Kafka requests, with lowest versions, that a feature needs. ``subject``: its plural name, for messages."""

    subject: str
    requests: Mapping[str, int]
    topic_ids: bool = False


_OFFSETS: Final = {"FindCoordinator": 0, "OffsetFetch": 2, "ListOffsets": 2}
_SETTINGS: Final = {"DescribeConfigs": 1, "IncrementalAlterConfigs": 0}
_QUOTAS: Final = {"DescribeClientQuotas": 0, "AlterClientQuotas": 0}
_TRANSACTIONS: Final = dict.fromkeys(
    ("InitProducerId", "AddPartitionsToTxn", "AddOffsetsToTxn", "TxnOffsetCommit", "EndTxn"), 0
)
OWN_TOPICS: Final = FeatureNeeds(
    "Sluice's own topics", {"Fetch": 13, "Produce": 9, "ListOffsets": 2, "DescribeConfigs": 1}, topic_ids=True
)
"""The needs of the ledger, the audit log and snapshots."""
_JOURNAL: Final = OWN_TOPICS.requests
READING_SETTINGS: Final = FeatureNeeds("topic settings", {"DescribeConfigs": 1})
REPLAY_SOURCES: Final = FeatureNeeds("replays", {"Fetch": 13, "ListOffsets": 2, "DescribeConfigs": 1}, topic_ids=True)
"""The needs of a replay's source cluster, if the target is another one."""
NEEDS: Final = {
    Capability.TOPICS: FeatureNeeds("new topics", {"CreateTopics": 0}),
    Capability.TOPIC_CHANGES: FeatureNeeds("changes to a topic's config", _SETTINGS),
    Capability.REPLICA_CHANGES: FeatureNeeds("changes to a topic's replicas", {"AlterPartitionReassignments": 0}),
    Capability.ACLS: FeatureNeeds("ACLs", {"DescribeAcls": 0, "CreateAcls": 0, "DeleteAcls": 0}),
    Capability.PASSWORDS: FeatureNeeds(
        "passwords", {"DescribeUserScramCredentials": 0, "AlterUserScramCredentials": 0}
    ),
    Capability.QUOTAS: FeatureNeeds("quotas", _QUOTAS),
    Capability.LAG: FeatureNeeds("lag measurements", _OFFSETS),
    Capability.SNAPSHOTS: FeatureNeeds("offset snapshots", {**_JOURNAL, **_OFFSETS}, topic_ids=True),
    Capability.BACKPRESSURE: FeatureNeeds("backpressure limits", {**_OFFSETS, **_QUOTAS, "DescribeLogDirs": 0}),
    Capability.REPLAYS: FeatureNeeds("replays", {**_JOURNAL, **_OFFSETS, **_TRANSACTIONS}, topic_ids=True),
    Capability.REWINDS: FeatureNeeds("Rewinds", {**_JOURNAL, **_OFFSETS, "OffsetCommit": 0}, topic_ids=True),
    Capability.HOLDS: FeatureNeeds("RetentionHolds", {**_JOURNAL, **_SETTINGS}, topic_ids=True),
    Capability.DELETION_WINDOWS: FeatureNeeds("deletion windows", {**_JOURNAL, **_SETTINGS}, topic_ids=True),
    Capability.ERASURES: FeatureNeeds("Erasures", _JOURNAL, topic_ids=True),
    Capability.IMPORT: FeatureNeeds("imports", {}),
}


def find_lack(needs: FeatureNeeds, offer: KafkaOffer) -> str | None:
    """The reason that a feature can't work with this Kafka, with the remedy; None if it has all that is needed."""
    if absent := [name for name in needs.requests if name not in offer.versions]:
        return f"{needs.subject} need the {name_items('request', absent)}, which this Kafka cluster doesn't support"
    for name, lowest in needs.requests.items():
        if offer.versions[name] < lowest:
            return (
                f"{needs.subject} need Kafka {OLDEST_KAFKA} or newer, or a compatible server. These brokers support the"
                f" request {name} only up to version {offer.versions[name]}, but {lowest} is needed:"
                " upgrade the brokers"
            )
    if needs.topic_ids and offer.topic_without_id is not None:
        return (
            f"topic {offer.topic_without_id} has no id, but {needs.subject} need topic ids: raise the brokers'"
            " inter.broker.protocol.version to 2.8 or later"
        )
    return None
