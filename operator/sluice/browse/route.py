"""Chooses how to reach a cluster's brokers: directly if possible, otherwise through a port-forward."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from sluice.browse.session import NoRouteError
from sluice.kafka.settings import ConnectionSettings, split_address, with_port
from sluice.kafka.wire.connection import CONNECT_SECONDS, Connection, connect_socket
from sluice.plan.browse.service_pods import parse_service_address

if TYPE_CHECKING:
    from sluice.api.objects import Key
    from sluice.kube.client import Kube

_HEAD_START_SECONDS: Final = 0.3
"""Time that a direct connection has before a port-forward is tried beside it."""


@asynccontextmanager
async def open_route(
    kube: Kube,
    cluster: Key | None,
    settings: ConnectionSettings,
    on_login: Callable[[Connection], None] = Connection.close,
) -> AsyncIterator[ConnectionSettings]:
    """The settings by which the cluster can be reached during the block.

    Raises: NoRouteError: there is no way. KafkaError: brokers refuse the credentials.

    Both a direct connection and a port-forward are tried, and the direct one gets a short head start.
    ``cluster`` is None if no MessagingCluster is known for the address. ``on_login`` is as in `PodRoute`.
    """
    from sluice.browse.broker_port_forwarding import PodRoute

    route = PodRoute(kube, cluster, on_login)
    direct = asyncio.create_task(find_direct_obstacle(settings))

    # From here, a name inside of Kubernetes may lead to another server, and only TLS would reveal that.
    prefers_direct = settings.tls or not is_inside_kubernetes(settings)

    def is_direct() -> bool:
        return prefers_direct and direct.done() and direct.result() is None

    try:
        if prefers_direct:
            await asyncio.wait([direct], timeout=_HEAD_START_SECONDS)
        if not is_direct():
            try:
                await route.survey(settings)
            except NoRouteError as error:
                if (obstacle := await direct) is not None:
                    what = cluster or "the brokers"
                    raise NoRouteError(f"{what} can't be reached from here ({obstacle}), and {error}") from error
                prefers_direct = True  # it is the only way
        yield settings if is_direct() else replace(settings, route=route.connect)
    finally:
        direct.cancel()
        await route.close()


def is_inside_kubernetes(settings: ConnectionSettings) -> bool:
    """Whether a bootstrap server certainly has a name that only the DNS of a Kubernetes cluster resolves."""
    address = parse_service_address([with_port(server) for server in settings.bootstrap_servers])
    return address is not None and address.is_certain


async def find_direct_obstacle(settings: ConnectionSettings) -> str | None:
    """The reason that no bootstrap server takes a connection; None if one does.

    The handshake belongs to it, since a name inside of Kubernetes may lead to another server from here.
    """

    async def attempt(server: str) -> str | None:
        try:
            async with asyncio.timeout(CONNECT_SECONDS):
                (await connect_socket(*split_address(server), settings)).close()
        except (OSError, UnicodeError) as error:
            return f"{server}: {getattr(error, 'strerror', None) or str(error) or 'no answer'}"
        return None

    attempts = [asyncio.create_task(attempt(server)) for server in settings.bootstrap_servers]
    try:
        for ended in asyncio.as_completed(attempts):
            if await ended is None:
                return None
        return attempts[0].result()
    finally:
        for task in attempts:
            task.cancel()
