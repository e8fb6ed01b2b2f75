"""What is refused about deletion windows when it is applied, and who is recorded as having restored a topic."""

from datetime import UTC, datetime
from typing import Any

import pytest

from sluice.api.deleted_topic import RESTORE_ANNOTATION, RESTORED_BY
from sluice.api.objects import parse
from sluice.handlers.topic_requester_recording import record_restorer
from sluice.plan.admission.rules import ClusterView, list_refusals
from sluice.plan.window.admission import warn_of_long_windows
from sluice.plan.window.minimum_retention import add_duration

NOW = datetime(2026, 12, 1, tzinfo=UTC)
REF = {"name": "demo", "namespace": "kafka"}
FILLING = {"broker": 2, "room": "Filling", "size": "10Gi", "used": "8Gi", "fullAt": "2026-12-03T00:00:00Z"}


def body(kind: str, spec: dict[str, Any], namespace: str = "kafka", **metadata: Any) -> dict[str, Any]:
    known = {"name": "demo", "namespace": namespace, "uid": "u", "creationTimestamp": "2026-01-01T00:00:00Z"}
    return {"kind": kind, "metadata": {**known, **metadata}, "spec": spec}


def cluster(window: str, keep: str = "7d") -> dict[str, Any]:
    classes = [{"name": "standard", "keep": keep, "deletionWindow": window}]
    spec = {"external": {"bootstrapServers": ["a:1"]}, "allowedNamespaces": ["*"], "retention": {"classes": classes}}
    return {**body("MessagingCluster", spec), "status": {"storage": [FILLING]}}


def test_a_class_with_a_window_that_ends_after_a_disk_is_full_gets_a_warning() -> None:
    assert list_refusals(cluster("30d"), cluster("1d"), ClusterView()) == []
    (said,) = warn_of_long_windows(cluster("30d"), cluster("1d"), None, NOW)
    assert (
        "class standard is 30d, and a deleted topic uses disk space for that whole time. "
        "At its recent rate of growth, the disk of broker 2 will be full at 2026-12-03" in said
    )


@pytest.mark.parametrize("shared", [True, None])
def test_a_larger_volume_is_advised_only_if_the_broker_has_a_file_system_of_its_own(shared: bool | None) -> None:
    before = cluster("1d") | {"status": {"storage": [FILLING | {"shared": shared}]}}
    (warning,) = warn_of_long_windows(cluster("30d"), before, None, NOW)
    assert ("storage.size" in warning) == (not shared)


@pytest.mark.parametrize("window", ["30d", "10d"], ids=["as it was", "shorter"])
def test_a_window_that_is_not_lengthened_gets_no_warning(window: str) -> None:
    assert not list(warn_of_long_windows(cluster(window, keep="8d"), cluster("30d"), None, NOW))


@pytest.mark.parametrize(("window", "warnings"), [("47h", 0), ("49h", 1), ("9999999d", 1)])
def test_a_topic_with_a_window_that_ends_after_a_disk_is_full_gets_a_warning(window: str, warnings: int) -> None:
    topic = body("Topic", {"clusterRef": REF, "deletionPolicy": "Delete", "deletionWindow": window}, "shop")
    assert list_refusals(topic, None, ClusterView(cluster=parse(cluster("1d")))) == []
    assert len(list(warn_of_long_windows(topic, None, parse(cluster("1d")), NOW))) == warnings


@pytest.mark.parametrize(
    ("namespace", "restore", "said"),
    [
        ("shop", "orders-1", None),
        ("shop", None, "run kubectl sluice topic restore orders -n shop"),
        ("shop", "orders-0", "set the annotation sluice.dev/restore: orders-1"),
        ("other", "orders-1", "Only that namespace can restore it"),
    ],
)
def test_a_name_in_its_window_is_for_the_restore_alone(namespace: str, restore: str | None, said: str | None) -> None:
    previous = {"namespace": "shop", "name": "orders", "spec": {}}
    spec = {"clusterRef": REF, "topicName": "orders", "topicId": "id", "deletedAt": NOW, "window": "30d"}
    window = parse(body("DeletedTopic", {**spec, "former": previous}, name="orders-1"))
    annotations = {RESTORE_ANNOTATION: restore} if restore else {}
    topic = body("Topic", {"clusterRef": REF, "deletionPolicy": "Delete", "deletionWindow": "30d"}, namespace)
    topic["metadata"] |= {"name": "orders", "annotations": annotations}
    found = list_refusals(topic, None, ClusterView(cluster=parse(cluster("1d")), windows=[window]))
    assert [said in one for one in found if said] == ([True] if said else found)


def test_a_duration_beyond_the_calendar_has_an_end() -> None:
    assert add_duration(NOW, "9999999d").year > 3000


@pytest.mark.parametrize(
    ("old", "new", "recorded"),
    [
        (None, {RESTORE_ANNOTATION: "a", RESTORED_BY: "bob"}, "ann"),
        ({RESTORE_ANNOTATION: "a", RESTORED_BY: "eve"}, {RESTORE_ANNOTATION: "a", RESTORED_BY: "bob"}, "eve"),
        ({RESTORE_ANNOTATION: "a", RESTORED_BY: "eve"}, {RESTORE_ANNOTATION: "b", RESTORED_BY: "eve"}, "ann"),
        ({RESTORE_ANNOTATION: "a", RESTORED_BY: "eve"}, {RESTORED_BY: "eve"}, None),
    ],
)
def test_nobody_restores_in_anothers_name(
    old: dict[str, str] | None, new: dict[str, str], recorded: str | None
) -> None:
    patch: dict[str, Any] = {}
    before = body("Topic", {}, annotations=old) if old else None
    record_restorer(body("Topic", {}, annotations=new), before, {"username": "ann"}, patch)
    assert patch == {"metadata": {"annotations": {RESTORED_BY: recorded}}}
