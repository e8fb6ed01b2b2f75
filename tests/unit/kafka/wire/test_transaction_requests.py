"""The requests of a transactional producer under both protocols, and its reactions to their errors."""

import time
from collections import defaultdict
from itertools import pairwise
from types import SimpleNamespace

import pytest
from kafka.protocol.producer import ProduceRequest

from sluice.kafka.admin.group_offsets import OffsetAndMetadata
from sluice.kafka.record_errors import DoubtError, FencedError, MissingPermissionError
from sluice.kafka.wire.brokers import GROUP, TRANSACTION
from sluice.kafka.wire.transaction import (
    CONCURRENT_TRANSACTIONS,
    INVALID_PRODUCER_EPOCH,
    NOBODY,
    PRODUCER_FENCED,
    ProducerIdentity,
    Transactions,
    committed_offsets_request,
)
from sluice.plan.topic_partition import TopicPartition
from tests.unit.worker.virtual_time import in_virtual_time

PLACE = TopicPartition("orders", 2)
OFFSETS = {PLACE: OffsetAndMetadata(9, "r=1;b=2", 4)}
OWN, NEXT = ProducerIdentity(7, 3), ProducerIdentity(8, 0)
NOT_COORDINATOR, GROUP_DENIED, INVALID_TXN_STATE, UNKNOWN_PRODUCER, UNSTABLE = 16, 30, 48, 49, 88


class Coordinators:
    """Records requests. ``errors`` has the next error codes by API, with a tuple for several partitions."""

    def __init__(self, version=2, *, has_groups=True, **errors):
        self.features = {"transaction.version": version} if version else {}
        self.errors, self.has_groups = defaultdict(list, errors), has_groups
        self.calls, self.forgotten, self.metadata = [], [], "r=1;b=2"

    async def coordinator(self, kind, key):
        self._asked = kind, key
        return self

    def forget_coordinator(self, kind, key):
        self.forgotten.append((kind, key))

    async def call(self, request, highest):
        api = request.name.removesuffix("Request")
        self.calls.append(
            SimpleNamespace(api=api, request=request, highest=highest, to=self._asked, at=time.monotonic())
        )
        assert len(self.calls) < 1000, "the request is repeated for ever"
        error = self.errors[api].pop(0) if self.errors[api] else 0
        codes, whole = (error, 0) if isinstance(error, tuple) else ((0,), error)
        offset = {"committed_offset": 9, "metadata": self.metadata, "committed_leader_epoch": 4}
        parts = [SimpleNamespace(partition_index=2, error_code=n, partition_error_code=n, **offset) for n in codes]
        topics = [SimpleNamespace(name="orders", partitions=parts, results_by_partition=parts)]
        if api == "OffsetFetch" and self.has_groups:
            return SimpleNamespace(error_code=0, topics=[], groups=[SimpleNamespace(error_code=whole, topics=topics)])
        producer = {"producer_id": NEXT.producer_id, "producer_epoch": NEXT.epoch}
        return SimpleNamespace(
            error_code=whole, groups=[], topics=topics, results_by_topic_v3_and_below=topics, **producer
        )

    @property
    def apis(self):
        return [call.api for call in self.calls]


def producer(kafka, previous=OWN):
    return Transactions(kafka, "id", "group", 1234, previous)


@pytest.mark.parametrize(
    ("version", "broker", "expected"), [(0, 20, 11), (1, 20, 11), (2, 20, 13), (3, 12, 12), (1, 9, 9), (2, None, 0)]
)
def test_produce_has_the_highest_version_that_the_broker_and_the_protocol_allow(version, broker, expected):
    versions = {ProduceRequest.API_KEY: (3, broker)} if broker else {}
    assert producer(Coordinators(version)).produce_version(versions) == expected


@pytest.mark.parametrize("version", [1, 2])
async def test_each_request_goes_to_its_coordinator_in_the_version_of_the_protocol(version):
    kafka = Coordinators(version)
    transactions = producer(kafka, NOBODY)
    await transactions.start()
    assert await transactions.read_offsets([PLACE]) == OFFSETS
    await transactions.add([PLACE])
    await transactions.commit_offsets(OFFSETS)
    assert await transactions.end() == (version == 2)
    own, group, highest = (TRANSACTION, "id"), (GROUP, "group"), 3 + version
    joining = [("AddPartitionsToTxn", 3, own), ("AddOffsetsToTxn", 3, own)] if version == 1 else []
    assert [(call.api, call.highest, call.to) for call in kafka.calls] == [
        ("InitProducerId", 5, own),
        ("OffsetFetch", 9, group),
        *joining,
        ("TxnOffsetCommit", highest, group),
        ("EndTxn", highest, own),
    ]
    init, fetch, *_, commit, end = (call.request for call in kafka.calls)
    assert (init.transactional_id, init.transaction_timeout_ms, fetch.require_stable) == ("id", 1234, True)
    (stored,) = commit.topics[0].partitions
    assert (stored.committed_offset, stored.committed_metadata, stored.committed_leader_epoch) == OFFSETS[PLACE]
    assert (commit.topics[0].name, stored.partition_index, end.committed) == (*PLACE, True)


@pytest.mark.parametrize("committed", [False, True])
@pytest.mark.parametrize("version", [1, 2])
async def test_an_empty_transaction_adds_its_partitions_under_both_protocols(version, committed):
    kafka = Coordinators(version)
    transactions = producer(kafka)
    await transactions.end_in([PLACE], committed=committed)
    add, end = (call.request for call in kafka.calls)
    assert [(topic.name, list(topic.partitions)) for topic in add.v3_and_below_topics] == [("orders", [2])]
    assert (add.v3_and_below_producer_id, add.v3_and_below_producer_epoch) == (7, 3)
    assert (end.producer_id, end.producer_epoch, end.committed) == (7, 3, committed)
    assert transactions.identity == (NEXT if version == 2 else OWN)


@pytest.mark.parametrize("between", ["end", "start"])
async def test_the_group_joins_each_transaction_once(between):
    kafka = Coordinators(1)
    transactions = producer(kafka)
    for _ in range(2):
        kafka.calls.clear()
        await transactions.commit_offsets(OFFSETS)
        await transactions.commit_offsets(OFFSETS)
        assert kafka.apis == ["AddOffsetsToTxn", "TxnOffsetCommit", "TxnOffsetCommit"]
        await getattr(transactions, between)()


@pytest.mark.parametrize("code", [0, INVALID_TXN_STATE, UNKNOWN_PRODUCER, PRODUCER_FENCED, INVALID_PRODUCER_EPOCH])
@pytest.mark.parametrize(
    ("version", "api", "after_abort"), [(1, "AddOffsetsToTxn", ProducerIdentity(7, 4)), (2, "EndTxn", NEXT)]
)
async def test_a_producer_that_starts_again_aborts_its_transaction_and_shows_its_identity(
    version, api, after_abort, code
):
    kafka = Coordinators(version, **{api: [code]})
    transactions = producer(kafka)
    await transactions.start()
    first, init = (call.request for call in kafka.calls)
    assert (kafka.apis, first.producer_id, first.producer_epoch) == ([api, "InitProducerId"], 7, 3)
    assert version == 1 or not first.committed
    assert ProducerIdentity(init.producer_id, init.producer_epoch) == (OWN if code else after_abort)
    assert transactions.identity == NEXT


@pytest.mark.parametrize("code", [0, INVALID_TXN_STATE, UNKNOWN_PRODUCER])
async def test_an_abort_succeeds_if_no_transaction_is_open(code):
    kafka = Coordinators(EndTxn=[code])
    await producer(kafka).abort()
    assert [(call.api, call.request.committed) for call in kafka.calls] == [("EndTxn", False)]


async def test_an_abort_under_the_older_protocol_takes_a_new_epoch():
    transactions = producer(Coordinators(1))
    await transactions.abort()
    assert transactions.identity == NEXT


@pytest.mark.parametrize(
    ("api", "code", "error"),
    [
        ("InitProducerId", PRODUCER_FENCED, FencedError),
        ("InitProducerId", INVALID_PRODUCER_EPOCH, FencedError),
        ("InitProducerId", -1, DoubtError),
        ("AddPartitionsToTxn", (0, PRODUCER_FENCED), FencedError),
        ("TxnOffsetCommit", (NOT_COORDINATOR, GROUP_DENIED, 0), MissingPermissionError),
        ("TxnOffsetCommit", (GROUP_DENIED, INVALID_TXN_STATE), MissingPermissionError),
        ("EndTxn", PRODUCER_FENCED, FencedError),
        ("EndTxn", INVALID_PRODUCER_EPOCH, DoubtError),
        ("EndTxn", INVALID_TXN_STATE, DoubtError),
    ],
)
async def test_an_error_that_no_retry_cures_is_raised_immediately(api, code, error):
    kafka = Coordinators(1, **{api: [code]})
    transactions = producer(kafka, NOBODY)

    async def write():
        await transactions.start()
        await transactions.add([PLACE])
        await transactions.commit_offsets(OFFSETS)
        await transactions.end()

    with pytest.raises(error):
        await write()
    assert kafka.apis.index(api) == len(kafka.apis) - 1


@pytest.mark.parametrize("has_groups", [False, True])
@in_virtual_time
async def test_offsets_are_read_again_after_an_error_of_the_group_or_of_a_partition(has_groups):
    kafka = Coordinators(has_groups=has_groups, OffsetFetch=[NOT_COORDINATOR, (0, UNSTABLE)])
    kafka.metadata = None
    assert await producer(kafka).read_offsets([PLACE]) == {PLACE: OffsetAndMetadata(9, "", 4)}
    assert (len(kafka.calls), kafka.forgotten) == (3, [(GROUP, "group")])


@in_virtual_time
async def test_a_busy_coordinator_is_asked_with_growing_pauses_for_a_minute():
    kafka = Coordinators(EndTxn=[CONCURRENT_TRANSACTIONS] * 1000)
    with pytest.raises(DoubtError):
        await producer(kafka).end()
    pauses = [after.at - before.at for before, after in pairwise(kafka.calls)]
    assert [*pauses[:2], pauses[-1]] == pytest.approx([0.005, 0.0075, 0.5])
    assert 60 < sum(pauses) <= 60.5


@pytest.mark.parametrize("version", [7, 8])
@pytest.mark.parametrize("require_stable", [False, True])
def test_a_request_for_offsets_has_the_group_and_partitions_in_both_of_its_forms(version, require_stable):
    built = committed_offsets_request("group", {"orders": [1, 2]}, require_stable=require_stable)
    request = type(built).decode(built.encode(version=version), version=version)
    group = request if version == 7 else request.groups[0]
    assert [(topic.name, list(topic.partition_indexes)) for topic in group.topics] == [("orders", [1, 2])]
    assert (group.group_id, request.require_stable) == ("group", require_stable)
