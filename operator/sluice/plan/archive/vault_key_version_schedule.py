"""The times at which versions of a transit key are added and destroyed.

Destroying a version spoils each backup of Vault that lacks the next one. So the next one is added as soon as a
destruction is foreseen, and is used as late as the promised date allows.
"""

from collections.abc import Iterable, Mapping
from datetime import UTC, datetime, timedelta
from typing import Final, NamedTuple

from sluice.plan.archive.commits import KeyId

MARGIN_MS: Final = 2 * 3_600_000
"""A destruction begins this long before it is due, so that a short outage breaks no promise."""
UNHURRIED_MS: Final = 24 * 3_600_000 + MARGIN_MS
"""The time until a destruction is due that has no promised date. A daily backup fits into it."""


class KeyLifetime(NamedTuple):
    """A topic's keys up to ``last_day`` have to be destroyed within ``longest_ms`` from the start of their day."""

    last_day: str
    longest_ms: int


class KeyDestruction(NamedTuple):
    """The dropped keys that the transit key still opens.

    Attributes:
        version: the highest version of the transit key that opens any of them, or 0 if none is left.
        due_ms: when that version has to be gone. None if nothing demands it, as after a plain expiry.
        erasures: the hashes of the Erasures' plans that wait for it.
    """

    version: int = 0
    due_ms: int | None = None
    erasures: frozenset[str] = frozenset()

    @property
    def start_ms(self) -> int | None:
        """The time at which the keyrings move to the next version."""
        return None if self.due_ms is None else self.due_ms - MARGIN_MS

    def schedule(self, due_ms: int | None, erasures: Iterable[str] = ()) -> KeyDestruction:
        """The destruction that is also due by then, if there is anything to destroy."""
        if due_ms is None or not self.version:
            return self
        return KeyDestruction(self.version, min(due_ms, self.due_ms or due_ms), self.erasures.union(erasures))


def find_maximum_retention_deadline(
    keys: Iterable[KeyId], lifetimes: Mapping[str, KeyLifetime], now_ms: int
) -> int | None:
    """Return the earliest time by which a maximum retention requires one of these encryption keys to be destroyed.

    ``lifetimes`` are by topic id. Return None if no maximum retention applies to any of the keys.
    """
    ends = [
        _to_ms(datetime.fromisoformat(key.day).replace(tzinfo=UTC)) + lifetime.longest_ms
        for key in keys
        if (lifetime := lifetimes.get(key.topic_id)) and key.day <= lifetime.last_day
    ]
    # After a hold, the deadline may have passed. Hurrying wouldn't change that, so leave time for a backup of Vault.
    return min((end if end > now_ms else now_ms + UNHURRIED_MS for end in ends), default=None)


def plan_versions(in_use: int, destruction: KeyDestruction, erasure: tuple[datetime, int] | None) -> dict[int, int]:
    """Return the versions of Vault's transit key that are needed, each with the time to move the keyrings to it.

    Dropped encryption keys are destroyed by destroying the version that can decrypt them, so the keyrings have to move
    to the next version first. Up to two destructions are foreseen: the pending ``destruction``, and the one that the
    next ``erasure`` will need. ``erasure`` is the start of the Job that removes erased records, and the deadline for
    destroying the keys that it replaces. ``in_use`` is the current version. Results are in Unix milliseconds.
    """
    pending_move_ms = destruction.start_ms
    pending_version = destruction.version + 1
    if erasure is None:
        return {} if pending_move_ms is None else {pending_version: pending_move_ms}

    job_start, erasure_due_ms = erasure
    erasure_move_ms = erasure_due_ms - MARGIN_MS
    if pending_move_ms is None:
        return {in_use + 1: erasure_move_ms}

    # A move only destroys keys that were dropped before it. If the Job may end later, its keys need a second move.
    latest_job_end_ms = max(_to_ms(job_start), erasure_move_ms - MARGIN_MS)
    if pending_move_ms < latest_job_end_ms:
        return {pending_version: pending_move_ms, pending_version + 1: erasure_move_ms}
    # One move serves both destructions, at the earlier of their times.
    return {pending_version: min(erasure_move_ms, pending_move_ms)}


def _to_ms(time: datetime) -> int:
    return (time - datetime(1970, 1, 1, tzinfo=UTC)) // timedelta(milliseconds=1)
