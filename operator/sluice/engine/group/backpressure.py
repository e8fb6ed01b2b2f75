"""The step that decides how much to slow down the producers of a group's topics.

It only writes the limits to the ConsumerGroup's status, from which the User reconciler derives the quotas.
"""

import asyncio
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from typing import Final, NamedTuple

from sluice.api.backpressure import Backpressure, BackpressureStatus, Cause
from sluice.api.base import ConditionType
from sluice.api.capabilities import Capability
from sluice.api.objects import Cluster, ConsumerGroup, Key, User, find_condition
from sluice.api.reasons import Reason
from sluice.api.storage_status import Room
from sluice.engine.group.step_interface import GroupScan, GroupStep, ObservedGroup
from sluice.engine.runtime.bulk import get_readable
from sluice.engine.runtime.conditions import make_condition, write_fields
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.renames import follow_rename, list_other_names
from sluice.engine.runtime.replays_and_groups import count_replay_writes
from sluice.engine.runtime.steps import DepartureReason, Reports, StepReport
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError, KafkaRefusedError, ResultsByKey
from sluice.kafka.feature_support import require_support
from sluice.plan.backpressure.group_limits import (
    LagTrend,
    PressureState,
    ProducingUser,
    active_backpressure,
    plan_backpressure,
    slowed_users,
    waiting_time,
)
from sluice.plan.backpressure.messages import (
    explain_cannot_slow,
    explain_unwatched_cause,
    summarize_backpressure,
    warn_of_loosened_quota,
)
from sluice.plan.backpressure.replays import ReplayWrites
from sluice.plan.backpressure.user_quota import (
    PRODUCER_RATE,
    STEP,
    default_rate_limit,
    find_minimum_quota,
    named_users,
    own_rate,
)
from sluice.plan.backpressure.write_rate import (
    Logs,
    PartitionLog,
    Rates,
    busiest_broker_rate,
    covered_topics,
    filter_write_acls,
    has_patterns,
    measure_growth,
    other_writable_names,
    writable_topics,
)
from sluice.plan.group.start_positions import partitions_of
from sluice.plan.kafka_types import AclBinding, TopicDescription, TopicPartition
from sluice.plan.user.acl_and_quota_changes import desired_acls, user_name

SHORTEST_INTERVAL: Final = timedelta(seconds=5)
"""Least time between two measurements that are compared."""
LONGEST_INTERVAL: Final = timedelta(minutes=2)
"""Age from which a measurement is too old to be compared."""
_COMPRESSION: Final = "compression.type"
_AHEAD: Final = timedelta(seconds=45)
"""Time before the first step from which rates are measured."""


@dataclass
class _Meter:
    """The last measurement of the partitions that a user writes to, and its recent write rates with their times."""

    version: tuple[str, int]
    at: datetime
    logs: Logs
    rates: list[tuple[datetime, int]] = field(default_factory=list)


class WriteRates:
    """Measures how fast Users write, from the growth of their topics' logs, for backpressure. Kept only in memory."""

    def __init__(self, context: Context) -> None:
        self._meters: dict[Key, _Meter] = {}
        self._client_quotas: dict[Key, dict[str | None, float]] = context.index.make_cluster_cache()

    def client_quotas(self, cluster: Key) -> Mapping[str | None, float]:
        """The default user's limits with single client ids, as of the cluster's last measurement."""
        return self._client_quotas.get(cluster, {})

    def rate(self, user: Key, now: datetime) -> int | None:
        """The user's highest recent write rate to one broker, in bytes a second; None if it wasn't measured."""
        meter = self._meters.get(user)
        return max((rate for at, rate in meter.rates if now - at <= STEP), default=None) if meter else None

    async def measure(self, scan: GroupScan, users: Sequence[User]) -> dict[Key, KafkaError]:
        """Measure the users' write rates, except for users that were measured in the last few seconds.

        Returns:
            The errors of users with a topic that Kafka doesn't describe. They get no rate: it would be too low.

        Raises:
            KafkaError: a request fails.
        """
        self.forget_old(scan.now)
        due = [user for user in users if self._is_due(user, scan.now)]
        if not due:
            return {}
        await require_support(scan.admin, Capability.BACKPRESSURE)
        topics, names_by_user, errors = await _topics_of(scan, due)
        logs = await _read_logs(scan.admin, topics)

        grown = {}
        for user in due:
            places = partitions_of(sorted(names_by_user[user.key]), topics)
            if user.key in errors or not all(place in logs for place in places):
                continue
            growth = self._advance_meter(user, {place: logs[place] for place in places}, scan.now)
            if growth is not None:
                grown[user.key] = (user, growth)
        if grown:
            await self._add_rates(scan, grown)
        return errors

    def _is_due(self, user: User, now: datetime) -> bool:
        meter = self._meters.get(user.key)
        return meter is None or now - meter.at >= SHORTEST_INTERVAL

    def _advance_meter(self, user: User, logs: Logs, now: datetime) -> Rates | None:
        """Remember the logs, and return their growth. None at the first measurement for this version of the User."""
        before = self._meters.get(user.key)
        meter = _Meter((user.uid, user.generation), now, logs)
        growth = None
        if before is not None and before.version == meter.version:
            meter.rates = [(at, rate) for at, rate in before.rates if now - at <= STEP]
            growth = measure_growth(before.logs, logs, (now - before.at).total_seconds())
        self._meters[user.key] = meter
        return growth

    async def _add_rates(self, scan: GroupScan, grown: Mapping[Key, tuple[User, Rates]]) -> None:
        """Add to each User's meter the rate on its busiest broker, but at most the quota that applies to it."""
        recompressed = await _find_recompressed(scan.admin, {topic for _, rates in grown.values() for topic in rates})
        default = (await scan.admin.describe_default_quotas()).get(PRODUCER_RATE)
        by_client = await scan.admin.describe_client_quotas(None)
        clients = {name: quotas[PRODUCER_RATE] for name, quotas in by_client.items() if PRODUCER_RATE in quotas}
        self._client_quotas[scan.cluster.key] = clients
        for user, rates in grown.values():
            # A limit above the default quota would replace it, and let the user write more.
            rate = busiest_broker_rate(rates, recompressed)
            quota = own_rate(user) or default_rate_limit(default, clients)
            self._meters[user.key].rates.append((scan.now, rate if quota is None else min(rate, int(quota))))

    def forget_old(self, now: datetime) -> None:
        """Drop the measurements that are too old to compute a rate from."""
        self._meters = {key: meter for key, meter in self._meters.items() if now - meter.at <= LONGEST_INTERVAL}


class _WritableTopics(NamedTuple):
    """The topics that some Users may write to.

    Attributes:
        descriptions: the topics of all these Users, by name.
        errors: an error for each User with a topic that Kafka didn't describe.
    """

    descriptions: dict[str, TopicDescription]
    names_by_user: dict[Key, set[str]]
    errors: dict[Key, KafkaError]


async def _topics_of(scan: GroupScan, users: Sequence[User]) -> _WritableTopics:
    """Find the topics that these Users may write to."""
    # An external cluster may also let a User write to topics that have no ACLs, or that allow everybody.
    is_external = scan.cluster.spec.external is not None
    acls_by_user = {user.key: filter_write_acls(desired_acls(user.spec, user_name(user))) for user in users}
    all_acls = [acl for acls in acls_by_user.values() for acl in acls]
    answers = await _describe_topics_in(scan.admin, all_acls, lists_all=is_external or has_patterns(all_acls))

    errors_by_topic = {name: error for name, error in answers.errors.items() if error.code != "INVALID_TOPIC"}
    errors_by_user = {}
    for key, acls in acls_by_user.items():
        if undescribed := covered_topics(errors_by_topic, acls):
            errors_by_user[key] = errors_by_topic[min(undescribed)]

    client_topics = {name: topic for name, topic in answers.found.items() if not topic.internal}
    acls_in_kafka = await _read_acls(scan.admin) if is_external else None
    names_by_user = {key: writable_topics(client_topics, acls, acls_in_kafka) for key, acls in acls_by_user.items()}
    descriptions = {name: client_topics[name] for names in names_by_user.values() for name in names}
    return _WritableTopics(descriptions, names_by_user, errors_by_user)


async def _describe_topics_in(
    admin: KafkaAdmin, acls: Sequence[AclBinding], *, lists_all: bool
) -> ResultsByKey[str, TopicDescription]:
    """Describe the topics that the ACLs refer to. With ``lists_all``, describe all other topics too."""
    if not lists_all:
        return await admin.each_topic(sorted({acl.name for acl in acls}))
    answers = await admin.each_topic(None)
    literal_names = {acl.name for acl in acls if not has_patterns([acl])}
    if unlisted := sorted(literal_names - answers.found.keys()):
        # Kafka lists only the topics that Sluice may describe: asking by name brings a missing permission to light.
        by_name = await admin.each_topic(unlisted)
        answers.errors |= by_name.errors
    return answers


async def _read_acls(admin: KafkaAdmin) -> set[AclBinding]:
    """All ACLs. Without them, as without an authorizer, every topic counts: the bound is higher, and still a bound."""
    try:
        return await admin.describe_acls()
    except KafkaRefusedError:
        return set()


async def _read_logs(admin: KafkaAdmin, topics: Mapping[str, TopicDescription]) -> Logs:
    """Read the size and the offsets of each partition's log from its leader.

    A partition without a leader has the value None. A partition whose leader doesn't respond is left out.
    """
    leaders = {}
    for name, topic in topics.items():
        for partition in topic.partitions:
            leaders[TopicPartition(name, partition.id)] = partition.leader
    led = [place for place, leader in leaders.items() if leader is not None]
    folders, starts, ends = await asyncio.gather(
        admin.describe_log_dirs(), admin.each_earliest_offset(led, topics), admin.each_latest_offset(led, topics)
    )

    logs: dict[TopicPartition, PartitionLog | None] = {
        place: None for place, leader in leaders.items() if leader is None
    }
    replicas = [replica for folder in folders for replica in folder.replicas]
    for replica in replicas:
        place = TopicPartition(replica.topic, replica.partition)
        if leaders.get(place) == replica.broker and place in starts.found and place in ends.found:
            logs[place] = PartitionLog(replica.broker, replica.size_bytes, starts.found[place], ends.found[place])
    return logs


async def _find_recompressed(admin: KafkaAdmin, topics: Collection[str]) -> set[str]:
    """The topics that brokers compress themselves, or whose configuration Sluice may not read."""
    configs = (await admin.each_topic_config({topic: [_COMPRESSION] for topic in sorted(topics)})).found
    stored = {topic: config[_COMPRESSION].value for topic, config in configs.items() if _COMPRESSION in config}
    return {topic for topic in topics if stored.get(topic) not in ("producer", "uncompressed")}


@dataclass(frozen=True, kw_only=True)
class _GroupPressure:
    """A group with backpressure in one scan; ``users`` are those that it may slow, ``problems`` about the others."""

    observed: ObservedGroup
    wanted: Backpressure
    before: BackpressureStatus
    situation: PressureState
    users: dict[Key, User]
    problems: dict[Key, str]

    def users_to_measure(self, now: datetime) -> list[User]:
        """Users that are about to be slowed, or may be released."""
        slowed = {Key("User", user.namespace, user.name) for user in slowed_users(self.before)}
        if self.situation.cause is None:
            return [user for key, user in self.users.items() if key in slowed]
        start = (self.before.behind_since or now) + waiting_time(self.wanted)
        soon = self.situation.disk_low or now >= start - _AHEAD
        return [user for key, user in self.users.items() if soon and key not in slowed]


class BackpressureStep(GroupStep):
    """Decides the producer quotas that a lagging group or a full disk calls for, and writes them to the status."""

    fields = ("backpressure",)
    conditions = (ConditionType.BACKPRESSURE,)
    unguarded = ("existing limits on Users expire at status.backpressure.until, and no new limits are set",)

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._rates = WriteRates(context)
        self._trends: dict[Key, LagTrend] = {}
        self._replay_writes: dict[Key, ReplayWrites] = context.index.make_cluster_cache()

    def wants(self, group: ConsumerGroup) -> bool:
        """Whether the group has backpressure."""
        return group.spec.backpressure is not None

    async def run(self, scan: GroupScan) -> Reports:
        """Raise, lower or keep the quotas that each group requests on its Users."""
        writes = self._replay_writes.setdefault(scan.cluster.key, ReplayWrites())
        count_replay_writes(self._context, scan.cluster, writes, scan.now)
        pressures = [
            self._assess_group(scan, observed, observed.group.spec.backpressure)
            for observed in scan.groups
            if observed.group.spec.backpressure
        ]
        users = {user.key: user for pressure in pressures for user in pressure.users_to_measure(scan.now)}
        try:
            errors = await self._rates.measure(scan, list(users.values()))
        except KafkaError as error:  # limits rise and end without a rate, too
            errors = dict.fromkeys(users, error)
        return {pressure.observed.key: self._report(scan, pressure, errors) for pressure in pressures}

    async def leave(self, key: Key, group: ConsumerGroup | None, why: DepartureReason) -> None:
        """Forget the group, and remove its limits from the status. Users notice a pause or deletion by themselves."""
        trend = self._trends.pop(key, None)
        if trend is not None and why is DepartureReason.DELETING:
            for successor in list_other_names(self._context, key):
                self._trends[successor] = trend
        if group is not None and not group.deleting and group.status.backpressure is not None:
            kept = [c.manifest() for c in group.status.conditions if c.type != self.conditions[0].value]
            await write_fields(self._context, group, {"backpressure": None, "conditions": kept})

    def _assess_group(self, scan: GroupScan, observed: ObservedGroup, wanted: Backpressure) -> _GroupPressure:
        """Collect the inputs of a group's backpressure: whether its lag or a disk calls for it, and its Users.

        A User that the group can't slow is returned in ``problems``, with the reason.
        """
        group = observed.group
        before = self._follow_renamed_users(active_backpressure(group.status.backpressure, scan.now))
        causes = wanted.causes or list(Cause)
        situation = PressureState()
        if Cause.LAG in causes and observed.verdict is not None:
            trend = self._trends.setdefault(group.key, LagTrend())
            writes = self._replay_writes[scan.cluster.key]
            situation = trend.assess(group, observed.lags, observed.committed, scan.ends, scan.topics, writes, scan.now)
            if observed.verdict.within:
                situation = replace(situation, behind=False)
        situation = replace(situation, disk_low=Cause.DISK in causes and _is_disk_low(scan.cluster, before))
        users = {}
        problems = {}
        for key in named_users(wanted, group.namespace):
            user = self._find_user(key)
            problem = explain_cannot_slow(key, user, group, read_only=scan.read_only)
            if problem is not None:
                problems[key] = problem
            elif user is not None:
                users[user.key] = user
        return _GroupPressure(
            observed=observed, wanted=wanted, before=before, situation=situation, users=users, problems=problems
        )

    def _find_user(self, key: Key) -> User | None:
        user = get_readable(self._context, key)
        return None if user is None else follow_rename(self._context, user)

    def _follow_renamed_users(self, state: BackpressureStatus) -> BackpressureStatus:
        """The status with each limit under the name of the User that is in charge now."""
        users = []
        for planned in state.users:
            user = self._find_user(Key("User", planned.namespace, planned.name))
            users.append(planned if user is None else planned.model_copy(update={"name": user.name}))
        return state.model_copy(update={"users": users})

    def _report(self, scan: GroupScan, pressure: _GroupPressure, errors: Mapping[Key, KafkaError]) -> StepReport:
        """Plan the group's backpressure, and return it with its condition.

        An Event is published when producers are first slowed, when they are released, and when slowing them becomes
        impossible. ``errors`` contains the failed measurements of write rates, by User.
        """
        group = pressure.observed.group
        producers = self._producers(scan, pressure)
        state = plan_backpressure(pressure.wanted, pressure.before, pressure.situation, producers, scan.now)
        rate_errors = dict.fromkeys(
            errors[user.key].message for user in pressure.users_to_measure(scan.now) if user.key in errors
        )
        notes = [explain_unwatched_cause(pressure.wanted, group, scan.cluster)]
        notes.append(warn_of_loosened_quota(state, pressure.users, self._rates.client_quotas(scan.cluster.key)))
        notes += [f"Sluice can't measure the write rate of the Users: {error}" for error in rate_errors]
        reason, message = summarize_backpressure(
            pressure.wanted, state, pressure.situation, producers, scan.now, list(filter(None, notes))
        )

        slows = bool(slowed_users(state))
        previous = find_condition(group, self.conditions[0])
        was_slowing = bool(slowed_users(group.status.backpressure or BackpressureStatus()))
        if slows and not was_slowing:
            self._context.events.publish(group, "Warning", Reason.SLOWED, message)
        elif was_slowing and not slows:
            self._context.events.publish(group, "Normal", Reason.RELEASED, message)
        elif reason is Reason.CANNOT_SLOW and previous is not None and previous.reason != reason.value:
            self._context.events.publish(group, "Warning", reason, message)
        return StepReport({"backpressure": state}, [make_condition(self.conditions[0], slows, reason, message)])

    def _producers(self, scan: GroupScan, pressure: _GroupPressure) -> Sequence[ProducingUser]:
        """Describe the group's Users for the planning: first those that it may slow, then those with a problem."""
        group = pressure.observed.group
        external = scan.cluster.spec.external is not None

        def producer(user: User) -> ProducingUser:
            slowed = user.status.slowed
            return ProducingUser(
                key=user.key,
                minimum_quota=find_minimum_quota(user, pressure.wanted),
                also_writes=other_writable_names(
                    desired_acls(user.spec, user_name(user)), group.spec.topics, external=external
                ),
                rate=self._rates.rate(user.key, scan.now),
                limit=slowed.bytes_per_second if slowed is not None and slowed.lowered_at else own_rate(user),
            )

        slowable = [producer(user) for user in pressure.users.values()]
        return [*slowable, *(ProducingUser(key=key, problem=problem) for key, problem in pressure.problems.items())]


def _is_disk_low(cluster: Cluster, before: BackpressureStatus) -> bool | None:
    """Whether a disk is nearly full. None: the disk that has caused backpressure may be one that isn't measured."""
    disks = [] if cluster.paused else cluster.status.storage
    if any(disk.room is Room.LOW for disk in disks):
        return True
    is_complete = bool(disks) and len(disks) >= (cluster.status.brokers or 0)
    return None if before.cause is Cause.DISK and not is_complete else False
