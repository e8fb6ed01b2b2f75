"""Status of the broker disks of a MessagingCluster."""

from enum import StrEnum

from pydantic import Field

from sluice.api.base import Model


class Room(StrEnum):
    """State of a disk's free space."""

    ENOUGH = "Enough"
    FILLING = "Filling"
    """By the present growth it is full within three days."""
    LOW = "Low"
    """Less than a tenth is free, or it is full within six hours."""


class BrokerStorage(Model):
    """A broker's disk when `room` last changed, or its size."""

    broker: int = Field(description="Kafka's node id.")
    room: Room = Field(
        description="State of the disk's free space. `Low`: less than 10 % is free, or the disk will be full within "
        "six hours at its current growth rate. `Filling`: it will be full within three days. `Enough`: "
        "neither applies."
    )
    size: str = Field(description="Size of the volume.")
    used: str = Field(
        description="Disk usage when Sluice last updated this entry. The metrics report the current usage."
    )
    full_at: str | None = Field(
        default=None,
        description="When the disk will be full, estimated from its growth when Sluice last updated this entry.",
    )
    shared: bool | None = Field(
        default=None,
        description="Set if the volume is part of a much larger file system, such as the disk of a Kubernetes node. "
        "The other fields then describe that file system, and `room` remains `Enough` while the broker stores less "
        "than its claim and at least five times the claim, and 10Gi, are free.",
    )


class BrokerVolumeState(StrEnum):
    """Whether a broker still uses a volume."""

    IN_USE = "InUse"
    RETIRED = "Retired"
    RELEASED = "Released"


class BrokerVolume(Model):
    """A volume that contains a broker's records."""

    broker: int = Field(description="Kafka's node id.")
    claim: str = Field(description="Name of the PersistentVolumeClaim.")
    persistent_volume: str | None = Field(
        default=None, description="Name of the PersistentVolume. Not set until the claim is bound."
    )
    state: BrokerVolumeState = Field(
        description="`InUse`: the volume belongs to a broker of the cluster. `Retired`: the broker was removed, and "
        "its claim was kept. `Released`: the claim was deleted, but its PersistentVolume still exists."
    )


class ListedStrayFolder(Model):
    """A stray folder on a broker's disk."""

    name: str = Field(description="Name of the directory in `/var/lib/kafka/data`.")
    topic: str = Field(description="Name of the topic. Kafka shortens a very long name.")
    partition: int = Field(description="Number of the partition.")
    size: str = Field(description="Size of the records in the folder.")


class BrokerStrayFolders(Model):
    """The stray folders of a broker: data of replicas that were moved away or deleted while the broker was down."""

    broker: int = Field(description="Kafka's node id.")
    folders: int | None = Field(
        default=None, description="Number of stray folders at the last check. Not set if Sluice hasn't seen any."
    )
    size: str | None = Field(default=None, description="Size of the records in these folders.")
    topics: int | None = Field(
        default=None,
        description="Number of topics that these folders belong to. Not set while Sluice can't check the disk.",
    )
    largest: list[ListedStrayFolder] = Field(
        default_factory=list,
        description="The largest folder of each topic, followed by the other folders. The status lists at most 200 "
        "folders for all brokers together.",
    )
    message: str = Field(
        description="Why the stray folders haven't been deleted, or why Sluice can't check the disk for them."
    )
