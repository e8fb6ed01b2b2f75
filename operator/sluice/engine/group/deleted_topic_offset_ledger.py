"""The offsets that deletion windows have saved in the ledger: reading them, and committing them again."""

import asyncio
from collections.abc import Mapping

from sluice.api.objects import Cluster, DeletedTopic
from sluice.api.reasons import Reason
from sluice.engine.group.at_most_once import find_undecided, require_decision
from sluice.engine.runtime.reconciler import Context
from sluice.journal.ledger import Ledger
from sluice.journal.rewind_ledger import snapshot_name, snapshots_from
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.group.snapshot import Positions, Snapshot
from sluice.plan.window.group_offsets import describe_refused_offsets, expired_offsets, snapshot_prefix


class SavedOffsets:
    """The saved offsets of one cluster's windows. The ledger is read once, so an instance serves one scan."""

    def __init__(self, context: Context, cluster: Cluster, admin: KafkaAdmin) -> None:
        self._context = context
        self._cluster = cluster
        self._admin = admin
        self._ledger = Ledger(admin, context.fence)
        self._reading = asyncio.Lock()
        self._values: Mapping[str, str] = {}
        self._read_for: set[str] = set()
        """Names of the windows whose snapshots ``_values`` has."""

    async def read(self, window: DeletedTopic) -> dict[str, Snapshot]:
        """Return the offset snapshots that the deletion window of this DeletedTopic has saved, by group id."""
        async with self._reading:
            if window.name not in self._read_for:
                # A read goes through the whole ledger, so it also collects the snapshots of all other DeletedTopics.
                names = {window.name, *(key.name for key in self._context.index.keys(window.key.kind))}
                prefixes = tuple(names)
                self._values = await self._ledger.values(lambda key, _: snapshot_name(key).startswith(prefixes))
                self._read_for = names
        spec = window.spec
        snapshots = snapshots_from(self._values, spec.former.namespace, snapshot_prefix(window))
        return {saved.group: saved for saved in snapshots if saved.topic_ids == {spec.topic_name: spec.topic_id}}

    async def restore(self, window: DeletedTopic, snapshot: Snapshot) -> list[str]:
        """Commit the offsets that a group lacks, or return why Kafka refuses. Raises as `require_decision`."""
        try:
            # By name: the group may have committed since, or Kafka may have left it out for lack of a permission.
            present = (await self._admin.each_group_offsets({snapshot.group: None})).all()[snapshot.group]
            if lost := expired_offsets(snapshot, present):
                await self._commit_again(window, snapshot, lost)
        except KafkaRefusedError as error:
            why = "the group has members" if error.code == "UNKNOWN_MEMBER_ID" else error.message
            return [describe_refused_offsets(snapshot, why)]
        return []

    async def _commit_again(self, window: DeletedTopic, snapshot: Snapshot, lost: Positions) -> None:
        undecided = await find_undecided(self._context, self._cluster, self._admin, lost)
        require_decision(snapshot.group, undecided, snapshot.name)
        for dropped in snapshot.warn_of_metadata():
            self._context.events.publish(window, "Warning", Reason.OFFSETS_LOST, dropped.text)
        await self._admin.alter_group_offsets(snapshot.group, lost, snapshot.metadata)
