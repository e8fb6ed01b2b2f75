"""Messages about the effects of a hold and of its end."""

from collections.abc import Iterable, Mapping, Sequence
from datetime import timedelta
from typing import Final

from sluice.api.choices import DeletionPolicy
from sluice.api.objects import RetentionHold, Topic
from sluice.api.retention_hold import HeldTopic
from sluice.api.topic import CLEANUP_POLICY, RETENTION_BYTES, RETENTION_MS
from sluice.plan.hold.steps import HoldFacts
from sluice.plan.kafka_types import ConfigValue
from sluice.plan.text import describe_bytes, join_some, name_items
from sluice.plan.times import describe_duration, format_time
from sluice.plan.topic.changes import kafka_name
from sluice.plan.topic.record_lifetime import policies_in
from sluice.plan.user.acl_lockout import SETTING

LOCKOUT: Final = f"the first ACL would lock out all clients if {SETTING} is true there"


def describe_active_hold(hold: RetentionHold, facts: HoldFacts, seconds: float, why_watched: str) -> str:
    """The message of a hold that is in place: for which topics Kafka enforces it, and which Sluice only watches.

    ``seconds``: the interval of checks; ``why_watched``: why Sluice can create no ACLs in the whole cluster, if so.
    """
    until = f"until {hold.spec.until}" if hold.spec.until else "until this hold is released"
    topics = sorted(hold.spec.topics)
    enforced = [name for name in topics if facts.enforces(name)]
    sentences = [f"{name_items('topic', topics, 'keep')} all records {until}"]
    if enforced:
        which = "" if enforced == topics else f" for {name_items('topic', enforced)}"
        sentences.append(
            f"Kafka enforces the hold{which}: only super users can delete topics or records, or change settings"
        )
    if watched := [name for name in topics if name not in enforced]:
        why = (
            why_watched
            or f"no ACL applies to it, and {LOCKOUT}. Create ACLs for its clients, so that Kafka can enforce the hold"
        )
        sentences.append(
            f"Sluice only watches {name_items('topic', watched)} and can't enforce the hold, because {why}. Users who "
            f"are allowed to delete topics or records in Kafka can still do so. Every {seconds:.0f} seconds, Sluice "
            "checks for deleted records and for a changed cleanup.policy, which it reports and empties again"
        )
    if hold.deleting:
        sentences.append("This object is being deleted, but remains until the hold is released")
    return ". ".join(sentences)


def describe_hold_damage(hold: RetentionHold, facts: HoldFacts, first_offsets: Mapping[str, int]) -> str | None:
    """Describe the topics and records that were or may have been deleted despite the hold; None if there are none.

    ``first_offsets``: by topic, the sum of its partitions' first offsets, where all are known.
    """
    held_ids = {topic.name: topic.topic_id for topic in hold.status.topics}
    topics, found = sorted(hold.spec.topics), facts.topics
    lost = [name for name in topics if name not in found or held_ids.get(name) not in (None, found[name].id)]
    truncated = [
        f"{name}: up to {first_offsets[name] - at_start:,}"
        for name, at_start in sorted(hold.status.first_offsets.items())
        if name not in lost and first_offsets.get(name, at_start) > at_start
    ]
    sentences = []
    if lost:
        sentences.append(
            f"{name_items('topic', lost, 'were')} deleted in Kafka despite the hold, and the records from before that"
            " deletion are lost"
        )
    if truncated:
        sentences.append(f"records were deleted in Kafka despite the hold ({join_some(truncated)})")
    if resets := describe_policy_resets(hold):
        sentences.append(resets)
    return "; ".join(sentences) or None


def describe_policy_resets(hold: RetentionHold) -> str | None:
    """Describe the changes of ``cleanup.policy`` that somebody has made despite the hold; None if there are none."""
    resets = hold.status.policy_reset_at
    if not resets:
        return None
    return (
        f"records may be lost, because someone changed {CLEANUP_POLICY} of {name_items('topic', sorted(resets))} "
        f"despite the hold, which lets Kafka delete or compact records (first found at "
        f"{format_time(min(resets.values()))}). Stop the tool that changes this setting, such as Strimzi's Topic "
        "Operator. Then create a new hold, and release this one"
    )


def describe_hold_end(
    topics: Iterable[HeldTopic],
    facts: HoldFacts,
    objects: Sequence[Topic] = (),
    windows: Mapping[str, str] | None = None,
) -> str:
    """Say which topics and records get deleted when the topics' last hold ends.

    ``objects``: the topics' Topic objects; ``windows``: ends of their deletion windows, by topic.
    """
    being_deleted = (
        owner for owner in objects if owner.deleting and owner.spec.deletion_policy is DeletionPolicy.DELETE
    )
    deleted_topics = sorted(set(map(kafka_name, being_deleted)))
    remaining_topics = [topic for topic in topics if topic.name not in deleted_topics]
    losses_by_topic = _list_retention_losses(remaining_topics, facts, objects)

    sentences = []
    if deleted_topics:
        sentences.append(
            f"When the last hold ends, Sluice deletes {name_items('topic', deleted_topics)} with all records, because "
            "a Topic with deletionPolicy: Delete is being deleted. A topic that producers have kept writing to "
            "remains, with its own retention"
        )
    if windows:
        ends = join_some([f"{name}: {end}" for name, end in sorted(windows.items())])
        sentences.append(
            f"When the last hold ends, Sluice deletes {name_items('topic', sorted(windows))} with all records, as soon "
            f"as the deletion window is over ({ends})"
        )
    if losses_by_topic:
        sentences.append(
            "Within minutes after a topic's last hold ends, Kafka deletes the records that are beyond its retention "
            f"({join_some(losses_by_topic)})"
        )
    remaining = (owner for owner in objects if kafka_name(owner) not in deleted_topics)
    if trimmed := sorted(filter(None, map(_describe_trimming, remaining))):
        sentences.append(f"Sluice then deletes the records that untilConsumedBy no longer keeps ({join_some(trimmed)})")
    nothing = "After a topic's last hold ends, Kafka deletes nothing, because the topic's own settings keep all records"
    return ". ".join(sentences) or nothing


def _list_retention_losses(topics: Iterable[HeldTopic], facts: HoldFacts, objects: Sequence[Topic]) -> list[str]:
    """An entry for each topic from which Kafka will remove records when its cleanup policy applies again.

    Both the policy that the hold has recorded and the policies that Topic ``objects`` declare are considered.
    """
    entries = []
    for topic in topics:
        declared_policies = (_policy_of_topic(owner) for owner in objects if kafka_name(owner) == topic.name)
        policies = ",".join([topic.cleanup_policy, *declared_policies])
        if losses := _describe_losses(policies, facts.config.get(topic.name, {})):
            entries.append(f"{topic.name}: {losses}")
    return entries


def _describe_trimming(topic: Topic) -> str | None:
    has = topic.status.retention
    if has is None or (rule := has.until_consumed_by) is None:
        return None
    full = f", and unconsumed ones too if a disk reaches {rule.while_disk_below}" if rule.while_disk_below else ""
    return f"{kafka_name(topic)}: consumed records older than {has.keep}{full}"


def _policy_of_topic(topic: Topic) -> str:
    """The ``cleanup.policy`` that a Topic sets, by itself or by its class."""
    of_class = topic.spec.retention is not None and bool(topic.spec.retention.class_)
    return topic.spec.config.get(CLEANUP_POLICY, "delete" if of_class else "")


def _describe_losses(policy: str, config: Mapping[str, ConfigValue]) -> str | None:
    policies = policies_in(policy)
    lost = []
    if "delete" in policies:
        if (age := _limit(config.get(RETENTION_MS))) is not None:
            lost.append(f"records older than {describe_duration(timedelta(milliseconds=age))}")
        if (size := _limit(config.get(RETENTION_BYTES))) is not None:
            lost.append(f"the oldest records of partitions above {describe_bytes(size)}")
    if "compact" in policies:
        lost.append("all but the latest record of each key")
    return " and ".join(lost) or None


def _limit(found: ConfigValue | None) -> int | None:
    """A limit in milliseconds or bytes; None if there is none."""
    value = int(found.value) if found is not None and found.value else -1
    return value if value >= 0 else None
