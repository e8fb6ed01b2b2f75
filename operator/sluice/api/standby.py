"""A standby: `spec.restoreFrom.promote` and `status.restore.standby` of a MessagingCluster."""

from enum import StrEnum
from typing import Final

from pydantic import Field

from sluice.api.base import Model, cel, omit_default, rules
from sluice.api.duration import Duration, is_duration_in_cel, length_in_cel

CANCEL_SWITCHOVER: Final = "sluice.dev/cancel-switchover"
"""Annotation of the primary's Archive. Its value is the id of the switchover to cancel."""
SWITCHOVER_CANCELLED_BY: Final = "sluice.dev/switchover-cancelled-by"
"""Annotation in which admission records who has set `CANCEL_SWITCHOVER`."""
MOST_LISTED: Final = 100
SHORTEST_DEADLINE_MS: Final = 60_000
LONGEST_DEADLINE_MS: Final = 7 * 86_400_000


class PromotionMode(StrEnum):
    """The way in which a standby becomes the primary."""

    SWITCHOVER = "Switchover"
    FAILOVER = "Failover"


class Promotion(Model):
    """A request to make this standby the primary."""

    model_config = rules(
        cel(
            "self.mode != 'Failover' || has(self.reason)",
            "a failover can lose records, so it needs a reason for the audit log: set reason",
        ),
        cel(
            "self.mode == 'Switchover' || !has(self.clientsStopped) || !self.clientsStopped",
            "clientsStopped applies only to a switchover: remove it",
        ),
        # A failover may have a deadline, because a stored one can have that of the switchover that it replaced.
        cel(
            f"!has(self.deadline) || !{is_duration_in_cel('self.deadline')} || {length_in_cel('self.deadline')} >= {SHORTEST_DEADLINE_MS}",
            "deadline is so short that even a healthy switchover may be cancelled: set at least 1m",
            field_path=".deadline",
        ),
        cel(
            f"!has(self.deadline) || !{is_duration_in_cel('self.deadline')} || {length_in_cel('self.deadline')} <= {LONGEST_DEADLINE_MS}",
            "deadline is more than a week: shorten it, or remove it for a switchover without a time limit",
            field_path=".deadline",
        ),
    )

    mode: PromotionMode = Field(
        description="`Switchover` closes the primary first, and loses nothing. `Failover` needs nothing from the primary, and loses the records that weren't archived yet."
    )
    standby_id: str = Field(
        min_length=1,
        max_length=64,
        description="The value of `status.restore.standby.id`. The request applies only to the standby with this id, so it does no harm if it remains in Git and the cluster is created again.",
    )
    reason: str | None = Field(
        default=None,
        min_length=1,
        max_length=500,
        description="The reason for the audit log, such as the number of an incident. Required for a failover.",
    )
    clients_stopped: bool = Field(
        default=False,
        description="Confirms that you have stopped all clients of the primary. Required for a switchover if Sluice can't close the primary with ACLs.",
        json_schema_extra=omit_default(),
    )
    deadline: Duration | None = Field(
        default=None,
        description="The time that a switchover may take, such as `10m`, from when it has its approvals and nothing blocks it. If the standby hasn't taken over by then, the primary's operator cancels the switchover and reopens the primary. Default: no limit.",
    )
    open_now: str | None = Field(
        default=None,
        max_length=600,
        description="Confirms that a failover opens this cluster with the records that it has after one more minute, even if topics are incomplete, or if the bucket, Vault or new pods are unavailable. Set it to `<standbyId>/<reason>`, with the values of those two fields. It applies only to that request, and never to a switchover. You can't get the missing records into their original order afterwards.",
    )


class StandbyState(StrEnum):
    """The state of a standby."""

    FILLING = "Filling"
    FOLLOWING = "Following"
    SWITCHING_OVER = "SwitchingOver"
    PROMOTING = "Promoting"
    PROMOTED = "Promoted"


class PreviousPrimaryState(StrEnum):
    """Whether the previous primary still accepts writes."""

    MAY_BE_OPEN = "MayBeOpen"
    CLOSED = "Closed"


class StrandedRange(Model):
    """Offsets of the previous primary whose records the new primary doesn't have."""

    topic: str = Field(description="Name of the topic.")
    partition: int = Field(description="Number of the partition.")
    start: int = Field(description="The first missing offset.")
    end: int = Field(description="The offset after the last missing one.")


class PreviousPrimary(Model):
    """The cluster that this standby has replaced, as last reported by that cluster's operator."""

    state: PreviousPrimaryState = Field(
        description="`Closed` if its operator has confirmed that it rejects writes, and otherwise `MayBeOpen`."
    )
    message: str = Field(description="What is known about the previous primary, and what you have to do.")
    stranded_offsets: int | None = Field(
        default=None,
        description="Number of offsets that only the previous primary has. Not set until its operator has counted them.",
    )
    stranded: list[StrandedRange] | None = Field(
        default=None, description=f"The first {MOST_LISTED} ranges of these offsets."
    )


class StandbyStatus(Model):
    """The state of a standby, and of its promotion."""

    id: str = Field(description="Id of this standby, for `spec.restoreFrom.promote.standbyId`.")
    state: StandbyState = Field(
        description="`Filling`: at least one topic is being copied from its start. `Following`: all topics are filled, and the standby copies new records. `SwitchingOver`: the primary is closing, and you can still cancel. `Promoting`: a failover is in progress, or a switchover is taking its last steps and can no longer be cancelled. `Promoted`: this cluster is the primary."
    )
    primary_kafka_id: str = Field(description="Id of the Kafka cluster that this standby follows, or has replaced.")
    timeline: int = Field(description="Number of the archive generation that this standby follows.")
    complete_until: str | None = Field(
        default=None,
        description="The filled topics contain all records that the primary had committed by this time.",
    )
    delay_seconds: int | None = Field(
        default=None,
        description="Age of `completeUntil` when the status was written. A disaster at that moment would have lost at most the records of that many seconds.",
    )
    groups_time: str | None = Field(
        default=None, description="Time of the restore point from which the consumer groups' offsets were last set."
    )
    filling: list[str] | None = Field(
        default=None, description=f"The first {MOST_LISTED} topics that are being filled."
    )
    lost_on_primary: list[str] | None = Field(
        default=None,
        description=f"Before the promotion, the first {MOST_LISTED} topics of which the primary has lost records, for example in an unclean election. The standby keeps its copies of these topics until you fail over or delete them on the standby.",
    )
    switchover_blockers: list[str] | None = Field(
        default=None, description="The reasons why a switchover wouldn't start now. Not set if it would."
    )
    failover_blockers: list[str] | None = Field(
        default=None, description="The reasons why a failover wouldn't finish now. Not set if it would."
    )
    stop_clients_because: str | None = Field(
        default=None,
        description="The reason why Sluice can't close the primary. If it is set, a switchover requires `clientsStopped`.",
    )
    long_transactions: list[str] | None = Field(
        default=None,
        description="Before the promotion, up to 20 transactional ids that have an open transaction on the primary with a timeout of more than a minute. A switchover aborts these transactions, so stop their producers first. Final numbers are replaced with `*`. Not set if the primary's operator can't report them.",
    )
    promotion: PromotionMode | None = Field(
        default=None, description="The kind of promotion that is in progress, or that has finished."
    )
    incomplete: list[str] | None = Field(
        default=None,
        description=f"After the promotion, the first {MOST_LISTED} topics that may also be missing records from before `completeUntil`, that contain state that is newer than the groups' offsets, whose groups couldn't get their last offsets, or that may still contain an erased key.",
    )
    previous_primary: PreviousPrimary | None = Field(
        default=None, description="After the promotion, the state of the cluster that was the primary."
    )
    has_restore_point: bool | None = Field(
        default=None, description="After the promotion, whether the archive contains a restore point of this cluster."
    )
