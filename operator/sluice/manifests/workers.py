"""Kubernetes objects of running workers: plan, credentials, and the Job whose pods move the records."""

import hashlib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Any, Final

from sluice.api.base import GROUP
from sluice.api.body import MutableBody
from sluice.api.pods import WorkerPodTemplate
from sluice.api.resources import USUAL_WORKER_RESOURCES, WorkerResources
from sluice.manifests import labels
from sluice.manifests.metadata import make_config_map, metadata, secret
from sluice.manifests.names import content_hash
from sluice.manifests.pods import (
    add_pull_secrets,
    apply_security_contexts,
    container_of,
    env_variables,
    pod_template_fields,
)

WORKER_CONTAINER: Final = "worker"
PLAN_FILE: Final = "plan.json"
PACE_FILE: Final = "pace.json"
CREDENTIALS_SINCE: Final = f"{GROUP}/credentials-since"
"""Annotation of the workers' Secret: when the password in it was made (RFC 3339)."""
TEMPLATE: Final = f"{GROUP}/template"
"""Annotation of the Kubernetes Job: the hash of the user's pod template, if there is one."""
_PLAN_DIGEST: Final = "--plan-sha256"
_PLAN_FOLDER: Final = "/plan"
_PACE_FOLDER: Final = "/pace"
_CREDENTIALS_FOLDER: Final = "/credentials"
SOURCE_FOLDER: Final = "source"
TARGET_FOLDER: Final = "target"
"""Subfolders of the mounted credentials, if source and target are in two clusters."""
FINAL_EXIT_CODES: Final = (2, 11, 12, 13, 16)
"""Worker exit codes that another try wouldn't change (``sluice.worker.errors.ExitCode``)."""
FAULTLESS_EXIT_CODES: Final = (10, 15)
"""Exit codes of a worker that was fenced by another, or told to stop. They use up no retry."""
OUTAGE_EXIT_CODES: Final = (14, 17)
"""Exit codes of a worker that gave up waiting for Kafka or for progress. They use up no retry."""
_LONGEST_NAME: Final = 52
_LONGEST_JOB_NAME: Final = 51
"""With the UID's part, and the number of one of a hundred pods, it comes to the 63 characters of a DNS label."""
_TOLERATED_SECONDS: Final = 30
"""Time that workers stay on an unresponsive machine. Then another worker takes over at once and fences the first."""
_LOST_NODE_TAINTS: Final = ("node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable")


@dataclass(frozen=True, kw_only=True)
class WorkerObjects:
    """Names of the workers' objects. They contain the owner's UID, so an owner that is created again gets new ones.

    ``name`` and ``uid`` are the owner's, ``owner`` is the reference to it, and ``noun`` is the word for its ``kind``.
    """

    kind: str
    noun: str
    name: str
    namespace: str
    uid: str
    owner: Mapping[str, Any]

    @property
    def secret(self) -> str:
        """Name of the Secret with the workers' credentials, and the prefix of their ConfigMaps' names."""
        return f"{self.name[:_LONGEST_NAME].rstrip('.-')}-{self._uid_part}"

    @property
    def job(self) -> str:
        """Name of the Kubernetes Job: with a pod's number behind it, it has to be a DNS label."""
        return f"{self.name[:_LONGEST_JOB_NAME].replace('.', '-').rstrip('-')}-{self._uid_part}"

    @property
    def _uid_part(self) -> str:
        return self.uid.replace("-", "")[:8]

    @property
    def labels(self) -> dict[str, str]:
        """Labels of all objects of the workers."""
        common = {labels.NAME: f"sluice-{self.noun}", labels.MANAGED_BY: "sluice"}
        # A label's value is shorter than an object's name may be; the owner reference always says whose it is.
        return common | {labels.owner_label(self.kind): self.name if len(self.name) <= 63 else self.secret}

    @property
    def source(self) -> str:
        """Name of the Secret with credentials for the source cluster, if that isn't the target cluster."""
        return f"{self.secret}-source"

    @property
    def grant(self) -> str:
        """Name of the Secret with the access to an archive, for the workers of a replay."""
        return f"{self.secret}-grant"

    @property
    def archive_access(self) -> str:
        """Name of the Secret with the root key and the bucket's credentials, for the workers of a restore."""
        return f"{self.secret}-archive"

    @property
    def pace(self) -> str:
        """Name of the ConfigMap with the workers' rate limits."""
        return f"{self.secret}-pace"

    def plan(self, epoch: int) -> str:
        """Name of the ConfigMap with the workers' plan; ``epoch`` counts reassignments of partitions to workers.

        Kubelets cache ConfigMaps by name, so under the same name new pods could get an older plan.
        """
        return f"{self.secret}-plan-{epoch}"

    def meta(self, name: str) -> MutableBody:
        """Metadata for one of the workers' objects: this name, their labels and the owner reference."""
        return metadata(name, self.namespace, self.labels, owner=self.owner)


@dataclass(frozen=True)
class WorkerProgram:
    """Another command than a replay's, and the sources of the volumes that it reads, each at ``/<name>``."""

    command: Sequence[str]
    volumes: Mapping[str, MutableBody]


def secret_volume(name: str) -> MutableBody:
    """The source of a volume with a Secret that only the worker's user and group can read."""
    return {"secret": {"secretName": name, "defaultMode": 0o440}}


def plan_config_map(objects: WorkerObjects, epoch: int, plan: str) -> MutableBody:
    """The immutable ConfigMap with the workers' plan, so that nobody can change the plan while they run."""
    return make_config_map(objects.meta(objects.plan(epoch)), {PLAN_FILE: plan}, immutable=True)


def pace_config_map(objects: WorkerObjects, pace: str) -> MutableBody:
    """ConfigMap with the workers' rate limits; changed in place, and read by running workers."""
    return make_config_map(objects.meta(objects.pace), {PACE_FILE: pace})


def credentials_secret(
    objects: WorkerObjects, data: Mapping[str, str], since: str | None = None, name: str | None = None
) -> MutableBody:
    """The Secret with the workers' credentials, renewed in place. ``since`` is the password's creation time."""
    meta = objects.meta(name or objects.secret)
    if since is not None:
        meta["annotations"] = {CREDENTIALS_SINCE: since}
    return secret(meta, data)


def worker_job(
    objects: WorkerObjects,
    image: str,
    shards: int,
    backoff_limit: int,
    pull_secrets: Sequence[str] = (),
    *,
    template: WorkerPodTemplate | None = None,
    epoch: int = 0,
    across: bool = False,
    plan_digest: str | None = None,
    program: WorkerProgram | None = None,
) -> MutableBody:
    """Build the indexed Job with one worker pod for each shard, without API token and with a read-only filesystem.

    ``backoff_limit`` counts failures of all pods together. (A limit for each pod would block the deletion of a
    namespace: Kubernetes keeps a failed pod until it has created the next one.) ``pull_secrets`` are added to those of
    ``template``. ``epoch`` selects the plan's ConfigMap, and ``plan_digest`` is the SHA-256 that the plan must have.
    ``across`` means that source and target are in two clusters, with a Secret for each. ``program`` replaces the
    replay's command and volumes, for the pods of other kinds of work.
    """
    pod_template = template or WorkerPodTemplate()
    command = ["sluice", "replay-worker", "--plan", f"{_PLAN_FOLDER}/{PLAN_FILE}", "--credentials", _CREDENTIALS_FOLDER]
    command += ["--pace", f"{_PACE_FOLDER}/{PACE_FILE}"]
    if plan_digest is not None:
        command += [_PLAN_DIGEST, plan_digest]
    pod = _pod(objects, image, command, objects.plan(epoch))
    if program is not None:
        _set_program(pod, program)
    if across:
        _mount_two_secrets(objects, pod)
    pod |= pod_template_fields(add_pull_secrets(pod_template, pull_secrets))
    apply_security_contexts(pod, pod["containers"][0], pod_template)
    resources = (pod_template.resources or WorkerResources()).lay_over(USUAL_WORKER_RESOURCES)
    pod["containers"][0]["resources"] = resources.given()
    if pod_template.env:
        pod["containers"][0]["env"] = env_variables(pod_template)
    pod["tolerations"] = [*pod.get("tolerations", ()), *map(_make_toleration, _LOST_NODE_TAINTS)]
    if pod_template.affinity is not None:
        pod["affinity"] = dict(pod_template.affinity)
    spec: MutableBody = {
        "parallelism": shards,
        "completions": shards,
        "completionMode": "Indexed",
        "backoffLimit": backoff_limit,
        "podReplacementPolicy": "Failed",
        "podFailurePolicy": {"rules": _make_failure_rules()},
        "template": {
            "metadata": {
                "labels": {**pod_template.labels, **objects.labels},
                "annotations": dict(pod_template.annotations),
            },
            "spec": pod,
        },
    }
    meta = objects.meta(objects.job)
    if (revision := template_revision(template)) is not None:
        meta["annotations"] = {TEMPLATE: revision}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": meta, "spec": spec}


def sha256(plan: str) -> str:
    """The SHA-256 of a plan's text, by which workers verify the plan that they mount."""
    return hashlib.sha256(plan.encode()).hexdigest()


def plan_digest_of(job: Mapping[str, Any]) -> str | None:
    """Digest of the plan that a Kubernetes Job's workers carry out; None if an earlier release created the Job."""
    command: Sequence[str] = container_of(job, WORKER_CONTAINER).get("command") or ()
    return next((digest for option, digest in pairwise(command) if option == _PLAN_DIGEST), None)


def is_controlled_by(body: Mapping[str, Any], uid: str) -> bool:
    """Whether an object of Kubernetes is controlled by the object with this UID."""
    owners = body["metadata"].get("ownerReferences") or ()
    return any(owner.get("controller") and owner["uid"] == uid for owner in owners)


def template_revision(template: WorkerPodTemplate | None) -> str | None:
    """Hash of the user's template for worker pods; None if it sets nothing."""
    return content_hash(overrides) if template is not None and (overrides := template.dump_non_defaults()) else None


def with_default_resources(
    template: WorkerPodTemplate | None, defaults: WorkerResources | None
) -> WorkerPodTemplate | None:
    """The owner's template, with the chart's amounts for the resources that it doesn't set."""
    if defaults is None:
        return template
    template = template or WorkerPodTemplate()
    return template.model_copy(update={"resources": (template.resources or WorkerResources()).lay_over(defaults)})


def _make_failure_rules() -> list[MutableBody]:
    """Rules for a failed pod, of which the first that matches decides. No rule can match the exit code 0."""
    worker, failed = {"containerName": WORKER_CONTAINER}, {"operator": "NotIn", "values": [0]}
    harmless = sorted(FAULTLESS_EXIT_CODES + OUTAGE_EXIT_CODES)
    return [
        {"action": "FailJob", "onExitCodes": {**worker, "operator": "In", "values": list(FINAL_EXIT_CODES)}},
        {"action": "Ignore", "onExitCodes": {**worker, "operator": "In", "values": harmless}},
        {"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget", "status": "True"}]},
        {"action": "Count", "onExitCodes": worker | failed},
        {"action": "Count", "onPodConditions": [{"type": "Initialized", "status": "False"}]},
        # The worker is done, and only a sidecar has failed.
        {"action": "Ignore", "onExitCodes": failed},
    ]


def _pod(objects: WorkerObjects, image: str, command: list[str], plan: str) -> MutableBody:
    return {
        "restartPolicy": "Never",
        "automountServiceAccountToken": False,
        "enableServiceLinks": False,
        "securityContext": {
            "runAsNonRoot": True,
            "runAsUser": 1001,
            "runAsGroup": 1001,
            "fsGroup": 1001,
            "seccompProfile": {"type": "RuntimeDefault"},
        },
        "containers": [
            {
                "name": WORKER_CONTAINER,
                "image": image,
                "command": command,
                "terminationMessagePolicy": "File",
                "securityContext": {
                    "allowPrivilegeEscalation": False,
                    "readOnlyRootFilesystem": True,
                    "capabilities": {"drop": ["ALL"]},
                },
                "volumeMounts": [
                    {"name": "plan", "mountPath": _PLAN_FOLDER, "readOnly": True},
                    {"name": "credentials", "mountPath": _CREDENTIALS_FOLDER, "readOnly": True},
                    {"name": "pace", "mountPath": _PACE_FOLDER, "readOnly": True},
                    {"name": "tmp", "mountPath": "/tmp"},  # noqa: S108 - a volume of the pod's own
                ],
            }
        ],
        "volumes": [
            {"name": "plan", "configMap": {"name": plan}},
            {"name": "pace", "configMap": {"name": objects.pace}},
            {"name": "credentials", "secret": {"secretName": objects.secret, "defaultMode": 0o440}},
            # Python's ssl reads a key only from a file; in memory, it never reaches a disk.
            {"name": "tmp", "emptyDir": {"medium": "Memory", "sizeLimit": "16Mi"}},
        ],
    }


def _set_program(pod: MutableBody, program: WorkerProgram) -> None:
    container = pod["containers"][0]
    container["command"] = list(program.command)
    mounts = [{"name": name, "mountPath": f"/{name}", "readOnly": True} for name in program.volumes]
    container["volumeMounts"] = [*mounts, *(mount for mount in container["volumeMounts"] if mount["name"] == "tmp")]
    volumes = [{"name": name, **source} for name, source in program.volumes.items()]
    pod["volumes"] = [*volumes, *(volume for volume in pod["volumes"] if volume["name"] == "tmp")]


def _make_toleration(taint: str) -> MutableBody:
    return {"key": taint, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": _TOLERATED_SECONDS}


def _mount_two_secrets(objects: WorkerObjects, pod: MutableBody) -> None:
    """Mount a Secret of credentials for each of two clusters, so that each can be revoked separately."""
    folders = {TARGET_FOLDER: objects.secret, SOURCE_FOLDER: objects.source}
    volumes = [volume for volume in pod["volumes"] if volume["name"] != "credentials"]
    mounts = [mount for mount in pod["containers"][0]["volumeMounts"] if mount["name"] != "credentials"]
    for folder, secret_name in folders.items():
        name = f"credentials-{folder}"
        volumes.append({"name": name, "secret": {"secretName": secret_name, "defaultMode": 0o440}})
        mounts.append({"name": name, "mountPath": f"{_CREDENTIALS_FOLDER}/{folder}", "readOnly": True})
    pod["volumes"], pod["containers"][0]["volumeMounts"] = volumes, mounts
