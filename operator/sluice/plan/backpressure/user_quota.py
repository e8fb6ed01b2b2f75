"""Derives a User's producer quota from the limits that the backpressure of ConsumerGroups requests.

Kafka silences a client for (rate - quota) / quota times its window of ten to eleven seconds, without an upper limit. So
a quota is at most halved at a time, whatever the groups ask for, and then stays for two windows.
"""

import shlex
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

from sluice.api.backpressure import Backpressure, Cause, Slowed
from sluice.api.objects import ConsumerGroup, Key, User, cluster_key
from sluice.plan.ownership import EVERY_NAMESPACE
from sluice.plan.text import format_bytes, join_some
from sluice.plan.user.acl_and_quota_changes import user_name

STEP: Final = timedelta(seconds=22)
"""Least time between two steps: two of Kafka's quota windows."""
PRODUCER_RATE: Final = "producer_byte_rate"


@dataclass(frozen=True)
class QuotaDemand:
    """The producer quota that one ConsumerGroup's backpressure requests for a User.

    Attributes:
        measured: the user's rate before the group's first step, at most.
        until: the time at which the demand ends unless the group renews it.
    """

    group: Key
    cause: Cause
    rate: int
    measured: int
    until: datetime


def halve_rate(rate: float) -> int:
    """Half of a rate, rounded up."""
    return -int(-rate // 2)


def named_users(backpressure: Backpressure, namespace: str) -> list[Key]:
    """The Users that a group in ``namespace`` names, each once."""
    return list(dict.fromkeys(Key("User", user.namespace or namespace, user.name) for user in backpressure.users))


def allows_slowing(user: User, namespace: str) -> bool:
    """Whether groups of a namespace may slow the user."""
    terms = user.spec.backpressure
    allowed = (terms.allowed_namespaces if terms else None) or ()
    return namespace == user.namespace or namespace in allowed or EVERY_NAMESPACE in allowed


def has_same_cluster(user: User, group: ConsumerGroup) -> bool:
    """Whether both refer to one MessagingCluster."""
    return cluster_key(user.spec.cluster_ref, user.namespace) == cluster_key(group.spec.cluster_ref, group.namespace)


def own_rate(user: User) -> int | None:
    """The ``producerByteRate`` quota in the User's spec, if it has one."""
    return user.spec.quotas.producer_byte_rate if user.spec.quotas else None


def default_rate_limit(default: float | None, clients: Mapping[str | None, float]) -> float | None:
    """The most that a user without a quota of its own can write; None: there is no bound.

    ``clients`` has the default user's limits by client id. They go before ``default``, and each id has its own.
    """
    return None if default is None or None in clients else default + sum(clients.values())


def find_minimum_quota(user: User, backpressure: Backpressure) -> int:
    """The lowest quota that backpressure may give the User: the higher ``minBytesPerSecond`` of group and User."""
    terms = user.spec.backpressure
    return max(backpressure.min_bytes_per_second, (terms.min_bytes_per_second if terms else None) or 0)


def refers_to_user(group: ConsumerGroup, user: User) -> bool:
    """Whether the group may slow the User, and lists it in its spec or with a limit in its status."""
    if group.spec.backpressure is None or not allows_slowing(user, group.namespace):
        return False
    if user.key in named_users(group.spec.backpressure, group.namespace):
        return True
    planned = group.status.backpressure.users if group.status.backpressure else []
    return any(Key("User", one.namespace, one.name) == user.key for one in planned if one.bytes_per_second)


def find_quota_demand(
    group: ConsumerGroup, user: User, now: datetime, other_names: Collection[Key] = ()
) -> QuotaDemand | None:
    """The quota that the group's status requests for the User; None if it has expired, or the specs don't allow it.

    ``other_names``: the User's old or new key, while it is being renamed.
    """
    keys = {user.key, *other_names}
    wanted, state = group.spec.backpressure, group.status.backpressure
    if wanted is None or state is None or state.cause is None or state.until is None or state.until <= now:
        return None
    if group.paused or group.deleting or keys.isdisjoint(named_users(wanted, group.namespace)):
        return None
    if not has_same_cluster(user, group) or not allows_slowing(user, group.namespace):
        return None
    for planned in state.users:
        if Key("User", planned.namespace, planned.name) in keys and planned.bytes_per_second:
            rate = max(planned.bytes_per_second, find_minimum_quota(user, wanted))
            return QuotaDemand(group.key, state.cause, rate, planned.measured_bytes_per_second or rate, state.until)
    return None


def next_quota(
    demands: Sequence[QuotaDemand], own: int | None, before: Slowed | None, in_kafka: float | None, now: datetime
) -> Slowed | None:
    """The User's next producer quota, at most halved towards the lowest demand; None if backpressure sets no limit.

    Args:
        own: the limit in the user's spec.
        before: the step that the status has; Kafka may not have got it.
        in_kafka: the user's limit in Kafka.
    """
    if not demands:
        return None
    lowered_at = None
    if before is not None and before.bytes_per_second == in_kafka:
        # Kafka has the previous step. The quota may be halved again only after that step has lasted for `STEP`.
        lowered_at = before.lowered_at
        has_settled = lowered_at is not None and now - lowered_at >= STEP
        lowest_allowed = halve_rate(in_kafka) if has_settled else before.bytes_per_second
    else:
        # This is the first step, or Kafka doesn't have the previous one yet. Don't go below the previous step.
        measured = max(demand.measured for demand in demands)
        present_rate = min(measured, in_kafka or measured)
        lowest_allowed = max(halve_rate(present_rate), before.bytes_per_second if before else 0)
    demanded = min(demand.rate for demand in demands)
    rate = max(demanded, lowest_allowed)
    if own is not None and rate >= own:
        return None
    # A reduction gets its time only when Kafka has accepted it.
    is_reduction = in_kafka is None or rate < in_kafka
    return Slowed(bytes_per_second=rate, own_bytes_per_second=own, lowered_at=None if is_reduction else lowered_at)


def next_quota_check(slowed: Slowed, demands: Sequence[QuotaDemand], now: datetime) -> float:
    """Seconds until the next step down is due, or a demand ends."""
    times = [demand.until for demand in demands]
    if slowed.bytes_per_second > min(demand.rate for demand in demands):
        times.append((slowed.lowered_at or now) + STEP)
    return max(1.0, (min(times) - now).total_seconds())


def describe_slowdown(slowed: Slowed, demands: Sequence[QuotaDemand]) -> str:
    """The message of a slowed User: limit, cause and end."""
    causes = [
        f"{demand.group} fell behind its lag objective"
        if demand.cause is Cause.LAG
        else f"{demand.group} found that a broker's disk is nearly full"
        for demand in demands
    ]
    return (
        f"Sluice limits this User to {format_bytes(slowed.bytes_per_second)}B per second on each broker, across all"
        f" topics, because {join_some(causes)}. Once the cause is resolved, Sluice gradually raises the limit and then"
        " removes it"
    )


def quota_principals(user: User) -> list[str]:
    """The names in Kafka that have a User's quotas. On an external cluster, each login has its own."""
    logins = (user.status.login, user.status.next_login, *user.status.former_logins)
    return sorted({user_name(user), *(login.name for login in logins if login is not None)})


def describe_leftover_quota(user: User, slowed: Slowed, why: str) -> str:
    """The message of a User whose limit Sluice can't remove, with the commands that do."""
    own = slowed.own_bytes_per_second
    change = f"--delete-config {PRODUCER_RATE}" if own is None else f"--add-config {PRODUCER_RATE}={own}"
    commands = (
        f"kafka-configs.sh --bootstrap-server HOST:PORT --alter --entity-type users --entity-name {shlex.quote(name)}"
        f" {change}"
        for name in quota_principals(user)
    )
    return (
        f"backpressure has limited this User to {format_bytes(slowed.bytes_per_second)}B per second, and Sluice can't"
        f" remove the limit from Kafka, because {why}. To remove it yourself, run: {'; '.join(commands)}"
    )
