"""Collection of the doctor's data on a cluster: with the caller's permissions, and from Kubernetes only."""

import asyncio
import base64
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime, timedelta
from typing import Any, Final
from urllib.parse import urlencode

from cryptography import x509

from sluice.api.base import API_VERSION
from sluice.api.body import MutableBody, status_of
from sluice.api.objects import KINDS, Key, clusters_of, key_of
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError, KubeError, NotFoundError
from sluice.kube.port_forward import fetch_pod_page
from sluice.manifests import labels, names
from sluice.manifests.pods import container_of
from sluice.observability.http_pages import FetchError
from sluice.observability.node_metrics import BELOW_MIN_ISR, LEADERLESS, sum_metrics
from sluice.plan.doctor.cluster_checks import CertificateExpiry, ClusterFacts, OperatorFacts, UnwritableCounts
from sluice.plan.doctor.finding import parse_time
from sluice.plan.doctor.unread_objects import FailedRead
from sluice.plan.times import format_time

_ADMISSION: Final = "admissionregistration.k8s.io/v1"
_WEBHOOKS: Final = ("ValidatingWebhookConfiguration", "MutatingWebhookConfiguration")
OPERATOR: Final = {labels.NAME: "sluice", "app.kubernetes.io/component": "operator"}
"""Labels of the operator's Deployment, as the chart sets them."""


class DoctorCollector:
    """Reads a cluster and its related objects from Kubernetes. Forbidden reads are noted, and are no errors."""

    def __init__(self, kube: Kube, key: Key) -> None:
        self._kube = kube
        self._key = key
        self.hidden: dict[str, FailedRead] = {}
        """Kinds that couldn't be read, and why."""

    async def collect(self) -> ClusterFacts:
        """Read everything that the doctor's diagnosis needs.

        Raises:
            KubeError: the API server doesn't answer.
        """
        cluster = await self.get(API_VERSION, "MessagingCluster", self._key.namespace, self._key.name)
        mine = {labels.CLUSTER: self._key.name}
        objects, nodes, volumes, machines, operators = await asyncio.gather(
            self._objects(),
            self.list_kind("v1", "Pod", self._key.namespace, mine),
            self.list_kind("v1", "PersistentVolumeClaim", self._key.namespace, mine),
            self.list_kind("v1", "Node", None),
            self._operators(),
        )
        pods = [*nodes, *await self._workers(objects)]
        certificates = await self._certificates(cluster) + _user_expiries(objects) + _webhook_expiries(operators)
        return ClusterFacts(
            key=self._key,
            cluster=cluster,
            objects=objects,
            pods=pods,
            volumes=volumes,
            disks=await self._disks(nodes, volumes),
            classes=await self._classes(nodes, volumes),
            machines=machines,
            operators=operators,
            certificates=certificates,
            unwritable=await self._unwritable(nodes),
            hidden=self.hidden,
        )

    async def list_kind(
        self, api_version: str, kind: str, namespace: str | None, marks: Mapping[str, str] | None = None
    ) -> list[MutableBody]:
        """List the objects of a kind with the labels ``marks``; empty, and noted in ``hidden``, if that is refused."""
        try:
            return await self._kube.list(api_version, kind, namespace, marks)
        except (ForbiddenError, NotFoundError) as error:
            self.hidden[kind] = FailedRead("list", kind, namespace, is_unknown_kind=isinstance(error, NotFoundError))
            return []

    async def get(self, api_version: str, kind: str, namespace: str | None, name: str) -> MutableBody | None:
        """Read an object; None if it doesn't exist, or if reading is forbidden, which is noted in ``hidden``."""
        try:
            return await self._kube.get(api_version, kind, namespace, name)
        except ForbiddenError:
            self.hidden[kind] = FailedRead("get", kind, namespace)
            return None

    async def _objects(self) -> list[MutableBody]:
        """Sluice's objects that refer to the cluster: in all namespaces or, if that is forbidden, in the cluster's."""
        objects: list[MutableBody] = []
        for kind in KINDS:
            if kind == self._key.kind:
                continue
            try:
                bodies = await self._kube.list(API_VERSION, kind)
            except ForbiddenError:
                self.hidden[kind] = FailedRead("list", kind, None, readable_in=self._key.namespace)
                bodies = await self.list_kind(API_VERSION, kind, self._key.namespace)
            except NotFoundError:
                self.hidden[kind] = FailedRead("list", kind, None, is_unknown_kind=True)
                continue
            objects += [body for body in bodies if self._key in clusters_of(body)]
        return objects

    async def _disks(self, pods: Sequence[MutableBody], claims: Sequence[MutableBody]) -> list[MutableBody]:
        """PersistentVolumes of unscheduled pods: such a volume may be on a lost machine."""
        mounts = [
            mount for pod in pods if not pod["spec"].get("nodeName") for mount in pod["spec"].get("volumes") or ()
        ]
        needed = {mount["persistentVolumeClaim"]["claimName"] for mount in mounts if "persistentVolumeClaim" in mount}
        names = [claim["spec"].get("volumeName") for claim in claims if claim["metadata"]["name"] in needed]
        disks = [await self.get("v1", "PersistentVolume", None, name) for name in names if name]
        return [body for body in disks if body is not None]

    async def _classes(self, pods: Sequence[MutableBody], claims: Sequence[MutableBody]) -> list[MutableBody]:
        """The StorageClasses, but only if a claim is unbound or a pod unscheduled."""
        bound = all(status_of(claim).get("phase") == "Bound" for claim in claims)
        if bound and all(pod["spec"].get("nodeName") for pod in pods):
            return []
        return await self.list_kind("storage.k8s.io/v1", "StorageClass", None)

    async def _unwritable(self, pods: Sequence[MutableBody]) -> UnwritableCounts:
        """Count leaderless and under-min-ISR partitions from the nodes' metrics. Silent nodes are skipped."""
        target = "/metrics?" + urlencode([("name[]", name) for name in (LEADERLESS, BELOW_MIN_ISR)])

        async def scrape(pod: MutableBody) -> dict[str, float]:
            meta = pod["metadata"]
            try:
                page = await fetch_pod_page(self._kube, meta["namespace"], meta["name"], names.METRICS_PORT, target)
                return sum_metrics(page)
            except ForbiddenError:
                self.hidden["Pod/portforward"] = FailedRead("get", "Pod/portforward", meta["namespace"])
            except KubeError, FetchError:
                pass
            return {}

        counts = await asyncio.gather(*(scrape(pod) for pod in pods if labels.NODE_ID in pod["metadata"]["labels"]))
        return UnwritableCounts(
            int(max((node.get(LEADERLESS, 0) for node in counts), default=0)),
            int(sum(node.get(BELOW_MIN_ISR, 0) for node in counts)),
        )

    async def _workers(self, objects: Sequence[MutableBody]) -> list[MutableBody]:
        """Pods of the cluster's replays and Archives."""
        found: list[MutableBody] = []
        for kind in ("ReplayJob", "Archive"):
            owners = {key_of(body) for body in objects if body["kind"] == kind}
            label = labels.owner_label(kind)
            for namespace in sorted({key.namespace for key in owners}):
                pods = await self.list_kind("v1", "Pod", namespace, {label: "*"})
                found += [pod for pod in pods if Key(kind, namespace, pod["metadata"]["labels"][label]) in owners]
        return found

    async def _operators(self) -> list[OperatorFacts]:
        deployments = await self.list_kind("apps/v1", "Deployment", None, OPERATOR)
        return [await self._operator(deployment) for deployment in deployments]

    async def _operator(self, deployment: MutableBody) -> OperatorFacts:
        """Read the operator's pods, and the Lease and webhook configurations that its environment variables name."""
        namespace = deployment["metadata"]["namespace"]
        spec = deployment["spec"]
        container = container_of(deployment, "operator") or spec["template"]["spec"]["containers"][0]
        environment = {entry["name"]: entry.get("value") or "" for entry in container.get("env") or ()}
        lease_name = environment.get("SLUICE_LEASE") or "sluice-operator"
        configuration = environment.get("SLUICE_WEBHOOK_CONFIGURATION", "")
        configurations = []
        if configuration:
            configurations = [await self.get(_ADMISSION, kind, None, configuration) for kind in _WEBHOOKS]
        watched = [name.strip() for name in environment.get("SLUICE_WATCH_NAMESPACES", "").split(",")]
        return OperatorFacts(
            deployment=deployment,
            pods=await self.list_kind("v1", "Pod", namespace, (spec.get("selector") or {}).get("matchLabels")),
            lease_name=lease_name,
            lease=await self.get("coordination.k8s.io/v1", "Lease", namespace, lease_name),
            watches=[name for name in watched if name],
            configuration=configuration,
            webhooks=[body for body in configurations if body is not None],
        )

    async def _certificates(self, cluster: MutableBody | None) -> list[CertificateExpiry]:
        """Expiry times of the cluster's certificates. Nothing else in the Secrets is examined."""
        namespace = self._key.namespace
        name = self._key.name
        command = f"kubectl -n {namespace} describe messagingclusters.sluice.dev {name}"
        status = status_of(cluster or {})
        if keys := status.get("keys"):
            # Certificates may be valid for only minutes. So report only those whose renewal is overdue.
            minute_ago = format_time(datetime.now(UTC) - timedelta(minutes=1))
            late = [state for state in keys.values() if "expires" in state and state.get("renewAt", "") < minute_ago]
            return [CertificateExpiry(self._key, datetime.fromisoformat(state["expires"]), command) for state in late]
        certificates = []
        for secret in (
            names.ca_cert_secret(name),
            names.clients_ca_secret(name),
            names.operator_secret(name),
            names.node_tls_secret(name),
        ):
            body = await self.get("v1", "Secret", namespace, secret)
            if expiries := _read_secret_expiries(body or {}):
                certificates.append(CertificateExpiry(Key("Secret", namespace, secret), min(expiries), command))
        return certificates


def read_expiry_times(text: str) -> list[datetime]:
    """Expiry times of the certificates in a PEM file (in base64); empty if the file can't be read."""
    try:
        return [cert.not_valid_after_utc for cert in x509.load_pem_x509_certificates(base64.b64decode(text))]
    except ValueError:
        return []


def _user_expiries(objects: Sequence[MutableBody]) -> list[CertificateExpiry]:
    certificates = []
    for body in objects:
        end = parse_time(status_of(body).get("certificateNotAfter"))
        if body["kind"] == "User" and end is not None:
            key = key_of(body)
            certificates.append(
                CertificateExpiry(key, end, f"kubectl -n {key.namespace} describe users.sluice.dev {key.name}")
            )
    return certificates


def _read_secret_expiries(secret: MutableBody) -> list[datetime]:
    expiries: list[datetime] = []
    for key, value in (secret.get("data") or {}).items():
        if key.endswith(".crt"):
            expiries += read_expiry_times(value)
    return expiries


def _list_newest_ca_expiries(configuration: Mapping[str, Any]) -> list[datetime]:
    """For each webhook with a CA bundle, the time at which the bundle's newest CA expires."""
    newest = []
    for webhook in configuration.get("webhooks") or ():
        bundle = (webhook.get("clientConfig") or {}).get("caBundle") or ""
        if expiries := read_expiry_times(bundle):
            newest.append(max(expiries))
    return newest


def _webhook_expiries(operators: Sequence[OperatorFacts]) -> list[CertificateExpiry]:
    """Expiry times of the webhooks' CA bundles. The newest CA of each counts: previous CAs stay in it for a while."""
    certificates = []
    for operator in operators:
        meta = operator.deployment["metadata"]
        command = f"kubectl -n {meta['namespace']} logs deployment/{meta['name']} --tail=50"
        for body in operator.webhooks:
            if newest := _list_newest_ca_expiries(body):
                about = Key(body["kind"], "", body["metadata"]["name"])
                certificates.append(CertificateExpiry(about, min(newest), command))
    return certificates
