"""Random changes, holds, deletion windows and deaths of the operator, compared with a model of what Kafka should have.

``SLUICE_TEST_HISTORIES=5000`` draws more of them.
"""

import os
import random
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime, timedelta

import pytest

from harness.simulated_engine.world import CLUSTER, KilledError
from sluice.api.objects import Key
from sluice.engine.runtime import conditions
from sluice.engine.runtime.errors import UserError
from sluice.plan.hold.deny_acls import cluster_deny_acls, topic_deny_acls
from tests.unit.engine.hold.holds import release
from tests.unit.engine.window.windows import make_window_world, put_topic, restart_and_relist, restore_topic

HISTORIES = int(os.environ.get("SLUICE_TEST_HISTORIES", "40"))
STEPS = 30
NAMES = ("a", "b", "c", "d")
POLICIES = ("delete", "compact", "compact,delete")
TIMES = ("1000", "60000", "-1")
WINDOWED = ("c", "d")
WINDOW = timedelta(hours=2)


@dataclass
class Model:
    """What users have asked for. It knows nothing of the operator's steps."""

    now: datetime
    configs: dict[str, dict[str, str]] = field(default_factory=dict)
    deleted: dict[str, datetime] = field(default_factory=dict)
    """Topics whose object was deleted, and when."""
    stopped: dict[str, datetime] = field(default_factory=dict)
    """By when the operator had certainly begun their windows."""
    restored: set[str] = field(default_factory=set)
    holds: dict[Key, tuple[frozenset[str], datetime | None]] = field(default_factory=dict)
    """Topics and end of holds that aren't released."""

    def active(self) -> dict[Key, frozenset[str]]:
        return {key: names for key, (names, end) in self.holds.items() if end is None or end > self.now}

    def held(self) -> set[str]:
        return set[str]().union(*self.active().values())

    def in_window(self, since: Mapping[str, datetime]) -> set[str]:
        return {name for name, at in since.items() if name in WINDOWED and self.now < at + WINDOW}

    def must_exist(self) -> set[str]:
        return self.held() | (self.configs.keys() - self.deleted.keys()) | self.in_window(self.deleted)

    def may_exist(self) -> set[str]:
        """Once the operator has done everything. A window begins when the operator gets to it."""
        return self.must_exist() | self.in_window(self.stopped)


class History:
    """One sequence of events, done to a world and to its model."""

    def __init__(self, seed: int) -> None:
        self.chance, self.world, self.story = random.Random(seed), make_window_world(), list[str]()  # noqa: S311 - not secrets
        self.model = Model(self.world.now)
        self.ids: dict[str, str] = {}
        self.writes_left: int | None = None
        self.world.around_writes(self._begin_write, self._end_write)

    # The operator

    def _begin_write(self) -> None:
        if self.writes_left == 0:
            raise KilledError

    def _end_write(self) -> None:
        self.check_promises()
        if self.writes_left is not None:
            self.writes_left -= 1
            if self.writes_left == 0:
                raise KilledError

    async def reconcile(self, key: Key) -> None:
        try:
            error = (await self.world.run_as_process(self.world.reconcilers[key.kind].reconcile([key]))).get(key)
            if isinstance(error, UserError) and (one := self.world.context.index.resource(key)):  # as the loop does
                told = conditions.stalled_conditions(one, self.model.now, error.reason, error.message)
                await conditions.write_conditions(self.world.context, one, told)
        except KilledError:
            self.story.append("the operator dies")
            self.writes_left = None
            restart_and_relist(self.world)
        self.world.relist(*self.world.reconcilers)

    async def work(self) -> None:
        """Look at some objects in any order, and perhaps die in the middle."""
        keys = [key for kind in self.world.reconcilers for key in self.world.find_keys(kind)]
        self.writes_left = self.chance.choice([None, self.chance.randint(1, 8)])
        for key in self.chance.sample(keys, self.chance.randint(0, len(keys))):
            self.story.append(f"look at {key}")
            await self.reconcile(key)
        self.writes_left = None

    async def settle(self) -> None:
        self.story.append("settle")
        for _ in range(3):
            before = self.world.kubernetes.version, len(self.world.kafka.journal)
            for kind in self.world.reconcilers:
                for key in self.world.find_keys(kind):
                    await self.reconcile(key)
            if before == (self.world.kubernetes.version, len(self.world.kafka.journal)):
                break
        self.model.stopped = dict.fromkeys(self.model.deleted, self.model.now) | self.model.stopped
        self.check_all()

    # Users

    def _declare(self, name: str) -> None:
        config = {"cleanup.policy": self.chance.choice(POLICIES), "retention.ms": self.chance.choice(TIMES)}
        self.story.append(f"Topic {name}: {config}")
        self.model.configs[name] = config
        window = {"deletionWindow": "2h"} if name in WINDOWED else {}
        put_topic(self.world, None, name=name, topicName=name, config=config, allowShorterRetention=config, **window)

    def _live(self) -> list[str]:
        return sorted(self.model.configs.keys() - self.model.deleted.keys())

    async def begin(self) -> None:
        for name in NAMES:
            self._declare(name)
        await self.settle()
        self.ids = {name: topic.id for name, topic in self.world.kafka.topics.items()}

    async def change(self) -> None:
        if live := self._live():
            self._declare(self.chance.choice(live))

    async def delete(self) -> None:
        if len(live := self._live()) > 1:
            name = self.chance.choice(live)
            if name in self.model.restored:  # only the operator's finalizer brings the next window
                await self.settle()
            self.story.append(f"delete Topic {name}")
            self.model.deleted[name] = self.model.now
            self.world.delete(Key("Topic", "ns", name))

    async def restore(self) -> None:
        for key in self.world.find_keys("DeletedTopic"):
            body = self.world.get(key)
            name, is_open = body["spec"]["topicName"], "restored" not in body.get("status", {})
            gone = not self.world.exists(Key("Topic", "ns", name))
            if key.namespace == CLUSTER.namespace and is_open and gone and name in self.world.kafka.topics:
                self.story.append(f"restore {name}")
                restore_topic(self.world, key)
                self.world.relist(*self.world.reconcilers)
                self.model.restored.add(name)
                del self.model.deleted[name]
                self.model.stopped.pop(name, None)
                return

    async def hold(self) -> None:
        there = sorted(self.world.topic_names)
        names = tuple(self.chance.sample(there, self.chance.randint(1, min(2, len(there)))))
        end = self.chance.choice([None, self.model.now + timedelta(hours=self.chance.randint(1, 3))])
        until = {"until": f"{end:%Y-%m-%dT%H:%M:%SZ}"} if end else {}
        spec = {"topics": list(names), "reason": "case 4711", **until}
        key = self.world.put("RetentionHold", f"case-{len(self.story)}", spec, namespace="other")
        self.story.append(f"{key}: {names} {until}")
        self.model.holds[key] = frozenset(names), end

    async def release(self) -> None:
        if self.model.holds:
            key = self.chance.choice(sorted(self.model.holds))
            self.story.append(f"release {key}")
            del self.model.holds[key]
            release(self.world, key)
            if self.chance.random() < 0.5:
                self.world.delete(key)

    async def wait(self) -> None:
        self.story.append("an hour passes")
        self.world.now = self.model.now = self.model.now + timedelta(hours=1)

    # What has to be true

    def check_promises(self) -> None:
        """After each write: what has to stay exists, and once a hold was ready, Kafka protects its topics."""
        kafka = self.world.kafka
        for name in self.model.must_exist() & self.ids.keys():
            assert name in kafka.topics, f"topic {name} is deleted"
            assert kafka.topics[name].id == self.ids[name], f"topic {name} was created again"
        for key, names in self.model.active().items():
            for name in names:
                if self.world.status(key).get("heldSince"):
                    assert kafka.topics[name].config.get("cleanup.policy") == "", f"topic {name} loses records"
                    assert self.world.acls >= cluster_deny_acls() | topic_deny_acls(name), f"topic {name} is open"

    def check_all(self) -> None:
        kafka, kept = self.world.kafka, self.model.held()
        assert self.model.must_exist() <= self.world.topic_names <= self.model.may_exist()
        rules = cluster_deny_acls().union(*map(topic_deny_acls, kept)) if kept else set()
        for name in self.world.topic_names:
            has, asked = kafka.topics[name].config, self.model.configs[name]
            assert (has["cleanup.policy"] == "") == (name in kept), name
            if name not in self.model.deleted:
                assert has["cleanup.policy"] in ("", asked["cleanup.policy"]), name
                longer = name in self.model.restored and int(has["retention.ms"]) > int(asked["retention.ms"]) > 0
                # A shorter time waits together with a new policy.
                waits = name in kept and self.world.condition(Key("Topic", "ns", name)) == ("False", "Held")
                waits = waits and not 0 <= int(has["retention.ms"]) < int(asked["retention.ms"])
                assert has["retention.ms"] == asked["retention.ms"] or longer or waits, name
            elif name in WINDOWED:
                rules |= topic_deny_acls(name, ["Write"])
                assert "delete" not in has["cleanup.policy"] or has["retention.ms"] == "-1", name
                assert "compact" not in has["cleanup.policy"] or "min.compaction.lag.ms" in has, name
        assert self.world.acls == rules
        for key in self.model.active():
            assert self.world.condition(key) == ("True", "Enforced")


@pytest.mark.parametrize("seed", range(HISTORIES))
async def test_kafka_has_what_the_model_says_whatever_happens_in_whatever_order(seed: int) -> None:
    history = History(seed)
    events = {
        history.work: 8,
        history.change: 4,
        history.hold: 3,
        history.release: 2,
        history.wait: 1,
        history.delete: 2,
        history.restore: 2,
        history.settle: 1,
    }
    try:
        await history.begin()
        for event in history.chance.choices(list(events), list(events.values()), k=STEPS):
            await event()
        await history.settle()
        while history.model.holds:
            await history.release()
        await history.settle()
    except AssertionError as error:
        error.add_note("\n".join(history.told))
        raise
