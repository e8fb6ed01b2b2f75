"""Stories with both operators: a closed primary with a damaged archive, a lost standby, and a restore after a loss."""

import re

import pytest

from harness.simulation.simulation import Simulation
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.standby.changes import PrimaryChanges
from harness.simulation.subjects.standby.clients import MovingClients
from harness.simulation.subjects.standby.outages import SiteOutages
from harness.simulation.subjects.standby.sites import CUSTOMERS, LEDGER, ORDERS, Sites
from sluice.api.objects import Key
from tests.unit.simulation.standby_seeds import EXTERNAL


@pytest.fixture
def simulation():
    with Simulation((Sites, MovingClients, SiteOutages, PrimaryChanges), EXTERNAL) as simulation:
        simulation.clients.end_transaction()
        simulation.sites.await_ready(simulation.sites.primary, ARCHIVE)
        yield simulation


def add_allowed_standby(simulation):
    sites = simulation.sites
    sites.add_standby()
    assert sites.wait_until(lambda: sites.standby.status.get("state") == "Following", 90)
    sites.primary.region.edit(ARCHIVE, {"standbys": [sites.standby.status["id"]]})
    simulation.wait(25)
    return sites.list_both()


def run(site, *arguments, code=0):
    result = site.region.command(*arguments, "-n", CLUSTER.namespace)
    assert result.exit_code == code, result.output
    return " ".join(result.output.split())


def list_objects(site, prefix):
    return sorted(name for name in site.bucket.objects if name.startswith(prefix))


def damage_newest_commit(site, *, restarts):
    site.stop_pods()
    site.bucket.damage(list_objects(site, "commits/")[-1])
    if restarts:
        site.region.operator.kill()
        site.region.start_operator()


@pytest.mark.parametrize(("end", "restarts"), [("deadline", False), ("deadline", True), ("cancel", True)])
def test_a_primary_with_a_damaged_commit_reopens_without_its_standby(simulation, end, restarts):
    sites, (east, west) = simulation.sites, add_allowed_standby(simulation)
    deadline = "2m" if end == "deadline" else "0"
    run(west, "standby", "switchover", CLUSTER.name, "--deadline", deadline, "--timeout", "0", code=3)
    assert sites.wait_until(lambda: not east.allows("Write"), 20)
    west.stop_everything()
    simulation.wait(15)
    damage_newest_commit(east, restarts=restarts)
    assert sites.wait_until(lambda: east.region.get_condition(ARCHIVE)["reason"] == "ArchiveDamaged", 60)
    assert not east.allows("Write")

    if end == "cancel":
        assert "is cancelled" in run(east, "standby", "cancel", CLUSTER.name, "--timeout", "30s")
    assert sites.wait_until(lambda: east.allows("Write") and east.allows("Read"), 120)
    assert sites.wait_until(lambda: east.region.is_ready(CLUSTER), 20)
    assert east.region.get_condition(ARCHIVE)["reason"] == "ArchiveDamaged"


def test_a_primary_that_returns_to_a_damaged_commit_after_a_failover_closes(simulation):
    east, west = add_allowed_standby(simulation)
    east.stop_everything()
    run(west, "standby", "failover", CLUSTER.name, "--reason", "INC-1")
    west.stop_everything()
    east.heal()
    damage_newest_commit(east, restarts=True)
    assert simulation.sites.wait_until(lambda: east.region.get_condition(CLUSTER)["reason"] == "Demoted", 90)
    assert not east.allows("Write")


def count_standby_copies(simulation, number):
    simulation.changes.erase(name=CUSTOMERS, then=0)
    status = simulation.sites.primary.region.get_status(Key("Erasure", CLUSTER.namespace, f"request-{number}"))
    assert status["phase"]
    return sum(copy["place"] == "Standby" for copy in status.get("copies", ()))


def test_a_lost_standby_has_an_unknown_state_until_its_id_is_removed(simulation):
    east, west = add_allowed_standby(simulation)
    west.stop_everything()
    simulation.wait(15)
    for command in (("standby", "show", CLUSTER.name), ("archive", "show", ARCHIVE.name)):
        assert "kafka/demo (listed in the archive, state unknown)" in run(east, *command)

    east.region.edit(ARCHIVE, {"standbys": []})
    assert simulation.sites.wait_until(lambda: not east.handover, 20)
    assert "Standbys" not in run(east, "archive", "show", ARCHIVE.name)
    simulation.skip(600, looks=1)
    simulation.wait(15)
    assert count_standby_copies(simulation, 1) == 0


def test_a_running_standby_whose_id_is_removed_returns_once_and_erasures_report_it(simulation):
    east, _ = add_allowed_standby(simulation)
    east.region.edit(ARCHIVE, {"standbys": []})
    simulation.wait(30)
    assert any("was removed from the archive's list" in notice.text for notice in simulation.notices)
    entries = list_objects(east, "handovers/")
    simulation.wait(40)
    assert (list_objects(east, "handovers/"), east.handover["standbys"]) == (entries, ["kafka/demo"])
    simulation.skip(600, looks=1)
    simulation.wait(15)
    assert count_standby_copies(simulation, 1) == 1


def read_values(site):
    logs = (site.kafka.find_partition(name, 0) for name in (ORDERS, LEDGER))
    return [[record.value for record in log.records()] for log in logs]


def restore(simulation, **fields):
    site = simulation.sites.add_visitor("a restore", **fields)
    assert simulation.sites.wait_until(lambda: site.restore.get("phase") == "Completed", 120), site.describe()
    simulation.sites.tear_down(site)
    return site


def test_a_restore_after_an_accident_names_the_time_that_brings_the_records_back(simulation):
    sites, east = simulation.sites, simulation.sites.primary
    for name in (ORDERS, LEDGER):
        simulation.clients.write(east.kafka.find_partition(name, 0), [("key", "before the accident")])
    simulation.wait(25)
    before = read_values(east)
    sites.elect_unclean(east.kafka.find_partition(LEDGER, 0), 0)
    east.kafka.delete_topic(ORDERS)
    east.kafka.create_topic(ORDERS, 2)
    simulation.wait(120)
    east.stop_everything()

    emptied = restore(simulation)
    assert read_values(emptied) == [[], []]
    [warning] = (text for text in emptied.restore["warnings"] if "restoreFrom.time" in text)
    assert ORDERS in warning
    assert LEDGER in warning
    time = re.search(r'restoreFrom\.time: "(.+?)"', warning)[1]
    assert read_values(restore(simulation, time=time, allowOlderThan=emptied.restore["pointTime"])) == before
