"""``sluice import --with-cluster`` converts a directory as people keep it."""

import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
import yaml
from typer.testing import CliRunner, Result

from sluice.cli.main import app
from tests.unit.plan.importing.strimzi_objects import PLAIN, READING, build_kafka, build_object, build_pool, build_user


def write_files(folder: Path, files: dict[str, Any]) -> None:
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(content if isinstance(content, str) else yaml.safe_dump_all(content))


def convert(folder: Path, *flags: str) -> Result:
    return CliRunner().invoke(app, ["import", "main", "--from-strimzi", str(folder), "--with-cluster", *flags])


def test_a_repository_becomes_files_that_pass_the_check(tmp_path: Path) -> None:
    files = {
        "base/kafka.yaml": [build_kafka(), build_pool()],
        "base/kustomization.yaml": "resources: [kafka.yaml]",
        "teams/desk/all.yml": [build_user("desk", "scram-sha-512"), build_object("KafkaTopic", "loans", {})],
        "teams/desk/deployment.yaml": "image: {{ .Values.kafkaClient }}",
    }
    write_files(tmp_path / "old", files)
    result = convert(tmp_path / "old", "--to", str(tmp_path / "new"))
    assert result.exit_code == 0, result.stderr
    assert result.stderr.startswith("would stop a client, unless you handle it during the move:\n")
    assert "1 MessagingCluster, 1 Topic, 2 Users" in result.stderr
    written = {file.name for file in (tmp_path / "new").iterdir()}
    assert written == {"messagingclusters.yaml", "topics.yaml", "users.yaml"}
    assert CliRunner().invoke(app, ["check", str(tmp_path / "new")]).exit_code == 0


def test_a_confirmation_is_asked_for_and_never_written(tmp_path: Path) -> None:
    write_files(tmp_path, {"all.yaml": [build_kafka(listeners=[PLAIN | {"type": "loadbalancer"}]), build_pool()]})
    result = convert(tmp_path)
    assert result.exit_code == 1
    assert "allowExternalAccess" not in result.stdout
    assert "allowExternalAccess: true" in result.stderr.partition("to confirm or correct before you apply:\n")[2]


def test_a_setting_that_admission_would_reject_is_reported(tmp_path: Path) -> None:
    kafka = build_kafka(config={"default.replication.factor": 5})
    write_files(tmp_path, {"all.yaml": [kafka, build_pool()]})
    result = convert(tmp_path)
    assert result.exit_code == 1
    assert "MessagingCluster main: spec.config sets default.replication.factor to 5" in result.stderr


def test_the_report_begins_with_the_files_that_were_not_used(tmp_path: Path) -> None:
    files = {
        "all.yaml": [build_kafka(), build_pool()],
        "kustomization.yaml": "patches: [{path: listeners.yaml}]",
        "users.yaml": "kind: KafkaUser\nmetadata: {{ .Values.user }}",
        "more.yaml.j2": "kind: KafkaUser",
    }
    write_files(tmp_path, files)
    result = convert(tmp_path)
    first = result.stderr.partition("would stop a client, unless")[0]
    assert (result.exit_code, first.splitlines()[0]) == (1, "would stop a client:")
    for text in ("kustomization.yaml isn't applied", "users.yaml can't be read", "more.yaml.j2 is skipped"):
        assert text in first


@pytest.mark.parametrize(
    ("name", "content"),
    [
        ("kustomization.yaml", "resources: [all.yaml, ../users]"),
        ("kustomization.yaml", "resources: [all.yaml, https://example.com/users.yaml]"),
        ("kustomization.yaml", "resources: []"),
        (".deploy/users.yaml", "kind: KafkaUser"),
        ("users.jsonnet", "{kind: 'KafkaUser'}"),
        ("users.tf", 'manifest = { kind = "KafkaUser" }'),
    ],
)
def test_a_directory_that_differs_from_what_is_deployed_is_reported(tmp_path: Path, name: str, content: str) -> None:
    files = {
        "users/desk.yaml": [build_user("desk", "tls")],
        "kafka/all.yaml": [build_kafka(), build_pool()],
        "kafka/README.md": "kind: KafkaUser",
        "kafka/.github/lint.yaml": "name: Check each KafkaUser",
        f"kafka/{name}": content,
    }
    write_files(tmp_path, files)
    result = convert(tmp_path / "kafka")
    heading, line = result.stderr.partition("would stop a client, unless")[0].splitlines()
    assert (result.exit_code, heading) == (1, "would stop a client:")
    assert name in line


UNRELATED = {
    "grafana/kustomization.yaml": "namespace: monitoring\nresources: [../common, https://example.com/grafana.yaml]",
    "grafana/dashboard.json": '{"expr": "strimzi_resources{kind=\\"Kafka\\"}"}',
    "common/monitor.yaml": "selector: {strimzi.io/kind: Kafka}",
    "mongodb/kustomization.yaml": "helmCharts: [{name: mongodb}]",
    "shop/templates/deployment.yaml": "kind: Deployment\ntopic: {{ .Values.kafkaTopic }}",
    "shop/templates/role.yaml": "apiGroups: [kafka.strimzi.io]\nname: {{ .Release.Name }}",
    "shop/settings.yaml.j2": "user: {{ kafkaUser }}",
}


@pytest.mark.parametrize("flags", [["--with-cluster"], []])
def test_files_that_have_nothing_to_do_with_kafka_share_one_line_and_are_no_failure(
    tmp_path: Path, flags: list[str]
) -> None:
    write_files(tmp_path, UNRELATED | {"kafka/all.yaml": [build_kafka(), build_pool(), build_user("desk", "tls")]})
    (tmp_path / "linked").symlink_to(tmp_path / "shop")
    result = CliRunner().invoke(app, ["import", "main", "--from-strimzi", str(tmp_path), *flags])
    assert result.exit_code == 0, result.stderr
    (line,) = [line for line in result.stderr.splitlines() if str(tmp_path) in line]
    assert line in result.stderr.partition("ignored:")[2]
    assert line.startswith(f"  {6 if flags else 5} files with no apparent effect on Strimzi's objects: ")


@pytest.mark.parametrize(
    ("name", "content"),
    [
        ("prod/kustomization.yaml", "namespace: prod\nresources: [../kafka]"),
        ("prod/kustomization.yaml", "namePrefix: prod-\nbases: [../kafka/all.yaml]"),
        ("prod/kustomization.yaml", "patches: [{target: {kind: KafkaUser}, patch: '[]'}]"),
        ("prod/kustomization.yaml", "resources: [https://example.com/kafka-users]"),
        ("prod/kustomization.yaml", "helmCharts: [{name: strimzi-users}]"),
        ("prod/kustomization.yaml", "resources: ["),
        ("chart/objects.yaml", "apiVersion: kafka.strimzi.io/v1\nkind: {{ .kind }}\nspec: {{ .spec }}"),
    ],
)
def test_a_file_that_may_reach_strimzis_objects_keeps_its_own_line(tmp_path: Path, name: str, content: str) -> None:
    write_files(tmp_path, UNRELATED | {"kafka/all.yaml": [build_kafka(), build_pool()], name: content})
    result = convert(tmp_path)
    heading, line = result.stderr.partition("would stop a client, unless")[0].splitlines()
    assert (result.exit_code, heading) == (1, "would stop a client:")
    assert name in line


def test_a_second_import_after_the_pause_writes_the_same_files(tmp_path: Path) -> None:
    names = [f"team-{letter}" for letter in "abcdefgh"]
    files = {f"{name}/user.yaml": [build_user(name, "scram-sha-512", authorization=READING)] for name in names}
    files |= {f"{name}/topic.yaml": [build_object("KafkaTopic", name, {}, namespace=name)] for name in names}
    kafka = build_kafka(authorization={"type": "simple", "superUsers": [f"CN={name}-admin" for name in names]})
    kafka["metadata"]["namespace"] = "streams"
    written = []
    # Each process orders its sets differently.
    for seed in ("1", "2"):
        write_files(tmp_path / "old", files | {"kafka.yaml": [kafka, build_pool()]})
        command = [Path(sys.executable).with_name("kubectl-sluice"), "import", "main", "--with-cluster"]
        command += ["--from-strimzi", tmp_path / "old", "--to", tmp_path / seed]
        subprocess.run(command, env=os.environ | {"PYTHONHASHSEED": seed}, capture_output=True, check=False)
        written.append({file.name: file.read_bytes() for file in (tmp_path / seed).iterdir()})
        kafka["metadata"]["annotations"] = {"strimzi.io/pause-reconciliation": "true"}
    assert len(written[0]) == 3
    assert written[0] == written[1]


@pytest.mark.parametrize(("flags", "exit_code"), [(["--with-cluster"], 1), ([], 0)])
def test_a_user_that_strimzi_rejects_is_reported(tmp_path: Path, flags: list[str], exit_code: int) -> None:
    write_files(tmp_path, {"all.yaml": [build_kafka(), build_pool(), build_user("desk", "tls", authorization=READING)]})
    result = CliRunner().invoke(app, ["import", "main", "--from-strimzi", str(tmp_path), *flags])
    assert result.exit_code == exit_code
    assert "KafkaUser desk: Strimzi rejects" in result.stderr


def test_strimzis_default_replicas_do_not_contradict_the_clusters_own_minimum(tmp_path: Path) -> None:
    write_files(tmp_path, {"all.yaml": [build_kafka(config={"min.insync.replicas": 2}), build_pool()]})
    result = convert(tmp_path)
    assert result.exit_code == 0, result.stderr
    assert "default.replication.factor is 2 instead of 1" in result.stderr


def test_a_topic_setting_of_kafka_3_is_reported_once(tmp_path: Path) -> None:
    topic = build_object("KafkaTopic", "loans", {"config": {"message.format.version": "2.8"}})
    write_files(tmp_path, {"all.yaml": [build_kafka(), build_pool(), topic]})
    result = convert(tmp_path)
    assert (result.exit_code, result.stderr.count("message.format.version")) == (1, 1)


def test_nothing_is_written_without_the_cluster(tmp_path: Path) -> None:
    write_files(tmp_path, {"user.yaml": [build_user("desk", "tls")], "kafka.yaml": "kind: Kafka\nspec: {{ .spec }}"})
    result = convert(tmp_path)
    assert (result.exit_code, result.stdout) == (1, "")
    assert "kafka.yaml can't be read: it is a template" in result.stderr


def test_the_flag_needs_strimzis_manifests() -> None:
    assert CliRunner().invoke(app, ["import", "main", "--with-cluster"]).exit_code == 2


def test_without_the_flag_no_cluster_is_written_and_lost_access_is_reported(tmp_path: Path) -> None:
    write_files(tmp_path, {"all.yaml": [build_kafka(), build_pool(), build_user("desk", "scram-sha-512")]})
    result = CliRunner().invoke(app, ["import", "main", "--from-strimzi", str(tmp_path)])
    (user,) = yaml.safe_load_all(result.stdout)
    assert user["spec"] == {"clusterRef": {"name": "main"}, "authentication": "SCRAM-SHA-512"}
    assert result.exit_code == 0
    assert result.stderr.startswith("written: 0 Topics, 1 User, 0 ConsumerGroups\n")
    for text in ("Kafka library has no authorization", "desk: the User has no ACLs", "Secret NAME-kafka"):
        assert text in result.stderr
