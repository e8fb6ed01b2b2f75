"""Decides the next step of a group's backpressure, which is the write limit that it requests for each User.

Limits are halved until the lag falls, stay while it does or is unknown, and rise once the group has caught up or would
without them. They are leased: a group that can't measure the cause, or isn't reconciled, doesn't renew them, and they
end by themselves.
"""

from collections.abc import Container, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from enum import Enum
from typing import Final

from sluice.api.backpressure import DEFAULT_AFTER, Backpressure, BackpressureStatus, Cause, PlannedUser
from sluice.api.duration import milliseconds
from sluice.api.group import LagObjective
from sluice.api.objects import ConsumerGroup, Key
from sluice.plan.backpressure.group_rates import GroupProgress, GroupRates
from sluice.plan.backpressure.replays import ReplayWrites
from sluice.plan.backpressure.user_quota import STEP, halve_rate
from sluice.plan.group.lag import Lags, PartitionEnds, UnknownLag, assess_group_lag, assess_lag
from sluice.plan.kafka_types import TopicPartition

LEASE: Final = timedelta(minutes=10)
"""Time for which limits last; it is renewed when half of it has passed."""
LEAST_LEAD: Final = 1.1
"""Records that a slowed group has to consume for each that arrives, or limits are lowered further."""
AMPLE_LEAD: Final = 2.5
"""Records consumed for each that arrives from which limits rise while the group is behind: twice the rate is safe."""
_CENTURY_MS: Final = milliseconds("36500d")
"""Longest wait: a duration may be longer than the calendar."""


class SlowingBenefit(Enum):
    """Whether slowing producers would help a group that misses its lag objective."""

    UNMEASURED = "unmeasured"
    USELESS = "useless"
    """Its lag is in partitions that get no records, or that wait for a transaction."""
    NEEDLESS = "needless"
    """Its lag is within the objective whenever it commits."""
    USEFUL = "useful"


@dataclass(frozen=True, kw_only=True)
class PressureState:
    """The state of a group's causes for backpressure. A cause that isn't watched is False, an unmeasurable one None.

    Attributes:
        behind: the group misses its objective.
        disk_low: a broker's disk is nearly full.
        relief: whether slower producers would help it.
        pace: its latest pace in the partitions that it can read, without replays' records; None if that isn't known.
        lasting: relief has been useful for the whole waiting time, and the lag hasn't fallen.
        near: the lag is above half of the objective.
        replays: the ReplayJobs whose records keep the lag from falling.
    """

    behind: bool | None = False
    disk_low: bool | None = False
    relief: SlowingBenefit = SlowingBenefit.UNMEASURED
    pace: GroupRates | None = None
    lasting: bool = False
    near: bool = False
    replays: tuple[Key, ...] = ()

    @property
    def cause(self) -> Cause | None:
        """The present cause for backpressure, a full disk before lag; None if there is none."""
        return Cause.DISK if self.disk_low else Cause.LAG if self.behind else None

    @property
    def unknown(self) -> bool:
        """Whether no cause is known to be present, but lag or disks can't be measured."""
        return self.cause is None and None in (self.behind, self.disk_low)


@dataclass(frozen=True, kw_only=True)
class ProducingUser:
    """A User in a group's ``spec.backpressure.users``, with its measured write rate and its quota.

    Attributes:
        problem: the reason that it can't be slowed.
        rate: bytes a second that it writes to its busiest broker, at most; None if that isn't measured yet.
        limit: the quota that it has in Kafka, its own or by backpressure.
    """

    key: Key
    minimum_quota: int = 0
    also_writes: Sequence[str] = ()
    problem: str | None = None
    rate: int | None = None
    limit: int | None = None


class _Move(Enum):
    DOWN = "down"
    STAY = "stay"
    UP = "up"


def waiting_time(backpressure: Backpressure) -> timedelta:
    """Time for which a group has to miss its lag objective before producers are slowed."""
    return timedelta(milliseconds=min(milliseconds(backpressure.after or DEFAULT_AFTER), _CENTURY_MS))


def active_backpressure(state: BackpressureStatus | None, now: datetime) -> BackpressureStatus:
    """The group's backpressure status, or an empty one if its ``until`` has passed."""
    return state if state is not None and state.until is not None and now < state.until else BackpressureStatus()


def slowed_users(state: BackpressureStatus) -> list[PlannedUser]:
    """The Users on which the group asks for a limit."""
    return [user for user in state.users if user.bytes_per_second is not None]


def plan_backpressure(
    backpressure: Backpressure,
    before: BackpressureStatus | None,
    situation: PressureState,
    producers: Sequence[ProducingUser],
    now: datetime,
) -> BackpressureStatus:
    """The group's next backpressure status: the producer quota that it requests for each User, and until when."""
    before = active_backpressure(before, now)
    behind_since = before.behind_since  # it stays as it is while the lag is unknown
    if situation.behind:
        behind_since = behind_since or now
    elif situation.behind is not None:
        behind_since = None
    # A nearly full disk slows producers at once. Lag only does so after the waiting time, and if it isn't falling.
    has_waited = behind_since is not None and now - behind_since >= waiting_time(backpressure)
    has_lasting_lag = has_waited and bool(situation.behind) and situation.lasting
    may_begin = bool(situation.disk_low) or has_lasting_lag
    previous = {Key("User", user.namespace, user.name): user for user in slowed_users(before)}
    users = [_plan_user(user, previous.get(user.key), situation, now, may_begin=may_begin) for user in producers]
    slows = any(user.bytes_per_second is not None for user in users)
    cause = (situation.cause or before.cause) if slows else None
    is_active = slows or behind_since is not None
    until = _renew_lease(before.until, situation, now) if is_active else None
    return BackpressureStatus(users=users, cause=cause, behind_since=behind_since, until=until)


def _renew_lease(until: datetime | None, situation: PressureState, now: datetime) -> datetime | None:
    """Return the time at which the limits expire, which was ``until``. It moves on when half of `LEASE` has passed."""
    if situation.unknown:
        return until  # limits whose cause can't be measured have to end by themselves
    if until is None or until - now < LEASE / 2:
        return now + LEASE
    return until


def _choose_move(situation: PressureState, share: float, changed_at: datetime) -> _Move:
    """Decide whether a User's limit goes down, stays or goes up.

    ``share`` is the limit divided by the User's rate before it was slowed, and ``changed_at`` is the limit's last
    change.
    """
    pace = situation.pace
    if situation.disk_low:
        return _Move.DOWN
    if situation.unknown or (situation.behind and situation.relief is SlowingBenefit.UNMEASURED):
        return _Move.STAY
    if situation.behind and situation.relief is SlowingBenefit.USEFUL:
        return _choose_move_by_pace(situation, share, changed_at)
    # Slowing isn't needed now, but keep the limit if the lag is near the objective and growing.
    grows = pace is not None and pace.arrived > pace.consumed * LEAST_LEAD
    return _Move.STAY if situation.near and grows else _Move.UP


def _choose_move_by_pace(situation: PressureState, share: float, changed_at: datetime) -> _Move:
    """The next move for a group that is behind, by how much faster it consumes than records arrive."""
    pace = situation.pace
    if pace is None or pace.since < changed_at:  # the last step's effect isn't measured yet
        return _Move.STAY
    # The group would keep up even without the limit, or is far faster than the records arrive.
    if pace.consumed > pace.arrived * min(1 / share, AMPLE_LEAD):
        return _Move.UP
    is_too_slow = pace.consumed <= pace.arrived * LEAST_LEAD
    return _Move.DOWN if is_too_slow and not situation.replays else _Move.STAY


def _plan_user(
    producer: ProducingUser, before: PlannedUser | None, situation: PressureState, now: datetime, *, may_begin: bool
) -> PlannedUser:
    """Plan the next limit of one User: a first limit, a lower or higher one, the same as ``before``, or none.

    A User without a limit only gets one if ``may_begin``. A limit changes at most once in each `STEP`, and is only
    halved again after Kafka has applied it.
    """
    if producer.problem is not None:
        return _plan_without_limit(producer)
    if before is None or not (before.bytes_per_second and before.measured_bytes_per_second and before.changed_at):
        if may_begin and producer.rate:
            return _plan_with_limit(producer, halve_rate(producer.rate), producer.rate, now)
        return _plan_without_limit(producer)
    limit = before.bytes_per_second
    original_rate = before.measured_bytes_per_second
    move = _choose_move(situation, limit / original_rate, before.changed_at)
    is_due = now - before.changed_at >= STEP
    is_applied = producer.limit is not None and producer.limit <= limit
    if is_due and move is _Move.DOWN and is_applied and limit > producer.minimum_quota:
        return _plan_with_limit(producer, halve_rate(limit), original_rate, now)
    if not is_due or move is not _Move.UP:
        return _plan_with_limit(producer, limit, original_rate, before.changed_at, before.raises)
    if producer.rate is not None and producer.rate < halve_rate(limit):  # the limit no longer slows the User
        return _plan_without_limit(producer)
    # The first raise adds 10 %, the second 20 %, and so on, until each raise doubles the limit.
    raises = (before.raises or 0) + 1
    return _plan_with_limit(producer, limit + limit * min(raises, 10) // 10, original_rate, now, raises)


def _plan_without_limit(producer: ProducingUser) -> PlannedUser:
    return PlannedUser(
        name=producer.key.name,
        namespace=producer.key.namespace,
        also_writes=list(producer.also_writes) or None,
        problem=producer.problem,
    )


def _plan_with_limit(
    producer: ProducingUser, rate: int, measured: int, changed_at: datetime, raises: int | None = None
) -> PlannedUser:
    """A User with a limit of at least its minimum quota, or with none if that isn't below its ``measured`` rate."""
    planned = _plan_without_limit(producer)
    rate = max(rate, producer.minimum_quota)
    if rate >= measured:
        return planned
    limit = {
        "bytes_per_second": rate,
        "measured_bytes_per_second": measured,
        "changed_at": changed_at,
        "raises": raises,
    }
    return planned.model_copy(update=limit)


def _assess_benefit(objective: LagObjective, growing: Lags, lags: Lags) -> SlowingBenefit:
    """Whether slower producers would help. They lower only the lag of the ``growing`` partitions."""
    if assess_lag(objective, growing).above:
        return SlowingBenefit.USEFUL
    idle = {place: lag for place, lag in lags.items() if place not in growing}
    if assess_lag(objective, {**growing, **idle}).above:
        return SlowingBenefit.USELESS
    return SlowingBenefit.NEEDLESS


class LagTrend:
    """The lag of one group over time. A new operator watches for the whole waiting time again."""

    def __init__(self) -> None:
        self._progress = GroupProgress()
        self._useful_since: datetime | None = None

    def assess(
        self,
        group: ConsumerGroup,
        lags: Lags,
        committed: Mapping[TopicPartition, int],
        ends: Mapping[TopicPartition, PartitionEnds],
        topics: Container[str],
        writes: ReplayWrites,
        now: datetime,
    ) -> PressureState:
        """Record a scan of the group's lag, and return whether the group is behind and slower producers would help.

        Partitions whose lag is unknown for lack of a committed offset are ignored. ``writes`` contains the recent
        writes of replays, whose lag slower producers don't reduce.
        """
        lags = {place: lag for place, lag in lags.items() if lag.missing is not UnknownLag.COMMIT}
        objective = group.spec.lag_objective
        verdict = assess_group_lag(group, lags, topics)
        if objective is None or group.spec.backpressure is None or verdict is None:
            return PressureState()
        behind = None if verdict.within is None else not verdict.within
        self._progress.add_scan(lags, committed, ends, now)
        growing = self._progress.list_growing()
        # The partitions haven't all been measured twice yet, so the benefit of slowing is unknown.
        if growing is None:
            self._useful_since = None
            return PressureState(behind=behind)
        at_commits = self._progress.lags_at_commits(growing)
        relief = _assess_benefit(objective, at_commits, lags)
        if relief is not SlowingBenefit.USEFUL:
            self._useful_since = None
        elif self._useful_since is None:
            self._useful_since = now
        state = PressureState(behind=behind, relief=relief, near=_is_near(objective, at_commits))
        return self._add_pace(state, group, lags, writes, waiting_time(group.spec.backpressure), now)

    def _add_pace(
        self,
        state: PressureState,
        group: ConsumerGroup,
        lags: Lags,
        writes: ReplayWrites,
        wait: timedelta,
        now: datetime,
    ) -> PressureState:
        """Return ``state`` with the group's pace, the replays that cause its lag, and whether the lag is ``lasting``.

        A pace is the rates at which records arrive and are consumed. It is measured over three windows, the shortest
        first. The lag is lasting if slowing has been useful for the time ``wait``, no replay causes the lag, and it
        falls in no window, whether or not the partitions that wait for a transaction are counted.
        """
        # Quiet partitions count for the pace: consumers may work those off first.
        readable = [place for place, lag in lags.items() if not lag.blocked]
        # The shorter windows tell of consumers that have come back during the waiting time.
        windows = [max(window, STEP) for window in (STEP, wait / 3, wait)]
        paces = self._measure_paces(readable, windows)
        if not paces:
            return state
        # For each window, the part of the arriving records that replays have written.
        replay_shares = [writes.find_share(group.spec.topics, len(readable), pace.since) for pace in paces]
        latest_pace = paces[0]
        replays: tuple[Key, ...] = ()
        if state.relief is SlowingBenefit.USEFUL and not latest_pace.falling:
            for share, pace in zip(replay_shares, paces, strict=True):
                if share.causes_lag(pace):
                    replays = share.replays
                    break
        has_waited = self._useful_since is not None and now - self._useful_since >= wait
        # The group may have spent the waiting time on a partition in which it has only now reached a transaction.
        overall_paces = self._measure_paces(list(lags), windows) if len(readable) < len(lags) else []
        lasting = has_waited and not replays and not any(pace.falling for pace in (*paces, *overall_paces))
        pace_without_replays = replay_shares[0].subtract_from(latest_pace)
        return replace(state, pace=pace_without_replays, lasting=lasting, replays=replays)

    def _measure_paces(self, places: Sequence[TopicPartition], windows: Sequence[timedelta]) -> list[GroupRates]:
        """The pace in these partitions over each window; empty without a partition."""
        return [pace for window in windows if (pace := self._progress.pace(places, window))]


def _is_near(objective: LagObjective, lags: Lags) -> bool:
    """Whether the lag is above half of the objective."""
    records = sum(lag.records or 0 for lag in lags.values())
    seconds = max((lag.seconds or 0.0 for lag in lags.values()), default=0.0)
    limits = (records, objective.max_records), (seconds, objective.max_seconds)
    return any(limit is not None and lag > limit / 2 for lag, limit in limits)
