"""A failover never empties a topic. If it opens one with an erased key, it reports that until the key is erased."""

from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime
from unittest.mock import patch

import pytest

from harness.simulated_engine.world import CLUSTER, KilledError
from sluice.api.objects import Key
from sluice.archive.erased_keys import erase_key
from sluice.archive.format.handovers import HandoverChains
from sluice.engine.erasure.reconciler import ErasureReconciler
from sluice.engine.runtime.erasure_hmac import HMAC_SECRET
from sluice.engine.standby import ending
from sluice.journal.standby_record import StandbyRecords
from sluice.plan.archive.commits import PartitionId
from sluice.plan.standby.record import StandbyTopic
from sluice.plan.standby.remaining_keys import add_fingerprints, find_repeated_keys, list_remaining_keys
from tests.unit.engine.archive.archives import open_bucket
from tests.unit.engine.restore.restores import (
    advance,
    lose_kubernetes,
    pass_time,
    read_restore,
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
    start_pods,
)
from tests.unit.engine.standby.standbys import archive_primary, change_restore_from, promote, read_standby

EVERYBODY = [(b"ann", b"secret"), (b"bob", b"kept")]


def read_condition(world):
    """The message of the condition about remaining keys, or None without the condition."""
    for condition in world.status(CLUSTER)["conditions"]:
        if condition["type"] == "ErasuresComplete":
            assert (condition["status"], condition["reason"]) == ("False", "ErasedKeyRemains")
            return condition["message"]
    return None


def give_up_people(world):
    change_restore_from(world, allowMissing=["topics/people"])


async def fail_over_with_ann(world, config=COMPACTED):
    await copy_people(world, config)
    await erase(world)
    give_up_people(world)
    promote(world, "Failover")
    assert (await advance(world))["phase"] == "Completed"


async def open_without_bucket(world):
    give_up_people(world)
    await advance(world, 1, workers=False)
    world.merge(CLUSTER, {"spec": {"restoreFrom": None}})
    await advance(world, 1, workers=False)
    await pass_time(world, 60)
    assert (await advance(world, 2, workers=False))["phase"] == "Abandoned"


async def repeat_erasure(world, key, topic="people", passes=12):
    """Erase a key in the cluster that has opened, which has no Archive any more. Returns the Erasure's phase."""
    for archive in world.find_keys("Archive"):
        world.delete(archive, force=True)
    world.reconcilers["Erasure"] = ErasureReconciler(world.context)
    name = f"erasure-{len(world.find_keys('Erasure'))}"
    reference = {"name": CLUSTER.name, "namespace": CLUSTER.namespace}
    world.put_secret(CLUSTER.namespace, name, {"key": key.decode()})
    world.kubernetes.merge("Secret", CLUSTER.namespace, name, {"type": "sluice.dev/erasure-key"})
    spec = {"clusterRef": reference, "topic": topic, "secretName": name}
    erasure = world.put("Erasure", name, spec, namespace=CLUSTER.namespace, creationTimestamp=f"{world.now:%FT%TZ}")
    for _ in range(passes):
        await world.settle(erasure)
        if "result" in world.status(erasure):
            break
        world.kafka.clean()
        await pass_time(world, 8)
    await world.settle(CLUSTER)
    return world.status(erasure)["phase"]


@pytest.mark.parametrize("config", [COMPACTED, {}])
@story
async def test_a_topic_that_is_given_up_opens_with_its_records_and_the_result_says_what_to_do(world, config):
    await fail_over_with_ann(world, config)
    assert (read_values(world), "people" in world.deleted_topics) == (EVERYBODY, False)
    assert read_standby(world)["incomplete"] == ["people"]
    message = read_condition(world)
    assert "topic people may still contain an erased key" in message
    assert "Repeat these Erasures for this cluster: plan first of people" in message
    assert message in read_restore(world)["message"]
    assert message in read_restore(world)["warnings"]
    assert world.condition(CLUSTER) == ("True", "Ready")


@pytest.mark.parametrize("is_rejected", [False, True])
@story
async def test_a_topic_that_is_given_up_during_its_compaction_gets_its_own_settings_back(world, is_rejected):
    own = COMPACTED | {"min.compaction.lag.ms": "86400000"}
    await copy_people(world, own)
    await erase(world)
    await advance(world, 3)
    assert "max.compaction.lag.ms" in read_lowered(world)
    if is_rejected:
        world.kafka.protected_settings.add("min.compaction.lag.ms")
    give_up_people(world)
    promote(world, "Failover")
    assert (await advance(world))["phase"] == "Completed"
    assert (world.kafka.topics["people"].config != own) == is_rejected
    assert ("check these settings of topic people" in str(read_restore(world)["warnings"])) == is_rejected


@story
async def test_a_key_that_was_removed_in_time_is_not_listed(world):
    await copy_people(world)
    await erase(world)
    await let_kafka_clean(world, 9)
    await hide(world, b"bob", "second")
    give_up_people(world)
    promote(world, "Failover")
    await advance(world)
    assert "plan second of people" in read_condition(world)
    assert "plan first" not in read_condition(world)


@story
async def test_the_condition_outlasts_a_restart_the_spec_the_status_and_an_outage(world):
    await fail_over_with_ann(world)
    message = read_condition(world)
    await restart_operator(world)
    world.merge(CLUSTER, {"spec": {"restoreFrom": None}})
    await world.settle(CLUSTER)
    assert read_condition(world) == message
    await lose_kubernetes(world, None)
    await world.settle(CLUSTER)
    assert (read_restore(world), read_condition(world)) == ({}, message)
    for hidden in ("people", "sluice-restore"):
        world.kafka.hidden_topics = {hidden}
        await world.settle(CLUSTER)
        assert read_condition(world) == message


@story
async def test_the_condition_ends_when_each_key_was_erased_again(world):
    await copy_people(world)
    await hide(world, b"bob", "second")
    await erase(world)
    give_up_people(world)
    promote(world, "Failover")
    await advance(world)
    message = read_condition(world)
    assert await repeat_erasure(world, b"cat") == "KeyNotFound"
    assert await repeat_erasure(world, b"ann", "orders") == "KeyNotFound"
    assert read_condition(world) == message
    assert await repeat_erasure(world, b"ann") == "ValuesErased"
    assert ("plan first" in read_condition(world), "plan second" in read_condition(world)) == (False, True)
    assert await repeat_erasure(world, b"bob") == "ValuesErased"
    await restart_operator(world)
    await world.settle(CLUSTER)
    assert (read_values(world), read_condition(world)) == ([], None)


@story
async def test_an_erasure_that_is_still_running_does_not_end_the_condition(world):
    await fail_over_with_ann(world)
    assert await repeat_erasure(world, b"ann", passes=1) == "Compacting"
    assert read_condition(world)


@pytest.mark.parametrize(("retention", "phase"), [("864000000", "Expiring"), ("-1", "NotErased")])
@story
async def test_in_a_topic_that_is_not_compacted_the_records_have_to_expire(world, retention, phase):
    await fail_over_with_ann(world, {"retention.ms": retention})
    assert await repeat_erasure(world, b"ann") == phase
    assert (read_condition(world) is None) == (phase == "Expiring")


@pytest.mark.parametrize("is_created_again", [False, True])
@story
async def test_the_condition_ends_with_the_topic(world, is_created_again):
    await fail_over_with_ann(world)
    world.kafka.delete_topic("people")
    if is_created_again:
        world.kafka.create_topic("people", 1)
    await world.settle(CLUSTER)
    assert read_condition(world) is None


@story
async def test_a_restarted_operator_knows_the_key_without_the_bucket_but_nobody_can_guess_it_from_kafka(world):
    await copy_people(world)
    await erase(world)
    (erased,) = (await open_bucket(world)).catalog.amendments.erased
    await lose_bucket(world)
    await restart_operator(world)
    await open_without_bucket(world)
    assert (read_values(world), read_lowered(world)) == (EVERYBODY, set())
    assert "plan first of people" in read_condition(world)
    stored = b"".join(one.value or b"" for one in world.kafka.topics["sluice-restore"].partitions[0].records())
    assert erased.salt.hex().encode() in stored
    assert erased.digest.hex()[:16].encode() not in stored
    await repeat_erasure(world, b"cat")
    assert read_condition(world)
    await repeat_erasure(world, b"ann")
    assert read_condition(world) is None


@story
async def test_if_an_earlier_release_has_stored_no_fingerprint_the_next_erasure_of_the_topic_ends_the_condition(world):
    await copy_people(world)
    await erase(world)
    await lose_bucket(world)
    records = StandbyRecords(await world.context.clusters.admin_of(CLUSTER), lambda: None)
    record = await records.read()
    await records.write(record.with_topics(replace(record.topics["people"], erased_keys=())))
    await restart_operator(world)
    await open_without_bucket(world)
    assert read_condition(world).endswith("all recent ones of people")
    await repeat_erasure(world, b"ann")
    assert read_condition(world) is None


@story
async def test_the_loss_of_the_hmac_secret_does_not_keep_the_condition_for_ever(world):
    await fail_over_with_ann(world)
    world.delete(Key("Secret", CLUSTER.namespace, HMAC_SECRET))
    assert await repeat_erasure(world, b"ann") == "ValuesErased"
    assert read_condition(world) is None


@story
async def test_a_key_that_is_erased_after_the_last_check_of_a_promotion_gets_the_condition(world):
    await copy_people(world)
    report = ending._report_copied

    async def report_and_erase(*arguments):
        await report(*arguments)
        await hide(world)

    promote(world, "Failover")
    with patch.object(ending, "_report_copied", report_and_erase):
        assert (await advance(world))["phase"] == "Completed"
    assert (read_values(world), read_standby(world)["incomplete"]) == (EVERYBODY, ["people"])
    assert "plan first of people" in read_condition(world)


@story
async def test_a_key_that_is_erased_at_the_takeover_does_not_keep_a_topic_closed_that_was_given_up(world):
    await copy_people(world, {})
    write = HandoverChains.write

    async def erase_and_write(chains, timeline, handover):
        if handover.stage == "Promoted" and not (await open_bucket(world)).catalog.amendments.erased:
            await hide(world)
        return await write(chains, timeline, handover)

    give_up_people(world)
    promote(world, "Failover")
    with patch.object(HandoverChains, "write", erase_and_write):
        assert (await advance(world, 3, workers=False))["phase"] == "Completed"
    assert (read_values(world), bool(read_condition(world))) == (EVERYBODY, True)


@pytest.mark.parametrize("lives", range(1, 22, 4))
@story
async def test_the_operator_may_die_while_it_opens_a_topic_with_an_erased_key(world, lives):
    await copy_people(world)
    await erase(world)
    give_up_people(world)
    promote(world, "Failover")
    world.lives = lives
    with suppress(KilledError):
        await advance(world)
    world.lives = None
    await restart_operator(world)
    assert (await advance(world))["phase"] == "Completed"
    assert read_values(world) == EVERYBODY
    assert read_condition(world).count("plan first") == 1


@story
async def test_a_failover_fills_a_topic_again_once_new_workers_are_running(world):
    await copy_people(world, {})
    await erase(world)
    promote(world, "Failover")
    assert (await advance_with_pods(world))["phase"] == "Completed"
    assert (read_values(world), read_condition(world)) == ([(b"bob", b"kept")], None)
    assert "incomplete" not in read_standby(world)


@story
async def test_a_failover_keeps_the_records_of_a_topic_that_no_new_pod_could_fill_again(world):
    await copy_people(world, {})
    start_pods(world)
    await erase(world)
    promote(world, "Failover")
    assert WAITS in (await advance(world, 5))["message"]
    assert (read_values(world), world.deleted_topics) == (EVERYBODY, [])
    give_up_people(world)
    assert (await advance(world))["phase"] == "Completed"
    assert (read_values(world), bool(read_condition(world))) == (EVERYBODY, True)


@story
async def test_a_failover_does_not_replace_workers_that_have_records_left_to_copy(world):
    await copy_people(world, {})
    await erase(world)
    (job,) = world.kubernetes.peek_all("Job")
    promote(world, "Failover")
    await advance(world, 3, workers=False)
    assert [one["metadata"]["uid"] for one in world.kubernetes.peek_all("Job")] == [job["metadata"]["uid"]]


@story
async def test_an_opening_keeps_the_records_of_a_topic_that_no_new_pod_could_fill_again(world):
    await copy_people(world, {})
    await erase(world)
    world.merge(CLUSTER, {"spec": {"restoreFrom": None}})
    assert WAITS in (await advance(world, 4))["message"]
    assert (read_values(world), world.deleted_topics) == (EVERYBODY, [])


@story
async def test_a_failover_that_awaits_its_approval_does_not_fill_a_topic_again_that_it_gives_up(world):
    await copy_people(world, {})
    await erase(world)
    world.merge(CLUSTER, {"spec": {"replayPolicy": {"approvals": 1}}})
    give_up_people(world)
    promote(world, "Failover")
    assert (await advance_with_pods(world, 4))["phase"] == "AwaitingApproval"
    assert (read_values(world), world.deleted_topics) == (EVERYBODY, [])


@story
async def test_a_failover_keeps_a_topic_with_an_erased_key_that_a_residency_forbids(world):
    await copy_people(world, {})
    await hide(world)
    await archive_primary(world, residency={"people": ("eu",)})
    give_up_people(world)
    promote(world, "Failover")
    assert (await advance_with_pods(world))["phase"] == "Completed"
    assert (read_values(world), bool(read_condition(world))) == (EVERYBODY, True)


@story
async def test_a_failover_keeps_a_copy_with_an_erased_key_whose_records_the_primary_has_lost(world):
    await copy_people(world, {})
    await hide(world)
    world.primary.topics["people"].partitions[0].elect_unclean(0)
    await archive_primary(world)
    promote(world, "Failover")
    assert "because it contains records that the primary has lost" in (await advance_with_pods(world, 5))["message"]
    give_up_people(world)
    assert (await advance(world))["phase"] == "Completed"
    assert (read_values(world), bool(read_condition(world))) == (EVERYBODY, True)


@story
async def test_a_failover_without_any_worker_explains_why_it_fills_no_topic_again(world):
    await copy_people(world, {})
    world.kafka.delete_group(next(name for name in world.kafka.groups if name.startswith("sluice-restore")))
    promote(world, "Failover")
    assert "Sluice keeps the copy instead, because no worker is running" in (await advance(world, 3))["message"]
    assert (read_values(world), world.deleted_topics) == (EVERYBODY, [])


@pytest.mark.parametrize(("any_id", "left"), [(False, 2), (True, 1)])
def test_only_an_erasure_under_any_schema_id_covers_the_other_forms_of_a_key(any_id, left):
    ends = {PartitionId("source", 0): 1}
    forms = [b"\0\0\0\0\1ann", b"\0\0\0\0\2ann"]
    erased = [*(erase_key("first", form, ends) for form in forms), erase_key("second", b"bob", ends)]
    topic = StandbyTopic(
        name="people", source_id="source", target_id="target", replicas=1, config={}, erasures=0, is_journal=False
    )
    remaining = list_remaining_keys([add_fingerprints(topic, erased, b"secret", datetime.fromtimestamp(0, UTC))])
    assert len(remaining) - len(find_repeated_keys(remaining, forms[:1], b"secret", any_id=any_id)) == left
