"""A rotation of a root key in a Secret deletes the previous keyrings, and reports those that remain."""

import pytest

from harness.simulated_engine.archive_aging import ARCHIVE, LOCKED
from harness.simulation.bucket import make_root_key
from sluice.api.keys import ROTATE_ANNOTATION
from sluice.archive.errors import BucketRefusedError, BucketUnreachableError
from sluice.engine.archive.root_rotation_summaries_audit import rotate_root_key
from sluice.plan.times import format_ms
from tests.unit.engine.archive.scans import (
    annotate,
    fail_requests,
    has_previous_keyrings,
    make_scan,
    set_status,
    start_with_topics,
)

OLD, NEW = make_root_key(1).name, make_root_key(2).name


async def start(**spec):
    world = await start_with_topics("orders", **spec)
    world.put_secret(ARCHIVE.namespace, "both", {"old": "01" * 32, "new": "02" * 32})
    return world


async def confirm(world, fingerprint):
    world.merge(ARCHIVE, {"spec": {"encryption": {"secretName": "both", "confirmedCopy": fingerprint}}})
    await rotate_root_key(await make_scan(world))


async def test_each_rotation_is_audited_and_leaves_no_keyring_under_the_previous_key():
    world = await start()

    for fingerprint in (NEW, NEW, OLD):
        await confirm(world, fingerprint)
        assert (world.status(ARCHIVE)["rootKey"], has_previous_keyrings(world)) == (fingerprint, False)

    audited = [entry["archiveId"] for entry in world.read_facts() if entry["fact"] == "RootKeyRotated"]
    assert audited == [world.status(ARCHIVE)["archiveId"]] * 2


@pytest.mark.parametrize("spec", [LOCKED, {}], ids=["locked", "rejected"])
async def test_the_event_gives_the_reason_for_which_previous_keyrings_remain(spec):
    world = await start(**spec)
    ends = [its[0].locked_until for name, its in world.bucket().objects.items() if name.startswith("keys/")]
    if not spec:
        fail_requests(world, "delete", "keys", BucketRefusedError("access denied"))

    await confirm(world, NEW)

    (event,) = world.find_events("RootKeyRotated")
    assert (format_ms(max(ends)) if spec else "access denied") in event


async def test_neither_a_lost_status_nor_the_annotation_for_vault_rotates_a_secrets_key():
    world = await start()
    set_status(world, rootKey=None, rotated="earlier")
    annotate(world, {ROTATE_ANNOTATION: "now"})

    await confirm(world, OLD)

    assert (world.status(ARCHIVE)["rootKey"], world.status(ARCHIVE)["rotated"]) == (OLD, "earlier")
    assert world.find_events("RootKeyRotated") == []
    scan = await make_scan(world)
    world.bucket().requests.clear()
    await rotate_root_key(scan)
    assert world.bucket().requests == []


async def test_an_interrupted_rotation_is_finished_although_a_restored_status_had_named_the_new_key():
    world = await start()
    set_status(world, rootKey=NEW)
    fail_requests(world, "create", "keys/2", BucketUnreachableError("no response"))
    with pytest.raises(BucketUnreachableError):
        await confirm(world, NEW)
    world.bucket().before = None

    await confirm(world, NEW)

    assert await (await make_scan(world)).repository.keyrings.list_roots() == {NEW}


async def test_the_event_of_a_rotation_is_written_before_the_status_that_ends_it():
    world = await start()
    world.write_events()
    world.kubernetes.journal.clear()

    await confirm(world, NEW)

    assert [entry.key.kind for entry in world.writes] == ["Event", "Archive"]
