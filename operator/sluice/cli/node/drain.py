"""``kubectl sluice node drain`` and ``undrain``: add a broker's id to the drain annotation, or remove it from there."""

import re
from collections.abc import Callable

from sluice.api.choices import Role
from sluice.api.cluster_status import NodeStatus
from sluice.api.node_requests import DRAIN_ANNOTATION, DrainState, NodeDrain, format_drain, parse_drain
from sluice.api.objects import Cluster
from sluice.api.placement import Transfer
from sluice.cli.kubernetes import with_kubernetes
from sluice.cli.node.request import (
    NodeRequest,
    RequestProgress,
    RequestWatch,
    describe_health,
    explain_interruption,
    find_node,
    find_pool,
    get_node,
    match_nodes,
    read_cluster,
    update_annotation,
)
from sluice.cli.printing import print_lines, print_note
from sluice.cli.usage_errors_and_suggestions import fail
from sluice.kube.client import Kube
from sluice.plan.cluster.node_requests.audit import read_drain_requesters
from sluice.plan.replicas.drains import list_annotated_brokers
from sluice.plan.text import format_count


async def drain_broker(kube: Kube, request: NodeRequest, namespace: str) -> int:
    """Drain a broker, or follow the drain that is under way; return the exit code."""
    cluster = await read_cluster(kube, request, namespace)
    node = find_node(cluster, request.node)
    if (pool := find_pool(cluster, node)) is None:
        fail(f"{node.name} is no longer in the spec, so Sluice is already removing it")
    if Role.BROKER not in pool.roles:
        fail(f"{node.name} is only a controller, so it has no replicas to move")
    code, cluster = await request_drain(kube, request, cluster, node)
    if code == 0:
        undrain = request.format_node_command(cluster, "undrain", node.id)
        done = f"{node.name} is drained" if is_drained(cluster, node.id) else f"requested a drain of {node.name}"
        print_lines(f"{done}. To give it replicas again, run: {undrain}")
    return code


async def request_drain(kube: Kube, request: NodeRequest, cluster: Cluster, node: NodeStatus) -> tuple[int, Cluster]:
    """Add a broker to the annotation, and follow its drain on standard error. Returns the exit code and the cluster."""
    was_listed = node.id in list_annotated_brokers(cluster.annotations)
    cluster = await update_annotation(kube, cluster, DRAIN_ANNOTATION, _change_ids(node.id, is_listed=True))
    advice = f"To end the drain, run: {request.format_node_command(cluster, 'undrain', node.id)}"
    watch = RequestWatch(kube, request, cluster)

    def is_processed(current: Cluster) -> bool:
        return not _is_listed(current, node.id) or find_drain(current, node.id) is not None

    with explain_interruption(advice):
        if not await watch.wait_for_operator(is_processed):
            is_supported = was_listed or node.id in read_drain_requesters(cluster.annotations)
            undo = _change_ids(node.id, is_listed=False)
            code = await watch.report_unseen(DRAIN_ANNOTATION, is_supported=is_supported, undo=undo)
            return code, watch.cluster
        progress = await watch.follow(_DrainProgressReader(node).read) if request.wait else None
    if progress is not None:
        return watch.report_unfinished(progress, advice), watch.cluster
    return _report_drain(request, watch.cluster, node, advice), watch.cluster


def _is_listed(cluster: Cluster, broker: int) -> bool:
    """Whether the broker exists, and the drain annotation lists it."""
    return broker in list_annotated_brokers(cluster.annotations) and get_node(cluster, broker) is not None


class _DrainProgressReader:
    """Reads a drain's progress. The percentage refers to the most replicas that were seen on the broker."""

    def __init__(self, node: NodeStatus) -> None:
        self._node = node
        self._most_replicas = 0

    def read(self, cluster: Cluster) -> RequestProgress | None:
        """The drain's progress, or None if there is nothing more to wait for."""
        node = self._node
        drain = find_drain(cluster, node.id)
        if not _is_listed(cluster, node.id) or drain is None:
            return None
        if drain.state not in (DrainState.MOVING, DrainState.WAITING):
            return None
        step = f"moving replicas off {node.name}"
        if drain.state is DrainState.WAITING and drain.message:
            step = f"waiting to move replicas off {node.name}: {drain.message}"
        if not drain.replicas:
            return RequestProgress(step)
        self._most_replicas = max(self._most_replicas, drain.replicas)
        percent = 100 * (self._most_replicas - drain.replicas) // self._most_replicas
        return RequestProgress(step, percent, f"{format_count(drain.replicas, 'replica')} left")


def _report_drain(request: NodeRequest, cluster: Cluster, node: NodeStatus, advice: str) -> int:
    """Print what the operator has made of a request for a drain, and return the exit code."""
    if get_node(cluster, node.id) is None:
        return print_note(f"{node.name} has been removed from the cluster in the meantime", 1)
    drain = find_drain(cluster, node.id)
    if not _is_listed(cluster, node.id) or drain is None:
        why = f"someone has removed its id from the annotation {DRAIN_ANNOTATION}"
        return print_note(f"the drain of {node.name} has ended early, because {why}", 1)
    if drain.state is DrainState.IGNORED:
        undrain = request.format_node_command(cluster, "undrain", node.id)
        return print_note(f"{drain.message}. To remove the id, run: {undrain}", 1)
    if drain.state is DrainState.REFUSED:
        stays = "The request remains, so Sluice drains the broker as soon as that is possible"
        return print_note(f"{drain.message}. {stays}. {advice}", 1)
    if not drain.cordoned and drain.why_not_cordoned:
        print_note(f"Kafka may still place new partitions on {node.name}: {drain.why_not_cordoned}")
    return 0


async def undrain_broker(kube: Kube, request: NodeRequest, namespace: str) -> int:
    """End a broker's drain, and follow the replicas that it receives; return the exit code."""
    cluster = await read_cluster(kube, request, namespace)
    listed = _parse_ids(cluster)
    if (gone := _find_removed(cluster, listed, request.node)) is not None:
        await update_annotation(kube, cluster, DRAIN_ANNOTATION, _change_ids(gone, is_listed=False))
        print_lines(f"{cluster.name} has no node {gone}, and the annotation {DRAIN_ANNOTATION} no longer lists it")
        return 0
    node = find_node(cluster, request.node)
    if find_pool(cluster, node) is None:
        fail(
            f"{node.name} is no longer in the spec, so Sluice is removing it. To keep the node, restore it in the spec"
        )
    if node.id not in listed and node.drain is None:
        print_lines(f"{node.name} isn't drained, so nothing was changed")
        return 0
    cluster = await update_annotation(kube, cluster, DRAIN_ANNOTATION, _change_ids(node.id, is_listed=False))
    watch = RequestWatch(kube, request, cluster)
    advice = f"To see the progress, run: {request.format_command(cluster, 'sluice', 'status')}"
    with explain_interruption(advice):
        progress = await watch.follow(lambda current: _read_undrain(current, node)) if request.wait else None
    if progress is not None:
        return watch.report_unfinished(progress, advice)
    if not request.wait:
        print_lines(f"requested the end of the drain of {node.name}")
        return 0
    current_node = get_node(watch.cluster, node.id)
    if (
        current_node is None
        or current_node.drain is not None
        or node.id in list_annotated_brokers(watch.cluster.annotations)
    ):
        return print_note(f"someone has drained or removed {node.name} in the meantime", 1)
    later = ". The broker is down, and can receive replicas when it is back" if current_node.away_since else ""
    print_lines(f"{node.name} is no longer drained{later}")
    return 0


def _read_undrain(cluster: Cluster, node: NodeStatus) -> RequestProgress | None:
    """The progress of a broker whose drain is being ended, or None if there is nothing more to wait for."""
    current = get_node(cluster, node.id)
    if current is None or node.id in list_annotated_brokers(cluster.annotations):
        return None
    if current.drain is not None and find_pool(cluster, current) is not None:
        return RequestProgress(f"ending the drain of {node.name}. {describe_health(cluster)}".rstrip(". "))
    # A broker that is down is filled only when it is back.
    if current.transfer is Transfer.FILLING and current.away_since is None:
        return RequestProgress(f"moving replicas to {node.name}")
    return None


run_drain = with_kubernetes(drain_broker)
run_undrain = with_kubernetes(undrain_broker)


def is_drained(cluster: Cluster, broker: int) -> bool:
    """Whether the status reports that a broker's drain is complete."""
    drain = find_drain(cluster, broker)
    return drain is not None and drain.state is DrainState.DRAINED


def find_drain(cluster: Cluster, broker: int) -> NodeDrain | None:
    """The status of a broker's drain, if it has one."""
    node = get_node(cluster, broker)
    return None if node is None else node.drain


def _find_removed(cluster: Cluster, listed: frozenset[int], text: str) -> int | None:
    """The listed id of the removed broker that had this id, name or pod name. An existing node takes precedence."""
    if match_nodes(cluster, text):
        return None
    # Any pool name matches, because the pool may have been removed together with its last broker.
    word = text.rpartition("/")[2]
    prefix = re.escape(cluster.name)
    removed = sorted(id_ for id_ in listed if get_node(cluster, id_) is None)
    found = [id_ for id_ in removed if re.fullmatch(rf"{id_}|{prefix}-.+-{id_}(-0)?", word)]
    if len(found) > 1:
        fail(f"{text} can mean node {found[0]} or node {found[1]}, so specify the id")
    return found[0] if found else None


def _change_ids(broker: int, *, is_listed: bool) -> Callable[[Cluster], str | None]:
    """A function that returns a cluster's drain annotation with or without one id, and with all other ids."""

    def choose(cluster: Cluster) -> str | None:
        ids = _parse_ids(cluster)
        if (broker in ids) == is_listed:
            return cluster.annotations.get(DRAIN_ANNOTATION)
        return format_drain(ids ^ {broker})

    return choose


def _parse_ids(cluster: Cluster) -> frozenset[int]:
    try:
        return parse_drain(cluster.annotations.get(DRAIN_ANNOTATION))
    except ValueError as error:
        fail(f"nothing was changed: {error}. Correct the annotation of {cluster.name} first")
