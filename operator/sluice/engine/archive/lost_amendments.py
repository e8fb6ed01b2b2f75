"""The step that notices when the bucket has been replaced with a copy that lacks the newest amendments."""

from typing import TYPE_CHECKING

from sluice.api.archive import CommitMark
from sluice.api.reasons import Reason
from sluice.engine.archive.step_values import ArchiveScan

if TYPE_CHECKING:
    from sluice.archive.repository import ArchiveRepository


async def is_amendment_lost(repository: ArchiveRepository, mark: CommitMark | None) -> bool:
    """Whether the archive lacks an amendment that it once contained. Another one may have its number by now."""
    return mark is not None and not await repository.catalog.amendment_chain.contains(mark.number, mark.hash)


async def follow_amendments(scan: ArchiveScan) -> None:
    """Step: remember the newest amendment. If the previous one is lost, discard the progress that depended on it.

    The status records which erased keys are removed and which amendments are locked by their numbers. Call this before
    such progress is stored, so that the status never describes amendments whose loss would go unnoticed.
    """
    if scan.found is None:
        return
    chain = scan.found.catalog.amendment_chain
    seen = scan.archive.status.last_amendment
    outdated: dict[str, None] = {}
    if await is_amendment_lost(scan.found, seen):
        message = (
            f"{scan.archive.spec.storage.url} is missing the archive's latest changes, probably because it was restored"
            " from a copy. Erased records may be readable again. Repeat all Erasures and replacements of leaked keys"
            " that were requested after the copy was made"
        )
        scan.context.events.publish(scan.archive, "Warning", Reason.ARCHIVE_DAMAGED, message, action="Archive")
        outdated = {"erasures": None, "locks": None}
    newest = {"number": chain.amendments.count, "hash": chain.digest} if chain.amendments.count else None
    await scan.store({"lastAmendment": newest, **outdated})
