"""Random changes, holds, releases and deaths of the operator, compared with a model of what Kafka should have.

``SLUICE_TEST_HISTORIES=5000`` draws more of them.
"""

from __future__ import annotations

import os
import random
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Any

import pytest

from sluice.api.objects import Key
from sluice.engine.hold.reconciler import RetentionHoldReconciler
from sluice.engine.runtime.reconciler import Reconciler
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.plan.hold.rules import on_cluster, on_topic
from tests.unit.engine.hold.test_reconciler import EFFECTS, Killed, audited, held, made, release

__all__ = ["audited"]

HISTORIES = int(os.environ.get("SLUICE_TEST_HISTORIES", "40"))
STEPS = 30
NAMES = ("a", "b", "c", "d")
POLICIES = ("delete", "compact", "compact,delete")
TIMES = ("1000", "60000", "-1")


@dataclass
class Model:
    """What users have asked for. It knows nothing of the operator's steps."""

    now: datetime
    configs: dict[str, dict[str, str]] = field(default_factory=dict)
    deleted: set[str] = field(default_factory=set)
    """Topics whose object was deleted."""
    holds: dict[Key, tuple[frozenset[str], datetime | None]] = field(default_factory=dict)
    """Topics and end of holds that aren't released."""

    def active(self) -> dict[Key, frozenset[str]]:
        return {key: names for key, (names, end) in self.holds.items() if end is None or end > self.now}

    def held(self) -> set[str]:
        return set[str]().union(*self.active().values())

    def kafka(self) -> dict[str, dict[str, str]]:
        """Topics and their settings, once the operator has done everything."""
        kept = self.held()
        return {
            name: {**config, "cleanup.policy": ""} if name in kept else config
            for name, config in self.configs.items()
            if name in kept or name not in self.deleted
        }


class History:
    """One sequence of events, done to a world and to its model."""

    def __init__(self, seed: int) -> None:
        self.chance, self.world, self.told = random.Random(seed), made(), list[str]()  # noqa: S311 - not secrets
        self.model = Model(self.world.context.clock())
        self.world.context.clock = lambda: self.model.now
        self.world.kafka.topics.clear()
        self.ids: dict[str, str] = {}
        self.writes_left: int | None = None
        self.reconcilers: dict[str, Reconciler] = {}
        self.start()
        for name in (*EFFECTS, "delete_topics"):
            setattr(self.world.kafka, name, self._mortal(getattr(self.world.kafka, name)))
        for name in ("patch", "ensure"):
            setattr(self.world.kube, name, self._mortal(getattr(self.world.kube, name)))

    # The operator

    def start(self) -> None:
        context = self.world.context
        self.reconcilers = {"Topic": TopicReconciler(context), "RetentionHold": RetentionHoldReconciler(context)}
        self._relist()

    def _relist(self) -> None:
        for kind in self.reconcilers:
            self.world.context.index.replace(kind, [self.world.kube.objects[key] for key in self._keys(kind)])

    def _keys(self, kind: str) -> list[Key]:
        return [key for key in self.world.kube.objects if key.kind == kind]

    def _mortal(self, call: Callable[..., Awaitable[Any]]) -> Callable[..., Awaitable[Any]]:
        async def write(*args: Any, **kwargs: Any) -> Any:
            if self.writes_left == 0:
                raise Killed
            answer = await call(*args, **kwargs)
            self.check_promises()
            if self.writes_left is not None:
                self.writes_left -= 1
                if self.writes_left == 0:
                    raise Killed
            return answer

        return write

    async def look(self, key: Key) -> None:
        try:
            await self.reconcilers[key.kind].reconcile([key])
        except Killed:
            self.told.append("the operator dies")
            self.writes_left = None
            self.start()
        self._relist()

    async def work(self) -> None:
        """Look at some objects in any order, and perhaps die in the middle."""
        keys = [key for kind in self.reconcilers for key in self._keys(kind)]
        self.writes_left = self.chance.choice([None, self.chance.randint(1, 8)])
        for key in self.chance.sample(keys, self.chance.randint(0, len(keys))):
            self.told.append(f"look at {key}")
            await self.look(key)
        self.writes_left = None

    async def settle(self) -> None:
        self.told.append("settle")
        for kind in ("RetentionHold", "Topic", "RetentionHold"):
            for key in self._keys(kind):
                await self.look(key)
        self.check_all()

    # Users

    def _declare(self, name: str) -> None:
        config = {"cleanup.policy": self.chance.choice(POLICIES), "retention.ms": self.chance.choice(TIMES)}
        self.told.append(f"Topic {name}: {config}")
        self.model.configs[name] = config
        self.world.put("Topic", name, {"config": config, "allowShorterRetention": config, "deletionPolicy": "Delete"})

    def _live(self) -> list[str]:
        return sorted(self.model.configs.keys() - self.model.deleted)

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
            await self.look(Key("Topic", "ns", name))  # what it asked for last is applied, as far as holds allow
            self.told.append(f"delete Topic {name}")
            self.model.deleted.add(name)
            self.world.delete(Key("Topic", "ns", name))

    async def hold(self) -> None:
        there = sorted(self.world.kafka.topics)
        names = tuple(self.chance.sample(there, self.chance.randint(1, min(2, len(there)))))
        end = self.chance.choice([None, self.model.now + timedelta(hours=self.chance.randint(1, 3))])
        until = {"until": f"{end:%Y-%m-%dT%H:%M:%SZ}"} if end else {}
        key = held(self.world, f"case-{len(self.told)}", names, **until)
        self.told.append(f"{key}: {names} {until}")
        self.model.holds[key] = frozenset(names), end

    async def release(self) -> None:
        if self.model.holds:
            key = self.chance.choice(sorted(self.model.holds))
            self.told.append(f"release {key}")
            del self.model.holds[key]
            release(self.world, key)
            if self.chance.random() < 0.5:
                self.world.delete(key)

    async def wait(self) -> None:
        self.told.append("an hour passes")
        self.model.now += timedelta(hours=1)

    # What has to be true

    def check_promises(self) -> None:
        """After each write: a held topic exists, and once its hold was ready, Kafka protects it."""
        kafka = self.world.kafka
        for key, names in self.model.active().items():
            for name in names:
                assert name in kafka.topics, f"topic {name} is deleted"
                assert kafka.topics[name].id == self.ids[name], f"topic {name} was created again"
                if self.world.status(key).get("heldSince"):
                    assert kafka.configs[name].get("cleanup.policy") == "", f"topic {name} loses records"
                    assert kafka.acls >= on_cluster() | on_topic(name), f"topic {name} is open"

    def check_all(self) -> None:
        kafka, kept = self.world.kafka, self.model.held()
        assert {name: kafka.configs[name] for name in kafka.topics} == self.model.kafka()
        assert kafka.acls == (on_cluster().union(*map(on_topic, kept)) if kept else set())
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
        history.delete: 1,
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
