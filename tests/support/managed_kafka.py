"""A relay before one real broker that plays a managed Kafka: it hides, lowers, refuses and throttles.

Each relay shows another cluster id, and has Sluice's own topics to itself. So many share a broker.
"""

import asyncio
import struct
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from kafka.protocol.admin import CreateTopicsRequest, IncrementalAlterConfigsRequest
from kafka.protocol.api_key import ApiKey

from harness.processes.lifecycle import free_port
from harness.servers.kafka import KafkaCluster
from harness.servers.relay import Relay
from harness.simulation.kafka.errors import CODES
from harness.simulation.kafka.wire import find_response_class

OWN_TOPICS: Final = ("sluice-replay-ledger", "sluice-replay-audit", "sluice-group-snapshots", "sluice-probe")
_INT: Final = struct.Struct(">i")
_HEAD: Final = struct.Struct(">hhih")
"""A request's key, version and number, and the length of its client id."""
_WITH_ADDRESSES: Final = ("Metadata", "FindCoordinator", "DescribeCluster")
_SPOILED: Final = "refused.by.the.relay"
_THROTTLE_MS: Final = 50


@dataclass(frozen=True)
class Restrictions:
    """The ways in which a service differs from Apache Kafka.

    Attributes:
        hidden_topics: they are unknown to Metadata.
        missing: requests that aren't offered.
        highest: the highest versions of requests.
        denied: requests that are refused as a whole, for lack of a permission on the cluster.
        refused_at_creation, refused_at_change: settings that a policy refuses, as ``key`` or ``key=value``.
        throttles: every third answer asks for a pause, and each topic is created only at the second attempt.
    """

    hidden_topics: Collection[str] = ()
    missing: Collection[str] = ()
    highest: Mapping[str, int] = field(default_factory=dict)
    denied: Collection[str] = ()
    refused_at_creation: Collection[str] = ()
    refused_at_change: Collection[str] = ()
    throttles: bool = False


class ManagedKafka(Relay):
    """``number``, below 100, tells a broker's relays apart. ``unoffered``: requests that shouldn't have come."""

    def __init__(self, kafka: KafkaCluster, number: int, restrictions: Restrictions) -> None:
        (node,) = kafka.nodes.values()
        super().__init__(free_port(), node.ports["PLAINTEXT"])
        self.bootstrap = f"{self.address}:{self.port}"
        self.unoffered: set[str] = set()
        self.restrictions = restrictions
        self._number = number
        self._answers = 0
        self._throttled_topics: set[str] = set()
        self._real_id = kafka.cluster_id

    def rename(self, name: str) -> str:
        """The broker's name for one of Sluice's own topics. It is equally long, so no message changes its size."""
        return f"{name[:-2]}{self._number:02}"

    async def _converse(
        self,
        reader: asyncio.StreamReader,
        writer: asyncio.StreamWriter,
        back: asyncio.StreamReader,
        forth: asyncio.StreamWriter,
    ) -> None:
        """One request at a time, as a broker takes them."""
        while True:
            _send(writer, await self._answer(await _receive(reader), back, forth))

    async def _answer(self, frame: bytes, back: asyncio.StreamReader, forth: asyncio.StreamWriter) -> bytes:
        key, version, number, client_length = _HEAD.unpack_from(frame)
        api, kind, rules = ApiKey(key).name, find_response_class(key), self.restrictions
        if api in rules.missing or version > rules.highest.get(api, version):
            self.unoffered.add(f"{api} {version}")
            raise ConnectionResetError("a broker hangs up")
        tags = int(kind.flexible_version_q(version))
        head = _INT.pack(number) + bytes(0 if api == "ApiVersions" else tags)
        if api in rules.denied:
            return head + bytes(kind(error_code=CODES["CLUSTER_AUTHORIZATION_FAILED"]).encode(version=version))
        start = _HEAD.size + max(0, client_length) + tags
        request, refusals = self._spoil(api, version, frame[start:])
        _send(forth, frame[:start] + self._to_broker(api, request))
        body = self._to_client(api, (await _receive(back))[len(head) :])
        if refusals or self._needs_editing(api, body):
            response = kind.decode(body, version=version)
            self._edit(api, response, refusals)
            body = _encode(response, version)
        return head + self._throttle(api, kind, version, body)

    def _spoil(self, api: str, version: int, body: bytes) -> tuple[bytes, dict[str, tuple[str, str]]]:
        """A request in which the broker refuses the topics that the service would, and the errors for these."""
        rules, refusals = self.restrictions, {}
        if api == "CreateTopics":
            request = CreateTopicsRequest.decode(body, version=version)
            topics, refused = {one.name: one for one in request.topics}, rules.refused_at_creation
        elif api == "IncrementalAlterConfigs":
            request = IncrementalAlterConfigsRequest.decode(body, version=version)
            topics, refused = {one.resource_name: one for one in request.resources}, rules.refused_at_change
        else:
            return body, {}
        for name, topic in topics.items():
            for config in topic.configs:
                setting = next((one for one in (config.name, f"{config.name}={config.value}") if one in refused), None)
                if config.value is not None and setting is not None:
                    refusals[name] = "POLICY_VIOLATION", f"{setting} is protected"
                    config.name = _SPOILED
            if api == "CreateTopics" and rules.throttles and not request.validate_only:
                if name not in self._throttled_topics:
                    refusals[name] = "THROTTLING_QUOTA_EXCEEDED", "too many topics are being created"
                    topic.configs = [topic.CreatableTopicConfig(name=_SPOILED, value="")]
                self._throttled_topics.add(name)
        return _encode(request, version) if refusals else body, refusals

    def _to_broker(self, api: str, body: bytes) -> bytes:
        for name in OWN_TOPICS:
            # Records have checksums, and stay as they are. A request names its topic before them.
            end = 100 if api == "Produce" else len(body)
            body = body[:end].replace(name.encode(), self.rename(name).encode()) + body[end:]
        return body

    def _to_client(self, api: str, body: bytes) -> bytes:
        for name in OWN_TOPICS:
            body = body.replace(self.rename(name).encode(), name.encode())
        if api in _WITH_ADDRESSES:
            host = self.address.encode()
            body = body.replace(host + _INT.pack(self.server), host + _INT.pack(self.port))
            body = body.replace(self._real_id.encode(), f"{self._number:02}{self._real_id[2:]}".encode())
        return body

    def _needs_editing(self, api: str, body: bytes) -> bool:
        if api == "ApiVersions":
            return body[:2] == bytes(2)  # no error
        return api == "Metadata" and any(name.encode() in body for name in self.restrictions.hidden_topics)

    def _edit(self, api: str, response: Any, refusals: Mapping[str, tuple[str, str]]) -> None:
        rules = self.restrictions
        if api == "ApiVersions":
            names = {key.value: key.name for key in ApiKey}
            response.api_keys = [one for one in response.api_keys if names.get(one.api_key) not in rules.missing]
            for one in response.api_keys:
                one.max_version = min(one.max_version, rules.highest.get(names.get(one.api_key, ""), one.max_version))
        elif api == "Metadata":
            for topic in response.topics:
                if topic.name in rules.hidden_topics:
                    topic.error_code, topic.partitions = CODES["UNKNOWN_TOPIC_OR_PARTITION"], []
        else:
            for result in response.topics if api == "CreateTopics" else response.responses:
                name = result.name if api == "CreateTopics" else result.resource_name
                if name in refusals and result.error_code == CODES["INVALID_CONFIG"]:
                    result.error_code, result.error_message = CODES[refusals[name][0]], refusals[name][1]

    def _throttle(self, api: str, kind: Any, version: int, body: bytes) -> bytes:
        self._answers += 1
        if not self.restrictions.throttles or self._answers % 3:
            return body
        pause, (name, first) = _INT.pack(_THROTTLE_MS), next(iter(kind.fields.items()))
        if api == "Produce":  # its pause comes last, but for the number of tagged fields
            return body[:-5] + pause + body[-1:]
        return pause + body[4:] if name == "throttle_time_ms" and first.for_version_q(version) else body


def _encode(message: Any, version: int) -> bytes:
    message._header = None  # the library leaves it unset in a message that it has decoded without one
    return bytes(message.encode(version=version))


async def _receive(stream: asyncio.StreamReader) -> bytes:
    try:
        return await stream.readexactly(_INT.unpack(await stream.readexactly(_INT.size))[0])
    except asyncio.IncompleteReadError as error:
        raise ConnectionResetError("the other end has closed") from error


def _send(stream: asyncio.StreamWriter, frame: bytes) -> None:
    stream.write(_INT.pack(len(frame)) + frame)
