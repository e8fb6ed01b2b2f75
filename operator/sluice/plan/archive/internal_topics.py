"""The topics that only serve the operation of one Kafka cluster, and that are neither archived nor restored."""

from typing import Final

from sluice.manifests.names import PROBE_TOPIC

INTERNAL_TOPICS: Final = frozenset(
    {
        "__consumer_offsets",
        "__transaction_state",
        "__share_group_state",
        "__cluster_metadata",
        "__remote_log_metadata",
        "__amazon_msk_canary",
        "__amazon_msk_canary_state",
        "__CruiseControlMetrics",
        "__KafkaCruiseControlModelTrainingSamples",
        "__KafkaCruiseControlPartitionMetricSamples",
        "strimzi.cruisecontrol.metrics",
        "strimzi.cruisecontrol.modeltrainingsamples",
        "strimzi.cruisecontrol.partitionmetricsamples",
        "_confluent-metrics",
        "_confluent-telemetry-metrics",
        "_confluent-tier-state",
        "_confluent_balancer_api_state",
        "_confluent_balancer_broker_samples",
        "_confluent_balancer_partition_samples",
        PROBE_TOPIC,
    }
)
"""Brokers or their monitors write these in every cluster. Kafka marks only the first three as internal.

Other names that begin with two underscores can have users' data, such as the offsets of MSK Connect.
"""
BROKER_LOG_TOPICS: Final = frozenset({"confluent-audit-log-events", "_redpanda.audit_log", "_redpanda.transform_logs"})
"""Brokers write these too, but users may have to keep the records. They are archived like any other topic."""
