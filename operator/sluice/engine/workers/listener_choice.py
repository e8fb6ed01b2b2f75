"""Chooses the listener and the kind of credentials with which workers connect to each of their clusters."""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final

from sluice.api.external import ExternalAuthenticationType, ExternalCluster
from sluice.api.objects import Cluster
from sluice.api.reasons import Reason
from sluice.api.user import AuthenticationType
from sluice.engine.runtime.errors import ClusterNotReadyError, CredentialsWithheldError, WaitingError
from sluice.engine.runtime.reconciler import Context
from sluice.engine.workers.worker_set import WorkerCluster, WorkerSet
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import name_cluster_in_errors
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.tokens import RenewedToken, write_token_files
from sluice.kube.pki import KeyPair
from sluice.manifests import names
from sluice.manifests.metadata import decode_secret
from sluice.plan.cluster.listeners.listener_choice import choose_worker_listener, find_listener_status
from sluice.plan.warnings.warning_codes import ReplayWarning
from sluice.plan.workers import access_warnings
from sluice.worker.assignment import KafkaAccess, KafkaAccesses

EXTERNAL_SCRAM: Final = (ExternalAuthenticationType.SCRAM_SHA_256, ExternalAuthenticationType.SCRAM_SHA_512)
OWN_SCRAM: Final = "SCRAM-SHA-512"
"""Mechanism of the listeners that Sluice makes."""
_NO_LISTENER_SECONDS: Final = 60.0
_SHORTEST_TOKEN_SECONDS: Final = 170.0
"""A shorter life leaves too little after a renewal for the operator's next check, and a kubelet's 90 s."""

Connect = Callable[[WorkerCluster], Awaitable[KafkaAdmin]]
"""Returns the admin client of one of the workers' clusters."""


@dataclass(frozen=True, kw_only=True)
class AccessRoute:
    """The connection and identity with which workers reach a cluster.

    ``own``: the credentials are the workers' own, so that ACLs can be granted and revoked; ``authority`` signs
    their certificate, if any. ``shared``: the cluster's credentials, used if they have none. ``withheld`` builds
    the error for workers that may not use the shared credentials, from the reason that they get none of their own.
    ``foreign``: the cluster isn't Sluice's Kafka, which ends all transactions by itself.
    """

    access: KafkaAccess
    own: bool
    ca_pem: str | None = None
    authority: KeyPair | None = field(default=None, repr=False)
    shared: Mapping[str, str] = field(default_factory=dict, repr=False)
    withheld: Callable[[str], WaitingError] | None = None
    note: ReplayWarning | None = None
    foreign: bool = False


@dataclass(frozen=True)
class AccessRoutes:
    """The workers' route to each of their clusters: first the target, last the source."""

    by_cluster: Sequence[tuple[WorkerCluster, AccessRoute]]

    @property
    def target(self) -> KafkaAccess:
        """Access to the target cluster."""
        return self._access(*self.by_cluster[0])

    @property
    def source(self) -> KafkaAccess:
        """Access to the source cluster."""
        return self._access(*self.by_cluster[-1])

    @property
    def accesses(self) -> KafkaAccesses:
        """Both accesses, as the workers' plan has them."""
        return KafkaAccesses(self.source, self.target)

    @staticmethod
    def _access(side: WorkerCluster, route: AccessRoute) -> KafkaAccess:
        return replace(route.access, credentials=side.folder)


@dataclass
class GrantPreview:
    """A plan's notes on the credentials that workers would get. ``withheld``: one cluster would give them none."""

    notes: list[ReplayWarning] = field(default_factory=list)
    withheld: bool = False


async def find_routes(context: Context, workers: WorkerSet, present: KafkaAccesses | None) -> AccessRoutes:
    """Choose the workers' listener and kind of credentials in each cluster, preferring the ``present`` ones.

    Raises:
        WaitingError: no listener admits workers, or something that a route needs doesn't exist yet.
        CredentialsWithheldError: only a cluster's own credentials would work, which the owner's namespace may not see.
    """
    by_cluster = []
    for side in workers.clusters:
        before = None
        if present is not None:
            before = present.target if side.commits else present.source
        by_cluster.append((side, await _find_route(context, workers, side, before)))
    return AccessRoutes(by_cluster)


async def preview_grant(context: Context, workers: WorkerSet, connect: Connect, *, dry_run: bool) -> GrantPreview:
    """Check which credentials the workers would get, without creating any. Raises the errors of `find_routes`.

    A dry run has no workers, so withheld credentials are only a note there.
    """
    preview = GrantPreview()
    for side in workers.clusters:
        try:
            route = await _find_route(context, workers, side, None)
            if route.withheld is not None and not await _may_alter(connect, side):
                raise route.withheld("Sluice doesn't have the Alter permission on that cluster")
        except CredentialsWithheldError as error:
            if not dry_run:
                raise
            preview.withheld = True
            preview.notes.append(access_warnings.warn_of_withheld_credentials(error.message).about_cluster(side.label))
        else:
            if route.note:
                preview.notes.append(route.note.about_cluster(side.label))
    return preview


async def _may_alter(connect: Connect, side: WorkerCluster) -> bool:
    """Whether Kafka reports that Sluice has the permission Alter on the cluster, which creating passwords needs."""
    with name_cluster_in_errors(side.label):
        return (await (await connect(side)).describe_cluster()).may_alter


async def _find_route(
    context: Context, workers: WorkerSet, side: WorkerCluster, present: KafkaAccess | None
) -> AccessRoute:
    """Choose how the workers connect to a cluster. ``present`` is the access that they already use, if any.

    Raises:
        WaitingError: the cluster has no listener that workers can use.
    """
    cluster = context.clusters.resolve(side.cluster, workers.owner.namespace)
    if cluster.spec.external is not None:
        return await _find_external_route(context, workers, cluster, cluster.spec.external)
    login = AuthenticationType.SCRAM_SHA_512 if present and present.sasl_mechanism else AuthenticationType.TLS
    in_use = (",".join(present.bootstrap_servers), login) if present else None
    if listener := choose_worker_listener(cluster, in_use):
        return await _find_listener_route(context, cluster, listener.name, listener.authentication)
    raise WaitingError(
        Reason.CLUSTER_NOT_READY,
        f"MessagingCluster {cluster.namespace}/{cluster.name} has no listener that {workers.kind.noun} workers can"
        f" use: add one with authentication {AuthenticationType.TLS} or {AuthenticationType.SCRAM_SHA_512} to"
        " its spec.listeners. Workers don't use listeners with tls: false",
        _NO_LISTENER_SECONDS,
    )


async def _find_listener_route(
    context: Context, cluster: Cluster, listener: str, authentication: AuthenticationType
) -> AccessRoute:
    """The route through a listener of a cluster that Sluice runs, where workers get their own credentials."""
    entry = find_listener_status(cluster, listener)
    if entry is None or not entry.bootstrap_servers:
        raise ClusterNotReadyError(cluster.namespace, cluster.name, f"listener {listener} has no address yet")
    if not entry.uses_tls:
        why = f"listener {listener} doesn't use TLS on every broker yet"
        raise ClusterNotReadyError(cluster.namespace, cluster.name, why)
    trusted = await _read_secret(context, cluster, names.ca_cert_secret(cluster.name), "ca.crt")
    addresses = tuple(entry.bootstrap_servers.split(","))
    if authentication is AuthenticationType.SCRAM_SHA_512:
        access = KafkaAccess(addresses, tls=True, sasl_mechanism=OWN_SCRAM)
        return AccessRoute(access=access, own=True, ca_pem=trusted["ca.crt"])
    signing = await _read_secret(context, cluster, names.clients_issuer_secret(cluster.name), "ca.crt", "ca.key")
    return AccessRoute(
        access=KafkaAccess(addresses, tls=True),
        own=True,
        ca_pem=trusted["ca.crt"],
        authority=KeyPair(signing["ca.crt"], signing["ca.key"]),
    )


async def _find_external_route(
    context: Context, workers: WorkerSet, cluster: Cluster, external: ExternalCluster
) -> AccessRoute:
    """The route to an external cluster. The workers get a password of their own only if Sluice logs in with SCRAM.

    Otherwise, they share the cluster's credentials. Those credentials are withheld from workers in another namespace
    than the cluster's: ``withheld`` then builds the error that reports this.
    """
    settings = await context.clusters.settings_of(cluster)
    addresses = tuple(external.bootstrap_servers)
    namespace = workers.owner.namespace
    login = external.authentication
    withheld = None
    if login is not None and namespace != cluster.namespace:
        withheld = partial(CredentialsWithheldError, cluster.namespace, cluster.name, workers.owner.key)
    if login is not None and login.type in EXTERNAL_SCRAM:
        access = KafkaAccess(addresses, tls=settings.tls, sasl_mechanism=login.type.value)
        shared = {} if withheld else _make_shared_files(settings)
        return AccessRoute(
            access=access, own=True, ca_pem=settings.ca_pem, shared=shared, withheld=withheld, foreign=True
        )
    if login is not None and withheld is not None:
        raise withheld(f"that requires SCRAM, but Sluice connects to that cluster with {login.type.value}")
    if login is None:
        note = access_warnings.warn_of_no_login()
    else:
        note = access_warnings.warn_of_shared_login(workers.kind.noun, has_short_tokens=_has_short_tokens(settings))
    return AccessRoute(
        access=KafkaAccess(addresses, tls=settings.tls, sasl_mechanism=settings.sasl_mechanism),
        own=False,
        ca_pem=settings.ca_pem,
        shared=_make_shared_files(settings),
        note=note,
        foreign=True,
    )


async def _read_secret(context: Context, cluster: Cluster, name: str, *keys: str) -> dict[str, str]:
    data = decode_secret(await context.kube.get("v1", "Secret", cluster.namespace, name))
    if missing := [key for key in keys if key not in data]:
        raise ClusterNotReadyError(
            cluster.namespace, cluster.name, f"Secret {name} doesn't have {' and '.join(missing)} yet"
        )
    return {key: data[key] for key in keys}


def _has_short_tokens(settings: ConnectionSettings) -> bool:
    life = settings.tokens.life if isinstance(settings.tokens, RenewedToken) else None
    return life is not None and life < _SHORTEST_TOKEN_SECONDS


def _make_shared_files(settings: ConnectionSettings) -> dict[str, str]:
    if settings.tokens is not None:
        return write_token_files(settings.tokens.latest, settings.extensions)
    files = {
        "user.crt": settings.cert_pem,
        "user.key": settings.key_pem,
        "username": settings.username,
        "password": settings.password,
    }
    return {name: value for name, value in files.items() if value}
