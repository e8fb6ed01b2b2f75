"""The note that a restore's worker commits with a partition's position, to explain why it doesn't advance."""

from typing import Final, NamedTuple

TARGET_TRUNCATED: Final = "Truncated"
_STANDBY: Final = "~"
"""Separates a standby's fields, which follow the flag for too many keys."""
_POINTS: Final = "@"
"""Separates ``points_commit`` from that flag."""


class DamagedRange(NamedTuple):
    """The offsets ``[first, end)`` need the object ``name`` of the archive, which is missing or changed."""

    first: int
    end: int
    name: str


class RestoreNote(NamedTuple):
    """The state of a partition's restore, besides its position.

    Attributes:
        scanned: the offset up to which the worker has looked for each key's last record; 0 without such a scan. If the
            scan takes several passes, this offset moves through the range only once.
        has_too_many_keys: a worker of release 0.4.0 has run out of memory for keys, and restored superseded records.
        damage: the offsets before which the partition has stopped.
        commit: on a standby, the archive commit through which the partition is copied; 0 while it is being filled.
        missing: on a standby, the range from the first skipped offset to the end of the last skipped offsets.
        outdated: the `GapCause` for which a standby's partition has stopped until its topic is filled again, or
            `TARGET_TRUNCATED` if the standby's own partition has lost records.
        is_refused: the standby's topic has rejected records since ``commit`` last advanced, as a compacted topic does
            with records that have no key. The worker keeps trying.
        points_commit: for a standby's partition that ends at restore points, a commit after ``commit`` through which
            it has the records of all restore points; otherwise 0.
    """

    scanned: int = 0
    has_too_many_keys: bool = False
    damage: DamagedRange | None = None
    commit: int = 0
    missing: tuple[int, int] | None = None
    outdated: str = ""
    is_refused: bool = False
    points_commit: int = 0

    @property
    def followed_commit(self) -> int:
        """The archive commit through which a standby's partition has everything that it is meant to have."""
        return max(self.commit, self.points_commit)

    def update(self, later: RestoreNote) -> RestoreNote:
        """The ``later`` note. Records that were kept for lack of memory stay in the topic, so that fact stays too."""
        return later._replace(has_too_many_keys=self.has_too_many_keys or later.has_too_many_keys)

    def to_text(self) -> str:
        """The note in an offset's metadata; empty if it says nothing."""
        if self == NO_NOTE:
            return ""
        flags = str(int(self.has_too_many_keys))
        if self.points_commit:
            flags += f"{_POINTS}{self.points_commit}"
        if self.commit or self.missing or self.outdated or self.is_refused:
            fields = flags, self.commit, self.outdated, int(self.is_refused), *(self.missing or ())
            flags = _STANDBY.join(map(str, fields))
        return ",".join(map(str, (self.scanned, flags, *(self.damage or ()))))

    @classmethod
    def read(cls, text: str) -> RestoreNote:
        """Parse the result of `to_text`, which has the form ``scanned,flags[,first,end,name]``.

        The last three fields describe the damage. For a standby, ``flags`` has the form
        ``has_too_many_keys[@points_commit]~commit~outdated~is_refused[~first~end]``, which ends with the missing range.
        """
        if not text:
            return NO_NOTE
        scanned, flags, *damage = text.split(",", 4)
        damaged = DamagedRange(int(damage[0]), int(damage[1]), damage[2]) if damage else None
        if _STANDBY not in flags:
            return cls(int(scanned), flags == "1", damaged)
        first, commit, outdated, is_refused, *skipped = flags.split(_STANDBY)
        has_too_many_keys, _, points_commit = first.partition(_POINTS)
        missing = (int(skipped[0]), int(skipped[1])) if skipped else None
        note = cls(int(scanned), has_too_many_keys == "1", damaged, int(commit), missing, outdated, is_refused == "1")
        return note._replace(points_commit=int(points_commit or 0))


NO_NOTE: Final = RestoreNote()
