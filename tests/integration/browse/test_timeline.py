"""Timelines of topics in a real Kafka, compared with the timestamps that confluent-kafka has written."""

import asyncio
import json
import uuid
from collections import Counter
from collections.abc import AsyncIterator, Iterable, Sequence
from pathlib import Path
from typing import Any, cast

import pytest
from confluent_kafka import Producer
from typer.testing import CliRunner

from harness.integration.replay import KEEP, wait_for_leaders
from harness.integration.waiting import eventually
from harness.servers.kafka import KafkaCluster
from sluice.api.objects import Key
from sluice.api.replay_plan import ReplayPlan
from sluice.browse import timeline_marks
from sluice.browse.session import BrowseError, KafkaSession
from sluice.browse.timeline import read_timeline
from sluice.cli.main import app
from sluice.journal import group_snapshots, ledger
from sluice.journal.audit import AuditLog
from sluice.journal.audit_entries import AuditFact, AuditRecord
from sluice.journal.rewind_ledger import RewindEntry, RewindLedger, RewindState
from sluice.kafka.settings import ConnectionSettings
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError
from sluice.plan.browse.timeline import TopicTimeline
from sluice.plan.group.snapshot import Snapshot
from sluice.plan.kafka_types import NewTopic, TopicPartition
from sluice.plan.replay.rewind.new_group_offsets import PositionMove, RewindPlan
from sluice.plan.times import FIRST_TIME

START, MINUTE, HOUR = 1_359_676_800_000, 60_000, 3_600_000
"""The first of February 2013."""
UNEVEN = [START + hour * HOUR + n * 1000 for hour in range(24) for n in range(hour % 5 * 40)]


@pytest.fixture
async def session(kafka: KafkaCluster) -> AsyncIterator[KafkaSession]:
    opened = KafkaSession(ConnectionSettings(bootstrap_servers=(kafka.bootstrap,)), "the tester")
    yield opened
    await opened.close()


async def make_topic(session: KafkaSession, partitions: int) -> str:
    name = f"timeline-{uuid.uuid4().hex[:8]}"
    await session.admin.create_topics([NewTopic(name, partitions, 1, KEEP)])
    await wait_for_leaders(session.admin, {name: partitions})
    return name


def write(kafka: KafkaCluster, topic: str, times: Iterable[int], partitions: int = 1, transaction: int = 0) -> None:
    """Write records in turn to the partitions, and commit after each ``transaction`` of them."""
    own = {"transactional.id": topic} if transaction else {}
    producer = Producer({"bootstrap.servers": kafka.bootstrap, "batch.num.messages": 200, **own})
    producer.list_topics(topic)
    if transaction:
        producer.init_transactions()
        producer.begin_transaction()
    for number, time in enumerate(times):
        if transaction and number and number % transaction == 0:
            producer.commit_transaction()
            producer.begin_transaction()
        producer.produce(topic, b"x" * 200, partition=number % partitions, timestamp=time)
    if transaction:
        producer.commit_transaction()
    assert producer.flush(30) == 0


async def read(session: KafkaSession, topic: str, start: int | None = None, end: int | None = None) -> TopicTimeline:
    return await read_timeline(None, session, "default", topic, start, end, 40)


async def wait_for_markers(session: KafkaSession, topic: str) -> None:
    """Wait until both partitions have the last commit marker, which Kafka writes after it has answered."""
    places = [TopicPartition(topic, 0), TopicPartition(topic, 1)]

    async def is_stable() -> bool:
        return await session.admin.stable_offsets(places) == await session.admin.latest_offsets(places)

    await eventually(is_stable, "the commit markers")


def count_truly(found: TopicTimeline, times: Sequence[int]) -> list[int]:
    counted = Counter((time - found.edges[0]) // (found.edges[1] - found.edges[0]) for time in times)
    return [counted[index] for index in range(len(found.counts))]


async def test_each_bar_of_fifty_partitions_has_exactly_its_records(kafka: KafkaCluster, session: KafkaSession) -> None:
    topic = await make_topic(session, 50)
    write(kafka, topic, UNEVEN, 50)
    whole, part = await read(session, topic), await read(session, topic, START + HOUR, START + 2 * HOUR)
    assert (whole.method, whole.complete, sum(whole.counts)) == ("lookup", True, len(UNEVEN))
    assert whole.counts == count_truly(whole, UNEVEN)
    assert (sum(part.counts), part.counts) == (40, count_truly(part, UNEVEN))


@pytest.mark.parametrize("transaction", [400, 10_000])
async def test_old_records_between_commit_markers_of_today_are_drawn_at_their_own_times(
    kafka: KafkaCluster, session: KafkaSession, transaction: int
) -> None:
    topic = await make_topic(session, 2)
    write(kafka, topic, UNEVEN, 2, transaction)
    await wait_for_markers(session, topic)
    found = await read(session, topic)
    assert (found.method, found.complete, found.edges[-1]) == ("read", True, START + 24 * HOUR)
    markers = [drawn - true for drawn, true in zip(found.counts, count_truly(found, UNEVEN), strict=True)]
    assert set(markers) <= {0, 1, 2}
    assert any("fewer records than offsets" in note for note in found.notes)


async def test_a_record_with_a_future_timestamp_does_not_shift_later_records_to_its_bar(
    kafka: KafkaCluster, session: KafkaSession
) -> None:
    topic, times = await make_topic(session, 1), [START, START + 30 * HOUR, *UNEVEN]
    write(kafka, topic, times)
    for found in await read(session, topic), await read(session, topic, START + 3 * HOUR, START + 9 * HOUR):
        assert (found.method, found.counts) == ("read", count_truly(found, times))


async def test_the_bars_of_a_large_topic_with_misleading_timestamps_are_estimated_and_marked_so(
    kafka: KafkaCluster, session: KafkaSession
) -> None:
    topic, times = await make_topic(session, 2), range(START, START + 24 * HOUR, 1200)
    write(kafka, topic, times, 2, 20_000)
    await wait_for_markers(session, topic)
    for found in await read(session, topic), await read(session, topic, START + 20 * HOUR, START + 21 * HOUR):
        assert (found.method, found.complete) == ("sampled", False)
        assert found.counts == pytest.approx(count_truly(found, times), rel=0.15)
        assert any("estimated" in note for note in found.notes)


async def test_an_empty_topic_has_no_bars_and_a_missing_one_is_rejected(session: KafkaSession) -> None:
    found = await read(session, await make_topic(session, 2))
    assert (found.counts, found.complete) == ([], True)
    with pytest.raises(BrowseError, match="doesn't exist"):
        await read(session, "timeline-missing")


async def test_a_partition_without_timestamps_is_reported_as_left_out(
    kafka: KafkaCluster, session: KafkaSession
) -> None:
    topic = await make_topic(session, 2)
    write(kafka, topic, [START, -1], 2)
    found = await read(session, topic)
    assert (found.counts, found.complete) == ([1], False)
    assert found.notes[0].startswith("Partition 1 is left out")


async def test_an_open_transaction_is_reported_and_not_counted(kafka: KafkaCluster, session: KafkaSession) -> None:
    topic = await make_topic(session, 1)
    write(kafka, topic, [START, START + HOUR // 2])
    producer = Producer({"bootstrap.servers": kafka.bootstrap, "transactional.id": topic})
    producer.init_transactions()
    producer.begin_transaction()
    producer.produce(topic, b"x", timestamp=START + HOUR)
    producer.flush(30)
    found = await read(session, topic)
    producer.abort_transaction()
    assert (found.counts[0], found.counts[-1], sum(found.counts)) == (1, 1, 2)
    assert any("open transaction" in note for note in found.notes)


async def test_groups_snapshots_and_replays_without_objects_are_marked(
    kafka: KafkaCluster, session: KafkaSession
) -> None:
    assert (timeline_marks.LEDGER, timeline_marks.SNAPSHOTS) == (ledger.TOPIC, group_snapshots.TOPIC)
    topic, admin, at = await make_topic(session, 1), session.admin, "2026-01-01T00:00:00Z"
    write(kafka, topic, range(START, START + 24 * HOUR, MINUTE))
    place, ids = TopicPartition(topic, 0), {topic: (await admin.describe_topics([topic]))[topic].id}
    await admin.alter_group_offsets(topic, {place: 20 * 60})
    snapshot = Snapshot(
        name=f"{topic}-20260101t000000z", group=topic, taken_at=at, topic_ids=ids, positions={place: 10 * 60}
    )
    await group_snapshots.SnapshotTopic(admin, lambda: None).write([(topic, snapshot)], [])
    # With an empty audit log beside such a ledger, the next test's replay on this broker would report lost entries.
    await AuditLog(admin, lambda: None).write(
        [AuditRecord(fact=AuditFact.STARTED, at=at, job=f"{topic}/copy", uid="uid-1", run="", plan_hash="h")]
    )
    book, part = ledger.Ledger(admin, lambda: None), {"partition": 0, "start": 120, "end": 300, "shard": 0}
    plan = {"hash": "h", "plannedAt": at, "sourceTopicId": ids[topic], "targetTopicId": "t", "offsets": 180}
    for state in (ledger.LedgerState.COMPLETED, ledger.LedgerState.PLANNED):
        frozen = ReplayPlan.model_validate({**plan, "partitions": [part]})
        await book.write(
            ledger.LedgerEntry(
                key=f"{topic}/copy/v1/h", state=state, uid="uid-1", plan=frozen, max_batch_bytes=1, at=at
            )
        )
    moves = RewindPlan(
        group=topic, planned_at=FIRST_TIME, snapshot="s", moves=(PositionMove(place, 23 * 60, 20 * 60),), topic_ids=ids
    )
    await RewindLedger(book).write(
        RewindEntry(key=f"{topic}/back/v1/h", state=RewindState.COMPLETED, uid="uid-2", plan=moves, at=at)
    )

    marks = {mark.kind: mark for mark in (await read(session, topic)).marks}
    hours = {kind: (mark.start_ms, mark.end_ms) for kind, mark in marks.items()}
    expected = {"group": (20, 20), "snapshot": (10, 10), "replay": (2, 4), "rewind": (20, 23)}
    assert hours == {kind: (START + first * HOUR, START + last * HOUR) for kind, (first, last) in expected.items()}
    assert (marks["replay"].name, marks["replay"].detail.split(",")[0]) == (f"{topic}/copy", "Completed")


async def test_the_command_prints_json_and_ends_with_the_search_of_its_range(
    kafka: KafkaCluster, session: KafkaSession, tmp_path: Path
) -> None:
    topic, config = await make_topic(session, 1), tmp_path / "my client.json"
    write(kafka, topic, UNEVEN)
    config.write_text(json.dumps({"bootstrap.servers": kafka.bootstrap}))
    flags = ["--from", "2013-02-01", "--to", "2013-02-01T03:00Z", "--config", str(config), "-o", "json"]
    result = await asyncio.to_thread(CliRunner().invoke, app, ["topic", "timeline", topic, *flags])
    assert (result.exit_code, json.loads(result.stdout)["offsets"]) == (0, 120)
    search = f"topic search {topic} --from 2013-02-01T00:00:00Z --to 2013-02-01T03:00:00Z --config '{config}'\n"
    assert result.stderr.endswith(search)


async def test_a_user_who_may_list_only_one_namespace_sees_its_marks_without_notes_on_permissions(
    kafka: KafkaCluster, session: KafkaSession
) -> None:
    topic, session.cluster = await make_topic(session, 1), Key("MessagingCluster", "shop", "demo")
    write(kafka, topic, UNEVEN)
    ids, kept = {topic: (await session.admin.describe_topics([topic]))[topic].id}, ["billing-20130201t060000z"]
    own = {"metadata": {"namespace": "shop", "name": "billing"}, "spec": {"clusterRef": {"name": "demo"}}}
    group = {**own, "status": {"groupId": "billing", "topicIds": ids, "snapshots": {"kept": kept}}}

    class OneNamespace:
        async def list(self, _version: str, kind: str, namespace: str | None = None) -> Sequence[Any]:
            if namespace != "shop":
                raise ForbiddenError(403, "Forbidden", "no")
            return [group] if kind == "ConsumerGroup" else []

    found = await read_timeline(cast(Kube, OneNamespace()), session, "shop", topic, None, None, 40)
    assert [(mark.name, mark.start_ms) for mark in found.marks] == [(kept[0], START + 6 * HOUR)]
    assert found.notes == []
