"""The Redrive of a group's waiting dead letters, built and judged by the functions of ``group redrive``."""

from dataclasses import dataclass
from typing import Any

from pydantic import Field

from sluice.api.base import API_VERSION
from sluice.api.objects import ConsumerGroup, parse
from sluice.api.replay_plan import ReplayPlan
from sluice.browse.session import BrowseError
from sluice.cli.dashboard.plan_view import view_warnings
from sluice.cli.dashboard.replay_form import JobForm, ObjectName, build_from_flags
from sluice.cli.redrive_trial import add_dead_letters, describe_none_waiting
from sluice.cli.replay.create import ReplayFlags
from sluice.kube.client import Kube
from sluice.plan.replay.planning.redrive_start_offsets import list_unsent_warnings
from sluice.plan.warnings.stored_warnings import read_warnings


class RedriveForm(JobForm):
    """A Redrive of all that waits. ``group`` is the name of the ConsumerGroup."""

    group: ObjectName
    accept_reordering: bool = False
    max_replays: str = Field(default="", pattern="^[0-9]{0,4}$")


@dataclass(frozen=True)
class RequestedRedrive:
    """The ReplayJob of a form, and the topic with the dead letters."""

    manifest: dict[str, Any]
    topic: str


async def build_redrive(kube: Kube, form: RedriveForm) -> RequestedRedrive:
    """The ReplayJob that ``group redrive`` builds for the form's ConsumerGroup.

    Raises:
        BrowseError: the ConsumerGroup doesn't exist, or doesn't specify what a Redrive needs.
    """
    body = await kube.get(API_VERSION, "ConsumerGroup", form.namespace, form.group)
    if body is None:
        raise BrowseError(f"ConsumerGroup {form.namespace}/{form.group} doesn't exist: choose another group")
    group: ConsumerGroup = parse(body)
    typed = ReplayFlags(
        name=form.name,
        cluster=form.cluster.removeprefix(f"{form.namespace}/"),
        source=None,
        target=None,
        start=None,
        end=None,
        accept=form.accept,
        accept_reordering=form.accept_reordering,
        max_replays=int(form.max_replays) if form.max_replays else None,
    )
    try:
        flags, topic = add_dead_letters(typed, group)
    except ValueError as error:
        raise BrowseError(str(error)) from error
    return RequestedRedrive(build_from_flags(flags, form.namespace), topic)


def judge_redrive(plan: ReplayPlan, topic: str) -> dict[str, Any]:
    """The fields that replace the plan on the page if there is nothing to send."""
    if not plan.offsets:
        unsent = list_unsent_warnings(plan)
        warnings = [warning for warning in read_warnings(plan) if warning.text in unsent]
        return {"noneWaiting": describe_none_waiting(plan, topic), "warnings": view_warnings(warnings)}
    return {}
