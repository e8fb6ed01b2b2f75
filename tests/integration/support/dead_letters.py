"""Scans of a group's dead letters, their metrics, and Redrives that send them back."""

import asyncio
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from harness.integration.replay_world import pod, reach_phase, started
from harness.integration.waiting import eventually
from harness.integration.world import World
from harness.servers.kafka import KafkaCluster
from sluice.api.objects import Key


def total(here: World, name: str) -> float | None:
    families = here.metrics.registry.collect()
    values = [one.value for family in families for one in family.samples if one.name == f"sluice_consumer_group_{name}"]
    return sum(values) if values else None


async def scan_until(here: World, key: Key, condition: Callable[[dict[str, Any]], object]) -> dict[str, Any]:
    async def scanned() -> dict[str, Any] | None:
        here.now = datetime.now(UTC)
        here.restart_reconcilers()
        await here.settle(key)
        status = await here.status(key)
        return status if condition(status) else None

    status = await eventually(scanned)
    assert status is not None
    return status


def redrive(group: str, form: str, origin: str) -> dict[str, Any]:
    return {
        "mode": "Redrive",
        "source": {"deadLettersOf": group},
        "redrive": {"format": form, "topics": [{"origin": origin}]},
        "provenance": "Headers",
        "ordering": "AcceptReordering",
    }


async def run(here: World, key: Key, folder: Path, kafka: KafkaCluster) -> dict[str, Any]:
    await started(here, key, restart=True)
    code, summary = await asyncio.to_thread((await pod(here, key, folder, kafka)).run)
    assert code == 0, summary
    return await reach_phase(here, key, "Completed")
