"""Once the status names a root key in a Secret, a copy of that key alone opens the archive."""

import itertools
from datetime import timedelta

import pytest

from harness.simulated_engine.archive_aging import (
    ARCHIVE,
    commit,
    go_on,
    list_rewrite_jobs,
    open_archive,
    play_jobs,
    read_values,
    start_archive,
    survive_kill,
)
from harness.simulation.bucket import make_root_key
from sluice.api.objects import Key
from sluice.archive.errors import ArchiveKeyError
from sluice.archive.keys.root_keys import SecretRootKey, compute_fingerprint

KEYS = {"old": b"\1" * 32, "new": b"\2" * 32}
OLD, NEW = map(compute_fingerprint, KEYS.values())


async def start_with_both_keys():
    world = await start_archive()
    world.orders = world.writer.add_topic("orders")
    world.writer.append(world.orders, 0, [(b"ann", b"goes"), (b"bob", b"stays")])
    await commit(world)
    name = world.get(ARCHIVE)["spec"]["encryption"]["secretName"]
    world.delete(Key("Secret", ARCHIVE.namespace, name))
    world.put_secret(ARCHIVE.namespace, name, {entry: key.hex() for entry, key in KEYS.items()})
    world.root_key = SecretRootKey(KEYS, OLD)
    await go_on(world, minutes=1)
    return world


def confirm(world, fingerprint):
    world.put_archive(
        **world.archive_spec, encryption={**world.get(ARCHIVE)["spec"]["encryption"], "confirmedCopy": fingerprint}
    )


async def list_roots(world):
    return await (await open_archive(world)).keyrings.list_roots()


async def test_a_job_from_before_a_rotation_writes_no_keyring_under_the_previous_key_and_is_replaced():
    world = await start_with_both_keys()
    await world.writer.erase(world.orders, b"ann")
    await go_on(world, minutes=1)
    world.now += timedelta(hours=13)
    await commit(world)
    await world.settle(ARCHIVE)
    (job,) = list_rewrite_jobs(world)
    confirm(world, NEW)
    await world.settle(ARCHIVE)
    assert world.status(ARCHIVE)["rootKey"] == NEW
    with pytest.raises(ArchiveKeyError, match=f"root key has changed to {NEW}"):
        await play_jobs(world)  # as the pod of the previous Job, which hasn't stopped yet
    assert await list_roots(world) == {NEW}
    assert list_rewrite_jobs(world)[0]["metadata"]["uid"] != job["metadata"]["uid"]
    world.root_key = make_root_key(2)
    await play_jobs(world)
    await world.settle(ARCHIVE)
    assert world.condition(ARCHIVE, "ErasuresComplete") == ("True", "Applied")
    assert await read_values(world, world.orders) == [b"stays"]


async def test_keyrings_move_to_the_confirmed_key_also_if_a_restored_status_names_it_already():
    world = await start_with_both_keys()
    confirm(world, NEW)
    await world.settle(ARCHIVE)
    confirm(world, OLD)
    world.merge(ARCHIVE, {"status": {"rootKey": OLD}})
    await world.settle(ARCHIVE)
    assert await list_roots(world) == {OLD}


async def test_a_rotation_has_its_event_and_its_audit_entry_also_if_the_operator_dies_after_any_write():
    for writes in itertools.count():
        world = await start_with_both_keys()
        confirm(world, NEW)
        was_killed = await survive_kill(world, writes, world.settle(ARCHIVE))
        await world.settle(ARCHIVE)
        assert await list_roots(world) == {NEW}
        assert world.find_events("RootKeyRotated"), writes
        assert [entry["fact"] for entry in world.read_facts()].count("RootKeyRotated") == 1, writes
        if not was_killed:
            break
    assert writes > 3
