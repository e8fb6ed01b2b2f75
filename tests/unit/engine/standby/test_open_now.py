"""With ``openNow``, a standby whose own Kafka cluster works always opens, and reports what it is missing."""

import asyncio
import json
from contextlib import suppress
from unittest.mock import patch

import pytest

from harness.simulated_engine.world import CLUSTER, KilledError, edit_replies
from sluice.api.base import REQUESTED_BY
from sluice.api.restore import RestoreStatus
from sluice.archive.erased_keys import erase_key
from sluice.archive.errors import KeyManagerUnreachableError
from sluice.archive.format.chain import commit_name
from sluice.archive.format.handovers import HandoverChains, handover_name
from sluice.engine.standby import forced_end
from sluice.journal import ledger
from sluice.kafka.errors import KafkaUnreachableError
from sluice.manifests.names import OFFSET_MAP_TOPIC
from sluice.plan.approval.approvers import GLASS_BROKEN_BY
from sluice.plan.archive.amendments import ArchiveExpiry, NewTimeline
from sluice.plan.archive.commits import PartitionId
from sluice.plan.browse.standby_view import summarise_standby
from sluice.plan.standby.handover import PrimaryReport
from tests.unit.engine.archive.archives import open_bucket
from tests.unit.engine.restore.restores import (
    advance,
    pass_time,
    read_records,
    read_restore,
    read_unconsumed,
    restart_operator,
    run_workers,
    story,
)
from tests.unit.engine.standby.click_counter import (
    CHANGELOG,
    archive_without_point,
    count_behind_a_transaction,
    count_click,
    finish_counting,
    read_values,
    start_counting_standby,
)
from tests.unit.engine.standby.promotions import approve, keep_pods_from_starting, reach_closed_primary
from tests.unit.engine.standby.standbys import (
    archive_primary,
    change_handover,
    change_restore_from,
    check_copy,
    find_topic_id,
    follow,
    promote,
    read_handover,
    read_standby,
    start_standby,
)


def request_open_now(world, mode="Failover"):
    promote(world, mode, openNow=f"{read_standby(world)['id']}/INC-1")


async def wait_a_minute(world):
    """Let the minute pass without any worker, and return the result."""
    await advance(world, 1, workers=False)
    await pass_time(world, 60)
    return await advance(world, 1, workers=False)


async def open_now(world):
    request_open_now(world)
    result = await wait_a_minute(world)
    assert (result["phase"], result["standby"]["promotion"]) == ("Completed", "Failover"), result
    assert world.condition(CLUSTER) == ("True", "Ready")
    assert not world.find_keys("Job")
    assert set(world.deleted_topics) <= {OFFSET_MAP_TOPIC}
    return result


async def is_promotion_in_bucket(world):
    handover = await read_handover(world)
    return handover.promoted == world.kafka.cluster_id and handover.copied is not None


def list_client_topics(result):
    return [name for name in result["standby"].get("incomplete", []) if not name.startswith("sluice-")]


def list_job_ids(world):
    return [job["metadata"]["uid"] for job in world.kubernetes.peek_all("Job")]


async def archive_one_more(world):
    world.primary.produce("orders", 2, b"last")
    world.primary.commit("billing", {("orders", 2): 1})
    await archive_primary(world)


@story
async def test_a_standby_that_has_everything_opens_immediately_with_the_result_of_a_failover(world):
    primary = await start_standby(world)
    request_open_now(world)

    result = await advance(world, 1, workers=False)

    assert (result["phase"], result["standby"]["state"], result.get("warnings", [])) == ("Completed", "Promoted", [])
    assert "incomplete" not in result["standby"]
    check_copy(world)
    assert world.kafka.topics["orders"].config == primary.topics["orders"].config
    assert await is_promotion_in_bucket(world)
    await world.settle(*world.find_keys("Archive"))
    assert (await open_bucket(world)).catalog.amendments.timelines[-1].kafka_id == world.kafka.cluster_id


@story
async def test_running_workers_are_not_replaced_during_their_minute_even_for_a_new_topic(world):
    primary = await start_standby(world)
    jobs = list_job_ids(world)
    primary.create_topic("new", 1)
    primary.produce("new", 0, b"n1")
    await archive_one_more(world)
    request_open_now(world)

    assert "within a minute" in (await advance(world, 3))["message"]

    assert (list_job_ids(world), world.condition(CLUSTER)) == (jobs, ("False", "Promoting"))
    result = await wait_a_minute(world)
    assert list_client_topics(result) == ["new"]
    assert "opened before it had a copy of topic new" in result["warnings"][0]
    assert read_records(world.kafka) == read_records(primary)
    assert read_unconsumed(world.kafka, "billing") == read_unconsumed(primary, "billing")


@story
async def test_a_request_that_waits_for_its_approval_does_not_replace_the_workers_for_a_late_topic(world):
    primary = await start_standby(world, annotations={REQUESTED_BY: "ann"})
    await change_handover(world, primary=PrimaryReport(approvals=1))
    jobs = list_job_ids(world)
    primary.create_topic("new", 1)
    primary.produce("new", 0, b"n1")
    await archive_without_point(world)
    request_open_now(world)

    assert (await wait_a_minute(world))["phase"] == "AwaitingApproval"

    assert list_job_ids(world) == jobs
    approve(world, "bob")
    assert (await advance(world, 2, workers=False))["phase"] == "Running", "the minute starts with the approval"
    assert list_client_topics(await wait_a_minute(world)) == ["new"]


@story
async def test_without_workers_only_the_topics_that_are_behind_are_incomplete_and_no_group_skips_a_record(world):
    primary = await start_counting_standby(world)
    count_click(primary)
    await follow(world)
    complete_until = read_standby(world)["completeUntil"]
    count_click(primary)
    await archive_primary(world)

    result = await open_now(world)

    assert list_client_topics(result) == ["clicks", CHANGELOG]
    assert (result["standby"]["completeUntil"], finish_counting(world.kafka)) == (complete_until, 2)
    assert (await read_handover(world)).copied[find_topic_id(primary, "clicks")] == {0: 2}


@story
async def test_the_result_offers_a_replay_of_missing_input_but_not_of_state_that_would_then_be_counted_twice(world):
    primary = await start_counting_standby(world)
    count_click(primary)
    await archive_primary(world)

    of_input, of_state = (await open_now(world))["warnings"]

    assert "records of topic clicks. A ReplayJob" in of_input
    assert (CHANGELOG in of_state, "don't replay" in of_state) == (True, True)


@story
async def test_state_that_is_archived_after_the_last_restore_point_gets_the_warning_of_a_plain_failover(world):
    primary = await start_counting_standby(world)
    count_click(primary)
    await archive_without_point(world)
    await run_workers(world)

    result = await open_now(world)

    assert f"the archive has later records of topic {CHANGELOG}" in "".join(result["warnings"])
    assert (list_client_topics(result), finish_counting(world.kafka)) == ([], 2)


@story
async def test_a_group_does_not_pass_input_whose_state_is_archived_but_was_not_copied(world):
    primary = await start_counting_standby(world)
    count_click(primary)
    await archive_without_point(world)
    await run_workers(world)  # they copy the click, but state only up to a restore point
    await archive_primary(world)

    result = await open_now(world)

    assert (list_client_topics(result), finish_counting(world.kafka)) == ([CHANGELOG], 2)


@story
async def test_a_standby_that_lacks_only_commits_without_records_is_complete_and_gets_the_newest_offsets(world):
    primary = await start_standby(world)
    primary.commit("mail", {("orders", 1): 2})
    await archive_primary(world)

    result = await open_now(world)

    assert "incomplete" not in result["standby"]
    check_copy(world)


@story
async def test_the_primarys_last_settings_apply_although_the_standby_has_not_followed_them(world):
    primary = await start_standby(world)
    primary.topics["orders"].config["retention.ms"] = "-1"
    await archive_primary(world)

    await open_now(world)

    assert world.kafka.topics["orders"].config["retention.ms"] == "-1"


@pytest.mark.parametrize("is_in_last_stage", [False, True])
@story
async def test_a_tail_is_left_out_and_the_groups_match_the_state_without_it(world, is_in_last_stage):
    await count_behind_a_transaction(world)
    if is_in_last_stage:
        promote(world, "Failover")
        await advance(world, 2, workers=False)

    result = await open_now(world)

    assert (list_client_topics(result), finish_counting(world.kafka)) == ([CHANGELOG, "orders"], 4)


@story
async def test_a_failover_in_its_last_stage_keeps_the_tail_that_its_workers_append_within_the_minute(world):
    await count_behind_a_transaction(world)
    promote(world, "Failover")
    await advance(world, 2, workers=False)
    request_open_now(world)

    result = await advance(world, 2)

    assert (result["phase"], list_client_topics(result)) == ("Completed", [])
    assert read_values(world.kafka, CHANGELOG) == ["1", "2", "3", "4"]
    assert read_unconsumed(world.kafka, "counter") == {("clicks", 0): []}


@story
async def test_a_topic_that_is_being_filled_opens_as_it_is(world):
    primary = await start_standby(world)
    primary.create_topic("huge", 1)
    primary.produce("huge", 0, b"one", b"two")
    primary.commit("reader", {("huge", 0): 1})
    await archive_primary(world)
    await advance(world, 1, workers=False)

    assert list_client_topics(await open_now(world)) == ["huge"]
    assert world.kafka.groups["reader"].offsets == {("huge", 0): 0}


async def hang(*_):
    await asyncio.Event().wait()


def seal_vault(world):
    def refuse(_):
        raise KeyManagerUnreachableError("Vault is sealed. Unseal it")

    world.context.archives.make_root_key = refuse


def delete_object(world, kind, name):
    world.delete(next(key for key in world.find_keys(kind) if key.name == name), force=True)


LOSSES = {
    "unreachable bucket": lambda world: setattr(world.bucket(), "unreachable", True),
    "hanging bucket": lambda world: setattr(world.bucket(), "before", hang),
    "emptied bucket": lambda world: world.bucket().objects.clear(),
    "sealed Vault": seal_vault,
    "deleted Archive": lambda world: delete_object(world, "Archive", "main"),
    "deleted root key": lambda world: delete_object(world, "Secret", "archive-root"),
}


@pytest.mark.parametrize("loss", LOSSES)
@story
async def test_without_its_archive_a_standby_opens_and_says_how_to_close_the_primary_and_to_archive_again(world, loss):
    primary = await start_standby(world)
    await restart_operator(world)
    LOSSES[loss](world)

    result = await open_now(world)

    check_copy(world)
    assert world.kafka.topics["orders"].config == primary.topics["orders"].config
    assert list_client_topics(result) == ["orders"]
    assert "Repeat recent Erasures and revocations here, and apply all RetentionHolds" in result["warnings"][-1]
    assert f"written after {result['standby']['groupsTime']} may be missing" in result["message"]
    previous = result["standby"]["previousPrimary"]
    assert (previous["state"], "close it yourself" in previous["message"]) == ("MayBeOpen", True)
    assert f"spec.allowTakeoverFrom: {primary.cluster_id}" in previous["message"]


@pytest.mark.parametrize("loss", ["sealed Vault", "deleted Archive", "deleted root key"])
@story
async def test_an_operator_that_still_has_the_keys_closes_the_primary(world, loss):
    await start_standby(world)
    LOSSES[loss](world)
    await pass_time(world, 600)

    result = await open_now(world)

    assert await is_promotion_in_bucket(world)
    assert list_client_topics(result) == []
    assert "couldn't follow its archive" in result["warnings"][-1]


@story
async def test_a_rehearsal_on_an_unreadable_copy_of_the_bucket_does_not_close_the_real_primary(world):
    await start_standby(world)
    world.merge(*world.find_keys("Archive"), {"spec": {"storage": {"url": "s3://copy/archive"}}})

    await open_now(world)

    assert (await read_handover(world)).stage == "Open"


@story
async def test_when_the_bucket_returns_the_advice_remains_and_leads_to_a_continued_archive(world):
    primary = await start_standby(world)
    world.bucket().unreachable = True
    await open_now(world)
    world.bucket().unreachable = False
    (archive,) = world.find_keys("Archive")
    assert (await world.try_reconcile(archive)).reason == "OtherTimeline"
    await world.settle(CLUSTER)
    message = read_standby(world)["previousPrimary"]["message"]
    assert ("close it yourself" in message, f"allowTakeoverFrom: {primary.cluster_id}" in message) == (True, True)

    world.merge(archive, {"spec": {"allowTakeoverFrom": primary.cluster_id}})
    await world.settle(archive)
    await world.settle(CLUSTER)

    assert (await open_bucket(world)).catalog.amendments.timelines[-1].kafka_id == world.kafka.cluster_id
    message = read_standby(world)["previousPrimary"]["message"]
    assert ("close it yourself" in message, "allowTakeoverFrom" in message) == (True, False)


@pytest.mark.parametrize("is_own", [True, False])
@story
async def test_a_restore_point_in_a_new_bucket_counts_if_it_is_one_of_this_cluster(world, is_own):
    await start_standby(world)
    world.bucket().unreachable = True
    result = await open_now(world)
    kafka_id = result["kafkaId"] if is_own else "north"
    status = {"archiveId": "new", "kafkaId": kafka_id, "restorePoint": result["completionTime"]}

    world.merge(*world.find_keys("Archive"), {"status": status})
    await world.settle(CLUSTER)

    assert read_standby(world)["hasRestorePoint"] == is_own
    assert "close it yourself" in world.message(CLUSTER)


@story
async def test_without_the_bucket_the_offsets_of_idle_groups_do_not_expire_just_after_the_failover(world):
    await start_standby(world)
    await pass_time(world, 6 * 86_400)
    world.bucket().unreachable = True
    await open_now(world)

    await pass_time(world, 2 * 86_400)
    world.kafka.expire_offsets()

    check_copy(world)


@pytest.mark.parametrize("loss", ["unreachable bucket", "hanging bucket", "deleted Archive"])
@story
async def test_the_primarys_approvals_are_needed_without_the_archive_too(world, loss):
    await start_standby(world, annotations={REQUESTED_BY: "ann"})
    await change_handover(world, primary=PrimaryReport(approvals=1))
    await advance(world, 1)
    await restart_operator(world)
    LOSSES[loss](world)
    request_open_now(world)

    waiting = await wait_a_minute(world)

    assert world.condition(CLUSTER) == ("False", "AwaitingApproval")
    glass = {"user": "cy", "reason": "INC-1", "at": "2026-11-24T00:00:00Z", "planHash": waiting["planHash"]}
    world.merge(CLUSTER, {"metadata": {"annotations": {GLASS_BROKEN_BY: json.dumps(glass)}}})
    assert (await wait_a_minute(world))["phase"] == "Completed"
    assert world.facts.count("GlassBroken") == 1
    planned = [fact for fact in world.read_facts() if fact["fact"] == "Planned"][-1]
    assert planned["restore"].endswith(f"as of {waiting['standby']['completeUntil']}")


@story
async def test_an_unreadable_policy_of_the_same_kafka_cluster_blocks_until_it_is_corrected_as_the_message_says(world):
    await start_standby(world)
    external = {"bootstrapServers": ["kafka:9092"]}
    other = world.put("MessagingCluster", "other", {"external": external, "replayPolicy": {"approvals": "many"}})
    world.merge(other, {"status": {"clusterId": world.kafka.cluster_id}})
    request_open_now(world)

    message = (await wait_a_minute(world))["message"]

    assert ("other isn't ready" in message, "Correct that MessagingCluster first" in message) == (True, True)
    world.merge(other, {"spec": {"replayPolicy": None}})
    assert (await wait_a_minute(world))["phase"] == "Completed"


@story
async def test_the_approval_of_a_plain_failover_does_not_cover_open_now(world):
    await start_standby(world, replayPolicy={"approvals": 0}, annotations={REQUESTED_BY: "ann"})
    await change_handover(world, primary=PrimaryReport(approvals=1))
    await archive_one_more(world)
    promote(world, "Failover")
    await advance(world, 1, workers=False)
    approve(world, "bob")
    assert (await advance(world, 1, workers=False))["phase"] == "Running"

    request_open_now(world)

    assert (await wait_a_minute(world))["phase"] == "AwaitingApproval"


@pytest.mark.parametrize("is_restarted", [False, True])
@story
async def test_a_damaged_commit_does_not_keep_the_standby_from_closing_the_primary(world, is_restarted):
    await start_standby(world)
    await archive_one_more(world)
    name = commit_name((await open_bucket(world)).catalog.head.number)
    handovers = (await open_bucket(world)).handovers
    world.bucket().damage(name)
    if is_restarted:
        await restart_operator(world)

    result = await open_now(world)

    assert (await handovers.read(1)).promoted == world.kafka.cluster_id
    assert (list_client_topics(result), name in result["warnings"][-1]) == (["orders"], True)


@story
async def test_a_damaged_agreement_is_not_overwritten_because_it_may_be_another_promotion(world):
    await start_standby(world)
    await change_handover(world, primary=PrimaryReport(warnings=("new",)))
    number = (await read_handover(world)).number
    world.bucket().damage(handover_name(1, number))

    result = await open_now(world)

    assert world.bucket().read(handover_name(1, number + 1)) is None
    assert "close it yourself" in result["standby"]["previousPrimary"]["message"]


@story
async def test_a_standby_whose_restore_point_has_expired_keeps_its_groups_offsets(world):
    await start_standby(world)
    before = read_unconsumed(world.kafka, "billing")
    await archive_one_more(world)
    last = await archive_primary(world)
    await (await open_bucket(world)).catalog.amend(ArchiveExpiry(first_commit=last.number))

    result = await open_now(world)

    assert (list_client_topics(result), read_unconsumed(world.kafka, "billing")) == (["orders"], before)
    assert "has expired from the archive" in "".join(result["warnings"])
    assert await is_promotion_in_bucket(world)


@pytest.mark.parametrize("name", ["orders", OFFSET_MAP_TOPIC, ledger.TOPIC])
@story
async def test_a_partition_without_a_leader_does_not_keep_the_standby_closed(world, name):
    world.kafka.create_topic(ledger.TOPIC, 1, {"cleanup.policy": "compact"})
    await start_standby(world)
    await restart_operator(world)
    world.kafka.offline.add((name, 0))

    result = await open_now(world)

    assert name in "".join(result["warnings"])
    assert await is_promotion_in_bucket(world)


@story
async def test_a_transaction_that_a_leaderless_partition_keeps_open_delays_only_its_own_worker(world):
    await start_standby(world, {"archive": {"name": "main"}, "follow": True, "parallelism": 2})
    stuck, other = sorted(name for name in world.kafka.transactions if name.endswith(("-0", "-1")))
    epoch = world.kafka.transactions[other].epoch
    world.kafka.include(world.kafka.transactions[stuck], world.kafka.topics["orders"].partitions[0])
    world.kafka.begin_commit(world.kafka.transactions[stuck])
    world.kafka.offline.add(("orders", 0))

    result = await open_now(world)

    assert "ends the last transaction of a worker" in result["warnings"][-1]
    assert world.kafka.transactions[other].epoch > epoch


@story
async def test_full_disks_do_not_keep_the_standby_closed(world):
    await start_standby(world)
    edit_replies(
        world.kafka,
        "DescribeLogDirs",
        lambda reply, _: vars(reply.results[0]).update(total_bytes=2**40, usable_bytes=1),
    )
    await archive_one_more(world)
    await advance(world, 1, workers=False)
    assert not world.find_keys("Job")

    assert list_client_topics(await open_now(world)) == ["orders"]


@story
async def test_a_group_with_members_keeps_its_offsets_and_the_consumed_topics_are_incomplete(world):
    await start_counting_standby(world)
    world.kafka.join("billing", ["orders"])

    result = await open_now(world)

    assert "couldn't set them a last time: if group billing has members" in "".join(result["warnings"])
    assert list_client_topics(result) == ["clicks", CHANGELOG, "orders"]


@pytest.mark.parametrize("has_bucket", [True, False])
@story
async def test_a_residency_keeps_its_topic_from_being_copied_but_not_the_standby_from_opening(world, has_bucket):
    world.kafka.create_topic("ledger", 1)
    world.kafka.produce("ledger", 0, b"first")
    await start_standby(world, regions=["us-1"])
    world.primary.create_topic("secrets", 1)
    await archive_primary(world, residency={"ledger": ("eu-1",), "secrets": ("eu-1",)})
    await advance(world, 2)
    assert world.condition(CLUSTER) == ("False", "RestoreBlocked")
    await restart_operator(world)
    world.bucket().unreachable = not has_bucket

    result = await open_now(world)

    assert "secrets" not in world.kafka.topics
    assert list_client_topics(result) == (["ledger", "secrets"] if has_bucket else ["ledger", "orders"])
    assert "still contains earlier records of topic ledger, which a residency" in "".join(result["warnings"])


async def erase_first_key(world):
    ends = {PartitionId(find_topic_id(world.primary, "people"), 0): 1}
    await (await open_bucket(world)).catalog.amend(erase_key("plan", b"ann", ends))


@pytest.mark.parametrize("moment", ["before", "at the takeover"])
@story
async def test_a_topic_opens_with_an_erased_key_and_the_result_asks_to_repeat_the_erasure(world, moment):
    world.kafka.create_topic("people", 1, {"cleanup.policy": "compact"})
    world.kafka.produce("people", 0, (b"ann", b"secret"), (b"bob", b"kept"))
    await start_standby(world)
    write = HandoverChains.write

    async def erase_and_write(chains, timeline, handover):
        await erase_first_key(world)
        return await write(chains, timeline, handover)

    if moment == "before":
        await erase_first_key(world)
    else:
        promote(world, "Failover")
        with patch.object(HandoverChains, "write", erase_and_write):
            assert "remains closed" in (await advance(world, 1, workers=False))["message"]

    result = await open_now(world)

    assert (list_client_topics(result), "Repeat these Erasures" in result["message"]) == (["people"], True)
    assert read_values(world.kafka, "people") == ["secret", "kept"]
    assert await is_promotion_in_bucket(world)


@story
async def test_it_replaces_a_switchover_without_reopening_the_primary(world):
    await reach_closed_primary(world)

    assert list_client_topics(await open_now(world)) == ["orders"]

    handover = await read_handover(world)
    assert (handover.request.mode, handover.final, handover.cancelled) == ("Failover", None, "")


@pytest.mark.parametrize("how", ["agreement", "generation"])
@story
async def test_if_another_cluster_has_replaced_the_primary_the_standby_opens_as_an_independent_copy(world, how):
    await start_standby(world)
    if how == "agreement":
        await change_handover(world, taken_over_by="north")
    else:
        await (await open_bucket(world)).catalog.amend(NewTimeline(2, "north"))
    assert "open-now" not in json.dumps(await advance(world, 1, workers=False))
    request_open_now(world)

    assert "Kafka cluster north has already replaced" in (await advance(world, 1, workers=False))["message"]
    result = await wait_a_minute(world)

    assert (result["phase"], "standby" in result) == ("Abandoned", False)
    assert result["message"].startswith("Kafka cluster north had already replaced the primary")
    assert ((await read_handover(world)).stage, (await read_handover(world)).standbys) == ("Open", {})
    check_copy(world)


@story
async def test_the_status_of_the_minute_is_current_although_the_standby_stopped_following_long_ago(world):
    await start_standby(world)
    await change_handover(world, taken_over_by="north")
    await pass_time(world, 3600)
    await advance(world, 1, workers=False)
    request_open_now(world)

    result = await advance(world, 1, workers=False)

    assert "north has already replaced" in result["message"]
    # The command prints a status that it takes for outdated as a stopped operator, without the message.
    assert not summarise_standby(RestoreStatus.model_validate(result), world.now).stale


@story
async def test_a_failover_that_is_interrupted_after_its_point_of_no_return_does_not_look_cancelled(world):
    await start_standby(world)
    request_open_now(world)

    with patch.object(forced_end, "open_topics", side_effect=KafkaUnreachableError("a broker is restarting")):
        await advance(world, 1, workers=False)
        change_restore_from(world, promote=None)
        standby = (await advance(world, 1, workers=False))["standby"]

    assert (standby["state"], standby.get("promotion")) == ("Promoting", "Failover")
    assert (await advance(world, 1, workers=False))["phase"] == "Completed"


@story
async def test_a_passing_error_of_the_bucket_does_not_leave_the_primary_open(world):
    await start_standby(world)
    world.bucket().delayed_prefix = "handovers/"
    asyncio.get_running_loop().call_later(0.5, setattr, world.bucket(), "delayed_prefix", None)

    await open_now(world)

    assert await is_promotion_in_bucket(world)


@pytest.mark.parametrize(("mode", "value"), [("Switchover", "{}/INC-1"), ("Failover", "{}/INC-0")])
@story
async def test_the_confirmation_does_nothing_for_a_switchover_or_for_another_request(world, mode, value):
    await start_standby(world)
    await archive_one_more(world)
    promote(world, mode, openNow=value.format(read_standby(world)["id"]))

    result = await wait_a_minute(world)

    assert (result["phase"], "openNow has no effect" in result["message"]) == ("Running", True)


@story
async def test_the_request_can_be_cancelled_during_its_minute(world):
    await start_standby(world)
    await archive_one_more(world)
    request_open_now(world)
    await advance(world, 1, workers=False)
    await pass_time(world, 60)

    change_restore_from(world, promote=None)
    await follow(world)

    assert world.condition(CLUSTER) == ("True", "Following")
    check_copy(world)


@story
async def test_a_restart_does_not_start_the_minute_again(world):
    await start_standby(world)
    await archive_one_more(world)
    request_open_now(world)
    await advance(world, 1, workers=False)
    await pass_time(world, 60)

    await restart_operator(world)

    assert (await advance(world, 1, workers=False))["phase"] == "Completed"


async def kill_operator(world, lives):
    """Let the operator die at its next write after so many. Returns whether it has."""
    world.lives = lives
    with suppress(KilledError):
        await wait_a_minute(world)
    world.lives = None
    await restart_operator(world)
    return read_restore(world)["phase"] != "Completed"


@pytest.mark.parametrize("lives", range(0, 48, 3))
@story
async def test_the_operator_may_die_after_any_write(world, lives):
    primary = await start_counting_standby(world)
    count_click(primary)
    await archive_primary(world)
    request_open_now(world)
    await kill_operator(world, lives)

    result = await wait_a_minute(world)

    assert (list_client_topics(result), len(result["warnings"])) == (["clicks", CHANGELOG], 2)
    assert (finish_counting(world.kafka), await is_promotion_in_bucket(world)) == (1, True)
    assert world.facts.count("Completed") == 1


@pytest.mark.parametrize("lives", range(1, 48, 3))
@story
async def test_a_cancellation_after_a_crash_leaves_either_a_whole_standby_or_an_open_cluster(world, lives):
    await start_standby(world)
    await archive_one_more(world)
    request_open_now(world)
    await kill_operator(world, lives)

    change_restore_from(world, promote=None)
    result = await advance(world, 3)

    assert "orders" not in world.deleted_topics
    assert await is_promotion_in_bucket(world) == (result["phase"] == "Completed")
    if result["phase"] != "Completed":
        await follow(world)
        check_copy(world)
        assert world.kafka.topics["orders"].config["retention.ms"] == "-1"


@pytest.mark.parametrize("loss", ["unreachable bucket", "sealed Vault", "deleted Archive", "pods"])
@story
async def test_a_blocker_that_only_open_now_lifts_names_its_flag_and_its_value(world, loss):
    await start_standby(world)
    await archive_one_more(world)
    await restart_operator(world)
    LOSSES.get(loss, keep_pods_from_starting)(world)
    standby_id = read_standby(world)["id"]

    before = await wait_a_minute(world)
    promote(world, "Failover")
    blocked = await wait_a_minute(world)

    (blocker,) = before["standby"]["failoverBlockers"]
    assert ("--open-now" in blocker, f'openNow: "{standby_id}/<reason>"' in blocker) == (True, True)
    assert "open-now" not in before["message"] + before["standby"]["switchoverBlockers"][0]
    assert f"standby failover {CLUSTER.name} -n {CLUSTER.namespace} --open-now" in blocked["message"]
    assert f'spec.restoreFrom.promote.openNow: "{standby_id}/INC-1"' in blocked["message"]
    assert list_client_topics(await open_now(world)) == ["orders"]


@story
async def test_an_opening_that_waits_for_pods_says_that_open_now_would_replace_the_primary(world):
    await start_standby(world)
    await archive_one_more(world)
    keep_pods_from_starting(world)
    world.merge(CLUSTER, {"spec": {"restoreFrom": None}})

    message = (await wait_a_minute(world))["message"]

    assert "has to replace it now, put spec.restoreFrom back, and run kubectl sluice standby failover" in message


@story
async def test_a_failover_whose_workers_stand_still_without_a_known_cause_offers_open_now_after_a_minute(world):
    await start_standby(world)
    await archive_one_more(world)
    promote(world, "Failover")
    assert "open-now" not in (await advance(world, 2, workers=False))["message"]

    assert "--open-now" in (await wait_a_minute(world))["message"]


@story
async def test_if_the_bucket_rejects_the_promotion_the_result_has_the_cause_and_says_to_close_the_primary(world):
    await start_standby(world)
    world.bucket().full = True

    result = await open_now(world)

    assert list_client_topics(result) == ["orders"], "the command exits with 3 only if a topic is listed"
    assert result["warnings"][0].startswith("you have to close the previous primary, because Sluice couldn't record")
    assert "close it yourself" in result["standby"]["previousPrimary"]["message"]
