"""Requirements that replays must meet before they begin, set by a cluster or by a source or target topic."""

from pydantic import Field

from sluice.api.base import Model


class ReplayPolicy(Model):
    """Requirements that replays must meet before they start."""

    approvals: int = Field(
        default=0,
        ge=0,
        le=2,
        description="Number of people, other than the creator of the ReplayJob, who must approve its plan.",
    )
