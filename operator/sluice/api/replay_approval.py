"""Approvals that let a ReplayJob begin."""

from __future__ import annotations

from pydantic import Field

from sluice.api.base import Model


class Approver(Model):
    """Somebody who approved a plan."""

    user: str = Field(description="Name of the user, as the API server authenticated them.")
    at: str = Field(description="Time, by the clock of the operator that admitted the request.")


class BrokenGlass(Model):
    """Somebody who let a replay begin without the approvals that it needs."""

    user: str = Field(description="Name of the user, as the API server authenticated them.")
    reason: str = Field(description="Reason that the user gave.")
    at: str = Field(description="Time, by the clock of the operator that admitted the request.")


class ReplayApproval(Model):
    """The approvals, or the break-glass override, that let a replay begin."""

    plan_hash: str = Field(description="Hash of the plan that was approved.")
    needed: int = Field(description="How many approvals it needed.")
    approvers: list[Approver] = Field(default_factory=list, description="Who approved it.")
    broken_glass: BrokenGlass | None = Field(
        default=None, description="Who started the replay without those approvals, if somebody did."
    )
