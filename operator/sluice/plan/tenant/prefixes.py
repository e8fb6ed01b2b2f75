"""The names in Kafka that a namespace may use in a cluster with tenants.

A tenant has those that begin with its prefixes. A namespace with ``allNames``, or without an entry, has those that are
no tenant's. The cluster's own namespace has all, since people who may write there may also change the list.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Final, NamedTuple

from sluice.api.body import Body
from sluice.api.choices import AuthenticationType
from sluice.api.objects import Cluster
from sluice.api.tenant import Tenant
from sluice.api.topic_names import RESERVED_TOPICS
from sluice.api.user import Operation, PatternType, Permission, ResourceType, UserSpec
from sluice.plan.kafka_types import AclBinding
from sluice.plan.tenant.used_names import FIELDS, NameKind, UsedName, names_allowed_by, names_used
from sluice.plan.text import join_some

RESERVED: Final[Mapping[str, str]] = dict.fromkeys(RESERVED_TOPICS, "Kafka or Sluice")
"""Names under these have the offsets, replays and audit log of all tenants."""
_READING: Final = (Operation.READ, Operation.DESCRIBE)
_BEYOND_READING: Final = ("Write", "Create", "Delete", "Alter", "DescribeConfigs", "AlterConfigs")
"""The other operations on a topic."""


class _OwnedPrefix(NamedTuple):
    """A prefix, and its owner as a message names it."""

    prefix: str
    owner: str


def fold_topic_name(name: str) -> str:
    """A topic's name as Kafka compares it with those that exist: it takes ``.`` and ``_`` for the same."""
    return name.replace(".", "_")


class TenantLimits:
    """The Kafka names that one namespace may use in one cluster, by the prefixes of ``spec.tenants``.

    A name that is under the prefixes of two tenants, which admission refuses, is neither's.

    Attributes:
        own: the namespace's prefixes; only the empty one if it has none.
        reads: the prefixes of other topics that it may read.
        foreign: the prefixes that it may not use, each with its owner.
    """

    def __init__(self, cluster: Cluster, namespace: str) -> None:
        tenants = cluster.spec.tenants
        self._cluster, self._namespace = cluster.key, namespace
        entries = {tenant.namespace: tenant for tenant in tenants}
        entry = entries.get(namespace) or entries.get("*")
        self.own = tuple(entry.prefixes) if entry and entry.prefixes else ("",)
        self.reads = tuple(entry.reads or ()) if entry else ()
        self._has_all_names = bool(entry and entry.all_names)
        others = (tenant for tenant in tenants if tenant.namespace != namespace)
        self.foreign = {prefix: f"tenant {other.namespace}" for other in others for prefix in other.prefixes or ()}
        self.foreign.update(RESERVED)

    def allows(self, name: UsedName) -> bool:
        """Whether the namespace may use this name; for a prefix, all names that begin with it."""
        if name.operation in _READING and self.may_read(name):
            return True
        is_own = name.noun is not NameKind.CLUSTER and name.text.startswith(self.own)
        return is_own and not self.find_foreign_prefixes(name)

    def may_read(self, name: UsedName) -> bool:
        """Whether the tenant's ``reads`` covers this name."""
        return name.noun is NameKind.TOPIC and name.text.startswith(self.reads)

    def is_shorthand(self, name: UsedName) -> bool:
        """Whether this is an ACL's ``*`` under ``allNames``, which means the names that `narrow_acls` leaves."""
        if not (self._has_all_names and name.prefix and not name.text):
            return False
        # The denial of a closed prefix would also deny the part of it that may be read.
        return name.noun is not NameKind.TOPIC or not any(part.startswith(tuple(self.closed)) for part in self.reads)

    @cached_property
    def closed(self) -> set[str]:
        """The foreign prefixes that ``reads`` doesn't cover completely."""
        return {prefix for prefix in self.foreign if not prefix.startswith(self.reads)}

    def find_foreign_prefixes(self, name: UsedName) -> list[str]:
        """The prefixes of other tenants, or reserved ones, that overlap with this name or prefix."""
        # A topic shop_a would keep the tenant with the prefix shop. from creating shop.a.
        text, prefixes = (
            (fold_topic_name(name.text), self._folded) if name.noun is NameKind.TOPIC else (name.text, self._plain)
        )
        # This is only a shortcut for the usual case of a single name that matches no prefix.
        if not name.prefix and not text.startswith(prefixes):
            return []
        return [
            prefix
            for prefix, compared in zip(self.foreign, prefixes, strict=True)
            if text.startswith(compared) or (name.prefix and compared.startswith(text))
        ]

    def outside(self, body: Body) -> list[UsedName]:
        """The Kafka names in an object that its namespace may not use in this cluster."""
        return [name for name in self.list_names(body) if not self.allows(name) and not self.is_shorthand(name)]

    def list_names(self, body: Body) -> list[UsedName]:
        """The Kafka names that an object uses in this cluster."""
        return [name for cluster, name in names_used(body) if cluster == self._cluster]

    def explain_refusal(self, name: UsedName) -> str:
        """The reason that the namespace may not use a name, with the remedy."""
        if name.noun is NameKind.CLUSTER:
            return (
                f"{name} ({name.field}) affects all tenants of {self._cluster}: remove it, or create the User in"
                f" namespace {self._cluster.namespace}"
            )
        subject = f"{name} ({name.field})"
        if self.may_read(name):
            return (
                f"{subject} is shared with namespace {self._namespace} only for reading, by spec.tenants of"
                f" {self._cluster}. That allows ACLs for Read and Describe, consumer groups, and copies that don't read"
                " an archive. For anything else, ask the topic's owner"
            )
        if not name.text.startswith(self.own):
            remedy = "an ACL with pattern: Prefixed and a name" if name.prefix else "a name"
            return (
                f"{subject} is outside the prefixes of namespace {self._namespace} in {self._cluster}: use {remedy}"
                f" that begins with {' or '.join(map(repr, self.own))}, or ask the cluster's owner to change"
                " spec.tenants"
            )
        prefix = self.find_foreign_prefixes(name)[0]
        alike = not name.text.startswith(prefix) and not prefix.startswith(name.text)
        return (
            f"{subject} {'includes names that belong to' if name.prefix else 'belongs to'} {self.foreign[prefix]} in "
            f"{self._cluster}, because of the prefix {prefix!r}{' (Kafka treats . and _ as equal)' if alike else ''}: "
            f"use {'a narrower ACL' if name.prefix else 'another name'}, or ask the cluster's owner to change "
            "spec.tenants"
        )

    def refusal(self, names: Sequence[UsedName]) -> str:
        """A message that explains why the first of these names is refused, and lists the others."""
        others = list(dict.fromkeys(map(str, names)))[1:]
        return self.explain_refusal(names[0]) + (f". Also not allowed: {join_some(others)}" if others else "")

    @cached_property
    def _plain(self) -> tuple[str, ...]:
        return tuple(self.foreign)

    @cached_property
    def _folded(self) -> tuple[str, ...]:
        return tuple(map(fold_topic_name, self.foreign))


class Tenancy:
    """Computes and caches the `TenantLimits` of each namespace in one cluster."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._limits: dict[str, TenantLimits] = {}

    def of(self, namespace: str) -> TenantLimits | None:
        """The namespace's limits; None if the cluster has no tenants, or this is its own namespace."""
        if not self._cluster.spec.tenants or namespace == self._cluster.namespace:
            return None
        if namespace not in self._limits:
            self._limits[namespace] = TenantLimits(self._cluster, namespace)
        return self._limits[namespace]

    def refusal(self, body: Body) -> str | None:
        """The reason to refuse an object's names in this cluster, with the remedy; or None."""
        limits = self.of(body["metadata"]["namespace"])
        outside = limits.outside(body) if limits else []
        return limits.refusal(outside) if limits and outside else None

    def may_claim(self, kind: str, namespace: str, name: str) -> bool:
        """Whether an object of this kind and namespace may manage the topic, group or principal called ``name``."""
        limits = self.of(namespace)
        return limits is None or all(
            limits.allows(UsedName(field.noun, name, "")) for field in FIELDS.get(kind, ()) if field.or_own
        )


def explain_refused_external(cluster: Cluster, namespace: str, spec: UserSpec) -> str | None:
    """The reason to refuse ``authentication: External`` for a namespace that has no prefixes and isn't the cluster's.

    Kafka may have no trace of such a principal, though its clients work. Quotas and Deny rules would bind them.
    """
    trusted = {cluster.namespace, *(tenant.namespace for tenant in cluster.spec.tenants if tenant.prefixes)}
    if spec.authentication is not AuthenticationType.EXTERNAL or namespace in trusted:
        return None
    return (
        "authentication: External refers to a principal that is managed outside Sluice, and Sluice can't verify that "
        f"it belongs to namespace {namespace}. Create the User in namespace {cluster.namespace}, or ask the cluster's "
        "owner to add the principal's name to this namespace's prefixes in spec.tenants"
    )


def describe_overlaps(tenants: Sequence[Tenant]) -> Iterator[str]:
    """A refusal for each prefix in ``spec.tenants`` that begins with another tenant's prefix, or a reserved one."""
    owned = [_OwnedPrefix(prefix, f"tenant {one.namespace}") for one in tenants for prefix in one.prefixes or ()]
    owned += [_OwnedPrefix(prefix, owner) for prefix, owner in RESERVED.items()]
    # In sorted order, a prefix comes right before those that begin with it.
    owned.sort(key=lambda entry: (fold_topic_name(entry.prefix), entry))
    enclosing: list[_OwnedPrefix] = []  # the earlier prefixes with which the present one begins
    for entry in owned:
        prefix, owner = entry
        folded = fold_topic_name(prefix)
        enclosing = [earlier for earlier in enclosing if folded.startswith(fold_topic_name(earlier.prefix))]
        other = next((earlier for earlier in enclosing if earlier.owner != owner), None)
        if other is not None:
            is_literal = prefix.startswith(other.prefix)
            hint = "" if is_literal else " (Kafka treats . and _ in topic names as the same character)"
            yield (
                f"in spec.tenants, prefix {prefix!r} of {owner} overlaps with {other.prefix!r} of {other.owner}{hint},"
                " so no tenant can use a name that matches both. Change one prefix, for example by ending it with a dot"
            )
        enclosing.append(entry)


def narrow_acls(acls: Iterable[AclBinding], limits: TenantLimits | None) -> set[AclBinding]:
    """Restrict ACLs to the names that a namespace may use, so that its clients keep access to those.

    A tenant's ``*`` becomes its prefixes. Another namespace keeps its ``*``, and is denied the tenants' prefixes.
    """
    if limits is None:
        return set(acls)
    parts = {part for acl in acls for part in (*_parts(acl, limits), *_reading_parts(acl, limits))}
    # All includes AlterConfigs, which reaches other names: see `names_allowed_by`.
    return parts | {
        acl._replace(operation=Operation.ALTER_CONFIGS.value, permission=Permission.DENY.value)
        for acl in parts
        if (acl.resource, acl.operation, acl.permission) == (ResourceType.GROUP, Operation.ALL, Permission.ALLOW)
    }


def _parts(acl: AclBinding, limits: TenantLimits) -> Iterator[AclBinding]:
    """The ACLs that replace ``acl``, so that it allows only names that the namespace may use."""
    name = names_allowed_by(acl.resource, acl.name, acl.pattern, acl.operation)
    if acl.permission == Permission.DENY or name is None or limits.allows(name):
        # The ACL grants nothing outside the limits.
        yield acl
    elif name.noun is NameKind.CLUSTER or not name.prefix:
        # A forbidden ACL on the cluster or on a single name has no part that could be kept.
        return
    elif not name.text.startswith(limits.own):
        # The ACL's prefix isn't within the namespace's prefixes, so keep only those of them that it covers.
        for prefix in limits.own:
            if prefix.startswith(name.text):
                yield from _parts(acl._replace(name=prefix, pattern=PatternType.PREFIXED.value), limits)
    elif not any(name.text.startswith(prefix) for prefix in limits.foreign):
        # The ACL's prefix is the namespace's own, but it covers foreign prefixes, so deny those.
        yield acl
        denial = acl._replace(pattern=PatternType.PREFIXED.value, host="*", permission=Permission.DENY.value)
        for prefix in limits.find_foreign_prefixes(name):
            # Kafka has no exceptions to a denial, so reading is spared only if the whole prefix may be read.
            is_readable = name.noun is NameKind.TOPIC and prefix not in limits.closed
            operations = _BEYOND_READING if is_readable else (Operation.ALL.value,)
            yield from (denial._replace(name=prefix, operation=operation) for operation in operations)


def _reading_parts(acl: AclBinding, limits: TenantLimits) -> Iterator[AclBinding]:
    """The ACLs that keep what ``acl`` allows within the tenant's ``reads``, if it also allows more."""
    name = names_allowed_by(acl.resource, acl.name, acl.pattern, acl.operation)
    if acl.permission == Permission.DENY or name is None or name.noun is not NameKind.TOPIC or limits.allows(name):
        return
    reading = acl._replace(operation=Operation.READ.value) if acl.operation == Operation.ALL else acl
    if reading.operation not in _READING:
        return
    if limits.may_read(name):
        yield reading
    elif name.prefix:
        covered = (prefix for prefix in limits.reads if prefix.startswith(name.text))
        yield from (reading._replace(name=prefix, pattern=PatternType.PREFIXED.value) for prefix in covered)
