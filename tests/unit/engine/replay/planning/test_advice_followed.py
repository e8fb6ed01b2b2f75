"""A log grows, and people apply one ReplayJob with one range after another. They do what each message advises.

Then the target has all that they asked for, each record once and in order. The checks use nothing of `plan`.
"""

import json
import random
import re
from collections import defaultdict
from dataclasses import replace
from datetime import datetime, timedelta
from itertools import combinations

import pytest

from harness.simulated_engine.world import NOW
from harness.simulation.kafka import NewRecord
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.ledger_key import run_name
from sluice.plan.replay.position.offset_metadata import Counts
from tests.unit.engine.replay.planning.failed_replays import SAID, delete, key, message
from tests.unit.engine.replay.replays import add_source, put_topic

HOUR = timedelta(hours=1)
JUDGEMENTS = [{}, {"validation": {}}, {"validation": {"onInvalid": "Skip"}}]
PARTITIONS = range(3)


def bounds(chosen, partition):
    own = next((one for one in chosen.get("overrides", ()) if one["partition"] == partition), chosen)
    return own.get("from", {}), own.get("to", {})


def time_of(bound, now):
    if "ago" in bound:
        return now - int(bound["ago"].removesuffix("h")) * HOUR
    return datetime.fromisoformat(bound["time"]) if "time" in bound else None


def within(time, since, until):
    return (since is None or since <= time) and (until is None or time < until)


class AdvisedUser:
    """``log`` has the timestamps of each partition; ``targets`` what each ``runId`` has written, in order."""

    def __init__(self, world, seed):
        self.world = world
        put_topic(self.world, schema=SAID)
        add_source(self.world, "source", 0)
        self.chance = random.Random(seed)  # noqa: S311
        self.log = {partition: [] for partition in PARTITIONS}
        self.targets = defaultdict(list)
        self.reordering_accepted = set()
        self.frozen = {}
        self.stopped = []
        self.story = []

    def wait(self, hours):
        """Producers write, now and then a record that is late."""
        for _ in range(hours):
            for partition, times in self.log.items():
                times += [self.world.now - self.chance.choice([0, 0, 0, 0, 1, 3]) * HOUR for _ in range(2)]
                self.world.kafka.produce(
                    "source", partition, *(NewRecord(timestamp=one.timestamp() * 1000) for one in times[-2:])
                )
            self.world.now += HOUR

    def draw_range(self):
        def time(hours):
            return {"time": (NOW + hours * HOUR).isoformat()}

        draw = self.chance.choice
        starts = [{}, {}, {"from": {"offset": 4}}, {"from": time(draw([1, 3]))}, {"from": {"ago": "2h"}}]
        ends = [{}, {"to": {"offset": draw([4, 8, 14])}}, {"to": time(draw([3, 6, 9]))}]
        return {**draw(starts), **draw(ends), **draw([{}, {}, {"partitions": [0, 2]}])}

    def asked_for(self, spec):
        """The records that a range meant when a replay of it first began, or else those that it means now."""
        chosen = spec["source"]["range"]
        now = {
            (number, offset)
            for number in chosen.get("partitions") or PARTITIONS
            for start, end in [bounds(chosen, number)]
            for offset, time in enumerate(self.log[number])
            if start.get("offset", 0) <= offset < end.get("offset", offset + 1)
            if within(time, time_of(start, self.world.now), time_of(end, self.world.now))
        }
        return self.frozen.get(json.dumps([spec.get("runId"), chosen]), now)

    async def apply(self, spec, *, finishes=True):
        """Apply a spec, let workers copy, and delete the object; its last phase, message and plan."""
        world, wanted, run = self.world, self.asked_for(spec), spec.get("runId")
        world.job.apply(uid=str(len(self.story)), **spec)
        await world.job.reconcile(3)
        if world.job.phase in ("Running", "Completed", "AlreadyCompleted"):
            self.frozen[json.dumps([run, spec["source"]["range"]])] = wanted
        if world.job.phase == "Running":
            copied = self._copy(finishes)
            assert set(copied) <= wanted, ("other records were copied", spec, self.story)
            if "ordering" in spec:
                self.reordering_accepted |= {(run, record) for record in copied}
            self.targets[run] += copied
            await world.job.reconcile()
            self.stopped = [one for one in self.stopped if one != spec]
            if world.job.phase == "Running":
                self.stopped.append(spec)
        ending = world.job.phase, message(world), world.job.status.get("plan")
        self.story.append((spec, *ending[:2]))
        await delete(world)
        self._check_order(run)
        return ending

    def _copy(self, finishes):
        plan, positions, copied = (
            self.world.job.status["plan"],
            self.world.traces.positions_of(run_name(key(self.world))),
            [],
        )
        for p in plan["partitions"]:
            place = TopicPartition("source", p["partition"])
            at = positions[place]
            end = p["end"] if finishes else self.chance.choice([at.offset, self.chance.randint(at.offset, p["end"])])
            texts = [p.get(name, plan.get(name)) for name in ("fromTime", "toTime")]
            times = [text and datetime.fromisoformat(text) for text in texts]
            log = self.log[place.partition]
            copied += [(place.partition, offset) for offset in range(at.offset, end) if within(log[offset], *times)]
            positions[place] = replace(at, offset=end, counts=Counts(records=end - p["start"]))
        return copied

    def _check_order(self, run):
        target = self.targets[run]
        assert len(set(target)) == len(target), ("a record came twice", self.story)
        for (partition, first), (other, second) in combinations(target, 2):
            if partition == other and second < first and self.log[partition][second] <= self.log[partition][first]:
                assert (run, (partition, second)) in self.reordering_accepted, ("out of order", self.story)

    async def insist(self, spec):
        """Apply a spec, and follow the advice until a message says that all is there; the ``runId`` by then."""
        phase, text, plan = await self.apply(spec)
        if phase in ("Completed", "AlreadyCompleted") or "the range is complete" in text:
            return spec.get("runId")
        assert len(self.story) < 60, ("the advice leads nowhere", self.story)
        if "apply that spec to complete it" in text:
            for other in [one for one in self.stopped if one != spec]:
                await self.apply({**other, "ordering": "AcceptReordering"})
            if (await self.apply(spec))[1] == text:
                pytest.fail(f"the advice does nothing: {self.story}")
            return await self.insist(spec)
        if "spec.ordering: AcceptReordering" in text:
            return await self.insist({**spec, "ordering": "AcceptReordering"})
        for chosen in self._advised_ranges(spec["source"]["range"], text, plan):
            if await self.insist({**spec, "source": {"topic": "source", "range": chosen}}) != spec.get("runId"):
                break
        else:
            if "To copy them" in text or ".time to " in text:
                return spec.get("runId")
        assert "another spec.runId" in text
        if "ago" in json.dumps(spec):  # which would be counted from now on
            chosen = {**spec["source"]["range"], "from": {"time": plan["fromTime"]} if plan else {"offset": 0}}
            spec = {**spec, "source": {"topic": "source", "range": chosen}}
        return await self.insist({**spec, "runId": f"again-{len(self.story)}"})

    def _advised_ranges(self, chosen, text, plan):
        for bound, time in re.findall(r"set spec\.source\.range\.(from|to)\.time to (\S+Z)", text):
            yield {**chosen, bound: {"time": time}}
        missing = [[*map(int, one)] for one in re.findall(r"partition (\d+) from (\d+) to (\d+)", text)]
        if "those partitions and offsets" in text:
            for partition, start, end in missing:
                yield {"partitions": [partition], "from": {"offset": start}, "to": {"offset": end}}
        elif "the times that status.plan has" in text:
            times = {bound: {"time": plan[f"{bound}Time"]} for bound in ("from", "to") if f"{bound}Time" in plan}
            yield {**chosen, **times, "partitions": sorted({partition for partition, *_ in missing})}


@pytest.mark.parametrize("seed", range(20))
async def test_whoever_follows_the_advice_gets_all_that_was_asked_for_once_and_in_order(world, seed) -> None:
    user = AdvisedUser(world, seed)
    ranges = [user.draw_range() for _ in range(3)]
    user.wait(4)
    for _ in range(6):
        chosen = user.chance.choice(ranges)
        spec = {"source": {"topic": "source", "range": chosen}, **user.chance.choice(JUDGEMENTS[: 1 + seed % 3])}
        if user.chance.random() < 0.5:
            await user.apply(spec, finishes=False)
        else:
            wanted = user.asked_for(spec)
            run = await user.insist(spec)
            assert wanted <= set(user.targets[run]), ("records are missing", user.story)
        user.wait(user.chance.choice([0, 1, 3]))
