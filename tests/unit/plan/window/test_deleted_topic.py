"""The DeletedTopic that a Topic leaves behind."""

import json
from dataclasses import replace

import pytest

from sluice.api.cluster import MessagingClusterSpec
from sluice.api.deleted_topic import BEFORE_WINDOW
from sluice.api.floor import Floor
from sluice.api.objects import parse
from sluice.plan.window.deleted_topic import deleted_topic, deleted_topic_name, successor_of, window_of
from tests.unit.plan.stored_objects import topic
from tests.unit.plan.window.deleted_topics import CLUSTER, NOW, OWN_WEEK, make_window, restoration

CLASSES = [
    {"name": "plain", "keep": "7d"},
    {"name": "personal", "keep": "20d", "atMost": "30d", "deletionWindow": "9d"},
]
SPEC = MessagingClusterSpec.model_validate(
    {"external": {"bootstrapServers": ["a:1"]}, "retention": {"classes": CLASSES}}
)
YEAR = {"class": "year", "atLeast": "365d", "keep": "400d"}
APPLIED = {"class": "personal", "keep": "20d", "atMost": "40d"}


def make_topic(of, status, **spec):
    retention = {"retention": {"class": of}} if of else {}
    return parse(topic("shop-orders", **{"deletionPolicy": "Delete", **retention, **spec}) | {"status": status})


@pytest.mark.parametrize(
    ("of", "spec", "window"),
    [
        ("personal", {}, "9d"),
        ("personal", {"deletionWindow": "10d"}, "10d"),
        ("personal", {"deletionWindow": "99h"}, "9d"),
        ("personal", {"deletionPolicy": "Retain"}, None),
        ("plain", {}, None),
        ("removed", {}, "50d"),
        (None, {}, None),
        (None, {"deletionWindow": "0s"}, None),
        (None, {"deletionWindow": "1s"}, "1s"),
    ],
)
def test_the_longer_window_counts_and_the_recorded_one_only_replaces_a_removed_class(of, spec, window):
    assert window_of(make_topic(of, {"deletionWindow": "50d"}, **spec), SPEC) == window


def test_a_deleted_topic_records_everything_that_a_restore_needs():
    status = {"topicId": "id", "origin": "Created", "retention": APPLIED, "configKeys": ["retention.ms"]}
    annotations = {"team": "a", "sluice.dev/restore": "earlier", "argocd.argoproj.io/tracking-id": "app"}
    old = replace(make_topic("personal", status, topicName="orders"), labels={"app": "shop"}, annotations=annotations)
    minimums = [Floor.model_validate(YEAR)]
    assert deleted_topic(old, {"later": 1}, CLUSTER, minimums, NOW, cluster_spec=SPEC, retained=False) == {
        "apiVersion": "sluice.dev/v1alpha1",
        "kind": "DeletedTopic",
        "metadata": {"name": deleted_topic_name(old), "namespace": "kafka"},
        "spec": {
            "clusterRef": {"name": "demo", "namespace": "kafka"},
            "topicName": "orders",
            "topicId": "id",
            "deletedAt": "2026-12-01T00:00:00Z",
            "window": "9d",
            "floors": [YEAR],
            "atMost": "30d",
            "former": {
                "namespace": "shop",
                "name": "shop-orders",
                "labels": {"app": "shop"},
                "annotations": {"team": "a"},
                "spec": {"later": 1},
                "origin": "Created",
                "retention": APPLIED,
                "configKeys": ["retention.ms"],
            },
        },
    }


@pytest.mark.parametrize(
    ("of", "cluster_spec", "retained", "expected"),
    [
        ("plain", SPEC, False, ("0s", None, None)),
        ("removed", SPEC, False, ("0s", "40d", None)),
        ("personal", SPEC, True, (None, "30d", NOW)),
        ("personal", None, True, (None, "40d", NOW)),
        ("personal", None, False, (None, "40d", None)),
    ],
)
def test_a_retained_topic_has_no_window_and_leaves_its_class(of, cluster_spec, retained, expected):
    old, minimums = make_topic(of, {"retention": APPLIED}), [Floor.model_validate(YEAR)]
    body = deleted_topic(old, {}, CLUSTER, minimums, NOW, cluster_spec=cluster_spec, retained=retained)
    spec = make_window(**{"window": None, **body["spec"]}).spec
    assert (spec.window, spec.at_most, spec.floors[0].left_at) == expected
    assert spec.topic_id == ""


@pytest.mark.parametrize("changes", [{}, {"settings": [OWN_WEEK]}, {"restored": restoration(complete=True)}])
def test_the_successor_after_a_restore_has_the_new_id_and_the_previous_settings_but_no_acl(changes):
    old = replace(make_window({"deniesWrites": True, **changes}), labels={"app": "shop"}, annotations={"team": "a"})
    body = successor_of(old, "new")
    assert json.loads(body["metadata"]["annotations"].pop(BEFORE_WINDOW, "null")) == (changes or None)
    assert body == {
        "apiVersion": "sluice.dev/v1alpha1",
        "kind": "DeletedTopic",
        # Another release has to find the same name, if the operator stops between the creation and the deletion.
        "metadata": {
            "name": "orders-ffa03daf",
            "namespace": "kafka",
            "labels": {"app": "shop"},
            "annotations": {"team": "a"},
        },
        "spec": old.spec.manifest() | {"topicId": "new"},
    }


def test_the_name_of_a_successor_is_valid_wherever_a_long_name_is_cut():
    old = make_window(former={"namespace": "shop", "name": "a" * 198 + "-.more", "spec": {}})
    assert successor_of(old, "new")["metadata"]["name"] == "a" * 198 + "-ffa03daf"
