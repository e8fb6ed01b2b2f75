"""Writes ``spec.logging.levels`` where the nodes read them, and reports in a condition whether the nodes use them."""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Mapping, Sequence
from ssl import SSLContext

from sluice.api.base import Condition, ConditionType
from sluice.api.objects import Cluster
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.cluster.step_values import ObservedCluster
from sluice.engine.runtime import conditions
from sluice.engine.runtime.errors import ClusterNotReadyError
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.errors import KafkaError
from sluice.manifests import names
from sluice.manifests.metadata import encode_secret_data
from sluice.plan.cluster.config.log_levels import (
    LEVELS_FILE,
    assess_log_levels,
    format_levels_file,
    list_loggers_to_check,
)
from sluice.plan.cluster.nodes.node_and_kafka_state import NodeHealth, NodeState

_LOG = logging.getLogger(__name__)

ReadLogLevels = Callable[[str, SSLContext | None, int, Sequence[str]], Awaitable[Mapping[str, str]]]
"""As `sluice.kafka.log_levels.read_log_levels`."""


async def write_log_levels(objects: ClusterObjects) -> None:
    """Bring the nodes' file up to date. It has to exist before a new node starts. Without the field, there is none."""
    spec = objects.cluster.spec
    name = names.identity_secret(objects.cluster.name)
    wanted = None if spec.logging is None else format_levels_file(spec.logging.levels)
    secret = objects.get("Secret", name)
    if secret is not None and objects.read_secret(name).get(LEVELS_FILE) != wanted:
        data = {LEVELS_FILE: None} if wanted is None else encode_secret_data({LEVELS_FILE: wanted})
        await objects.patch(secret, {"data": data})


async def check_log_levels(
    context: Context, cluster: Cluster, observed: ObservedCluster, read: ReadLogLevels
) -> list[Condition]:
    """The condition ``LogLevelsApplied``, which a cluster has only while it sets ``spec.logging``."""
    if cluster.spec.logging is None:
        return []
    levels = cluster.spec.logging.levels
    type_ = ConditionType.LOG_LEVELS_APPLIED
    ready = [node for node in observed.view.nodes if node.health is NodeHealth.READY]
    answers = await ask_nodes_for_loggers(context, cluster, ready, list_loggers_to_check(levels), read)
    verdict = assess_log_levels(levels, answers)
    has_answer = any(answer is not None for answer in answers.values())
    # A node that is stopping, or is slow to answer, doesn't undo what is known about this very spec.
    applied_before = [one for one in cluster.status.conditions if one.type == type_ and one.status == "True"]
    was_this_spec_applied = bool(applied_before) and applied_before[0].observed_generation == cluster.generation
    if verdict.is_applied is None and has_answer and was_this_spec_applied:
        return applied_before
    return [conditions.make_condition(type_, verdict.is_applied, verdict.reason, verdict.message)]


async def ask_nodes_for_loggers(
    context: Context, cluster: Cluster, nodes: Sequence[NodeState], loggers: Sequence[str], read: ReadLogLevels
) -> dict[str, Mapping[str, str] | None]:
    """The levels of those ``loggers`` that each node has, by node name. None: the node didn't respond."""
    if not nodes:
        return {}
    try:
        settings = (await context.clusters.admin_of(cluster.key)).settings
        of_brokers = settings.ssl_context()
        of_controllers = (settings.for_controllers or settings).ssl_context()
    except (KafkaError, ClusterNotReadyError) as error:
        _LOG.info("%s: can't read the nodes' loggers now: %s", cluster.key, error.message)
        return dict.fromkeys(node.name for node in nodes)

    async def ask(node: NodeState) -> Mapping[str, str] | None:
        port, tls = (names.REPLICATION_PORT, of_brokers) if node.broker else (names.CONTROLLER_PORT, of_controllers)
        try:
            host = names.node_host(cluster.name, cluster.namespace, node.name)
            return await read(f"{host}:{port}", tls, node.id, loggers)
        except KafkaError as error:
            _LOG.info("%s: can't read the loggers of %s now: %s", cluster.key, node.name, error.message)
            return None

    return dict(zip((node.name for node in nodes), await asyncio.gather(*map(ask, nodes)), strict=True))
