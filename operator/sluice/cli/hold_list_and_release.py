"""``kubectl sluice hold list``, and ``hold release``, which first shows what the end of a hold would delete."""

from typing import Any, Final

import typer

from sluice.api.base import API_VERSION, ConditionType
from sluice.api.objects import RetentionHold, cluster_key, find_condition, parse
from sluice.api.reasons import Reason
from sluice.api.retention_hold import RELEASE_ANNOTATION
from sluice.cli.kubernetes import annotate_resource, get_resource, require_namespace, with_kubernetes
from sluice.cli.printing import format_output, format_table
from sluice.cli.usage_errors_and_suggestions import print_failure
from sluice.kube.client import Kube
from sluice.plan.hold.release import explain_bad_reason, read_release
from sluice.plan.text import name_items

_IN_PLACE: Final = frozenset(
    reason.value
    for reason in (
        Reason.ENFORCED,
        Reason.WATCHED,
        Reason.HOLD_BROKEN,
        Reason.MANAGED_BY_STRIMZI,
        Reason.STRIMZI_UNCHECKED,
    )
)
"""Reasons of the condition Ready whose message says what the end of the hold would delete."""


@with_kubernetes
async def run_list_holds(kube: Kube, everywhere: bool, output: str | None, namespace: str) -> int:
    """Print the RetentionHolds of a namespace, or of all; return the exit code."""
    bodies = await kube.list(API_VERSION, "RetentionHold", None if everywhere else namespace)
    if not bodies and not everywhere:
        await require_namespace(kube, namespace)
    rows = [_summarize_hold(parse(body, to_act=False, to_stop=True)) for body in bodies]
    if output is not None:
        print(format_output(rows, output))
    elif rows:
        cells = (
            (
                f"{row['namespace']}/{row['name']}" if everywhere else row["name"],
                row["cluster"],
                ", ".join(row["topics"]),
                row["state"] or "Pending",
                row["until"] or "release",
                row["reason"],
            )
            for row in rows
        )
        print(format_table(("NAME", "CLUSTER", "TOPICS", "STATE", "UNTIL", "REASON"), cells, wrap_last=True))
    else:
        where = "any namespace" if everywhere else f"namespace {namespace}; use -A to list the holds of all namespaces"
        typer.echo(f"no holds in {where}", err=True)
    return 0


def _summarize_hold(hold: RetentionHold) -> dict[str, Any]:
    ready = find_condition(hold, ConditionType.READY)
    cluster = cluster_key(hold.spec.cluster_ref, hold.namespace)
    release = read_release(hold.annotations)
    return {
        "namespace": hold.namespace,
        "name": hold.name,
        "cluster": f"{cluster.namespace}/{cluster.name}",
        "topics": hold.spec.topics,
        "reason": hold.spec.reason,
        "until": hold.spec.until,
        "state": ready and ready.reason,
        "message": ready and ready.message,
        "heldSince": hold.status.manifest().get("heldSince"),
        "released": release and release.manifest(),
    }


@with_kubernetes
async def run_release(kube: Kube, name: str, reason: str | None, yes: bool, namespace: str) -> int:
    """Print what releasing a RetentionHold would delete, and release it if ``yes``; exit code 0 if it is released."""
    hold: RetentionHold = await get_resource(kube, "RetentionHold", namespace, name)
    if refusal := (None if reason is None else explain_bad_reason(reason)) or explain_needless_release(hold):
        return print_failure(refusal)
    typer.echo(describe_release_effect(hold))
    if not yes or reason is None:
        flags = "--yes --reason TEXT" if reason is None else "--yes"
        return print_failure(f"Nothing was changed. To release the hold, add {flags}")
    if RELEASE_ANNOTATION in hold.annotations:  # from a backup: only a change of it releases
        without = {"metadata": {"uid": hold.uid, "annotations": {RELEASE_ANNOTATION: None}}}
        await kube.patch(API_VERSION, hold.key.kind, namespace, name, without)
    await annotate_resource(kube, hold, {RELEASE_ANNOTATION: reason})
    if read_release((await get_resource(kube, "RetentionHold", namespace, name)).annotations) is None:
        return print_failure(
            f"{name} isn't released, because the operator's webhook didn't record the release. Install the chart so "
            f"that the operator watches namespace {namespace}, and run this command again"
        )
    typer.echo(f"{name}: released. To see when the hold has ended, run: kubectl sluice hold list -n {namespace}")
    return 0


def explain_needless_release(hold: RetentionHold) -> str | None:
    """The reason that there is nothing to release, or None."""
    if (release := read_release(hold.annotations)) is not None:
        return f"{hold.name} was already released by {release.user} at {release.at}"
    if not hold.status.topics:
        return f"{hold.name} doesn't hold any topics, so there is nothing to release"
    return None


def describe_release_effect(hold: RetentionHold) -> str:
    """Say what releasing a hold would delete, and what the hold does now, from its condition Ready."""
    ready = find_condition(hold, ConditionType.READY)
    if ready is not None and ready.reason in _IN_PLACE:
        effect = hold.status.effect_of_end
        if effect is None or effect not in ready.message:  # an earlier release has written the condition
            return f"{hold.name}: {ready.message}"
        present = ready.message.replace(f". {effect}", "")
        return f"{hold.name}: {effect}.\nAt present, {present}."
    return (
        f"{hold.name} holds {name_items('topic', [topic.name for topic in hold.status.topics])}. After the release, "
        "Kafka deletes the records that are beyond the topics' retention. Sluice can't currently determine which "
        "records these are"
    ) + (f": {ready.message}" if ready is not None and ready.message else "")
