"""Messages of a group's backpressure: what it does, and what keeps it from slowing a User."""

from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Final

from sluice.api.backpressure import Backpressure, BackpressureStatus, Cause
from sluice.api.objects import Cluster, ConsumerGroup, Key, User
from sluice.api.reasons import Reason
from sluice.plan.backpressure.group_limits import (
    PressureState,
    ProducingUser,
    SlowingBenefit,
    slowed_users,
    waiting_time,
)
from sluice.plan.backpressure.user_quota import STEP, allows_slowing, has_same_cluster, own_rate
from sluice.plan.text import format_bytes, join_some, name_items
from sluice.plan.times import format_time
from sluice.plan.user.acl_and_quota_changes import user_name

_BEHIND: Final = "the group exceeds its lag objective"
_WAITING: Final = {
    SlowingBenefit.UNMEASURED: (
        Reason.LAGGING,
        f"{_BEHIND}. Sluice won't slow producers until it has measured the lag twice in all partitions",
    ),
    SlowingBenefit.USELESS: (
        Reason.CANNOT_SLOW,
        f"{_BEHIND}, but only in partitions that receive no new records or are blocked by an open transaction. Slowing"
        " producers wouldn't help, so no User is slowed",
    ),
    SlowingBenefit.NEEDLESS: (
        Reason.LAGGING,
        f"{_BEHIND} at the moment, but its lag is within the objective each time it commits offsets. The consumers "
        "are keeping up, so no User is slowed",
    ),
    SlowingBenefit.USEFUL: (
        Reason.LAGGING,
        f"{_BEHIND}. No User is slowed while the group is catching up. Sluice slows producers only if the lag stops "
        "falling for the duration set in spec.backpressure.after",
    ),
}


def explain_cannot_slow(key: Key, user: User | None, group: ConsumerGroup, *, read_only: bool) -> str | None:
    """The reason that a group can't slow a User, with the remedy. It reveals nothing of other namespaces."""
    if read_only:
        return "Sluice can't set quotas while the MessagingCluster has spec.external.readOnly: true"
    if key.namespace != group.namespace and (user is None or not allows_slowing(user, group.namespace)):
        return (
            f"{key} doesn't exist, or doesn't allow this namespace to slow it: its owner must add {group.namespace} to"
            " its spec.backpressure.allowedNamespaces"
        )
    if user is None or user.deleting:
        return f"{key} doesn't exist: create it, or correct spec.backpressure.users"
    if not has_same_cluster(user, group):
        return f"{key} belongs to another MessagingCluster: correct spec.backpressure.users"
    if user.paused:
        return f"{key} is paused, so Sluice doesn't slow it"
    if user.status.user_name != user_name(user):
        return f"{key} hasn't been created in Kafka yet: see its conditions"
    return None


def explain_unwatched_cause(backpressure: Backpressure, group: ConsumerGroup, cluster: Cluster) -> str | None:
    """The warning if a cause in ``spec.backpressure.causes`` can never occur with this spec or cluster; else None."""
    objective = group.spec.lag_objective
    limits = objective is not None and (objective.max_records is not None or objective.max_seconds is not None)
    if not limits and Cause.LAG in (backpressure.causes or list(Cause)):
        return "The cause Lag has no effect, because spec.lagObjective has no limit: set maxRecords or maxSeconds"
    if cluster.spec.external is not None and Cause.DISK in (backpressure.causes or ()):
        return "Sluice doesn't measure the disks of an external cluster: remove Disk from spec.backpressure.causes"
    return None


def warn_of_loosened_quota(
    state: BackpressureStatus, users: Mapping[Key, User], clients: Mapping[str | None, float]
) -> str | None:
    """A warning if a limit replaces a lower quota that the default user has with a client id."""
    if not clients:
        return None
    client = min(clients, key=clients.__getitem__)
    for slowed in slowed_users(state):
        user = users[Key("User", slowed.namespace, slowed.name)]
        if own_rate(user) is None and (slowed.bytes_per_second or 0) > clients[client]:
            which = "the default client id" if client is None else f"client id {client}"
            return (
                f"The limit on User {user.name} replaces the lower quota of {format_bytes(int(clients[client]))}B "
                f"that Kafka applies to the default user with {which}. To keep the User at the lower rate, set the "
                "User's quotas.producerByteRate"
            )
    return None


def summarize_backpressure(
    backpressure: Backpressure,
    state: BackpressureStatus,
    situation: PressureState,
    producers: Sequence[ProducingUser],
    now: datetime,
    troubles: Sequence[str] = (),
) -> tuple[Reason, str]:
    """Reason and message of the group's condition; ``troubles`` are sentences about what else doesn't work."""
    slowed = slowed_users(state)
    if slowed:
        reason, message = _describe_slowing(state, situation, now)
    else:
        reason, message = _describe_idle(backpressure, state, situation, producers, now)
    limits = {producer.key: producer.limit for producer in producers}
    notes = [*troubles, *dict.fromkeys(user.problem for user in state.users if user.problem is not None)]
    for user in slowed:
        key = Key("User", user.namespace, user.name)
        limit = limits[key]
        is_overdue = now - (user.changed_at or now) >= STEP
        if is_overdue and (limit is None or limit > (user.bytes_per_second or 0)):
            notes.append(f"{key} isn't limited to this rate yet: check the User's conditions for the reason")
    if notes and not slowed:
        reason = Reason.CANNOT_SLOW
    return reason, ". ".join([message, *notes[:5]])


def _describe_slowing(state: BackpressureStatus, situation: PressureState, now: datetime) -> tuple[Reason, str]:
    """Return the reason and message of a group's condition while backpressure limits at least one User."""
    limits = [f"User {user.name} to {format_bytes(user.bytes_per_second or 0)}B" for user in slowed_users(state)]
    slowing = f"Sluice limits {join_some(limits)} per second on each broker"
    if situation.disk_low:
        return Reason.DISK_FILLING, (f"a broker's disk is nearly full, so {slowing}")
    if situation.behind and situation.relief is not SlowingBenefit.USELESS:
        replays = (
            (f". {_name_replays(situation)}, so the limits aren't lowered any further") if situation.replays else ""
        )
        return Reason.LAGGING, (f"the group exceeds its lag objective, so {slowing}{replays}")
    if situation.unknown:
        return (
            Reason.LAG_UNKNOWN,
            f"{slowing}. Sluice can't measure the lag or the disks at the moment, so the limits remain unchanged until"
            f" they expire at {format_time(state.until or now)}",
        )
    return Reason.RECOVERING, (f"recovering: {slowing}, and is gradually raising the limits")


def _name_replays(situation: PressureState) -> str:
    names = [f"{key.namespace}/{key.name}" for key in situation.replays]
    return f"The lag is caused by the records from {name_items('ReplayJob', names)}"


def _describe_idle(
    backpressure: Backpressure,
    state: BackpressureStatus,
    situation: PressureState,
    producers: Sequence[ProducingUser],
    now: datetime,
) -> tuple[Reason, str]:
    """The reason and message that explain why backpressure isn't slowing any User at the moment."""
    if situation.unknown:
        return Reason.LAG_UNKNOWN, ("Sluice can't measure the lag or the disks at the moment, so no User is slowed")
    if situation.cause is None:
        return Reason.NOT_NEEDED, "no User is slowed"
    reason = Reason.DISK_FILLING if situation.disk_low else Reason.LAGGING
    cause = ("a broker's disk is nearly full") if situation.disk_low else _BEHIND
    if situation.replays and not situation.disk_low:
        return Reason.CANNOT_SLOW, (
            f"{cause}. {_name_replays(situation)}, so no User is slowed. To make a running replay wait for the group,"
            " set its spec.pace.holdWhile.consumerGroup"
        )
    slowing_starts = (state.behind_since or now) + waiting_time(backpressure)
    if not situation.disk_low and now < slowing_starts:
        return reason, (
            f"{cause}. Sluice waits until {format_time(slowing_starts)} before it slows producers, so that you can add"
            " consumers first"
        )
    if not situation.disk_low and not situation.lasting:
        return _WAITING[situation.relief]
    at_minimum = [user.key.name for user in producers if user.problem is None and user.rate is not None]
    if at_minimum:
        return (
            Reason.CANNOT_SLOW,
            f"{cause}, but {name_items('User', at_minimum, 'write')} no faster than minBytesPerSecond, which is the"
            " minimum quota",
        )
    return reason, (f"{cause}. Sluice will slow each User as soon as it has measured the User's write rate")
