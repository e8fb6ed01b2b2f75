"""Subjects in which Kafka is lost or its MessagingCluster is renamed, while Kubernetes keeps all statuses.

Each act runs to its end, and only the operator dies. So the checks can demand exact results, and histories are short.
"""

from harness.simulation.subjects.recoveries.archive import CompanyArchive
from harness.simulation.subjects.recoveries.erasures import ErasedKeys
from harness.simulation.subjects.recoveries.minimum_retentions import KeptTopics
from harness.simulation.subjects.recoveries.moves import ClusterMoves
from harness.simulation.subjects.recoveries.pointers import Pointers
from harness.simulation.subjects.recoveries.replays import FinishedReplays

RECOVERIES = (ClusterMoves, CompanyArchive, KeptTopics, FinishedReplays, Pointers, ErasedKeys)
