"""Approvals that let a ReplayJob begin."""

from pydantic import Field

from sluice.api.base import Model


class Approver(Model):
    """A user who approved a plan."""

    user: str = Field(description="User name, as authenticated by the Kubernetes API server.")
    at: str = Field(description="Time of the request, according to the clock of the operator that admitted it.")


class BrokenGlass(Model):
    """A break-glass override, by which a user let a replay start without its required approvals."""

    user: str = Field(description="User name, as authenticated by the Kubernetes API server.")
    reason: str = Field(description="Reason that the user gave.")
    at: str = Field(description="Time of the request, according to the clock of the operator that admitted it.")


class ReplayApproval(Model):
    """The approvals, or the break-glass override, that let a replay start."""

    plan_hash: str = Field(description="Hash of the plan that was approved.")
    needed: int = Field(description="Number of approvals that the plan needed.")
    approvers: list[Approver] = Field(default_factory=list, description="Users who approved the plan.")
    broken_glass: BrokenGlass | None = Field(
        default=None,
        description="The break-glass override, if someone started the replay without its required approvals.",
    )
