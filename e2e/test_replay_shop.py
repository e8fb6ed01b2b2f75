"""Replays of a shop's orders: selection with validation, a Redrive, and a copy to another cluster."""

import json
import secrets
from collections.abc import Iterable, Iterator

import pytest
from kafka.partitioner import murmur2

from harness.scenarios import objects
from harness.scenarios.cluster import KafkaCluster
from harness.scenarios.environment import Environment
from harness.scenarios.kafka import Headers, Read, Write
from harness.scenarios.kubectl import Kubectl
from harness.waiting import PATIENCE

PARTITIONS = 3
SCHEMA = {
    "type": "object",
    "required": ["id", "amount"],
    "properties": {"id": {"type": "integer"}, "amount": {"type": "number", "minimum": 0}},
}
HERE = ("sales", "sales-invalid", "sales-dlq")


def sales() -> Iterator[Write]:
    """A thousand orders of ten customers and two tenants; every seventh has an id that is none."""
    for number in range(1000):
        value = {"id": number if number % 7 else f"no. {number}", "amount": number}
        tenant = b"acme" if number % 3 else b"globex"
        yield Write(b"customer-%d" % (number % 10), json.dumps(value).encode(), headers=(("tenant", tenant),))


@pytest.fixture(scope="module")
def shop(environment: Environment, solo: KafkaCluster) -> Iterator[Kubectl]:
    """A namespace with topics on ``solo``, one of them filled, and with a cluster that starts while they are used."""
    space = environment.kubectl.within(f"e2e-shop-{secrets.token_hex(2)}")
    space.apply(objects.namespace(space.namespace))
    other = {"name": "other"}
    schema = {"format": "JSONSchema", "definition": json.dumps(SCHEMA)}
    space.apply(
        [
            *(objects.topic(name, solo.reference, partitions=PARTITIONS) for name in HERE),
            objects.topic("refunds-retry", solo.reference, partitions=PARTITIONS, partitioner="Murmur2"),
            objects.topic("sales-v2", solo.reference, partitions=PARTITIONS, schema=schema),
            objects.cluster("other", host=environment.node_address),
            objects.topic("sales-other", other, partitions=PARTITIONS, topicName="sales"),
            objects.user("tester", other),
        ]
    )
    for name in (*HERE, "refunds-retry", "sales-v2"):
        space.wait_ready("topic", name)
    solo.produce("sales", sales())
    yield space
    environment.kubectl.delete("namespace", space.namespace, wait=False)


def replayed(space: Kubectl, cluster: KafkaCluster, name: str, *flags: str) -> str:
    """Make a replay, follow it to its end, and return what was said of that."""
    space.run("sluice", "replay", "create", name, f"--cluster={cluster.space.namespace}/{cluster.name}", *flags)
    return space.run("sluice", "replay", "watch", name, timeout=PATIENCE)


def marks(job: str, topic: str, read: Read) -> Headers:
    """What a replayed record says of where it comes from."""
    source = f"{topic}/{read.partition}/{read.offset}"
    return (
        ("sluice-replay-job", job.encode()),
        ("sluice-replay-count", b"1"),
        ("sluice-replay-source", source.encode()),
    )


def in_order(reads: Iterable[Read]) -> list[Read]:
    """Records by partition and offset."""
    return sorted(reads, key=lambda read: (read.partition, read.offset))


def test_selected_orders_are_copied_with_provenance_headers_and_invalid_ones_become_dead_letters(
    shop: Kubectl, solo: KafkaCluster
) -> None:
    said = replayed(
        shop,
        solo,
        "sales-again",
        "--source=sales",
        "--target=sales-v2",
        "--key-prefix=customer-7",
        "--key-prefix=customer-8",
        "--header=tenant=acme",
        "--where=value != null && value.amount > 100",
        "--provenance",
        "--on-invalid=DeadLetter=sales-invalid",
    )
    job, source = f"{shop.namespace}/sales-again", in_order(solo.read("sales"))
    chosen = [
        read
        for read in source
        if read.key in (b"customer-7", b"customer-8")
        and ("tenant", b"acme") in read.headers
        and json.loads(read.value or b"")["amount"] > 100
    ]
    valid = [read for read in chosen if isinstance(json.loads(read.value or b"")["id"], int)]
    invalid = [read for read in chosen if read not in valid]
    assert valid
    assert invalid

    copied = in_order(solo.read("sales-v2"))
    assert [(read.partition, read.content) for read in copied] == [
        (read.partition, (*read.content[:3], (*read.headers, *marks(job, "sales", read)))) for read in valid
    ]
    letters = in_order(solo.read("sales-invalid"))
    assert [(read.partition, read.content[:3]) for read in letters] == [
        (read.partition, read.content[:3]) for read in invalid
    ]
    assert [dict(read.headers)["sluice-dead-letter-source"] for read in letters] == [
        f"sales/{read.partition}/{read.offset}".encode() for read in invalid
    ]
    assert all(b"at /id" in (dict(read.headers)["sluice-dead-letter-reason"] or b"") for read in letters)

    found = shop.get("replayjob", "sales-again")
    assert found is not None
    progress = found["status"]["progress"]
    counted = (len(valid), len(source) - len(chosen), len(invalid))
    assert (progress["records"], progress["filtered"], progress["invalid"]) == counted
    assert f"{len(valid)} records" in said
    assert f"{len(invalid)} invalid" in said


def test_dead_letters_of_a_connector_are_sent_back_to_their_original_topic(shop: Kubectl, solo: KafkaCluster) -> None:
    def letter(number: int, topic: str, partition: int) -> Write:
        why = (
            ("__connect.errors.topic", topic.encode()),
            ("__connect.errors.partition", b"%d" % partition),
            ("__connect.errors.exception.message", b"no such column"),
        )
        return Write(b"customer-%d" % number, b"%d" % number, headers=(("tenant", b"acme"), *why))

    def find_partition(read: Read) -> int:
        """The keys in one target show its partitioner, and the Topic of the other declares it."""
        return (murmur2(read.key) & 0x7FFFFFFF) % PARTITIONS

    solo.produce("sales-dlq", [letter(number, ("sales", "refunds")[number % 2], number % 3) for number in range(60)])
    flags = ("--redrive=Connect", "--source=sales-dlq", "--topic=sales", "--topic=refunds=refunds-retry")
    assert "60 records" in replayed(shop, solo, "letters-again", *flags, "--from=Waiting", "--accept-reordering")

    job = f"{shop.namespace}/letters-again"
    letters = solo.read("sales-dlq")
    for origin, target in (("sales", "sales"), ("refunds", "refunds-retry")):
        back = [read for read in solo.read(target) if ("sluice-replay-job", job.encode()) in read.headers]
        assert sorted((read.partition, read.content) for read in back) == sorted(
            (
                find_partition(read),
                (*read.content[:3], (("tenant", b"acme"), *marks(job, "sales-dlq", read))),
            )
            for read in letters
            if ("__connect.errors.topic", origin.encode()) in read.headers
        )


def test_all_orders_are_copied_to_another_cluster(shop: Kubectl, solo: KafkaCluster) -> None:
    other = KafkaCluster(shop, "other", "tester")
    other.wait_ready()
    shop.wait_ready("topic", "sales-other")
    shop.wait_ready("user.sluice.dev", "tester")
    replayed(shop, solo, "sales-to-other", "--target-cluster=other", "--source=sales", "--target=sales")
    here, there = (in_order(cluster.read("sales")) for cluster in (solo, other))
    assert [(read.partition, read.content) for read in there] == [(read.partition, read.content) for read in here]
