"""The controllers' quorum: voters that are stopped, and the one that leads."""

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

    def stop_controller(self, node):
        self.stopped_controllers.setdefault(node, self.now_ms())
        if self.active_controller == node:
            self.active_controller = None

    def start_controller(self, node):
        """Let a voter fetch again. Any other controller becomes an observer."""
        self.stopped_controllers.pop(node, None)
        if node not in self.voters:
            self.observers[node] = self.make_directory_id(node)
