"""An archive that is older than ``keep``. Each day that it lives, all its points and topics are compared with Kafka."""

from unittest.mock import patch

import pytest

from sluice.engine.archive import expiry
from sluice.plan.archive.expiry import plan_expiry
from tests.simulation.history import story
from tests.simulation.simulation import ViolationError
from tests.simulation.subjects.ages.traffic import CUSTOMERS, LEDGER
from tests.simulation.subjects.archives.storage import ARCHIVE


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


def live_calmly(days):
    with story("ages", 8) as simulation:
        for day in range(days):
            simulation.days.live(traffic=day)
