"""``group rewind``: derives the flags of ``replay create``, makes a dry run, and then follows the Rewind."""

from dataclasses import replace

import typer

from sluice.api.objects import ReplayJob, cluster_key
from sluice.browse.session import BrowseError
from sluice.browse.user_secret_access import locate_cluster
from sluice.cli.group_replay import (
    create_and_follow,
    find_group,
    find_refusal,
    note_missing_plan,
    place_job,
    print_refusal,
    print_trial,
    try_replay,
)
from sluice.cli.kubernetes import current_namespace, with_kubernetes
from sluice.cli.replay.create import ReplayFlags, run_create
from sluice.cli.replay.flag_names import add_flag_names
from sluice.cli.replay.plan_output import list_plan_warnings, print_plan
from sluice.cli.replay.prompts import asks_about_skips, print_warnings
from sluice.cli.usage_errors_and_suggestions import (
    fail,
)
from sluice.kube.client import Kube
from sluice.plan.group.start_positions import group_id
from sluice.plan.text import format_count
from sluice.plan.warnings.stored_warnings import (
    find_warnings,
)
from sluice.plan.warnings.warning_codes import WarningCode, list_texts


@with_kubernetes
async def fill_in_rewind(kube: Kube, name: str, request: ReplayFlags, namespace: str) -> ReplayFlags:
    """Add the group's id, its cluster and a name to the flags of a Rewind. The group needs no object."""
    try:
        named = await locate_cluster(kube, namespace, request.cluster) if request.cluster else None
        if group := await find_group(kube, namespace, name, named):
            name = group_id(group)
            named = cluster_key(group.spec.cluster_ref, namespace)
        cluster = named or await locate_cluster(kube, namespace, None)
    except BrowseError as error:
        fail(str(error))
    return replace(place_job(request, name, "rewind", cluster, namespace), rewind=name)


def run_rewind(
    request: ReplayFlags, output: str | None, namespace: str | None, context: str | None, *, yes: bool
) -> int:
    """Print the manifest or the plan, or create the Rewind and follow it to its end; return the exit code."""
    if output is not None:
        return run_create(request, output, namespace, context)
    namespace = namespace or current_namespace(context)
    trial = try_replay(request, namespace, context)
    why = find_refusal(trial) or _find_active_members(request, trial)
    if why is not None:
        if request.dry_run and trial.status.rewind is not None:
            print_plan(trial)
        return print_refusal(why)
    note_missing_plan(trial)
    if request.dry_run:
        return print_trial(trial)
    if yes or not asks_about_skips(trial):  # that question includes the warnings
        _print_move_back(trial)
        print_warnings(map(add_flag_names, list_plan_warnings(trial)))
    code = create_and_follow(request, namespace, context, yes=yes)
    if code == 0 and _list_member_warnings(trial):
        typer.echo("you can start the group's consumers again", err=True)
    return code


def _print_move_back(trial: ReplayJob) -> None:
    """A command that was meant to skip a record moves the group back if the group has read on in the meantime."""
    plan = trial.status.rewind
    if plan is not None and plan.backward:
        distance = format_count(plan.backward, "offset")
        typer.echo(f"this Rewind moves the group back by {distance}, so it reads those records again", err=True)


def _list_member_warnings(trial: ReplayJob) -> list[str]:
    """The dry run's warning that the group has members; empty if it has none."""
    if trial.status.rewind is None:
        return []
    return list_texts(find_warnings(trial.status.rewind, WarningCode.GROUP_ACTIVE))


def _find_active_members(request: ReplayFlags, trial: ReplayJob) -> str | None:
    """The reason to refuse a Rewind that doesn't wait for the group's members. Its dry run only warns of them."""
    if request.wait_seconds or request.dry_run:
        return None
    return next(iter(_list_member_warnings(trial)), None)
