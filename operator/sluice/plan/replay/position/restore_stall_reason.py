"""The note that a restore's worker commits with a partition's position, to say why that stands still."""

from __future__ import annotations

from typing import Final, NamedTuple


class DamagedRange(NamedTuple):
    """The offsets ``[first, end)`` need the object ``name`` of the archive, which is missing or changed."""

    first: int
    end: int
    name: str


class RestoreNote(NamedTuple):
    """The state of a partition's restore, besides its position.

    Attributes:
        scanned: the offset up to which the worker has looked for each key's last record; 0 without such a scan.
        has_too_many_keys: a scan has ended early for lack of memory, so superseded records are restored too.
        damage: the offsets before which the partition has stopped.
    """

    scanned: int = 0
    has_too_many_keys: bool = False
    damage: DamagedRange | None = None

    def update(self, later: RestoreNote) -> RestoreNote:
        """The ``later`` note. Records that were kept for lack of memory stay in the topic, so that fact stays too."""
        return later._replace(has_too_many_keys=self.has_too_many_keys or later.has_too_many_keys)

    def to_text(self) -> str:
        """The note in an offset's metadata; empty if it says nothing."""
        if self == NO_NOTE:
            return ""
        return ",".join(map(str, (self.scanned, int(self.has_too_many_keys), *(self.damage or ()))))

    @classmethod
    def read(cls, text: str) -> RestoreNote:
        """The reverse of `to_text`."""
        if not text:
            return NO_NOTE
        scanned, has_too_many_keys, *damage = text.split(",", 4)
        damaged = DamagedRange(int(damage[0]), int(damage[1]), damage[2]) if damage else None
        return cls(int(scanned), has_too_many_keys == "1", damaged)


NO_NOTE: Final = RestoreNote()
