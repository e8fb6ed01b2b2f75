"""Sluice moves only offsets that retention has passed, only for an idle group, and counts each lost record once."""

from datetime import timedelta

import pytest

from harness.simulated_engine.world import once_at
from sluice.engine.runtime.errors import ChangedError
from sluice.engine.runtime.reconciler import Outcome
from tests.support.commit_metadata import commit_of_streams, read_metadata
from tests.unit.engine.group.groups import A, B, commit, fill, lose_object, put_group, recreate_topic, scan_later
from tests.unit.engine.group.stopped_groups import READ

REWIND = {"mode": "Rewind", "rewind": {"group": "g", "to": {"at": "Earliest"}}}


async def put_idle_group(world, name="g", **spec):
    commit(world, READ, name)
    key = put_group(world, name, **{"snapshots": None, **spec})
    await world.settle(key)
    return key


def delete_records(world, *starts):
    """Have retention pass, and the operator's knowledge of the partitions expire."""
    for place, start in zip((A, B), starts, strict=False):
        world.kafka.delete_records(*place, start)
    world.now += timedelta(minutes=5)


def list_notices(world, key):
    return [(one["reason"], one.get("loss", False), one.get("records")) for one in world.status(key).get("notices", ())]


@pytest.mark.parametrize(
    ("starts", "offsets", "notices"),
    [
        ((6, 7), READ, []),
        ((50, 7), {A: 50, B: 7}, [("PositionOutOfRange", True, 44)]),
        ((50, 60), {A: 50, B: 60}, [("PositionOutOfRange", True, 97)]),
    ],
)
async def test_offsets_before_the_first_record_are_moved_there_and_counted(world, starts, offsets, notices):
    key = await put_idle_group(world)
    delete_records(world, *starts)
    await world.settle(key)
    assert (world.offsets["g"], list_notices(world, key)) == (offsets, notices)


async def test_an_offset_beyond_the_end_is_reported_and_never_moved(world):
    key = await put_idle_group(world)
    commit(world, {B: 500})
    delete_records(world, 50)
    await world.settle(key)
    assert (world.offsets["g"], world.condition(key, "OffsetsKept")[0]) == ({A: 50, B: 500}, "False")


async def test_the_times_of_kafka_streams_move_with_the_offset(world):
    key = await put_idle_group(world)
    world.kafka.commit("g", {A: commit_of_streams(6, 5000)})
    delete_records(world, 50)
    await world.settle(key)
    assert (world.offsets["g"][A], read_metadata(world.kafka, "g")) == (50, {A: commit_of_streams(6, 5000).metadata})


@pytest.mark.parametrize(("start", "is_loss"), [(7, False), (8, True)])
async def test_a_group_with_members_gets_only_a_notice(world, start, is_loss):
    key = await put_idle_group(world)
    world.kafka.join("g", "a")
    delete_records(world, start)
    await world.settle(key)
    assert (world.asked["OffsetCommit"], list_notices(world, key)) == (0, [("PositionOutOfRange", is_loss, None)])


async def test_a_group_in_a_read_only_cluster_gets_only_a_notice(world):
    key = await put_idle_group(world)
    delete_records(world, 50)
    with world.read_only():
        await world.settle(key)
    assert (world.offsets["g"], list_notices(world, key)) == (READ, [("PositionOutOfRange", True, None)])


async def test_a_group_whose_spec_has_just_changed_is_left_alone_and_delays_no_other(world):
    changed, other, healthy = [await put_idle_group(world, name) for name in ("g", "other", "healthy")]
    commit(world, {A: 60}, "healthy")
    delete_records(world, 50)
    world.kubernetes.merge(*changed, {"spec": {"startPosition": {"from": "Client"}}})
    results = await world.reconcile(changed, other, healthy)
    assert [type(results[key]) for key in (changed, other, healthy)] == [ChangedError, Outcome, Outcome]
    assert [world.offsets[key.name][A] for key in (changed, other, healthy)] == [6, 50, 60]
    assert world.events == [("other", "PositionOutOfRange", world.status(other)["notices"][0]["message"])]


async def test_a_rewind_that_is_requested_just_before_the_commit_takes_precedence(world):
    key = await put_idle_group(world)
    delete_records(world, 50)
    world.kubernetes.after_write = lambda request: request.key == key and world.put("ReplayJob", "back", REWIND)
    assert isinstance(await world.try_reconcile(key), ChangedError)
    assert world.offsets["g"] == READ


async def test_a_member_that_joins_just_before_the_commit_keeps_the_offsets(world):
    key = await put_idle_group(world)
    delete_records(world, 50)
    once_at(world.kafka, "before_request", "OffsetCommit", lambda: world.kafka.join("g", "a"))
    await world.settle(key)
    assert (world.offsets["g"], list_notices(world, key)) == (READ, [("PositionOutOfRange", True, None)])


async def test_rejected_commits_repeat_neither_the_event_nor_the_count_of_lost_records(world):
    key = await put_idle_group(world)
    delete_records(world, 50)
    world.kafka.refuses["OffsetCommit"] = "GROUP_AUTHORIZATION_FAILED"
    await world.settle(key)
    events = list(world.events)
    await scan_later(world, key, minutes=2)
    del world.kafka.refuses["OffsetCommit"]
    await scan_later(world, key, minutes=2)
    assert (world.offsets["g"][A], world.events) == (50, events)
    assert list_notices(world, key) == [("PositionOutOfRange", True, 44)]


@pytest.mark.parametrize(("starts", "events"), [((7, 50), 2), ((49, 50), 1), ((20, 50), 1), ((7, 8), 1)])
async def test_only_the_first_move_and_the_first_loss_are_events(world, starts, events):
    key = await put_idle_group(world)
    for start in starts:
        delete_records(world, start)
        await world.settle(key)
    assert (world.offsets["g"][A], world.reasons) == (starts[-1], ["PositionOutOfRange"] * events)


@pytest.mark.parametrize("snapshots", [None, {}])
async def test_a_recreated_topic_is_noticed_although_the_offsets_look_usual(world, snapshots):
    key = await put_idle_group(world, topics=["missing", "a"], snapshots=snapshots)
    recreate_topic(world, "a", 2)
    for place in (A, B):
        fill(world, place, 100)
    commit(world, {A: 0, B: 0})
    await scan_later(world, key, minutes=2)
    assert list_notices(world, key) == [("TopicRecreated", False, None)]
    reported = world.status(key).get("snapshots", {}).get("lastLoss", "")
    assert (world.kafka.topics["a"].id in reported) == (snapshots is not None)


@pytest.mark.parametrize("has_members", [False, True])
async def test_a_recreated_topic_is_the_last_loss_only_as_of_the_scan_that_noticed_it(world, has_members):
    def read_loss():
        return world.status(key)["snapshots"].get("lastLoss")

    key = await put_idle_group(world, snapshots={"every": "1m"})
    world.kafka.create_topic("unlisted")
    commit(world, {("unlisted", 0): 0})
    await scan_later(world, key, minutes=2)
    assert (world.reasons, read_loss()) == (["TopicsNotListed"], None)
    world.kafka.delete_topic("a")
    await scan_later(world, key, minutes=2)
    world.kafka.create_topic("a", 2)
    if has_members:
        world.kafka.join("g", "a")
    await scan_later(world, key, minutes=2)
    loss = read_loss()
    assert world.kafka.topics["a"].id in loss
    await scan_later(world, key, minutes=2)
    assert read_loss() == loss


async def test_a_recreated_topic_is_noticed_by_the_snapshot_if_the_status_is_lost(world):
    key = await put_idle_group(world, snapshots={})
    lose_object(world, key)
    recreate_topic(world, "a", 2)
    await scan_later(world, put_group(world), minutes=2)
    assert "TopicRecreated" in world.reasons


async def test_offsets_in_a_repartition_topic_of_the_group_are_not_reported_as_unlisted(world):
    key = await put_idle_group(world)
    for name in ("g-by-key-repartition", "b"):
        world.kafka.create_topic(name)
        commit(world, {(name, 0): 0})
    await scan_later(world, key, minutes=2)
    (message,) = world.find_events("TopicsNotListed")
    assert ("repartition" in message, list_notices(world, key)) == (False, [("TopicsNotListed", False, None)])
