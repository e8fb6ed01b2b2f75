"""The controllers' quorum: voters that are stopped, and the one that leads."""

from copy import copy
from typing import NamedTuple

CONTROLLER_APIS = frozenset(
    {
        "AddRaftVoter",
        "AlterClientQuotas",
        "AlterPartitionReassignments",
        "AlterUserScramCredentials",
        "CreateAcls",
        "CreatePartitions",
        "CreateTopics",
        "DeleteAcls",
        "DeleteTopics",
        "DescribeQuorum",
        "ElectLeaders",
        "IncrementalAlterConfigs",
        "ListPartitionReassignments",
        "RemoveRaftVoter",
        "UnregisterBroker",
        "UnregisterController",
        "UpdateFeatures",
    }
)
"""Requests that a broker forwards to the active controller."""


class LastMetadata(NamedTuple):
    """What brokers knew when the quorum was lost: the ids of those that served, and a copy of each partition."""

    serving: frozenset
    partitions: dict


class QuorumActs:
    """The part of `Kafka` that has controllers. ``stopped_controllers`` has the time of each one's last fetch."""

    def list_running_voters(self):
        return [node for node in self.voters if node not in self.stopped_controllers]

    def has_quorum(self):
        return not self.stopped_controllers or len(self.list_running_voters()) > len(self.voters) // 2

    def find_active_controller(self):
        """The leader stays until it stops or loses its vote."""
        running = self.list_running_voters()
        if self.active_controller not in running:
            self.active_controller = running[0]
        return self.active_controller

    def is_shown_serving(self, node):
        """Whether brokers say that a broker serves. Without a quorum, nobody fences one that has stopped."""
        return node in self.last_metadata.serving if self.last_metadata else self.is_serving(node)

    def find_shown_partition(self, partition):
        """A partition as brokers describe it. Without a quorum, its leader and in-sync replicas don't change."""
        return self.last_metadata.partitions.get(partition, partition) if self.last_metadata else partition

    def stop_controller(self, node):
        self.stopped_controllers.setdefault(node, self.now_ms())
        if self.last_metadata is None and self.voters and not self.has_quorum():
            partitions = {partition: copy(partition) for partition in self.list_partitions()}
            for partition in partitions.values():
                partition.eligible = set(partition.eligible)
            self.last_metadata = LastMetadata(frozenset(broker.id for broker in self.list_serving()), partitions)
        if self.active_controller == node:
            self.active_controller = None

    def start_controller(self, node):
        """Let a voter fetch again. Any other controller becomes an observer."""
        self.stopped_controllers.pop(node, None)
        if self.has_quorum():
            self.last_metadata = None
        if node not in self.voters:
            self.observers[node] = self.make_directory_id(node)
