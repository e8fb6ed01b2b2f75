"""Requirements that replays must meet before they begin, set by a cluster or by a source or target topic."""

from __future__ import annotations

from pydantic import Field

from sluice.api.base import Model


class ReplayPolicy(Model):
    """Requirements that replays must meet before they begin."""

    approvals: int = Field(
        default=0,
        ge=0,
        le=2,
        description="How many people, other than the one who made the ReplayJob, have to approve its plan.",
    )
