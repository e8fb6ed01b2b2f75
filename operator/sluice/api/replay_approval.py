"""Approvals that let a ReplayJob begin."""

from __future__ import annotations

from pydantic import Field

from sluice.api.base import Model


class Approver(Model):
    """Somebody who approved a plan."""

    user: str = Field(description="Name of the user, as the API server authenticated them.")
    at: str = Field(description="Time of the request, by the clock of the operator that admitted it.")


class BrokenGlass(Model):
    """Somebody who let a replay begin without the approvals that it needs."""

    user: str = Field(description="Name of the user, as the API server authenticated them.")
    reason: str = Field(description="Reason that the user gave.")
    at: str = Field(description="Time of the request, by the clock of the operator that admitted it.")


class ReplayApproval(Model):
    """The approvals, or the break-glass override, that let a replay begin."""

    plan_hash: str = Field(description="Hash of the plan that was approved.")
    needed: int = Field(description="Number of approvals that the plan needed.")
    approvers: list[Approver] = Field(default_factory=list, description="Users who approved the plan.")
    broken_glass: BrokenGlass | None = Field(
        default=None, description="Who started the replay without the needed approvals, if somebody did."
    )
