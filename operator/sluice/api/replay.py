"""The kind ReplayJob with its status. The spec is in `sluice.api.replay_spec`."""

from enum import StrEnum
from typing import Final

from pydantic import Field

from sluice.api.base import Model, Status, Timestamp
from sluice.api.kind import Kind, printer_column
from sluice.api.replay_approval import ReplayApproval
from sluice.api.replay_estimate import ReplayEstimate
from sluice.api.replay_phase import ENDED as ENDED
from sluice.api.replay_phase import ReplayPhase as ReplayPhase
from sluice.api.replay_plan import ReplayPlan
from sluice.api.replay_progress import ReplayProgress as ReplayProgress
from sluice.api.replay_rewind import RewindStatus
from sluice.api.replay_spec import Mode as Mode
from sluice.api.replay_spec import Ordering as Ordering
from sluice.api.replay_spec import ReplayJobSpec as ReplayJobSpec


class Wanted(StrEnum):
    """The latest request that users made of a replay by annotation."""

    RUN = "Run"
    SUSPEND = "Suspend"
    CANCEL = "Cancel"
    REVOKE = "Revoke"
    UNDO = "Undo"

    @property
    def gives_up(self) -> bool:
        """Whether the request cancels or revokes the replay, and so ends it for good."""
        return self in (Wanted.CANCEL, Wanted.REVOKE)


class ReplayControl(Model):
    """Requests that users made with `sluice.dev/suspend`, `/resume`, `/cancel`, `/revoke` and `/undo`."""

    wanted: Wanted = Field(description="The latest request to control the replay, such as suspend or cancel.")
    handled: list[str] = Field(
        default_factory=list,
        description=(
            "Requests that Sluice has carried out and won't repeat, oldest first. Each entry contains the action and "
            "the start of the SHA-256 of the annotation's value."
        ),
    )


class ReplayJobStatus(Status):
    """Observed state of a replay."""

    phase: ReplayPhase | None = Field(default=None, description="Current phase of the replay.")
    source_topic: str | None = Field(
        default=None,
        description="With `source.deadLettersOf`: the group's dead-letter topic when the replay was planned.",
    )
    plan: ReplayPlan | None = Field(
        default=None, description="The plan of a Copy or a Redrive, which fixes the range of offsets to copy."
    )
    estimate: ReplayEstimate | None = Field(
        default=None,
        description=(
            "For a dry run of a Copy or a Redrive, an estimate of what the replay would write. Omitted if the range is "
            "empty or can't be read. Also omitted if the replay needs approval or its workers wouldn't get "
            "credentials, because the estimate reveals information about the records."
        ),
    )
    rewind: RewindStatus | None = Field(default=None, description="The plan of a Rewind.")
    progress: ReplayProgress | None = Field(default=None, description="Progress of the replay.")
    control: ReplayControl | None = Field(
        default=None, description="Requests to suspend, resume, cancel, revoke or undo the replay."
    )
    approval: ReplayApproval | None = Field(
        default=None, description="The approvals that allowed the replay to start, if it needed any."
    )
    start_time: Timestamp | None = Field(
        default=None,
        description=(
            "When the workers were started or resumed. For a Rewind, when it was resumed or started waiting for the "
            "group's members to leave. `activeDeadlineSeconds` is measured from this time."
        ),
    )
    completion_time: Timestamp | None = Field(
        default=None, description="When the replay finished, whether or not it succeeded."
    )
    trace_id: str | None = Field(
        default=None, description="Id of the replay's trace in OpenTelemetry. Only set if the operator sends traces."
    )

    @property
    def plan_hash(self) -> str | None:
        """Hash of the plan, whatever the mode."""
        plan = self.plan or self.rewind
        return plan.hash if plan else None


REPLAY_JOB: Final = Kind(
    "ReplayJob",
    "replayjobs",
    "srj",
    ReplayJobSpec,
    ReplayJobStatus,
    whole=True,
    noun="replay",
    columns=(
        printer_column(
            "Source",
            ".spec['source', 'rewind']..['group', 'topic', 'deadLettersOf']",
            text="Topic that is read, or the group of a Rewind or Redrive",
        ),
        printer_column("Target", ".spec.target..topic"),
        printer_column("Phase", ".status.phase"),
        printer_column("Percent", ".status.progress.percent", "integer"),
        printer_column("Records", ".status.progress.records", "integer"),
        printer_column("Group", ".spec.rewind.group", wide=True),
    ),
    last_columns=(
        printer_column("Mode", ".spec.mode"),
        printer_column("Dry-Run", ".spec.dryRun", "boolean", text="Whether Sluice only makes the plan"),
    ),
)
