"""The restore of a new cluster from an Archive: `spec.restoreFrom` and `status.restore` of a MessagingCluster."""

from enum import StrEnum
from typing import Annotated, Final

from pydantic import Field

from sluice.api.base import Model, Timestamp, cel, omit_default, pattern_message, rules
from sluice.api.replay_approval import ReplayApproval
from sluice.api.standby import Promotion, StandbyStatus

MOST_LISTED_TOPICS: Final = 100
MOST_LISTED_APPLICATIONS: Final = 100
_Entry = Annotated[
    str,
    Field(
        min_length=1,
        max_length=200,
        pattern=r"^(packs/[^/]+/|[^ ]*[^/ ])$",
        json_schema_extra=pattern_message(
            "an entry of allowMissing can't contain spaces, and only a day of packs, such as packs/2027-01-31/, can end with a slash. Copy the entries from status.restore.missing"
        ),
    ),
]
"""The only folder that a confirmation may name is that of one day's packs."""


class RestoredArchive(Model):
    """Reference to the Archive that a cluster is restored from."""

    name: str = Field(min_length=1, max_length=253, description="Name of an Archive in the cluster's namespace.")


class RestoreFrom(Model):
    """The archive and the restore point from which a new cluster gets its topics, records and groups' offsets."""

    model_config = rules(
        cel(
            "!has(self.allowOlderThan) || has(self.time)",
            "allowOlderThan confirms the choice of an older restore point: set time too, or remove allowOlderThan",
        ),
        cel(
            "!has(self.time) || !has(self.follow) || !self.follow",
            "a standby always follows the newest records: remove time, or remove follow",
        ),
        cel(
            "!has(self.promote) || (has(self.follow) && self.follow)",
            "only a standby can be promoted: set follow: true, or remove promote",
        ),
    )

    archive: RestoredArchive = Field(description="The Archive that specifies the bucket and the root key.")
    time: Timestamp | None = Field(
        default=None, description="Restore the last restore point at or before this time. Default: the newest point."
    )
    allow_older_than: Timestamp | None = Field(
        default=None,
        description="Confirms that you want an older restore point than the newest. Set it to the time of the newest restore point, which the cluster's condition reports. The confirmation doesn't apply to any later restore point, so a `time` that is left in Git does no harm.",
    )
    allow_missing: list[_Entry] | None = Field(
        default=None,
        max_length=2000,
        description="Confirms a restore without records that are missing from the archive. Copy the entries from `status.restore.missing`. An entry identifies the missing offsets of a restore point (`offsets/…`), a damaged object, all damaged packs of one day (`packs/2027-01-31/`), or what an incomplete copy of an archive is missing (`commits-from/…`, `lost-amendment/…`, `tail/…`). On a standby, `topics/<name>` allows a switchover without that unarchived topic or without the records that super users keep adding to that archived topic, or a failover that opens that topic as it is, even if it isn't filled or may still contain an erased key. Remove a `topics/<name>` entry of an archived topic when you no longer need it, because it also applies to later promotions. The other entries apply to nothing else, and intact objects are always restored, so they can remain in Git.",
    )
    parallelism: int = Field(
        default=1,
        ge=1,
        le=32,
        description="Number of workers. Changes have no effect after the restore has started.",
        json_schema_extra=omit_default(),
    )
    follow: bool = Field(
        default=False,
        description="Makes the cluster a standby, which keeps copying new records from the archive until you promote it. You can't turn a restore that has started into a standby, or a standby into a restore.",
        json_schema_extra=omit_default(),
    )
    promote: Promotion | None = Field(
        default=None,
        description="Makes the standby the primary. Removing this field cancels a switchover that hasn't finished. After the promotion, the field has no effect.",
    )


class RestorePhase(StrEnum):
    """The stage of a restore. The cluster's other objects wait until it is `Completed`, `Abandoned` or `Refused`."""

    PENDING = "Pending"
    AWAITING_APPROVAL = "AwaitingApproval"
    RUNNING = "Running"
    COMPLETED = "Completed"
    ABANDONED = "Abandoned"
    REFUSED = "Refused"


ENDED_PHASES: Final = (RestorePhase.COMPLETED, RestorePhase.ABANDONED, RestorePhase.REFUSED)


class RestoredTopicSize(Model):
    """The size of a topic in a restore's plan."""

    name: str = Field(description="Name of the topic.")
    bytes: int = Field(
        description="Expected size of the restored topic in bytes, counting one replica of each partition."
    )
    estimated: bool | None = Field(
        default=None,
        description="True if the size may be inaccurate, because the topic is compacted or its size in the original cluster is unknown. An estimated size blocks a restore only if the topic had that size in the original cluster.",
    )
    tiered: bool | None = Field(
        default=None,
        description="True if the topic is restored into tiered storage, so that it doesn't have to fit on the brokers' disks.",
    )


class ApplicationType(StrEnum):
    """The types of applications that keep state or progress which refers to the old cluster."""

    KAFKA_STREAMS = "KafkaStreams"
    KAFKA_CONNECT = "KafkaConnect"
    CHECKPOINTS = "Checkpoints"


class ApplicationStep(Model):
    """A step that you have to take for applications of one type before they use this cluster."""

    type: ApplicationType = Field(
        description="Type of the applications. `Checkpoints` is always listed, because Sluice can't recognize jobs that store offsets outside Kafka."
    )
    names: list[str] | None = Field(
        default=None,
        description=f"The first {MOST_LISTED_APPLICATIONS} application ids for Kafka Streams, or offsets topics for Kafka Connect.",
    )
    count: int | None = Field(default=None, description="Number of recognized applications of this type.")
    message: str = Field(description="What you have to do.")


class RestoreStatus(Model):
    """The state of the restore. Sluice also stores it in Kafka, and reads it from there if the status is lost."""

    phase: RestorePhase = Field(
        description="`Pending`: nothing has been written yet, and `message` explains why. `Abandoned`: `spec.restoreFrom` was removed before the restore finished, or has been removed to open a standby. `Refused`: this Kafka cluster is in use, and nothing is restored. The cluster's other objects wait until the phase is `Completed`, `Abandoned` or `Refused`."
    )
    message: str = Field(default="", description="Current progress, or the result.")
    kafka_id: str | None = Field(default=None, description="Id of the Kafka cluster that is being restored.")
    archive_id: str | None = Field(default=None, description="Id of the archive in the bucket.")
    commit: int | None = Field(
        default=None, description="Number of the archive commit that contains the restore point."
    )
    newest_commit: int | None = Field(
        default=None,
        description="Number of the archive commit that contained the newest restore point at planning time.",
    )
    point_time: str | None = Field(default=None, description="Time of the restore point.")
    plan_hash: str | None = Field(default=None, description="Hash of the plan, which approvals refer to.")
    missing_offsets: int | None = Field(
        default=None,
        description="While a restore is waiting for approval, the number of its offsets that the archive doesn't contain.",
    )
    timeline: int | None = Field(
        default=None,
        description="Before a standby has started, the number of the archive generation that it is going to follow. If a standby has opened without waiting for the archive, the generation that it followed.",
    )
    left_behind: list[str] | None = Field(
        default=None,
        description="While the opening of a standby is waiting for approval, the topics that `allowMissing` listed before `spec.restoreFrom` was removed.",
    )
    approval: ReplayApproval | None = Field(
        default=None, description="The approvals that allowed the restore to start."
    )
    topics: int | None = Field(default=None, description="Number of topics in the plan.")
    groups: int | None = Field(default=None, description="Number of consumer groups in the plan.")
    percent: int | None = Field(default=None, description="Percentage of the planned offsets restored so far.")
    records: int | None = Field(
        default=None, description="Number of records restored so far, excluding Sluice's own topics."
    )
    bytes: int | None = Field(
        default=None, description="Bytes of record batches restored so far, excluding Sluice's own topics."
    )
    total_bytes: int | None = Field(
        default=None,
        description="Expected size of all planned topics in bytes, counting one replica of each partition. It includes sizes that are estimates.",
    )
    largest_topics: list[RestoredTopicSize] | None = Field(
        default=None, description=f"The sizes of the plan's {MOST_LISTED_TOPICS} largest topics, the largest first."
    )
    bytes_per_second: int | None = Field(
        default=None, description="Bytes restored per second, averaged over the last minute."
    )
    seconds_left: int | None = Field(default=None, description="Estimated time until all records are restored.")
    missing: list[str] | None = Field(
        default=None,
        description="The missing offsets and damaged objects that are blocking the restore, as entries for `spec.restoreFrom.allowMissing`.",
    )
    start_time: str | None = Field(default=None, description="When Sluice began to create the topics.")
    completion_time: str | None = Field(default=None, description="When the restore was completed or abandoned.")
    warnings: list[str] = Field(
        default_factory=list,
        description="Ways in which the restored cluster differs from the original cluster, such as gaps.",
    )
    applications: list[ApplicationStep] | None = Field(
        default=None,
        description="The steps that your applications need before they use this cluster, which Sluice can't take for you.",
    )
    standby: StandbyStatus | None = Field(
        default=None, description="The state of the standby, if `spec.restoreFrom.follow` is set."
    )
