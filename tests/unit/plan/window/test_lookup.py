"""Which DeletedTopics belong to a topic, and which Topic may restore it."""

import pytest

from sluice.api.deleted_topic import RESTORE_ANNOTATION
from sluice.plan.window.lookup import DeletionWindows, find_open_window, is_open, parse_windows, with_claimed_name
from tests.unit.plan.stored_objects import topic
from tests.unit.plan.window.deleted_topics import CLUSTER, make_window, restoration, window_body


def test_windows_are_sorted_by_their_deletion_and_unreadable_ones_are_skipped():
    bodies = [
        window_body(name="c"),
        window_body(name="unreadable", former=None),
        window_body(name="a", deletedAt="2026-11-21T00:00:00Z"),
        window_body(name="b"),
    ]
    assert [window.name for window in parse_windows(bodies)] == ["b", "c", "a"]


@pytest.mark.parametrize(
    ("name", "topic_id", "found"),
    [("orders", "id", ["a", "b", "c"]), ("orders", None, ["a", "b"]), ("new", "id", ["a", "c"]), ("new", "new", [])],
)
def test_each_original_is_found_once_by_the_topics_name_or_id(name, topic_id, found):
    bodies = [
        window_body(name="a"),
        window_body(name="b", topicId="earlier"),
        window_body(name="c", clusterRef={"name": "twin"}),
        window_body(name="copy", namespace="shop"),
    ]
    assert [window.name for window in DeletionWindows(bodies).of(CLUSTER, name, topic_id)] == found


def test_a_window_is_open_until_its_restore_is_complete():
    retained, restored = make_window(window=None), make_window({"restored": restoration(complete=True)})
    restoring, waiting = make_window({"restored": restoration()}), make_window()
    assert [is_open(one) for one in (retained, restored, restoring, waiting)] == [False, False, True, True]
    assert find_open_window([retained, restored, restoring, waiting]) is restoring
    assert find_open_window([retained, restored]) is None


@pytest.mark.parametrize(
    ("window", "metadata", "restores"),
    [
        (make_window(), {"annotations": {RESTORE_ANNOTATION: "gone"}}, True),
        (make_window(), {}, False),
        (make_window(), {"annotations": {RESTORE_ANNOTATION: "another"}}, False),
        (make_window(), {"annotations": {RESTORE_ANNOTATION: "gone"}, "namespace": "other"}, False),
        (make_window(window=None), {"annotations": {RESTORE_ANNOTATION: "gone"}}, False),
        (make_window({"restored": restoration()}), {"annotations": {RESTORE_ANNOTATION: "gone"}}, False),
        (make_window({"restored": restoration(complete=True)}), {"uid": "restorer"}, True),
    ],
)
def test_only_the_topic_object_that_restores_a_topic_gets_its_name(window, metadata, restores):
    body = topic()
    body["metadata"] |= metadata
    assert ("status" in with_claimed_name(body, [window])) is restores
