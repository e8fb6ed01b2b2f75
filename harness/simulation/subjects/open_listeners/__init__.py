"""Subjects for a cluster that accepts existing clients unchanged, through listeners without TLS or authentication.

The clients also keep their bootstrap names and Secrets.

The checks compare Kafka and the Services with the specs that Kubernetes stores, and never with a status.

=================  ============================================================================================
``cluster.py``     listeners of every kind, their peers, old images, and the chart's ban on open listeners
``access.py``      the Users of open listeners, and what an anonymous client may do
``use.py``         clients that stay connected, and what Sluice reports about them
``addresses.py``   further bootstrap Services
``strimzi.py``     Strimzi's objects, which never change, and the certificates that its CAs have issued
``secrets.py``     a User with credentials, whose Secret may have Strimzi's keys
``faults.py``      the usual faults, with more kills of the operator
``moving.py``      a standby or a restore that has an open listener and a bootstrap name: the theme ``moving``
=================  ============================================================================================
"""

from harness.simulation.subjects.gitops import GitOps
from harness.simulation.subjects.open_listeners.access import AnonymousAccess
from harness.simulation.subjects.open_listeners.addresses import BootstrapAddresses
from harness.simulation.subjects.open_listeners.cluster import OpenCluster
from harness.simulation.subjects.open_listeners.faults import FrequentKills
from harness.simulation.subjects.open_listeners.moving import MovingIn, MovingSites
from harness.simulation.subjects.open_listeners.secrets import StrimziKeys
from harness.simulation.subjects.open_listeners.strimzi import StrimziObjects
from harness.simulation.subjects.open_listeners.use import ListenerUse

OPEN = (
    OpenCluster,
    FrequentKills,
    GitOps,
    StrimziObjects,
    AnonymousAccess,
    ListenerUse,
    BootstrapAddresses,
    StrimziKeys,
)
MOVING = (MovingSites, MovingIn)
