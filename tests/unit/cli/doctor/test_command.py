"""The doctor as a command: what people and programs read, and what it does without permissions."""

import base64
import tarfile
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl

import pytest

from sluice.api.objects import Key
from sluice.cli.doctor.bundle import write_bundle
from sluice.cli.doctor.collect import DoctorCollector, read_expiry_times
from sluice.cli.doctor.report import describe_diagnosis, diagnosis_document, run_doctor
from sluice.kube.errors import ForbiddenError, UnavailableError
from sluice.kube.pki import issue_certificate, make_authority
from sluice.plan.doctor.cluster_checks import UnwritableCounts, diagnose_cluster
from sluice.plan.doctor.finding import DoctorFinding, Severity, is_healthy
from sluice.plan.doctor.unread_objects import FailedRead, diagnose_unread

NOW = datetime(2026, 11, 25, 12, tzinfo=UTC)
KEY = Key("MessagingCluster", "demo", "kafka")


class Closed:
    """An API server in which one may read the objects of one namespace, and nothing else."""

    async def get(self, _: str, kind: str, namespace: str | None, name: str) -> dict[str, Any] | None:
        if kind != "MessagingCluster":
            raise ForbiddenError(403, "Forbidden", "no")
        ready = {"type": "Ready", "status": "True", "reason": "Ready", "message": ""}
        return {"kind": kind, "metadata": {"name": name, "namespace": namespace}, "status": {"conditions": [ready]}}

    async def list(self, _: str, kind: str, namespace: str | None = None, marks: Any = None) -> list[dict[str, Any]]:
        if namespace != "demo" or kind not in ("Topic", "User"):
            raise ForbiddenError(403, "Forbidden", "no")
        here = {"clusterRef": {"name": "kafka"}}
        other = {"clusterRef": {"name": "kafka", "namespace": "other"}}
        return [
            {"kind": kind, "metadata": {"name": name, "namespace": "demo"}, "spec": spec}
            for name, spec in (("mine", here), ("theirs", other), ("broken", {}))
        ]


async def test_without_permissions_it_says_what_it_could_not_see_and_calls_nothing_missing() -> None:
    seen = await DoctorCollector(Closed(), KEY).collect()  # type: ignore[arg-type]
    assert {(body["kind"], body["metadata"]["name"]) for body in seen.objects} == {("Topic", "mine"), ("User", "mine")}
    findings = diagnose_cluster(seen, NOW)
    (note,) = findings
    assert note.reason == "NotLookedAt"
    assert is_healthy(findings)
    assert "list topics, users outside of namespace demo" in note.what
    assert "get secrets in namespace demo" in note.what
    for resource in ("archives", "consumergroups", "replayjobs", "pods", "persistentvolumeclaims", "nodes"):
        assert resource in note.what
    assert note.next == "kubectl auth can-i list topics.sluice.dev -A", "which answers no, as -n demo wouldn't"


def test_missing_crds_are_not_blamed_on_permissions() -> None:
    hidden = {
        "Archive": FailedRead("list", "Archive", None, is_unknown_kind=True),
        "Pod/portforward": FailedRead("get", "Pod/portforward", "demo"),
        "StorageClass": FailedRead("list", "StorageClass", None),
    }
    forbidden, unknown = diagnose_unread(KEY, hidden)
    assert "get pods/portforward in namespace demo; list storageclasses." in forbidden.what
    assert forbidden.next == "kubectl auth can-i get pods --subresource=portforward -n demo"
    assert "doesn't know archives.sluice.dev" in unknown.what


async def test_a_replay_counts_for_the_cluster_it_copies_from_and_for_the_one_it_copies_into() -> None:
    def job(name: str, source: str, target: dict[str, Any]) -> dict[str, Any]:
        spec = {"clusterRef": {"name": source}, "target": target}
        return {"kind": "ReplayJob", "metadata": {"name": name, "namespace": "jobs"}, "spec": spec}

    here = {"name": "kafka", "namespace": "demo"}
    jobs = [job("from", "other", {"clusterRef": here}), job("away", "other", {}), job("near", "kafka", {})]
    jobs.append(job("into", "other", {"clusterRef": {"name": "kafka"}}))

    class Jobs(Closed):
        async def list(self, _: str, kind: str, namespace: str | None = None, marks: Any = None) -> Any:
            return jobs if kind == "ReplayJob" else []

    async def names(key: Key) -> list[str]:
        return [body["metadata"]["name"] for body in (await DoctorCollector(Jobs(), key).collect()).objects]  # type: ignore[arg-type]

    assert await names(KEY) == ["from"]
    assert await names(Key("MessagingCluster", "jobs", "kafka")) == ["near", "into"]
    assert await names(Key("MessagingCluster", "jobs", "other")) == ["from", "away", "into"]


async def test_the_pod_of_an_archive_that_cannot_start_is_a_finding() -> None:
    spec = {"clusterRef": {"name": "kafka"}}
    archive = {"kind": "Archive", "metadata": {"name": "main", "namespace": "demo"}, "spec": spec}
    waiting = {"name": "worker", "state": {"waiting": {"reason": "ImagePullBackOff", "message": "no such image"}}}

    def pod(owner: str) -> dict[str, Any]:
        meta = {"name": f"{owner}-writer", "namespace": "demo", "labels": {"sluice.dev/archive": owner}}
        return {"kind": "Pod", "metadata": meta, "spec": {}, "status": {"containerStatuses": [waiting]}}

    class Archives(Closed):
        async def list(self, _: str, kind: str, namespace: str | None = None, marks: Any = None) -> Any:
            if kind == "Pod" and "sluice.dev/archive" in marks:
                return [pod("main"), pod("of-another-cluster")]
            return [archive] if kind == "Archive" else []

    findings = diagnose_cluster(await DoctorCollector(Archives(), KEY).collect(), NOW)  # type: ignore[arg-type]
    assert [one.blocks for one in findings if one.reason == "ImagePullBackOff"] == ["this pod's work for Archive main"]


async def test_partitions_that_take_no_writes_are_counted_by_the_nodes_that_answer(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Each controller counts all that have no leader, and a broker those that it leads."""
    pages = {"a": (2, 1), "b": (2, 3), "c": None}

    class Nodes(Closed):
        async def list(self, _: str, kind: str, namespace: str | None = None, marks: Any = None) -> Any:
            meta = {"namespace": "demo", "labels": {"sluice.dev/node-id": "0"}}
            return [{"metadata": {**meta, "name": name}, "spec": {}} for name in pages] if kind == "Pod" else []

    async def fetch_pod_page(_: object, namespace: str, pod: str, port: int, target: str) -> str:
        path, _, query = target.partition("?")
        assert (namespace, port, path) == ("demo", 9404, "/metrics")
        if (counts := pages[pod]) is None:
            raise UnavailableError(503, "ServiceUnavailable", "no answer")
        return "".join(f"{name} {count}\n" for (_, name), count in zip(parse_qsl(query), counts, strict=True))

    monkeypatch.setattr("sluice.cli.doctor.collect.fetch_pod_page", fetch_pod_page)
    seen = await DoctorCollector(Nodes(), KEY).collect()  # type: ignore[arg-type]
    assert seen.unwritable == UnwritableCounts(leaderless=2, below_min_isr=4)


def test_people_read_what_is_wrong_since_when_and_what_to_do() -> None:
    since = NOW - timedelta(hours=3)
    one = DoctorFinding(
        severity=Severity.ERROR,
        about=Key("Node", "", "m"),
        reason="NodeNotReady",
        what="silent",
        blocks="its pods",
        next="kubectl describe",
        since=since,
    )
    text = describe_diagnosis(KEY, [one], NOW)
    assert text.startswith("MessagingCluster demo/kafka: something is wrong\n")
    assert "\nERROR Node m: NodeNotReady, since 2026-11-25 09:00:00 UTC (3h)" in text
    assert "  next:   kubectl describe" in text
    assert describe_diagnosis(KEY, [], NOW) == "MessagingCluster demo/kafka: nothing is wrong"


def test_programs_read_the_same() -> None:
    one = DoctorFinding(
        severity=Severity.NOTE, about=KEY, reason="Rolling", what="w", blocks="b", next="kubectl", since=None
    )
    assert diagnosis_document(KEY, [one], NOW) == {
        "cluster": {"namespace": "demo", "name": "kafka"},
        "at": "2026-11-25T12:00:00Z",
        "healthy": True,
        "findings": [
            {
                "gravity": "note",
                "about": {"kind": "MessagingCluster", "namespace": "demo", "name": "kafka"},
                "reason": "Rolling",
                "what": "w",
                "since": None,
                "blocks": "b",
                "next": "kubectl",
            }
        ],
    }


def test_every_certificate_of_a_file_counts_and_what_is_none_is_passed_over() -> None:
    authority = make_authority("a", NOW)
    bundle = authority.cert_pem + issue_certificate(authority, "leaf", (), NOW).cert_pem
    assert [
        round((end - NOW) / timedelta(days=365))
        for end in read_expiry_times(base64.b64encode(bundle.encode()).decode())
    ] == [
        10,
        1,
    ]
    assert read_expiry_times("bm90aGluZw==") == read_expiry_times("") == read_expiry_times("%") == []


def test_an_archive_is_written_whole_for_its_owner_alone_and_never_over_another(tmp_path: Path) -> None:
    path = tmp_path / "b.tar.gz"
    write_bundle(path, {"b.txt": "ü", "a/c.txt": ""}, NOW)
    with tarfile.open(path) as archive:
        assert archive.getnames() == ["sluice-bundle/a/c.txt", "sluice-bundle/b.txt"]
    assert path.stat().st_mode & 0o777 == 0o600
    assert list(tmp_path.iterdir()) == [path]
    with pytest.raises(FileExistsError):
        write_bundle(path, {}, NOW)


def test_a_file_that_is_there_is_refused_before_anything_is_looked_at(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "b.tar.gz").write_text("mine")
    assert run_doctor("kafka", None, tmp_path / "b.tar.gz", "demo", None) == 1
    assert "already exists" in capsys.readouterr().err
    assert (tmp_path / "b.tar.gz").read_text() == "mine"
