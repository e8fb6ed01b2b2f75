"""Restarts of a User's clients after a change of its credentials."""

from enum import StrEnum
from typing import Annotated, Final

from pydantic import Field

from sluice.api.base import GROUP, Model, Timestamp, omit_default, pattern_message
from sluice.api.maintenance import MaintenanceWindow

RESOURCES: Final = {"Deployment": "deployments", "StatefulSet": "statefulsets", "DaemonSet": "daemonsets"}
"""Kinds of the group ``apps`` that can be restarted, with their names in RBAC."""
MOST_WORKLOADS: Final = 50
NOT_RESTARTED_ANNOTATION: Final = f"{GROUP}/not-restarted"
"""On a User, kept by admission: workloads that the requester of the last revocation may not restart, with commas."""

WorkloadName = Annotated[
    str,
    Field(
        max_length=270,
        pattern=rf"^({'|'.join(RESOURCES)})/[a-z0-9]([a-z0-9.-]*[a-z0-9])?$",
        json_schema_extra=pattern_message(
            "use the form Deployment/NAME, StatefulSet/NAME or DaemonSet/NAME, with the name of a workload in the "
            "User's namespace"
        ),
    ),
]


class RestartWindow(MaintenanceWindow):
    """A recurring time in which Sluice may restart clients."""

    time_zone: str = Field(
        default="UTC",
        min_length=1,
        max_length=64,
        json_schema_extra=omit_default(),
        description="Time zone of `schedule` as an IANA name, such as `Europe/Berlin`.",
    )


class RestartState(StrEnum):
    """State of a workload in ``restartOnRotation``."""

    UP_TO_DATE = "UpToDate"
    WAITING = "Waiting"
    ROLLING_OUT = "RollingOut"
    STUCK = "Stuck"
    MISSING = "Missing"
    MANUAL = "Manual"


class Restart(Model):
    """A workload in `spec.restartOnRotation`."""

    workload: str = Field(description="Kind and name of the workload.")
    state: RestartState = Field(
        description="State of the workload's restart. `UpToDate`: no restart is due. `Manual`: Sluice doesn't restart the workload, so you have to."
    )
    message: str | None = Field(default=None, description="What the workload is waiting for, or what you need to do.")
    credentials: str | None = Field(
        default=None,
        description="Digest of the user name and the certificates that Sluice last saw in the Secret. It includes no "
        "password or private key.",
    )
    login: str | None = Field(
        default=None, description="User name in the Secret when the workload was last up to date."
    )
    due_since: Timestamp | None = Field(
        default=None, description="When Sluice detected the change to the Secret that requires a restart."
    )
    urgent: bool | None = Field(
        default=None,
        description="True if the restart doesn't wait for the next window in `spec.restartWindows`, because the pods "
        "would fail before then.",
    )
    withheld: bool | None = Field(
        default=None,
        description="True if Sluice doesn't restart the workload, because the person who revoked the credentials "
        "isn't permitted to restart it.",
    )
    attempts: int | None = Field(default=None, description="How many times Sluice has started the pending restart.")
    updated_pods: int | None = Field(default=None, description="Number of pods that the rollout has replaced.")
    progress_at: Timestamp | None = Field(default=None, description="When the rollout started, or last replaced a pod.")
    restarted_at: Timestamp | None = Field(default=None, description="When the last restart was rolled out.")
