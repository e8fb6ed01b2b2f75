"""The doctor: what it finds, in which order, and that it has an answer to everything."""

from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sluice.api.objects import KINDS, Key
from sluice.api.reasons import Reason
from sluice.plan.doctor.cluster_checks import (
    CertificateExpiry,
    ClusterFacts,
    OperatorFacts,
    UnwritableCounts,
    diagnose_cluster,
)
from sluice.plan.doctor.finding import DoctorFinding, Severity, is_healthy, sort_findings
from sluice.plan.doctor.object_advice import ADVICE, diagnose_object
from sluice.plan.doctor.pods_and_volumes import diagnose_pod
from sluice.plan.doctor.unread_objects import FailedRead
from tests.unit.plan.doctor.facts import KEY, NEW, NOW, OLD, Body, make_cluster_facts, make_object, operator, pod


def found(**changes: Any) -> list[tuple[Severity, str]]:
    return [(one.severity, one.reason) for one in diagnose_cluster(make_cluster_facts(**changes), NOW)]


def container(waiting: str = "", ended: str = "", restarts: int = 0, at: str = NEW) -> list[Body]:
    state = {"waiting": {"reason": waiting, "message": "no such image"}} if waiting else {"running": {}}
    last = {"terminated": {"reason": ended, "exitCode": 137, "finishedAt": at}} if ended else {}
    return [{"image": "kafka:1", "state": state, "lastState": last, "restartCount": restarts}]


class TestWhole:
    def test_of_what_is_as_it_should_be_there_is_nothing_to_say(self) -> None:
        assert found() == []

    def test_a_cluster_that_does_not_exist(self) -> None:
        assert found(cluster=None) == [(Severity.CRITICAL, "NotFound")]

    def test_the_worst_comes_first_and_the_oldest_of_what_is_as_bad(self) -> None:
        topics = [
            make_object(reason="TooFewBrokers", since=NEW),
            make_object("User", "Conflict"),
            make_object(reason="ClusterNotReady"),
        ]
        cluster = make_object("MessagingCluster", "KafkaUnreachable")
        assert found(cluster=cluster, objects=topics) == [
            (Severity.CRITICAL, "KafkaUnreachable"),
            (Severity.ERROR, "Conflict"),
            (Severity.ERROR, "TooFewBrokers"),
            (Severity.WARNING, "ClusterNotReady"),
        ]

    def test_what_may_not_be_looked_at_is_said_and_is_no_trouble_of_the_clusters(self) -> None:
        hidden = {kind: FailedRead("list", kind, "demo") for kind in ("Pod", "Secret")}
        findings = diagnose_cluster(make_cluster_facts(pods=[], machines=[], hidden=hidden), NOW)
        assert [(one.severity, one.reason) for one in findings] == [(Severity.NOTE, "NotLookedAt")]
        assert is_healthy(findings)

    def test_a_cluster_that_may_not_be_read_is_not_called_missing_nor_well(self) -> None:
        hidden = {"MessagingCluster": FailedRead("get", "MessagingCluster", "demo")}
        assert found(cluster=None, hidden=hidden) == [(Severity.WARNING, "NotLookedAt")]


class TestObjects:
    @pytest.mark.parametrize("reason", [r for r in Reason if r not in (Reason.READY, Reason.RUNNING, Reason.PAUSED)])
    def test_every_reason_says_what_it_blocks_and_what_to_do(self, reason: Reason) -> None:
        for kind in KINDS:
            for one in diagnose_object(make_object(kind, reason), NOW):
                assert one.blocks
                assert one.next.startswith("kubectl ")
                assert "{" not in one.next.replace("{.status.upgrade}{.status.settingsTrial}", "")
                assert one.since == datetime(2026, 11, 25, 10, tzinfo=UTC)

    def test_reasons_that_only_objects_that_are_well_have_need_no_advice(self) -> None:
        silent = {
            "Ready",
            "ReadCheckPassed",
            "BucketCheckPassed",
            "Paused",
            "Running",
            "Kept",
            "WithinObjective",
            "Completed",
            "AlreadyCompleted",
            "Undone",
        } | {
            "WithinLimit",
            "SchemaAccepted",
            "Applied",
            "Enforced",
            "UpToDate",
            "WaitingForWindow",
            "ValuesErased",
            "Erased",
            "Watched",
            "NotNeeded",
            "WithinBudget",
            "Recovering",
            "Restored",
            "Retained",
            "Released",
            "Expired",
            "Following",
        }
        events_only = {
            "AuthorityReplaced",
            "Finalized",
            "LeadersRestored",
            "VotersChanged",
            "NodeDied",
            "BrokerRemoved",
            "DiskFilling",
            "OffsetsRestored",
            "GroupDeleted",
            "TopicRecreated",
            "Approved",
            "GlassBroken",
            "FactsLost",
            "StartNotSet",
            "InexactStart",
            "LoginEnding",
            "NoOffset",
            "TopicsNotListed",
            "NotRecorded",
            "Verified",
            "Repaired",
        }
        assert {reason.value for reason in Reason} - {reason.value for reason in ADVICE} == silent | events_only

    @pytest.mark.parametrize(
        ("type_", "status", "reason", "told"),
        [
            ("Slowed", "True", "Lagging", ["Slowed"]),
            ("Backpressure", "False", "CannotSlow", ["CannotSlow"]),
            ("Backpressure", "False", "NotNeeded", []),
            ("SnapshotsTaken", "False", "KafkaRefused", ["KafkaRefused"]),
            ("WithinErrorBudget", "False", "BudgetSpent", ["BudgetSpent"]),
            ("SnapshotsTaken", "True", "Ready", []),
        ],
    )
    def test_backpressure_and_missing_snapshots_are_found_in_ready_objects(
        self, type_: str, status: str, reason: str, told: list[str]
    ) -> None:
        body = make_object("ConsumerGroup", status="True")
        body["status"]["conditions"].append({"type": type_, "status": status, "reason": reason})
        assert [one.reason for one in diagnose_object(body, NOW)] == told

    def test_replicas_on_the_move_are_a_note_and_what_they_wait_for_is_more(self) -> None:
        cluster = make_object("MessagingCluster", status="True")
        cluster["status"]["nodes"] = [{"name": "kafka-b-3", "ready": False, "transfer": "Draining"}]
        assert found(cluster=cluster) == [(Severity.NOTE, "Reassigning")]
        waits = {"type": "Reconciling", "status": "True", "reason": "ReassignmentBlocked", "message": "for others"}
        cluster["status"]["conditions"].append({**waits, "lastTransitionTime": OLD})
        [finding] = diagnose_cluster(make_cluster_facts(cluster=cluster), NOW)
        assert (finding.severity, finding.what) == (Severity.WARNING, "for others")

    def test_a_drain_is_a_note_while_it_runs_and_when_it_is_complete(self) -> None:
        cluster = make_object("MessagingCluster", status="True", annotations={"sluice.dev/drain": "0"})
        node = {"id": 0, "name": "kafka-nodes-0", "pool": "nodes", "ready": True, "current": True}
        for state, reason in (("Moving", "Reassigning"), ("Drained", "BrokerDrained")):
            cluster["status"]["nodes"] = [node | {"transfer": "Draining", "drain": {"state": state}}]
            assert found(cluster=cluster) == [(Severity.NOTE, reason)]

    def test_work_under_way_is_a_note_until_it_takes_long(self) -> None:
        assert found(cluster=make_object("MessagingCluster", "Rolling", since=NEW)) == [(Severity.NOTE, "Rolling")]
        assert found(cluster=make_object("MessagingCluster", "Rolling")) == [(Severity.WARNING, "Rolling")]
        assert found(objects=[make_object("ReplayJob", "Running")]) == []

    def test_a_disk_that_fills_is_told_of_a_cluster_that_is_as_it_should_be(self) -> None:
        cluster = make_object("MessagingCluster", status="True")
        full = {"size": "10Gi", "used": "8Gi", "fullAt": "2026-11-26T12:00:00Z"}
        cluster["status"]["storage"] = [
            {"broker": n, "room": r, **full} for n, r in enumerate(("Enough", "Filling", "Low"))
        ]
        assert found(cluster=cluster) == [(Severity.ERROR, "DiskFilling"), (Severity.WARNING, "DiskFilling")]

    def test_what_people_stopped_is_a_note_with_the_way_back(self) -> None:
        (one,) = diagnose_object(make_object("ReplayJob", "Suspended"), NOW)
        assert (one.severity, one.next) == (Severity.NOTE, "kubectl sluice replay resume kafka -n demo")

    def test_a_paused_object_is_told_once(self) -> None:
        paused = make_object(reason="Paused", annotations={"sluice.dev/paused": "true"})
        assert found(objects=[paused]) == [(Severity.WARNING, "Paused")]

    def test_a_deletion_that_hangs_names_its_finalizers(self) -> None:
        hanging = make_object(reason="KafkaUnreachable", deletionTimestamp=OLD, finalizers=["sluice.dev/topic"])
        (one,) = diagnose_object(hanging, NOW)
        assert one.reason == "DeletionHangs"
        assert "sluice.dev/topic; its Ready condition reports: so it is" in one.what
        assert not list(diagnose_object(make_object(deletionTimestamp=NEW), NOW))

    def test_an_object_that_nobody_has_looked_at(self) -> None:
        new = make_object() | {"status": {}}
        assert [one.reason for one in diagnose_object(new, NOW)] == ["NotLookedAt"]
        new["metadata"]["creationTimestamp"] = NEW
        assert not list(diagnose_object(new, NOW))

    def test_a_spec_that_nobody_has_followed_yet(self) -> None:
        changed = make_object(
            status="True", generation=3, managedFields=[{"time": OLD}, {"time": NEW, "subresource": "status"}]
        )
        changed["status"]["conditions"][0]["observedGeneration"] = 2
        assert [one.reason for one in diagnose_object(changed, NOW)] == ["Outdated"]
        changed["metadata"]["managedFields"].append({"time": NEW})
        assert not list(diagnose_object(changed, NOW))

    def test_a_group_that_lags_though_its_object_is_ready(self) -> None:
        group = make_object("ConsumerGroup", status="True")
        lag = {"type": "LagWithinObjective", "status": "False", "reason": "Lagging", "lastTransitionTime": OLD}
        group["status"]["conditions"].append(lag)
        assert found(objects=[group]) == [(Severity.WARNING, "Lagging")]

    def test_a_topic_that_has_lost_unconsumed_records_though_its_object_is_ready(self) -> None:
        topic = make_object("Topic", status="True")
        lost = {"type": "KeptUntilConsumed", "status": "False", "reason": "UnconsumedDeleted"}
        topic["status"]["conditions"] += [lost, {"type": "FloorKept", "status": "True", "reason": "Kept"}]
        assert found(objects=[topic]) == [(Severity.ERROR, "UnconsumedDeleted")]

    def test_nodes_that_wait_for_a_maintenance_window_and_levels_that_wait_for_a_word_are_notes(self) -> None:
        cluster = make_object("MessagingCluster", status="True")
        cluster["status"]["nodes"] = [{"name": "kafka-nodes-0", "current": False}]
        cluster["status"]["features"] = [{"name": "metadata.version"}]
        findings = diagnose_cluster(make_cluster_facts(cluster=cluster), NOW)
        assert is_healthy(findings)
        assert {one.next for one in findings} == {
            "kubectl sluice upgrade roll kafka -n demo",
            "kubectl sluice upgrade finalize kafka -n demo",
        }


class TestPods:
    @pytest.mark.parametrize(
        ("status", "reason", "words", "next_"),
        [
            ({"containerStatuses": container("ImagePullBackOff")}, "ImagePullBackOff", "kafka:1", "describe pod"),
            (
                {"containerStatuses": container("CrashLoopBackOff", "Error", 7)},
                "CrashLoopBackOff",
                "7 times",
                "--previous",
            ),
            ({"containerStatuses": container("CrashLoopBackOff", "OOMKilled", 3)}, "OOMKilled", "memory", "--previous"),
            (
                {"containerStatuses": container("CreateContainerConfigError")},
                "CreateContainerConfigError",
                "",
                "describe",
            ),
            ({"containerStatuses": container()}, "NotReady", "aren't ready", "logs"),
            ({"phase": "Pending"}, "NotReady", "aren't started", "describe"),
            ({"phase": "Failed", "message": "evicted"}, "Failed", "evicted", "describe"),
        ],
    )
    def test_a_pod_that_does_not_run(self, status: Body, reason: str, words: str, next_: str) -> None:
        (one,) = diagnose_pod(pod(**status), "writes", NOW)
        assert (one.severity, one.reason, one.blocks) == (Severity.ERROR, reason, "writes")
        assert words in one.what
        assert next_ in one.next

    @pytest.mark.parametrize(
        ("trouble", "next_"), [("full", "edit messagingclusters.sluice.dev kafka"), ("failed", "--previous")]
    )
    def test_a_node_that_waits_for_its_disk_says_so_and_nothing_else(self, trouble: str, next_: str) -> None:
        waiting = pod(containerStatuses=container(ended="Error", restarts=5))
        waiting["metadata"]["labels"] = {"sluice.dev/cluster": "kafka"}
        waiting["status"]["containerStatuses"][0]["lastState"]["terminated"]["message"] = f"disk {trouble}: so it is"
        (one,) = diagnose_pod(waiting, "writes", NOW)
        assert (one.severity, one.reason) == (Severity.ERROR, f"Disk{trouble.capitalize()}")
        assert "(so it is)" in one.what
        assert next_ in one.next

    def test_a_pod_that_fits_nowhere_says_why(self) -> None:
        nowhere = pod()
        nowhere["status"]["conditions"].append(
            {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "0/3 nodes: memory"}
        )
        (one,) = diagnose_pod(nowhere, "writes", NOW)
        assert (one.reason, one.what) == ("Unschedulable", "it can't be scheduled: 0/3 nodes: memory")

    def test_a_worker_that_has_ended_beside_its_sidecar_is_left_to_its_replay(self) -> None:
        proxy = {"name": "proxy", "state": {"running": {}}}
        done = pod(containerStatuses=[proxy, {"name": "worker", "state": {"terminated": {"exitCode": 0}}}])
        waits = pod(containerStatuses=[proxy, {"name": "worker", **container("ImagePullBackOff")[0]}])
        done["metadata"]["ownerReferences"] = waits["metadata"]["ownerReferences"] = [{"kind": "Job"}]
        assert not list(diagnose_pod(done, "", NOW))
        assert [one.reason for one in diagnose_pod(waits, "", NOW)] == ["ImagePullBackOff"]

    def test_a_replay_whose_workers_dont_start_is_an_error_that_points_to_its_job(self) -> None:
        (one,) = diagnose_object(make_object("ReplayJob", "WorkersNotStarted"), NOW)
        assert one.severity is Severity.ERROR
        assert one.next == "kubectl -n demo describe jobs.batch,pods -l sluice.dev/replayjob=kafka"

    def test_a_pod_that_has_just_begun_is_a_note(self) -> None:
        assert [one.severity for one in diagnose_pod(pod(since=NEW), "writes", NOW)] == [Severity.NOTE]

    def test_a_death_of_the_last_hour_is_told_though_the_pod_is_back(self) -> None:
        back = pod(ready="True", containerStatuses=container(ended="OOMKilled", restarts=1))
        assert [(one.severity, one.reason) for one in diagnose_pod(back, "", NOW)] == [(Severity.WARNING, "OOMKilled")]
        back = pod(ready="True", containerStatuses=container(ended="OOMKilled", restarts=1, at=OLD))
        assert not list(diagnose_pod(back, "", NOW))

    def test_a_node_without_a_pod_and_a_volume_that_is_not_there(self) -> None:
        cluster = make_object("MessagingCluster", status="True")
        cluster["status"]["nodes"] = [
            {"name": "kafka-nodes-0", "current": True},
            {"name": "kafka-nodes-1", "current": True},
        ]
        meta = {"name": "kafka-nodes-1", "namespace": "demo", "creationTimestamp": OLD}
        assert found(cluster=cluster, volumes=[{"metadata": meta, "status": {"phase": "Pending"}}]) == [
            (Severity.ERROR, "NotBound"),
            (Severity.ERROR, "NoPod"),
        ]

    def test_a_machine_counts_if_something_of_the_cluster_is_on_it(self) -> None:
        def machine(name: str) -> Body:
            return {"metadata": {"name": name}, "status": {"conditions": [{"type": "Ready", "status": "Unknown"}]}}

        (one,) = diagnose_cluster(make_cluster_facts(machines=[machine("machine"), machine("another")]), NOW)
        assert (one.reason, one.about.name, one.blocks) == ("NodeNotReady", "machine", "its pods: kafka-nodes-0-0")


class TestOperator:
    @pytest.mark.parametrize(
        ("operators", "reasons"),
        [
            ([], ["NoOperator"]),
            ([operator(watches=["other"])], ["NotWatched"]),
            ([operator(watches=["other"]), operator(watches=["demo"])], []),
            ([operator(lease=None)], ["NoLeader"]),
            (
                [operator(lease={"spec": {"holderIdentity": "a", "renewTime": OLD, "leaseDurationSeconds": 15}})],
                ["NoLeader"],
            ),
            ([operator(webhooks=[])], ["NoWebhook", "NoWebhook"]),
        ],
    )
    def test_nobody_looks_after_it(self, operators: list[OperatorFacts], reasons: list[str]) -> None:
        assert [reason for _, reason in found(operators=operators)] == reasons

    def test_a_webhook_that_is_gone_is_looked_for_in_its_release_which_may_be_called_otherwise(self) -> None:
        deployment = operator().deployment
        meta = deployment["metadata"] | {"labels": {"app.kubernetes.io/instance": "events"}}
        named = operator(deployment={**deployment, "metadata": meta}, webhooks=[])
        assert {one.next for one in diagnose_cluster(make_cluster_facts(operators=[named]), NOW)} == {
            "helm -n sluice-system status events"
        }

    def test_an_operator_that_is_scaled_to_zero_is_scaled_up(self) -> None:
        deployment = operator().deployment | {"spec": {"replicas": 0}, "status": {}}
        (one,) = diagnose_cluster(make_cluster_facts(operators=[operator(deployment=deployment)]), NOW)
        assert one.next == "kubectl -n sluice-system scale deployment sluice --replicas=1"

    def test_refused_pods_of_the_operator_are_told_in_kubernetes_words_though_a_previous_pod_runs(self) -> None:
        refused = {"type": "ReplicaFailure", "status": "True", "message": "failed quota", "lastTransitionTime": OLD}
        deployment = operator().deployment | {"status": {"readyReplicas": 1, "conditions": [refused]}}
        (one,) = diagnose_cluster(make_cluster_facts(operators=[operator(deployment=deployment)]), NOW)
        assert (one.severity, one.reason) == (Severity.ERROR, "PodRefused")
        assert one.what == "Kubernetes rejects its pods: failed quota"

    def test_a_webhook_that_trusts_nobody(self) -> None:
        hooks = [{"kind": "ValidatingWebhookConfiguration", "webhooks": [{"clientConfig": {}}]}, operator().webhooks[1]]
        assert found(operators=[operator(webhooks=hooks)]) == [(Severity.ERROR, "NoAuthority")]


@pytest.mark.parametrize(
    ("days", "expected"),
    [(-1, [(Severity.CRITICAL, "CertificateEnded")]), (29, [(Severity.WARNING, "CertificateEnds")]), (31, [])],
)
def test_a_certificate_that_ends(days: int, expected: list[tuple[Severity, str]]) -> None:
    certificate = CertificateExpiry(Key("Secret", "demo", "kafka-operator"), NOW + timedelta(days=days), "kubectl get")
    assert found(certificates=[certificate]) == expected


moments = st.none() | st.sampled_from([OLD, NEW, "not a time"])
texts = st.none() | st.sampled_from(["", "CrashLoopBackOff", "ErrImagePull", "OOMKilled", "PodInitializing", "Error"])
states = st.fixed_dictionaries(
    {}, optional={"reason": texts, "message": texts, "finishedAt": moments, "exitCode": st.integers()}
)
containers = st.fixed_dictionaries(
    {},
    optional={
        "image": texts,
        "restartCount": st.integers(0, 9),
        "state": st.none() | st.fixed_dictionaries({}, optional={"waiting": st.none() | states}),
        "lastState": st.none() | st.fixed_dictionaries({}, optional={"terminated": st.none() | states}),
    },
)
conditions = st.fixed_dictionaries(
    {"type": st.sampled_from(["Ready", "PodScheduled"]), "status": st.sampled_from(["True", "False", "Unknown"])},
    optional={"reason": texts, "message": texts, "lastTransitionTime": moments},
)
pods = st.builds(
    lambda gone, phase, found, said: {
        "metadata": {"name": "p", "namespace": "demo", "creationTimestamp": OLD, "deletionTimestamp": gone},
        "status": {"phase": phase, "containerStatuses": found, "conditions": said},
    },
    moments,
    st.sampled_from([None, "Pending", "Running", "Failed", "Unknown"]),
    st.none() | st.lists(containers, max_size=2),
    st.none() | st.lists(conditions, max_size=2, unique_by=lambda one: one["type"]),
)
things = st.builds(
    lambda kind, reason, status, since, meta: make_object(kind, reason, status, since, **meta),
    st.sampled_from(list(KINDS)),
    st.sampled_from([*(reason.value for reason in Reason), "OfAnotherVersion"]),
    st.sampled_from(["True", "False", "Unknown"]),
    st.sampled_from([OLD, NEW, "not a time"]),
    st.fixed_dictionaries({}, optional={"deletionTimestamp": moments, "generation": st.integers(1, 3)}),
)


@given(st.lists(things, max_size=4), st.lists(pods, max_size=3))
def test_whatever_is_there_each_finding_says_everything(objects: list[Body], some: list[Body]) -> None:
    findings = diagnose_cluster(make_cluster_facts(objects=objects, pods=some), NOW)
    for one in findings:
        assert one.reason
        assert one.what
        assert one.blocks
        assert one.next.startswith(("kubectl ", "helm "))
        assert set(one.manifest()) == {"gravity", "about", "reason", "what", "since", "blocks", "next"}
    gravities = [one.severity for one in findings]
    assert gravities == sorted(gravities)
    assert diagnose_cluster(make_cluster_facts(objects=objects[::-1], pods=some[::-1]), NOW) == findings


@given(pods)
def test_a_pod_that_is_not_ready_is_never_passed_over_in_silence(some: Body) -> None:
    ready = any(c["type"] == "Ready" and c["status"] == "True" for c in some["status"]["conditions"] or ())
    if not ready and some["metadata"]["deletionTimestamp"] in (None, "not a time"):
        assert list(diagnose_pod(some, "writes", NOW))


def test_the_order_does_not_depend_on_the_order_of_what_was_seen() -> None:
    def one(gravity: Severity, name: str, since: datetime | None) -> DoctorFinding:
        return DoctorFinding(
            severity=gravity,
            about=Key("Pod", "demo", name),
            reason="R",
            what="w",
            blocks="b",
            next="kubectl",
            since=since,
        )

    first = one(Severity.ERROR, "b", NOW - timedelta(hours=1))
    findings = [
        one(Severity.ERROR, "a", None),
        one(Severity.NOTE, "a", NOW),
        first,
        one(Severity.ERROR, "a", NOW),
        first,
    ]
    assert sort_findings(findings) == sort_findings(reversed(findings))
    assert sort_findings(findings)[0] == first
    assert len(sort_findings(findings)) == 4


def test_a_sidecar_that_fails_holds_up_no_partition() -> None:
    kafka = {**container()[0], "name": "kafka", "ready": True}
    sidecar = {**container("ImagePullBackOff")[0], "name": "metrics", "ready": False}
    broken = pod(containerStatuses=[kafka, sidecar])
    broken["metadata"]["labels"] = {"sluice.dev/node-id": "0"}
    (one,) = diagnose_cluster(make_cluster_facts(pods=[broken]), NOW)
    assert (one.severity, one.reason) == (Severity.WARNING, "ImagePullBackOff")
    assert "Kafka keeps running" in one.blocks


def test_partitions_that_take_no_writes_are_found_though_every_pod_runs() -> None:
    seen = ClusterFacts(
        key=KEY,
        cluster=make_object("MessagingCluster", status="True"),
        operators=[operator()],
        unwritable=UnwritableCounts(2, 5),
    )
    (found,) = [one for one in diagnose_cluster(seen, NOW) if one.severity is Severity.CRITICAL]
    assert found.reason == "PartitionsUnavailable"
    assert "2 without a leader, 5 with fewer in-sync replicas than min.insync.replicas" in found.what


def test_a_replay_that_waits_for_its_archive_isnt_taken_for_the_archive() -> None:
    (found,) = diagnose_object(make_object("ReplayJob", Reason.ARCHIVE_BEHIND), NOW)
    assert (found.blocks, found.next) == ("the replay's start", "kubectl get archives.sluice.dev -A")
