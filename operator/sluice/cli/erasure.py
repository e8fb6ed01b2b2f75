"""Creates, follows and approves Erasures. The key goes into a Secret, and is never printed."""

import asyncio
import base64
import secrets
import time
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final

import typer

from sluice.api.base import API_VERSION, ConditionType
from sluice.api.choices import Framing
from sluice.api.erasure import SECRET_KEY, SECRET_TYPE
from sluice.api.erasure_terms import ErasurePhase
from sluice.api.objects import Erasure, find_condition, has_true_condition, parse
from sluice.cli.kubernetes import get_resource, with_kubernetes
from sluice.cli.plan_review import ApprovalFlags, approve_plan, format_description
from sluice.cli.usage_errors_and_suggestions import fail
from sluice.kube.client import Kube
from sluice.kube.errors import KubeError
from sluice.manifests.metadata import metadata
from sluice.plan.erasure.description import describe_erasure
from sluice.plan.erasure.results import WITHOUT_VALUES
from sluice.plan.ownership import name_in_kafka

KIND: Final = "Erasure"
NOT_YET: Final = 3
"""Exit code of an erasure that goes on, waits for approval, or whose records expire later."""
_POLL_SECONDS: Final = 1.0
_GRACE_SECONDS: Final = 4.0
"""Seconds in which the operator learns of a new Secret or approval, so that its status may still be stale."""


@dataclass(frozen=True)
class ErasureRequest:
    """A request to erase a key; ``topic`` is the name of a Topic, or its name in Kafka."""

    topic: str
    key: bytes = field(repr=False)
    name: str | None = None
    allow_early_compaction: bool = False
    key_framing: Framing | None = None


@with_kubernetes
async def run_erase(kube: Kube, request: ErasureRequest, seconds: int, namespace: str) -> int:
    """Create an Erasure and follow it; return exit code 0 if the key's values are gone."""
    return await follow_erasure(kube, namespace, await create_erasure(kube, namespace, request), seconds)


@with_kubernetes
async def run_erasure_watch(kube: Kube, name: str, seconds: int, namespace: str) -> int:
    """Follow an existing Erasure; return exit code 0 if the key's values are gone."""
    return await follow_erasure(kube, namespace, name, seconds)


@with_kubernetes
async def run_erasure_approve(kube: Kube, name: str, flags: ApprovalFlags, namespace: str) -> int:
    """Approve an Erasure's plan, or let it begin without approvals; return the exit code."""
    erasure: Erasure = await get_resource(kube, KIND, namespace, name)
    plan_hash = _find_waiting_plan(erasure)
    if plan_hash is None:
        fail(f"{name} isn't waiting for approval. {_describe_state(erasure)}")
    if flags.plan is not None and flags.plan != plan_hash:
        fail(f"you specified plan {flags.plan}, but the plan of {name} is {plan_hash}. {_describe_state(erasure)}")
    await approve_plan(kube, erasure, plan_hash, flags, format_erasure_plan, _find_waiting_plan)
    did = f"plan {plan_hash} is approved" if flags.break_glass is None else "approvals are skipped (--break-glass)"
    typer.echo(f"{name}: {did}. To follow the erasure, run: kubectl sluice erasure watch {name} -n {namespace}")
    return 0


def _find_waiting_plan(erasure: Erasure) -> str | None:
    plan = erasure.status.plan
    return plan.hash if plan is not None and erasure.status.phase is ErasurePhase.AWAITING_APPROVAL else None


def format_erasure_plan(erasure: Erasure) -> list[str]:
    """The lines of an Erasure's plan; none while the key is still being searched."""
    plan = erasure.status.plan
    return [] if plan is None else format_description(describe_erasure(erasure, plan))


async def create_erasure(kube: Kube, namespace: str, request: ErasureRequest) -> str:
    """Create the Erasure, and then the Secret as its dependent, so that no key is left behind; returns the name."""
    topic = await find_topic(
        kube, namespace, request.topic, "create the Erasure from a manifest, in which you can specify the cluster"
    )
    name = request.name or f"{topic['metadata']['name'][:40].rstrip('.-')}-{secrets.token_hex(3)}"
    secret = f"{name[:230].rstrip('.-')}-key-{secrets.token_hex(3)}"
    spec = {"clusterRef": topic["spec"]["clusterRef"], "topic": name_in_kafka(topic), "secretName": secret}
    if request.allow_early_compaction:
        spec["allowEarlyCompaction"] = True
    if request.key_framing is not None:
        spec["keyFraming"] = request.key_framing.value
    body = {"apiVersion": API_VERSION, "kind": KIND, "metadata": {"name": name, "namespace": namespace}, "spec": spec}
    erasure = parse(await kube.create(body), to_act=False)
    try:
        await kube.create(
            {
                "apiVersion": "v1",
                "kind": "Secret",
                "metadata": metadata(secret, namespace, {}, owner=erasure.owner_reference()),
                "type": SECRET_TYPE,
                "immutable": True,
                "data": {SECRET_KEY: base64.b64encode(request.key).decode()},
            }
        )
    except KubeError:
        await kube.delete(API_VERSION, KIND, namespace, name, uid=erasure.uid)
        raise
    typer.echo(f"Erasure {namespace}/{name} created")
    return name


async def find_topic(kube: Kube, namespace: str, name: str, remedy: str) -> Mapping[str, Any]:
    """The Topic with this object name or Kafka name. End the command if there is none, or several (``remedy``)."""
    topics = [
        body
        for body in await kube.list(API_VERSION, "Topic", namespace)
        if name in (body["metadata"]["name"], name_in_kafka(body))
    ]
    if not topics:
        fail(
            f"namespace {namespace} has no Topic {name}. Select another namespace with -n (kubectl get "
            "topics.sluice.dev -A lists all Topics). If the topic is in its deletion window, restore it first"
        )
    if len(topics) > 1:
        names = ", ".join(sorted(body["metadata"]["name"] for body in topics))
        fail(f"{name} matches several Topics ({names}): {remedy}")
    return topics[0]


async def follow_erasure(kube: Kube, namespace: str, name: str, seconds: float) -> int:
    """Print each new state until there is a result, people have to act, or the time is over; returns the exit code."""
    erasure = await _print_states(kube, namespace, name, seconds)
    status = erasure.status
    for copy in status.copies:
        typer.echo(f"  {copy.where}: {copy.why}")
    if status.result is not None and status.result.rewrite:
        typer.echo(f"To copy all other records, use this as select.value.cel of a ReplayJob: {status.result.rewrite}")
    if not _has_result(erasure):
        typer.echo(
            f"The key isn't erased yet. To follow the erasure, run: kubectl sluice erasure watch {name} -n {namespace}",
            err=True,
        )
    if status.phase in WITHOUT_VALUES:
        return 0
    if not _has_result(erasure) or status.phase is ErasurePhase.EXPIRING:
        return NOT_YET
    return 1


async def _print_states(kube: Kube, namespace: str, name: str, seconds: float) -> Erasure:
    """Print each new state of an Erasure while there is a reason to wait, and return its last state."""
    started_at = time.monotonic()
    printed = ""
    while True:
        erasure: Erasure = await get_resource(kube, KIND, namespace, name)
        waited = time.monotonic() - started_at
        is_grace_over = waited >= _GRACE_SECONDS
        is_stalled = has_true_condition(erasure, ConditionType.STALLED)
        needs_people = erasure.status.phase is ErasurePhase.AWAITING_APPROVAL or is_stalled
        is_done = _has_result(erasure) or waited >= seconds or (needs_people and is_grace_over)
        state = _describe_state(erasure)
        if state != printed and (erasure.status.phase is not None or is_grace_over or is_done):
            typer.echo(state)
            printed = state
        if is_done:
            return erasure
        await asyncio.sleep(_POLL_SECONDS)


def _has_result(erasure: Erasure) -> bool:
    """Whether the status contains a result, and it belongs to the current phase."""
    status = erasure.status
    return status.result is not None and status.phase is status.result.phase


def _describe_state(erasure: Erasure) -> str:
    ready = find_condition(erasure, ConditionType.READY)
    return f"{ready.reason}: {ready.message}" if ready else "Pending: the operator hasn't processed this Erasure yet"
