"""A client for a controller's listener, which fences a dead broker or removes that broker's dynamic settings.

`sluice.plan.cluster.failover.broker_fencing` explains the purpose. The supervisor in the broker's image sends the same
requests (``broker_image/supervisor/fencing.go``, which also explains why this doesn't use UnregisterBroker).
"""

import asyncio
import ssl
from collections.abc import Callable, Sequence
from enum import Enum
from typing import Any, Final

from kafka.protocol.admin import IncrementalAlterConfigsRequest
from kafka.protocol.api_message import ApiMessage

from sluice.kafka.admin.cluster import METADATA_TOPIC
from sluice.kafka.admin.configs import BROKER, DELETE, describe_configs_request
from sluice.kafka.errors import KafkaUnreachableError, check_error_code, code_name, error_from_code
from sluice.kafka.protocol_messages import BrokerHeartbeatRequest, EndQuorumEpochRequest

CLIENT_ID: Final = "sluice-last-will"
CONNECT_SECONDS: Final = 1.0
ANSWER_SECONDS: Final = 2.0
_VERSION: Final = 0
"""Version of most requests. Later versions add nothing that is needed, and every controller of Kafka 4 has it."""
_DESCRIBE_VERSION: Final = 1
"""The oldest version of DescribeConfigs that Kafka 4 has."""
_BROKER_LOGGER: Final = 8
_LONGEST_ANSWER: Final = 1 << 16
_UNKNOWN_EPOCH: Final = -1
"""Lower than any epoch that a controller can have, so the request is rejected with the current epoch."""


class FencingResult(Enum):
    """Outcome of a request to fence a registration."""

    FENCED = "fenced"
    NOT_ACTIVE = "this controller isn't the active controller"
    LATE = "the broker has registered again since then, or is no longer registered"


_MEANINGS: Final = {
    "NOT_CONTROLLER": FencingResult.NOT_ACTIVE,
    "STALE_BROKER_EPOCH": FencingResult.LATE,
    "BROKER_ID_NOT_REGISTERED": FencingResult.LATE,
}


class ControllerClient:
    """A connection to one controller. One request at a time, and none after a request that got no whole answer."""

    def __init__(
        self,
        address: str,
        reader: asyncio.StreamReader,
        writer: asyncio.StreamWriter,
        *,
        fence: Callable[[], None],
        on_request: Callable[[str], None],
    ) -> None:
        self.address = address
        self._reader = reader
        self._writer = writer
        self._fence = fence
        self._on_request = on_request
        self._unanswered = False

    @classmethod
    async def open(
        cls,
        address: str,
        tls: ssl.SSLContext | None,
        *,
        fence: Callable[[], None] = lambda: None,
        on_request: Callable[[str], None] = lambda _: None,
    ) -> ControllerClient:
        """Connect to ``host:port``.

        Args:
            address: the controller's listener.
            tls: client certificate and trusted CAs; None for plain text.
            fence: called before each request; raises if we may not act (any more).
            on_request: called with the type of each request.

        Raises:
            KafkaUnreachableError: the controller doesn't answer, or its certificate isn't trusted.
        """
        host, _, port = address.rpartition(":")
        try:
            async with asyncio.timeout(CONNECT_SECONDS):
                reader, writer = await asyncio.open_connection(host, int(port), ssl=tls)
        except TimeoutError as error:
            raise KafkaUnreachableError(f"{address}: no connection within {CONNECT_SECONDS:g} s") from error
        except OSError as error:
            raise KafkaUnreachableError(f"{address}: {error}") from error
        return cls(address, reader, writer, fence=fence, on_request=on_request)

    async def fence_broker(self, broker: int, epoch: int) -> FencingResult:
        """Fence a broker by sending a heartbeat in its name. Only the registration with ``epoch`` is affected.

        Raises:
            KafkaUnreachableError: no answer, or no definitive one.
            KafkaRefusedError: the controller doesn't accept Sluice's credentials.
        """
        request = BrokerHeartbeatRequest(
            broker_id=broker,
            broker_epoch=epoch,
            current_metadata_offset=epoch,  # the epoch is the offset of the registration, which the broker had read
            want_fence=True,
            want_shut_down=False,
        )
        answer = await self._exchange(request)
        if not answer.error_code:
            return FencingResult.FENCED
        if (meaning := _MEANINGS.get(code_name(answer.error_code))) is None:
            raise error_from_code(answer.error_code, f"{self.address}: fencing broker {broker}")
        return meaning

    async def remove_broker_settings(self, broker: int, keys: Sequence[str]) -> bool:
        """Remove dynamic settings of a broker, which may be down. Returns False if this controller isn't active.

        A broker that isn't registered is no error, although Kafka then keeps its settings.

        Raises:
            KafkaUnreachableError: no answer, or no definitive one.
            KafkaRefusedError: the controller doesn't accept Sluice's credentials, or the change.
        """
        resource = IncrementalAlterConfigsRequest.AlterConfigsResource
        configs = [resource.AlterableConfig(name=key, config_operation=DELETE, value=None) for key in keys]
        request = IncrementalAlterConfigsRequest(
            resources=[resource(resource_type=BROKER, resource_name=str(broker), configs=configs)], validate_only=False
        )
        (result,) = (await self._exchange(request)).responses
        if result.error_code and code_name(result.error_code) == "NOT_CONTROLLER":
            return False
        if result.error_code and code_name(result.error_code) != "BROKER_ID_NOT_REGISTERED":
            what = f"{self.address}: configuration of broker {broker}"
            raise error_from_code(result.error_code, what, result.error_message)
        return True

    async def leader(self, node: int) -> tuple[int, int]:
        """The quorum's leader and its epoch, as this controller knows them; -1 if it knows no leader.

        The request is sent in the name of ``node``, and changes nothing.

        Raises:
            KafkaUnreachableError: no answer, or an error, as from a controller that isn't a voter.
            KafkaRefusedError: the controller doesn't accept Sluice's credentials.
        """
        return await self._end_epoch(node, _UNKNOWN_EPOCH)

    async def end_epoch(self, leader: int, epoch: int) -> None:
        """Announce that the quorum's ``leader`` of ``epoch`` has resigned, to start an election. Raises as `leader`."""
        await self._end_epoch(leader, epoch)

    async def _end_epoch(self, leader: int, epoch: int) -> tuple[int, int]:
        """Send EndQuorumEpoch in the name of ``leader``, and return the leader and epoch that the controller knows.

        A controller rejects an outdated ``epoch`` with FENCED_LEADER_EPOCH. That is no failure here, because the
        response still contains the current leader and epoch.
        """
        topic = EndQuorumEpochRequest.TopicData
        partition = topic.PartitionData(
            partition_index=0, leader_id=leader, leader_epoch=epoch, preferred_successors=[]
        )
        request = EndQuorumEpochRequest(topics=[topic(topic_name=METADATA_TOPIC, partitions=[partition])])
        answer = await self._exchange(request)
        what = f"{self.address}: the epoch of the controllers' quorum"
        check_error_code(answer.error_code, what)
        result = answer.topics[0].partitions[0]
        if result.error_code and code_name(result.error_code) != "FENCED_LEADER_EPOCH":
            raise error_from_code(result.error_code, what)
        return int(result.leader_id), int(result.leader_epoch)

    async def describe_loggers(self, node: int, loggers: Sequence[str]) -> dict[str, str]:
        """The levels of those ``loggers`` that this ``node`` has. A broker answers this too. Raises as `leader`."""
        request = describe_configs_request([(_BROKER_LOGGER, str(node), loggers)])
        (result,) = (await self._exchange(request, _DESCRIBE_VERSION)).results
        check_error_code(result.error_code, f"{self.address}: the log levels of node {node}", result.error_message)
        return {config.name: config.value for config in result.configs}

    async def _exchange(self, request: ApiMessage, version: int = _VERSION) -> Any:
        """Send one request to the controller, and return its decoded response.

        ``_fence`` raises if this process may no longer act. After a timeout, the connection can't be used again.
        """
        if self._unanswered:  # a late response would be mistaken for the response to this request
            raise KafkaUnreachableError(f"{self.address}: an earlier request is still waiting for its response")
        self._fence()
        self._on_request(request.name.removesuffix("Request"))
        request.with_header(0, CLIENT_ID)
        self._unanswered = True
        try:
            async with asyncio.timeout(ANSWER_SECONDS):
                self._writer.write(request.encode(version=version, header=True, framed=True))
                size = int.from_bytes(await self._reader.readexactly(4), "big")
                if size > _LONGEST_ANSWER:
                    raise KafkaUnreachableError(
                        f"{self.address}: a response of {size} bytes is too large to be from Kafka"
                    )
                data = await self._reader.readexactly(size)
        except TimeoutError as error:
            raise KafkaUnreachableError(f"{self.address}: no answer within {ANSWER_SECONDS:g} s") from error
        except (OSError, EOFError) as error:
            raise KafkaUnreachableError(f"{self.address}: {str(error) or 'the connection was closed'}") from error
        self._unanswered = False
        return request.header.get_response_class().decode(data, header=True)

    def close(self) -> None:
        """Close the connection."""
        self._writer.close()
