"""Resolves a spec's cluster reference to an admin client, of which all reconcilers share one for each cluster."""

import asyncio
import base64
import logging
import math
from collections import deque
from collections.abc import AsyncIterator, Callable, Collection, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, replace
from datetime import timedelta
from functools import partial
from typing import Final

from sluice.api.base import ClusterReference
from sluice.api.body import Body
from sluice.api.cluster import NodeStatus, Role
from sluice.api.external import ExternalAuthentication, ExternalAuthenticationType, ExternalCluster
from sluice.api.objects import Cluster, InvalidSpecError, Key, cluster_key
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import (
    ClusterNotFoundError,
    ClusterNotReadyError,
    ClusterRefusesNamespaceError,
    ClusterRestoringError,
    ClusterStandbyError,
    WaitingError,
)
from sluice.engine.runtime.index import Index
from sluice.engine.runtime.token_logins import TokenLogins
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.secret_login import list_login_keys, with_login, with_strimzi_login
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.tokens import OAUTHBEARER
from sluice.kube.certificate_blocks import only_certificates
from sluice.kube.client import Kube
from sluice.plan.cluster.nodes.spec_brokers import read_spec_brokers
from sluice.plan.cluster.pods.starting_brokers import StartingBrokers
from sluice.plan.ownership import allows_namespace, find_meant_cluster
from sluice.plan.read_only import is_read_only
from sluice.plan.restore.objects_waiting_for_restore import waits_for_restore
from sluice.plan.standby.started import is_standby

_LOG = logging.getLogger(__name__)

_TRUST_FOR: Final = 60.0
"""Seconds for which credentials that were read are taken to be the current ones."""
_IN_USE_FOR: Final = 1000.0
"""Seconds after which no reconciliation can still use a replaced client: longer than the loop's deadline."""
_REPLICATION_PORT: Final = 9091
_FOR_QUORUM: Final = ("quorum-ca.crt", "quorum.crt", "quorum.key")
_NEED_TLS: Final = (ExternalAuthenticationType.TLS, ExternalAuthenticationType.PLAIN)
"""Credentials that mean nothing, or that everybody can read, without encryption."""


@dataclass
class _Connection:
    settings: ConnectionSettings
    admin: KafkaAdmin
    checked: float
    identified: float = float("-inf")
    """Time of the last confirmation that the connected Kafka is the cluster's own."""


class KafkaClients:
    """Resolves references, checks that the cluster allows the namespace, and keeps one `KafkaAdmin` for each cluster.

    Clients are rebuilt when addresses or credentials change, and closed when their cluster is gone.

    Args:
        make: makes an admin client; it doesn't connect before it is first used.
        monotonic: clock; the event loop's unless given.
        cloud_namespaces: namespaces whose clusters may log in with the operator's own cloud identity.
    """

    def __init__(
        self,
        kube: Kube,
        index: Index,
        make: Callable[[ConnectionSettings], KafkaAdmin],
        monotonic: Callable[[], float] | None = None,
        cloud_namespaces: Collection[str] = (),
    ) -> None:
        self.tokens = TokenLogins(self._secret, lambda key: index.get(key) is not None, cloud_namespaces)
        self._kube = kube
        self._index = index
        self._make = make
        self._monotonic = monotonic or (lambda: asyncio.get_running_loop().time())
        self._connections: dict[Key, _Connection] = {}
        self._last_secrets: dict[Key, dict[str, Body]] = index.make_cluster_cache()
        self._locks: dict[Key, asyncio.Lock] = {}
        self._throttling: dict[Key, asyncio.Lock] = {}
        self._changing_logins: dict[Key, asyncio.Lock] = {}
        self._unreachable: set[Key] = set()
        self._starting: dict[Key, tuple[float, StartingBrokers]] = {}
        """Each cluster's starting brokers, with the time at which they were observed."""
        self._retired: deque[tuple[float, KafkaAdmin]] = deque()
        """Clients that were replaced, and when. A reconciliation that still has one connects with it again."""

    def resolve(self, reference: ClusterReference, namespace: str) -> Cluster:
        """The MessagingCluster that an object in ``namespace`` refers to.

        Raises:
            ClusterNotFoundError: there is none.
            ClusterNotReadyError: it is being deleted, or its spec can't be read.
            ClusterRefusesNamespaceError: it doesn't allow objects of that namespace.
        """
        key = cluster_key(reference, namespace)
        if self._index.get(key) is None:
            meant = find_meant_cluster(key, namespace, self._index.list("MessagingCluster"))
            raise ClusterNotFoundError(key.namespace, key.name, meant)
        cluster = self._get_cluster(key)
        if not allows_namespace(cluster, namespace):
            raise ClusterRefusesNamespaceError(cluster.namespace, cluster.name, namespace)
        if cluster.deleting:
            raise ClusterNotReadyError(cluster.namespace, cluster.name, "it is being deleted")
        return cluster

    async def connect(self, reference: ClusterReference, namespace: str, *, allow_standby: bool = False) -> KafkaAdmin:
        """The admin client of the cluster that an object in ``namespace`` refers to.

        Only Users set ``allow_standby``. All other objects wait until a standby is promoted.

        Raises:
            ClusterNotFoundError: there is none.
            ClusterNotReadyError: none of its brokers is ready yet, its credentials aren't there, or it leads to
                another Kafka than before.
            ClusterRefusesNamespaceError: it doesn't allow objects of that namespace.
            KafkaError: an external Kafka doesn't return its cluster id.
        """
        cluster = self.resolve(reference, namespace)
        if cluster.spec.external is None and not any(node.ready for node in cluster.status.nodes):
            raise ClusterNotReadyError(cluster.namespace, cluster.name, "none of its nodes is ready yet")
        return await self._connect_to_same_kafka(cluster, allow_standby=allow_standby)

    async def connect_for_cleanup(self, key: Key, *, allow_standby: bool = False) -> tuple[Cluster, KafkaAdmin]:
        """A cluster and its admin client for cleanups, even if the cluster no longer allows the object's namespace.

        Raises:
            ClusterNotFoundError: there is no such cluster.
            ClusterNotReadyError: its nodes or credentials aren't there, or it leads to another Kafka than before.
            KafkaError: an external Kafka doesn't return its cluster id.
        """
        cluster = self._get_cluster(key)
        return cluster, await self._connect_to_same_kafka(cluster, allow_standby=allow_standby)

    async def admin_of(self, key: Key) -> KafkaAdmin:
        """The admin client of a MessagingCluster, without checks of readiness, namespaces or Kafka's cluster id.

        Raises:
            ClusterNotFoundError: there is no such cluster.
            ClusterNotReadyError: its nodes or credentials aren't there.
        """
        return await self._get_admin(self._get_cluster(key))

    async def settings_of(self, cluster: Cluster) -> ConnectionSettings:
        """The cluster's present bootstrap addresses and credentials, read from its spec and Secrets.

        Raises:
            ClusterNotReadyError: nodes or credentials aren't there.
        """
        if cluster.spec.external is not None:
            return await self._read_external_settings(cluster, cluster.spec.external)
        return await self._read_own_settings(cluster)

    @asynccontextmanager
    async def open_client(self, settings: ConnectionSettings) -> AsyncIterator[KafkaAdmin]:
        """A temporary admin client with the given credentials, closed on exit."""
        admin = self._make(settings)
        try:
            yield admin
        finally:
            await admin.close()

    def invalidate(self, key: Key) -> None:
        """Have the cluster's addresses and credentials read again before its client is next used."""
        connection = self._connections.get(key)
        if connection is not None:
            connection.checked = float("-inf")

    def note_starting(self, key: Key, brokers: StartingBrokers) -> None:
        """Have failed connections to the cluster's starting brokers reported as a start, to all reconcilers."""
        self._starting[key] = self._monotonic(), brokers

    def explain_start(self, key: Key, broker: int | None) -> str | None:
        """A message if a start explains a failed connection to this broker, or with None, to any broker."""
        if key not in self._starting:
            return None
        observed_at, brokers = self._starting[key]
        return brokers.explain_failure(broker, timedelta(seconds=self._monotonic() - observed_at))

    def stop_writing(self, key: Key) -> None:
        """Make the cluster's existing admin client read-only, also for reconciliations that are using it."""
        connection = self._connections.get(key)
        if connection is not None:
            connection.admin.settings = connection.settings = replace(connection.settings, read_only=True)
            self.invalidate(key)

    def throttle_lock(self, key: Key) -> asyncio.Lock:
        """The cluster's lock around setting replication throttles and starting a reassignment, or removing throttles.

        Without it, a new throttle could be removed as a leftover before its reassignment has begun.
        """
        return self._throttling.setdefault(key, asyncio.Lock())

    def logins_lock(self, key: Key) -> asyncio.Lock:
        """The cluster's lock around reading and changing Users' logins, and around following a primary's revocation.

        Without it, a User could act on what it has read before or during the revocation, and bring an ended login back.
        """
        return self._changing_logins.setdefault(key, asyncio.Lock())

    async def forget(self, key: Key) -> None:
        """The cluster is gone: close its client."""
        self.tokens.stop_renewing(key)
        self._locks.pop(key, None)
        self._throttling.pop(key, None)
        self._changing_logins.pop(key, None)
        self._unreachable.discard(key)
        self._starting.pop(key, None)
        if (connection := self._connections.pop(key, None)) is not None:
            await self._retire(connection.admin)

    async def close(self) -> None:
        """Close every client."""
        self.tokens.close()
        for key in list(self._connections):
            await self.forget(key)
        await self._close_retired(before=math.inf)

    async def _retire(self, admin: KafkaAdmin) -> None:
        admin.on_connect = lambda _: None  # its addresses and credentials may be outdated
        self._retired.append((self._monotonic(), admin))
        await admin.close()

    async def _close_retired(self, before: float) -> None:
        while self._retired and self._retired[0][0] < before:
            await self._retired.popleft()[1].close()

    def _get_cluster(self, key: Key) -> Cluster:
        try:
            cluster = self._index.resource(key)
        except InvalidSpecError as error:
            raise ClusterNotReadyError(key.namespace, key.name, f"its spec can't be read: {error}") from error
        if cluster is None:
            raise ClusterNotFoundError(key.namespace, key.name)
        return cluster

    async def _connect_to_same_kafka(self, cluster: Cluster, *, allow_standby: bool) -> KafkaAdmin:
        """The admin client, after checking that an external Kafka still has the cluster id in the status.

        An address that was mistyped or given to another Kafka must not have topics and ACLs made or deleted there.
        All objects connect through here, so this is also where they wait for a restore.
        """
        if waits_for_restore(cluster) and not cluster.deleting:
            if not is_standby(cluster):
                raise ClusterRestoringError(cluster.namespace, cluster.name)
            if not allow_standby:
                raise ClusterStandbyError(cluster.namespace, cluster.name)
        admin = await self._get_admin(cluster)
        known = cluster.status.cluster_id
        connection = self._connections.get(cluster.key)
        if cluster.spec.external is None or known is None or connection is None:
            return admin
        now = self._monotonic()
        if now - connection.identified >= _TRUST_FOR:
            cluster_id = (await admin.describe_cluster()).cluster_id
            if cluster_id != known:
                why = f"spec.external now points to Kafka cluster {cluster_id}; before, it pointed to {known}"
                raise ClusterNotReadyError(cluster.namespace, cluster.name, why)
            connection.identified = now
        return admin

    async def _get_admin(self, cluster: Cluster) -> KafkaAdmin:
        admin = await self._reuse_or_connect(cluster)
        admin.spec_brokers = read_spec_brokers(cluster)
        return admin

    async def _reuse_or_connect(self, cluster: Cluster) -> KafkaAdmin:
        """Return the cluster's cached admin client, or a new one if the connection settings have changed.

        A client whose settings were checked recently is returned without reading them again, unless the cluster's
        read-only mode or its token has changed.
        """
        await self._close_retired(before=self._monotonic() - _IN_USE_FOR)
        async with self._locks.setdefault(cluster.key, asyncio.Lock()):
            known = self._connections.get(cluster.key)
            now = self._monotonic()
            has_same_mode = known is not None and known.settings.read_only == is_read_only(cluster)
            has_current_token = known is not None and self.tokens.is_current(cluster.key, known.settings.tokens)
            if known is not None and has_same_mode and has_current_token and now - known.checked < _TRUST_FOR:
                return known.admin
            if is_read_only(cluster) and not has_same_mode:
                self.stop_writing(cluster.key)
            settings = await self.settings_of(cluster)
            if known is not None and known.settings == settings:
                known.checked = now
                return known.admin
            if known is not None:
                _LOG.info("%s: addresses or credentials have changed, connecting again", cluster.key)
            new_connection = _Connection(settings, self._make(settings), now)
            new_connection.admin.on_connect = partial(self._log_reachability, cluster.key)
            new_connection.admin.explain_start = partial(self.explain_start, cluster.key)
            self._connections[cluster.key] = new_connection
            if known is not None:
                await self._retire(known.admin)
            return new_connection.admin

    def _log_reachability(self, key: Key, error: KafkaUnreachableError | None) -> None:
        """Log the start and the end of an outage, however many attempts to connect fail in between."""
        extra = {"kind": key.kind, "namespace": key.namespace, "object": key.name}
        if error is not None:
            if key not in self._unreachable:
                _LOG.warning("%s can't be reached, and Sluice keeps trying: %s", key, error, extra=extra)
            self._unreachable.add(key)
            error.is_logged = True
        elif key in self._unreachable:
            self._unreachable.remove(key)
            _LOG.info("%s can be reached again", key, extra=extra)

    async def _read_own_settings(self, cluster: Cluster) -> ConnectionSettings:
        """Connection settings for a cluster that Sluice runs: mTLS to the internal listener, as the operator."""
        name = cluster.name
        namespace = cluster.namespace
        nodes = _list_bootstrap_nodes(cluster)
        addresses = tuple(f"{node.name}-0.{name}-nodes.{namespace}.svc:{_REPLICATION_PORT}" for node in nodes)
        if not addresses:
            raise ClusterNotReadyError(namespace, name, "its nodes haven't been created yet")
        secret = await self._secret(cluster, f"{name}-operator", "tls.crt", "tls.key", "ca.crt", optional=_FOR_QUORUM)
        settings = ConnectionSettings(
            bootstrap_servers=addresses,
            tls=True,
            ca_pem=secret["ca.crt"],
            cert_pem=secret["tls.crt"],
            key_pem=secret["tls.key"],
        )
        # The controllers have a CA of their own. If the Secret has credentials for it, they get separate settings.
        if any(entry not in secret for entry in _FOR_QUORUM):
            return settings
        ca, cert, key = (secret[entry] for entry in _FOR_QUORUM)
        return replace(settings, for_controllers=replace(settings, ca_pem=ca, cert_pem=cert, key_pem=key))

    async def _read_external_settings(self, cluster: Cluster, external: ExternalCluster) -> ConnectionSettings:
        login = external.authentication
        if login is None or not login.type.by_token:
            self.tokens.stop_renewing(cluster.key)
        settings = ConnectionSettings(
            bootstrap_servers=tuple(external.bootstrap_servers),
            tls=external.tls is not None,
            ca_pem=await self._read_external_ca(cluster, external),
            read_only=external.read_only,
        )
        if login is None:
            return settings
        if external.tls is None and (login.type in _NEED_TLS or login.type.by_token):
            # (The schema refuses it too, but may not always have done so.)
            why = f"authentication {login.type.value} needs spec.external.tls, because it isn't safe over plain text"
            raise ClusterNotReadyError(cluster.namespace, cluster.name, why)
        settings = await self._add_credentials(settings, cluster, login)
        return replace(settings, extensions=tuple(sorted((login.extensions or {}).items())))

    async def _read_external_ca(self, cluster: Cluster, external: ExternalCluster) -> str | None:
        if external.tls is None or external.tls.ca_secret_ref is None:
            return None
        reference = external.tls.ca_secret_ref
        data = await self._secret(cluster, reference.name, reference.key)
        return read_ca_certificates(cluster, reference.name, data[reference.key])

    async def _add_credentials(
        self, settings: ConnectionSettings, cluster: Cluster, login: ExternalAuthentication
    ) -> ConnectionSettings:
        """Return ``settings`` with the token, client certificate or password that ``login`` specifies."""
        secret_name = login.secret_name or ""
        if login.type.by_token:
            tokens = await self.tokens.provide(cluster, login, settings.bootstrap_servers)
            username = None
            if login.type is ExternalAuthenticationType.OAUTHBEARER:
                data = await self._secret(cluster, secret_name, optional=["username"])
                username = data.get("username", "").strip().removeprefix("User:") or None
            return replace(settings, sasl_mechanism=OAUTHBEARER, tokens=tokens, username=username)
        data = await self._secret(cluster, secret_name, *list_login_keys(login.type))
        return with_login(settings, login.type, data)

    async def _read_secret(self, cluster: Cluster, name: str) -> Body | None:
        """A cluster's Secret. Users that are deleted with an external cluster's login need its last version."""
        secret = await self._kube.get("v1", "Secret", cluster.namespace, name)
        if cluster.spec.external is None:
            return secret
        last = self._last_secrets.setdefault(cluster.key, {})
        if secret is not None:
            last[name] = secret
            return secret
        is_ending = any("deletionTimestamp" in user["metadata"] for user in self._index.of_cluster(cluster.key, "User"))
        return last.get(name) if is_ending or cluster.deleting else None

    async def _secret(self, cluster: Cluster, name: str, *keys: str, optional: Sequence[str] = ()) -> dict[str, str]:
        """Values of a Secret in the cluster's namespace."""
        if not name:  # (The schema refuses it too.)
            raise ClusterNotReadyError(cluster.namespace, cluster.name, "set spec.external.authentication.secretName")
        secret = await self._read_secret(cluster, name)
        data = with_strimzi_login((secret or {}).get("data") or {})
        missing = [key for key in keys if key not in data]
        if secret is None or missing:
            what = f"Secret {name} has no {' and no '.join(missing)}" if secret else f"Secret {name} doesn't exist"
            raise ClusterNotReadyError(cluster.namespace, cluster.name, what)
        try:
            return {key: base64.b64decode(data[key]).decode().strip("\n") for key in (*keys, *optional) if key in data}
        except UnicodeDecodeError as error:
            raise WaitingError(
                Reason.CLUSTER_NOT_READY,
                f"Secret {name} of MessagingCluster {cluster.namespace}/{cluster.name} contains a value that isn't "
                "valid text",
            ) from error


def read_ca_certificates(cluster: Cluster, secret: str, text: str) -> str:
    """The certificates in a file of CAs. Clients in other namespaces get them, so a private key beside them is dropped.

    Raises:
        ClusterNotReadyError: it has none.
    """
    certificates = only_certificates(text)
    if not certificates:
        raise ClusterNotReadyError(
            cluster.namespace, cluster.name, f"Secret {secret} contains no CA certificate in PEM format"
        )
    return certificates


async def kafka_id(cluster: Cluster, admin: KafkaAdmin) -> str:
    """Kafka's cluster id, from the MessagingCluster's status or else from Kafka."""
    return cluster.status.cluster_id or (await admin.describe_cluster()).cluster_id


def _list_bootstrap_nodes(cluster: Cluster) -> list[NodeStatus]:
    """The nodes of the spec's broker pools. While none of them is ready, a pool that has left the spec serves too."""
    pools = cluster.spec.node_pools or ()
    broker_pools = {pool.name for pool in pools if Role.BROKER in pool.roles}
    brokers = [node for node in cluster.status.nodes if node.pool in broker_pools]
    if any(node.ready for node in brokers):
        return brokers
    pools_in_spec = {pool.name for pool in pools}
    return brokers + [node for node in cluster.status.nodes if node.pool not in pools_in_spec]
