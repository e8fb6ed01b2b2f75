"""Node pools of a MessagingCluster: roles, volumes and Java options of nodes that are alike."""

from enum import StrEnum
from typing import Annotated, Final

from pydantic import Field

from sluice.api.base import Model, cel, omit_default, pattern_message, rules
from sluice.api.choices import Role
from sluice.api.kubernetes import ResourceRequirements
from sluice.api.pods import PodTemplate

Zone = Annotated[
    str,
    Field(
        pattern=r"^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$",
        max_length=63,
        json_schema_extra=pattern_message("each entry of zones must be a valid label value, such as eu-west-1a"),
    ),
]


_SIZE: Final = r"^[0-9]+(\.[0-9]+)?(Ki|Mi|Gi|Ti|Pi|k|M|G|T|P)?$"
HEAP_UNITS: Final = {"": 1, "k": 2**10, "m": 2**20, "g": 2**30}
"""The bytes that each suffix of Java's heap sizes stands for."""


class Encryption(StrEnum):
    """Whether volumes have to be encrypted at rest."""

    REQUIRED = "Required"


class Storage(Model):
    """A node's volume."""

    model_config = rules(
        cel(
            "has(self.storageClassName) == has(oldSelf.storageClassName) && (!has(self.storageClassName) || self.storageClassName == oldSelf.storageClassName)",
            "storageClassName can't be changed, because Kubernetes can't move a volume to another class. Add a pool "
            "with the new class, and remove this pool",
        ),
    )

    size: str = Field(
        pattern=_SIZE,
        max_length=30,
        json_schema_extra={
            **pattern_message("size has to be a Kubernetes quantity such as 100Gi, without a sign"),
            "x-kubernetes-validations": [
                cel("!isQuantity(self) || quantity(self).isGreaterThan(quantity('0'))", "size has to be above zero"),
            ],
        },
        description="Minimum size of each volume, such as `100Gi`. You can raise it if the storage class allows "
        "expansion, but you can't lower it.",
    )
    grow_to: str | None = Field(
        default=None,
        pattern=_SIZE,
        max_length=30,
        json_schema_extra=pattern_message("growTo has to be a Kubernetes quantity such as 2Ti, without a sign"),
        description="Size up to which Sluice expands each volume automatically before it is full, such as `2Ti`. It "
        "can't be smaller than `size`, and the storage class must allow expansion. Default: no automatic expansion.",
    )
    storage_class_name: str | None = Field(
        default=None,
        min_length=1,
        max_length=253,
        description="Storage class. Default: the Kubernetes cluster's default class.",
    )
    encryption: Encryption | None = Field(
        default=None,
        description="With `Required`, Sluice creates volumes only with a storage class that is known to encrypt them, "
        "and reports volumes that aren't known to be encrypted. Setting this field doesn't restart any nodes.",
    )
    volume_attributes_class_name: str | None = Field(
        default=None,
        max_length=253,
        pattern=r"^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$",
        json_schema_extra=pattern_message(
            "volumeAttributesClassName has to be the name of a VolumeAttributesClass, such as fast-iops"
        ),
        description="VolumeAttributesClass of the volumes, which sets their IOPS or throughput, for example. If you "
        "remove this field, existing volumes keep their class.",
    )
    labels: dict[str, str] | None = Field(
        default=None, max_length=50, description="Additional labels of the PersistentVolumeClaims."
    )
    annotations: dict[str, str] | None = Field(
        default=None, max_length=50, description="Additional annotations of the PersistentVolumeClaims."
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
    ] = Field(
        default_factory=list,
        max_length=50,
        description="Additional options for `java`. Each entry is one argument without spaces.",
    )


class NodePool(Model):
    """Nodes that are alike: same roles, storage, zones and resources."""

    model_config = rules(
        cel("self.roles == oldSelf.roles", "roles of a pool can't be changed: add another pool"),
        cel(
            "!(has(self.zones) && has(self.rack))",
            "set either zones or rack, not both: with zones, each node uses its zone as its rack",
        ),
        cel(
            "!has(self.removedIds) || size(self.removedIds) == 0 || !('controller' in self.roles)",
            "removedIds can't be set on a pool with the role controller: lower replicas to remove the nodes with the "
            "highest ids, or replace the pool",
        ),
        cel(
            "!has(self.removedIds) || self.replicas + size(self.removedIds) <= 100",
            "a pool has 100 ids, so replicas and the number of removedIds can't add up to more than 100: add another "
            "pool",
        ),
    )

    name: str = Field(
        pattern=r"^[a-z]([a-z0-9-]{0,18}[a-z0-9])?$",
        max_length=20,
        json_schema_extra=pattern_message(
            "the name of a pool must start with a letter, contain only lower-case letters, digits and -, and not end "
            "with a hyphen"
        ),
        description="Name of the pool, which becomes part of its nodes' names.",
    )
    roles: list[Role] = Field(
        min_length=1,
        max_length=2,
        description="Roles of the nodes: `controller`, `broker` or both.",
        json_schema_extra={"x-kubernetes-list-type": "set"},
    )
    replicas: int = Field(ge=1, le=100, description="Number of nodes.")
    removed_ids: list[Annotated[int, Field(ge=0, le=99_999)]] = Field(
        default_factory=list,
        max_length=99,
        description="Node ids that this pool doesn't use. The pool's nodes have the lowest of its ids that aren't "
        "listed here. To remove a specific broker, add its id and lower `replicas` by one in the same change, "
        "and leave the id in the list afterwards. Not allowed for pools with the `controller` role.",
        json_schema_extra={**omit_default(), "x-kubernetes-list-type": "set"},
    )
    storage: Storage = Field(description="Settings for each node's volume.")
    zones: list[Zone] | None = Field(
        default=None,
        min_length=1,
        max_length=20,
        description="Zones over which the nodes are spread evenly, as values of the label in `rackTopologyKey`. Each "
        "node remains in its zone, which becomes its `broker.rack`. Consumers with `client.rack` read "
        "from a replica in their own zone. A node that already has a volume keeps the zone of that "
        "volume, so the list must include that zone. Can't be combined with `rack`.",
        json_schema_extra={"x-kubernetes-list-type": "set"},
    )
    rack: str | None = Field(
        default=None,
        min_length=1,
        description="Rack (zone) of these nodes, which becomes their `broker.rack`. The pods run only on Kubernetes "
        "nodes whose `rackTopologyKey` label is set to this value.",
    )
    rack_topology_key: str = Field(
        default="topology.kubernetes.io/zone", description="Label of Kubernetes nodes that identifies the rack or zone."
    )
    resources: ResourceRequirements | None = Field(
        default=None,
        description="Requests and limits of the Kafka container. If neither includes `memory`, the container requests its heap size plus 512 MiB.",
    )
    jvm: Jvm = Field(default=Jvm(), description="Settings of the Java virtual machine.")
    template: PodTemplate | None = Field(default=None, description="Replaces `spec.template` for this pool.")
    termination_grace_period_seconds: int | None = Field(
        default=None,
        ge=45,
        le=7200,
        description="How long a node may take to stop before Kubernetes kills it, in seconds. A killed broker has to "
        "recover its logs when it starts again. Defaults to 45. Brokers with thousands of partitions may "
        "need more.",
    )
    startup_timeout_seconds: int | None = Field(
        default=None,
        ge=600,
        le=604_800,
        description="How long a node may take to start before Kubernetes kills and restarts it, in seconds. This "
        "includes log recovery after a crash, so brokers with large disks may need more. Defaults to "
        "7200. Changing this field restarts the pool's nodes.",
    )

    def node_ids(self, first: int) -> list[int]:
        """The ids of the pool's nodes in ascending order, given the first id that the pool was assigned."""
        candidates = range(first, first + self.replicas + len(self.removed_ids))
        return [id_ for id_ in candidates if id_ not in self.removed_ids][: self.replicas]
