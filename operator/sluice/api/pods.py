"""Users' additions to the pods that Sluice runs: fields of Kubernetes' pods, under their Kubernetes names."""

from typing import Final

from pydantic import Field

from sluice.api.base import FreeForm, Model, cel, list_map_keys, rules
from sluice.api.containers import (
    MAX_CONTAINERS,
    MAX_MOUNTS,
    MAX_VARIABLES,
    MAX_VOLUMES,
    OWN_VARIABLE_PREFIXES,
    OWN_VARIABLES,
    WORKER_PREFIXES,
    Container,
    EnvVar,
    KafkaVolumeMount,
    PodSecurityContext,
    SecurityContext,
    Volume,
)
from sluice.api.kubernetes import Toleration, TopologySpreadConstraint
from sluice.api.resources import WorkerResources

_ALL_CONTAINERS: Final = ("sidecars", "initContainers")


def _free_of(prefixes: tuple[str, ...], names: tuple[str, ...] = ()) -> str:
    """A CEL rule that forbids environment variables with these prefixes or names."""
    return f"self.all(v, !(v.name in {list(names)}) && !{list(prefixes)}.exists(p, v.name.startsWith(p)))"


class CommonPodTemplate(Model):
    """Users' additions that all pods take."""

    labels: dict[str, str] = Field(default_factory=dict, description="Additional labels.")
    annotations: dict[str, str] = Field(default_factory=dict, description="Additional annotations.")
    node_selector: dict[str, str] = Field(default_factory=dict, description="Labels that a Kubernetes node must have.")
    tolerations: list[Toleration] = Field(default_factory=list, description="Tolerations.")
    affinity: FreeForm | None = Field(
        default=None,
        description="Affinity. For Kafka nodes, it replaces Sluice's default, which runs the pods on different "
        "Kubernetes nodes.",
    )
    topology_spread_constraints: list[TopologySpreadConstraint] = Field(
        default_factory=list,
        description="Topology spread constraints. For Kafka nodes they replace Sluice's default, which spreads "
        "the pods over zones and Kubernetes nodes.",
    )
    image_pull_secrets: list[str] = Field(default_factory=list, description="Names of Secrets for pulling the image.")
    priority_class_name: str | None = Field(default=None, description="Priority class.")
    service_account_name: str | None = Field(
        default=None,
        min_length=1,
        max_length=253,
        description="ServiceAccount of the pods, such as one with a cloud identity.",
    )
    security_context: PodSecurityContext | None = Field(
        default=None, description="Security context of the pods. Fields that aren't set keep Sluice's values."
    )
    container_security_context: SecurityContext | None = Field(
        default=None,
        description="Security context of the container that Sluice runs. Fields that aren't set keep Sluice's values.",
    )


class WorkerPodTemplate(CommonPodTemplate):
    """Users' additions to the pods of a replay."""

    resources: WorkerResources | None = Field(
        default=None,
        description="Requests and limits of each worker. Unset values come from the chart's `replays.resources`, or "
        "default to requests of 100m CPU and 160Mi of memory, and a limit of 320Mi. A lower memory limit "
        "is rejected.",
    )
    env: list[EnvVar] = Field(
        default_factory=list,
        max_length=MAX_VARIABLES,
        description="Environment variables of the workers.",
        json_schema_extra={
            **list_map_keys("name"),
            "x-kubernetes-validations": [
                cel(
                    _free_of(WORKER_PREFIXES),
                    f"variables that start with {', '.join(WORKER_PREFIXES)} control which code the worker runs, so "
                    "only Sluice may set them: remove them from env",
                )
            ],
        },
    )


class PodTemplate(CommonPodTemplate):
    """Users' additions to the pods of Kafka's nodes. The operator keeps control of the settings that it needs."""

    model_config = rules(
        cel(
            "!has(self.volumeMounts) || self.volumeMounts.all(m, has(self.volumes) && self.volumes.exists(v, v.name == m.name))",
            "volumeMounts refers to a volume that isn't listed in volumes of the same template: add the volume there",
        ),
        *(
            cel(
                f"!has(self.{containers}) || self.{containers}.all(c, !has(c.volumeMounts) || c.volumeMounts.all(m, has(self.volumes) && self.volumes.exists(v, v.name == m.name)))",
                f"a container in {containers} mounts a volume that isn't listed in volumes of the same template: add "
                "the volume there",
            )
            for containers in _ALL_CONTAINERS
        ),
        cel(
            "!has(self.sidecars) || !has(self.initContainers) || self.sidecars.all(c, !self.initContainers.exists(i, i.name == c.name))",
            "a container in sidecars has the same name as one in initContainers: choose another name",
        ),
    )

    env: list[EnvVar] = Field(
        default_factory=list,
        max_length=MAX_VARIABLES,
        description="Environment variables of Kafka's container. `jvm.options` may refer to them as `$(NAME)`.",
        json_schema_extra={
            **list_map_keys("name"),
            "x-kubernetes-validations": [
                cel(
                    _free_of(OWN_VARIABLE_PREFIXES, OWN_VARIABLES),
                    f"{', '.join(OWN_VARIABLES)} and variables that start with {' or '.join(OWN_VARIABLE_PREFIXES)} "
                    "are reserved for Sluice: remove them from env. Set the heap in jvm.heap, Java options in "
                    "jvm.options, and Kafka's configuration in spec.config",
                )
            ],
        },
    )
    volumes: list[Volume] = Field(
        default_factory=list,
        max_length=MAX_VOLUMES,
        description="Additional volumes.",
        json_schema_extra=list_map_keys("name"),
    )
    volume_mounts: list[KafkaVolumeMount] = Field(
        default_factory=list,
        max_length=MAX_MOUNTS,
        description="Where Kafka's container mounts the volumes in `volumes`.",
        json_schema_extra=list_map_keys("mountPath"),
    )
    sidecars: list[Container] = Field(
        default_factory=list,
        max_length=MAX_CONTAINERS,
        description="Containers that run alongside Kafka. A sidecar that isn't running doesn't prevent Kafka from "
        "serving clients, and doesn't block rolling restarts.",
        json_schema_extra=list_map_keys("name"),
    )
    init_containers: list[Container] = Field(
        default_factory=list,
        max_length=MAX_CONTAINERS,
        description="Containers that run one after the other before Kafka starts.",
        json_schema_extra=list_map_keys("name"),
    )
    automount_service_account_token: bool | None = Field(
        default=None,
        description="Whether a token for the Kubernetes API is mounted in the pods. Vault's agent needs one, for "
        "example. Default: false.",
    )


def _user(of: str, pool: str) -> str:
    """CEL expression for the user that runs Kafka in a pool; a pool's template replaces that of the cluster."""
    user_path = "?securityContext.?runAsUser.orValue(1001)"
    return f"(has({pool}.template) ? {pool}.template.{user_path} : {of}.?template.{user_path})"


def _port_is_free(template: str) -> str:
    """CEL rule: no container that users add has the port of a listener."""
    return " && ".join(
        f"(!has({template}.{containers}) || {template}.{containers}.all(c, !has(c.ports) || c.ports.all(p, !self.listeners.exists(l, l.port == p.containerPort))))"
        for containers in _ALL_CONTAINERS
    )


_TAKEN_PORT: Final = "a container in sidecars or initContainers uses the port of a listener, and all containers of a pod share its ports: choose another port"
CLUSTER_RULES: Final = (
    cel(f"!has(self.template) || ({_port_is_free('self.template')})", _TAKEN_PORT),
    cel(
        f"!has(self.nodePools) || self.nodePools.all(n, !has(n.template) || ({_port_is_free('n.template')}))",
        _TAKEN_PORT,
    ),
    cel(
        f"!has(self.nodePools) || !has(oldSelf.nodePools) || self.nodePools.all(n, oldSelf.nodePools.all(o, o.name != n.name || {_user('self', 'n')} == {_user('oldSelf', 'o')}))",
        "template.securityContext.runAsUser can't be changed, because the files on the volumes belong to the user "
        "that the pool was created with. Restore the previous value. To run brokers as another user, add another pool",
    ),
)
"""Rules on templates that need the rest of a cluster's spec."""
