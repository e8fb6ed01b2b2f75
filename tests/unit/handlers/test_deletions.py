"""Admission records who deletes a Topic and who confirms, and the audit log believes no more than that."""

from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from sluice.handlers.admission_server import note_deletion
from sluice.plan.times import format_time
from sluice.plan.topic.requesters import CONFIRMED_BY, confirming_users, deleter_of, record_confirmations


def topic(confirmation=None, recorded=None):
    annotations = {CONFIRMED_BY: recorded} if recorded else {}
    metadata = {"name": "orders", "namespace": "shop", "uid": "u", "annotations": annotations}
    return {"kind": "Topic", "metadata": metadata, "spec": {"allowShorterRetention": confirmation or {}}}


async def statuses_written(body, **request):
    patch = AsyncMock()
    memo = SimpleNamespace(operator=SimpleNamespace(own=SimpleNamespace(patch=patch)))
    assert await note_deletion(memo, {"oldObject": body, "userInfo": {"username": "ann"}, **request}) == []
    return [call.args[4]["status"] for call in patch.await_args_list]


async def test_a_deletion_is_recorded_once_and_counts_only_for_that_request():
    [status] = await statuses_written(topic())
    body = topic() | {"status": status}
    assert await statuses_written(body) == []
    for later, user in ((timedelta(0), "ann"), (timedelta(hours=1), None)):
        body["metadata"]["deletionTimestamp"] = format_time(datetime.now(UTC) + later)
        assert deleter_of(body) == user


@pytest.mark.parametrize("request_", [{"dryRun": True}, {"options": {"preconditions": {"resourceVersion": "7"}}}])
async def test_a_dry_run_and_a_deletion_of_one_version_change_nothing(request_):
    assert await statuses_written(topic(), **request_) == []


def test_a_confirmation_keeps_its_user_and_nobody_confirms_in_anothers_name():
    day, hour = {"retention.ms": "86400000"}, {"retention.ms": "3600000"}
    by_ann = topic(day, record_confirmations(topic(day, '{"retention.ms: 86400000":"bob"}'), None, "ann"))
    assert confirming_users(by_ann) == {"retention.ms: 86400000": "ann"}
    assert confirming_users(topic(day, record_confirmations(topic(day), by_ann, "eve"))) == confirming_users(by_ann)
    assert confirming_users(topic(hour, record_confirmations(topic(hour), by_ann, "eve"))) == {
        "retention.ms: 3600000": "eve"
    }
    assert confirming_users(topic(hour, by_ann["metadata"]["annotations"][CONFIRMED_BY])) == {
        "retention.ms: 3600000": None
    }
