"""The schedule of the soak's acts, and the count of the acts that have taken effect."""

import asyncio
import math
import time
from collections import Counter
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from functools import partial
from typing import Final

from bench.production import soak_acts as acts
from bench.production.soak_scene import COMPANY_CLUSTER, Scene

_PLANNED_SHARE: Final = 0.85
"""Share of the run in which all acts are due. The rest is for those that are late."""
_CALM_SHARE: Final = 0.05
"""The share of the run (three minutes of an hour) in which no act starts before files and threads are counted.

Idle connections close in that time. Their number would only show how large the last burst was.
"""
_PAUSED_SECONDS: Final = 45.0
"""Time for which the Archives are paused before threads are counted. The bucket's client starts threads in bursts,
and keeps all of them until it has had no request for ten seconds."""
PAUSE_AFTER_FAILURE: Final = 5.0


def avoid_calm(due: float, seconds: float) -> float:
    """The first time from ``due`` on at which an act may begin, in a run of this length."""
    for counted_at in (seconds / 3, seconds):
        if counted_at - _CALM_SHARE * seconds <= due < counted_at:
            return counted_at
    return due


async def pause_archives_for_counts(scene: Scene, seconds: float) -> None:
    """Keep the operator from polling the buckets just before each count of a run of this length."""
    start = time.monotonic()
    for counted_at in (seconds / 3, seconds):
        await asyncio.sleep(start + counted_at - _PAUSED_SECONDS - time.monotonic())
        try:
            await scene.pause_archives(is_paused=True)
            await asyncio.sleep(start + counted_at - time.monotonic())
        finally:
            await scene.pause_archives(is_paused=False)


@dataclass
class Act:
    """Something that has to take effect ``wanted`` times. The turns of one act never overlap; different acts do.

    Attributes:
        first: the share of the run after which it is first due.
        goes_on: it keeps its rhythm until the end, so that the operator is as busy then as before.
    """

    name: str
    perform: Callable[[Scene, int], Awaitable[None]]
    wanted: int
    first: float = 0.0
    goes_on: bool = False
    begun: int = 0
    took_effect: int = 0
    longest_seconds: float = 0.0
    failures: Counter[str] = field(default_factory=Counter)

    async def run(self, scene: Scene, seconds: float) -> None:
        """Take the turns of a run of this length. A late turn begins at once, and one that fails is made up for."""
        start = time.monotonic()
        interval = _PLANNED_SHARE * seconds / self.wanted
        while self.goes_on or self.took_effect < self.wanted:
            passed = time.monotonic() - start
            due = max(passed, self.first * seconds + self.took_effect * interval)
            if (due := avoid_calm(due, seconds)) >= seconds:
                return
            await asyncio.sleep(due - passed)
            self.begun += 1
            begun_at = time.monotonic()
            try:
                await self.perform(scene, self.begun - 1)
            except Exception as error:  # noqa: BLE001 - it is counted and reported, and the other acts go on
                failure = f"{type(error).__name__}: {error}"[:400]
                self.failures[failure] += 1
                print(f"{self.name} failed: {failure}", flush=True)
                await asyncio.sleep(PAUSE_AFTER_FAILURE)
            else:
                self.took_effect += 1
                self.longest_seconds = max(self.longest_seconds, time.monotonic() - begun_at)

    def describe(self) -> dict[str, object]:
        """For the file of results. A turn that the end of the run interrupted has only begun."""
        counts = {"wanted": self.wanted, "begun": self.begun, "took_effect": self.took_effect}
        return counts | {"longest_seconds": round(self.longest_seconds), "failures": dict(self.failures)}


def plan_acts(seconds: float, scale: float) -> list[Act]:
    """The acts of a run of this length, with ``scale`` times their usual numbers."""
    frequent: dict[str, Callable[[Scene, int], Awaitable[None]]] = {
        "Secret bucket": partial(acts.change_bucket_login, "bucket"),
        "Secret bucket-admin": partial(acts.change_bucket_login, "bucket-admin"),
        "Secret archive-root": acts.change_root_key,
        "Secret vault": acts.change_vault_token,
        "Secret registry": acts.change_registry_token,
        "Secret oauth": acts.change_oauth_client,
        "Secrets password and external-login": acts.change_password,
        "Secret listener": acts.change_listener_certificate,
        "Secret listeners-ca": partial(acts.change_company_ca, "listeners-ca", f"{COMPANY_CLUSTER}-ca-cert"),
        "Secret users-ca": partial(acts.change_company_ca, "users-ca", f"{COMPANY_CLUSTER}-clients-issuer"),
        "Secret aws": acts.change_aws_key,
        "Secret prometheus": acts.change_prometheus_token,
        "replay": acts.replay,
        "dry run": acts.dry_run,
        "change of a schema": acts.change_schema,
    }
    planned = [
        Act(name, perform, 50, first=number / len(frequent) / 60, goes_on=True)
        for number, (name, perform) in enumerate(frequent.items())
    ]
    planned += [
        Act("record", acts.click, 500, goes_on=True),
        Act("cluster that comes and goes", acts.visit_cluster, 5, first=0.04),
        Act("hold and deletion window", acts.hold_and_delete_topic, 5, first=0.01),
        Act("erasure", acts.erase_key, 5, first=0.02),
        Act("rewind", acts.rewind_group, 10, first=0.01),
        Act("wrong key", partial(acts.keep_wrong_key, seconds / 6), 1, first=0.4),
        Act("Kafka away", acts.freeze_kafka, 10, first=0.05),
        Act("bucket away", acts.cut_off_bucket, 10, first=0.07),
        Act("registry away", acts.cut_off_registry, 10, first=0.003),
    ]
    for act in planned:
        act.wanted = math.ceil(act.wanted * scale)
    return planned
