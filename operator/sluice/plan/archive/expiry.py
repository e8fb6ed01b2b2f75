"""The commits of an archive that expire, and the keys and packs that nothing needs afterwards."""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace
from datetime import date, datetime, timedelta
from enum import Enum
from typing import Final

from sluice.api.archive import ArchiveSpec
from sluice.api.body import Body, status_of
from sluice.api.duration import milliseconds
from sluice.api.objects import Archive, Key, key_of
from sluice.api.replay import ENDED
from sluice.plan.archive.amendments import ArchiveExpiry
from sluice.plan.text import format_count

EXPIRY_EVERY: Final = timedelta(days=1)
EXPIRY_SLACK: Final = timedelta(days=4)
"""From the end of ``keep`` until a record's pack is deleted: expiry is daily, and keys and packs go by whole days."""
_LONGEST_PAUSE: Final = timedelta(days=3)


class ExpiryTurn(Enum):
    """The state of the daily expiry, by the clock."""

    NOT_YET = "not yet"
    DUE = "due"
    DOUBTFUL = "doubtful"
    """The clock has jumped, or the operator was away. Expiry waits for a day."""


def find_expiry_turn(last: datetime, now: datetime) -> ExpiryTurn:
    """Compare the clock with the time of the ``last`` expiry."""
    if not -EXPIRY_EVERY < now - last <= _LONGEST_PAUSE:
        return ExpiryTurn.DOUBTFUL
    return ExpiryTurn.DUE if now - last >= EXPIRY_EVERY else ExpiryTurn.NOT_YET


def explain_shorter_keep(spec: ArchiveSpec, before: str | None) -> str | None:
    """The reason that the ``keep`` from ``before`` stays in force, or None."""
    wanted = milliseconds(spec.keep)
    if not before or wanted >= milliseconds(before) or milliseconds(spec.allow_shorter_keep or "0s") == wanted:
        return None
    return (
        f"spec.keep: {spec.keep} is shorter than {before}, so Sluice would permanently delete older records, except"
        " while a Compliance lock from spec.lock protects them. The bucket's own retention policy only delays the"
        " deletion, and doesn't keep those records readable. To accept that, set"
        f" spec.allowShorterKeep: {spec.keep}"
    )


def find_keep_in_force(archive: Archive) -> str:
    """``spec.keep``, unless that is shorter than before without confirmation."""
    before = archive.status.retention
    return before.keep if before and explain_shorter_keep(archive.spec, before.keep) else archive.spec.keep


def find_longest_keep(archive: Archive) -> str:
    """The ``keep`` in force, or the longer one from before while its Compliance locks last."""
    retention = archive.status.retention
    locked = retention.locked_keep if retention else None
    return max(find_keep_in_force(archive), locked or "0s", key=milliseconds)


def plan_expiry(
    present: ArchiveExpiry, first_commit: int, staying: Collection[str], for_points: Mapping[str, int]
) -> ArchiveExpiry:
    """Return the archive's expiry in which the commits before ``first_commit`` have expired, apart from exceptions.

    The topic ids in ``staying`` keep all commits that they still have. ``for_points`` maps topic ids to the first
    commit that restore points still need. A commit that has expired in the ``present`` expiry never comes back.
    """
    first = max(first_commit, present.first_commit)
    # The first commit to keep for each exceptional topic. Topics that are `ahead` have expired further than others.
    wanted = {**dict.fromkeys(present.ahead, first), **for_points, **dict.fromkeys(staying, 0)}
    first_by_topic = {
        topic_id: max(commit, present.first_commit_of(topic_id)) for topic_id, commit in sorted(wanted.items())
    }
    kept = {topic_id: commit for topic_id, commit in first_by_topic.items() if commit != first}
    earlier = frozenset(topic_id for topic_id, commit in kept.items() if commit < first)
    return replace(present, first_commit=first, kept=kept, for_points=earlier.difference(staying))


def describe_kept_for_points(expiry: ArchiveExpiry) -> str:
    """A sentence on the topics that stay beyond ``keep`` as planned; empty if there are none."""
    topics = format_count(len(expiry.for_points), "topic")
    return (
        f"records of {topics} are kept beyond spec.keep, because restore points that haven't expired yet need them"
        if expiry.for_points
        else ""
    )


def find_replayed_topics(jobs: Iterable[Body], archive_id: str) -> dict[str, Key]:
    """The topic ids that ReplayJobs read from an archive, each with one of these, from their start to their end."""
    needed = {}
    for body in sorted(jobs, key=key_of):
        status = status_of(body)
        plan, is_running = status.get("plan") or {}, status.get("startTime") and status.get("phase") not in ENDED
        if is_running and (plan.get("archive") or {}).get("id") == archive_id:
            for topic_id in [topic["sourceId"] for topic in plan.get("topics") or ()] or [plan["sourceTopicId"]]:
                needed[topic_id] = key_of(body)
    return needed


def add_days(day: str, days: int) -> str:
    """Another day, as keys and packs name it."""
    return (date.fromisoformat(day) + timedelta(days=days)).isoformat()


def list_days(first: str, last: str) -> list[str]:
    """The days from one to the other, both included."""
    return [add_days(first, days) for days in range((date.fromisoformat(last) - date.fromisoformat(first)).days + 1)]


def find_first_needed_day(first_commit_day: str, first_days: Mapping[str, str], kept: Collection[str]) -> str:
    """The first day whose keys a topic that isn't ``kept`` may need. ``first_days`` are those of unexpired chunks."""
    return min([first_commit_day, *(day for topic_id, day in first_days.items() if day and topic_id not in kept)])
