"""Decides whether a replay waits for a change of a target's Topic, so that one commit can contain both."""

from collections.abc import Mapping
from datetime import datetime, timedelta
from typing import Final

from sluice.api.base import DRY_RUN_OF, PAUSED_ANNOTATION, ConditionType
from sluice.api.body import Body, annotations_of, metadata_of, spec_of, status_of
from sluice.api.objects import ReplayJob
from sluice.api.topic import RETENTION_KEYS
from sluice.api.topic_settings import normalize_value
from sluice.plan.kafka_types import TopicDescription

_ARRIVAL: Final = timedelta(seconds=10)
"""Time in which the other objects of a ReplayJob's commit are expected."""


def explain_wait(
    job: ReplayJob, body: Body, topic: TopicDescription, config: Mapping[str, str], *, is_refused: bool
) -> str | None:
    """The reason to wait for the Topic ``body`` of a topic that has ``config`` in Kafka, or None.

    A Topic that is paused or stalled may never change, so it only delays a refusal, and none that a command awaits.
    """
    if not _is_unapplied(body, topic, config):
        return None
    if _is_stuck(body) and (not is_refused or _is_temporary(job)):
        return None
    metadata = metadata_of(body)
    return (
        f"the replay is waiting until Sluice has applied the changes of Topic {metadata['namespace']}/"
        f"{metadata['name']} to Kafka. If that takes long, see the Topic's Ready condition"
    )


def may_precede_topic(job: ReplayJob, now: datetime) -> bool:
    """Whether a ReplayJob is so new that a change of a Topic that was applied with it may be yet to arrive."""
    return abs(now - job.created) < _ARRIVAL and not _is_temporary(job)


def _is_temporary(job: ReplayJob) -> bool:
    return job.spec.dry_run and DRY_RUN_OF in job.annotations


def _is_unapplied(body: Body, topic: TopicDescription, config: Mapping[str, str]) -> bool:
    spec = spec_of(body)
    observed = status_of(body).get("observedGeneration", -1)
    # In a new Topic, only a retention class can hide a change that the comparison with Kafka doesn't show.
    is_edited = observed != metadata_of(body).get("generation") and (observed > 0 or "retention" in spec)
    declared = {key: str(value) for key, value in (spec.get("config") or {}).items() if key in RETENTION_KEYS}
    return (
        is_edited
        or spec.get("partitions", 0) > len(topic.partitions)
        or any(normalize_value(key, value) != config.get(key) for key, value in declared.items())
    )


def _is_stuck(body: Body) -> bool:
    """Whether a Topic is paused, or Sluice has tried to apply its present spec."""
    if annotations_of(body).get(PAUSED_ANNOTATION) == "true":
        return True
    generation = metadata_of(body).get("generation")
    ready = (one for one in status_of(body).get("conditions", ()) if one["type"] == ConditionType.READY)
    return any(one.get("observedGeneration") == generation for one in ready)
