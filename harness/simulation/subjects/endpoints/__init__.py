"""The ways into a cluster and out to other servers, in whole episodes in which only the operator dies.

A cluster of one node gets drawn listeners, certificates and lifetimes, and clients follow their Secrets to its broker.
An external Kafka, its token endpoint and its registry accept only the credentials that were drawn for them.
"""

from harness.simulation.subjects.endpoints.cluster import PublishedCluster
from harness.simulation.subjects.endpoints.external import ExternalLogins
from harness.simulation.subjects.endpoints.renewals import Renewals

ENDPOINTS = (PublishedCluster, Renewals, ExternalLogins)
