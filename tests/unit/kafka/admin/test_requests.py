"""A request that any broker can answer is answered while one of them lives."""

from collections.abc import Callable, Collection
from types import SimpleNamespace
from typing import Any, Final

import pytest
from kafka.errors import KafkaConnectionError, NodeNotReadyError
from kafka.protocol.admin import CreateTopicsResponse, ListPartitionReassignmentsResponse
from kafka.protocol.metadata import MetadataRequest

from sluice.kafka.admin import requests
from sluice.kafka.admin.requests import RequestChannel, _deliver, _NotSentError
from sluice.kafka.admin.topics import TopicAdmin
from sluice.kafka.errors import KafkaUnreachableError, ThrottledError, classify_error
from sluice.kafka.settings import ConnectionSettings

REQUEST: Final = MetadataRequest()


class Manager:
    """The library's connections to three brokers; it always chooses the first, dead, ``throttled`` or well."""

    def __init__(self, *dead: int, throttled: Collection[int] = ()) -> None:
        self.asked: list[int] = []
        self.throttled = set(throttled)
        self.metadata_from: list[int] = []
        self.cluster = SimpleNamespace(
            brokers=lambda: [SimpleNamespace(node_id=node) for node in range(3)],
            refresh_metadata=self._refresh_metadata,
            metadata_request=lambda: REQUEST,
            update_metadata=self.metadata_from.append,
        )
        self._dead = dead

    async def _refresh_metadata(self) -> None:
        if 0 in self._dead or 0 in self.throttled:
            raise NodeNotReadyError("metadata")
        self.metadata_from.append(0)

    def least_loaded_node(self) -> int:
        return 0

    async def get_connection(self, node: int) -> SimpleNamespace:
        self.asked.append(node)
        if node in self._dead:
            raise KafkaConnectionError("ECONNREFUSED")
        return SimpleNamespace(paused={"throttle"} if node in self.throttled else set())

    async def send(self, _: Any, *, node_id: int) -> int:
        return node_id


@pytest.mark.parametrize(("dead", "answers"), [((), 0), ((0,), 1), ((0, 1), 2)])
async def test_dead_brokers_are_passed_over(dead: tuple[int, ...], answers: int) -> None:
    assert await _deliver(Manager(*dead), REQUEST, None) == answers


async def test_each_is_tried_once_when_all_are_dead() -> None:
    manager = Manager(0, 1, 2)
    with pytest.raises(_NotSentError, match="ECONNREFUSED"):
        await _deliver(manager, REQUEST, None)
    assert manager.asked == [0, 1, 2]


async def test_a_request_for_one_broker_goes_to_no_other() -> None:
    manager = Manager(1)
    with pytest.raises(_NotSentError):
        await _deliver(manager, REQUEST, 1)
    assert manager.asked == [1]


async def test_who_is_throttled_by_one_broker_asks_another() -> None:
    assert await _deliver(Manager(1, throttled=[0]), REQUEST, None) == 2


@pytest.mark.parametrize("node", [None, 1])
async def test_a_broker_that_throttles_us_isnt_away(node: int | None) -> None:
    with pytest.raises(ThrottledError):
        await _deliver(Manager(0, throttled=[1, 2]), REQUEST, node)


class Throttled(RequestChannel):
    """A channel whose brokers take nothing until ``free``."""

    def __init__(self, free: Callable[[int], bool], fence: Callable[[], None] = lambda: None) -> None:
        super().__init__(ConnectionSettings(bootstrap_servers=("nowhere:9092",)), fence=fence)
        self._manager: Any = Manager(throttled=range(3))
        self.free = free
        self.looks = 0
        self.closed = False

    async def _connected(self) -> Any:
        return self._manager

    async def _await(self, manager: Any, call: Callable[[], Any], what: str) -> Any:
        self.looks += 1
        if self.free(self.looks):
            manager.throttled.clear()
        try:
            return await call()
        except ThrottledError as error:
            raise classify_error(error, what) from error

    async def close(self) -> None:
        self.closed = True


@pytest.mark.parametrize("write", [False, True])
async def test_a_throttled_request_waits_until_brokers_take_it(monkeypatch: pytest.MonkeyPatch, write: bool) -> None:
    monkeypatch.setattr(requests, "_RECHECK_SECONDS", 0.0)
    fences: list[int] = []
    channel = Throttled(lambda looks: looks == 10, lambda: fences.append(channel.looks))
    assert await (channel.write if write else channel.read)(REQUEST, "topics", node=0) == 0
    assert fences == (list(range(10)) if write else []), "after each wait somebody else may lead"


async def test_throttling_that_lasts_is_told_as_that_and_breaks_no_connection(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(requests, "THROTTLED_SECONDS", 0.0)
    channel = Throttled(lambda _: False)
    with pytest.raises(KafkaUnreachableError, match=r"topics: .* is throttled by a quota, .*increase the quota"):
        await channel.read(REQUEST, "topics")
    assert not channel.closed


async def test_a_refresh_of_the_metadata_waits_while_all_brokers_throttle(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(requests, "_RECHECK_SECONDS", 0.0)
    channel = Throttled(lambda looks: looks == 10)
    await channel.refresh_brokers()
    assert (channel.looks, channel._manager.metadata_from) == (10, [0])


async def test_the_metadata_comes_from_another_broker_while_one_throttles() -> None:
    channel = Throttled(lambda _: False)
    channel._manager.throttled = {0}
    await channel.refresh_brokers()
    assert channel._manager.metadata_from == [1]


class Elected(RequestChannel):
    """A channel to a cluster with ZooKeeper, whose controller has moved from broker 0 to broker 1."""

    def __init__(self, *, moving: bool = False) -> None:
        super().__init__(ConnectionSettings(bootstrap_servers=("nowhere:9092",)))
        self.known, self.moving = 0, moving
        self.asked: list[int | None] = []

    async def _connected(self) -> Any:
        controller = SimpleNamespace(node_id=self.known)
        versions = SimpleNamespace(api_versions={})
        return SimpleNamespace(cluster=SimpleNamespace(controller=controller), broker_version_data=versions)

    async def refresh_brokers(self) -> None:
        self.known = 1

    async def _call_unthrottled(self, manager: Any, call: Any, what: str, *, again: bool) -> Any:
        node = call.args[2]
        self.asked.append(node)
        code = 0 if node == 1 and not self.moving else 41
        if what == "running reassignments":
            return ListPartitionReassignmentsResponse(error_code=code, topics=[])
        result = CreateTopicsResponse.CreatableTopicResult(name="orders", error_code=code)
        return CreateTopicsResponse(topics=[result])


async def test_a_controller_that_has_moved_is_found_and_asked_once_more() -> None:
    channel = Elected()
    assert (await channel.write(REQUEST, "create topics")).topics[0].error_code == 0
    assert channel.asked == [0, 1]
    channel = Elected(moving=True)
    assert (await channel.write(REQUEST, "create topics")).topics[0].error_code == 41
    assert channel.asked == [0, 1]


async def test_running_reassignments_are_asked_of_the_controller() -> None:
    class Admin(Elected, TopicAdmin):
        """Both."""

    admin = Admin()
    assert await admin.list_reassignments() == {}
    assert admin.asked == [0, 1]
