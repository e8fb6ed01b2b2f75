"""Keeps a new operator from taking over Kafka nodes and workers that are older than the previous release."""

import asyncio
import logging
from collections.abc import Sequence
from typing import Final

from sluice.api.base import API_VERSION
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError, KubeError
from sluice.kube.lease import Elector
from sluice.kube.namespaces import find_namespace_problem
from sluice.manifests.labels import MANAGED_BY
from sluice.plan.old_pods import PREVIOUS_RELEASE, describe_old_nodes, describe_old_workers

_LOG: Final = logging.getLogger(__name__)
_PAUSE: Final = 5.0


async def await_upgraded_pods(kube: Kube, elector: Elector, namespaces: Sequence[str]) -> None:
    """Wait until no node or worker in the watched ``namespaces`` is too old. The old operator keeps working meanwhile.

    Without ``namespaces``, all are watched.
    """
    watched: Sequence[str | None] = namespaces or (None,)
    while True:
        try:
            # Once this release has taken over, no older operator is left to replace a pod that comes from a backup.
            if await elector.has_release_led():
                return
            too_old = [text for namespace in watched for text in await _describe_old_pods(kube, namespace)]
        except KubeError as error:
            _LOG.warning("could not check which release the Kafka nodes and workers run, and will try again: %s", error)
        else:
            if not too_old:
                return
            _LOG.warning(
                "some Kafka nodes or workers are older than release %s, so this operator waits. Install that release "
                "if you haven't yet, and replace these pods with its help: %s",
                PREVIOUS_RELEASE,
                "; ".join(too_old),
            )
        await asyncio.sleep(_PAUSE)


async def _describe_old_pods(kube: Kube, namespace: str | None) -> list[str]:
    own = {MANAGED_BY: "sluice"}
    try:
        clusters = await kube.list(API_VERSION, "MessagingCluster", namespace)
        stateful_sets = await kube.list("apps/v1", "StatefulSet", namespace, own)
        # A pod keeps its image until it is restarted, even if its StatefulSet already has a newer one.
        pods = await kube.list("v1", "Pod", namespace, own)
        jobs = await kube.list("batch/v1", "Job", namespace, own)
    except ForbiddenError:
        # The operator continues without a watched namespace that has been deleted, or that it may no longer read.
        if namespace is None or await find_namespace_problem(kube, namespace) is None:
            raise
        return []
    return [*describe_old_nodes(clusters, [*stateful_sets, *pods]), *describe_old_workers(jobs)]
