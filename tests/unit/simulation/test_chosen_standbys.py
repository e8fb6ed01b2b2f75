"""Stories with both operators: a primary that lists its standbys, a deadline, and the time without writes."""

import hashlib
from contextlib import contextmanager

from harness.simulation.simulation import Simulation
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.standby.changes import PrimaryChanges
from harness.simulation.subjects.standby.clients import MovingClients
from harness.simulation.subjects.standby.outages import SiteOutages
from harness.simulation.subjects.standby.sites import LEDGER, Sites

EXTERNAL = 1
"""A seed with two external clusters."""


@contextmanager
def follow_primary(*, is_listed):
    with Simulation((Sites, MovingClients, SiteOutages, PrimaryChanges), EXTERNAL) as simulation:
        sites = simulation.sites
        simulation.clients.end_transaction()
        sites.await_ready(sites.primary, ARCHIVE)
        sites.add_standby()
        assert sites.wait_until(lambda: sites.standby.status.get("state") == "Following", 90)
        sites.primary.region.edit(ARCHIVE, {"standbys": [sites.standby.status["id"]] if is_listed else []})
        simulation.wait(25)
        yield simulation, sites.primary, sites.standby


def run(site, verb, *flags, code=0):
    result = site.region.command("standby", verb, CLUSTER.name, *flags, "-n", CLUSTER.namespace)
    assert result.exit_code == code, result.output
    return result.output


def test_an_unlisted_standby_can_only_fail_over_and_both_regions_say_that_the_primary_remains_open():
    with follow_primary(is_listed=False) as (simulation, east, west):
        standby_id = west.status["id"]
        shown = run(west, "show", code=1)
        assert f'standbys: ["{standby_id}"]' in shown
        assert "Failover:      possible" in shown
        assert "the primary won't close after a failover" in shown
        assert "takes the archive away from the primary" in shown
        run(west, "switchover", code=1)
        assert f"won't close for standby kafka/demo with id {standby_id}" in run(east, "show")

        assert f"it won't close unless you add the id {standby_id}" in run(west, "failover", "--reason", "INC-1")
        simulation.wait(70)
        assert east.allows("Write")
        assert "Both clusters may now accept writes" in run(east, "show", code=1)
        assert "it won't close" in run(west, "show", code=1)

        east.region.edit(ARCHIVE, {"standbys": [standby_id]})
        assert simulation.sites.wait_until(lambda: west.status["previousPrimary"]["state"] == "Closed", 90)
        assert not east.allows("Write")


def test_a_primary_that_returns_after_a_failover_and_a_rotation_of_the_root_key_closes():
    with follow_primary(is_listed=True) as (simulation, east, west):
        east.stop_everything()
        run(west, "failover", "--reason", "INC-1")
        old, new = bytes(range(32)), bytes(range(1, 33))
        confirmation = {"encryption": {"confirmedCopy": (fingerprint := hashlib.sha256(new).hexdigest()[:16])}}
        west.put_secret("root", {"key": old.hex(), "new": new.hex()})
        west.region.edit(ARCHIVE, confirmation)
        assert simulation.sites.wait_until(lambda: west.region.get_status(ARCHIVE).get("rootKey") == fingerprint, 90)

        east.put_secret("root", {"new": new.hex()})
        east.heal()
        simulation.wait(30)
        east.region.edit(ARCHIVE, confirmation)
        assert simulation.sites.wait_until(lambda: not east.allows("Write"), 120)


def test_the_primary_reopens_at_the_deadline_and_the_returning_standby_does_not_try_again():
    with follow_primary(is_listed=True) as (simulation, east, west):
        run(west, "switchover", "--deadline", "1m", "--timeout", "0", code=3)
        assert simulation.sites.wait_until(lambda: not east.allows("Write"), 20)
        west.stop_operator()
        assert simulation.sites.wait_until(lambda: east.allows("Write"), 62)

        west.heal()
        assert simulation.sites.wait_until(lambda: "didn't finish by its deadline" in west.restore["message"], 90)
        assert not simulation.sites.wait_until(lambda: not east.allows("Write"), 30)
        run(west, "cancel")
        run(west, "switchover")
        assert not east.allows("Write")


def test_a_switchover_takes_little_more_than_its_two_waits_although_a_consumer_commits_until_it_is_stopped():
    with follow_primary(is_listed=True) as (simulation, east, west):
        log, without_writes = east.kafka.find_partition(LEDGER, 0), []

        def work():
            if east.allows("Write"):
                simulation.clients.write(log, [("key", "value")])
            elif not west.allows("Write"):
                without_writes.append(simulation.now)
            if east.allows("Read"):
                east.kafka.commit("shop-behind", {log.place: min(log.end, len(without_writes))})
            if not west.allows("Write"):
                simulation.loop.call_later(0.1, work)

        work()
        simulation.wait(5)
        run(west, "switchover")
        assert 12 <= without_writes[-1] - without_writes[0] < 13.5
