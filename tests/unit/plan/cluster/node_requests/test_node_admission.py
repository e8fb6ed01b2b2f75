"""Admission of the annotations that restart a node and drain brokers."""

import json

import pytest

from sluice.api.node_audit import DRAIN_BY
from sluice.api.node_requests import DRAIN_ANNOTATION as DRAIN
from sluice.api.node_restart import RESTART_ANNOTATION as RESTART
from sluice.api.node_restart import hash_request
from sluice.plan.cluster.node_requests.admission import review_node_requests
from sluice.plan.cluster.node_requests.audit import read_drain_requesters, record_drain_requesters

POOLS = [{"name": "c", "roles": ["controller"]}, {"name": "b", "roles": ["broker"], "removedIds": [102]}]
NODES = [
    {"id": id_, "name": f"demo-{pool}-{id_}", "pool": pool, "ready": True, "current": True}
    for id_, pool in ((0, "c"), (100, "b"), (101, "b"))
]


def make_body(annotations, **status):
    return {
        "metadata": {"annotations": annotations},
        "spec": {"nodePools": POOLS},
        "status": {"nodes": NODES, **status},
    }


def make_record(state, *values):
    handled = [hash_request(value) for value in values]
    return {"request": values[-1], "requestedAt": "2026-11-25T00:00:00Z", "state": state, "handled": handled}


def refuse(new, old=None, **status):
    return "; ".join(review_node_requests(make_body(new), make_body(old or {}, **status)).refusals)


@pytest.mark.parametrize(
    ("annotations", "why"),
    [
        ({RESTART: "now"}, "must contain the id of one node"),
        ({RESTART: "7 now"}, "refers to node 7, which the cluster doesn't have. Its node ids are 0, 100, 101"),
        ({DRAIN: "100 101"}, "separated by commas"),
        ({DRAIN: "100,7"}, "refers to node 7"),
        ({DRAIN: "0"}, "demo-c-0 is only a controller"),
    ],
)
def test_a_changed_value_that_cannot_work_is_rejected_and_an_unchanged_one_is_not(annotations, why):
    assert why in refuse(annotations)
    assert not refuse(annotations, annotations)
    assert not refuse({}, annotations)


def test_the_id_of_a_removed_broker_does_not_block_other_drains():
    assert not refuse({DRAIN: "7,100"}, {DRAIN: "7"})
    assert not refuse({DRAIN: "102"})


def test_a_restored_cluster_is_admitted_with_ids_that_cannot_be_checked():
    assert review_node_requests(make_body({RESTART: "7 a", DRAIN: "7"}), None) == ([], [])
    assert review_node_requests(make_body({DRAIN: "x"}), None).refusals


def test_an_external_cluster_takes_neither_request():
    body = make_body({RESTART: "0 a", DRAIN: "0"}) | {"spec": {"external": {}}}
    assert len(review_node_requests(body, None).refusals) == 2


def test_a_request_that_has_not_started_is_not_replaced():
    assert "hasn't started yet" in refuse({RESTART: "101 b"}, {RESTART: "100 a"})
    assert "hasn't started yet" in refuse(
        {RESTART: "101 b"}, {RESTART: "100 a"}, restart=make_record("Waiting", "100 a")
    )
    assert not refuse({RESTART: "101 b"}, {RESTART: "100 a"}, restart=make_record("Restarting", "100 a"))


def test_git_may_put_its_value_back_once_the_operator_has_recorded_the_request():
    git, command = {RESTART: "7 git"}, {RESTART: "100 a"}
    assert "hasn't started yet" in refuse(git, command, restart=make_record("Restarted", "7 git"))
    verdict = review_node_requests(make_body(git), make_body(command, restart=make_record("Waiting", "7 git", "100 a")))
    assert not verdict.refusals
    assert "already handled" in verdict.warnings[0]


def test_each_id_keeps_the_user_who_last_added_or_removed_it():
    before = {DRAIN: "100,101", DRAIN_BY: json.dumps({"100": "ann", "101": "ann"})}
    edited = {DRAIN: "100,102", DRAIN_BY: json.dumps({"100": "somebody else"})}
    users = record_drain_requesters(edited, before, "bob")
    assert read_drain_requesters({DRAIN_BY: users}) == {100: "ann", 101: "bob", 102: "bob"}
    assert record_drain_requesters({}, {DRAIN_BY: "[damaged"}, "bob") is None
