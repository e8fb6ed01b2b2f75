"""The request for a rebalance's preview. The operator plans it, so the user needs no access to the brokers."""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from sluice.api.base import API_VERSION, PAUSED_ANNOTATION, ConditionType
from sluice.api.body import Body, annotations_of
from sluice.api.objects import Cluster, find_condition
from sluice.api.rebalance_request import PREVIEW_ANNOTATION, RebalanceRequest
from sluice.cli.kubernetes import annotate_resource, new_request_token
from sluice.cli.progress import ProgressBar
from sluice.cli.usage_errors_and_suggestions import fail
from sluice.kube.client import Kube
from sluice.kube.errors import NotFoundError
from sluice.plan.replicas.rebalance_report import ANSWER_KEY, PreviewAnswer, RebalanceReport, preview_name
from sluice.plan.times import format_duration

FIRST_ANSWER_SECONDS: Final = 90.0
REPORT_SECONDS: Final = 180.0
_POLL_SECONDS: Final = 0.5


async def request_preview(kube: Kube, cluster: Cluster, request: RebalanceRequest) -> RebalanceReport:
    """Have the operator plan a rebalance without starting it.

    Raises:
        typer.Exit: the operator doesn't answer, or can't plan the rebalance.
    """
    answer = await _ask(kube, cluster, request, lambda answer: answer.waiting is None)
    return answer.report or fail(f"Sluice can't plan a rebalance of {cluster.name}: {answer.error or answer.waiting}")


async def check_options(kube: Kube, cluster: Cluster, request: RebalanceRequest) -> None:
    """Make sure that the operator understands the options, and that each exclusion matches a topic.

    An operator of an earlier release would take the request for a plain token, and move the excluded topics. Such an
    operator ignores the request for a preview.

    Raises:
        typer.Exit: the operator doesn't answer, or rejects the request.
    """
    answer = await _ask(kube, cluster, request, lambda _: True)
    if answer.error is not None:
        fail(f"no rebalance of {cluster.name} was started: {answer.error}")


async def _ask(
    kube: Kube, cluster: Cluster, request: RebalanceRequest, is_enough: Callable[[PreviewAnswer], bool]
) -> PreviewAnswer:
    """Request a preview through an annotation, wait until the answer ``is_enough``, and remove the annotation.

    After a timeout, return the latest answer even if it isn't enough. End the command if there is none, or if someone
    else has replaced the request.
    """
    if cluster.paused:
        fail(f"Sluice can't plan a rebalance while {cluster.name} is paused: remove its annotation {PAUSED_ANNOTATION}")
    token = request.annotation_value(new_request_token())
    await annotate_resource(kube, cluster, {PREVIEW_ANNOTATION: token})
    try:
        answer = await _await_answer(kube, cluster, token, is_enough)
    finally:
        is_own = await _withdraw(kube, cluster, token)
    if not is_own and (answer is None or not is_enough(answer)):
        fail(
            f"the annotation {PREVIEW_ANNOTATION} of {cluster.name} was replaced or removed before the operator "
            "responded, probably by another preview. Run the command again"
        )
    if answer is None:
        ready = find_condition(cluster, ConditionType.READY)
        fail(
            f"the operator didn't respond within {format_duration(FIRST_ANSWER_SECONDS)}, so nothing was changed. It "
            "may not be running, or may be from an earlier release, which doesn't support --dry-run, --by traffic and "
            f"--exclude. The Ready condition of {cluster.name} reports: {ready.message if ready else 'nothing yet'}"
        )
    return answer


async def _await_answer(
    kube: Kube, cluster: Cluster, token: str, is_enough: Callable[[PreviewAnswer], bool]
) -> PreviewAnswer | None:
    """Wait until the answer is enough, the time is up or the request is replaced. Return the latest answer."""
    clock = asyncio.get_running_loop().time
    name = preview_name(cluster.name)
    answer = None
    began = clock()
    with ProgressBar() as bar:
        while clock() - began < (FIRST_ANSWER_SECONDS if answer is None else REPORT_SECONDS):
            config_map = await kube.get("v1", "ConfigMap", cluster.namespace, name)
            if config_map is not None and _read_token(config_map) is None:
                fail(f"ConfigMap {name} doesn't belong to Sluice, but Sluice needs that name to return a preview")
            if config_map is not None and _read_token(config_map) == token:
                answer = PreviewAnswer.model_validate_json(config_map["data"][ANSWER_KEY])
                if is_enough(answer):
                    break
            elif _read_token(await kube.get(API_VERSION, *cluster.key)) != token:
                break
            bar.show(None, (answer and answer.waiting) or "waiting for the operator")
            await asyncio.sleep(_POLL_SECONDS)
    return answer


async def _withdraw(kube: Kube, cluster: Cluster, token: str) -> bool:
    """Remove the annotation if it still has this value, and return whether it had. The operator deletes the answer."""
    is_own = _read_token(await kube.get(API_VERSION, *cluster.key)) == token
    if is_own:
        with suppress(NotFoundError):  # the cluster was deleted, and the annotation with it
            await kube.patch(API_VERSION, *cluster.key, {"metadata": {"annotations": {PREVIEW_ANNOTATION: None}}})
    return is_own


def _read_token(body: Body | None) -> str | None:
    return annotations_of(body).get(PREVIEW_ANNOTATION)
