"""``group rewind`` with a real Kafka and API server: a group with members needs the command only once."""

import asyncio
import os
import sys
from asyncio.subprocess import DEVNULL, PIPE, STDOUT
from collections.abc import Callable
from contextlib import ExitStack, suppress
from pathlib import Path

from confluent_kafka import Consumer
from confluent_kafka import TopicPartition as ClientPartition

from harness.integration.groups import commit, member, produce, topic
from harness.integration.world import World, open_world
from harness.servers.kafka import KafkaCluster
from harness.waiting import PATIENCE
from sluice.api.base import API_VERSION
from sluice.api.objects import key_of, ready_condition
from sluice.plan.kafka_types import TopicPartition


async def run(here: World, line: str, when_waiting: Callable[[], None] = lambda: None) -> tuple[int | None, str]:
    """Exit code and output of a command, while the operator looks after its ReplayJobs."""
    words = [str(Path(sys.executable).parent / "sluice"), *line.split(), "-n", here.namespace]
    environment = {**os.environ, "KUBECONFIG": str(here.kubeconfig)}
    process = await asyncio.create_subprocess_exec(*words, env=environment, stdin=DEVNULL, stdout=PIPE, stderr=STDOUT)
    ended = asyncio.create_task(process.communicate())
    try:
        async with asyncio.timeout(PATIENCE):
            while not (await asyncio.wait([ended], timeout=0.2))[0]:
                for job in await here.list("ReplayJob", API_VERSION):
                    await here.reconcile(key_of(job))
                    if ready_condition(job).get("reason") == "GroupActive":
                        await asyncio.to_thread(when_waiting)
    finally:
        with suppress(ProcessLookupError):
            process.kill()
    return process.returncode, ended.result()[0].decode()


async def test_a_rewind_waits_for_the_members_to_leave_and_a_rejected_rewind_leaves_no_object(
    kubeconfig: Path, kafka: KafkaCluster
) -> None:
    async with open_world(kubeconfig, kafka) as here:
        name = f"verbs-{here.namespace}"
        await topic(here, name, 1)
        await asyncio.to_thread(produce, kafka, name, 5, 1357002000000)
        await commit(here, name, {TopicPartition(name, 0): 4})

        code, said = await run(here, f"group rewind {name}-typo --to Earliest")
        assert (code, "has no committed offsets" in said, "delete" in said) == (1, True, False), said
        with ExitStack() as members:
            await asyncio.to_thread(members.enter_context, member(kafka, name, name))
            code, said = await run(here, f"group rewind {name} --to -3 --wait 0")
            assert (code, "has 1 member" in said, "(--wait)" in said) == (1, True, True), said
            assert all("deletionTimestamp" in job["metadata"] for job in await here.list("ReplayJob", API_VERSION))
            code, said = await run(here, f"group rewind {name} --to -3", members.close)
        assert (code, "back by 3 offsets" in said) == (0, True), said

        client = Consumer({"bootstrap.servers": kafka.bootstrap, "group.id": name})
        (position,) = await asyncio.to_thread(client.committed, [ClientPartition(name, 0)], PATIENCE)
        client.close()
        assert position.offset == 1
