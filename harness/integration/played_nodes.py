"""Simulated Kafka nodes and their pods, for an API server without controllers."""

import json
from collections.abc import Callable, Sequence
from datetime import datetime, timedelta
from typing import Any, cast

from harness.simulation.played_kafka import PlayedKafka
from sluice.api.base import API_VERSION
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.tls_handshake import Handshake
from sluice.kube.client import Kube
from sluice.kube.pki import certificates_in
from sluice.manifests import names
from sluice.manifests.metadata import decode_secret
from sluice.plan.cluster.config.broker_config import keystore_file
from sluice.plan.cluster.listeners.open_listener_support import SUPPORT_LOGGER

Body = dict[str, Any]


class PlayedNodes:
    """The nodes of the MessagingCluster ``demo`` in a namespace."""

    def __init__(self, kube: Kube, namespace: str, clock: Callable[[], datetime], fence: Callable[[], None]) -> None:
        self._kube, self._namespace, self._clock = kube, namespace, clock
        self.pods: dict[str, Body] = {}
        self.kafka = PlayedKafka(self.ready_ids, fence=fence)
        self.no_images: set[str] = set()
        """Words in the names of images that can't be pulled."""
        self.admits: Callable[[Body], bool] = lambda _stateful_set: True
        """Whether a StatefulSet gets its pod."""
        self.stop: Callable[[int], object] = lambda _node_id: None
        """Called when a StatefulSet wants no pod any more."""
        self.most_down = 0
        """The most pods that were missing at once."""

    def connect(self, settings: ConnectionSettings) -> KafkaAdmin:
        """The played Kafka, which notes how it was connected to."""
        self.kafka.settings = settings
        return cast(KafkaAdmin, self.kafka)

    async def shake_hands(self, host: str, port: int, _cert_pem: str, _key_pem: str) -> Handshake:
        """A played broker has loaded the files of its Secret."""
        name = names.listeners_secret(host.partition(".")[0].removesuffix("-0"))
        files = decode_secret(await self._kube.get("v1", "Secret", self._namespace, name))
        cluster = await self._kube.get(API_VERSION, "MessagingCluster", self._namespace, "demo")
        assert cluster is not None
        listeners = {one["port"]: one["name"] for one in cluster["spec"]["listeners"]}
        return Handshake(certificates_in(files[keystore_file(listeners.get(port, "replication"))])[0])

    async def read_loggers(self, _address: str, _tls: object, _node: int, _loggers: Sequence[str]) -> dict[str, str]:
        """A played node supports listeners without authentication."""
        return {SUPPORT_LOGGER: "INFO"}

    async def play_kubelet(self) -> None:
        """StatefulSet controller and kubelet: a pod for each StatefulSet, from its template, ready at once."""
        sets = {
            f"{body['metadata']['name']}-0": body
            for body in await self._kube.list("apps/v1", "StatefulSet", self._namespace)
        }
        pods = {body["metadata"]["name"]: body for body in await self._kube.list("v1", "Pod", self._namespace)}
        for name in [name for name, body in sets.items() if body["spec"]["replicas"] == 0]:
            del sets[name]
            if (pod := pods.pop(name, None)) is not None:
                self.stop(int(pod["metadata"]["labels"]["sluice.dev/node-id"]))
                await self._kube.delete("v1", "Pod", self._namespace, name)
        self.most_down = max(self.most_down, len(sets) - len(pods) if pods else 0)
        for name, body in sets.items():
            if name in pods or not self.admits(body):
                continue
            template = body["spec"]["template"]
            pod = await self._kube.create(
                {
                    "apiVersion": "v1",
                    "kind": "Pod",
                    "metadata": {**template["metadata"], "name": name, "namespace": self._namespace},
                    "spec": template["spec"],
                }
            )
            since = (self._clock() - timedelta(minutes=5)).strftime("%Y-%m-%dT%H:%M:%SZ")
            image = template["spec"]["containers"][0]["image"]
            pulled = not any(word in image for word in self.no_images)
            condition = {"type": "Ready", "status": "True" if pulled else "False", "lastTransitionTime": since}
            waiting = {"waiting": {"reason": "ImagePullBackOff", "message": f"no such image: {image}"}}
            container = {
                "name": "kafka",
                "image": image,
                "imageID": "",
                "ready": pulled,
                "restartCount": 0,
                "state": {} if pulled else waiting,
            }
            pods[name] = await self._kube.patch(
                "v1",
                "Pod",
                self._namespace,
                pod["metadata"]["name"],
                {"status": {"phase": "Running", "conditions": [condition], "containerStatuses": [container]}},
                subresource="status",
            )
        self.pods = pods
        identity = decode_secret(await self._kube.get("v1", "Secret", self._namespace, "demo-identity"))
        directories = json.loads(identity.get("directories", "{}"))
        self.kafka.directories = {int(node): name for node, name in directories.items() if node.isdigit()}

    def ready_ids(self) -> set[int]:
        """Ids of the nodes whose pods are ready."""
        return {
            int(pod["metadata"]["labels"]["sluice.dev/node-id"])
            for pod in self.pods.values()
            if pod["status"]["conditions"][0]["status"] == "True"
        }

    def revisions(self) -> dict[str, str]:
        """UID of each pod, which changes with a restart."""
        return {name: pod["metadata"]["uid"] for name, pod in self.pods.items()}
