"""The status of a DeletedTopic that comes from a backup."""

import json
from dataclasses import replace

import pytest

from sluice.api.deleted_topic import BEFORE_WINDOW
from sluice.plan.window.status_recovery import backup_annotation, recover_window_status, was_undone
from sluice.plan.window.write_block_and_settings import WindowAcls, deny_write_acl
from tests.unit.plan.window.deleted_topics import (
    DEFAULT_SIZE,
    DELETED_AT,
    OWN_WEEK,
    WEEK,
    make_window,
    restoration,
    settings,
)

DENYING, ALLOWING = WindowAcls([deny_write_acl("orders")]), WindowAcls([deny_write_acl("other")])
UNLIMITED = settings(retention_ms="-1", retention_bytes="-1")
RAISED = settings(retention_ms="999", retention_bytes="-1")
PAUSED = {"settings": [DEFAULT_SIZE, OWN_WEEK], "retentionPausedAt": DELETED_AT}
IN_PLACE = {"deniesWrites": True, **PAUSED}
RESTORING, RESTORED = restoration(retentionMs=999), restoration(retentionMs=999, complete=True)


def recover(annotation, config, rules, status=None):
    window = replace(make_window(status), annotations={BEFORE_WINDOW: annotation})
    return recover_window_status(window, config, rules)


def test_the_annotation_contains_only_what_undoes_the_window_in_a_fixed_order():
    status = make_window(IN_PLACE | {"groups": 2, "restored": RESTORED | {"missed": ["billing"]}}).status
    assert backup_annotation(status) == json.dumps(IN_PLACE | {"restored": RESTORED}, sort_keys=True)
    assert backup_annotation(make_window({"deniesWrites": False, "settings": []}).status) == "{}"


@pytest.mark.parametrize("status", [{"deniesWrites": True}, {"settings": [OWN_WEEK]}, {"restored": RESTORING}])
def test_a_status_that_records_a_change_is_not_replaced(status):
    assert recover(json.dumps(IN_PLACE), UNLIMITED, DENYING, status) == make_window(status).status


def test_an_edited_or_missing_annotation_changes_nothing():
    window = make_window({"groups": 2})
    assert recover("{", UNLIMITED, DENYING, {"groups": 2}) == window.status
    assert recover_window_status(window, UNLIMITED, DENYING) == window.status


@pytest.mark.parametrize(
    ("annotated", "config", "rules", "recovered"),
    [
        (IN_PLACE, UNLIMITED, DENYING, IN_PLACE),
        (IN_PLACE, UNLIMITED, ALLOWING, PAUSED),
        (PAUSED, UNLIMITED, DENYING, PAUSED),
        (IN_PLACE, UNLIMITED | settings(retention_ms=WEEK), DENYING, IN_PLACE | {"settings": [DEFAULT_SIZE]}),
        (IN_PLACE, settings(retention_ms=WEEK), DENYING, {"deniesWrites": True}),
        (IN_PLACE | {"restored": RESTORING}, RAISED, DENYING, IN_PLACE | {"restored": RESTORING}),
        (PAUSED | {"restored": RESTORING}, RAISED, ALLOWING, PAUSED | {"restored": RESTORING}),
        (IN_PLACE | {"restored": RESTORING}, RAISED, ALLOWING, PAUSED | {"settings": [OWN_WEEK], "restored": RESTORED}),
        (PAUSED | {"restored": RESTORED}, UNLIMITED, ALLOWING, {"restored": restoration(complete=True)}),
        (
            IN_PLACE | {"restored": RESTORING},
            UNLIMITED | settings(retention_ms=WEEK),
            DENYING,
            IN_PLACE | {"settings": [DEFAULT_SIZE], "restored": restoration()},
        ),
    ],
)
def test_only_changes_that_are_still_in_effect_are_recovered(annotated, config, rules, recovered):
    assert recover(json.dumps(annotated), config, rules) == make_window(recovered).status


@pytest.mark.parametrize(
    ("stopped_at", "uid", "is_undone"),
    [
        (DELETED_AT, "gone", True),
        ("2026-11-19T00:00:00Z", "gone", True),
        ("2026-11-20T00:00:01Z", "gone", False),
        (DELETED_AT, "another", False),
        (None, "gone", False),
    ],
)
def test_a_window_was_undone_by_an_entry_of_its_own_since_its_countdown_began(stopped_at, uid, is_undone):
    entries = [{"uid": "gone", "at": "2026-01-01T00:00:00Z"}, {"uid": uid, "at": DELETED_AT}]
    assert was_undone(make_window({"stoppedAt": stopped_at}), entries) is is_undone
