"""Range of a ReplayJob in a topic: start, end and partitions."""

from enum import StrEnum
from typing import Annotated, Final

from pydantic import AfterValidator, Field

from sluice.api.base import Model, Timestamp, cel, pattern_message, rules
from sluice.api.duration import DURATION, UNITS, convert_to_days, is_duration_in_cel, length_in_cel
from sluice.api.group_snapshots import GroupSnapshotAt

_ONE_BOUND: Final = (
    "[has(self.offset), has(self.time), has(self.at), has(self.ago), has(self.snapshot), has(self.snapshotAt)]"
    ".filter(x, x).size() == 1"
)
_ONE_BOUND_MESSAGE: Final = "set exactly one of offset, time, at, ago, snapshot and snapshotAt"

ORDERED: Final = (
    cel(
        "!has(self.from) || !has(self.to) || !has(self.from.offset) || !has(self.to.offset) || self.from.offset <= "
        "self.to.offset",
        "the range ends before it starts: to.offset is below from.offset",
    ),
    cel(
        "!has(self.from) || !has(self.to) || !has(self.from.time) || !has(self.to.time) || timestamp(self.from.time) "
        "<= timestamp(self.to.time)",
        "the range ends before it starts: to.time is before from.time",
    ),
    cel(
        "!has(self.from) || !has(self.to) || !has(self.from.ago) || !has(self.to.ago) || "
        f"!{is_duration_in_cel('self.from.ago')} || !{is_duration_in_cel('self.to.ago')} || "
        f"{length_in_cel('self.from.ago')} >= {length_in_cel('self.to.ago')}",
        "the range ends before it starts: to.ago is longer than from.ago",
    ),
)
"""Rules on whatever has a start and an end."""

Ago = Annotated[
    str,
    Field(
        max_length=32,
        pattern=DURATION,
        json_schema_extra=pattern_message(f"ago has to be a duration, such as 7d, 1d12h or 2w. {UNITS}"),
    ),
    AfterValidator(convert_to_days),
]
SnapshotName = Annotated[str, Field(min_length=1, max_length=320)]


class From(StrEnum):
    """Named start of a range."""

    EARLIEST = "Earliest"
    WAITING = "Waiting"


class To(StrEnum):
    """Named end of a range."""

    LATEST = "Latest"


class Start(Model):
    """Start of the range (inclusive)."""

    model_config = rules(cel(_ONE_BOUND, _ONE_BOUND_MESSAGE))

    offset: int | None = Field(
        default=None, ge=0, description="First offset to replay. The same offset is used in each partition."
    )
    time: Timestamp | None = Field(
        default=None, description="Start time. The range includes records with a timestamp at or after this time."
    )
    at: From | None = Field(
        default=None,
        description=(
            "`Earliest` is the oldest record that is still in the partition. `Waiting`, which requires `mode: "
            "Redrive` or `Dismiss`, is the first dead letter that no Redrive has sent and that wasn't given up, "
            "according to Sluice's ledger topic. With any other start, a Redrive also leaves out dead letters that no "
            "longer wait, unless it accepts `CopiedBefore`."
        ),
    )
    ago: Ago | None = Field(
        default=None,
        description=(
            "Start time as an age, such as `7d`, `6h` or `1h30m`. The range includes records that are at most this old "
            "when the plan is made. The plan records the resulting time."
        ),
    )
    snapshot: SnapshotName | None = Field(
        default=None,
        description=(
            "Starts at the offsets in a snapshot in this namespace. `kubectl sluice group snapshots` lists the "
            "snapshots."
        ),
    )
    snapshot_at: GroupSnapshotAt | None = Field(
        default=None,
        description=(
            "Starts at the offsets that a group had at a given time, taken from its newest snapshot at or before that "
            "time."
        ),
    )


class End(Model):
    """End of the range (exclusive)."""

    model_config = rules(cel(_ONE_BOUND, _ONE_BOUND_MESSAGE))

    offset: int | None = Field(
        default=None,
        ge=0,
        description="Offset at which the replay stops (exclusive). The same offset is used in each partition.",
    )
    time: Timestamp | None = Field(
        default=None, description="End time. The range includes records with a timestamp before this time."
    )
    at: To | None = Field(
        default=None,
        description=(
            "`Latest` is the end of the partition when the plan is made. A Copy waits for transactions that are open "
            "at that time. A Redrive or a dismissal ends before them, at the last stable offset."
        ),
    )
    ago: Ago | None = Field(
        default=None,
        description="End time, given as an age such as `1h`. The range includes records that are older than this when "
        "the plan is made.",
    )
    snapshot: SnapshotName | None = Field(
        default=None,
        description=(
            "Ends at the offsets in a snapshot in this namespace. `kubectl sluice group snapshots` lists the snapshots."
        ),
    )
    snapshot_at: GroupSnapshotAt | None = Field(
        default=None,
        description=(
            "Ends at the offsets that a group had at a given time, taken from its newest snapshot at or before that "
            "time."
        ),
    )


class RangeOverride(Model):
    """A different range for one partition."""

    model_config = rules(
        cel("has(self.from) || has(self.to)", "an override is empty: set its from or to field, or remove the override"),
        *ORDERED,
    )

    partition: int = Field(ge=0, description="Partition.")
    from_: Start | None = Field(
        alias="from",
        default=None,
        description="Where the replay starts in this partition (inclusive). Overrides `range.from`.",
    )
    to: End | None = Field(
        default=None, description="Where the replay ends in this partition (exclusive). Overrides `range.to`."
    )


class Range(Model):
    """The range to replay. Sluice converts it to fixed offsets in the status before the replay starts."""

    model_config = rules(*ORDERED)

    from_: Start = Field(alias="from", default=Start(at=From.EARLIEST), description="Start (inclusive).")
    to: End = Field(default=End(at=To.LATEST), description="End (exclusive).")
    partitions: list[Annotated[int, Field(ge=0)]] = Field(
        default_factory=list, max_length=10_000, description="Partitions to replay. Default: all partitions."
    )
    overrides: list[RangeOverride] = Field(
        default_factory=list,
        max_length=1000,
        description=(
            "A different start or end for individual partitions. If `partitions` is set, it must include these "
            "partitions."
        ),
        json_schema_extra={"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["partition"]},
    )
    lateness_seconds: int = Field(
        default=3600,
        ge=0,
        description=(
            "With `readToEnd: false`, how many seconds past the range's end time Sluice keeps reading, to catch "
            "records that arrived late. Sluice reads each partition at least up to the first record that is this much "
            "later than the end. Records outside the range aren't copied."
        ),
    )
    read_to_end: bool | None = Field(
        default=None,
        description=(
            "Applies only to a range that ends at a time. By default, Sluice reads each partition to its end, and "
            "copies only the records in the range. If false, Sluice stops reading a partition once samples show only "
            "records that are later than the range, which is faster but can miss records that arrived late. "
            "`unreadFrom` in `status.plan.partitions` is then the offset at which it stops."
        ),
    )
