"""Dead letters with three causes on a real Kafka: one is sent now, one later, and one never."""

import asyncio
from datetime import UTC, datetime

import pytest

from harness.integration.groups import topic
from harness.integration.replay import producer, read_back, records
from harness.integration.replay_world import reach_phase
from harness.waiting import PATIENCE
from sluice.api.objects import Key
from sluice.kube.errors import KubeError
from tests.integration.support.dead_letters import redrive, run, scan_until, total
from tests.support.cloud_stream import make_cloud_stream_headers

CAUSES = ("shop.NoStock", "shop.Garbage", "shop.BadCard")


def write_dead_letters(kafka, dlq, origin, failed_ms):
    """Nine dead letters of Spring Cloud Stream in one partition. The offset is the key, and decides the cause."""
    client = producer(kafka)
    for number in range(9):
        headers = make_cloud_stream_headers(origin, number % 2, number, failed_ms, CAUSES[number % 3])
        client.produce(dlq, b"order", b"%d" % number, headers=[("x-original-url", b"/pay"), *headers])
    assert client.flush(PATIENCE) == 0


async def test_dead_letters_of_spring_cloud_stream_are_given_up_and_sent_by_their_cause(here, guarded, tmp_path):
    name, orders, dlq = here.namespace, f"{here.namespace}.orders", f"{here.namespace}.dlq"
    await topic(here, orders, 2)
    await topic(here, dlq, 1)
    letters = {"topic": dlq, "format": "Spring"}
    group = await here.apply("ConsumerGroup", name, {"topics": [orders], "deadLetters": letters})
    failed_ms = int(datetime.now(UTC).timestamp() * 1000) - 60_000
    await asyncio.to_thread(write_dead_letters, guarded, dlq, orders, failed_ms)

    async def wait_for_causes(count, *causes):
        status = await scan_until(here, group, lambda _: total(here, "dead_letters") == count)
        assert sorted(status["deadLetters"].get("reasons", ())) == sorted(causes)

    async def send(job_name, **spec):
        source = {"deadLettersOf": name, "range": {"from": {"at": "Waiting"}}}
        job = await here.apply("ReplayJob", job_name, {**redrive(name, "Spring", orders), "source": source, **spec})
        await here.settle(job)
        return (await run(here, job, tmp_path / job_name, guarded))["progress"]["records"]

    await wait_for_causes(9, *CAUSES)
    source = {"deadLettersOf": name, "positions": [{"partition": 0, "offset": offset} for offset in (1, 4, 7)]}
    never = await here.apply("ReplayJob", "never", {"mode": "Dismiss", "source": source})
    assert (await reach_phase(here, never, "Completed", restart=True))["plan"]["offsets"] == 3
    await here.delete(Key("ReplayJob", name, "never"))
    await wait_for_causes(6, "shop.NoStock", "shop.BadCard")

    by_cause = {"headers": [{"name": "x-exception-stacktrace", "regex": "NoStock"}]}
    assert await send("now", select=by_cause) == 3
    await wait_for_causes(3, "shop.BadCard")
    assert await send("tomorrow") == 3
    await wait_for_causes(0)

    sent = records(await asyncio.to_thread(read_back, guarded, orders))
    assert {number: [key for key, *_ in sent[number]] for number in (0, 1)} == {
        0: [b"0", b"6", b"2", b"8"],
        1: [b"3", b"5"],
    }
    for _, _, timestamp, headers in (*sent[0], *sent[1]):
        assert timestamp == failed_ms
        assert [header for header, _ in headers if header.startswith("x-")] == ["x-original-url"]


@pytest.mark.parametrize(
    ("spec", "source", "words"),
    [
        ({"mode": "Dismiss"}, {"range": {"from": {"at": "Waiting"}}}, "can't be combined with source.range"),
        ({"mode": "Dismiss"}, {"positions": [{"partition": 0, "offset": 2, "lastOffset": 1}]}, "below its offset"),
        (redrive("g", "Spring", "a"), {}, "works only with mode Dismiss"),
    ],
)
async def test_the_api_server_rejects_ambiguous_positions(here, spec, source, words):
    source = {"deadLettersOf": "g", "positions": [{"partition": 0, "offset": 1}], **source}
    with pytest.raises(KubeError, match=words):
        await here.apply("ReplayJob", "wrong", {**spec, "source": source})
