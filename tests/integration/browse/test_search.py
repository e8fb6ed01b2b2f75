"""Searches on a real Kafka during failures, and their reports of records that they haven't read."""

import asyncio
import json
import os
import pty
import re
import sys
import uuid
from collections.abc import AsyncIterator
from contextlib import aclosing, closing, suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import confluent_kafka
import pytest
from typer.testing import CliRunner, Result

from harness.integration.replay import KEEP, wait_for_leaders
from harness.integration.waiting import eventually
from harness.servers.kafka import KafkaCluster
from sluice.browse import reading
from sluice.browse.reading import PartitionSpan, read_records, resolve_range
from sluice.browse.search import SearchSelection, search_topic
from sluice.browse.session import BrowseError, KafkaSession
from sluice.cli.main import app
from sluice.journal.group_snapshots import SnapshotTopic
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.group.snapshot import Snapshot, SnapshotCause, make_snapshot_name
from sluice.plan.kafka_types import NewTopic, TopicPartition
from tests.integration.support import raw_producer
from tests.integration.support.raw_producer import Batch

FEBRUARY = 1_359_676_800_000
MINUTE = 60_000


@dataclass
class Searched:
    """A topic of two partitions, each with 100 records a minute apart, in batches of ten."""

    session: KafkaSession
    topic: str
    config: Path

    async def create(self) -> None:
        async def is_created() -> bool:
            return not any((await self.session.admin.create_topics([NewTopic(self.topic, 2, 1, KEEP)])).values())

        await eventually(is_created, "the topic is created")
        await wait_for_leaders(self.session.admin, {self.topic: 2})

    def place(self, partition: int) -> TopicPartition:
        return TopicPartition(self.topic, partition)

    def command(self, *flags: str) -> list[str]:
        return ["topic", "search", self.topic, "--config", str(self.config), *flags]

    async def search(self, *flags: str) -> Result:
        return await asyncio.to_thread(CliRunner().invoke, app, self.command(*flags), catch_exceptions=False)


def batch(first: int, count: int = 10, filler: str = "") -> Batch:
    values = {n: json.dumps({"n": n, "f": filler} if n % 50 else {}).encode() for n in range(first, first + count)}
    return Batch("none", [(b"key-%d" % n, value, FEBRUARY + n * MINUTE, ()) for n, value in values.items()])


@pytest.fixture
async def searched(broker: KafkaCluster, tmp_path: Path) -> AsyncIterator[Searched]:
    session = KafkaSession(ConnectionSettings(bootstrap_servers=(broker.bootstrap,)), "the test")
    made = Searched(session, f"search-{uuid.uuid4().hex[:10]}", tmp_path / "client.json")
    made.config.write_text(json.dumps({"bootstrap.servers": broker.bootstrap}))
    await made.create()
    batches = [batch(first) for first in range(0, 100, 10)]
    await raw_producer.produce(session.admin, {made.place(0): batches, made.place(1): batches})
    yield made
    await session.admin.delete_topics([made.topic])
    await session.close()


async def test_the_exit_code_and_the_last_line_report_how_much_was_read(searched: Searched) -> None:
    found = await searched.search("--key", "key-7")
    assert (found.exit_code, len(found.stdout.splitlines())) == (0, 2)
    assert "newer matches that arrive before the replay is created, fill in NAME, CLUSTER and TARGET" in found.stderr
    assert found.stderr.endswith("found 2 records; read 200 of 200 offsets in the range (100%)\n")

    nothing = await searched.search("--text", "key-7", "--count")  # keys have it, and values don't
    assert (nothing.exit_code, nothing.stdout) == (1, "0\n")
    assert "replay create" not in nothing.stderr

    limited = await searched.search("--limit", "15", "--to", "100")
    assert (limited.exit_code, len(limited.stdout.splitlines())) == (3, 15)
    assert "to replay all matches in the range, fill in" in limited.stderr
    assert limited.stderr.endswith("found 15 records; read 15 of 200 offsets in the range (7%)\n")
    assert (await searched.search("--limit", "200", "--count")).exit_code == 0

    unjudged = await searched.search("--where", "value.n >= 98", "--count", "-o", "json")
    totals = json.loads(unjudged.stdout)
    assert (unjudged.exit_code, totals["matches"], totals["unjudged"], totals["complete"]) == (3, 4, 4, False)
    assert "n is missing" in unjudged.stderr
    assert totals["replayCommand"].endswith("--where 'value.n >= 98' --on-error Exclude")
    assert totals["unjudgedCauses"] == {"MissingField": 4}

    listed = await searched.search("--where", "value.n >= 98", "--unevaluated", "missingfield")
    assert (listed.exit_code, [line.split()[-1] for line in listed.stdout.splitlines()]) == (0, ["{}"] * 4)
    assert "replay create" not in listed.stderr
    assert (await searched.search("--where", "value.n >= 98", "--unevaluated", "NotJSON")).exit_code == 1


async def test_a_search_without_matches_reports_the_topics_range_of_times_and_offsets(searched: Searched) -> None:
    late = await searched.search("--from", "9h", "--to", "5h")
    assert late.exit_code == 1
    assert "has records from 2013-02-01T00:00:00Z to 2013-02-01T01:39:00Z, at offsets 0 to 99" in late.stderr
    assert "Did you mean key-77?" in (await searched.search("--key", "KEY-77")).stderr
    assert "--from 9 is treated as an offset" in (await searched.search("--from", "9", "--to", "5h", "--count")).stderr

    admin, topic = searched.session.admin, searched.topic
    assert not await admin.trim({searched.place(0): 35, searched.place(1): 35}, await admin.describe_topics([topic]))
    for bounds in (
        ["--from", "2013-02-01", "--to", "2013-02-01T00:20Z"],
        ["--to", "2013-02-01T00:20Z"],
        ["--to", "20"],
    ):
        deleted = await searched.search(*bounds)
        assert (deleted.exit_code, deleted.stdout) == (3, "")
        assert "has records from 2013-02-01T00:35:00Z" in deleted.stderr
    for bounds in ([], ["--to", "2013-02-01T00:40Z"], ["--from", "2013-02-01T00:40Z"]):
        assert (await searched.search(*bounds, "--count")).exit_code == 0


async def test_a_terminal_shows_a_progress_bar_that_the_last_line_replaces(searched: Searched) -> None:
    ours, theirs = pty.openpty()
    command = [sys.executable, "-m", "harness.integration.sluice_command", *searched.command("--count")]
    process = await asyncio.create_subprocess_exec(*command, stdout=theirs, stderr=theirs)
    os.close(theirs)
    assert await process.wait() == 0
    shown = b""
    with open(ours, "rb", buffering=0) as terminal, suppress(OSError):  # noqa: ASYNC230 - the writer is gone
        while more := terminal.read(4096):
            shown += more
    assert re.search(rb"\r\[#{10}\.{10}\] 50%  \w+  found 100 records; read 100 of 200", shown)
    assert shown.endswith(b"\nfound 200 records; read 200 of 200 offsets in the range (100%)\r\n")


@pytest.mark.parametrize(
    ("start", "end", "refusal"),
    [
        ("2013-02-02", "2013-02-01", "the range ends before it starts"),
        ("1h", "2h", "the range ends before it starts"),
        ("7", "6", "the range ends before it starts"),
        ("1359676800", None, "write offset:1359676800 or time:1359676800"),
        ("yesterday", None, "--from yesterday isn't valid. Use an offset"),
        ("2013-02-01T10:00", None, "has no time zone"),
        ("snapshot:", None, "the range is invalid"),
        ("snapshot:none", None, "snapshot none doesn't exist in this namespace"),
    ],
)
async def test_an_ambiguous_range_is_rejected(searched: Searched, start: str, end: str, refusal: str) -> None:
    with pytest.raises(BrowseError, match=refusal):
        await resolve_range(searched.session, searched.topic, start, end, namespace=searched.topic)


async def test_a_search_can_start_at_the_offsets_in_a_groups_snapshot(searched: Searched) -> None:
    taken = datetime.now(UTC).replace(microsecond=0)
    name = make_snapshot_name("board", taken, SnapshotCause.MANUAL)
    topic_id = (await resolve_range(searched.session, searched.topic, None, None)).topic_id
    positions = {searched.place(0): 90, searched.place(1): 95}
    snapshot = Snapshot(
        name=name, group="board", taken_at=taken.isoformat(), topic_ids={searched.topic: topic_id}, positions=positions
    )
    await SnapshotTopic(searched.session.admin, lambda: None).write([(searched.topic, snapshot)], [])
    found = await searched.search("--from", "snapshot:board@0s", "-n", searched.topic, "--count")
    assert found.stdout == "15\n", found.stderr
    assert f"--from snapshot:board@{taken.year}-" in found.stderr


async def test_a_search_reads_to_the_end_unless_it_is_asked_to_stop_soon_after_its_end_time(
    searched: Searched,
) -> None:
    large = [batch(first, 5, "x" * 100_000) for first in range(100, 200, 5)]
    await raw_producer.produce(searched.session.admin, {searched.place(0): large})
    early = await resolve_range(searched.session, searched.topic, None, "2013-02-01T00:10:00Z", read_to_end=False)
    assert early.spans == (PartitionSpan(0, 0, 70), PartitionSpan(1, 0, 70))
    assert "--read-to-end" in early.notes[0]
    assert not early.grows
    whole = await resolve_range(searched.session, searched.topic, None, "2013-02-01T00:10:00Z")
    assert (whole.spans[0], whole.notes) == (PartitionSpan(0, 0, 200), ())


async def test_an_open_transaction_limits_the_range_and_is_reported(searched: Searched) -> None:
    admin = searched.session.admin
    producer = await raw_producer.begin(admin, [searched.place(1)])
    await raw_producer.produce(admin, {searched.place(1): [batch(100)]}, producer)
    found = await searched.search("--count")
    await raw_producer.end(admin, producer, commit=False)
    assert found.stdout == "200\n"
    assert "a transaction is open in partition 1" in found.stderr
    assert "may have more matches" in found.stderr


async def test_records_that_expire_during_a_search_are_counted(searched: Searched) -> None:
    session, topic = searched.session, searched.topic
    resolved = await resolve_range(session, topic, None, None)
    assert not await session.admin.trim({searched.place(0): 35}, await session.admin.describe_topics([topic]))
    *_, last = [step.progress async for step in search_topic(session, topic, resolved, SearchSelection())]
    assert (last.matches, last.read, last.deleted, last.complete) == (165, 165, 35, False)
    with pytest.raises(BrowseError, match="Kafka deleted offsets 0 to 34"):
        _ = [records async for records in read_records(session, topic, resolved.spans)]
    assert "the beginning of partition 0 is deleted" in (await resolve_range(session, topic, "10", None)).notes[0]


async def test_a_recreated_topic_is_not_mistaken_for_the_old_topic(searched: Searched) -> None:
    session, topic = searched.session, searched.topic
    resolved = await resolve_range(session, topic, None, None)
    await session.admin.delete_topics([topic])
    await searched.create()
    with pytest.raises(BrowseError, match="was deleted and created again"):
        _ = [step async for step in search_topic(session, topic, resolved, SearchSelection())]
    with pytest.raises(BrowseError, match="there is no partition 2"):
        await resolve_range(session, topic, None, None, [2])
    with pytest.raises(BrowseError, match="doesn't exist in Kafka"):
        await resolve_range(session, f"{topic}-typo", None, None)


async def test_each_record_is_returned_once_despite_leader_errors_and_closed_connections(
    searched: Searched, monkeypatch: pytest.MonkeyPatch
) -> None:
    fetch, calls, lasting = reading.fetch_partitions, [], []

    async def fetch_badly(connection: Any, *asked: Any) -> Any:
        calls.append(None)
        if len(calls) == 3:
            connection.close()
        parts = await fetch(connection, *asked)
        return [*parts[:-1], parts[-1]._replace(error=6)] if lasting or len(calls) == 7 else parts

    monkeypatch.setattr(reading, "fetch_partitions", fetch_badly)
    monkeypatch.setattr(reading, "_FETCH_BYTES", 1)
    spans = [PartitionSpan(0, 5, 95), PartitionSpan(1, 0, 100)]
    read = [record async for some in read_records(searched.session, searched.topic, spans) for record in some]
    for number, start, end in spans:
        assert [record.offset for record in read if record.partition == number] == list(range(start, end))

    lasting.append(True)
    monkeypatch.setattr(reading, "PATIENCE_SECONDS", 0)
    with pytest.raises(BrowseError, match=r"can't be read: .*NOT_LEADER"):
        _ = [some async for some in read_records(searched.session, searched.topic, spans)]


async def test_a_search_that_is_closed_leaves_no_task_and_no_connection(
    searched: Searched, monkeypatch: pytest.MonkeyPatch
) -> None:
    fetch, used = reading.fetch_partitions, []

    async def note_connection(connection: Any, *asked: Any) -> Any:
        used.append(connection)
        return await fetch(connection, *asked)

    monkeypatch.setattr(reading, "fetch_partitions", note_connection)
    monkeypatch.setattr(reading, "_FETCH_BYTES", 1)
    resolved, before = await resolve_range(searched.session, searched.topic, None, None), asyncio.all_tasks()
    async with aclosing(search_topic(searched.session, searched.topic, resolved, SearchSelection())) as steps:
        assert len((await anext(steps)).records) == 10
    assert asyncio.all_tasks() <= before
    assert {connection.closed for connection in used} == {True}


async def test_a_missing_permission_to_read_is_reported(guarded: KafkaCluster) -> None:
    assert guarded.ca is not None
    pair = guarded.certificate("search-nobody")
    settings = ConnectionSettings(
        bootstrap_servers=(guarded.bootstrap_of("TLS"),),
        tls=True,
        ca_pem=guarded.ca.ca_pem,
        cert_pem=pair.cert_pem,
        key_pem=pair.key_pem,
    )
    with pytest.raises(BrowseError, match="User shop/nobody may not read topic orders: give that user an ACL"):
        await resolve_range(KafkaSession(settings, "User shop/nobody"), "orders", None, None)


async def test_a_group_inside_a_batch_has_the_age_of_its_next_record_as_its_lag(searched: Searched) -> None:
    group = searched.topic
    config = json.loads(searched.config.read_text()) | {"group.id": group}

    def commit() -> None:
        with closing(confluent_kafka.Consumer(config)) as consumer:
            places = [confluent_kafka.TopicPartition(searched.topic, *at) for at in ((0, 10), (1, 19))]
            consumer.commit(offsets=places, asynchronous=False)

    await asyncio.to_thread(commit)
    command = ["group", "show", group, "--config", str(searched.config), "-o", "json"]
    shown = await asyncio.to_thread(CliRunner().invoke, app, command, catch_exceptions=False)
    ages = {part["partition"]: part["seconds"] for part in json.loads(shown.stdout)["lagReport"]["partitions"]}
    assert ages[0] - ages[1] == 9 * 60


async def test_a_count_reports_the_times_of_its_earliest_and_latest_matches(searched: Searched) -> None:
    found = await searched.search("--key", "key-7", "--key", "key-61", "--count")
    assert (
        "the earliest record found is from 2013-02-01T00:07:00Z, the latest from 2013-02-01T01:01:00Z" in found.stderr
    )
