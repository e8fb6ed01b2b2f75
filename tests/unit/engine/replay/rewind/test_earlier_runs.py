"""A Rewind recognizes its earlier runs under another name of its cluster, and distrusts offsets after a restore."""

from dataclasses import replace
from datetime import timedelta
from unittest.mock import AsyncMock

import pytest

from harness.simulated_engine.world import CLUSTER, NOW
from sluice.api.replay import Wanted
from sluice.engine.replay.rewind.earlier_runs import explain_restored_rewind, read_own_entries
from sluice.journal.ledger import Ledger
from sluice.journal.rewind_ledger import RewindEntries, RewindEntry, RewindLedger, RewindState
from sluice.plan.restored_topics import RestoredTopics
from tests.unit.engine.replay.replays import JOB, find_topic_id, put_cluster, put_object
from tests.unit.engine.replay.rewind.approvals import approve, request

RENAMED = CLUSTER._replace(name="renamed")


def list_entries(world):
    stored = ((*key.partition(":"), text) for key, text in world.traces.texts.items())
    return [RewindEntry.from_json(key, text) for state, _, key, text in stored if state in list(RewindState)]


def store_entry(world, entry):
    world.traces.texts[f"{entry.state}:{entry.key}"] = entry.to_json()


def forget_spec_hashes(world):
    """Make the entries those of an earlier release."""
    for entry in list_entries(world):
        store_entry(world, replace(entry, spec_hash=None))


def apply_under_new_name(world, **rewind):
    put_object(world, RENAMED, world.get(CLUSTER)["spec"])
    reference = {"name": RENAMED.name, "namespace": RENAMED.namespace}
    rewind = {"group": "billing", "to": {"offset": 40}} | rewind
    world.job.apply(uid="2", mode="Rewind", rewind=rewind, clusterRef=reference)


async def read_entries(world):
    admin = await world.admin()
    return await read_own_entries(world.context, admin, RewindLedger(Ledger(admin, lambda: None)), world.resource(JOB))


def restore_topics(world, monkeypatch, new_ids, **fields):
    restored = RestoredTopics(new_ids, completed_at=NOW + timedelta(seconds=1), **fields)
    monkeypatch.setattr(world.context.restores, "read", AsyncMock(return_value=restored))


@pytest.mark.parametrize(
    ("spec_is_in", "rewind", "is_same"),
    [
        ("ledger", {}, True),
        ("ledger", {"to": {"offset": 50}}, False),
        ("audit log", {}, True),
        ("audit log", {"to": {"offset": 50}}, False),
        ("nothing", {"to": {"offset": 50}}, True),
        ("nothing", {"group": "mail"}, False),
    ],
)
async def test_an_entry_under_another_cluster_name_counts_unless_its_spec_is_known_to_differ(
    world, spec_is_in, rewind, is_same
):
    await world.rewind.complete(to={"offset": 70}, uid="0", runId="unrelated")
    await world.rewind.complete()
    if spec_is_in != "ledger":
        forget_spec_hashes(world)
    if spec_is_in != "audit log":
        world.traces.lose_audit()
    apply_under_new_name(world, **rewind)
    assert ((await read_entries(world)).done is not None) == is_same


async def test_an_entry_without_a_plan_and_a_hash_counts_only_under_its_own_key(world):
    world.rewind.apply()
    world.job.annotate(cancel="a")
    await world.job.reconcile_until("Cancelled")
    forget_spec_hashes(world)
    (own,) = list_entries(world)
    store_entry(world, replace(own, key="ns/job/v1/other", state=RewindState.UNDONE))
    assert await read_entries(world) == RewindEntries(own, None)


async def test_the_entry_under_the_present_key_takes_precedence(world):
    await world.rewind.complete()
    own = RewindEntries.of(list_entries(world)).done
    store_entry(world, replace(own, key="ns/job/v1/other", uid="other"))
    assert (await read_entries(world)).done == own


@pytest.mark.parametrize(
    ("states", "wanted", "is_point_older", "is_refused"),
    [
        (["completed"], Wanted.RUN, False, False),
        (["completed"], Wanted.RUN, True, True),
        (["completed"], Wanted.UNDO, False, True),
        (["completed", "undoing"], Wanted.UNDO, False, True),
        (["planned"], Wanted.RUN, False, True),
        (["planned"], Wanted.CANCEL, True, False),
        (["cancelled"], Wanted.RUN, True, False),
    ],
)
async def test_a_restore_refuses_a_rewind_that_it_may_have_lost_and_every_undo(
    world, monkeypatch, states, wanted, is_point_older, is_refused
):
    await world.rewind.complete()
    done = RewindEntries.of(list_entries(world)).done
    entries = RewindEntries.of(replace(done, state=RewindState(state)) for state in states)
    arguments = world.context, await world.admin(), world.resource(JOB), entries, wanted
    assert await explain_restored_rewind(*arguments) is None
    restore_topics(
        world, monkeypatch, {find_topic_id(world, "orders"): "new"}, older_point=NOW if is_point_older else None
    )
    assert (await explain_restored_rewind(*arguments) is not None) == is_refused


@pytest.mark.parametrize(("restored", "phase"), [("orders", "Completed"), ("source", "Undone")])
async def test_only_a_restore_of_a_topic_in_which_the_group_was_moved_prevents_the_undo(
    world, monkeypatch, restored, phase
):
    world.kafka.commit("billing", {("source", 0): 40})
    await world.rewind.complete()
    restore_topics(world, monkeypatch, {find_topic_id(world, restored): "new"})
    world.job.annotate(undo="a")
    await world.job.reconcile(3)
    assert world.job.phase == phase


async def test_a_rewind_that_was_only_planned_before_a_restore_continues(world, monkeypatch):
    put_cluster(world, {}, replayPolicy={"approvals": 1})
    await request(world, {"shift": -60})
    approve(world)
    restore_topics(world, monkeypatch, {find_topic_id(world, "orders"): "new"})
    await world.job.reconcile_until("Completed")


@pytest.mark.parametrize(
    ("rewind", "phase"),
    [
        ({"to": {"offset": 40}}, "Refused"),
        ({"to": {"offset": 40}, "onlyForward": True}, "Refused"),
        ({"to": {"offset": 0}}, "Completed"),
        ({"to": {"shift": -1}}, "Completed"),
    ],
)
async def test_an_offset_that_was_chosen_before_a_restore_is_refused(world, monkeypatch, rewind, phase):
    world.job.apply(mode="Rewind", rewind={"group": "billing", **rewind})
    restore_topics(world, monkeypatch, {"old": find_topic_id(world, "orders")})
    await world.job.reconcile_until(phase)
    assert world.rewind.moves == (phase == "Completed")


def apply_shift(world, uid, *, only_back):
    world.job.apply(uid=uid, mode="Rewind", rewind={"group": "billing", "to": {"shift": -10}, "onlyBack": only_back})


@pytest.mark.parametrize("was_set", [False, True], ids=["added", "removed"])
@pytest.mark.parametrize(
    ("spec_is_in", "phase"), [("ledger", "AlreadyCompleted"), ("key", "AlreadyCompleted"), ("audit log", "Refused")]
)
async def test_a_finished_rewind_does_not_run_again_when_only_back_is_added_or_removed(
    world, was_set, spec_is_in, phase
):
    apply_shift(world, "first", only_back=was_set)
    await world.job.reconcile_until("Completed")
    if spec_is_in == "key":
        forget_spec_hashes(world)
        world.traces.lose_audit()
    if spec_is_in == "audit log":
        world.traces.texts.clear()

    apply_shift(world, "second", only_back=not was_set)
    await world.job.reconcile_until(phase)

    assert world.rewind.list_offsets() == [90, 90, 90]


@pytest.mark.parametrize("was_set", [False, True], ids=["added", "removed"])
async def test_a_cancelled_rewind_stays_cancelled_when_only_back_is_added_or_removed(world, was_set):
    apply_shift(world, "first", only_back=was_set)
    world.job.annotate(cancel="a")
    await world.job.reconcile_until("Cancelled")

    apply_shift(world, "second", only_back=not was_set)
    await world.job.reconcile_until("Cancelled")

    assert world.rewind.moves == 0
