"""A cluster that Sluice runs, in place of the external one, and what happens to its CAs."""

from harness.simulation.subjects.own_cluster.authorities import Authorities
from harness.simulation.subjects.own_cluster.cluster import OwnCluster

__all__ = ["Authorities", "OwnCluster"]
