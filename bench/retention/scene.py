"""The users who try to delete records, their permissions, and the client that counts the records."""

import asyncio
import subprocess
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

import yaml
from confluent_kafka.admin import AdminClient

from bench.common import until
from bench.objects.stage import CLUSTER, NAMESPACE, WEBHOOKS, Stage
from harness.chart.helm import Helm
from harness.integration.admission import people
from harness.integration.holds import PASSWORD, admin_of, every_right
from harness.local_kubernetes.embedded import binaries
from harness.scenarios import kafka as client
from harness.scenarios.cluster import numbered
from harness.scenarios.kubectl import Body, condition
from sluice.api.base import API_VERSION
from sluice.api.objects import KINDS
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.settings import ConnectionSettings
from sluice.kube.client import Kube
from sluice.plan.kafka_types import NewTopic

USER: Final = "mallory"
CLUSTER_USER: Final = "mallet"
"""This user has ACLs only on the cluster, which Kafka checks first when a topic is deleted."""
RECORDS: Final = 1000
_HOUR_MS: Final = 3_600_000
_VERBS: Final = "get list watch create update patch delete deletecollection hold approve break-glass erase restore"
"""All verbs except ``release``."""


@dataclass
class Scene:
    """The servers and their clients.

    Attributes:
        kube: the platform team, who may do everything in Kubernetes.
        kafka: a super user, who prepares topics.
        mallory: may do everything with Sluice's kinds but release holds, and may delete the namespace.
        admin: mallory in Kafka, with every ACL.
        raw: the same, for requests that librdkafka doesn't send.
        mallet: may do everything with the cluster in Kafka.
        held: whether the hold is in place.
    """

    stage: Stage
    kube: Kube
    kafka: KafkaAdmin
    mallory: Kube
    admin: AdminClient
    raw: KafkaAdmin
    mallet: AdminClient
    held: bool = False
    written: dict[str, set[bytes | None]] = field(default_factory=dict)
    classes: dict[str, Body] = field(default_factory=dict)
    changing: asyncio.Lock = field(default_factory=asyncio.Lock)

    async def fill(self, topic: str, config: Mapping[str, str]) -> None:
        """Create a topic with records that are an hour old: ten keys, in two segments if ``segment.ms`` is short."""
        new = NewTopic(topic, 1, len(self.stage.kafka.nodes), tuple(config.items()))
        if (error := (await self.kafka.create_topics([new]))[topic]) is not None:
            raise error
        self.written[topic] = set()
        for start in (0, RECORDS // 2):
            records = numbered(RECORDS // 2, keys=10, start=start, timestamp=int(time.time() * 1000) - _HOUR_MS)
            await asyncio.to_thread(client.produce, self._client, topic, records)
            self.written[topic] |= {record.value for record in records}

    async def lost(self, topic: str) -> int:
        """Records that were written, and that librdkafka no longer reads."""
        if topic not in await self.kafka.describe_topics([topic]):
            return len(self.written[topic])
        try:
            read = await asyncio.to_thread(client.read_topic, self._client, topic, timeout=30)
        except client.ReadError:
            if topic in await self.kafka.describe_topics([topic]):
                raise
            read = []
        return len(self.written[topic] - {record.value for record in read})

    @property
    def _client(self) -> client.Config:
        return {"bootstrap.servers": self.stage.kafka.bootstrap, "log_level": 0}

    async def topic_id(self, topic: str) -> str:
        """Kafka's id of a topic."""
        return (await self.kafka.describe_topics([topic]))[topic].id

    async def configured(self, topic: str, key: str, value: str) -> None:
        """Wait until a topic has a setting."""

        async def has() -> bool:
            await asyncio.sleep(0.1)
            return (await self.kafka.describe_topic_configs({topic: [key]}))[topic][key].value == value

        await until(has)

    async def set_class(self, name: str, **fields: str) -> None:
        """Set a retention class of the cluster, as the user mallory."""
        async with self.changing:
            self.classes[name] = {"name": name, **fields}
            retention = {"classes": list(self.classes.values())}
            await self.mallory.patch(
                API_VERSION, "MessagingCluster", NAMESPACE, CLUSTER, {"spec": {"retention": retention}}
            )

    async def wait(self, kind: str, name: str, wanted: Callable[[Body | None], bool]) -> None:
        """Wait until an object is in a state. A deleted object is passed as None."""
        last: list[Body | None] = [None]

        async def reached() -> bool:
            await asyncio.sleep(0.1)
            last[0] = await self.kube.get(API_VERSION, kind, NAMESPACE, name)
            return wanted(last[0])

        try:
            await until(reached)
        except TimeoutError:
            raise TimeoutError(f"{kind} {name} has the status {(last[0] or {}).get('status')}") from None

    async def answered(self, kind: str, name: str, *reasons: str) -> None:
        """Wait until the operator has reconciled the current spec, and reports one of these reasons."""

        def wanted(body: Body | None) -> bool:
            ready = condition(body, "Ready")
            current = body is not None and ready.get("observedGeneration") == body["metadata"]["generation"]
            return current and ready["reason"] in reasons

        await self.wait(kind, name, wanted)


Attempt = Callable[[Scene, str, int], Awaitable[bool]]
"""A function that tries a method on a topic for the nth time, and returns whether the request was accepted."""


@dataclass(frozen=True)
class Door:
    """A method of deleting records.

    Attributes:
        config: settings of its topics, which keep the records for as long as nobody tries the door.
        prepare: creates the objects that attempts need, before the topic is held.
        control: what an attempt has to do without a hold. ``loses``: records; ``accepted``: the request, where the
            loss takes pods and volumes; ``none``: the door is the hold's own object.
        undo: shuts the door again after the control, where it concerns other topics.
        due: whether only the hold keeps the records after the attempts, so that they go with its release.
    """

    name: str
    attempt: Attempt
    config: Mapping[str, str] = field(default_factory=lambda: {"retention.ms": "-1"})
    prepare: Callable[[Scene, str], Awaitable[None]] | None = None
    control: str = "loses"
    undo: Callable[[Scene], Awaitable[None]] | None = None
    due: bool = False


def manifest(kind: str, name: str, **spec: Any) -> Body:
    """An object in the benchmark's namespace, of its cluster unless ``spec`` names another."""
    reference = {} if kind == "MessagingCluster" else {"clusterRef": {"name": CLUSTER}}
    metadata = {"name": name, "namespace": NAMESPACE}
    return {"apiVersion": API_VERSION, "kind": kind, "metadata": metadata, "spec": reference | spec}


@asynccontextmanager
async def scene(stage: Stage, folder: Path) -> AsyncIterator[Scene]:
    """Install the chart's admission policies, grant the users their permissions, and start the operator."""
    async with AsyncExitStack() as stack:
        kube = await Kube.connect(kubeconfig=str(stage.kubeconfig), field_manager="bench")
        stack.push_async_callback(kube.close)
        await stage.prepare(kube)
        _install_policies(stage, folder)
        mallory = await Kube.connect(kubeconfig=str(_mallory(stage, folder)), field_manager=USER)
        stack.push_async_callback(mallory.close)
        assert stage.kafka.ca is not None
        root = KafkaAdmin(ConnectionSettings(bootstrap_servers=tuple(stage.kafka.bootstrap.split(","))))
        stack.push_async_callback(root.close)
        await root.create_acls([*every_right(USER), *every_right(CLUSTER_USER, ["Cluster"])])
        login = ConnectionSettings(
            bootstrap_servers=tuple(stage.kafka.bootstrap_of("SCRAM").split(",")),
            tls=True,
            ca_pem=stage.kafka.ca.ca_pem,
            sasl_mechanism="SCRAM-SHA-512",
            username=USER,
            password=PASSWORD,
        )
        raw = KafkaAdmin(login)
        stack.push_async_callback(raw.close)
        stack.enter_context(stage.operator())
        made = Scene(stage, kube, root, mallory, admin_of(stage.kafka, USER), raw, admin_of(stage.kafka, CLUSTER_USER))
        await made.answered("MessagingCluster", CLUSTER, "Ready")
        yield made


def _install_policies(stage: Stage, folder: Path) -> None:
    chart = Helm(binaries.helm(), folder).render()
    policies = [body for body in chart if body["kind"].startswith("ValidatingAdmissionPolicy")]
    text = yaml.safe_dump_all(policies).replace("chart-sluice", WEBHOOKS)  # the operator goes by this name
    command = [str(binaries.kubectl()), f"--kubeconfig={stage.kubeconfig}", "apply", "--filename=-"]
    subprocess.run(command, input=text, text=True, check=True, stdout=subprocess.DEVNULL)


def _mallory(stage: Stage, folder: Path) -> Path:
    rules = [
        {"apiGroups": ["sluice.dev"], "resources": [kind.plural for kind in KINDS.values()], "verbs": _VERBS.split()},
        {"apiGroups": [""], "resources": ["namespaces"], "verbs": ["delete"]},
        {"apiGroups": [""], "resources": ["secrets"], "verbs": ["create"]},
    ]
    role = {"kind": "ClusterRole", "metadata": {"name": USER}, "rules": rules}
    return people(stage.kubeconfig, NAMESPACE, [role], {USER: [USER]}, folder)[USER]
