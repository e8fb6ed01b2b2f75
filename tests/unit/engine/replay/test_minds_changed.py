"""People apply one ReplayJob with this spec and that, operators die, and workers go on where nobody reaches them.

Whatever happens, no record comes twice, and a replay that is completed has copied all that it was asked for.
"""

import random
from collections import Counter
from typing import Any, Final

import pytest

from harness.simulated_engine.world import World
from harness.simulation.lifetime import KilledError, Lifetime
from sluice.engine.replay import running
from sluice.engine.replay.identity import ledger_key_of
from sluice.engine.replay.planning import changed_spec
from sluice.engine.runtime.reconciler import Outcome
from sluice.journal.audit import AuditLog
from sluice.journal.ledger import Ledger, LedgerState
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.ledger_key import run_name
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.plan.replay.progress import CommittedPosition
from tests.unit.engine.replay.replays import JOB, put_topic


def between(start: int, end: int) -> dict[str, Any]:
    return {"source": {"topic": "source", "range": {"from": {"offset": start}, "to": {"offset": end}}}}


AMOUNT: Final = "value.amount > 100"
SPECS: Final[list[dict[str, Any]]] = [
    {"validation": {}},
    {"validation": {"onInvalid": "Skip"}},
    {},
    between(0, 40),
    between(0, 90),
    between(30, 100),
    {**between(20, 80), "parallelism": 3},
    {"select": {"value": {"cel": AMOUNT}}},
    {"select": {"value": {"cel": AMOUNT, "onError": "Include"}}},
]


class People:
    """Who apply the job, and what comes of it. ``copied`` are partitions and offsets of all that was ever written."""

    def __init__(self, world: World, lifetime: Lifetime, seed: int) -> None:
        self._world = world
        self._lifetime = lifetime
        self._random = random.Random(seed)  # noqa: S311
        self._lost: list[tuple[str, dict[TopicPartition, CommittedPosition]]] = []
        """Runs whose workers live on where nobody reaches them, and the positions that they know."""
        self.copied: Counter[tuple[int, int]] = Counter()
        self.completed = 0

    async def apply(self, uid: int) -> None:
        """Apply it with some spec, let it come somewhere, and delete it."""
        world, spec = self._world, self._random.choice(SPECS)
        world.job.apply(uid=str(uid), **spec)
        await self._reconcile(self._random.choice([None, self._random.randrange(12)]))
        await self._reconcile(None)
        job = world.resource(JOB)
        if job.status.phase == "Running":
            run = run_name(ledger_key_of(job))
            ends = {TopicPartition("source", p["partition"]): p["end"] for p in world.job.status["plan"]["partitions"]}
            self._copy(run, ends)
            await self._reconcile(None)
            if self._random.random() < 0.3:
                self._lost.append((run, dict(world.traces.positions_of(run))))
        if world.job.phase in ("Completed", "AlreadyCompleted"):
            self.completed += 1
            chosen = spec.get("source", between(0, 100)["source"])["range"]
            wanted = range(chosen["from"]["offset"], chosen["to"]["offset"])
            assert all(self.copied[partition, offset] for partition in range(3) for offset in wanted)
        await self._delete()

    def _copy(self, run: str, ends: dict[TopicPartition, int]) -> None:
        """Workers come further, now and then to the end."""
        positions, whole = self._world.traces.positions_of(run), self._random.random() < 0.4
        for place, end in ends.items():
            at = positions[place]
            until = max(at.offset, end if whole else self._random.randint(at.offset, max(at.offset, end)))
            self.copied.update((place.partition, offset) for offset in range(at.offset, until))
            positions[place] = CommittedPosition(offset=until, counts=Counts(records=until), owner=at.owner)

    def live_on(self) -> None:
        """Workers that were missed start again, and copy on if their positions are still theirs."""
        for run, known in self._lost:
            positions = self._world.traces.positions_of(run)
            (entries,) = [found for key, found in self._world.traces.entries.items() if run_name(key) == run]
            ends = {TopicPartition("source", p.partition): p.end for p in entries[LedgerState.STARTED].plan.partitions}
            self._copy(run, {place: ends[place] for place in ends if positions[place].owner == known[place].owner})
        self._lost.clear()

    async def _reconcile(self, effects: int | None) -> None:
        self._world.restart()
        self._lifetime.left = effects
        for _ in range(3):
            result = await self._world.job.try_reconcile()
            if isinstance(result, KilledError):
                break
            assert isinstance(result, Outcome), result
        self._lifetime.left = None

    async def _delete(self) -> None:
        world = self._world
        world.delete(JOB)
        await self._reconcile(None)


@pytest.mark.parametrize("seed", range(12))
async def test_no_record_comes_twice(world: World, monkeypatch: pytest.MonkeyPatch, seed: int) -> None:
    put_topic(world, schema={"format": "JSONSchema", "definition": '{"type": "object"}'})

    lifetime = Lifetime(monkeypatch)
    lifetime.counts(world.context.kube, "patch", "delete", "apply", "create_if_absent")
    lifetime.counts(Ledger, "write")
    lifetime.counts(AuditLog, "write")
    lifetime.counts(running, "commit_starts")
    lifetime.counts(changed_spec, "hand_over_positions")
    people = People(world, lifetime, seed)
    for uid in range(12):
        await people.apply(uid)
        if uid % 3 == 2:
            people.live_on()
        assert max(people.copied.values(), default=0) <= 1, f"after {uid}"
