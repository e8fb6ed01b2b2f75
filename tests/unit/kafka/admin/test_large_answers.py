"""Sluice's own decoders read what kafka-python reads, in every version, from answers that are drawn with a seed."""

import asyncio
import uuid
from dataclasses import replace
from random import Random

import pytest
from kafka.protocol.admin import DescribeLogDirsResponse
from kafka.protocol.metadata import MetadataResponse

from harness.simulated_engine.world import ADDRESS, World
from sluice.kafka.admin import cluster
from sluice.kafka.admin.cluster import _log_dir
from sluice.kafka.admin.metadata_and_logdirs_decoding import (
    LOG_DIRS_VERSIONS,
    METADATA_VERSIONS,
    decode_log_dirs,
    decode_topics,
)
from sluice.kafka.admin.topics import _topic

ANSWERS = 60


class Writer:
    """Writes answers by hand, since kafka-python writes no tagged fields that it doesn't know."""

    def __init__(self, seed):
        self.draw, self.data = Random(seed), bytearray()  # noqa: S311

    def int(self, size, *choices):
        limit = 1 << (8 * size - 1)
        value = self.draw.choice(choices) if choices else self.draw.randrange(-limit, limit)
        self.data += value.to_bytes(size, signed=True)

    def varint(self, value):
        while value > 0x7F:
            self.data.append(value & 0x7F | 0x80)
            value >>= 7
        self.data.append(value)

    def string(self, nullable=False):
        if nullable and self.draw.random() < 0.2:
            self.varint(0)
            return
        text = "".join(self.draw.choices("ab.-é", k=self.draw.choice([1, 5, 126, 249]))).encode()
        self.varint(len(text) + 1)
        self.data += text

    def tags(self):
        count = self.draw.choice([0] * 8 + [1, 2])
        self.varint(count)
        for tag in range(count):
            self.varint(100 + 100 * tag)
            self.varint(size := self.draw.choice([0, 3, 130]))
            self.data += self.draw.randbytes(size)

    def structures(self, *counts):
        self.varint((count := self.draw.choice(counts)) + 1)
        for _ in range(count):
            yield
            self.tags()

    def brokers(self, *counts):
        self.varint((count := self.draw.choice(counts)) + 1)
        for _ in range(count):
            self.int(4, 0, 1, 2**31 - 1)


def draw_metadata(seed, version):
    out = Writer(seed)
    out.int(4)
    for _ in out.structures(0, 1, 3):
        out.int(4), out.string(), out.int(4), out.string(nullable=True)
    out.string(nullable=True), out.int(4)
    for _ in out.structures(0, 1, 4):
        out.int(2, 0, 0, 3, 29), out.string()
        out.data += out.draw.choice([bytes(16), uuid.UUID(int=out.draw.getrandbits(128)).bytes])
        out.int(1, 0, 1)
        for _ in out.structures(0, 1, 2, 20, 130):
            out.int(2, 0, 5), out.int(4), out.int(4, -1, 0, 7), out.int(4)
            out.brokers(*[1, 2, 3] * 20, 0, 127), out.brokers(0, 1, 2), out.brokers(0, 0, 1)
        out.int(4)
    if version == 10:
        out.int(4)
    if version >= 13:
        out.int(2, 0)
    out.tags()
    return bytes(out.data)


def draw_log_dirs(seed, version):
    out = Writer(seed)
    out.int(4), out.int(2, 0, 31)
    for _ in out.structures(0, 1, 3):
        out.int(2, 0, 0, 56), out.string()
        for _ in out.structures(0, 1, 4):
            out.string()
            for _ in out.structures(0, 1, 3, 130):
                out.int(4), out.int(8), out.int(8), out.int(1, 0, 0, 1)
        out.int(8, -1, 0, 2**50), out.int(8, -1, 0, 2**40)
        if version >= 5:
            out.int(1, 0, 1)
    out.tags()
    return bytes(out.data)


@pytest.mark.parametrize("version", METADATA_VERSIONS)
def test_topics_are_decoded_as_the_library_decodes_them(version):
    for seed in range(ANSWERS):
        body = draw_metadata(seed, version)
        expected = [(one.error_code, _topic(one)) for one in MetadataResponse.decode(body, version=version).topics]
        assert list(decode_topics(body)) == expected, seed


@pytest.mark.parametrize("version", LOG_DIRS_VERSIONS)
def test_log_folders_are_decoded_as_the_library_decodes_them(version):
    for seed in range(ANSWERS):
        body = draw_log_dirs(seed, version)
        answer = DescribeLogDirsResponse.decode(body, version=version)
        expected = answer.error_code, [_log_dir(7, folder) for folder in answer.results if not folder.error_code]
        error_code, folders = decode_log_dirs(body, version, 7)
        assert (error_code, [replace(one, replicas=tuple(one.replicas)) for one in folders]) == expected, seed


async def test_the_library_decodes_the_answers_of_older_brokers():
    world = World()
    world.kafka = world.add_kafka(ADDRESS, brokers=2)
    world.kafka.create_topic("orders", placements=[[0, 1], [1]]).partitions[1].extra_bytes = 5
    new = world.connect()
    topics, folders = await new.describe_topics(), await new.describe_log_dirs()
    world.kafka.max_versions |= {"Metadata": METADATA_VERSIONS[0] - 1, "DescribeLogDirs": LOG_DIRS_VERSIONS[0] - 1}
    old = world.connect()
    assert (await old.describe_topics())["orders"].partitions == topics["orders"].partitions
    assert [(one.replicas, one.free_bytes) for one in await old.describe_log_dirs()] == [
        (tuple(one.replicas), None) for one in folders
    ]


async def test_other_tasks_run_between_the_large_responses_of_several_brokers(monkeypatch):
    world = World()
    world.kafka = world.add_kafka(ADDRESS, brokers=3)
    world.kafka.create_topic("orders", placements=[[0, 1, 2]] * 2_500)
    admin, steps = world.connect(), []
    read_body, all_received = admin.read_body, asyncio.Barrier(3)

    async def receive_together(*arguments, **options):
        response = await read_body(*arguments, **options)
        await all_received.wait()
        return response

    def decode(*arguments):
        steps.append("decoding")
        asyncio.get_running_loop().call_soon(steps.append, "another task")
        return decode_log_dirs(*arguments)

    monkeypatch.setattr(admin, "read_body", receive_together)
    monkeypatch.setattr(cluster, "decode_log_dirs", decode)
    folders = await admin.describe_log_dirs()
    assert [len(folder.replicas) for folder in folders] == [2_500] * 3
    assert steps == ["decoding", "another task"] * 3
