"""Changes that a user needs: its ACLs and quotas compared with the present state."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from itertools import groupby
from typing import Final

from sluice.api.base import ConditionType
from sluice.api.choices import AuthenticationType
from sluice.api.objects import User, has_true_condition
from sluice.api.user import Operation, PatternType, Permission, ResourceType, UserSpec
from sluice.plan.kafka_types import AclBinding
from sluice.plan.user.login_names import LastRevocation
from sluice.plan.user.scram import has_placeholder

CLUSTER_RESOURCE_NAME: Final = "kafka-cluster"
QUOTA_KEYS: Final = ("producer_byte_rate", "consumer_byte_rate", "request_percentage")


@dataclass(frozen=True, kw_only=True)
class ObservedUser:
    """The state of a principal in Kafka.

    Attributes:
        acls: None where the cluster has no authorizer.
        scram: iterations of its passwords, by mechanism.
        quotas: its limits, by Kafka's names.
        logins: its logins that have an ACL, each with its passwords as in ``scram``.
        revoked: a User with this name, maybe a previous one, was revoked once. The name can still be used.
        revocations: Kafka's records of when that was, the latest last. Earlier releases of Sluice wrote none.
        subjects: subjects of tokens that log in as it.
        listeners: open listeners that act as it.
        principals: on an external cluster, the state of its logins that are principals of their own.
        lookalikes: on an external cluster, foreign principals whose names look like this User's logins.
        passwords_unread: Kafka's refusal to show passwords, if it has refused. ``scram`` is empty then.
        quotas_unread: the same for quotas.
    """

    acls: frozenset[AclBinding] | None
    scram: Mapping[str, int]
    quotas: Mapping[str, float]
    logins: Mapping[str, Mapping[str, int]] = field(default_factory=dict)
    revoked: bool = False
    revocations: Sequence[LastRevocation] = ()
    subjects: Sequence[str] = ()
    listeners: Sequence[str] = ()
    principals: Mapping[str, ObservedUser] = field(default_factory=dict)
    lookalikes: Sequence[str] = ()
    passwords_unread: str | None = None
    quotas_unread: str | None = None

    @property
    def traces(self) -> list[str]:
        """The kinds of things that Kafka has for this principal, such as ``ACLs``; empty if it has nothing."""
        kinds = (
            ("passwords (SCRAM)", self.scram),
            ("ACLs", self.acls),
            ("quotas", self.quotas),
            ("logins", self.logins),
            ("tokens", self.subjects),
            ("principals from rotations", any(state.scram for state in self.principals.values())),
        )
        return [what for what, there in kinds if there]

    @property
    def has_only_placeholders(self) -> bool:
        """Whether Kafka has nothing but the placeholder of a revocation, as after a restore. Nobody can use that."""
        bare = all(not (state.has_password or state.acls or state.quotas) for state in self.principals.values())
        return bare and len(self.traces) == 1 and any(state.scram for state in self.principals.values())

    @property
    def has_password(self) -> bool:
        """Whether the principal has a real password, not just the placeholder of a revocation."""
        return bool(self.scram) and not has_placeholder(self.scram)


def user_name(user: User) -> str:
    """Name of the user in Kafka."""
    return user.spec.user_name or user.name


def principal(name: str) -> str:
    """The principal of a user name, as in ACLs: ``User:billing``."""
    return f"User:{name}"


def has_external_credentials(spec: UserSpec) -> bool:
    """Whether the user has credentials that Sluice neither has nor changes."""
    return spec.authentication is AuthenticationType.EXTERNAL


def has_no_credentials(spec: UserSpec) -> bool:
    """Whether nobody logs in as the user, and only open listeners act as it."""
    return spec.authentication is AuthenticationType.NONE


def gives_up_acls(user: User) -> bool:
    """Whether an unpaused User's spec has no ACLs and may be unapplied, so that its ACLs can be removed at once."""
    ready = has_true_condition(user, ConditionType.READY)
    applied = ready and user.status.observed_generation == user.generation
    return not applied and not user.paused and not user.spec.acls


def desired_acls(spec: UserSpec, name: str) -> set[AclBinding]:
    """ACLs of a spec, one for each operation."""
    return {
        AclBinding(
            resource=acl.resource.value,
            name=CLUSTER_RESOURCE_NAME if acl.resource is ResourceType.CLUSTER else acl.name or "",
            pattern=acl.pattern.value,
            principal=principal(name),
            host=acl.host,
            operation=operation.value,
            permission=acl.permission.value,
        )
        for acl in spec.acls
        for operation in acl.operations
    }


@dataclass(frozen=True)
class AclChanges:
    """ACLs to create, and then ACLs to delete, each in the order in which that has to happen.

    The order is: new denials, new allowances, previous allowances, previous denials. So what is allowed before and
    after the change is allowed all the time, and at no moment anything that neither the previous nor the new ACLs
    allow.
    """

    create: tuple[AclBinding, ...]
    delete: tuple[AclBinding, ...]


def acl_changes(desired: set[AclBinding], current: set[AclBinding]) -> AclChanges:
    """The changes that turn ``current`` into ``desired``."""
    return AclChanges(
        create=tuple(sorted(desired - current, key=lambda acl: (acl.permission != "Deny", acl))),
        delete=tuple(sorted(current - desired, key=lambda acl: (acl.permission == "Deny", acl))),
    )


def group_by_permission(acls: Sequence[AclBinding]) -> list[list[AclBinding]]:
    """Split ACLs into runs of Allow or Deny, one for each request: Kafka promises no order within a request."""
    return [list(group) for _, group in groupby(acls, key=lambda acl: acl.permission)]


def quota_changes(spec: UserSpec, current: Mapping[str, float]) -> dict[str, float | None]:
    """Quotas to set, or to remove (None). Kinds of quotas that the spec can't say are left alone."""
    wanted = spec.quotas.model_dump() if spec.quotas else {}
    changes: dict[str, float | None] = {}
    for key in QUOTA_KEYS:
        value = wanted.get(key)
        if value is None and key in current:
            changes[key] = None
        elif value is not None and current.get(key) != float(value):
            changes[key] = float(value)
    return changes


def warn_of_unread_quotas(observed: ObservedUser) -> str:
    """A sentence if the principal may have quotas that its spec doesn't list; otherwise empty."""
    warning = "Kafka doesn't let Sluice read quotas, so any existing quotas of this principal remain in place"
    return "" if observed.quotas_unread is None else warning


def leave_out_new_permissions(wanted: set[AclBinding], present: set[AclBinding]) -> set[AclBinding]:
    """The ACLs that allow only what both ``wanted`` and ``present`` allow: a change that only removes permissions.

    A rule that is rewritten, such as from a prefix to one name, leaves no gap for the clients that keep their
    permission.
    """
    denials = {acl for acl in wanted | present if acl.permission == Permission.DENY}
    kept = wanted & present
    overlaps = (_find_overlap(old, other) for old in present - kept - denials for other in wanted - kept - denials)
    return denials | kept | set(filter(None, overlaps))


def _find_overlap(acl: AclBinding, other: AclBinding) -> AclBinding | None:
    narrower = acl if _has_names_of(other, acl) else other if _has_names_of(acl, other) else None
    operation = _pick_narrower(acl.operation, other.operation, Operation.ALL.value)
    host = _pick_narrower(acl.host, other.host, "*")
    if acl.resource != other.resource or narrower is None or operation is None or host is None:
        return None
    return narrower._replace(operation=operation, host=host)


def _has_names_of(wide: AclBinding, narrow: AclBinding) -> bool:
    if wide.pattern == PatternType.PREFIXED:
        return narrow.name.startswith(wide.name) and (narrow.name, narrow.pattern) != ("*", PatternType.LITERAL)
    return wide.name == "*" or (wide.name, wide.pattern) == (narrow.name, narrow.pattern)


def _pick_narrower(value: str, other: str, wildcard: str) -> str | None:
    return value if other in (value, wildcard) else other if value == wildcard else None
