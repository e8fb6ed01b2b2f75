"""The ``atMost`` that applies to each topic in an archive."""

import pytest

from sluice.api.objects import parse
from sluice.archive.store.interface import DAY_MS
from sluice.plan.archive.maximum_retention import MaximumRetention, find_maximum_retentions
from tests.unit.plan.stored_objects import body

CLASSES = [{"name": "personal", "keep": "2d", "atMost": "40d"}, {"name": "plain", "keep": "1d"}]
IN_SPEC = {"retention": {"class": "personal"}}
PERSONAL = MaximumRetention("personal", "40d", 10 * DAY_MS)


def make_body(kind, name, spec, status=None, namespace="ns", day=1):
    return body(kind, name, spec, namespace=namespace, day=day, status=status or {})


def find(*bodies, classes=CLASSES):
    spec = {"external": {"bootstrapServers": ["a:1"]}, "allowedNamespaces": ["ns"]}
    if classes:
        spec["retention"] = {"classes": classes}
    return find_maximum_retentions(parse(make_body("MessagingCluster", "demo", spec, namespace="kafka")), bodies)


def make_applied(at_most):
    return {"retention": {"class": "applied", "keep": "1d", "atMost": at_most}}


def make_deleted(name, former, namespace="kafka"):
    return make_body("DeletedTopic", f"deleted-{name}", {"topicName": name, "former": former}, namespace=namespace)


def test_the_archive_gets_the_time_that_kafka_and_the_deletion_leave():
    assert PERSONAL.room_ms == 26 * DAY_MS


@pytest.mark.parametrize(
    ("spec", "status", "expected"),
    [
        (IN_SPEC, None, PERSONAL),
        ({}, make_applied("50d"), MaximumRetention("applied", "50d", 9 * DAY_MS)),
        (IN_SPEC, make_applied("50d"), PERSONAL),
        (IN_SPEC, make_applied("30d"), MaximumRetention("applied", "30d", 9 * DAY_MS)),
        (
            {"retention": {"class": "personal", "untilConsumedBy": {"atMost": "3d"}}},
            None,
            PERSONAL._replace(in_kafka_ms=13 * DAY_MS),
        ),
        ({"retention": {"class": "plain"}}, None, None),
        ({"retention": {"class": "unknown"}}, None, None),
        ({}, None, None),
    ],
)
def test_the_stricter_of_the_spec_and_the_applied_values_counts_also_after_the_deletion(spec, status, expected):
    wanted = {"visits": expected} if expected else {}

    assert find(make_body("Topic", "visits", spec, status)) == wanted
    assert find(make_deleted("visits", {"spec": spec, **(status or {})})) == wanted


def test_applied_values_count_after_the_cluster_has_lost_its_classes():
    topics = make_body("Topic", "new", IN_SPEC), make_body("Topic", "old", IN_SPEC, make_applied("30d"))

    assert list(find(*topics, classes=None)) == ["old"]


def test_only_a_topics_owner_and_the_clusters_own_deleted_topics_can_limit_it():
    assert not find(
        make_body("Topic", "orders", {}),
        make_body("Topic", "second", {"topicName": "orders", **IN_SPEC}, day=2),
        make_body("Topic", "third", {"topicName": "orders", "former": {"spec": IN_SPEC}}, namespace="kafka", day=3),
        make_body("Topic", "foreign", IN_SPEC, namespace="other"),
        make_deleted("forged", {"spec": IN_SPEC}, namespace="ns"),
        make_deleted("unknown", None),
    )


def test_a_topic_that_is_created_again_keeps_the_stricter_limit_of_its_predecessor():
    deleted, topic = make_deleted("visits", make_applied("30d")), make_body("Topic", "visits", IN_SPEC)

    assert {find(*bodies)["visits"].at_most for bodies in ((deleted, topic), (topic, deleted))} == {"30d"}
