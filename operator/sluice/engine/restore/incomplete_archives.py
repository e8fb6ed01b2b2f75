"""The part of an incomplete archive that a restore can use, and the confirmations that this needs."""

from collections.abc import Collection
from dataclasses import replace
from typing import NamedTuple

from sluice.api.objects import Archive
from sluice.api.restore import RestoreFrom
from sluice.archive.errors import ArchiveError
from sluice.archive.format.chain import commit_name
from sluice.archive.reading.tails import find_damaged_pack, include_readable_tail
from sluice.archive.repository import ArchiveRepository
from sluice.engine.restore.step import RestorePass, block_restore
from sluice.plan.archive.incomplete_archives import describe_point_age
from sluice.plan.restore.frozen_plan import NumberedPoint
from sluice.plan.restore.missing_records_confirmation import (
    MissingConfirmation,
    ask_for_tail,
    list_allowed_objects,
    offer_to_skip_object,
)


class CompletePart(NamedTuple):
    """An archive without its incomplete commits, and the confirmation for this that the spec still ``lacks``."""

    repository: ArchiveRepository
    lacks: MissingConfirmation | None


async def open_complete_part(current: RestorePass, spec: RestoreFrom, archive: Archive) -> CompletePart:
    """Open the complete part of an archive, and find the entries that ``allowMissing`` still needs for that.

    All missing entries are collected in one go, so that the user is asked only once. Raise `ArchiveError` if no
    confirmation would help, and `UserError` if a standby can't follow the archive.
    """
    archives = current.context.archives
    allowed = list_allowed_objects(spec)

    # Each error may offer entries of allowMissing. The archive is opened again with them, to find the next error.
    errors_with_entries: list[ArchiveError] = []
    offered_entries: list[str] = []
    while True:
        try:
            repository = await archives.open(archive, [*allowed, *offered_entries])
            await _require_complete(repository, allowed, is_standby=spec.follow)
            break
        except ArchiveError as error:
            offers_nothing_new = {*error.entries} <= {*allowed, *offered_entries}
            if offers_nothing_new:
                raise
            errors_with_entries.append(error)
            offered_entries += error.entries

    if spec.follow and repository.confirmed_entries:
        raise block_restore(
            f"a standby can't start from {archive.key}, because the archive is missing commits or amendments. Use the"
            " bucket that the primary writes to, or remove spec.restoreFrom.follow to restore the cluster once"
        )
    # The entry for an earlier commit replaces the entry for a later one.
    entries = [entry for entry in repository.confirmed_entries if entry not in allowed]
    if not entries:
        return CompletePart(repository, None)
    relevant_errors = [offer for offer in errors_with_entries if not set(offer.entries).isdisjoint(entries)]
    message = ". Also, ".join(map(str, relevant_errors))
    newest = await repository.catalog.find_point()
    if newest is not None and newest.point is not None:
        message = f"{describe_point_age(newest.point.time_ms, archives.read_clock_ms())}: {message}"
    return CompletePart(repository, MissingConfirmation(entries, message))


class CheckedPoint(NamedTuple):
    """A restore point. If its tail is damaged, it has a ``warning``, and perhaps ``lacks`` a confirmation."""

    numbered: NumberedPoint
    warning: str | None = None
    lacks: MissingConfirmation | None = None


async def include_intact_tail(
    repository: ArchiveRepository, spec: RestoreFrom, numbered: NumberedPoint, names: Collection[str] | None = None
) -> CheckedPoint:
    """Return a restore point with its tail, which has the committed records behind open transactions.

    If an object of the tail is missing or damaged, the tail is left out, and the result has a warning and the
    confirmation that this needs. With ``names``, only damage in these topics counts. A standby's tail isn't checked.
    """
    point = await include_readable_tail(repository, numbered.point)
    used = {topic.topic_id for topic in point.topics if names is None or topic.name in names}
    chunks = [chunk for chunk in point.tail.chunks if chunk.place.topic_id in used] if point.tail else []
    pack = None if spec.follow else await find_damaged_pack(repository, chunks)
    if pack is None:
        return CheckedPoint(numbered._replace(point=point))
    return CheckedPoint(
        numbered._replace(point=replace(numbered.point, tail=None)),
        f"the committed records behind open transactions aren't restored, because the object {pack} is missing or"
        " damaged",
        ask_for_tail(spec, numbered.commit, pack),
    )


async def _require_complete(repository: ArchiveRepository, allowed: Collection[str], *, is_standby: bool) -> None:
    """Raise an `ArchiveError` with the entries that allow the rest of the archive to be used, if there are any."""
    await repository.missing.require_last_amendment()
    # A standby can't choose a restore point. Its workers wait for missing objects.
    if not is_standby and (incomplete := await repository.missing.find_incomplete_commit(allowed)):
        error = incomplete.make_error()
        if await repository.catalog.offer_earlier_point(error, incomplete.number):
            # Skipping a commit can give up all earlier records too, so only the earlier restore point is offered.
            if incomplete.name != commit_name(incomplete.number):
                error.offer(offer_to_skip_object(incomplete.name))
            raise error
    await repository.catalog.topics()
