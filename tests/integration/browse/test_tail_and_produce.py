"""``topic tail`` and ``topic produce`` with a real broker. Another client writes and counts."""

import asyncio
import json
import os
import signal
import socket
import sys
import uuid
from contextlib import aclosing, asynccontextmanager

import pytest
from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewPartitions, NewTopic

from harness.integration.waiting import eventually
from sluice.api.choices import Partitioner
from sluice.browse import producing, tail
from sluice.browse.reading import resolve_range
from sluice.browse.session import BrowseError, KafkaSession
from sluice.browse.single_record import read_record
from sluice.kafka.record_errors import DoubtError
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.browse.missing_record import MissingRecord
from sluice.plan.browse.record_input import NewRecord

PIPE = asyncio.subprocess.PIPE


@pytest.fixture
def config(kafka):
    return {"bootstrap.servers": kafka.bootstrap}


@pytest.fixture
async def session(kafka):
    made = KafkaSession(ConnectionSettings(bootstrap_servers=(kafka.bootstrap,)), "the test")
    yield made
    await made.close()


@pytest.fixture
def create_topic(config, session):
    async def create(partitions, **settings):
        name, admin = f"records-{uuid.uuid4().hex[:8]}", AdminClient(config)
        settings = {key.replace("_", "."): value for key, value in settings.items()} | {"retention.ms": "-1"}
        admin.create_topics([NewTopic(name, partitions, 1, config=settings)])[name].result()
        await eventually(lambda: session.admin.describe_topics([name]))
        return name

    return create


@pytest.fixture
def start(config, tmp_path):
    (file := tmp_path / "client.json").write_text(json.dumps(config))

    @asynccontextmanager
    async def start_command(*words, stdout=PIPE):
        command = sys.executable, "-m", "harness.integration.sluice_command", "topic", *words, "--config", file
        process = await asyncio.create_subprocess_exec(*command, stdin=PIPE, stdout=stdout, stderr=PIPE)
        try:
            yield process
        finally:
            if process.returncode is None:
                process.kill()
            await process.communicate()

    return start_command


@pytest.fixture
def run(start):
    async def run_command(*words, given=b""):
        async with start(*words) as process:
            out, err = await process.communicate(given)
        return process.returncode, out, err.decode()

    return run_command


def read_all(config, topic, partitions):
    consumer = Consumer(config | {"group.id": topic, "enable.partition.eof": True, "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, number, 0) for number in range(partitions)])
    found, ends = [], 0
    while ends < partitions:
        one = consumer.poll(60)
        assert one is not None
        if one.error():
            assert one.error().code() == KafkaError._PARTITION_EOF
            ends += 1
        else:
            found.append((one.partition(), one.offset(), one.timestamp()[1], one.key(), one.value(), one.headers()))
    consumer.close()
    return sorted(found)


def write(producer, topic, *records):
    for partition, timestamp, value in records:
        producer.produce(topic, value, partition=partition, timestamp=timestamp)
    assert producer.flush(60) == 0


async def test_the_output_of_tail_produces_the_same_records_in_another_topic(config, create_topic, run):
    source, target, producer = await create_topic(3), await create_topic(3), Producer(config)
    for number, value in enumerate([b'{"a": 1.50}', b"\xff\0", b"", None, "é\n".encode()] * 3):
        headers = [("h", None), ("h", b"\0")]
        producer.produce(source, value, number.to_bytes(2), timestamp=9000 - number, headers=headers)
    assert producer.flush(60) == 0
    _, printed, _ = await run("tail", source, "--from", "Earliest", "-o", "json")
    code, _, said = await run("produce", target, "--input", "json", given=printed)
    assert (code, said.splitlines()[-1]) == (0, f"Kafka acknowledged 15 records in topic {target}")
    assert read_all(config, target, 3) == read_all(config, source, 3)


async def test_a_tombstone_for_a_binary_key_goes_to_the_partition_that_librdkafka_chose_for_the_key(
    config, create_topic, run
):
    topic, producer = await create_topic(6), Producer(config)
    for number in range(40):
        producer.produce(topic, b"customer %d" % number, number.to_bytes(8))
    assert producer.flush(60) == 0
    code, out, said = await run("search", topic, "--key", "0x0000000000000011")
    assert (code, out.split(b"  ")[2:]) == (0, [b"key=0x0000000000000011", b'"customer 17"\n'])
    assert "--key 0x0000000000000011 --hex" in said
    lines = b'{"key": "0000000000000011", "keyForm": "hex", "value": null}\n{"key": "18", "value": null}'
    code, _, said = await run("produce", topic, "--input", "json", given=lines)
    assert code == 1
    assert "line 2: the key is text, but the topic's keys are binary" in said
    assert "placed by CRC32, which fits 40 of 40 keys" in said
    record, tombstone = (one for one in read_all(config, topic, 6) if one[3] == (17).to_bytes(8))
    assert (tombstone[0], tombstone[4]) == (record[0], None)


async def test_a_record_with_an_old_timestamp_is_found_at_its_printed_position(config, create_topic, run):
    topic = await create_topic(2)
    write(Producer(config), topic, (0, 9000, b"a"), (0, 9001, b"b"), (1, 9002, b"c"))
    line = b'{"value": "late", "partition": 0, "timestamp": 5}'
    _, _, said = await run("produce", topic, "--input", "json", given=line)
    assert f"Written at {topic}/0:2\n" in said
    assert "only if you select their partition" in said
    assert b"late" not in (await run("tail", topic, "--last", "2"))[1]
    assert b"0:2" in (await run("tail", topic, "--last", "1", "-p", "0"))[1].split()


async def test_a_rejected_record_is_reported_with_its_line_and_the_earlier_lines_are_written(config, create_topic, run):
    topic = await create_topic(1, max_message_bytes="1000")
    lines = [*(b"%d" % number for number in range(300)), b"x" * 2000, b"after"]
    code, _, said = await run("produce", topic, given=b"\n".join(lines))
    assert code == 1
    assert "line 301: " in said
    assert "raise max.message.bytes" in said
    assert f"Written at {topic}/0:0 to 0:299\n" in said
    assert said.endswith(f"Kafka acknowledged 300 records in topic {topic}: all before line 301\n")
    assert [record[4] for record in read_all(config, topic, 1)] == lines[:300]


async def test_lines_are_produced_and_shown_as_they_arrive_and_ctrl_c_stops_both_commands_quietly(create_topic, start):
    topic = await create_topic(2)
    async with start("tail", topic, "-f") as reader, start("produce", topic, "--key-separator", r"\t") as writer:
        assert b"waiting for one" in await reader.stderr.readline()
        writer.stdin.write(b"  \nk\tfirst\r\n")
        assert (await reader.stdout.readline()).endswith(b"  key=k  first\n")
        writer.stdin.write(b"k\tsecond\n")
        await reader.stdout.readline()
        for process in (reader, writer):
            process.send_signal(signal.SIGINT)
            assert await process.wait() == 130
        assert not (await reader.stderr.read()).strip()
        assert b"Kafka acknowledged" in (await writer.stderr.read()).strip().splitlines()[-1]


@pytest.mark.parametrize(
    ("partitioner", "theirs"),
    [(Partitioner.MURMUR2, "murmur2"), (Partitioner.CRC32, "consistent"), (Partitioner.FNV1A, "fnv1a")],
)
async def test_keys_are_partitioned_like_other_clients_do_and_written_once_although_a_response_is_lost(
    config, session, create_topic, monkeypatch, partitioner, theirs
):
    topic, keys, send, lost = await create_topic(7), [b"key-%d" % n for n in range(100)], producing.produce_batch, []

    async def lose_first_answer(*arguments):
        offset = await send(*arguments)
        if not lost:
            lost.append(True)
            raise DoubtError("the connection is lost")
        return offset

    monkeypatch.setattr(producing, "produce_batch", lose_first_answer)
    ours = producing.RecordProducer(session, (await session.admin.describe_topics([topic]))[topic], partitioner)
    other = Producer(config | {"partitioner": theirs})
    for line, key in enumerate(keys):
        ours.add(NewRecord(line, key, b"ours"))
        other.produce(topic, b"theirs", key)
    async with aclosing(ours):
        await ours.flush()
    assert other.flush(60) == 0
    records = read_all(config, topic, 7)
    assert (ours.acknowledged, ours.in_doubt, len(records), lost) == (100, 0, 200, [True])
    assert len({(record[0], record[3]) for record in records}) == 100


async def test_tail_skips_aborted_records_and_reports_an_open_transaction(config, create_topic, run):
    topic = await create_topic(2)
    producer = Producer(config | {"transactional.id": topic})
    producer.init_transactions()
    producer.begin_transaction()
    write(producer, topic, (0, 1, "old"), (1, 2, "older"), (0, 5, "a"), (0, 4, "b"), (1, 6, "c"))
    producer.commit_transaction()
    producer.begin_transaction()
    write(producer, topic, *[(0, 7, "aborted")] * 100)
    producer.abort_transaction()
    producer.begin_transaction()
    write(producer, topic, (1, 8, "open"))
    code, out, said = await run("tail", topic, "--last", "3")
    producer.abort_transaction()
    assert [line.split()[-1] for line in out.splitlines()] == [b"a", b"b", b"c"]
    assert code == 3
    assert "a transaction is open in partition 1" in said


async def test_one_record_is_read_at_its_offset_and_every_other_offset_is_explained(config, session, create_topic, run):
    topic = await create_topic(1)
    write(Producer(config), topic, (0, 1, "deleted"), (0, 2, "first"), (0, 3, "second"))
    admin = AdminClient(config)
    for deletion in admin.delete_records([TopicPartition(topic, 0, 1)]).values():
        deletion.result()
    producer = Producer(config | {"transactional.id": topic})
    producer.init_transactions()
    for value, end in (("aborted", producer.abort_transaction), ("committed", producer.commit_transaction)):
        producer.begin_transaction()
        write(producer, topic, (0, 4, value))
        write(producer, topic, (0, 5, value))
        end()
    producer.begin_transaction()
    write(producer, topic, (0, 6, "open"))

    found = [await read_record(session, topic, 0, offset) for offset in range(11)]
    producer.abort_transaction()
    assert [one.cause if isinstance(one, MissingRecord) else one.value for one in found] == [
        *("Deleted", b"first", b"second", "Aborted", "Aborted", "Marker", b"committed", b"committed", "Marker"),
        *("OpenTransaction", "NotWritten"),
    ]
    code, out, _ = await run("get", f"from={topic}/0:2")
    assert (code, out.strip().split(b"  ")[1:]) == (0, [b"0:2", b"key=null", b"second", b"(key: null, value: 6 bytes)"])
    code, out, _ = await run("tail", topic, "--from", "0:2", "--to", "9", "--limit", "2")
    assert [line.split()[1] for line in out.splitlines()] == [b"0:2", b"0:6"]


async def test_following_finds_a_new_partition_and_stops_when_the_topic_is_deleted(
    config, session, create_topic, monkeypatch
):
    monkeypatch.setattr(tail, "QUIET_SECONDS", 0.5)
    topic, admin, said = await create_topic(1), AdminClient(config), []
    write(Producer(config), topic, (0, 1, "before"))
    found = await resolve_range(session, topic, None, None)
    async with aclosing(tail.follow_records(session, topic, found, None, said.append)) as parts:
        admin.create_partitions([NewPartitions(topic, 2)])[topic].result()
        await eventually(lambda: len(admin.list_topics(topic).topics[topic].partitions) == 2)
        write(Producer(config), topic, (1, 2, "new"))
        assert [(one.partition, one.value) for one in await anext(parts)] == [(1, b"new")]
        admin.delete_topics([topic])[topic].result()
        with pytest.raises(BrowseError, match=topic):
            await anext(parts)
    assert not said


async def test_following_reports_a_partition_that_a_transaction_blocks_while_another_is_busy(
    config, session, create_topic, monkeypatch
):
    monkeypatch.setattr(tail, "QUIET_SECONDS", 0)
    topic, said, busy = await create_topic(2), [], Producer(config)
    found, hanging = await resolve_range(session, topic, None, None), Producer(config | {"transactional.id": topic})
    hanging.init_transactions()
    hanging.begin_transaction()
    write(hanging, topic, (1, 1, "open"))
    async with aclosing(tail.follow_records(session, topic, found, None, said.append)) as parts:
        for _ in range(3):
            write(busy, topic, (0, 1, "busy"))
            await anext(parts)
    hanging.abort_transaction()
    assert [note.split(":")[0] for note in said] == ["a transaction is open in partition 1"]


async def test_following_reports_an_outage_of_kafka_once_and_then_continues(config, session, create_topic):
    topic, said, settings = await create_topic(1), [], session.settings
    found = await resolve_range(session, topic, None, None)
    with socket.socket() as silent:
        silent.bind(("127.0.0.1", 0))  # nothing listens on it
        session.settings = ConnectionSettings(bootstrap_servers=(f"127.0.0.1:{silent.getsockname()[1]}",))
        async with aclosing(tail.follow_records(session, topic, found, None, said.append)) as parts:
            coming = asyncio.ensure_future(anext(parts))
            await eventually(lambda: said)
            write(Producer(config), topic, (0, 1, "meanwhile"))
            session.settings = settings
            assert [one.value for one in await coming] == [b"meanwhile"]
    assert said == ["Kafka isn't responding. Reading will continue at the same offsets when it is available again"]


async def test_a_closed_pipe_ends_tail_quietly(config, create_topic, start):
    topic = await create_topic(1)
    write(Producer(config), topic, (0, 1, "unread"))
    closed, pipe = os.pipe()
    os.close(closed)
    async with start("tail", topic, stdout=pipe) as process:
        os.close(pipe)
        assert (await process.stderr.read(), await process.wait()) == (b"", 141)
