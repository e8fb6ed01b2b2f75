"""Leader epochs of a partition's records, which tell a log that lost records from one that only grew (KIP-320)."""

from typing import Final, NamedTuple

from sluice.kafka.records.batch import FRAME, FRAME_BYTES, MAGIC_AT

UNKNOWN: Final = -1


class EpochEnd(NamedTuple):
    """The end of an epoch in a leader's log, as a Fetch response tells it to a reader whose records differ."""

    epoch: int
    offset: int


class LostOffset(NamedTuple):
    """The ``first`` offset whose record was read and then lost; ``exact`` if no earlier record can be lost too."""

    first: int
    exact: bool


class ReplacedError(Exception):
    """From ``offset`` on, the log has other records than when the replay's range was frozen."""

    def __init__(self, offset: int) -> None:
        super().__init__(offset)
        self.offset = offset


class LeaderEpochs:
    """Tracks the offset at which each leader epoch begins, in the batches read from one partition."""

    def __init__(self, position: int = 0, epoch: int = UNKNOWN, frozen: int = UNKNOWN) -> None:
        """``epoch``: of the last record before ``position``; ``frozen``: of the leader when the range was frozen."""
        self._begins = [(position - 1, epoch)]
        self._frozen = frozen

    def before(self, position: int) -> int:
        """The epoch of the last record before ``position``."""
        for begin, epoch in reversed(self._begins):
            if begin < position:
                return epoch
        return UNKNOWN

    def begin(self, position: int) -> int:
        """The first offset known to have the same epoch as the last record before ``position``."""
        return next((begin for begin, _ in reversed(self._begins) if begin < position), position - 1)

    def note_batches(self, data: memoryview, last: memoryview, end: int) -> None:
        """Record the offsets at which leader epochs start in the fetched ``data``. ``last`` is its last whole batch.

        Raise `ReplacedError` if a record before the offset ``end`` was written by a leader that was elected after the
        replay's range was frozen, because the log then no longer contains the planned records.
        """
        latest = epoch_of(last)
        # Epochs only grow, so that the last batch tells whether there is a new one among thousands.
        if not self._begins or latest != self._begins[-1][1]:
            self._note(data, latest)
        # `_frozen` is the leader's epoch when the range was frozen, or UNKNOWN (-1) if that wasn't recorded.
        if UNKNOWN < self._frozen < latest:
            first = next(begin for begin, epoch in self._begins if epoch > self._frozen)
            if first < end:
                raise ReplacedError(first)

    def _note(self, data: memoryview, latest: int) -> None:
        """Add each new epoch in ``data``, up to the epoch ``latest``, to ``_begins`` with its first offset."""
        first, _ = FRAME.unpack_from(data)
        while self._begins and self._begins[-1][0] >= first:  # these batches are read again
            self._begins.pop()
        position, epoch = 0, None
        while epoch != latest:
            offset, length = FRAME.unpack_from(data, position)
            epoch = epoch_of(data[position:])
            if not self._begins or epoch != self._begins[-1][1]:
                self._begins.append((offset, epoch))
            position += FRAME_BYTES + length

    def skip(self, position: int) -> None:
        """Note that the records from ``position`` on are skipped unread."""
        self._begins.append((position, UNKNOWN))

    def adopt_earlier(self, position: int, there: EpochEnd) -> None:
        """Adopt the leader's earlier epoch for the record before ``position``, whose own epoch it no longer knows."""
        self._begins.append((position - 1, there.epoch))

    def lost(self, position: int, there: EpochEnd) -> LostOffset:
        """Find the first lost record before ``position``, given the leader's diverging epoch ``there``."""
        later = [begin for begin, epoch in self._begins if epoch > there.epoch]
        exact = any(epoch == there.epoch for _, epoch in self._begins)
        return LostOffset(max(0, min(there.offset, position - 1, *later)), exact)


def epoch_of(batch: bytes | bytearray | memoryview) -> int:
    """The epoch of the leader that wrote a batch, as its header has it."""
    return int.from_bytes(batch[FRAME_BYTES:MAGIC_AT], "big", signed=True)
