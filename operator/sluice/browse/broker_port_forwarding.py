"""Connections to brokers inside Kubernetes, each by a port-forward to the broker's pod."""

import asyncio
import socket
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from typing import Final

from kafka.protocol.metadata import MetadataRequest

from sluice.api.objects import Key
from sluice.browse.broker_pod_lookup import ForwardablePods, find_forwardable_pods
from sluice.browse.session import NoRouteError
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.settings import ConnectionSettings, split_address
from sluice.kafka.wire.connection import Connection
from sluice.kube.client import Kube
from sluice.kube.errors import KubeError, NotFoundError
from sluice.kube.port_forward import forward_port
from sluice.plan.text import join_some

_RESTARTING: Final = "If the broker is restarting, try again when it is ready"


class PodRoute:
    """The way through the API server. It connects to no other pods than those of the cluster's brokers."""

    def __init__(
        self, kube: Kube, cluster: Key | None, on_login: Callable[[Connection], None] = Connection.close
    ) -> None:
        """``on_login`` takes over the connection of each survey that a broker has answered."""
        self._on_login = on_login
        self._kube = kube
        self._cluster = cluster
        self._allowed = ForwardablePods("", {}, {})
        """The pods that the last survey has found."""
        self._pods: dict[tuple[str, int], str] = {}
        """The pod behind each address that brokers advertise, and behind the bootstrap address."""
        self._tunnels: set[asyncio.Task[str]] = set()
        self._last_break = ""
        """The reason that a pod has closed a connection since the last survey."""
        self._surveying = asyncio.Lock()
        self._closed = False

    async def connect(self, host: str, port: int, settings: ConnectionSettings) -> socket.socket:
        """A connection to the broker that has this address: the `BrokerRoute`.

        Raises:
            OSError: there is none now.
        """
        is_bootstrap = (host, port) in map(split_address, settings.bootstrap_servers)
        if is_bootstrap and not self._last_break:
            with suppress(ConnectionError):  # its pod has gone, and the next survey finds another
                return await self._connect_once((host, port), settings, is_bootstrap)
        return await self._connect_once((host, port), settings, is_bootstrap)

    async def _connect_once(
        self, address: tuple[str, int], settings: ConnectionSettings, is_bootstrap: bool
    ) -> socket.socket:
        """Connect to the pod behind an address.

        The addresses are looked up again first if this one is unknown, or if it is the bootstrap address and a
        connection has broken since the last survey.
        """
        try:
            async with self._surveying:
                if address not in self._pods or (self._last_break and is_bootstrap):
                    await self.survey(settings)
            if address not in self._pods:
                raise ConnectionError(self._describe_unknown_address())
            return await self._connect_pod(self._pods[address])
        except (NoRouteError, KubeError) as error:
            raise ConnectionError(str(error)) from error

    def _describe_unknown_address(self) -> str:
        if self._allowed.service is None:
            return f"no running broker of {self._cluster} has this address. {_RESTARTING}"
        return f"this address doesn't start with the name of a running pod of {self._allowed.service}. {_RESTARTING}"

    async def survey(self, settings: ConnectionSettings) -> None:
        """Find a broker that answers, and learn from it which address belongs to which pod.

        Raises:
            NoRouteError: no broker can be reached this way.
            KafkaError: a broker refuses the credentials.
        """
        self._allowed = await find_forwardable_pods(self._kube, self._cluster, settings.bootstrap_servers)
        self._pods = {address: pod for address, pod in self._pods.items() if pod in self._allowed.ports}
        problems = []
        for pod in self._allowed.ports:
            self._last_break = ""
            try:
                addresses = await self._ask_for_addresses(pod, settings)
            except KafkaUnreachableError as error:
                if error.code is not None:
                    raise
                problems.append(f"{pod}: {error}{f', {self._last_break}' if self._last_break else ''}")
            else:
                known = self._match_pods(addresses)
                self._pods |= known | dict.fromkeys(map(split_address, settings.bootstrap_servers), pod)
                return
        self._last_break = "no broker answers"
        namespace = self._allowed.namespace
        if self._allowed.service is None:
            no_pod = "the cluster has no pod"
            check = f"kubectl sluice status -n {namespace} shows that the cluster is ready"
        else:
            no_pod = f"{self._allowed.service} has no running pod with that port"
            check = f"kubectl get pods -n {namespace} shows that the brokers are ready"
        raise NoRouteError(
            f"no broker answers by port-forward ({join_some(problems) or no_pod}). Try again when {check}"
        )

    def _match_pods(self, addresses: dict[tuple[str, int], int]) -> dict[tuple[str, int], str]:
        """Return the pod of each advertised address that has one. ``addresses`` contains the brokers' node ids.

        Raises:
            NoRouteError: no address belongs to a pod of the Service.
        """
        pods = {address: self._allowed.find_pod(address[0], node) for address, node in addresses.items()}
        known = {address: pod for address, pod in pods.items() if pod is not None}
        if addresses and not known and self._allowed.service is not None:
            hosts = join_some(sorted({host for host, _ in addresses}))
            raise NoRouteError(
                f"a port-forward isn't possible, because the brokers' advertised addresses ({hosts}) don't start "
                f"with the names of the pods of {self._allowed.service}. Use a listener that advertises the pods' "
                "names, such as a Strimzi listener of type internal, or run the command where the brokers can be "
                "reached"
            )
        return known

    async def _connect_pod(self, pod: str) -> socket.socket:
        """A connection to the listener's port of a broker's pod.

        Raises:
            NoRouteError: the person lacks the permission.
            OSError: the pod doesn't run.
        """
        namespace = self._allowed.namespace
        if pod not in self._allowed.ports:  # another connection's survey has just found that it is gone
            raise ConnectionError(f"pod {pod} doesn't run at the moment. {_RESTARTING}")
        try:
            sock, tunnel = await forward_port(self._kube, namespace, pod, self._allowed.ports[pod])
        except KubeError as error:
            if error.code == 403:
                other_way = ", or use a User whose spec.listener can be reached from here"
                raise NoRouteError(
                    f"you don't have permission to port-forward to pod {namespace}/{pod}. Ask for the verbs get and "
                    f"create on pods/portforward in namespace {namespace}{'' if self._allowed.service else other_way}"
                ) from error
            self._last_break = self._last_break or "the pod can't be reached"
            why = f"the pod doesn't exist at the moment. {_RESTARTING}" if isinstance(error, NotFoundError) else error
            raise ConnectionError(f"the port-forward to pod {pod} failed: {why}") from error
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

    async def _ask_for_addresses(self, pod: str, settings: ConnectionSettings) -> dict[tuple[str, int], int]:
        to_pod = replace(settings, route=lambda *_: self._connect_pod(pod))
        connection = await Connection.open(*split_address(settings.bootstrap_servers[0]), lambda: to_pod)
        try:
            response = await connection.call(MetadataRequest(topics=[], allow_auto_topic_creation=False))
        except BaseException:
            connection.close()
            raise
        self._on_login(connection)
        return {(broker.host, broker.port): broker.node_id for broker in response.brokers}
