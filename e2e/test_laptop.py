"""Commands on a computer that has no route to the brokers' internal addresses."""

import json
import signal
import subprocess
from pathlib import Path

import pytest

from harness.scenarios import objects
from harness.scenarios.cluster import KafkaCluster, numbered
from harness.scenarios.kubectl import SCRIPTS, Body, Kubectl
from harness.waiting import wait_until


def allow(space: Kubectl, person: str, verbs: str, resource: str) -> None:
    role = f"{person}-{resource}".replace("/", "-")
    space.run("create", "role", role, f"--verb={verbs}", f"--resource={resource}")
    space.run("create", "rolebinding", role, f"--role={role}", f"--user={person}")


def add_letters(cluster: KafkaCluster, space: Kubectl) -> str:
    """A topic with 300 records, and the User ``postman`` who may read and write it; return the topic's name."""
    name = f"letters-{space.namespace[-4:]}"
    acls = [{"resource": "Topic", "name": name, "operations": ["Read", "Write"]}]
    space.apply([objects.topic(name, cluster.reference), objects.user("postman", cluster.reference, acls=acls)])
    space.wait_ready("topic", name)
    space.wait_ready("user.sluice.dev", "postman")
    cluster.produce(name, numbered(300))
    return name


def test_a_tenant_sees_each_missing_permission_and_can_read_once_all_are_granted(
    solo: KafkaCluster, space: Kubectl, tmp_path: Path
) -> None:
    topic, name = add_letters(solo, space), f"ann-{space.namespace[-4:]}"
    ann = space.impersonate(name, tmp_path)

    said = [""]

    def search() -> str:
        done = ann.attempt("sluice", "topic", "search", topic, "--key=key-7", "-o", "json")
        said.append(done.stderr + done.stdout)
        return said[-1]

    def wait_for(text: str) -> None:
        wait_until(lambda: text in search(), lambda: f"{text!r} in {said[-1]!r}")

    allow(space, name, "get,list", "users.sluice.dev")
    wait_for("postman has no Secret that you may read")
    allow(space, name, "get", "secrets")
    wait_for("permission to get the MessagingCluster")
    allow(solo.space, name, "get", "messagingclusters.sluice.dev")
    wait_for("verbs get and create on pods/portforward")
    allow(solo.space, name, "get,create", "pods/portforward")
    wait_for('"offset"')
    assert said[-1].count('"offset"') == sum(record.key == b"key-7" for record in solo.read(topic)) == 15


def test_the_audit_log_can_be_read_without_a_network_route_to_the_brokers(
    solo: KafkaCluster, space: Kubectl, tmp_path: Path
) -> None:
    topic = add_letters(solo, space)
    space.apply([objects.topic(f"{topic}-copy", solo.reference)])
    space.wait_ready("topic", f"{topic}-copy")
    space.apply(objects.replay("copy", solo.reference, topic, f"{topic}-copy"))
    reader = f"--user={solo.space.namespace}/{solo.user}"
    wait_until(
        lambda: "Completed" in space.attempt("sluice", "audit", "copy", reader).stdout, "the replay's end", every=1
    )
    assert "300 records" in space.run("sluice", "replay", "report", "copy", reader)
    inside = next(one for one in solo.body()["status"]["listeners"] if one["name"] == "tls")["bootstrapServers"]
    (tmp_path / "reader.json").write_text(json.dumps(solo.client() | {"bootstrap.servers": inside}))
    assert "Completed" in space.run("sluice", "audit", "copy", f"--config={tmp_path / 'reader.json'}")


def test_kafkas_scripts_run_in_a_temporary_pod(
    solo: KafkaCluster, space: Kubectl, monkeypatch: pytest.MonkeyPatch
) -> None:
    topic = add_letters(solo, space)
    monkeypatch.setenv("KUBECONFIG", str(space.kubeconfig))
    monkeypatch.setenv("PATH", str(space.binary.parent), prepend=":")
    client = [str(SCRIPTS / "kubectl-sluice"), "client", f"{space.namespace}/postman"]

    script = f"kafka-console-producer.sh --topic {topic} && kafka-topics.sh --list; exit 7"
    done = subprocess.run([*client, "--", "sh", "-c", script], input=b"hello\n", capture_output=True, check=False)
    assert (done.returncode, done.stdout.decode().split()) == (7, [topic]), done.stderr
    assert b"hello" in [record.value for record in solo.read(topic)]
    assert not space.list("jobs")

    def interrupt_shell(ending: signal.Signals) -> list[Body]:
        command = [*client, "--lifetime=1h", "--", "sh", "-c", "echo in; cat"]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
            assert process.stdout is not None
            assert process.stdout.readline() == b"in\n"
            process.send_signal(ending)
        return space.list("jobs")

    assert not interrupt_shell(signal.SIGHUP)
    (left,) = interrupt_shell(signal.SIGKILL)
    assert left["spec"]["activeDeadlineSeconds"] == 3600
    space.run("patch", "job", left["metadata"]["name"], "-p", '{"spec": {"activeDeadlineSeconds": 1}}')
    wait_until(lambda: not space.list("jobs,pods"), "the end of the pod's lifetime", every=1)
