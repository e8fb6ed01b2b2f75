"""Amendments, with which the operator records changes to an archive, such as erased keys and expired commits.

They form a chain that is separate from the writer's commits, and every reader applies them.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import NamedTuple

from sluice.plan.archive.commits import DamagedCopy, KeyId, PartitionId


@dataclass(frozen=True)
class NewTimeline:
    """The archive follows this Kafka from now on. ``restored_commit`` has the point that it was restored from."""

    number: int
    kafka_id: str
    restored_commit: int | None = None


@dataclass(frozen=True)
class ErasedKey:
    """Readers leave out records below ``ends`` whose key has the HMAC-SHA-256 ``digest`` under ``salt``.

    ``erasure`` is the hash of the Erasure's plan. Unlike its UID, that survives a restore of Kubernetes.
    """

    erasure: str
    salt: bytes
    digest: bytes
    ends: Mapping[PartitionId, int]


@dataclass(frozen=True)
class ReplacedKey:
    """The chunks of ``key`` in commits up to ``last_commit`` were written again under another key.

    The object ``listing`` has a new chunk for each of them, with the same offsets and without erased records.
    It is empty if there were none. ``erasures`` are those of the erased keys that were applied.
    ``are_packs_deleted``: the operator has deleted those of the key's packs that nothing else needed.
    """

    key: KeyId
    listing: str
    last_commit: int
    erasures: tuple[str, ...] = ()
    are_packs_deleted: bool = False


class LockedCommits(NamedTuple):
    """Commits that the writer has locked for ``keep_ms`` in Compliance mode. The last lock ends at ``until_ms``."""

    first: int
    last: int
    keep_ms: int
    until_ms: int


@dataclass(frozen=True, kw_only=True)
class ArchiveExpiry:
    """Commits before ``first_commit`` have expired. The topic ids in ``kept`` begin at another commit.

    That is an earlier commit, unless a topic's ``atMost`` doesn't let it wait for the end of a lock.

    ``keep`` is the Archive's, so that one that is applied anew can't shorten it without confirmation.
    ``for_points`` are those in ``kept`` that stay only for unexpired restore points, or until their locks end.
    ``damaged`` is what the last verification couldn't read. It is here since 0.3.0 refuses other kinds of amendments.
    ``locked_commits`` has the Compliance locks of the commits up to ``locks_read_to``.
    ``locked_topics`` has the time until which such locks were extended, by topic id.
    """

    first_commit: int
    kept: Mapping[str, int] = field(default_factory=dict)
    keep: str = ""
    for_points: frozenset[str] = frozenset()
    damaged: tuple[DamagedCopy, ...] = ()
    locked_commits: tuple[LockedCommits, ...] = ()
    locks_read_to: int = 0
    locked_topics: Mapping[str, int] = field(default_factory=dict)

    @property
    def ahead(self) -> frozenset[str]:
        """The topic ids whose records have expired in later commits than those of the other topics."""
        return frozenset(topic_id for topic_id, first in self.kept.items() if first > self.first_commit)

    @property
    def delayed(self) -> frozenset[str]:
        """The topic ids whose expiry is overdue, as under a hold."""
        return frozenset(self.kept.keys() - self.for_points - self.ahead)

    def first_commit_of(self, topic_id: str) -> int:
        """The first commit whose chunks of a topic count."""
        return self.kept.get(topic_id, self.first_commit)

    def without_commits_to(self, last: int) -> ArchiveExpiry:
        """The same expiry, in which no commit up to ``last`` counts for any topic."""
        first = max(self.first_commit, last + 1)
        kept = {topic_id: max(its, last + 1) for topic_id, its in self.kept.items() if max(its, last + 1) != first}
        return replace(self, first_commit=first, kept=kept, for_points=self.for_points.intersection(kept))


Amendment = NewTimeline | ErasedKey | ReplacedKey | ArchiveExpiry


@dataclass(frozen=True)
class Amendments:
    """The sum of an archive's first ``count`` amendments."""

    count: int = 0
    timelines: tuple[NewTimeline, ...] = ()
    erased: tuple[ErasedKey, ...] = ()
    replaced: tuple[ReplacedKey, ...] = ()
    expiry: ArchiveExpiry = ArchiveExpiry(first_commit=1)

    @cached_property
    def replaced_by_day(self) -> Mapping[tuple[str, str], Sequence[ReplacedKey]]:
        """The replacements that have a listing, in their order, by topic id and day."""
        found: dict[tuple[str, str], list[ReplacedKey]] = {}
        for replacement in self.replaced:
            if replacement.listing:
                found.setdefault(replacement.key[:2], []).append(replacement)
        return found

    def add(self, *amendments: Amendment) -> Amendments:
        """The sum with more amendments. Each call copies it, so add many at once."""
        return Amendments(
            self.count + len(amendments),
            self.timelines + tuple(amendment for amendment in amendments if isinstance(amendment, NewTimeline)),
            self.erased + tuple(amendment for amendment in amendments if isinstance(amendment, ErasedKey)),
            self.replaced + tuple(amendment for amendment in amendments if isinstance(amendment, ReplacedKey)),
            next(
                (amendment for amendment in reversed(amendments) if isinstance(amendment, ArchiveExpiry)), self.expiry
            ),
        )
