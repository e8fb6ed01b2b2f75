"""The Secret with a grant: renewed when that is due, brought to the pods at once, and taken away."""

import base64
from dataclasses import replace
from datetime import timedelta

import pytest

from harness.simulated_engine.world import World
from harness.simulation.bucket import MemoryBucket
from harness.simulation.filled_archive import FilledArchive, NewChunk
from sluice.api.objects import Key
from sluice.archive.erased_keys import erase_key
from sluice.archive.reading import replay_read_grants
from sluice.archive.reading.replay_read_grants import ArchiveGrant, WantedRanges
from sluice.engine.archive.grants import GrantKeeper, withdraw_grants
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.engine.workers.credentials import revoke_workers
from sluice.engine.workers.jobs import WorkerJobs
from sluice.engine.workers.worker_set import WorkerCluster, WorkerKind, WorkerPlan, WorkerSet
from sluice.manifests.archive_reader_secrets import GRANT_VERSION
from sluice.plan.archive.commits import PartitionId

PLACE = PartitionId("orders", 0)


@pytest.fixture
def world():
    return World(TopicReconciler)


@pytest.fixture
async def archive(monkeypatch):
    monkeypatch.setattr(replay_read_grants, "_LONGEST_WINDOW", 4)
    made = await FilledArchive.create(MemoryBucket().open())
    await made.commit(*([NewChunk(PLACE, first, first + 10)] for first in range(0, 100, 10)))
    return made


@pytest.fixture
def workers(world):
    owner = world.context.index.resource(world.put("Topic", "orders", {"partitions": 1}))
    kind, clusters = (
        WorkerKind("Topic", "replay", lambda one: str(one.key)),
        [WorkerCluster(cluster=owner.spec.cluster_ref, reads=())],
    )
    return WorkerSet(
        kind=kind,
        owner=owner,
        clusters=clusters,
        has_started=True,
        template=None,
        backoff_limit=3,
        quota=None,
        reads_archive=True,
    )


@pytest.fixture
def keep(world, archive, workers):
    keeper = GrantKeeper(world.context)
    return lambda position=0: keeper.keep(workers, archive.repository, WantedRanges({PLACE: (position, 100)}))


def get_secret(world, workers):
    return world.kubernetes.peek("Secret", "ns", workers.objects.grant)


def read_grant(world, workers):
    return ArchiveGrant.from_bytes(base64.b64decode(get_secret(world, workers)["data"]["grant"]))


def count_writes(world):
    return sum(write.key.kind == "Secret" for write in world.writes)


async def start_worker(world, workers, name="worker"):
    await WorkerJobs(world.context).start(workers, WorkerPlan("{}", 1))
    job = world.kubernetes.peek("Job", "ns", workers.objects.job)
    meta = job["metadata"]
    owner = {"apiVersion": "batch/v1", "kind": "Job", "name": meta["name"], "uid": meta["uid"], "controller": True}
    labels = {"batch.kubernetes.io/job-name": meta["name"]}
    metadata = {"namespace": "ns", "name": name, "labels": labels, "ownerReferences": [owner], "finalizers": ["a/b"]}
    spec = job["spec"]["template"]["spec"]
    world.kubernetes.put({"kind": "Pod", "metadata": metadata, "spec": spec, "status": {"phase": "Running"}})
    return Key("Pod", "ns", name)


async def test_the_window_moves_on_when_half_of_it_is_copied_and_urls_are_renewed_in_time(world, workers, keep):
    for position in (0, 0, 19):
        await keep(position)
    assert (read_grant(world, workers).windows[PLACE].end, count_writes(world)) == (40, 1)
    await keep(20)
    assert (read_grant(world, workers).windows[PLACE].end, count_writes(world)) == (60, 2)
    world.now += timedelta(seconds=60)
    await keep(25)
    assert read_grant(world, workers).windows[PLACE].start == 20
    world.now += timedelta(seconds=replay_read_grants.URL_SECONDS / 3)
    await keep(25)
    assert read_grant(world, workers).windows[PLACE].start == 25


async def test_pods_mount_it_and_their_kubelets_are_asked_twice_to_deliver_a_new_one(world, workers, keep):
    pod = await start_worker(world, workers)
    spec = world.get(pod)["spec"]
    assert spec["containers"][0]["command"][-2:] == ["--grant", "/grant/grant"]
    assert spec["volumes"][-1]["secret"] == {
        "secretName": workers.objects.grant,
        "defaultMode": 0o440,
        "optional": True,
    }
    seen = []
    for position in (0, 0, 0, 20):
        await keep(position)
        seen.append(world.get(pod)["metadata"]["annotations"][GRANT_VERSION])
    assert [seen.index(value) for value in seen] == [0, 1, 1, 3]


@pytest.mark.parametrize("change", ["deleted", "edited"])
async def test_a_secret_that_somebody_has_changed_is_written_again(world, workers, keep, change):
    await keep()
    if change == "deleted":
        world.kubernetes.delete("Secret", "ns", workers.objects.grant)
    else:
        world.kubernetes.merge("Secret", "ns", workers.objects.grant, {"data": {"grant": "AAAA"}})
    world.now += timedelta(seconds=10)
    await keep()
    assert read_grant(world, workers).windows[PLACE].end == 40


async def test_revoking_the_workers_deletes_it(world, workers, keep):
    async def audit():
        pass

    await keep()
    await revoke_workers(world.context, replace(workers, has_started=False), audit)
    assert get_secret(world, workers) is None


@pytest.mark.parametrize("was_renewed", [False, True])
async def test_after_an_erasure_only_new_workers_with_a_new_grant_run(world, archive, workers, keep, was_renewed):
    await keep()
    previous = await start_worker(world, workers)
    await archive.repository.catalog.amend(erase_key("uid", b"key", {PLACE: 100}))
    amendments = archive.repository.catalog.amendments.count
    if was_renewed:
        await keep()
    assert await withdraw_grants(world.context, "another-archive", amendments) == []
    assert await withdraw_grants(world.context, archive.id, amendments) == ["ns/worker"]
    assert world.find_keys("Job") == []
    assert was_renewed or not get_secret(world, workers).get("data")

    await keep()
    await start_worker(world, workers, "successor")
    assert await withdraw_grants(world.context, archive.id, amendments) == ["ns/worker"]
    world.kubernetes.merge(*previous, {"status": {"phase": "Failed"}})
    assert await withdraw_grants(world.context, archive.id, amendments) == []
    assert len(world.find_keys("Job")) == len(read_grant(world, workers).erased) == 1


async def test_a_grant_is_made_again_if_a_key_is_erased_while_it_is_made(world, archive, workers, keep):
    store = archive.repository.store
    sign = store.sign

    async def erase_and_sign(*arguments):
        store.sign = sign
        await archive.repository.catalog.amend(erase_key("uid", b"key", {PLACE: 100}))
        return await sign(*arguments)

    store.sign = erase_and_sign
    await keep()
    assert (len(read_grant(world, workers).erased), count_writes(world)) == (1, 1)
