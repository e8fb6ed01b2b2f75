"""``kubectl sluice replay create`` checks a replay by dry runs instead of querying Kafka, and leaves none behind."""

import asyncio
import contextlib
import os
import sys
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from harness.integration.world import World, open_world
from harness.servers.kafka import KafkaCluster
from sluice.api.base import API_VERSION
from sluice.api.objects import Key, key_of
from tests.integration.support.rewinds import make_consumed_topic

KIND = "ReplayJob"


@pytest.fixture
async def here(kubeconfig: Path, kafka: KafkaCluster) -> AsyncIterator[World]:
    """A namespace with a Kafka of one broker, and an operator that looks at every ReplayJob."""
    async with open_world(kubeconfig, kafka) as made:
        operator = asyncio.create_task(_look_after_all(made))
        yield made
        operator.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await operator


async def _look_after_all(here: World) -> None:
    while True:
        for body in await here.kube.list(API_VERSION, KIND, here.namespace):
            await here.reconcile(key_of(body))
        await asyncio.sleep(0.1)


async def create(here: World, kubeconfig: Path, *flags: str) -> tuple[int, str]:
    """Run the command as a script does; its exit code, and what it says."""
    command = [str(Path(sys.executable).parent / "kubectl-sluice"), "-n", here.namespace, "replay", "create", "job"]
    process = await asyncio.create_subprocess_exec(
        *command,
        "--cluster",
        "demo",
        *flags,
        env={**os.environ, "KUBECONFIG": str(kubeconfig)},
        stdin=asyncio.subprocess.DEVNULL,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.STDOUT,
    )
    output, _ = await process.communicate()
    assert process.returncode is not None
    return process.returncode, output.decode()


async def names(here: World) -> list[str]:
    return [body["metadata"]["name"] for body in await here.kube.list(API_VERSION, KIND, here.namespace)]


async def test_a_date_given_as_an_offset_is_rejected_and_a_rewind_that_skips_records_needs_confirmation(
    here: World, kafka: KafkaCluster, kubeconfig: Path
) -> None:
    name = await make_consumed_topic(here, kafka)  # offset 4 of 5
    code, said = await create(here, kubeconfig, "--rewind", name, "--to", "1706745600000")
    assert (code, "set spec.rewind.to.time (--to) to 2024-02-01T00:00:00Z" in said) == (1, True), said
    await here.delete(Key("ReplayJob", here.namespace, "job"))
    code, said = await create(here, kubeconfig, "--rewind", name, "--to", "Latest")
    assert (code, f"skips up to 1 record that it hasn't read: 1 in {name}" in said) == (1, True), said
    assert await names(here) == []
    code, said = await create(here, kubeconfig, "--rewind", name, "--to", "2")
    assert (code, await names(here)) == (0, ["job"]), said
