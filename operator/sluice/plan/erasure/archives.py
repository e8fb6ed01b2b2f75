"""Decisions and messages about an erasure in archives.

An archive hides the erased key immediately, and later destroys the encryption keys of that key's records.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from datetime import datetime
from typing import Any, Final

from sluice.api.archive import ArchiveErasures
from sluice.api.erasure import (
    Copy,
    ErasureDelay,
    ErasureInArchive,
    ErasureMethod,
    ErasurePlan,
    ErasureResult,
    ErasureStatus,
)
from sluice.api.erasure_terms import CopyPlace, ErasurePhase
from sluice.plan.text import name_items
from sluice.plan.times import format_time


def is_only_hiding(status: ErasureStatus) -> bool:
    """Whether a planned erasure changes archives, and nothing in Kafka."""
    plan = status.plan
    return (
        bool(status.archives) and plan is not None and not (plan.partitions and plan.method is ErasureMethod.COMPACTION)
    )


_EXCEPTION: Final = (
    "The exception is a copy that an interrupted archive writer uploaded but never committed. Sluice never returns "
    "such a copy, but the root key may be able to decrypt it until the uploaded object expires"
)


def list_hidden(status: ErasureStatus) -> list[ErasureInArchive]:
    """The archives that hide the key."""
    return [entry for entry in status.archives if entry.hidden_at is not None]


def list_readable(status: ErasureStatus) -> list[ErasureInArchive]:
    """The archives that hide the key, and whose keys still open its records."""
    return [entry for entry in list_hidden(status) if not entry.destroyed]


def list_previous_archives(facts: Iterable[Mapping[str, Any]], known: Collection[str | None]) -> list[Copy]:
    """The archives that these audit entries name, and that no Archive of the Kafka has any more."""
    jobs = {fact["archiveId"]: fact["job"] for fact in facts if fact["archiveId"] not in known}
    remedy = "Unless its bucket was emptied, apply that Archive again, and then erase the key again"
    return [
        Copy(
            place=CopyPlace.OTHER,
            where=f"archive {archive_id}",
            why=f"it was written by Archive {job}, which no longer existed at the time of the erasure. {remedy}",
        )
        for archive_id, job in jobs.items()
    ]


def are_removed(numbers: Sequence[int], state: ArchiveErasures | None) -> bool:
    """Whether an archive has written the days of these erased keys again, and dropped their previous keys."""
    return state is not None and bool(numbers) and all(n < state.done and n not in state.held for n in numbers)


def needs_new_date(
    entry: ErasureInArchive, numbers: Sequence[int], state: ArchiveErasures | None, *, is_first_date_ahead: bool
) -> bool:
    """Whether an archive's ``entry`` needs a new date from which the erased records are unreadable.

    The topic has no hold now. The entry gets a new date if it lost its date because of a hold, but not if the archive
    was late.

    Releases up to 0.4.0 stored no cause. Their archive isn't late if its first date is still ahead, or if its Job has
    skipped these erased keys for a hold. ``numbers`` identify the erased keys in the archive's ``state``.
    """
    if entry.unreadable_from is not None:
        return False
    if entry.delayed_by is not None:
        return entry.delayed_by is ErasureDelay.HOLD
    return is_first_date_ahead or (state is not None and not set(numbers).isdisjoint(state.held))


def describe_hiding(name: str, archives: Sequence[ErasureInArchive]) -> str:
    """The text that tells approvers what the erasure would do in archives."""
    which = name_items("Archive", [entry.name for entry in archives])
    return (
        f"{which} would hide the key's records in every topic that has ever been named {name}, and then destroy these"
        " records"
    )


def describe_archive(entry: ErasureInArchive) -> str:
    """The certificate's sentences about an archive."""
    if not entry.damaged:
        return _describe_progress(entry)
    return (
        f"{_describe_progress(entry)}. Sluice couldn't read some of the topic's records in Archive {entry.name},"
        " because objects were missing or damaged. Their encryption keys count among those of the erased records"
    )


def make_unsearched_copy(entry: ErasureInArchive) -> Copy:
    """The entry for ``status.copies`` if a search for all schema ids of the key couldn't read everything."""
    why = (
        "objects that were missing or damaged during the search may contain the key with other schema ids. If you put"
        " these objects back, erase the key again"
    )
    return Copy(place=CopyPlace.ARCHIVE, where=f"Archive {entry.name}", why=why)


def _describe_progress(entry: ErasureInArchive) -> str:
    """The sentences on how far an archive has got with an erasure.

    An archive first hides the key from its readers. Later it destroys the encryption keys of the erased records.
    """
    hides = f"Archive {entry.name} hides the key from every reader"
    date = format_time(entry.unreadable_from) if entry.unreadable_from else None
    note = f": {entry.note}" if entry.note else ""
    if entry.destroyed:
        destroyed = f"Archive {entry.name} has destroyed the encryption keys of these records"
        return f"{destroyed}, so they have been unreadable there since {date}{note}. {_EXCEPTION}"
    if entry.amendments is None:
        return f"Sluice can't confirm that Archive {entry.name} hides the key. Erase the key again"
    if date is None:
        return (
            f"{hides}, but its root key may still decrypt these records, and Sluice can't promise a date when that "
            f"will end: {entry.note}"
        )
    return f"{hides}. From {date} onward, not even its root key can decrypt these records{note}. {_EXCEPTION}"


def describe_result(result: ErasureResult, status: ErasureStatus) -> str:
    """A result's message, with a sentence for each archive."""
    return ". ".join([result.message, *map(describe_archive, list_hidden(status))])


def archived_only_result(name: str, plan: ErasurePlan, now: datetime) -> ErasureResult:
    """The result for Kafka, if only archives have the key."""
    message = f"Kafka had no record with this key in a topic named {name} at {format_time(plan.searched_at)}"
    return ErasureResult(phase=ErasurePhase.ERASED, at=now, message=message)


def is_awaiting_archives(result: ErasureResult) -> bool:
    """Whether Kafka has lost all records with the key, and only archives are left."""
    return result.phase is ErasurePhase.EXPIRING and not result.left


def await_archives(result: ErasureResult, status: ErasureStatus, now: datetime) -> ErasureResult:
    """A result that is ``Erased`` only if no archive's keys open the records, and until then ``Expiring``."""
    if result.phase is not ErasurePhase.ERASED and not is_awaiting_archives(result):
        return result
    dates = [entry.unreadable_from for entry in list_readable(status)]
    phase = ErasurePhase.EXPIRING if dates else ErasurePhase.ERASED
    gone_by = max(filter(None, dates)) if dates and all(dates) else None
    if (phase, gone_by) == (result.phase, result.gone_by):
        return result
    return result.model_copy(update={"phase": phase, "gone_by": gone_by, "at": now})
