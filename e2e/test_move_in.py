"""The guide to moving in, from a Kafka cluster as Strimzi configures it, with clients that are only restarted."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from e2e.moving.applications import EVERY_APPLICATION, WEBSITE, TeamApplications
from e2e.moving.auditor import MoveAuditor
from e2e.moving.guide import MoveInGuide
from e2e.moving.strimzi_stand_in import BOOTSTRAP, StrimziStandIn, install_strimzi_kinds, write_repository
from e2e.support import kafka, objects
from e2e.support.cluster import numbered
from e2e.support.environment import Environment
from e2e.support.kubectl import Body, Kubectl
from e2e.support.object_store import DeployedS3
from e2e.support.waiting import wait_until

pytestmark = [pytest.mark.timeout(1500), pytest.mark.usefixtures("strimzi_kinds")]

NEW = "demo"
CLUSTER_FILE = "manifests/messagingclusters.yaml"
SECRETS_IN_USE = (
    "my-cluster-cluster-ca",
    "my-cluster-cluster-ca-cert",
    "my-cluster-clients-ca",
    "my-cluster-clients-ca-cert",
    "billing",
    "shipping",
    "clicks-teams",
)


@dataclass(frozen=True)
class Team:
    """A team's namespace, with its old cluster and its running applications."""

    space: Kubectl
    strimzi: StrimziStandIn
    applications: TeamApplications
    auditor: MoveAuditor
    guide: MoveInGuide


@pytest.fixture(scope="module")
def strimzi_kinds(kubectl: Kubectl) -> Iterator[None]:
    with install_strimzi_kinds(kubectl):
        yield


def test_clients_move_from_a_cluster_with_an_authorizer(
    environment: Environment, s3: DeployedS3, space: Kubectl, tmp_path: Path
) -> None:
    team = start_team(environment, s3, space, tmp_path, authorizer=True)
    convert_manifests(team)
    team.strimzi.add_user(team.guide.get_manifest("KafkaUser/sluice"))
    versions = pause_strimzi(team)
    archive_old_cluster(team, team.guide.get_spec("secretName: sluice"))
    create_standby(team)

    team.auditor.write_visits()
    team.applications.stop(WEBSITE)  # it is a super user
    team.auditor.write_visits()
    assert "the previous primary is closed" in team.guide.run(f"switchover demo -n {space.namespace}\n")
    team.applications.stop(*EVERY_APPLICATION)

    restart_clients(team, versions)
    retire_old_cluster(team, versions)


def test_clients_move_from_a_cluster_without_an_authorizer(
    environment: Environment, s3: DeployedS3, space: Kubectl, tmp_path: Path
) -> None:
    team = start_team(environment, s3, space, tmp_path, authorizer=False)
    convert_manifests(team)
    versions = pause_strimzi(team)
    archive_old_cluster(team, {})
    create_standby(team)

    refusal = team.guide.run(f"switchover demo -n {space.namespace}\n", exit_codes=(1,))
    assert "--clients-stopped" in refusal
    team.auditor.write_visits()
    team.applications.stop(*EVERY_APPLICATION)
    team.auditor.write_visits()
    team.guide.run("--clients-stopped")

    restart_clients(team, versions)
    retire_old_cluster(team, versions)


def start_team(environment: Environment, s3: DeployedS3, space: Kubectl, folder: Path, *, authorizer: bool) -> Team:
    """Start the old cluster and the applications, and let them process their first input."""
    write_repository(folder / "strimzi", environment.node_address, authorizer=authorizer)
    strimzi = StrimziStandIn(space, environment.node_address)
    strimzi.start(folder / "strimzi")
    auditor = MoveAuditor(space, strimzi.outside_address)
    auditor.write_teams()
    applications = TeamApplications(space)
    applications.deploy(folder)
    auditor.write_visits()
    auditor.wait_for_exact_results(applications)
    return Team(space, strimzi, applications, auditor, MoveInGuide(space, s3, folder))


def convert_manifests(team: Team) -> None:
    """Step 1. The only edit makes the new node use less CPU."""
    team.guide.run("--with-cluster", exit_codes=(0, 1))
    cluster = team.guide.read_file(CLUSTER_FILE)
    cluster["spec"]["config"] |= objects.CALM
    cluster["spec"]["nodePools"][0]["jvm"]["options"] = [objects.QUICK_START]
    team.guide.write_file(CLUSTER_FILE, cluster)


def pause_strimzi(team: Team) -> dict[str, str]:
    """Step 2. Returns the versions of Strimzi's objects before Sluice has any object in the namespace."""
    team.guide.run("pause-reconciliation")
    team.guide.run("ownerReferences")
    return team.strimzi.read_versions()


def archive_old_cluster(team: Team, connection: Body) -> None:
    """Step 3."""
    old = team.guide.get_manifest("MessagingCluster/old")
    old["spec"] |= connection
    team.space.apply([old, team.guide.get_manifest("Archive/old")])
    team.space.wait_ready("messagingcluster", "old")


def create_standby(team: Team) -> None:
    """Step 4, and the wait until a switchover is possible."""
    cluster = team.guide.read_file(CLUSTER_FILE)
    cluster["spec"] |= team.guide.get_spec("restoreFrom")
    team.guide.write_file(CLUSTER_FILE, cluster)
    team.guide.write_file("manifests/archive.yaml", team.guide.get_manifest("Archive/main"))
    team.guide.run("kubectl apply -f manifests")
    team.guide.run("STANDBY=")
    team.space.wait("messagingcluster", NEW, lambda body: not get_standby(body).get("switchoverBlockers"))
    team.applications.check_running()


def restart_clients(team: Team, versions: dict[str, str]) -> None:
    """Step 6, after the clients have stopped. Then check all results, also those of new input."""
    old_end = kafka.end_offsets(team.auditor.config, "clicks")
    assert team.strimzi.read_versions() == versions
    team.applications.delete_streams_state()
    team.guide.run("clientsStoppedFor")
    unchanged = {name: version for name, version in versions.items() if name != f"Service/{BOOTSTRAP}"}

    cluster = team.space.wait_ready("messagingcluster", NEW)
    team.auditor.config["bootstrap.servers"] = kafka.bootstrap_servers(cluster, "external")
    assert kafka.end_offsets(team.auditor.config, "clicks") != old_end, "the groups' offsets had to be translated"
    team.applications.start()
    team.auditor.write_visits()
    team.auditor.wait_for_exact_results(team.applications)
    assert team.strimzi.read_versions() == unchanged


def retire_old_cluster(team: Team, versions: dict[str, str]) -> None:
    """Step 7. Then check that the clients keep their Secrets and their work, and can still create topics by writing."""
    wait_for_report(team, "old", "has all of this cluster's records")
    wait_for_report(team, NEW, "has a restore point")
    team.guide.run("kubectl delete archives")
    team.guide.run("finalizers")
    team.strimzi.wait_until_deleted()

    remaining = team.strimzi.read_versions()
    for secret in SECRETS_IN_USE:
        assert remaining.get(f"Secret/{secret}") == versions[f"Secret/{secret}"], secret
    team.auditor.write_visits()
    team.auditor.wait_for_exact_results(team.applications)
    assert kafka.produce(team.auditor.config, "undeclared", numbered(1)) == 1
    team.space.wait_ready("messagingcluster", NEW)


def wait_for_report(team: Team, cluster: str, words: str) -> None:
    def show() -> str:
        return team.space.attempt("sluice", "standby", "show", cluster).stdout

    wait_until(lambda: words in show(), lambda: f"{words!r} in\n{show()}", every=5)


def get_standby(cluster: Body | None) -> Body:
    assert cluster is not None
    return dict(cluster["status"]["restore"]["standby"])
