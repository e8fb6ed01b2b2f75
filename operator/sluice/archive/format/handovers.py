"""The chains of objects through which the operators of a primary and of its standby agree on a promotion.

Each archive generation has its own chain. Nothing else refers to these objects, so earlier releases ignore them.
"""

from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from dataclasses import replace
from typing import Final

from pydantic import TypeAdapter

from sluice.archive.errors import ArchiveKeyError, DamagedArchiveError
from sluice.archive.format.chain import find_last_link
from sluice.archive.keys.sealing import SealedObjects, parsing
from sluice.archive.store.interface import ObjectStore
from sluice.plan.standby.handover import Handover

_HANDOVER: Final = TypeAdapter(Handover)
_MOST_SKIPPED: Final = 20


class DamagedHandoverError(DamagedArchiveError):
    """The ``lost`` newest versions are damaged. ``last_readable`` is the one before, with the newest's number."""

    def __init__(self, message: str, name: str, last_readable: Handover, lost: int) -> None:
        super().__init__(message, name)
        self.last_readable = last_readable
        self.lost = lost


def handover_name(timeline: int, number: int) -> str:
    """The name of the object with one version of an archive generation's agreement."""
    return f"handovers/{timeline}/{number:020}"


class HandoverChains:
    """Reads and extends the chains of one archive. Concurrent tasks may share it. Methods raise `ArchiveError`."""

    def __init__(
        self, store: ObjectStore, archive_id: str, read_index_keys: Callable[[], Awaitable[Mapping[int, bytes]]]
    ) -> None:
        self._store = store
        self._archive_id = archive_id
        self._read_index_keys = read_index_keys
        self._newest: dict[int, Handover] = {}

    async def read(self, timeline: int) -> Handover:
        """Return the newest version, or an empty one if there is none. If nothing has changed, this takes one GET."""
        known = self._newest.get(timeline)
        if known is not None and await self._store.get(handover_name(timeline, known.number + 1)) is None:
            return known
        number = await find_last_link(self._store, f"handovers/{timeline}", known.number + 1 if known else 0)
        if number == 0:
            return self._remember(timeline, Handover())
        objects = await self._open_objects()  # after the search, so that no key of that version is too new
        try:
            return self._remember(timeline, await _read_version(objects, timeline, number))
        except (DamagedArchiveError, ArchiveKeyError) as error:
            name = handover_name(timeline, number)
            readable = await _find_readable(objects, timeline, number)
            earlier = replace(readable, number=number)
            if earlier.promoted:  # no later version can have undone that
                return self._remember(timeline, earlier.release(f"the object {name} with its last report is damaged"))
            raise DamagedHandoverError(
                f"{error}. If you have no copy, and no standby is being promoted or has been promoted, delete all"
                " versions of the object, and restart the operators of the primary and the standby",
                name,
                earlier,
                number - readable.number,
            ) from error

    async def write(self, timeline: int, handover: Handover) -> Handover:
        """Store a changed copy of the version that was read, and return it as `read` would, with the next number.

        Raises:
            NameTakenError: another version was stored in the meantime. Read it, and decide again.
        """
        value = _HANDOVER.dump_python(replace(handover, number=handover.number + 1), mode="json")
        written = _HANDOVER.validate_python(value)
        await (await self._open_objects()).create(handover_name(timeline, written.number), {"handover": value})
        self._remember(timeline, written)
        return written

    async def _open_objects(self) -> SealedObjects:
        return SealedObjects(self._store, self._archive_id, await self._read_index_keys())

    def _remember(self, timeline: int, handover: Handover) -> Handover:
        if handover.number >= self._newest.get(timeline, handover).number:  # another task may have read further
            self._newest[timeline] = handover
        return self._newest[timeline]


async def _read_version(objects: SealedObjects, timeline: int, number: int) -> Handover:
    name = handover_name(timeline, number)
    document = objects.open(name, await objects.require(name))
    with parsing(name):
        return _HANDOVER.validate_python(document["handover"])


async def _find_readable(objects: SealedObjects, timeline: int, before: int) -> Handover:
    for number in range(before - 1, max(0, before - 1 - _MOST_SKIPPED), -1):
        with suppress(DamagedArchiveError, ArchiveKeyError):
            return await _read_version(objects, timeline, number)
    return Handover()
