"""Fence a broker whose container has died. `sluice.plan.cluster.failover.broker_fencing` explains why and when.

This reacts directly to pod events instead of going through the reconciliation queue, because it only helps within the
few seconds before the broker's session times out. For the same reason it sends the request to all controllers at the
same time, instead of first looking up the active one, which may be the node that died.
"""

import asyncio
import logging
import ssl
from collections.abc import Callable, Mapping
from typing import Any, Final

from cachetools import FIFOCache

from sluice.api.cluster import NodeStatus, Role
from sluice.api.objects import Cluster, InvalidSpecError, Key
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import ClusterNotFoundError, ClusterNotReadyError, NotLeaderError
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.broker_fencing import ControllerClient, FencingResult
from sluice.kafka.errors import KafkaError, KafkaRefusedError
from sluice.kafka.settings import ConnectionSettings
from sluice.kube.errors import KubeError
from sluice.manifests import labels, names
from sluice.plan.cluster.failover.broker_fencing import DeadNode, find_dead_node
from sluice.plan.text import format_count

_LOG = logging.getLogger(__name__)

_PATIENCE: Final = 10.0
"""Seconds to keep trying. That covers an election of a controller or an operator, and the broker's whole session."""
_AGAIN: Final = 0.05
"""Seconds between two requests to a controller that isn't active, while an election runs."""
_LEADER_AGAIN: Final = 0.2
_API_AGAIN: Final = 0.2
_BETWEEN_VOTERS: Final = (0.06, 0.3)
"""The shortest and longest delay, in seconds, between informing two voters that their leader has died.

If both learn of it at the same time, each may vote for itself, and Kafka then waits a second or two before the next
election. With a delay, the first voter asks the second for its vote, and is rejected because the second still believes
in the old leader. The first is then ready to vote for the second. Within these bounds, the delay is the time that
connecting took, as an estimate of how long the voters need to reach each other.
"""
_REMEMBERED: Final = 1024


class BrokerFencer:
    """Fences a broker as soon as its pod shows that its container died. Only the leading operator acts.

    Args:
        address: gives ``host:port`` of a node's controller listener.
    """

    def __init__(self, context: Context, address: Callable[[Cluster, NodeStatus], str] | None = None) -> None:
        self._context = context
        self._address = address or _address
        self._known: FIFOCache[str, None] = FIFOCache(_REMEMBERED)
        self._tasks: set[asyncio.Task[None]] = set()

    def on_pod_event(self, pod: Mapping[str, Any]) -> None:
        """Start fencing in the background if this pod's status shows a newly dead container."""
        metadata = pod["metadata"]
        name = (metadata.get("labels") or {}).get(labels.CLUSTER)
        fencing = find_dead_node(pod, self._known, self._context.clock())
        if name is None or not isinstance(fencing, DeadNode):
            return
        self._known[fencing.container] = None
        key = Key("MessagingCluster", metadata["namespace"], name)
        task = asyncio.get_running_loop().create_task(self._fence_and_report(key, metadata["name"], fencing))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def wait_until_idle(self) -> None:
        """Wait until all running fencing attempts have ended."""
        # gather doesn't yield for finished tasks, so the callback that removes one from the set would never run.
        while running := [task for task in self._tasks if not task.done()]:
            await asyncio.gather(*running)

    async def stop(self) -> None:
        """Cancel running fencing attempts; Kafka then fences the brokers when their sessions time out."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    async def _fence_and_report(self, key: Key, pod: str, dead: DeadNode) -> None:
        """Fence a dead broker and report it; a failure is reported, and changes nothing: sessions time out."""
        try:
            async with asyncio.timeout(_PATIENCE):
                await self._wait_for_leadership()
                outcome, message = await self._send(key, dead)
        except TimeoutError:
            outcome = "failed"
            message = f"no controller handled the request within {_PATIENCE:g} s"
        except KafkaError as error:
            outcome = "failed"
            message = error.message
        except ClusterNotFoundError as error:
            outcome = "left"
            message = error.message
        except NotLeaderError:
            return
        except Exception as error:  # noqa: BLE001 - this is a background task, so no caller would report it
            outcome = "failed"
            message = f"internal error in Sluice: {error!r}"
            _LOG.error("%s: %s couldn't be fenced", key, pod, exc_info=error)
        if self._is_leader():
            self._report_outcome(key, f"the container of {pod} died ({dead.how})", outcome, message)

    def _report_outcome(self, key: Key, what: str, outcome: str, detail: str) -> None:
        _LOG.info("%s: %s: %s", key, what, detail, extra={"outcome": outcome})
        self._context.metrics.fencings.labels(outcome).inc()
        cluster = self._cluster(key)
        if cluster is None or outcome not in ("fenced", "failed"):
            return
        if outcome == "failed":
            detail = (
                "Sluice couldn't notify the controllers, so they detect the failure only when the node's session "
                f"times out: {detail}"
            )
        self._context.events.publish(cluster, "Warning", Reason.NODE_DIED, f"{what}: {detail}")

    async def _send(self, key: Key, dead: DeadNode) -> tuple[str, str]:
        """Send the fencing request to all other controllers; return the outcome's metric label and a message."""
        cluster = self._cluster(key)
        if cluster is None or cluster.deleting or cluster.paused or cluster.spec.external is not None:
            return "left", "the cluster is external, paused or being deleted"
        controllers = _controllers(cluster, without=dead.node)
        if not controllers:
            return "left", "there is no other controller"
        settings = await self._settings(key)
        tls = (settings.for_controllers or settings).ssl_context() if settings.tls else None
        addresses = [self._address(cluster, node) for node in controllers]
        tasks = [
            asyncio.create_task(self._ask_until_decided(address, tls, dead, turn))
            for turn, address in enumerate(addresses)
        ]
        try:
            return await _first_decisive_answer(tasks)
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

    def _cluster(self, key: Key) -> Cluster | None:
        try:
            return self._context.index.resource(key)
        except InvalidSpecError:  # the cluster's reconciliation reports that
            return None

    async def _settings(self, key: Key) -> ConnectionSettings:
        """The operator's connection settings for a cluster, retried until they can be read."""
        while True:
            try:
                return (await self._context.clusters.admin_of(key)).settings
            except (KubeError, ClusterNotReadyError) as error:
                _LOG.debug("%s: %s", key, error)
                await asyncio.sleep(_API_AGAIN)

    async def _ask_until_decided(
        self, address: str, tls: ssl.SSLContext | None, dead: DeadNode, turn: int
    ) -> tuple[str, str] | None:
        """Send the fencing request to the controller at ``address``, and reconnect until it gives a definite response.

        Returns what `_request_fencing` returns. ``turn`` is this controller's position among those that are contacted.
        If the dead node wasn't a broker, there is only one attempt.
        """
        while True:
            begun = asyncio.get_running_loop().time()
            try:
                controller = await ControllerClient.open(
                    address, tls, fence=self._context.fence, on_request=self._context.metrics.count_kafka
                )
                try:
                    return await _request_fencing(controller, dead, turn, begun)
                finally:
                    controller.close()
            except KafkaError as error:
                if isinstance(error, KafkaRefusedError) or dead.broker_epoch is None:
                    raise
                _LOG.debug("%s: %s", address, error)
                await asyncio.sleep(_AGAIN)

    async def _wait_for_leadership(self) -> None:
        """Wait until this operator replica leads: the present leader may die before it has fenced the broker."""
        while not self._is_leader():  # noqa: ASYNC110 - leadership depends on the time, so there is no event
            await asyncio.sleep(_LEADER_AGAIN)

    def _is_leader(self) -> bool:
        try:
            self._context.fence()
        except NotLeaderError:
            return False
        return True


async def _request_fencing(
    controller: ControllerClient, dead: DeadNode, turn: int, begun: float
) -> tuple[str, str] | None:
    """Ask one controller to act on a dead node. Returns the outcome's metric label and a message.

    If the node may have led the quorum, its epoch is ended first. If it was a broker, it is then fenced, and the
    request is repeated until this controller is the active one. Returns None if it wasn't a broker. ``turn`` and
    ``begun`` are only for the delay in `_resign`.
    """
    if dead.quorum_epoch is not None:
        await _resign(controller, dead.node, dead.quorum_epoch, turn, begun)
    if dead.broker_epoch is None:
        return None
    while True:
        answer = await controller.fence_broker(dead.node, dead.broker_epoch)
        if answer is not FencingResult.NOT_ACTIVE:
            break
        await asyncio.sleep(_AGAIN)
    what = f"broker {dead.node} (broker epoch {dead.broker_epoch})"
    if answer is FencingResult.FENCED:
        return "fenced", (
            f"{what} was fenced by controller {controller.address}, so that other brokers take over as leaders"
        )
    return "late", (f"there was no need to fence {what}, because its registration has already ended")


async def _resign(controller: ControllerClient, node: int, epoch: int, turn: int, begun: float) -> None:
    """Send EndQuorumEpoch in the dead node's name, if this voter still sees it as the leader of that epoch.

    The voters are informed one after the other, so that they don't all vote for themselves. ``turn`` is this voter's
    position. The delay for each position follows the time since ``begun``, when connecting started.
    """
    try:
        if await controller.leader(node) != (node, epoch):
            return
        shortest, longest = _BETWEEN_VOTERS
        await asyncio.sleep(turn * min(longest, max(shortest, asyncio.get_running_loop().time() - begun)))
        await controller.end_epoch(node, epoch)
    except KafkaError as error:
        # The controller may be an observer. A broken connection shows in the next request.
        _LOG.debug("couldn't ask controller %s to start an election: %s", controller.address, error)


async def _first_decisive_answer(tasks: list[asyncio.Task[tuple[str, str] | None]]) -> tuple[str, str]:
    """Return the first outcome and message that a controller's task produces.

    A task returns None if the dead node wasn't a broker, so that the controller was only notified. If every task has
    failed, the last error is raised.
    """
    notified = 0
    refused = None
    for done in asyncio.as_completed(tasks):
        try:
            answer = await done
            if answer is not None:
                return answer
            notified += 1
        except KafkaError as error:
            refused = error
    if refused is not None and not notified:
        raise refused
    return (
        "resigned",
        f"the node wasn't registered as a broker. Sluice notified {format_count(notified, 'other controller')} that "
        "the node is no longer the active controller",
    )


def _controllers(cluster: Cluster, without: int) -> list[NodeStatus]:
    """The other controllers. Nodes of removed pools come last: their roles aren't known, but one of them may lead."""
    roles = {pool.name: pool.roles for pool in cluster.spec.node_pools or ()}
    others = [node for node in cluster.status.nodes if node.id != without]
    known = [node for node in others if Role.CONTROLLER in roles.get(node.pool, ())]
    leftover = [node for node in others if node.pool not in roles]
    return [*known, *leftover] if known else []


def _address(cluster: Cluster, node: NodeStatus) -> str:
    return f"{names.node_host(cluster.name, cluster.namespace, node.name)}:{names.CONTROLLER_PORT}"
