"""An archive that is somebody's only backup: its copies, its locks, a slow link, and a bucket with a lifecycle rule."""

import random
from dataclasses import replace
from itertools import groupby
from unittest.mock import AsyncMock, patch

import pytest

from harness.simulation.history import story
from harness.simulation.simulation import ViolationError
from harness.simulation.subjects.ages import copying
from harness.simulation.subjects.ages.copying import BucketCopy
from harness.simulation.subjects.ages.traffic import CUSTOMERS, DAY, LEDGER, ORDERS
from harness.simulation.subjects.archives.storage import ARCHIVE
from sluice.archive.catalog import missing_objects
from sluice.archive.catalog.offsets_and_chunks import Catalog
from sluice.engine.archive import read_check
from sluice.plan.archive import full_copy_schedule

UNLOCKED = 4
"""A seed with a root key in a Secret, no compaction lag, and small limits for early full copies."""
LOCKED = 2
FEW_KEYS = 13


def test_a_replica_without_a_commit_and_an_amendment_is_restored_and_then_archived_under_a_new_prefix():
    with story("ages", UNLOCKED) as simulation:
        simulation.days.live(traffic=1, erase=LEDGER)
        simulation.days.live(traffic=2, erase=CUSTOMERS)
        whole, lost = (point.commit for point in simulation.points.offered[-3:-1])
        objects = simulation.archive.list_objects()
        copy = BucketCopy(objects, created=set(objects))
        del objects[f"commits/{lost:020}"], objects[f"amendments/{2:020}"]
        usable = simulation.copies.inspect(copy)
        assert usable.commit == whole
        simulation.copies.restore(usable, gets_new_prefix=True)
        asked = " ".join(notice.text for notice in simulation.notices)
        assert f"commits-from/{lost}" in asked
        assert "lost-amendment/2" in asked


def test_a_replica_needs_no_confirmation_for_an_amendment_that_a_later_one_repeats():
    with story("ages", UNLOCKED) as simulation:
        simulation.days.live(traffic=1, erase=LEDGER)
        catalog = simulation.archive.repository.catalog
        amendments = simulation.run(catalog.refresh_amendments())
        simulation.run(catalog.shorten_amendments(amendments, amendments))
        simulation.archive.open_anew()
        simulation.points.compare()
        objects = simulation.archive.list_objects()
        copy = BucketCopy(objects, created=set(objects))
        del objects[f"amendments/{2:020}"]
        simulation.copies.restore(simulation.copies.inspect(copy))
        assert not any("lost-amendment/" in notice.text for notice in simulation.notices)


def test_a_copy_without_the_packs_from_before_a_quiet_time_is_restored_up_to_its_last_whole_point(monkeypatch):
    monkeypatch.setattr(missing_objects, "COMPLETE_IN_A_ROW", 4)
    with story("ages", UNLOCKED) as simulation:
        simulation.days.live(traffic=1)
        arrived = simulation.archive.list_objects()
        simulation.days.pass_time(150, random.Random(1))  # noqa: S311 - it has to be repeatable
        simulation.wait(120)
        simulation.archive.open_anew()
        simulation.points.compare()
        objects = simulation.archive.list_objects()
        copied = {name: data for name, data in objects.items() if name in arrived or not name.startswith("packs/")}
        usable = simulation.copies.inspect(BucketCopy(copied, created=set(objects)))
        assert usable.commit < simulation.points.offered[-1].commit - 4
        simulation.copies.restore(usable)


def test_the_guides_script_leaves_a_complete_copy_during_an_erasure_but_not_without_its_checks():
    with story("ages", UNLOCKED) as simulation:
        simulation.days.live(traffic=1, erase=LEDGER)
        simulation.days.live(traffic=2)

        def run_often():
            for seed in range(60):
                simulation.copies.check_guides_script(random.Random(seed))  # noqa: S311 - it has to be repeatable

        run_often()
        *transfers, last_check = copying.parse_loop(copying.read_copy_script())
        one_round = [command for command in transfers if command.action != "check"]
        unchecked = patch.object(copying, "parse_loop", return_value=[*one_round, last_check._replace(folders=[])])
        with unchecked, pytest.raises(ViolationError, match="a finished run of the guide's script"):
            run_often()


def test_a_restore_into_brokers_with_a_higher_default_limit_warns_of_it():
    with story("ages", FEW_KEYS) as simulation:
        simulation.days.live(traffic=1)
        simulation.restores.rehearse(0, has_small_disk=False)
        silent = patch("sluice.engine.restore.targets.warn_of_dropped_limits", return_value=[])
        with silent, pytest.raises(ViolationError, match="keeps its default limits, or the result warns"):
            simulation.restores.rehearse(0, has_small_disk=False)


def test_a_key_that_was_erased_after_the_last_whole_point_of_a_copy_does_not_return():
    with story("ages", UNLOCKED) as simulation:
        restore_a_copy_that_breaks_off_before_an_erasure(simulation)


def test_the_check_of_copies_notices_a_restore_that_ignores_erasures_together_with_the_later_commits():
    read_amendments = Catalog.amendments.fget

    def ignore_erasures(catalog):
        amendments = read_amendments(catalog)
        return amendments if catalog.first_ignored is None else replace(amendments, erased=())

    forgetful = patch.object(Catalog, "amendments", property(ignore_erasures))
    promise = "no reader gets an erased key.*a restore from a copy has"
    with forgetful, pytest.raises(ViolationError, match=promise), story("ages", UNLOCKED) as simulation:
        restore_a_copy_that_breaks_off_before_an_erasure(simulation)


def test_locked_records_outlast_a_new_archive_object_with_a_shorter_keep_and_no_lock_and_expire_afterwards():
    with story("ages", LOCKED) as simulation:
        simulation.days.live(traffic=1)
        simulation.locks.change(days=1, lock=None, replaces_object=True)
        for day in (2, 3, 4, 5):
            simulation.days.live(traffic=day)
        assert simulation.points.offered[0].time > simulation.now - 2 * DAY


def test_the_locked_objects_are_read_after_two_holds_have_left_two_ranges_of_commits_without_a_lock():
    holds = {5: LEDGER, 6: LEDGER, 8: CUSTOMERS, 9: CUSTOMERS}
    with story("ages", LOCKED) as simulation:
        for day in range(1, 11):
            if day in holds:
                simulation.erasures.hold_or_release(holds[day])
            simulation.days.live(traffic=day)
        commits = sorted(item for item in simulation.archive.bucket.objects.items() if item[0].startswith("commits/"))
        are_locked = (versions[0].locked_until / 1000 > simulation.now for _, versions in commits)
        assert [is_locked for is_locked, _ in groupby(are_locked)] == [True, False, True, False, True]


def test_a_backlog_is_archived_over_a_slow_link_and_during_slow_down():
    with story("ages", UNLOCKED) as simulation:
        chance = random.Random(1)  # noqa: S311 - it has to be repeatable
        simulation.links.send_backlog(chance)
        simulation.links.slow_down(chance)
        reader = simulation.archive.read_independently()
        archived = reader.read_contents(simulation.kafka.topics[ORDERS].id, 0)
        assert len(archived) == len(simulation.traffic.list_written(ORDERS, 0))


def test_the_check_of_a_compacted_history_notices_a_writer_without_early_full_copies():
    never = patch.object(full_copy_schedule, "is_history_long", return_value=False)
    with never, pytest.raises(ViolationError, match="reads a few times its size"):
        update_often()


def test_a_restore_reads_little_of_a_history_that_has_outgrown_its_data():
    assert update_often() < 40_000


def test_workers_with_room_for_few_keys_leave_out_superseded_records():
    with story("ages", FEW_KEYS) as simulation:
        simulation.days.live(traffic=1)
        simulation.restores.rehearse(0, has_small_disk=False)
        assert simulation.restores.has_few_keys


def test_a_lifecycle_rule_is_noticed_although_erasures_have_rewritten_the_oldest_records():
    with story("ages", UNLOCKED) as simulation:
        simulation.days.live(traffic=1)
        simulation.days.live(traffic=2)
        for name in (ORDERS, LEDGER, CUSTOMERS):
            simulation.erasures.erase(simulation.traffic.choose_topic(name))
        simulation.days.live(traffic=3)
        simulation.days.live(traffic=4)
        simulation.lifecycle.apply_for_an_hour(2 * DAY, deletes=False)
        assert any("InvalidObjectState" in notice.text for notice in simulation.find_notices(ARCHIVE))


def test_the_check_of_lifecycle_rules_notices_an_operator_that_reads_no_pack():
    blind = patch.object(read_check, "check_pack_readable", AsyncMock())
    promise = "a lifecycle rule is noticed"
    with blind, pytest.raises(ViolationError, match=promise), story("ages", UNLOCKED) as simulation:  # noqa: PT012
        simulation.days.live(traffic=1)
        simulation.lifecycle.apply_for_an_hour(DAY, deletes=True)


def restore_a_copy_that_breaks_off_before_an_erasure(simulation):
    """The copy is from before the Erasure's Job, so only the amendment hides the customer's order."""
    simulation.traffic.begin_transaction()
    simulation.traffic.end_transaction("commit")
    simulation.days.pass_time(150)
    simulation.archive.open_anew()
    simulation.points.compare()
    whole = simulation.points.offered[-1].commit
    simulation.days.pass_time(150)
    simulation.erasures.erase(ORDERS)
    simulation.days.pass_time(150)
    objects = simulation.archive.list_objects()
    copy = BucketCopy(objects, created=set(objects))
    del objects[f"commits/{whole + 1:020}"]
    usable = simulation.copies.inspect(copy)
    assert usable.commit == whole
    simulation.copies.restore(usable)


def update_often():
    """Return the bytes that a restore of the compacted topic reads on the day after 60 kB of updates."""
    with story("ages", UNLOCKED) as simulation:
        simulation.days.live(traffic=1, fault="many updates")
        simulation.days.live(traffic=2)
        topic_id = simulation.kafka.topics[CUSTOMERS].id
        newest = simulation.points.offered[-1].commit
        chunks = simulation.archive.read_independently().list_restored_chunks(topic_id, 0, newest)
    return sum(chunk["size"] for chunk in chunks)
