"""What can happen just before, during and after a failover."""

import asyncio

from harness.simulation.subjects.applications.clients import read_number, read_stored_row, store_row
from harness.simulation.subjects.applications.sites import CLICKS, CONNECT_OFFSETS, RESULTS, ROWS
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.standby.stranded import apply_printed_replays, create_missing_partitions

_ARCHIVING_SECONDS = 12
_CLOSING_SECONDS = 15
_TAIL_SECONDS = 45
"""A restore point with a tail is committed within this time."""


def elect_unclean_while_workers_lag(simulation):
    """The standby's stopped workers will meet the last restore point, and lost state behind it, in one step."""
    sites = simulation.sites
    workload = simulation.workload
    log = workload.kafka.find_partition(CONNECT_OFFSETS, 0)
    sites.standby.stop_pods()
    workload.send_rows()
    simulation.wait(2 * _ARCHIVING_SECONDS)
    simulation.outages.cause(fault="leader of logs", then=_ARCHIVING_SECONDS)
    workload.stop()
    end = log.end
    store_row(workload, read_stored_row(workload.kafka))
    simulation.wait(_ARCHIVING_SECONDS)
    sites.elect_unclean(log, end)
    simulation.gaps.real.add(CONNECT_OFFSETS)
    workload.start()
    simulation.wait(_ARCHIVING_SECONDS)


def replace_failover(simulation, request):
    """A switchover replaces a failover that has appended a tail, while no worker can fill that topic again."""
    sites = simulation.sites
    _await_tail(simulation, request)
    sites.standby.stop_pods()
    request("Switchover")
    if sites.wait_until(lambda: not simulation.workload.may("Write"), _CLOSING_SECONDS):
        simulation.violate("the primary stays open while topics with a tail are filled again", sites.describe())
    sites.standby.heal()


def _await_tail(simulation, request):
    """Request a failover, and return at the moment when the workers commit a click from behind an open transaction."""
    sites = simulation.sites
    primary, standby = sites.list_both()
    simulation.outages.open_transaction(topic=CLICKS, then=0)
    simulation.workload.write(CLICKS, 0)
    number = read_number(sites.history.find(primary.kafka, CLICKS).written[0][-1].record)
    simulation.wait(_TAIL_SECONDS)
    arrived = asyncio.Event()

    def note_change(site, change):
        if site is standby and change.kind == "transaction":
            copies = sites.history.find(standby.kafka, CLICKS).list_committed(0)
            if any(read_number(one.record) == number for one in copies):
                arrived.set()

    sites.after_change.append(note_change)
    request("Failover")
    try:
        simulation.run(asyncio.wait_for(arrived.wait(), 100))
    except TimeoutError:
        simulation.violate("a failover copies the records behind an open transaction", sites.describe())
    sites.after_change.remove(note_change)


def replay_stranded_input(simulation):
    """The old region returns. As the manual advises, the user leaves out the ReplayJobs for applications' output."""
    sites = simulation.sites
    primary, standby = sites.list_both()
    primary.heal()
    simulation.outages.mend(then=0)
    simulation.workload.end_transactions()
    if primary.region.needs_operator():
        primary.region.start_operator()
    simulation.skip(60, looks=1)
    sites.expect(
        "the previous primary reports its stranded records",
        lambda: "strandedOffsets" in (primary.region.get_status(ARCHIVE).get("handover") or {}),
    )
    create_missing_partitions(primary, standby)
    apply_printed_replays(simulation, without=(RESULTS, ROWS))
    old, new = (sites.history.find(site.kafka, CLICKS).list_all() for site in (primary, standby))
    if missing := {read_number(one.record) for one in old} - {read_number(one.record) for one in new}:
        simulation.violate("the printed ReplayJobs copy all stranded input", sorted(missing))
