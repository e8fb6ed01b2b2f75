"""Helpers that run an Archive for many days. ``world.writer`` simulates its writer, and `go_on` its Jobs."""

import json
from base64 import b64decode
from contextlib import suppress
from datetime import timedelta

from harness.simulated_engine.world import CLUSTER, KilledError, World
from harness.simulation.archive_builder import ArchiveBuilder, can_open_anywhere, read_archived
from harness.simulation.bucket import make_root_key
from sluice.api.objects import Key
from sluice.archive.keys.access import ArchiveAccess
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store.interface import BucketLock
from sluice.archive.upkeep.maintenance import run_task
from sluice.archive.upkeep.verify import verify_archive
from sluice.engine.archive.reconciler import ArchiveReconciler
from sluice.engine.erasure.reconciler import ErasureReconciler
from sluice.engine.topic.reconciler import TopicReconciler

ARCHIVE = Key("Archive", CLUSTER.namespace, "main")
VAULT = {"encryption": {"vault": {"address": "https://vault.example", "secretName": "vault"}}}
LOCKED = {"lock": "Compliance"}
DAY_MS = 86_400_000


async def start_archive(world=None, keep_days=10, **spec):
    """The clock stands at noon."""
    world = world or World(ArchiveReconciler, ErasureReconciler, TopicReconciler)
    world.now = (world.now + timedelta(days=1)).replace(hour=12, minute=0, second=0, microsecond=0)
    world.put_secret(CLUSTER.namespace, "vault", {"token": "t"})
    world.archive_spec = {"keep": f"{keep_days}d", **spec}
    await world.settle(world.put_archive(**world.archive_spec))
    world.root_key = world.vault if "encryption" in spec else make_root_key()
    world.lock = BucketLock(spec["lock"], keep_days * DAY_MS) if "lock" in spec else None
    world.writer = ArchiveBuilder(await open_archive(world), world.root_key, 0)
    return world


async def open_archive(world):
    return await ArchiveRepository.open(world.bucket().open(world.lock), world.root_key, world.bucket().clock)


async def commit(world, **options):
    world.writer.now_ms = world.bucket().clock()
    return await world.writer.commit(**{"point": True, **options})


async def go_on(world, **time):
    """Let time pass, in which the writer commits, the Archive is reconciled, and its Jobs run."""
    world.now += timedelta(**time)
    await commit(world)
    await world.settle(ARCHIVE)
    if await play_jobs(world):
        await world.settle(ARCHIVE)


async def pass_days(world, days, each=lambda: None):
    """Each day has its expiry, and the deletion two hours later."""
    for _ in range(days):
        each()
        await go_on(world, hours=22)
        await go_on(world, hours=2)
    await go_on(world, hours=2)


def list_rewrite_jobs(world):
    jobs = map(world.get, world.find_keys("Job"))
    return [job for job in jobs if job["metadata"]["labels"]["app.kubernetes.io/name"].endswith(("-erase", "-rekey"))]


async def play_jobs(world):
    for job in (jobs := list_rewrite_jobs(world)):
        meta, spec = job["metadata"], job["spec"]["template"]["spec"]
        (volume,) = (one for one in spec["volumes"] if one["name"] == "task")
        files = world.get(Key("Secret", ARCHIVE.namespace, volume["secret"]["secretName"]))["data"]
        access = ArchiveAccess.from_json(b64decode(files["access.json"]).decode())
        store = world.bucket().open(access.lock, may_delete=False)
        repository = await ArchiveRepository.open(store, world.root_key, world.bucket().clock)
        result = await run_task(repository, json.loads(b64decode(files["task.json"])), lambda _: None)
        ended = {"exitCode": 0, "message": json.dumps({"result": result})}
        owner = {"apiVersion": "batch/v1", "kind": "Job", "name": meta["name"], "uid": meta["uid"], "controller": True}
        own = {"namespace": ARCHIVE.namespace, "name": f"pod-{meta['uid']}", "ownerReferences": [owner]}
        status = {"phase": "Succeeded", "containerStatuses": [{"name": "worker", "state": {"terminated": ended}}]}
        labels = {"batch.kubernetes.io/job-name": meta["name"]}
        world.kubernetes.put({"kind": "Pod", "metadata": own | {"labels": labels}, "spec": spec, "status": status})
    return jobs


async def survive_kill(world, writes, work):
    """Kill the operator, or its Job, before one of their writes to anything. Returns whether they came that far."""
    left = [writes]

    def spend(*_):
        left[0] -= 1
        if left[0] == -1:
            raise KilledError

    async def spend_in_bucket(action, _):
        if action in ("create", "delete", "extend_lock", "rotate", "destroy_before"):
            spend()

    world.bucket().before = world.vault.before = spend_in_bucket
    world.kubernetes.before_write = spend
    with suppress(KilledError):
        await work
    world.bucket().before = world.vault.before = world.kubernetes.before_write = None
    world.deliver(ARCHIVE)
    world.restart()
    return left[0] < 0


async def read_values(world, topic_id, partition=0):
    return [record.value for record in await read_archived(await open_archive(world), topic_id, partition)]


async def can_open(world, chunk):
    """Whether anything in the bucket opens a chunk, with the root key."""
    archive_id = world.writer.repository.identity.archive_id
    return await can_open_anywhere(world.bucket().open(), world.root_key, archive_id, chunk)


async def assert_sound(world):
    assert (await verify_archive(await open_archive(world))).findings == []


def put_hold(world, topic):
    return world.put("RetentionHold", "case", {"topics": [topic], "reason": "a lawsuit"}, namespace=CLUSTER.namespace)
