"""Commits a restore's positions again while no worker commits them, because Kafka would let them expire."""

from collections import defaultdict
from collections.abc import Mapping
from datetime import datetime, timedelta
from typing import Final

from sluice.api.objects import Key
from sluice.engine.restore.step import RESTORE_WORKERS, RestorePass
from sluice.engine.workers.pods import list_worker_pods
from sluice.journal.replay_positions import recommit_positions, renew_positions
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.restore.frozen_plan import RestorePlan
from sluice.plan.restore.progress import Positions
from sluice.plan.workers.pods import steady_workers

_EVERY: Final = timedelta(hours=6)
"""Kafka keeps offsets for days. A commit for a worker fences it, in case it has just started, so it has to be rare."""
_AT_FIRST: Final = timedelta(minutes=15)
"""The first interval after the operator's start, so that frequent restarts don't let positions expire."""


class IdlePositionKeeper:
    """Keeps the positions of workers that are done, have failed, are stopped, or can't start."""

    def __init__(self) -> None:
        self._last_looks: dict[Key, tuple[datetime, Mapping[TopicPartition, int]]] = {}
        self._renewed: set[Key] = set()

    def forget(self, key: Key) -> None:
        """Drop what is remembered of a cluster's positions."""
        self._last_looks.pop(key, None)
        self._renewed.discard(key)

    def is_due(self, current: RestorePass) -> bool:
        """Whether it is time to look at the positions again."""
        last = self._last_looks.get(current.cluster.key)
        interval = _EVERY if current.cluster.key in self._renewed else _AT_FIRST
        return last is None or abs(current.context.clock() - last[0]) >= interval

    async def keep_alive(self, current: RestorePass, plan: RestorePlan, positions: Positions) -> None:
        """Commit again if that is due. ``positions`` has all partitions with records."""
        if self.is_due(current):
            done = {
                place: positions[place] for place, (_, end) in plan.ranges.items() if positions[place].offset >= end
            }
            await self.renew(current, plan.assign_shards(), positions, done)

    async def renew(
        self, current: RestorePass, shards: Mapping[TopicPartition, int], positions: Positions, done: Positions
    ) -> None:
        """Commit positions again so that Kafka doesn't expire them. The first call only notes the positions.

        ``done`` has the positions of finished partitions, and ``shards`` has each partition's worker. The positions of
        a worker are committed only if its pod isn't running steadily and none of them has moved since the last call,
        because that commit fences the worker.
        """
        context = current.context
        key = current.cluster.key
        now = current.context.clock()
        looked_at, before = self._last_looks.get(key, (None, {}))
        if looked_at is not None:
            await recommit_positions(current.admin, current.run_name, done)
            unfinished: dict[int, list[TopicPartition]] = defaultdict(list)
            for place, shard in shards.items():
                if place not in done:
                    unfinished[shard].append(place)
            pods = await list_worker_pods(context.kube, key.namespace, RESTORE_WORKERS.objects(current.cluster).job)
            steady = steady_workers(pods, now)
            idle = {
                shard: places
                for shard, places in unfinished.items()
                if shard not in steady and all(positions[place].offset == before.get(place) for place in places)
            }
            if idle:
                await renew_positions(current.admin, context.fence, current.run_name, idle)
            self._renewed.add(key)
        self._last_looks[key] = now, {place: position.offset for place, position in positions.items()}
