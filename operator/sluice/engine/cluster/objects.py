"""Kubernetes objects of one MessagingCluster: listed once a reconciliation, written only where they differ.

One object's problem stops only what depends on that object. So every write raises, and the caller puts it into one
`ClusterObjects.attempt` together with the writes that rely on it.
"""

import asyncio
from collections.abc import Awaitable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from typing import Any, Final

from sluice.api.base import FIELD_MANAGER
from sluice.api.body import MutableBody
from sluice.api.objects import Cluster
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import ChangedError, UserError, WaitingError
from sluice.kafka.errors import BrokerStartingError, KafkaRefusedError, KafkaUnreachableError
from sluice.kube.client import Kube
from sluice.kube.compare import needs_apply
from sluice.kube.errors import ConflictError, ForbiddenError, InvalidError, KubeError
from sluice.manifests import labels, names
from sluice.manifests.metadata import decode_secret, encode_secret_data, metadata, secret
from sluice.manifests.pods import PodDependency
from sluice.manifests.strimzi_objects import belongs_to_strimzi
from sluice.plan.cluster.nodes.identity import ClusterIdentity
from sluice.plan.cluster.pods.external_pod_mutations import with_rewritten_images
from sluice.plan.cluster.pods.log_recovery import RecoveryProgress
from sluice.plan.problem import Problem
from sluice.plan.text import format_count, name_items

KINDS: Final = {
    "StatefulSet": "apps/v1",
    "Pod": "v1",
    "PersistentVolumeClaim": "v1",
    "Service": "v1",
    "ConfigMap": "v1",
    "Secret": "v1",
}
_NARROWED: Final = {"ConfigMap": {labels.PART: "*"}, "Secret": {labels.NAME: "kafka"}}
"""Further labels to list by. Thousands of Users' Secrets have the cluster's label, too."""
_FORBIDDEN: Final = 403
_WORKS_WHILE_DELETED: Final = frozenset({"Secret", "ConfigMap", "Service", "PodDisruptionBudget", "NetworkPolicy"})
"""Kinds that can be used and updated while a finalizer delays their deletion. A StatefulSet creates no pods then."""
_MOST_PROBLEMS: Final = 5
"""A policy may reject an object of every node, and a condition has to remain readable."""


@dataclass
class Attempt:
    """The outcome of a `ClusterObjects.attempt`, after its block."""

    problem: Problem | None = None

    @property
    def failed(self) -> bool:
        """Whether the block ended early."""
        return self.problem is not None


def _read_problem(error: Exception) -> Problem | None:
    """The problem of one object or request that an error stands for; None if the error may affect any request."""
    match error:
        case ChangedError():
            return None
        case WaitingError():
            return Problem(error.reason, error.message, waiting=True)
        case UserError() | KafkaRefusedError():
            return Problem(error.reason, error.message)
        case KubeError() if error.is_refusal:
            message = "Kubernetes denied a request. Change the policy, quota or permission that causes this error"
            return Problem(Reason.INVALID_SPEC, f"{message}: {error}")
        case KubeError() if error.is_webhook_failure:
            message = "Kubernetes rejected a request, because an admission webhook isn't working"
            return Problem(Reason.INTERNAL_ERROR, f"{message}: {error}", waiting=True)
    return None


@contextmanager
def _explain_refusals(body: Mapping[str, Any]) -> Iterator[None]:
    """Turn the API server's refusal into a UserError: a user has to change the spec, a policy or a quota."""
    try:
        yield
    except InvalidError as error:
        raise UserError(
            Reason.INVALID_SPEC,
            f"Kubernetes rejected the {body['kind']} {body['metadata']['name']}, which Sluice generated from the "
            f"spec. Correct the fields listed in this error: {error}",
        ) from error
    except ForbiddenError as error:
        if error.namespace_terminating or error.code != _FORBIDDEN:
            raise
        raise UserError(
            Reason.INVALID_SPEC,
            f"Kubernetes denied the request for the {body['kind']} {body['metadata']['name']}, which Sluice generated "
            f"from the spec. Change the spec, or the policy, quota or permission that causes this error: {error}",
        ) from error


def _secret_names(cluster: Cluster) -> list[str]:
    """Names of the Secrets that a cluster needs, beside the files of its nodes."""
    needed = [
        names.identity_secret,
        names.cluster_ca_secret,
        names.clients_ca_secret,
        names.clients_issuer_secret,
        names.ca_cert_secret,
        names.operator_secret,
        names.node_tls_secret,
        names.cluster_issuer_secret,
        names.quorum_ca_secret,
    ]
    return [name_of(cluster.name) for name_of in needed]


class ClusterObjects:
    """The existing Kubernetes objects of a cluster, and the writes to them."""

    def __init__(self, kube: Kube, cluster: Cluster) -> None:
        self.kube = kube
        self.cluster = cluster
        self.absent: frozenset[PodDependency] = frozenset()
        """Missing objects and keys that the user's pod templates refer to."""
        self.recoveries: Mapping[str, RecoveryProgress] = {}
        """The progress of brokers that run but aren't ready, by the node's name."""
        self.delays: Mapping[str, str] = {}
        """Kubernetes' reasons why pods don't exist or don't start, by the name of their node."""
        self.unrecorded_pools: frozenset[str] = frozenset()
        """New pools whose node ids couldn't be stored in the identity. Their nodes get no volumes."""
        self._problems: dict[Problem, None] = {}
        self._failed_nodes: set[str] = set()
        # By kind and name: the objects whose update has failed, and all objects as they were last read or written.
        self._outdated: set[tuple[str, str]] = set()
        self._found: dict[tuple[str, str], MutableBody] = {}
        self._decoded: dict[str, tuple[MutableBody | None, dict[str, str]]] = {}
        ours = labels.cluster_labels(cluster.name)
        # The labels by which an object is recognized as this cluster's.
        self._marks = {key: ours[key] for key in (labels.NAME, labels.MANAGED_BY, labels.CLUSTER)}

    async def load(self) -> None:
        """List the cluster's objects, and also read unlabelled Secrets that have the names of its Secrets."""
        name = self.cluster.name
        namespace = self.cluster.namespace
        listed = await asyncio.gather(
            *(
                self.kube.list(version, kind, namespace, {labels.CLUSTER: name} | _NARROWED.get(kind, {}))
                for kind, version in KINDS.items()
            )
        )
        for bodies in listed:
            for body in filter(self.is_ours, bodies):
                self._remember(body)
        # Users may bring their own, which have no labels.
        unlisted = [secret for secret in _secret_names(self.cluster) if self.get("Secret", secret) is None]
        named = await asyncio.gather(
            self.kube.get("policy/v1", "PodDisruptionBudget", namespace, names.disruption_budget(name)),
            *(self.kube.get("v1", "Secret", namespace, secret_name) for secret_name in unlisted),
        )
        for body in filter(None, named):
            self._remember(body)

    async def load_kind(self, version: str, kind: str) -> None:
        """List a further kind, that only some clusters have."""
        bodies = await self.kube.list(version, kind, self.cluster.namespace, {labels.CLUSTER: self.cluster.name})
        for body in filter(self.is_ours, bodies):
            self._remember(body)

    def get(self, kind: str, name: str) -> MutableBody | None:
        """An object, or None if there is none."""
        return self._found.get((kind, name))

    def read_secret(self, name: str) -> dict[str, str]:
        """The decoded values of a Secret; empty if it doesn't exist. Cached, since they are read dozens of times."""
        body = self.get("Secret", name)
        known = self._decoded.get(name)
        if known is None or known[0] is not body:
            known = self._decoded[name] = body, decode_secret(body)
        return dict(known[1])

    def all(self, kind: str) -> list[MutableBody]:
        """All objects of a kind, by name."""
        return [self._found[key] for key in sorted(key for key in self._found if key[0] == kind)]

    @contextmanager
    def attempt(self, node: str = "", *, creates_node: bool = False) -> Iterator[Attempt]:
        """Run a block of writes that rely on each other. A refusal ends only this block, and is added to `problems`.

        A cluster without nodes has nothing else to look after, so its first refusal ends the reconciliation.

        Args:
            node: the name of the node that the writes are for.
            creates_node: the block creates that node, so a new cluster goes on with its other nodes.
        """
        outcome = Attempt()
        try:
            yield outcome
        except (UserError, WaitingError, KubeError, KafkaRefusedError) as error:
            problem = _read_problem(error)
            if problem is None or not (creates_node or self._has_nodes()):
                raise
            outcome.problem = problem
            if node:
                self._failed_nodes.add(node)
                problem = Problem(problem.reason, f"node {node}: {problem.message}", problem.waiting)
            self._problems[problem] = None

    async def attempt_step[ResultT](self, step: Awaitable[ResultT], fallback: ResultT) -> ResultT:
        """The result of a step that later steps can do without, or ``fallback`` after a refusal or a Kafka error."""
        with self.attempt():
            try:
                return await step
            except BrokerStartingError as error:
                raise WaitingError(Reason.WAITING_FOR_NODES, error.message) from error
            except KafkaUnreachableError as error:
                raise WaitingError(Reason.KAFKA_UNREACHABLE, error.message) from error
        return fallback

    def has_failed(self, node: str) -> bool:
        """Whether an attempt for the node with this name has failed."""
        return node in self._failed_nodes

    def is_outdated(self, kind: str, name: str) -> bool:
        """Whether an object exists, but `ensure` or `patch` has failed to update it."""
        return (kind, name) in self._outdated

    @property
    def problems(self) -> list[Problem]:
        """The problems of failed attempts and of objects that are being deleted. Those that need a user come first."""
        problems = sorted(self._problems, key=lambda problem: problem.waiting)
        if len(problems) <= _MOST_PROBLEMS + 1:
            return problems
        others = problems[_MOST_PROBLEMS:]
        message = f"Sluice has found {format_count(len(others), 'more problem')} with the cluster's objects"
        return [*problems[:_MOST_PROBLEMS], Problem(others[0].reason, message, others[0].waiting)]

    async def ensure(self, desired: Mapping[str, Any]) -> MutableBody:
        """Apply an object if it differs from ``desired``, and return it as stored.

        Raises:
            WaitingError: the object still belongs to a deleted predecessor of the cluster, and goes with it.
            UserError: the API server refuses what the spec makes of it, or it is somebody else's.
        """
        kind = desired["kind"]
        name = desired["metadata"]["name"]
        actual = self.get(kind, name)
        if actual is None:
            # The list has only objects with our labels, so it misses a foreign object of this name.
            actual = await self.kube.get(desired["apiVersion"], kind, self.cluster.namespace, name)
        if actual is not None:
            self.refuse_foreign(actual)
            if actual is desired or desired.get("immutable") is True:
                return self._remember(actual)
            # A policy that rewrites images would rewrite them again.
            compared = with_rewritten_images(desired, actual, FIELD_MANAGER) if kind == "StatefulSet" else desired
            if not needs_apply(compared, actual, FIELD_MANAGER):
                return actual
            self._outdated.add((kind, name))
        with _explain_refusals(desired):
            stored = await self.kube.apply(desired)
        self._outdated.discard((kind, name))
        return self._remember(stored)

    async def create(self, body: Mapping[str, Any]) -> MutableBody:
        """Create an object that must never be overwritten; if it exists already, return the stored object.

        Raises:
            WaitingError, UserError: as with ``ensure``.
        """
        with _explain_refusals(body):
            stored_body, _ = await self.kube.create_if_absent(body)
        self.refuse_foreign(stored_body)
        return self._remember(stored_body)

    async def patch(self, body: Mapping[str, Any], patch: Mapping[str, Any]) -> MutableBody:
        """Patch an object, provided that it hasn't changed since ``body`` was read.

        Raises:
            ChangedError: the object has changed.
        """
        meta = body["metadata"]
        version = {"uid": meta["uid"], "resourceVersion": meta["resourceVersion"]}
        guarded = {**patch, "metadata": {**patch.get("metadata", {}), **version}}
        self._outdated.add((body["kind"], meta["name"]))
        try:
            changed = await self.kube.patch(body["apiVersion"], body["kind"], meta["namespace"], meta["name"], guarded)
        except ConflictError as error:
            raise ChangedError(f"{body['kind']} {meta['name']}") from error
        self._outdated.discard((body["kind"], meta["name"]))
        return self._remember(changed)

    async def delete(self, body: Mapping[str, Any], *, force: bool = False) -> None:
        """Delete an object unless its UID has changed. ``force``: without a grace period, for a dead machine."""
        meta = body["metadata"]
        grace = 0 if force else None
        # A conflict means that another object of that name is there already: the one that was meant is gone.
        with suppress(ConflictError):
            await self.kube.delete(
                body["apiVersion"], body["kind"], meta["namespace"], meta["name"], uid=meta["uid"], grace=grace
            )
        self._found.pop((body["kind"], meta["name"]), None)

    async def discard(self, body: Mapping[str, Any]) -> None:
        """Delete an object that is no longer needed. Nothing relies on that, so a refusal is only reported."""
        if "deletionTimestamp" not in body["metadata"]:
            with self.attempt():
                await self.delete(body)

    def retained_secret(self, name: str, data: Mapping[str, str]) -> MutableBody:
        """A Secret that Kubernetes doesn't delete with the cluster."""
        marks = labels.retained_labels(labels.cluster_labels(self.cluster.name))
        return secret(metadata(name, self.cluster.namespace, marks), data)

    def owned_secret(self, name: str, data: Mapping[str, str]) -> MutableBody:
        """A Secret that Kubernetes deletes with the cluster."""
        marks = labels.cluster_labels(self.cluster.name)
        owner = self.cluster.owner_reference()
        return secret(metadata(name, self.cluster.namespace, marks, owner=owner), data)

    def is_ours(self, body: Mapping[str, Any]) -> bool:
        """Whether an object was made for this cluster or an earlier one of the same name: by its labels or owner."""
        meta = body["metadata"]
        marks = meta.get("labels") or {}
        return self._marks.items() <= marks.items() or any(
            reference.get("uid") == self.cluster.uid for reference in meta.get("ownerReferences") or ()
        )

    def refuse_foreign(self, body: Mapping[str, Any]) -> None:
        """Raise unless the object belongs to this cluster and can be used. One that is being deleted is reported.

        Raises:
            WaitingError: the object is being deleted and can't be used until then, or belongs to an earlier cluster.
            UserError: it is somebody else's.
        """
        meta = body["metadata"]
        if not self.is_ours(body) and belongs_to_strimzi(body):
            raise UserError(
                Reason.CONFLICT,
                f"{body['kind']} {meta['name']} belongs to Strimzi, but the cluster needs an object with that name. "
                "Sluice doesn't change or take over Strimzi's objects. Create the MessagingCluster with another name. "
                "To keep the address and the CAs that clients know, use spec.bootstrapServices, spec.keys.ca and "
                "spec.keys.clientsCa",
            )
        if not self.is_ours(body):
            what = f"{body['kind']} {meta['name']}"
            marks = ",".join(f"{k}={v}" for k, v in self._marks.items())
            raise UserError(
                Reason.CONFLICT,
                f"{what} already exists and doesn't belong to this cluster, but the cluster needs an object with that "
                "name. Nothing was changed. Delete the object, or create the cluster with another name. To let the "
                f"cluster take over the object, add the labels {marks}",
            )
        is_inherited = self._is_of_earlier_cluster(body)
        if not is_inherited and "deletionTimestamp" not in meta:
            return
        message = (
            f"{body['kind']} {meta['name']} is being deleted. Sluice will recreate it when the deletion has finished"
        )
        if finalizers := meta.get("finalizers"):
            message += f", which is waiting for {name_items('finalizer', finalizers)}"
        if is_inherited or body["kind"] not in _WORKS_WHILE_DELETED or not self._has_nodes():
            raise WaitingError(Reason.PROGRESSING, message, retry_after=2.0)
        self._problems[Problem(Reason.PROGRESSING, message, waiting=True)] = None

    def refuse_strimzi_secrets(self) -> None:
        """Raise a `UserError` if a Secret that the cluster needs is Strimzi's, whose CA Secrets have the same names."""
        for body in self.all("Secret"):
            if belongs_to_strimzi(body) and not self.is_ours(body):
                self.refuse_foreign(body)

    def _is_of_earlier_cluster(self, body: Mapping[str, Any]) -> bool:
        return any(
            reference.get("kind") == self.cluster.key.kind and reference.get("uid") != self.cluster.uid
            for reference in body["metadata"].get("ownerReferences") or ()
        )

    def _has_nodes(self) -> bool:
        return any(not self._is_of_earlier_cluster(body) for body in self.all("StatefulSet"))

    def _remember(self, body: MutableBody) -> MutableBody:
        self._found[(body["kind"], body["metadata"]["name"])] = body
        return body


async def record_identity(objects: ClusterObjects, changed: ClusterIdentity) -> ClusterIdentity:
    """Store a changed cluster identity in its Secret. Call this before any step that relies on the change."""
    body = objects.get("Secret", names.identity_secret(objects.cluster.name))
    if body is None:
        raise UserError(
            Reason.IDENTITY_MISMATCH, "the Secret with the cluster's identity was deleted while Sluice was updating it"
        )
    await objects.patch(body, {"data": encode_secret_data(changed.data())})
    return changed


def stopped_node_ids(objects: ClusterObjects) -> set[int]:
    """Ids of nodes whose StatefulSet is scaled to 0."""
    return {
        int(body["metadata"]["labels"][labels.NODE_ID])
        for body in objects.all("StatefulSet")
        if body["spec"].get("replicas") == 0
    }
