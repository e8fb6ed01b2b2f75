"""A standby keeps the last offsets of the primary's groups if all of them disappear at once."""

from unittest.mock import patch

import pytest

from sluice.engine.standby import vanished_groups
from tests.unit.engine.restore.restores import (
    advance,
    pass_time,
    read_restore,
    read_unconsumed,
    restart_operator,
    story,
)
from tests.unit.engine.standby.standbys import (
    archive_primary,
    check_copy,
    close_primary,
    follow,
    promote,
    read_standby,
    start_standby,
)

WARNING = "all consumer groups disappeared from the primary's restore points"


def read_groups(kafka):
    return {name: read_unconsumed(kafka, name) for name in ("billing", "mail") if name in kafka.groups}


async def lose_groups(world):
    """The standby hasn't got the last committed offset yet. Returns what the groups had left to read."""
    primary = await start_standby(world)
    primary.commit("billing", {("orders", 0): 9})
    await archive_primary(world)
    unread = read_groups(primary)
    for group in unread:
        primary.delete_group(group)
    return unread


@pytest.mark.parametrize("points", [0, 5])
@story
async def test_a_failover_gives_the_groups_their_last_offsets_and_warns(world, points):
    unread = await lose_groups(world)
    for _ in range(points):
        await archive_primary(world)
    await restart_operator(world)
    assert "keeps the last offsets of groups billing, mail until" in str((await follow(world))["warnings"])
    assert (read_groups(world.kafka), "switchoverBlockers" in read_standby(world)) == (unread, False)
    await restart_operator(world)
    promote(world, "Failover")
    result = await advance(world)
    assert (result["phase"], read_groups(world.kafka)) == ("Completed", unread)
    assert "This cluster has the last offsets of groups billing, mail" in str(result["warnings"])


@story
async def test_a_failover_that_is_the_first_to_notice_keeps_the_groups_too(world):
    unread = await lose_groups(world)
    await archive_primary(world)
    promote(world, "Failover")
    assert WARNING in str((await advance(world))["warnings"])
    assert read_groups(world.kafka) == unread


@story
async def test_a_switchover_does_not_carry_the_offsets_over(world):
    await lose_groups(world)
    await follow(world)
    promote(world)
    await advance(world, 1)
    await close_primary(world)
    result = await advance(world)
    assert (result["phase"], read_groups(world.kafka)) == ("Completed", {})
    assert WARNING not in str(result.get("warnings"))


@pytest.mark.parametrize("is_noticed_first", [True, False])
@story
async def test_a_group_that_commits_again_follows_the_primary_and_the_others_are_still_kept(world, is_noticed_first):
    unread = await lose_groups(world)
    await (follow(world) if is_noticed_first else archive_primary(world))
    world.primary.commit("mail", {("orders", 1): 1})
    assert "the last offsets of group billing until" in str((await follow(world))["warnings"])
    assert read_groups(world.kafka) == {"billing": unread["billing"], "mail": {("orders", 1): [b"c 1"]}}
    world.primary.commit("billing", {("orders", 0): 5})
    assert WARNING not in str((await follow(world)).get("warnings"))
    check_copy(world)


@story
async def test_the_offsets_are_dropped_when_they_would_have_expired_but_not_while_the_primary_is_down(world):
    async def read_short_retention(_):
        return 600_000

    unread = await lose_groups(world)
    with patch.object(vanished_groups, "_read_retention_ms", read_short_retention):
        await follow(world)
        await pass_time(world, 600)
        await advance(world, 2)
        assert read_groups(world.kafka) == unread
        await follow(world)
    check_copy(world)
    assert WARNING not in str(read_restore(world).get("warnings"))


@story
async def test_a_group_that_is_deleted_while_others_remain_is_deleted_on_the_standby(world):
    primary = await start_standby(world)
    primary.delete_group("mail")
    assert WARNING not in str((await follow(world)).get("warnings"))
    check_copy(world)


@story
async def test_the_warning_ends_when_the_groups_topics_are_deleted(world):
    world.kafka.create_topic("payments", 1)
    await lose_groups(world)
    await follow(world)
    world.primary.delete_topic("orders")
    assert WARNING not in str((await follow(world)).get("warnings"))


@story
async def test_a_kept_group_moves_on_with_the_records_that_the_primary_deletes(world):
    await lose_groups(world)
    await follow(world)
    world.primary.delete_records("orders", 0, 14)
    await follow(world)
    assert world.kafka.groups["billing"].offsets["orders", 0] == world.kafka.topics["orders"].partitions[0].start
