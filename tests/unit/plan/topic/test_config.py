"""Which changes of a topic's configuration remove records, and what allows them."""

import dataclasses
from typing import Any

import pytest

from sluice.api.reasons import Reason
from sluice.api.topic import TopicSpec
from sluice.plan.kafka_types import Broker, ConfigValue, PartitionDescription, TopicDescription
from sluice.plan.topic.changes import ObservedTopic, TopicChanges, plan_topic
from sluice.plan.topic.config_changes import config_keys, is_same_value, managed_keys

WEEK, DAY, FOREVER = "604800000", "86400000", "-1"
DEFAULTS = {"cleanup.policy": "delete", "retention.bytes": "-1", "retention.ms": WEEK}
WRITTEN = ObservedTopic(
    topic=TopicDescription(
        "orders", "id", (PartitionDescription(id=0, leader=0, leader_epoch=0, replicas=(0,), isr=(0,)),)
    ),
    written=True,
)


def has(seen: ObservedTopic = WRITTEN, **config: str) -> ObservedTopic:
    """A topic with this configuration of its own."""
    own = {key.replace("_", "."): value for key, value in config.items()}
    values = {key: ConfigValue(own.get(key, value), key in own, default=value) for key, value in DEFAULTS.items()}
    return dataclasses.replace(seen, config=values)


def plan(
    found: ObservedTopic, managed: tuple[str, ...] = (), *, allow: dict[str, str] | None = None, **config: str
) -> TopicChanges:
    return plan_topic("orders", spec(allow, **config), managed, found, [Broker(0, "host", 9092)])


def spec(allow: dict[str, str] | None = None, **config: str) -> TopicSpec:
    wanted: dict[str, Any] = {"clusterRef": {"name": "demo"}, "replicas": 1, "allowShorterRetention": allow or {}}
    return TopicSpec.model_validate({**wanted, "config": {key.replace("_", "."): to for key, to in config.items()}})


@pytest.mark.parametrize(
    ("found", "wanted", "refused"),
    [
        ({"retention_ms": WEEK}, {"retention_ms": DAY}, {"retention.ms"}),
        ({"retention_ms": FOREVER}, {"retention_ms": WEEK}, {"retention.ms"}),
        ({}, {"retention_ms": DAY}, {"retention.ms"}),
        ({"retention_ms": DAY}, {"retention_ms": WEEK}, set()),
        ({"retention_ms": DAY}, {"retention_ms": FOREVER}, set()),
        ({}, {"retention_bytes": "1000"}, {"retention.bytes"}),
        ({"cleanup_policy": "compact"}, {"retention_ms": DAY}, set()),
        ({"cleanup_policy": "compact"}, {"cleanup_policy": "delete"}, {"cleanup.policy"}),
        ({"cleanup_policy": "compact"}, {"cleanup_policy": "compact,delete"}, {"cleanup.policy"}),
        ({"cleanup_policy": "compact"}, {"cleanup_policy": "delete", "retention_ms": FOREVER}, set()),
        ({"cleanup_policy": "compact,delete"}, {"cleanup_policy": "delete"}, set()),
        ({}, {"cleanup_policy": "compact"}, {"cleanup.policy"}),
        ({}, {"cleanup_policy": "compact", "retention_ms": DAY}, {"cleanup.policy", "retention.ms"}),
    ],
)
def test_what_would_remove_records_is_not_done_unless_it_is_allowed(
    found: dict[str, str], wanted: dict[str, str], refused: set[str]
) -> None:
    result = plan(has(**found), **wanted)
    assert result.refused == refused
    assert result.config.keys() == {key.replace("_", ".") for key in wanted} - refused
    assert (result.problem is not None) == bool(refused)
    values = {key.replace("_", "."): value for key, value in wanted.items()}
    allowed = plan(has(**found), allow=values, **wanted)
    assert (allowed.config, allowed.problem, allowed.refused) == (values, None, frozenset())
    assert len(allowed.cuts) == len(refused)


def test_a_refusal_names_both_values_and_does_not_hold_up_the_rest() -> None:
    result = plan(has(retention_ms=FOREVER), retention_ms=DAY, segment_ms="60000")
    assert result.config == {"segment.ms": "60000"}
    assert result.reasons == ("segment.ms: not set → 60000",)
    problem = result.problem
    assert problem is not None
    assert (problem.reason, problem.waiting) == (Reason.SHORTER_RETENTION_REFUSED, False)
    assert "retention.ms -1 → 86400000" in problem.message
    assert 'retention.ms: "86400000" in spec.allowShorterRetention' in problem.message


def test_a_confirmation_allows_no_later_cut() -> None:
    assert plan(has(retention_ms=WEEK), allow={"retention.ms": DAY}, retention_ms="1000").refused == {"retention.ms"}


def test_a_topic_that_was_never_written_to_has_nothing_to_lose() -> None:
    empty = dataclasses.replace(has(retention_ms=FOREVER), written=False)
    assert plan(empty, retention_ms=DAY).config == {"retention.ms": DAY}


def test_nothing_is_cut_while_nobody_knows_whether_the_topic_was_written_to() -> None:
    waiting = plan(dataclasses.replace(has(retention_ms=FOREVER), written=None), retention_ms=DAY)
    assert not waiting.config
    assert waiting.problem is not None
    assert waiting.problem.waiting


def test_a_key_that_leaves_the_spec_is_not_reset_to_a_shorter_default() -> None:
    ours = ("retention.ms",)
    assert plan(has(retention_ms=FOREVER), ours).refused == {"retention.ms"}
    assert plan(has(retention_ms=FOREVER), ours, allow={"retention.ms": WEEK}).config == {"retention.ms": None}
    assert plan(has(retention_ms=DAY), ours).config == {"retention.ms": None}
    untold = ObservedTopic(topic=WRITTEN.topic, config={"retention.ms": ConfigValue(DAY, True)}, written=True)
    refused = plan(untold, ours)
    assert refused.refused == {"retention.ms"}
    assert refused.problem is not None
    assert 'set retention.ms: "86400000" in spec.config, or set another value' in refused.problem.message


def test_a_key_whose_change_is_refused_stays_whose_it_was() -> None:
    refused = frozenset({"retention.ms"})
    assert managed_keys(spec(retention_ms=DAY, a="b"), [], refused) == ["a"]
    assert managed_keys(spec(a="b"), ["retention.ms", "gone"], refused) == ["a", "retention.ms"]


def test_what_retention_comes_to_is_known_by_all_of_its_keys() -> None:
    assert config_keys(spec(retention_ms=DAY, a="b"), ["c"]) == ["a", "c", *sorted(DEFAULTS)]
    assert config_keys(spec(a="b"), ["c"]) == ["a", "c"]


@pytest.mark.parametrize(
    ("one", "other", "same"),
    [
        ("0.50", "0.5", True),
        ("1000", " 1000 ", True),
        ("compact,delete", "compact, delete", True),
        ("TRUE", "true", True),
        ("9007199254740993", "9007199254740992", False),
        ("lz4", "zstd", False),
        ("true", "1", False),
    ],
)
def test_values_are_compared_as_kafka_understands_them(one: str, other: str, same: bool) -> None:
    assert is_same_value(one, other) is same
