"""Checks that a Kafka cluster supports what a feature needs, before anything is changed for that feature."""

import uuid
from collections.abc import Iterable
from typing import Final

from sluice.api.capabilities import Capability
from sluice.api.reasons import Reason
from sluice.kafka.admin.topics import TopicAdmin
from sluice.kafka.errors import NOT_OFFERED, KafkaRefusedError
from sluice.plan.external_kafka.required_requests import NEEDS, FeatureNeeds, KafkaOffer, find_lack
from sluice.plan.kafka_types import TopicDescription, format_kafka_id

_EVERYWHERE: Final = "__consumer_offsets"
"""A topic that a cluster has once a group has committed something. Some hide it."""
_NO_IDS: Final = frozenset({"", format_kafka_id(uuid.UUID(int=0))})


async def read_offer(admin: TopicAdmin, topics: Iterable[TopicDescription] | None = None) -> KafkaOffer:
    """Read the request versions that a Kafka supports, and whether ``topics`` (default: an internal one) have ids."""
    if topics is None:
        topics = (await admin.each_topic([_EVERYWHERE])).found.values()
    return KafkaOffer(await admin.list_versions(), next((topic.name for topic in topics if topic.id in _NO_IDS), None))


async def require_support(
    admin: TopicAdmin, what: Capability | FeatureNeeds, topics: Iterable[TopicDescription] | None = None
) -> None:
    """Check that a Kafka supports a feature. ``topics`` are used to check for topic ids.

    Raises:
        KafkaRefusedError: this Kafka lacks something that the feature needs.
        KafkaUnreachableError: nobody answers.
    """
    if (refusal := await find_support_error(admin, what, topics)) is not None:
        raise refusal


async def find_support_error(
    admin: TopicAdmin, what: Capability | FeatureNeeds, topics: Iterable[TopicDescription] | None = None
) -> KafkaRefusedError | None:
    """The refusal that says what a Kafka lacks for a feature; None if it lacks nothing."""
    needs = what if isinstance(what, FeatureNeeds) else NEEDS[what]
    lack = find_lack(needs, await read_offer(admin, topics if needs.topic_ids else ()))
    return None if lack is None else KafkaRefusedError(Reason.KAFKA_REFUSED, lack, code=NOT_OFFERED)
