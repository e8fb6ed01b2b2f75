"""Asks every node whether it supports listeners without authentication, and reports the result in a condition."""

from sluice.api.base import Condition, ConditionType
from sluice.api.objects import Cluster, has_true_condition
from sluice.api.reasons import Reason
from sluice.engine.cluster.log_levels import ReadLogLevels, ask_nodes_for_loggers
from sluice.engine.cluster.step_values import ObservedCluster
from sluice.engine.runtime import conditions
from sluice.engine.runtime.reconciler import Context
from sluice.plan.cluster.listeners.open_listener_support import SUPPORT_LOGGER, assess_support, report_unapplied_network
from sluice.plan.cluster.nodes.node_and_kafka_state import NodeHealth


async def check_open_listener_support(
    context: Context, cluster: Cluster, observed: ObservedCluster, read: ReadLogLevels
) -> list[Condition]:
    """The condition ``OpenListenersSupported``, which a cluster has only while its spec has such a listener."""
    if not any(listener.is_open for listener in cluster.spec.listeners):
        return []
    type_ = ConditionType.OPEN_LISTENERS_SUPPORTED
    nodes = observed.view.running
    ready = [node for node in nodes if node.health is NodeHealth.READY]
    answers = await ask_nodes_for_loggers(context, cluster, ready, [SUPPORT_LOGGER], read)
    loggers = {node.name: answers.get(node.name) for node in nodes}
    support = assess_support(loggers, was_supported=has_true_condition(cluster, type_))
    if support.is_supported and observed.desired.unapplied_network:
        support = report_unapplied_network(observed.desired.unapplied_network)
    reason = Reason.READY if support.is_supported else Reason.OPEN_LISTENERS_PENDING
    return [conditions.make_condition(type_, support.is_supported, reason, support.message)]
