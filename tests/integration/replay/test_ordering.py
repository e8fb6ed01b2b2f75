"""A ReplayJob skips records that would overwrite newer values. Its workers have only their own ACLs."""

import asyncio
from pathlib import Path

from harness.integration.replay import JANUARY_2013, fill, producer, read_back
from harness.integration.replay_world import (
    acls,
    pod,
    reach_phase,
    run_of,
    started,
    topics,
)
from harness.integration.waiting import eventually
from harness.integration.world import World
from harness.scenarios.kafka import Content
from harness.servers.kafka import KafkaCluster
from harness.waiting import PATIENCE
from sluice.journal.group_snapshots import snapshot_key
from sluice.journal.ledger import Ledger
from sluice.journal.rewind_ledger import RewindLedger
from sluice.plan.group.snapshot import Snapshot
from sluice.plan.kafka_types import TopicPartition


async def test_the_last_value_of_each_key_is_copied_to_a_compacted_topic_unless_the_target_has_a_newer_value(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    """From where a group was, and in one partition since a while ago."""
    # Compacted it would be midway: records are of 2013, so that the first marker of a transaction begins a new segment.
    never = {"min.compaction.lag.ms": str(10**15)}
    source, target = await topics(here, **{"cleanup.policy": "compact"}, **never)
    await asyncio.to_thread(fill, guarded, source, 2000, 2)
    client = producer(guarded)
    client.produce(target, key=b"key-2", value=b"newer", partition=0, timestamp=JANUARY_2013 + 10**6)
    client.produce(target, key=b"key-4", value=b"older", partition=0, timestamp=JANUARY_2013)
    assert client.flush(PATIENCE) == 0
    described = (await here.admin.describe_topics([source]))[source]
    before = Snapshot(
        name="before",
        group="billing",
        taken_at="then",
        topic_ids={source: described.id},
        positions={TopicPartition(source, 0): 400},
    )
    await RewindLedger(Ledger(here.admin, lambda: None)).store_snapshot(snapshot_key(here.namespace, "before"), before)
    spec = {
        "source": {
            "topic": source,
            "range": {
                "from": {"snapshot": "before"},
                "overrides": [{"partition": 1, "from": {"ago": "200000h"}, "to": {"offset": 900}}],
            },
        },
        "target": {"topic": target},
        "select": {"latestPerKey": True},
        "ordering": "SkipSuperseded",
    }
    key = await here.apply("ReplayJob", "replay", spec)
    status = await started(here, key, restart=True)
    first, second = status["plan"]["partitions"]
    assert (first["start"], first["end"], first.get("fromTime")) == (400, 1000, None)
    assert (second["start"], second["end"]) == (0, 900)
    assert second["fromTime"]
    _, name = run_of(here, key)

    async def may_read_the_target() -> bool:
        return ("Topic", target, "Read") in {(a.resource, a.name, a.operation) for a in await acls(here.admin, name)}

    await eventually(may_read_the_target)
    replay = await pod(here, key, tmp_path, guarded)
    code, summary = await asyncio.to_thread(replay.run)
    assert code == 0, summary
    status = await reach_phase(here, key, "Completed", restart=True)
    found = {partition: [seen for _, seen in of] for partition, of in read_back(guarded, source).items()}
    expected = [latest(found[0][400:]), latest(found[1][:900])]
    expected[0] = [seen for seen in expected[0] if seen[0] != b"key-2"]
    copied = read_back(guarded, target)
    assert [seen for _, seen in copied[0]][2:] == expected[0]
    assert [seen for _, seen in copied[1]] == expected[1]
    progress = status["progress"]
    records = sum(map(len, expected))
    assert (progress["records"], progress["superseded"], progress["filtered"]) == (records, 1, 1500 - records - 1)


def latest(some: list[Content]) -> list[Content]:
    """The last of each key, in order."""
    last = {seen[0]: place for place, seen in enumerate(some) if seen[0] is not None}
    return [some[place] for place in sorted(last.values())]
