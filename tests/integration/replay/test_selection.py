"""The selection of records within a range, from the manifest to the copies, on a real API server and Kafka."""

import asyncio
import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from kafka.partitioner.default import murmur2

from harness.integration.replay import KEEP, fill, read_back, records
from harness.integration.replay_world import apply, pod, reach_phase, started, topics
from harness.integration.world import World
from harness.scenarios.kafka import Content
from harness.servers.kafka import KafkaCluster
from sluice.plan.kafka_types import NewTopic


async def replayed(
    here: World, guarded: KafkaCluster, folder: Path, source: str, target: str, **spec: Any
) -> dict[str, Any]:
    """The status of a replay that a worker has run to its end."""
    key = await apply(here, source, target, name=folder.name, **spec)
    await started(here, key)
    code, summary = await asyncio.to_thread((await pod(here, key, folder, guarded)).run)
    assert code == 0, summary
    return await reach_phase(here, key, "Completed")


def in_share(key: bytes) -> bool:
    """Whether a key is in the share from 20 to 50 per cent."""
    return 20 <= (murmur2(key) & 0xFFFFFFFF) * 100 // 2**32 < 50


@pytest.mark.parametrize(
    ("asked", "taken"),
    [
        ({"exact": ["key-3", "key-7", "nobody"]}, lambda key: key in (b"key-3", b"key-7")),
        ({"prefix": ["key-1", "key-2"]}, lambda key: key.startswith((b"key-1", b"key-2"))),
        ({"regex": "^key-[0-4]*5$"}, lambda key: re.fullmatch(rb"key-[0-4]*5", key) is not None),
        ({"hashRange": {"from": 20, "to": 50}}, in_share),
    ],
    ids=lambda asked: next(iter(asked)) if isinstance(asked, dict) else "",
)
async def test_keys_are_selected_by_value_by_pattern_and_by_sampling(
    here: World, guarded: KafkaCluster, tmp_path: Path, asked: dict[str, Any], taken: Callable[[bytes], bool]
) -> None:
    source, target = await topics(here)
    await asyncio.to_thread(fill, guarded, source, 2000, 2)
    status = await replayed(here, guarded, tmp_path / "taken", source, target, select={"key": asked})
    before = records(await asyncio.to_thread(read_back, guarded, source))
    expected = {part: [seen for seen in of if seen[0] is not None and taken(seen[0])] for part, of in before.items()}
    found = records(await asyncio.to_thread(read_back, guarded, target))
    assert found == {part: of for part, of in expected.items() if of}
    copied = sum(map(len, found.values()))
    assert 0 < copied < 2000
    assert (status["progress"]["records"], status["progress"]["filtered"]) == (copied, 2000 - copied)


async def test_records_that_a_replay_wrote_can_be_excluded_from_another_replay(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    source, live = await topics(here, 1)
    last = f"{here.namespace}.last"
    await here.admin.create_topics([NewTopic(last, 1, 1, KEEP)])
    await asyncio.to_thread(fill, guarded, source, 300)
    await asyncio.to_thread(fill, guarded, live, 200)
    own: list[Content] = records(await asyncio.to_thread(read_back, guarded, live))[0]
    await replayed(here, guarded, tmp_path / "first", source, live, provenance="Headers", ordering="AcceptReordering")
    assert len(records(await asyncio.to_thread(read_back, guarded, live))[0]) == 500
    status = await replayed(here, guarded, tmp_path / "second", live, last, excludeReplayed=True)
    assert records(await asyncio.to_thread(read_back, guarded, last))[0] == own
    assert status["progress"]["filtered"] == 300
