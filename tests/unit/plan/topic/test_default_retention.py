"""What becomes of topics without a retention of their own when the cluster's default changes."""

import pytest

from sluice.api.cluster import MessagingClusterSpec
from sluice.api.reasons import Reason
from sluice.plan.cluster.config.broker_config import dynamic_config, static_config
from sluice.plan.kafka_types import ConfigValue
from sluice.plan.topic.default_retention import (
    DefaultsVerdict,
    assess_default_change,
    find_retention_cuts,
    topic_defaults,
    unconfirmed_losses,
)

WEEK, DAY, FOREVER = "604800000", "86400000", "-1"
USUAL = {"cleanup.policy": "delete", "retention.bytes": "-1", "retention.ms": WEEK}
POOL = {"name": "n", "roles": ["controller", "broker"], "replicas": 3, "storage": {"size": "1Gi"}}


def spec(config: dict[str, str] | None = None, allow: dict[str, str] | None = None) -> MessagingClusterSpec:
    said = {"nodePools": [POOL], "config": config or {}, "allowShorterRetention": allow or {}}
    return MessagingClusterSpec.model_validate(said)


def topic(default: dict[str, str] | None = None, **own: str) -> dict[str, ConfigValue]:
    """What a topic has, by the default of now and what it says itself."""
    said = {key.replace("_", "."): value for key, value in own.items()}
    return {key: ConfigValue(value, key in said) for key, value in {**USUAL, **(default or {}), **said}.items()}


def verdict(
    wanted: MessagingClusterSpec,
    changes: dict[str, str | None],
    written: bool | None = True,
    **topics: dict[str, ConfigValue],
) -> DefaultsVerdict:
    found = find_retention_cuts(changes, topics or {"orders": topic()})
    return assess_default_change(wanted, found, dict.fromkeys(unconfirmed_losses(wanted, found), written))


@pytest.mark.parametrize(
    ("before", "changes", "held"),
    [
        ({}, {"log.retention.ms": DAY}, {"log.retention.ms": WEEK}),
        ({}, {"log.retention.ms": FOREVER}, {}),
        ({"retention.ms": FOREVER}, {"log.retention.ms": None}, {"log.retention.ms": FOREVER}),
        ({"retention.ms": DAY}, {"log.retention.ms": None}, {}),
        ({}, {"log.retention.bytes": "1000"}, {"log.retention.bytes": "-1"}),
        ({"retention.bytes": "1000"}, {"log.retention.bytes": None}, {}),
        ({}, {"log.cleanup.policy": "compact"}, {"log.cleanup.policy": "delete"}),
        ({"cleanup.policy": "compact"}, {"log.cleanup.policy": None}, {"log.cleanup.policy": "compact"}),
        ({"cleanup.policy": "compact"}, {"log.cleanup.policy": "delete", "log.retention.ms": FOREVER}, {}),
        ({}, {"log.retention.ms": "for ever"}, {}),
        ({}, {"log.retention.ms": FOREVER, "log.retention.bytes": "1"}, {"log.retention.bytes": "-1"}),
    ],
)
def test_a_default_by_which_records_would_go_stays_as_it_is_and_only_that(
    before: dict[str, str], changes: dict[str, str | None], held: dict[str, str]
) -> None:
    found = verdict(spec(), changes, orders=topic(before))
    assert found.kept == held
    assert (found.problem is not None) == bool(held)
    assert not found.cuts


def test_a_refusal_says_which_topics_lose_what_and_what_to_write_in_the_users_own_unit() -> None:
    topics = {name: topic() for name in ("orders", "payments")} | {"archive": topic(retention_ms=FOREVER)}
    problem = verdict(spec({"log.retention.hours": "24"}), {"log.retention.ms": DAY}, **topics).problem
    assert problem is not None
    assert (problem.reason, problem.waiting) == (Reason.SHORTER_RETENTION_REFUSED, False)
    assert "orders, payments" in problem.message
    assert "log.retention.hours 168 → 24" in problem.message
    assert 'set log.retention.hours: "168" in spec.config' in problem.message
    assert 'set log.retention.hours: "24" in spec.allowShorterRetention' in problem.message
    odd = verdict(
        spec({"log.retention.hours": "24"}), {"log.retention.ms": DAY}, odd=topic({"retention.ms": "86400001"})
    )
    assert odd.problem is not None
    assert 'set log.retention.ms: "86400001" in spec.config' in odd.problem.message


@pytest.mark.parametrize(
    ("allow", "allowed"),
    [
        ({"log.retention.ms": DAY}, True),
        ({"log.retention.minutes": "1440"}, True),
        ({"log.retention.hours": "24"}, True),
        ({"log.retention.hours": "25"}, False),
        ({"log.retention.bytes": DAY}, False),
    ],
)
def test_a_confirmation_allows_the_very_value_in_whatever_unit(allow: dict[str, str], allowed: bool) -> None:
    found = verdict(spec({"log.retention.hours": "24"}, allow), {"log.retention.ms": DAY})
    assert (not found.kept) == allowed
    assert found.cuts == (["log.retention.hours 168 → 24"] if allowed else [])


def test_topics_that_say_it_themselves_or_were_never_written_to_have_nothing_to_lose() -> None:
    shorter: dict[str, str | None] = {"log.retention.ms": DAY}
    assert verdict(spec(), shorter, archive=topic(retention_ms=FOREVER)) == DefaultsVerdict(cuts=[])
    assert verdict(spec(), shorter, compacted=topic(cleanup_policy="compact")) == DefaultsVerdict(cuts=[])
    assert verdict(spec(), shorter, written=False) == DefaultsVerdict(cuts=[])
    assert find_retention_cuts(shorter, {"sluice-probe": topic()}) == {}


def test_nothing_is_shortened_while_nobody_knows_whether_topics_were_written_to() -> None:
    waiting = verdict(spec(), {"log.retention.ms": DAY}, written=None)
    assert waiting.kept == {"log.retention.ms": WEEK}
    assert waiting.problem is not None
    assert waiting.problem.waiting


@pytest.mark.parametrize(
    ("config", "milliseconds"),
    [
        ({"log.retention.hours": "24"}, DAY),
        ({"log.retention.hours": "168", "log.retention.minutes": "1440"}, DAY),
        ({"log.retention.hours": "168", "log.retention.ms": DAY}, DAY),
        ({"log.retention.hours": "a day"}, "a day"),
        ({}, None),
    ],
)
def test_no_restart_brings_another_retention(config: dict[str, str], milliseconds: str | None) -> None:
    config = {**config, "num.partitions": "9"}
    assert dynamic_config(config, 3).get("log.retention.ms") == milliseconds
    assert static_config(config) == {"num.partitions": "9"}


@pytest.mark.parametrize(
    ("broker", "kept"),
    [
        ({"log.retention.hours": "168", "log.retention.minutes": None, "log.retention.ms": None}, WEEK),
        ({"log.retention.hours": "168", "log.retention.minutes": "1440"}, DAY),
        ({"log.retention.hours": "168", "log.retention.ms": DAY}, DAY),
        ({"log.retention.hours": "-1"}, "-1"),
        ({}, None),
    ],
)
def test_what_topics_keep_by_default_is_known_in_whatever_unit_brokers_say_it(
    broker: dict[str, str | None], kept: str | None
) -> None:
    assert topic_defaults(broker).get("retention.ms") == kept
