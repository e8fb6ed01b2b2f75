"""Offset metadata that a replay commits with each position: the counts so far, invalid records, and the owner."""

import json
import re
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from itertools import accumulate, pairwise
from typing import Any, Final, NamedTuple

from sluice.plan.replay.position.expression_problems import (
    ProblemCount,
    drop_reasons,
    parse_problems,
    serialize_problems,
    sum_problems,
)
from sluice.plan.replay.position.handled_offsets import HandledOffsets
from sluice.plan.replay.position.restore_stall_reason import RestoreNote

_LEFT_OUT: Final = {
    "filtered": "f",
    "superseded": "s",
    "present": "p",
    "invalid": "i",
    "exhausted": "x",
    "unroutable": "u",
    "unresolvable": "l",
    "expired": "e",
    "foreign": "o",
}
"""Counters of records that are left out, with their letters in metadata."""
NUMBERS: Final = ("records", "bytes", *_LEFT_OUT, "checksum", "copies")
"""Names of all counters."""
_COUNTS: Final = re.compile(
    r"r=(?P<records>\d+);b=(?P<bytes>\d+)"
    + "".join(rf"(?:;{letter}=(?P<{name}>\d+))?" for name, letter in _LEFT_OUT.items())
    + r"(?:;c=(?P<checksum>\d+))?(?:;k=(?P<copies>\d+))?"
    + r"(?:;by=(?P<producers>[\d,]+))?(?:;w=(?P<owner>\d+\.\d+))?(?:;in=(?P<transaction>\d+\.\d+))?"
    + r"(?:;m=(?P<bookmarks>[\d,]+))?(?:;h=(?P<pause>[^;]*))?(?:;t=(?P<event>-?\d+))?(?:;eg=(?P<samples>.*))?",
    re.DOTALL,
)
"""Samples come last: their text may have anything in it."""
_BEGINS: Final = re.compile(r"r=\d+;b=\d+")
"""The beginning of metadata in all releases."""
_NOTE: Final = "restore,"
"""Begins a restore's note, in the field for pauses."""
_PROBLEMS: Final = "problems,"
"""Begins the counts of an expression's problems. They are in the field for pauses too: before the pause, and up to a
``|``."""
_HANDLED: Final = "handled,"
"""Begins the offsets that a Redrive has handled. They follow the problems, and also end with a ``|``."""
_MOST_BYTES: Final = 4096
"""Kafka's default limit on an offset's metadata (offset.metadata.max.bytes)."""
MOST_SAMPLES: Final = 10
_SAMPLES_BYTES: Final = 3072
"""Limit on all samples of a partition, which leaves room for the rest of the metadata."""
_LONGEST_REASON: Final = 240
_LONGEST_PART: Final = 100


class PartitionOwner(NamedTuple):
    """The worker (``shard``) that owns a partition since reassignment number ``epoch``; before any there is none."""

    epoch: int
    shard: int

    def __str__(self) -> str:
        return f"{self.epoch}.{self.shard}"

    @classmethod
    def read(cls, text: str | None) -> PartitionOwner | None:
        """Parse "epoch.shard" from offset metadata; None for an empty text."""
        if not text:
            return None
        epoch, _, shard = text.partition(".")
        return cls(int(epoch), int(shard))


class InvalidSample(NamedTuple):
    """A sample of an invalid record for the status; ``key`` and ``value`` are set only if the spec allows that."""

    offset: int
    reason: str
    key: str | None = None
    value: str | None = None


def invalid_sample(offset: int, reason: str, key: bytes | None = None, value: bytes | None = None) -> InvalidSample:
    """Build the sample of an invalid record, with its reason, key and value shortened."""
    return InvalidSample(offset, _cut(reason, _LONGEST_REASON), _text(key), _text(value))


def limit_samples(samples: Iterable[InvalidSample], most_bytes: int = _SAMPLES_BYTES) -> tuple[InvalidSample, ...]:
    """The first samples that fit into ``most_bytes`` of offset metadata, and at most ten."""
    kept: list[InvalidSample] = []
    size = 0
    for sample in samples:
        size += len(serialize_samples([sample]).encode())
        if len(kept) == MOST_SAMPLES or size > most_bytes:
            break
        kept.append(sample)
    return tuple(kept)


def serialize_samples(samples: Iterable[InvalidSample]) -> str:
    """Serialize samples of invalid records as compact JSON, for offset metadata."""
    return json.dumps([list(sample) for sample in samples], ensure_ascii=False, separators=(",", ":"))


def parse_samples(text: str) -> tuple[InvalidSample, ...]:
    """Parse the result of `serialize_samples`; empty if the text is malformed."""
    try:
        rows: list[list[Any]] = json.loads(text)
        return tuple(InvalidSample(*row) for row in rows)
    except ValueError, TypeError:
        return ()


def _text(part: bytes | None) -> str | None:
    return None if part is None else _cut(part.decode(errors="replace"), _LONGEST_PART)


def _cut(text: str, longest: int) -> str:
    return text if len(text) <= longest else text[: longest - 1] + "…"


@dataclass(frozen=True, slots=True, kw_only=True)
class Counts:
    """The numbers of records that a replay has written and left out in one partition; each record counts once.

    Attributes:
        bytes: the size of the written batches.
        filtered: records that the selection left out.
        superseded, present: left out since the target has a newer record of the key, or the same record.
        invalid: records whose values failed validation; ``samples`` has some of these and of the unroutable.
            In a restore: offsets of damaged objects that were skipped with confirmation; ``samples`` name some objects.
        exhausted, unroutable, unresolvable: dead letters that were replayed too often, have no allowed origin, or
            point to a deleted record.
        expired: offsets, with or without records, that retention deleted before they were copied.
        foreign: dead letters of other groups. They are handled only for the Redrive's own group.
        checksum: the sum of the written batches' CRC-32C, which doesn't depend on their order or their worker.
    """

    records: int = 0
    bytes: int = 0
    filtered: int = 0
    superseded: int = 0
    present: int = 0
    invalid: int = 0
    exhausted: int = 0
    unroutable: int = 0
    unresolvable: int = 0
    expired: int = 0
    foreign: int = 0
    checksum: int = 0
    samples: tuple[InvalidSample, ...] = ()
    copies: int = 0
    """Of ``records``: dead letters of share groups that were sent as Kafka copied them, since the original is gone."""
    problems: tuple[ProblemCount, ...] = ()
    """Records that gave the selection's expression a problem. Each is in one of the other counts as well."""

    def to_offset_metadata(
        self,
        producers: Collection[int] = (),
        pause: str = "",
        event: int | None = None,
        owner: PartitionOwner | None = None,
        transaction: str = "",
        bookmarks: Sequence[int] = (),
        note: str = "",
        handled: HandledOffsets | None = None,
    ) -> str:
        """Serialize the counts as the metadata of a committed offset, with as many samples as fit.

        Args:
            producers: the ids of the producers that have written this partition's records.
            pause: the `WorkerPause.note` of a worker that is pausing.
            event: the time of the worker's `EventClock`.
            owner: the partition's worker, after a reassignment.
            transaction: the producer id and epoch of the committing transaction.
            bookmarks: ascending offsets of the target, as in `plan.replay.position.source_target_offset_mapping`.
            note: the text of a `RestoreNote`, which takes the place of ``pause``.
            handled: the offsets that a Redrive has handled. The problems' reasons make room for them.
        """
        text = f"r={self.records};b={self.bytes}"
        text += "".join(f";{letter}={count}" for name, letter in _LEFT_OUT.items() if (count := getattr(self, name)))
        if self.checksum:
            text += f";c={self.checksum}"
        if self.copies:
            text += f";k={self.copies}"
        if producers:
            text += f";by={','.join(map(str, sorted(producers)))}"
        if owner is not None:
            text += f";w={owner}"
        if transaction:
            text += f";in={transaction}"
        if bookmarks:
            text += f";m={','.join(str(after - before) for before, after in pairwise((0, *bookmarks)))}"
        problems = f"{_PROBLEMS}{serialize_problems(self.problems)}|" if self.problems else ""
        ranges = "" if handled is None else f"{_HANDLED}{handled.to_text()}|"
        clock = "" if event is None else f";t={event}"
        if problems and len(f"{text};h={problems}{ranges}{pause}{clock}".encode()) > _MOST_BYTES:
            problems = f"{_PROBLEMS}{serialize_problems(drop_reasons(self.problems))}|"
        pause = problems + ranges + pause
        if note or pause:
            text += f";h={_NOTE + note if note else pause}"
        text += clock
        begins = ";eg="
        shown = limit_samples(self.samples, _MOST_BYTES - len(text.encode()) - len(begins))
        return text + (begins + serialize_samples(shown) if shown else "")

    @classmethod
    def parse(cls, metadata: str | None) -> Counts:
        """Parse the metadata of a committed offset; all counts are zero if a replay didn't write it."""
        match = _COUNTS.fullmatch(metadata or "")
        if match is None:
            return cls()
        samples = parse_samples(match["samples"]) if match["samples"] else ()
        problems = parse_problems(text) if (text := _split_pause(match["pause"]).problems) else ()
        return cls(**{name: int(match[name] or 0) for name in NUMBERS}, samples=samples, problems=problems)

    @property
    def left_out(self) -> int:
        """The total of records and expired offsets that the replay didn't write to the target."""
        return sum(getattr(self, name) for name in _LEFT_OUT)

    def __add__(self, other: Counts) -> Counts:
        return Counts(
            **{name: getattr(self, name) + getattr(other, name) for name in NUMBERS},
            samples=limit_samples(self.samples + other.samples) if other.samples else self.samples,
            problems=sum_problems(self.problems + other.problems) if other.problems else self.problems,
        )


NOTHING: Final = Counts()


class _PauseField(NamedTuple):
    """The texts that share the field for pauses."""

    problems: str
    handled: str
    pause: str


def _split_pause(field: str | None) -> _PauseField:
    problems, rest = _split_part(field or "", _PROBLEMS)
    handled, pause = _split_part(rest, _HANDLED)
    return _PauseField(problems, handled, pause)


def _split_part(text: str, prefix: str) -> tuple[str, str]:
    """The part that begins with ``prefix``, if the text starts with one, and the rest of the text."""
    if not text.startswith(prefix):
        return "", text
    part, _, rest = text.removeprefix(prefix).partition("|")
    return part, rest


def is_replay_commit(metadata: str | None) -> bool:
    """Whether a replay wrote this offset metadata. A reset of the group's offsets leaves other metadata, or none."""
    return _BEGINS.match(metadata or "") is not None


def producers_of(metadata: str | None) -> frozenset[int]:
    """The producer ids in a committed offset's metadata; empty if it names none."""
    match = _COUNTS.fullmatch(metadata or "")
    return frozenset(map(int, match["producers"].split(","))) if match and match["producers"] else frozenset()


def position_owner(metadata: str | None) -> PartitionOwner | None:
    """The worker that a committed offset's metadata names as owner; None unless the partition was reassigned."""
    match = _COUNTS.fullmatch(metadata or "")
    return PartitionOwner.read(match["owner"]) if match else None


def transaction_of(metadata: str | None) -> str:
    """The producer id and epoch of the transaction that committed an offset, from its metadata; else empty."""
    match = _COUNTS.fullmatch(metadata or "")
    return (match["transaction"] or "") if match else ""


def bookmarks_of(metadata: str | None) -> tuple[int, ...]:
    """The offsets of the target in a committed offset's metadata; empty if it has none."""
    match = _COUNTS.fullmatch(metadata) if metadata and ";m=" in metadata else None
    return tuple(accumulate(map(int, match["bookmarks"].split(",")))) if match and match["bookmarks"] else ()


def note_of(metadata: str | None) -> RestoreNote:
    """The note of a restore's worker in a committed offset's metadata."""
    match = _COUNTS.fullmatch(metadata) if metadata and f";h={_NOTE}" in metadata else None
    text = (match["pause"] or "") if match else ""
    return RestoreNote.read(text.removeprefix(_NOTE) if text.startswith(_NOTE) else "")


def pause_of(metadata: str | None) -> str:
    """The `WorkerPause.note` in a committed offset's metadata; empty if the worker wasn't pausing."""
    match = _COUNTS.fullmatch(metadata or "")
    text = _split_pause(match["pause"]).pause if match else ""
    return "" if text.startswith(_NOTE) else text


def handled_of(metadata: str | None) -> HandledOffsets | None:
    """The offsets that a Redrive has handled, from a committed offset's metadata; None if it has none."""
    match = _COUNTS.fullmatch(metadata) if metadata and _HANDLED in metadata else None
    return HandledOffsets.read(_split_pause(match["pause"]).handled) if match else None


def event_time_of(metadata: str | None) -> int | None:
    """The record time that a replay at original pace had reached, from a committed offset's metadata; else None."""
    match = _COUNTS.fullmatch(metadata or "")
    return int(match["event"]) if match and match["event"] else None
