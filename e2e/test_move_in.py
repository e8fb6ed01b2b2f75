"""The guide to moving in, from a Kafka cluster as Strimzi configures it, with clients that are only restarted."""

import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest

from e2e.moving.applications import EVERY_APPLICATION, WEBSITE, TeamApplications
from e2e.moving.auditor import MoveAuditor, build_client_config
from e2e.moving.guide import MoveInGuide
from harness.scenarios import kafka, objects
from harness.scenarios.cluster import numbered
from harness.scenarios.environment import Environment
from harness.scenarios.kubectl import Body, Kubectl
from harness.scenarios.object_store import DeployedS3
from harness.strimzi.strimzi_stand_in import (
    BOOTSTRAP,
    CLUSTER,
    REJECTED_USER,
    StrimziStandIn,
    install_strimzi_kinds,
    write_repository,
)
from harness.waiting import wait_until

pytestmark = [pytest.mark.timeout(1500), pytest.mark.usefixtures("strimzi_kinds")]

NEW = "demo"
CLUSTER_FILE = "manifests/messagingclusters.yaml"
RUNBOOK = "runbooks/SluiceBootstrapNameTaken.md"
LATE_USER = "latecomer"
SECRETS_IN_USE = {
    "my-cluster-cluster-ca",
    "my-cluster-cluster-ca-cert",
    "my-cluster-clients-ca",
    "my-cluster-clients-ca-cert",
    "billing",
    "shipping",
    "clicks-teams",
    LATE_USER,
}


@dataclass(frozen=True)
class Team:
    """A team's namespace, with its old cluster and its running applications."""

    space: Kubectl
    strimzi: StrimziStandIn
    applications: TeamApplications
    auditor: MoveAuditor
    guide: MoveInGuide
    has_authorizer: bool


@pytest.fixture(scope="module")
def strimzi_kinds(kubectl: Kubectl) -> Iterator[None]:
    with install_strimzi_kinds(kubectl):
        yield


def test_clients_move_from_a_cluster_with_an_authorizer(
    environment: Environment, s3: DeployedS3, space: Kubectl, tmp_path: Path
) -> None:
    with run_team(environment, s3, space, tmp_path, authorizer=True) as team:
        convert_manifests(team)
        team.strimzi.add_user(team.guide.get_manifest("KafkaUser/sluice"))
        copy_while_strimzi_runs(team, team.guide.get_spec("secretName: sluice"))
        versions = pause_strimzi(team)
        apply_late_changes(team)
        assert all(count_members(team)[name] for name in EVERY_APPLICATION)

        team.auditor.write_visits()
        team.applications.stop(WEBSITE)  # it is a super user
        team.auditor.write_visits()
        assert "the previous primary is closed" in team.guide.run(f"switchover demo -n {space.namespace}\n")
        team.applications.stop(*EVERY_APPLICATION)

        move_name(team, versions)
        resume_strimzi_by_mistake(team)
        restart_clients(team)
        retire_old_cluster(team)


def test_clients_move_from_a_cluster_without_an_authorizer(
    environment: Environment, s3: DeployedS3, space: Kubectl, tmp_path: Path
) -> None:
    with run_team(environment, s3, space, tmp_path, authorizer=False) as team:
        assert f"KafkaUser {REJECTED_USER}: Strimzi rejects" in convert_manifests(team)
        copy_while_strimzi_runs(team, {})
        versions = pause_strimzi(team)
        apply_late_changes(team)
        space.wait_condition("users.sluice.dev", REJECTED_USER, "Ready", "False", reason="PasswordMissing")
        assert all(count_members(team)[name] for name in EVERY_APPLICATION)

        refusal = team.guide.run(f"switchover demo -n {space.namespace}\n", exit_codes=(1,))
        assert "--clients-stopped" in refusal
        team.auditor.write_visits()
        team.applications.stop(*EVERY_APPLICATION)
        team.auditor.write_visits()
        wait_until_groups_are_empty(team)
        assert f"{REJECTED_USER} is not ready" in team.guide.run("--clients-stopped")

        move_name(team, versions)
        restart_clients(team)
        retire_old_cluster(team)


@contextmanager
def run_team(
    environment: Environment, s3: DeployedS3, space: Kubectl, folder: Path, *, authorizer: bool
) -> Iterator[Team]:
    """Start the old cluster and the applications, let them process their first input, and keep Strimzi running."""
    write_repository(folder / "strimzi", environment.node_address, authorizer=authorizer)
    strimzi = StrimziStandIn(space, environment.node_address)
    strimzi.start(folder / "strimzi")
    auditor = MoveAuditor(space, strimzi.outside_address)
    auditor.write_teams()
    applications = TeamApplications(space)
    applications.deploy(folder)
    auditor.write_visits()
    auditor.wait_for_exact_results(applications)
    with strimzi.reconciling():
        yield Team(space, strimzi, applications, auditor, MoveInGuide(space, s3, folder), authorizer)


def convert_manifests(team: Team) -> str:
    """Step 1. The only edit makes the new node use less CPU. Returns the report."""
    report = team.guide.run("--with-cluster --to manifests", exit_codes=(0, 1))
    team.guide.run("cp -r")
    cluster = team.guide.read_file(CLUSTER_FILE)
    cluster["spec"]["config"] |= objects.CALM
    cluster["spec"]["nodePools"][0]["jvm"]["options"] = [objects.QUICK_START]
    team.guide.write_file(CLUSTER_FILE, cluster)
    return report


def copy_while_strimzi_runs(team: Team, connection: Body) -> None:
    """Steps 2 and 3, after which another team adds a user."""
    versions = team.strimzi.read_versions()
    archive_old_cluster(team, connection)
    create_standby(team)
    assert team.strimzi.read_versions() == versions

    metadata = {"name": LATE_USER, "labels": {"strimzi.io/cluster": CLUSTER}}
    spec: Body = {"authentication": {"type": "tls"}}
    if team.has_authorizer:
        acl = {"resource": {"type": "topic", "name": "team-windows"}, "operations": ["Write"]}
        spec["authorization"] = {"type": "simple", "acls": [acl]}
    user = {"apiVersion": "kafka.strimzi.io/v1", "kind": "KafkaUser", "metadata": metadata, "spec": spec}
    team.guide.write_file("strimzi/late.yaml", user)
    team.space.apply(user)
    team.space.wait_condition("kafkausers", LATE_USER, "Ready", "True")


def archive_old_cluster(team: Team, connection: Body) -> None:
    """Step 2."""
    old = team.guide.get_manifest("MessagingCluster/old")
    old["spec"] |= connection
    team.space.apply([old, team.guide.get_manifest("Archive/old")])
    team.space.wait_ready("messagingcluster", "old")


def create_standby(team: Team) -> None:
    """Step 3."""
    cluster = team.guide.read_file(CLUSTER_FILE)
    cluster["spec"] |= team.guide.get_spec("restoreFrom")
    team.guide.write_file(CLUSTER_FILE, cluster)
    team.guide.write_file("manifests/archive.yaml", team.guide.get_manifest("Archive/main"))
    team.guide.run("kubectl apply -f manifests", section="3.")
    team.guide.run("STANDBY=")


def pause_strimzi(team: Team) -> dict[str, str]:
    """Step 4, while a reconciliation is under way. Returns the versions of Strimzi's objects afterwards."""
    team.guide.run("pause-reconciliation=true")
    team.guide.run("ownerReferences", section="4.")
    assert not list_owned_secrets(team)
    return team.strimzi.read_versions()


def apply_late_changes(team: Team) -> None:
    """The rest of step 4, and the wait until a switchover is possible."""
    team.guide.run("--to second-import", exit_codes=(0, 1))
    differences = team.guide.run("diff -ruN", exit_codes=(1,))
    assert f"+  name: {LATE_USER}" in differences
    assert "messagingclusters.yaml" not in differences, "the team's own edits aren't among the differences"
    shutil.copy(team.guide.folder / "second-import" / "users.yaml", team.guide.folder / "manifests")
    assert LATE_USER in team.guide.run("kubectl apply -f manifests", section="4.")
    team.space.wait_condition("users.sluice.dev", LATE_USER, "Ready", "True", reason="Standby")
    team.space.wait("messagingcluster", NEW, lambda body: not get_standby(body).get("switchoverBlockers"))
    team.applications.check_running()


def count_members(team: Team) -> dict[str, int]:
    """The number of members of each group in the old cluster, as the guide's command prints it."""
    command = team.guide.find_commands("group list")
    if not team.has_authorizer:
        command = command.replace(" --user sluice", "")
    output = team.guide.run_script(command, exit_codes=(0, 3))  # the lag in a closed cluster may be unknown
    rows = [line.split() for line in output.splitlines()]
    return {row[0]: int(row[2]) for row in rows if row and row[0] in EVERY_APPLICATION}


def wait_until_groups_are_empty(team: Team) -> None:
    empty = dict.fromkeys(EVERY_APPLICATION, 0)
    wait_until(lambda: count_members(team) == empty, "the old cluster's groups have no members", every=10)


def move_name(team: Team, versions: dict[str, str]) -> None:
    """Step 6, from when the clients have stopped until they can start."""
    team.applications.delete_streams_state()
    wait_until_groups_are_empty(team)
    assert team.strimzi.read_versions() == versions
    team.guide.run("clientsStoppedFor")
    unchanged = {name: version for name, version in versions.items() if name != f"Service/{BOOTSTRAP}"}
    assert team.strimzi.read_versions() == unchanged


def resume_strimzi_by_mistake(team: Team) -> None:
    """Let Strimzi take the name and its Secrets back, and follow the alert's runbook."""
    team.guide.run("pause-reconciliation-")
    team.space.wait_condition("messagingcluster", NEW, "BootstrapServicesReady", "False", reason="Conflict")
    assert "Strimzi has taken" in team.guide.run_script(team.guide.find_commands("describe", page=RUNBOOK))
    wait_until(lambda: list_owned_secrets(team) == SECRETS_IN_USE, "Strimzi owns its Secrets again", every=2)

    team.guide.run("pause-reconciliation=true")
    team.guide.run_script(team.guide.find_commands("delete service", page=RUNBOOK))


def restart_clients(team: Team) -> None:
    """The end of step 6. Then check all results, also those of new input."""
    versions = team.strimzi.read_versions()
    old_end = kafka.end_offsets(team.auditor.config, "clicks")
    address = kafka.bootstrap_servers(team.space.wait_ready("messagingcluster", NEW), "external")
    team.auditor.config["bootstrap.servers"] = address
    assert kafka.end_offsets(team.auditor.config, "clicks") != old_end, "the groups' offsets had to be translated"
    team.applications.start()
    team.auditor.write_visits()
    team.auditor.wait_for_exact_results(team.applications)
    assert kafka.produce(build_client_config(team.space, LATE_USER, address), "team-windows", numbered(1)) == 1
    assert team.strimzi.read_versions() == versions


def retire_old_cluster(team: Team) -> None:
    """Step 7. Then check that the clients keep their Secrets and their work, and can still create topics by writing."""
    contents = read_secrets(team)
    wait_for_report(team, "old", "has all of this cluster's records")
    wait_for_report(team, NEW, "has a restore point")
    team.guide.run("kubectl delete archives")
    team.guide.run("pause-reconciliation=true")
    team.guide.run("finalizers")
    team.strimzi.wait_until_deleted()

    assert read_secrets(team) == contents
    team.auditor.write_visits()
    team.auditor.wait_for_exact_results(team.applications)
    assert kafka.produce(team.auditor.config, "undeclared", numbered(1)) == 1
    team.space.wait_ready("messagingcluster", NEW)


def read_secrets(team: Team) -> dict[str, Body]:
    """The data of the Secrets that the clients and the new cluster use. Fails if one of them is missing."""
    found = {body["metadata"]["name"]: body["data"] for body in team.space.list("secrets")}
    return {name: found[name] for name in SECRETS_IN_USE}


def list_owned_secrets(team: Team) -> set[str]:
    """Those of the Secrets in use that Kubernetes would delete with one of Strimzi's objects."""
    owned = [body for body in team.space.list("secrets") if body["metadata"].get("ownerReferences")]
    return {body["metadata"]["name"] for body in owned} & SECRETS_IN_USE


def wait_for_report(team: Team, cluster: str, words: str) -> None:
    def show() -> str:
        return team.space.attempt("sluice", "standby", "show", cluster).stdout

    wait_until(lambda: words in show(), lambda: f"{words!r} in\n{show()}", every=5)


def get_standby(cluster: Body | None) -> Body:
    assert cluster is not None
    return dict(cluster["status"]["restore"]["standby"])
