"""Finds ACLs that Kafka accepts, but that have no effect.

Their names match nothing, as other tools write them (``orders-*``). Or Kafka never checks their operations for that
kind of resource (``Write`` on a Group). Or their hosts differ from the text that Java prints for a client's address.
"""

import ipaddress
import re
from collections.abc import Iterable, Mapping
from typing import Any, Final

from sluice.api.body import Body, spec_of
from sluice.api.choices import AuthenticationType
from sluice.api.objects import Cluster, User
from sluice.api.user import Acl, Operation, PatternType, Permission, ResourceType

ANY: Final = "*"
_EVERYTHING: Final = re.compile(r"\^?\.[*+]\$?")
_PREFIX: Final = re.compile(r"(?P<prefix>[a-zA-Z0-9._-]+?)(\.\*|\*)")
"""A prefix as a regular expression or a shell writes it. ``orders.*`` could be either."""
_TOPIC: Final = re.compile(r"[a-zA-Z0-9._-]+")
_NAMED_BY_USERS: Final = {ResourceType.TOPIC.value, ResourceType.GROUP.value, ResourceType.TRANSACTIONAL_ID.value}

_CHECKED: Final[Mapping[str, tuple[Operation, ...]]] = {
    ResourceType.TOPIC: (
        Operation.READ,
        Operation.WRITE,
        Operation.CREATE,
        Operation.DELETE,
        Operation.ALTER,
        Operation.DESCRIBE,
        Operation.DESCRIBE_CONFIGS,
        Operation.ALTER_CONFIGS,
    ),
    ResourceType.GROUP: (
        Operation.READ,
        Operation.DELETE,
        Operation.DESCRIBE,
        Operation.DESCRIBE_CONFIGS,
        Operation.ALTER_CONFIGS,
    ),
    # Kafka's own list lacks Delete, which allows to delete every topic.
    ResourceType.CLUSTER: (
        Operation.CREATE,
        Operation.DELETE,
        Operation.ALTER,
        Operation.DESCRIBE,
        Operation.CLUSTER_ACTION,
        Operation.DESCRIBE_CONFIGS,
        Operation.ALTER_CONFIGS,
        Operation.IDEMPOTENT_WRITE,
    ),
    ResourceType.TRANSACTIONAL_ID: (Operation.WRITE, Operation.DESCRIBE, Operation.TWO_PHASE_COMMIT),
    ResourceType.DELEGATION_TOKEN: (Operation.DESCRIBE,),
    ResourceType.USER: (Operation.CREATE_TOKENS, Operation.DESCRIBE_TOKENS),
}
"""Operations that brokers check for each kind of resource, the most common first."""
_KNOWN_OPERATIONS: Final = frozenset(Operation) - {Operation.ALL}
_HINTS: Final[Mapping[tuple[str, str], str]] = {
    (ResourceType.GROUP, Operation.WRITE): " (Read also lets a consumer commit offsets)",
    (ResourceType.TRANSACTIONAL_ID, Operation.READ): " (Write also lets a producer use transactions)",
}

_RESERVED_PREFIX: Final = "sluice-"
_STATE_TOPICS: Final = frozenset(
    {"__consumer_offsets", "__transaction_state", "__share_group_state", "__cluster_metadata", "__remote_log_metadata"}
)
_NEVER_ON_OPEN_CLUSTER: Final = (Operation.ALTER, Operation.ALTER_CONFIGS, Operation.CLUSTER_ACTION, Operation.DELETE)
"""Operations on the cluster that brokers deny on an open listener. broker_image/README.md lists all limits."""

_RANGES_SINCE: Final = (4, 4)
"""The first version of Kafka that reads a host such as ``10.0.0.0/8``."""
_WILDCARD: Final = re.compile(r"((?:[0-9]{1,3}\.){1,3})\*(\.\*){0,2}")


def name_problem(resource: str, name: str | None, pattern: str) -> str | None:
    """The reason that an ACL with this name matches no resource, with the remedy; None if it may match one."""
    prefixed = pattern == PatternType.PREFIXED.value
    if name is None or resource not in _NAMED_BY_USERS or (name == ANY and not prefixed):
        return None
    rule = f"the ACL on {resource} {name}"
    if name == ANY:
        return (
            f"{rule} with pattern: Prefixed matches only names that begin with *: for every {resource}, set "
            "pattern: Literal"
        )
    if _EVERYTHING.fullmatch(name):
        return f"{rule} matches nothing, because names aren't regular expressions: for every {resource}, set name: '*'"
    if match := _PREFIX.fullmatch(name):
        return (
            f"{rule} matches nothing, because * isn't a wildcard there: for all names that begin with "
            f"{match['prefix']}, set name: {match['prefix']} and pattern: Prefixed"
        )
    if resource == ResourceType.TOPIC.value and not _TOPIC.fullmatch(name):
        return (
            f"{rule} matches nothing, because topic names contain only letters, digits, ., _ and -: write an ACL for "
            "each topic, or for a common prefix with pattern: Prefixed"
        )
    return None


def problems_of(acls: list[Acl]) -> list[str]:
    """A message for each name, operation and host in these ACLs that has no effect."""
    problems: list[str | None] = []
    for acl in acls:
        problems.append(name_problem(acl.resource.value, acl.name, acl.pattern.value))
        problems.append(operations_problem(acl.resource.value, acl.name, acl.operations))
        problems.append(find_host_problem(acl.host))
    return [problem for problem in dict.fromkeys(problems) if problem is not None]


def find_acl_problems(user: User, cluster: Cluster) -> list[str]:
    """Everything in a User's ACLs that has no effect in this cluster."""
    problems = [*problems_of(user.spec.acls), *find_range_problems((acl.host for acl in user.spec.acls), cluster)]
    if user.spec.authentication is AuthenticationType.NONE:
        problems += dict.fromkeys(filter(None, map(find_open_listener_problem, user.spec.acls)))
    return problems


def find_open_listener_problem(acl: Acl) -> str | None:
    """A message if an ACL allows something that brokers deny on every open listener; otherwise None."""
    if acl.permission is not Permission.ALLOW:
        return None
    remedy = "A client that needs this must use a User with credentials"
    if acl.resource is ResourceType.CLUSTER:
        denied = [op for op in _NEVER_ON_OPEN_CLUSTER if op in acl.operations or Operation.ALL in acl.operations]
        if not denied:
            return None
        return f"the ACL on Cluster doesn't allow {', '.join(denied)} on a listener without authentication. {remedy}"
    if _is_reserved(acl):
        return (
            f"the ACL on {acl.resource.value} {acl.name} has no effect on a listener without authentication. {remedy}"
        )
    return None


def _is_reserved(acl: Acl) -> bool:
    """Whether all resources that an ACL matches are out of an open listener's reach."""
    if acl.resource.value not in _NAMED_BY_USERS:
        return True
    if acl.resource is ResourceType.TOPIC and acl.name in _STATE_TOPICS:
        return True
    return (acl.name or "").startswith(_RESERVED_PREFIX)


def check_user_acls(body: Mapping[str, Any], old: Mapping[str, Any] | None) -> tuple[list[str], list[str]]:
    """Refusals and warnings for a User's ineffective ACLs.

    A mistake that ``old`` already had must never keep anybody from taking access away. So it is only a warning, unless
    the edit allows something new.
    """
    if "deletionTimestamp" in body["metadata"]:
        return [], []
    acls, old_acls = (spec_of(each or {}).get("acls") or [] for each in (body, old))
    problems = _list_problems(acls)
    allowing = [acl for acl in acls if acl.get("permission") != Permission.DENY.value]
    takes_away = all(_was_allowed(acl, operation, old_acls) for acl in allowing for operation in acl["operations"])
    tolerated = _list_problems([*old_acls, *allowing]) if takes_away else []
    return [each for each in problems if each not in tolerated], [each for each in problems if each in tolerated]


def _list_problems(acls: Iterable[Body]) -> list[str]:
    """The problems of the names, operations and hosts of these ACLs."""
    problems: list[str | None] = []
    for acl in acls:
        resource, name, pattern = _identify_resource(acl)
        problems += name_problem(resource, name, pattern), operations_problem(resource, name, acl["operations"])
        problems.append(find_host_problem(acl.get("host", ANY)))
    return list(dict.fromkeys(filter(None, problems)))


def _was_allowed(acl: Body, operation: str, old_acls: Iterable[Body]) -> bool:
    """Whether one of the ``old_acls`` allows this operation of an ACL, on the same resource."""
    hosts, operations = {acl.get("host", ANY)}, {operation}
    if not _list_problems([acl]):  # narrowing a wildcard to something that has no effect is a new mistake
        hosts.add(ANY)
        operations.add(Operation.ALL.value)
    return any(
        old.get("permission") != Permission.DENY.value
        and _identify_resource(old) == _identify_resource(acl)
        and old.get("host", ANY) in hosts
        and not operations.isdisjoint(old["operations"])
        for old in old_acls
    )


def _identify_resource(acl: Body) -> tuple[str, str | None, str]:
    return acl["resource"], acl.get("name"), acl.get("pattern", PatternType.LITERAL.value)


def unchecked_operations(resource: str, operations: Iterable[str]) -> list[str]:
    """The ``operations`` that Kafka never checks for this resource type. Unknown types and operations pass."""
    checked = _CHECKED.get(resource)
    return [] if checked is None else [op for op in operations if op in _KNOWN_OPERATIONS and op not in checked]


def operations_problem(resource: str, name: str | None, operations: Iterable[str]) -> str | None:
    """A message about an ACL's operations that have no effect, with the valid ones; None if all have an effect."""
    useless = unchecked_operations(resource, operations)
    if not useless:
        return None
    hints = "".join(_HINTS.get((resource, op), "") for op in useless)
    rule = f"the ACL on {resource} {name}" if name is not None else f"the ACL on {resource}"
    return (
        f"{rule} has {' and '.join(useless)}, which Kafka never checks for a {resource}: set operations to one or "
        f"more of {', '.join(_CHECKED[resource])}, or to All{hints}"
    )


def find_host_problem(host: str) -> str | None:
    """The reason that an ACL with this host matches no client in any Kafka, with the remedy; else None."""
    if host == "*" or _is_range(host):
        return None
    rule = f"the ACL with host {host} applies to no client"
    try:
        address = ipaddress.ip_address(host.strip().removeprefix("[").removesuffix("]"))
    except ValueError:
        remedy = "set the address that brokers see, or '*' for all clients"
        if found := _WILDCARD.fullmatch(host):
            # A host such as 10.1.*.* means the range 10.1.0.0/16.
            parts = found[1].split(".")[:-1]
            block = f"{'.'.join([*parts, '0', '0', '0'][:4])}/{8 * len(parts)}"
            remedy = (
                f"set {block} with Kafka 4.4 or later, or write an ACL for each address" if _is_range(block) else remedy
            )
        return f"{rule}, because Kafka compares only IP addresses: {remedy}"
    if ipaddress.ip_address(text := _format_as_java(address)).is_unspecified:
        return f"{rule}, because Kafka treats it as a single address: set '*' for all clients"
    if text != host:
        return f'{rule}, because Kafka compares addresses as text: set host: "{text}"'
    return None


def find_range_problems(hosts: Iterable[str], cluster: Cluster) -> list[str]:
    """A message for each CIDR range among ``hosts``, unless the cluster is known to run Kafka 4.4 or later."""
    # The version of an external cluster is unknown, so it counts as too old.
    version = (cluster.spec.version or cluster.status.version) if cluster.spec.external is None else "0.0"
    if version is None or tuple(map(int, re.findall("[0-9]+", version)[:2])) >= _RANGES_SINCE:
        return []
    return [
        f"the ACL with host {host} applies to no client in Kafka versions before 4.4, which don't support address "
        "ranges: for those versions, write an ACL for each address"
        for host in dict.fromkeys(hosts)
        if _is_range(host)
    ]


def _is_range(host: str) -> bool:
    if not re.fullmatch(r"[0-9a-fA-F:.]+/[0-9]{1,3}", host):
        return False
    try:
        ipaddress.ip_network(host, strict=False)
    except ValueError:
        return False
    return True


def _format_as_java(address: ipaddress.IPv4Address | ipaddress.IPv6Address) -> str:
    if isinstance(address, ipaddress.IPv4Address):
        return str(address)
    if address.ipv4_mapped is not None:
        return str(address.ipv4_mapped)
    groups = ":".join(f"{int(address) >> shift & 0xFFFF:x}" for shift in range(112, -1, -16))
    return f"{groups}%{address.scope_id}" if address.scope_id else groups
