"""By what upgraded nodes are judged while they are watched, and when they have failed."""

from typing import Final

from pydantic import Field

from sluice.api.base import SPACES, Model, SecretKeyReference, cel, omit_default, pattern_message, rules

PLACEHOLDERS: Final = ("pod", "node", "others", "namespace", "cluster")
"""Placeholders that a query may use in double braces."""

_TEMPLATE: Final = r"^([^{]|\{[^{]|\{\{ ?(" + "|".join(PLACEHOLDERS) + r") ?\}\})+$"


class LoadLimits(Model):
    """Limits on a node's own metrics."""

    enabled: bool = Field(
        default=True,
        description="Whether the analysis uses the nodes' own metrics, which the operator reads from port 9404 of "
        "their pods. If the operator can't read the metrics, upgrades pause.",
    )
    min_idle_percent: int = Field(
        default=10,
        ge=0,
        le=100,
        description="Minimum percentage of time that the request handlers of an upgraded node must be idle, as in "
        "Kafka's `RequestHandlerAvgIdlePercent`. A node also passes if it performs about as well as the "
        "nodes that aren't upgraded yet, or as it did itself before the upgrade.",
    )
    max_gc_percent: int = Field(
        default=20,
        ge=0,
        le=100,
        description="Maximum percentage of time that an upgraded node may spend in garbage collection. A node also "
        "passes if it performs about as well as the nodes that aren't upgraded yet, or as it did itself before the "
        "upgrade.",
    )
    max_percent_of_others: int = Field(
        default=300,
        ge=100,
        le=1_000_000,
        description="Maximum load of an upgraded node, as a percentage of the median load of nodes with the same roles "
        "that aren't upgraded yet, or of its own load before the upgrade if that was higher. "
        "Sluice compares the busy time of the request handlers if they are busy "
        "more than half of the time. It compares the time spent in garbage collection if that exceeds 5 %.",
    )


class ClientAnalysis(Model):
    """The check of upgraded brokers by what happens to the cluster's own clients."""

    enabled: bool = Field(
        default=True,
        description="Whether Sluice pauses or rolls back an upgrade if the upgraded brokers refuse clients, or if busy "
        "partitions and groups stop on them. Sluice samples the clients for up to a minute before the first broker "
        "restarts.",
        json_schema_extra=omit_default(),
    )


class Query(Model):
    """A query to Prometheus, and the values that are accepted."""

    model_config = rules(
        cel("has(self.min) || has(self.max)", "set min, max or both: without a limit, every result would pass"),
        cel("!has(self.min) || !has(self.max) || self.min <= self.max", "min is above max, so no result could pass"),
    )

    name: str = Field(
        min_length=1, max_length=63, description="A name of your choice that describes what the query measures."
    )
    query: str = Field(
        min_length=1,
        max_length=4096,
        pattern=_TEMPLATE,
        json_schema_extra=pattern_message(
            f"query may contain only these placeholders: {', '.join(f'{{{{ {name} }}}}' for name in PLACEHOLDERS)}"
        ),
        description="PromQL query that returns one or more numbers, all of which must be within the limits. "
        "`{{ pod }}` and `{{ node }}` are replaced by the pod and the node id of an upgraded broker, and "
        "a query that uses them runs once for each upgraded broker. `{{ others }}` is a pattern for `=~` "
        "that matches the pods of brokers that aren't upgraded. A query that uses it is skipped in the "
        "last soak, when all brokers are upgraded. `{{ namespace }}` and `{{ cluster }}` are replaced by "
        "the cluster's namespace and name.",
    )
    min: float | None = Field(default=None, description="Lowest acceptable value.")
    max: float | None = Field(default=None, description="Highest acceptable value.")


class Prometheus(Model):
    """Metrics of your own, asked of a Prometheus or of what answers as one."""

    address: str = Field(
        pattern=rf"^https?://[^/@?#{SPACES}]+(/[^@?#{SPACES}]*)?$",
        max_length=500,
        json_schema_extra=pattern_message(
            "address has to be a URL such as http://prometheus.monitoring:9090, without a password or a query string"
        ),
        description="URL of the server, without `/api/v1/query`.",
    )
    token_secret_ref: SecretKeyReference | None = Field(
        default=None, description="Bearer token for the server. Default: none."
    )
    ca_secret_ref: SecretKeyReference | None = Field(
        default=None,
        description="CA certificates in PEM that are trusted for `address`, instead of the system's CAs. Default: the system's CAs.",
    )
    interval_seconds: int = Field(
        default=10,
        ge=1,
        le=3600,
        description="Seconds between two runs of each query during an observation period (soak). Three acceptable "
        "results are required, so a soak lasts at least two intervals.",
    )
    queries: list[Query] = Field(
        min_length=1,
        max_length=20,
        description="PromQL queries that an upgrade must pass.",
        json_schema_extra={"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["name"]},
    )


class Analysis(Model):
    """Criteria for a failed upgrade, measured while nodes soak."""

    failure_limit: int = Field(
        default=2,
        ge=0,
        le=10_000,
        description="Number of failures that are tolerated in each observation period (soak). Failures are counted "
        "separately for the probe through each upgraded broker, and for each query. A query fails if its "
        "result is outside its limits.",
    )
    max_restarts: int = Field(
        default=0, ge=0, le=1000, description="Number of container restarts that are tolerated on an upgraded node."
    )
    max_latency_millis: int = Field(
        default=1000,
        ge=1,
        le=3_600_000,
        description="Maximum median latency of each of the probe's operations (produce, commit, end to end) through "
        "an upgraded broker, in milliseconds. It is measured in the second half of a soak, because "
        "brokers that have just started are slower for a while.",
    )
    max_latency_percent: int = Field(
        default=300,
        ge=100,
        le=1_000_000,
        description="Maximum median latency through an upgraded broker, as a percentage of the median through the "
        "brokers that aren't upgraded, in the same period, or of its own median before the upgrade if that was "
        "higher. Medians below 50 ms always pass.",
    )
    load: LoadLimits = Field(default=LoadLimits(), description="Limits for the metrics of an upgraded node.")
    clients: ClientAnalysis = Field(
        default=ClientAnalysis(),
        description="Whether upgraded brokers are also judged by what happens to the cluster's own clients.",
        json_schema_extra=omit_default(),
    )
    prometheus: Prometheus | None = Field(
        default=None, description="Your own Prometheus queries, which an upgrade must also pass."
    )
