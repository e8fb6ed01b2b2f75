"""Keeps the public keys of tokens' issuers current in the ConfigMap that brokers mount.

Brokers never ask an issuer themselves, so they start and accept tokens while it is down.
"""

import asyncio
import os
import ssl
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Final

import aiohttp

from sluice.api.listener import Listener
from sluice.api.objects import Key
from sluice.api.tokens import Oidc
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.runtime.reconciler import Context
from sluice.kube.errors import KubeError
from sluice.manifests import names
from sluice.manifests.metadata import decode_secret
from sluice.manifests.tokens import keys_config_map
from sluice.observability.http_pages import FetchError, fetch_page
from sluice.plan.cluster.listeners.token_listeners import (
    ISSUER_KEY,
    IssuerKeys,
    KeyFiles,
    UnusableError,
    issuer_in,
    key_files,
    keys_url,
    needed_key_files,
    public_keys,
)
from sluice.plan.token_realms import token_listeners
from sluice.tls_trust import create_client_context, get_system_context

_DISCOVERY: Final = "/.well-known/openid-configuration"
_FRESH_SECONDS: Final = 30.0
"""Age up to which an answer is reused. A cluster is reconciled every minute, and more often during a restart."""
_ANSWER_SECONDS: Final = 10.0
_PATIENCE_SECONDS: Final = 1.0
"""Time that a reconciliation waits for issuers. A later answer causes another reconciliation."""


@dataclass(frozen=True)
class _Reading:
    """A request to a listener's issuer, and the answer to the request before it."""

    listener: Listener
    begun: datetime
    task: asyncio.Task[IssuerKeys | str]
    previous: IssuerKeys | str | None

    def is_outdated(self, now: datetime) -> bool:
        """Whether the reading has ended, and was started too long ago or before the clock was set back."""
        age = (now - self.begun).total_seconds()
        return self.task.done() and not 0 <= age < _FRESH_SECONDS

    @property
    def answer(self) -> IssuerKeys | str | None:
        return self.task.result() if self.task.done() else self.previous


class TokenKeys:
    """Fetches token issuers' JWKS in the background, so that a slow issuer delays no failover."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._readings: dict[Key, dict[str, _Reading]] = {}

    def cancel_requests(self, key: Key) -> None:
        """Cancel the running JWKS requests of a cluster."""
        for reading in self._readings.pop(key, {}).values():
            reading.task.cancel()

    async def ensure(self, objects: ClusterObjects) -> KeyFiles:
        """Write the JWKS ConfigMap, or delete it once no node needs it. A cluster without tokens costs no request."""
        cluster = objects.cluster
        present = read_token_keys(objects)
        readings = await self._read(cluster.key, token_listeners(cluster), issuer_known=ISSUER_KEY in present)
        in_use = [
            file
            for body in objects.all("ConfigMap")
            for file in needed_key_files((body.get("data") or {}).get("server.properties", ""))
        ]
        files = key_files([(reading.listener, reading.answer) for reading in readings], present, in_use)
        if files.data:
            with objects.attempt():
                await objects.ensure(
                    keys_config_map(cluster.name, cluster.namespace, files.data, cluster.owner_reference())
                )
        elif (body := objects.get("ConfigMap", names.token_keys(cluster.name))) is not None:
            await objects.discard(body)
        return files

    async def _read(self, key: Key, listeners: list[Listener], *, issuer_known: bool) -> list[_Reading]:
        """Return the request for each listener's issuer keys. Outdated ones are started again, and awaited briefly.

        Requests that are no longer needed are cancelled. ``issuer_known`` is whether the API server's issuer is already
        stored. If it isn't, that request is awaited without a time limit.
        """
        before = self._readings.get(key, {})
        now = self._context.clock()
        readings = {}
        started = []
        for listener in listeners:
            reading = before.get(listener.name)
            if reading is not None and reading.listener != listener:
                reading = None
            if reading is None or reading.is_outdated(now):
                reading = self._start_reading(key.namespace, listener, reading, now)
                started.append(reading)
            readings[listener.name] = reading

        for name, reading in before.items():
            if readings.get(name) is not reading:
                reading.task.cancel()
        self._readings[key] = readings
        if started:
            await self._wait_for(key, started, issuer_known=issuer_known)
        return list(readings.values())

    def _start_reading(self, namespace: str, listener: Listener, last: _Reading | None, now: datetime) -> _Reading:
        task = asyncio.create_task(self._read_issuer_keys(namespace, listener.oidc), name="keys of tokens")
        return _Reading(listener, now, task, last.answer if last else None)

    async def _wait_for(self, key: Key, readings: list[_Reading], *, issuer_known: bool) -> None:
        """Wait briefly for the readings. One that takes longer causes another reconciliation when it ends."""
        from_api_server = [reading.task for reading in readings if reading.listener.oidc is None]
        # The API server's issuer is part of the nodes' configuration: to learn it later would restart them.
        if from_api_server and not issuer_known:
            await asyncio.wait(from_api_server)
        _, late = await asyncio.wait([reading.task for reading in readings], timeout=_PATIENCE_SECONDS)
        for task in late:
            task.add_done_callback(lambda _: self._context.enqueue(key))

    async def _read_issuer_keys(self, namespace: str, oidc: Oidc | None) -> IssuerKeys | str:
        """The issuer's keys, or why they can't be read."""
        try:
            return await (self._read_kubernetes_keys() if oidc is None else self._read_oidc_keys(namespace, oidc))
        except (KubeError, UnusableError) as error:
            return str(error)

    async def _read_kubernetes_keys(self) -> IssuerKeys:
        kube = self._context.kube
        return IssuerKeys(issuer_in(await kube.page(_DISCOVERY)), public_keys(await kube.page("/openid/v1/jwks")))

    async def _read_oidc_keys(self, namespace: str, oidc: Oidc) -> IssuerKeys:
        connector = aiohttp.TCPConnector(ssl=await self._tls_context(namespace, oidc))
        async with aiohttp.ClientSession(
            connector=connector, timeout=aiohttp.ClientTimeout(total=_ANSWER_SECONDS)
        ) as session:
            discovery = oidc.issuer.removesuffix("/") + _DISCOVERY
            url = oidc.jwks_uri
            if url is None:
                url = await _fetch_page(session, discovery, lambda answer: keys_url(answer, oidc.issuer))
            return IssuerKeys(oidc.issuer, await _fetch_page(session, url, public_keys))

    async def _tls_context(self, namespace: str, oidc: Oidc) -> ssl.SSLContext:
        """A TLS context that trusts the CA in ``caSecretRef``. Without that field, it trusts the system's."""
        reference = oidc.ca_secret_ref
        if reference is None:
            return get_system_context()
        pem = decode_secret(await self._context.kube.get("v1", "Secret", namespace, reference.name)).get(reference.key)
        if not pem:
            raise UnusableError(f"Secret {reference.name} is missing, or has no key {reference.key}")
        try:
            return create_client_context(pem)
        except (ssl.SSLError, ValueError, TypeError) as error:
            raise UnusableError(
                f"{reference.key} in Secret {reference.name} doesn't contain a PEM certificate"
            ) from error


def read_token_keys(objects: ClusterObjects) -> Mapping[str, str]:
    """Data of the cluster's ConfigMap with token issuers' JWKS files; empty if there is none."""
    return (objects.get("ConfigMap", names.token_keys(objects.cluster.name)) or {}).get("data") or {}


async def _fetch_page[T](session: aiohttp.ClientSession, url: str, read: Callable[[bytes], T]) -> T:
    try:
        status, answer = await fetch_page(session, url, (), environment=os.environ)
        if status != 200:
            raise UnusableError(f"the server returned status {status}")
        return read(answer)
    except (FetchError, UnusableError) as error:
        raise UnusableError(f"{url}: {error}") from error
