"""Stories of an Archive, which drawn histories have found."""

import math

import pytest

from harness.simulation.history import story
from harness.simulation.missing_records import list_entries_for_newest_point
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.cluster import CLUSTER
from sluice.api.objects import Key
from sluice.plan.warnings.warning_codes import WarningCode
from tests.support.plan_warnings import texts_of


def test_a_writer_that_was_frozen_over_midnight_commits_nothing_under_the_key_of_the_day_before():
    with story("archives", 1) as simulation:
        simulation.faults.slow_uploads(seconds=25)
        simulation.clients.produce(name="orders", kind="plain", age="0s", then=12)
        simulation.clients.produce(name="orders", kind="plain", age="0s")
        simulation.faults.skip(time="2d")


def test_a_restore_beside_a_long_transaction_has_all_topics_and_moves_no_group_back():
    with story("disasters", 3) as simulation:
        simulation.clients.start_connector(then=0)
        simulation.lateness.run_transactional_job(name="orders", seconds=130, then=0)
        simulation.disasters.lose_everything(point="newest", order=0, then=60)
        restore = simulation.get_status(CLUSTER)["restore"]
        assert restore["phase"] == "Completed"
        assert not [text for text in restore["warnings"] if "open transaction" in text]
        assert simulation.kafka.topics["__connect_offsets"].partitions[0].records()


@pytest.mark.parametrize("error", ["3d", "400d"])
def test_an_archive_goes_on_and_expires_after_a_clock_that_was_ahead(error):
    with story("archives", 1) as simulation:
        simulation.clocks.run_on_wrong_clock(error=error, seconds=95)
        assert simulation.storage.keep == "3d"
        simulation.expiry.outlive_keep()


def test_a_topic_that_is_written_again_night_after_night_has_one_copy_in_the_end():
    with story("archives", 2) as simulation:
        assert not simulation.storage.is_locked
        simulation.clients.produce(name="orders", kind="plain", age="0s", then=12)
        for _ in range(2):
            simulation.expiry.replace_keys(keys="topic orders", then=12)
            simulation.expiry.pass_days(days=1)
        simulation.expiry.pass_days(days=2)
        assert len([name for name in simulation.storage.bucket.objects if name.startswith("listings/")]) == 2


def test_a_verification_that_takes_longer_than_keep_finds_a_sound_archive():
    with story("archives", 1) as simulation:
        assert simulation.storage.keep == "3d"
        simulation.clients.produce(name="orders", kind="plain", age="0s", then=12)
        simulation.expiry.pass_days(days=2)
        simulation.storage.verify(then=12)
        simulation.expiry.erase(name="orders")
        simulation.expiry.pass_days(days=4)
        assert "completionTime" not in simulation.get_status(ARCHIVE)["verification"]
        simulation.faults.heal()
        simulation.wait(20)
        assert simulation.get_condition(ARCHIVE, "Verified").get("status") == "True", simulation.get_status(ARCHIVE)


def test_an_erasure_hides_archived_records_that_an_unclean_election_has_lost():
    with story("archives", 1) as simulation:
        for then in (0, 0, 12):
            simulation.clients.produce(name="orders", kind="plain", age="0s", then=then)
        simulation.clients.elect_unclean(name="orders", batches=2, then=0)
        simulation.expiry.erase(name="orders")
        assert any(one.lost < math.inf and one.keys for one in simulation.expiry.hidden)


@pytest.mark.parametrize("new_batches", [0, 1, 3])
def test_a_replay_waits_until_the_writer_has_recorded_an_unclean_election_and_copies_no_lost_record(new_batches):
    with story("archives", 1) as simulation:
        for then in (0, 0, 12):
            simulation.clients.produce(name="orders", kind="plain", age="0s", then=then)
        simulation.faults.slow_uploads(seconds=25, then=0)
        simulation.clients.elect_unclean(name="orders", batches=2, then=0)
        for _ in range(new_batches):
            simulation.clients.produce(name="orders", kind="plain", age="0s", then=0)
        simulation.replays.replay(source="orders", span="all", option="none", skips=False, then=3)
        key = simulation.replays.all[0].key
        ready = simulation.get_condition(key)
        assert ready["reason"] == "ArchiveBehind"
        assert ready["message"].startswith("Kafka has lost records of topic orders in partition 0, for example in")
        simulation.faults.mend(then=70)
        assert simulation.get_status(key)["phase"] == "Completed"
        source, target = (simulation.clients.history.find(simulation.kafka, name) for name in ("orders", key.name))
        kept = [one.record.value for one in source.list_committed(0) if one.lost == math.inf]
        assert [one.record.value for one in target.list_committed(0)] == kept


def test_a_replay_doesnt_wait_for_the_writer_after_a_clean_election():
    with story("archives", 1) as simulation:
        simulation.clients.produce(name="orders", kind="plain", age="0s", then=12)
        simulation.faults.slow_uploads(seconds=25, then=0)
        partition = simulation.kafka.topics["orders"].partitions[0]
        partition.elect_unclean(partition.end)  # the new leader lacks nothing
        simulation.replays.replay(source="orders", span="all", option="none", skips=False, then=3)
        assert simulation.get_status(simulation.replays.all[0].key)["plan"]


def test_an_erasure_names_the_archive_of_a_deleted_archive_object():
    with story("archives", 1) as simulation:
        simulation.clients.produce(name="orders", kind="plain", age="0s", then=12)
        archive_id = simulation.get_status(ARCHIVE)["archiveId"]
        simulation.storage.delete_archive(then=5)
        simulation.expiry.erase(name="orders", then=5)
        (copy,) = simulation.get_status(Key("Erasure", "shop", "request-1"))["copies"]
        assert copy["where"] == f"archive {archive_id}"
        assert copy["why"].startswith(f"it was written by Archive {ARCHIVE.namespace}/{ARCHIVE.name}")
        assert copy["why"].endswith("apply that Archive again, and then erase the key again")
        simulation.storage.apply_archive(then=12)
        simulation.expiry.erase(name="orders", then=12)
        again = simulation.get_status(Key("Erasure", "shop", "request-2"))
        assert again["archives"][0]["hiddenAt"]
        assert not again.get("copies")


def test_a_replay_of_a_lost_kafkas_topic_ends_where_the_archive_does_and_names_the_restored_topic():
    with story("disasters", 47) as simulation:
        simulation.clients.produce(name="orders", kind="plain", age="0s")
        simulation.disasters.lose_everything(point="newest", order=1, then=0)
        simulation.edit(ARCHIVE, {"topics": {"names": ["customers"]}})
        simulation.wait(40)
        simulation.replays.replay(source="orders", span="all", option="none", skips=True, then=20)
        status = simulation.get_status(simulation.replays.all[0].key)
        assert (status["phase"], status["progress"]["records"]) == ("Completed", 4)
        assert "Kafka has a new topic orders" in texts_of(status, WarningCode.OTHER_TOPIC_LEFT_OUT)[0]


def test_a_restore_whose_positions_have_expired_ends_when_it_is_begun_again_as_its_message_says():
    with story("disasters", 59) as simulation:
        simulation.clients.produce(name="orders", kind="plain", age="0s", then=12)
        simulation.disasters.lose_everything(point="newest", order=0, then=0)
        simulation.faults.spoil_pack(how="changed", back=1, then=0)
        simulation.wait(20)
        simulation.faults.skip(time="10d")
        assert "the group's offsets expired" in simulation.get_status(CLUSTER)["restore"]["message"]


def test_an_approved_restore_outlasts_a_spoiled_pack_and_revives_no_revoked_password():
    with story("disasters", 3) as simulation:
        simulation.revocations.leak_and_revoke(then=35)
        simulation.disasters.lose_everything(point="newest", order=0, approvals=1, then=12)
        simulation.disasters.approve(name=CLUSTER.name, user="admin", then=12)
        assert simulation.get_condition(CLUSTER)["reason"] == "AwaitingApproval"
        simulation.faults.spoil_pack(how="changed", back=1)
        simulation.disasters.approve(name=CLUSTER.name, user="bob", then=35)
        assert simulation.get_status(CLUSTER)["restore"]["missing"] == list(simulation.storage.spoiled)
        simulation.faults.mend(then=45)
        assert simulation.is_ready(Key("User", "shop", "app"))
        assert simulation.revocations.is_restored()


def test_a_restore_waits_for_room_and_then_for_the_confirmation_of_a_lost_pack_and_has_all_other_records():
    with story("disasters", 3) as simulation:
        for name in ("orders", "customers", "orders"):
            simulation.clients.produce(name=name, kind="plain", age="0s", then=12)
        simulation.disasters.lose_everything(point="newest", order=0, obstacle="full disks", then=12)
        assert "the restore doesn't fit" in simulation.get_condition(CLUSTER)["message"]
        simulation.obstacles.arrange(simulation.kafka, "lost pack")
        simulation.obstacles.grow_disks(then=20)
        asked = list_entries_for_newest_point(simulation.get_status(CLUSTER)["restore"])
        assert asked == list(simulation.storage.spoiled)
        simulation.obstacles.confirm(name=CLUSTER.name)
        restore = simulation.get_status(CLUSTER)["restore"]
        assert (restore["phase"], "but without" in restore["message"]) == ("Completed", True)


def test_an_erasure_before_a_takeover_lists_the_archive_and_another_one_afterwards_reaches_it():
    with story("disasters", 3) as simulation:
        simulation.clients.produce(name="customers", kind="plain", age="0s", then=12)
        simulation.disasters.lose_everything(point="none", order=0, then=12)
        simulation.expiry.erase(name="customers")
        (copy,) = simulation.get_status(Key("Erasure", "shop", "request-1"))["copies"]
        assert (copy["where"], "here again after the archive has switched" in copy["why"]) == (str(ARCHIVE), True)
        simulation.disasters.take_over(then=70)
        simulation.expiry.check_calm()
        assert not simulation.expiry.hidden
        simulation.expiry.erase(name="customers", then=12)
        assert simulation.expiry.hidden


def approve_restore(simulation, *flags):
    return simulation.command("restore", "approve", CLUSTER.name, "-n", CLUSTER.namespace, *flags, user="bob")


def await_approval(simulation):
    """The hash of a restore's plan that needs one approval."""
    simulation.disasters.lose_everything(point="newest", order=0, approvals=1, then=12)
    restore = simulation.get_status(CLUSTER)["restore"]
    assert restore["phase"] == "AwaitingApproval"
    return restore["planHash"]


def test_the_command_approves_a_restore_only_if_it_names_its_plan():
    with story("disasters", 3) as simulation:
        plan = await_approval(simulation)
        before = simulation.get(CLUSTER)["metadata"].get("annotations")
        wrong = approve_restore(simulation, "--plan", "0123abcd")
        assert wrong.exit_code == 1
        assert f"you specified plan 0123abcd, but the current restore plan of {CLUSTER.name} is {plan}" in wrong.output
        simulation.wait(12)
        assert simulation.get(CLUSTER)["metadata"].get("annotations") == before
        assert simulation.get_status(CLUSTER)["restore"]["phase"] == "AwaitingApproval"
        simulation.disasters.allow_restore()
        right = approve_restore(simulation, "--plan", plan)
        assert (right.exit_code, f"plan {plan} is approved" in right.output) == (0, True)
        simulation.wait(40)
        assert simulation.get_status(CLUSTER)["restore"]["phase"] == "Completed"
        late = approve_restore(simulation, "--plan", plan)
        assert (late.exit_code, f"{CLUSTER.name} has no restore that is waiting for approval" in late.output) == (
            1,
            True,
        )


def test_breaking_the_glass_begins_a_restore_without_approvals_and_the_audit_log_has_the_reason():
    with story("disasters", 3) as simulation:
        await_approval(simulation)
        simulation.disasters.allow_restore()
        broken = approve_restore(simulation, "--break-glass", "no approver is awake")
        assert (broken.exit_code, "may start without approvals" in broken.output) == (0, True)
        simulation.wait(40)
        assert simulation.get_status(CLUSTER)["restore"]["phase"] == "Completed"
        (audit,) = simulation.kafka.topics["sluice-replay-audit"].partitions
        entries = [record.value for batch in audit.batches if not batch.control for record in batch.records]
        assert any(b"no approver is awake" in entry and b"bob" in entry for entry in entries)
        (event,) = [one for one in simulation.find_notices(CLUSTER) if one.reason == "GlassBroken"]
        assert (event.type, "bob used the break-glass override: no approver is awake" in event.text) == (
            "Warning",
            True,
        )
        registry = simulation.operator.parts.metrics.registry
        assert registry.get_sample_value("sluice_replay_glass_broken_total", CLUSTER._asdict()) == 1


def test_a_topic_that_waits_for_the_writers_group_keeps_its_records_until_they_are_archived():
    with story("archives", 1) as simulation:
        simulation.edit(CLUSTER, {"retention": {"classes": [{"name": "short", "keep": "2d"}]}})
        until = {"groups": [f"sluice-archive.{ARCHIVE.namespace}.{ARCHIVE.name}"], "atMost": "14d"}
        retention = {"class": "short", "untilConsumedBy": until}
        simulation.edit(Key("Topic", "shop", "orders"), {"config": None, "retention": retention})
        simulation.wait(12)
        simulation.faults.break_bucket(fault="unreachable", then=0)
        simulation.clients.produce(name="orders", kind="plain", age="0s")
        late = simulation.clients.history.find(simulation.kafka, "orders").list_committed(0)[-1]
        simulation.faults.skip(time="10d")
        assert (late.archived, late.removed) == (math.inf, math.inf)
        simulation.faults.mend(then=70)
        simulation.faults.skip(time="2h")
        assert late.archived < late.removed < math.inf


def test_a_topic_that_hasnt_changed_for_long_tells_that_a_new_archive_leaves_it_out():
    with story("archives", 1) as simulation:
        simulation.storage.delete_archive(then=5)
        simulation.expiry.limit_orders()
        simulation.faults.skip(time="15m")
        simulation.edit(ARCHIVE, {"keep": "400d"})
        simulation.storage.keep = "400d"
        simulation.wait(12)
        assert simulation.get_condition(Key("Topic", "shop", "orders"), "Archived")["status"] == "False"


def test_the_first_backup_of_vault_opens_the_archive_after_keep_and_until_an_erasure_asks_for_another():
    with story("archives", 7) as simulation:
        simulation.clients.produce(name="orders", kind="plain", age="0s", then=12)
        simulation.expiry.outlive_keep()
        (versions,) = simulation.storage.vault.versions.values()
        assert [*versions] == [1]
        simulation.clients.produce(name="orders", kind="plain", age="0s", then=12)
        simulation.expiry.erase(name="orders", then=30)
        assert [*versions] == [1, 2]
        simulation.expiry.pass_days(days=2)
        assert [*versions] == [2]
