"""ACLs, passwords and quotas."""

import hashlib
from functools import lru_cache
from typing import NamedTuple

from harness.simulation.kafka.errors import RefusalError

CLUSTER = "kafka-cluster"
SHA_512 = "SCRAM-SHA-512"
_IMPLIED_BY = {"Describe": ("Read", "Write", "Delete", "Alter"), "DescribeConfigs": ("AlterConfigs",)}
_QUOTAS = ("producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate")


class Acl(NamedTuple):
    """An ACL in the words of the User kind. It equals the product's ``AclBinding`` with the same fields."""

    resource: str
    name: str
    pattern: str
    principal: str
    host: str
    operation: str
    permission: str

    def covers(self, name):
        return name.startswith(self.name) if self.pattern == "Prefixed" else self.name in (name, "*")


class Credential(NamedTuple):
    """A SCRAM password. One that a direct act has set has no salt, and ``secret`` is the password itself."""

    iterations: int
    salt: bytes | None
    secret: bytes


def name_principal(name):
    return name if name.startswith("User:") else f"User:{name}"


@lru_cache(maxsize=4096)
def _salt_password(mechanism, password, salt, iterations):
    return hashlib.pbkdf2_hmac("sha512" if mechanism == SHA_512 else "sha256", password, salt, iterations)


class SecurityActs:
    """The part of `Kafka` that knows who may do what."""

    def allows(self, principal, operation, resource, name=CLUSTER):
        """Whether the authorizer lets a principal (``User:alice``, or ``alice``) do something."""
        principal = name_principal(principal)
        if not self.authorizer or principal in self.super_users or principal[5:] in self.super_users:
            return True
        covering = [acl for acl in self.acls if acl.resource == resource and acl.covers(name)]
        if not covering:
            return self.setting("allow.everyone.if.no.acl.found") == "true"
        own = [a for a in covering if a.principal in (principal, "User:*") and a.host in ("*", self.client_host)]
        if any(acl.permission == "Deny" and acl.operation in ("All", operation) for acl in own):
            return False
        enough = ("All", operation, *_IMPLIED_BY.get(operation, ()))
        return any(acl.permission == "Allow" and acl.operation in enough for acl in own)

    def add_acl(self, principal, operation, resource, name=CLUSTER, *, pattern="Literal", permission="Allow", host="*"):
        acl = Acl(resource, name, pattern, name_principal(principal), host, operation, permission)
        self.store_acl(acl)
        return acl

    def store_acl(self, acl):
        if acl not in self.acls:
            self.acls.append(acl)
            self.note("acl", acl.principal, None, acl)

    def remove_acl(self, acl):
        self.acls.remove(acl)
        self.note("acl", acl.principal, acl, None)

    def accepts(self, name, password, mechanism=None):
        """Whether a login with this password succeeds, by one mechanism or by any."""
        for kind, known in self.credentials.get(name, {}).items():
            if mechanism in (None, kind):
                secret = password.encode()
                if known.secret == (
                    _salt_password(kind, secret, known.salt, known.iterations) if known.salt else secret
                ):
                    return True
        return False

    def set_password(self, name, password, mechanism=SHA_512, iterations=4096):
        """Set a user's password; None deletes it."""
        self.store_credential(name, mechanism, password and Credential(iterations, None, password.encode()))

    def store_credential(self, name, mechanism, credential):
        before = self.credentials.get(name, {})
        after = {kind: known for kind, known in (before | {mechanism: credential}).items() if known}
        self.credentials[name] = after
        if not after:
            del self.credentials[name]
        if after != before:
            self.note("password", (name, mechanism), before.get(mechanism), credential)

    def set_quotas(self, entity, changes, *, validate_only=False):
        """Set quotas of a user, or of an entity such as ``{"user": "a", "client-id": None}``; None removes one."""
        key = entity if isinstance(entity, str) else key_entity(entity)
        for name, value in changes.items():
            if name not in _QUOTAS:
                raise RefusalError("INVALID_REQUEST", f"Invalid configuration key {name}")
            if value is not None and value <= 0:
                raise RefusalError("INVALID_REQUEST", f"Quota {name} must be greater than 0")
            if value is not None and name.endswith("byte_rate") and value != int(value):
                raise RefusalError("INVALID_REQUEST", f"{name} cannot be a fractional value.")
        before = self.quotas.get(key, {})
        after = {name: float(value) for name, value in (before | changes).items() if value is not None}
        if after != before and not validate_only:
            self.quotas[key] = after
            if not after:
                del self.quotas[key]
            self.note("quota", key, before, after)


def key_entity(entity):
    """The key in ``quotas``: a user's name, or else the sorted pairs of type and name, where None is the default."""
    if list(entity) == ["user"] and entity["user"] is not None:
        return entity["user"]
    return tuple(sorted(entity.items()))
