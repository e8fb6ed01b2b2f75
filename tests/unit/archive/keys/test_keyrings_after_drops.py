"""Dropped and expired keys: which keyrings are deleted for them, and when their destruction is due."""

import pytest

from harness.simulation.bucket import MemoryVault, make_root_key
from sluice.archive.errors import ArchiveKeyError, BucketUnreachableError, DamagedArchiveError, NameTakenError
from sluice.archive.keys.keyrings import Keyrings
from sluice.archive.keys.root_keys import SecretRootKey, compute_fingerprint
from sluice.archive.store.interface import DAY_MS, HOUR_MS, BucketLock
from sluice.plan.archive.vault_key_version_schedule import KeyDestruction, KeyLifetime
from tests.unit.archive.days import create_archive, list_objects, list_requests, make_key_id, name_day, noon

A, B, C = (make_key_id(topic, 1) for topic in "abc")
FEBRUARY, MARCH = make_key_id("a", 32), make_key_id("a", 60)


async def start(*keys, **options):
    """Each key is added by a keyring of its own."""
    archive = await create_archive(**options)
    for key in keys:
        await archive.repository.keyrings.ensure([key.topic_id], [key.day])
    return archive, archive.repository.keyrings


def list_numbers(archive, folder="2027-01"):
    return [int(name[-10:]) for name in list_objects(archive, f"keys/{folder}")]


def lock(archive, folder, ends_by_number):
    for number, until in ends_by_number.items():
        archive.bucket.objects[f"keys/{folder}/{number:010}"][0].locked_until = until


async def test_keys_are_found_and_listed_in_all_months_in_the_order_in_which_they_were_dropped():
    _, keyrings = await start(A, B, C, FEBRUARY)
    assert await keyrings.find_present([A, FEBRUARY, MARCH, make_key_id("d", 1)]) == {A, FEBRUARY}

    for key in (C, FEBRUARY, B, A):
        await keyrings.drop([key])

    assert await keyrings.find_present([A, FEBRUARY]) == set()
    assert await keyrings.list_last_dropped(2) == [B, A, FEBRUARY]


@pytest.mark.parametrize(("make_root", "version"), [(MemoryVault, 1), (make_root_key, 0)])
async def test_only_keys_that_were_really_dropped_under_vault_wait_for_a_destruction(make_root, version):
    archive, keyrings = await start(A, root_key=make_root())
    await keyrings.drop([B, MARCH])
    await keyrings.schedule_destruction(noon(5))
    assert await keyrings.read_destruction() == (version, KeyDestruction())

    await keyrings.drop([A])

    assert await (await archive.reopen()).keyrings.read_destruction() == (version, KeyDestruction(version))


async def test_a_destruction_is_complete_only_with_a_version_above_the_last_that_opens_a_dropped_key():
    archive, keyrings = await start(A, B, root_key=MemoryVault())
    await keyrings.drop([A])
    await keyrings.schedule_destruction(noon(5), ["erasure"])

    async def stop_after_the_index(action, name):
        if action == "create" and name.startswith("keys/2027"):
            raise BucketUnreachableError("no response")

    archive.bucket.before = stop_after_the_index
    with pytest.raises(BucketUnreachableError):
        await keyrings.rewrap(await archive.root_key.rotate(archive.repository.identity.archive_id))
    archive.bucket.before = None
    await keyrings.drop([B])

    await keyrings.complete_destruction(2)
    assert await keyrings.read_destruction() == (2, KeyDestruction(2, noon(5), frozenset({"erasure"})))
    await keyrings.complete_destruction(3)
    assert await keyrings.read_destruction() == (2, KeyDestruction())


async def test_lifetimes_add_up_are_stored_once_and_set_the_date_when_a_key_is_dropped():
    archive, keyrings = await start(A, B, root_key=MemoryVault())
    for topic, days in (("a", 9), ("b", 7), ("a", 5)):
        await keyrings.limit_lifetimes({topic: KeyLifetime(A.day, days * DAY_MS)})
    archive.bucket.requests.clear()
    await keyrings.limit_lifetimes({"a": KeyLifetime(A.day, 5 * DAY_MS), "b": KeyLifetime(A.day, 7 * DAY_MS)})
    assert archive.bucket.requests == []

    for key, day in ((B, 8), (A, 6)):
        await keyrings.drop([key])
        assert (await keyrings.read_destruction())[1].due_ms == noon(day) - 12 * HOUR_MS


async def test_each_topic_loses_the_keys_before_its_own_first_day_and_later_months_are_not_read():
    archive, keyrings = await start(MARCH)
    await keyrings.ensure(["usual", "held", "ahead"], map(name_day, (1, 2, 3, 32, 33)))
    keyrings = (await archive.reopen()).keyrings
    archive.bucket.requests.clear()

    await keyrings.drop_expired(name_day(3), {"held": name_day(2), "ahead": name_day(33)})

    assert list_requests(archive, "list", "keys/2027-03") == []
    first_days = {key.topic_id: key.day for key in reversed(await keyrings.list_keys())}
    assert first_days == {"usual": name_day(3), "held": name_day(2), "ahead": name_day(33), "a": MARCH.day}


async def test_a_lifetime_is_forgotten_once_all_keys_that_it_limits_have_expired():
    _, keyrings = await start(root_key=MemoryVault())
    last_days = {"expired": 2, "current": 3, "held": 1}
    await keyrings.limit_lifetimes({topic: KeyLifetime(name_day(day), DAY_MS) for topic, day in last_days.items()})

    await keyrings.drop_expired(name_day(3), {"held": name_day(1)})

    await keyrings.ensure(last_days, [name_day(1)])
    await keyrings.drop([make_key_id("expired", 1)])
    assert (await keyrings.read_destruction())[1].due_ms is None
    assert (await keyrings._read_index()).lifetimes.keys() == {"current", "held"}


@pytest.mark.parametrize(
    ("now_ms", "first_day", "kept", "is_closed"),
    [
        (noon(33) - 12 * HOUR_MS, 32, {}, True),
        (noon(33) - 12 * HOUR_MS - 1, 32, {}, False),
        (noon(40), 31, {}, False),
        (noon(40), 32, {"b": B.day}, False),
    ],
    ids=["over", "it included yesterday", "it includes the first day", "a key is held"],
)
async def test_a_month_is_closed_once_it_is_over_and_has_no_keys(now_ms, first_day, kept, is_closed):
    archive, keyrings = await start(A, B, root_key=MemoryVault())
    archive.now_ms = now_ms

    await keyrings.drop_expired(name_day(first_day), kept)
    await keyrings.delete_previous()

    assert len(list_numbers(archive)) == (0 if is_closed else 1)
    assert await (await archive.reopen()).keyrings.ensure(["late"], [A.day]), (
        "a deleted month doesn't look like a lost one"
    )


async def test_with_a_secret_a_month_is_closed_only_after_its_previous_keyrings_are_deleted():
    archive, keyrings = await start(A)
    archive.now_ms = noon(40)

    for numbers in ([2], []):
        await keyrings.drop_expired(name_day(32), {})
        await keyrings.delete_previous()
        assert list_numbers(archive) == numbers


async def test_a_closed_month_gets_no_new_keys_and_is_deleted_when_its_last_lock_has_ended():
    archive, keyrings = await start(A, FEBRUARY, MARCH, root_key=MemoryVault())
    archive.now_ms = noon(70)
    await keyrings.drop_expired(name_day(32), {})
    await keyrings.drop_expired(name_day(60), {})
    lock(archive, "2027-01", {2: noon(80)})
    lock(archive, "index", {1: noon(75)})

    assert await keyrings.delete_previous() == noon(80)
    assert (list_numbers(archive), list_numbers(archive, "2027-02")) == ([2], [])
    with pytest.raises(ArchiveKeyError, match="2027-01"):
        await keyrings.ensure(["a"], [A.day])

    archive.now_ms = noon(80)
    assert await keyrings.delete_previous() is None
    assert [name.split("/")[1] for name in list_objects(archive, "keys")] == ["2027-03", "index"]


@pytest.mark.parametrize("ends", [(5, 9), (9, 5)])
async def test_previous_keyrings_are_deleted_from_both_ends_up_to_a_locked_one(ends):
    archive, keyrings = await start(*(make_key_id("a", day) for day in range(1, 7)))
    lock(archive, "2027-01", {2: noon(ends[0]), 4: noon(ends[1])})

    assert await keyrings.delete_previous() == noon(9)
    assert list_numbers(archive) == [2, 3, 4, 6]


async def test_destroying_keys_deletes_exactly_the_keyrings_from_before_the_last_of_them_was_dropped():
    archive, keyrings = await start(A, FEBRUARY)
    second = (await keyrings.replace([A]))[A]
    third = (await keyrings.replace([second]))[second]
    for key in (A, second, third, FEBRUARY):
        await keyrings.drop([key])

    assert await keyrings.destroy_previous([B, MARCH]) is None
    assert list_numbers(archive) == [1, 2, 3, 4, 5, 6]
    assert await keyrings.destroy_previous([A, second]) is None
    assert list_numbers(archive) == [5, 6]

    lock(archive, "2027-01", {5: noon(5)})
    lock(archive, "2027-02", {1: noon(9)})
    assert await keyrings.destroy_previous([third, FEBRUARY]) == noon(9)


async def test_a_keyring_without_keys_does_not_inherit_the_long_lock_of_its_predecessor():
    archive, keyrings = await start(A, B, lock=BucketLock("Compliance", DAY_MS))
    await keyrings.extend_locks(noon(99))

    for key in (A, B):
        await keyrings.drop([key])

    names = list_objects(archive, "keys/2027-01")[-2:]
    assert [await archive.store.locked_until(name) for name in names] == [noon(99), noon(2)]


async def test_a_keyring_that_cannot_be_written_is_an_error_and_never_a_dropped_key():
    archive, keyrings = await start(A)

    async def take_name(action, name):
        if action == "create":
            raise NameTakenError(name)

    archive.bucket.before = take_name
    with pytest.raises(BucketUnreachableError):
        await keyrings.drop([A])


async def test_only_a_rotation_moves_the_index_to_another_root_key_and_other_months_follow_at_their_next_change():
    archive, old_keyrings = await start(A, B)
    secret = {"old": b"\1" * 32, "new": b"\2" * 32}
    new_key = SecretRootKey(secret, compute_fingerprint(secret["new"]))
    keyrings = Keyrings(archive.store, archive.repository.identity.archive_id, new_key)
    with pytest.raises(ArchiveKeyError, match=archive.root_key.name):
        await keyrings.drop([A])
    assert await old_keyrings.find_present([A]) == {A}

    await keyrings.rewrap()
    archive.bucket.lose(list_objects(archive, "keys/2027-01")[-1])
    keyrings = keyrings.with_store(archive.store)
    await keyrings.drop([A])

    assert await keyrings.list_roots() == {new_key.name}


@pytest.mark.parametrize("make_root", [MemoryVault, make_root_key])
async def test_a_rotation_that_is_complete_writes_no_keyring(make_root):
    archive, keyrings = await start(A, FEBRUARY, root_key=make_root())
    version, _ = await keyrings.read_destruction()
    before = list_objects(archive, "keys")
    await keyrings.rewrap(version)
    await keyrings.rewrap()
    assert list_objects(archive, "keys") == before


async def test_versions_are_destroyed_only_after_the_months_of_other_processes_have_left_them():
    archive, keyrings = await start(A, root_key=MemoryVault())
    archive_id = archive.repository.identity.archive_id
    await (await archive.reopen()).keyrings.ensure(["a"], [FEBRUARY.day])

    await keyrings.destroy_versions(await archive.root_key.rotate(archive_id))

    assert list(archive.root_key.versions[archive_id]) == [2]
    assert await (await archive.reopen()).keyrings.find_present([A, FEBRUARY]) == {A, FEBRUARY}


@pytest.mark.parametrize("folder", ["index", "2027-02"])
async def test_no_version_is_destroyed_while_a_keyring_is_missing(folder):
    archive, _ = await start(A, FEBRUARY, root_key=MemoryVault())
    archive_id = archive.repository.identity.archive_id
    for name in list_objects(archive, f"keys/{folder}"):
        archive.bucket.lose(name)
    keyrings = Keyrings(archive.store, archive_id, archive.root_key)

    with pytest.raises(DamagedArchiveError):
        await keyrings.destroy_versions(await archive.root_key.rotate(archive_id))

    assert (list(archive.root_key.versions[archive_id]), list_numbers(archive, folder)) == ([1, 2], [])
