"""Reads whose dead letters a Redrive or a dismissal is about, if several groups share their topic."""

from collections import Counter
from collections.abc import Collection, Mapping
from contextlib import suppress
from types import MappingProxyType

from sluice.api.choices import DeadLetterFormat
from sluice.api.objects import ReplayJob
from sluice.api.replay_plan import ReplayPlan
from sluice.api.replay_spec import Mode
from sluice.engine.runtime.dead_letter_headers import read_letter_headers
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.replays_and_groups import list_dead_letter_groups
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.group.dead_letters import Headers
from sluice.plan.kafka_types import TopicDescription
from sluice.plan.records.dead_letter_owners import LetterOwner, SharingGroups, collect_listed_topics
from sluice.plan.replay.planning import shared_dead_letters
from sluice.plan.replay.planning.gaps import list_planned_offsets
from sluice.plan.warnings.stored_warnings import add_warnings
from sluice.worker.selection.dead_letter_origin import find_failure_and_owner


def find_groups_of(context: Context, job: ReplayJob) -> SharingGroups:
    """The groups of a job's dead-letter topic."""
    cluster = context.clusters.resolve(job.spec.cluster_ref, job.namespace)
    return shared_dead_letters.find_sharing_groups(
        job, list_dead_letter_groups(context, cluster, job.spec.source.topic)
    )


async def add_sharing_groups(
    context: Context,
    admin: KafkaAdmin,
    job: ReplayJob,
    plan: ReplayPlan,
    topic: TopicDescription,
    format_: DeadLetterFormat | None,
    earlier: Mapping[str, Collection[str]] = MappingProxyType({}),
) -> tuple[ReplayPlan, int]:
    """Add the groups and their risk to a plan. Also return how many of its offsets may be those of other groups.

    The ``earlier`` groups have taken dead letters of these topics in the plan's range, and may since have been deleted.
    """
    sharing = find_groups_of(context, job)
    merged = {name: sorted({*sharing.topics.get(name, ()), *origins}) for name, origins in earlier.items()}
    sharing = sharing._replace(topics={**sharing.topics, **merged})
    if len(sharing.topics.keys() - {""}) <= 1 and not earlier:
        return plan, 0
    listed = collect_listed_topics((), sharing)

    def find_owner(headers: Headers) -> LetterOwner:
        (origin, _, named), owner = find_failure_and_owner(format_, headers, sharing, listed)
        is_stray = origin is None or origin.topic not in sharing.topics[sharing.own]
        if is_stray and named != sharing.own and not job.spec.source.positions:
            return LetterOwner.OTHER  # it may be anybody's, unless a person has chosen it
        return owner

    owners = Counter[LetterOwner]()
    is_complete = False
    with suppress(KafkaRefusedError):  # the workers check every dead letter, and a dismissal stays its group's
        found, is_complete = await read_letter_headers(admin, topic, list_planned_offsets(plan), find_owner)
        owners.update(found.values())
    plan = shared_dead_letters.with_sharing_groups(plan, sharing)
    if owners[LetterOwner.UNCLEAR] and job.spec.source.positions is None:
        rivals = sharing.list_rivals(sharing.topics[sharing.own]) or sharing.list_rivals(listed)
        warning = shared_dead_letters.warn_of_unclear_owners(
            topic.name, rivals, has_group=bool(sharing.own), is_dismissal=job.spec.mode is Mode.DISMISS
        )
        plan = add_warnings(plan, [warning])
    return plan, owners[LetterOwner.OTHER] if is_complete else plan.offsets
