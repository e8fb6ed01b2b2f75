"""Failover of lost brokers: Sluice's policy, confirmations of irreversible steps, and their outcomes."""

from datetime import timedelta
from enum import StrEnum
from typing import Annotated

from pydantic import Field

from sluice.api.base import Model, omit_default, pattern_message
from sluice.api.duration import milliseconds

_TopicName = Annotated[str, Field(min_length=1, max_length=249)]
_Brokers = Annotated[list[Annotated[int, Field(ge=0)]], Field(max_length=100)]


class UncleanElection(Model):
    """Confirmation of one election of a leader that lacks records which were acknowledged.

    Begin with topic, partition and reason: the condition then says what to set in the other fields.
    """

    topic: _TopicName = Field(description="The topic.")
    partition: int = Field(ge=0, description="Number of the partition that has no leader.")
    reason: str = Field(
        min_length=1,
        max_length=500,
        description="Why you accept the loss of records. This text is recorded in the audit log.",
    )
    topic_id: str | None = Field(
        default=None,
        min_length=1,
        max_length=30,
        description="Kafka's id of the topic. The confirmation doesn't apply to a later topic of the same name.",
    )
    leader_epoch: int | None = Field(
        default=None,
        ge=0,
        description="Leader epoch in which the partition lost its leader. The confirmation applies only to that epoch.",
    )
    abandon: _Brokers = Field(
        default_factory=list,
        description="Brokers that store all records of the partition and might still return, but that Sluice "
        "shouldn't wait for. Records that exist only on these brokers are lost.",
    )


class LostVolume(StrEnum):
    """Policy for a node whose volume is on a lost machine."""

    RETAIN = "Retain"
    REPLACE = "Replace"


class SickLeaderPolicy(StrEnum):
    """Policy for a broker that sends heartbeats, but doesn't serve its followers."""

    ALERT = "Alert"
    RESTART = "Restart"


class Failover(Model):
    """Policy and confirmations for brokers that don't come back."""

    replace_after: str = Field(
        default="1h",
        pattern=r"^([1-9][0-9]{0,5}[smhd]([0-9]{1,6}[smh]){0,3}|[1-9][0-9]{0,2}[yw]([0-9]{1,3}[wdh]){0,3}|Never)$",
        max_length=28,
        json_schema_extra=pattern_message(
            "replaceAfter must be a duration such as 30m or 1d12h (whole numbers with s, m for minutes, h, d, w or "
            "y), or Never"
        ),
        description="How long a broker may be unavailable (`30m`, `1h30m`, `2d`) before Sluice recreates its replicas "
        "on other brokers, spread over the remaining racks. The replicas move back when the broker "
        "returns. Sluice waits longer for a broker that is making progress in recovering its logs. With "
        "`Never`, Sluice waits for the broker and moves no replicas.",
    )
    lost_volume: LostVolume = Field(
        default=LostVolume.RETAIN,
        description="What happens when a Kafka node's volume is on a Kubernetes node that is lost (the Node object is "
        "deleted, or has the taint `node.kubernetes.io/out-of-service`). `Retain`: the Kafka node waits "
        "for that Kubernetes node. `Replace`: the Kafka node starts elsewhere with an empty volume, as "
        "soon as enough other nodes store all of its data. Records that existed only on the lost volume "
        "are lost.",
    )
    sick_leader: SickLeaderPolicy = Field(
        default=SickLeaderPolicy.ALERT,
        json_schema_extra=omit_default(),
        description="What happens when a broker is a sick leader: it is the only in-sync replica of partitions that it "
        "leads, while its followers are in sync under other leaders. `Alert`: the cluster isn't `Ready`, and a person "
        "decides. `Restart`: Sluice also restarts the broker after two minutes if other replicas can take over, and "
        "keeps it stopped if it relapses within an hour. Records that only this broker has acknowledged (`acks=1`) "
        "are lost.",
    )
    allow_min_in_sync_replicas: dict[str, Annotated[str, Field(max_length=10)]] = Field(
        default_factory=dict,
        max_length=1000,
        description="Confirms changes of `min.insync.replicas` while a leader is sick. Such a change clears the eligible "
        "replicas, so no follower can take over from that leader. Each key is a topic's name in Kafka, or `*` for the "
        "cluster's default. Each value repeats the new setting, or is `default` if the topic's setting is removed.",
    )
    unclean_election: list[UncleanElection] = Field(
        default_factory=list,
        max_length=100,
        description="Confirmations of unclean leader elections. Each entry allows a single election in one partition, "
        "even though the new leader is missing acknowledged records. Without an entry, Sluice never starts "
        "an unclean election.",
        json_schema_extra={"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["topic", "partition"]},
    )

    @property
    def patience(self) -> timedelta | None:
        """``replaceAfter`` as a timedelta: the wait before a lost broker's replicas are moved; None for ``Never``."""
        return None if self.replace_after == "Never" else timedelta(milliseconds=milliseconds(self.replace_after))


class SickLeader(Model):
    """A broker that sends heartbeats, but doesn't serve its followers."""

    broker: int = Field(description="The broker's id.")
    since: str = Field(description="When Sluice recognized the broker as a sick leader.")


class SickLeaderStop(Model):
    """A stop of a sick leader that Sluice made by itself."""

    broker: int = Field(description="The broker's id.")
    at: str = Field(description="When Sluice stopped the broker.")
    pod_uid: str = Field(description="UID of the pod that Sluice stopped.")
    generation: int = Field(description="The cluster's `metadata.generation` at that time.")
    kept_stopped: bool | None = Field(default=None, description="True while Sluice keeps the broker stopped.")


class UncleanElectionRecord(Model):
    """An unclean election that was allowed."""

    topic: str = Field(description="The topic.")
    topic_id: str = Field(description="Kafka's id of the topic.")
    partition: int = Field(description="The partition.")
    leader_epoch: int = Field(description="Leader epoch in which the partition had no leader.")
    reason: str = Field(description="Reason that was given for allowing the election.")
    abandoned: list[int] = Field(default_factory=list, description="Unavailable brokers that Sluice didn't wait for.")
    allowed_at: str = Field(description="When Sluice recorded the confirmation, before it started the election.")
    leader: int | None = Field(
        default=None, description="The broker that became leader. Not set until a leader is elected."
    )
    overtaken: bool = Field(
        default=False,
        description="True if Sluice can't determine whether the election took place, because the leader changed or "
        "the topic was deleted while the operator was down.",
    )
    audited: bool = Field(default=False, description="Whether the result is in the audit log.")

    @property
    def over(self) -> bool:
        """Whether the unclean election is finished: it has elected a leader, or was overtaken by events."""
        return self.leader is not None or self.overtaken
