"""Subjects for clients' connections to a cluster, and for Sluice's connections to other servers.

Each act runs to its end, and the only fault is that the operator is killed.

A cluster of one node gets drawn listeners, certificates and lifetimes, and clients follow their Secrets to its broker.
An external Kafka, its token endpoint and its registry accept only the credentials that were drawn for them.
"""

from harness.simulation.subjects.endpoints.cluster import PublishedCluster
from harness.simulation.subjects.endpoints.external import ExternalLogins
from harness.simulation.subjects.endpoints.renewals import Renewals

ENDPOINTS = (PublishedCluster, Renewals, ExternalLogins)
