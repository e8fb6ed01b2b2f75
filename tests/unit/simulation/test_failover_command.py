"""The commands that one person needs for a failover while the approver sleeps, with the real admission and operator."""

import shlex
from contextlib import contextmanager

import pytest

from harness.simulation.kafka import NewRecord
from harness.simulation.simulation import Simulation
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.standby.changes import PrimaryChanges
from harness.simulation.subjects.standby.clients import MovingClients
from harness.simulation.subjects.standby.outages import SiteOutages
from harness.simulation.subjects.standby.sites import ORDERS, Sites

EXTERNAL = 1
"""A seed with two external clusters."""
FAILOVER = "kubectl sluice standby failover demo --reason INC-1 --timeout 30s -n kafka"


@contextmanager
def lose_primary():
    """The standby requires an approval, and one of its partitions lost its leader shortly before the disaster."""
    with Simulation((Sites, MovingClients, SiteOutages, PrimaryChanges), EXTERNAL) as simulation:
        sites = simulation.sites
        simulation.clients.end_transaction()
        sites.await_ready(sites.primary, ARCHIVE)
        sites.add_standby()
        west = sites.standby
        assert sites.wait_until(lambda: west.status.get("state") == "Following", 90)
        west.region.edit(CLUSTER, {"replayPolicy": {"approvals": 1}})
        west.kafka.offline.add((ORDERS, 0))
        sites.primary.kafka.produce(ORDERS, 0, NewRecord("key", "late", (), sites.primary.kafka.now_ms()))
        simulation.wait(25)
        sites.primary.stop_everything()
        assert sites.wait_until(lambda: west.status.get("failoverBlockers"), 60)
        yield simulation, west


def run(site, line, code):
    result = site.region.command(*shlex.split(line)[2:])
    assert result.exit_code == code, result.output
    return result.output


def find_command(output, flag):
    return next(line for line in reversed(output.splitlines()) if f" {flag} " in line).split("run: ")[-1]


@pytest.mark.parametrize("has_bucket", [True, False])
def test_a_failover_a_break_glass_and_one_more_command_open_the_standby(has_bucket):
    with lose_primary() as (simulation, west):
        waiting = run(west, FAILOVER, 3)
        assert waiting.startswith("the standby's delay is ")
        west.stop_pods()
        west.bucket.unreachable = not has_bucket
        run(west, find_command(waiting, "--break-glass"), 0)

        result = run(west, find_command(waiting, "--open-now"), 3)
        assert "--break-glass" not in result
        assert ORDERS in result.split("may have missing or inconsistent records in ")[1]
        assert west.status["previousPrimary"]["message"] in result
        assert simulation.sites.wait_until(lambda: west.allows("Write"), 30)


def test_one_break_glass_lasts_while_a_topic_is_given_up():
    with lose_primary() as (_, west):
        run(west, find_command(run(west, FAILOVER, 3), "--break-glass"), 0)
        assert "--open-now" in run(west, FAILOVER, 1).splitlines()[-1]
        west.region.edit(CLUSTER, {"restoreFrom": {"allowMissing": [f"topics/{ORDERS}"]}})
        assert f"inconsistent records in topic {ORDERS}" in run(west, FAILOVER, 3)
