"""Closing a primary for a switchover, and reopening it."""

from dataclasses import replace
from functools import partial
from itertools import count
from unittest.mock import patch

import pytest

from harness.simulated_engine.world import CLUSTER, SLUICE, KilledError, delay_acls
from harness.simulation.kafka.groups import Commit
from sluice.api.reasons import Reason
from sluice.api.standby import CANCEL_SWITCHOVER, SWITCHOVER_CANCELLED_BY
from sluice.archive.errors import NameTakenError
from sluice.archive.format.handovers import HandoverChains
from sluice.engine.archive.writer import ArchiveWriters
from sluice.journal import audit
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.handover.acceptance import list_unfinished_work
from sluice.plan.handover.closing import DENY_WRITE
from sluice.plan.standby.handover import HandoverStage, LossReport
from tests.support.commit_metadata import commit_of_streams
from tests.unit.engine.archive.archives import open_bucket
from tests.unit.engine.archive.handover.primaries import (
    ARCHIVE,
    REQUEST,
    cancel,
    change_handover,
    check_final_state,
    close,
    followed_primary,
    list_allowed,
    promote,
    read_handover,
    read_message,
    request_switchover,
    run_for,
    run_until,
    stop,
)
from tests.unit.engine.restore.restores import pass_time, restart_operator, story

OPEN = {"Read", "Write"}


@story
async def test_an_archive_without_a_standby_has_no_agreement(world):
    await world.settle(world.put_archive())
    assert "handover" not in world.status(ARCHIVE)
    assert not [name for name in world.bucket().objects if name.startswith("handovers/")]


@story
async def test_the_report_is_only_stored_when_it_changes(world):
    world.kafka.create_topic("plain", 1)
    world.kafka.join("jobs", ["orders"], type="share")
    async with followed_primary(world):
        first = await read_handover(world)
        assert (first.primary.blockers, first.primary.stop_clients_because) == ((), "")
        assert first.primary.defaults["cleanup.policy"] == "delete"
        assert first.primary.defaults["message.timestamp.type"] == "CreateTime"
        assert "share group jobs" in first.primary.warnings[0]
        world.kafka.produce("orders", 0, b"more")
        world.kafka.create_topic("new", 1)
        await restart_operator(world)
        await run_for(world, 40, step=10)
        assert await read_handover(world) == first
        assert world.condition(ARCHIVE) == ("True", "Ready")


@story
async def test_writes_stop_first_and_consumers_can_still_commit(world):
    async with followed_primary(world):
        world.kafka.produce("orders", 1, b"last")
        await request_switchover(world)
        await run_for(world, 5)
        assert list_allowed(world) == {"Read"}
        world.kafka.commit("billing", {("orders", 1): 3})
        await run_until(world, HandoverStage.CLOSED, 8)
        await check_final_state(world)
        assert list_allowed(world) == set()
        await world.settle(CLUSTER)
        assert world.condition(CLUSTER) == world.condition(ARCHIVE) == ("False", "SwitchingOver")
        assert world.facts[-1] == "SwitchoverAccepted"


@story
async def test_the_final_state_follows_a_change_of_streams_metadata_and_has_only_the_names_of_other_groups(world):
    world.kafka.commit("parallel", {("orders", 0): Commit(7, "done: 9")})
    async with followed_primary(world):
        for time_ms in (5000, 6000):
            commit = commit_of_streams(7, time_ms)
            world.kafka.commit("counter", {("orders", 0): commit})
            await (close(world) if time_ms == 5000 else run_for(world, 20))
            final = (await read_handover(world)).final
            (topic_id,) = final.groups["counter"]
            assert final.streams_metadata == {"counter": {topic_id: {0: commit.metadata}}}
            assert final.other_metadata == ("parallel",)


@story
async def test_a_closed_primary_remains_closed_without_further_objects(world):
    async with followed_primary(world):
        closed = await close(world)
        await restart_operator(world)
        await run_for(world, 180, step=30)
        assert await read_handover(world) == closed


@story
async def test_open_transactions_are_aborted_before_and_after_reads_are_denied(world):
    kafka = world.kafka
    async with followed_primary(world):
        kafka.produce("orders", 2, b"open", transaction=(first := kafka.begin("first")))
        await request_switchover(world)
        await run_for(world, 2)
        assert first.open
        while list_allowed(world):
            await run_for(world, 1)
        kafka.commit("billing", {("orders", 0): 9}, transaction=(second := kafka.begin("second")))
        await run_until(world, HandoverStage.CLOSED)
        assert (first.state, second.state) == ("CompleteAbort", "CompleteAbort")
        await check_final_state(world)


@story
@pytest.mark.parametrize("lacks", ["permission", "request"])
async def test_a_transaction_that_cannot_be_aborted_is_waited_for(world, lacks):
    if lacks == "request":
        world.kafka.unsupported = {"ListTransactions"}
    else:
        world.kafka.add_acl(SLUICE, "Write", "TransactionalId", "slow", permission="Deny")
    async with followed_primary(world):
        world.kafka.produce("orders", 2, b"open", transaction=(transaction := world.kafka.begin("slow")))
        await request_switchover(world)
        await run_for(world, 30, step=5)
        assert "orders-2 are replicated and their transactions have ended" in read_message(world)
        world.kafka.commit(transaction)
        await run_until(world, HandoverStage.CLOSED)
        await check_final_state(world)


@story
async def test_it_waits_for_a_broker_that_does_not_list_the_acl(world):
    async with followed_primary(world):
        late = delay_acls(world.kafka, {max(world.kafka.brokers): 10**6})
        await request_switchover(world)
        await run_for(world, 4)
        assert "hasn't confirmed the changed ACLs" in read_message(world)
        late.clear()
        await run_until(world, HandoverStage.CLOSED)


@story
@pytest.mark.parametrize("change", ["write", "commit", "topic", "partition"])
async def test_a_change_by_a_super_user_withdraws_the_final_state(world, change):
    kafka = world.kafka
    async with followed_primary(world):
        await close(world)
        await run_for(world, 20, step=10)
        {
            "write": lambda: kafka.produce("orders", 0, b"late"),
            "commit": lambda: kafka.commit("billing", {("orders", 0): 9}),
            "topic": lambda: kafka.create_topic("new", 1),
            "partition": lambda: kafka.add_partitions("orders", 4),
        }[change]()
        assert (await run_until(world, HandoverStage.CLOSING, 1)).final is None
        assert "Write" not in list_allowed(world) | list_allowed(world, "new")
        await run_until(world, HandoverStage.CLOSED, 30)
        await check_final_state(world)


@story
@pytest.mark.parametrize("cause", ["no authorizer", "allow.everyone.if.no.acl.found"])
async def test_a_cluster_that_acls_cannot_close_needs_stopped_clients(world, cause):
    world.kafka.authorizer = cause != "no authorizer"
    world.kafka.static_config["allow.everyone.if.no.acl.found"] = "true"
    async with followed_primary(world, closable=False):
        await request_switchover(world)
        assert cause in (await run_until(world, HandoverStage.REQUESTED, 1)).primary.waits_for
        await request_switchover(world, clients_stopped=True)
        for _ in range(6):
            world.kafka.produce("orders", 0, b"a forgotten producer")
            await run_for(world, 4, step=2)
            assert world.status(ARCHIVE)["handover"]["stage"] == "Closing"
        assert "last writes to topic orders" in read_message(world)
        await run_until(world, HandoverStage.CLOSED)
        await check_final_state(world)
        assert not world.acls


@story
async def test_a_request_waits_for_approvals_and_unarchived_topics(world):
    world.kafka.create_topic("empty", 1)
    world.kafka.create_topic("logs", 1)
    world.kafka.produce("logs", 0, b"line")
    world.merge(CLUSTER, {"spec": {"replayPolicy": {"approvals": 2}}})
    async with followed_primary(world, topics={"names": ["orders"]}):
        await request_switchover(world, approvers=("bob",))
        waits_for = (await run_until(world, HandoverStage.REQUESTED, 1)).primary.waits_for
        assert "require 2 approvals" in waits_for
        assert "topic logs contains records" in waits_for
        assert list_allowed(world) == OPEN
        await close(world, approvers=("bob", "eve"), left_behind=("logs",))


@story
async def test_a_request_that_is_not_renewed_closes_nothing(world):
    async with followed_primary(world):
        await request_switchover(world, time_ms=world.context.archives.read_clock_ms() - 601_000)
        assert "hasn't renewed" in (await run_until(world, HandoverStage.REQUESTED, 1)).primary.waits_for
        await request_switchover(world)
        await run_until(world, HandoverStage.CLOSING, 1)


@story
async def test_a_running_replay_delays_the_start_and_cancels_a_closing(world):
    replay = world.put("ReplayJob", "fix", {"source": {"topic": "orders"}, "target": {"topic": "copy"}})
    async with followed_primary(world):
        world.merge(replay, {"status": {"phase": "Running"}})
        await request_switchover(world)
        assert "ReplayJob ns/fix" in (await run_until(world, HandoverStage.REQUESTED, 1)).primary.waits_for
        world.merge(replay, {"status": {"phase": "Pending"}})
        await run_until(world, HandoverStage.CLOSING, 1)
        world.merge(replay, {"status": {"phase": "Running"}})
        assert "ReplayJob ns/fix" in (await run_until(world, HandoverStage.OPEN, 1)).cancelled_because
        assert list_allowed(world) == OPEN


@story
@pytest.mark.parametrize("problem", ["writer", "leader"])
async def test_clients_are_not_stopped_if_the_closing_could_not_finish(world, problem):
    async with followed_primary(world) as writer:
        if problem == "writer":
            await stop(writer)
            await pass_time(world, 130)
        else:
            world.kafka.offline.add(("orders", 1))
        await request_switchover(world)
        assert (await run_until(world, HandoverStage.REQUESTED, 1)).primary.waits_for
        assert list_allowed(world) == OPEN


@story
@pytest.mark.parametrize("name", ["orders", audit.TOPIC])
async def test_a_partition_without_a_leader_is_reported_before_anybody_requests_a_switchover(world, name):
    async with followed_primary(world):
        if name not in world.kafka.topics:
            world.kafka.create_topic(name, 1)
        world.kafka.offline.add((name, 0))
        await world.settle(ARCHIVE)
        assert f"the primary has no leader for {name}-0" in "".join((await read_handover(world)).primary.blockers)


@story
@pytest.mark.parametrize("is_switchover", [False, True])
async def test_the_writer_creates_an_early_restore_point_only_if_a_switchover_stops_the_records(world, is_switchover):
    async with followed_primary(world):
        await run_for(world, 9)  # the writer has just created a regular restore point
        world.kafka.produce("orders", 2, b"last")
        if is_switchover:
            await request_switchover(world)
        await run_for(world, 5)
        point = (await (await open_bucket(world)).catalog.find_point()).point
        assert [topic.ends[2] for topic in point.topics if topic.name == "orders"] == [int(is_switchover)]


@story
@pytest.mark.parametrize("how", ["standby", "annotation", "deletion", "lost status", "takeover"])
async def test_a_cancelled_switchover_leaves_the_acls_as_they_were(world, how):
    world.kafka.add_acl("*", "Write", "Topic", "frozen", permission="Deny")
    async with followed_primary(world):
        before = world.acls
        await close(world)
        if how == "annotation":
            world.put_archive(annotations={CANCEL_SWITCHOVER: REQUEST.id, SWITCHOVER_CANCELLED_BY: "bob"})
        elif how == "deletion":
            world.delete(ARCHIVE)
        elif how == "takeover":
            await (await open_bucket(world)).catalog.amend(NewTimeline(2, "third"))
        else:
            await cancel(world)
        if how == "lost status":
            world.merge(ARCHIVE, {"status": None})
            await restart_operator(world)
        await world.try_reconcile(ARCHIVE)
        handover = await read_handover(world)
        assert (handover.stage, handover.cancelled, handover.denied) == (HandoverStage.OPEN, REQUEST.id, ())
        assert world.acls == before
        assert "PrimaryReopened" in world.facts
        assert world.exists(ARCHIVE) == (how != "deletion")
        await world.settle(CLUSTER)
        assert world.condition(CLUSTER) == ("True", "Ready")


@story
async def test_an_administrators_own_wildcard_survives_a_reopening(world):
    world.add_acls([DENY_WRITE])
    async with followed_primary(world, closable=False):
        await close(world)
        await cancel(world)
        await run_for(world, 1)
        assert world.acls == {DENY_WRITE}


@story
async def test_only_a_new_request_is_accepted_after_a_cancellation(world):
    async with followed_primary(world):
        await close(world)
        world.put_archive(annotations={CANCEL_SWITCHOVER: REQUEST.id})
        await run_for(world, 1)
        assert world.condition(ARCHIVE) == ("True", "Ready")
        await request_switchover(world)
        await run_until(world, HandoverStage.OPEN, 1)
        world.kafka.produce("orders", 0, b"between")
        await close(world, id="second")
        await check_final_state(world)


@story
async def test_a_cancellation_that_loses_the_race_with_the_promotion_opens_nothing(world, monkeypatch):
    write = HandoverChains.write

    async def promote_first(*arguments):
        monkeypatch.setattr(HandoverChains, "write", write)
        await promote(world)
        return await write(*arguments)

    async with followed_primary(world):
        await close(world)
        world.kafka.journal.clear()
        world.put_archive(annotations={CANCEL_SWITCHOVER: REQUEST.id})
        monkeypatch.setattr(HandoverChains, "write", promote_first)
        await run_for(world, 2)
        assert (await read_handover(world)).loss == LossReport(is_closed=True)
        assert not [change for change in world.kafka.journal if change.kind == "acl"]


@story
async def test_a_promotion_that_loses_the_race_with_the_cancellation_fails(world):
    async with followed_primary(world):
        closed = await close(world)
        world.put_archive(annotations={CANCEL_SWITCHOVER: REQUEST.id})
        await run_for(world, 1)
        with pytest.raises(NameTakenError):
            await (await open_bucket(world)).handovers.write(1, replace(closed, stage=HandoverStage.PROMOTED))


@story
@pytest.mark.parametrize("cancels", [False, True])
async def test_the_operator_can_die_before_any_write(world, cancels):
    """Each round closes and reopens the cluster, and the operator dies one write later than in the last round."""

    async def run_dying_until(is_done):
        for _ in range(12):
            await pass_time(world, 6.137)  # never together with the writer, whose new tasks would die too
            try:
                await world.settle(ARCHIVE)
            except KilledError:
                world.lives = None
                await restart_operator(world)
                if cancels and (await read_handover(world)).request:
                    return False
            else:
                if is_done(await read_handover(world)):
                    return True
        raise AssertionError(read_message(world))

    async with followed_primary(world):
        before = world.acls
        for lives in count():
            world.kafka.produce("orders", 0, b"open", transaction=world.kafka.begin("shop"))
            await request_switchover(world, id=f"round-{lives}")
            # The fence comes before each write to Kafka or to the agreement, and the writer doesn't use it.
            world.lives = lives
            world.context.fence = partial(world.kubernetes.before_write, None)
            world.kubernetes.before_write = world.kafka.before_request = world.kafka.after_write = None
            if await run_dying_until(lambda handover: handover.final):
                await check_final_state(world)
                assert list_allowed(world) == set()
            await cancel(world)
            await run_dying_until(lambda handover: not handover.denied)
            assert world.acls == before
            if world.lives is not None:
                break
        assert lives > 10


@pytest.mark.parametrize(
    ("phase", "blocks", "cancels"),
    [
        ("Searching", True, False),
        ("Compacting", True, True),
        ("ValuesErased", False, False),
        ("Expiring", False, False),
    ],
)
def test_only_an_erasure_that_still_changes_its_topic_prevents_a_switchover(phase, blocks, cancels):
    erasure = {"kind": "Erasure", "metadata": {"namespace": "ns", "name": "ann"}, "status": {"phase": phase}}
    assert [bool(list_unfinished_work([erasure], is_closing=each)) for each in (False, True)] == [blocks, cancels]


@story
async def test_acls_are_not_trusted_with_iam(world):
    await world.settle(world.put_archive())
    await change_handover(world, standbys={"west-id": "kafka/west"}, standby_ids={"west-id": "4e57635c7f"})
    world.log_in_by_iam()
    await run_for(world, 1)
    assert "IAM" in (await read_handover(world)).primary.stop_clients_because


@story
async def test_a_primary_whose_archive_fails_before_its_report_blocks_a_switchover(world):
    refusal = KafkaRefusedError(Reason.KAFKA_REFUSED, "create ACLs: not authorized")
    async with followed_primary(world):
        with patch.object(ArchiveWriters, "__call__", side_effect=refusal):
            await world.try_reconcile(ARCHIVE)
        assert "a request to the primary has failed" in str((await read_handover(world)).primary.blockers)
        await run_for(world, 1)
        assert not (await read_handover(world)).primary.blockers
