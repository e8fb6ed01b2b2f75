"""The doctor on nodes that are down: worse than a replay that was refused, and no trouble while one restarts."""

from datetime import UTC, datetime
from typing import Any

from sluice.plan.doctor.cluster_checks import ClusterFacts, diagnose_cluster
from sluice.plan.doctor.finding import DoctorFinding, Severity
from tests.unit.plan.doctor.facts import KEY, NEW, NOW, OLD, make_object, operator


def findings(*ready: bool, since: str, replays: list[dict[str, Any]] | None = None) -> list[DoctorFinding]:
    """Of a cluster that waits for nodes since then; those that are down have no pod."""
    cluster = make_object("MessagingCluster", "WaitingForNodes", since=since)
    cluster["spec"] = {"nodePools": [{"name": "nodes", "roles": ["controller", "broker"]}]}
    cluster["status"]["nodes"] = [
        {"name": f"kafka-nodes-{n}", "pool": "nodes", "ready": up} | ({} if up else {"awaySince": since})
        for n, up in enumerate(ready)
    ]
    pods = [
        {
            "metadata": {"name": f"kafka-nodes-{n}-0", "namespace": "demo", "creationTimestamp": OLD},
            "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]},
        }
        for n, up in enumerate(ready)
        if up
    ]
    return diagnose_cluster(
        ClusterFacts(key=KEY, cluster=cluster, objects=replays or [], pods=pods, operators=[operator()]), NOW
    )


def told(found: list[DoctorFinding]) -> list[tuple[Severity, str]]:
    return [(one.severity, one.reason) for one in found]


def test_a_node_that_restarts_is_a_note_until_it_takes_long() -> None:
    notes = findings(True, True, False, since=NEW)
    assert told(notes) == [(Severity.NOTE, "WaitingForNodes"), (Severity.NOTE, "NoPod")]
    errors = findings(True, True, False, since=OLD)
    assert told(errors) == [(Severity.ERROR, "WaitingForNodes"), (Severity.ERROR, "NoPod")]


def test_brokers_that_are_down_come_before_replays_that_were_refused_earlier() -> None:
    refused = make_object("ReplayJob", "Refused", since="2026-11-25T01:00:00Z")
    found = findings(True, True, False, since=OLD, replays=[refused])
    assert [one.reason for one in found] == ["WaitingForNodes", "NoPod", "Refused"]


def test_most_nodes_down_is_critical_at_once() -> None:
    first, *_ = findings(True, False, False, since=NEW)
    assert (first.severity, first.reason) == (Severity.CRITICAL, "MostNodesDown")
    assert first.what == "2 of 3 controllers are down: kafka-nodes-1, kafka-nodes-2"
    assert first.since == datetime(2026, 11, 25, 11, 59, tzinfo=UTC)


def test_a_replay_is_over_since_it_ended() -> None:
    cancelled = make_object("ReplayJob", "Cancelled")
    cancelled["status"]["completionTime"] = NEW
    (one,) = (found for found in findings(True, since=NEW, replays=[cancelled]) if found.reason == "Cancelled")
    assert one.since == datetime(2026, 11, 25, 11, 59, tzinfo=UTC)


def test_settings_that_cannot_work_together_are_told_though_the_cluster_is_ready() -> None:
    cluster = make_object("MessagingCluster", status="True")
    pool = {"name": "n", "roles": ["controller", "broker"], "replicas": 3, "storage": {"size": "1Gi"}}
    greedy = {**pool, "jvm": {"heap": "4g"}, "resources": {"limits": {"memory": "2Gi"}}}
    for spec, reasons in (({"nodePools": [pool]}, []), ({"nodePools": [greedy]}, ["ContradictorySettings"])):
        found = diagnose_cluster(ClusterFacts(key=KEY, cluster={**cluster, "spec": spec}, operators=[operator()]), NOW)
        assert [one.reason for one in found] == reasons


def test_a_cluster_that_was_stopped_for_the_night_is_no_failure_and_can_be_started() -> None:
    paused = {"annotations": {"sluice.dev/paused": "true"}}
    cluster = make_object("MessagingCluster", "Paused", **paused)
    cluster["status"]["nodes"] = [{"name": f"kafka-nodes-{n}", "pool": "nodes", "ready": True} for n in range(3)]
    topics = [make_object(reason="ClusterNotReady"), make_object("User", "Conflict")]
    found = diagnose_cluster(ClusterFacts(key=KEY, cluster=cluster, objects=topics, operators=[operator()]), NOW)
    assert told(found) == [
        (Severity.ERROR, "Conflict"),
        (Severity.WARNING, "Stopped"),
        (Severity.NOTE, "ClusterNotReady"),
    ]
    assert found[1].next == "kubectl -n demo annotate messagingclusters.sluice.dev kafka sluice.dev/paused-"
    one = {"metadata": {"name": "kafka-nodes-0-0", "namespace": "demo", "creationTimestamp": OLD}}
    running = {**one, "status": {"conditions": [{"type": "Ready", "status": "True"}]}}
    some = diagnose_cluster(ClusterFacts(key=KEY, cluster=cluster, pods=[running], operators=[operator()]), NOW)
    assert [one.reason for one in some] == ["NoPod", "NoPod", "Paused"], "somebody wanted only a pause"
