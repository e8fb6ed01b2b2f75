"""The operator keeps locked what every record of an archive needs."""

from datetime import timedelta

from harness.simulated_engine.world import CLUSTER, World
from sluice.archive.store.interface import DAY_MS
from sluice.engine.archive.reconciler import ArchiveReconciler


async def test_the_identity_index_keys_and_amendments_stay_locked_for_longer_than_new_records() -> None:
    world = World(ArchiveReconciler)
    world.put_secret(CLUSTER.namespace, "login", {"username": "boss", "password": "secret"})
    login = {"type": "SCRAM-SHA-512", "secretName": "login"}
    world.merge(CLUSTER, {"spec": {"external": {"tls": {}, "authentication": login}}})
    world.kafka.set_password("boss", "secret", "SCRAM-SHA-512")
    world.kafka.super_users.add("User:boss")
    world.context.clusters.invalidate(CLUSTER)
    archive, store = world.put_archive(keep="400d", lock="Compliance"), world.bucket().open()
    for _ in range(2):
        await world.settle(archive)
        needed = int(world.now.timestamp() * 1000) + 414 * DAY_MS
        for name in ("archive.json", (await store.list("keys/index"))[-1], (await store.list("amendments"))[0]):
            assert (await store.locked_until(name) or 0) >= needed
        world.now += timedelta(days=40)
