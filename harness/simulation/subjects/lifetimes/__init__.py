"""Subjects for the lifecycle of a single topic. Each act creates a topic and follows it to its end.

The theme ``retention`` shows that nothing is lost too early, among many faults. Here only the operator dies, so the
checks can also demand the opposite: that each change takes effect, and that records and topics go when their time ends.
"""

from harness.simulation.subjects.lifetimes.changes import TopicChanges
from harness.simulation.subjects.lifetimes.deletions import TopicDeletions

LIFETIMES = (TopicChanges, TopicDeletions)
