"""The parts of an Archive's status with which the operator continues its locks and deletions after a restart."""

from __future__ import annotations

from pydantic import Field

from sluice.api.base import Model, Timestamp


class LockRound(Model):
    """An extension of all locks that is under way."""

    last: int = Field(description="The number that it has reached.")
    until: Timestamp = Field(description="The new end of the locks.")


class LockedRange(Model):
    """Numbered objects whose locks Sluice extends."""

    last: int = Field(description="The last number that is locked.")
    until: Timestamp = Field(description="None of these locks ends earlier.")
    round: LockRound | None = Field(default=None, description="The extension that is under way.")


class ArchiveLocks(Model):
    """The locks that Sluice has extended."""

    bucket: str = Field(description="Where they are. A copy of the archive in another place has other locks.")
    amendments: LockedRange = Field(description="The locks of the amendments, which every record needs.")
    commits: LockedRange | None = Field(
        default=None, description="The locks of commits that stay beyond `keep`, and of their packs."
    )
    topic_ids: list[str] = Field(default_factory=list, description="Ids of the topics for which they stay.")
    listings: str | None = Field(default=None, description="Hash of what was written again of these topics.")


class CleanedDays(Model):
    """Expired days of which Sluice has deleted all packs that it may."""

    first_day: str = Field(description="The first of these days.")
    last_day: str = Field(description="The last of these days.")
    cause: str = Field(description="Hash of what keeps their other packs. When it changes, Sluice reads them again.")
    locked_until: Timestamp | None = Field(default=None, description="The end of a lock that keeps some of them.")
