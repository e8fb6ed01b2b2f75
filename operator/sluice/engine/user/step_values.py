"""The values that the steps of the User reconciler pass on, and the interface of a kind of credentials."""

import asyncio
import logging
import weakref
from abc import ABC, abstractmethod
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime
from typing import Any

from sluice.api.objects import Key, User
from sluice.api.user import UserOrigin, UserStatus
from sluice.engine.runtime.first_steps import ClusterScan
from sluice.engine.runtime.steps import Scan
from sluice.engine.user.acl_lockout import OpenAccess
from sluice.engine.user.acls_and_quotas import apply_acl_changes
from sluice.engine.user.broker_propagation_check import AclPropagation, LoginBrokers
from sluice.engine.user.offset_reset import OffsetReset
from sluice.engine.user.secret import UserSecret, store_user_secret
from sluice.engine.user.unused_periods import UnusedPeriods
from sluice.manifests.client_config import ClientAccess
from sluice.plan.kafka_types import AclBinding
from sluice.plan.problem import Problem
from sluice.plan.user.acl_and_quota_changes import AclChanges, ObservedUser, user_name
from sluice.plan.user.acl_lockout import ExistingAcls
from sluice.plan.user.login_names import LastRevocation
from sluice.plan.user.scram import SCRAM
from sluice.plan.user.tokens import PreparedSubject

logger = logging.getLogger(__name__)


@dataclass(kw_only=True)
class UserScan(ClusterScan[User]):
    """The Users of one cluster that are reconciled together, with the Kafka state and broker waits that they share.

    Attributes:
        cluster_id: Kafka's cluster id.
        existing: all ACLs of an external cluster, with those that the Users are about to get; none if Sluice runs it.
        claimed_subjects: the first User to claim each free token subject, which Kafka doesn't show yet.
        audited_revocations: the audit log's last revocation of each user, once a User has needed them.
    """

    open_access: OpenAccess
    unused_periods: UnusedPeriods
    offset_reset: OffsetReset
    cluster_id: str = field(init=False)
    observed: Mapping[Key, ObservedUser] = field(init=False)
    existing: ExistingAcls = field(default_factory=ExistingAcls)
    propagation: AclPropagation = field(init=False)
    brokers: LoginBrokers = field(init=False)
    claimed_subjects: dict[str, str] = field(default_factory=dict)
    audited_revocations: Mapping[str, LastRevocation] | None = None
    audit_lock: asyncio.Lock = field(default_factory=asyncio.Lock)


@dataclass(kw_only=True)
class UserWork(Scan[User]):
    """The state of one User's reconciliation, which each step reads and amends.

    Attributes:
        secret: the User's Secret as it was read at the beginning.
        ours: whether Kafka has the principal, and Sluice has created it.
        status: the next status, without ``Ready``.
        notes: sentences for the message of ``Ready``; empty ones are left out.
        password_refusal: the message, if Kafka refuses the password in the Secret.
        closed_listeners: the problem, if listeners that name the User can't be opened yet.
        check_times: the User is reconciled again at the earliest of them.
    """

    scan: UserScan
    observed: ObservedUser
    secret: UserSecret = field(init=False)
    ours: bool = False
    origin: UserOrigin | None = None
    credentials: CredentialsStrategy = field(init=False)
    subject: PreparedSubject = field(default_factory=PreparedSubject)
    status: UserStatus = field(init=False)
    notes: list[str] = field(default_factory=list)
    password_refusal: str = ""
    closed_listeners: Problem | None = None
    check_times: list[datetime | None] = field(default_factory=list)

    @property
    def user(self) -> User:
        """The User, as earlier steps have amended it."""
        return self.resources[0]


class CredentialsStrategy(ABC):
    """One way to give a User its credentials and ACLs. The reconciler calls the abstract methods in their order."""

    access: ClientAccess
    """Contents of the Secret, set by `provide`."""
    manages_subjects = True
    """Whether the User loses the subjects of tokens that it has in Kafka and doesn't name."""

    def __init__(self, work: UserWork) -> None:
        self.work: UserWork = weakref.proxy(work)  # a cycle would stay in memory until a full collection
        self.user = work.user
        self.secret = work.secret
        self.observed = work.observed
        self.context = work.context
        self.admin = work.scan.admin
        self.cluster = work.scan.cluster
        self.cluster_id = work.scan.cluster_id

    @abstractmethod
    async def provide(self) -> None:
        """Put credentials that Kafka accepts into the Secret; new ones if a rotation is due."""

    @abstractmethod
    async def grant_acls(self) -> None:
        """Give Kafka the ACLs and quotas of the spec."""

    @abstractmethod
    async def finish(self) -> None:
        """End previous credentials that are due, and fill in ``work.status`` and ``work.notes``."""

    async def _store_secret(
        self, secret: UserSecret, access: ClientAccess, applied: str | None, login: str | None = None
    ) -> None:
        access = replace(access, reads_from_start=self.work.scan.offset_reset.reads_from_start(self.cluster, self.user))
        await store_user_secret(self.context, self.user, self.cluster, secret, access, self.cluster_id, applied, login)

    def _set_status(self, **fields: Any) -> None:
        self.work.status = UserStatus(
            user_name=user_name(self.user),
            cluster_id=self.cluster_id,
            origin=self.work.origin,
            secret_name=self.secret.name or None,
            **fields,
        )

    async def _change_acls_and_quotas(self, name: str, changes: AclChanges, quotas: Mapping[str, float | None]) -> None:
        await apply_acl_changes(self.admin, changes)
        if quotas:
            await self.admin.alter_user_quotas(name, quotas)
        if changes.create or changes.delete or quotas:
            counts = len(changes.create), len(changes.delete), len(quotas)
            logger.info("%s: %d ACLs created, %d removed, %d quotas changed", self.user.key, *counts)
        if changes.create:  # a client may log in as soon as the User is ready
            await self.work.scan.propagation.wait(changes.create[-1])

    async def _warn_of_lockout(self, acls: set[AclBinding]) -> str:
        """A warning if the ACLs of a user in an external cluster may lock other clients out; otherwise empty."""
        external = self.cluster.spec.external
        access = self.access
        scan = self.work.scan
        if external is None or not acls:
            return ""
        login = None
        logs_in = external.authentication is not None and external.authentication.type.value == SCRAM
        if logs_in and access.password is not None:
            own = await self.context.clusters.settings_of(self.cluster)
            login = replace(own, username=access.user_name, password=access.password)
        return await scan.open_access.warn_of_lockout(self.cluster.key, access.user_name, login, acls, scan.existing)
