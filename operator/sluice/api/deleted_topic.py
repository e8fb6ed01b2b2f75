"""DeletedTopic: a topic whose object was deleted, and that stays in Kafka for its deletion window. Sluice creates it."""

from __future__ import annotations

from typing import Final

from pydantic import Field

from sluice.api.base import GROUP, ClusterReference, FreeForm, Model, Status, Timestamp, cel, rules
from sluice.api.duration import Duration
from sluice.api.floor import MAX_FLOORS, Floor
from sluice.api.retention import AppliedRetention
from sluice.api.topic import TopicName, TopicOrigin

RESTORE_ANNOTATION: Final = f"{GROUP}/restore"
"""On a Topic: the name of the DeletedTopic whose topic it takes back."""
RESTORED_BY: Final = f"{GROUP}/restored-by"
"""On a Topic: who has set `RESTORE_ANNOTATION`. Admission writes it."""
BEFORE_WINDOW: Final = f"{GROUP}/before-window"
"""On a DeletedTopic: what its status remembers of the topic. Backups restore annotations, but seldom a status."""


class FormerTopic(Model):
    """The Topic that was deleted."""

    namespace: str = Field(description="Its namespace. Only a Topic in this namespace can restore the topic.")
    name: str = Field(description="Its name.")
    labels: dict[str, str] = Field(default_factory=dict, description="Its labels.")
    annotations: dict[str, str] = Field(default_factory=dict, description="Its annotations.")
    spec: FreeForm = Field(description="Its spec.")
    origin: TopicOrigin | None = Field(default=None, description="Its `status.origin`.")
    retention: AppliedRetention | None = Field(default=None, description="Its `status.retention`.")
    config_keys: list[str] = Field(default_factory=list, description="Its `status.configKeys`.")


class DeletedTopicSpec(Model):
    """The topic that stays in Kafka, and its deletion window."""

    model_config = rules(
        cel(
            "self.clusterRef == oldSelf.clusterRef && self.topicName == oldSelf.topicName && "
            "self.topicId == oldSelf.topicId && has(self.window) == has(oldSelf.window)",
            "clusterRef, topicName and topicId can't be changed, and window can't be added or removed. To keep the "
            "topic, restore it: kubectl sluice topic restore --help",
        ),
    )

    cluster_ref: ClusterReference = Field(
        description="The cluster that has the topic. The DeletedTopic in the cluster's namespace decides. The one in the"
        " Topic's namespace is a copy to look at."
    )
    topic_name: TopicName = Field(description="Name in Kafka.")
    topic_id: str = Field(max_length=30, description="Kafka's id of the topic. No topic with another id is deleted.")
    deleted_at: Timestamp = Field(description="When the Topic was deleted.")
    window: Duration | None = Field(
        default=None,
        description="Time from `status.stoppedAt` until the topic is deleted. The cluster's owner can change it. If it"
        " isn't set, the topic was retained: Sluice changes nothing in Kafka, and only remembers `floors`.",
    )
    floors: list[Floor] = Field(
        default_factory=list,
        max_length=MAX_FLOORS,
        description="Promises of retention classes. The topic stays until they are kept.",
    )
    at_most: Duration | None = Field(
        default=None, description="`atMost` of the topic's class. With it, Kafka goes on deleting old records."
    )
    former: FormerTopic = Field(description="The Topic as it was when it was deleted.")


class FormerSetting(Model):
    """A setting of the topic before its window."""

    key: str = Field(description="Name of the setting.")
    value: str = Field(description="Its value.")
    overridden: bool = Field(description="Whether it was set on the topic itself, and wasn't the cluster's default.")


class Restoration(Model):
    """Details of the topic's restoration."""

    name: str = Field(description="Name of the Topic that has restored it.")
    uid: str = Field(description="UID of that Topic.")
    by: str | None = Field(default=None, description="Who asked for it.")
    at: Timestamp = Field(description="When Sluice began to restore it.")
    retention_ms: int | None = Field(
        default=None,
        description="`retention.ms` until `until`: so long that Kafka deletes no record before then.",
    )
    until: Timestamp = Field(description="When the topic gets its own `retention.ms` back, and this object is deleted.")
    complete: bool = Field(default=False, description="Whether offsets, settings and producers are back.")
    missed: list[str] = Field(default_factory=list, description="Offsets that couldn't be restored, and why.")


class DeletedTopicStatus(Status):
    """State of the deletion window, and the changes that Sluice undoes if the topic is restored."""

    until: Timestamp | None = Field(default=None, description="When the window ends.")
    remaining: str | None = Field(default=None, description="Time until then, in its largest unit.")
    stopped_at: Timestamp | None = Field(
        default=None, description="Since when no record was written to the topic. The window counts from then."
    )
    end_offsets: int | None = Field(default=None, description="Sum of the partitions' end offsets at that time.")
    denies_writes: bool = Field(default=False, description="Whether Sluice denies `Write` on the topic to all users.")
    settings: list[FormerSetting] = Field(
        default_factory=list, description="Settings that Sluice has changed to keep the records, as they were before."
    )
    retention_paused_at: Timestamp | None = Field(default=None, description="Since when Kafka deletes no records.")
    groups: int | None = Field(default=None, description="Number of consumer groups whose offsets are saved.")
    restored: Restoration | None = Field(default=None, description="Set once a Topic restores the topic.")
