"""Connections to the brokers of a cluster that Sluice runs, each by a port-forward to the broker's pod."""

from __future__ import annotations

import asyncio
import socket
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Final

from kafka.protocol.metadata import MetadataRequest

from sluice.api.base import API_VERSION
from sluice.api.objects import Key
from sluice.browse.session import NoRouteError
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.settings import ConnectionSettings, split_address
from sluice.kafka.wire.connection import Connection
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError, KubeError, NotFoundError
from sluice.kube.port_forward import forward_port
from sluice.manifests import labels
from sluice.plan.browse.broker_pods import BrokerPods, find_pods_by_labels, find_pods_in_status
from sluice.plan.text import join_some

_RESTARTING: Final = "If the broker is restarting, try again when it is ready"


class PodRoute:
    """The `BrokerRoute` through the API server. It connects to no other pods than those of the cluster's brokers."""

    def __init__(self, kube: Kube, cluster: Key, settings: ConnectionSettings) -> None:
        self._kube, self._cluster, self._settings = kube, cluster, settings
        self._bootstrap = [split_address(server) for server in settings.bootstrap_servers]
        self._port = 0
        self._pods: dict[tuple[str, int], str] = {}
        """The pod behind each address that brokers advertise, and behind the bootstrap address."""
        self._tunnels: set[asyncio.Task[str]] = set()
        self._last_break = ""
        """The reason that a pod has closed a connection since the last survey."""
        self._surveying = asyncio.Lock()
        self._closed = False

    async def connect(self, host: str, port: int) -> socket.socket:
        """A connection to the broker that has this address.

        Raises:
            OSError: there is none now.
        """
        address = (host, port)
        if address in self._bootstrap:
            with suppress(ConnectionError):  # its pod has gone, and the next survey finds another
                return await self._connect_once(address)
        return await self._connect_once(address)

    async def _connect_once(self, address: tuple[str, int]) -> socket.socket:
        try:
            async with self._surveying:
                if address not in self._pods or (self._last_break and address in self._bootstrap):
                    await self.survey()
            if address not in self._pods:
                raise ConnectionError(f"no running broker of {self._cluster} has this address. {_RESTARTING}")
            return await self.connect_pod(self._pods[address])
        except (NoRouteError, KubeError) as error:
            raise ConnectionError(str(error)) from error

    async def survey(self) -> None:
        """Find a broker that answers, and learn from it which address belongs to which pod.

        Raises:
            NoRouteError: no broker can be reached this way.
            KafkaError: a broker refuses the credentials.
        """
        brokers = await self._find_pods()
        self._port, problems = brokers.port, []
        for pod in brokers.names.values():
            self._last_break = ""
            try:
                addresses = await self._ask_for_addresses(pod)
            except KafkaUnreachableError as error:
                if error.code is not None:
                    raise
                problems.append(f"{pod}: {error}{f', {self._last_break}' if self._last_break else ''}")
            else:
                known = {address: brokers.names[node] for address, node in addresses.items() if node in brokers.names}
                self._pods |= known | dict.fromkeys(self._bootstrap, pod)
                return
        self._last_break = "no broker answers"
        raise NoRouteError(
            f"no broker answers by port-forward ({join_some(problems) or 'the cluster has no pod'}). Try again when"
            f" kubectl sluice status -n {self._cluster.namespace} shows that the cluster is ready"
        )

    async def connect_pod(self, pod: str) -> socket.socket:
        """A connection to the listener's port of a broker's pod.

        Raises:
            NoRouteError: the person lacks the right.
            OSError: the pod doesn't run.
        """
        namespace = self._cluster.namespace
        try:
            sock, tunnel = await forward_port(self._kube, namespace, pod, self._port)
        except ForbiddenError as error:
            raise NoRouteError(
                f"you may not use port-forward to pod {namespace}/{pod}. Ask for the verbs get and create on"
                f" pods/portforward in namespace {namespace}, or use a User whose spec.listener can be reached from"
                " here"
            ) from error
        except KubeError as error:
            why = "it doesn't exist now" if isinstance(error, NotFoundError) else str(error)
            self._last_break = self._last_break or "the pod can't be reached"
            raise ConnectionError(f"the port-forward to pod {pod} failed: {why}. {_RESTARTING}") from error
        self._tunnels.add(tunnel)
        tunnel.add_done_callback(self._note_end)
        if self._closed:
            tunnel.cancel()
        return sock

    async def close(self) -> None:
        """End all connections."""
        self._closed = True
        for tunnel in self._tunnels:
            tunnel.cancel()
        await asyncio.gather(*self._tunnels, return_exceptions=True)

    def _note_end(self, tunnel: asyncio.Task[str]) -> None:
        self._tunnels.discard(tunnel)
        if not tunnel.cancelled():
            self._last_break = tunnel.result() or self._last_break

    async def _ask_for_addresses(self, pod: str) -> dict[tuple[str, int], int]:
        settings = replace(self._settings, route=_OnePodRoute(self, pod))
        connection = await Connection.open(*self._bootstrap[0], lambda: settings)
        try:
            response = await connection.call(MetadataRequest(topics=[], allow_auto_topic_creation=False))
        finally:
            connection.close()
        return {(broker.host, broker.port): broker.node_id for broker in response.brokers}

    async def _find_pods(self) -> BrokerPods:
        """The brokers' pods, by the MessagingCluster; for those who may not read it, by the pods' labels."""
        _, namespace, name = self._cluster
        servers = self._settings.bootstrap_servers
        try:
            try:
                cluster = await self._kube.get(API_VERSION, *self._cluster)
            except ForbiddenError:
                pods = await self._kube.list("v1", "Pod", namespace, labels.brokers_selector(name))
                return find_pods_by_labels(pods, self._cluster, servers)
            return find_pods_in_status(cluster, servers)
        except ForbiddenError as error:
            raise NoRouteError(
                f"a port-forward needs the names of the brokers' pods. If Sluice runs the cluster, ask for the right to"
                f" get the MessagingCluster or to list pods in namespace {namespace}, and for the verbs get and create"
                " on pods/portforward there. Otherwise run the command where the brokers can be reached"
            ) from error
        except LookupError as error:
            raise NoRouteError(error.args[0]) from error


@dataclass(frozen=True)
class _OnePodRoute:
    route: PodRoute
    pod: str

    async def connect(self, host: str, port: int) -> socket.socket:
        return await self.route.connect_pod(self.pod)
