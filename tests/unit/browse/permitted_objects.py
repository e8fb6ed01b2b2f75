"""Kubernetes objects, of which a person may read only some."""

import asyncio
import json
from typing import Any

from sluice.api.base import API_VERSION
from sluice.api.objects import Key
from sluice.browse.user_secret_access import (
    KafkaAction,
    KafkaNeed,
)
from sluice.kube.errors import ForbiddenError, UnavailableError
from sluice.manifests.client_config import user_secret
from sluice.manifests.metadata import encode_secret_data

DEMO = Key("MessagingCluster", "kafka", "demo")
READ = KafkaNeed(KafkaAction.READ, "orders")


class Objects:
    """Stands for `Kube`. ``forbidden`` has kinds, and names of single objects."""

    def __init__(self, address: str) -> None:
        self.address = address
        self.bodies: list[dict[str, Any]] = []
        self.forbidden: set[str] = set()
        self.code = 403
        self.away = False
        self.reads = 0

    def add(self, kind: str, path: str, cluster: str = "demo", **spec: Any) -> dict[str, Any]:
        namespace, name = path.split("/")
        meta = {"namespace": namespace, "name": name, "uid": path, "creationTimestamp": "2026-01-01T00:00:00Z"}
        spec["clusterRef"] = {"name": cluster, "namespace": "kafka"}
        self.bodies.append({"apiVersion": API_VERSION, "kind": kind, "metadata": meta, "spec": spec})
        return self.bodies[-1]

    def add_user(self, name: str, *operations: str, ready: str = "True", owner: str = "", **spec: Any) -> None:
        acls = [{"resource": "Topic", "name": "orders", "operations": list(operations)}]
        status = {"secretName": f"{name}-kafka", "conditions": [{"type": "Ready", "status": ready}]}
        self.add("User", f"shop/{name}", acls=acls, **spec)["status"] = status
        config = {"bootstrap.servers": self.address}
        if spec.get("authentication") == "ServiceAccount":
            config |= {"security.protocol": "SASL_SSL", "sasl.mechanism": "OAUTHBEARER"}
        data = {"librdkafka.json": json.dumps(config)}
        self.bodies.append(
            user_secret(
                name=f"{name}-kafka", namespace="shop", user=owner or name, cluster="demo", data=data, annotations={}
            )
        )

    def write_secret(self, **config: str) -> None:
        """Replace the configuration of the User that was added last."""
        text = json.dumps({"bootstrap.servers": self.address} | {k.replace("_", "."): v for k, v in config.items()})
        self.bodies[-1]["data"] = encode_secret_data({"librdkafka.json": text})

    async def wait_for_reads(self) -> None:
        """Return when a session has read its Secret again, from beginning to end."""
        wanted = self.reads + 4
        while self.reads < wanted:  # noqa: ASYNC110 - each turn of the loop is one reading
            await asyncio.sleep(0)

    async def list(self, _: str, kind: str, namespace: str | None, labels: Any = None) -> Any:
        if kind in self.forbidden:
            raise ForbiddenError(self.code, "Forbidden", kind)
        return [b for b in self.bodies if b["kind"] == kind and namespace in (None, b["metadata"]["namespace"])]

    async def get(self, version: str, kind: str, namespace: str, name: str) -> Any:
        self.reads += 1
        if self.away:
            raise UnavailableError(0, "Unreachable", "no answer")
        if name in self.forbidden:
            raise ForbiddenError(403, "Forbidden", name)
        return next((b for b in await self.list(version, kind, namespace) if b["metadata"]["name"] == name), None)
