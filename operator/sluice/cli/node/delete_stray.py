"""``kubectl sluice node delete-stray``: requests the deletion of stray folders, and follows it in the status."""

from datetime import UTC, datetime

from sluice.api.cluster import Role
from sluice.api.objects import Cluster
from sluice.api.stray_deletion import (
    DELETE_STRAY_ANNOTATION,
    DELETE_STRAY_BY,
    StrayDeletion,
    StrayDeletionState,
    check_folder_names,
    format_stray_deletion,
)
from sluice.cli.kubernetes import with_kubernetes
from sluice.cli.node.request import (
    NodeRequest,
    RequestProgress,
    RequestWatch,
    explain_interruption,
    find_node,
    find_pool,
    read_cluster,
    update_annotation,
)
from sluice.cli.printing import INCOMPLETE, print_lines, print_note
from sluice.cli.usage_errors_and_suggestions import fail
from sluice.kube.client import Kube
from sluice.plan.cluster.node_requests.stray_deletion import describe_deletion_end


async def delete_stray_folders(kube: Kube, request: NodeRequest, folders: list[str], namespace: str) -> int:
    """Request the deletion of stray folders on a broker; return the exit code."""
    try:
        check_folder_names(folders)
    except ValueError as error:
        fail(str(error), 2)
    cluster = await read_cluster(kube, request, namespace)
    node = find_node(cluster, request.node)
    if (pool := find_pool(cluster, node)) is not None and Role.BROKER not in pool.roles:
        fail(f"{node.name} is only a controller, so it has no stray folders")
    value = format_stray_deletion(node.id, datetime.now(UTC), folders)
    withdraw = request.format_command(
        cluster, "annotate", "messagingcluster.sluice.dev", cluster.name, f"{DELETE_STRAY_ANNOTATION}-"
    )

    def choose(current: Cluster) -> str:
        if _has_open_request(current):
            fail(
                "an earlier request to delete stray folders hasn't finished, so nothing was changed. Wait for that "
                f"request, or withdraw it: {withdraw}"
            )
        return value

    cluster = await update_annotation(kube, cluster, DELETE_STRAY_ANNOTATION, choose)
    advice = f"The request expires after an hour. To withdraw it, run: {withdraw}"

    def undo(current: Cluster) -> str | None:
        annotated = current.annotations.get(DELETE_STRAY_ANNOTATION)
        return None if annotated == value else annotated

    with explain_interruption(advice):
        watch = RequestWatch(kube, request, cluster)
        if await watch.wait_for_operator(lambda current: _has_seen(current, value)):
            return await _follow(watch, value, advice)
        return await watch.report_unseen(
            DELETE_STRAY_ANNOTATION, is_supported=DELETE_STRAY_BY in cluster.annotations, undo=undo
        )


run_delete_stray = with_kubernetes(delete_stray_folders)


async def _follow(watch: RequestWatch, value: str, advice: str) -> int:
    """Follow the deletion that the annotation ``value`` has requested, print its result, and return the exit code."""

    def read(cluster: Cluster) -> RequestProgress | None:
        record = _find_record(cluster, value)
        if record is None or not record.is_open:
            return None
        step = (
            "deleting the folders" if record.state is StrayDeletionState.DELETING else "waiting to delete the folders"
        )
        return RequestProgress(f"{step}: {record.message}" if record.message else step)

    if (progress := await watch.follow(read)) is not None:
        return watch.report_unfinished(progress, advice)
    record = _find_record(watch.cluster, value)
    if record is None:
        return print_note(
            f"another request has replaced this one in the status, so check the Events of {watch.cluster.name} to see "
            "whether the folders were deleted",
            INCOMPLETE,
        )
    if record.state is not StrayDeletionState.DELETED:
        return print_note(describe_deletion_end(record), 1)
    print_lines(describe_deletion_end(record))
    return 0


def _has_open_request(cluster: Cluster) -> bool:
    value = cluster.annotations.get(DELETE_STRAY_ANNOTATION)
    record = cluster.status.stray_deletion
    return bool(value and not _has_seen(cluster, value)) or (record is not None and record.is_open)


def _has_seen(cluster: Cluster, value: str) -> bool:
    record = cluster.status.stray_deletion
    return record is not None and record.has_handled(value)


def _find_record(cluster: Cluster, value: str) -> StrayDeletion | None:
    record = cluster.status.stray_deletion
    return record if record is not None and record.request == value else None
