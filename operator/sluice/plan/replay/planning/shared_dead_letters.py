"""Redrives and dismissals in a dead-letter topic of several groups, which take only their own group's records."""

from collections.abc import Sequence

from sluice.api.objects import ConsumerGroup, Key, ReplayJob
from sluice.api.replay_plan import ReplayPlan
from sluice.api.replay_spec import Mode
from sluice.plan.group.start_positions import group_id
from sluice.plan.records.dead_letter_owners import SharingGroups
from sluice.plan.text import name_items
from sluice.plan.warnings.warning_codes import WarningCode, warning_sentence


def find_sharing_groups(job: ReplayJob, groups: Sequence[ConsumerGroup]) -> SharingGroups:
    """The ``groups`` of a job's dead-letter topic. A job that names none belongs to the only reader of its origins."""
    origins = [route.origin for route in job.spec.redrive.topics] if job.spec.mode is Mode.REDRIVE else []
    topics = {group_id(group): sorted(group.spec.topics) for group in groups}
    owners = SharingGroups("", topics).list_rivals(origins)
    if (name := job.spec.source.dead_letters_of) is not None:
        owners = [group_id(group) for group in groups if group.key == Key("ConsumerGroup", job.namespace, name)]
    own = owners[0] if len(owners) == 1 else ""
    return SharingGroups(own, topics | {own: sorted({*topics.get(own, ()), *origins})})


def with_sharing_groups(plan: ReplayPlan, sharing: SharingGroups) -> ReplayPlan:
    """A copy of the plan that has the groups. Its hash remains to be computed."""
    topics = {group: list(some) for group, some in sorted(sharing.topics.items())}
    return plan.model_copy(update={"owner_group": sharing.own or None, "sharing_groups": topics})


def read_sharing_groups(plan: ReplayPlan) -> SharingGroups | None:
    """The groups in a plan; None unless its topic had several."""
    return SharingGroups(plan.owner_group or "", plan.sharing_groups) if plan.sharing_groups else None


@warning_sentence(WarningCode.SHARED_DEAD_LETTERS)
def warn_of_unclear_owners(topic: str, sharing: SharingGroups, *, is_dismissal: bool) -> str:
    """Some of the plan's dead letters come from a topic that another group reads too."""
    groups = name_items("group", sharing.list_rivals(sharing.topics[sharing.own]))
    why = "their headers don't say which group has failed" if sharing.own else "the ReplayJob names no group"
    effect = "They would be sent too, and a record that failed in two groups would be sent twice"
    solution = "Give each group" if sharing.own else "Set spec.source.deadLettersOf, or give each group"
    if is_dismissal:
        effect = "They would be given up too"
        solution = "Choose the dead letters with spec.source.positions, or give each group"
    return (
        f"some of these dead letters may belong to {groups}, because {topic} also has the dead letters "
        f"of other readers of their origin, and {why}. {effect}. {solution} its own dead-letter topic"
    )
