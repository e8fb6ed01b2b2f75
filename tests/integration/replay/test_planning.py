"""The plan of a ReplayJob, with its warnings and rejections, on a real API server and a real Kafka."""

import asyncio
import threading
from pathlib import Path

import pytest

from harness.integration.replay import (
    JANUARY_2013,
    KEEP,
    fill,
    producer,
    read_back,
    records,
)
from harness.integration.replay_world import (
    apply,
    job_of,
    pod,
    reach_phase,
    started,
    topics,
)
from harness.integration.waiting import eventually
from harness.integration.world import World
from harness.servers.kafka import KafkaCluster
from harness.waiting import PATIENCE
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import WaitingError
from sluice.journal.ledger import TOPIC as LEDGER
from sluice.kube.errors import InvalidError
from sluice.plan.kafka_types import NewTopic
from sluice.plan.replay.ledger_key import RUN_PREFIX
from sluice.plan.warnings.warning_codes import WarningCode
from tests.support.plan_warnings import texts_of


async def test_a_time_range_is_frozen_as_offsets(outside: World, kafka: KafkaCluster, tmp_path: Path) -> None:
    source, target = await topics(outside, 1)
    await asyncio.to_thread(fill, kafka, source, 5000)
    bounds = {"from": {"time": "2013-01-01T00:26:41Z"}, "to": {"time": "2013-01-01T00:26:43Z"}}
    shortcut = {"readToEnd": False, "latenessSeconds": 1}
    spec = {"source": {"topic": source, "range": bounds | shortcut}, "target": {"topic": target}}
    key = await outside.apply("ReplayJob", "month", spec)
    status = await started(outside, key)
    assert status["plan"]["partitions"] == [{"partition": 0, "start": 1000, "end": 4000, "shard": 0}]
    replay = await pod(outside, key, tmp_path, kafka)
    code, summary = await asyncio.to_thread(replay.run)
    assert (code, summary["records"]) == (0, 2000)
    low = JANUARY_2013 + 1000
    seen = records(await asyncio.to_thread(read_back, kafka, target))[0]
    assert [record[2] for record in seen] == list(range(low, low + 2000))


async def test_a_dry_run_creates_a_plan_and_copies_nothing(outside: World, kafka: KafkaCluster) -> None:
    source, target = await topics(outside, 1, **{"retention.ms": "86400000", "compression.type": "zstd"})
    await asyncio.to_thread(fill, kafka, source, 100)
    key = await apply(outside, source, target, dryRun=True, accept=["ShortRetention"])
    status = await reach_phase(outside, key, "Planned")
    assert "2013-01-01" in texts_of(status, WarningCode.SHORT_RETENTION)[0]
    assert "zstd" in texts_of(status, WarningCode.RECOMPRESSED)[0]
    expected = status["estimate"]
    assert (expected["records"], expected["lookedAt"], expected["seconds"]) == (100, 100, 1)
    assert expected["bytes"] > 0
    assert (expected["samples"][0]["partition"], expected["samples"][0]["offset"]) == (0, 0)
    await outside.settle(key)
    assert (await job_of(outside, key))[1] is None
    assert (await outside.body(key))["metadata"].get("finalizers") is None


async def test_warnings_cover_only_the_range_and_not_the_complete_log(outside: World, kafka: KafkaCluster) -> None:
    source, target = f"{outside.namespace}.source", f"{outside.namespace}.target"
    early = (*KEEP, ("message.timestamp.after.max.ms", str(10**15)))
    strict = (("retention.ms", "86400000"), ("message.timestamp.after.max.ms", "3600000"))
    await outside.admin.create_topics([NewTopic(source, 1, 1, early), NewTopic(target, 1, 1, strict)])
    now = int(outside.now.timestamp() * 1000)
    for time in (JANUARY_2013, now, now + 86_400_000):  # a batch each
        client = producer(kafka)
        client.produce(source, value=b"x", partition=0, timestamp=time)
        client.flush(PATIENCE)

    async def warnings(name: str, start: int, end: int) -> str:
        range_ = {"from": {"offset": start}, "to": {"offset": end}}
        spec = {"source": {"topic": source, "range": range_}, "target": {"topic": target}, "dryRun": True}
        key = await outside.apply("ReplayJob", name, spec | {"accept": ["ShortRetention"]})
        return " ".join((await reach_phase(outside, key, "Planned"))["plan"].get("warnings", ()))

    assert "records are dated 2013-01-01" in await warnings("old", 0, 2)
    present = await warnings("present", 1, 2)
    assert "records are dated" not in present
    assert "max.ms" not in present
    assert "message.timestamp.after.max.ms" in await warnings("future", 1, 3)


async def test_sluices_own_topics_are_rejected_as_targets(outside: World) -> None:
    with pytest.raises(InvalidError, match="choose another target"):
        await apply(outside, "source", LEDGER)


async def test_a_replay_waits_for_missing_topics(outside: World) -> None:
    key = await apply(outside, "nowhere", "nowhere-else")
    outcome = (await outside.reconcile(key))[key]
    assert isinstance(outcome, WaitingError)
    assert outcome.reason is Reason.TOPIC_NOT_FOUND


async def test_a_missing_target_is_reported_and_no_worker_starts(outside: World) -> None:
    source, _ = await topics(outside)
    key = await apply(outside, source, "no-such-topic")
    outcome = (await outside.reconcile(key))[key]
    assert isinstance(outcome, WaitingError)
    assert outcome.reason is Reason.TOPIC_NOT_FOUND
    assert "no-such-topic" in outcome.message
    assert await outside.kube.list("batch/v1", "Job", outside.namespace) == []


@pytest.mark.parametrize("live", [True, False])
async def test_targets_that_have_active_producers_or_are_compacted_are_rejected(
    outside: World, kafka: KafkaCluster, live: bool
) -> None:
    config = {} if live else {"cleanup.policy": "compact"}
    source, target = await topics(outside, 1, **config)
    await asyncio.to_thread(fill, kafka, source, 10)
    if live:
        client = producer(kafka, **{"enable.idempotence": True})
        client.produce(target, value=b"now", partition=0)
        client.flush(PATIENCE)
    else:
        await asyncio.to_thread(fill, kafka, target, 1, start=1)
    key = await apply(outside, source, target)
    status = await reach_phase(outside, key, "Refused")
    message = next(c["message"] for c in status["conditions"] if c["type"] == "Ready")
    assert "AcceptReordering" in message
    assert ("written to" in message) is live
    other = await apply(outside, source, target, name="accepted", ordering="AcceptReordering")
    assert (await started(outside, other))["phase"] == "Running"


async def test_a_compacted_target_under_a_hold_is_rejected(outside: World, kafka: KafkaCluster) -> None:
    source, target = await topics(outside, 1, **{"cleanup.policy": "compact"})
    await asyncio.to_thread(fill, kafka, source, 10)
    await asyncio.to_thread(fill, kafka, target, 1, start=1)
    await outside.settle(await outside.apply("RetentionHold", "case", {"topics": [target], "reason": "case 1"}))

    async def is_held() -> bool:
        config = (await outside.admin.describe_topic_configs({target: ["cleanup.policy"]}))[target]
        return not config["cleanup.policy"].value

    await eventually(is_held)
    status = await reach_phase(outside, await apply(outside, source, target), "Refused")
    assert "is compacted" in next(c["message"] for c in status["conditions"] if c["type"] == "Ready")


async def test_a_producer_that_writes_old_timestamps_every_few_seconds_counts_as_active(
    outside: World, kafka: KafkaCluster
) -> None:
    source, target = await topics(outside, 1)
    await asyncio.to_thread(fill, kafka, source, 10)
    client, done = producer(kafka, **{"enable.idempotence": True}), threading.Event()

    def depart() -> None:
        client.produce(target, value=b"departs", partition=0, timestamp=JANUARY_2013)
        client.flush(PATIENCE)

    def go_on() -> None:
        while not done.wait(3):
            depart()

    await asyncio.to_thread(depart)
    departing = asyncio.create_task(asyncio.to_thread(go_on))
    try:
        key = await apply(outside, source, target)
        status = await reach_phase(outside, key, "Refused")
    finally:
        done.set()
        await departing
    message = next(c["message"] for c in status["conditions"] if c["type"] == "Ready")
    assert f"topic {target} is being written to" in message
    assert "wrote to partition 0 between" in message


async def test_replays_into_the_same_target_run_in_parallel(outside: World, kafka: KafkaCluster) -> None:
    source, target = await topics(outside, 1)
    await asyncio.to_thread(fill, kafka, source, 10)
    other, done = producer(kafka, **{"transactional.id": f"{RUN_PREFIX}{target}-0"}), threading.Event()

    def copy() -> None:
        other.init_transactions(30)
        while not done.is_set():
            other.begin_transaction()
            other.produce(target, value=b"old", partition=0, timestamp=JANUARY_2013)
            other.commit_transaction(30)

    copying = asyncio.create_task(asyncio.to_thread(copy))
    try:
        key = await apply(outside, source, target)
        assert (await started(outside, key))["phase"] == "Running"
    finally:
        done.set()
        await copying


async def test_an_empty_range_completes_immediately(outside: World) -> None:
    source, target = await topics(outside)
    key = await apply(outside, source, target)
    status = await reach_phase(outside, key, "Completed")
    assert status["progress"]["records"] == 0
    assert (await job_of(outside, key))[1] is None
