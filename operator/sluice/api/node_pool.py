"""Node pools of a MessagingCluster: roles, volumes and Java options of nodes that are alike."""

from __future__ import annotations

from enum import StrEnum
from typing import Annotated

from pydantic import Field

from sluice.api.base import Model, cel, pattern_message, rules
from sluice.api.choices import Role
from sluice.api.kubernetes import ResourceRequirements
from sluice.api.pods import PodTemplate

Zone = Annotated[
    str,
    Field(
        pattern=r"^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$",
        max_length=63,
        json_schema_extra=pattern_message("each entry of zones has to be the value of a label, such as eu-west-1a"),
    ),
]


class Encryption(StrEnum):
    """Whether volumes have to be encrypted at rest."""

    REQUIRED = "Required"


class Storage(Model):
    """A node's volume."""

    model_config = rules(
        cel(
            "has(self.storageClassName) == has(oldSelf.storageClassName) && (!has(self.storageClassName) || self.storageClassName == oldSelf.storageClassName)",
            "storageClassName can't be changed: Kubernetes has no way to move a volume. Add a pool with the other class, and remove this one",
        ),
    )

    size: str = Field(
        pattern=r"^[0-9]+(\.[0-9]+)?(Ki|Mi|Gi|Ti|Pi|k|M|G|T|P)?$",
        max_length=30,
        json_schema_extra={
            **pattern_message("size has to be a Kubernetes quantity such as 100Gi, without a sign"),
            "x-kubernetes-validations": [
                cel("!isQuantity(self) || quantity(self).isGreaterThan(quantity('0'))", "size has to be above zero"),
            ],
        },
        description="Minimum size, as a Kubernetes quantity. Can be raised if the storage class allows it, but not lowered.",
    )
    storage_class_name: str | None = Field(
        default=None,
        min_length=1,
        max_length=253,
        description="Storage class. Default: the Kubernetes cluster's default class.",
    )
    encryption: Encryption | None = Field(
        default=None,
        description="`Required`: Sluice creates volumes only with a storage class that is known to encrypt them, and reports volumes that aren't known to be encrypted. Setting it restarts nothing.",
    )


class Jvm(Model):
    """The Java virtual machine of a node."""

    heap: str | None = Field(
        default=None,
        pattern=r"^[1-9][0-9]{0,9}[kKmMgG]$",
        max_length=11,
        json_schema_extra=pattern_message("heap has to be a number and k, m or g, such as 2g"),
        description="Heap size (-Xms and -Xmx), such as `2g`. Default: half of the memory limit, at most 6 GiB.",
    )
    options: list[
        Annotated[
            str,
            Field(
                pattern=r"^[^ \t\r\n]+$",
                max_length=1000,
                json_schema_extra=pattern_message(
                    "each entry of jvm.options has to be one word, without spaces or line breaks"
                ),
            ),
        ]
    ] = Field(default_factory=list, max_length=50, description="Further options of `java`, one word each.")


class NodePool(Model):
    """Nodes that are alike: same roles, storage, zones and resources."""

    model_config = rules(
        cel("self.roles == oldSelf.roles", "roles of a pool can't be changed: add another pool"),
        cel(
            "!(has(self.zones) && has(self.rack))",
            "set either zones or rack: with zones, each node's rack is its zone",
        ),
    )

    name: str = Field(
        pattern=r"^[a-z]([a-z0-9-]{0,18}[a-z0-9])?$",
        max_length=20,
        json_schema_extra=pattern_message(
            "the name of a pool may have lower-case letters, digits and - only, has to start with a letter and can't end with a hyphen"
        ),
        description="Name of the pool; part of the names of its nodes.",
    )
    roles: list[Role] = Field(
        min_length=1,
        max_length=2,
        description="`controller`, `broker` or both.",
        json_schema_extra={"x-kubernetes-list-type": "set"},
    )
    replicas: int = Field(ge=1, le=100, description="Number of nodes.")
    storage: Storage = Field(description="Each node's volume.")
    zones: list[Zone] | None = Field(
        default=None,
        min_length=1,
        max_length=20,
        description="Zones over which the nodes are spread evenly, by the values of the label that `rackTopologyKey` names. Each node stays in its zone, and Kafka gets the zone as `broker.rack`. Consumers with `client.rack` read from a replica in their own zone. A node that has a volume keeps the zone of that volume, so the list has to include it. Can't be combined with `rack`.",
        json_schema_extra={"x-kubernetes-list-type": "set"},
    )
    rack: str | None = Field(
        default=None,
        min_length=1,
        description="Rack (zone) of these nodes. Kafka gets it as `broker.rack`. The pods run only on Kubernetes nodes that have this value in the label that `rackTopologyKey` names.",
    )
    rack_topology_key: str = Field(
        default="topology.kubernetes.io/zone", description="Label of Kubernetes nodes that names the rack or zone."
    )
    resources: ResourceRequirements | None = Field(
        default=None, description="Requests and limits of the Kafka container."
    )
    jvm: Jvm = Field(default=Jvm(), description="The Java virtual machine.")
    template: PodTemplate | None = Field(default=None, description="Replaces `spec.template` for this pool.")
    termination_grace_period_seconds: int | None = Field(
        default=None,
        ge=45,
        le=7200,
        description="Seconds that a node gets for stopping, before Kubernetes kills it. A broker that is killed has to recover its logs when it starts again. 45 unless set; brokers with thousands of partitions may need more.",
    )
    startup_timeout_seconds: int | None = Field(
        default=None,
        ge=600,
        le=604_800,
        description="Seconds that a node gets for starting, before Kubernetes kills it and it begins again. This includes the recovery of a broker's logs after a crash, so large disks may need more. 7200 unless set. A change restarts the pool's nodes.",
    )
