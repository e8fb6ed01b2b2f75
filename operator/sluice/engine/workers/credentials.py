"""The workers' own credentials and ACLs: granted to them alone, renewed while they run, and revoked at the end.

An operator may die after any step, and doing it again does no harm.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from collections.abc import Set as AbstractSet
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from typing import Any, Final

from sluice.api.base import API_VERSION
from sluice.api.capabilities import Capability
from sluice.api.objects import Cluster, cluster_key
from sluice.engine.runtime.conditions import format_time
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.finalizers import is_gone_or_deleting
from sluice.engine.runtime.reconciler import Context
from sluice.engine.user.acl_lockout import OpenAccess
from sluice.engine.workers.jobs import delete_grant, delete_worker_job
from sluice.engine.workers.listener_choice import (
    EXTERNAL_SCRAM,
    OWN_SCRAM,
    AccessRoute,
    AccessRoutes,
    Connect,
)
from sluice.engine.workers.passwords import ensure_worker_login, login_of, revoke_all_logins, set_worker_quota
from sluice.engine.workers.worker_set import WorkerCluster, WorkerSet, run_on_clusters
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import NO_ACLS, KafkaError, KafkaRefusedError, name_cluster_in_errors
from sluice.kafka.feature_support import require_support
from sluice.kafka.read_only import CODE as READ_ONLY
from sluice.kafka.settings import ConnectionSettings
from sluice.kube.pki import AuthorityError, KeyPair, inspect_certificate, issue_certificate
from sluice.manifests.metadata import decode_secret
from sluice.manifests.workers import credentials_secret
from sluice.observability.tracing import TRACE_FILES
from sluice.plan.kafka_types import AclBinding
from sluice.plan.user.acl_and_quota_changes import principal
from sluice.plan.user.acl_lockout import SETTING
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode, warning_sentence
from sluice.plan.workers import access_warnings
from sluice.plan.workers.logins import WatchedGroup, WorkerLogin, generation_of

logger = logging.getLogger(__name__)

CHECK_EVERY: Final = timedelta(seconds=10)
"""Time between two checks of the workers' credentials. Workers wait twice as long for deleted ones to be restored."""
ACLS_FIRST_SECONDS: Final = 4.0
"""Longest wait for ACLs to be revoked before pods are deleted. An unresponsive Kafka would take half a minute."""
AUDIT_SECONDS: Final = 2.0
"""Longest wait for the audit log entry before ACLs are revoked."""


@dataclass(frozen=True, kw_only=True)
class CredentialFiles:
    """The files for the workers' Secret, their Kafka user name, and the time of the next check.

    ``since`` is the password's creation time, and ``fresh`` says that it is new. ``lost`` names the parts that somebody
    had deleted. ``own``: the credentials are the workers' own; ``note`` says why not, if the route expected that.
    """

    files: Mapping[str, str] = field(repr=False)
    user: str
    renew_at: datetime
    since: str | None = None
    fresh: bool = False
    lost: tuple[str, ...] = ()
    own: bool = True
    note: ReplayWarning | None = None


@dataclass(frozen=True)
class GrantResult:
    """The result of granting workers access: the next check's time, deleted parts that were restored, and notes."""

    renew_at: datetime
    lost: Sequence[str]
    notes: Sequence[ReplayWarning]


class WorkerCredentials:
    """Grants the workers' access: their credentials, their ACLs, and the Secrets that they mount."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._open_access = OpenAccess(context)

    async def grant(self, workers: WorkerSet, connect: Connect, routes: AccessRoutes) -> GrantResult:
        """Create the credentials and ACLs that are missing, and renew those that are due.

        Raises:
            KafkaUnreachableError, KafkaRefusedError: the grant failed in the cluster that the message names.
        """
        grants: list[tuple[WorkerCluster, CredentialFiles, Sequence[ReplayWarning]]] = []
        for side, route in routes.by_cluster:
            with name_cluster_in_errors(side.label):
                grants.append((side, *await self._grant_in(workers, await connect(side), side, route)))
        return GrantResult(
            min(credentials.renew_at for _, credentials, _ in grants),
            [side.add_label(lost) for side, credentials, _ in grants for lost in credentials.lost],
            [note.about_cluster(side.label) for side, _, notes in grants for note in notes],
        )

    async def _grant_in(
        self, workers: WorkerSet, admin: KafkaAdmin, side: WorkerCluster, route: AccessRoute
    ) -> tuple[CredentialFiles, Sequence[ReplayWarning]]:
        """Ensure the workers' credentials, quota, ACLs and Secret for one cluster; return credentials and notes.

        The credentials' ``lost`` field lists the parts that were missing, and that this call has created.
        """
        objects = workers.objects
        secret_name = side.secret(objects)
        existing_secret = await self._context.kube.get("v1", "Secret", objects.namespace, secret_name)
        # Before the first workers, a Secret of this name may be somebody else's, who would know the password in it.
        trusted_secret = existing_secret if workers.has_started else None
        credentials = await self._ensure_files(workers, admin, route, trusted_secret)

        lost = list(credentials.lost)
        if existing_secret is None:
            lost.append("their Secret")
        notes = [credentials.note] if credentials.note else []
        if credentials.own:
            were_acls_lost, own_notes = await self._grant_quota_and_acls(workers, admin, side, route, credentials)
            notes += own_notes
            if were_acls_lost:
                lost.append("their ACLs")

        files = dict(credentials.files)
        if workers.kind.is_traced and side.commits:  # here, since headers are secret and running workers see changes
            files |= self._context.traces.build_worker_files(objects.uid)
        # Without any credentials it is empty, and mounted all the same.
        if existing_secret is None or credentials.fresh or files != decode_secret(existing_secret):
            await self._context.kube.apply(credentials_secret(objects, files, credentials.since, secret_name))
        return replace(credentials, lost=tuple(lost)), notes

    async def _grant_quota_and_acls(
        self,
        workers: WorkerSet,
        admin: KafkaAdmin,
        side: WorkerCluster,
        route: AccessRoute,
        credentials: CredentialFiles,
    ) -> tuple[bool, list[ReplayWarning]]:
        """Set the quota and ACLs of the workers' own user. Returns whether it had lost ACLs, and notes.

        An external cluster may allow everybody to use resources that have no ACLs. There, the workers don't get the
        ACLs that would lock other clients out.
        """
        notes = []
        if side.commits:
            quota_note = await set_worker_quota(admin, credentials.user, workers.quota)
            if quota_note:
                notes.append(quota_note)

        wanted = _list_wanted_acls(workers.run_name, credentials.user, side, route)
        locking_out = None
        if route.foreign:
            cluster = self._context.clusters.resolve(side.cluster, workers.objects.namespace)
            login = _login_settings(route, credentials)
            locking_out = await self._open_access.find_lockouts(cluster.key, admin, login, wanted)
        if locking_out is None:
            has_added = await _set_acls(admin, credentials.user, wanted)
            return has_added and not credentials.fresh, notes

        notes.append(describe_open_kafka(workers.kind.noun))
        wanted |= await _narrow_wildcards(admin, locking_out)
        await _set_acls(admin, credentials.user, wanted - locking_out)
        # On a Kafka that is open without ACLs, more are needed as others get some: that is no loss.
        return False, notes

    async def _ensure_files(
        self, workers: WorkerSet, admin: KafkaAdmin, route: AccessRoute, secret: Mapping[str, Any] | None
    ) -> CredentialFiles:
        """Create the workers' credential files, or keep those of their ``secret`` until renewal is due.

        The route decides between three kinds: the cluster's shared credentials if it isn't ``own``, a client
        certificate if it has an ``authority``, and otherwise a SCRAM password of the workers' own.

        Raises:
            KafkaRefusedError: Sluice may not manage a password, and there are no shared credentials.
            CredentialsWithheldError: likewise, but the workers' namespace may not use the shared credentials.
        """
        name = workers.run_name
        now = self._context.clock()
        present = login_of(secret)
        own_login = present if present and generation_of(name, present.user) is not None else None
        uses_own_password = route.own and route.authority is None
        if own_login and not uses_own_password:
            # The route has changed, and nothing would ever expire that password.
            await revoke_all_logins(admin, name, own_login)

        if not route.own:
            return CredentialFiles(
                files=_with_ca(route, route.shared), user=name, renew_at=now + CHECK_EVERY, own=False
            )
        if route.authority is not None:
            pair, due = self._ensure_certificate(route.authority, name, decode_secret(secret))
            files = _with_ca(route, {"user.crt": pair.cert_pem, "user.key": pair.key_pem})
            return CredentialFiles(files=files, user=name, renew_at=min(due, now + CHECK_EVERY))

        mechanism = route.access.sasl_mechanism or OWN_SCRAM
        try:
            await require_support(admin, Capability.ACLS)  # a login that can't be given ACLs may have none
            login = await ensure_worker_login(admin, name, mechanism, present, self._lifetime, now)
        except KafkaRefusedError as error:
            return _fall_back(workers, route, own_login, error, now + CHECK_EVERY)
        return CredentialFiles(
            files=_with_ca(route, {"username": login.user, "password": login.password}),
            user=login.user,
            renew_at=min(login.due, now + CHECK_EVERY),
            since=login.since,
            fresh=login.fresh,
            lost=("their password in Kafka",) if login.lost else (),
        )

    @property
    def _lifetime(self) -> timedelta:
        return timedelta(seconds=self._context.settings.replay_credentials_seconds)

    def _ensure_certificate(
        self, authority: KeyPair, name: str, present: Mapping[str, str]
    ) -> tuple[KeyPair, datetime]:
        """Keep or issue the workers' client certificate; return it with its renewal time, half its lifetime."""
        now = self._context.clock()
        half = self._lifetime / 2
        pair = KeyPair(present.get("user.crt", ""), present.get("user.key", ""))
        facts = inspect_certificate(pair, authority.cert_pem)
        # One that was issued while the operator's clock was ahead would lock the workers out until that date.
        is_current = facts is not None and facts.not_before <= now < facts.not_after - half
        if facts is None or not facts.trusted or facts.common_name != name or not is_current:
            pair = issue_certificate(authority, name, (), now, self._lifetime)
            facts = inspect_certificate(pair, authority.cert_pem)
            logger.info("%s: created a client certificate that is valid for %s", name, self._lifetime)
        if facts is None:
            raise AuthorityError("a newly issued certificate can't be read")
        return pair, facts.not_after - half


def _with_ca(route: AccessRoute, files: Mapping[str, str]) -> dict[str, str]:
    return {"ca.crt": route.ca_pem, **files} if route.ca_pem else dict(files)


def _fall_back(
    workers: WorkerSet, route: AccessRoute, own_login: WorkerLogin | None, error: KafkaRefusedError, renew_at: datetime
) -> CredentialFiles:
    """The credentials to use after Kafka has refused to manage the workers' password. Raises if there are none."""
    # Workers with a login of their own never get the cluster's, which may do more.
    if own_login:
        if error.code != READ_ONLY:
            raise error
        files = _with_ca(route, {"username": own_login.user, "password": own_login.password})
        since = format_time(own_login.since) if own_login.since else None
        return CredentialFiles(files=files, user=own_login.user, renew_at=renew_at, since=since)
    if route.withheld is not None:
        raise route.withheld(error.message) from error
    if not route.shared:
        raise error
    note = access_warnings.warn_of_refused_login(workers.kind.noun, error.message)
    return CredentialFiles(
        files=_with_ca(route, route.shared), user=workers.run_name, renew_at=renew_at, own=False, note=note
    )


def _list_wanted_acls(run_name: str, user: str, side: WorkerCluster, route: AccessRoute) -> set[AclBinding]:
    # Listing a topic's open transactions needs the permission to read it (`hanging_transactions`).
    reads = (*side.reads, *side.writes) if route.foreign else side.reads
    acls = worker_acls(run_name, user, reads, side.writes, side.watched, commits=side.commits)
    for resource_type, resource, operation in side.further_acls:
        acls.add(AclBinding(resource_type, resource, "Literal", principal(user), "*", operation, "Allow"))
    return acls


async def revoke_workers(
    context: Context, workers: WorkerSet, audit: Callable[[], Awaitable[object]] | None = None
) -> None:
    """Revoke running workers: delete their ACLs, their login, their pods and their Secrets, in this order.

    Without ACLs, even a worker that can't be stopped writes and commits nothing more. Its owner then aborts its open
    transaction. Pods are deleted even while Kafka doesn't answer, and neither of two clusters waits for the other.

    Args:
        audit: writes the revocation to the audit log. If it fails, the revocation goes on, and the owner writes later.

    Raises:
        KafkaUnreachableError, WaitingError: the revocation is incomplete.
        KafkaRefusedError: Sluice lacks the permission to revoke.
    """
    kube = context.kube
    objects = workers.objects

    async def revoke_in(side: WorkerCluster) -> str | None:
        """Revoke the workers' access to one cluster; return the name of the Secret to delete, if any."""
        name = side.secret(objects)
        key = cluster_key(side.cluster, objects.namespace)
        secret = await kube.get("v1", "Secret", objects.namespace, name)
        if secret is None and not workers.has_started:
            return None  # nothing was given to anybody yet
        if await is_gone_or_deleting(context, API_VERSION, key):
            return name
        cluster, admin = await context.clusters.connect_for_cleanup(key)
        if side.commits and audit is not None:
            await _try_audit(workers, audit)
        return name if await revoke_credentials(admin, workers.run_name, cluster, secret) else None

    revocation = asyncio.create_task(run_on_clusters(workers.clusters, revoke_in))
    try:
        await asyncio.wait({revocation}, timeout=ACLS_FIRST_SECONDS)
        await delete_worker_job(kube, objects)
        if workers.reads_archive:
            await delete_grant(kube, objects)
        taken = await revocation
    finally:
        revocation.cancel()
    for secret in taken:
        if secret is not None:  # a Secret with shared credentials stays: nothing else shows that they are shared
            await kube.delete("v1", "Secret", objects.namespace, secret)


async def _try_audit(workers: WorkerSet, audit: Callable[[], Awaitable[object]]) -> None:
    try:
        async with asyncio.timeout(AUDIT_SECONDS):
            await audit()
    except (KafkaError, WaitingError, TimeoutError) as error:
        why = str(error) or "no answer"
        logger.warning("%s: its revocation isn't recorded in the audit log yet: %s", workers.owner.key, why)


async def revoke_credentials(admin: KafkaAdmin, name: str, cluster: Cluster, secret: Mapping[str, Any] | None) -> bool:
    """Delete the ACLs of the run ``name`` in one cluster, then its passwords.

    ``secret`` has the workers' files. Returns False if these are an external cluster's own credentials, which stay.
    """
    present = login_of(secret)
    own = present is not None and generation_of(name, present.user) is not None
    has_credentials = any(not file.startswith(TRACE_FILES) for file in decode_secret(secret))
    if cluster.spec.external is not None and has_credentials and not own:
        return False
    try:
        await revoke_all_logins(admin, name, present)
    except KafkaRefusedError:
        external = cluster.spec.external
        if own or external is None or (external.authentication and external.authentication.type in EXTERNAL_SCRAM):
            raise
        return False  # without SCRAM, Sluice creates no passwords there
    return True


async def _narrow_wildcards(admin: KafkaAdmin, refused: AbstractSet[AclBinding]) -> set[AclBinding]:
    """Replace wildcards that would lock clients out with ACLs on the names that clients' ACLs have already closed."""
    wildcards = [acl for acl in refused if acl.name == "*"]
    if not wildcards:
        return set()
    # The ACLs of other workers don't count, because they would keep each other's ACLs alive.
    of_clients = [acl for acl in await admin.describe_acls() if not acl.principal.startswith(principal("sluice-"))]
    return {
        wildcard._replace(name=acl.name, pattern=acl.pattern)
        for wildcard in wildcards
        for acl in of_clients
        if acl.resource == wildcard.resource
    }


async def _set_acls(admin: KafkaAdmin, user: str, wanted: AbstractSet[AclBinding]) -> bool:
    """Give ``user`` the ACLs that the workers need, and no others; True if one of them was missing."""
    try:
        present = await admin.describe_acls(principal(user))
        await admin.create_acls(sorted(wanted - present))
        await admin.delete_acls(sorted(present - wanted))
    except KafkaRefusedError as error:
        if error.code in NO_ACLS:
            return False
        raise
    return not wanted <= present


def worker_acls(
    name: str,
    user: str,
    reads: Iterable[str],
    writes: Iterable[str],
    watched: WatchedGroup | None = None,
    *,
    commits: bool = True,
) -> set[AclBinding]:
    """ACLs of workers: to read and write topics, and to use their own group and transactional ids.

    ``name`` is their run name, and ``user`` their user name. Workers may describe the group and topics
    in ``watched``. Without ``commits`` they get the ACLs on topics and on the watched group only.
    """
    acls: set[AclBinding] = set()

    def allow(resource_type: str, resource: str, *operations: str, pattern: str = "Literal") -> None:
        for operation in operations:
            acls.add(AclBinding(resource_type, resource, pattern, principal(user), "*", operation, "Allow"))

    for topic in reads:
        allow("Topic", topic, "Read", "Describe")
    for topic in writes:
        allow("Topic", topic, "Write", "Describe")
    if watched:
        for topic in watched.topics:
            allow("Topic", topic, "Describe")
        allow("Group", watched.group, "Describe")
    if commits:
        allow("Group", name, "Read")
        allow("TransactionalId", name, "Write", "Describe", pattern="Prefixed")
    return acls


def _login_settings(route: AccessRoute, made: CredentialFiles) -> ConnectionSettings:
    """Settings for an admin client that connects to an external cluster as the workers do."""
    return ConnectionSettings(
        bootstrap_servers=route.access.bootstrap_servers,
        tls=route.access.tls,
        ca_pem=route.ca_pem,
        sasl_mechanism=route.access.sasl_mechanism,
        username=made.user,
        password=made.files["password"],
    )


@warning_sentence(WarningCode.ACCESS_NOT_LIMITED)
def describe_open_kafka(noun: str) -> str:
    """The warning that workers get only some of their ACLs; ``noun`` is the word for their owner."""
    return (
        f"this Kafka cluster lets everyone use topics and groups that have no ACLs ({SETTING}=true), so adding the "
        "first ACL would lock out all other clients. The workers therefore get ACLs only on topics and groups that "
        f"already have ACLs for other users. If you revoke the {noun}, Sluice deletes its password and stops its "
        "workers, but open connections keep their access"
    )
