"""Redrives on a real Kafka, for each supported format of dead letters. Each dead letter is sent back once."""

import asyncio
import json
import time
from collections import Counter
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import pytest
from kafka import KafkaAdminClient
from kafka.structs import TopicPartition as KafkaPlace

from harness.integration.replay import (
    JANUARY_2013,
    KEEP,
    fill,
    killed_midway,
    producer,
    read_back,
    records,
    smaller,
    wait_for_leaders,
)
from harness.integration.replay_world import acls, pod, reach_phase, run_of, started
from harness.integration.waiting import eventually_equals
from harness.integration.world import World
from harness.scenarios.kafka import Content
from harness.servers.kafka import KafkaCluster, has_java_compiler
from harness.waiting import PATIENCE, wait_until
from sluice.api.objects import Key
from sluice.plan.kafka_types import NewTopic
from sluice.worker.pace.rate import Rates
from tests.integration.support.share_group import LETTERS, reject_all

Headers = Sequence[tuple[str, bytes]]
COUNT = "sluice-replay-count"


async def make(here: World, **partitions: int) -> list[str]:
    """Topics of this test, with as many partitions."""
    names = {f"{here.namespace}.{name}": count for name, count in partitions.items()}
    made = await here.admin.create_topics([NewTopic(name, count, 1, KEEP) for name, count in names.items()])
    assert set(made.values()) == {None}
    await wait_for_leaders(here.admin, names)
    return list(names)


async def declare_partitioner(here: World, topic: str) -> None:
    """The Topic of an empty topic with two partitions, whose producers no record shows."""
    await here.apply("Topic", "keyed", {"topicName": topic, "partitions": 2, "replicas": 1, "partitioner": "Murmur2"})


def write(kafka: KafkaCluster, topic: str, letters: Sequence[tuple[bytes | None, bytes | None, Headers]]) -> None:
    """Records in this order, all in one partition, in batches of a few."""
    client = producer(kafka, **{"batch.num.messages": 50})
    for number, (key, value, headers) in enumerate(letters):
        client.produce(topic, value, key, partition=0, timestamp=JANUARY_2013 + number, headers=list(headers))
    assert client.flush(PATIENCE) == 0


async def redrive(here: World, name: str, source: str, redrive: Mapping[str, Any], **spec: Any) -> Key:
    asked = {"mode": "Redrive", "source": {"topic": source}, "redrive": redrive}
    return await here.apply("ReplayJob", name, {**asked, **spec})


async def done(here: World, key: Key, folder: Path, kafka: KafkaCluster) -> dict[str, Any]:
    """Its workers to their end, and what its status says then."""
    status = await started(here, key)
    assert status["phase"] == "Running", status
    code, summary = await asyncio.to_thread((await pod(here, key, folder, kafka)).run)
    assert code == 0, summary
    return await reach_phase(here, key, "Completed")


def plain(found: Mapping[int, Sequence[Content]], *own: str) -> dict[int, list[tuple[Any, ...]]]:
    """Key, value and headers, but for replays' marks other than the count."""
    left_out = {"sluice-replay-job", "sluice-replay-source"}
    return {
        partition: [(key, value, *(h for h in headers if h[0] not in left_out)) for key, value, _, headers in of]
        for partition, of in found.items()
    }


def connect(topic: str, partition: int) -> Headers:
    return [
        ("__connect.errors.topic", topic.encode()),
        ("__connect.errors.partition", str(partition).encode()),
        ("__connect.errors.offset", b"7"),
        ("__connect.errors.exception.message", b"no such column"),
    ]


async def test_kafka_connect_dead_letters_are_sent_back_to_their_original_topic(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    dlq, orders, payments, wide = await make(here, dlq=1, orders=3, payments=1, wide=2)
    await declare_partitioner(here, wide)
    letters = [
        (b"a", b"1", [("own", b"x"), *connect(orders, 2)]),
        (b"b", b"2", connect(payments, 0)),
        (b"c", None, connect(orders, 0)),
        (b"d", b"4", [*connect(orders, 1), (COUNT, b"2")]),
        (b"e", b"5", [*connect(orders, 1), (COUNT, b"3")]),
        (None, b"6", connect(payments, 9)),
    ]
    await asyncio.to_thread(write, guarded, dlq, letters)
    topics = [{"origin": orders}, {"origin": payments, "target": wide}]
    key = await redrive(here, "back", dlq, {"format": "Connect", "topics": topics})
    status = await started(here, key)
    name = run_of(here, key)[1]

    async def list_permissions() -> set[tuple[str, str]]:
        return {(one.name, one.operation) for one in await acls(here.admin, name) if one.resource == "Topic"}

    written = {(topic, operation) for topic in (orders, wide) for operation in ("Write", "Describe")}
    await eventually_equals(list_permissions, written | {(dlq, "Read"), (dlq, "Describe")})
    assert [(to["origin"], to["target"], to["partitions"]) for to in status["plan"]["destinations"]] == [
        (orders, orders, 3),
        (payments, wide, 2),
    ]
    status = await done(here, key, tmp_path, guarded)
    assert (status["progress"]["records"], status["progress"]["exhausted"]) == (5, 1), status
    assert plain(records(await asyncio.to_thread(read_back, guarded, orders))) == {
        0: [(b"c", None, (COUNT, b"1"))],
        1: [(b"d", b"4", (COUNT, b"3"))],
        2: [(b"a", b"1", ("own", b"x"), (COUNT, b"1"))],
    }
    assert plain(records(await asyncio.to_thread(read_back, guarded, wide))) == {
        0: [(b"b", b"2", (COUNT, b"1"))],
        1: [(None, b"6", (COUNT, b"1"))],
    }
    assert "1 dead letter had reached spec.redrive.maxReplays and wasn't sent" in status["conditions"][0]["message"]


def spring(topic: str, partition: int) -> Headers:
    return [
        ("kafka_dlt-original-topic", topic.encode()),
        ("kafka_dlt-original-partition", partition.to_bytes(4, "big")),
        ("kafka_dlt-original-offset", (7).to_bytes(8, "big")),
        ("kafka_dlt-exception-fqcn", b"java.lang.IllegalStateException"),
        ("retry_topic-attempts", (3).to_bytes(4, "big")),
    ]


async def test_spring_dead_letters_are_routed_by_their_first_headers_and_unroutable_ones_fail_or_are_skipped(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    dlt, orders = await make(here, dlt=1, orders=2)
    letters = [
        (b"a", b"1", [*spring(orders, 1), ("own", b"x"), *spring(f"{orders}-retry-0", 0)]),
        (b"b", b"secret", []),
        (b"c", b"3", spring(orders, 0)),
    ]
    await asyncio.to_thread(write, guarded, dlt, letters)
    asked: dict[str, Any] = {"format": "Spring", "topics": [{"origin": orders}]}
    key = await redrive(here, "back", dlt, asked)
    await started(here, key)
    code, summary = await asyncio.to_thread((await pod(here, key, tmp_path / "fails", guarded)).run)
    assert (code, summary["code"]) == (16, "INVALID")
    assert f"{dlt}-0, offset 1: the record can't be sent back" in summary["error"]
    assert "secret" not in summary["error"]
    assert await asyncio.to_thread(read_back, guarded, orders) == {}
    # The same replay, which goes on where it was: what was sent before isn't sent again.
    await here.kube.delete("sluice.dev/v1alpha1", "ReplayJob", here.namespace, "back")
    await here.settle(key)
    key = await redrive(here, "back", dlt, {**asked, "onUnroutable": "Skip"})
    status = await done(here, key, tmp_path / "skips", guarded)
    (shown,) = status["progress"]["invalidRecords"]
    assert (status["progress"]["unroutable"], shown["offset"]) == (1, 1)
    assert plain(records(await asyncio.to_thread(read_back, guarded, orders))) == {
        0: [(b"c", b"3", (COUNT, b"1"))],
        1: [(b"a", b"1", ("own", b"x"), (COUNT, b"1"))],
    }


async def test_dead_letters_from_a_replay_are_sent_to_that_replays_target(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    dlq, corrected = await make(here, dlq=1, corrected=2)
    await declare_partitioner(here, corrected)
    origin = f"{here.namespace}.orders"
    headers = [
        ("own", b"x"),
        ("sluice-dead-letter-reason", b"it isn't what the schema says"),
        ("sluice-dead-letter-source", f"{origin}/1/42".encode()),
        ("sluice-dead-letter-job", b"ns/job"),
    ]
    await asyncio.to_thread(write, guarded, dlq, [(b"a", b"1", headers)])
    kept = {"rename": {"sluice-dead-letter-reason": "reason"}}
    to = {"format": "Sluice", "topics": [{"origin": origin, "target": corrected}]}
    await done(here, await redrive(here, "on", dlq, to, headers=kept), tmp_path, guarded)
    assert plain(records(await asyncio.to_thread(read_back, guarded, corrected))) == {
        0: [(b"a", b"1", ("own", b"x"), ("reason", b"it isn't what the schema says"), (COUNT, b"1"))]  # by its key
    }


def sluice(topic: str, partition: int) -> Headers:
    return [
        ("sluice-dead-letter-reason", b"it was wrong"),
        ("sluice-dead-letter-source", f"{topic}/{partition}/42".encode()),
        ("sluice-dead-letter-job", b"ns/job"),
    ]


async def test_a_record_that_is_still_invalid_becomes_a_dead_letter_again_until_it_is_valid(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    dlq, again, orders, payments = await make(here, dlq=1, again=1, orders=2, payments=1)
    to: dict[str, Any] = {"format": "Sluice", "topics": [{"origin": orders}, {"origin": payments}]}
    letters = [
        (b"a", b"1", sluice(orders, 1)),
        (b"b", b'"x"', sluice(orders, 0)),
        (b"c", b'"x"', sluice(payments, 0)),
        (b"d", None, sluice(orders, 0)),
    ]
    await asyncio.to_thread(write, guarded, dlq, letters)

    async def schema(name: str, topic: str, partitions: int, type_: str) -> None:
        said = {"format": "JSONSchema", "definition": json.dumps({"type": type_})}
        await here.apply("Topic", name, {"topicName": topic, "partitions": partitions, "replicas": 1, "schema": said})

    await schema("orders", orders, 2, "integer")
    refused = await redrive(here, "too-soon", dlq, to, validation={})
    await reach_phase(here, refused, "Refused")
    assert (
        f"spec.validation needs the schema of topic {payments}"
        in (await here.status(refused))["conditions"][0]["message"]
    )
    await schema("payments", payments, 1, "string")

    dead = {"onInvalid": "DeadLetter", "deadLetterTopic": again}
    status = await done(here, await redrive(here, "back", dlq, to, validation=dead), tmp_path / "back", guarded)
    assert (status["progress"]["records"], status["progress"]["invalid"]) == (3, 1)
    reason = f"it doesn't match the schema at /type (for topic {orders})"
    assert status["progress"]["invalidRecords"] == [{"partition": 0, "offset": 1, "reason": reason}]
    sent: dict[int, list[Any]] = {0: [(b"d", None, (COUNT, b"1"))], 1: [(b"a", b"1", (COUNT, b"1"))]}
    assert plain(records(await asyncio.to_thread(read_back, guarded, orders))) == sent
    assert plain(records(await asyncio.to_thread(read_back, guarded, payments))) == {0: [(b"c", b'"x"', (COUNT, b"1"))]}
    (letter,) = records(await asyncio.to_thread(read_back, guarded, again))[0]
    assert (*letter[:2], list(letter[3][:3])) == letters[1]
    assert letter[3][4:] == (("sluice-dead-letter-job", f"{here.namespace}/back".encode()),)

    # Its first headers still say where it comes from.
    await schema("orders", orders, 2, "string")
    key = await redrive(here, "at-last", again, to, validation={}, ordering="AcceptReordering")
    await done(here, key, tmp_path / "at-last", guarded)
    sent[0].append((b"b", b'"x"', (COUNT, b"1")))
    assert plain(records(await asyncio.to_thread(read_back, guarded, orders))) == sent


def pointer(topic: str, partition: int, offset: int) -> Headers:
    return [
        ("__dlq.errors.topic", topic.encode()),
        ("__dlq.errors.partition", str(partition).encode()),
        ("__dlq.errors.offset", str(offset).encode()),
        ("__dlq.errors.group", b"workers"),
        ("__dlq.errors.delivery.count", b"5"),
        ("__dlq.errors.message", b"Offset rejected by client."),
    ]


@pytest.mark.skipif(not has_java_compiler(), reason="there is a Java runtime only")
async def test_records_that_a_share_group_rejected_are_redriven_from_kafkas_dead_letter_topic(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    (orders,), dlq, count = await make(here, orders=2), f"dlq.{here.namespace}", 50
    assert await here.admin.create_topics([NewTopic(dlq, 1, 1, (*KEEP, LETTERS))]) == {dlq: None}
    await asyncio.to_thread(fill, guarded, orders, count, 2)
    before = records(await asyncio.to_thread(read_back, guarded, orders))
    await asyncio.to_thread(reject_all, guarded, f"{here.namespace}-workers", orders, dlq, count, tmp_path)

    def written() -> bool:
        return sum(map(len, read_back(guarded, dlq).values())) == count

    await asyncio.to_thread(wait_until, written, "a dead letter for each")
    key = await redrive(here, "again", dlq, {"format": "ShareGroup", "topics": [{"origin": orders}]})
    assert (await done(here, key, tmp_path, guarded))["progress"]["records"] == count
    after = records(await asyncio.to_thread(read_back, guarded, orders))
    for partition, sent in before.items():
        again = after[partition][len(sent) :]
        assert Counter(seen[:3] for seen in again) == Counter(seen[:3] for seen in sent)


async def test_share_group_dead_letters_resolve_to_the_remaining_originals_despite_killed_workers(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    dlq, orders = await make(here, dlq=1, orders=2)
    count = 3000
    await asyncio.to_thread(fill, guarded, orders, count, 2)
    before = records(await asyncio.to_thread(read_back, guarded, orders))
    await asyncio.to_thread(delete, guarded, orders, 10)
    gone = range(10)
    pointed = [(n % 2, n // 2) for n in range(0, count, 3)]
    letters: list[Any] = [(None, None, pointer(orders, *place)) for place in pointed]
    letters += [(None, None, pointer(orders, 7, 0)), (b"k", b"copied", pointer(orders, 1, 3))]
    letters.insert(0, (None, None, pointer(orders, *pointed[21])))  # another group has failed at it, too
    await asyncio.to_thread(write, guarded, dlq, letters)
    to = {"format": "ShareGroup", "topics": [{"origin": orders}]}
    key = await redrive(here, "again", dlq, to, ordering="AcceptReordering")  # the origin has newer records
    await started(here, key)
    replay = await pod(here, key, tmp_path, guarded)
    smaller(replay, transaction_bytes=4_000, buffer_bytes=20_000, fetch_bytes=10_000, request_bytes=10_000)
    replay.limit(Rates(records=200))
    assert await asyncio.to_thread(killed_midway, replay, 3) == 3
    replay.limit(Rates())
    code, summary = await asyncio.to_thread(replay.run)
    assert code == 0, summary
    status = await reach_phase(here, key, "Completed")
    lost = [place for place in pointed if place[0] == 0 and place[1] in gone]
    assert status["progress"]["unresolvable"] == len(lost) + 1, status
    assert (status["progress"]["present"], status["progress"]["copies"]) == (1, 1)
    after = records(await asyncio.to_thread(read_back, guarded, orders))
    for partition in (0, 1):
        kept = before[partition][10:] if partition == 0 else before[partition]
        again = [
            before[number][offset] for number, offset in pointed if number == partition and (number, offset) not in lost
        ]
        sent = after[partition][len(kept) :]
        assert [seen[:3] for seen in sent][: len(again)] == [seen[:3] for seen in again]
        assert all((COUNT, b"1") in seen[3] for seen in sent)
        assert len(sent) == len(again) + partition, "each once, and the one that was copied whole"


def delete(kafka: KafkaCluster, topic: str, before: int) -> None:
    """Records of the first partition, as retention does it."""
    client = KafkaAdminClient(bootstrap_servers=kafka.bootstrap)
    client.delete_records({KafkaPlace(topic, 0): before})
    client.close()


async def test_dead_letters_that_point_into_a_recreated_topic_redrive_nothing(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    dlq, orders = await make(here, dlq=1, orders=1)
    client = producer(guarded)
    hour = 3_600_000
    now = round(time.time() * 1000)
    headers: Any = pointer(orders, 0, 1)
    client.produce(dlq, headers=headers, partition=0, timestamp=now - hour)
    for number in range(3):
        client.produce(orders, value=f"new {number}", partition=0, timestamp=now)
    client.flush(PATIENCE)
    to = {"format": "ShareGroup", "topics": [{"origin": orders}]}
    key = await redrive(here, "again", dlq, to, ordering="AcceptReordering")  # the origin has newer records
    progress = (await done(here, key, tmp_path, guarded))["progress"]
    assert (progress["records"], progress["unresolvable"]) == (0, 1)
    assert "the topic was deleted and created again since" in progress["invalidRecords"][0]["reason"]


async def test_the_latest_original_of_each_key_reaches_a_target_that_stores_it_uncompressed(
    here: World, guarded: KafkaCluster, tmp_path: Path
) -> None:
    (dlq, orders), again = await make(here, dlq=1, orders=1), f"{here.namespace}.again"
    config = (*KEEP, ("compression.type", "uncompressed"), ("max.message.bytes", "20000"))
    assert await here.admin.create_topics([NewTopic(again, 1, 1, config)]) == {again: None}
    client = producer(guarded, **{"compression.type": "zstd"})
    for number in range(100):
        client.produce(orders, b"%d" % number + bytes(1000), b"%d" % (number % 50), timestamp=JANUARY_2013)
    assert client.flush(PATIENCE) == 0
    await asyncio.to_thread(write, guarded, dlq, [(None, None, pointer(orders, 0, n)) for n in range(100)])
    to = {"format": "ShareGroup", "topics": [{"origin": orders, "target": again}]}
    await done(here, await redrive(here, "latest", dlq, to, select={"latestPerKey": True}), tmp_path, guarded)
    (sent,) = records(await asyncio.to_thread(read_back, guarded, again)).values()
    assert [one[1] for one in sent] == [b"%d" % number + bytes(1000) for number in range(50, 100)]
