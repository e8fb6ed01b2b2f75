"""Backups of the controllers' metadata, as far as it describes topics and their replicas, and clones of all volumes."""

from copy import deepcopy
from typing import NamedTuple

from harness.simulation.kafka.log import Partition

_ON_VOLUMES = (
    "cluster_id",
    "topics",
    "deleted_topic_ids",
    "groups",
    "group_configs",
    "transactions",
    "next_producer_id",
    "acls",
    "credentials",
    "quotas",
    "default_config",
)


class PartitionMetadata(NamedTuple):
    partition: Partition
    replicas: tuple
    leader: int
    leader_epoch: int


class MetadataBackup(NamedTuple):
    """``topics`` has a list of `PartitionMetadata` for each topic."""

    topics: dict
    deleted_topic_ids: frozenset


class BackupActs:
    """The part of `Kafka` whose controllers go back to a backup."""

    def clone_volumes(self, original):
        """Start with copies of all volumes of a cluster with the same broker ids. Returns the memo of ``deepcopy``."""
        assert self.brokers.keys() == original.brokers.keys()
        memo = {id(original): self}
        vars(self).update({name: deepcopy(getattr(original, name), memo) for name in _ON_VOLUMES})
        return memo

    def back_up_metadata(self):
        """Only while all replicas are in sync."""
        assert all(len(one.isr) == len(one.replicas) for one in self.list_partitions())
        topics = {
            topic: [
                PartitionMetadata(one, tuple(one.replicas), one.elected, one.leader_epoch) for one in topic.partitions
            ]
            for topic in self.topics.values()
        }
        return MetadataBackup(topics, frozenset(self.deleted_topic_ids))

    def restore_metadata(self, backup):
        """Go back to a backup while all brokers are down. Their disks keep what they have."""
        assert not self.list_serving()
        present = set(self.list_partitions())
        for topic in self.topics.values():
            for younger in topic.partitions[len(backup.topics.get(topic, ())) :]:
                self.leave_folders(younger, younger.replicas)
        self.topics = {topic.name: topic for topic in backup.topics}
        self.deleted_topic_ids = set(backup.deleted_topic_ids)
        for topic, partitions in backup.topics.items():
            topic.partitions = [self._restore_partition(one, one.partition in present) for one in partitions]
        self.note("metadata restored", None, None, backup)

    def _restore_partition(self, saved, exists):
        """A leader that no longer has the log creates an empty one, and its followers truncate theirs."""
        partition = saved.partition
        holders = partition.replicas if exists else []
        self.leave_folders(partition, [node for node in holders if node not in saved.replicas])
        if saved.leader not in holders:
            partition = Partition(partition.topic, partition.index, saved.replicas)
            partition.leader_epoch = saved.leader_epoch
        partition.replicas = list(saved.replicas)
        partition.moving = None
        partition.isr = []
        partition.behind = dict.fromkeys(saved.replicas, 0)
        partition.eligible = {saved.leader}
        self.elect(partition)
        return partition
