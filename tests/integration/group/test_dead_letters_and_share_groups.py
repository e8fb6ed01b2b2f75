"""Dead letters and share groups on a real Kafka, with a real share consumer."""

import asyncio
import os
import sys
from asyncio.subprocess import PIPE
from collections import Counter
from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import AcknowledgeType, ShareConsumer

from harness.integration.groups import produce, topic, visible
from harness.integration.replay import KEEP, producer, read_back
from harness.integration.replay_world import reach_phase
from harness.integration.waiting import eventually
from harness.integration.world import World
from harness.servers.kafka import KafkaCluster
from harness.waiting import PATIENCE
from sluice.api.objects import Key
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.kube.errors import KubeError
from sluice.plan.group.share_groups import FIELDS
from sluice.plan.kafka_types import NewTopic
from tests.integration.support.dead_letters import redrive, run, scan_until, total
from tests.integration.support.share_group import LETTERS

WITHIN, APPLIED = "DeadLettersWithinLimit", "ShareSettingsApplied"
HOUR_MS = 3_600_000


async def message(here: World, key: Key, type_: str) -> str:
    return str(next(one["message"] for one in (await here.status(key))["conditions"] if one["type"] == type_))


COMMITTED = {"share.isolation.level": "read_committed"}


async def has_settings(here: World, group: str, expected: Mapping[str, str]) -> None:
    async def equal() -> bool:
        config = (await here.admin.each_group_config({group: list(FIELDS)})).all()[group]
        return {key: one.value for key, one in config.items() if one.overridden} == expected

    await eventually(equal)


async def test_dead_letters_are_reported_until_a_redrive_for_the_group_has_sent_them_back(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    name, orders, dlq = here.namespace, f"{here.namespace}.orders", f"{here.namespace}.dlq"
    job = await here.apply("ReplayJob", "again", redrive(name, "Connect", orders))
    waits = (await here.reconcile(job))[job]
    assert isinstance(waits, WaitingError)
    assert f"ConsumerGroup {name}/{name} (spec.source.deadLettersOf) doesn't exist" in waits.message

    await topic(here, orders, 1)
    letters = {"topic": dlq, "format": "Connect", "maxRecords": 10, "maxSeconds": 3600, "maxPerHour": 7}
    key = await here.apply("ConsumerGroup", name, {"topics": [orders], "deadLetters": letters})
    await here.settle(key)
    assert await here.condition(key, WITHIN) == ("Unknown", "TopicNotFound")

    await topic(here, dlq)
    now_ms = int(here.now.timestamp() * 1000)
    client = producer(guarded, **{"compression.type": "zstd"})
    for number in range(12):
        headers = {
            "__connect.errors.topic": orders,
            "__connect.errors.partition": "0",
            "__connect.errors.exception.class.name": "shop.NoStock" if number % 3 else "shop.BadCard",
            "__connect.errors.exception.message": "card 4111 of Ada",
        }
        at_ms = now_ms - (2 * HOUR_MS if number < 4 else 0)
        client.produce(dlq, b"order", partition=number % 2, timestamp=at_ms, headers=headers)
    assert client.flush(PATIENCE) == 0
    await here.settle(key)
    status = await here.status(key)
    assert status["deadLetters"]["reasons"] == ["shop.NoStock", "shop.BadCard"]
    assert "Ada" not in str(status)
    told = await message(here, key, WITHIN)
    assert all(field in told for field in ("maxRecords", "maxSeconds", "maxPerHour"))
    assert (total(here, "dead_letters"), total(here, "dead_letters_last_hour")) == (12, 8)
    assert total(here, "dead_letter_age_seconds") == pytest.approx(7200, abs=1)

    here.now += timedelta(seconds=15)
    writes, fetches = here.writes(), here.kafka_requests["Fetch"]
    await here.settle(key)
    assert here.writes() == writes
    assert here.kafka_requests["Fetch"] <= fetches + 1, "that of the lag"

    await here.settle(job)
    await here.apply("ConsumerGroup", name, {"topics": [orders], "deadLetters": {"topic": "another"}})
    done = await run(here, job, tmp_path, guarded)
    assert (done["sourceTopic"], done["progress"]["records"]) == (dlq, 12)
    replay = {"namespace": here.namespace, "name": "again"}
    assert here.metrics.registry.get_sample_value("sluice_replay_offsets_done", replay) == 12
    assert len((await asyncio.to_thread(read_back, guarded, orders))[0]) == 12

    await here.apply("ConsumerGroup", name, {"topics": [orders], "deadLetters": letters})
    await here.settle(key)
    await here.settle(job)
    await here.delete(job)
    await scan_until(here, key, lambda status: status["deadLetters"].get("redriven") == {"0": 6, "1": 6})
    assert await here.condition(key, WITHIN) == ("True", "WithinLimit")
    assert total(here, "dead_letters") == 0
    await reach_phase(
        here, await here.apply("ReplayJob", "again", redrive(name, "Connect", orders)), "AlreadyCompleted"
    )

    for number in range(3):
        client.produce(dlq, b"order", partition=number % 2, headers=headers)
    assert client.flush(PATIENCE) == 0
    source = {"deadLettersOf": name, "range": {"from": {"at": "Waiting"}}}
    job = await here.apply("ReplayJob", "next-week", {**redrive(name, "Connect", orders), "source": source})
    await here.settle(job)
    assert (await run(here, job, tmp_path / "next-week", guarded))["progress"]["records"] == 3
    assert len((await asyncio.to_thread(read_back, guarded, orders))[0]) == 15


@pytest.mark.parametrize("writes", ["in one batch", "in transactions"])
async def test_after_a_filtered_redrive_only_the_other_dead_letters_wait(
    here: World, guarded: KafkaCluster, tmp_path: Path, writes: str
) -> None:
    name, orders, dlq = here.namespace, f"{here.namespace}.orders", f"{here.namespace}.dlq"
    await topic(here, orders, 1)
    await topic(here, dlq, 1)
    letters = {"topic": dlq, "format": "Connect"}
    key = await here.apply("ConsumerGroup", name, {"topics": [orders], "deadLetters": letters})
    now_ms = int(here.now.timestamp() * 1000)
    has_markers = writes == "in transactions"
    client = producer(guarded, **({"transactional.id": name} if has_markers else {"linger.ms": 1000}))
    if has_markers:
        client.init_transactions(PATIENCE)
    for number in range(14):
        is_garbage = number in (4, 9)
        headers = {
            "__connect.errors.topic": orders,
            "__connect.errors.partition": "0",
            "__connect.errors.exception.class.name": "shop.Garbage" if is_garbage else "shop.NoStock",
        }
        if has_markers:
            client.begin_transaction()
        at_ms = now_ms - (2 if is_garbage else 9) * HOUR_MS
        client.produce(dlq, b"%d" % number, b"garbage" if is_garbage else b"lamp", timestamp=at_ms, headers=headers)
        if has_markers:
            client.commit_transaction(PATIENCE)
    assert client.flush(PATIENCE) == 0
    offsets_each = 2 if has_markers else 1
    await scan_until(here, key, lambda _: total(here, "dead_letters") == 14 * offsets_each)

    source = {"deadLettersOf": name, "range": {"from": {"at": "Waiting"}}}
    waiting = {**redrive(name, "Connect", orders), "source": source}
    job = await here.apply("ReplayJob", "lamps", {**waiting, "select": {"key": {"exact": ["lamp"]}}})
    await here.settle(job)
    assert (await run(here, job, tmp_path / "lamps", guarded))["progress"]["records"] == 12
    await here.delete(job)
    ranges = {"0": "10-17,20-27" if has_markers else "5-8,10-13"}
    status = await scan_until(here, key, lambda status: status["deadLetters"].get("redrivenRanges") == ranges)
    assert (total(here, "dead_letters"), status["deadLetters"]["reasons"]) == (2 * offsets_each, ["shop.Garbage"])
    assert total(here, "dead_letter_age_seconds") == pytest.approx(here.now.timestamp() - now_ms / 1000 + 7200, abs=1)

    job = await here.apply("ReplayJob", "rest", waiting)
    await here.settle(job)
    done = await run(here, job, tmp_path / "rest", guarded)
    assert (done["plan"]["offsets"], done["progress"]["offsetsDone"]) == (2 * offsets_each, 2 * offsets_each)
    assert (done["progress"]["records"], "CopiedBefore" in done["plan"].get("warningCodes", ())) == (2, False)
    arrived = (await asyncio.to_thread(read_back, guarded, orders))[0]
    assert sorted(int(content[1]) for _, content in arrived) == list(range(14))
    await scan_until(here, key, lambda _: total(here, "dead_letters") == 0)


async def test_dismissed_dead_letters_no_longer_wait_but_remain_in_their_topic(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    name, orders, dlq = here.namespace, f"{here.namespace}.orders", f"{here.namespace}.dlq"
    await topic(here, orders, 1)
    await topic(here, dlq, 1)
    key = await here.apply("ConsumerGroup", name, {"topics": [orders], "deadLetters": {"topic": dlq}})
    now_ms = int(here.now.timestamp() * 1000)
    client = producer(guarded)
    headers = {"__connect.errors.topic": orders, "__connect.errors.partition": "0"}
    for hours in (9, 1, 3, 2):
        client.produce(dlq, b"%d" % hours, timestamp=now_ms - hours * HOUR_MS, headers=headers)
    assert client.flush(PATIENCE) == 0

    waiting = {"from": {"at": "Waiting"}}
    source = {"deadLettersOf": name, "range": {**waiting, "to": {"offset": 1}}}
    job = await here.apply("ReplayJob", "hopeless", {"mode": "Dismiss", "source": source})
    assert (await reach_phase(here, job, "Completed", restart=True))["plan"]["offsets"] == 1
    await here.delete(job)
    await scan_until(here, key, lambda status: status["deadLetters"].get("redriven") == {"0": 1})
    assert total(here, "dead_letters") == 3
    assert total(here, "dead_letter_age_seconds") == pytest.approx(3 * 3600, abs=PATIENCE)

    source = {"deadLettersOf": name, "range": waiting}
    job = await here.apply("ReplayJob", "the-rest", {**redrive(name, "Connect", orders), "source": source})
    await here.settle(job)
    assert (await run(here, job, tmp_path, guarded))["progress"]["records"] == 3
    assert len((await asyncio.to_thread(read_back, guarded, dlq))[0]) == 4


async def command(here: World, kubeconfig: Path, key: Key, *words: str) -> str:
    """Output of a command, while an operator looks after a group."""
    arguments = ["-c", "from sluice.cli.main import app; app()", *words, "-n", here.namespace]
    environment = {**os.environ, "KUBECONFIG": str(kubeconfig), "COLUMNS": "120"}
    process = await asyncio.create_subprocess_exec(sys.executable, *arguments, env=environment, stdout=PIPE)
    ended = asyncio.create_task(process.communicate())
    while not (await asyncio.wait([ended], timeout=0.5))[0]:
        await here.settle(key)
    assert process.returncode == 0
    return ended.result()[0].decode()


def work(consumer: ShareConsumer, deliveries: Counter[bytes], until_there: Mapping[bytes, int]) -> None:
    """Accept all records but two: one is rejected, and one is released each time."""
    verdicts = {b"rejected": AcknowledgeType.REJECT, b"released": AcknowledgeType.RELEASE}
    end = datetime.now(UTC) + timedelta(seconds=PATIENCE)
    while deliveries != Counter(until_there):
        assert datetime.now(UTC) < end, deliveries
        for record in consumer.poll(0.1):
            value = record.value() or b""
            deliveries[value] += 1
            consumer.acknowledge(record, verdicts.get(value, AcknowledgeType.ACCEPT))
        consumer.commit_sync()


async def test_a_share_group_follows_the_start_position_and_delivery_limit_in_its_spec_and_is_redriven(
    here: World, guarded: KafkaCluster, kubeconfig: Path, tmp_path: Path
) -> None:
    name, jobs, dlq = here.namespace, f"{here.namespace}.jobs", f"dlq.{here.namespace}"
    await topic(here, jobs, 1)
    await here.admin.create_topics([NewTopic(dlq, 1, 1, (*KEEP, LETTERS))])
    await visible(here, dlq, 1)
    await asyncio.to_thread(produce, guarded, jobs, 3, 1357002000000)
    spec = {
        "topics": [jobs],
        "startPosition": {"from": "Latest"},
        "type": "Share",
        "share": {"deliveryCountLimit": 2, "lockDuration": "45s", "maxLocks": 100},
        "deadLetters": {"topic": dlq, "maxRecords": 0},
        "lagObjective": {"maxRecords": 2},
    }
    key = await here.apply("ConsumerGroup", name, spec)
    await scan_until(here, key, lambda status: status.get("partitions") == {jobs: 1})
    assert await here.condition(key, APPLIED) == ("True", "Applied")
    settings = {
        "share.auto.offset.reset": "earliest",
        "share.delivery.count.limit": "2",
        "share.record.lock.duration.ms": "45000",
        "share.partition.max.record.locks": "100",
        "share.isolation.level": "read_committed",
        "errors.deadletterqueue.topic.name": dlq,
    }
    await has_settings(here, name, settings)

    client = producer(guarded)
    for value in (b"released", b"good", b"rejected", b"good"):
        client.produce(jobs, value)
    assert client.flush(PATIENCE) == 0
    await scan_until(here, key, lambda _: total(here, "lag_records") == 4)
    assert await here.condition(key, "LagWithinObjective") == ("False", "Lagging")

    config = {"bootstrap.servers": guarded.bootstrap, "group.id": name, "client.id": "worker-1"}
    deliveries: Counter[bytes] = Counter()
    with ShareConsumer({**config, "share.acknowledgement.mode": "explicit"}) as consumer:
        consumer.subscribe([jobs])
        await asyncio.to_thread(work, consumer, deliveries, {b"good": 2, b"rejected": 1, b"released": 2})
        status = await scan_until(
            here, key, lambda _: (total(here, "lag_records"), total(here, "dead_letters")) == (0, 2)
        )
        shown = await command(here, kubeconfig, key, "group", "show", name)
        assert "1 member, protocol share" in shown
        assert "worker-1" in shown
        assert f"2 records are waiting in {dlq} (2 of them arrived in the last hour)" in shown
        (tmp_path / "client.json").write_text(f'{{"bootstrap.servers": "{guarded.bootstrap}"}}')
        shown = await command(here, kubeconfig, key, "group", "show", name, "--config", str(tmp_path / "client.json"))
        assert "1 member, protocol share" in shown
        assert "0 offsets in 1 partition" in shown
        assert sorted(status["deadLetters"]["reasons"]) == [
            "Offset delivery count exceeded the threshold.",
            "Offset rejected by client.",
        ]
        assert await here.condition(key, WITHIN) == ("False", "TooManyDeadLetters")
        flags = ("--cluster", "demo", "--dead-letters-of", name, "--accept-reordering", "--yes")
        await command(here, kubeconfig, key, "replay", "create", "again", *flags)
        await run(here, Key("ReplayJob", name, "again"), tmp_path, guarded)
        await asyncio.to_thread(work, consumer, deliveries, {b"good": 2, b"rejected": 2, b"released": 4})

    await here.admin.alter_group_config(name, {"share.isolation.level": "read_uncommitted"})
    await here.apply("ConsumerGroup", name, {"topics": [jobs], "type": "Share", "startPosition": {"from": "Client"}})
    await here.settle(key)
    await has_settings(here, name, COMMITTED)
    await here.admin.alter_group_config(name, {"share.delivery.count.limit": "3"})
    await here.settle(key)
    await has_settings(here, name, {"share.delivery.count.limit": "3"} | COMMITTED)
    assert total(here, "dead_letters") is None
    assert "deadLetters" not in await here.status(key)


async def test_settings_that_kafka_rejects_or_would_ignore_are_reported_and_the_others_are_applied(here: World) -> None:
    name = here.namespace
    await topic(here, name, 1)
    await topic(here, f"dlq.{name}", 1)
    spec = {"topics": [name], "type": "Share", "share": {"lockDuration": "1s", "deliveryCountLimit": 3}}
    key = await here.apply("ConsumerGroup", name, {**spec, "deadLetters": {"topic": f"dlq.{name}"}})
    await here.settle(key)
    assert await here.condition(key) == ("False", "DeadLettersDropped")
    told = await message(here, key, APPLIED)
    assert 'set errors.deadletterqueue.group.enable: "true"' in told
    assert "spec.share.lockDuration isn't applied" in told
    assert "15000" in told
    await here.apply("ConsumerGroup", name, {**spec, "deadLetters": {"topic": name + ".dlq"}})
    await here.settle(key)
    assert "doesn't start with 'dlq.'" in await message(here, key, APPLIED)
    await here.apply("ConsumerGroup", name, spec)
    await here.settle(key)
    await has_settings(
        here, name, {"share.auto.offset.reset": "earliest", "share.delivery.count.limit": "3"} | COMMITTED
    )


async def test_an_object_whose_type_differs_from_its_kafka_group_is_rejected(here: World) -> None:
    await topic(here, here.namespace, 1)
    plain, shared = {"topics": [here.namespace]}, {"topics": [here.namespace], "type": "Share"}
    for name, first, then, words in (("a", plain, shared, "isn't a share"), ("b", shared, plain, "is a share group")):
        group = {"groupId": f"{here.namespace}.{name}"}
        key = await here.apply("ConsumerGroup", name, {**first, **group})
        await here.settle(key)
        with pytest.raises(KubeError, match="type can't be changed"):
            await here.apply("ConsumerGroup", name, {**then, **group})
        await here.delete(key)
        await here.apply("ConsumerGroup", name, {**then, **group})
        refused = (await here.reconcile(key))[key]
        assert isinstance(refused, UserError)
        assert words in refused.message


@pytest.mark.parametrize(
    ("kind", "spec", "words"),
    [
        ("ConsumerGroup", {"topics": ["a"], "deadLetters": {"topic": "sluice-audit"}}, "reserved"),
        (
            "ConsumerGroup",
            {"topics": ["a"], "type": "Share", "deadLetters": {"topic": "d", "format": "Spring"}},
            "Kafka",
        ),
        ("ConsumerGroup", {"topics": ["a"], "share": {"maxLocks": 100}}, "set type: Share"),
        ("ConsumerGroup", {"topics": ["a"], "type": "Share", "snapshots": {}}, "has no committed offsets"),
        ("ReplayJob", {"source": {"deadLettersOf": "g"}, "target": {"topic": "b"}}, "only in mode Redrive"),
        ("ReplayJob", {**redrive("g", "Spring", "a"), "source": {"deadLettersOf": "g", "topic": "d"}}, "one of them"),
    ],
)
async def test_conflicting_fields_are_rejected(here: World, kind: str, spec: Any, words: str) -> None:
    with pytest.raises(KubeError, match=words):
        await here.apply(kind, "wrong", spec)
