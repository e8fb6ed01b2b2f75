"""The versions of the transit key that the operator adds, announces and destroys."""

from datetime import timedelta

import pytest

from harness.simulated_engine.archive_aging import ARCHIVE, VAULT
from sluice.api.keys import ASKED_BY, ROTATE_ANNOTATION
from sluice.archive.errors import ArchiveKeyError, KeyManagerUnreachableError
from sluice.archive.store.interface import HOUR_MS
from sluice.engine.archive.root_rotation_summaries_audit import rotate_root_key
from sluice.engine.archive.vault_root_key import destroy_dropped_keys
from tests.unit.engine.archive.scans import (
    annotate,
    format_from_now,
    has_previous_keyrings,
    make_scan,
    set_status,
    start_with_topics,
)


async def start(due_hours=None):
    """With ``due_hours``, a dropped key has to be destroyed by then. Its destruction starts two hours earlier."""
    world = await start_with_topics("orders", "clicks", **VAULT)
    world.archive_id = world.status(ARCHIVE)["archiveId"]
    world.versions = world.vault.versions[world.archive_id]
    if due_hours is not None:
        await world.keyrings.drop([world.chunks[0].key])
        await world.keyrings.schedule_destruction(world.bucket().clock() + due_hours * HOUR_MS)
    return world


async def destroy(world):
    await destroy_dropped_keys(await make_scan(world))
    return sorted(world.versions)


async def rotate(world, request):
    """Returns the version that the keyrings then use."""
    annotate(world, {ROTATE_ANNOTATION: request})
    await rotate_root_key(await make_scan(world))
    return (await world.keyrings.read_destruction())[0]


def list_audited(world, fact="RootKeyRotated"):
    return [entry for entry in world.read_facts() if entry["fact"] == fact]


async def schedule_erasures(world, *hashes, done=0):
    """Their Job starts in 12 hours, and its keys have to be destroyed within 24 more."""
    for each in hashes:
        await world.writer.erase("clicks", b"ann", each)
    set_status(world, erasures={"done": done, "due": done + 1, "after": format_from_now(world, hours=12, minutes=10)})


async def test_an_archive_with_a_secret_needs_no_request():
    world = await start_with_topics()
    scan = await make_scan(world)
    world.bucket().requests.clear()

    await destroy_dropped_keys(scan)

    assert world.bucket().requests == []


@pytest.mark.parametrize(
    ("due_hours", "is_announced", "has_erasure", "fails"),
    [(None, False, False, False), (3, True, False, False), (3, False, False, True), (3, True, True, True)],
    ids=["nothing planned", "announced", "not announced", "a second version is needed"],
)
async def test_a_sealed_vault_is_an_error_only_if_a_version_has_to_be_added(
    due_hours, is_announced, has_erasure, fails
):
    world = await start(due_hours)
    if is_announced:
        await destroy(world)
    if has_erasure:
        await schedule_erasures(world, "erasure")
    scan, world.vault.sealed = await make_scan(world), True

    if fails:
        with pytest.raises(KeyManagerUnreachableError):
            await destroy_dropped_keys(scan)
    else:
        await destroy_dropped_keys(scan)


async def test_a_destruction_that_is_due_fails_while_vault_is_sealed_and_then_happens_once():
    world = await start(3)
    assert await destroy(world) == [1, 2]
    world.now += timedelta(hours=1)
    scan, world.vault.sealed = await make_scan(world), True
    with pytest.raises(KeyManagerUnreachableError):
        await destroy_dropped_keys(scan)
    world.vault.sealed = False

    assert [await destroy(world) for _ in range(2)] == [[2], [2]]
    assert [len(world.find_events(fact)) for fact in ("RootKeyRotated", "RootKeyVersionsDestroyed")] == [1, 1]


@pytest.mark.parametrize(("in_use", "due_hours", "left"), [(1, 2, [2, 3]), (2, 99, [2, 3]), (3, 99, [3])])
async def test_a_destruction_keeps_the_first_safe_version_and_is_finished_early_if_it_was_interrupted(
    in_use, due_hours, left
):
    world = await start(due_hours)
    for _ in range(2):
        await world.vault.rotate(world.archive_id)
    await world.keyrings.rewrap(in_use)

    assert await destroy(world) == left


async def test_no_version_is_added_to_a_vault_that_has_lost_the_one_in_use():
    world = await start()
    await rotate(world, "now")
    await schedule_erasures(world, "erasure")
    scan = await make_scan(world)
    del world.versions[2]

    with pytest.raises(ArchiveKeyError):
        await destroy_dropped_keys(scan)

    assert list(world.versions) == [1]


async def test_each_loss_of_an_announced_version_is_in_the_audit_log():
    world = await start(99)
    await destroy(world)

    for _ in range(2):
        world.now += timedelta(minutes=1)
        del world.versions[2]
        assert await destroy(world) == [1, 2]

    assert [(entry["archiveId"], entry["version"]) for entry in list_audited(world)] == [(world.archive_id, 2)] * 3
    assert world.status(ARCHIVE)["transitKey"]["addedAt"] == format_from_now(world)


@pytest.mark.parametrize(("promised", "versions"), [("done", [1, 2, 3]), ("due", [1, 2]), ("later", [1, 2, 3])])
async def test_an_early_promise_of_an_erasure_in_the_next_job_lets_it_share_a_pending_destruction(promised, versions):
    world = await start(20)
    await schedule_erasures(world, "done", "due", "later", done=1)
    part = {"name": "main", "archiveId": world.archive_id, "unreadableFrom": format_from_now(world, hours=21)}
    erasure = world.put("Erasure", "ann", {"topic": "clicks"})
    world.merge(erasure, {"status": {"plan": {"hash": promised}, "archives": [part]}})

    assert await destroy(world) == versions


async def test_each_request_moves_the_keyrings_to_one_new_version_and_destroys_none():
    world = await start()
    await world.keyrings.ensure(["visits"], [world.chunks[0].key.day])
    annotate(world, {ASKED_BY[ROTATE_ANNOTATION]: "ann"})

    assert [await rotate(world, request) for request in ("first", "first", None, "first", "second")] == [2, 2, 2, 2, 3]

    assert (sorted(world.versions), has_previous_keyrings(world)) == ([1, 2, 3], False)
    assert [(entry["version"], entry["by"]) for entry in list_audited(world)] == [(2, "ann"), (3, "ann")]
    assert len(world.find_events("RootKeyRotated")) == 4, "for each version when it is added, and when it is in use"
    assert world.status(ARCHIVE)["transitKey"]["request"] == "second"


@pytest.mark.parametrize(
    ("announced_for", "newest", "in_use", "audited"),
    [("now", 2, 2, []), (None, 2, 3, [3]), ("now", 3, 4, [3, 4])],
    ids=["for this request", "for a destruction", "outdated"],
)
async def test_a_request_reuses_only_the_newest_version_that_was_announced_for_it(
    announced_for, newest, in_use, audited
):
    world = await start()
    while max(world.versions) < newest:
        await world.vault.rotate(world.archive_id)
    set_status(world, transitKey={"version": 2, "addedAt": format_from_now(world), "request": announced_for})

    assert await rotate(world, "now") == in_use
    assert [entry["version"] for entry in list_audited(world)] == audited
    assert not any("by" in entry for entry in list_audited(world))


async def test_a_request_also_destroys_dropped_keys_that_were_waiting():
    world = await start(99)

    await rotate(world, "now")

    assert (list(world.versions), len(list_audited(world, "RootKeyVersionsDestroyed"))) == ([2], 1)
