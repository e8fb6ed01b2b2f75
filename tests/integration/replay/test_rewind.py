"""Rewinds on a real Kafka and API server: a group without members is moved once, and the move can be undone."""

import asyncio
import json
import time
from collections.abc import AsyncIterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import TopicPartition as ClientPartition

from harness.integration.groups import commit, committed, member, produce, topic
from harness.integration.replay_world import Deaths, reach_phase
from harness.integration.world import World, open_world
from harness.servers.kafka import KafkaCluster
from sluice.api.base import API_VERSION
from sluice.api.objects import Key
from sluice.engine.group.start_positions import ACTIVE
from sluice.journal.ledger import Ledger
from sluice.journal.rewind_positions import move_positions, read_marked_positions, remove_rewind_mark
from sluice.kafka.errors import KafkaError
from sluice.kube.errors import KubeError
from sluice.plan.kafka_types import TopicPartition
from tests.integration.support.rewinds import START_MS, at, make_consumed_topic, undo


@pytest.fixture
async def here(kubeconfig: Path, kafka: KafkaCluster) -> AsyncIterator[World]:
    """A namespace with a Kafka of one broker."""
    async with open_world(kubeconfig, kafka) as made:
        yield made


async def rewind(here: World, group: str, to: dict[str, Any], **spec: Any) -> Key:
    """A ReplayJob that moves a group."""
    values = {"group": group, "to": to, "waitForInactiveSeconds": spec.pop("wait", 0)}
    return await here.apply("ReplayJob", "rewind", {"mode": "Rewind", "rewind": values, **spec})


async def test_a_time_rewind_runs_once_and_can_be_undone(here: World, kafka: KafkaCluster, kubeconfig: Path) -> None:
    name = await make_consumed_topic(here, kafka)
    await here.admin.alter_group_offsets(name, at(name, 4), {TopicPartition(name, 0): "done: 6"})
    to = {"time": "2013-01-01T01:00:00.002Z"}
    key = await rewind(here, name, to)
    status = await reach_phase(here, key, "Completed")
    assert await committed(here, name) == at(name, 2, 0)  # and no mark is left on it
    assert status["rewind"]["positions"] == [{"topic": name, "partition": 0, "from": 4, "to": 2}]
    values = await Ledger(here.admin, lambda: None).values(lambda key, _: key.startswith("snapshot:"))
    snapshot = json.loads(values[f"snapshot:{here.namespace}/{status['rewind']['snapshot']}"])
    assert snapshot["positions"] == {name: {"0": 4, "1": 0}}
    await here.admin.alter_group_offsets(name, at(name, 5))  # consumers go on
    await here.delete(key)
    here.restart_reconcilers("ReplayJob")
    await rewind(here, name, to)
    assert (await reach_phase(here, key, "AlreadyCompleted"))["rewind"]["moved"] == 1
    assert await committed(here, name) == at(name, 5, 0)
    await undo(here, key, kubeconfig)
    await rewind(here, name, to)  # self-heal of a GitOps tool
    status = await reach_phase(here, key, "Undone")
    assert (
        "the group has consumed more records since the Rewind, so 1 offset will be consumed again"
        in status["conditions"][0]["message"]
    )
    assert await committed(here, name) == at(name, 4, 0)
    assert (await read_marked_positions(here.admin, name)).metadata == {TopicPartition(name, 0): "done: 6"}


async def test_a_rewind_to_six_hours_ago_makes_a_lagging_group_skip_no_unread_record(
    here: World, kafka: KafkaCluster
) -> None:
    name = f"lagging-{here.namespace}"
    await topic(here, name)
    now = int(time.time())
    for number in (0, 1):
        await asyncio.to_thread(produce, kafka, name, 180, (now - 20 * 3600) * 1000, number)
        await asyncio.to_thread(produce, kafka, name, 60, (now - 3600) * 1000, number)
    to = {"time": datetime.fromtimestamp(now - 6 * 3600, UTC).isoformat()}
    smallest = {"mode": "Rewind", "rewind": {"group": name, "to": to}}

    await commit(here, name, at(name, 40, 40))
    refused = await reach_phase(here, await here.apply("ReplayJob", "behind", smallest), "Refused")
    assert "onlyForward" in refused["conditions"][0]["message"]
    assert await committed(here, name) == at(name, 40, 40)

    await commit(here, name, at(name, 40, 240))
    await reach_phase(here, await here.apply("ReplayJob", "partly-behind", smallest), "Completed")
    assert await committed(here, name) == at(name, 40, 180)


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
async def test_a_refusal_explains_that_a_static_member_which_has_stopped_is_still_in_the_group(
    here: World, kafka: KafkaCluster, protocol: str
) -> None:
    name = await make_consumed_topic(here, kafka)
    with member(kafka, name, name, **{"group.protocol": protocol, "group.instance.id": "ledger-0"}):
        assert await committed(here, name) == at(name, 4, 0)

    key = await rewind(here, name, {"at": "Earliest"})

    message = (await reach_phase(here, key, "Refused"))["conditions"][0]["message"]
    assert "until its session times out, even after it has stopped" in message
    assert "group.instance.id ledger-0" in message


async def test_a_skip_leaves_the_partition_in_which_the_group_has_read_on_and_can_be_undone(
    here: World, kafka: KafkaCluster, kubeconfig: Path
) -> None:
    name = await make_consumed_topic(here, kafka)
    await asyncio.to_thread(produce, kafka, name, 5, START_MS, 1)
    await here.admin.alter_group_offsets(name, at(name, 1, 1))
    skip = {"group": name, "to": {"offset": 2}, "onlyForward": True, "waitForInactiveSeconds": 600}
    with pytest.raises(KubeError, match="onlyBack and onlyForward are both true"):
        await here.apply("ReplayJob", "skip", {"mode": "Rewind", "rewind": skip | {"onlyBack": True}})
    with member(kafka, name, name) as consumer:
        key = await here.apply("ReplayJob", "skip", {"mode": "Rewind", "rewind": skip})
        await reach_phase(here, key, "Pending")
        await asyncio.to_thread(consumer.commit, offsets=[ClientPartition(name, 0, 4)], asynchronous=False)
    status = await reach_phase(here, key, "Completed")
    assert await committed(here, name) == at(name, 4, 2)
    assert (status["rewind"]["backward"], status["rewind"]["skipped"]) == (0, 1)
    assert "AlreadyPast" in status["rewind"]["warningCodes"]
    await undo(here, key, kubeconfig)
    await reach_phase(here, key, "Undone")
    assert await committed(here, name) == at(name, 4, 1)


async def test_a_group_is_rewound_to_an_offset_the_start_the_end_a_shift_and_a_snapshot(
    here: World, kafka: KafkaCluster
) -> None:
    name = await make_consumed_topic(here, kafka)
    snapshot = ""
    for to, position in (({"offset": 1}, 1), ({"at": "Latest"}, 5), ({"at": "Earliest"}, 0), ({"shift": 3}, 3)):
        key = await rewind(here, name, to)
        status = await reach_phase(here, key, "Completed")
        assert await committed(here, name) == at(name, position, 0), to
        snapshot = snapshot or status["rewind"]["snapshot"]
        await here.delete(key)
    await reach_phase(here, await rewind(here, name, {"snapshot": snapshot}), "Completed")
    assert await committed(here, name) == at(name, 4, 0)


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
async def test_a_rewind_waits_or_fails_while_the_group_has_members_and_lists_them(
    here: World, kafka: KafkaCluster, protocol: str
) -> None:
    name = await make_consumed_topic(here, kafka)
    await Ledger(here.admin, lambda: None).create_topic()  # a move's mark is an offset in that topic
    config = {"group.protocol": protocol, "client.id": "teller"}
    with member(kafka, name, name, **config) as consumer:
        key = await rewind(here, name, {"at": "Earliest"})
        message = (await reach_phase(here, key, "Refused"))["conditions"][0]["message"]
        assert f"group {name} has 1 member: " in message
        assert "(client teller at 127.0.0.1)" in message
        assert str(consumer.memberid()) in message
        with pytest.raises(KafkaError) as refused:  # what Kafka says to an operator that didn't look
            await move_positions(here.admin, name, at(name, 0), "mark")
        assert refused.value.code in ACTIVE
        await remove_rewind_mark(here.admin, name)
        found = await read_marked_positions(here.admin, name)
        assert (found.positions, found.mark) == (at(name, 4, 0), None)
        await here.delete(key)
        await rewind(here, name, {"at": "Earliest"}, wait=600)
        await reach_phase(here, key, "Pending")
        assert await here.condition(key, "Reconciling") == ("True", "GroupActive")
    await reach_phase(here, key, "Completed")
    assert await committed(here, name) == at(name, 0, 0)


async def test_a_rewind_and_its_undo_happen_once_although_the_operator_is_killed_after_each_write(
    here: World, kafka: KafkaCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    name = await make_consumed_topic(here, kafka)
    key = await rewind(here, name, {"shift": -3})
    deaths = Deaths(here, key, monkeypatch)

    async def completed(body: dict[str, Any]) -> bool:
        return bool(body.get("status", {}).get("phase") == "Completed")

    async def undone(body: dict[str, Any]) -> bool:
        return bool(body["status"]["phase"] == "Undone")

    assert await deaths.go_on(completed) >= 2
    assert await committed(here, name) == at(name, 1, 0)
    patch = {"metadata": {"annotations": {"sluice.dev/undo": "a"}}}
    await here.kube.patch(API_VERSION, key.kind, key.namespace, key.name, patch)
    assert await deaths.go_on(undone) >= 2
    assert await committed(here, name) == at(name, 4, 0)


async def test_a_rewind_of_a_group_without_committed_offsets_is_rejected(here: World) -> None:
    found = await read_marked_positions(here.admin, f"nobody-{here.namespace}")
    assert (found.positions, found.mark) == ({}, None)
    key = await rewind(here, f"nobody-{here.namespace}", {"at": "Latest"})
    message = (await reach_phase(here, key, "Refused"))["conditions"][0]["message"]
    assert "has no committed offsets" in message
