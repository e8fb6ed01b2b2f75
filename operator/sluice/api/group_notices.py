"""Notices about a group's positions. Events last an hour, so the status keeps the same for a day."""

from __future__ import annotations

from pydantic import Field

from sluice.api.base import Model, Timestamp


class Notice(Model):
    """Something that happened to the group's positions."""

    reason: str = Field(description="Reason of the Event that reported it.")
    at: Timestamp = Field(description="When Sluice last found it.")
    message: str = Field(description="What happened, and what to do.")
    loss: bool = Field(
        description="Whether the group may skip or repeat records because of it. The condition `OffsetsKept` is `False` then."
    )
    records: int | None = Field(
        default=None, description="With `PositionOutOfRange`: highest number of records that were deleted unconsumed."
    )
