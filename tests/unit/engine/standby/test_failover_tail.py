"""A failover beside an open transaction appends the committed records behind it, and moves no group back."""

import re
from contextlib import suppress
from datetime import UTC, datetime, timedelta

import pytest

from harness.simulated_engine.world import CLUSTER, KilledError
from harness.simulation.kubernetes.errors import ApiError
from sluice.api.standby import PromotionMode
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.position.restore_stall_reason import RestoreNote
from sluice.plan.replay.progress import CommittedPosition
from sluice.plan.standby.handover import PromotionRequest
from sluice.plan.standby.record import ApprovedPromotion
from sluice.plan.standby.tail import watch_tail
from tests.unit.engine.archive.archives import open_bucket
from tests.unit.engine.restore.restores import (
    advance,
    pass_time,
    read_restore,
    read_unconsumed,
    restart_operator,
    story,
)
from tests.unit.engine.standby.click_counter import (
    CHANGELOG,
    archive_without_point,
    count_behind_a_transaction,
    count_click,
    fail_over,
    finish_counting,
    read_values,
    start_counting_standby,
)
from tests.unit.engine.standby.promotions import keep_pods_from_starting
from tests.unit.engine.standby.standbys import (
    archive_primary,
    change_restore_from,
    check_copy,
    find_topic_id,
    follow,
    promote,
    read_handover,
    read_standby,
)


def check_result(world):
    assert read_values(world.kafka, "orders", 1) == ["c 0", "c 1", "behind"]
    assert read_values(world.kafka, CHANGELOG) == ["1", "2", "3", "4"]
    assert read_unconsumed(world.kafka, "counter") == {("clicks", 0): []}
    assert "incomplete" not in read_standby(world)


@story
async def test_the_tail_arrives_only_with_the_failover_and_no_group_goes_back(world):
    primary, _ = await count_behind_a_transaction(world)
    assert read_values(world.kafka, "orders", 1) == ["c 0", "c 1"]

    result = await fail_over(world)

    check_result(world)
    assert not result.get("warnings")
    # The open transaction may still commit, so it has to be among the previous primary's stranded offsets.
    assert (await read_handover(world)).copied[find_topic_id(primary, "orders")][1] == 2


@story
async def test_a_transaction_without_records_behind_it_needs_no_workers(world):
    primary = await start_counting_standby(world)
    primary.produce("orders", 1, b"open", transaction=primary.begin("flink", timeout_ms=900_000))
    primary.commit("billing", {("orders", 1): 3})  # it reads uncommitted records
    count_click(primary)
    await follow(world)

    promote(world, "Failover")

    assert (await advance(world, 1, workers=False))["phase"] == "Completed"
    assert (finish_counting(world.kafka), read_unconsumed(world.kafka, "billing")["orders", 1]) == (2, [])


@story
async def test_a_transaction_that_commits_after_the_last_point_is_copied_and_state_still_matches(world):
    primary, transaction = await count_behind_a_transaction(world)
    primary.commit(transaction)
    count_click(primary)
    primary.offline.add(("orders", 2))
    await archive_without_point(world)

    await fail_over(world)

    assert read_values(world.kafka, CHANGELOG) == ["1", "2", "3", "4"]
    assert read_values(world.kafka, "orders", 1) == ["c 0", "c 1", "behind"]
    assert finish_counting(world.kafka) == 5


@story
async def test_a_cancelled_failover_fills_the_topics_again_that_have_passed_the_transaction(world):
    primary, transaction = await count_behind_a_transaction(world)
    promote(world, "Failover")
    await advance(world, 2)
    assert (read_restore(world)["phase"], read_values(world.kafka, "orders", 1)[-1]) == ("Running", "behind")

    change_restore_from(world, promote=None)
    primary.commit(transaction)
    await follow(world)
    await follow(world)

    check_copy(world)


@story
async def test_a_switchover_that_replaces_the_failover_does_not_close_the_primary_for_topics_with_a_tail(world):
    await count_behind_a_transaction(world)
    promote(world, "Failover")
    await advance(world, 2)

    promote(world)
    await world.reconcile(CLUSTER)

    assert (await read_handover(world)).request is None


@story
async def test_a_failover_gives_up_a_tail_after_two_minutes_without_progress_and_no_group_skips_input(world):
    await count_behind_a_transaction(world)
    promote(world, "Failover")
    await advance(world, 2, workers=False)
    keep_pods_from_starting(world)
    await pass_time(world, 100)

    waiting = await advance(world, 1, workers=False)

    assert f"haven't reached topics {CHANGELOG}, orders yet" in waiting["message"]
    assert "ImagePullBackOff" in waiting["message"]
    assert world.condition(CLUSTER) == ("False", "Promoting")
    await pass_time(world, 20)
    result = await advance(world, 1, workers=False)
    assert (result["phase"], result["standby"]["incomplete"]) == ("Completed", [CHANGELOG, "orders"])
    assert "gave up the records behind an open transaction" in result["warnings"][0]
    assert finish_counting(world.kafka) == 4
    assert (await read_handover(world)).incomplete == (CHANGELOG, "orders")


@story
async def test_a_failover_gives_up_a_tail_whose_workers_kubernetes_rejects(world):
    await count_behind_a_transaction(world)
    (job,) = world.find_keys("Job")
    promote(world, "Failover")
    await advance(world, 1, workers=False)

    def reject_job(request):
        if request.key == job and request.verb != "delete":
            raise ApiError(403, "Forbidden", "exceeded quota")

    world.kubernetes.before_write = reject_job
    assert "exceeded quota" in (await advance(world, 1, workers=False))["message"]
    await pass_time(world, 120)

    assert (await advance(world, 1, workers=False))["standby"]["incomplete"] == [CHANGELOG, "orders"]


@story
async def test_an_opening_gives_up_a_tail_too(world):
    await count_behind_a_transaction(world)
    world.merge(CLUSTER, {"spec": {"restoreFrom": None}})
    await advance(world, 3, workers=False)
    await pass_time(world, 120)

    result = await advance(world, 1, workers=False)

    assert (result["phase"], finish_counting(world.kafka)) == ("Abandoned", 4)
    assert f"In topics {CHANGELOG}, orders, earlier records may be missing" in result["message"]


@story
async def test_a_changed_request_gives_the_tail_its_two_minutes_again(world):
    await count_behind_a_transaction(world)
    promote(world, "Failover")
    await advance(world, 2, workers=False)
    await pass_time(world, 600)

    promote(world, "Failover", reason="INC-2")

    assert (await advance(world))["phase"] == "Completed"
    check_result(world)


def test_any_progress_of_the_workers_starts_the_two_minutes_again():
    request = PromotionRequest(id="plan", mode=PromotionMode.FAILOVER, kafka_id="west", cluster="ns/west", time_ms=0)
    promotion = ApprovedPromotion(request=request, approval=None, commit=5, last_commit=5, tail_commit=5)
    start = datetime(2026, 1, 1, tzinfo=UTC)
    later = start + timedelta(minutes=2)

    def is_overdue(offset, commit):
        place = TopicPartition("orders", 0)
        before = watch_tail(None, promotion, {place: CommittedPosition(offset=7, note=RestoreNote(commit=4))}, start)
        after = {place: CommittedPosition(offset=offset, note=RestoreNote(commit=commit))}
        return watch_tail(before, promotion, after, later).is_overdue(later)

    assert [is_overdue(7, 4), is_overdue(8, 4), is_overdue(7, 5)] == [True, False, False]


@story
async def test_a_leaderless_partition_offers_the_entry_of_its_own_topic_and_not_that_of_a_topic_with_a_tail(world):
    world.kafka.create_topic("mails", 1)
    await count_behind_a_transaction(world)
    promote(world, "Failover")
    await advance(world, 1, workers=False)
    world.kafka.offline.add(("mails", 0))

    message = (await advance(world, 1, workers=False))["message"]

    assert re.findall(r'"topics/[^"]*"', message) == ['"topics/mails"']
    change_restore_from(world, allowMissing=["topics/mails"])
    assert (await advance(world))["standby"]["incomplete"] == ["mails"]
    assert read_values(world.kafka, "orders", 1)[-1] == "behind"


@story
async def test_the_entries_for_single_topics_give_up_a_tail_without_waiting(world):
    primary, _ = await count_behind_a_transaction(world)
    primary.commit("billing", {("orders", 1): 4})
    await follow(world)
    promote(world, "Failover")
    await advance(world, 2, workers=False)

    change_restore_from(world, allowMissing=[f"topics/{CHANGELOG}", "topics/orders"])

    assert (await advance(world, workers=False))["standby"]["incomplete"] == [CHANGELOG, "orders"]
    assert read_unconsumed(world.kafka, "billing")["orders", 1] == []


@story
async def test_a_changed_request_continues_after_the_tail(world):
    primary, transaction = await count_behind_a_transaction(world)
    promote(world, "Failover")
    await advance(world, 2)
    primary.commit(transaction)
    await archive_primary(world)

    promote(world, "Failover", reason="INC-2")

    assert (await advance(world))["phase"] == "Completed"
    check_result(world)


@story
async def test_a_damaged_tail_blocks_the_failover_until_somebody_confirms_the_loss(world):
    await count_behind_a_transaction(world)
    repository = await open_bucket(world)
    (pack,) = {chunk.pack.name for chunk in (await repository.catalog.find_point()).point.tail.chunks}
    await repository.store.delete_all([pack])
    promote(world, "Failover")
    assert (await advance(world))["missing"] == [pack]

    change_restore_from(world, allowMissing=[pack])

    assert (await advance(world))["standby"]["incomplete"] == [CHANGELOG, "orders"]


@pytest.mark.parametrize("lives", range(1, 12, 2))
@story
async def test_the_operator_may_die_during_the_last_stage(world, lives):
    await count_behind_a_transaction(world)
    promote(world, "Failover")
    world.lives = lives
    with suppress(KilledError):
        await advance(world)
    world.lives = None
    await restart_operator(world)

    assert (await advance(world))["phase"] == "Completed"
    check_result(world)
