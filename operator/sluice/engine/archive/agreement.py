"""Reads the handover agreement of the newest archive generation, which decides who may start the next one."""

from dataclasses import replace

from sluice.archive.errors import NameTakenError
from sluice.archive.format.handovers import DamagedHandoverError
from sluice.engine.archive.step_values import ArchiveScan
from sluice.engine.runtime.errors import ChangedError
from sluice.plan.archive.generations import GenerationClaims
from sluice.plan.standby.handover import Handover


async def read_newest_agreement(scan: ArchiveScan) -> None:
    """Step: read the agreement. Damage stops the primary, but another cluster can take over with a confirmation."""
    timelines = scan.repository.catalog.amendments.timelines
    if not timelines:
        scan.newest_handover = Handover()
        return
    try:
        scan.newest_handover = await scan.repository.handovers.read(timelines[-1].number)
    except DamagedHandoverError:
        if timelines[-1].kafka_id == scan.kafka_id:
            raise
        scan.newest_handover = None


def describe_claims(handover: Handover | None) -> GenerationClaims:
    """The claims to the archive in an agreement, which is None if it is damaged."""
    if handover is None:
        return GenerationClaims(is_damaged=True)
    return GenerationClaims(handover.promoted, handover.taken_over_by, handover.standbys)


async def record_takeover(scan: ArchiveScan) -> None:
    """Record in the agreement that this Kafka cluster takes over the archive.

    The agreement is the document in the bucket that a primary shares with its standbys. A promotion competes for the
    same entry, and `ChangedError` is raised if somebody else has written it first.

    Nothing is written if there is no agreement (its number is 0), because the archive has never had a standby. A
    damaged agreement (None) isn't overwritten either, because it may contain a promotion.
    """
    handover = scan.newest_handover
    timelines = scan.repository.catalog.amendments.timelines
    if handover is None or handover.number == 0:
        return
    if scan.timeline in timelines:  # the primary withdraws a takeover that hasn't got as far as its generation
        changed = replace(handover, taken_over_by="")
    elif handover.successor == scan.kafka_id:
        return
    else:
        changed = handover.take_over(scan.kafka_id)
    if changed != handover:
        scan.context.fence()
        try:
            await scan.repository.handovers.write(timelines[-1].number, changed)
        except NameTakenError as error:
            raise ChangedError(str(scan.archive.key)) from error
