"""Reading a primary's open transactions, and aborting them for a switchover."""

import logging
from dataclasses import replace
from typing import Final

from sluice.engine.archive.handover.agreement import PrimaryAgreement
from sluice.engine.archive.step_values import ArchiveScan
from sluice.kafka.errors import KafkaError, KafkaRefusedError
from sluice.plan.kafka_types import TransactionDescription
from sluice.plan.standby.handover import PrimaryReport
from sluice.plan.standby.transactions import add_aborted

logger = logging.getLogger(__name__)

_ONGOING: Final = "Ongoing"


async def read_open_transactions(scan: ArchiveScan) -> list[TransactionDescription] | None:
    """Return all open transactions, or None if Sluice can't see them all. That never blocks a switchover."""
    admin = scan.admin
    try:
        if scan.cluster.spec.external is not None:
            await admin.require_all_transactions_visible()
        return await admin.describe_transactions(await admin.list_transactions([_ONGOING]))
    except KafkaError as error:
        logger.debug("%s: can't describe the open transactions: %s", scan.archive.key, error.message)
        return None


async def abort_transactions(agreement: PrimaryAgreement, report: PrimaryReport) -> tuple[PrimaryReport, bool]:
    """Abort the open transactions. Return the report that lists them, and whether any transaction was unfinished."""
    admin = agreement.scan.admin
    try:
        unfinished = await admin.list_unfinished_transactions()
        listing = add_aborted(report, [each.transactional_id for each in unfinished if each.state == _ONGOING])
        if listing != report:  # stored first, because Kafka doesn't show afterwards who has aborted a transaction
            await agreement.write(replace(agreement.handover, primary=listing))
        await admin.abort_transactions(unfinished)
    except KafkaRefusedError:  # without the permission, they may still commit, or they end at their timeout
        return replace(report, aborted_transactions=None), False
    return listing, bool(unfinished)
