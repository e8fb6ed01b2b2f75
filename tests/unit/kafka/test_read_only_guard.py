"""A read-only cluster gets no request that changes something, whichever client or method sends it."""

import ast
import importlib
import inspect
import pkgutil
import socket
import textwrap
from collections.abc import Awaitable, Callable, Iterator
from dataclasses import replace
from types import SimpleNamespace
from typing import Any, Final

import pytest
from kafka.protocol.admin import CreateTopicsRequest, DeleteTopicsRequest
from kafka.protocol.api_message import ApiMessage
from kafka.protocol.metadata import MetadataRequest

import sluice.journal
import sluice.kafka
import sluice.worker
from harness.simulated_engine.world import ADDRESS, World
from sluice.api.reasons import Reason
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.admin.requests import RequestChannel
from sluice.kafka.errors import KafkaRefusedError, ResultsByKey
from sluice.kafka.probe_client import ProbeClient
from sluice.kafka.read_inventory import take_inventory
from sluice.kafka.read_only import READS
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.wire.connection import Connection
from sluice.kafka.wire.fetch_produce import FETCH, PRODUCE
from sluice.plan.cluster.probe_topic import ProbePlan
from sluice.plan.kafka_types import (
    AclBinding,
    NewTopic,
    PartitionDescription,
    TopicDescription,
    TopicPartition,
    TransactionListing,
)

GUARDED: Final = ConnectionSettings(bootstrap_servers=("nowhere:9092",), read_only=True)
PLACE: Final = TopicPartition("orders", 0)
ORDERS: Final = TopicDescription(
    "orders", "id", (PartitionDescription(id=0, leader=0, leader_epoch=0, replicas=(0,), isr=(0,)),)
)
DIRECTORY: Final = "AAAAAAAAAAAAAAAAAAAAAQ"
ACL: Final = AclBinding("Topic", "orders", "Literal", "User:shop", "*", "Read", "Allow")

WRITES: Final[dict[str, Callable[[Any], Awaitable[Any]]]] = {
    "abort_open_transactions": lambda kafka: kafka.abort_open_transactions(),
    "abort_transactions": lambda kafka: kafka.abort_transactions([TransactionListing("shop", 1, "Ongoing", 0)]),
    "add_voter": lambda kafka: kafka.add_voter(1, DIRECTORY, ("CONTROLLER", "localhost", 9090)),
    "alter_broker_configs": lambda kafka: kafka.alter_broker_configs({"log.retention.ms": "1"}),
    "alter_group_config": lambda kafka: kafka.alter_group_config("readers", {"share.isolation.level": None}),
    "alter_group_offsets": lambda kafka: kafka.alter_group_offsets("readers", {PLACE: 1}),
    "alter_share_offsets": lambda kafka: kafka.alter_share_offsets("readers", {PLACE: 1}),
    "alter_topic_configs": lambda kafka: kafka.alter_topic_configs({"orders": {"retention.ms": "1"}}),
    "alter_client_quotas": lambda kafka: kafka.alter_client_quotas("shop", {"till": {"producer_byte_rate": 1.0}}),
    "alter_user_quotas": lambda kafka: kafka.alter_user_quotas("shop", {"producer_byte_rate": 1.0}),
    "change": lambda kafka: kafka.change(ProbePlan(create=((0,),)), 0),
    "commit": lambda kafka: kafka.commit(0, "readers", 0, 1),
    "create_acls": lambda kafka: kafka.create_acls([ACL]),
    "create_partitions": lambda kafka: kafka.create_partitions({"orders": 2}),
    "create_topics": lambda kafka: kafka.create_topics([NewTopic("orders", 1, 1)]),
    "find_unreported_topic": lambda kafka: kafka.find_unreported_topic(["orders"]),
    "delete_acls": lambda kafka: kafka.delete_acls([ACL]),
    "delete_acls_of": lambda kafka: kafka.delete_acls_of("User:shop"),
    "delete_group": lambda kafka: kafka.delete_group("readers"),
    "delete_scram": lambda kafka: kafka.delete_scram("shop", ["SCRAM-SHA-512"]),
    "delete_topics": lambda kafka: kafka.delete_topics(["orders"]),
    "elect_preferred": lambda kafka: kafka.elect_preferred([PLACE]),
    "elect_unclean": lambda kafka: kafka.elect_unclean(PLACE),
    "produce": lambda kafka: kafka.produce(0, 0, b"value"),
    "raise_feature": lambda kafka: kafka.raise_feature("share.version", 1),
    "reassign": lambda kafka: kafka.reassign({PLACE: [0]}),
    "remove_voter": lambda kafka: kafka.remove_voter(1, DIRECTORY),
    "trim": lambda kafka: kafka.trim({PLACE: 1}, {"orders": ORDERS}),
    "unregister_broker": lambda kafka: kafka.unregister_broker(0),
    "unregister_controller": lambda kafka: kafka.unregister_controller(1),
    "upsert_scram": lambda kafka: kafka.upsert_scram("shop", "secret"),
}
"""A call of each method that changes something in Kafka."""


class Sent(AssertionError):
    """A request has left."""


def writing(client: type) -> set[str]:
    """Public methods of a client that write, by themselves or through others."""
    calls = {
        name: {
            node.attr
            for node in ast.walk(ast.parse(textwrap.dedent(inspect.getsource(method))))
            if isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name) and node.value.id == "self"
        }
        for name, method in inspect.getmembers(client, inspect.iscoroutinefunction)
    }
    found = {"write"}
    while more := {name for name, called in calls.items() if called & found} - found:
        found |= more
    return {name for name in found - {"write"} if not name.startswith("_")}


def played(client: type) -> Any:
    """A client of a read-only cluster that would send at once."""

    class Played(client):  # type: ignore[misc]
        async def _connected(self) -> Any:
            return SimpleNamespace(cluster=SimpleNamespace(controller=None), broker_version_data=_Versions())

        async def _await(self, manager: Any, call: Any, what: str) -> Any:
            raise Sent(what)

        async def version_of(self, request: Any) -> int:
            return int(request.max_version)

        async def each_coordinator(self, keys: Any, kind: Any = None) -> ResultsByKey[str, int]:
            return ResultsByKey(dict.fromkeys(keys, 0))

        async def list_transactions(self, states: Any) -> list[Any]:
            return [SimpleNamespace(transactional_id="shop", state="Ongoing", coordinator=0)]

    return Played(GUARDED)


class _Versions:
    api_versions: Final = {55: (0, 2)}


@pytest.mark.parametrize("client", [KafkaAdmin, ProbeClient])
async def test_no_method_of_a_client_writes_to_a_read_only_cluster(client: type) -> None:
    methods = writing(client)
    assert methods <= WRITES.keys(), "a new method: add a call of it to WRITES"
    assert len(methods) > 5
    for name in sorted(methods):
        try:
            answer = await WRITES[name](played(client))
        except KafkaRefusedError as error:
            refused: Any = error
        else:  # some answer for each thing
            (refused,) = answer.values()
        assert refused.reason is Reason.READ_ONLY, name
        assert "spec.external.readOnly" in refused.message


def requests() -> Iterator[type[ApiMessage]]:
    """Kinds of requests that any module knows."""
    for package in (sluice.journal, sluice.kafka, sluice.worker):
        for module in pkgutil.walk_packages(package.__path__, f"{package.__name__}."):
            if module.name.endswith(".libcodec"):  # compiled, and no module of Python's
                continue
            for name, found in vars(importlib.import_module(module.name)).items():
                if name.endswith("Request") and isinstance(found, type) and getattr(found, "API_KEY", None) is not None:
                    yield found


def test_only_requests_that_ask_are_let_through() -> None:
    known = {request.API_KEY: request.name.removesuffix("Request") for request in requests()}
    assert len(known) > 30
    assert {key: name for key, name in known.items() if key in READS}.items() <= READS.items()
    asking = (
        "Describe",
        "List",
        "Fetch",
        "Find",
        "Metadata",
        "OffsetFetch",
        "Sasl",
        "ApiVersions",
        "ConsumerGroupD",
        "ShareGroupD",
        "StreamsGroupD",
    )
    assert {name for name in known.values() if name.startswith(asking)} == {READS[key] for key in known if key in READS}


async def test_neither_a_request_called_a_read_nor_a_replays_connection_gets_past_the_guard() -> None:
    request = CreateTopicsRequest(topics=[], timeout_ms=1, validate_only=False)
    with pytest.raises(KafkaRefusedError, match="readOnly"):
        await played(RequestChannel).read(request, "topics")
    with pytest.raises(Sent):
        await played(RequestChannel).read(MetadataRequest(topics=[]), "topics")
    ours, theirs = socket.socketpair()
    with ours, theirs:
        theirs.setblocking(False)
        connection = Connection(ours, "broker:9092", lambda: GUARDED)
        with pytest.raises(KafkaRefusedError, match="readOnly"):
            connection.send(PRODUCE, 13, (), 1)
        with pytest.raises(KafkaRefusedError, match="readOnly"):
            await connection.call(DeleteTopicsRequest(topics=[], timeout_ms=1))
        with pytest.raises(BlockingIOError):
            theirs.recv(1)
        connection.send(FETCH, 13, (), 1)
        assert theirs.recv(100)
        connection.close()


async def test_a_kafka_without_groups_isnt_asked_for_a_coordinator_as_it_would_create_a_topic() -> None:
    world = World()
    answers = await world.make_admin(replace(GUARDED, bootstrap_servers=(ADDRESS,))).each_coordinator(["readers"])
    assert "would create the topic" in answers.errors["readers"].message
    assert not world.kafka.topics


async def test_offsets_are_read_where_kafka_hides_the_topic_that_has_them() -> None:
    world = World()
    world.kafka.create_topic("orders")
    world.kafka.commit("readers", {("orders", 0): 0})
    world.kafka.hidden_topics.add("__consumer_offsets")
    inventory = await take_inventory(world.make_admin(replace(GUARDED, bootstrap_servers=(ADDRESS,))))
    assert inventory.groups["readers"].topics == ("orders",)
