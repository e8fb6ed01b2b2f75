"""The restore of a new cluster from an Archive: `spec.restoreFrom` and `status.restore` of a MessagingCluster."""

from __future__ import annotations

from enum import StrEnum
from typing import Annotated, Final

from pydantic import Field

from sluice.api.base import Model, Timestamp, cel, omit_default, rules
from sluice.api.replay_approval import ReplayApproval

MOST_LISTED_TOPICS: Final = 100
_ENTRY: Final = r"^(packs/[^/]+/|[^ ]*[^/ ])$"
"""The only folder that a consent may name is that of one day's packs."""


class RestoredArchive(Model):
    """Reference to the Archive that a cluster is restored from."""

    name: str = Field(min_length=1, max_length=253, description="Name of an Archive in the cluster's namespace.")


class RestoreFrom(Model):
    """The archive and the restore point from which a new cluster gets its topics, records and groups' offsets."""

    model_config = rules(
        cel(
            "!has(self.allowOlderThan) || has(self.time)",
            "allowOlderThan is the consent to an older restore point: set time too, or leave it out",
        )
    )

    archive: RestoredArchive = Field(description="The Archive that names the bucket and the root key.")
    time: Timestamp | None = Field(
        default=None, description="Restore the last restore point at or before this time. Default: the newest point."
    )
    allow_older_than: Timestamp | None = Field(
        default=None,
        description="Consent to restore an older point than the newest: the time of the newest restore point, as the cluster's condition names it. It counts for no later point, so a `time` that is left in Git does no harm.",
    )
    allow_missing: list[Annotated[str, Field(min_length=1, max_length=200, pattern=_ENTRY)]] | None = Field(
        default=None,
        max_length=2000,
        description="Consent to restore without records that the archive lacks: the entries of `status.restore.missing`. An entry names the holes of a restore point (`offsets/…`), a damaged object, or the folder of one day's packs (`packs/2027-01-31/`). It counts for nothing else, and objects that are sound are always restored, so it can stay in Git.",
    )
    parallelism: int = Field(
        default=1,
        ge=1,
        le=32,
        description="Number of workers. It is frozen with the plan.",
        json_schema_extra=omit_default(),
    )


class RestorePhase(StrEnum):
    """The stage of a restore. The cluster's other objects wait until it is `Completed`, `Abandoned` or `Refused`."""

    PENDING = "Pending"
    AWAITING_APPROVAL = "AwaitingApproval"
    RUNNING = "Running"
    COMPLETED = "Completed"
    ABANDONED = "Abandoned"
    REFUSED = "Refused"


class RestoredTopicSize(Model):
    """The size of a topic in a restore's plan."""

    name: str = Field(description="Name of the topic.")
    bytes: int = Field(description="Expected bytes of the restored topic, for one replica of each partition.")
    estimated: bool | None = Field(
        default=None,
        description="True if the size comes from the archive alone, and may be far off. Such a size refuses no restore.",
    )
    tiered: bool | None = Field(
        default=None,
        description="True if the topic is restored into tiered storage, so that it doesn't have to fit on the brokers' disks.",
    )


class RestoreStatus(Model):
    """The restore of this Kafka. Sluice keeps the same facts in Kafka, and reads them again if the status is lost."""

    phase: RestorePhase = Field(
        description="`Pending`: nothing is written yet, and `message` says why. `Abandoned`: `spec.restoreFrom` was removed before the end. `Refused`: this Kafka is in use, and nothing is restored. In these two phases and in `Completed`, the cluster's other objects don't wait."
    )
    message: str = Field(default="", description="What happens now, or the result.")
    kafka_id: str | None = Field(default=None, description="Cluster id of the Kafka that is restored into.")
    archive_id: str | None = Field(default=None, description="Id of the archive in the bucket.")
    commit: int | None = Field(default=None, description="Number of the archive's commit that has the restore point.")
    newest_commit: int | None = Field(
        default=None, description="Number of the commit with the newest restore point when the plan was made."
    )
    point_time: str | None = Field(default=None, description="Time of the restore point.")
    plan_hash: str | None = Field(default=None, description="Hash of the plan, which approvals name.")
    approval: ReplayApproval | None = Field(default=None, description="The approvals that let the restore begin.")
    topics: int | None = Field(default=None, description="Number of topics in the plan.")
    groups: int | None = Field(default=None, description="Number of consumer groups in the plan.")
    percent: int | None = Field(default=None, description="Share of the planned offsets that is restored.")
    records: int | None = Field(
        default=None, description="Number of records that are restored so far, without those of Sluice's own topics."
    )
    bytes: int | None = Field(
        default=None, description="Bytes of record batches that are restored so far, without Sluice's own topics."
    )
    total_bytes: int | None = Field(
        default=None, description="Expected bytes of all topics in the plan, for one replica of each partition."
    )
    largest_topics: list[RestoredTopicSize] | None = Field(
        default=None, description=f"The sizes of the plan's {MOST_LISTED_TOPICS} largest topics, the largest first."
    )
    bytes_per_second: int | None = Field(default=None, description="Bytes restored in a second, over the last minute.")
    seconds_left: int | None = Field(default=None, description="Estimated time until all records are restored.")
    missing: list[str] | None = Field(
        default=None,
        description="The holes and damaged objects that the restore waits for, as entries for `spec.restoreFrom.allowMissing`.",
    )
    start_time: str | None = Field(default=None, description="When Sluice began to create the topics.")
    completion_time: str | None = Field(default=None, description="When the restore was completed or abandoned.")
    warnings: list[str] = Field(
        default_factory=list, description="How the restored cluster differs from the lost one, such as by gaps."
    )
