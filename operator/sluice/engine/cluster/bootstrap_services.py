"""The Services of ``spec.bootstrapServices``, and the condition that reports on them.

The brokers' certificates include the names from the moment that they are listed. `NodeBuilder` deletes the Services
that are no longer needed, before it creates any node.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass

from sluice.api.base import Condition, ConditionType
from sluice.api.body import MutableBody, labels_of
from sluice.api.cluster import BootstrapService
from sluice.api.listener import Listener, ListenerType
from sluice.api.reasons import Reason
from sluice.engine.cluster.certificates import running_keys
from sluice.engine.cluster.keys.broker_certificate_secrets import BrokerSecret
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.runtime import conditions
from sluice.engine.runtime.reconciler import Context
from sluice.kube import pki
from sluice.kube.pki import KeyPair
from sluice.kube.provided_pem import stored_chain
from sluice.manifests import labels, names, services
from sluice.manifests.node import Node
from sluice.manifests.statefulset import files_of
from sluice.manifests.strimzi_objects import belongs_to_strimzi
from sluice.plan.cluster.keys.certificate_checks import missing_names
from sluice.plan.cluster.keys.certificates import service_name_forms
from sluice.plan.cluster.listeners.bootstrap_services import (
    BootstrapName,
    NameHolder,
    check_provided_certificates,
    choose_reason,
    explain_withheld_name,
)
from sluice.plan.cluster.nodes.kafka_container_status import is_serving
from sluice.plan.problem import Problem
from sluice.plan.restore.objects_waiting_for_restore import waits_for_restore
from sluice.plan.text import join_sentences, name_items


@dataclass(frozen=True)
class _ServedNames:
    """The names for which a serving broker is known to present Sluice's own certificate."""

    broker: str
    names: frozenset[str]


def list_kept_bootstrap_services(objects: ClusterObjects, kafka_id: str) -> set[str]:
    """Names of the Services that are listed and were created for this Kafka cluster, or that Strimzi has taken."""
    listed = {entry.name for entry in objects.cluster.spec.bootstrap_services}
    kept = set()
    for body in objects.all("Service"):
        name = body["metadata"]["name"]
        if not _is_bootstrap_service(body):
            continue
        if belongs_to_strimzi(body) or (name in listed and _read_kafka_id(body) == kafka_id):
            kept.add(name)
    return kept


def _is_bootstrap_service(body: MutableBody) -> bool:
    return bool(labels_of(body).get(labels.PART) == services.BOOTSTRAP_PART)


def _read_kafka_id(body: MutableBody) -> str | None:
    kafka_id: str | None = (body["metadata"].get("annotations") or {}).get(labels.CLUSTER_ID_ANNOTATION)
    return kafka_id


class BootstrapServices:
    """Creates and updates a cluster's further bootstrap Services, during one reconciliation."""

    def __init__(self, context: Context, objects: ClusterObjects, kafka_id: str, nodes: Sequence[Node]) -> None:
        self._context = context
        self._objects = objects
        self._cluster = objects.cluster
        self._kafka_id = kafka_id
        self._brokers = [node for node in nodes if node.is_broker]
        self._listeners = [item for item in objects.cluster.spec.listeners if item.type is ListenerType.CLUSTER_IP]

    async def ensure(self) -> list[Condition]:
        """Write the Services that the cluster may have. Return the condition, which exists only if any is listed."""
        entries = self._cluster.spec.bootstrap_services
        if not entries:
            return []
        served = self._read_served_names()
        problems: list[Problem] = []
        warnings: list[str] = []
        for entry in entries:
            with self._objects.attempt() as attempt:
                found = await self._observe(entry, served)
                problems += await self._ensure_service(found)
                of_certificates, notes = check_provided_certificates(found)
                problems += of_certificates
                warnings += notes
            if attempt.problem is not None:
                problems.append(attempt.problem)
        return [_build_condition([entry.name for entry in entries], problems, warnings)]

    async def _ensure_service(self, found: BootstrapName) -> list[Problem]:
        """Apply one further bootstrap Service, built from the listeners' own, or return why it has to wait."""
        withheld = explain_withheld_name(found, self._kafka_id, is_restoring=waits_for_restore(self._cluster))
        if withheld is not None:
            return [withheld]
        name = found.entry.name
        sources = [self._find_listener_service(listener) for listener in self._listeners]
        if not sources or None in sources:
            message = f"Service {name} is waiting for the Services of the listeners. See the Ready condition"
            return [Problem(Reason.PROGRESSING, message, waiting=True)]
        body = services.further_bootstrap_service(
            name,
            self._cluster.name,
            self._cluster.namespace,
            self._kafka_id,
            [source for source in sources if source is not None],
            self._cluster.owner_reference(),
        )
        await self._objects.ensure(body)
        return []

    def _find_listener_service(self, listener: Listener) -> MutableBody | None:
        return self._objects.get("Service", names.bootstrap_service(self._cluster.name, listener.name))

    async def _observe(self, entry: BootstrapService, served: Sequence[_ServedNames]) -> BootstrapName:
        """Observe whether clients can use a bootstrap Service's name with TLS, and whether the name is already in use.

        ``unprepared`` lists the brokers whose certificates don't contain all forms of the name yet. ``uncovered``
        lists, by listener, the forms that are missing from a certificate that the user provides.
        """
        forms = service_name_forms(entry.name, self._cluster.namespace, self._context.settings.cluster_domain)
        encrypted = [listener for listener in self._listeners if listener.uses_tls]
        unprepared = [one.broker for one in served if encrypted and not forms <= one.names]
        uncovered = {}
        for listener in encrypted:
            if listener.certificate is None:
                continue
            missing = self._list_missing_forms(listener, forms)
            if missing and listener.certificate.issuer_ref is not None:
                unprepared = [one.broker for one in served]  # Sluice has asked cert-manager for these names
            elif missing:
                uncovered[listener.name] = missing
        return BootstrapName(entry, await self._find_holder(entry.name), forms, unprepared, uncovered)

    async def _find_holder(self, name: str) -> NameHolder:
        """Find out who owns the Service with this name, if it exists.

        A bootstrap Service that was created for a Kafka cluster with another id counts as somebody else's.
        """
        body = self._objects.get("Service", name)
        if body is None:
            body = await self._objects.kube.get("v1", "Service", self._cluster.namespace, name)
        if body is None:
            return NameHolder.NOBODY
        if belongs_to_strimzi(body):
            # Strimzi's server-side apply leaves Sluice's annotation in place.
            return NameHolder.STRIMZI_AGAIN if _read_kafka_id(body) == self._kafka_id else NameHolder.STRIMZI
        if not self._objects.is_ours(body):
            return NameHolder.SOMEBODY_ELSE
        if not _is_bootstrap_service(body):
            return NameHolder.THIS_CLUSTER
        return NameHolder.THIS_ENTRY if _read_kafka_id(body) == self._kafka_id else NameHolder.SOMEBODY_ELSE

    def _list_missing_forms(self, listener: Listener, forms: Collection[str]) -> list[str]:
        """The forms of a name that a listener's company certificate isn't valid for; none while it has no such one."""
        files = self._objects.read_secret(names.listener_certificates_secret(self._cluster.name))
        key = files.get(f"{listener.name}.key", "")
        certificates = files.get(f"{listener.name}.crt", "")
        chain = stored_chain(key, certificates, self._context.clock())
        return [] if chain is None else missing_names(chain.first, forms)

    def _read_served_names(self) -> list[_ServedNames]:
        """Return the names in each serving broker's certificate, or no names if the certificate is unknown."""
        started_with = {name: keys.pair for name, keys in running_keys(self._objects).items()}
        served = []
        for node in self._brokers:
            pod = self._objects.get("Pod", node.pod)
            if pod is None or not is_serving(pod):
                continue
            # A broker that reloads its certificate may no longer use the one that it started with.
            reloads = names.listeners_secret(node.name) in files_of(pod)
            pair = self._read_loaded_pair(node) if reloads else started_with.get(node.name)
            facts = None if pair is None else pki.inspect_certificate(pair, pair.cert_pem)
            served.append(_ServedNames(node.name, frozenset() if facts is None else facts.names))
        return served

    def _read_loaded_pair(self, node: Node) -> KeyPair | None:
        """The certificate of a broker that reloads its files; None until it has shown the latest ones."""
        body = self._objects.get("Secret", names.listeners_secret(node.name))
        if body is None:
            return None
        stored = BrokerSecret(body)
        return stored.pair if stored.loaded else None


def _build_condition(listed: Sequence[str], problems: Sequence[Problem], warnings: Sequence[str]) -> Condition:
    type_ = ConditionType.BOOTSTRAP_SERVICES_READY
    if problems:
        message = join_sentences([*(problem.message for problem in problems), *warnings])
        return conditions.make_condition(type_, False, choose_reason(problems), message)
    message = join_sentences([f"clients can reach the brokers through {name_items('Service', listed)}", *warnings])
    return conditions.make_condition(type_, True, Reason.READY, message)
