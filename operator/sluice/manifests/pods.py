"""Applies a user's pod template to any of Sluice's pods, and lists the objects that the pod then depends on."""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final

from sluice.api.body import MutableBody
from sluice.api.containers import OWN_PREFIX, OWN_VOLUMES, Container
from sluice.api.pods import CommonPodTemplate, PodTemplate, WorkerPodTemplate

_UNPRIVILEGED: Final = {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}


def add_pull_secrets[TemplateT: CommonPodTemplate, Template: CommonPodTemplate](
    template: TemplateT, secrets: Iterable[str]
) -> TemplateT:
    """The user's template, with the installation's pull Secrets in front of its own."""
    combined = list(dict.fromkeys([*secrets, *template.image_pull_secrets]))
    return template.model_copy(update={"image_pull_secrets": combined})


def pod_template_fields(template: CommonPodTemplate) -> MutableBody:
    """The pod spec fields that the user's template sets, except affinity, for which there may be a default."""
    pod_spec: MutableBody = {}
    if template.node_selector:
        pod_spec["nodeSelector"] = dict(template.node_selector)
    if template.tolerations:
        pod_spec["tolerations"] = [toleration.given() for toleration in template.tolerations]
    if template.topology_spread_constraints:
        pod_spec["topologySpreadConstraints"] = [c.given() for c in template.topology_spread_constraints]
    if template.image_pull_secrets:
        pod_spec["imagePullSecrets"] = [{"name": name} for name in template.image_pull_secrets]
    if template.priority_class_name:
        pod_spec["priorityClassName"] = template.priority_class_name
    if template.service_account_name:
        # Own the deprecated field too: else Kubernetes keeps its value when serviceAccountName is removed.
        pod_spec["serviceAccountName"] = pod_spec["serviceAccount"] = template.service_account_name
    return pod_spec


def apply_security_contexts(pod: MutableBody, container: MutableBody, template: CommonPodTemplate) -> None:
    """Put the user's security contexts over those of a pod and of its container; what isn't set stays."""
    if template.security_context is not None:
        pod["securityContext"] = {**pod["securityContext"], **template.security_context.given()}
    if template.container_security_context is not None:
        overrides, present = template.container_security_context.given(), container["securityContext"]
        capabilities = {**present["capabilities"], **(overrides.pop("capabilities", None) or {})}
        container["securityContext"] = {**present, **overrides, "capabilities": capabilities}


def extend_pod(pod: MutableBody, container: MutableBody, template: PodTemplate) -> None:
    """Add the user's volumes and containers to a pod of Kafka, whose ``container`` stays the first."""
    if template.automount_service_account_token is not None:
        pod["automountServiceAccountToken"] = template.automount_service_account_token
    container["volumeMounts"] += [mount.given() for mount in template.volume_mounts]
    pod["volumes"] += [volume.given() for volume in template.volumes]
    pod["containers"] += map(_container, template.sidecars)
    if template.init_containers:
        pod["initContainers"] = [*map(_container, template.init_containers)]


def env_variables(template: PodTemplate | WorkerPodTemplate) -> list[MutableBody]:
    """The user's environment variables."""
    return [variable.given() for variable in template.env]


def _container(container: Container) -> MutableBody:
    body: MutableBody = container.given()
    if container.security_context is None:
        body["securityContext"] = dict(_UNPRIVILEGED)
    return body


def container_of(body: Mapping[str, Any], name: str) -> Mapping[str, Any]:
    """A container of a StatefulSet or a pod, which may have others before it; empty if it has none of that name."""
    spec = pod_spec(body)
    return next((item for item in spec.get("containers") or () if item.get("name") == name), {})


def pod_spec(body: Mapping[str, Any]) -> Mapping[str, Any]:
    """The pod spec of a pod, or of a workload's pod template."""
    spec: Mapping[str, Any] = body.get("spec", {})
    return pod_spec(spec["template"]) if "template" in spec else spec


@dataclass(frozen=True, order=True)
class PodDependency:
    """An object in the pod's namespace, or one key in it."""

    kind: str
    name: str
    key: str = ""

    def __str__(self) -> str:
        return f"{self.kind} {self.name}" + (f" with the key {self.key}" if self.key else "")


def needs_of(body: Mapping[str, Any]) -> frozenset[PodDependency]:
    """Objects that the pod of a StatefulSet needs, except optional ones and those that Sluice creates itself."""
    spec = pod_spec(body)
    needs = set[PodDependency]()
    if name := spec.get("serviceAccountName"):
        needs.add(PodDependency("ServiceAccount", name))
    for volume in spec.get("volumes") or ():
        if not _is_own_volume(volume):
            needs.update(_needs_of_volume(volume))
    for container in (*(spec.get("initContainers") or ()), *(spec.get("containers") or ())):
        needs.update(_needs_of_container(container))
    return frozenset(needs)


def own_needs_of(body: Mapping[str, Any]) -> frozenset[PodDependency]:
    """The claim, ConfigMaps and Secrets that Sluice creates for the pod of a StatefulSet, except optional ones."""
    volumes = filter(_is_own_volume, pod_spec(body).get("volumes") or ())
    return frozenset(need for volume in volumes for need in _needs_of_volume(volume) if not need.key)


def _is_own_volume(volume: Mapping[str, Any]) -> bool:
    return bool(volume["name"] in OWN_VOLUMES or volume["name"].startswith(OWN_PREFIX))


def _needs_of_volume(volume: Mapping[str, Any]) -> Iterator[PodDependency]:
    if name := (volume.get("persistentVolumeClaim") or {}).get("claimName"):
        yield PodDependency("PersistentVolumeClaim", name)
    sources = [volume, *((volume.get("projected") or {}).get("sources") or ())]
    for source in sources:
        for kind, field in (("ConfigMap", "configMap"), ("Secret", "secret")):
            files = source.get(field) or {}
            yield from _needs_of_reference(
                kind, files.get("secretName") or files.get("name"), files, files.get("items") or ()
            )


def _needs_of_container(container: Mapping[str, Any]) -> Iterator[PodDependency]:
    for variable in container.get("env") or ():
        for kind, field in (("ConfigMap", "configMapKeyRef"), ("Secret", "secretKeyRef")):
            selector = (variable.get("valueFrom") or {}).get(field) or {}
            yield from _needs_of_reference(kind, selector.get("name"), selector, [selector])
    for source in container.get("envFrom") or ():
        for kind, field in (("ConfigMap", "configMapRef"), ("Secret", "secretRef")):
            reference = source.get(field) or {}
            yield from _needs_of_reference(kind, reference.get("name"), reference, ())


def _needs_of_reference(
    kind: str, name: str | None, reference_fields: Mapping[str, Any], items: Iterable[Mapping[str, Any]]
) -> Iterator[PodDependency]:
    if name and not reference_fields.get("optional"):
        yield PodDependency(kind, name)
        yield from (PodDependency(kind, name, item["key"]) for item in items if item.get("key"))
