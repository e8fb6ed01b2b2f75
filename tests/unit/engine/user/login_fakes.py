"""Brokers in memory that understand logins as the image's do, and an operator that can be killed at any write."""

from __future__ import annotations

import copy
from collections.abc import Awaitable, Callable, Sequence
from datetime import UTC, datetime, timedelta
from typing import Any

from sluice.api.objects import Key
from sluice.journal.audit_entries import AuditRecord
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kube.pki import make_authority
from sluice.manifests.metadata import decode, encode
from sluice.plan.kafka_types import AclBinding
from tests.unit.engine.kafka_fakes import CLUSTER
from tests.unit.engine.user.user_fakes import UsersKafka, UsersWorld

SCRAM = "SCRAM-SHA-512"
START = datetime(2026, 3, 2, 12, tzinfo=UTC)  # a Monday
Secret = dict[str, str]


class Killed(BaseException):
    """The operator's process has ended."""


class LoginsKafka(UsersKafka):
    """``used``: when broker 0 has last seen each login. Brokers of ``mute`` know none.

    ``connected``: addresses of open connections, by login and broker.
    """

    def __init__(self, clock: Callable[[], datetime]) -> None:
        super().__init__()
        self.clock = clock
        self.started = START - timedelta(days=1000)
        self.used: dict[str, datetime] = {}
        self.connected: dict[tuple[str, int | None], list[str]] = {}
        self.mute: set[int] = set()
        self.audit_log: LoginsWorld | None = None

    def listed(self, user: str) -> set[str]:
        """Valid logins, without the record of a revocation."""
        return self._valid(user) - {f"{user}~revoked"}

    def _valid(self, user: str) -> set[str]:
        return {acl.name for acl in self.acls if acl.principal == f"Login:{user}"}

    async def describe_passwords(self, users: Sequence[str], node: int | None = None) -> dict[str, dict[str, int]]:
        return await super().describe_passwords(users)

    async def describe_acls(self, principal: str | None = None, *, node: int | None = None) -> set[AclBinding]:
        if principal is None or not principal.startswith("LoginUse:"):
            return await super().describe_acls(principal, node=node)
        if node in self.mute:
            raise KafkaUnreachableError("no answer")
        found = set()
        for login in self._valid(principal.partition(":")[2]):
            used = self.used.get(login) if node == 0 else None
            idle = (self.clock() - (used or self.started)) // timedelta(milliseconds=1)
            hosts = [f"0 {client}" for client in self.connected.get((login, node), ())]
            for host in hosts or [f"{idle} 10.0.0.7" if used else str(idle)]:
                found.add(AclBinding("User", login, "Literal", principal, host, "", ""))
        return found

    def lets_in(self, secret: Secret, user: str = "billing") -> bool:
        """Whether the credentials of a Secret have the user's rights."""
        login = secret["username"]
        if "password" in secret and not (self.scram.get(login) and self.passwords[login] == secret["password"]):
            return False
        rights = any(acl.principal == f"User:{user}" for acl in self.acls)
        return rights and login in (self._valid(user) or {user})


class LoginsWorld(UsersWorld):
    """A cluster that Sluice runs, and its User ``billing`` in another namespace."""

    kafka: LoginsKafka

    def __init__(self) -> None:
        super().__init__()
        self.now = START
        self.context.clock = lambda: self.now
        self.connect(LoginsKafka(self.context.clock))
        self.kafka.audit_log = self
        self.audit: dict[str, AuditRecord] = {}
        self.audit_works = True
        self.lives: int | None = None
        """Writes after which the operator is killed."""
        self.after_write: Callable[[], None] = lambda: None
        self.key = Key("User", "ns", "billing")
        self.asked: dict[str, str] = {}
        authority = make_authority("clients", START)
        for name in ("demo-ca-cert", "demo-clients-issuer"):
            data = encode({"ca.crt": authority.cert_pem, "ca.key": authority.key_pem})
            self.kube.put({"kind": "Secret", "metadata": {"namespace": "kafka", "name": name}, "data": data})
        for target, names in (
            (self.kube, ("patch", "ensure", "delete")),
            (self.kafka, ("create_acls", "delete_acls", "upsert_scram", "delete_scram")),
            (self, ("write",)),
        ):
            for name in names:
                setattr(target, name, self._mortal(getattr(target, name)))
        self.run_by_sluice(logins=False)

    def _mortal(self, write: Callable[..., Awaitable[Any]]) -> Callable[..., Awaitable[Any]]:
        async def call(*args: Any, **kwargs: Any) -> Any:
            if self.lives is not None:
                if self.lives == 0:
                    raise Killed
                self.lives -= 1
            result = await write(*args, **kwargs)
            self.after_write()
            return result

        return call

    async def write(self, records: Sequence[AuditRecord]) -> None:
        """As the audit log."""
        if not self.audit_works:
            raise KafkaUnreachableError("its partition has no leader")
        for record in records:
            self.audit.setdefault(record.id, record)

    @property
    def facts(self) -> list[str]:
        return [record.fact.value for record in self.audit.values()]

    def run_by_sluice(self, *, logins: bool = True, **spec: Any) -> None:
        """The MessagingCluster, and whether its nodes understand logins."""
        pool = {"name": "n", "roles": ["broker", "controller"], "replicas": 3, "storage": {"size": "1Gi"}}
        listeners = [{"name": "tls", "port": 9093}, {"name": "scram", "port": 9094, "authentication": SCRAM}]
        full = {"nodePools": [pool], "listeners": listeners, "allowedNamespaces": ["ns"], **spec}
        self.put("MessagingCluster", CLUSTER.name, full, namespace=CLUSTER.namespace)
        addresses = [{"name": name, "bootstrapServers": "kafka:1"} for name in ("tls", "scram")]
        status = {"clusterId": "cluster", "listeners": addresses, **({"logins": True} if logins else {})}
        self.context.index.put(self.kube.put({**self.kube.objects[CLUSTER], "status": status}))

    async def apply(self, authentication: str = SCRAM, **spec: Any) -> Secret:
        """Create or change the User; its Secret afterwards."""
        self.define(authentication, **spec)
        return await self.look()

    def define(self, authentication: str = SCRAM, **spec: Any) -> None:
        acls = [{"resource": "Topic", "name": "bills", "operations": ["Write"]}]
        self._put({"authentication": authentication, "acls": acls, **spec})

    def _put(self, spec: dict[str, Any]) -> None:
        present = self.kube.objects.get(self.key)
        uid = present["metadata"]["uid"] if present else f"uid-{self.kube.version}"
        self.put("User", "billing", spec, annotations=self.asked, uid=uid)

    def ask(self, what: str, value: str = "1") -> None:
        self.asked = {**self.asked, f"sluice.dev/{what}": value}
        self._put(self.kube.objects[self.key]["spec"])

    async def look(self, **later: float) -> Secret:
        """Reconcile so much later; the Secret afterwards."""
        self.now += timedelta(**later)
        await self.settle(self.key)
        return self.secret

    @property
    def secret_key(self) -> Key:
        return Key("Secret", "ns", "billing-kafka")

    @property
    def secret(self) -> Secret:
        return decode(self.kube.objects.get(self.secret_key))

    def backup(self) -> dict[str, Any]:
        return copy.deepcopy(self.kube.objects[self.secret_key])

    @property
    def former(self) -> list[dict[str, Any]]:
        return list(self.status(self.key).get("formerLogins", ()))
