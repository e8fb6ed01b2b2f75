"""The status of a trial, in which one broker gets tightened limits before the others do."""

from pydantic import Field

from sluice.api.base import Model
from sluice.api.upgrade import RETRY_ANNOTATION, UpgradeBaseline, UpgradePhase


class SettingsTrial(Model):
    """The latest trial of tightened limits on one broker."""

    phase: UpgradePhase = Field(
        description="`Progressing`, `RollingBack`, `RolledBack` (the values aren't tried again until they change), "
        "`Reverted` (the values have changed, or the trial was interrupted and begins again), or `Complete`."
    )
    values: dict[str, str] = Field(
        description="The limits that are tried. A limit that was removed from `spec.config` has Kafka's default."
    )
    started_at: str = Field(description="When the trial started.")
    ended_at: str | None = Field(default=None, description="When the trial ended.")
    broker: int | None = Field(
        default=None, description="The broker that gets the limits first. Not set until the clients have been sampled."
    )
    baseline: UpgradeBaseline | None = Field(default=None, description="The clients' behavior before the trial.")
    pod_uid: str | None = Field(default=None, description="The broker's pod at the time when the limits took effect.")
    soak_since: str | None = Field(default=None, description="Since when the broker serves clients with the limits.")
    clients: str | None = Field(default=None, description="Which clients have tested the limits, if the trial passed.")
    evidence: list[str] = Field(default_factory=list, description="Why the limits were rolled back.")
    retry: str | None = Field(
        default=None,
        description=f"Value of the annotation `{RETRY_ANNOTATION}` when the trial started. Setting another value "
        "retries the trial.",
    )

    @property
    def what(self) -> str:
        """The limits in words."""
        return ", ".join(f"{key}={value}" for key, value in sorted(self.values.items()))

    @property
    def is_open(self) -> bool:
        """Whether the trial hasn't ended, so that its broker may have the limits."""
        return self.phase in (UpgradePhase.PROGRESSING, UpgradePhase.ROLLING_BACK)

    @property
    def needs_restart(self) -> bool:
        """Whether the broker has to restart, because a limit on connections spares those that are open."""
        return any(key.startswith("max.connection") for key in self.values)

    @property
    def outdated_pod(self) -> str | None:
        """The UID of the pod that has to be replaced before the limits can be judged."""
        return self.pod_uid if self.needs_restart and self.phase is UpgradePhase.PROGRESSING else None
