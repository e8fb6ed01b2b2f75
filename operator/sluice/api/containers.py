"""Containers, volumes and security contexts that users add to pods, in Kubernetes' own shapes.

What Sluice's own rules look at is typed. The rest is passed on, and judged by the API server.
"""

from typing import Annotated, Final

from pydantic import Field

from sluice.api.base import FreeForm, cel, list_map_keys, rules
from sluice.api.kubernetes import Passed, ResourceRequirements

OWN_PREFIX: Final = "sluice-"
"""Names that begin so are kept for volumes and containers of later releases."""
OWN_VOLUMES: Final = ("config", "data", "identity", "tls", "tmp")
OWN_CONTAINER: Final = "kafka"
OWN_PATHS: Final = ("/dev/termination-log", "/etc/kafka", "/opt/kafka", "/tmp", "/var/lib/kafka")  # noqa: S108 - paths in the container
OWN_PORTS: Final = (9090, 9091, 9404)
"""Ports of controllers, replication and metrics; those of listeners are in the spec."""
OWN_VARIABLES: Final = ("NODE_ID", "PATH", "PROCESS_ROLES")
OWN_VARIABLE_PREFIXES: Final = ("KAFKA_", "SLUICE_")
WORKER_PREFIXES: Final = ("LD_", "PYTHON", "SLUICE_")
"""Variables that decide what code the worker of a replay runs."""
SOURCES: Final = (
    "configMap",
    "csi",
    "downwardAPI",
    "emptyDir",
    "ephemeral",
    "image",
    "nfs",
    "persistentVolumeClaim",
    "projected",
    "secret",
)
"""Allowed volume sources. `hostPath` is left out: it would give a cluster's author access to the machine."""

MAX_CONTAINERS: Final = 5
MAX_MOUNTS: Final = 20
MAX_PORTS: Final = 10
MAX_VARIABLES: Final = 100
MAX_VOLUMES: Final = 30

_PATH: Final = "(self.mountPath.endsWith('/') ? self.mountPath : self.mountPath + '/')"


class EnvVar(Passed):
    """An environment variable."""

    name: str = Field(min_length=1, max_length=128, description="Name of the variable.")
    value: str | None = Field(
        default=None,
        description="Value of the variable. `$(OTHER)` is replaced by the value of a variable defined earlier in the "
        "list.",
    )
    value_from: FreeForm | None = Field(
        default=None,
        description="Source of the value: `secretKeyRef`, `configMapKeyRef`, `fieldRef` or `resourceFieldRef`.",
    )


class Volume(Passed):
    """A volume of the pod."""

    model_config = rules(
        cel(
            f"!(self.name in {sorted(OWN_VOLUMES)}) && !self.name.startsWith('{OWN_PREFIX}')",
            f"the volume names {', '.join(sorted(OWN_VOLUMES))}, and names that start with {OWN_PREFIX}, are reserved "
            "for Sluice: choose another name",
            field_path=".name",
        ),
        cel(
            f"[{', '.join(f'has(self.{source})' for source in SOURCES)}].filter(s, s).size() == 1",
            f"a volume needs exactly one source: {', '.join(SOURCES)}. Other sources, such as hostPath, aren't allowed",
        ),
    )

    name: str = Field(min_length=1, max_length=63, description="Name by which `volumeMounts` refers to the volume.")
    config_map: FreeForm | None = Field(default=None, description="Files from a ConfigMap.")
    secret: FreeForm | None = Field(default=None, description="Files from a Secret.")
    projected: FreeForm | None = Field(
        default=None, description="Files from several sources, such as a token of the service account."
    )
    csi: FreeForm | None = Field(default=None, description="A volume of a CSI driver, such as that of a secret store.")
    empty_dir: FreeForm | None = Field(default=None, description="An empty directory that is deleted with the pod.")
    persistent_volume_claim: FreeForm | None = Field(
        default=None, description="An existing PersistentVolumeClaim; all nodes of the pool mount the same claim."
    )
    ephemeral: FreeForm | None = Field(default=None, description="A volume that is created and deleted with the pod.")
    downward_api: FreeForm | None = Field(
        alias="downwardAPI", default=None, description="Files with information about the pod."
    )
    image: FreeForm | None = Field(default=None, description="Files from an image, such as a Java agent.")
    nfs: FreeForm | None = Field(default=None, description="A directory on an NFS server.")


_OF_SLUICE: Final = cel(
    f"!(self.name in {sorted(OWN_VOLUMES)}) && !self.name.startsWith('{OWN_PREFIX}')",
    f"the volumes {', '.join(sorted(OWN_VOLUMES))} contain Kafka's data and private keys, so only Sluice may mount "
    "them: mount a volume from template.volumes instead",
    field_path=".name",
)
"""Rule on a mount: Kafka's own volumes hold its data and keys."""


class VolumeMount(Passed):
    """Mount of a volume in a container."""

    model_config = rules(_OF_SLUICE)

    name: str = Field(min_length=1, max_length=63, description="Name of a volume in `volumes`.")
    mount_path: str = Field(
        min_length=1,
        max_length=1024,
        description="Path in the container at which the volume is mounted.",
    )
    sub_path: str | None = Field(default=None, description="Path in the volume to mount instead of its root.")
    sub_path_expr: str | None = Field(
        default=None, description="Like `subPath`, but can contain variables such as `$(POD_NAME)`."
    )
    read_only: bool | None = Field(default=None, description="Whether the volume is mounted read-only.")
    recursive_read_only: str | None = Field(
        default=None, description="Whether volumes that are mounted below this path are read-only, too."
    )
    mount_propagation: str | None = Field(
        default=None, description="How mounts are propagated between the host and the container."
    )


class KafkaVolumeMount(VolumeMount):
    """Mount of a volume in Kafka's container."""

    model_config = rules(
        _OF_SLUICE,
        cel(
            r"self.mountPath.matches('^(/[^/]+)+/?$') && !self.mountPath.matches('/[.][.]?(/|$)') || self.mountPath == '/'",
            "mountPath must start with /, and can't contain //, /./ or /../",
            field_path=".mountPath",
        ),
        cel(
            f"{[f'{path}/' for path in OWN_PATHS]}.all(taken, !taken.startsWith({_PATH}) && !{_PATH}.startsWith(taken))",
            f"Kafka needs its files at {', '.join(OWN_PATHS)}, so mountPath can't be one of these paths, or a "
            "directory above or below them: choose another path, such as /mnt/…",
            field_path=".mountPath",
        ),
    )


class ContainerPort(Passed):
    """A port of a container."""

    model_config = rules(
        cel(
            f"!(self.containerPort in {list(OWN_PORTS)})",
            f"all containers of a pod share its ports, and Kafka uses {', '.join(map(str, OWN_PORTS))}: choose another port",
            field_path=".containerPort",
        ),
        cel(
            "!has(self.name) || !(self.name in ['controller', 'metrics', 'replication'] || self.name.startsWith('client-'))",
            "the port names controller, metrics, replication and client-… are reserved, because Kafka's Services "
            "refer to them: choose another name",
            field_path=".name",
        ),
    )

    container_port: int = Field(ge=1, le=65535, description="Port number.")
    name: str | None = Field(default=None, min_length=1, max_length=15, description="Name of the port.")
    protocol: str | None = Field(default=None, description="`TCP` (the default), `UDP` or `SCTP`.")


class Container(Passed):
    """A container beside Kafka, or before it."""

    model_config = rules(
        cel(
            f"self.name != '{OWN_CONTAINER}' && !self.name.startsWith('{OWN_PREFIX}')",
            f"the container name {OWN_CONTAINER}, and names that start with {OWN_PREFIX}, are reserved for Sluice: "
            "choose another name",
            field_path=".name",
        ),
    )

    name: str = Field(min_length=1, max_length=63, description="Name of the container.")
    image: str = Field(min_length=1, description="Image.")
    image_pull_policy: str | None = Field(default=None, description="When the image is pulled.")
    command: list[str] | None = Field(default=None, description="Command that replaces the image's entrypoint.")
    args: list[str] | None = Field(default=None, description="Arguments of the command.")
    working_dir: str | None = Field(default=None, description="Directory in which the command runs.")
    env: list[EnvVar] | None = Field(
        default=None,
        max_length=MAX_VARIABLES,
        json_schema_extra=list_map_keys("name"),
        description="Environment variables.",
    )
    env_from: list[FreeForm] | None = Field(
        default=None,
        max_length=MAX_VARIABLES,
        description="ConfigMaps and Secrets whose keys become environment variables.",
    )
    ports: list[ContainerPort] | None = Field(default=None, max_length=MAX_PORTS, description="Ports.")
    resources: ResourceRequirements | None = Field(default=None, description="Requests and limits.")
    volume_mounts: list[VolumeMount] | None = Field(
        default=None,
        max_length=MAX_MOUNTS,
        json_schema_extra=list_map_keys("mountPath"),
        description="Mounted volumes.",
    )
    lifecycle: FreeForm | None = Field(
        default=None, description="Hooks that run after the container starts and before it stops."
    )
    liveness_probe: FreeForm | None = Field(
        default=None, description="Probe that makes Kubernetes restart the container if it fails."
    )
    readiness_probe: FreeForm | None = Field(
        default=None,
        description="Probe that determines whether the container is ready. Kafka serves clients even if this "
        "container isn't ready.",
    )
    startup_probe: FreeForm | None = Field(
        default=None, description="Probe that determines whether the container has started."
    )
    restart_policy: str | None = Field(
        default=None,
        description="`Always` makes an init container a sidecar that starts before Kafka and stops after it.",
    )
    security_context: FreeForm | None = Field(
        default=None,
        description="Security context. Without it, the container has no capabilities and can't gain privileges, as the Pod Security Standard `restricted` requires.",
    )
    termination_message_policy: str | None = Field(
        default=None, description="`FallbackToLogsOnError` shows the end of the container's log in the pod's status."
    )


class SecurityContext(Passed):
    """The security context of the container that Sluice runs."""

    model_config = rules(
        cel(
            "!has(self.runAsUser) && !has(self.runAsGroup)",
            "runAsUser and runAsGroup apply to the whole pod: set them in template.securityContext instead",
        ),
        cel(
            "(!has(self.runAsNonRoot) || self.runAsNonRoot) && (!has(self.privileged) || !self.privileged)",
            "this container never runs as root or privileged: remove runAsNonRoot and privileged, or set "
            "runAsNonRoot: true and privileged: false",
        ),
    )

    allow_privilege_escalation: bool | None = Field(
        default=None, description="Whether the container may gain privileges. Defaults to `false`."
    )
    capabilities: FreeForm | None = Field(default=None, description="Linux capabilities. By default, all are dropped.")
    privileged: bool | None = Field(
        default=None, description="Must be `false`, because Sluice runs no privileged containers."
    )
    proc_mount: str | None = Field(default=None, description="How `/proc` is mounted.")
    read_only_root_filesystem: bool | None = Field(
        default=None, description="Whether the root file system is read-only. Defaults to `true`."
    )
    run_as_non_root: bool | None = Field(
        default=None, description="Must be `true`, because Sluice runs nothing as root."
    )
    run_as_user: int | None = Field(
        default=None, description="Not allowed here. Set it in `template.securityContext` instead."
    )
    run_as_group: int | None = Field(
        default=None, description="Not allowed here. Set it in `template.securityContext` instead."
    )
    app_armor_profile: FreeForm | None = Field(default=None, description="AppArmor profile.")
    se_linux_options: FreeForm | None = Field(default=None, description="SELinux labels.")
    seccomp_profile: FreeForm | None = Field(default=None, description="Seccomp profile. Default: the pod's.")


class PodSecurityContext(Passed):
    """The security context of a pod."""

    model_config = rules(
        cel(
            "!has(self.runAsNonRoot) || self.runAsNonRoot",
            "runAsNonRoot has to be true: Sluice runs nothing as root. A sidecar that needs root can set it in its own securityContext",
        ),
    )

    run_as_non_root: bool | None = Field(
        default=None, description="Must be `true`, because Sluice runs nothing as root."
    )
    run_as_user: Annotated[int, Field(ge=1, le=2**31 - 1)] | None = Field(
        default=None,
        description="User that runs the containers and owns the files on the volumes. Defaults to 1001. OpenShift may "
        "require a user from the namespace's range.",
    )
    run_as_group: Annotated[int, Field(ge=0, le=2**31 - 1)] | None = Field(
        default=None, description="Group of the user that runs the containers. Defaults to 1001."
    )
    fs_group: Annotated[int, Field(ge=0, le=2**31 - 1)] | None = Field(
        default=None, description="Group that owns the volumes. Defaults to 1001."
    )
    fs_group_change_policy: str | None = Field(
        default=None,
        description="When Kubernetes changes the group of the volumes' files to `fsGroup`. Defaults to "
        "`OnRootMismatch`.",
    )
    supplemental_groups: list[int] | None = Field(
        default=None, description="Additional groups of the user that runs the containers."
    )
    supplemental_groups_policy: str | None = Field(
        default=None, description="Whether the groups that the image defines for the user apply as well."
    )
    app_armor_profile: FreeForm | None = Field(default=None, description="AppArmor profile.")
    se_linux_options: FreeForm | None = Field(default=None, description="SELinux labels.")
    se_linux_change_policy: str | None = Field(default=None, description="How SELinux labels are applied to volumes.")
    seccomp_profile: FreeForm | None = Field(default=None, description="Seccomp profile. Defaults to `RuntimeDefault`.")
    sysctls: list[FreeForm] | None = Field(default=None, description="Kernel parameters of the pod.")
