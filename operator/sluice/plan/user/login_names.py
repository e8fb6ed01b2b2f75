"""The representation of logins in Kafka: their names, the ACLs that make them valid, and brokers' usage reports.

broker_image/README.md has the contract with the brokers.
"""

import hashlib
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Any, Final, NamedTuple
from urllib.parse import quote, unquote

from sluice.plan.kafka_types import AclBinding

ID_BYTES: Final = 4
OLD_CERTIFICATE: Final = "OldCertificate:"
_REVOKED: Final = "~revoked"
_LONGEST_STEM: Final = 55
"""A certificate's common name has at most 64 characters."""


@dataclass(frozen=True)
class LoginUse:
    """One broker's report on when a login was last used.

    Attributes:
        idle: time since the last connection was open, or without one, since the broker has known the login.
        clients: time since each of the latest clients was connected, by its address.
    """

    idle: timedelta
    clients: Mapping[str, timedelta] = field(default_factory=dict)


def login_name(user: str, random: bytes) -> str:
    """Build a login's name from the user name and random bytes: ``billing~3fa9c2d1``. User names have no ``~``."""
    return f"{_stem(user)}~{random.hex()}"


def placeholder_login(user: str) -> str:
    """The only login of a User with ``authentication: None``. Nobody gets credentials for it."""
    return login_name(user, bytes(ID_BYTES))


def is_login_of(user: str, login: str | None) -> bool:
    """Whether ``login`` is the user's own name, or has the form of one of its rotated logins."""
    return login == user or re.fullmatch(rf"{re.escape(_stem(user))}~[0-9a-f]{{8}}", login or "") is not None


def login_stem(login: str) -> str | None:
    """The part of a rotated login before its random suffix, usually the user name; None for other names."""
    match = re.fullmatch(r"([a-zA-Z0-9._~-]+)~[0-9a-f]{8}", login)
    return match[1] if match else None


def _stem(user: str) -> str:
    if len(user) <= _LONGEST_STEM:
        return user
    return f"{user[:22]}~{hashlib.sha256(user.encode()).hexdigest()[:32]}"


def logins_principal(user: str) -> str:
    """Principal of the ACLs that list a user's valid logins."""
    return f"Login:{user}"


def use_principal(user: str) -> str:
    """The pseudo-principal for which a broker answers DescribeAcls with the last use of a user's logins."""
    return f"LoginUse:{user}"


def login_acl(user: str, login: str) -> AclBinding:
    """The ACL that makes a login valid. Once a user has one, its own name needs one, too."""
    return AclBinding("User", login, "Literal", logins_principal(user), "*", "Describe", "Allow")


def revocation_acl(user: str) -> AclBinding:
    """The marker ACL that records for ever that a user was revoked, in the form of a login without credentials.

    So brokers refuse the user's own name after its deletion too, and Sluice doesn't trust a restored Secret.
    """
    return login_acl(user, f"{_stem(user)}{_REVOKED}")


class LastRevocation(NamedTuple):
    """Kafka's record of a user's last revocation: its time in seconds since 1970, and the login that it has spared."""

    seconds: int
    successor: str

    def spares(self, login: str, since: datetime) -> bool:
        """Whether a login created at ``since`` survives this revocation: it is the successor, or was created later."""
        return login == self.successor or since.timestamp() > self.seconds


def revocations_principal(user: str) -> str:
    """Principal of the ACL that records a user's last revocation. Brokers don't read it."""
    return f"LastRevocation:{user}"


def last_revocation_acl(user: str, last: LastRevocation, *, external: bool = False) -> AclBinding:
    """The marker ACL that stores a `LastRevocation` in Kafka, where no restore of status or Secret can undo it."""
    name = f"{last.seconds}/{last.successor}"
    # Older brokers don't know the resource type User, and ZooKeeper can't store a name with a slash.
    resource = ("TransactionalId", quote(name, safe="")) if external else ("User", name)
    return AclBinding(*resource, "Literal", revocations_principal(user), "*", "Describe", "Allow")


def revocations_in(user: str, acls: Iterable[AclBinding]) -> list[LastRevocation]:
    """Revocations of a user that these ACLs record, the latest last. There are several only after an interruption."""
    parts = [unquote(acl.name).partition("/") for acl in acls if acl.principal == revocations_principal(user)]
    return sorted(LastRevocation(int(seconds), login) for seconds, _, login in parts if seconds.isdecimal())


def revocations_in_audit(facts: Iterable[Mapping[str, Any]]) -> dict[str, LastRevocation]:
    """The last revocation of each user, from the audit log's entries about revocations, oldest first."""
    return {
        fact["userName"]: LastRevocation(int(datetime.fromisoformat(fact["at"]).timestamp()), fact["login"])
        for fact in facts
    }


def old_certificate_principal(user: str) -> str:
    """Principal of the ACLs that record certificates for a user's own name which must not work again."""
    return f"{OLD_CERTIFICATE}{user}"


def old_certificate_acl(user: str, expiry: datetime) -> AclBinding:
    """The marker ACL that keeps later Users from logging in with this name until ``expiry``. Brokers don't read it."""
    name = str(int(expiry.timestamp()))
    return AclBinding("User", name, "Literal", old_certificate_principal(user), "*", "Describe", "Allow")


def logins_in(user: str, acls: Iterable[AclBinding]) -> list[str]:
    """Logins of a user that these ACLs make valid."""
    return sorted(acl.name for acl in acls if acl == login_acl(user, acl.name) and is_login_of(user, acl.name))


def uses_in(answer: Iterable[AclBinding]) -> dict[str, LoginUse]:
    """Parse a broker's DescribeAcls answer for `use_principal` into the last use of each login.

    The broker reports through made-up ACLs. An ACL's name is a login, and its host is the idle time in milliseconds,
    optionally followed by a space and a client's address.
    """
    idles: dict[str, dict[str, timedelta]] = {}
    for acl in answer:
        idle, _, client = acl.host.partition(" ")
        if idle.isdigit() and not acl.name.endswith(_REVOKED):
            idles.setdefault(acl.name, {})[client] = timedelta(milliseconds=int(idle))
    return {
        login: LoginUse(min(idle_of.values()), {client: since for client, since in idle_of.items() if client})
        for login, idle_of in idles.items()
    }
