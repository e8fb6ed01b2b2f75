"""The subjects that run together. A subject comes after those that it uses."""

from tests.simulation.subjects.cluster import ExternalCluster
from tests.simulation.subjects.faults import Faults
from tests.simulation.subjects.gitops import GitOps
from tests.simulation.subjects.topics import Topics

COMMON = (ExternalCluster, Faults, GitOps, Topics)

THEMES = {
    "topics": COMMON,
}
