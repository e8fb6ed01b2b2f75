"""GCS and Azure keep deleted keyrings for a week by default, so no certificate promises an earlier date."""

from datetime import datetime, timedelta

import pytest

from harness.simulated_engine.archive_aging import VAULT, go_on
from harness.simulated_engine.world import BUCKET
from tests.unit.engine.archive.erasures import erase, finish_day, follow, make_world
from tests.unit.engine.erasure.erasures import list_certificates

WEEK = timedelta(days=7)


async def make_world_in(scheme, **spec):
    world = await make_world(in_kafka=False, **spec)
    url = f"{scheme}://memory/archive"
    world.buckets[url] = world.bucket(BUCKET)
    await world.settle(world.put_archive(**world.archive_spec, storage={"url": url, "secretName": "bucket"}))
    return world


def read_date(part):
    return datetime.fromisoformat(part["unreadableFrom"])


@pytest.mark.parametrize("scheme", ["gs", "az"])
async def test_keys_count_as_destroyed_only_a_week_after_their_deletion(scheme):
    world = await make_world_in(scheme)
    key = await erase(world)
    promised = read_date(await follow(world, key))
    assert WEEK < promised - world.now < WEEK + timedelta(days=2)
    await finish_day(world)
    part = await follow(world, key)
    assert read_date(part) == world.now + WEEK <= promised
    await go_on(world, days=6)
    assert not (await follow(world, key))["destroyed"]
    await go_on(world, days=1)
    assert (await follow(world, key))["destroyed"]
    assert all("default period of soft delete" in entry["message"] for entry in list_certificates(world))


async def test_a_date_from_an_earlier_release_is_corrected_and_not_withdrawn():
    world = await make_world_in("gs")
    key = await erase(world)
    part = await follow(world, key)
    promised = read_date(part)
    earlier = {name: value for name, value in part.items() if name != "note"}
    world.merge(key, {"status": {"archives": [earlier | {"unreadableFrom": f"{promised - WEEK:%FT%TZ}"}]}})
    assert read_date(await follow(world, key)) == promised


async def test_with_vault_a_deleted_keyring_is_useless_so_the_date_is_not_later():
    world = await make_world_in("gs", **VAULT)
    part = await follow(world, await erase(world))
    assert read_date(part) < world.now + timedelta(days=2)
