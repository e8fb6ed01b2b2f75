"""``kubectl sluice node restart``: requests the restart of one node by an annotation, and follows it in the status."""

from sluice.api.cluster_status import NodeStatus
from sluice.api.node_restart import RESTART_ANNOTATION, RESTART_BY, NodeRestartState, RequestedRestart, parse_restart
from sluice.api.objects import Cluster
from sluice.cli.kubernetes import new_request_token, with_kubernetes
from sluice.cli.node.request import (
    NodeRequest,
    RequestProgress,
    RequestWatch,
    describe_health,
    explain_interruption,
    find_node,
    read_cluster,
    update_annotation,
)
from sluice.cli.printing import INCOMPLETE, print_lines, print_note
from sluice.cli.usage_errors_and_suggestions import fail
from sluice.kube.client import Kube


async def restart_node(kube: Kube, request: NodeRequest, reason: str, namespace: str) -> int:
    """Request the restart of a node, or follow the one that is already waiting; return the exit code."""
    cluster = await read_cluster(kube, request, namespace)
    node = find_node(cluster, request.node)
    new_request = value = f"{node.id} {new_request_token(reason)}"
    try:
        parse_restart(new_request)
    except ValueError:
        fail("--reason is too long: shorten it to 900 characters", 2)

    # Returns the annotation's next value. If a restart of this node is already waiting, the annotation remains as it
    # is, and the command follows that request instead of its own.
    def choose(current: Cluster) -> str | None:
        nonlocal value
        if (pending := _find_pending(current)) is None:
            value = new_request
            return new_request
        other = parse_restart(pending).node
        if other != node.id:
            cancel = request.format_node_command(current, "restart", other, "--cancel")
            fail(
                f"the restart of node {other} is still waiting, so {node.name} wasn't restarted. Wait for that "
                f"restart, or withdraw it: {cancel}"
            )
        value = pending
        return current.annotations[RESTART_ANNOTATION]

    cluster = await update_annotation(kube, cluster, RESTART_ANNOTATION, choose)
    if value != new_request:
        print_note(f"a restart of {node.name} is already waiting, so this command doesn't request another one")
    cancel = request.format_node_command(cluster, "restart", node.id, "--cancel")
    advice = f"To withdraw the restart before it starts, run: {cancel}"

    def withdraw(current: Cluster) -> str | None:
        annotated = current.annotations.get(RESTART_ANNOTATION)
        return None if annotated == value else annotated

    with explain_interruption(advice):
        watch = RequestWatch(kube, request, cluster)
        if await watch.wait_for_operator(lambda current: _has_seen(current, value)):
            return await _follow(watch, request, node, value, advice)
        return await watch.report_unseen(
            RESTART_ANNOTATION, is_supported=RESTART_BY in cluster.annotations, undo=withdraw
        )


async def cancel_restart(kube: Kube, request: NodeRequest, namespace: str) -> int:
    """Withdraw the restart of a node; return exit code 1 if none is waiting, or it has started in the meantime."""
    cluster = await read_cluster(kube, request, namespace, may_be_paused=True)
    node = find_node(cluster, request.node)
    value = _find_pending(cluster) or ""

    # Always returns None, which removes the annotation, unless it ends the command.
    def choose(current: Cluster) -> None:
        if not value or _find_pending(current) != value or parse_restart(value).node != node.id:
            fail(f"no restart of {node.name} is waiting, so nothing was changed")

    cluster = await update_annotation(kube, cluster, RESTART_ANNOTATION, choose)

    def is_settled(current: Cluster) -> bool:
        record = _find_record(current, value)
        return current.paused or record is None or record.state is not NodeRestartState.WAITING

    watch = RequestWatch(kube, request, cluster)
    with explain_interruption("The annotation has been removed, so Sluice withdraws the restart unless it has started"):
        is_confirmed = await watch.wait_for_operator(is_settled)
    record = _find_record(watch.cluster, value)
    if record is not None and record.state in (NodeRestartState.RESTARTING, NodeRestartState.RESTARTED):
        return print_note(f"the restart of {node.name} had already started, so it couldn't be withdrawn", 1)
    if not is_confirmed:
        return print_note(
            f"the annotation {RESTART_ANNOTATION} was removed, but the operator hasn't confirmed that yet", INCOMPLETE
        )
    print_lines(f"the restart of {node.name} was withdrawn")
    return 0


run_restart = with_kubernetes(restart_node)
run_cancel = with_kubernetes(cancel_restart)


async def _follow(watch: RequestWatch, request: NodeRequest, node: NodeStatus, value: str, advice: str) -> int:
    """Print the progress and the result of a restart that the operator has seen; return the exit code.

    ``value`` is the request as it was written to the annotation, and ``advice`` explains how to withdraw it.
    """
    printed_warnings: set[str] = set()

    def read(cluster: Cluster) -> RequestProgress | None:
        record = _find_record(cluster, value)
        if record is None or not record.is_open:
            return None
        if record.state is NodeRestartState.RESTARTING:
            printed_warnings.update(record.warnings)
        return _describe_progress(cluster, node, record)

    progress = await watch.follow(read) if request.wait else read(watch.cluster)
    record = _find_record(watch.cluster, value)
    if record is None:
        return print_note(
            f"another request has replaced this one in the status, so check the Events of {watch.cluster.name} to see "
            f"whether {node.name} was restarted",
            INCOMPLETE,
        )
    if progress is not None and request.wait:
        is_waiting = record.state is NodeRestartState.WAITING
        return watch.report_unfinished(progress, advice if is_waiting else "The node's pod has already been deleted")
    if record.state is NodeRestartState.WITHDRAWN:
        return print_note(f"{node.name} wasn't restarted, because the request was withdrawn", 1)
    if record.state is NodeRestartState.IGNORED:
        return print_note(f"the restart of {node.name} failed: {record.message}", 1)
    # Without waiting, no progress was printed, and so none of the warnings in it.
    _print_warnings(request, watch.cluster, node, record, printed=printed_warnings if request.wait else set())
    print_lines(f"requested a restart of {node.name}" if progress else f"{node.name} has restarted, and has caught up")
    return 0


def _describe_progress(cluster: Cluster, node: NodeStatus, record: RequestedRestart) -> RequestProgress:
    if record.state is NodeRestartState.RESTARTING:
        step = ". ".join([f"restarting {node.name}", *record.warnings])
        return RequestProgress(step, detail=record.message or "")
    # Without a message, the operator hasn't got as far as the gate.
    why = f": {record.message}" if record.message else f". {describe_health(cluster)}".rstrip(". ")
    return RequestProgress(f"waiting to restart {node.name}{why}")


def _print_warnings(
    request: NodeRequest, cluster: Cluster, node: NodeStatus, record: RequestedRestart, *, printed: set[str]
) -> None:
    """Print the restart's warnings that aren't in ``printed``, or explain how to see them once the restart starts."""
    for warning in record.warnings:
        if warning not in printed:
            print_note(warning)
    if record.state is NodeRestartState.WAITING and not record.warnings:
        # Only the operator sees the partitions, and it records the warnings when it lets the restart start.
        path = "jsonpath={.status.restart.warnings}"
        show = request.format_command(cluster, "get", "messagingcluster.sluice.dev", cluster.name, "-o", path)
        print_note(
            f"if a partition on {node.name} has no spare replica, the restart interrupts its clients. To see such "
            f"effects after the restart has started, run: {show}"
        )


def _find_pending(cluster: Cluster) -> str | None:
    """The annotation value of the restart request that hasn't started yet, or None.

    If the operator has already handled the annotation's value, the status decides. The annotation may have been set
    back to an older value while a newer request is still waiting.
    """
    value = cluster.annotations.get(RESTART_ANNOTATION)
    record = cluster.status.restart
    if not value:
        return None
    if record is not None and record.has_handled(value):
        return record.request if record.state is NodeRestartState.WAITING else None
    try:
        parse_restart(value)
    except ValueError:
        return None
    return value


def _has_seen(cluster: Cluster, value: str) -> bool:
    return cluster.status.restart is not None and cluster.status.restart.has_handled(value)


def _find_record(cluster: Cluster, value: str) -> RequestedRestart | None:
    record = cluster.status.restart
    return record if record is not None and record.request == value else None
