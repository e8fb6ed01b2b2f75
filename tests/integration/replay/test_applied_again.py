"""A ReplayJob that is applied again as its messages advise, on a real API server and a real Kafka: each record once."""

import asyncio
import json
from pathlib import Path
from typing import Any

from harness.integration.groups import visible
from harness.integration.replay import (
    JANUARY_2013,
    KEEP,
    arrived,
    fill,
    producer,
    read_back,
    records,
    smaller,
)
from harness.integration.replay_world import apply, pod, reach_phase, started, topics
from harness.integration.waiting import eventually_equals
from harness.integration.world import World
from harness.servers.kafka import KafkaCluster
from harness.waiting import PATIENCE
from sluice.api.objects import Key
from sluice.plan.kafka_types import NewTopic
from sluice.plan.warnings.warning_codes import WarningCode
from tests.support.plan_warnings import texts_of


async def delete(here: World, key: Key) -> None:
    await here.delete(key)
    await here.settle(key)


async def copy(here: World, key: Key, folder: Path, kafka: KafkaCluster) -> dict[str, Any]:
    """Have a worker do all of it."""
    await started(here, key)
    code, summary = await asyncio.to_thread((await pod(here, key, folder, kafka)).run)
    assert code == 0, summary
    return await reach_phase(here, key, "Completed")


async def test_following_the_message_after_an_expression_error_copies_the_remaining_records(
    outside: World, kafka: KafkaCluster, tmp_path: Path
) -> None:
    source, target = await topics(outside, 1)
    values = [json.dumps({} if number == 4_000 else {"amount": number}).encode() for number in range(6_000)]
    client = producer(kafka, **{"batch.num.messages": 100})
    for number, value in enumerate(values):
        client.produce(source, value=value, timestamp=JANUARY_2013 + number)
        client.poll(0)
    assert await asyncio.to_thread(client.flush, PATIENCE) == 0
    select = {"value": {"cel": "value.amount >= 0"}}
    key = await apply(outside, source, target, select=select, ordering="AcceptReordering")
    await started(outside, key)
    replay = await pod(outside, key, tmp_path / "fails", kafka)
    smaller(replay, transaction_bytes=4_000, buffer_bytes=20_000, fetch_bytes=5_000, request_bytes=5_000)
    code, summary = await asyncio.to_thread(replay.run)
    assert (code, summary["code"]) == (16, "INVALID"), summary
    assert "apply it again with spec.select.value.onError: Exclude or Include" in summary["error"]
    (stopped,) = (await asyncio.to_thread(replay.positions)).values()
    assert 0 < stopped.offset <= 4_000
    await delete(outside, key)

    other = {"value": {"cel": "has(value.amount)"}}
    key = await apply(outside, source, target, select=other, ordering="AcceptReordering")
    refused = await reach_phase(outside, key, "Refused")
    assert f"copied {stopped.offset:,} of 6,000 offsets" in refused["conditions"][0]["message"]
    await delete(outside, key)

    select["value"]["onError"] = "Exclude"
    key = await apply(outside, source, target, select=select, ordering="AcceptReordering")
    await copy(outside, key, tmp_path / "excludes", kafka)
    found = records(await asyncio.to_thread(read_back, kafka, target))[0]
    assert [seen[1] for seen in found] == values[:4_000] + values[4_001:]


async def test_a_larger_range_copies_the_rest_and_a_recreated_target_needs_another_run_id(
    outside: World, kafka: KafkaCluster, tmp_path: Path
) -> None:
    source, target = await topics(outside, 2)
    await asyncio.to_thread(fill, kafka, source, 400, 2)
    part, accepted = {"topic": source, "range": {"to": {"offset": 50}}}, {"ordering": "AcceptReordering"}
    key = await outside.apply("ReplayJob", "replay", {"source": part, "target": {"topic": target}, **accepted})
    assert (await copy(outside, key, tmp_path / "part", kafka))["progress"]["records"] == 100
    await delete(outside, key)
    key = await apply(outside, source, target, **accepted)
    assert (await copy(outside, key, tmp_path / "rest", kafka))["progress"]["records"] == 300
    await asyncio.to_thread(arrived, kafka, source, target)
    await delete(outside, key)

    assert (await outside.admin.delete_topics([target]))[target] is None
    key = await apply(outside, source, target, **accepted)
    await eventually_equals(lambda: outside.admin.describe_topics([target]), {})
    assert (await outside.admin.create_topics([NewTopic(target, 2, 1, KEEP)]))[target] is None
    await visible(outside, target, 2)
    refused = await reach_phase(outside, key, "Refused")
    message = refused["conditions"][0]["message"]
    assert f"topic {target} was deleted and created again since" in message
    assert "delete this ReplayJob and apply it with another spec.runId" in message
    await delete(outside, key)
    key = await apply(outside, source, target, runId="again", **accepted)
    assert (await copy(outside, key, tmp_path / "again", kafka))["progress"]["records"] == 400
    await asyncio.to_thread(arrived, kafka, source, target)
    await delete(outside, key)

    key = await apply(outside, source, target, "another-name", dryRun=True, **accepted)
    (told,) = texts_of(await reach_phase(outside, key, "Refused"), WarningCode.COPIED_BEFORE)
    assert f"{outside.namespace}/replay (runId again) copied 400 of these offsets to {target} by" in told
