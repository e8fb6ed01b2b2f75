"""An Archive reports the state of Kafka Streams and Kafka Connect that it doesn't protect."""

import pytest

from sluice.plan.archive.commits import PartitionId
from sluice.plan.archive.unarchived_state import describe_unarchived_state
from sluice.plan.doctor.finding import Severity
from sluice.plan.doctor.object_advice import diagnose_object
from sluice.plan.streams_applications import StreamsApplication
from tests.unit.engine.archive.archives import commit, go_on, list_archived, read_topics

COMPACTED = {"cleanup.policy": "compact"}


def find_id(world, name):
    return next(topic_id for topic_id, its in read_topics(world).names.items() if its == name)


def diagnose(world, key):
    return {finding.reason: finding for finding in diagnose_object(world.get(key), world.now)}


async def archive_input_of_shop(world):
    world.kafka.create_topic("logs.a", 1)
    world.kafka.commit("shop", {("orders", 0): 0})
    await world.settle(key := world.put_archive(topics={"names": ["orders"], "prefixes": ["logs."]}))
    await commit(world, point={"groups": {"shop": {PartitionId(find_id(world, "orders"), 0): 0}}})
    await go_on(world, key)
    return key


async def test_input_without_its_state_is_reported_with_the_line_that_adds_the_state(world):
    world.kafka.create_topic("shop-counts-changelog", 1, COMPACTED)
    world.kafka.create_topic("shop-by-user-repartition", 1, {"retention.ms": "-1"})
    key = await archive_input_of_shop(world)
    assert world.condition(key, "AllTopicsArchived") == ("False", "TopicsLeftOut")
    message = world.message(key, "AllTopicsArchived")
    assert "application shop would lose state" in message
    assert "topics shop-by-user-repartition, shop-counts-changelog." in message
    assert message.endswith('prefixes: ["logs.", "shop-"]')
    assert diagnose(world, key)["TopicsLeftOut"].what == message

    world.merge(key, {"spec": {"topics": {"prefixes": ["logs.", "shop-"]}}})
    await go_on(world, key)
    assert world.condition(key, "AllTopicsArchived")[0] == "True"
    assert {"shop-counts-changelog", "shop-by-user-repartition"} < list_archived(world)


async def test_plain_topics_and_the_state_of_an_application_without_archived_input_are_not_reported(world):
    world.kafka.create_topic("shop-release-changelog", 1)
    for name in ("shop-prices-changelog", "shop-eu-counts-changelog", "clicks"):
        world.kafka.create_topic(name, 1, COMPACTED)
    world.kafka.commit("shop", {("shop-prices-changelog", 0): 0})
    world.kafka.commit("shop-eu", {("clicks", 0): 0})
    key = await archive_input_of_shop(world)
    assert world.condition(key, "AllTopicsArchived")[0] == "True"


def test_many_applications_get_a_short_message():
    applications = [StreamsApplication(f"app{n}", (f"app{n}-counts-changelog",), ()) for n in range(10_000)]
    message = describe_unarchived_state(applications, [])
    assert message.endswith("all: true")
    assert len(message) < 500


def start_connect(kafka):
    kafka.join("connect-cluster", ())
    kafka.groups["connect-cluster"].protocol_type = "connect"


@pytest.mark.parametrize(("name", "key"), [("progress", b'["rows",{"server":"db"}]'), ("connect-offsets", None)])
async def test_doctor_suggests_connects_offsets_topic_until_the_archive_lists_it(world, name, key):
    for topic in (name, "offset-printers", "connect-status"):
        world.kafka.create_topic(topic, 3, COMPACTED)
    world.kafka.produce("offset-printers", 0, (b"heidelberg", b"1"))
    if key:
        world.kafka.produce(name, 2, (key, b'{"lsn":1}'))
    await world.settle(archive := world.put_archive(topics={"names": ["orders"]}))
    assert "ConnectOffsetsNotListed" not in diagnose(world, archive)

    start_connect(world.kafka)
    await go_on(world, archive, 600)
    finding = diagnose(world, archive)["ConnectOffsetsNotListed"]
    assert finding.severity is Severity.NOTE
    assert finding.what.endswith(f'connectOffsets: ["{name}"]')

    world.merge(archive, {"spec": {"topics": {"connectOffsets": [name]}}})
    await go_on(world, archive)
    assert "unlistedConnectOffsets" not in world.status(archive)
    assert list_archived(world) == {"orders", name}
    assert read_topics(world).connect_offsets == {find_id(world, name)}


async def test_a_misspelled_offsets_topic_is_reported_with_its_field(world):
    await world.settle(key := world.put_archive(topics={"all": True, "connectOffsets": ["conect-offsets"]}))
    assert world.message(key, "AllTopicsArchived").endswith("correct spec.topics.connectOffsets")
