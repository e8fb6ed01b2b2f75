"""Single Users on a cluster that Sluice runs. Each act creates a User, follows it, and deletes it.

The themes ``users`` and ``keys`` show that nothing revoked comes back, among many faults. Here only the operator dies,
so the checks can demand that a client gets exactly what its User says, at the time that it says.
"""

from harness.simulation.subjects.access.acls import UserAcls
from harness.simulation.subjects.access.cluster import AccessCluster
from harness.simulation.subjects.access.rotations import UserRotations
from harness.simulation.subjects.own_cluster.starts import BrokerStarts

ACCESS = (AccessCluster, UserAcls, UserRotations, BrokerStarts)
