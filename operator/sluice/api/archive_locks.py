"""The parts of an Archive's status with which the operator continues its locks and deletions after a restart."""

from pydantic import Field

from sluice.api.base import Model, Timestamp


class LockRound(Model):
    """An extension of all locks that is in progress."""

    last: int = Field(description="The last object number that the extension has reached.")
    until: Timestamp = Field(description="When the extended locks expire.")


class LockedRange(Model):
    """Numbered objects whose locks Sluice extends."""

    last: int = Field(description="Number of the last locked object.")
    until: Timestamp = Field(description="All of these objects are locked until at least this time.")
    round: LockRound | None = Field(default=None, description="The extension that is in progress.")


class ShorterLocks(Model):
    """The locks from before `keep` was increased or `lock` was added."""

    keep: str = Field(description="The shortest period for which these records were locked.")
    written_until: Timestamp = Field(description="Records that were archived until this time may have such a lock.")


class ArchiveLocks(Model):
    """The locks that Sluice has extended."""

    bucket: str = Field(
        description="Location of the locked objects. A copy of the archive in another location has its own locks."
    )
    keep: str | None = Field(default=None, description="The period for which new objects are locked.")
    shorter: ShorterLocks | None = Field(
        default=None, description="Locks that end before `keep` has passed. Sluice extends them for held records."
    )
    amendments: LockedRange = Field(description="Locks on the amendment objects, which are needed to read any record.")
    commits: LockedRange | None = Field(
        default=None, description="Locks on archive commits that are kept beyond `keep`, and on their data."
    )
    topic_ids: list[str] = Field(default_factory=list, description="Ids of the topics that these commits are kept for.")
    listings: str | None = Field(default=None, description="Hash of the rewritten data of these topics.")


class CleanedDays(Model):
    """Expired days for which Sluice has deleted all packs that can be deleted."""

    first_day: str = Field(description="The first of these days.")
    last_day: str = Field(description="The last of these days.")
    cause: str = Field(
        description="Hash of the reasons why the remaining packs are kept. When it changes, Sluice checks these days again."
    )
    locked_until: Timestamp | None = Field(default=None, description="When a lock on some of the remaining packs ends.")
