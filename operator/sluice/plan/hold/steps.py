"""Decides the next step of a cluster's holds from Kafka's state and the holds' statuses.

So the operator may die after any step. To hold a topic: record its ``cleanup.policy``, create the ACLs against its
deletion, then empty the policy. To free it: the same backwards.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from itertools import chain

from sluice.api.objects import Key
from sluice.api.retention_hold import HeldTopic
from sluice.api.topic import CLEANUP_POLICY
from sluice.plan.hold.deny_acls import TRIAL, cluster_deny_acls, topic_deny_acls
from sluice.plan.kafka_types import AclBinding, ConfigValue, TopicDescription
from sluice.plan.topic.record_lifetime import policies_in


@dataclass(frozen=True)
class HoldMemory:
    """The part of a hold's status that its end needs: the topics' previous policies, and the operations denied."""

    topics: Mapping[str, HeldTopic] = field(default_factory=dict)
    on_cluster: frozenset[str] = frozenset()

    @cached_property
    def rules(self) -> frozenset[AclBinding]:
        """The ACLs that Sluice has created for the hold, or is about to create. Every other hold reads them too."""
        return frozenset(cluster_deny_acls(self.on_cluster)).union(
            *(topic_deny_acls(name, topic.denied) for name, topic in self.topics.items())
        )


@dataclass(frozen=True)
class HoldState:
    """A RetentionHold as input of `next_hold_step`.

    Attributes:
        topics: empty if the hold is over or refused.
        is_frozen: its memory has to remain as it is. Such a hold has only topics that it remembers.
    """

    key: Key
    topics: frozenset[str]
    memory: HoldMemory
    is_frozen: bool = False


@dataclass(frozen=True, kw_only=True)
class HoldFacts:
    """The observed state in Kafka of the topics that holds name, and of Deny ACLs.

    Attributes:
        topics: the topics that exist.
        config: the retention settings of each topic.
        denied: Deny ACLs for ``User:*`` that all brokers know.
        known: Deny ACLs for ``User:*`` that any broker knows.
        rules_allowed: whether such ACLs can be created, and be removed again.
        unruled: topics without any ACL, where a first ACL could lock out all clients.
        unchangeable: topics whose ``cleanup.policy`` Kafka has refused to change. They keep their ACLs.
        inherited: on a promoted standby, the ``cleanup.policy`` that topics had before the previous primary held them.
    """

    topics: Mapping[str, TopicDescription]
    config: Mapping[str, Mapping[str, ConfigValue]]
    denied: frozenset[AclBinding] = frozenset()
    known: frozenset[AclBinding] = frozenset()
    rules_allowed: bool = True
    unruled: frozenset[str] = frozenset()
    inherited: Mapping[str, str] = field(default_factory=dict)
    unchangeable: frozenset[str] = frozenset()

    def enforces(self, name: str) -> bool:
        """Whether ACLs can make Kafka itself enforce a hold on this topic."""
        return self.rules_allowed and name not in self.unruled

    def rules(self, names: Iterable[str]) -> set[AclBinding]:
        """The Deny ACLs, on the topics and on the cluster, that holding these topics takes."""
        on_topics = set(chain.from_iterable(topic_deny_acls(name) for name in names if self.enforces(name)))
        return on_topics | cluster_deny_acls() if on_topics else on_topics


@dataclass(frozen=True)
class HoldStep:
    """One change for holds: statuses to write, Deny ACLs to create or delete, or a ``cleanup.policy`` by topic."""

    memories: Mapping[Key, HoldMemory] = field(default_factory=dict)
    deny: Sequence[AclBinding] = ()
    allow: Sequence[AclBinding] = ()
    config: Mapping[str, str | None] = field(default_factory=dict)


def next_hold_step(holds: Sequence[HoldState], facts: HoldFacts, kept: Collection[str] = ()) -> HoldStep | None:
    """Decide the next change for a cluster's holds; None if Kafka is in the state that they require.

    ``kept`` are the topics of holds that only another release can parse. They stay held, whichever holds end.
    """
    wanted = frozenset(kept).union(facts.unchangeable, *(hold.topics for hold in holds))
    return _step_to_hold(holds, facts, wanted) or _step_to_free(holds, facts, wanted)


def _step_to_hold(holds: Sequence[HoldState], facts: HoldFacts, wanted: Collection[str]) -> HoldStep | None:
    """The next change that puts holds in place, or None if they are all in place. ``wanted``: the topics to hold.

    First, each hold records in its status (its *memory*) what it is going to change, so that this can be undone. Next,
    the Deny ACLs are created. Finally, ``cleanup.policy`` is emptied, which stops retention and compaction.
    """
    changed_memories = {}
    for hold in holds:
        memory = _memory_to_hold(hold, holds, facts)
        if memory != hold.memory:
            changed_memories[hold.key] = memory
    if changed_memories:
        return HoldStep(memories=changed_memories)

    missing_acls = facts.rules(wanted) - facts.denied
    # One ACL on the cluster goes first, as a test that Sluice won't lock itself out with the others.
    if missing_test_acls := missing_acls & cluster_deny_acls([TRIAL]):
        return HoldStep(deny=sorted(missing_test_acls))
    if missing_acls:
        return HoldStep(deny=sorted(missing_acls))

    changeable = sorted((facts.topics.keys() & wanted) - facts.unchangeable)
    config = {name: "" for name in changeable if not has_empty_policy(facts.config[name])}
    return HoldStep(config=config) if config else None


def _step_to_free(holds: Sequence[HoldState], facts: HoldFacts, wanted: Collection[str]) -> HoldStep | None:
    """The next change for topics that are no longer ``wanted`` by any hold, or None if nothing is left to undo.

    First, their cleanup policies are restored. Next, the Deny ACLs that Sluice created for them are removed. Finally,
    the holds drop these topics from the record in their status (their *memory*).
    """
    if config := _find_policies_to_restore(holds, facts, wanted):
        return HoldStep(config=config)
    own_acls = set[AclBinding]().union(*(hold.memory.rules for hold in holds))
    if surplus := (own_acls - facts.rules(wanted)) & facts.known:
        return HoldStep(allow=sorted(surplus))
    memories = {}
    for hold in holds:
        memory = _memory_once_free(hold, facts)
        if memory != hold.memory:
            memories[hold.key] = memory
    return HoldStep(memories=memories) if memories else None


def _find_policies_to_restore(
    holds: Sequence[HoldState], facts: HoldFacts, wanted: Collection[str]
) -> dict[str, str | None]:
    """The previous cleanup policy of each freed topic that still has the empty one; None for the brokers' default."""
    freed = {name: topic for hold in holds for name, topic in hold.memory.topics.items() if name not in wanted}
    policies: dict[str, str | None] = {}
    for name, topic in sorted(freed.items()):
        if name not in facts.topics or not has_empty_policy(facts.config[name]):
            continue
        if not topic.overridden:
            policies[name] = None
        elif topic.cleanup_policy:
            policies[name] = topic.cleanup_policy
    return policies


def has_empty_policy(config: Mapping[str, ConfigValue]) -> bool:
    """Whether the topic overrides ``cleanup.policy`` with an empty value, so that Kafka removes no records."""
    policy = config.get(CLEANUP_POLICY)
    return policy is not None and policy.overridden and not policy.value


def _memory_to_hold(hold: HoldState, holds: Iterable[HoldState], facts: HoldFacts) -> HoldMemory:
    """The state that the hold must record before anything is changed for it.

    Any hold of a topic may be the last to end, so each records the topic's previous state. ACLs that exist already, and
    that no hold remembers, are somebody else's: they stay at the end. But if a topic has everything that a hold sets,
    its hold has lost its status, as in a restore from a backup.
    """
    if not hold.topics or hold.is_frozen:
        return hold.memory
    memories = [hold.memory, *(other.memory for other in holds)]
    own_acls = _find_own_acls(hold, memories, facts)
    topics = dict(hold.memory.topics)
    for name in sorted(hold.topics):
        held = _recall_held_topic(name, hold, memories, facts)
        if held is not None:
            denied = {acl.operation for acl in own_acls & topic_deny_acls(name)}
            denied.update(_denied_operations(hold, name))
            topics[name] = held.model_copy(update={"denied": sorted(denied)})
    denied_on_cluster = {acl.operation for acl in own_acls & cluster_deny_acls()}
    return HoldMemory(topics, hold.memory.on_cluster | denied_on_cluster)


def _find_own_acls(hold: HoldState, memories: Sequence[HoldMemory], facts: HoldFacts) -> set[AclBinding]:
    """The ACLs that a hold needs, and that Sluice has created or is about to create. Only those are removed later.

    ``memories`` are the records in the statuses of all holds, and ``facts.known`` are the Deny ACLs that exist.
    """
    created = set[AclBinding]().union(*(memory.rules for memory in memories))
    for name in hold.topics & facts.topics.keys():
        is_forgotten = all(name not in memory.topics for memory in memories)
        all_acls = topic_deny_acls(name) | cluster_deny_acls()
        # The topic has everything that a hold sets, so the hold has lost its status, as in a restore from a backup.
        if is_forgotten and has_empty_policy(facts.config[name]) and all_acls <= facts.known:
            created |= all_acls
    needed = facts.rules(hold.topics)
    missing = needed - facts.known
    return (created | missing) & needed


def _recall_held_topic(
    name: str, hold: HoldState, memories: Sequence[HoldMemory], facts: HoldFacts
) -> HeldTopic | None:
    """A topic's state from before any hold; None if the topic doesn't exist, and nothing is known about it.

    It comes from the holds' statuses (``memories``), from the previous primary of a promoted standby
    (``facts.inherited``), or otherwise from the topic as it is now.
    """
    known = next((memory.topics[name] for memory in memories if name in memory.topics), None)
    if known is None and name in facts.inherited:
        # It is set on the topic itself, because these brokers may have another default.
        known = HeldTopic(name=name, cleanup_policy=facts.inherited[name], overridden=True)
    if name not in facts.topics:
        return known
    # The status lists ACLs for the topic, but none of them exists in Kafka.
    is_lifted = known is not None and bool(known.denied) and topic_deny_acls(name).isdisjoint(facts.known)
    own = name in hold.memory.topics
    return _update_held_topic(known, facts.topics[name], facts.config[name], own=own, is_lifted=is_lifted)


def _denied_operations(hold: HoldState, name: str) -> Sequence[str]:
    return hold.memory.topics[name].denied if name in hold.memory.topics else ()


def _update_held_topic(
    known: HeldTopic | None, topic: TopicDescription, config: Mapping[str, ConfigValue], *, own: bool, is_lifted: bool
) -> HeldTopic:
    """A topic's entry in a hold's status, with the cleanup policy that the topic gets back when its holds end.

    ``known`` is an earlier entry, and ``own`` is whether this hold wrote it. ``is_lifted`` means that the ACLs that the
    entry lists are gone, so the status may be from a backup, and older than the hold's release.
    """
    policy, topic_id = config[CLEANUP_POLICY], topic.id or None
    present = HeldTopic(
        name=topic.name, topic_id=topic_id, cleanup_policy=policy.value or "", overridden=policy.overridden
    )
    if known is None:
        return present
    is_empty = has_empty_policy(config)
    # The recorded policy is replaced by the present one if the topic was created again or its ACLs are gone, unless the
    # present policy is the empty one that a hold sets.
    entry = known if (known.topic_id == topic_id and not is_lifted) or is_empty else present
    # Without ACLs, anybody may have changed the policy during the hold, on purpose or by mistake. If the recorded
    # policy deletes more than the new one, the policy is left empty, which deletes nothing.
    if not (entry.denied or is_empty) and policies_in(entry.cleanup_policy) - policies_in(policy.value):
        entry = entry.model_copy(update={"cleanup_policy": "", "overridden": True})
    # A hold that knew the topic before keeps the previous id, by which it reports that the topic was deleted.
    return entry.model_copy(update={"topic_id": known.topic_id if own else topic_id})


def _memory_once_free(hold: HoldState, facts: HoldFacts) -> HoldMemory:
    """The record that a hold's status still needs, once the topics that it no longer keeps are cleaned up.

    A hold that has ended has no ``topics``. The record of a frozen hold must not change.
    """
    if hold.is_frozen:
        return hold.memory
    if not hold.topics:
        return HoldMemory()
    topics = {name: topic for name, topic in hold.memory.topics.items() if name in hold.topics}
    for name, topic in topics.items():
        if not facts.enforces(name):
            topics[name] = topic.model_copy(update={"denied": []})
    return HoldMemory(topics, hold.memory.on_cluster if facts.rules(hold.topics) else frozenset())
