"""The ConsumerGroup reconciler: start positions and lag. All due groups of a cluster share requests."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Mapping, Sequence
from typing import Final, Literal

from sluice.api.base import Condition, ConditionType
from sluice.api.group import ConsumerGroupStatus, StartFrom
from sluice.api.objects import ConsumerGroup, Key
from sluice.api.reasons import Reason
from sluice.engine.group.lag import LagMemory
from sluice.engine.group.start_positions import GroupStarts
from sluice.engine.runtime import conditions
from sluice.engine.runtime.bulk import each, readable
from sluice.engine.runtime.claims import Claims, check_owner
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.kafka_id import kafka_id
from sluice.engine.runtime.reconciler import Context, Outcome
from sluice.engine.runtime.tenants import outside_tenant
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.group.lag import UNKNOWN, Ends, Lag, astray, judge
from sluice.plan.group.start_positions import begun_before, begun_now, group_id, partitions_of
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.ownership import owners
from sluice.plan.read_only import is_read_only, pending
from sluice.plan.text import are, count

logger = logging.getLogger(__name__)

REFRESH_SECONDS: Final = 15.0
"""Interval between measurements of lag."""

Results = dict[Key, Outcome | Exception]
Committed = Mapping[TopicPartition, int]
Topics = Mapping[str, TopicDescription]


class ConsumerGroupReconciler:
    """Commits a group's start positions before its first member connects, and measures its lag."""

    kind = "ConsumerGroup"

    def __init__(self, context: Context) -> None:
        self._context = context
        self._claims = Claims(context, self.kind)
        self._lags: dict[Key, LagMemory] = {}

    def lane(self, key: Key) -> str:
        """See `Claims.lane`."""
        return self._claims.lane(key)

    async def reconcile(self, keys: Sequence[Key]) -> Mapping[Key, Outcome | Exception]:
        """See `sluice.engine.runtime.reconciler.Reconciler`."""
        results: Results = {key: Outcome() for key in keys}
        groups, admin, refused = await self._admit(self._read(keys))
        results.update(refused)
        if admin is None:
            return results
        topics = await admin.each_topic(sorted({name for group in groups for name in group.spec.topics}))
        committed = await admin.each_group_offsets({group_id(group): None for group in groups})
        for group in groups:
            errors = [topics.errors[name] for name in group.spec.topics if name in topics.errors]
            if group_id(group) in committed.errors:
                errors.append(committed.errors[group_id(group)])
            if errors:
                results[group.key] = errors[0]
        groups = [group for group in groups if results[group.key] == Outcome()]
        if not groups:
            return results
        cluster = self._context.clusters.resolve(groups[0].spec.cluster_ref, groups[0].namespace)
        cluster_id = await kafka_id(cluster, admin)
        begun = {group.key: begun_before(group, cluster, cluster_id, topics.found) for group in groups}
        starts = GroupStarts(self._context, admin, topics.found, read_only=is_read_only(cluster))
        started = await starts.commit(groups, committed.found, begun)
        results.update({key: answer for key, answer in started.items() if isinstance(answer, Exception)})
        positions = {key: answer for key, answer in started.items() if not isinstance(answer, Exception)}
        groups = [group for group in groups if group.key in positions]
        ends = await _ends(admin, groups, topics.found)

        async def tell(group: ConsumerGroup) -> Outcome:
            group_positions = positions[group.key]
            places = partitions_of(group.spec.topics, topics.found)
            memory = self._lags.setdefault(group.key, LagMemory())
            now_ms = self._context.clock().timestamp() * 1000
            stands = {place: group_positions.get(place) for place in places}
            lags = await memory.measure(admin, topics.found, stands, ends, now_ms)
            now = begun_now(group.spec.topics, topics.found, group_positions.keys(), begun[group.key])
            known = ConsumerGroupStatus(
                group_id=group_id(group),
                cluster_id=cluster_id,
                topic_ids=dict(now.topic_ids),
                partitions=dict(now.partitions),
            )
            return await self._report(
                group, known, topics.found, group_positions, lags, starts.withheld.get(group.key, 0)
            )

        results.update(zip((group.key for group in groups), await each(groups, tell), strict=True))
        return results

    def _read(self, keys: Sequence[Key]) -> list[ConsumerGroup]:
        groups: list[ConsumerGroup] = []
        for key in keys:
            group = readable(self._context, key)
            if group is None or group.deleting:
                self._lags.pop(key, None)
                self._claims.release(key)
            else:
                groups.append(group)
        return groups

    async def _admit(self, groups: Sequence[ConsumerGroup]) -> tuple[list[ConsumerGroup], KafkaAdmin | None, Results]:
        """Groups that own their id, the cluster's client (None without such groups), and the errors of the others."""
        admitted: list[ConsumerGroup] = []
        admin: KafkaAdmin | None = None
        refused: Results = {}
        owner_of: dict[str, Key] | None = None
        for group in groups:
            try:
                cluster = self._context.clusters.resolve(group.spec.cluster_ref, group.namespace)
                if outside := outside_tenant(self._context, group, "Until then Sluice leaves the group as it is"):
                    raise outside
                if owner_of is None:
                    bodies = self._context.index.claiming(cluster.key, self.kind, map(group_id, groups))
                    staying = [body for body in bodies if "deletionTimestamp" not in body["metadata"]]
                    owner_of = owners(staying, cluster)
                check_owner(group.key, group_id(group), owner_of.get(group_id(group), group.key))
                admin = await self._context.clusters.connect(group.spec.cluster_ref, group.namespace)
                admitted.append(group)
            except (UserError, WaitingError) as error:
                refused[group.key] = error
        return admitted, admin, refused

    # Lag

    async def _report(
        self,
        group: ConsumerGroup,
        known: ConsumerGroupStatus,
        topics: Topics,
        committed: Committed,
        lags: Mapping[TopicPartition, Lag],
        withheld: int,
    ) -> Outcome:
        """Write lag and conditions; ``withheld``: partitions that get no start position from a read-only cluster."""
        self._measure(group, lags)
        now = self._context.clock()
        missing = [name for name in group.spec.topics if name not in topics]
        own = self._objective(group, {**lags, **{TopicPartition(name, 0): UNKNOWN for name in missing}})
        strays = sorted({place.topic for place, lag in lags.items() if not lag.in_range})
        if missing:
            message = (
                f"topic {missing[0]} doesn't exist"
                + (f" ({len(missing) - 1} more {are(len(missing) - 1)} missing)" if len(missing) > 1 else "")
                + ": create it, or correct spec.topics. Start positions are committed as soon as it is there"
            )
            new_conditions = conditions.reconciling(group, now, Reason.TOPIC_NOT_FOUND, message, own=own)
        elif withheld:
            message = pending([f"commit start positions of the group in {count(withheld, 'partition')}"])
            new_conditions = conditions.reconciling(group, now, Reason.READ_ONLY, message, own=own)
        elif strays:
            new_conditions = conditions.ready(group, now, astray(strays), own=own)
            if astray(strays) not in {condition.message for condition in group.status.conditions}:
                self._context.events.publish(group, "Warning", Reason.POSITION_OUT_OF_RANGE, astray(strays))
        elif any(place not in committed for place in partitions_of(group.spec.topics, topics)):
            why = (
                "startPosition.from is Client"
                if group.spec.start_position.from_ is StartFrom.CLIENT
                else "the group has members, so Kafka accepts no start position from Sluice"
            )
            message = f"{why}: in partitions without a committed offset, its members' auto.offset.reset decides"
            new_conditions = conditions.ready(group, now, message, own=own)
        else:
            new_conditions = conditions.ready(group, now, own=own)
        await conditions.write_status(self._context, group, known.model_copy(update={"conditions": new_conditions}))
        return Outcome(requeue_after=REFRESH_SECONDS)

    def _measure(self, group: ConsumerGroup, lags: Mapping[TopicPartition, Lag]) -> None:
        metrics = self._context.metrics
        cluster = group.spec.cluster_ref.name
        labels = {
            place: (group.namespace, cluster, group_id(group), place.topic, str(place.partition)) for place in lags
        }
        metrics.replace(
            group.key,
            metrics.group_lag_records,
            {labels[place]: float(lag.records) for place, lag in lags.items() if lag.records is not None},
        )
        metrics.replace(
            group.key,
            metrics.group_lag_seconds,
            {labels[place]: lag.seconds for place, lag in lags.items() if lag.seconds is not None},
        )

    def _objective(self, group: ConsumerGroup, lags: Mapping[TopicPartition, Lag]) -> list[Condition]:
        objective = group.spec.lag_objective
        if objective is None or (objective.max_records is None and objective.max_seconds is None):
            return []
        type_ = ConditionType.LAG_WITHIN_OBJECTIVE
        former = next((condition for condition in group.status.conditions if condition.type == type_.value), None)
        before = former.status if former is not None else None
        was_within = {"True": True, "False": False}.get(before or "")
        verdict = judge(objective, lags, was_within=was_within, before=former.message if former is not None else "")
        new_condition = conditions.condition(type_, verdict.within, verdict.reason, verdict.message)
        if verdict.within is not None and before is not None and before != new_condition.status:
            type_of_event: Literal["Normal", "Warning"] = "Normal" if verdict.within else "Warning"
            self._context.events.publish(group, type_of_event, verdict.reason, verdict.message)
        return [new_condition]


async def _ends(admin: KafkaAdmin, groups: Sequence[ConsumerGroup], topics: Topics) -> dict[TopicPartition, Ends]:
    """Earliest and latest offsets of the groups' partitions, where Kafka returned both."""
    places = partitions_of(sorted({name for group in groups for name in group.spec.topics}), topics)
    starts, ends = await asyncio.gather(
        admin.each_earliest_offset(places, topics), admin.each_latest_offset(places, topics)
    )
    return {place: Ends(starts.found[place], end) for place, end in ends.found.items() if place in starts.found}
