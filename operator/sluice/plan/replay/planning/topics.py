"""The topics that a replay reads and writes, and the consumer group whose lag it watches."""

from dataclasses import replace

from sluice.api.objects import ReplayJob
from sluice.api.replay_plan import ReplayPlan
from sluice.api.replay_spec import ReplayJobSpec
from sluice.plan.replay.planning.redrive import origin_topics
from sluice.plan.replay.planning.selection import reads_target
from sluice.plan.workers.logins import WatchedGroup


def split_by_source(job: ReplayJob) -> list[ReplayJob]:
    """One copy of the ReplayJob for each source topic, as if that topic were its only source."""
    return [replace(job, spec=part) for part in job.spec.parts]


def dead_letter_topic(spec: ReplayJobSpec) -> str | None:
    """The topic for invalid records, or None."""
    return spec.validation.dead_letter_topic if spec.validation else None


def extra_read_topics(spec: ReplayJobSpec, plan: ReplayPlan | None = None) -> list[str]:
    """Topics read beside the sources: origins that dead letters point to, and targets that decide what is copied."""
    topics = list(origin_topics(spec))
    if reads_target(spec):
        topics += spec.targets
    elif plan is not None:
        topics += plan.tombstone_targets or ()
    return topics


def written_topics(spec: ReplayJobSpec) -> list[str]:
    """The topics that a Copy or a Redrive writes to."""
    topics = list(spec.targets)
    dead_letters = dead_letter_topic(spec)
    if dead_letters is not None:
        topics.append(dead_letters)
    return topics


def watched_group(spec: ReplayJobSpec) -> WatchedGroup | None:
    """The consumer group whose lag pauses the replay, with the topics in which lag counts; None without one."""
    pauses = spec.pace.hold_while if spec.pace else None
    group = pauses.consumer_group if pauses else None
    return None if group is None else WatchedGroup(group.group, tuple(group.topics or spec.targets))
