"""The changes of a topic that wait while a broker ignores the cluster's settings.

Kafka may place new partitions on such a broker, which would delete their records by its own retention. It can't be
cordoned (KIP-1066), since that is a dynamic setting too. It also reports its own retention as that of every topic that
inherits one, so a change that deletes records on the other brokers could look harmless, and need no confirmation.
"""

from dataclasses import replace
from typing import Final

from sluice.api.topic import RETENTION_KEYS
from sluice.plan.topic.changes import ObservedTopic, TopicChanges

_UNLIMITED: Final = "-1"


def limit_while_ignored(plan: TopicChanges, observed: ObservedTopic, *, has_overrides: bool) -> TopicChanges:
    """The part of a plan that may be applied while a broker ignores the cluster's settings; ``plan`` itself if all.

    Args:
        has_overrides: whether the topic has temporary settings, such as a hold's. They protect records, and never wait.
    """
    if plan.create or (not has_overrides and _depends_on_default_retention(plan, observed)):
        return TopicChanges()
    return replace(plan, partitions=None) if plan.partitions else plan


def _depends_on_default_retention(plan: TopicChanges, observed: ObservedTopic) -> bool:
    """Whether a limit of retention replaces the brokers' default, or is replaced by it."""
    own = {key for key, setting in observed.config.items() if setting.overridden}
    return any(
        value is None or (key not in own and value != _UNLIMITED)
        for key, value in plan.config.items()
        if key in RETENTION_KEYS
    )
