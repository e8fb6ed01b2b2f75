"""Erasures in a cluster that has a standby, that a standby has replaced, or that was a standby."""

from dataclasses import replace

import pytest

from harness.simulated_engine.archive_aging import ARCHIVE, go_on, read_values, start_archive
from harness.simulated_engine.world import CLUSTER
from sluice.api.standby import PromotionMode
from sluice.archive.format.handovers import handover_name
from sluice.engine.erasure.archives import ErasureArchives
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.standby.handover import HandoverStage, PromotionRequest
from tests.unit.engine.archive.erasures import erase, make_world
from tests.unit.engine.archive.expiry import put_limited_topic
from tests.unit.engine.erasure.erasures import TOPIC, list_certificates, put_erasure, read_phase, run_to_end
from tests.unit.engine.standby.standby_status import show_standby

WEST = "MessagingCluster ns/west (Kafka cluster west)"


async def agree(world, stage, *, timeline=1, promoted="west"):
    handovers = (await world.context.archives.open(world.resource(ARCHIVE))).handovers
    request = PromotionRequest(
        id="id", mode=PromotionMode.SWITCHOVER, kafka_id=promoted, cluster=f"ns/{promoted}", time_ms=0
    )
    changes = {"standbys": {"west": "ns/west"}, "request": None if stage is HandoverStage.OPEN else request}
    await handovers.write(timeline, replace(await handovers.read(timeline), stage=stage, **changes))


def read_copies(world):
    return {copy["where"]: copy["why"] for copy in list_certificates(world)[-1]["copies"]}


async def test_a_standby_in_the_same_kubernetes_is_listed_once_and_stops_nothing():
    await agree(world := await make_world(), HandoverStage.OPEN)
    world.merge(CLUSTER, {"status": {"clusterId": "cluster"}})
    west = world.put("MessagingCluster", "west", {"external": {"bootstrapServers": ["b:1"]}})
    show_standby(world, west, kafka_id="west", archiveId=world.status(ARCHIVE)["archiveId"])
    assert read_phase(world, await erase(world)) == "ValuesErased"
    assert list(read_copies(world)) == [f"standby {WEST}"]
    assert "removes the key automatically" in read_copies(world)[f"standby {WEST}"]


@pytest.mark.parametrize(("end", "phase"), [(HandoverStage.OPEN, "ValuesErased"), (HandoverStage.PROMOTED, "Refused")])
async def test_an_erasure_in_a_closed_primary_waits_for_the_end_of_the_switchover(end, phase):
    await agree(world := await make_world(), HandoverStage.CLOSED)
    ends = [partition.end for partition in world.kafka.topics[TOPIC].partitions]
    facts, key = world.facts, put_erasure(world)
    assert "closed for a switchover" in (await world.try_reconcile(key)).message
    assert [partition.end for partition in world.kafka.topics[TOPIC].partitions] == ends
    assert world.facts == facts, "an audit entry would be a write after the primary has closed"
    assert await read_values(world, world.live) == [b"bob", b"ann"]
    await agree(world, end)
    await run_to_end(world, key)
    assert read_phase(world, key) == phase


async def test_a_promotion_just_before_the_key_is_hidden_stops_the_erasure(monkeypatch):
    world, hide = await make_world(in_kafka=False), ErasureArchives.hide

    async def promote_and_hide(*arguments):
        await agree(world, HandoverStage.PROMOTED)
        return await hide(*arguments)

    monkeypatch.setattr(ErasureArchives, "hide", promote_and_hide)
    assert read_phase(world, await erase(world)) == "NotErased"
    assert f"{WEST} has replaced this cluster" in list_certificates(world)[-1]["message"]


@pytest.mark.parametrize("has_next_generation", [False, True])
async def test_a_replaced_primary_certifies_neither_the_new_primary_nor_the_archive(has_next_generation):
    await agree(world := await make_world(), HandoverStage.PROMOTED)
    if has_next_generation:
        await world.writer.catalog.amend(NewTimeline(2, "west"))
    assert not world.status(await erase(world)).get("archives")
    assert f"{WEST} has replaced this cluster" in read_copies(world)["Archive kafka/main"]


async def test_a_new_primary_lists_the_previous_one_and_its_other_standbys():
    await take_archive_back(world := await make_world(), "east")
    await agree(world, HandoverStage.PROMOTED, timeline=2, promoted="cluster")
    await erase(world)
    assert "was the primary before" in read_copies(world)[f"topic {TOPIC} of Kafka cluster east"]
    assert "may keep the key" in read_copies(world)[f"standby {WEST}"]


async def take_archive_back(world, other):
    for timeline in (NewTimeline(2, other), NewTimeline(3, "cluster")):
        await world.writer.catalog.amend(timeline)


@pytest.mark.parametrize("followed", [pytest.param(1, id="this cluster"), pytest.param(2, id="the other cluster")])
@pytest.mark.parametrize("is_damaged", [False, True])
async def test_an_erasure_lists_a_standby_that_a_takeover_has_stopped(followed, is_damaged):
    await agree(world := await make_world(), HandoverStage.OPEN, timeline=followed)
    await take_archive_back(world, "staging")
    if is_damaged:
        world.bucket().overwrite(handover_name(followed, 2), b"junk")
    assert read_phase(world, await erase(world)) == "ValuesErased"
    assert list(read_copies(world)) == [f"standby {WEST}"]
    assert "may keep the key" in read_copies(world)[f"standby {WEST}"]


async def test_a_primary_that_has_taken_its_archive_back_lists_the_promoted_cluster():
    await agree(world := await make_world(), HandoverStage.PROMOTED)
    await take_archive_back(world, "west")
    await erase(world)
    assert list(read_copies(world)) == [f"topic {TOPIC} of Kafka cluster west"]


async def keep_on_standby(world, name):
    handovers = (await world.context.archives.open(world.resource(ARCHIVE))).handovers
    kept = {"west": {"its-id": name}} if name else {}
    await handovers.write(1, replace(await handovers.read(1), standbys={"west": "ns/west"}, kept_topics=kept))


@pytest.mark.parametrize(("key", "phase"), [({}, "ValuesErased"), ({"key": b"only on the standby"}, "KeyNotFound")])
async def test_an_erasure_reports_that_a_copy_remains_in_a_topic_that_a_standby_keeps(key, phase):
    await keep_on_standby(world := await make_world(), TOPIC)
    erasure = await erase(world, **key)
    assert read_phase(world, erasure) == phase
    (copy,) = world.status(erasure)["copies"]
    assert (copy["where"], copy["why"].startswith("a copy of the topic remains there")) == (f"standby {WEST}", True)


async def test_an_at_most_reports_that_a_copy_remains_while_a_standby_keeps_the_topic():
    world = await start_archive()
    await world.settle(topic := put_limited_topic(world, "29d"))
    await keep_on_standby(world, "visits")
    await go_on(world, minutes=1)
    await world.settle(topic)
    assert world.condition(topic, "CeilingKept") == ("False", "ExpiryDelayed")
    assert "a standby keeps a copy of topic visits" in world.message(topic, "CeilingKept")
    assert (world.status(ARCHIVE)["keptByStandbys"], world.find_events("ExpiryDelayed") != []) == (["visits"], True)
    await keep_on_standby(world, None)
    await go_on(world, minutes=1)
    await world.settle(topic)
    assert "keptByStandbys" not in world.status(ARCHIVE)
    assert "a standby keeps" not in str(world.status(topic)["conditions"])
