"""Finds those problems of a cluster that have to delay its restore or its switchover. Other problems don't."""

from collections.abc import Iterator, Sequence

from sluice.api.objects import Cluster
from sluice.api.reasons import Reason
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.cluster.status import ClusterReport, assess_own_readiness
from sluice.engine.restore.step import RestoreReadiness
from sluice.manifests import labels, names
from sluice.plan.cluster.listeners.listener_choice import choose_worker_listener
from sluice.plan.cluster.nodes.node_and_kafka_state import NodeHealth
from sluice.plan.cluster.nodes.spec_brokers import count_spec_brokers
from sluice.plan.cluster.upgrade.steps import DeferRestarts
from sluice.plan.text import join_some, name_items


def assess_restore_readiness(cluster: Cluster, objects: ClusterObjects, report: ClusterReport) -> RestoreReadiness:
    """Judge the nodes and Kafka. ``cluster`` has the status that this reconciliation has observed."""
    if assess_own_readiness(cluster, report).is_ready:
        return RestoreReadiness()
    of_kafka = list(_list_kafka_obstacles(cluster, report))
    of_clients = [*_list_route_obstacles(cluster, objects, report), *_list_credential_obstacles(objects, report)]
    can_copy = not of_kafka and _has_services_for_workers(cluster, objects, report)
    return RestoreReadiness(can_copy, [*of_kafka, *of_clients])


def _list_kafka_obstacles(cluster: Cluster, report: ClusterReport) -> Iterator[str]:
    """Reasons why topics wouldn't get the replicas, the settings or the volumes that the spec asks for."""
    kafka = report.kafka
    if not kafka.answers:
        yield "Kafka isn't responding"
        return
    staying = report.observed.desired.staying
    ready = {node.id for node in report.decided.view.nodes if node.health is NodeHealth.READY}
    if absent := [str(broker) for broker in staying if broker not in ready or broker in kafka.fenced]:
        yield f"{name_items('broker', absent, 'are')} unavailable"
    if len(staying) < count_spec_brokers(cluster.spec):
        yield "some of the brokers in the spec haven't been created"
    if report.decided.makes_progress:
        yield "nodes are being restarted"
    # Until then, brokers may advertise old addresses, or use other ways to authenticate.
    elif report.decided.view.stale and not isinstance(report.decided.step, DeferRestarts):
        yield "some nodes don't run with the current spec yet"
    if pinned := [node.name for node in report.decided.view.running if node.is_pinned]:
        yield f"{join_some(pinned)} wouldn't come back from a restart with all data"
    if kafka.problems:
        yield "Kafka hasn't applied all of the spec"
    if any(problem.reason is Reason.NOT_ENCRYPTED for problem in report.observed.problems):
        yield "the volumes aren't known to be encrypted"


def _has_services_for_workers(cluster: Cluster, objects: ClusterObjects, report: ClusterReport) -> bool:
    """A Service still works while a finalizer holds it. If no listener fits, the step for the workers reports that."""
    listener = choose_worker_listener(cluster, None)
    if listener is None:
        return True
    return not _list_missing_services(objects, report, listener.name)


def _list_missing_services(objects: ClusterObjects, report: ClusterReport, listener: str) -> list[str]:
    cluster = objects.cluster.name
    needed = [names.broker_service(cluster, listener, broker) for broker in report.observed.desired.staying]
    needed.append(names.bootstrap_service(cluster, listener))
    return [name for name in needed if objects.get("Service", name) is None]


def _list_route_obstacles(cluster: Cluster, objects: ClusterObjects, report: ClusterReport) -> Iterator[str]:
    """Reasons why clients might not reach the brokers at the listeners in the spec."""
    desired = report.observed.desired
    listeners = [listener.name for listener in cluster.spec.listeners]
    if broken := _find_broken_services(objects, report, listeners):
        yield f"{name_items('Service', sorted(broken), 'are')} missing, out of date or being deleted"
    elif desired.addresses.missing or desired.addresses.incomplete:
        yield "a listener is waiting for an address, a route or a certificate"
    elif unserved := [listener for listener in listeners if listener not in desired.served]:
        yield f"{name_items('listener', unserved, 'are')} waiting for a restart or a certificate"
    # A missing policy keeps nobody out, but an old one may.
    policy = names.network_policy(cluster.name)
    if objects.is_outdated("NetworkPolicy", policy):
        yield f"NetworkPolicy {policy} is out of date"


def _find_broken_services(objects: ClusterObjects, report: ClusterReport, listeners: Sequence[str]) -> set[str]:
    """The Services of these listeners that are missing, out of date or being deleted."""
    broken = {name for listener in listeners for name in _list_missing_services(objects, report, listener)}
    for service in objects.all("Service"):
        meta = service["metadata"]
        is_used = (meta.get("labels") or {}).get(labels.LISTENER) in listeners
        # A load balancer is removed while its finalizer still holds the Service.
        if is_used and ("deletionTimestamp" in meta or objects.is_outdated("Service", meta["name"])):
            broken.add(meta["name"])
    return broken


def _list_credential_obstacles(objects: ClusterObjects, report: ClusterReport) -> Iterator[str]:
    """Reasons why clients and brokers might not accept each other."""
    observed = report.observed
    if not observed.has_authorities or observed.keys.problems:
        yield "a CA or a certificate has a problem"
    secrets = [names.listeners_secret(node.name) for node in observed.desired.nodes]
    if outdated := [name for name in secrets if objects.is_outdated("Secret", name)]:
        yield f"{name_items('Secret', outdated, 'are')} out of date"
    if any(problem.reason is Reason.TOKEN_KEYS_MISSING for problem in observed.problems):
        yield "a listener refuses all tokens"
