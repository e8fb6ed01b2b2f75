"""A Kafka cluster's administration: everything the operator asks of, or does to, one cluster."""

from sluice.kafka.admin.acls_scram_quotas import SecurityAdmin
from sluice.kafka.admin.cluster import ClusterAdmin
from sluice.kafka.admin.configs import ConfigAdmin
from sluice.kafka.admin.groups import GroupAdmin
from sluice.kafka.admin.samples import SamplingAdmin
from sluice.kafka.admin.transactions import TransactionAdmin
from sluice.plan.kafka_types import SpecBrokers


class KafkaAdmin(ClusterAdmin, TransactionAdmin, SamplingAdmin, ConfigAdmin, SecurityAdmin, GroupAdmin):
    """Asynchronous administration of one cluster; `RequestChannel` says how requests travel.

    Methods take and return the values of `sluice.plan.kafka_types`, put up to a thousand things in one request, and
    raise `KafkaUnreachableError` (transient; try again) or `KafkaRefusedError` (a person has to change something).
    """

    spec_brokers: SpecBrokers | None = None
    """Set for a cluster that Sluice runs, because Kafka itself doesn't know which of its brokers are leaving."""
