"""What looks erased from one place, and isn't: on another replica, in another Kafka, in a file, or in a later copy."""

from __future__ import annotations

from datetime import timedelta
from typing import Any

import pytest

from sluice.api.objects import Key
from sluice.engine.erasure import records
from sluice.kafka.errors import KafkaUnreachableError
from sluice.plan.erasure.settings import MIN_LAG
from sluice.plan.kafka_types import TopicPartition
from tests.unit.engine.erasure.fakes import COMPACTED, KEY, TOPIC, Scene
from tests.unit.engine.kafka_fakes import CLUSTER

DAILY = {"retention.ms": "86400000", "segment.ms": "3600000"}


@pytest.fixture
async def scene(monkeypatch: pytest.MonkeyPatch) -> Scene:
    return await Scene(monkeypatch).filled()


async def expiring(scene: Scene) -> Key:
    key = scene.erase()
    await scene.run(key)
    assert scene.phase(key) == "Expiring"
    return key


def lose_first_records(scene: Scene) -> None:
    scene.kafka.starts = {TopicPartition(TOPIC, number): 3 for number in (0, 2)}


async def test_a_value_that_only_a_follower_still_has_is_found_and_erased(scene: Scene) -> None:
    offset = scene.write(1, KEY)
    scene.write(1, b"cyd@example.com")
    del scene.logs[1, 0].records[offset]  # the follower was away while the leader had the application's tombstone
    key = scene.erase()
    await scene.run(key)
    assert (scene.phase(key), scene.values()) == ("ValuesErased", 0)
    assert "4 records in partitions 0, 1, 2" in scene.message(key)


async def test_it_is_not_erased_while_a_follower_has_tombstones_that_the_leader_has_lost(scene: Scene) -> None:
    key = scene.erase()
    scene.cleaners = set()
    await scene.run(key)
    scene.now += timedelta(days=8)
    for number in (0, 2):
        scene.write(number, b"cyd@example.com")
        for broker in (0, 1):
            scene.logs[number, broker].compact(tombstones=broker == 0)
    await scene.run(key)
    assert (scene.phase(key), scene.tombstones()) == ("ValuesErased", [])


async def test_a_record_that_comes_between_two_tries_at_the_second_tombstones_stays(
    scene: Scene, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def unreachable(*_: Any) -> int:
        raise KafkaUnreachableError("no answer")

    key = scene.erase()
    await scene.look(key)
    with monkeypatch.context() as away:
        away.setattr(records, "produce", unreachable)
        await scene.look(key)
    offset = scene.write(0, KEY, b"new")
    await scene.run(key)
    assert scene.phase(key) == "WrittenAgain"
    assert max(scene.logs[0, 0].records) == offset, "no tombstone follows it"


async def test_another_kafka_under_the_clusters_name_does_not_prove_that_the_topic_was_deleted(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    scene = await Scene(monkeypatch, DAILY).filled()
    key = await expiring(scene)
    cluster = scene.kube.objects[CLUSTER]
    scene.context.index.put(scene.kube.put({**cluster, "status": {"clusterId": "another"}}))
    del scene.kafka.topics[TOPIC]
    await scene.reconcile(key)
    assert (scene.phase(key), len(scene.certificates())) == ("Expiring", 1)
    assert "points to another Kafka" in scene.message(key)


async def test_records_that_sluice_has_cut_off_are_erased_only_when_their_files_are_due(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    scene = await Scene(monkeypatch, DAILY).filled()
    key = await expiring(scene)
    scene.put("Topic", TOPIC, {"retention": {"class": "short", "untilConsumedBy": {"groups": ["a"], "atMost": "1d"}}})
    lose_first_records(scene)
    await scene.reconcile(key)
    assert scene.phase(key) == "Expiring"
    assert "files may have them until 2026-11-25T02:06:00Z" in scene.message(key)
    scene.now += timedelta(days=2)
    await scene.reconcile(key)
    assert scene.phase(key) == "Erased"


async def test_the_last_certificate_has_the_copies_that_were_made_while_the_records_expired(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def replay(name: str, **more: Any) -> list[dict[str, Any]]:
        said = {"job": f"ns/{name}", "run": name, "source": {"topic": TOPIC}, "target": {"topic": name}, **more}
        return [{**said, "fact": "Planned"}, {**said, "fact": "Started"}]

    scene = await Scene(monkeypatch, DAILY).filled()
    scene.replays += replay("early", select={"key": {"exact": [KEY.decode()]}})
    key = await expiring(scene)
    scene.replays += replay("late")
    lose_first_records(scene)
    await scene.reconcile(key)
    last = scene.certificates()[-1]
    assert last["result"]["phase"] == "Erased"
    assert [one["where"] for one in last["copies"]] == ["topic early", "topic late", "the audit log"]


async def test_approvers_and_the_audit_are_told_that_other_keys_lose_their_history(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    scene = await Scene(monkeypatch, {**COMPACTED, MIN_LAG: "3600000"}, replayPolicy={"approvals": 1}).filled()
    key = scene.erase(allowEarlyCompaction=True)
    await scene.look(key)
    assert scene.phase(key) == "AwaitingApproval"
    assert "All other keys lose their superseded records of the last 1 hour" in scene.message(key)
    scene.put("Topic", TOPIC, {"config": scene.config})
    await scene.run(key)
    assert scene.certificates()[0]["allowEarlyCompaction"] is True
