"""Reasons to refuse a new RetentionHold. Nothing is changed in Kafka for a refused hold."""

from collections.abc import Collection, Mapping
from datetime import datetime
from typing import Final

from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.api.retention_hold import RetentionHoldSpec, end_of
from sluice.plan.hold.steps import HoldFacts
from sluice.plan.problem import Problem
from sluice.plan.text import name_items
from sluice.plan.topic.changes import is_reserved
from sluice.plan.topic.record_lifetime import REMOTE_STORAGE

NOTHING_HELD: Final = "this RetentionHold protects no records"
ONLY_ARCHIVES: Final = "this RetentionHold protects only the archived records of its topics, and nothing in Kafka"


def explain_refused_hold(spec: RetentionHoldSpec, now: datetime) -> str | None:
    """The reason to refuse the spec of a new hold, whichever user creates it; or None."""
    if spec.until is not None and end_of(spec.until) <= now:
        return (
            f"spec.until {spec.until} is in the past: set a later date, or omit the field to keep the hold until it "
            "is released"
        )
    if own := sorted(filter(is_reserved, spec.topics)):
        return (
            f"{name_items('topic', own)} can't be held, because topics whose names begin with __ or sluice- are "
            "internal, and Kafka and Sluice need to compact or expire them: remove them from spec.topics"
        )
    return None


def find_hold_problem(
    spec: RetentionHoldSpec, cluster: Key, facts: HoldFacts, kafka: Mapping[str, str], *, has_archive: bool = False
) -> Problem | None:
    """The reason that the topics can't be held, or None. A hold takes all of its topics or none.

    ``kafka`` has Kafka's errors from a dry run of an empty ``cleanup.policy``, by topic.
    """
    if missing := set(spec.topics) - facts.topics.keys():
        effect = ONLY_ARCHIVES if has_archive else NOTHING_HELD
        return Problem(
            Reason.TOPIC_NOT_FOUND,
            f"{effect}, because {describe_absent_topics(missing, cluster)}. Create the topic, or create"
            " another RetentionHold with the right names",
            waiting=True,
        )
    tiered = [name for name in sorted(spec.topics) if _is_tiered(name, facts)]
    if tiered:
        return Problem(
            Reason.INVALID_SPEC,
            f"{NOTHING_HELD}, because {name_items('topic', tiered, 'use')} tiered storage, and Kafka deletes remote "
            "segments even if cleanup.policy is empty. Use a ReplayJob to copy the records into a topic without "
            "tiered storage, and hold that topic",
        )
    for name, error in sorted(kafka.items()):
        return Problem(
            Reason.KAFKA_REFUSED,
            f"{NOTHING_HELD}, because Kafka refuses an empty cleanup.policy for topic {name}. Sluice needs the "
            "AlterConfigs permission on the topic, and the cluster must accept an empty policy, as Apache Kafka does: "
            f"{error}",
            waiting=True,
        )
    return None


def describe_absent_topics(topics: Collection[str], cluster: Key) -> str:
    """A clause for messages, which says that these topics don't exist in the cluster."""
    subject = name_items("topic", sorted(topics), "don't")
    return f"{subject} exist in {cluster}"


def _is_tiered(name: str, facts: HoldFacts) -> bool:
    setting = facts.config.get(name, {}).get(REMOTE_STORAGE)
    return setting is not None and (setting.value or "").lower() == "true"
