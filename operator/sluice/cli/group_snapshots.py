"""``kubectl sluice group snapshot`` and ``snapshots``. They use the ConsumerGroup, and need no access to Kafka."""

from collections.abc import Iterable, Mapping
from datetime import UTC, datetime
from typing import Any, Final

import typer

from sluice.api.base import API_VERSION, PAUSED_ANNOTATION, Condition, ConditionType
from sluice.api.body import status_of
from sluice.api.group_snapshots import SNAPSHOT_ANNOTATION
from sluice.api.objects import ConsumerGroup, cluster_key, clusters_of
from sluice.api.reasons import Reason
from sluice.cli.kubernetes import annotate_resource, get_resource, new_request_token, wait_for_resource, with_kubernetes
from sluice.cli.printing import format_output, format_table
from sluice.cli.usage_errors_and_suggestions import print_failure
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError
from sluice.plan.group.snapshot import snapshot_cause, snapshot_time
from sluice.plan.group.snapshot_schedule import NONE_OF_SHARE_GROUPS, partitions_hash
from sluice.plan.group.start_positions import group_id
from sluice.plan.times import format_duration, format_time

_POLL_SECONDS: Final = 0.2


@with_kubernetes
async def run_snapshot(kube: Kube, name: str, seconds: int, namespace: str) -> int:
    """Take a snapshot of the named ConsumerGroup's offsets; return exit code 0 once it is stored."""
    return await request_snapshot(kube, await get_resource(kube, "ConsumerGroup", namespace, name), seconds)


@with_kubernetes
async def run_snapshots(kube: Kube, name: str, output: str | None, namespace: str) -> int:
    """Print the offset snapshots of the named ConsumerGroup; return the exit code."""
    group: ConsumerGroup = await get_resource(kube, "ConsumerGroup", namespace, name)
    return await print_snapshots(kube, group, datetime.now(UTC), output)


async def request_snapshot(kube: Kube, group: ConsumerGroup, seconds: float) -> int:
    """Annotate a ConsumerGroup to snapshot its offsets, and wait for its status; return the exit code."""
    if (why := _explain_refusal(group)) is not None:
        return print_failure(f"{group.name}: {why}")
    value = new_request_token()
    await annotate_resource(kube, group, {SNAPSHOT_ANNOTATION: value})

    def is_taken(current: ConsumerGroup) -> bool:
        return current.status.snapshots is not None and current.status.snapshots.request == value

    group = await wait_for_resource(kube, group, is_taken, seconds, poll_seconds=_POLL_SECONDS)
    if (status := group.status.snapshots) is None or not is_taken(group):
        trouble = _failing_condition(group)
        why = (f"The ConsumerGroup reports: {trouble.message}") if trouble else ("Check that the operator is running")
        return print_failure(
            f"{group.name}: no snapshot was taken within {format_duration(seconds)}. The request remains active, and"
            f" Sluice keeps trying. {why}"
        )
    if status.partitions_hash == partitions_hash(()):
        return print_failure(
            f"{group.name}: snapshot {status.requested} is empty, because group {group_id(group)} has no committed"
            " offsets. If your consumers do commit offsets, they use a different group id: create a new ConsumerGroup"
            " with that id in spec.groupId"
        )
    typer.echo(f"{group.name}: saved the group's offsets as snapshot:{status.requested}")
    return 0


async def print_snapshots(kube: Kube, group: ConsumerGroup, now: datetime, output: str | None = None) -> int:
    """Print a group's offset snapshots, including those that Rewinds took; return the exit code."""
    names = list(group.status.snapshots.kept if group.status.snapshots else ())
    try:
        names += _rewind_snapshots(group, await kube.list(API_VERSION, "ReplayJob", group.namespace))
    except ForbiddenError:
        typer.echo(
            "you don't have permission to list ReplayJobs, so snapshots that Rewinds took aren't shown", err=True
        )
    snapshots = sorted((snapshot_time(name), name) for name in set(names))
    if output is not None:
        rows = [
            {"name": name, "takenAt": format_time(taken), "cause": str(snapshot_cause(name))}
            for taken, name in snapshots
        ]
        print(format_output(rows, output))
    elif snapshots:
        cells = (
            (name, format_time(taken), format_duration((now - taken).total_seconds()), snapshot_cause(name))
            for taken, name in snapshots
        )
        print(format_table(("NAME", "TAKEN", "AGE", "CAUSE"), cells))
    elif group.spec.is_share:
        typer.echo(f"{group.name}: {NONE_OF_SHARE_GROUPS}", err=True)
    else:
        typer.echo(f"{group.name} has no snapshots", err=True)
    if (trouble := _failing_condition(group)) is not None:
        typer.echo(f"warning: {trouble.message}", err=True)
    return 0


def _rewind_snapshots(group: ConsumerGroup, jobs: Iterable[Mapping[str, Any]]) -> list[str]:
    cluster = cluster_key(group.spec.cluster_ref, group.namespace)
    return [
        name
        for job in jobs
        if (job["spec"].get("rewind") or {}).get("group") == group_id(group) and cluster in clusters_of(job)
        if (name := (status_of(job).get("rewind") or {}).get("snapshot"))
    ]


def _explain_refusal(group: ConsumerGroup) -> str | None:
    if group.spec.is_share:
        return NONE_OF_SHARE_GROUPS
    if group.paused:
        return (
            f"Sluice can't take a snapshot while the ConsumerGroup is paused: remove its {PAUSED_ANNOTATION} annotation"
        )
    trouble = _failing_condition(group)
    lasts = trouble is not None and trouble.type == ConditionType.SNAPSHOTS_TAKEN and trouble.reason == Reason.READ_ONLY
    return trouble.message if trouble and lasts else None


def _failing_condition(group: ConsumerGroup) -> Condition | None:
    """The condition that says why snapshots may be missing."""
    by_type = {condition.type: condition for condition in group.status.conditions if condition.status != "True"}
    return by_type.get(ConditionType.SNAPSHOTS_TAKEN) or by_type.get(ConditionType.READY)
