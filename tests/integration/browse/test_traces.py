"""The operator's process and real workers send a replay's trace to a collector; the test is the kubelet."""

import asyncio
from collections import Counter
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest

from harness.integration.replay import (
    arrived,
    fill,
    make_replay,
    make_topic,
    moved,
    outcome,
    producer,
    read_back,
    records,
    smaller,
)
from harness.integration.replay_world import apply, job_of, pod, topics
from harness.integration.replica import running_replica
from harness.integration.waiting import eventually
from harness.integration.world import World
from harness.servers.kafka import KafkaCluster
from harness.servers.trace_collector import TraceCollector, running_collector, write_worker_file
from sluice.journal.audit import AuditLog
from sluice.worker.pace.rate import Rates

COUNT = 4000
TRACEPARENT = ("traceparent", b"00-" + b"ab" * 16 + b"-" + b"cd" * 8 + b"-01")
OPERATOR = ("harness.integration.sluice_command", "operator")


@pytest.fixture
def collector() -> Iterator[TraceCollector]:
    with running_collector() as running:
        yield running


def write_orders(kafka: KafkaCluster, topic: str) -> None:
    client = producer(kafka, **{"batch.num.messages": 50, "max.in.flight.requests.per.connection": 1})
    for number in range(COUNT):
        client.produce(topic, b"private value", b"private key", partition=number % 2, headers=[TRACEPARENT])
    assert client.flush(60) == 0


async def test_a_replay_has_one_trace_though_a_worker_and_the_operator_are_killed(
    outside: World, kafka: KafkaCluster, collector: TraceCollector, tmp_path: Path
) -> None:
    source, target = await topics(outside)
    await asyncio.to_thread(write_orders, kafka, source)
    key = await apply(outside, source, target, parallelism=2, provenance="Headers")
    variables = {"OTEL_EXPORTER_OTLP_ENDPOINT": collector.url, "OTEL_EXPORTER_OTLP_HEADERS": "authorization=sesame"}
    operator = partial(
        running_replica, outside.kubeconfig, outside.namespace, tmp_path, lease_seconds=10, module=OPERATOR, **variables
    )

    async def find_job() -> object:
        return (await job_of(outside, key))[1]

    async def is_completed() -> bool:
        return (await outside.status(key)).get("phase") == "Completed"

    with operator() as first:
        assert "sesame" not in str(await eventually(find_job, "the workers' Job"))
        replay = await pod(outside, key, tmp_path / "pod", kafka)
        smaller(replay, buffer_bytes=6000, fetch_bytes=3000)
        replay.limit(Rates(records=50))
        killed = replay.start(0)
        await eventually(lambda: collector.find("transaction"), "a span of the first worker")
        for process in (killed, first.process):
            process.kill()
            process.communicate()
    assert 0 < await asyncio.to_thread(moved, replay) < COUNT // 2
    replay.limit(Rates())
    with operator():
        for worker in [replay.start(shard) for shard in (0, 1)]:
            assert (await asyncio.to_thread(outcome, worker))[0] == 0
        await eventually(is_completed, "the end of the replay")

    trace_id, uid = (await outside.status(key))["traceId"], (await outside.body(key))["metadata"]["uid"]
    spans = [span for span in collector.find() if span.trace_id == trace_id]
    roots = [span for span in spans if not span.parent_id]
    assert [root.name for root in roots] == ["replay", "replay"]
    assert roots[0] == roots[1]
    assert {span.parent_id for span in spans} == {"", roots[0].span_id}
    assert {span.name for span in spans} == {"replay", "reconcile ReplayJob", "transaction", "replay Completed"}
    assert {span.name for span in collector.find() if span not in spans} <= {"reconcile MessagingCluster"}
    transactions = collector.find("transaction")
    assert all(roots[0].start <= span.start <= span.end for span in transactions)
    assert {span.resource["service.name"] for span in transactions} == {"sluice-worker"}
    assert len({span.resource["service.instance.id"] for span in transactions}) == 3
    counted = Counter[int]()
    for span in transactions:
        counted[span.attributes["sluice.shard"]] += span.attributes.get("sluice.records", 0)
    assert counted[0] <= counted[1] == COUNT // 2  # the killed worker may have taken its last span along
    changes = {change for span in spans for change in span.attributes.get("sluice.changes", ())}
    assert {"Kubernetes POST Job", "Kubernetes PATCH ReplayJob", "Kafka Produce"} <= changes
    assert collector.find("replay Completed")[0].attributes["sluice.records"] == COUNT
    facts = [fact for fact in await AuditLog(outside.admin, lambda: None).read() if fact["uid"] == uid]
    assert {fact["fact"]: fact["traceId"] for fact in facts} == dict.fromkeys(
        ("Planned", "Started", "Completed"), trace_id
    )
    assert collector.authorizations == {"sesame"}
    assert not any(b"private" in body or b"sesame" in body for body in collector.bodies)
    copies = [one for part in records(await asyncio.to_thread(read_back, kafka, target)).values() for one in part]
    assert [[header for header in headers if header[0] == "traceparent"] for *_, headers in copies] == [
        [TRACEPARENT]
    ] * COUNT


def test_an_unresponsive_collector_does_not_keep_a_worker_from_finishing(
    kafka: KafkaCluster, collector: TraceCollector, tmp_path: Path
) -> None:
    source, target = make_topic(kafka), make_topic(kafka)
    fill(kafka, source, 500)
    replay = make_replay(kafka, tmp_path, source, target)
    collector.answers.clear()
    write_worker_file(tmp_path, collector.url, OTEL_EXPORTER_OTLP_TIMEOUT="86400")
    code, summary = replay.run()
    assert (code, summary["records"]) == (0, 500)
    arrived(kafka, source, target)
