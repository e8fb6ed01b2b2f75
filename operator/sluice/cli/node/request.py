"""The steps that all ``node`` commands share: finding the node, annotating its cluster, and following the status."""

import asyncio
import shlex
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Final, NamedTuple

import typer

from sluice.api.base import API_VERSION, PAUSED_ANNOTATION, ConditionType
from sluice.api.cluster_status import NodeStatus
from sluice.api.node_pool import NodePool
from sluice.api.objects import Cluster, find_condition, parse
from sluice.cli.kubernetes import get_resource, wait_for_resource
from sluice.cli.printing import INCOMPLETE, print_note
from sluice.cli.progress import ProgressBar
from sluice.cli.usage_errors_and_suggestions import fail, list_place_flags
from sluice.kube.client import Kube
from sluice.kube.errors import ConflictError
from sluice.manifests import names
from sluice.plan.cluster.nodes.identity import first_id_of
from sluice.plan.text import join_some
from sluice.plan.times import format_duration

KIND: Final = "MessagingCluster"
_POLL_SECONDS: Final = 1.0
_ACCEPT_SECONDS: Final = 120
"""Time for the operator to see a request. It may first have to end a reconciliation in which Kafka doesn't answer."""
_TRIES: Final = 20
"""Attempts to annotate a cluster that others change too. Each write of its status is such a change."""
_MOST_NAMED: Final = 12


@dataclass(frozen=True)
class NodeRequest:
    """The arguments that all ``node`` commands have. ``node`` is as the user has typed it."""

    cluster: str
    node: str
    wait: bool
    seconds: float
    context: str | None = None

    def format_command(self, cluster: Cluster, *words: object) -> str:
        """A kubectl command with the flags that lead it to the same namespace of the same Kubernetes cluster."""
        return shlex.join(["kubectl", *map(str, words), *list_place_flags(cluster.namespace, self.context)])

    def format_node_command(self, cluster: Cluster, verb: str, node: object, *flags: str) -> str:
        """Another ``node`` command for this cluster."""
        return self.format_command(cluster, "sluice", "node", verb, cluster.name, node, *flags)


class RequestProgress(NamedTuple):
    """The state of a request that isn't finished. ``step`` is printed once, and ``detail`` is shown in the bar."""

    step: str
    percent: int | None = None
    detail: str = ""


async def read_cluster(kube: Kube, request: NodeRequest, namespace: str, *, may_be_paused: bool = False) -> Cluster:
    """Read the request's cluster.

    Raises:
        typer.Exit: it doesn't exist, or the operator wouldn't act on a request for one of its nodes.
    """
    cluster: Cluster = await get_resource(kube, KIND, namespace, request.cluster)
    if cluster.spec.external is not None:
        fail(f"{cluster.name} is an external cluster, so Sluice doesn't run its nodes")
    if cluster.deleting:
        fail(f"{cluster.name} is being deleted")
    if cluster.paused and not may_be_paused:
        fail(f"{cluster.name} is paused, so nothing was changed. Remove its {PAUSED_ANNOTATION} annotation first")
    return cluster


def find_node(cluster: Cluster, text: str) -> NodeStatus:
    """The node with this id, name or pod name, also as ``kubectl get -o name`` prints it.

    Raises:
        typer.Exit: the cluster has no such node.
    """
    found = match_nodes(cluster, text)
    nodes = cluster.status.nodes
    if len(found) > 1:  # demo-a-100-0 is the pod of node 100 in pool a, and also node 0 in pool a-100
        fail(f"{text} can mean node {found[0].id} or node {found[1].id}, so specify the id")
    if not nodes:
        fail(f"the status of {cluster.name} lists no nodes yet. Check that the operator is running")
    if not found:
        known = join_some([f"{node.id} ({node.name})" for node in nodes], _MOST_NAMED)
        fail(f"{cluster.name} has no node {text}. Its nodes are {known}")
    return found[0]


def match_nodes(cluster: Cluster, text: str) -> list[NodeStatus]:
    """All nodes in the status that have this id, name or pod name."""
    word = text.rpartition("/")[2]
    return [node for node in cluster.status.nodes if word in (str(node.id), node.name, names.pod(node.name))]


def get_node(cluster: Cluster, node_id: int) -> NodeStatus | None:
    """The node with this id, if the status still lists it."""
    return next((node for node in cluster.status.nodes if node.id == node_id), None)


def find_pool(cluster: Cluster, node: NodeStatus) -> NodePool | None:
    """The pool in which the spec asks for a node; None if the node is being removed."""
    pools = cluster.spec.node_pools or ()
    return next((p for p in pools if p.name == node.pool and node.id in p.node_ids(first_id_of(node.id))), None)


async def update_annotation(
    kube: Kube, cluster: Cluster, name: str, choose: Callable[[Cluster], str | None]
) -> Cluster:
    """Set an annotation to ``choose(cluster)``, without overwriting a concurrent change; return the cluster then.

    ``choose`` is called again if the cluster has changed in the meantime. None removes the annotation.
    """
    for _ in range(_TRIES):
        if (value := choose(cluster)) == cluster.annotations.get(name):
            return cluster
        metadata = {"uid": cluster.uid, "resourceVersion": cluster.resource_version, "annotations": {name: value}}
        try:
            return parse(await kube.patch(API_VERSION, *cluster.key, {"metadata": metadata}), to_act=False)
        except ConflictError:
            uid = cluster.uid
            cluster = await get_resource(kube, *cluster.key)
            if cluster.uid != uid:
                break
    message = f"the annotation {name} wasn't changed, because {cluster.name} changed at the same time. Try again"
    raise typer.Exit(print_note(message, 1))


class RequestWatch:
    """Follows a request in the status of its cluster, within the command's timeout."""

    def __init__(self, kube: Kube, request: NodeRequest, cluster: Cluster) -> None:
        self._kube = kube
        self._request = request
        self._deadline = time.monotonic() + request.seconds
        self.cluster = cluster
        """The cluster as it was last read."""

    async def wait_for_operator(self, has_seen: Callable[[Cluster], bool]) -> bool:
        """Wait until the status shows that the operator has seen the request; return whether it has."""
        seconds = min(_ACCEPT_SECONDS, self._deadline - time.monotonic())
        with ProgressBar() as bar:
            self.cluster = await wait_for_resource(
                self._kube,
                self.cluster,
                has_seen,
                seconds,
                poll_seconds=_POLL_SECONDS,
                on_wait=lambda _: bar.show(None, "waiting for the operator"),
            )
        return has_seen(self.cluster)

    async def follow(self, read: Callable[[Cluster], RequestProgress | None]) -> RequestProgress | None:
        """Show the progress that ``read`` finds in the cluster, until it returns None because the request has ended.

        Returns None in that case, and the last progress if the timeout passes or the cluster is paused first.
        """
        last = ""
        with ProgressBar() as bar:

            def show(cluster: Cluster) -> None:
                nonlocal last
                if (progress := read(cluster)) is None:
                    return
                if progress.step != last:
                    bar.clear()
                    print_note(last := progress.step)
                bar.show(progress.percent, progress.detail)

            self.cluster = await wait_for_resource(
                self._kube,
                self.cluster,
                lambda cluster: cluster.paused or read(cluster) is None,
                self._deadline - time.monotonic(),
                poll_seconds=_POLL_SECONDS,
                on_wait=show,
            )
        return read(self.cluster)

    def report_unfinished(self, progress: RequestProgress, advice: str) -> int:
        """Print why the command stops waiting, and return the exit code for a request that continues."""
        if self.cluster.paused:
            why = f"{self.cluster.name} has been paused, so the request continues only when the pause ends"
        else:
            why = f"not finished within {format_duration(self._request.seconds)}, but the request continues"
        state = f"{progress.step} ({progress.detail})" if progress.detail else progress.step
        return print_note(f"{why}: {state}. {advice}", INCOMPLETE)

    async def report_unseen(self, name: str, *, is_supported: bool, undo: Callable[[Cluster], str | None]) -> int:
        """Report that the operator hasn't seen the request in the annotation ``name``; return the exit code.

        ``is_supported`` means that the admission webhook has recorded the user, so the operator knows this kind of
        request. Otherwise the request is withdrawn, because it would take effect whenever the operator is upgraded.
        ``undo`` returns the annotation's value without the request.
        """
        if is_supported:
            doctor = self._request.format_command(self.cluster, "sluice", "doctor", self.cluster.name)
            return print_note(
                f"the request is stored, but the operator hasn't acted on it yet. {describe_health(self.cluster)}"
                f"Check that the operator is running and that its CRDs are up to date: {doctor}",
                INCOMPLETE,
            )
        await update_annotation(self._kube, self.cluster, name, undo)
        return print_note(
            "the operator didn't respond, so the request was withdrawn. The operator isn't running, or it is older "
            "than this version of kubectl sluice and has to be upgraded",
            1,
        )


def describe_health(cluster: Cluster) -> str:
    """A sentence with the message of a cluster that isn't ready, and a space after it; empty for a ready cluster."""
    ready = find_condition(cluster, ConditionType.READY)
    return f"The cluster isn't ready: {ready.message}. " if ready and ready.status == "False" else ""


@contextmanager
def explain_interruption(advice: str) -> Iterator[None]:
    """Print that Ctrl-C only ends the waiting."""
    try:
        yield
    except asyncio.CancelledError, KeyboardInterrupt:
        typer.echo(f"interrupted, but the request continues. {advice}", err=True)
        raise
