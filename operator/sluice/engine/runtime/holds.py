"""Holds and other overrides of topics, for reconcilers that would otherwise misread, change or delete them."""

from typing import Final

from sluice.api.objects import Key
from sluice.api.topic import CLEANUP_POLICY
from sluice.api.topic_settings import normalize_value
from sluice.engine.runtime.index import Index
from sluice.journal import audit, group_snapshots, ledger
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.hold.deny_acls import EVERYBODY
from sluice.plan.hold.held_topics import HeldTopics, held_topics, hold_acls, undeletable_topics
from sluice.plan.hold.steps import has_empty_policy
from sluice.plan.kafka_types import AclBinding, ConfigValue, TopicDescription
from sluice.plan.settings.temporary_topic_overrides import Config, Overrides, OwnSettings

_KIND: Final = "RetentionHold"
_ALWAYS_PROTECTED: Final = frozenset({audit.TOPIC, ledger.TOPIC, group_snapshots.TOPIC})
"""Sluice's own topics, which always have the ACL that otherwise shows a hold."""


def all_held_topics(index: Index) -> HeldTopics:
    """The topics that RetentionHolds protect, in all clusters."""
    return held_topics(index.list(_KIND))


def all_overrides(index: Index) -> Overrides:
    """The temporary settings that holds, deletion windows and Erasures have given topics.

    Call it after reading Kafka: these objects record a topic's previous settings before they change them.
    """
    return Overrides(index.list(_KIND), index.list("DeletedTopic"), index.list("Erasure"))


def own_settings_in(index: Index, cluster: Key) -> OwnSettings:
    """A function that returns a topic's config without the temporary overrides that exist when it is called.

    A hold from a backup no longer knows the ``cleanup.policy`` that it has emptied. Then that of the Topic counts.
    """

    def own(topic: TopicDescription, config: Config) -> Config:
        settings = all_overrides(index).own(cluster, topic, config)
        for body in index.claiming(cluster, "Topic", [topic.name]):
            if has_empty_policy(settings) and (policy := (body["spec"].get("config") or {}).get(CLEANUP_POLICY)):
                settings[CLEANUP_POLICY] = ConfigValue(normalize_value(CLEANUP_POLICY, str(policy)), overridden=True)
        return settings

    return own


async def read_held_topics(admin: KafkaAdmin) -> set[str]:
    """Names of the topics that a RetentionHold's ACLs protect in Kafka. Objects from a backup may not know them all.

    Raises:
        KafkaUnreachableError: the cluster doesn't answer.
    """
    try:
        return undeletable_topics(await admin.describe_acls(EVERYBODY)) - _ALWAYS_PROTECTED
    except KafkaRefusedError:  # there are no ACLs, or Sluice is no super user: then Kafka itself refuses it
        return set()


def hold_acls_in(index: Index, cluster: Key) -> set[AclBinding]:
    """The ACLs that RetentionHolds have created in a cluster."""
    return hold_acls(index.of_cluster(cluster, _KIND))
