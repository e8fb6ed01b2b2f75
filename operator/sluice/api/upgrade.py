"""Upgrades of a MessagingCluster's nodes to another version, image or configuration: strategy and status."""

from enum import StrEnum

from pydantic import Field

from sluice.api.base import GROUP, Model, cel, rules
from sluice.api.upgrade_analysis import Analysis

RETRY_ANNOTATION = f"{GROUP}/upgrade-retry"
"""A new token in it lets an upgrade be tried again that was rolled back."""
ACCEPT_ANNOTATION = f"{GROUP}/upgrade-accept"
"""It accepts the failures of clients in the one upgrade or trial whose ``startedAt`` it repeats, and in its retry."""
FINALIZE_ANNOTATION = f"{GROUP}/upgrade-finalize"
"""A new token in it raises the feature levels that upgrades have left."""

_SOAK = "How many seconds Sluice observes upgraded nodes after they have caught up and lead their partitions again"


class Step(Model):
    """Some of the brokers, upgraded before the next ones are."""

    model_config = rules(
        cel(
            "has(self.count) != has(self.percent)",
            "set either count or percent, to specify how many brokers this step upgrades",
        )
    )

    count: int | None = Field(default=None, ge=1, le=10_000, description="Number of brokers.")
    percent: int | None = Field(
        default=None,
        ge=1,
        le=100,
        description="Percentage of all brokers, rounded up; at least one broker is upgraded.",
    )
    soak_seconds: int = Field(
        default=60, ge=0, le=604_800, description=f"{_SOAK}. Set 0 to skip the pause and the analysis."
    )


class Canary(Model):
    """The first nodes, and the steps by which the others follow."""

    soak_seconds: int = Field(
        default=60,
        ge=0,
        le=604_800,
        description=f"{_SOAK}. This applies to the first node, and also to the first broker if the first node isn't a "
        "broker. Set 0 to skip the pause and the analysis.",
    )
    steps: list[Step] = Field(
        default_factory=list,
        max_length=20,
        description="Steps in which the other brokers are upgraded. Brokers that these steps don't cover are upgraded "
        "one at a time, without a pause.",
    )


class Finalize(StrEnum):
    """Policy for raising feature levels after an upgrade to another version."""

    MANUAL = "Manual"
    AFTER_SOAK = "AfterSoak"


class Upgrade(Model):
    """Strategy for upgrading nodes to another version, image or configuration."""

    canary: Canary = Field(
        default=Canary(),
        description="How the first nodes (the canaries) are observed, and in which steps the other brokers follow.",
    )
    soak_seconds: int = Field(
        default=60,
        ge=0,
        le=604_800,
        description=f"{_SOAK}. This final observation period (soak) starts when all nodes are upgraded. Set 0 to skip the "
        "pause and the analysis.",
    )
    progress_deadline_seconds: int = Field(
        default=600,
        ge=10,
        le=604_800,
        description="Seconds within which an upgraded node must be ready, with all of its replicas in sync. The same "
        "limit applies if the node becomes unavailable later in the upgrade. If a node takes longer, the "
        "upgrade is rolled back. The timer restarts whenever the node makes progress in recovering its "
        "logs or catching up. It doesn't run while the node waits for something unrelated to the upgrade, "
        "such as a Kubernetes node.",
    )
    analysis: Analysis = Field(
        default=Analysis(), description="Criteria by which Sluice decides that an upgrade has failed."
    )
    finalize: Finalize = Field(
        default=Finalize.MANUAL,
        description="When feature levels are raised after an upgrade to another version. `Manual`: when you request "
        "it, with `kubectl sluice upgrade finalize` or a new value of the annotation "
        f"`{FINALIZE_ANNOTATION}`. `AfterSoak`: after the last soak. Once the levels are raised, you "
        "can't return to the older version.",
    )


class UpgradePhase(StrEnum):
    """Phase of an upgrade."""

    PROGRESSING = "Progressing"
    ROLLING_BACK = "RollingBack"
    ROLLED_BACK = "RolledBack"
    REVERTED = "Reverted"
    COMPLETE = "Complete"


class UpgradeCause(StrEnum):
    """Cause of an upgrade."""

    SPEC = "Spec"
    RELEASE = "Release"


class UpgradedNode(Model):
    """A node that runs what is upgraded to."""

    id: int = Field(description="Kafka's node id.")
    since: str = Field(description="When the node's upgrade started.")
    ready: bool = Field(default=False, description="Whether the node was ready at the latest check.")
    interruptions: int = Field(
        default=0,
        description="How many times the node has become unready since it was upgraded, or since the last soak. "
        "Evictions and lost Kubernetes nodes aren't counted.",
    )
    hopeless_since: str | None = Field(
        default=None,
        description="When the node started crashing, or failing to pull its image. Not set otherwise.",
    )
    behind_since: str | None = Field(
        default=None,
        description="Start of the period in which the node, although ready, has made no progress in catching up with the "
        "other nodes. Not set once it has caught up.",
    )
    caught_up: bool | None = Field(
        default=None, description="Whether the node has caught up with the other nodes since it was upgraded."
    )
    replicas_behind: int | None = Field(
        default=None,
        description="Number of the node's replicas that weren't in sync at `behindSince`. The node is making progress "
        "if this number falls, or if its replicas lag by fewer records.",
    )
    was_ready: bool | None = Field(
        default=None, description="True if the node has been ready since it was upgraded, and then became unready."
    )
    waits_for: str | None = Field(
        default=None,
        description="What the node is waiting for, if the cause is unrelated to the upgrade. Such a wait doesn't "
        "cause a rollback.",
    )
    waited_until: str | None = Field(
        default=None,
        description="When the node last stopped waiting for something unrelated to the upgrade, or finished catching "
        "up. The progress deadline and the analysis are measured from this time.",
    )
    excused_crash: str | None = Field(
        default=None, description="When the node's container last exited for a reason unrelated to the upgrade."
    )


class SoakProgress(Model):
    """The clock of the running soak, which stops while an upgraded node restarts."""

    since: str | None = Field(
        default=None,
        description="Since when all upgraded nodes have been serving clients. Not set while the clock is stopped.",
    )
    earlier_seconds: int = Field(default=0, description="Seconds of this soak that passed before the clock stopped.")


class NodeBaseline(Model):
    """Measurements of one node before its upgrade."""

    id: int = Field(description="Kafka's node id.")
    latency_millis: dict[str, int] = Field(
        default_factory=dict, description="Median latency of the probe through this broker, by operation."
    )
    busy_percent: int | None = Field(default=None, description="Percentage of time that request handlers were busy.")
    gc_percent: int | None = Field(default=None, description="Percentage of time spent in garbage collection.")
    failures_per_hour: dict[str, int] | None = Field(
        default=None,
        description="Failed logins, closed connections and error responses of the broker's clients in an hour, by "
        "listener or request. Not set if the broker's counters weren't read.",
    )
    canary_rank: int | None = Field(
        default=None,
        description="How well clients would test this broker. Sluice prefers the broker with the highest rank as the "
        "canary.",
    )


class SteadyOffsets(Model):
    """Offsets in one topic that have grown in every sample."""

    topic: str = Field(description="The topic.")
    group: str | None = Field(
        default=None, description="The consumer group that commits the offsets. Not set for the topic's end offsets."
    )
    partitions: list[int] = Field(description="Numbers of the partitions.")


class UpgradeBaseline(Model):
    """Measurements of nodes without the upgrade. Upgraded nodes that do no worse pass, even beyond an absolute limit."""

    latency_millis: dict[str, int] = Field(
        default_factory=dict, description="Median latency of the probe before the upgrade, by operation."
    )
    busy_percent: dict[str, int] = Field(
        default_factory=dict, description="Median percentage of time that request handlers were busy, by node role."
    )
    gc_percent: dict[str, int] = Field(
        default_factory=dict, description="Median percentage of time spent in garbage collection, by node role."
    )
    sampled_at: str | None = Field(default=None, description="When Sluice sampled the nodes and their clients.")
    nodes: list[NodeBaseline] = Field(default_factory=list, description="Measurements of each node.")
    steady_offsets: list[SteadyOffsets] | None = Field(
        default=None,
        description="The offsets that Sluice expects to keep growing. Not set if the clients weren't sampled.",
    )


class FeatureChange(Model):
    """A feature level that can be raised, now that every node runs the new version."""

    name: str = Field(description="Name of the feature.")
    level: int = Field(description="Currently finalized level.")
    to: int = Field(description="Level to which the feature can be raised.")
    irreversible: bool = Field(
        description="True if the level can't be lowered again, so that older Kafka versions can no longer run the "
        "cluster."
    )


class UpgradeStatus(Model):
    """The latest upgrade: of version, image, static configuration or pod template."""

    phase: UpgradePhase = Field(
        description="`Progressing`, `RollingBack`, `RolledBack` (the upgrade isn't retried until the spec changes), "
        "`Reverted` (the change was removed from the spec), or `Complete`."
    )
    target: str = Field(
        description="Target of the upgrade, as two hashes: one of the spec, and one of the Sluice release that "
        "creates the pods."
    )
    what: str = Field(description="What the upgrade changes.")
    cause: UpgradeCause = Field(
        default=UpgradeCause.SPEC,
        description="`Spec`: the spec has changed. `Release`: another release of Sluice generates different pods from "
        "the same spec. In that case, nodes restart only in maintenance windows, unless `atOnce` is true.",
    )
    at_once: bool = Field(
        default=False, description="True if you requested that nodes restart without waiting for a maintenance window."
    )
    from_version: str | None = Field(default=None, description="Kafka version of the nodes when the upgrade started.")
    to_version: str | None = Field(default=None, description="Kafka version after the upgrade.")
    started_at: str = Field(description="When the upgrade started, or continued with a changed spec.")
    ended_at: str | None = Field(default=None, description="When the upgrade was completed or rolled back.")
    nodes: list[UpgradedNode] = Field(
        default_factory=list,
        description="Upgraded nodes that haven't been rolled back, in the order of their upgrade.",
    )
    soaked: int = Field(
        default=0, description="Number of upgraded nodes at the end of the last successful observation period (soak)."
    )
    baseline: UpgradeBaseline | None = Field(
        default=None, description="Latency, load and clients measured on nodes that weren't upgraded yet, if available."
    )
    soak: SoakProgress | None = Field(default=None, description="Progress of the running soak.")
    clients: str | None = Field(
        default=None,
        description="Result of the check of clients in the last soak that passed: which clients tested the upgraded "
        "brokers, that none did, or why Sluice didn't check them.",
    )
    clients_failing_since: str | None = Field(
        default=None, description="Since when the upgrade has been paused because clients fail on upgraded brokers."
    )
    client_failures_accepted: bool | None = Field(
        default=None,
        description="True if failures of clients don't stop this upgrade, because you accepted them with the "
        f"annotation `{ACCEPT_ANNOTATION}`.",
    )
    evidence: list[str] = Field(default_factory=list, description="Why the upgrade was rolled back.")
    withdrawn: bool | None = Field(
        default=None, description="True if the upgrade is rolled back because you removed the change from the spec."
    )
    retry: str | None = Field(
        default=None,
        description=f"Value of the annotation `{RETRY_ANNOTATION}` when the upgrade started. Setting another value "
        "retries the upgrade.",
    )
