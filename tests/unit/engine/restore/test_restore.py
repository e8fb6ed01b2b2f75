"""A new cluster gets the records, settings and groups' offsets of a restore point, once."""

import copy
import json

import pytest

from harness.simulated_engine.world import CLUSTER, KilledError
from harness.simulation.bucket import make_root_key
from harness.simulation.kafka import NewRecord
from sluice.api.base import REQUESTED_BY
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.archive.erased_keys import erase_key
from sluice.archive.repository import ArchiveRepository
from sluice.cli.replay.audit_and_report import entry_of
from sluice.engine.runtime.errors import WaitingError
from sluice.journal.audit_entries import AuditEntry, AuditFact
from sluice.plan.approval.approvers import APPROVED_BY
from tests.unit.engine.archive.archives import end_pod
from tests.unit.engine.restore.restores import (
    EXTERNAL,
    RESTORE,
    advance,
    archive_kafka,
    check_restored,
    lose_everything,
    lose_kubernetes,
    pass_time,
    read_records,
    read_restore,
    read_unconsumed,
    restart_operator,
    run_workers,
    story,
)


async def open_catalog(world):
    return (await ArchiveRepository.open(world.bucket().open(), make_root_key())).catalog


def list_warnings(world):
    return "\n".join(read_restore(world).get("warnings", ()))


@story
async def test_a_lost_cluster_comes_back_and_the_bucket_is_only_read(world):
    point = await archive_kafka(world)
    lost, objects = await lose_everything(world, RESTORE | {"parallelism": 8}), copy.deepcopy(world.bucket().objects)
    result = await advance(world)
    check_restored(world, lost)
    assert world.offsets["mail"] == {("orders", 0): 5, ("orders", 1): 0}
    assert (result["pointTime"], result["records"], result["kafkaId"]) == (point, 9, "after-cluster")
    assert "The records have new offsets" in result["message"]
    assert "transaction that spanned several partitions" in result["message"]
    assert not list_warnings(world)
    assert world.facts == ["Planned", "Started", "Completed"]
    assert world.bucket().objects == objects


@story
async def test_an_operator_that_dies_after_each_write_restores_each_record_once(world):
    await archive_kafka(world)
    lost, lives, deaths = await lose_everything(world), 1, 0
    while read_restore(world).get("phase") != "Completed":
        world.lives = lives
        try:
            await world.settle(CLUSTER)
            lives = 1
        except KilledError:
            lives, deaths = lives + 1, deaths + 1
        world.lives = None
        await restart_operator(world)
        await run_workers(world)
        assert deaths < 200
    assert deaths > 15
    check_restored(world, lost)
    assert world.facts == ["Planned", "Started", "Completed"]


@story
async def test_all_objects_wait_from_the_first_moment_to_the_end(world):
    await archive_kafka(world)
    lost = await lose_everything(world)
    keys = [
        world.put("Topic", "orders", {"partitions": 3, "config": lost.topics["orders"].config}),
        world.put("ConsumerGroup", "billing", {"topics": ["orders"], "startPosition": {"from": "Latest"}}),
        world.put("User", "shop", {"authentication": "SCRAM-SHA-512"}),
        world.put("RetentionHold", "case", {"topics": ["orders"], "reason": "a case"}),
        world.put("ReplayJob", "again", {"source": {"topic": "orders"}, "target": {"topic": "copy"}}),
    ]
    while read_restore(world).get("phase") != "Completed":
        changes = len(world.kafka.journal)
        for key in keys:
            try:
                result = await world.try_reconcile(key)
            except WaitingError as error:
                result = error
            assert getattr(result, "reason", result) is Reason.RESTORING, key
        assert len(world.kafka.journal) == changes
        assert not read_restore(world) or world.condition(CLUSTER) == ("False", "Restoring")
        await advance(world, 1)
    for key in keys[:2]:
        await world.settle(key)
        assert world.condition(key)[0] == "True"
    check_restored(world, lost)
    assert not world.status(keys[1]).get("notices")


@story
async def test_it_happens_once_for_each_kafka_even_if_kubernetes_is_lost(world):
    await archive_kafka(world)
    await lose_everything(world)
    result = await advance(world)
    world.kafka.produce("orders", 2, b"new")
    world.kafka.commit("billing", {("orders", 2): 1})
    await lose_kubernetes(world)
    world.buckets.clear()
    changes = len(world.kafka.journal)
    assert await advance(world, 1) == result
    assert len(world.kafka.journal) == changes


@story
async def test_a_restore_goes_on_if_kubernetes_is_lost_midway(world):
    await archive_kafka(world)
    lost = await lose_everything(world)
    assert (await advance(world, 2, workers=False))["phase"] == "Running"
    await lose_kubernetes(world)
    await advance(world)
    check_restored(world, lost)


@pytest.mark.parametrize("confirmation", [{}, {"allowTakeoverFrom": "cluster"}])
@story
async def test_a_half_restored_kafka_whose_cluster_lacks_restore_from_is_neither_ready_nor_archived(
    world, confirmation
):
    await archive_kafka(world)
    lost = await lose_everything(world)
    assert (await advance(world, 2, workers=False))["phase"] == "Running"
    await lose_kubernetes(world, restore=None)
    archive, topic = world.put_archive(**confirmation), world.put("Topic", "orders", {})
    assert (await world.try_reconcile(archive)).reason == ("Progressing" if confirmation else "OtherTimeline")
    changes = len(world.kafka.journal)
    for _ in range(2):
        await world.settle(CLUSTER)
        assert world.condition(CLUSTER) == ("False", "RestoreBlocked")
        assert "is only partly restored" in world.message(CLUSTER)
        assert [(await world.try_reconcile(key)).reason for key in (archive, topic)] == ["Restoring"] * 2
        await restart_operator(world)
    assert len(world.kafka.journal) == changes
    world.merge(CLUSTER, {"spec": {"restoreFrom": RESTORE}})
    await advance(world)
    check_restored(world, lost)


@story
async def test_a_refusal_to_read_the_record_of_a_restore_is_never_taken_for_a_whole_kafka(world):
    await archive_kafka(world)
    await lose_everything(world)
    assert (await advance(world, 2, workers=False))["phase"] == "Running"
    world.kafka.refuses["Fetch"] = "TOPIC_AUTHORIZATION_FAILED"
    await lose_kubernetes(world, restore=None)
    await world.settle(CLUSTER)
    del world.kafka.refuses["Fetch"]
    await world.settle(CLUSTER)
    assert world.condition(CLUSTER) == ("False", "RestoreBlocked")

    world.kafka.refuses["Fetch"] = "TOPIC_AUTHORIZATION_FAILED"
    await world.settle(CLUSTER)
    assert world.condition(CLUSTER) == ("False", "RestoreBlocked")


@story
async def test_without_a_lost_commit_the_point_before_is_restored_as_the_message_says(world):
    await archive_kafka(world)
    objects, records = world.bucket().objects, read_records(world.kafka)
    earlier = {*objects}
    world.kafka.produce("orders", 1, b"later")
    await archive_kafka(world)
    first = min(name for name in objects.keys() - earlier if name.startswith("commits/"))
    world.bucket().lose(first)
    await lose_everything(world)
    restore = await advance(world, 2)
    assert f"{first} is missing" in restore["message"]
    await lose_kubernetes(world, RESTORE | {"allowMissing": restore["missing"]})
    assert ((await advance(world))["phase"], read_records(world.kafka)) == ("Completed", records)


@pytest.mark.parametrize("kafka_id", ["another", "after-cluster"])
@story
async def test_a_kafka_that_is_lost_again_is_restored_again(world, kafka_id):
    await archive_kafka(world)
    lost = await lose_everything(world)
    await advance(world)
    await lose_everything(world, kafka={"cluster_id": kafka_id})
    await advance(world)
    check_restored(world, lost)


@pytest.mark.parametrize("has_status", [True, False])
@story
async def test_the_archived_kafka_itself_is_refused_and_its_objects_go_on(world, has_status):
    await archive_kafka(world)
    await lose_kubernetes(world, None)
    topic = world.put("Topic", "other", {})
    if has_status:
        await world.settle(CLUSTER)
    world.merge(CLUSTER, {"spec": {"restoreFrom": RESTORE}})
    if has_status:
        await world.settle(topic)
    assert (await advance(world))["phase"] == "Refused"
    assert world.condition(CLUSTER) == ("True", "Ready")
    assert "spec.restoreFrom is refused and has no effect" in world.message(CLUSTER)
    await world.settle(topic)
    assert world.topic_names == {"orders", "other"}
    world.merge(CLUSTER, {"spec": {"restoreFrom": None}})
    assert await advance(world, 1) == {}


@pytest.mark.parametrize(("kind", "phase"), [("MessagingCluster", "Completed"), ("Archive", "Refused")])
@story
async def test_an_audited_act_shows_a_kafka_in_use_unless_it_is_the_new_clusters_own(world, kind, phase):
    await archive_kafka(world)
    await lose_everything(world)
    about, entry = world.resource(world.find_keys(kind)[0]), AuditEntry(fact=AuditFact.KEYS_ROTATED, detail={})
    await world.context.audit.write(about, world.resource(CLUSTER), await world.admin(), [entry])
    assert (await advance(world))["phase"] == phase


@story
async def test_a_target_with_records_blocks_it_until_that_topic_is_deleted(world):
    await archive_kafka(world)
    lost = await lose_everything(world)
    world.kafka.create_topic("orders", 3)
    world.kafka.produce("orders", 0, b"early")
    assert (await advance(world))["phase"] == "Pending"
    assert world.condition(CLUSTER, "Stalled") == ("True", "RestoreBlocked")
    assert "topic orders has records in this Kafka" in world.message(CLUSTER)
    assert world.topic_names == {"orders"}
    world.kafka.delete_topic("orders")
    world.kafka.create_topic("orders", 4)
    assert "a different number of partitions" in (await advance(world, 1))["message"]
    world.kafka.delete_topic("orders")
    world.kafka.create_topic("orders", 3, {"message.timestamp.type": "LogAppendTime"})
    await advance(world)
    check_restored(world, lost)


@pytest.mark.parametrize(("partition", "in_transaction"), [(0, False), (2, False), (1, True)])
@story
async def test_another_writer_is_noticed_and_the_restore_can_begin_again(world, partition, in_transaction):
    await archive_kafka(world)
    lost = await lose_everything(world)
    await advance(world, 2)
    transaction = world.kafka.begin("stranger") if in_transaction else None
    world.kafka.produce("orders", partition, b"foreign", transaction=transaction)
    if transaction:
        world.kafka.commit(transaction)
    message = (await advance(world))["message"]
    assert f"another producer has written to orders-{partition}" in message
    assert "delete the restored topics and then the topic sluice-restore" in message
    for name in ("orders", "sluice-restore"):
        world.kafka.delete_topic(name)
    await advance(world)
    check_restored(world, lost)


@story
async def test_old_records_pass_a_kafka_with_strict_defaults_and_fewer_brokers(world):
    world.kafka.create_topic("history", 1, {"retention.ms": "-1", "leader.replication.throttled.replicas": "0:1"})
    world.kafka.create_topic("state", 1, {"cleanup.policy": "compact", "max.message.bytes": "3000000"})
    world.kafka.produce("history", 0, NewRecord(None, b"2013", (), 1_357_000_000_000))
    world.kafka.produce("orders", 2, NewRecord(None, b"2013", (), 1_357_000_000_000))
    world.kafka.produce("state", 0, NewRecord(b"k", b"x" * 2_000_000), NewRecord(b"gone", None))
    await archive_kafka(world)
    strict = {"log.message.timestamp.type": "LogAppendTime", "log.cleanup.policy": "compact,delete"}
    strict |= {"log.message.timestamp.before.max.ms": 1000, "log.retention.ms": 1000}
    lost = await lose_everything(world, kafka={"brokers": 1, "config": strict})
    await advance(world, 2)
    await pass_time(world, 60)
    world.kafka.clean()
    assert (await advance(world))["phase"] == "Completed"
    for topic in ("orders", "history", "state"):
        assert read_records(world.kafka, topic) == read_records(lost, topic)
    as_before = {"cleanup.policy": "delete", "message.timestamp.type": "CreateTime", "retention.ms": "604800000"}
    assert world.kafka.topics["orders"].config == as_before | {"retention.ms": "864000000", "min.insync.replicas": "1"}
    assert world.kafka.topics["history"].config == as_before | {"retention.ms": "-1"}
    assert world.kafka.topics["state"].config == as_before | lost.topics["state"].config
    assert "topics history, orders, state have fewer replicas" in list_warnings(world)
    assert "throttled replicas aren't restored for topic history" in list_warnings(world)
    assert "topic orders has records that are older than retention.ms" in list_warnings(world)


@story
async def test_the_result_names_a_topic_that_kafka_had_and_the_point_lacks(world):
    world.kafka.create_topic("payments", 1)
    await archive_kafka(world, without=["payments"])
    await lose_everything(world)
    assert (await advance(world))["phase"] == "Completed"
    assert "doesn't include 1 topic that existed in Kafka: payments." in list_warnings(world)


@story
async def test_a_refused_setting_is_told_and_a_kafka_that_would_delete_is_refused(world):
    world.kafka.set_config("orders", {"segment.ms": "60000"})
    await archive_kafka(world)
    await lose_everything(world)
    world.kafka.protected_settings = {"retention.bytes"}
    assert "rejects the topic setting retention.bytes=-1" in (await advance(world))["message"]
    assert not world.topic_names
    world.kafka.protected_settings = {"segment.ms"}
    assert (await advance(world))["warnings"] == ["this Kafka cluster rejects segment.ms '60000' for topic orders"]
    assert world.kafka.topics["orders"].config == {"retention.ms": "864000000", "min.insync.replicas": "2"}


@story
async def test_an_older_point_needs_a_confirmation_that_names_the_newest(world):
    older, expected = await archive_kafka(world), read_records(world.kafka)
    unconsumed = read_unconsumed(world.kafka, "billing")
    world.kafka.produce("orders", 1, b"mistake")
    world.kafka.commit("billing", {("orders", 1): 3})
    world.kafka.create_topic("later")
    newest = await archive_kafka(world)
    await lose_everything(world, RESTORE | {"time": "2020-01-01T00:00:00Z"})
    assert "has no restore point at or before 2020" in (await advance(world))["message"]
    for confirmation in (None, older):
        world.merge(CLUSTER, {"spec": {"restoreFrom": {"time": older, "allowOlderThan": confirmation}}})
        assert f'set spec.restoreFrom.allowOlderThan: "{newest}"' in (await advance(world, 2))["message"]
        assert world.condition(CLUSTER, "Stalled") == ("True", "RestoreBlocked")
        assert not world.topic_names
    world.merge(CLUSTER, {"spec": {"restoreFrom": {"allowOlderThan": newest}}})
    assert (await advance(world))["pointTime"] == older
    assert (read_records(world.kafka), read_unconsumed(world.kafka, "billing")) == (expected, unconsumed)
    assert "the archive contains 1 offset of topic orders after the restore point" in list_warnings(world)
    previous = next(id_ for id_, name in (await open_catalog(world)).head.names.items() if name == "orders")
    assert f"from {older} onward, replay them" in list_warnings(world)
    assert f"source.archive.topicId: {previous} for orders" in list_warnings(world)
    assert "doesn't restore topic later" in list_warnings(world)


@story
async def test_it_waits_for_approvals_which_the_audit_log_gets(world):
    await archive_kafka(world)
    lost = await lose_everything(world, replayPolicy={"approvals": 1}, annotations={REQUESTED_BY: "ann"})

    def approve(user, plan):
        record = json.dumps([{"user": user, "planHash": plan, "at": "2026-11-24T00:00:00Z"}])
        world.merge(CLUSTER, {"metadata": {"annotations": {APPROVED_BY: record}}})

    plan = (await advance(world, 2))["planHash"]
    assert (
        f"kubectl sluice restore approve demo -n kafka (or set the annotation sluice.dev/approve: {plan} with "
        "kubectl annotate --field-manager=sluice-cli)" in world.message(CLUSTER)
    )
    for user, named in (("ann", plan), ("bob", "another")):
        approve(user, named)
        await advance(world, 1)
        assert (world.condition(CLUSTER), world.topic_names) == (("False", "AwaitingApproval"), set())
    approve("bob", plan)
    await advance(world)
    check_restored(world, lost)
    facts = [(fact["fact"], fact.get("by") or fact.get("requestedBy")) for fact in world.read_facts()]
    assert facts == [("Planned", "ann"), ("Approved", "bob"), ("Started", "ann"), ("Completed", None)]
    assert entry_of(world.read_facts()[0]).text.startswith("ann requested a restore of 1 topic and 2 groups as of 20")
    assert [fact.label for fact in entry_of(world.read_facts()[0]).plan] == [
        "Archive commit",
        "Archive id",
        "Kafka cluster id",
    ]


@story
async def test_a_rehearsal_keeps_its_plan_while_the_archive_goes_on(world):
    await archive_kafka(world)
    live = await lose_everything(world, replayPolicy={"approvals": 1})
    world.put_archive(clusterRef={"name": "live"})
    before, new = await advance(world, 2), world.kafka
    world.network.add("a:1", live)
    world.kafka = live
    await archive_kafka(world)
    world.network.add("a:1", new)
    world.kafka = new
    assert (await advance(world, 1))["planHash"] == before["planHash"]
    assert "this restore is a rehearsal" in list_warnings(world)


@story
async def test_a_rehearsal_that_has_waited_gets_the_point_of_a_time_that_is_set_later(world):
    async def archive_live_kafka():
        world.network.add("a:1", live)
        world.kafka = live
        point = await archive_kafka(world)
        world.network.add("a:1", new)
        world.kafka = new
        return point

    first = await archive_kafka(world)
    live = await lose_everything(world, replayPolicy={"approvals": 1})
    world.put_archive(clusterRef={"name": "live"})
    await advance(world, 2)
    new = world.kafka
    second, third = await archive_live_kafka(), await archive_live_kafka()
    world.merge(CLUSTER, {"spec": {"restoreFrom": {"time": first}}})
    assert (await advance(world, 1))["pointTime"] == first
    world.merge(CLUSTER, {"spec": {"restoreFrom": {"time": second}}})
    assert f'allowOlderThan: "{third}"' in (await advance(world, 1))["message"]
    await archive_live_kafka()
    world.merge(CLUSTER, {"spec": {"restoreFrom": {"allowOlderThan": third}}})
    assert (await advance(world, 1))["pointTime"] == second


@story
async def test_a_rehearsal_is_held_to_the_archived_clusters_residency_and_approvals(world):
    await archive_kafka(world)
    lost = await lose_everything(world, regions=["us"])
    live = {"external": {"bootstrapServers": ["live:1"]}, "replayPolicy": {"approvals": 1}}
    world.put("MessagingCluster", "live", EXTERNAL | live, namespace=CLUSTER.namespace)
    world.merge(Key("MessagingCluster", CLUSTER.namespace, "live"), {"status": {"clusterId": lost.cluster_id}})
    world.put_archive(clusterRef={"name": "live"})
    world.put("Topic", "orders", {"clusterRef": {"name": "live", "namespace": CLUSTER.namespace}, "residency": ["eu"]})
    assert "records of topic orders must stay within eu" in (await advance(world))["message"]
    world.merge(CLUSTER, {"spec": {"regions": ["eu"]}})
    assert ((await advance(world))["phase"], world.topic_names) == ("AwaitingApproval", set())


@story
async def test_a_restore_warns_that_groups_repeat_records_of_an_at_most_once_topic(world):
    await archive_kafka(world)
    await lose_everything(world)
    world.put("Topic", "orders", {"delivery": "AtMostOnce"})
    warnings = (await advance(world, 2, workers=False))["warnings"]
    assert any(
        "topic orders has delivery: AtMostOnce, but the restore resets consumer groups" in one for one in warnings
    )


@story
async def test_its_start_is_audited_before_any_record_is_copied(world):
    await archive_kafka(world)
    await lose_everything(world)
    assert (await advance(world, 2, workers=False))["phase"] == "Running"
    assert world.facts == ["Planned", "Started"]


@pytest.mark.parametrize("has_new_point", [False, True])
@story
async def test_the_archive_goes_on_and_serves_a_second_disaster_without_the_erased_key(world, has_new_point):
    world.kafka.produce("orders", 2, NewRecord(b"ann", b"secret"), NewRecord(b"bob", b"kept"))
    await archive_kafka(world)
    catalog = (await ArchiveRepository.open(world.bucket().open(), make_root_key())).catalog
    await catalog.amend(erase_key("an-erasure", b"ann", {at: p.offset for at, p in catalog.head.positions.items()}))
    await lose_everything(world)
    await advance(world)
    (archive,) = world.find_keys("Archive")
    await pass_time(world, 60)
    await world.settle(archive)
    assert (world.status(archive)["timeline"], len(world.find_keys("Job"))) == (2, 1)
    if has_new_point:
        world.kafka.produce("orders", 1, b"later")
        world.kafka.commit("mail", {("orders", 0): 6})
        await archive_kafka(world)
    lost = await lose_everything(world)
    await advance(world)
    check_restored(world, lost)
    assert [key for key, *_ in read_records(world.kafka)[2]] == [b"bob"]
    assert world.facts.count("Completed") == 1 + has_new_point
    await pass_time(world, 60)
    await world.settle(archive)
    assert world.status(archive)["timeline"] == 3


@story
async def test_a_group_with_members_holds_up_the_end(world):
    await archive_kafka(world)
    lost = await lose_everything(world)
    await advance(world, 2)
    world.kafka.join("mail", ["orders"])
    assert "if group mail has members, stop them" in (await advance(world, 2))["message"]
    assert world.kafka.topics["orders"].config["retention.ms"] == "-1"
    world.kafka.leave("mail")
    await advance(world)
    check_restored(world, lost)


@story
async def test_failed_workers_are_told_and_go_on_when_their_job_is_deleted(world):
    await archive_kafka(world)
    lost = await lose_everything(world)
    await advance(world, 2, workers=False)
    world.kafka.set_config("orders", {"cleanup.policy": "compact"})
    (job,) = world.find_keys("Job")
    assert f"delete Job {job.name}" in (await advance(world, 2))["message"]
    assert "ReplayJob" not in world.message(CLUSTER)
    world.kafka.set_config("orders", {"cleanup.policy": "delete"})
    world.delete(job)
    await advance(world)
    check_restored(world, lost)


@story
async def test_the_status_tells_what_workers_wait_for_in_vain_until_they_advance(world):
    await archive_kafka(world)
    await lose_everything(world)
    await advance(world, 2, workers=False)
    end_pod(world, *world.kubernetes.peek_all("Job"), 14, {"code": "GAVE_UP", "error": "the store doesn't answer"})
    assert (await advance(world, 5, workers=False))["message"].endswith("are retrying: the store doesn't answer")
    assert "are retrying" not in (await advance(world))["message"]


@story
async def test_the_status_reports_a_failed_worker_until_it_advances(world):
    await archive_kafka(world)
    await lose_everything(world)
    await advance(world, 2, workers=False)
    end_pod(world, *world.kubernetes.peek_all("Job"), 1, {"code": "UNEXPECTED", "error": "a bug"})
    assert (await advance(world, 5, workers=False))["message"].endswith("reported: a bug")
    assert "a bug" not in (await advance(world))["message"]


@story
async def test_a_restore_without_its_bucket_can_be_abandoned_and_never_begins_again(world):
    await archive_kafka(world)
    lost = await lose_everything(world)
    await advance(world, 2, workers=False)
    buckets = dict(world.buckets)
    world.buckets.clear()
    await restart_operator(world)
    assert "remove spec.restoreFrom to keep the records" in (await advance(world, 1, workers=False))["message"]
    world.put("MessagingCluster", CLUSTER.name, EXTERNAL, namespace=CLUSTER.namespace)
    topic = world.put("Topic", "other", {})
    assert (await world.try_reconcile(topic)).reason is Reason.RESTORING
    assert "was abandoned at 0 %" in (await advance(world, 1))["message"]
    assert world.kafka.topics["orders"].config == lost.topics["orders"].config
    assert (world.facts[-1], world.find_keys("Job")) == ("Cancelled", [])
    await world.settle(topic)
    world.buckets |= buckets
    await lose_kubernetes(world)
    assert (await advance(world))["phase"] == "Abandoned"


@story
async def test_a_lost_answer_after_each_write_to_kafka_only_delays_it(world):
    await archive_kafka(world)
    lost, reasons = await lose_everything(world), set()

    def lose_answer(_):
        nonlocal left
        if (left := left - 1) == 0:
            raise ConnectionResetError

    for writes in range(1, 100):
        left, world.kafka.after_write = writes % 20, lose_answer
        await world.settle(CLUSTER)
        world.kafka.after_write = None
        reasons.add(world.condition(CLUSTER)[1])
        if "Ready" in reasons:
            break
        await run_workers(world)
    assert reasons == {"Restoring", "KafkaUnreachable", "Ready"}
    check_restored(world, lost)


@story
async def test_lost_positions_stop_it(world):
    await archive_kafka(world)
    await lose_everything(world)
    await advance(world, 2)
    world.kafka.delete_group(next(name for name in world.kafka.groups if name.startswith("sluice-restore-")))
    assert "it could restore records twice" in (await advance(world))["message"]
    assert sum(map(len, read_records(world.kafka))) == 9


@story
async def test_a_thousand_topics(world):
    for number in range(1000):
        world.kafka.create_topic(f"topic-{number}")
        world.kafka.produce(f"topic-{number}", 0, b"%d" % number)
    await archive_kafka(world)
    lost = await lose_everything(world)
    assert (await advance(world))["records"] == 1009
    assert all(read_records(world.kafka, name) == read_records(lost, name) for name in ("topic-0", "topic-999"))
