"""Calculates when archived records are re-encrypted under new keys, and when erased records become unreadable."""

from collections.abc import Collection, Iterable
from datetime import UTC, date, datetime, time, timedelta
from typing import Final, NamedTuple

from sluice.api.archive import REPLACE_KEYS_ANNOTATION
from sluice.api.body import Body, status_of
from sluice.api.duration import milliseconds
from sluice.api.objects import Archive
from sluice.plan.archive.expiry import find_longest_keep
from sluice.plan.archive.soft_delete import find_key_recovery_period
from sluice.plan.archive.writer_full_copy_decisions import WRITER_NOTICE

_DAY: Final = timedelta(days=1)
_KEYS_AHEAD: Final = timedelta(days=11)
"""A keyring is locked for ``keep`` from a little after the last day for which it has a key."""
_LAST: Final = datetime(9999, 1, 1, tzinfo=UTC)


class KeyRequest(NamedTuple):
    """A request to replace keys: of a ``topic`` on these days, of the topics of a ``replay``, or else the index key."""

    topic: str = ""
    replay: str = ""
    first_day: str = "0001-01-01"
    last_day: str = "9999-01-01"


def parse_key_request(text: str, source: str = f"{REPLACE_KEYS_ANNOTATION}:") -> KeyRequest:
    """Parse the annotation's value. What follows a ``#`` is a comment. Raises `ValueError` with the remedy.

    ``source``: the annotation or the flag that the message names.
    """
    wrong = f"{source} {text}"
    match text.partition("#")[0].split():
        case ["index"]:
            return KeyRequest()
        case ["replay", name] if all(name.partition("/")):
            return KeyRequest(replay=name)
        case ["topic", name]:
            return KeyRequest(name)
        case ["topic", name, first, *more] if len(more) < 2:
            try:
                days = [date.fromisoformat(day).isoformat() for day in (first, *(more or [first]))]
            except ValueError:
                raise ValueError(
                    f"{wrong} has an invalid date after the topic name. Write dates like 2027-01-31"
                ) from None
            return KeyRequest(name, "", min(days), max(days))
    raise ValueError(
        f"{wrong} isn't a valid request. Use topic NAME [FIRST-DAY [LAST-DAY]], replay NAMESPACE/NAME, or index"
    )


def find_rewrite_time(now: datetime) -> datetime:
    """The time from which the writer no longer uses any key that it had ``now``: just after the next midnight."""
    return datetime.combine((now + WRITER_NOTICE).astimezone(UTC).date(), time(), UTC) + _DAY + WRITER_NOTICE


def promise_unreadable(archive: Archive, hidden_at: datetime) -> datetime:
    """The time by which the keys of records that were hidden then are destroyed."""
    rewritten = find_rewrite_time(hidden_at + WRITER_NOTICE) + _DAY
    retention = archive.status.retention
    is_locked = archive.spec.lock or (retention and retention.locked_keep)
    if is_locked and not archive.spec.encryption.vault:
        return add_keep(rewritten + _KEYS_AHEAD, find_longest_keep(archive))
    return rewritten + find_key_recovery_period(archive)


def find_erasure_deadline(
    erasures: Iterable[Body], hashes: Collection[str], archive_id: str, rewrite: datetime, now: datetime
) -> datetime:
    """Return the time by which the encryption keys that are replaced for some Erasures have to be destroyed.

    ``hashes`` selects the Erasures by their plans, and ``rewrite`` is the start of the Job that replaces the keys. The
    deadline is the end of that day, unless an Erasure's status promises an earlier time that is still in the future.
    """
    promised = [
        datetime.fromisoformat(part["unreadableFrom"])
        for status in (status_of(body) for body in erasures)
        if (status.get("plan") or {}).get("hash") in hashes
        for part in status.get("archives") or ()
        if part["archiveId"] == archive_id and "unreadableFrom" in part
    ]
    return min([find_rewrite_time(rewrite), *(date for date in promised if date > now)])


def add_keep(start: datetime, keep: str) -> datetime:
    """The end of ``keep``, as far as a time can tell it."""
    return start + timedelta(milliseconds=min(milliseconds(keep), (_LAST - start) // timedelta(milliseconds=1)))
