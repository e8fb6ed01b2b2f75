"""The tasks of an Archive's maintenance Jobs, which read many records."""

from collections.abc import Awaitable, Callable, Mapping
from typing import Any, Final

from sluice.archive.errors import BucketRefusedError, DamagedArchiveError, ForeignBucketError, NameTakenError
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store.retries import retry_request
from sluice.archive.upkeep.reencryption import remove_erased_records, replace_leaked_keys
from sluice.archive.upkeep.verify import ArchiveVerification, verify_archive
from sluice.plan.archive.repairs import describe_repairs
from sluice.plan.text import format_bytes, format_count, join_some

_LONGEST_FINDING: Final = 800
_LONGEST_REPAIRS: Final = 1000
_AMENDMENT_PAUSES: Final = (0, 0, 0, 0)

Progress = Callable[[int], None]
"""Takes the percentage that is done."""
Task = Callable[[ArchiveRepository, Mapping[str, Any], Progress], Awaitable[Mapping[str, Any]]]
"""Takes its arguments, and returns a result whose JSON fits into the 4 kB of a termination message."""


async def _verify(repository: ArchiveRepository, arguments: Mapping[str, Any], progress: Progress) -> Mapping[str, Any]:
    """Verify the archive, and return the result for the operator.

    With the argument ``recordsDamage``, the damaged chunks are recorded in the archive, so that they can be repaired.
    In the result, ``onlyRecords`` means that chunks were recorded and that the archive has no other defect.
    """
    found = await verify_archive(repository, lambda now: progress(100 * now.commits // max(1, now.all_commits)))
    records_damage = bool(arguments.get("recordsDamage"))
    repairs = describe_repairs(found.damage, found.names, writes=records_damage)
    if records_damage and (found.damaged or repository.catalog.amendments.expiry.damaged):
        try:
            await _record_damage(repository, found)
        except (BucketRefusedError, DamagedArchiveError) as error:
            records_damage, repairs = (
                False,
                f"Sluice can't record the damage in the archive, so it can't repair the records: {error}",
            )
    only_records = records_damage and found.has_only_damaged and bool(found.damaged)
    return {**describe_verification(found), "repairs": repairs[:_LONGEST_REPAIRS], "onlyRecords": only_records}


async def _record_damage(repository: ArchiveRepository, found: ArchiveVerification) -> None:
    # The name is taken if the operator has added an amendment at the same moment.
    await retry_request(lambda: repository.catalog.record_damage(found.damaged), NameTakenError, _AMENDMENT_PAUSES)


def describe_verification(found: ArchiveVerification) -> Mapping[str, Any]:
    """Whether the archive is ``sound``, and a short ``message``."""
    if not found.findings:
        read = f"{format_count(found.commits, 'commit')} with {format_count(found.records, 'record')}"
        return {"sound": True, "message": f"decrypted and checked {read} ({format_bytes(found.size)}B)"}
    listed = join_some([str(finding)[:_LONGEST_FINDING] for finding in found.findings], 3)
    number = format_count(len(found.findings) + found.unlisted, "defect")
    return {"sound": False, "message": f"the archive has {number}: {listed}"}


TASKS: Final[Mapping[str, Task]] = {"verify": _verify, "erase": remove_erased_records, "rekey": replace_leaked_keys}


async def run_task(repository: ArchiveRepository, work: Mapping[str, Any], progress: Progress) -> Mapping[str, Any]:
    """Run the task that the operator describes in ``work``. Raises `ArchiveError`."""
    if repository.identity.archive_id != work["archiveId"]:
        raise ForeignBucketError(
            f"{repository.store.url} contains archive {repository.identity.archive_id} instead of {work['archiveId']}."
            " Check that the operator's credentials and the pods' credentials access the same bucket"
        )
    return await TASKS[work["task"]](repository, work["arguments"], progress)
