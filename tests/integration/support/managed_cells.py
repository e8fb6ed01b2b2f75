"""Each kind of object, tried through a relay. What Sluice claims to have done is checked at the broker itself."""

import asyncio
import socket
from collections.abc import Awaitable, Callable, Collection
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final, NamedTuple

import yaml
from confluent_kafka import admin as rd
from kafka.protocol.admin import DescribeClientQuotasRequest, DescribeClientQuotasResponse

from harness.integration.replay_world import job_of, pod
from harness.integration.replica import Replica
from harness.integration.waiting import eventually, eventually_equals
from harness.integration.world import World
from harness.scenarios.cluster import numbered
from harness.scenarios.kafka import committed_offsets, produce, read_topic
from harness.servers.kafka import KafkaCluster
from harness.waiting import PATIENCE
from sluice.api.base import API_VERSION
from sluice.api.capabilities import Capability
from sluice.api.erasure import SECRET_KEY, SECRET_TYPE
from sluice.api.objects import Key
from sluice.kafka.errors import KafkaUnreachableError
from sluice.plan.kafka_types import AclBinding, NewTopic, TopicPartition
from sluice.plan.ownership import name_in_kafka
from tests.integration.support.commands import sluice
from tests.support.managed_kafka import ManagedKafka

RECORDS: Final = 5
COMMITTED: Final = 2
_REFUSALS: Final = ("KafkaRefused", "Refused", "ReadOnly", "InvalidSpec", "Conflict", "InternalError")
_PAUSE: Final = 2.0
_TOPICS: Final = ("changed", "source", "target", "held", "erased")


class Shortfall(NamedTuple):
    """The reason and the message with which a kind does less than was asked for."""

    reason: str
    message: str


class NotDoneError(Exception):
    """An object reports that it doesn't do its work."""

    def __init__(self, condition: dict[str, Any]) -> None:
        super().__init__(condition)
        self.told = Shortfall(condition["reason"], condition["message"])


@dataclass
class Cells:
    """One relay, behind the MessagingCluster ``name``. Names of objects and names in Kafka begin with that name.

    Each ``try_…`` returns None if the kind works, and its words if it works in part.
    Otherwise it raises a `NotDoneError`.
    """

    name: str
    relay: ManagedKafka
    here: World
    kafka: KafkaCluster
    admin: rd.AdminClient
    operator: Replica
    kubeconfig: Path
    folder: Path

    def list_trials(self) -> dict[Capability, Callable[[], Awaitable[Shortfall | None]]]:
        return {
            Capability.TOPICS: self.try_new_topic,
            Capability.TOPIC_CHANGES: self.try_changed_topic,
            Capability.ACLS: self.try_acls,
            Capability.PASSWORDS: self.try_password,
            Capability.QUOTAS: self.try_quota,
            Capability.LAG: self.try_lag,
            Capability.SNAPSHOTS: self.try_snapshot,
            Capability.REPLAYS: self.try_copy,
            Capability.REWINDS: self.try_rewind,
            Capability.HOLDS: self.try_hold,
            Capability.DELETION_WINDOWS: self.try_window,
            Capability.ERASURES: self.try_erasure,
            Capability.IMPORT: self.try_import,
        }

    async def fill(self) -> None:
        """Create what others have in this Kafka: topics with records and ACLs, and groups with offsets."""
        admin, theirs = self.here.admin, f"User:{self._own('theirs')}"
        config = {"erased": (("cleanup.policy", "compact"), ("min.cleanable.dirty.ratio", "0.99"))}
        created = await admin.create_topics([NewTopic(self._own(one), 1, 1, config.get(one, ())) for one in _TOPICS])
        assert set(created.values()) == {None}
        resources = (("Topic", self._own(""), "Prefixed"), ("Cluster", "kafka-cluster", "Literal"))
        await admin.create_acls([AclBinding(*one, theirs, "*", "Describe", "Allow") for one in resources])
        for topic in ("source", "erased"):
            await asyncio.to_thread(produce, self._direct, self._own(topic), numbered(RECORDS))

        offsets = {TopicPartition(self._own("source"), 0): COMMITTED}

        async def commit() -> bool:
            with suppress(KafkaUnreachableError):  # a new broker has no coordinators yet
                for group in ("lagging", "saved", "rewound", "imported"):
                    await admin.alter_group_offsets(self._own(group), offsets)
                return True
            return False

        await eventually(commit, "the groups have offsets", pause=_PAUSE)

    async def connect(self, *, read_only: bool) -> None:
        """Apply the MessagingCluster, which has to be ready whatever the restrictions are."""
        spec: dict[str, Any] = {"external": {"bootstrapServers": [self.relay.bootstrap], "readOnly": read_only}}
        spec["probe"] = {"intervalSeconds": 20}
        key = await self.here.apply("MessagingCluster", self.name, spec)
        assert (await self._reach(key, ["Ready"]))["message"].startswith("1 broker is reachable")

    async def ask_doctor(self, *options: str) -> str:
        return (await sluice(self.kubeconfig, "doctor", self.name, "-n", self.here.namespace, *options))[1]

    async def has_probe(self) -> bool:
        return self.relay.rename("sluice-probe") in (await asyncio.to_thread(self.admin.list_topics)).topics

    async def try_new_topic(self) -> None:
        await self._reach(await self._apply("Topic", "new", partitions=2, replicas=1), ["Ready"])
        assert len((await asyncio.to_thread(self.admin.list_topics)).topics[self._own("new")].partitions) == 2

    async def try_changed_topic(self) -> None:
        await self._reach(await self._apply("Topic", "changed", config={"retention.ms": "2592000000"}), ["Ready"])
        assert await self._read_setting("changed", "retention.ms") == "2592000000"

    async def try_acls(self) -> None:
        acls = [{"resource": "Topic", "name": self._own("source"), "operations": ["Read"]}]
        await self._reach(await self._apply("User", "reader", authentication="External", acls=acls), ["Ready"])
        assert await self._list_acls(f"User:{self._own('reader')}", "source") == {("ALLOW", "READ")}

    async def try_password(self) -> None:
        await self._reach(await self._apply("User", "shop", authentication="SCRAM-SHA-512"), ["Ready"])
        name = self._own("shop")
        await eventually(lambda: self.here.admin.describe_scram([name]), f"the broker knows the password of {name}")
        (user,) = await asyncio.to_thread(_wait, self.admin.describe_user_scram_credentials([name]))
        assert [one.mechanism for one in user.scram_credential_infos] == [rd.ScramMechanism.SCRAM_SHA_512]

    async def try_quota(self) -> None:
        key = await self._apply("User", "slow", authentication="External", quotas={"producerByteRate": 4096})
        await self._reach(key, ["Ready"])
        await eventually(lambda: self.here.admin.describe_user_quotas([key.name]), f"the broker knows {key}")
        assert (await asyncio.to_thread(self._read_quotas))[self._own("slow")] == {"producer_byte_rate": 4096}

    async def try_lag(self) -> None:
        spec = {"topics": [self._own("source")], "lagObjective": {"maxRecords": 100}}
        key = await self._apply("ConsumerGroup", "lagging", **spec)
        await self._reach(key, ["WithinObjective"], "LagWithinObjective")
        lag = await self.operator.metric("sluice_consumer_group_lag_records", group=key.name)
        assert lag == RECORDS - COMMITTED

    async def try_snapshot(self) -> None:
        key = await self._apply("ConsumerGroup", "saved", topics=[self._own("source")], snapshots={})
        await self._reach(key, [], "SnapshotsTaken")
        stored = await asyncio.to_thread(read_topic, self._direct, self.relay.rename("sluice-group-snapshots"))
        assert any(key.name.encode() in (one.value or b"") for one in stored)

    async def try_copy(self) -> None:
        places = {"source": {"topic": self._own("source")}, "target": {"topic": self._own("target")}}
        key = await self._apply("ReplayJob", "copy", **places)
        await self._reach(key, ["Running"])

        async def has_job() -> bool:
            return (await job_of(self.here, key))[1] is not None

        await eventually(has_job, f"{key} has its Job", pause=_PAUSE)
        code, summary = await asyncio.to_thread((await pod(self.here, key, self.folder / self.name, self.kafka)).run)
        assert code == 0, summary
        await self._reach(key, ["Completed"])
        assert await self._read_values("target") == await self._read_values("source")

    async def try_rewind(self) -> None:
        rewind = {"group": self._own("rewound"), "to": {"at": "Earliest"}}
        await self._reach(await self._apply("ReplayJob", "back", mode="Rewind", rewind=rewind), ["Completed"])
        offsets = await asyncio.to_thread(committed_offsets, self._direct, self._own("rewound"))
        assert offsets == {(self._own("source"), 0): 0}

    async def try_hold(self) -> Shortfall | None:
        key = await self._apply("RetentionHold", "case", topics=[self._own("held")], reason="case 4711")
        try:
            ready = await self._reach(key, ["Enforced", "Watched"])
        except NotDoneError as error:
            is_held = error.told.message.startswith("the topics are held")
            assert await self._read_setting("held", "cleanup.policy") == ("" if is_held else "delete")
            raise
        assert await self._read_setting("held", "cleanup.policy") == ""
        assert (("DENY", "DELETE") in await self._list_acls("User:*", "held")) == (ready["reason"] == "Enforced")
        return None if ready["reason"] == "Enforced" else Shortfall(ready["reason"], ready["message"])

    async def try_window(self) -> Shortfall | None:
        topic = await self._apply(
            "Topic", "window", partitions=1, replicas=1, deletionPolicy="Delete", deletionWindow="1d"
        )
        await self._reach(topic, ["Ready"])
        await asyncio.to_thread(produce, self._direct, topic.name, numbered(RECORDS))
        await self._delete(topic)
        windows = await self.here.kube.list(API_VERSION, "DeletedTopic", self.here.namespace)
        (name,) = (one["metadata"]["name"] for one in windows if one["spec"]["topicName"] == topic.name)
        window = Key("DeletedTopic", self.here.namespace, name)
        try:
            ready = await self._reach(window, ["Enforced", "Watched"])
        except NotDoneError:
            assert await self._read_setting("window", "retention.ms") != "-1"
            assert not await self._list_acls("User:*", "window")
            await self._delete(window)
            assert len(await self._read_values("window")) == RECORDS
            raise
        await eventually_equals(lambda: self._read_setting("window", "retention.ms"), "-1")
        if ready["reason"] == "Enforced":
            await eventually(lambda: self._list_acls("User:*", "window"), f"the broker knows the ACL of {window}")
        assert (("DENY", "WRITE") in await self._list_acls("User:*", "window")) == (ready["reason"] == "Enforced")
        return None if ready["reason"] == "Enforced" else Shortfall(ready["reason"], ready["message"])

    async def try_erasure(self) -> None:
        metadata = {"name": self._own("key"), "namespace": self.here.namespace}
        secret = {"metadata": metadata, "type": SECRET_TYPE, "stringData": {SECRET_KEY: "key-1"}}
        await self.here.kube.create({"apiVersion": "v1", "kind": "Secret", **secret})
        key = await self._apply("Erasure", "request", topic=self._own("erased"), secretName=self._own("key"))
        try:
            await self._reach(key, ["ValuesErased"])
        except NotDoneError:
            assert len(await self._read_values("erased")) == RECORDS
            raise
        assert [value for value in await self._read_values("erased") if value] == [b"0", b"2", b"3", b"4"]

    async def try_import(self) -> Shortfall | None:
        _, output, report = await sluice(self.kubeconfig, "import", self.name, "-n", self.here.namespace)
        written = {(body["kind"], name_in_kafka(body)) for body in yaml.safe_load_all(output) if body}
        assert ("ConsumerGroup", self._own("imported")) in written, report
        assert (("Topic", self._own("source")) in written) == ("topics couldn't be read" not in report), report
        has_acls = "DescribeAcls" not in self.relay.restrictions.missing and "ACLs couldn't be read" not in report
        assert (("User", self._own("theirs")) in written) == has_acls, report
        unread = [line for line in report.splitlines() if " couldn't be read: " in line]
        return Shortfall("not read", " ".join(unread)) if unread else None

    @property
    def _direct(self) -> dict[str, Any]:
        return {"bootstrap.servers": self.kafka.bootstrap}

    def _own(self, name: str) -> str:
        return f"{self.name}-{name}"

    async def _apply(self, kind: str, name: str, **spec: Any) -> Key:
        return await self.here.apply(kind, self._own(name), {"clusterRef": {"name": self.name}, **spec})

    async def _delete(self, key: Key) -> None:
        await self.here.delete(key)

        async def is_gone() -> bool:
            return await self.here.kube.get(API_VERSION, *key) is None

        await eventually(is_gone, f"{key} is gone", pause=_PAUSE)

    async def _reach(self, key: Key, reasons: Collection[str], type_: str = "Ready") -> dict[str, Any]:
        """The condition, once it has one of these reasons; without any, once it is true."""
        seen: dict[str, Any] = {}

        async def has_ended() -> bool:
            seen.update({one["type"]: one for one in (await self.here.status(key)).get("conditions", ())})
            condition = seen.get(type_) or {}
            if condition.get("reason") in _REFUSALS:
                raise NotDoneError(condition)
            return condition.get("reason") in reasons if reasons else condition.get("status") == "True"

        try:
            await eventually(has_ended, f"{key} works, or says what is missing", pause=_PAUSE)
        except AssertionError as error:
            raise AssertionError(f"{error}; it says {seen}") from None
        return dict(seen[type_])

    async def _read_setting(self, topic: str, key: str) -> str:
        resource = rd.ConfigResource(rd.ResourceType.TOPIC, self._own(topic))
        (config,) = await asyncio.to_thread(_wait, self.admin.describe_configs([resource]))
        return config[key].value or ""

    async def _read_values(self, topic: str) -> list[bytes | None]:
        return [one.value for one in await asyncio.to_thread(read_topic, self._direct, self._own(topic))]

    async def _list_acls(self, principal: str, topic: str) -> set[tuple[str, str]]:
        resource = rd.ResourceType.TOPIC, self._own(topic), rd.ResourcePatternType.LITERAL
        which = rd.AclBindingFilter(*resource, principal, None, rd.AclOperation.ANY, rd.AclPermissionType.ANY)
        acls = await asyncio.wrap_future(self.admin.describe_acls(which))
        return {(acl.permission_type.name, acl.operation.name) for acl in acls}

    def _read_quotas(self) -> dict[str, dict[str, float]]:
        """Over a plain socket, since librdkafka has no request for quotas."""
        request = DescribeClientQuotasRequest(components=[], strict=False)
        request.API_VERSION = 0
        request.with_header(correlation_id=1, client_id="test")
        with socket.create_connection(("127.0.0.1", self.relay.server), PATIENCE) as connection:
            connection.sendall(request.encode(version=0, header=True, framed=True))
            with connection.makefile("rb") as stream:
                frame = stream.read(int.from_bytes(stream.read(4)))
        entries = DescribeClientQuotasResponse.decode(frame[4:], version=0).entries
        return {entry.entity[0].entity_name: {one.key: one.value for one in entry.values} for entry in entries}


def _wait(futures: dict[Any, Any]) -> list[Any]:
    return [future.result(PATIENCE) for future in futures.values()]
