"""An erased key leaves a standby's compacted topic by compaction, and a promotion waits for that."""

from contextlib import suppress
from unittest.mock import patch

import pytest

from harness.simulated_engine.world import CLUSTER, KilledError
from sluice.archive.format.handovers import HandoverChains
from sluice.engine.standby import key_removal
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.erasure.compaction_settings import LOWERED
from tests.unit.engine.archive.archives import open_bucket
from tests.unit.engine.restore.restores import (
    advance,
    pass_time,
    read_records,
    read_restore,
    read_unconsumed,
    restart_operator,
    story,
)
from tests.unit.engine.standby.erased_keys import (
    COMPACTED,
    WAITS,
    advance_with_pods,
    copy_people,
    erase,
    hide,
    let_kafka_clean,
    lose_bucket,
    read_lowered,
    read_values,
)
from tests.unit.engine.standby.standbys import (
    FOLLOW,
    archive_primary,
    change_restore_from,
    follow,
    promote,
    read_standby,
    start_standby,
)

FAILOVER_WAITS = (
    f'{WAITS}. To fail over without waiting for that topic, add "topics/people" to spec.restoreFrom.allowMissing. A'
    " topic that you give up keeps its erased key. You then have to repeat the Erasure for this cluster"
)


@pytest.mark.parametrize("lag", [{}, {"min.compaction.lag.ms": "86400000"}])
@story
async def test_the_standby_compacts_the_topic_and_does_not_fill_it_again(world, lag):
    await copy_people(world, COMPACTED | lag)
    settings = dict(world.kafka.topics["people"].config)
    await erase(world)
    await advance(world, 3)
    standby = read_standby(world)
    assert (standby["state"], standby["switchoverBlockers"], standby["failoverBlockers"]) == (
        "Following",
        [WAITS],
        [FAILOVER_WAITS],
    )
    await let_kafka_clean(world)
    assert (read_values(world), world.deleted_topics) == ([(b"bob", b"kept")], [])
    assert world.kafka.topics["people"].config == settings
    world.primary.produce("people", 0, (b"cat", b"new"))
    world.primary.commit("greeter", {("people", 0): 3})
    await pass_time(world, 600)
    await follow(world)
    assert read_unconsumed(world.kafka, "greeter") == {("people", 0): [b"new"]}
    assert not {"switchoverBlockers", "failoverBlockers"} & read_standby(world).keys()


@story
async def test_an_erasure_does_not_restart_a_fill(world):
    primary = await start_standby(world)
    primary.create_topic("people", 1, COMPACTED)
    primary.produce("people", 0, (b"ann", b"secret"), (b"bob", b"kept"))
    await archive_primary(world)
    await advance(world, 1, workers=False)
    await erase(world)
    await advance(world, 2, workers=False)
    assert read_standby(world)["filling"] == ["people"]
    await let_kafka_clean(world, 3)
    assert (read_values(world), world.deleted_topics) == ([(b"bob", b"kept")], [])
    assert "failoverBlockers" not in read_standby(world)


@story
async def test_a_key_whose_tombstone_never_arrives_leaves_by_a_refill(world):
    await copy_people(world)
    await hide(world)
    await let_kafka_clean(world, 3)
    assert world.deleted_topics == []
    await pass_time(world, 60)
    await advance(world, 3)
    assert (read_values(world), world.deleted_topics) == ([(b"bob", b"kept")], ["people"])


@story
async def test_a_key_that_was_written_again_keeps_its_new_value(world):
    await copy_people(world)
    await erase(world)
    world.primary.produce("people", 0, (b"ann", b"returned"))
    await archive_primary(world)
    await let_kafka_clean(world, 3)
    await pass_time(world, 60)
    await let_kafka_clean(world, 3)
    assert read_values(world) == [(b"bob", b"kept"), (b"ann", b"returned")]
    assert "failoverBlockers" not in read_standby(world)


@story
async def test_a_follower_that_does_not_compact_causes_a_refill(world):
    await copy_people(world)
    log = world.kafka.topics["people"].partitions[0]
    log.stop_compaction(next(node for node in log.replicas if node != log.leader))
    await erase(world)
    await let_kafka_clean(world)
    assert (read_values(world), read_standby(world)["failoverBlockers"]) == ([(b"bob", b"kept")], [FAILOVER_WAITS])
    await let_kafka_clean(world, 5)
    assert read_lowered(world) == LOWERED.keys() - {"max.compaction.lag.ms"}, "the rolling has ended"
    await pass_time(world, 900)
    await advance(world, 3)
    assert (world.deleted_topics, read_lowered(world)) == (["people"], set())


@story
async def test_a_follower_that_compacts_later_than_its_leader_causes_no_refill(world):
    await copy_people(world)
    log = world.kafka.topics["people"].partitions[0]
    log.stop_compaction(next(node for node in log.replicas if node != log.leader))
    await hide(world)
    await advance(world, 1)  # the searches start before the tombstone arrives
    world.primary.produce("people", 0, (b"ann", None))
    await archive_primary(world)
    await advance(world, 3)
    await pass_time(world, 60)
    await let_kafka_clean(world, 3)
    assert (read_values(world), read_standby(world)["failoverBlockers"]) == ([(b"bob", b"kept")], [FAILOVER_WAITS])
    log.uncompacted.clear()
    await advance(world, 2)
    assert (world.deleted_topics, "failoverBlockers" in read_standby(world)) == ([], False)


@story
async def test_a_standby_that_rejects_the_compaction_settings_fills_the_topic_again_without_waiting(world):
    await copy_people(world)
    world.kafka.protected_settings.add("min.cleanable.dirty.ratio")
    await erase(world)
    assert "rejects" not in str(await advance(world, 3))
    await advance(world, 2)
    assert (read_values(world), world.deleted_topics, read_lowered(world)) == ([(b"bob", b"kept")], ["people"], set())


@story
async def test_a_failover_during_an_erasure_does_not_keep_the_settings_that_the_primary_had_lowered(world):
    own = COMPACTED | {"min.compaction.lag.ms": "86400000"}
    await copy_people(world, own)
    world.primary.topics["people"].config |= LOWERED
    await follow(world)
    promote(world, "Failover")
    assert (await advance(world))["phase"] == "Completed"
    assert world.kafka.topics["people"].config == own


@story
async def test_a_failover_waits_for_the_compaction(world):
    await copy_people(world)
    await erase(world)
    promote(world, "Failover")
    assert WAITS in (await advance(world, 4))["message"]
    assert (await let_kafka_clean(world))["phase"] == "Completed"
    assert (read_values(world), "people" in world.deleted_topics) == ([(b"bob", b"kept")], False)
    assert world.kafka.topics["people"].config == COMPACTED


@pytest.mark.parametrize("config", [COMPACTED, {}])
@story
async def test_a_key_that_is_erased_at_the_moment_of_the_takeover_is_removed_before_the_cluster_opens(world, config):
    await copy_people(world, config)
    write = HandoverChains.write

    async def erase_and_write(chains, timeline, handover):
        if handover.stage == "Promoted" and not (await open_bucket(world)).catalog.amendments.erased:
            await hide(world)
        return await write(chains, timeline, handover)

    promote(world, "Failover")
    with patch.object(HandoverChains, "write", erase_and_write):
        assert "remains closed because a key was erased" in (await advance(world, 3, workers=False))["message"]
    await restart_operator(world)
    await advance(world, 1, workers=False)
    await pass_time(world, 60)
    assert (await advance_with_pods(world))["phase"] == "Completed", read_restore(world)
    assert read_values(world) == [(b"bob", b"kept")]
    assert read_unconsumed(world.kafka, "greeter") == {("people", 0): [b"kept"]}


@pytest.mark.parametrize("lives", range(0, 12, 3))
@story
async def test_the_operator_may_die_while_it_removes_a_key(world, lives):
    await copy_people(world)
    await erase(world)
    await advance(world, 1)
    world.lives = lives
    with suppress(KilledError):
        for _ in range(2):
            await world.settle(CLUSTER)
    world.lives = None
    await restart_operator(world)
    await let_kafka_clean(world)
    assert (read_values(world), world.deleted_topics, read_lowered(world)) == ([(b"bob", b"kept")], [], set())


@story
async def test_a_key_that_the_archive_has_forgotten_during_a_restart_leaves_by_a_refill(world):
    await copy_people(world)
    await erase(world)
    await advance(world, 1, workers=False)
    await restart_operator(world)
    with patch.object(key_removal, "list_erased_keys", lambda *_: []):
        await advance(world, 4)
    assert (read_values(world), world.deleted_topics) == ([(b"bob", b"kept")], ["people"])


async def replace_primary(world):
    await (await open_bucket(world)).catalog.amend(NewTimeline(2, "other"))


async def give_up_people(world):
    change_restore_from(world, **FOLLOW, allowMissing=["topics/people"])
    await advance(world, 1, workers=False)
    world.merge(CLUSTER, {"spec": {"restoreFrom": None}})


async def delete_people(world):
    world.kafka.delete_topic("people")


@pytest.mark.parametrize("remedy", [give_up_people, delete_people])
@pytest.mark.parametrize("loss", [lose_bucket, replace_primary])
@story
async def test_a_standby_that_cannot_follow_its_archive_opens_with_an_erased_key_only_if_the_topic_is_given_up(
    world, loss, remedy
):
    await copy_people(world)
    await erase(world)
    await loss(world)
    world.merge(CLUSTER, {"spec": {"restoreFrom": None}})
    await advance(world, 1, workers=False)
    await pass_time(world, 600)
    assert "topic people may contain an erased key" in (await advance(world, 2, workers=False))["message"]
    assert (world.condition(CLUSTER), world.deleted_topics) == (("False", "RestoreBlocked"), [])
    await remedy(world)
    await advance(world, 1, workers=False)
    await pass_time(world, 60)
    result = await advance(world, 2, workers=False)
    assert (result["phase"], "people" in world.kafka.topics) == ("Abandoned", remedy is give_up_people)
    assert ("Repeat these Erasures" in result["message"]) == (remedy is give_up_people)
    assert "topic people" in str(result["warnings"])
    assert read_records(world.kafka) == read_records(world.primary)
