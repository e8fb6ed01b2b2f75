"""Ends the postponed deletions of groups: a ConsumerGroup returns, or the day is over.

Both run in the lane of the cluster's ConsumerGroups, so a group is never deleted while its object takes it back.
"""

from sluice.api.body import status_of
from sluice.api.objects import Cluster, ConsumerGroup, Key
from sluice.engine.group.deleted_group_store import DeletedGroupStore, StoredDeletion, read_present_offsets
from sluice.engine.group.deletion import delete_idle_group, find_reason_to_keep, list_allowed_claims, warn_of_kept_group
from sluice.engine.group.start_positions import ACTIVE
from sluice.engine.group.step_interface import GroupScan
from sluice.engine.runtime.bulk import call_each, collect_errors, get_readable
from sluice.engine.runtime.conditions import write_fields
from sluice.engine.runtime.deletion_grace import read_namespace_uid
from sluice.engine.runtime.errors import ChangedError
from sluice.engine.runtime.kafka_clients import kafka_id
from sluice.engine.runtime.reconciler import Context, Outcome
from sluice.engine.runtime.steps import Reports
from sluice.engine.runtime.topic_policies import find_at_most_once_topics
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.group.deleted_group import IN_USE, INHERITED_FIELDS, DeletedGroup, has_deleted_groups
from sluice.plan.group.start_positions import group_id
from sluice.plan.read_only import is_read_only


async def take_back_groups(scan: GroupScan) -> Reports:
    """Step: settle the postponed deletion of each new ConsumerGroup's group, before its first scan."""
    if not has_deleted_groups(scan.cluster.annotations) or is_read_only(scan.cluster):
        return {}
    new = [group for group in scan.resources if group.status.group_id is None]
    return await collect_errors(new, PostponedDeletions(scan.context, scan.cluster, scan.admin).settle_for)


async def sweep_deleted_groups(context: Context, key: Key) -> Outcome | Exception:
    """Advance all postponed deletions of a cluster, and schedule the next sweep."""
    cluster: Cluster | None = get_readable(context, key)
    if cluster is None or cluster.deleting or is_read_only(cluster):
        return Outcome()
    pending = await DeletedGroupStore(context, cluster).read_all()
    if not pending:
        return Outcome()
    cluster, admin = await context.clusters.connect_for_cleanup(key)
    delays = []
    for answer in await call_each(pending, PostponedDeletions(context, cluster, admin).advance):
        if isinstance(answer, Exception):
            return answer
        if answer is not None:
            delays.append(answer)
    return Outcome(min(delays, default=None))


class PostponedDeletions:
    """Completes or cancels a cluster's postponed deletions. A ConfigMap is removed last, so each act can repeat."""

    def __init__(self, context: Context, cluster: Cluster, admin: KafkaAdmin) -> None:
        self._context = context
        self._cluster = cluster
        self._admin = admin
        self._store = DeletedGroupStore(context, cluster)

    async def advance(self, stored: StoredDeletion) -> float | None:
        """Take the next step of a deletion. Returns the seconds until the following one, or None if it has ended."""
        deleted = stored.deleted
        now = self._context.clock()
        claims = list_allowed_claims(self._context, self._cluster, group_id(deleted.group))
        if any(body["metadata"]["uid"] != deleted.group.uid and status_of(body).get("groupId") for body in claims):
            await self._store.remove(stored)  # another ConsumerGroup has the group now
            return None
        if now < deleted.until:
            if now <= deleted.stops_by:
                offsets = await read_present_offsets(self._admin, deleted.group, now)
                if deleted.has_moved(offsets.positions):
                    await self._store.update_offsets(stored, offsets)
            return deleted.count_seconds_to_check(now)
        why = await find_reason_to_keep(self._context, self._cluster, self._admin, deleted.group)
        if why is None:
            await self._delete_if_unused(deleted)
        else:
            warn_of_kept_group(self._context, self._cluster, group_id(deleted.group), why)
        await self._store.remove(stored)
        return None

    async def settle_for(self, new: ConsumerGroup) -> None:
        """Give a new ConsumerGroup its deleted group back, or delete that group first if the object isn't its owner.

        An object of another namespace adopts the group, as it does if it exists at the time of the deletion.

        Raises:
            ChangedError: the object has got the deleted object's status, so its scan has to start again.
        """
        stored = await self._store.read(group_id(new))
        if stored is None:
            return
        deleted = stored.deleted
        is_same_kafka = deleted.group.status.cluster_id == await kafka_id(self._cluster, self._admin)
        if is_same_kafka and new.namespace == deleted.group.namespace:
            is_same_owner = await read_namespace_uid(self._context, new.namespace) == deleted.namespace_uid
            if is_same_owner and new.created <= deleted.until:
                await self._give_back(deleted, new)
            else:
                await self._delete_if_unused(deleted)
        await self._store.remove(stored)
        raise ChangedError(str(new.key))

    async def _give_back(self, deleted: DeletedGroup, new: ConsumerGroup) -> None:
        if not deleted.group.spec.is_share and not new.spec.is_share:  # a share group's offsets don't expire
            await self._commit_expired(deleted)
        status = deleted.group.status.manifest()
        await write_fields(self._context, new, {name: status[name] for name in INHERITED_FIELDS if name in status})
        message = f"this ConsumerGroup has taken over group {group_id(new)} from the deleted {deleted.group.key}"
        self._context.events.publish(new, "Normal", "TakenOver", message)

    async def _commit_expired(self, deleted: DeletedGroup) -> None:
        """Commit the offsets that have expired since the deletion. The first scan reports those that remain missing."""
        saved = deleted.offsets
        present = await read_present_offsets(self._admin, deleted.group, self._context.clock())
        names = {place.topic for place in saved.positions.keys() - present.positions.keys()}
        names -= set(find_at_most_once_topics(self._context, self._cluster, names))
        expired = deleted.list_expired(present.positions, (await self._admin.each_topic(sorted(names))).all())
        if not expired:
            return
        try:
            await self._admin.alter_group_offsets(saved.group, expired, saved.metadata)
        except KafkaRefusedError as error:
            if error.code not in ACTIVE:  # members have chosen their positions already
                raise

    async def _delete_if_unused(self, deleted: DeletedGroup) -> None:
        context = self._context
        present = await read_present_offsets(self._admin, deleted.group, context.clock())
        why: str | None = IN_USE
        try:
            if not deleted.has_moved(present.positions):
                is_deleted = await delete_idle_group(context, self._cluster, self._admin, deleted.group)
                why = None if is_deleted else IN_USE
        except KafkaRefusedError as error:  # no object is left whose condition could report a retry
            why = error.message
        if why is not None:
            warn_of_kept_group(context, self._cluster, group_id(deleted.group), why)
