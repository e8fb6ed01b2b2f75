"""The step that follows the damage which a verification has recorded, until the writer has repaired it."""

from sluice.api.base import ConditionType
from sluice.api.objects import find_condition
from sluice.api.reasons import Reason
from sluice.archive.catalog.damage import assess_damage
from sluice.archive.errors import DamagedArchiveError
from sluice.engine.archive.step_values import ArchiveScan
from sluice.engine.archive.verification import replace_condition
from sluice.engine.runtime.conditions import make_condition
from sluice.plan.archive.repairs import describe_repairs, is_repaired


async def follow_repairs(scan: ArchiveScan) -> None:
    """Step: find out what the writer has to copy again. If only records were damaged, ``Verified`` tells its state."""
    if scan.found is None:
        return
    archive = scan.archive
    catalog = scan.found.catalog
    try:
        scan.damage = await assess_damage(catalog, catalog.amendments.expiry.damaged)
        names = {topic.topic_id: topic.name for topic in await catalog.topics()} if scan.damage else {}
    except DamagedArchiveError:  # a commit is lost too: the writer has to go on, and a later step reports it
        return
    before = find_condition(archive, ConditionType.VERIFIED)
    if before is None or before.reason not in (Reason.RECORDS_DAMAGED, Reason.REPAIRED):
        return

    is_sound = is_repaired(scan.damage)
    if is_sound:
        reason = Reason.REPAIRED
        summary = "all damaged records that the last verification found have been repaired or have expired"
    else:
        verification = archive.status.verification
        reason = Reason.RECORDS_DAMAGED
        summary = (verification and verification.defects) or "the last verification found damaged records"
    repairs = describe_repairs(scan.damage, names, writes=archive.status.writer_since is not None)
    message = ". ".join(filter(None, (summary, repairs)))
    if (reason, message) != (before.reason, before.message):
        condition = make_condition(ConditionType.VERIFIED, is_sound, reason, message)
        await scan.store({"conditions": replace_condition(scan, condition)})
    if is_sound and before.reason != reason:
        scan.context.events.publish(archive, "Normal", reason, message, action="Verify")
