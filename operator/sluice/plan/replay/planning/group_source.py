"""The source of a Redrive that names a ConsumerGroup instead of a topic."""

from __future__ import annotations

from sluice.api.objects import ConsumerGroup, ReplayJob, cluster_key
from sluice.api.reasons import Reason
from sluice.api.replay_needs import NO_DEAD_LETTERS_THERE, ONTO_ITSELF
from sluice.plan.problem import Problem


def source_topic(job: ReplayJob, group: ConsumerGroup | None) -> str | Problem:
    """The dead-letter topic of the job's group; a problem with ``Refused`` if no change of the group is waited for."""
    name = f"ConsumerGroup {job.namespace}/{job.spec.source.dead_letters_of} (spec.source.deadLettersOf)"
    if group is None:
        return Problem(Reason.PROGRESSING, f"{name} doesn't exist: create it, or create another ReplayJob")
    cluster = cluster_key(group.spec.cluster_ref, group.namespace)
    if cluster != cluster_key(job.spec.cluster_ref, job.namespace):
        return Problem(Reason.REFUSED, f"{name} belongs to {cluster}: set that cluster in spec.clusterRef")
    if group.spec.dead_letters is None:
        return Problem(Reason.PROGRESSING, f"{name} has no dead-letter topic: set its spec.deadLetters.topic")
    topic = group.spec.dead_letters.topic
    if topic in job.spec.targets:
        return Problem(Reason.REFUSED, f"{name} has the dead-letter topic {topic}, and {ONTO_ITSELF}")
    if job.spec.validation is not None and job.spec.validation.dead_letter_topic == topic:
        return Problem(Reason.REFUSED, f"{name} has the dead-letter topic {topic}, and {NO_DEAD_LETTERS_THERE}")
    return topic
