"""``replay create --dry-run`` prints the plan, and the next ``replay create`` replaces only that dry run."""

import pytest

from harness.simulation.kafka import NewRecord
from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER_REF, ExternalCluster
from harness.simulation.subjects.replays.episodes import KEEP
from harness.simulation.subjects.replays.workers import ReplayWorkers
from sluice.api.objects import Key
from sluice.cli.replay import replacement
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError
from tests.unit.simulation.advice import Reader, count_values

COPY = "replay create again --cluster kafka/demo --source orders --target found"
KEY = Key("ReplayJob", "shop", "again")
SPEC = {
    "clusterRef": CLUSTER_REF,
    "source": {"topic": "orders", "range": {"from": {"at": "Earliest"}, "to": {"at": "Latest"}}},
    "target": {"topic": "found"},
}


@pytest.fixture
def simulation():
    with Simulation([ExternalCluster, ReplayWorkers], 1) as running:
        for topic in ("orders", "found"):
            running.kafka.create_topic(topic, 1, KEEP)
        running.kafka.produce("orders", 0, NewRecord("a", "1"), NewRecord("b", "2"))
        yield running


@pytest.fixture
def reader(simulation):
    return Reader(simulation)


def get_uid(simulation):
    metadata = simulation.get(KEY)["metadata"]
    assert "deletionTimestamp" not in metadata
    return metadata["uid"]


def test_a_dry_run_prints_the_plan_that_replay_plan_prints_and_remains(simulation, reader):
    printed = reader.run(f"{COPY} --dry-run")
    assert "would write about 2 records" in printed
    assert printed.startswith(reader.run("replay plan again"))
    assert not count_values(simulation, "found")


def test_a_second_dry_run_replaces_the_first(reader):
    reader.run(f"{COPY} --dry-run")
    printed = reader.run(f"{COPY} --dry-run --key a")
    assert "the earlier dry run with this name was replaced" in printed
    assert "would write about 1 record " in printed


def test_a_dry_run_without_an_operator_succeeds_without_a_plan(simulation, reader):
    simulation.operator.kill()
    assert "again has no plan yet: the operator hasn't processed it yet" in reader.run(f"{COPY} --dry-run")


@pytest.mark.parametrize("flag", ["", "--dry-run"])
def test_a_replay_that_is_no_dry_run_is_never_replaced(simulation, reader, flag):
    reader.run(COPY)
    uid = get_uid(simulation)
    assert "ReplayJob again already exists" in reader.run(f"{COPY} {flag}", exit_code=1)
    assert get_uid(simulation) == uid


@pytest.mark.parametrize(
    ("metadata", "named"),
    [
        ({"annotations": {"argocd.argoproj.io/tracking-id": "shop:again"}}, "annotation argocd.argoproj.io/tracking"),
        ({"labels": {"kustomize.toolkit.fluxcd.io/name": "shop"}}, "label kustomize.toolkit.fluxcd.io/name"),
        ({"labels": {"app.kubernetes.io/managed-by": "Helm"}}, "label app.kubernetes.io/managed-by"),
    ],
)
def test_a_dry_run_that_a_tool_tracks_is_kept(simulation, reader, metadata, named):
    simulation.apply(*KEY, SPEC | {"dryRun": True}, **metadata)
    uid = get_uid(simulation)
    assert named in reader.run(COPY, exit_code=1)
    assert get_uid(simulation) == uid


def test_a_dry_run_with_an_owner_is_kept(simulation, reader):
    simulation.kubernetes.put({"kind": "ConfigMap", "metadata": {"namespace": "shop", "name": "flow"}})
    owner_uid = simulation.kubernetes.peek("ConfigMap", "shop", "flow")["metadata"]["uid"]
    owner = {"apiVersion": "v1", "kind": "ConfigMap", "name": "flow", "uid": owner_uid}
    simulation.apply(*KEY, SPEC | {"dryRun": True}, ownerReferences=[owner])
    assert "the owner ConfigMap flow" in reader.run(COPY, exit_code=1)
    assert simulation.get(KEY)["spec"]["dryRun"]


def test_a_manifest_that_admission_rejects_leaves_the_dry_run(simulation, reader):
    reader.run(f"{COPY} --dry-run")
    uid = get_uid(simulation)
    assert "CEL" in reader.run(f"{COPY} --where 'key =='", exit_code=1)
    assert get_uid(simulation) == uid


def change_before_deletion(monkeypatch, change):
    """Let somebody else act between the command's look at the dry run and its deletion."""
    delete = replacement._delete_earlier
    changes = [change]

    async def delete_late(kube, found):
        if changes:
            await changes.pop()(kube, found)
        return await delete(kube, found)

    monkeypatch.setattr(replacement, "_delete_earlier", delete_late)


def test_a_replay_that_takes_the_dry_runs_name_in_the_meantime_is_kept(simulation, reader, monkeypatch):
    async def start_real_replay(kube, found):
        simulation.kubernetes.delete(*KEY, force=True)
        await kube.create({**found, "metadata": {"namespace": "shop", "name": "again"}, "spec": SPEC})

    reader.run(f"{COPY} --dry-run")
    change_before_deletion(monkeypatch, start_real_replay)
    assert "ReplayJob again already exists" in reader.run(f"{COPY} --key a", exit_code=1)
    reader.run("replay watch again")
    assert count_values(simulation, "found") == {b"1": 1, b"2": 1}


def test_a_dry_run_that_a_tool_adopts_in_the_meantime_is_kept(simulation, reader, monkeypatch):
    async def adopt(kube, found):
        labels = {"argocd.argoproj.io/instance": "shop"}
        await kube.patch(found["apiVersion"], *KEY, {"metadata": {"labels": labels}})

    reader.run(f"{COPY} --dry-run")
    uid = get_uid(simulation)
    change_before_deletion(monkeypatch, adopt)
    assert "another tool manages" in reader.run(COPY, exit_code=1)
    assert get_uid(simulation) == uid


def test_a_user_who_may_not_delete_the_dry_run_is_advised_to_choose_another_name(reader, monkeypatch):
    async def forbid(*_, **__):
        raise ForbiddenError(403, "Forbidden", "DELETE is forbidden")

    reader.run(f"{COPY} --dry-run")
    monkeypatch.setattr(Kube, "delete", forbid)
    assert "a dry run that you can't delete: choose another name" in reader.run(COPY, exit_code=1)


def test_a_dry_run_that_doesnt_disappear_ends_the_command(simulation, reader):
    simulation.apply(*KEY, SPEC | {"dryRun": True}, finalizers=["example.com/wait"])
    assert "the earlier ReplayJob with this name still exists" in reader.run(COPY, exit_code=1)
