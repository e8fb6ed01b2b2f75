"""``kubectl sluice standby switchover`` and ``failover``: set ``spec.restoreFrom.promote``, and follow the status."""

import shlex
import time
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, Final

import typer
from pydantic import ValidationError

from sluice.api.base import ConditionType, describe_problem
from sluice.api.objects import Cluster, find_condition
from sluice.api.reasons import Reason
from sluice.api.restore import RestoreStatus
from sluice.api.standby import MOST_LISTED, Promotion, PromotionMode, StandbyState, StandbyStatus
from sluice.cli.kubernetes import get_resource, wait_for_resource, with_kubernetes
from sluice.cli.node.request import explain_interruption
from sluice.cli.printing import INCOMPLETE, format_output, print_lines, print_note
from sluice.cli.progress import ProgressBar
from sluice.cli.standby import objects
from sluice.cli.standby.users import wait_for_users
from sluice.cli.usage_errors_and_suggestions import fail, is_interactive, list_place_flags
from sluice.kube.client import Kube
from sluice.plan.handover.closure import was_demoted
from sluice.plan.standby.open_now import format_open_now, opens_now
from sluice.plan.standby.status import describe_delay_before_failover
from sluice.plan.text import join_sentences
from sluice.plan.times import format_duration

_SPEC_SECONDS: Final = 15
"""Time for the operator to process a change that the user has just made to remove a blocker."""
_STALL_SECONDS: Final = 20
"""Time for which a failover has to be blocked before the command ends.

The status doesn't show whether it is older than a break-glass or a repair, and a problem blocks a failover only until
the workers have copied the last records.
"""


@dataclass(frozen=True, kw_only=True)
class PromotionFlags:
    """The command and its flags."""

    mode: PromotionMode
    reason: str
    clients_stopped: bool
    dry_run: bool
    seconds: float
    context: str | None
    yes: bool = False
    deadline: str | None = None
    open_now: bool = False

    @property
    def noun(self) -> str:
        """The name of the command."""
        return self.mode.lower()

    def format_command(self, cluster: Cluster, group: str, verb: str, *flags: str) -> str:
        """Another command for the same cluster."""
        place = list_place_flags(cluster.namespace, self.context)
        return shlex.join(["kubectl", "sluice", group, verb, cluster.name, *flags, *place])

    def advise(self, cluster: Cluster) -> list[str]:
        """The user's options while the request remains in the spec."""
        cancel = self.format_command(cluster, "standby", "cancel")
        if offer := self.offer_open_now(cluster):
            return [f"To cancel the request, run: {cancel}", offer]
        return [f"To keep waiting, run this command again. To cancel the request, run: {cancel}"]

    def offer_open_now(self, cluster: Cluster) -> str | None:
        """The way out of the requested failover; None if no failover is requested, or if the flag would not help."""
        request = objects.find_requested_promotion(cluster)
        if request is None or request.mode is not PromotionMode.FAILOVER or opens_now(request):
            return None
        ready = find_condition(cluster, ConditionType.READY)
        # The confirmation would only take effect when Kafka is back, and then keep the workers from catching up.
        if ready is not None and ready.reason == Reason.KAFKA_UNREACHABLE:
            return None
        command = self.format_command(cluster, "standby", "failover", "--open-now")
        return f"To open the standby with the records that it has, even if topics are incomplete, run: {command}"


@with_kubernetes
async def run_promotion(kube: Kube, name: str, flags: PromotionFlags, namespace: str) -> int:
    """Request a promotion, or keep waiting for the one that is already requested; return the exit code."""
    cluster: Cluster = await get_resource(kube, objects.KIND, namespace, name)
    if flags.mode is PromotionMode.SWITCHOVER and not cluster.paused:
        seconds = min(flags.seconds, _SPEC_SECONDS)
        cluster = await wait_for_resource(
            kube, cluster, objects.is_spec_processed, seconds, poll_seconds=objects.POLL_SECONDS
        )
    standby = _require_standby(cluster)
    if standby.state is StandbyState.PROMOTED:
        if was_demoted(cluster):
            fail(f"another cluster has replaced {name} as the primary. To switch back, create a new standby")
        print_note(f"{name} has already been promoted, so nothing was changed")
        return 1 if flags.dry_run else await _finish(kube, cluster, flags)
    if cluster.spec.restore_from is None or not cluster.spec.restore_from.follow:
        fail(f"set spec.restoreFrom.follow of {name} again before you promote it")
    return await _promote(kube, cluster, standby, flags)


def _require_standby(cluster: Cluster) -> StandbyStatus:
    standby = objects.get_standby(cluster)
    if standby is None:
        if cluster.spec.restore_from is None:
            fail(f"{cluster.name} isn't a standby. Run this command for the standby that should become the primary")
        fail(objects.explain_missing_standby(cluster))
    return standby


async def _promote(kube: Kube, cluster: Cluster, standby: StandbyStatus, flags: PromotionFlags) -> int:
    """Write the request into the spec unless it is already there, and follow it. A dry run only prints the request."""
    if flags.mode is PromotionMode.FAILOVER:
        _print_possible_loss(cluster, standby)
    pending = objects.find_requested_promotion(cluster)
    promotion = _choose_promotion(cluster, standby, pending, flags)
    promote: dict[str, Any] = {field: value for field, value in promotion.manifest().items() if value}
    is_new = pending is None or _drop_open_now(promotion) != _drop_open_now(pending)
    if is_new:
        await _review_new_request(kube, cluster, standby, flags)
    if flags.dry_run:
        print_note(f"nothing was changed. To request the {flags.noun}, add this to the manifest of {cluster.name}:")
        print(format_output({"spec": {"restoreFrom": {"promote": promote}}}, "yaml"))
        return 0
    if promotion != pending:
        cluster = await objects.patch_promotion(kube, cluster, promote)
    if is_new:
        print_note(f"requested a {flags.noun} to {cluster.name}")
    elif opens_now(promotion) and not opens_now(pending):
        print_note(f"added openNow to the failover to {cluster.name}, which keeps its reason: {promotion.reason}")
    else:
        _report_pending_request(cluster, promotion, flags)
    if opens_now(promotion):
        print_note("the standby will open with the records that it has, even if topics are incomplete")
    with explain_interruption("\n".join(flags.advise(cluster))):
        cluster = await _follow_promotion(kube, cluster, flags)
    return await _finish(kube, cluster, flags)


def _print_possible_loss(cluster: Cluster, standby: StandbyStatus) -> None:
    print_note(describe_delay_before_failover(standby, datetime.now(UTC)))
    if standby.lost_on_primary and cluster.status.restore is not None:
        _print_warnings(cluster.status.restore)  # they have the time until which each kept copy is complete


def _drop_open_now(request: Promotion) -> Promotion:
    return request.model_copy(update={"open_now": None})


async def _review_new_request(kube: Kube, cluster: Cluster, standby: StandbyStatus, flags: PromotionFlags) -> None:
    """Print what the user should know before the request is made."""
    _print_application_steps(cluster.status.restore, f"After the {flags.noun}, applications need these steps:")
    if flags.mode is PromotionMode.SWITCHOVER:
        await _confirm_transactions(kube, cluster, standby, flags)


def _report_pending_request(cluster: Cluster, pending: Promotion, flags: PromotionFlags) -> None:
    print_note(f"a {flags.noun} to {cluster.name} is already requested, so that request remains unchanged")
    if flags.mode is PromotionMode.SWITCHOVER and pending.deadline != flags.deadline:
        limit = f"a deadline of {pending.deadline}" if pending.deadline else "no deadline"
        print_note(f"warning: the request has {limit}")


async def _finish(kube: Kube, cluster: Cluster, flags: PromotionFlags) -> int:
    code = _report_outcome(cluster, flags)
    if objects.is_promoted(cluster) or objects.is_independent_copy(cluster):
        await wait_for_users(kube, cluster, flags.seconds)
    return code


def _choose_promotion(
    cluster: Cluster, standby: StandbyStatus, pending: Promotion | None, flags: PromotionFlags
) -> Promotion:
    """Return the promotion that the spec should contain, or end the command if it can't be requested.

    ``pending`` is the request that is already in the spec. It is kept unless its mode differs or it doesn't have a
    required ``clientsStopped``, because any change cancels a request and discards its approvals.
    """
    if flags.mode is PromotionMode.FAILOVER:
        return _choose_failover(cluster, standby, pending, flags)
    if pending is not None and pending.mode is PromotionMode.FAILOVER:
        cancel = flags.format_command(cluster, "standby", "cancel")
        fail(f"a failover to {cluster.name} is already requested. To switch over instead, first run: {cancel}")
    needs_clients_stopped = flags.clients_stopped and standby.stop_clients_because
    if pending is not None and (pending.clients_stopped or not needs_clients_stopped):
        return _drop_open_now(pending)
    _require_no_blockers(cluster, standby, flags)
    reason = flags.reason or (pending.reason if pending else None)
    return _build_promotion(standby, reason, flags)


def _choose_failover(
    cluster: Cluster, standby: StandbyStatus, pending: Promotion | None, flags: PromotionFlags
) -> Promotion:
    """A pending failover keeps its reason, because a break-glass covers ``openNow`` only in the same request."""
    if pending is not None and pending.mode is PromotionMode.FAILOVER:
        request = pending
    elif flags.reason:
        request = _build_promotion(standby, flags.reason, flags)
        introduction = "the standby has a problem" if flags.open_now else "the failover may have to wait"
        for blocker in _list_blockers(cluster, standby.failover_blockers):
            print_note(f"{introduction}: {blocker}")
    else:
        fail(
            f"no failover to {cluster.name} is requested, and a new one needs a reason for the audit log: add --reason",
            2,
        )
    if not flags.open_now:
        return request
    return request.model_copy(update={"open_now": format_open_now(request.standby_id, request.reason or "")})


def _list_blockers(cluster: Cluster, reported: Sequence[str] | None) -> list[str]:
    """The blockers that the status reports, after the reason that the status may be out of date."""
    blockers = [objects.explain_stale_status(cluster), *(reported or ())]
    return [blocker for blocker in blockers if blocker]


def _build_promotion(standby: StandbyStatus, reason: str | None, flags: PromotionFlags) -> Promotion:
    try:
        return Promotion(
            mode=flags.mode,
            standby_id=standby.id,
            reason=reason,
            clients_stopped=flags.clients_stopped,
            deadline=flags.deadline,
        )
    except ValidationError as error:
        fail(f"--reason is invalid: {describe_problem(error, error.errors()[0])}", 2)


def _require_no_blockers(cluster: Cluster, standby: StandbyStatus, flags: PromotionFlags) -> None:
    """A blocked request would close the primary at some later time, when nobody is ready to move the clients."""
    blockers = _list_blockers(cluster, standby.switchover_blockers)
    if standby.stop_clients_because and not flags.clients_stopped:
        blockers.append(
            f"Sluice can't close the primary, because {standby.stop_clients_because}. Stop all of its clients, and then"
            " add --clients-stopped"
        )
    if blockers:
        lines = "".join(f"\n  - {blocker}" for blocker in blockers)
        fail(f"a switchover to {cluster.name} can't start now, so nothing was changed:{lines}")


def _print_application_steps(restore: RestoreStatus | None, heading: str) -> None:
    if messages := objects.list_application_messages(restore):
        for line in (heading, *(f"  - {message}" for message in messages)):
            print_note(line)


async def _confirm_transactions(kube: Kube, cluster: Cluster, standby: StandbyStatus, flags: PromotionFlags) -> None:
    """Print the long transactions that the switchover may abort, and on a terminal let the user stop here."""
    if standby.long_transactions == []:
        return
    print_note(f"warning: {objects.describe_transactions(standby)}")
    if flags.yes or flags.dry_run or standby.stop_clients_because or not is_interactive():
        return
    if not typer.confirm("Switch over, and abort all open transactions?", err=True):
        fail("the switchover wasn't requested, so nothing was changed")
    # This repeats the checks, which end the command if the switchover is no longer possible.
    current: Cluster = await get_resource(kube, *cluster.key)  # the user may have taken a long time to respond
    _choose_promotion(
        current, objects.get_standby(current) or standby, objects.find_requested_promotion(current), flags
    )


async def _follow_promotion(kube: Kube, cluster: Cluster, flags: PromotionFlags) -> Cluster:
    """Print each new step of the promotion until it ends, needs a person or times out; return the cluster then."""
    last = ""
    printed_advice: set[str] = set()
    stall = _StallTimer(_STALL_SECONDS if flags.mode is PromotionMode.FAILOVER else 0)
    with ProgressBar() as bar:

        def show(current: Cluster) -> None:
            nonlocal last
            if objects.is_spec_processed(current):
                step = _describe_step(current)
                advice = [line for line in _list_advice(current, flags) if line not in printed_advice]
                for line in advice if step == last else [step, *advice]:
                    bar.clear()
                    print_note(line)
                last = step
                printed_advice.update(advice)
            bar.show(None, "waiting for the promotion")

        def has_stopped(current: Cluster) -> bool:
            return objects.is_promoted(current) or _is_withdrawn(current) or current.paused or stall.has_lasted(current)

        return await wait_for_resource(
            kube, cluster, has_stopped, flags.seconds, poll_seconds=objects.POLL_SECONDS, on_wait=show
        )


class _StallTimer:
    """Measures for how long a promotion has been stalled without reaching a later archive commit."""

    def __init__(self, seconds: float) -> None:
        self._seconds = seconds
        self._since: float | None = None
        self._commit: int | None = None

    def has_lasted(self, cluster: Cluster) -> bool:
        """Note the newest state of the cluster, and return whether its stall has lasted for the given time."""
        if _find_stall(cluster) is None:
            self._since = None
            return False
        commit = cluster.status.restore.commit if cluster.status.restore else None
        if self._since is None or commit != self._commit:
            self._since = time.monotonic()
            self._commit = commit
        return time.monotonic() - self._since >= self._seconds


def _list_advice(cluster: Cluster, flags: PromotionFlags) -> list[str]:
    """The commands that would help a promotion that is waiting. They mustn't appear only after the timeout."""
    advice = _explain_approval(cluster, flags)
    standby = objects.get_standby(cluster)
    offer = flags.offer_open_now(cluster)
    if offer and standby is not None and standby.failover_blockers:
        advice.append(offer)
    return advice


def _describe_step(cluster: Cluster) -> str:
    return objects.explain_stale_status(cluster) or (cluster.status.restore.message if cluster.status.restore else "")


def _find_stall(cluster: Cluster) -> str | None:
    """The reason why the promotion can't continue until somebody acts; None if it isn't stalled."""
    stalled = find_condition(cluster, ConditionType.STALLED)
    if stalled is None or stalled.status != "True" or not objects.is_spec_processed(cluster):
        return None
    if objects.is_awaiting_approval(cluster):  # the approved request may not depend on the problem
        return None
    standby = objects.get_standby(cluster)
    is_stale = objects.explain_stale_status(cluster) is not None
    if stalled.reason == Reason.RESTORE_BLOCKED or standby is None or is_stale:
        return stalled.message
    # The cluster is stalled by a problem of its own, which its promotion may not depend on.
    request = objects.find_requested_promotion(cluster)
    is_switchover = request is not None and request.mode is PromotionMode.SWITCHOVER
    blockers = standby.switchover_blockers if is_switchover else standby.failover_blockers
    return join_sentences([*blockers, stalled.message]) if blockers else None


def _explain_approval(cluster: Cluster, flags: PromotionFlags) -> list[str]:
    restore = cluster.status.restore
    if restore is None or not objects.is_awaiting_approval(cluster):
        return []
    approve = flags.format_command(cluster, "restore", "approve", "--plan", restore.plan_hash or "")
    skip = flags.format_command(cluster, "restore", "approve", "--break-glass", objects.suggest_glass_reason(cluster))
    return [
        f"The {flags.noun} starts as soon as it is approved. Each approver has to run: {approve}",
        "To see the request before approving it, run restore approve in a terminal without --plan.",
        f"You can't approve your own request. To skip the approvals in an emergency, run: {skip}",
    ]


def _is_withdrawn(cluster: Cluster) -> bool:
    standby = objects.get_standby(cluster)
    is_running = standby is not None and standby.promotion is not None  # the request may have been removed too late
    return objects.is_spec_processed(cluster) and objects.find_requested_promotion(cluster) is None and not is_running


def _report_outcome(cluster: Cluster, flags: PromotionFlags) -> int:
    """Print whether the promotion has finished, was cancelled, is stalled or continues; return the exit code."""
    restore = cluster.status.restore
    standby = objects.get_standby(cluster)
    if restore is not None and objects.is_independent_copy(cluster):
        _print_result(cluster, restore)
        return print_note(f"{cluster.name} is open as an independent copy, and hasn't become the primary", INCOMPLETE)
    if restore is None or standby is None:
        return print_note(objects.explain_missing_standby(cluster), 1)
    if standby.state is StandbyState.PROMOTED:
        return _report_promotion(cluster, restore, standby, flags.mode)
    if _is_withdrawn(cluster):
        return print_note(
            f"the {flags.noun} was cancelled, because spec.restoreFrom.promote was removed. If a GitOps tool removed"
            " the field, commit the output of --dry-run instead",
            1,
        )
    if (stall := _find_stall(cluster)) is not None:
        cancel = flags.format_command(cluster, "standby", "cancel")
        print_note(stall)
        print_note(f"The request remains in the spec. To remove it, run: {cancel}")
        if offer := flags.offer_open_now(cluster):
            print_note(offer)
        return 1
    if cluster.paused:
        print_note(f"the {flags.noun} is waiting, because {_describe_step(cluster)}")
    else:
        waited = format_duration(flags.seconds)
        print_note(f"the {flags.noun} didn't finish within {waited}, but it continues: {_describe_step(cluster)}")
    for line in (*_explain_approval(cluster, flags), *flags.advise(cluster)):
        print_note(line)
    return INCOMPLETE


def _report_promotion(cluster: Cluster, restore: RestoreStatus, standby: StandbyStatus, wanted: PromotionMode) -> int:
    """Print the result of a finished promotion; return the exit code. ``wanted`` is the mode that the user requested.

    The code is `INCOMPLETE` if topics are incomplete, or if a requested switchover became a failover or left records
    behind on the previous primary.
    """
    name = cluster.name
    previous = standby.previous_primary
    _print_result(cluster, restore)
    if standby.incomplete:
        topics = _name_all_topics(standby.incomplete)
        return print_note(f"{name} may have missing or inconsistent records in {topics}", INCOMPLETE)
    if wanted is PromotionMode.FAILOVER:
        return 0
    if standby.promotion is PromotionMode.FAILOVER:
        return print_note(f"{name} was promoted by a failover instead of a switchover", INCOMPLETE)
    return INCOMPLETE if previous and previous.stranded_offsets else 0


def _print_result(cluster: Cluster, restore: RestoreStatus) -> None:
    print_lines(f"{cluster.name}: {restore.message}")
    if restore.standby and restore.standby.previous_primary:
        print_lines(restore.standby.previous_primary.message)
    _print_application_steps(restore, "Before you start your applications, take these steps:")
    _print_warnings(restore)


def _print_warnings(restore: RestoreStatus) -> None:
    for warning in restore.warnings:
        print_note(f"warning: {warning}")


def _name_all_topics(names: Sequence[str]) -> str:
    """Somebody has to look at each of these topics, so none is left out that the status lists."""
    noun = "topic" if len(names) == 1 else "topics"
    more = ", and possibly in more topics than the status can list" if len(names) >= MOST_LISTED else ""
    return f"{noun} {', '.join(names)}{more}"
