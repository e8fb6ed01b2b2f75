"""Changes of a pool's ``removedIds``, and the rule that keeps a mistake in them from removing the wrong broker.

A pool's nodes are its lowest ids that aren't listed. So a mistyped id, or an id that is taken out of the list, would
remove the broker with the highest id. The rule: a change of the list may only remove brokers that the list contains.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from sluice.api.cluster import NodePool
from sluice.api.cluster_status import MessagingClusterStatus
from sluice.api.node_requests import parse_drain
from sluice.api.placement import Transfer
from sluice.api.reasons import Reason
from sluice.plan.cluster.nodes.identity import FIRST_IDS_APART, first_id_of
from sluice.plan.problem import Problem
from sluice.plan.text import join_some, name_items


def name_ids(noun: str, ids: Collection[int], verb: str = "") -> str:
    """A noun with node ids in ascending order: ``brokers 101, 102``."""
    return name_items(noun, [str(id_) for id_ in sorted(ids)], verb)


@dataclass(frozen=True)
class PoolChange:
    """A pool as the spec has it now, compared with its previous state.

    Attributes:
        first: the pool's first id.
        members: ids of its nodes before the change, without those that were already being removed.
        listed_before: its ``removedIds`` before the change.
    """

    pool: NodePool
    first: int
    members: frozenset[int]
    listed_before: frozenset[int]

    @property
    def leaving(self) -> frozenset[int]:
        """Ids of the nodes that the change removes."""
        return self.members.difference(self.pool.node_ids(self.first))

    @property
    def joining(self) -> frozenset[int]:
        """Ids of the nodes that the change adds."""
        return frozenset(self.pool.node_ids(self.first)) - self.members

    def explain_refusal(self) -> str | None:
        """The reason why the change may be a mistake, with the solution; None if it is unambiguous.

        A pool's nodes are its lowest ids that ``removedIds`` doesn't list, so a wrong entry would remove the broker
        with the highest id. For that reason, a change of the list may only remove brokers that the list contains.
        """
        name, listed = self.pool.name, frozenset(self.pool.removed_ids)
        if of_other_pools := [id_ for id_ in listed if first_id_of(id_) != self.first]:
            return (
                f"removedIds of node pool {name} contains {name_ids('id', of_other_pools)}, but this pool's ids are "
                f"{self.first} to {self.first + FIRST_IDS_APART - 1}. List a broker by its node id, which is the last "
                "part of its name"
            )
        if listed == self.listed_before or not (leaving_unlisted := self.leaving - listed):
            return None
        effect = f"this would remove {name_ids('broker', leaving_unlisted)}, which removedIds doesn't list"
        if returning := self.listed_before & self.joining:
            return (
                f"{name_ids('id', returning, 'were')} taken out of removedIds of node pool {name}, and {effect}. Put "
                f"{name_ids('id', returning)} back, or raise replicas to {self.pool.replicas + len(leaving_unlisted)}"
            )
        return (
            f"removedIds of node pool {name} has changed, and {effect}. List every broker that you want to remove, and "
            f"lower replicas by their number. The pool's brokers are {join_some(list(map(str, sorted(self.members))))}"
        )

    def describe_replacement(self) -> str | None:
        """A warning if the change lists a broker without lowering ``replicas``; otherwise None."""
        if not (replaced := self.leaving.intersection(self.pool.removed_ids)) or not self.joining:
            return None
        return (
            f"node pool {self.pool.name} gets the new {name_ids('broker', self.joining)} in place of "
            f"{name_ids('broker', replaced)}, because replicas is {self.pool.replicas}. To remove a broker without "
            f"replacing it, set replicas to {self.pool.replicas - len(self.joining)}"
        )

    def undo(self) -> NodePool:
        """The pool with the nodes that it had before the change. A pool without nodes has none to lose, and is kept."""
        if not self.members:
            return self.pool
        gaps = [id_ for id_ in range(self.first, max(self.members)) if id_ not in self.members]
        return self.pool.model_copy(update={"replicas": len(self.members), "removed_ids": gaps})


@dataclass(frozen=True)
class AcceptedPools:
    """The pools that the operator acts on.

    Attributes:
        pools: those of the spec. A pool whose change is refused has its previous nodes.
        removed_ids: the value for ``status.removedIds``, with which the next change is compared.
        replacements: warnings on brokers that are replaced instead of removed.
    """

    pools: Sequence[NodePool]
    removed_ids: list[int]
    problems: Sequence[Problem]
    replacements: Sequence[str]


def accept_pools(
    pools: Sequence[NodePool],
    firsts: Mapping[str, int],
    existing: Collection[int],
    status: MessagingClusterStatus,
    drain: str | None,
) -> AcceptedPools:
    """Accept each pool's change, or keep the pool as it was if its ``removedIds`` may remove the wrong broker.

    The webhook makes the same check, but the stored spec may have been written while the webhook was down.

    Args:
        firsts: first node id of each pool.
        existing: ids of the nodes that have a volume or a StatefulSet.
        drain: the value of the drain annotation.
    """
    draining = {node.id for node in status.nodes if node.transfer is Transfer.DRAINING}
    present_ids = {*existing, *(node.id for node in status.nodes if node.id not in draining)}
    # A broker is drained either because it is being removed, or because the annotation requests it.
    try:
        being_removed = draining - parse_drain(drain)
    except ValueError:  # any of them may be drained on request, and has to be kept then
        being_removed = set()
    accepted: list[NodePool] = []
    removed_ids: list[int] = []
    problems: list[Problem] = []
    replacements: list[str] = []
    for pool in pools:
        first = firsts[pool.name]
        listed_before = frozenset(id_ for id_ in status.removed_ids if first_id_of(id_) == first)
        # Brokers whose removal was accepted earlier don't count as members of the pool, even if they still run.
        already_removed = listed_before | being_removed.difference(pool.node_ids(first))
        members = frozenset(id_ for id_ in present_ids - already_removed if first_id_of(id_) == first)
        change = PoolChange(pool, first, members, listed_before)
        if (refusal := change.explain_refusal()) is None:
            accepted.append(pool)
            removed_ids += pool.removed_ids
            replacements += filter(None, [change.describe_replacement()])
        else:
            accepted.append(change.undo())
            removed_ids += listed_before
            problems.append(Problem(Reason.SCALE_DOWN_REFUSED, f"{refusal}. Until then, the pool keeps its brokers"))
    return AcceptedPools(accepted, sorted(removed_ids), problems, replacements)
