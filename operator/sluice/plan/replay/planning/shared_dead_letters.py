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


def read_sharing_groups(plan: ReplayPlan, *, takes_unclear: bool = False) -> SharingGroups | None:
    """The groups in a plan; None unless its topic had several."""
    return SharingGroups(plan.owner_group or "", plan.sharing_groups, takes_unclear) if plan.sharing_groups else None


@warning_sentence(WarningCode.SHARED_DEAD_LETTERS)
def warn_of_unclear_owners(topic: str, rivals: Sequence[str], *, has_group: bool, is_dismissal: bool) -> str:
    """Some of the plan's dead letters come from a topic that these other groups read too."""
    why = "their headers don't say which group has failed" if has_group else "spec.source.deadLettersOf isn't set"
    sent = "sent too, even if another group has already sent them or given them up. Give"
    effect = "given up too. Choose some with spec.source.positions, or give" if is_dismissal else sent
    return (
        f"some of these dead letters may belong to {name_items('group', rivals)}, because several groups share {topic} "
        f"and {why}. They would be {effect} each group its own dead-letter topic"
    )
