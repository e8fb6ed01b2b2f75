"""Switchovers and failovers under load. With Sluice, each new primary gets a new standby for the next round."""

import asyncio
import itertools
import random
import time
from collections.abc import AsyncIterator, Sequence
from typing import Any, Final

from bench.standby.contestants import (
    GROUP,
    SYNC_SECONDS,
    TOPIC,
    RunningCopy,
    SharedServers,
    configure_client,
    open_primary,
)
from harness.integration.regions import Region, Regions
from harness.scenarios import kafka as clients
from harness.scenarios.region_clients import RegionClients, count_violations, measure_gap

_VICTIMS: Final = ("primary's operator", "standby's operator", "writer", "worker", "nothing")
_LOAD_SECONDS: Final = (15.0, 25.0)
"""The range is as long as the interval between archive commits, so that a promotion may start at any phase of it."""
_LATEST_KILL_SECONDS: Final = 20.0


def _make_clients(config: clients.Config, name: str) -> RegionClients:
    return RegionClients(config, name, TOPIC, GROUP, rate=1000, retry_seconds=0.25)


async def _make_clients_in(region: Region, number: int) -> RegionClients:
    return _make_clients(await region.read_client_config(), f"{region.name} round {number}")


async def switch_standbys(
    servers: SharedServers, rounds: int, chance: random.Random, *, kills: bool = True
) -> AsyncIterator[dict[str, Any]]:
    """Switch over, and maybe kill a process at a random moment. Each check covers all records since the first round."""
    history: list[RegionClients] = []
    known: dict[str, int] = {}
    async with open_primary(servers) as regions:
        for number, victim in zip(range(rounds), itertools.cycle(_VICTIMS if kills else _VICTIMS[-1:])):
            await regions.start_standby()
            old, new = await _make_clients_in(regions.primary, number), await _make_clients_in(regions.standby, number)
            with old, new:
                await regions.wait(old.is_working, "the clients work on the primary")
                await asyncio.sleep(chance.uniform(*_LOAD_SECONDS))
                await regions.request_promotion("Switchover")
                await asyncio.sleep(chance.uniform(0, _LATEST_KILL_SECONDS))
                state = (await regions.standby.read_standby())["state"]
                _kill(regions, victim)
                await regions.finish_promotion()
                await _catch_up(regions, new)
            history += [old, new]
            found = count_violations(history, await regions.primary.read(TOPIC))
            violations = {kind: max(0, count - known.get(kind, 0)) for kind, count in found.items()}
            known, gap = found, round(measure_gap(old, new), 2)
            yield {"killed": victim, "killed_while": state, "gap_s": gap, "violations": violations}


def _kill(regions: Regions, victim: str) -> None:
    primary, standby = regions.primary, regions.standby
    kills = primary.start_operator, standby.start_operator, primary.kubelet.kill_pods, standby.kubelet.kill_pods
    if victim != "nothing":
        kills[_VICTIMS.index(victim)]()


async def _catch_up(servers: Regions | RunningCopy, new: RegionClients) -> None:
    new.lags = False
    await servers.wait(new.is_working, "the clients work on the new primary")
    await asyncio.to_thread(new.stop_producing)
    await servers.wait(new.has_caught_up, "the group has read all records")


async def switch_mirrormaker(copy: RunningCopy, contestant: str, chance: random.Random) -> dict[str, Any]:
    """Stop the clients, let MirrorMaker settle, and start them at the target. Nothing is killed.

    The gap ends when the last record is copied, because producers don't have to wait for the group's offsets.
    """
    source, target = configure_client(copy.source), configure_client(copy.target)
    with _make_clients(source, "source") as old:
        await copy.wait(old.is_working, "the clients work on the source")
        await asyncio.sleep(chance.uniform(*_LOAD_SECONDS))
        old.stop_producing()
        ends = clients.end_offsets(source, TOPIC)
        await copy.wait(lambda: clients.end_offsets(target, TOPIC) == ends, "all records are copied")
        gap = time.monotonic() - old.acknowledged[-1].time
    await asyncio.sleep(3 * SYNC_SECONDS[contestant] + 5)
    await copy.wait(lambda: clients.committed_offsets(target, GROUP), "the group has offsets in the target")
    with _make_clients(target, "target") as new:
        await _catch_up(copy, new)
    return {"gap_s": round(gap, 2), "violations": count_violations([old, new], clients.read_topic(target, TOPIC))}


async def fail_primaries(servers: SharedServers, rounds: int, chance: random.Random) -> AsyncIterator[dict[str, Any]]:
    """Kill the primary's broker, writer and operator at a random moment, and promote the standby."""
    async with open_primary(servers) as regions:
        for number in range(rounds):
            await regions.start_standby()
            with await _make_clients_in(regions.primary, number) as old:
                await regions.wait(old.is_working, "the clients work on the primary")
                await asyncio.sleep(chance.uniform(*_LOAD_SECONDS))
                await asyncio.to_thread(old.stop_consuming)
                await regions.primary.fail()
                requested = time.monotonic()
                await regions.request_promotion("Failover", reason="benchmark")
                await regions.finish_promotion()
                seconds = round(time.monotonic() - requested, 1)
            yield _measure_loss(old, await regions.primary.read(TOPIC)) | {"promotion_s": seconds}


async def fail_mirrormakers_source(copy: RunningCopy, chance: random.Random) -> dict[str, Any]:
    """Kill the source's broker at a random moment. MirrorMaker runs in the other region, so it survives."""
    with _make_clients(configure_client(copy.source), "source") as old:
        await copy.wait(old.is_working, "the clients work on the source")
        await asyncio.sleep(chance.uniform(*_LOAD_SECONDS))
        old.stop_consuming()
        copy.source.stop()
        await asyncio.sleep(5)  # for the records that it has already fetched
    return _measure_loss(old, clients.read_topic(configure_client(copy.target), TOPIC))


def _measure_loss(old: RegionClients, reads: Sequence[clients.Read]) -> dict[str, Any]:
    present = {read.value for read in reads}
    lost = [at for value, at in old.acknowledged if value not in present]
    return {"lost_records": len(lost), "loss_s": round(old.acknowledged[-1].time - lost[0], 2) if lost else 0.0}
