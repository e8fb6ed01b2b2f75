"""The request and the dry run of a group's Redrive, for ``group redrive`` and the dashboard. Nothing here prints."""

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import replace
from typing import Any

from sluice.api.objects import ConsumerGroup, ReplayJob
from sluice.api.replay import ENDED
from sluice.api.replay_plan import ReplayPlan
from sluice.api.replay_spec import Ordering
from sluice.cli.replay.create import ReplayFlags
from sluice.plan.replay.planning.redrive_start_offsets import name_takers

RunDry = Callable[[Mapping[str, Any]], Awaitable[ReplayJob]]
"""Runs a manifest as a dry run with its whole spec, and returns the last state of that dry run."""


def add_dead_letters(request: ReplayFlags, group: ConsumerGroup) -> tuple[ReplayFlags, str]:
    """Add what the ConsumerGroup knows to the flags of a Redrive; also return the topic with the dead letters.

    Raises:
        ValueError: the ConsumerGroup doesn't specify its dead letters or their format.
    """
    letters = group.spec.dead_letters
    form = group.spec.dead_letter_format
    if letters is None or form is None:
        raise ValueError(
            f"{group.key} has no spec.deadLetters{'' if letters is None else '.format'}: set it there, or use kubectl"
            " sluice replay create with --redrive FORMAT and --source TOPIC"
        )
    topics = request.topics or tuple(group.spec.topics)
    return replace(request, dead_letters_of=group.name, redrive=str(form), topics=topics), letters.topic


async def try_redrive(body: Mapping[str, Any], run_dry: RunDry) -> ReplayJob:
    """Run a Redrive as a dry run, and return that dry run.

    If it ends without success, it is repeated with reordering accepted. If the second plan is empty, it is returned
    instead, because reordering is no reason to refuse a Redrive that has no dead letters to send.
    """
    trial = await run_dry(body)
    may_be_empty = trial.status.plan is None or not trial.status.plan.offsets
    if trial.status.phase in ENDED and may_be_empty and body["spec"].get("ordering") != Ordering.ACCEPT_REORDERING:
        lenient = await run_dry({**body, "spec": {**body["spec"], "ordering": Ordering.ACCEPT_REORDERING.value}})
        if lenient.status.phase not in ENDED and lenient.status.plan is not None and not lenient.status.plan.offsets:
            return lenient
    return trial


def describe_none_waiting(plan: ReplayPlan, topic: str) -> str:
    """The message for a plan without dead letters, with the Redrives that took them."""
    return ": ".join(filter(None, (f"no dead letters are waiting in {topic}", name_takers(plan))))
