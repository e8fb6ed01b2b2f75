"""A Kafka in memory as the reconciler of users sees one: with passwords, by which clients log in."""

from __future__ import annotations

import copy
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from typing import Any

from sluice.api.objects import Key
from sluice.engine.user.reconciler import UserReconciler
from sluice.kafka.errors import NOT_ACCEPTED, KafkaUnreachableError
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import ClusterDescription
from sluice.plan.user.changes import iterations_for
from tests.unit.engine.kafka_fakes import BROKERS, CLUSTER, MemoryClusters, MemoryKafka, World


class UsersKafka(MemoryKafka):
    """A Kafka of a certain id. Passwords have the iterations that Sluice sets unless somebody else sets them."""

    def __init__(self, cluster_id: str = "cluster") -> None:
        super().__init__()
        self.cluster_id = cluster_id
        self.iterations: dict[str, int] = {}
        self.client_quotas: dict[str, dict[str | None, dict[str, float]]] = {}
        self.busy = False
        """Whether it takes no new connections."""
        self.hangs_up = False
        """Whether the next password that is set isn't taken, as the connection breaks."""

    async def describe_cluster(self) -> ClusterDescription:
        return ClusterDescription(self.cluster_id, 0, BROKERS)

    async def describe_passwords(self, users: Sequence[str]) -> dict[str, dict[str, int]]:
        """As Kafka's admin client."""
        found = await self.describe_scram(users)
        return {
            user: dict.fromkeys(has, self.iterations.get(user, iterations_for(user))) for user, has in found.items()
        }

    async def all_passwords(self) -> dict[str, dict[str, int]]:
        return await self.describe_passwords(list(self.scram))

    async def describe_client_quotas(self, user: str) -> dict[str | None, dict[str, float]]:
        return {client: quotas for client, quotas in self.client_quotas.get(user, {}).items() if quotas}

    async def alter_client_quotas(self, user: str, changes: dict[str | None, dict[str, float | None]]) -> None:
        for client, quotas in changes.items():
            self.client_quotas.setdefault(user, {})[client] = {key: one for key, one in quotas.items() if one}

    async def upsert_scram(self, user: str, password: str, mechanism: str, iterations: int | None = None) -> None:
        if self.hangs_up:
            self.hangs_up = False
            raise KafkaUnreachableError("the connection broke")
        await super().upsert_scram(user, password, mechanism)
        self.iterations[user] = iterations or iterations_for(user)

    def set_password(self, user: str, password: str, iterations: int = 8192) -> None:
        """Set a password as somebody else does."""
        self.scram[user], self.passwords[user], self.iterations[user] = {"SCRAM-SHA-512"}, password, iterations


class UsersClusters(MemoryClusters):
    """Lets clients log in with the passwords that Kafka has."""

    @asynccontextmanager
    async def logged_in(self, settings: ConnectionSettings) -> AsyncIterator[Any]:
        """As ``Clusters.logged_in``."""
        self.kafka.asked["logins"] += 1
        if self.kafka.busy:
            raise KafkaUnreachableError("no answer")
        if settings.username is not None and self.kafka.passwords.get(settings.username) != settings.password:
            raise KafkaUnreachableError("no", code=NOT_ACCEPTED)
        yield self.kafka


class UsersWorld(World):
    """Users and their Secrets, of which annotations count as well."""

    def __init__(self, allowed: Sequence[str] = ("ns",)) -> None:
        super().__init__(UserReconciler, allowed=allowed)
        clusters = UsersClusters(self.context.kube, self.context.index, lambda _: self.kafka)  # type: ignore[arg-type,return-value]
        self.context.clusters = clusters
        self.connect(UsersKafka())
        self._ensure = self.kube.ensure
        self.kube.ensure = self._ensure_annotated  # type: ignore[method-assign]

    kafka: UsersKafka

    def connect(self, kafka: UsersKafka) -> None:
        """Have the MessagingCluster lead to this Kafka."""
        self.kafka = self.context.clusters.kafka = kafka  # type: ignore[attr-defined]

    def lead_elsewhere(self, *, day: int = 10) -> None:
        """Delete the MessagingCluster, and create it again on that day with the address of another Kafka."""
        self.connect(UsersKafka("another"))
        self.put("MessagingCluster", CLUSTER.name, self.kube.objects[CLUSTER]["spec"], namespace="kafka", day=day)

    async def _ensure_annotated(self, desired: dict[str, Any]) -> bool:
        written = await self._ensure(desired)
        found = self.kube.objects[Key(desired["kind"], desired["metadata"]["namespace"], desired["metadata"]["name"])]
        annotations = {**found["metadata"].get("annotations", {}), **desired["metadata"]["annotations"]}
        if annotations != found["metadata"].get("annotations"):
            found["metadata"]["annotations"] = copy.deepcopy(annotations)
            written = True
        return written
