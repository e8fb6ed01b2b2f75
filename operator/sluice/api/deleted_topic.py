"""DeletedTopic: a topic whose Topic object was deleted, and that is kept in Kafka for its deletion window. Sluice creates it."""

from typing import Final

from pydantic import Field

from sluice.api.base import GROUP, ClusterReference, FreeForm, Model, Status, Timestamp, cel, rules
from sluice.api.duration import Duration
from sluice.api.floor import MAX_FLOORS, Floor
from sluice.api.former_setting import FormerSetting
from sluice.api.kind import CLUSTER_COLUMN, Kind, printer_column
from sluice.api.retention import AppliedRetention
from sluice.api.topic import TopicOrigin
from sluice.api.topic_names import TopicName

RESTORE_ANNOTATION: Final = f"{GROUP}/restore"
"""On a Topic: the name of the DeletedTopic whose topic it takes back."""
RESTORED_BY: Final = f"{GROUP}/restored-by"
"""On a Topic: who has set `RESTORE_ANNOTATION`. Admission writes it."""
BEFORE_WINDOW: Final = f"{GROUP}/before-window"
"""On a DeletedTopic: what its status remembers of the topic. Backups restore annotations, but seldom a status."""
AWAITS_NAMESPACE: Final = f"{GROUP}/awaits-namespace"
"""On a DeletedTopic whose window Argo CD implies: the UID of the namespace in which any new Topic restores the topic."""


class FormerTopic(Model):
    """The Topic that was deleted."""

    namespace: str = Field(
        description="Namespace of the deleted Topic. Only a Topic in this namespace can restore the topic."
    )
    name: str = Field(description="Name of the deleted Topic.")
    labels: dict[str, str] = Field(default_factory=dict, description="Labels of the deleted Topic.")
    annotations: dict[str, str] = Field(default_factory=dict, description="Annotations of the deleted Topic.")
    spec: FreeForm = Field(description="Spec of the deleted Topic.")
    origin: TopicOrigin | None = Field(default=None, description="`status.origin` of the deleted Topic.")
    retention: AppliedRetention | None = Field(default=None, description="`status.retention` of the deleted Topic.")
    config_keys: list[str] = Field(default_factory=list, description="`status.configKeys` of the deleted Topic.")


class DeletedTopicSpec(Model):
    """The topic that is kept in Kafka, and its deletion window."""

    model_config = rules(
        cel(
            "self.clusterRef == oldSelf.clusterRef && self.topicName == oldSelf.topicName && "
            "self.topicId == oldSelf.topicId && has(self.window) == has(oldSelf.window)",
            "clusterRef, topicName and topicId can't be changed, and window can't be added or removed. To keep the "
            "topic, restore it: kubectl sluice topic restore --help",
        ),
    )

    cluster_ref: ClusterReference = Field(
        description="The cluster that contains the topic. Sluice acts on the DeletedTopic in the cluster's namespace. "
        "The DeletedTopic in the Topic's namespace is a copy, for information only."
    )
    topic_name: TopicName = Field(description="Name of the topic in Kafka.")
    topic_id: str = Field(
        max_length=30,
        description="Kafka's id of the topic. Sluice never deletes a topic with the same name and a different id.",
    )
    deleted_at: Timestamp = Field(description="When the Topic was deleted.")
    deleted_by: str | None = Field(default=None, description="User who deleted the Topic, if that was recorded.")
    window: Duration | None = Field(
        default=None,
        description="Time from `status.stoppedAt` until the topic is deleted. The cluster's owner can change it. If it "
        "isn't set, Sluice doesn't change or delete the topic, and this object only records its minimum "
        "retention (`floors`).",
    )
    floors: list[Floor] = Field(
        default_factory=list,
        max_length=MAX_FLOORS,
        description="Minimum retention times (`atLeast`) that retention classes guarantee for the topic's records. "
        "The topic isn't deleted until these times have passed.",
    )
    at_most: Duration | None = Field(
        default=None,
        description="Maximum retention (`atMost`) of the topic's retention class. If it is set, Kafka continues to "
        "delete old records during the deletion window.",
    )
    former: FormerTopic = Field(description="The Topic as it was when it was deleted.")


class Restoration(Model):
    """Details of the topic's restore."""

    name: str = Field(description="Name of the Topic object that restored the topic.")
    uid: str = Field(description="UID of that Topic.")
    by: str | None = Field(default=None, description="User who requested the restore.")
    at: Timestamp = Field(description="When Sluice started to restore the topic.")
    retention_ms: int | None = Field(
        default=None,
        description="Temporary `retention.ms` of the topic. It is high enough that Kafka deletes no record before the time in `until`.",
    )
    until: Timestamp = Field(
        description="When the topic returns to its own `retention.ms`, and this object is deleted."
    )
    complete: bool = Field(
        default=False,
        description="Whether the groups' offsets and the topic's settings are restored, and producers may write again.",
    )
    missed: list[str] = Field(default_factory=list, description="Offsets that couldn't be restored, and why.")


class DeletedTopicStatus(Status):
    """State of the deletion window, and the changes that Sluice undoes if the topic is restored."""

    until: Timestamp | None = Field(default=None, description="When the deletion window ends.")
    remaining: str | None = Field(
        default=None, description="Time until the deletion window ends, in its largest unit only."
    )
    stopped_at: Timestamp | None = Field(
        default=None,
        description="When writes to the topic stopped. The deletion window starts at this time.",
    )
    end_offsets: int | None = Field(
        default=None, description="Sum of the partitions' end offsets at the time in `stoppedAt`."
    )
    denies_writes: bool = Field(default=False, description="Whether Sluice denies `Write` on the topic to all users.")
    settings: list[FormerSetting] = Field(
        default_factory=list, description="Original values of the settings that Sluice changed to keep the records."
    )
    retention_paused_at: Timestamp | None = Field(
        default=None, description="When Sluice paused Kafka's retention for the topic."
    )
    settings_reset_at: Timestamp | None = Field(
        default=None,
        description="When Sluice first found that someone had changed the settings that keep the records. If this is "
        "set, records may be lost.",
    )
    groups: int | None = Field(default=None, description="Number of consumer groups whose offsets are saved.")
    restored: Restoration | None = Field(
        default=None, description="Details of the restore. Present only after a Topic has started to restore the topic."
    )


DELETED_TOPIC: Final = Kind(
    "DeletedTopic",
    "deletedtopics",
    "sdt",
    DeletedTopicSpec,
    DeletedTopicStatus,
    noun="window",
    name_field="topicName",
    kept_event="TopicKept",
    columns=(
        CLUSTER_COLUMN,
        printer_column("Topic", ".spec.topicName"),
        printer_column("From", ".spec.former.namespace", wide=True, text="Namespace of the Topic that was deleted"),
        printer_column("Until", ".status.until"),
        printer_column("Remaining", ".status.remaining"),
    ),
)
