"""Finds the partitioner that explains where a producer put its keys, and compares it with the declared one."""

import math
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from sluice.api.choices import Partitioner
from sluice.api.objects import Topic
from sluice.api.reasons import Reason
from sluice.api.topic_verification import WriterKind
from sluice.plan.records.partitioner_inference import HASHES, PlacedKey
from sluice.plan.text import format_count, is_or_are, join_some

MOST_EVIDENCE: Final = 64
"""Misplaced keys that are kept of a writer: those with the lowest hashes, which is a fair sample."""
_BY_CHANCE: Final = 1e-5
"""Highest probability with which a custom partitioner is taken for a known one."""
_MOST_EXPLAINED: Final = 20
_DEFAULT_OF: Final = {
    Partitioner.MURMUR2: "Java's default",
    Partitioner.CRC32: "librdkafka's default",
    Partitioner.FNV1A: "Sarama's default",
}


class DeliveryVerdict(NamedTuple):
    """A condition about a topic's delivery or order. ``is_true`` is its status (None: Unknown)."""

    is_true: bool | None
    reason: Reason
    message: str


CUSTOM_VERDICT: Final = DeliveryVerdict(
    None,
    Reason.UNKNOWN_PARTITIONER,
    "Sluice can't check which partition a custom partitioner selects for a key. To find keys that are in more than "
    "one partition, run kubectl sluice topic verify",
)


class PartitionerFit(NamedTuple):
    """A hash, and the number of partitions over which it spreads keys."""

    partitioner: Partitioner
    partitions: int

    def list_unexplained(self, keys: Collection[PlacedKey]) -> list[PlacedKey]:
        """The keys that it would have put elsewhere."""
        which = HASHES.index(self.partitioner)
        return [key for key in keys if key.hashes[which] % self.partitions != key.partition]


@dataclass(kw_only=True)
class WriterTally:
    """The records that were read of a producer, or of several (no ``producer_id``).

    Attributes:
        example: partition and offset of a record; of a misplaced one if there is any.
        keyed: records whose key is neither null nor empty. Clients spread the others as they like.
        fits: the partitioners that explain the ``misplaced`` records; None stands for an unknown one.
    """

    producer_id: int | None
    kind: WriterKind
    example: tuple[int, int]
    records: int = 0
    keyed: int = 0
    misplaced: int = 0
    evidence: list[PlacedKey] = field(default_factory=list)
    fits: Sequence[PartitionerFit | None] = ()

    def __str__(self) -> str:
        several = "producers without idempotence" if self.kind is WriterKind.PLAIN else "other producers"
        who = several if self.producer_id is None else f"producer {self.producer_id}"
        return f"{who} (partition {self.example[0]}, offset {self.example[1]})"


def choose_baseline(declared: Partitioner | None) -> Partitioner:
    """The hash by which records count as misplaced."""
    return declared if declared is not None and declared in HASHES else Partitioner.MURMUR2


def explain_writers(writers: Collection[WriterTally], baseline: Partitioner, partitions: int) -> None:
    """Set ``fits`` of each writer with misplaced records to the partitioners that explain where its keys are.

    A key is misplaced if ``baseline`` would put it elsewhere. A writer may have too few keys to identify a partitioner,
    so the keys of all writers are examined together first. Only a writer that none of those partitioners explains is
    examined alone.
    """
    misplacing = [writer for writer in writers if writer.misplaced]
    misplacing.sort(key=lambda writer: -writer.misplaced)
    pooled_keys = sorted({key for writer in misplacing for key in writer.evidence})[: 4 * MOST_EVIDENCE]
    common_fits = [fit for fit in _explain_keys(pooled_keys, baseline, partitions) if fit is not None]
    for rank, writer in enumerate(misplacing):
        complete_fits = [fit for fit in common_fits if not fit.list_unexplained(writer.evidence)]
        if complete_fits:
            writer.fits = [complete_fits[0]]
        elif rank < _MOST_EXPLAINED:
            writer.fits = _explain_keys(writer.evidence, baseline, partitions)
        else:
            writer.fits = [None]  # None stands for keys that remain unexplained


def _explain_keys(keys: Sequence[PlacedKey], baseline: Partitioner, partitions: int) -> list[PartitionerFit | None]:
    """The partitioners that explain where these misplaced ``keys`` are, followed by None if some remain unexplained.

    Other hash functions are tried first, and then ``baseline`` with smaller numbers of partitions. Each round takes the
    candidate that explains the most remaining keys, unless that many matches could be chance.
    """
    others = [PartitionerFit(partitioner, partitions) for partitioner in HASHES if partitioner is not baseline]
    previous = [PartitionerFit(baseline, count) for count in range(1, partitions)]
    fits: list[PartitionerFit | None] = []
    for candidates in (others, previous):
        while keys:
            left, best = min(((fit.list_unexplained(keys), fit) for fit in candidates), key=lambda pair: len(pair[0]))
            if _bound_chance(len(keys) - len(left), len(keys), 1 / partitions) * len(candidates) > _BY_CHANCE:
                break
            fits, keys = [*fits, best], left
    return [*fits, None] if keys else fits


def _bound_chance(hits: int, tries: int, chance: float) -> float:
    """Chernoff's bound for the probability of so many hits or more."""
    share = hits / tries
    if share <= chance:
        return 1.0
    misses = (tries - hits) * math.log((1 - chance) / (1 - share)) if hits < tries else 0.0
    return math.exp(hits * math.log(chance / share) + misses)


def name_fit(fit: PartitionerFit | None, partitions: int) -> str:
    """A partitioner in words, with its number of partitions unless that is the present one."""
    if fit is None:
        return "unknown"
    over = "" if fit.partitions == partitions else f" over {format_count(fit.partitions, 'partition')}"
    return f"{fit.partitioner}{over}"


def find_initial_partitions(topic: Topic, topic_id: str | None) -> int | None:
    """The number of partitions with which Sluice created the topic that has this id; None if that isn't known."""
    return topic.status.initial_partitions if topic_id and topic_id == topic.status.topic_id else None


def _may_predate_growth(writer: WriterTally, declared: Partitioner, previous_counts: range) -> bool:
    """Whether each misplaced key fits a number of partitions that the topic may have had.

    A smaller number can fit such keys too: those that are all in partition 0 also fit a single partition.
    """
    unexplained = writer.evidence
    for count in previous_counts:
        unexplained = PartitionerFit(declared, count).list_unexplained(unexplained)
    return not unexplained


def assess_keys(
    writers: Collection[WriterTally], declared: Partitioner, partitions: int, initial: int | None = None
) -> DeliveryVerdict:
    """Whether the records of explained writers are where a known partitioner puts their keys.

    ``initial`` is the number of partitions with which the topic was created, if that is known.
    """
    keyed = sum(writer.keyed for writer in writers)
    misplaced = sum(writer.misplaced for writer in writers)
    if partitions == 1:
        message = (
            "the topic has only one partition, so all keys stay in order, and Sluice can't detect the producers' "
            "partitioner"
        )
        return DeliveryVerdict(None, Reason.NO_EVIDENCE, message)
    if not keyed:
        return DeliveryVerdict(None, Reason.NO_EVIDENCE, "no record with a key was found")
    seen = format_count(keyed, "record")
    if not misplaced:
        return DeliveryVerdict(
            True,
            Reason.KEPT,
            f"Sluice checked {seen} with a key, and every record is in the partition that {declared} selects",
        )
    where = f"{misplaced:,} of {seen} with a key {is_or_are(misplaced)} not in the partition that {declared} selects"
    return _explain_misplaced_keys(writers, declared, partitions, initial, where)


def _explain_misplaced_keys(
    writers: Collection[WriterTally], declared: Partitioner, partitions: int, initial: int | None, where: str
) -> DeliveryVerdict:
    """The verdict for the most serious cause of misplaced records. ``where`` is the start of its message."""
    wrong: list[str] = []
    narrow: list[str] = []
    unknown: list[str] = []
    earlier: list[str] = []
    worst_first = sorted(writers, key=lambda writer: -writer.misplaced)
    fits = [(writer, fit) for writer in worst_first for fit in writer.fits]
    for writer, fit in fits:
        if fit is None:
            unknown.append(str(writer))
        elif fit.partitioner is not declared:
            wrong.append(f"the records of {writer} match {fit.partitioner} ({_DEFAULT_OF[fit.partitioner]})")
        elif _has_too_few_partitions(writer, fit, initial, partitions):
            narrow.append(f"the records of {writer} match {name_fit(fit, partitions)}")
        else:
            earlier.append(f"the records of {writer} match {name_fit(fit, partitions)}")
    if wrong:
        remedy = f"Configure each producer to use {declared}, or correct spec.partitioner"
        return DeliveryVerdict(False, Reason.WRONG_PARTITIONER, f"{where}: {join_some(wrong, 3)}. {remedy}")
    if narrow:
        why = (
            "The topic has always had more partitions than that. Either a replay kept the partition numbers of "
            "another topic, or a producer uses only some partitions. Copy with target.partitioning: ByKey, or "
            "correct the producer"
        )
        return DeliveryVerdict(False, Reason.WRONG_PARTITIONER, f"{where}: {join_some(narrow, 3)}. {why}")
    if unknown:
        why = (
            "Either a custom partitioner was used, the partitions were chosen explicitly, or there are too few "
            "records to identify the partitioner"
        )
        message = f"{where}, and no known partitioner matches the records of {join_some(unknown, 3)}. {why}"
        return DeliveryVerdict(None, Reason.UNKNOWN_PARTITIONER, message)
    why = (
        f"These records were written before the topic had {partitions} partitions, or by a replay that kept the "
        "partition numbers of another topic, or by a producer that uses only some partitions"
    )
    return DeliveryVerdict(None, Reason.PARTITIONS_ADDED, f"{where}: {join_some(earlier, 3)}. {why}")


def _has_too_few_partitions(writer: WriterTally, fit: PartitionerFit, initial: int | None, partitions: int) -> bool:
    """Whether a writer's records only fit a smaller number of partitions than the topic has ever had."""
    if initial is None or fit.partitions >= initial:
        return False
    return not _may_predate_growth(writer, fit.partitioner, range(initial, partitions))
