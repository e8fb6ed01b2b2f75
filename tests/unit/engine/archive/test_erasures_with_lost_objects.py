"""A lost pack, listing or commit stops no Erasure of other topics, and only the user gives up its records."""

import pytest

from harness.simulated_engine.archive_aging import (
    ARCHIVE,
    VAULT,
    can_open,
    commit,
    go_on,
    open_archive,
    pass_days,
    put_hold,
    read_values,
)
from harness.simulation.archive_builder import read_archived
from sluice.archive.catalog.unreadable_chunks import UnreadableObjects
from sluice.archive.errors import DamagedArchiveError
from sluice.archive.format.chain import commit_name
from sluice.plan.archive.commits import KeyId
from tests.unit.engine.archive.erasures import erase, finish_day, follow, make_world
from tests.unit.engine.archive.nightly_erasures import (
    CUSTOMERS,
    archive_days,
    count_objects,
    erase_overnight,
    read_amendments,
)
from tests.unit.engine.erasure.erasures import list_certificates, read_phase

COMPLETE = "ErasuresComplete"


async def run_first_job(world):
    await world.writer.erase(world.orders, b"ann", "of-orders")
    await go_on(world, minutes=1)
    await go_on(world, hours=13)


def allow_missing(world, entries):
    world.merge(ARCHIVE, {"spec": {"allowMissing": entries}})


async def give_up(world):
    """Confirm what the status lists, and let the next night pass."""
    allow_missing(world, world.status(ARCHIVE)["erasures"]["unreadable"]["objects"])
    await pass_days(world, 1)


async def read_from(world, offset):
    return [record.value for record in await read_archived(await open_archive(world), world.orders, 0, offset)]


async def list_open(world, topic_id):
    return [await can_open(world, chunk) for chunk in world.chunks if chunk.place.topic_id == topic_id]


async def test_other_topics_and_days_finish_first_and_the_rest_after_the_confirmation():
    world = await archive_days(2)
    world.writer.append(world.clicks, 0, [(b"ann", b"click"), (b"bob", b"stays")])
    world.chunks += (await commit(world)).chunks
    lost = world.chunks[0]
    stored = world.bucket().objects.pop(lost.pack.name)
    await world.writer.erase(world.clicks, b"ann", "of-clicks")
    await run_first_job(world)
    state = world.status(ARCHIVE)["erasures"]
    assert (state["done"], state["held"], state["damaged"]) == (2, [1], [1])
    assert world.condition(ARCHIVE, COMPLETE) == ("False", "ArchiveDamaged")
    assert f"add {lost.pack.name} to spec.allowMissing" in world.message(ARCHIVE, COMPLETE)
    assert await list_open(world, world.clicks) == [False]
    assert (await list_open(world, world.orders))[1:] == [True, False, False]

    await give_up(world)
    assert world.condition(ARCHIVE, COMPLETE) == ("True", "Applied")
    assert await read_from(world, lost.end) == CUSTOMERS[1:] * 3
    (damaged,) = (await read_amendments(world)).expiry.damaged
    assert (damaged.place, damaged.first, damaged.end) == (lost.place, lost.first, lost.end)
    world.bucket().objects[lost.pack.name] = stored
    assert await list_open(world, world.orders) == [False] * 4

    allow_missing(world, None)
    await world.writer.erase(world.orders, b"bob", "a-later-one")
    await go_on(world, minutes=1)
    await go_on(world, days=1)
    assert world.condition(ARCHIVE, COMPLETE) == ("True", "Applied"), "what is given up delays nothing again"
    assert await read_from(world, lost.end) == CUSTOMERS[2:] * 3


@pytest.mark.parametrize("spec", [{}, VAULT])
async def test_a_pack_that_is_put_back_a_week_later_loses_nothing_and_the_nights_between_cost_nothing(spec):
    world = await archive_days(3, **spec)
    lost = world.chunks[2]
    stored = world.bucket().objects.pop(lost.pack.name)
    allow_missing(world, [lost.pack.name[:-1], world.chunks[0].pack.name, "commits/"])
    await run_first_job(world)
    await pass_days(world, 2)
    before = count_objects(world), len((await read_amendments(world)).replaced)
    await pass_days(world, 5)
    assert (count_objects(world), len((await read_amendments(world)).replaced)) == before
    in_use, _ = await (await open_archive(world)).keyrings.read_destruction()
    assert in_use <= 1, "the backups of Vault remain valid"
    assert world.condition(ARCHIVE, COMPLETE) == ("False", "ArchiveDamaged")

    world.bucket().objects[lost.pack.name] = stored
    await pass_days(world, 3)
    assert world.condition(ARCHIVE, COMPLETE) == ("True", "Applied")
    assert await read_values(world, world.orders) == CUSTOMERS[1:] * 6
    assert await list_open(world, world.orders) == [False] * 6


async def test_a_hold_keeps_the_keys_of_a_pack_that_was_given_up():
    world = await archive_days(1)
    lost = world.chunks[0]
    stored = world.bucket().objects.pop(lost.pack.name)
    await run_first_job(world)
    put_hold(world, "orders")
    world.merge(ARCHIVE, {"metadata": {"annotations": {"sluice.dev/replace-keys": "topic orders"}}})
    allow_missing(world, [lost.pack.name])
    with pytest.raises(DamagedArchiveError):
        await pass_days(world, 2)
    world.bucket().objects[lost.pack.name] = stored
    assert await read_values(world, world.orders) == CUSTOMERS[1:] * 2


async def test_leaked_keys_are_replaced_beside_an_erasure_once_the_lost_pack_is_given_up():
    world = await archive_days(2)
    lost = world.chunks[0]
    world.bucket().lose(lost.pack.name)
    await run_first_job(world)
    allow_missing(world, [lost.pack.name])
    world.merge(ARCHIVE, {"metadata": {"annotations": {"sluice.dev/replace-keys": "topic orders"}}})
    await pass_days(world, 2)
    assert world.condition(ARCHIVE, "KeysReplaced") == ("True", "Applied")
    assert world.condition(ARCHIVE, COMPLETE) == ("True", "Applied")
    assert await read_from(world, lost.end) == CUSTOMERS[1:] * 3


@pytest.mark.parametrize(("days", "entries"), [(2, ["packs/2027-01-01/", "packs/2027-01-02/"]), (30, ["packs/"])])
def test_thousands_of_lost_packs_are_confirmed_by_their_directories(days, entries):
    unreadable = UnreadableObjects()
    for number in range(3000):
        day = f"2027-01-{number % days + 1:02}"
        unreadable.note(KeyId("topic", day, 0), f"packs/{day}/{number}", DamagedArchiveError("it is missing"))
    assert unreadable.list_entries() == entries
    assert all(map(UnreadableObjects(entries).is_allowed, unreadable.names))


async def test_a_lost_listing_costs_only_its_own_day():
    world = await archive_days(2)
    await erase_overnight(world, b"eve")
    chunks = [chunk async for _, chunk in (await open_archive(world)).catalog.stored_chunks(world.orders)]
    world.bucket().lose(min((await read_amendments(world)).replaced, key=lambda one: one.key).listing)
    await run_first_job(world)
    assert "listings/" in world.message(ARCHIVE, COMPLETE)
    await give_up(world)
    assert world.condition(ARCHIVE, COMPLETE) == ("True", "Applied")
    assert not any([await can_open(world, chunk) for chunk in chunks])
    assert await read_from(world, 2 * len(CUSTOMERS)) == CUSTOMERS[1:4] * 2


async def test_a_lost_commit_that_is_put_back_too_late_brings_no_erased_record_back():
    world = await archive_days(1)
    for _ in range(64):
        await commit(world)
    await go_on(world, minutes=1)  # writes the summary
    stored = world.bucket().objects.pop(commit_name(1))
    await run_first_job(world)
    assert commit_name(1) in world.message(ARCHIVE, COMPLETE)
    await give_up(world)
    assert world.condition(ARCHIVE, COMPLETE) == ("True", "Applied")
    await world.writer.erase(world.orders, b"bob", "a-later-one")
    await go_on(world, minutes=1)
    await go_on(world, days=1)
    assert world.condition(ARCHIVE, COMPLETE) == ("True", "Applied"), "the confirmation applies to later Erasures too"
    world.bucket().objects[commit_name(1)] = stored
    assert await list_open(world, world.orders) == [False] * 2
    with pytest.raises(DamagedArchiveError, match="missing chunks of archive commit 1"):
        await read_values(world, world.orders)


@pytest.mark.parametrize("spec", [{}, VAULT])
async def test_a_key_that_only_a_lost_pack_has_is_hidden_and_has_no_date_until_the_pack_is_given_up(spec):
    world = await make_world(in_kafka=False, **spec)
    (chunk,) = world.chunks
    stored = world.bucket().objects.pop(chunk.pack.name)
    key = await erase(world)
    assert read_phase(world, key) == "Expiring"
    assert "couldn't read some of the topic's records" in list_certificates(world)[-1]["message"]
    world.bucket().objects[chunk.pack.name] = stored
    assert await read_values(world, world.earlier) == [b"bob"]

    world.bucket().lose(chunk.pack.name)
    await finish_day(world)
    assert "unreadableFrom" not in await follow(world, key)
    assert "have to be put back or given up first" in list_certificates(world)[-1]["message"]
    await give_up(world)
    await pass_days(world, 1)
    part = await follow(world, key)
    assert (part["destroyed"], part["damaged"], read_phase(world, key)) == (True, True, "Erased")
    world.bucket().objects[chunk.pack.name] = stored
    assert not await can_open(world, chunk)
