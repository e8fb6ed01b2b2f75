"""Objects from Git or from a backup, applied to a restored cluster."""

from datetime import UTC, datetime

import pytest

from harness.simulated_engine.world import CLUSTER
from harness.simulation.kafka.batches import NewRecord
from sluice.api.keys import REVOKE_ANNOTATION
from sluice.manifests.metadata import decode_secret
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.hold.deny_acls import cluster_deny_acls, topic_deny_acls
from sluice.plan.restore.frozen_plan import RestoredTopic, RestorePlan
from sluice.plan.restore.previous_topic_ids import TopicLifetime, find_other_ids
from sluice.plan.restore.revocation_and_hold_acls import choose_acls, find_revocations
from sluice.plan.user.login_names import LastRevocation, last_revocation_acl, login_acl, revocation_acl
from sluice.plan.user.tokens import cutoff_acl, subject_owner_acl
from tests.unit.engine.restore.reconciling import reconcile_often
from tests.unit.engine.restore.restores import (
    EXTERNAL,
    RESTORE,
    advance,
    archive_kafka,
    lose_everything,
    pass_time,
    read_records,
    read_unconsumed,
    run_workers,
    story,
)
from tests.unit.engine.window.windows import create_copy

REPLAY = {"source": {"topic": "orders"}, "target": {"topic": "copy"}}


async def start_replay(world, spec=REPLAY):
    world.kafka.create_topic("copy", 3)
    await world.settle(CLUSTER)
    await reconcile_often(world, key := world.put("ReplayJob", "copy", spec))
    assert world.status(key)["phase"] == "Running"
    return key


@story
async def test_a_completed_replay_doesnt_run_again_and_the_audit_log_has_lost_nothing(world):
    key = await start_replay(world)
    await run_workers(world)
    await reconcile_often(world, key)
    await archive_kafka(world)
    facts, lost = world.facts, await lose_everything(world)
    count = sum(len(records) for name in ("orders", "copy") for records in read_records(lost, name))
    assert (await advance(world))["records"] == count, "those of ledger and audit log don't count"
    await reconcile_often(world, world.put("ReplayJob", "copy", REPLAY))
    assert world.status(key)["phase"] == "AlreadyCompleted"
    assert read_records(world.kafka, "copy") == read_records(lost, "copy")
    for _ in range(2):
        await pass_time(world, 3600)
        await world.settle(CLUSTER)
    assert world.facts == ["Planned", "Started", *facts, "Completed", "AlreadyCompleted"]


async def restore_with_completed_replay(world, spec=REPLAY):
    key = await start_replay(world, spec)
    await run_workers(world)
    await reconcile_often(world, key)
    assert world.status(key)["phase"] == "Completed"
    await archive_kafka(world)
    await lose_everything(world)


@story
async def test_the_end_can_be_repeated_after_the_ledger_was_updated(world):
    await restore_with_completed_replay(world)
    await advance(world, 2)
    world.kafka.join("mail", ["orders"])
    await advance(world, 2)
    ledger = read_records(world.kafka, "sluice-replay-ledger")
    world.kafka.leave("mail")
    assert (await advance(world))["phase"] == "Completed", world.message(CLUSTER)
    assert read_records(world.kafka, "sluice-replay-ledger") == ledger


@story
async def test_a_replay_into_a_topic_that_was_just_restored_takes_no_worker_for_a_live_writer(world):
    world.kafka.create_topic("copy", 3)
    world.kafka.produce("copy", 0, b"recent")
    await archive_kafka(world)
    await lose_everything(world)
    await advance(world)
    await reconcile_often(world, key := world.put("ReplayJob", "copy", REPLAY))
    assert world.status(key)["phase"] == "Running", world.message(key)


@story
async def test_later_replays_know_of_those_before_the_restore(world):
    await restore_with_completed_replay(world)
    await advance(world)
    await pass_time(world, 3600)
    changed = REPLAY | {"source": {"topic": "orders", "range": {"partitions": [0, 1]}}}
    await reconcile_often(world, key := world.put("ReplayJob", "copy", changed))
    assert world.status(key)["phase"] == "Refused"
    assert "Sluice can't determine how far that run got" in world.message(key)
    await reconcile_often(world, key := world.put("ReplayJob", "other", REPLAY | {"dryRun": True}))
    assert "ReplayJob ns/copy may have copied" in "".join(world.status(key)["plan"]["warnings"])


@story
async def test_a_redrive_has_to_accept_the_dead_letters_that_were_sent_before_the_restore(world):
    redrive = {"format": "Connect", "topics": [{"origin": "orders", "target": "copy"}]}
    spec = {"mode": "Redrive", "source": {"topic": "dead", "range": {"from": {"at": "Waiting"}}}, "redrive": redrive}
    spec["provenance"] = "Headers"
    origin = [("__connect.errors.topic", b"orders"), ("__connect.errors.partition", b"0")]
    world.kafka.create_topic("dead", 1)
    world.kafka.produce("dead", 0, *[NewRecord(value=b"sent", headers=origin)] * 2)
    await restore_with_completed_replay(world, spec)
    await advance(world)
    await pass_time(world, 3600)
    world.kafka.produce("dead", 0, NewRecord(value=b"waiting", headers=origin))
    await reconcile_often(world, key := world.put("ReplayJob", "refused", spec))
    assert "ReplayJob ns/copy had already sent or given up" in world.message(key)
    await reconcile_often(world, key := world.put("ReplayJob", "next", spec | {"accept": ["WaitingAgain"]}))
    await run_workers(world)
    await reconcile_often(world, key)
    assert "it ran with the accepted risk WaitingAgain" in world.message(key)
    await reconcile_often(world, key := world.put("ReplayJob", "third", spec))
    assert "all dead letters were already sent or given up" in world.message(key)


@story
async def test_objects_that_go_with_their_clusters_namespace_take_nothing_from_the_last_point(world):
    world.merge(CLUSTER, {"spec": {"keys": {}}})
    await world.settle(CLUSTER)
    specs = {
        ("Topic", "doomed"): {"deletionPolicy": "Delete"},
        ("Topic", "former"): {"deletionPolicy": "Delete", "deletionWindow": "30d"},
        ("ConsumerGroup", "billing"): {"topics": ["orders"], "deletionPolicy": "Delete", "allowRemovalOf": "billing"},
        ("User", "shop"): {"authentication": "SCRAM-SHA-512", "acls": []},
    }
    keys = [world.put(*which, spec, namespace=CLUSTER.namespace) for which, spec in specs.items()]
    for key in keys:
        await reconcile_often(world, key)
    world.delete(keys[1])
    await reconcile_often(world, keys.pop(1))
    await reconcile_often(world, window := world.find_keys("DeletedTopic")[0])

    def read_kafka():
        settings = {name: dict(topic.config) for name, topic in world.kafka.topics.items()}
        return settings, set(world.acls), read_unconsumed(world.kafka, "billing")

    before, going = read_kafka(), {"name": CLUSTER.namespace, "deletionTimestamp": "2027-01-01T00:00:00Z"}
    world.kubernetes.runs_controllers = False  # the cluster goes last
    world.kubernetes.put({"kind": "Namespace", "metadata": going})
    for key in (*keys, window):
        world.delete(key)
        assert world.exists(key), "it has a finalizer"
        await world.settle(key)
        assert not world.exists(key)
    assert read_kafka() == before


@story
async def test_a_completed_replay_doesnt_run_again_in_a_cluster_of_another_name(world):
    await restore_with_completed_replay(world)
    await advance(world)
    await pass_time(world, 3600)
    await world.settle(world.put("MessagingCluster", "new", EXTERNAL, namespace=CLUSTER.namespace))
    spec = REPLAY | {"clusterRef": {"name": "new", "namespace": CLUSTER.namespace}}
    await reconcile_often(world, key := world.put("ReplayJob", "copy", spec))
    assert (world.status(key)["phase"], world.find_keys("Job")) == ("Refused", [])
    assert "Sluice can't determine how far that run got" in world.message(key)


@story
async def test_previous_offsets_in_provenance_headers_arent_taken_for_new_records(world):
    await restore_with_completed_replay(world, marked := REPLAY | {"provenance": "Headers"})
    await advance(world)
    await pass_time(world, 3600)
    world.kafka.produce("orders", 0, b"new, at a former offset")
    await reconcile_often(world, key := world.put("ReplayJob", "more", marked | {"skipPresent": {"by": "Provenance"}}))
    assert world.status(key)["phase"] == "Refused"
    assert "topic orders was restored from an archive after a replay copied it" in world.message(key)


@story
async def test_a_replay_that_was_completed_after_an_older_point_is_refused(world):
    key, older = await start_replay(world), await archive_kafka(world)
    await run_workers(world)
    await reconcile_often(world, key)
    await lose_everything(world, RESTORE | {"time": older, "allowOlderThan": await archive_kafka(world)})
    assert (await advance(world))["phase"] == "Completed"
    await reconcile_often(world, world.put("ReplayJob", "copy", REPLAY))
    assert "after the restore point" in world.message(key)
    assert (world.find_keys("Job"), read_records(world.kafka, "copy")) == ([], [[], [], []])


async def restore_and_archive_again(world):
    """Restore the newest point, let the Archive go on with the new Kafka, and return the time of that point."""
    point = await archive_kafka(world)
    await lose_everything(world)
    await advance(world)
    await pass_time(world, 3600)
    await reconcile_often(world, key := world.put_archive())
    assert world.status(key)["kafkaId"] == world.kafka.cluster_id, world.message(key)
    for job in world.find_keys("Job"):
        world.delete(job, force=True)
    return point


async def restore_older_point(world, older):
    await lose_everything(world, RESTORE | {"time": older, "allowOlderThan": await archive_kafka(world)})
    assert (await advance(world))["phase"] == "Completed", world.message(CLUSTER)


@story
async def test_a_completed_replay_counts_for_a_point_from_before_an_earlier_restore(world):
    key = await start_replay(world)
    await run_workers(world)
    await reconcile_often(world, key)
    copied = read_records(world.kafka, "copy")
    await restore_older_point(world, await restore_and_archive_again(world))
    await reconcile_often(world, world.put("ReplayJob", "copy", REPLAY))
    assert world.status(key)["phase"] == "AlreadyCompleted", world.message(key)
    assert read_records(world.kafka, "copy") == copied
    await reconcile_often(world, key := world.put("ReplayJob", "other", REPLAY | {"dryRun": True}))
    assert "ReplayJob ns/copy may have copied" in "".join(world.status(key)["plan"]["warnings"])


@pytest.mark.parametrize(("completes", "why"), [(True, "after the restore point"), (False, "was in progress")])
@story
async def test_a_replay_between_two_restores_of_one_point_ends_with_the_reason(world, completes, why):
    world.kafka.create_topic("copy", 3)
    older = await restore_and_archive_again(world)
    await reconcile_often(world, key := world.put("ReplayJob", "copy", REPLAY))
    if completes:
        await run_workers(world)
        await reconcile_often(world, key)
    await restore_older_point(world, older)
    await reconcile_often(world, world.put("ReplayJob", "copy", REPLAY))
    assert why in world.message(key)
    assert (world.find_keys("Job"), read_records(world.kafka, "copy")) == ([], [[], [], []])


@story
async def test_a_hold_with_its_status_follows_its_topic_to_a_point_from_before_an_earlier_restore(world):
    older = await restore_and_archive_again(world)
    await reconcile_often(world, key := world.put("RetentionHold", "case", {"topics": ["orders"], "reason": "a case"}))
    backup = world.get(key)
    await restore_older_point(world, older)
    create_copy(world, backup)
    world.deliver(key)
    await reconcile_often(world, key)
    assert world.condition(key) == ("True", "Watched"), world.message(key)


def test_a_topic_that_was_created_again_isnt_taken_for_a_restored_one():
    timelines = [NewTimeline(1, "a"), NewTimeline(2, "b", 5), NewTimeline(3, "c", 25), NewTimeline(4, "taken over")]
    lifetimes = [
        TopicLifetime(1, 9, 1, "orders", "first"),
        TopicLifetime(10, 19, 1, "orders", "created again"),
        TopicLifetime(20, 29, 2, "orders", "restored"),
        TopicLifetime(30, 39, 2, "orders", "created after the restore"),
        TopicLifetime(40, 49, 3, "orders", "restored twice"),
        TopicLifetime(50, 59, 4, "orders", "unrelated"),
    ]
    other_ids = find_other_ids(lifetimes, timelines)
    assert other_ids["first"] == ("restored", "restored twice")
    assert other_ids["created again"] == other_ids["created after the restore"] == other_ids["unrelated"] == ()
    assert other_ids["restored"] == ("first", "restored twice")


@story
async def test_an_unfinished_replay_ends_with_the_reason(world):
    key = await start_replay(world)
    await archive_kafka(world)
    await lose_everything(world)
    await advance(world)
    assert not [name for name in world.kafka.groups if name.startswith("sluice-replay-")]
    await reconcile_often(world, world.put("ReplayJob", "copy", REPLAY))
    assert (world.status(key)["phase"], world.find_keys("Job")) == ("Failed", [])
    assert "was in progress when its cluster was lost" in world.message(key)


@story
async def test_a_group_reports_no_loss_and_an_old_snapshot_rewinds_nothing(world):
    spec = {"topics": ["orders"], "startPosition": {"from": "Latest"}, "snapshots": {"every": "1h"}}
    await world.settle(CLUSTER)
    await reconcile_often(world, key := world.put("ConsumerGroup", "billing", spec))
    backup = world.status(key)
    await archive_kafka(world)
    lost = await lose_everything(world)
    await advance(world)
    for status in ({}, backup):
        world.merge(world.put("ConsumerGroup", "billing", spec), {"status": status})
        await reconcile_often(world, key)
        assert not world.status(key).get("notices")
        assert "lastLoss" not in world.status(key)["snapshots"]
    rewind = {"group": "billing", "to": {"snapshot": backup["snapshots"]["kept"][0]}}
    job = world.put("ReplayJob", "back", {"mode": "Rewind", "rewind": rewind}, creationTimestamp=world.now.isoformat())
    await reconcile_often(world, job)
    assert world.status(job)["phase"] == "Refused"
    assert read_unconsumed(world.kafka, "billing") == read_unconsumed(lost, "billing")


@pytest.mark.parametrize("with_status", [False, True])
@story
async def test_a_revoked_password_stays_revoked_when_an_older_backup_comes_back(world, with_status):
    world.merge(CLUSTER, {"spec": {"keys": {}}})
    await world.settle(CLUSTER)
    await reconcile_often(world, key := world.put("User", "shop", {"authentication": "SCRAM-SHA-512"}))
    (secret_key,) = world.find_keys("Secret", "ns")
    user, secret = world.get(key), world.get(secret_key)
    world.merge(key, {"metadata": {"annotations": {REVOKE_ANNOTATION: "1 leaked"}}})
    await reconcile_often(world, key)
    await archive_kafka(world)
    await lose_everything(world)
    assert (await advance(world))["phase"] == "Completed"
    user["metadata"]["uid"] = "from-the-backup"
    world.store(user if with_status else {**user, "status": {}})
    world.kubernetes.put(secret)
    await reconcile_often(world, key)
    assert world.condition(key) == ("True", "Ready"), world.message(key)
    leaked, present = decode_secret(secret), decode_secret(world.get(secret_key))
    assert not any(world.kafka.accepts(name, leaked["password"]) for name in world.kafka.credentials)
    assert world.kafka.accepts(present["username"], present["password"])


@story
async def test_a_hold_from_after_an_older_point_keeps_its_records(world):
    older, hold = await archive_kafka(world), {"topics": ["orders"], "reason": "a case"}
    await world.settle(CLUSTER)
    await reconcile_often(world, key := world.put("RetentionHold", "case", hold))
    lost = await lose_everything(world, RESTORE | {"time": older, "allowOlderThan": await archive_kafka(world)})
    assert "topic orders is under a retention hold" in "".join((await advance(world))["warnings"])
    await pass_time(world, 30 * 86_400)
    world.kafka.clean()
    assert read_records(world.kafka) == read_records(lost)
    await reconcile_often(world, world.put("RetentionHold", "case", hold))
    assert world.condition(key) == ("True", "Watched")


@story
async def test_a_hold_with_its_status_follows_the_restored_topic(world):
    await world.settle(CLUSTER)
    await reconcile_often(world, key := world.put("RetentionHold", "case", {"topics": ["orders"], "reason": "a case"}))
    backup = world.get(key)
    await archive_kafka(world)
    await lose_everything(world)
    await advance(world)
    create_copy(world, backup)
    world.deliver(key)
    await reconcile_often(world, key)
    assert world.condition(key) == ("True", "Watched"), world.message(key)
    world.kafka.delete_records("orders", 0, 1)
    await reconcile_often(world, key)
    assert "records were deleted in Kafka despite the hold" in world.message(key)
    world.kafka.delete_topic("orders")
    world.kafka.create_topic("orders")
    await reconcile_often(world, key)
    assert "topic orders was deleted in Kafka despite the hold" in world.message(key)


@story
async def test_a_topic_that_comes_back_from_its_deletion_window_is_told(world):
    await world.settle(CLUSTER)
    spec = {"partitions": 3, "deletionPolicy": "Delete", "deletionWindow": "30d"}
    await reconcile_often(world, key := world.put("Topic", "former", spec))
    world.delete(key)
    await reconcile_often(world, key)
    await reconcile_often(world, world.find_keys("DeletedTopic")[0])
    await archive_kafka(world)
    await lose_everything(world)
    assert "topic former was due to be deleted after a deletion window" in "".join((await advance(world))["warnings"])


def test_sluices_own_brokers_get_revocations_and_holds_but_no_valid_login():
    last, audited = LastRevocation(5, "shop~00000001"), LastRevocation(9, "mail~00000002")
    kept = {revocation_acl("shop"), last_revocation_acl("shop", last), cutoff_acl("sa", 7)}
    granting = {login_acl("shop", last.successor), subject_owner_acl("sa", "shop")}
    held = RestoredTopic(name="orders", source_id="id", replicas=1, config={"cleanup.policy": ""}, starts=[0], ends=[0])
    plan = RestorePlan(
        archive_id="archive",
        kafka_id="kafka",
        commit=1,
        newest_commit=1,
        point_ms=0,
        parallelism=1,
        topics=[held],
        groups={},
        acls=sorted(kept | granting),
        missing=0,
        warnings=[],
    )
    fact = {"userName": "mail", "login": audited.successor, "at": datetime.fromtimestamp(9, UTC).isoformat()}
    revoked = find_revocations(plan, [fact])
    added = {revocation_acl("mail"), last_revocation_acl("mail", audited)}
    assert choose_acls(plan, revoked, external=False) == kept | added | topic_deny_acls("orders") | cluster_deny_acls()
    assert choose_acls(plan, revoked, external=True) == set()
