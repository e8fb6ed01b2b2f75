"""The annotation that requests a restart, and its record in the status."""

from datetime import UTC, datetime

import pytest

from sluice.api.node_restart import REMEMBERED_REQUESTS, RESTART_ANNOTATION, NodeRestartState, parse_restart
from sluice.plan.cluster.node_requests.restart import NodePod, read_request, track_pod, track_return
from tests.unit.plan.cluster.node_states import kafka, node, partition

NOW = datetime(2026, 11, 25, tzinfo=UTC)
PODS = {0: NodePod("node-0", "first")}


def read(before, value, **options):
    return read_request(before, {RESTART_ANNOTATION: value} if value else {}, PODS, NOW, **options)


@pytest.mark.parametrize(
    ("value", "expected"), [("0", (0, "")), (" 101 now ", (101, "")), ("7 a it  leaks\n", (7, "it leaks"))]
)
def test_a_value_has_an_id_and_may_have_a_reason(value, expected):
    assert parse_restart(value) == expected


@pytest.mark.parametrize("value", ["now", "101,102", "-1", "007", "1.5 x", "demo-nodes-0", "1 " + "x" * 1024])
def test_a_malformed_value_is_recorded_and_restarts_nothing(value):
    record = read(None, value)
    assert (record.state, record.node) == (NodeRestartState.IGNORED, None)
    assert RESTART_ANNOTATION in record.message
    assert read(record, value) == record


def test_a_request_is_fulfilled_by_whatever_replaces_its_pod():
    record = read(None, "0 a")
    assert track_pod(record, PODS).state is NodeRestartState.WAITING
    for uid in (None, "second"):
        assert track_pod(record, {0: NodePod("node-0", uid)}).state is NodeRestartState.RESTARTING


def test_a_request_for_a_node_that_is_gone_is_ignored():
    assert track_pod(read(None, "5 a"), PODS).message == "the cluster has no running node 5"


def test_a_withdrawn_request_is_not_revived_by_its_value():
    withdrawn = read(read(None, "0 a"), None)
    assert read(withdrawn, "0 a").state is NodeRestartState.WITHDRAWN
    assert read(withdrawn, "0 b").state is NodeRestartState.WAITING


def test_a_value_in_git_is_remembered_for_as_long_as_it_is_put_back():
    record = read(None, "0 git", is_past=True)
    assert record.state is NodeRestartState.IGNORED
    for number in range(3 * REMEMBERED_REQUESTS):
        record = read(read(record, f"0 command-{number}"), "0 git")
        assert (record.request, record.state) == (f"0 command-{number}", NodeRestartState.WAITING)
    assert len(record.handled) == REMEMBERED_REQUESTS


def test_a_restart_is_finished_when_the_node_has_caught_up_where_it_can():
    record = track_pod(read(None, "0 a"), {0: NodePod("node-0", "second")})
    behind, leaderless = partition("orders", {0, 1, 2}, {1, 2}), partition("lost", {0, 7}, {7})
    assert "catching up" in track_return(record, [node(0)], kafka(behind)).message
    assert "isn't responding" in track_return(record, [node(0)], None).message
    assert track_return(record, [node(0)], kafka(leaderless)).state is NodeRestartState.RESTARTED
