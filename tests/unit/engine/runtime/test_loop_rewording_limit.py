"""While a Kafka is away, other words for the same failure aren't a write for each of its objects."""

import pytest

from harness.simulated_engine.world import World
from sluice.engine.runtime.loop import REWORDINGS_AT_ONCE, ReconcileLoop, RewordingLimit
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kube.errors import UnavailableError
from tests.unit.engine.bodies import topic, topic_key
from tests.unit.engine.runtime.scripted_loop import drain

NAMES = [f"a{number}" for number in range(REWORDINGS_AT_ONCE + 50)]


async def fail(world: World, loop: ReconcileLoop, error: Exception) -> int:
    """Have all Topics fail; returns the number of conditions that quote the error."""
    world.reconciler.answer = lambda _: error
    await drain(loop, *NAMES)
    return sum(str(error) in world.status(topic_key(name))["conditions"][0]["message"] for name in NAMES)


async def test_a_new_failure_is_told_to_all_and_other_words_for_it_to_some(
    world: World, loop: ReconcileLoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("sluice.engine.runtime.loop._REWORDINGS_PER_SECOND", 0.0)
    for name in NAMES:
        world.store(topic(name))
    assert await fail(world, loop, KafkaUnreachableError("10.0.0.1 refuses")) == len(NAMES)
    assert await fail(world, loop, KafkaUnreachableError("10.0.0.1 refuses")) == len(NAMES), "uses up nothing"
    assert await fail(world, loop, KafkaUnreachableError("10.0.0.2 is silent")) == REWORDINGS_AT_ONCE
    assert await fail(world, loop, UnavailableError(0, "Unreachable", "another reason")) == len(NAMES)


def test_the_others_follow_at_one_a_second() -> None:
    rewordings = RewordingLimit()
    granted = [sum(rewordings.take(now) for _ in range(1000)) for now in (50.0, 50.5, 60.0, 100_000.0)]
    assert granted == [REWORDINGS_AT_ONCE, 0, 10, REWORDINGS_AT_ONCE]
