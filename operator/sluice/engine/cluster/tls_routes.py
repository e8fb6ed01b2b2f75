"""TLSRoutes of a cluster, made and removed with the Services that they lead to."""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, field
from typing import Final

from sluice.api.body import MutableBody
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.kube.errors import ForbiddenError
from sluice.manifests import labels
from sluice.manifests.node import Node
from sluice.manifests.tls_routes import GATEWAY_GROUP, KIND, tls_routes
from sluice.plan.cluster.listeners.tls_route_status import (
    KNOWN_VERSIONS,
    NOT_INSTALLED,
    Gateway,
    gateways_of,
    route_problems,
    unserved_listeners,
)
from sluice.plan.problem import Problem

_GATEWAY_VERSION: Final = f"{GATEWAY_GROUP}/v1"


@dataclass(frozen=True)
class RoutesResult:
    """The result of reconciling the routes. ``unserved``: listeners that clients can't use yet, by name."""

    problems: Sequence[Problem] = ()
    unserved: frozenset[str] = field(default=frozenset())


class GatewayRoutes:
    """The TLSRoutes of one cluster, during one reconciliation."""

    def __init__(self, objects: ClusterObjects) -> None:
        self._objects = objects
        self._cluster = objects.cluster
        self._listeners = [item for item in objects.cluster.spec.listeners if item.tls_route is not None]
        self._version: str | None = None
        self._sees_gateways = False

    async def load(self) -> None:
        """List the cluster's TLSRoutes, if the spec asks for any or a Service is annotated as having one."""
        if not self._listeners and not any(map(_is_routed, self._objects.all("Service"))):
            return
        self._version = await self._served_version()
        if self._version is not None:
            await self._objects.load_kind(self._version, KIND)

    async def delete_unused(self, services: Iterable[MutableBody], spared: Collection[str]) -> None:
        """Delete TLSRoutes that belong neither to one of ``services`` nor to a broker whose id is in ``spared``.

        Call this before Services are changed: only their annotations show that routes exist.
        """
        used = {body["metadata"]["name"] for body in services if _is_routed(body)}
        for body in self._objects.all(KIND):
            meta = body["metadata"]
            if meta["name"] not in used and meta["labels"].get(labels.NODE_ID) not in spared:
                await self._objects.delete(body)

    async def ensure(self, brokers: Sequence[Node]) -> RoutesResult:
        """Apply the TLSRoutes that the spec asks for, and read from their status whether Gateways serve them."""
        if not self._listeners:
            return RoutesResult()
        everyone = frozenset(listener.name for listener in self._listeners)
        if self._version is None:
            return RoutesResult([NOT_INSTALLED], everyone)
        cluster = self._cluster
        owner = self._cluster.owner_reference()
        desired = tls_routes(cluster.name, cluster.namespace, self._listeners, brokers, owner, self._version)
        routes = []
        refusals = []
        refused_listeners = set()
        for body in desired:
            try:
                routes.append(await self._objects.ensure(body))
            except (UserError, WaitingError) as error:
                # Kafka runs without routes, so not even a new cluster waits for them.
                refusals.append(Problem(error.reason, error.message, waiting=isinstance(error, WaitingError)))
                refused_listeners.add(body["metadata"]["labels"][labels.LISTENER])
        absent = [gateway for gateway in gateways_of(routes) if await self._is_absent(gateway)]
        problems = [*refusals[:1], *route_problems(routes, absent)]
        return RoutesResult(problems, unserved_listeners(routes, absent) | refused_listeners)

    async def _served_version(self) -> str | None:
        for version in (f"{GATEWAY_GROUP}/{known}" for known in KNOWN_VERSIONS):
            kinds = await self._objects.kube.served_kinds(version)
            self._sees_gateways |= version == _GATEWAY_VERSION and "Gateway" in kinds
            if KIND in kinds:
                return version
        return None

    async def _is_absent(self, gateway: Gateway) -> bool:
        """Whether it is known that there is no such Gateway."""
        if not self._sees_gateways:
            return False
        try:
            body = await self._objects.kube.get(_GATEWAY_VERSION, "Gateway", gateway.namespace, gateway.name)
        except ForbiddenError:
            return False  # a Sluice that watches a list of namespaces sees no other
        return body is None


def _is_routed(service: MutableBody) -> bool:
    return labels.ROUTED_ANNOTATION in (service["metadata"].get("annotations") or {})
