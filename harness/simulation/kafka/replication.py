"""Replicas: which of them are in sync and lead, how they move, and what they leave on a disk."""

import uuid
from copy import copy
from typing import NamedTuple

from harness.simulation.kafka.errors import RefusalError

_LAG_SECONDS = 30
"""The default of ``replica.lag.time.max.ms``."""


class Stray(NamedTuple):
    """The folder of a replica that was taken from a broker while it was down. Kafka never deletes it."""

    topic: str
    topic_id: str
    index: int
    size: int
    name: str
    batches: tuple = ()


class ReplicationActs:
    """The part of `Kafka` that has replicas."""

    def is_serving(self, node):
        return node in self.brokers and not self.brokers[node].fenced

    def list_partitions(self, node=None):
        """All partitions, or those with a replica on a broker."""
        partitions = (partition for topic in self.topics.values() for partition in topic.partitions)
        return [partition for partition in partitions if node is None or node in partition.replicas]

    def count_used_bytes(self, node):
        broker = self.brokers[node]
        replicas = sum(partition.measure_replica(node) for partition in self.list_partitions(node))
        return replicas + broker.other_bytes + sum(stray.size for stray in broker.strays)

    def limit_disks(self, disk_bytes):
        """Give each broker a disk of this size, which fills up."""
        self.disks_fill_up = True
        for broker in self.brokers.values():
            broker.disk_bytes = disk_bytes

    def take_disk_space(self, partition, size):
        """Stop the brokers that have no room for a batch, as Kafka does when its only log directory fails."""
        leader = partition.leader
        for broker in [self.brokers[node] for node in partition.isr]:
            if (used := self.count_used_bytes(broker.id) + size) > broker.disk_bytes:
                self.note("disk full", broker.id, used - size, None)
                self.stop_broker(broker.id)
            else:
                broker.most_used_bytes = max(broker.most_used_bytes, used)
        if not self.is_serving(leader):
            raise RefusalError("KAFKA_STORAGE_ERROR")

    def elect(self, partition, *, preferred=False):
        """Bring a partition's leader and in-sync replicas in line with the brokers that serve."""
        adding = partition.moving[0] if partition.moving else ()
        serving = [node for node in partition.replicas if self.is_serving(node) and node not in adding]
        isr = [node for node in serving if node not in partition.behind]
        if left := [node for node in partition.isr if node in partition.replicas and node not in isr]:
            if self.catches_up_slowly:
                partition.behind = dict.fromkeys(left, 0) | partition.behind
            partition.eligible.update(left)
        if not isr and (successor := next((node for node in serving if node in partition.eligible), None)) is not None:
            isr = [successor]
            del partition.behind[successor]
        # Below the minimum nothing is acknowledged, so replicas that left since then have every record (KIP-966).
        if partition.eligible and len(isr) >= partition.min_isr:
            partition.eligible.clear()
        partition.eligible.difference_update(isr)
        partition.isr = isr
        stays = partition.elected in isr and not (preferred and partition.replicas[0] in isr)
        leader = partition.elected if stays else next(iter(isr), None)
        if leader != partition.elected:
            partition.last_leader, partition.elected = partition.elected, leader
            partition.leader_epoch += 1
            partition.unreplicated, partition.trickled, partition.unfetched_since = 0, 0, None
        if leader is None and serving and partition.topic.setting("unclean.leader.election.enable").lower() == "true":
            self.elect_any_replica(partition)

    def elect_any_replica(self, partition):
        """An unclean election: if the partition has no leader, the first replica that serves becomes its leader.

        The records that this replica lacks are lost.
        """
        adding = partition.moving[0] if partition.moving else ()
        serving = [node for node in partition.replicas if self.is_serving(node) and node not in adding]
        if partition.elected is None and serving:
            if (end := partition.find_log_end(serving[0])) < partition.end:
                partition.elected = serving[0]
                partition.elect_unclean(end)
            partition.behind.pop(serving[0], None)
            partition.eligible.clear()
            self.elect(partition)

    def fall_behind(self, node, places=None, *, missing_bytes=0):
        """Take a broker's followers out of sync, all or those of some (topic, partition). Leaders can't lag."""
        for partition in self.list_partitions(node):
            if node in partition.isr and node != partition.elected and (places is None or partition.place in places):
                partition.behind[node] = missing_bytes
                self.elect(partition)

    def catch_up(self, node):
        """Bring a serving broker's replicas in sync, where they have a leader to copy from."""
        if not self.is_serving(node):
            return
        for partition in self.list_partitions(node):
            if node in partition.behind and partition.leader is not None and self._can_fetch(partition, node):
                del partition.behind[node]
                self.elect(partition)

    def _can_fetch(self, partition, node):
        return partition.elected not in self.refusing_leaders and node not in self.stalled_followers

    def _list_unfetching(self, partition):
        return [node for node in partition.isr if node != partition.elected and not self._can_fetch(partition, node)]

    def awaits_followers(self, partition):
        """Whether a write now waits for a follower that is in sync but doesn't fetch. Its time to lag then begins."""
        if not (self.refusing_leaders or self.stalled_followers) or not self._list_unfetching(partition):
            partition.unfetched_since = None
            return False
        partition.unfetched_since = partition.unfetched_since or self.now()
        return True

    def produce_without_waiting(self, partition):
        """A write with ``acks=1``, as far as it isn't replicated. It only counts, and has no batch."""
        if partition.leader is None:
            return
        is_pending = self.awaits_followers(partition) or len(partition.isr) < partition.min_isr
        if is_pending:
            partition.unreplicated += 1
        else:
            partition.unreplicated = partition.trickled = 0

    def shrink_isrs(self):
        """Drop the followers that haven't fetched a write for too long. In an idle partition, they remain in sync."""
        for partition in self.list_partitions():
            if partition.unfetched_since and self.now() - partition.unfetched_since >= _LAG_SECONDS:
                partition.behind |= dict.fromkeys(self._list_unfetching(partition), 0)
                partition.unfetched_since = None
                self.elect(partition)

    def reassign(self, name, index, replicas):
        """Move a partition. With ``copies_slowly``, new replicas are out of sync until `finish_reassignments`."""
        partition = self.find_partition(name, index)
        self._validate_placements([replicas])
        copying = partition.moving[0] if partition.moving else ()
        complete = [node for node in partition.replicas if node not in copying]
        adding = [node for node in replicas if node not in complete] if self.copies_slowly else []
        removing = [node for node in complete if node not in replicas] if adding else []
        self._set_replicas(partition, [*replicas, *removing], (adding, removing) if adding else None)

    def cancel_reassignment(self, name, index):
        partition = self.find_partition(name, index)
        if not partition.moving:
            raise RefusalError("NO_REASSIGNMENT_IN_PROGRESS")
        self._set_replicas(partition, [node for node in partition.replicas if node not in partition.moving[0]])

    def finish_reassignment(self, partition):
        """Let the new replicas of a moving partition catch up."""
        self._set_replicas(partition, [node for node in partition.replicas if node not in partition.moving[1]])

    def finish_reassignments(self):
        """Let all new replicas catch up."""
        for partition in self.list_partitions():
            if partition.moving:
                self.finish_reassignment(partition)

    def leave_folders(self, partition, nodes):
        """Note the replicas that brokers lose while they are down. A broker that runs deletes its replica."""
        for node in nodes:
            if node in self.brokers and self.brokers[node].fenced and partition not in self.brokers[node].uncreated:
                topic, folders = partition.topic, self.brokers[node].unassigned
                name = f"{topic.name}-{partition.index}.{uuid.uuid5(topic.uuid, str(len(self.journal))).hex}-stray"
                end = partition.find_log_end(node)
                batches = tuple(copy(batch) for batch in partition.list_batches(node) if batch.last < end)
                size = partition.measure_replica(node) if batches else 0
                folders.append(Stray(topic.name, topic.id, partition.index, size, name, batches))

    def note_uncreated(self, partition, nodes):
        """Note the replicas that brokers get while they are down."""
        for node in nodes:
            if self.brokers[node].fenced:
                self.brokers[node].uncreated.add(partition)

    def find_strays(self, node):
        """At its start, a broker sets aside the folders that are no longer its replicas."""
        broker = self.brokers[node]
        broker.uncreated.clear()
        if broker.unassigned:
            own = {(partition.topic.id, partition.index) for partition in self.list_partitions(node)}
            broker.strays += [one for one in broker.unassigned if (one.topic_id, one.index) not in own]
            broker.unassigned = []

    def _set_replicas(self, partition, replicas, moving=None):
        self.leave_folders(partition, [node for node in partition.replicas if node not in replicas])
        self.note_uncreated(partition, [node for node in replicas if node not in partition.replicas])
        before, partition.replicas, partition.moving = partition.replicas, replicas, moving
        partition.behind = {node: missing for node, missing in partition.behind.items() if node in replicas}
        partition.eligible.intersection_update(replicas)
        self.elect(partition)
        if before != partition.replicas:
            self.note("replicas", partition.place, before, partition.replicas)
