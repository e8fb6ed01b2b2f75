"""The part of a MessagingCluster's status from which restarts, drains and undrains get into the audit log."""

from typing import Final

from pydantic import Field

from sluice.api.base import GROUP, Model
from sluice.api.node_requests import DRAIN_ANNOTATION

DRAIN_BY: Final = f"{GROUP}/drain-by"
"""JSON with the user who last added each id to `DRAIN_ANNOTATION`, or removed it from there. Admission writes it."""


class NodeAuditEntry(Model):
    """An entry that isn't in the audit log yet."""

    fact: str = Field(description="Kind of the entry.")
    key: str = Field(description="Distinguishes the entry from other entries of the same kind.")
    at: str = Field(description="Time of the entry.")
    node: int = Field(description="Id of the node.")
    by: str | None = Field(default=None, description="The user who made the request.")
    message: str = Field(description="Text of the entry.")


class NodeAudit(Model):
    """Sluice's record of the requests for single nodes that it has to write to the audit log."""

    drained: list[int] = Field(
        default_factory=list, description=f"The ids that Sluice last saw in the annotation `{DRAIN_ANNOTATION}`."
    )
    unwritten: list[NodeAuditEntry] = Field(
        default_factory=list, description="Entries that Sluice will write as soon as Kafka accepts them."
    )
