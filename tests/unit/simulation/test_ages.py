"""An archive that is older than ``keep``. Each day that it lives, all its points and topics are compared with Kafka."""

import math
import random
from unittest.mock import AsyncMock, patch

import pytest

from harness.simulation.history import story
from harness.simulation.simulation import ViolationError
from harness.simulation.subjects.ages import erasures
from harness.simulation.subjects.ages.traffic import CUSTOMERS, DAY, HOUR, LEDGER, ORDERS
from harness.simulation.subjects.archives.storage import ARCHIVE
from sluice.archive.catalog.unreadable_chunks import UnreadableObjects
from sluice.archive.keys.keyrings import Keyrings
from sluice.archive.upkeep import reencryption
from sluice.engine.archive import expiry
from sluice.engine.archive.expired_object_deletion import DailyDeletions
from sluice.plan.archive.expiry import plan_expiry


@pytest.fixture
def jobs_that_fail_at_damage(monkeypatch):
    """A lost pack makes an Erasure's Job fail in each attempt, as it does with a replacement of leaked keys."""
    rewrite = reencryption._rewrite_topics

    async def rewrite_or_fail(repository, wanted, unreadable, progress):
        if unreadable.error is None:
            await rewrite(repository, wanted, unreadable, progress)
        if unreadable.error is not None:
            raise unreadable.error

    monkeypatch.setattr(reencryption, "_rewrite_topics", rewrite_or_fail)
    monkeypatch.setattr(erasures, "_MOST_SECONDS", math.inf)  # such an Erasure is late on purpose


def test_the_oldest_point_comes_back_after_nights_with_erasures_a_lost_pack_and_an_expiry():
    with story("ages", 1) as simulation:
        simulation.days.live(traffic=1, erase=LEDGER, fault="long transaction")
        simulation.days.live(traffic=2, erase=CUSTOMERS, fault="lost pack and a verification")
        simulation.days.live(traffic=3, erase=LEDGER, fault="writer's clock behind")
        simulation.days.live(traffic=4, chore="slow verification")
        simulation.days.live(traffic=5)
        assert simulation.archive.repository.catalog.amendments.expiry.first_commit > 1
        assert (simulation.archive.uses_vault, len(simulation.erasures.hidden)) == (True, 3)
        simulation.restores.rehearse(1, has_small_disk=True)
        assert simulation.is_ready(ARCHIVE)


def test_a_restore_outlasts_failed_workers_after_the_bucket_has_lost_an_erasure_and_a_rotation():
    with story("ages", 6) as simulation:
        simulation.days.live(traffic=1, erase=CUSTOMERS, chore="interrupted rotation")
        simulation.days.live(traffic=2, fault="restore from a backup")
        simulation.days.live(traffic=3, fault="pause", rehearsal="restore with failed workers")
        rotations = [one for one in simulation.find_notices(ARCHIVE) if one.reason == "RootKeyRotated"]
        assert (simulation.archive.uses_vault, len(rotations), len(simulation.erasures.hidden)) == (False, 2, 1)


def test_last_midnights_backup_of_vault_opens_the_archive_after_a_leaked_key_and_an_erasure():
    with story("ages", 1) as simulation:
        simulation.days.live(traffic=1)
        simulation.days.live(traffic=2, chore="leaked key")
        assert [list(versions) for versions in simulation.archive.vault.versions.values()] == [[3]]


def test_the_comparison_notices_an_expiry_that_takes_records_which_a_point_needs():
    def ignore_older_points(present, first_commit, staying, _):
        return plan_expiry(present, first_commit, staying, {})

    with patch.object(expiry, "plan_expiry", ignore_older_points), pytest.raises(ViolationError, match="within keep"):
        live_calmly(days=5)


def test_a_version_that_vault_loses_after_an_erasures_job_is_added_again():
    with story("ages", 1) as simulation:
        simulation.erasures.erase(CUSTOMERS)
        assert restore_vault_after_the_next_job(simulation) == [1, 2]


def test_a_version_that_vault_loses_under_a_hold_is_added_again_when_the_hold_ends():
    with story("ages", 1) as simulation:
        simulation.erasures.erase(CUSTOMERS)
        simulation.erasures.hold_or_release(CUSTOMERS)
        assert restore_vault_after_the_next_job(simulation) == [1]
        simulation.erasures.hold_or_release(CUSTOMERS)
        (versions,) = simulation.archive.vault.versions.values()
        assert simulation.archive.wait_until(lambda: 2 in versions, 60)


def test_the_check_of_a_restored_vault_notices_an_operator_that_forgets_to_schedule_the_destruction():
    forgetful = patch.object(Keyrings, "schedule_destruction", AsyncMock())
    promise = "a version that Vault has lost is added"
    with forgetful, pytest.raises(ViolationError, match=promise), story("ages", 1) as simulation:  # noqa: PT012
        simulation.erasures.erase(CUSTOMERS)
        restore_vault_after_the_next_job(simulation)


@pytest.mark.usefixtures("jobs_that_fail_at_damage")
def test_the_check_of_expired_objects_notices_an_operator_that_deletes_none_while_a_job_keeps_failing():
    advance = DailyDeletions.advance

    async def wait_for_success(deletions, scan, expired_at):
        erasures = scan.archive.status.erasures
        if erasures and erasures.error:
            return ""
        return await advance(deletions, scan, expired_at)

    idle = patch.object(DailyDeletions, "advance", wait_for_success)
    promise = "expired objects are deleted while ExpiredOnTime is true"
    with idle, pytest.raises(ViolationError, match=promise), story("ages", 8) as simulation:  # noqa: PT012
        make_a_job_fail_from_the_fourth_day(simulation)
        for day in (4, 5, 6, 7):
            simulation.days.live(traffic=day)


@pytest.mark.usefixtures("jobs_that_fail_at_damage")
def test_expired_objects_are_deleted_between_the_attempts_of_a_job_that_keeps_failing():
    with story("ages", 8) as simulation:
        make_a_job_fail_from_the_fourth_day(simulation)
        simulation.days.live(traffic=4)
        last_expired = f"commits/{simulation.archive.repository.catalog.first_commit - 1:020}"
        assert last_expired in simulation.archive.bucket.objects
        simulation.days.live(traffic=5)
        assert simulation.get_condition(ARCHIVE, "ErasuresComplete")["reason"] == "WorkerFailed"
        assert last_expired not in simulation.archive.bucket.objects


@pytest.mark.usefixtures("jobs_that_fail_at_damage")
def test_a_job_that_keeps_failing_copies_the_days_before_a_lost_pack_only_once():
    with story("ages", 8) as simulation:
        fail_three_times_after_copying_a_day(simulation)
        assert simulation.get_condition(ARCHIVE, "ErasuresComplete")["reason"] == "WorkerFailed"
        assert any(name.startswith("packs/") for name in simulation.archive.rewritten)


@pytest.mark.usefixtures("jobs_that_fail_at_damage")
def test_the_check_of_failing_jobs_notices_a_job_that_copies_the_same_day_in_each_attempt():
    careless = patch.object(
        reencryption, "_find_unreadable", AsyncMock(side_effect=lambda *_, **__: UnreadableObjects())
    )
    with careless, pytest.raises(ViolationError, match="adds no copies"), story("ages", 8) as simulation:
        fail_three_times_after_copying_a_day(simulation)


def test_an_erasure_finishes_although_a_pack_with_its_key_is_lost():
    with story("ages", 8) as simulation:
        erase_a_customer_of_a_lost_pack(simulation)
        simulation.edit(ARCHIVE, {"allowMissing": sorted(simulation.losses.names)})
        for day in (1, 2, 3):
            simulation.days.live(traffic=day)
        assert simulation.get_condition(ARCHIVE, "ErasuresComplete")["status"] == "True"
        assert simulation.get_status(ARCHIVE)["erasures"]["damaged"]


def restore_vault_after_the_next_job(simulation):
    """Vault loses the version that an Erasure has added. Returns the versions that Vault has afterwards."""
    archive = simulation.archive
    (versions,) = archive.vault.versions.values()
    assert archive.wait_until(lambda: 2 in versions, 60)
    simulation.days.pass_time(DAY + HOUR - simulation.now % DAY)
    assert archive.wait_until(lambda: not simulation.get_status(ARCHIVE)["erasures"].get("after"), 60)
    simulation.backups.restore()
    return sorted(versions)


def make_a_job_fail_from_the_fourth_day(simulation):
    for day in (1, 2, 3):
        simulation.days.live(traffic=day)
    erase_a_customer_of_a_lost_pack(simulation)


def fail_three_times_after_copying_a_day(simulation):
    """The Job's search of a day ends at the first erased record, so only the copying meets the lost pack."""
    archive_orders(simulation)
    simulation.days.pass_time(DAY)
    archive_orders(simulation)
    erase_a_customer_of_a_lost_pack(simulation)
    simulation.wait(15)  # for the operator to plan the Job before midnight
    for _ in range(3):
        simulation.days.pass_time(16 * HOUR)
        simulation.wait(15)


def archive_orders(simulation):
    simulation.traffic.begin_transaction()
    simulation.traffic.end_transaction("commit")
    simulation.days.pass_time(150)


def erase_a_customer_of_a_lost_pack(simulation):
    archive_orders(simulation)
    newest = simulation.traffic.list_written(ORDERS, 0)[-1].record.offset
    chance = random.Random(1)  # noqa: S311 - it has to be repeatable
    simulation.losses.lose_pack(chance, lambda place, first, end: place == (ORDERS, 0) and first <= newest < end)
    simulation.erasures.erase(ORDERS)


def live_calmly(days):
    with story("ages", 8) as simulation:
        for day in range(days):
            simulation.days.live(traffic=day)
