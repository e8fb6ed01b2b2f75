"""The state in Kafka of held topics, and of the Deny ACLs that protect them."""

import asyncio
from collections.abc import Collection, Mapping, Sequence
from collections.abc import Set as AbstractSet
from dataclasses import dataclass, replace
from typing import Final

from sluice.api.topic import RETENTION_KEYS
from sluice.engine.runtime.serving_brokers import list_serving_brokers
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import NO_ACLS, KafkaError, KafkaRefusedError
from sluice.kafka.feature_support import require_support
from sluice.plan.external_kafka.required_requests import READING_SETTINGS
from sluice.plan.hold.deny_acls import EVERYBODY, cluster_deny_acls, has_acls_on_resources, topic_deny_acls
from sluice.plan.hold.messages import LOCKOUT
from sluice.plan.hold.steps import HoldFacts, has_empty_policy
from sluice.plan.kafka_types import AclBinding, ConfigValue, TopicPartition
from sluice.plan.replay.ledger_key import run_of_user
from sluice.plan.topic.record_lifetime import REMOTE_STORAGE

_KEYS: Final = sorted({*RETENTION_KEYS, REMOTE_STORAGE})


@dataclass(frozen=True)
class HoldObservation:
    """One reading of a cluster's held topics and Deny ACLs from its brokers.

    Attributes:
        facts: the inputs of decisions.
        errors: by topic, why Kafka didn't describe it.
        why_watched: why Sluice can create no ACLs in this Kafka, and only watches the topics.
        binds_sluice: whether Deny ACLs for ``User:*`` would apply to Sluice, too.
        agreed: whether all brokers say the same about which topics have an empty ``cleanup.policy``.
    """

    facts: HoldFacts
    errors: Mapping[str, KafkaError]
    why_watched: str = ""
    binds_sluice: bool = False
    agreed: bool = True

    def error_of(self, names: Collection[str]) -> KafkaError | None:
        """Kafka's error for one of these topics, or None. A topic that Kafka didn't describe may still exist."""
        return next((self.errors[name] for name in names if name in self.errors), None)

    def without_acls(self, why: str, *, binds_sluice: bool = False) -> HoldObservation:
        """A copy that says why Sluice can't protect the topics with ACLs."""
        return replace(self, facts=replace(self.facts, rules_allowed=False), why_watched=why, binds_sluice=binds_sluice)


async def observe_held_topics(
    admin: KafkaAdmin, names: Collection[str], ours: AbstractSet[AclBinding], *, external: bool
) -> HoldObservation:
    """Read the topics' settings and the Deny ACLs for ``User:*`` from every broker.

    ``ours`` are the ACLs that holds have created; ``external`` is whether somebody other than Sluice runs the cluster.

    Raises:
        KafkaUnreachableError: the cluster doesn't answer.
        KafkaRefusedError: Sluice may no longer see the ACLs that it has created.
    """
    await require_support(admin, READING_SETTINGS)
    described = await admin.each_topic(sorted(names))
    nodes = await list_serving_brokers(admin)
    keys = dict.fromkeys(described.found, _KEYS)
    answers = await asyncio.gather(*(admin.each_topic_config(keys, node=node) for node in nodes))
    configs = answers[0]
    # Brokers learn of a change with a delay, so they may disagree about the cleanup policies for a moment.
    agreed = all(_list_policies(answer.found) == _list_policies(configs.found) for answer in answers[1:])
    topics = {name: topic for name, topic in described.found.items() if name in configs.found}
    observed = HoldObservation(
        HoldFacts(topics=topics, config=configs.found), {**described.errors, **configs.errors}, agreed=agreed
    )

    try:
        # ``denied`` are the ACLs that all brokers have, and ``known`` are those that at least one broker has.
        denied, known = await _read_deny_acls(admin, nodes)
        others = await admin.describe_acls() if external else set[AclBinding]()
    except KafkaRefusedError as error:
        if error.code in NO_ACLS:
            return observed.without_acls("this Kafka cluster has no authorizer")
        if ours:
            raise
        return observed.without_acls("it isn't allowed to read this Kafka cluster's ACLs")
    # Asked after the ACLs were read, so the answer reflects all ACLs that every broker knows.
    cluster = await admin.describe_cluster()
    observed = replace(observed, facts=replace(observed.facts, denied=denied, known=known))
    if not (cluster.may_alter and cluster.may_alter_configs):
        return observed.without_acls(
            "it isn't a super user of this Kafka cluster (or Kafka doesn't report whether it is), so ACLs that deny "
            "an operation to all users would also apply to Sluice",
            binds_sluice=True,
        )
    return _without_lockout(observed, names, others) if external else observed


def _without_lockout(
    observed: HoldObservation, names: Collection[str], acls: Collection[AclBinding]
) -> HoldObservation:
    """Exclude resources that have no ACLs: Kafka may allow everybody there, and the first ACL would lock clients out.

    The ACLs of holds count, too: a hold stays enforced when the other ACLs are deleted.
    """
    others = [acl for acl in acls if run_of_user(acl.principal.removeprefix("User:")) is None]
    if not has_acls_on_resources(cluster_deny_acls(), others):
        return observed.without_acls(f"this Kafka cluster has no ACLs on the Cluster resource, and {LOCKOUT}")
    unruled = frozenset(name for name in names if not has_acls_on_resources(topic_deny_acls(name), others))
    return replace(observed, facts=replace(observed.facts, unruled=unruled))


async def first_offsets(admin: KafkaAdmin, facts: HoldFacts) -> dict[str, int]:
    """By topic, the sum of its partitions' first offsets; topics with a partition that doesn't answer are left out."""
    partitions = {
        name: [TopicPartition(name, part.id) for part in topic.partitions] for name, topic in facts.topics.items()
    }
    offsets = (await admin.each_earliest_offset([place for places in partitions.values() for place in places])).found
    known = {name: places for name, places in partitions.items() if all(place in offsets for place in places)}
    return {name: sum(offsets[place] for place in places) for name, places in known.items()}


def _list_policies(configs: Mapping[str, Mapping[str, ConfigValue]]) -> dict[str, bool]:
    """For each topic, whether its cleanup policy is empty."""
    return {name: has_empty_policy(config) for name, config in configs.items()}


async def _read_deny_acls(
    admin: KafkaAdmin, nodes: Sequence[int | None]
) -> tuple[frozenset[AclBinding], frozenset[AclBinding]]:
    """The Deny ACLs for ``User:*`` that all brokers know, and those that at least one broker knows."""
    answers = await asyncio.gather(*(admin.describe_acls(EVERYBODY, node=node) for node in nodes))
    denied = [{acl for acl in answer if acl.permission == "Deny"} for answer in answers]
    return frozenset(set.intersection(*denied)), frozenset(set.union(*denied))
