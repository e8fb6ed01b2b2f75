"""The features of Sluice that work with an external Kafka, and those that don't."""

from enum import StrEnum

from pydantic import Field

from sluice.api.base import Model


class Capability(StrEnum):
    """A feature of Sluice that needs something of a Kafka."""

    TOPICS = "Topics"
    TOPIC_CHANGES = "TopicChanges"
    REPLICA_CHANGES = "ReplicaChanges"
    ACLS = "ACLs"
    PASSWORDS = "Passwords"
    QUOTAS = "Quotas"
    LAG = "Lag"
    SNAPSHOTS = "Snapshots"
    BACKPRESSURE = "Backpressure"
    REPLAYS = "Replays"
    REWINDS = "Rewinds"
    HOLDS = "Holds"
    DELETION_WINDOWS = "DeletionWindows"
    ERASURES = "Erasures"
    IMPORT = "Import"


class Works(StrEnum):
    """Whether a feature can be used."""

    YES = "Yes"
    PARTLY = "Partly"
    NO = "No"
    UNKNOWN = "Unknown"


class CapabilityStatus(Model):
    """Whether a feature of Sluice works with this Kafka."""

    name: str = Field(description=f"The feature: {', '.join(f'`{capability}`' for capability in Capability)}.")
    works: Works = Field(description="Whether the feature can be used. `Unknown`: Sluice couldn't check it.")
    message: str | None = Field(
        default=None, description="Why the feature is unavailable, limited or unchecked. Missing if `works` is `Yes`."
    )
