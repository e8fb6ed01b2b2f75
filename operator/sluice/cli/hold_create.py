"""``kubectl sluice hold create``: builds a RetentionHold from flags, and waits until it is in force."""

from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, Final

import typer
from pydantic import ValidationError

from sluice.api.base import API_VERSION, ConditionType, problems
from sluice.api.objects import RetentionHold, find_condition, has_true_condition
from sluice.api.retention_hold import RetentionHoldSpec, end_of
from sluice.browse.session import BrowseError
from sluice.browse.user_secret_access import locate_topic
from sluice.cli.kubernetes import get_resource, wait_for_resource, with_kubernetes
from sluice.cli.printing import format_output
from sluice.cli.usage_errors_and_suggestions import describe_bad_name, fail, print_failure, suggest_name
from sluice.kube.client import Kube
from sluice.kube.errors import AlreadyExistsError
from sluice.plan.text import name_items

_POLL_SECONDS: Final = 0.5


@dataclass(frozen=True, kw_only=True)
class HoldFlags:
    """The arguments and flags of ``sluice hold create``."""

    topics: list[str]
    reason: str
    until: str | None
    name: str | None
    cluster: str | None
    dry_run: bool
    timeout: int


@with_kubernetes
async def run_create_hold(kube: Kube, flags: HoldFlags, output: str | None, namespace: str) -> int:
    """Create a RetentionHold and wait for it, or print its manifest; return the exit code."""
    body = await _build_manifest(kube, flags, namespace)
    name = body["metadata"]["name"]
    if output is not None:
        print(format_output(body, output))
        return 0
    try:
        await kube.create(body, dry_run=flags.dry_run)
    except AlreadyExistsError:
        return print_failure(
            f"RetentionHold {name} already exists, and a hold can't be changed: set a different --name"
        )
    if flags.dry_run:
        topics = name_items("topic", body["spec"]["topics"])
        until = flags.until or "it is released"
        typer.echo(
            f"{name} would keep all records of {topics} until {until}. This was a dry run, so Kafka wasn't contacted "
            "and nothing changed"
        )
        return 0
    return await _await_hold(kube, namespace, name, flags.timeout)


async def _build_manifest(kube: Kube, flags: HoldFlags, namespace: str) -> dict[str, Any]:
    try:
        places = [await locate_topic(kube, namespace, topic, flags.cluster) for topic in flags.topics]
    except BrowseError as error:
        fail(str(error))
    cluster, *others = sorted({place.cluster for place in places})
    if others:
        fail(f"the topics are in different clusters ({cluster} and {others[0]}): create a hold for each cluster")
    cluster_ref = {"name": cluster.name}
    if cluster.namespace != namespace:
        cluster_ref["namespace"] = cluster.namespace
    topics = sorted({place.name for place in places})
    spec = {"clusterRef": cluster_ref, "topics": topics, "reason": flags.reason.strip()}
    if flags.until is not None:
        spec["until"] = flags.until
    _check_spec(spec, flags.until)
    name = flags.name or suggest_name(flags.reason[:50]) or "hold"
    if refusal := describe_bad_name("RetentionHold", name):
        fail(refusal)
    metadata = {"name": name, "namespace": namespace}
    return {"apiVersion": API_VERSION, "kind": "RetentionHold", "metadata": metadata, "spec": spec}


def _check_spec(spec: dict[str, Any], until: str | None) -> None:
    """End the command if the hold is invalid, or has already ended."""
    try:
        RetentionHoldSpec.model_validate(spec)
    except ValidationError as error:
        if error.errors()[0]["loc"] == ("until",):
            fail(f"--until {until} isn't a date (such as 2027-12-31) or a time in UTC (such as 2027-12-31T18:00:00Z)")
        fail(f"the hold is invalid: {'; '.join(problems(error))}")
    if until is not None and end_of(until) <= datetime.now(UTC):
        fail(f"--until {until} is in the past, so the hold would keep nothing: set a later date")


async def _await_hold(kube: Kube, namespace: str, name: str, seconds: int) -> int:
    hold: RetentionHold = await get_resource(kube, "RetentionHold", namespace, name)
    hold = await wait_for_resource(kube, hold, _is_decided, seconds, poll_seconds=_POLL_SECONDS)
    ready = find_condition(hold, ConditionType.READY)
    said = f"{ready.reason}: {ready.message}" if ready else "the operator hasn't processed it yet"
    if has_true_condition(hold, ConditionType.READY):
        typer.echo(f"{name}: {said}")
        return 0
    if hold.status.held_since is not None and has_true_condition(hold, ConditionType.STALLED):
        return print_failure(f"{name} is in force, but isn't ready: {said}")
    if has_true_condition(hold, ConditionType.STALLED):
        return print_failure(
            f"{name} isn't in force: {said}.\nThe RetentionHold was created, and Sluice keeps trying. To withdraw it, "
            f"run: kubectl delete retentionholds.sluice.dev {name} -n {namespace}"
        )
    typer.echo(
        f"{name} isn't in force yet: {said}. To check again, run: kubectl sluice hold list -n {namespace}", err=True
    )
    return 3


def _is_decided(hold: RetentionHold) -> bool:
    return has_true_condition(hold, ConditionType.READY) or has_true_condition(hold, ConditionType.STALLED)
