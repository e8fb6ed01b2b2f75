"""Retention classes: what they set holds what they promise, and who may lower them."""

from typing import Any

import pytest
from hypothesis import assume, given
from hypothesis import strategies as st

from sluice.api.duration import in_short, milliseconds
from sluice.api.objects import Cluster, Topic, parse
from sluice.api.retention import Retention, RetentionClass
from sluice.plan.admission.rules import ClusterView, list_refusals
from sluice.plan.topic.applied_retention_tracking import RetentionChange
from sluice.plan.topic.record_lifetime import DeletionDelays, record_lifetime
from sluice.plan.topic.retention_classes import class_settings, describe_longer_retention, explain_tight_class

DAY = 86_400_000
BROKERS = DeletionDelays()
DEFAULTS = {
    "cleanup.policy": "delete",
    "retention.ms": str(7 * DAY),
    "retention.bytes": "1073741824",
    "message.timestamp.type": "CreateTime",
    "message.timestamp.before.max.ms": str(2**63 - 1),
    "message.timestamp.after.max.ms": "3600000",
    "segment.ms": str(7 * DAY),
    "file.delete.delay.ms": "60000",
}
CLASSES: list[dict[str, str]] = [
    {"name": "standard", "keep": "7d"},
    {"name": "payments", "keep": "400d", "atLeast": "365d"},
    {"name": "personal", "keep": "20d", "atMost": "30d"},
]


def made(**values: str) -> RetentionClass:
    return RetentionClass.model_validate({"name": "standard", **values})


def body(kind: str, name: str, spec: dict[str, Any], status: dict[str, Any] | None = None) -> dict[str, Any]:
    metadata = {"name": name, "namespace": "shop", "uid": name, "creationTimestamp": "2026-01-01T00:00:00Z"}
    return {"kind": kind, "metadata": metadata, "spec": spec, "status": status or {}}


def topic(of: str = "standard", status: dict[str, Any] | None = None, **spec: Any) -> dict[str, Any]:
    full = {"clusterRef": {"name": "demo"}, "retention": {"class": of}, **spec}
    return body("Topic", "orders", full, status)


def cluster_body(*classes: dict[str, str], **spec: Any) -> dict[str, Any]:
    pool = {"name": "kafka", "roles": ["controller", "broker"], "replicas": 3, "storage": {"size": "1Gi"}}
    retention = {"retention": {"classes": list(classes)}} if classes else {}
    return body("MessagingCluster", "demo", {"nodePools": [pool], **retention, **spec})


def cluster(*classes: dict[str, str], **spec: Any) -> Cluster:
    return parse(cluster_body(*classes, **spec))


def values(of: RetentionClass, brokers: DeletionDelays = BROKERS) -> dict[str, str]:
    return {key: setting.value for key, setting in class_settings(of, brokers).items()}


# Promises


lengths = st.integers(1_000, 1000 * DAY)


@given(lengths, lengths, st.integers(1, 10**6), st.integers(0, 10**6))
def test_settings_hold_the_maximum_retention_on_any_brokers(keep: int, more: int, check: int, delete: int) -> None:
    of, brokers = made(keep=in_short(keep), atMost=in_short(keep + more)), DeletionDelays(check, delete)
    assume(explain_tight_class(of, brokers) is None)
    assert record_lifetime({**DEFAULTS, **values(of, brokers)}, brokers).longest <= keep + more


@given(lengths, lengths)
def test_settings_hold_the_minimum_retention_whatever_the_cluster_has_by_default(least: int, more: int) -> None:
    of = made(keep=in_short(least + more), atLeast=in_short(least))
    assert record_lifetime({**DEFAULTS, "cleanup.policy": "compact", **values(of)}, BROKERS).shortest >= least


def test_seven_days_are_more_than_fourteen_by_default() -> None:
    found = record_lifetime({**DEFAULTS, "retention.bytes": "-1"}, BROKERS)
    assert found.shortest == 0  # of a record with an old timestamp
    assert found.longest == 14 * DAY + 3_600_000 + 300_000 + 60_000


def test_a_minimum_retention_that_accepts_late_records_sets_no_limit_for_them() -> None:
    of = made(keep="365d", atLeast="365d", lateRecords="Accept")
    assert "message.timestamp.before.max.ms" not in values(of)


def test_a_maximum_retention_that_brokers_can_not_hold_comes_with_one_that_they_can() -> None:
    tight = made(keep="20d", atMost="20d1h")
    why = explain_tight_class(tight, BROKERS)
    assert why is not None
    enough = why.partition("Set atMost: ")[2].partition(" or more")[0]
    assert milliseconds(enough) < 21 * DAY
    assert explain_tight_class(made(keep="20d", atMost=enough), BROKERS) is None


# What is refused


@pytest.mark.parametrize(
    ("wrong", "sentence"),
    [
        (topic("paymnts"), "has no retention class paymnts (available classes: standard, payments, personal)"),
        (topic(config={"retention.ms": "1"}), "retention.ms, because it is set to the class's `keep`, 7d"),
        (
            topic("payments", config={"retention.bytes": "1"}),
            "a size limit could delete records before atLeast: 365d",
        ),
        (topic("personal", config={"segment.ms": "1"}), "records must be deleted within atMost: 30d"),
        (topic("personal", config={"remote.storage.enable": "true"}), "can't be guaranteed with tiered storage"),
    ],
)
def test_a_topic_that_contradicts_its_class_gets_a_sentence(wrong: dict[str, Any], sentence: str) -> None:
    [told] = list_refusals(wrong, None, ClusterView(cluster=cluster(*CLASSES)))
    assert sentence in told
    # What was there before isn't refused for a change of something else.
    assert (
        list_refusals(
            {**wrong, "spec": {**wrong["spec"], "partitions": 3}}, wrong, ClusterView(cluster=cluster(*CLASSES))
        )
        == []
    )


def consumed(of: str, cap: str, **spec: Any) -> dict[str, Any]:
    return topic(retention={"class": of, "untilConsumedBy": {"groups": ["billing"], "atMost": cap}}, **spec)


@pytest.mark.parametrize(
    ("wrong", "sentence"),
    [
        (consumed("standard", "0s"), "untilConsumedBy.atMost: 0s adds no time to the 7d for which retention class"),
        (
            consumed("personal", "11d"),
            "within 30d (`atMost`), and already keeps them for 20d (`keep`). Set 9d16h or less",
        ),
        (consumed("personal", "10d"), "Set 9d16h or less"),
        (consumed("standard", "14d", config={"retention.bytes": "1"}), "could delete unconsumed records"),
        (consumed("standard", "14d", config={"cleanup.policy": "compact"}), "can't have untilConsumedBy"),
    ],
)
def test_a_cap_that_contradicts_the_class_gets_a_sentence(wrong: dict[str, Any], sentence: str) -> None:
    [told] = list_refusals(wrong, None, ClusterView(cluster=cluster(*CLASSES)))
    assert sentence in told


@given(st.integers(1, 11 * DAY))
def test_every_cap_that_is_let_in_holds_the_maximum_retention_and_the_minimum_retention(cap: int) -> None:
    of = {"name": "both", "keep": "20d", "atLeast": "15d", "atMost": "30d"}
    assume(not list_refusals(consumed("both", in_short(cap)), None, ClusterView(cluster=cluster(of))))
    config = {key: one.value for key, one in class_settings(made(**of), BROKERS, in_short(cap)).items()}
    assert record_lifetime({**DEFAULTS, **config}, BROKERS).longest <= 30 * DAY
    # Sluice deletes from keep on, so the limit for late records counts from there.
    assert config["message.timestamp.before.max.ms"] == str(5 * DAY)


@pytest.mark.parametrize(
    ("change", "having", "sentence"),
    [
        ({"atLeast": "5d"}, topic(config={"retention.bytes": "1"}), "a size limit could delete records before"),
        ({"keep": "20d", "atMost": "30d"}, consumed("standard", "14d"), "already keeps them for 20d"),
        ({"atMost": "10d"}, consumed("standard", "14d"), "deleted within 10d (`atMost`)"),
    ],
)
def test_a_class_gets_no_promise_that_one_of_its_topics_would_break(
    change: dict[str, str], having: dict[str, Any], sentence: str
) -> None:
    before, after = cluster_body(CLASSES[0]), cluster_body(CLASSES[0] | change)
    [told] = list_refusals(after, before, ClusterView(topics=[having]))
    assert "conflicts with Topic shop/orders, which you must change first" in told
    assert sentence in told
    assert list_refusals(after, before, ClusterView(topics=[topic()])) == []


def test_a_limit_by_size_is_fine_in_a_class_without_minimum_retention() -> None:
    assert list_refusals(topic(config={"retention.bytes": "1"}), None, ClusterView(cluster=cluster(*CLASSES))) == []


def test_a_class_that_a_topic_has_can_not_be_removed() -> None:
    before, after = cluster_body(*CLASSES), cluster_body(*CLASSES[1:])
    [told] = list_refusals(after, before, ClusterView(topics=[topic()]))
    assert told.startswith("retention class standard can't be removed, because Topic shop/orders uses it")
    assert list_refusals(after, before, ClusterView(topics=[topic("payments")])) == []
    assert list_refusals(cluster_body(), before, ClusterView(topics=[topic()])) == [told]


def test_a_maximum_retention_below_what_brokers_need_is_refused_with_the_cluster() -> None:
    tight = {"name": "tight", "keep": "1h", "atMost": "1h10m"}
    [told] = list_refusals(
        cluster_body(tight, config={"log.retention.check.interval.ms": "900000"}), None, ClusterView()
    )
    assert "every 15m" in told
    assert list_refusals(cluster_body(tight), None, ClusterView()) == []


# Confirmation


def lowered(*, had: str, keep: str, confirmation: str | None, name: str = "standard") -> RetentionChange:
    """A topic that had a class with one ``keep``, while the class has another one now."""
    of = made(keep=keep, **({"allowShorterKeep": confirmation} if confirmation else {}))
    found: Topic = parse(topic(status={"retention": {"class": name, "keep": had}}))
    return RetentionChange.of(found, of)


def test_a_class_confirms_only_once_the_value_that_it_names() -> None:
    week = {"retention.ms": str(7 * DAY), "keep": "7d"}
    assert lowered(had="30d", keep="7d", confirmation="168h").spec.allow_shorter_retention == week
    assert lowered(had="30d", keep="7d", confirmation=None).spec.allow_shorter_retention == {}
    assert lowered(had="30d", keep="3d", confirmation="7d").spec.allow_shorter_retention == {}
    # It was applied: what somebody keeps for longer by hand since then is another matter.
    assert lowered(had="7d", keep="7d", confirmation="7d").spec.allow_shorter_retention == {}


def test_the_confirmation_of_a_class_is_none_for_topics_that_come_from_another() -> None:
    assert lowered(had="400d", keep="7d", confirmation="7d", name="payments").spec.allow_shorter_retention == {}


def test_the_cluster_names_topics_that_keep_more_than_their_class() -> None:
    condition = {"type": "Ready", "status": "False", "reason": "ShorterRetentionRefused"}
    held = topic(status={"retention": {"class": "standard", "keep": "30d"}, "conditions": [condition]})
    moved = topic(status={"retention": {"class": "payments", "keep": "400d"}, "conditions": [condition]})
    [told] = describe_longer_retention(Retention.model_validate({"classes": CLASSES}), [held, moved, topic()])
    assert "Topic shop/orders keeps records for longer than 7d" in told
    assert "allowShorterKeep: 7d" in told
