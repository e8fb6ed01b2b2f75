"""Lists the states that a manifest doesn't show, but in which admission would accept a change that it rejects.

``kubectl sluice check`` first assumes that the previous manifests have taken full effect. But the usual way out of a
change that is stuck is to revert it, and a check that rejects the revert blocks the repair. So if one of the states
here lifts a refusal, ``check`` reports that refusal as a warning.

A new admission rule that reads a status needs an entry here if the rule can refuse an object that has no status.
"""

import itertools
from collections.abc import Iterator
from typing import Final, NamedTuple

from sluice.api.base import ConditionType
from sluice.api.body import Body
from sluice.api.reasons import Reason
from sluice.api.restore import RestorePhase
from sluice.api.schema import Against
from sluice.plan.cluster.nodes.identity import FIRST_IDS_APART, first_id_of
from sluice.plan.cluster.nodes.removed_ids_admission import list_changed_lists

_MANY_REPLICAS: Final = 1_000


class PossibleState(NamedTuple):
    """A state of an existing object. ``description`` completes the sentence "This change is rejected unless ..."."""

    description: str
    status: Body


def list_possible_states(body: Body, old: Body, *, had_cluster: bool) -> Iterator[PossibleState]:
    """The possible states of an object that changes from ``old`` to ``body``.

    Args:
        had_cluster: whether the MessagingCluster that ``old`` refers to is among the previous manifests.
    """
    if body["kind"] == "MessagingCluster":
        yield from _list_cluster_states(body, old)
        return
    if not had_cluster:
        not_found = _make_false_condition(ConditionType.READY, Reason.CLUSTER_NOT_FOUND)
        yield PossibleState("the cluster in the previous clusterRef has never existed", not_found)
    if body["kind"] == "Topic":
        yield from _list_topic_states(body, old)


def _list_cluster_states(body: Body, old: Body) -> Iterator[PossibleState]:
    yield PossibleState("the brokers haven't served the previous listener yet", {"listeners": []})
    growing = _make_false_condition(ConditionType.READY, Reason.GROWING_VOLUMES)
    yield PossibleState("the volumes haven't grown to the previous size", growing)
    opened = {"restore": {"phase": RestorePhase.COMPLETED.value}}
    yield PossibleState("the cluster has already opened to clients", opened)
    nodes = list(_invent_nodes_for_new_lists(body, old))
    yield PossibleState("the previous removedIds contained ids of the wrong pool", {"nodes": nodes})


def _invent_nodes_for_new_lists(body: Body, old: Body) -> Iterator[Body]:
    """Entries for ``status.nodes`` with which admission would accept the new ``removedIds`` of existing pools.

    Admission derives a pool's range of ids from its nodes. So a pool that has ``removedIds`` and is resized gets a node
    in the range of those ids, and every other pool gets a node in an unused range.
    """
    previous_pools = {pool["name"]: pool for pool in old["spec"].get("nodePools") or ()}
    pools = body["spec"].get("nodePools") or ()
    resized = {name for _, name in list_changed_lists(body, old)}
    listed = [node_id for pool in (*pools, *previous_pools.values()) for node_id in pool.get("removedIds") or ()]
    unused_ranges = itertools.count(first_id_of(max(listed, default=0)) + FIRST_IDS_APART, FIRST_IDS_APART)
    for pool in pools:
        name = pool["name"]
        if name not in previous_pools:
            continue
        node_id = first_id_of(min(pool["removedIds"])) if name in resized else next(unused_ranges)
        yield {"id": node_id, "name": f"{name}-{node_id}", "pool": name, "ready": True, "current": True}


def _list_topic_states(body: Body, old: Body) -> Iterator[PossibleState]:
    yield PossibleState("the previous manifest's partitions haven't been added yet", {"partitions": 1})
    yield PossibleState("the topic already has enough replicas", {"replicas": _MANY_REPLICAS})
    if _reverts_conditional_schema(body["spec"].get("schema") or {}, old["spec"].get("schema") or {}):
        refused = _make_false_condition(ConditionType.SCHEMA_READY, Reason.SCHEMA_INCOMPATIBLE)
        yield PossibleState("Sluice hasn't accepted the previous schema", refused)


def _reverts_conditional_schema(schema: Body, previous: Body) -> bool:
    """Whether a change takes back a schema that Sluice accepts only after it has read the topic's records."""
    if previous.get("against") != Against.RETAINED or not previous.get("versions"):
        return False
    return bool(schema.get("definition") == previous["versions"][-1]["definition"])


def _make_false_condition(kind: ConditionType, reason: Reason) -> Body:
    condition = {
        "type": kind.value,
        "status": "False",
        "reason": reason.value,
        "message": "",
        "lastTransitionTime": "1970-01-01T00:00:00Z",
    }
    return {"conditions": [condition]}
