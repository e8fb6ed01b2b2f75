"""Copies of the live bucket, as a synchronization or a replication leaves them.

A copy is put together afterwards, from a journal of the bucket's writes. So it can span any earlier event,
and costs no simulated time.
"""

from itertools import islice
from typing import NamedTuple

from harness.archive_checks.copy_script import COMMAND_STARTS, parse_loop, play_loop, read_copy_script
from harness.simulation.subject import Subject
from harness.simulation.subjects.ages.traffic import DAY

_LONGEST_DELAY = DAY
_FOLDERS = ("amendments/", "commits/", "keys/", "listings/", "packs/", "summaries/")
_LATE_OBJECTS = 3
"""A replica may be missing any of so many newest objects of a folder."""
_SHARE_OF_LATE_FOLDERS = 0.4
_WRITES_IN_A_MOMENT = (0, 0, 0, 0, 0, 0, 1, 3, 30)


class BucketWrite(NamedTuple):
    """``data`` is None for a deletion."""

    time: float
    name: str
    data: bytes | None


class BucketCopy(NamedTuple):
    """The bytes of the copy's ``objects``, and all names that the bucket had ``created`` when the copying ended."""

    objects: dict
    created: set


class BucketJournal(Subject):
    """All creations and deletions in the bucket, with the bytes of the objects."""

    name = "journal"

    def prepare(self):
        self._writes = []
        self._first = 0
        self.simulation.archive.after_write.append(self._note_write)

    def restart(self):
        """The bucket was replaced, so that its earlier writes belong to another history."""
        objects = self.simulation.archive.list_objects()
        self._writes = [BucketWrite(0.0, name, data) for name, data in objects.items()]
        self._first = len(self._writes)

    def draw_synchronized(self, chance):
        """A copy that takes the names in their order, while the bucket changes. None if nothing was written."""
        if (event := self._draw_event(chance)) is None:
            return None
        end = self._draw_end(event, chance)
        earliest = self._count_writes_before(self._writes[end - 1].time - _LONGEST_DELAY)
        start = max(earliest, event - chance.choice((2, 8, 30)))
        names = sorted(self._list_created(end))
        # The tool has reached each of these names at the time of one write. Most of its time goes into packs.
        weights = [5 if name.startswith("packs/") else 1 for name in names]
        reached = sorted(chance.choices(names, weights, k=end - start))
        objects = self._replay(self._writes[:start])
        for write, position in zip(self._writes[start:end], reached, strict=True):
            if write.name >= position:
                _apply(objects, write)
        return BucketCopy(objects, set(names))

    def draw_replica(self, chance):
        """A replica that is missing some recent objects. Deletions may or may not be replicated."""
        if (event := self._draw_event(chance)) is None:
            return None
        end = self._draw_end(event, chance)
        writes = self._writes[:end]
        creations = [write for write in writes if write.data is not None]
        objects = self._replay(chance.choice((writes, creations)))
        recent = [write.name for write in creations if write.time > writes[-1].time - _LONGEST_DELAY]
        certain = chance.choice(("commits/", "commits/", "amendments/"))
        for folder in _FOLDERS:
            names = [name for name in recent if name.startswith(folder)]
            if names and (folder == certain or chance.random() < _SHARE_OF_LATE_FOLDERS):
                objects.pop(chance.choice(names[-_LATE_OBJECTS:]), None)
        return BucketCopy(objects, self._list_created(end))

    def run_guides_script(self, chance):
        """The bucket's objects at the last command of the guide's script, and the copy. None if no run was drawn.

        The run starts with a complete copy of an earlier day, shortly before a recent change of amendments or keyrings.
        """
        recent = range(self._count_writes_before(self.simulation.now - _LONGEST_DELAY), len(self._writes))
        changes = [index for index in recent if self._writes[index].name.startswith(("amendments/", "keys/"))]
        if not changes:
            return None
        start = max(self._first, chance.choice(changes) - chance.choice((2, 8, 30)))
        copy = self._replay(self._writes[: self._count_writes_before(self._writes[start].time - _LONGEST_DELAY)])
        original = self._replay(self._writes[:start])
        if "archive.json" not in original:  # the script stops before its loop
            return None
        later = iter(self._writes[start:])
        for moment in play_loop(parse_loop(read_copy_script()), original, copy):
            if moment == COMMAND_STARTS:
                at_last_check = dict(original)
            for write in islice(later, chance.choice(_WRITES_IN_A_MOMENT)):
                _apply(original, write)
        return at_last_check, copy

    def _draw_event(self, chance):
        """The index of a write. Each folder has the same chance, however rarely it changes."""
        by_folder = {}
        for index in range(self._first, len(self._writes)):
            if (name := self._writes[index].name).startswith(_FOLDERS):
                by_folder.setdefault(name.partition("/")[0], []).append(index)
        return chance.choice(chance.choice(list(by_folder.values()))) if by_folder else None

    def _draw_end(self, event, chance):
        return min(len(self._writes), event + chance.choice((1, 4, 12)))

    def _count_writes_before(self, time):
        return max(self._first, sum(write.time < time for write in self._writes))

    def _list_created(self, end):
        return {write.name for write in self._writes[:end]}

    def _replay(self, writes):
        objects = {}
        for write in writes:
            _apply(objects, write)
        return objects

    def _note_write(self, name):
        self._writes.append(BucketWrite(self.simulation.now, name, self.simulation.archive.bucket.read(name)))


def _apply(objects, write):
    if write.data is None:
        objects.pop(write.name, None)
    else:
        objects[write.name] = write.data
