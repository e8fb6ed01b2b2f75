"""The open transactions of a primary: the long ones that a switchover would abort, and those that it has aborted."""

import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from typing import Final

from sluice.api.standby import PromotionMode
from sluice.plan.kafka_types import TransactionDescription
from sluice.plan.standby.handover import PrimaryReport
from sluice.plan.text import join_some

_DEFAULT_TIMEOUT_MS: Final = 60_000
"""Nearly every transactional producer has this timeout, so only a longer one shows that its transactions are long."""
_COUNTERS: Final = re.compile(r"(-\d+)+$")
_LONGEST_NAME: Final = 200
_MOST_LONG: Final = 20
_MOST_ABORTED: Final = 1000
_GRACE: Final = timedelta(minutes=1)
"""The time for which a producer remains listed without an open transaction, or while Kafka doesn't respond."""
_LONGEST_PAUSE: Final = timedelta(hours=1)


def name_producer(transactional_id: str) -> str:
    """A transactional id without its final numbers, because Flink changes them for each transaction."""
    return _COUNTERS.sub("-*", transactional_id)[:_LONGEST_NAME]


@dataclass(frozen=True)
class TransactionWatch:
    """The history that keeps the list of long transactions stable, because each change is stored forever.

    Attributes:
        read_at: when Kafka last described the transactions, or when the watch started.
        last_open: for each listed producer, when it was last seen with an open transaction.
        removed_at: when a producer was last removed from the list. The next removal waits for ``pause``.
    """

    read_at: datetime
    last_open: Mapping[str, datetime] = field(default_factory=dict)
    removed_at: datetime | None = None
    pause: timedelta = _GRACE


def track_long_transactions(
    watch: TransactionWatch,
    listed: Sequence[str] | None,
    found: Iterable[TransactionDescription] | None,
    now: datetime,
) -> tuple[TransactionWatch, tuple[str, ...] | None]:
    """Update the list of producers with long transactions, and return the new watch and the new list.

    ``listed`` is the list so far, and ``found`` has the open transactions. For these and for the returned list, None
    means unknown. If Kafka doesn't respond, the previous list remains valid for a short time.

    A producer is added immediately. Removals become rarer while producers keep disappearing.
    """
    if found is None:
        is_recent = abs(now - watch.read_at) < _GRACE
        if listed is None or not is_recent:
            return watch, None
        return watch, tuple(listed)
    long = {name_producer(each.transactional_id) for each in found if each.timeout_ms > _DEFAULT_TIMEOUT_MS}
    last_open = {name: now if name in long else watch.last_open.get(name, now) for name in listed or ()}
    watch = _remove_idle_producers(replace(watch, read_at=now, last_open=last_open), now)
    room = max(0, _MOST_LONG - len(watch.last_open))
    added = sorted(long.difference(watch.last_open))[:room]
    last_open = {**watch.last_open, **dict.fromkeys(added, now)}
    return replace(watch, last_open=last_open), tuple(sorted(last_open))


def _remove_idle_producers(watch: TransactionWatch, now: datetime) -> TransactionWatch:
    """Remove the producers without a recent long transaction, unless the pause after the last removal still lasts."""
    active = {name: seen for name, seen in watch.last_open.items() if abs(now - seen) < _GRACE}
    waited = timedelta.max if watch.removed_at is None else abs(now - watch.removed_at)
    if len(active) == len(watch.last_open) or waited < watch.pause:
        return watch
    # The pause doubles with each removal, and starts again from its minimum after a long time without any.
    pause = _GRACE if waited > 2 * _LONGEST_PAUSE else min(2 * watch.pause, _LONGEST_PAUSE)
    return replace(watch, last_open=active, removed_at=now, pause=pause)


def describe_long_transactions(names: Sequence[str] | None, *, can_abort: bool) -> str:
    """The effect of a switchover on the long transactions that the primary has reported."""
    if names is None:
        return (
            "it is unknown whether the primary has open transactions with a long timeout. Its operator may be older"
            " than 0.6.0, or may not be allowed to describe all transactional ids"
        )
    if not names:
        return "the primary has no open transactions with a timeout of more than a minute"
    others = ", and possibly others" if len(names) >= _MOST_LONG else ""
    found = (
        "the primary has, or has just had, open transactions with a timeout of more than a minute:"
        f" {', '.join(names)}{others}"
    )
    if not can_abort:
        return f"{found}. A switchover waits until they have ended"
    return (
        f"{found}. A switchover aborts those that are open, and a Flink job then loses their records without"
        " failing. First stop the job's input, wait until its group has no lag, and then stop the job with a savepoint"
    )


def add_aborted(report: PrimaryReport, transactional_ids: Collection[str]) -> PrimaryReport:
    """The report with further aborted transactions. Long ones come first, because only they can lose results."""
    if report.aborted_transactions is None:
        return report
    long = set(report.long_transactions or ())
    ids = {*report.aborted_transactions, *(each[:_LONGEST_NAME] for each in transactional_ids)}
    ordered = sorted(ids, key=lambda each: (name_producer(each) not in long, each))
    return replace(report, aborted_transactions=tuple(ordered[:_MOST_ABORTED]))


def warn_of_aborted_transactions(report: PrimaryReport | None, mode: PromotionMode) -> list[str]:
    """The warning in a promotion's result. A failover may have replaced a switchover that had aborted some."""
    if report is None or report.stop_clients_because:
        return []
    if (ids := report.aborted_transactions) is None:
        unknown = (
            "it is unknown whether the switchover has aborted transactions. The previous primary's operator may be"
            " older than 0.6.0, or may not be allowed to describe and abort all transactions"
        )
        return [unknown] if mode is PromotionMode.SWITCHOVER else []
    if not ids:
        return []
    others = ", and possibly others" if len(ids) >= _MOST_ABORTED else ""
    aborted = (
        f"the switchover aborted the open transactions of {join_some(ids, _MOST_LONG)}{others}. Exactly-once Kafka"
        " Streams and Kafka Connect repeat the work of an aborted transaction, but a Flink job loses its records if"
        " the job has completed a checkpoint since"
    )
    return [aborted]
