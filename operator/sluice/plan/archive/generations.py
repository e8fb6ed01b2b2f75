"""Decides which Kafka cluster and which Archive object may write to an archive, and in which archive generation."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from itertools import pairwise
from typing import Final

from sluice.api.body import Body, spec_of, status_of
from sluice.api.objects import Archive, Key
from sluice.api.restore import ENDED_PHASES, RestorePhase, RestoreStatus
from sluice.api.standby import StandbyState
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.archive.commits import ArchiveCommit
from sluice.plan.text import name_items
from sluice.plan.times import format_ms

SILENCE: Final = timedelta(minutes=1)
"""Time without a commit after which the previous Kafka's writer counts as gone."""


@dataclass(frozen=True)
class TimelineRefusal:
    """The reason that an Archive writes nothing. ``passes``: it only waits."""

    message: str
    passes: bool = False


@dataclass(frozen=True)
class GenerationClaims:
    """The Kafka clusters in the agreement of the newest archive generation. The attributes are as in a `Handover`."""

    promoted: str = ""
    taken_over_by: str = ""
    standbys: Mapping[str, str] = field(default_factory=dict)
    is_damaged: bool = False


def is_restore_pending(cluster: Body) -> bool:
    """Whether a MessagingCluster has ``restoreFrom`` or is a standby, and its restore hasn't ended."""
    restore = status_of(cluster).get("restore") or {}
    has_restore = "restoreFrom" in spec_of(cluster) or "standby" in restore
    return has_restore and restore.get("phase") not in ENDED_PHASES


def is_promoted_from(archive: Archive, timeline: NewTimeline, kafka_id: str, restore: RestoreStatus | None) -> bool:
    """Whether a Kafka cluster has finished a promotion from this generation, perhaps in a copy of the bucket."""
    return (
        restore is not None
        and restore.standby is not None
        and (restore.phase, restore.kafka_id) == (RestorePhase.COMPLETED, kafka_id)
        and restore.archive_id == archive.status.archive_id
        and (restore.standby.state, restore.standby.timeline) == (StandbyState.PROMOTED, timeline.number)
    )


def choose_timeline(
    archive: Archive,
    timelines: Sequence[NewTimeline],
    kafka_id: str,
    restore: RestoreStatus | None,
    *,
    claims: GenerationClaims,
    last_commit: datetime | None,
    last_point: ArchiveCommit | None,
    now: datetime,
) -> NewTimeline | TimelineRefusal:
    """Decide in which archive generation (*timeline*) the Kafka cluster ``kafka_id`` may write, or why it may not.

    The cluster continues the newest of the ``timelines`` if that is its own. It starts the next one after a promotion,
    after a takeover that the spec confirms, or after it was restored from this archive. A restore or a confirmation
    starts only one generation, because otherwise two clusters could take the archive from each other in turn.

    ``restore`` is the cluster's restore status, ``claims`` lists the clusters that were promoted or are taking over,
    and ``last_point`` is the commit with the newest restore point.
    """
    if not timelines:
        return NewTimeline(1, kafka_id)
    newest = timelines[-1]
    if newest.kafka_id == kafka_id:
        return _check_own_generation(archive, newest, restore, claims) or newest

    # The newest generation belongs to another Kafka cluster. A promotion counts only if the bucket confirms it.
    was_promoted = is_promoted_from(archive, newest, kafka_id, restore)
    is_promotion_in_bucket = claims.promoted == kafka_id and claims.taken_over_by in ("", kafka_id)
    if restore is not None and was_promoted and is_promotion_in_bucket:
        return NewTimeline(newest.number + 1, kafka_id, restore.commit)
    if _has_returned_archive(timelines, kafka_id):
        return _refuse_returned_archive(newest, kafka_id)

    # A takeover is allowed if the spec confirms it with the primary's id, or if this cluster has already claimed it.
    unused_restore = _find_unused_restore(archive, timelines, kafka_id, restore)
    next_generation = NewTimeline(newest.number + 1, kafka_id, unused_restore.commit if unused_restore else None)
    primary = _find_primary(newest, kafka_id, claims)
    if archive.spec.allow_takeover_from == primary or claims.taken_over_by == kafka_id:
        return next_generation

    # Without a confirmation, only a completed restore from this archive allows the takeover.
    if primary != newest.kafka_id:
        return _refuse_for_new_primary(newest, primary)
    if unused_restore is None:
        return _refuse_unrestored_cluster(archive, newest, kafka_id, was_promoted=was_promoted)
    if refusal := _check_restored_cluster(newest, kafka_id, unused_restore, claims, last_point):
        return refusal
    return _wait_for_previous_writer(last_commit, now) or next_generation


def _find_primary(newest: NewTimeline, kafka_id: str, claims: GenerationClaims) -> str:
    """Return the id of the Kafka cluster from which the cluster ``kafka_id`` would take the archive.

    That is the cluster of the ``newest`` generation, unless a third cluster has been promoted or is taking over.
    """
    successor = claims.taken_over_by or claims.promoted
    return newest.kafka_id if successor in ("", kafka_id) else successor


def _refuse_returned_archive(newest: NewTimeline, kafka_id: str) -> TimelineRefusal:
    foreign = _describe_foreign_archive(newest, kafka_id)
    return TimelineRefusal(
        f"{foreign}. That cluster has taken the archive back from this cluster, so Sluice doesn't write to it from"
        " here. Create an Archive with another prefix in spec.storage.url"
    )


def _refuse_for_new_primary(newest: NewTimeline, primary: str) -> TimelineRefusal:
    confirmation = f"set spec.allowTakeoverFrom: {primary}"
    return TimelineRefusal(
        f"Kafka cluster {primary} has replaced Kafka cluster {newest.kafka_id} as the archive's primary, so Sluice"
        f" doesn't write to the archive from here. To archive this cluster instead, {confirmation}"
    )


def _refuse_unrestored_cluster(
    archive: Archive, newest: NewTimeline, kafka_id: str, *, was_promoted: bool
) -> TimelineRefusal:
    """Refuse a cluster that has neither a restore nor a confirmation with which it could start a generation.

    ``was_promoted`` means that the cluster's status reports a promotion, which the bucket doesn't confirm.
    """
    foreign = _describe_foreign_archive(newest, kafka_id)
    confirmation = f"set spec.allowTakeoverFrom: {newest.kafka_id}"
    if was_promoted:
        return TimelineRefusal(
            f"{foreign}. Sluice can't find this cluster's promotion in {archive.spec.storage.url}, so it treats the"
            " promotion as a rehearsal on a copy of the bucket, and doesn't write to the archive. Correct spec.storage."
            f" If this cluster replaces the original cluster, {confirmation}"
        )
    return TimelineRefusal(
        f"{foreign}, so Sluice doesn't write to the archive or expire records in it. Replays can still read it. To"
        " restore the archived records, create the cluster with spec.restoreFrom. To archive this cluster instead,"
        f" {confirmation}, or use another prefix"
    )


def _describe_foreign_archive(newest: NewTimeline, kafka_id: str) -> str:
    return f"the archive was written from Kafka cluster {newest.kafka_id}, but this is Kafka cluster {kafka_id}"


def _find_unused_restore(
    archive: Archive, timelines: Sequence[NewTimeline], kafka_id: str, restore: RestoreStatus | None
) -> RestoreStatus | None:
    """The ``restore`` if a Kafka cluster has completed it from this archive, and hasn't started a generation yet."""
    if restore is None or restore.standby is not None:
        return None
    is_completed = (restore.phase, restore.kafka_id) == (RestorePhase.COMPLETED, kafka_id)
    is_from_archive = restore.archive_id == archive.status.archive_id
    has_generation = any(timeline.kafka_id == kafka_id for timeline in timelines)
    return restore if is_completed and is_from_archive and not has_generation else None


def _check_restored_cluster(
    newest: NewTimeline,
    kafka_id: str,
    restore: RestoreStatus,
    claims: GenerationClaims,
    last_point: ArchiveCommit | None,
) -> TimelineRefusal | None:
    """Refuse a restored cluster if the original cluster was archived after the restore, or may have standbys."""
    foreign = _describe_foreign_archive(newest, kafka_id)
    confirmation = f"set spec.allowTakeoverFrom: {newest.kafka_id}"
    # By commits and not by times, since the previous writer's clock may be wrong.
    if last_point and last_point.point and last_point.number > (restore.newest_commit or restore.commit or 0):
        return TimelineRefusal(
            f"{foreign}. The original cluster was still being archived at {format_ms(last_point.point.time_ms)}, after"
            " the restore started, so Sluice treats the restore as a rehearsal and doesn't write to the archive. If"
            f" this cluster replaces the original cluster, {confirmation}"
        )
    standbys = sorted(f"{name} (Kafka cluster {id_})" for id_, name in claims.standbys.items() if id_ != kafka_id)
    if standbys or claims.is_damaged:
        why = f"That cluster has {name_items('standby', standbys)}" if standbys else "Its list of standbys is damaged"
        return TimelineRefusal(
            f"{foreign}. {why}, and no standby can be promoted after a takeover, so Sluice doesn't write to the"
            f" archive. If this restored cluster replaces the original cluster and its standbys, {confirmation}"
        )
    return None


def _wait_for_previous_writer(last_commit: datetime | None, now: datetime) -> TimelineRefusal | None:
    if last_commit is not None and abs(now - last_commit) < SILENCE:
        return TimelineRefusal(
            "the restore is complete. Before archiving resumes, Sluice waits until the previous archive writer has"
            " been inactive for a minute",
            passes=True,
        )
    return None


def _has_returned_archive(timelines: Sequence[NewTimeline], kafka_id: str) -> bool:
    """Whether a Kafka cluster has had the archive from the cluster that has it now."""
    return (timelines[-1].kafka_id, kafka_id) in pairwise(timeline.kafka_id for timeline in timelines)


def is_takeover_spent(archive: Archive, timelines: Sequence[NewTimeline], own: int) -> bool:
    """Whether the cluster of generation ``own`` has an ``allowTakeoverFrom`` that may be left from an earlier move."""
    kafka_id = next(timeline.kafka_id for timeline in timelines if timeline.number == own)
    return archive.spec.allow_takeover_from == timelines[-1].kafka_id and _has_returned_archive(timelines, kafka_id)


def _check_own_generation(
    archive: Archive, newest: NewTimeline, restore: RestoreStatus | None, claims: GenerationClaims
) -> TimelineRefusal | None:
    """Refuse a Kafka cluster that has the id of the newest generation, but isn't the primary."""
    if claims.taken_over_by and archive.spec.allow_takeover_from != claims.taken_over_by:
        return TimelineRefusal(
            f"Kafka cluster {claims.taken_over_by} is taking over the archive, so Sluice doesn't write to it from here."
            f" To keep archiving this cluster, set spec.allowTakeoverFrom: {claims.taken_over_by}"
        )
    if is_opened_clone(archive, newest, restore):
        return TimelineRefusal(
            "the archive is written from a promoted or restored Kafka cluster with the same id as this one, such as a"
            " clone of its volumes, so Sluice doesn't write to it from here. Use another prefix or, if that cluster no"
            f" longer exists, set spec.allowTakeoverFrom: {newest.kafka_id}"
        )
    return None


def is_opened_clone(archive: Archive, timeline: NewTimeline, restore: RestoreStatus | None) -> bool:
    """Return whether this Kafka cluster only shares its id with the one that started the generation ``timeline``.

    That happens if volumes are cloned: the generation was started after a restore or a promotion, while this cluster
    abandoned its restore and never wrote to the archive. A confirmation in the spec overrides this.
    """
    # An abandoned cluster starts no generation with a restored commit.
    return (
        timeline.restored_commit is not None
        and restore is not None
        and (restore.phase, restore.kafka_id) == (RestorePhase.ABANDONED, timeline.kafka_id)
        and restore.archive_id == archive.status.archive_id
        and archive.status.writer_since is None
        and archive.spec.allow_takeover_from != timeline.kafka_id
    )


def was_restored_after(archive: Archive, timeline: int, commit: int, restore: RestoreStatus | None) -> bool:
    """Whether a Kafka cluster was filled from the archive after this ``commit`` of the generation ``timeline``.

    That is either a restore or a standby. A standby that has opened without the archive only knows its generation.
    """
    if restore is None or restore.archive_id != archive.status.archive_id:
        return False
    return (restore.newest_commit or restore.commit or 0) > commit or (restore.timeline or 0) > timeline


def choose_writing_archive(archives: Iterable[Archive]) -> Key:
    """Of Archives with the same Kafka and archive, the one that writes: one with a writer, else the oldest."""
    return min(archives, key=lambda archive: (archive.status.writer_since is None, archive.created, archive.key)).key
