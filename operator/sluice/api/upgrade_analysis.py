"""By what upgraded nodes are judged while they are watched, and when they have failed."""

from __future__ import annotations

from typing import Final

from pydantic import Field

from sluice.api.base import SPACES, Model, SecretKeyReference, cel, pattern_message, rules

PLACEHOLDERS: Final = ("pod", "node", "others", "namespace", "cluster")
"""Placeholders that a query may use in double braces."""

_TEMPLATE: Final = r"^([^{]|\{[^{]|\{\{ ?(" + "|".join(PLACEHOLDERS) + r") ?\}\})+$"


class LoadLimits(Model):
    """Limits on a node's own metrics."""

    enabled: bool = Field(
        default=True,
        description="Whether nodes are judged by their own metrics, which the operator reads from port 9404 of their pods. If the operator can't read them, upgrades pause.",
    )
    min_idle_percent: int = Field(
        default=10,
        ge=0,
        le=100,
        description="Lowest percentage of time that the request handlers of an upgraded node must be idle, as in Kafka's `RequestHandlerAvgIdlePercent`. A node passes if it does about as well as the nodes without the upgrade.",
    )
    max_gc_percent: int = Field(
        default=20,
        ge=0,
        le=100,
        description="Highest percentage of time that an upgraded node may spend in garbage collections. A node passes if it does about as well as the nodes without the upgrade.",
    )
    max_percent_of_others: int = Field(
        default=300,
        ge=100,
        le=1_000_000,
        description="Limit for the busy time of an upgraded node's request handlers, and for its time in garbage collections. The limit is a percentage of the median of the nodes that have the same roles and aren't upgraded. It applies to request handlers only if they are busy for more than half of the time, and to garbage collections only if they take more than 5 % of the time.",
    )


class Query(Model):
    """A query to Prometheus, and the values that are accepted."""

    model_config = rules(
        cel("has(self.min) || has(self.max)", "set min, max or both: without a limit, every result would pass"),
        cel("!has(self.min) || !has(self.max) || self.min <= self.max", "min is above max: no result could pass"),
    )

    name: str = Field(min_length=1, max_length=63, description="What is measured, in words of your own.")
    query: str = Field(
        min_length=1,
        max_length=4096,
        pattern=_TEMPLATE,
        json_schema_extra=pattern_message(
            f"query may have {', '.join(f'{{{{ {name} }}}}' for name in PLACEHOLDERS)} in double braces, and no other template"
        ),
        description="PromQL whose answer is one number, or several that all have to be within the limits. `{{ pod }}` and `{{ node }}` stand for the pod and the node id of an upgraded broker: a query with one of them runs once for each such broker. `{{ others }}` is an expression for `=~` that matches the pods of brokers that aren't upgraded; in the last soak there are no such brokers, so a query that uses it doesn't run. `{{ namespace }}` and `{{ cluster }}` stand for the cluster's namespace and name.",
    )
    min: float | None = Field(default=None, description="Lowest good value.")
    max: float | None = Field(default=None, description="Highest good value.")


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
        description="Seconds between two runs of each query in a soak. Three good answers are needed, so a soak lasts at least two such intervals.",
    )
    queries: list[Query] = Field(
        min_length=1,
        max_length=20,
        description="The queries.",
        json_schema_extra={"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["name"]},
    )


class Analysis(Model):
    """Criteria for a failed upgrade, measured while nodes soak."""

    failure_limit: int = Field(
        default=2,
        ge=0,
        le=10_000,
        description="Number of failures that a soak tolerates. Failures are counted separately for the probe through each upgraded broker, and for each query. A query fails if its answer is outside its limits.",
    )
    max_restarts: int = Field(
        default=0, ge=0, le=1000, description="Restarts of the container of an upgraded node that are tolerated."
    )
    max_latency_millis: int = Field(
        default=1000,
        ge=1,
        le=3_600_000,
        description="Largest median latency of each of the probe's operations (produce, commit, end to end) through an upgraded broker, in milliseconds. It is measured in the second half of a soak, because brokers that have just started are slower for a while.",
    )
    max_latency_percent: int = Field(
        default=300,
        ge=100,
        le=1_000_000,
        description="Largest median latency through an upgraded broker, in percent of the median through brokers that aren't upgraded, in the same time. Medians below 50 ms are never too large.",
    )
    load: LoadLimits = Field(default=LoadLimits(), description="Limits for the metrics of an upgraded node.")
    prometheus: Prometheus | None = Field(
        default=None, description="Prometheus queries of your own, by which an upgrade is judged as well."
    )
