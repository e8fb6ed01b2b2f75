"""Reports *pinned* nodes, which are running, but wouldn't return with their data after a restart or an eviction."""

from typing import Final

from sluice.api.reasons import Reason
from sluice.engine.cluster.step_values import NodeDecision
from sluice.plan.cluster.nodes.node_and_kafka_state import NodeHealth
from sluice.plan.cluster.restarts.restart_gate import RestartWait
from sluice.plan.cluster.upgrade.soak import UpgradeNode
from sluice.plan.problem import Problem
from sluice.plan.text import join_sentences, join_some

_REFUSED: Final = "Sluice doesn't restart such a node, and the PodDisruptionBudget doesn't allow its eviction"


def report_pinned_nodes(decided: NodeDecision) -> list[Problem]:
    """Report the ready nodes that wouldn't come back from a restart with their data, as one problem or none.

    Such a node is pinned, because its volume is being deleted or its pod template refers to something that is missing.
    Unready nodes are reported elsewhere, and so are those that a rolling restart reports or repairs.
    """
    left_to_restart = {member.node.id for member in decided.view.members if _is_left_to_restart(member, decided)}
    ready = [node for node in decided.view.nodes if node.health is NodeHealth.READY and node.id not in left_to_restart]
    messages = [node.why_not_restart for node in ready if node.volume_deleting]
    distinct_causes = dict.fromkeys(node.present_lacks for node in ready if node.present_lacks)
    for cause in distinct_causes:
        affected = [node.name for node in ready if node.present_lacks == cause]
        messages.append(f"{affected[0]} wouldn't start again: {cause}")
        if len(affected) > 1:
            messages.append(f"the same applies to {join_some(affected[1:])}")
    if not messages:
        return []
    return [Problem(Reason.NODE_CANNOT_RESTART, join_sentences([*messages, _REFUSED]))]


def _is_left_to_restart(member: UpgradeNode, decided: NodeDecision) -> bool:
    """Whether a rolling restart reports the node by being blocked, or brings it a template that lacks nothing."""
    if member.current or decided.view.at_rest:
        return False
    if isinstance(decided.step, RestartWait) and decided.step.blocked:
        return True
    return not (member.node.volume_deleting or member.target_lacks)
