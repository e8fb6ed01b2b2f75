"""A plan's description in the terminal, and the steps that all ``approve`` commands share."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, Final

import typer

from sluice.api.base import API_VERSION
from sluice.api.objects import Resource
from sluice.cli.kubernetes import annotate_resource, get_resource, new_request_token
from sluice.cli.printing import fold_line, format_table
from sluice.cli.usage_errors_and_suggestions import fail, is_interactive
from sluice.kube.client import Kube
from sluice.kube.errors import ConflictError
from sluice.plan.approval.approvers import ApprovalVerb
from sluice.plan.approval.plan_description import PlanDescription, PlanFact
from sluice.plan.browse.terminal_escaping import escape_controls
from sluice.plan.times import format_time

_MOST_ATTEMPTS: Final = 5
"""Attempts to annotate an object whose status keeps changing, as a standby's does every few seconds."""


@dataclass(frozen=True)
class ApprovalFlags:
    """The flags of an ``approve`` command: ``--plan``, ``--break-glass`` and ``--yes``."""

    plan: str | None = None
    break_glass: str | None = None
    yes: bool = False

    @property
    def shows_plan(self) -> bool:
        """Whether to show the plan first. Whoever specifies its hash has seen it, and nobody watches a script."""
        return self.plan is None and is_interactive()


def format_description(description: PlanDescription, warnings: Iterable[str] = ()) -> list[str]:
    """The lines of a plan: its heading, facts, warnings and table.

    Line breaks are escaped like all control characters, so that no user's text can pass for another line of the plan.
    """
    heading = description.subject
    if description.planned_at is not None:
        heading += f", planned {description.planned_at:%Y-%m-%d %H:%M:%S %Z}"
    if description.plan_hash is not None:
        heading += f" (plan {description.plan_hash})"
    headings = [title.upper() for title in description.table.headings]
    return [
        escape_controls(heading),
        *format_facts(description.facts),
        *(line for warning in warnings for line in fold_line("warning: ", warning)),
        *format_table(headings, description.table.rows).splitlines(),
    ]


def format_facts(facts: Sequence[PlanFact]) -> list[str]:
    """The facts with their texts in one column. In a terminal, a long text continues in that column; none is cut."""
    width = max((len(fact.label) for fact in facts), default=0) + len(":")
    return [line for fact in facts for line in fold_line(f"  {fact.label + ':':<{width}} ", fact.text)]


async def approve_plan(
    kube: Kube,
    resource: Resource[Any, Any],
    plan_hash: str | None,
    flags: ApprovalFlags,
    format_plan: Callable[[Any], Sequence[str]],
    find_waiting_plan: Callable[[Any], str | None],
) -> None:
    """Approve an object's plan, or skip its approvals. On a terminal, first show the plan and ask.

    Args:
        format_plan: returns the lines of an object's plan.
        find_waiting_plan: returns the hash of an object's plan if it can be approved now, and otherwise None.

    Raises:
        typer.Exit: the user has declined, or the plan has changed since it was shown or specified.
    """
    if flags.shows_plan:
        typer.echo("\n".join(format_plan(resource)), err=True)
        if not flags.yes and not typer.confirm(_format_question(plan_hash, flags), err=True):
            fail(f"{resource.name}: plan {plan_hash} wasn't approved, so nothing was changed")
    elif flags.plan is None or flags.break_glass is None:  # nobody has named a plan, or the annotation does
        await annotate_resource(kube, resource, approval_annotation(resource.annotations, plan_hash, flags.break_glass))
        return
    # The user has seen or specified one plan, so the annotation is written only while the object still has that plan.
    for _ in range(_MOST_ATTEMPTS):
        current = await get_resource(kube, *resource.key)
        if current.uid != resource.uid or find_waiting_plan(current) != plan_hash:
            fail(
                f"{resource.name} is no longer waiting for the approval of plan {plan_hash}, so nothing was changed. "
                "To see its current plan or state, run this command again"
            )
        if await _annotate_unchanged(
            kube, current, approval_annotation(current.annotations, plan_hash, flags.break_glass)
        ):
            return
    fail(f"{resource.name} kept changing, so plan {plan_hash} wasn't approved. Run this command again")


def _format_question(plan_hash: str | None, flags: ApprovalFlags) -> str:
    if flags.break_glass is None:
        return f"Approve plan {plan_hash}?"
    return f"Start plan {plan_hash} without its required approvals?"


async def _annotate_unchanged(kube: Kube, resource: Resource[Any, Any], annotations: Mapping[str, str]) -> bool:
    """Add annotations unless the object has changed since it was read; return whether they were added.

    A break-glass annotation contains no hash, so it would otherwise apply to whichever plan the object has by then.
    """
    metadata = {"uid": resource.uid, "resourceVersion": resource.resource_version, "annotations": dict(annotations)}
    try:
        await kube.patch(API_VERSION, *resource.key, {"metadata": metadata})
    except ConflictError:
        return False
    return True


def approval_annotation(annotations: Mapping[str, str], plan_hash: str | None, reason: str | None) -> dict[str, str]:
    """The annotation that approves a plan or, with a ``reason``, skips the approvals (break-glass)."""
    if reason is not None:
        before = annotations.get(ApprovalVerb.BREAK_GLASS.annotation)
        return {ApprovalVerb.BREAK_GLASS.annotation: make_reason_unique(reason, before, datetime.now(UTC))}
    return {ApprovalVerb.APPROVE.annotation: f"{plan_hash} {new_request_token()}"}


def make_reason_unique(reason: str, before: str | None, now: datetime) -> str:
    """Add the time to a break-glass reason that equals the one ``before``: an unchanged annotation has no effect."""
    return reason if reason != before else f"{reason} (again, {format_time(now)})"
