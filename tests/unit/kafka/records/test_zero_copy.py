"""Records of large batches, from a broker's socket into a pipe and out of it: no byte is lost, or another."""

import os
import random
import select
import threading
import uuid
from contextlib import suppress

import pytest
from kafka.protocol.consumer import FetchResponse

from sluice.kafka.record_errors import CorruptBatchError
from sluice.kafka.records import zero_copy
from sluice.kafka.records.batch import HEADER_BYTES, split_batches
from sluice.kafka.records.producer_header import seal_batch
from sluice.kafka.records.records import Record, content_of, write_batch
from sluice.kafka.records.zero_copy import Pipe, Pipes
from sluice.kafka.wire.fetch_produce import FetchedPartition, FetchLayout, fetch_response
from sluice.kafka.wire.incoming import ResponseReader
from sluice.kafka.wire.socket_writer import SendQueue
from tests.unit.kafka.sockets import open_socket_pair

TOPIC = uuid.UUID(int=77)
SIZES = {0: [300_000, 200_000, 5, 400_000], 1: [], 2: [10], 3: [700_000]}
"""Values of a batch each, by partition. Behind a small one all goes into memory."""


def batch(number: int, size: int) -> bytes:
    value = random.Random(number).randbytes(size)  # noqa: S311
    return bytes(write_batch([Record(0, 1000 + number, content_of(b"key", value))]))


def response(logs: dict[int, bytes]) -> bytes:
    make = FetchResponse.FetchableTopicResponse
    aborted = [make.PartitionData.AbortedTransaction(producer_id=5, first_offset=6)] * 3
    parts = [
        make.PartitionData(partition_index=id, error_code=0, aborted_transactions=aborted if id else None, records=log)
        for id, log in logs.items()
    ]
    for part in parts:
        if not part.records:  # as where the log differs from what was read: with a field that others don't have
            part.diverging_epoch = make.PartitionData.EpochEndOffset(epoch=3, end_offset=2**40)
    body = b"\0" + FetchResponse(error_code=0, responses=[make(topic_id=TOPIC, partitions=parts)]).encode(version=17)
    return (len(body) + 4).to_bytes(4, "big") + (9).to_bytes(4, "big") + body


def received(data: bytes, pipes: Pipes, piece: int) -> tuple[FetchLayout, list[FetchedPartition]]:
    """The response in ``data``, which is sent in pieces of so many bytes."""
    layout = FetchLayout(pipes)
    with open_socket_pair() as (broker, ours):

        def send() -> None:
            for at in range(0, len(data), piece):
                broker.sendall(data[at : at + piece])

        sending = threading.Thread(target=send)
        sending.start()
        incoming = ResponseReader(ours, "broker:9092", lambda: layout)
        while True:
            select.select([ours], [], [], 60)
            for correlation, body in incoming.receive():
                sending.join()
                assert correlation == 9
                return layout, fetch_response(body[1:])[1]


@pytest.mark.parametrize("piece", [1 << 20, 70_001, 4099])
@pytest.mark.parametrize("room", [1 << 20, 4 * 4096])
def test_a_response_is_the_same_whether_its_records_stay_in_pipes(
    piece: int, room: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(zero_copy, "_BYTES", room)
    logs = {id: b"".join(batch(number, size) for number, size in enumerate(sizes)) for id, sizes in SIZES.items()}
    logs[3] += batch(9, 200_000)[:150_000]  # cut off, as brokers do
    layout, found = received(response(logs), Pipes(), piece)
    resting = 0
    for part in found:
        its = {place - part.place: pipe for place, pipe in layout.piped.items()}
        batches = list(split_batches(part.records, "topic-0", its))
        assert len(batches) == len(SIZES[part.partition])
        resting += sum(one.piped is not None for one in batches)
        for one in batches:
            one.load("topic-0")
        assert b"".join(one.view for one in batches) == logs[part.partition][: sum(len(one.view) for one in batches)]
    assert resting == 3, "all of them, or as much as there was room for"


def test_what_rests_in_a_pipe_goes_out_between_its_neighbours() -> None:
    data = random.Random(1).randbytes(800_000)  # noqa: S311
    pipes = Pipes()
    with open_socket_pair() as (broker, ours), open_socket_pair() as (target, theirs):
        threading.Thread(target=broker.sendall, args=(data,)).start()
        pipe = pipes.take()
        assert pipe is not None
        while len(pipe) < len(data):
            select.select([ours], [], [], 60)
            pipe.fill(ours.fileno(), len(data) - len(pipe))
        outgoing, came = SendQueue(theirs), bytearray()
        outgoing.add([b"before", pipe, b"after"])
        while len(came) < len(data) + 11:
            with suppress(BlockingIOError):
                outgoing.flush()
            came += target.recv(1 << 20)
    assert came == b"before" + data + b"after"
    again = pipes.take()
    assert again is not None
    assert not len(again), "the same pipe, emptied"


def test_pipes_of_which_nobody_wants_the_rest_are_closed() -> None:
    before = len(os.listdir("/proc/self/fd"))
    pipes = Pipes()
    with open_socket_pair() as (broker, ours):
        broker.sendall(b"something")
        select.select([ours], [], [], 60)
        pipe: Pipe | None = pipes.take()
        assert pipe is not None
        pipe.fill(ours.fileno(), 9)
        del pipe
    assert len(os.listdir("/proc/self/fd")) == before


def test_as_many_pipes_as_a_worker_may_have_and_no_more() -> None:
    pipes = Pipes()
    taken = []
    while (pipe := pipes.take()) is not None:
        taken.append(pipe)
    assert len(taken) == 48
    taken.pop()
    assert pipes.take() is not None


def test_damage_that_nobody_has_looked_at_is_still_damage_under_another_producers_seal() -> None:
    data = bytearray(batch(1, 1000))
    data[HEADER_BYTES + 500] ^= 1
    seal_batch(memoryview(data), 7, 0, 5)
    with pytest.raises(CorruptBatchError, match="CRC"):
        list(split_batches(memoryview(data), "topic-0"))
