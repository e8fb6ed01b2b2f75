"""Compacted topics in retention classes: they stay compacted, and get no promise that Kafka doesn't keep."""

import pytest

from harness.simulated_engine.world import World
from sluice.plan.topic.record_lifetime import MIN_LAG, DeletionDelays, record_lifetime
from tests.unit.engine.topic.retention import (
    DAY,
    KEY,
    STANDARD,
    expect_refusal,
    make_retention_world,
    put_topic,
    reconcile_later,
    set_classes,
    write_records,
)

POLICY = "cleanup.policy"
PAYMENTS = {"name": "payments", "keep": "400d", "atLeast": "365d"}
PERSONAL = {"name": "personal", "keep": "20d", "atMost": "30d"}


async def compacted(of: str | None, policy: str = "compact", *, written: bool = True) -> World:
    world = make_retention_world()
    set_classes(world, STANDARD, PAYMENTS, PERSONAL)
    put_topic(world, of, config={POLICY: policy})
    await reconcile_later(world)
    if written:
        write_records(world, 5, 0)
    return world


@pytest.mark.parametrize(
    ("of", "policy", "lag_days", "promised_days"),
    [
        ("standard", "compact", 7, 0),
        ("standard", "compact,delete", 0, 0),
        ("payments", "compact", 400, 365),
        ("payments", "compact,delete", 400, 365),
    ],
)
async def test_a_class_keeps_the_policy_and_has_compaction_wait(
    of: str, policy: str, lag_days: int, promised_days: int
) -> None:
    config = (await compacted(of, policy)).kafka.topics["orders"].config
    assert (config[POLICY], int(config.get(MIN_LAG, 0))) == (policy, lag_days * DAY)
    span = record_lifetime(config, DeletionDelays())
    assert (span.shortest, span.longest) == (promised_days * DAY, float("inf"))


async def test_a_compacted_topic_with_records_joins_a_class_without_confirmation() -> None:
    world = await compacted(None)
    put_topic(world, "payments", config={POLICY: "compact"})
    await reconcile_later(world)
    assert world.status(KEY)["retention"]["cleanupPolicy"] == "compact"


@pytest.mark.parametrize("policy", ["compact", "compact,delete"])
@pytest.mark.parametrize("of", [None, "standard"], ids=["joining", "in the class"])
async def test_a_class_ends_no_compaction_unless_the_topic_says_so(of: str | None, policy: str) -> None:
    world = await compacted(of, policy, written=False)
    put_topic(world, "standard")
    assert f'To keep it compacted, set cleanup.policy: "{policy}" in spec.config' in await expect_refusal(world)
    put_topic(world, "standard", config={POLICY: "delete"})
    await reconcile_later(world)
    assert world.kafka.topics["orders"].config[POLICY] == "delete"


async def test_compaction_that_somebody_switches_on_in_kafka_is_drift() -> None:
    world = await compacted("standard", "delete")
    put_topic(world, "standard")
    world.kafka.topics["orders"].config[POLICY] = "compact,delete"
    await reconcile_later(world)
    assert world.kafka.topics["orders"].config[POLICY] == "delete"


@pytest.mark.parametrize("policy", ["compact", "compact,delete"])
async def test_a_maximum_retention_is_refused_with_advice_that_keeps_the_topic_compacted(policy: str) -> None:
    world = await compacted(None, policy)
    put_topic(world, "personal", config={POLICY: policy})
    told = await expect_refusal(world)
    assert "which Kafka can't guarantee for a compacted topic" in told
    assert "Set a class without atMost" in told
    put_topic(world, "personal")
    assert f'set cleanup.policy: "{policy}" in spec.config, and a class without atMost' in await expect_refusal(world)


async def test_a_policy_that_deletes_more_is_undone_in_the_config_and_not_in_the_class() -> None:
    world = await compacted("standard")
    put_topic(world, "standard", config={POLICY: "compact,delete"})
    assert 'To keep the records, set cleanup.policy: "compact" in spec.config' in await expect_refusal(world)


async def test_earlier_compaction_by_a_lower_class_needs_confirmation() -> None:
    world = await compacted("standard")
    set_classes(world, STANDARD | {"keep": "3d"})
    told = await expect_refusal(world)
    assert "keep 7d → 3d" in told
    assert "This deletes up to 2 records" in told
    set_classes(world, STANDARD | {"keep": "3d", "allowShorterKeep": "3d"})
    await reconcile_later(world)
    assert world.kafka.topics["orders"].config[MIN_LAG] == str(3 * DAY)


async def test_a_minimum_retention_keeps_the_lag_of_a_topic_that_has_left_its_class() -> None:
    world = await compacted("payments")
    kept = {POLICY: "compact", MIN_LAG: str(400 * DAY)}
    for config in ({POLICY: "compact"}, kept, kept | {MIN_LAG: "0"}):
        put_topic(world, None, config=config, allowShorterRetention={"keep": "0s"})
        if config == kept:
            await reconcile_later(world)
        else:
            assert "retention class payments guarantees" in await expect_refusal(world)
    await reconcile_later(world, 366)
    assert world.kafka.topics["orders"].config[MIN_LAG] == "0"
