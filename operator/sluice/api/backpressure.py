"""Backpressure: a ConsumerGroup asks for limits on Users, and each User's reconciler sets them as quotas."""

from enum import StrEnum
from typing import Annotated, Final

from pydantic import Field

from sluice.api.base import Model, Timestamp, cel
from sluice.api.duration import Duration

DEFAULT_AFTER: Final = "5m"
LEAST_FLOOR: Final = 1024
NEEDS_OBJECTIVE: Final = cel(
    "!has(self.backpressure) || has(self.lagObjective)"
    " || (has(self.backpressure.causes) && !('Lag' in self.backpressure.causes))",
    "backpressure requires a lag objective to detect that the group is behind: set lagObjective, or set backpressure.causes: [Disk]",
)
"""Rule on the spec of a ConsumerGroup."""


class Cause(StrEnum):
    """A reason to slow producers."""

    LAG = "Lag"
    DISK = "Disk"


class UserReference(Model):
    """Reference to a User of the same cluster."""

    name: str = Field(min_length=1, max_length=253, description="Name of the User object.")
    namespace: str | None = Field(
        default=None,
        min_length=1,
        max_length=63,
        description="Namespace of the User, if it differs from the ConsumerGroup's namespace. That User must list the group's namespace in `spec.backpressure.allowedNamespaces`.",
    )


class Backpressure(Model):
    """Producers that Sluice slows with quotas while the group is behind, or a disk is nearly full."""

    users: list[UserReference] = Field(
        min_length=1,
        max_length=50,
        description="Users whose producers Sluice may slow down. A quota applies to all topics that a user writes to; `status.backpressure.users` lists these topics.",
    )
    min_bytes_per_second: int = Field(
        ge=LEAST_FLOOR,
        description="Minimum quota, in bytes per second for each User and broker. Choose a value at which a producer can send its full buffer within its `delivery.timeout.ms`. With the defaults of Java clients, set at least 300000 for each producer of a User.",
    )
    after: Duration | None = Field(
        default=None,
        description=f"How long the group must be behind before Sluice slows producers, which gives more consumers time to start. Default: `{DEFAULT_AFTER}`. If a disk is nearly full, producers are slowed immediately.",
    )
    causes: list[Cause] | None = Field(
        default=None,
        min_length=1,
        max_length=2,
        description="When to slow producers. `Lag`: the group exceeds its `lagObjective`. `Disk`: a broker's disk is nearly full (`room: Low` in the cluster's `status.storage`), which Sluice can't detect on external clusters. Default: both.",
        json_schema_extra={"x-kubernetes-list-type": "set"},
    )


class PlannedUser(Model):
    """A User that the group may slow, and the limit that the group asks for."""

    name: str = Field(description="Name of the User object.")
    namespace: str = Field(description="Namespace of the User.")
    also_writes: list[str] | None = Field(
        default=None,
        description="Other topics that the User's ACLs let it write to. Its writes to them are slowed too. `*` matches any characters.",
    )
    problem: str | None = Field(default=None, description="Why the User can't be slowed.")
    bytes_per_second: int | None = Field(
        default=None,
        description="Bytes per second that the User may write to each broker. Present only while the User is slowed.",
    )
    measured_bytes_per_second: int | None = Field(
        default=None,
        description="Growth of the User's topics on the busiest broker before the User was slowed, in bytes per second. "
        "Once the limit is back up at this rate, Sluice removes it.",
    )
    changed_at: Timestamp | None = Field(default=None, description="When Sluice last lowered or raised the limit.")
    raises: int | None = Field(
        default=None, description="Number of times that Sluice has raised the limit since it last lowered it."
    )


class BackpressureStatus(Model):
    """The plan of a group's backpressure, and its present step."""

    users: list[PlannedUser] = Field(default_factory=list, description="The Users listed in `spec.backpressure.users`.")
    cause: Cause | None = Field(
        default=None,
        description="The latest reason for slowing Users: `Lag` or `Disk`. Present only while a User is slowed.",
    )
    behind_since: Timestamp | None = Field(
        default=None,
        description="When the group fell behind. The delay in `spec.backpressure.after` starts at this time.",
    )
    until: Timestamp | None = Field(
        default=None,
        description="When all limits expire. Sluice keeps postponing this time for as long as it can measure the cause (lag or disk usage).",
    )


class BackpressureConsent(Model):
    """Terms on which ConsumerGroups may slow a User."""

    allowed_namespaces: list[Annotated[str, Field(min_length=1, max_length=63)]] | None = Field(
        default=None,
        max_length=100,
        description="Other namespaces whose ConsumerGroups may slow this User; `*` means all. ConsumerGroups in the User's own namespace may always slow it.",
    )
    min_bytes_per_second: int | None = Field(
        default=None,
        ge=LEAST_FLOOR,
        description="Bytes per second that this User may always write to each broker, even if a ConsumerGroup specifies a lower `minBytesPerSecond`.",
    )


class Slowed(Model):
    """The quota by which ConsumerGroups slow a User. It is written before Kafka gets it, and removed afterwards."""

    bytes_per_second: int = Field(description="Bytes per second that the User may write to each broker.")
    own_bytes_per_second: int | None = Field(
        default=None,
        description="The User's own `spec.quotas.producerByteRate`, which applies again when the User is no longer slowed.",
    )
    lowered_at: Timestamp | None = Field(
        default=None,
        description="When Kafka accepted the latest reduction of the quota. Missing until Kafka has accepted it.",
    )
