"""Subjects that check that a topic's policy applies to everything that reads or repeats its records.

The policy has to apply regardless of what happens to the Topic object.

Each act creates its own topics and follows one replay or one group to the end. Only the operator dies, so the checks
demand both: that nothing happens which the policy forbids, and that everything happens which it allows.
"""

from harness.simulation.subjects.policies.clusters import PolicyClusters
from harness.simulation.subjects.policies.lost_offsets import LostOffsets
from harness.simulation.subjects.policies.replays import GuardedReplays
from harness.simulation.subjects.policies.running_groups import RunningGroups

POLICIES = (PolicyClusters, GuardedReplays, LostOffsets, RunningGroups)
