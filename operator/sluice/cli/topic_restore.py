"""``kubectl sluice topic restore``: creates the Topic again, with the annotation by which the operator restores it.

It takes no more than the user's own permission to create Topics in the namespace that the topic belonged to.
"""

import asyncio
import time
from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import Final

import typer

from sluice.api.base import API_VERSION
from sluice.api.body import Body
from sluice.api.deleted_topic import RESTORE_ANNOTATION
from sluice.api.objects import DeletedTopic, Topic, cluster_key, parse, ready_condition
from sluice.api.reasons import Reason
from sluice.cli.kubernetes import annotate_resource, with_kubernetes
from sluice.cli.printing import format_output
from sluice.cli.usage_errors_and_suggestions import fail
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError, NotFoundError
from sluice.plan.text import name_items
from sluice.plan.topic.changes import kafka_name
from sluice.plan.window.deleted_topic import KIND, list_tracking_labels, restoring_topic
from sluice.plan.window.lookup import is_open, is_original, parse_windows

_POLL_SECONDS: Final = 0.25
_STALE_REASONS: Final = (None, Reason.PROGRESSING.value, Reason.IN_DELETION_WINDOW.value)
"""Reasons of a Topic's condition Ready that show that it hasn't been reconciled since the restore."""


async def restore_topic(kube: Kube, name: str, output: str | None, seconds: float, namespace: str) -> int:
    """Restore a deleted topic, or with ``output`` print the Topic that would; exit code 0 if everything is back."""
    window = await _find_window(kube, name, namespace)
    if output is not None:
        print(format_output(restoring_topic(window), output))
        _note_omitted_labels(window)
        return 0
    await _request_restore(kube, window)
    return await _wait_for_restore(kube, window, time.monotonic() + seconds)


run_restore = with_kubernetes(restore_topic)


async def _find_window(kube: Kube, name: str, namespace: str) -> DeletedTopic:
    """Find the one DeletedTopic with this name whose deletion window is still open, or end the command."""
    matches = find_open_windows(parse_windows(await kube.list(API_VERSION, KIND, namespace)), name)
    if not matches:  # a namespace that was created again gets its copies within a minute
        with suppress(ForbiddenError):
            everywhere = parse_windows(await kube.list(API_VERSION, KIND, None))
            ours = (window for window in filter(is_original, everywhere) if window.spec.former.namespace == namespace)
            matches = find_open_windows(ours, name)
    if not matches:
        fail(
            f"namespace {namespace} has no topic {name} in a deletion window. To list the deleted topics, run kubectl "
            f"get deletedtopics.sluice.dev -n {namespace}. If the namespace was just created again, try again in a "
            "minute"
        )
    if len(matches) > 1:
        names = ", ".join(f"{hit.name} (topic {hit.spec.topic_name} of {hit.spec.cluster_ref.name})" for hit in matches)
        fail(f"{name} matches several deleted topics. Specify one of these instead: {names}")
    return matches[0]


def find_open_windows(windows: Iterable[DeletedTopic], name: str) -> list[DeletedTopic]:
    """Open windows by the name of their Topic, of their topic in Kafka, or of their DeletedTopic."""
    return [hit for hit in filter(is_open, windows) if name in (hit.spec.former.name, hit.spec.topic_name, hit.name)]


async def _request_restore(kube: Kube, window: DeletedTopic) -> None:
    """Create the deleted Topic. If a Topic already waits for the same topic, annotate that one instead."""
    deleted = window.spec.former
    body = await kube.get(API_VERSION, "Topic", deleted.namespace, deleted.name)
    if body is None:
        try:
            await kube.create(restoring_topic(window))
        except NotFoundError as error:
            if (error.body.get("details") or {}).get("kind") != "namespaces":
                raise
            fail(
                f"topic {window.spec.topic_name} belonged to namespace {deleted.namespace}, which no longer exists."
                f" Create it again (kubectl create namespace {deleted.namespace}), and repeat this command"
            )
        _note_omitted_labels(window)
        return
    topic: Topic = parse(body, to_act=False)
    if topic.deleting:
        fail(f"{topic.key} is still being deleted: try again when it is gone")
    cluster = cluster_key(window.spec.cluster_ref, window.namespace)
    if (cluster_key(topic.spec.cluster_ref, topic.namespace), kafka_name(topic)) != (cluster, window.spec.topic_name):
        fail(
            f"{topic.key} already exists, and manages a different topic. Print the deleted Topic with -o yaml, change "
            f"its name, set spec.topicName: {window.spec.topic_name}, and apply it"
        )
    await annotate_resource(kube, topic, {RESTORE_ANNOTATION: window.name})


def _note_omitted_labels(window: DeletedTopic) -> None:
    if names := list_tracking_labels(window):
        typer.echo(
            f"{name_items('label', names, 'are')} left out, so that a GitOps tool doesn't prune the Topic again. If an "
            "Archive selects the topic by such a label, add the Topic to your repository soon",
            err=True,
        )


async def _wait_for_restore(kube: Kube, window: DeletedTopic, end: float) -> int:
    """Wait until the deleted topic is restored, and print the result; return the exit code.

    ``window`` is the DeletedTopic object, and ``end`` is the deadline as a value of `time.monotonic`.
    """
    deleted = window.spec.former
    while True:
        body = await kube.get(API_VERSION, KIND, window.namespace, window.name)
        topic = await kube.get(API_VERSION, "Topic", deleted.namespace, deleted.name)
        if body is None:
            fail(f"topic {window.spec.topic_name} wasn't restored, because its deletion window has just ended")
        if topic is None:
            fail(
                f"Topic {deleted.namespace}/{deleted.name} was deleted again. If you deploy it from Git, add its "
                "manifest to the repository again"
            )
        status = parse(body, to_act=False).status
        restored = status.restored
        is_topic_current = ready_condition(topic).get("reason") not in _STALE_REASONS
        if restored is not None and restored.complete and is_topic_current:
            typer.echo(ready_condition(body).get("message", ""))
            exit_code = _report_problems(restored.missed, f"{deleted.namespace}/{deleted.name}", topic)
            return exit_code if status.settings_reset_at is None else 1  # the message says that records may be lost
        if time.monotonic() >= end:
            fail(
                f"topic {window.spec.topic_name} isn't restored yet: {_explain_delay(body, topic)}. Sluice keeps "
                f"trying. To see the result, run: kubectl sluice status -n {deleted.namespace}"
            )
        await asyncio.sleep(_POLL_SECONDS)


def _report_problems(missed: Sequence[str], name: str, topic: Body) -> int:
    """Print what a finished restore has missed, and whether the Topic isn't ready. Returns the exit code."""
    problems = list(missed)
    ready = ready_condition(topic)
    if ready.get("status") != "True":
        problems.append(f"Topic {name} isn't ready: {ready.get('message')}")
    for problem in problems:
        typer.echo(problem, err=True)
    return 1 if problems else 0


def _explain_delay(window: Body, topic: Body) -> str:
    unprocessed = "the operator hasn't processed it yet"
    for body in (window, topic):
        ready = ready_condition(body)
        if ready.get("status") == "False":
            return str(ready.get("message", unprocessed))
    return unprocessed
