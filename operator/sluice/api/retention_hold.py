"""RetentionHold: keeps all records of topics, whatever their retention says, until it ends or is released."""

import datetime
from typing import Annotated, Final

from pydantic import AfterValidator, BeforeValidator, Field

from sluice.api.base import GROUP, ClusterReference, Model, Status, Timestamp, cel, pattern_message, rules
from sluice.api.kind import CLUSTER_COLUMN, Kind, printer_column
from sluice.api.topic_names import TopicName

RELEASE_ANNOTATION: Final = f"{GROUP}/release"
"""Annotation that releases the hold; its value is the reason. Admission checks the user's permission to set it."""
_UNTIL: Final = r"^\d{4}-(0[1-9]|1[0-2])-(0[1-9]|[12]\d|3[01])(T([01]\d|2[0-3]):[0-5]\d:[0-5]\dZ)?$"


def end_of(until: str) -> datetime.datetime:
    """The moment at which a RetentionHold ends: a date counts to its end, in UTC. `ValueError` for an invalid day.

    Midnight counts as its whole date, because Kustomize turns a date without quotes into that time.
    """
    until = until.removesuffix("T00:00:00Z")
    if "T" in until:
        return datetime.datetime.fromisoformat(until)
    day = datetime.datetime.fromisoformat(until).replace(tzinfo=datetime.UTC)
    if day.date() == datetime.date.max:  # how people write "for ever"
        return datetime.datetime.max.replace(tzinfo=datetime.UTC)
    return day + datetime.timedelta(days=1)


def _as_text(value: object) -> object:
    """Turn a date or time that a YAML parser has recognised back into text, and leave other values unchanged."""
    if isinstance(value, datetime.datetime):
        return f"{value.astimezone(datetime.UTC):%Y-%m-%dT%H:%M:%SZ}"
    return value.isoformat() if isinstance(value, datetime.date) else value


def _is_a_day(until: str) -> str:
    try:
        end_of(until)
    except ValueError:
        raise ValueError(f"{until[:10]} isn't a valid date: set a date that exists") from None
    return until


Until = Annotated[
    str,
    Field(
        max_length=40,
        pattern=_UNTIL,
        json_schema_extra=pattern_message(
            "until must be a date such as 2027-12-31, or a time in UTC such as 2027-12-31T18:00:00Z"
        ),
    ),
    BeforeValidator(_as_text),
    AfterValidator(_is_a_day),
]
"""The end of a hold (`end_of`)."""


class RetentionHoldSpec(Model):
    """The topics to hold, and the reason."""

    model_config = rules(
        cel(
            "self == oldSelf",
            "a hold can't be changed: create another RetentionHold, and release this one once the new one is ready",
        ),
    )

    cluster_ref: ClusterReference = Field(description="The cluster that contains the topics.")
    topics: list[TopicName] = Field(
        min_length=1,
        max_length=100,
        description="Kafka names of the topics to hold. All records of these topics are kept.",
        json_schema_extra={"x-kubernetes-list-type": "set"},
    )
    reason: str = Field(min_length=1, max_length=1000, description="Reason for the hold, such as a case number.")
    until: Until | None = Field(
        default=None,
        description="The last day of the hold in UTC, such as `2027-12-31`, or a time such as `2027-12-31T18:00:00Z`. "
        "The time `T00:00:00Z`, which Kustomize adds to an unquoted date, also means the end of that day. "
        "If this isn't set, the hold lasts until it is released.",
    )


class HeldTopic(Model):
    """A topic as it was before its first hold."""

    name: str = Field(description="Name of the topic in Kafka.")
    topic_id: str | None = Field(default=None, description="Kafka's id of the topic.")
    cleanup_policy: str = Field(
        description="The topic's `cleanup.policy` before the hold. Sluice restores it when the hold ends."
    )
    overridden: bool = Field(
        description="True if `cleanup.policy` was set on the topic itself. If false, the topic returns to the "
        "cluster's default when the hold ends."
    )
    denied: list[str] = Field(
        default_factory=list,
        description="Operations on the topic that Sluice denies to all users for as long as the topic is held.",
    )


class RetentionHoldStatus(Status):
    """The topics that the hold keeps, and the changes that Sluice undoes at its end."""

    topics: list[HeldTopic] = Field(
        default_factory=list,
        description="Topics that the hold has changed in Kafka.",
        json_schema_extra={"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["name"]},
    )
    cluster_denied: list[str] = Field(
        default_factory=list,
        description="Operations on the cluster that Sluice denies to all users for as long as any topic is held.",
    )
    effect_of_end: str | None = Field(
        default=None, description="What is deleted when the last hold on the topics ends, as in the `Ready` condition."
    )
    held_since: Timestamp | None = Field(default=None, description="When the hold took full effect.")
    first_offsets: dict[str, int] = Field(
        default_factory=dict,
        description="For each topic, the sum of its partitions' first offsets at the time in `heldSince`. If the sum in Kafka rises above it, records were deleted, and Sluice reports the reason `HoldBroken`.",
    )
    policy_reset_at: dict[str, Timestamp] = Field(
        default_factory=dict,
        description="For each topic whose `cleanup.policy` someone has changed during the hold, when Sluice first "
        "found that change. Records may be lost, so Sluice reports the reason `HoldBroken` until the hold ends.",
    )


RETENTION_HOLD: Final = Kind(
    "RetentionHold",
    "retentionholds",
    "srh",
    RetentionHoldSpec,
    RetentionHoldStatus,
    noun="hold",
    kept_event="TopicsStayHeld",
    columns=(
        CLUSTER_COLUMN,
        printer_column("Until", ".spec.until"),
        printer_column("Topics", ".spec.topics", wide=True),
        printer_column("Case", ".spec.reason", wide=True),
    ),
)
