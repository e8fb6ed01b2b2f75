"""The operator follows an idle archive with few requests, and still notices every change in the bucket."""

from collections import Counter
from dataclasses import replace
from datetime import timedelta

import pytest

from sluice.archive.format.chain import amendment_name, commit_name
from sluice.plan.archive.amendments import NewTimeline
from tests.unit.engine.archive.archives import VAULT, commit, fail, go_on, open_bucket, read_topics

AS_IN_S3 = {"get": ["GET"], "get_range": ["GET"], "get_oldest": ["LIST", "GET"], "list": ["LIST"], "create": ["PUT"]}
"""The requests that `VersionedS3Store` sends for each call. The benchmark's part ``idle`` counts the real ones."""


async def count_requests(world, archive, passes, root_key=None, *, with_commits=True):
    """The operator's requests in so many reconciliations, ten seconds apart."""
    counted = Counter()
    requests = world.bucket().requests
    for _ in range(passes):
        if with_commits:
            await commit(world, root_key=root_key)
        requests.clear()
        await go_on(world, archive, seconds=10)
        counted.update(kind for action, _ in requests for kind in AS_IN_S3[action])
    return counted


async def get_catalog(world, archive):
    return (await world.context.archives.open(world.resource(archive), thorough=False)).catalog


@pytest.mark.parametrize(
    ("spec", "gets"),
    [({}, 7), ({"lock": "Compliance"}, 7), ({"encryption": VAULT}, 9)],
    ids=["plain", "lock", "vault"],
)
async def test_an_idle_archive_needs_only_a_few_gets_between_two_openings(world, spec, gets):
    """Two each for commits, amendments and the index, one for handovers, and four a minute for two months' keys."""
    archive = world.put_archive(**spec)
    await world.settle(archive)
    root_key = world.vault if "encryption" in spec else None
    await count_requests(world, archive, 2, root_key)
    assert await count_requests(world, archive, 12, root_key) == {"GET": 12 * gets + 2 * 4}


async def test_only_the_opening_in_every_five_minutes_lists_objects(world, archive):
    await count_requests(world, archive, 2)
    counted = await count_requests(world, archive, 30)
    assert counted.keys() == {"GET", "LIST"}
    assert counted["LIST"] <= 15
    assert counted["GET"] <= 300


async def test_without_a_writer_only_every_third_reconciliation_lists(world, archive):
    await count_requests(world, archive, 2)
    assert (await count_requests(world, archive, 9, with_commits=False))["LIST"] == 3 * 5


async def test_summaries_that_do_not_fit_in_the_cache_are_not_read_again(world, archive):
    for _ in range(64):
        await commit(world)
    catalog = (await open_bucket(world)).catalog
    catalog.tree.limit_cache(0)
    assert await catalog.summarize() == 1
    world.bucket().requests.clear()
    assert await catalog.summarize() == 0
    assert world.bucket().requests == []


@pytest.mark.parametrize("name", [commit_name(2), amendment_name(1), "keys/index/"])
async def test_the_loss_of_a_newest_object_is_noticed_in_the_next_reconciliation(world, archive, name):
    await count_requests(world, archive, 1)
    world.bucket().lose(max(stored for stored in world.bucket().objects if stored.startswith(name)))
    assert (await fail(world, archive, seconds=1))[0] == "ArchiveDamaged"


async def test_the_loss_of_a_keyring_with_the_writers_keys_is_noticed_within_a_minute(world, archive):
    await count_requests(world, archive, 1)
    world.bucket().lose(max(name for name in world.bucket().objects if name.startswith("keys/2")))
    assert (await fail(world, archive, seconds=60))[0] == "ArchiveDamaged"


async def test_a_damaged_newest_commit_is_noticed_in_the_next_reconciliation(world, archive):
    world.bucket().damage(commit_name(1))
    assert (await fail(world, archive, seconds=1))[0] == "ArchiveDamaged"


async def test_another_generation_is_noticed_in_the_next_reconciliation(world, archive):
    await (await open_bucket(world)).catalog.amend(NewTimeline(2, "other"))
    assert (await fail(world, archive, seconds=1))[0] == "OtherTimeline"


async def test_a_hidden_generation_is_noticed_with_its_first_commit(world, archive):
    catalog = (await open_bucket(world)).catalog
    await catalog.amend(NewTimeline(2, "other"))
    world.bucket().hide(amendment_name(catalog.amendments.count))
    await commit(world)
    assert (await fail(world, archive, seconds=1))[0] == "OtherTimeline"


async def test_a_hidden_amendment_is_noticed_within_five_minutes(world, archive):
    catalog = (await open_bucket(world)).catalog
    await catalog.amend(replace(catalog.amendments.expiry, keep="400d"))
    world.bucket().hide(amendment_name(catalog.amendments.count))
    for _ in range(15):
        await commit(world)
        await go_on(world, archive, seconds=20)
    assert world.status(archive)["lastAmendment"]["number"] == catalog.amendments.count


async def test_a_hidden_commit_delays_the_later_ones_by_half_a_minute(world, archive):
    await count_requests(world, archive, 1)
    world.bucket().hide(commit_name((await commit(world)).number))
    newest = await commit(world)
    world.now += timedelta(seconds=30)
    assert (await get_catalog(world, archive)).head.number == newest.number


async def test_keys_that_a_job_has_replaced_reach_the_writer_within_a_minute(world, archive):
    await count_requests(world, archive, 2)
    keyrings = (await open_bucket(world)).keyrings
    successors = await keyrings.replace(read_topics(world).keys)
    await go_on(world, archive, seconds=60)
    assert read_topics(world).keys.keys() == set(successors.values())
    await keyrings.replace_index_key(max(await keyrings.index_keys()))
    await go_on(world, archive, seconds=1)
    assert read_topics(world).index_keys == await keyrings.index_keys()
