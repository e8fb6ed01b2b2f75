"""Voters of the metadata quorum (KIP-853): their next change, or the reason to wait.

Pure and without memory: it is called again after each change, with Kafka's new state, so that the operator may be
killed anywhere. One voter is added or removed at a time, and a majority is always caught up.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Final

from sluice.plan.cluster.nodes.identity import version_key
from sluice.plan.kafka_types import FETCH_TIMEOUT_MS, QuorumDescription, QuorumReplica

_FORGETS: Final = (4, 4)
"""The first version of Kafka, and of its metadata, that can unregister controllers (KIP-1312)."""
NEEDS_LATER_METADATA: Final = (
    "controllers can be removed only with metadata version 4.4 or later: restore the previous spec.nodePools, upgrade "
    "Kafka, and raise its feature levels"
)


def can_remove_controllers(format_version: str) -> bool:
    """Whether a cluster with metadata of this version can remove controllers."""
    return version_key(format_version) >= _FORGETS


@dataclass(frozen=True)
class AddVoter:
    """Add this controller to the quorum's voters: it has caught up with the metadata log."""

    controller: int
    directory_id: str


@dataclass(frozen=True)
class RemoveVoter:
    """Remove this controller from the quorum's voters: it has stopped permanently, or lost this disk."""

    controller: int
    directory_id: str


@dataclass(frozen=True)
class VoterWait:
    """The quorum's voters differ from the spec, and can't be changed yet."""

    why: str


def next_voter_change(
    wanted: Mapping[int, str], leaving: Collection[int], quorum: QuorumDescription
) -> AddVoter | RemoveVoter | VoterWait | None:
    """The next change of the KRaft quorum's voters, or the reason to wait; None if they match the spec.

    Args:
        wanted: names of the controllers that the spec asks for, by id.
        leaving: ids of other controllers that still run, or may.
    """
    voter_ids = {voter.id for voter in quorum.voters}
    to_add = [controller for controller in sorted(wanted) if controller not in voter_ids]
    to_remove = [voter for voter in quorum.voters if voter.id not in wanted and voter.id not in leaving]
    caught_up_observers = {observer.id for observer in quorum.observers if _is_caught_up(observer, quorum)}
    # If a voter lags while an observer with the same id is caught up, the node has returned with an empty disk.
    emptied = [voter for voter in quorum.voters if voter.id in caught_up_observers and voter.id not in quorum.caught_up]
    if not (to_add or to_remove or emptied):
        return None
    if len(quorum.caught_up) < quorum.majority:
        return VoterWait(
            "Sluice is waiting for a majority of the controllers to catch up before it adds or removes voters"
        )
    if emptied:
        return RemoveVoter(emptied[0].id, emptied[0].directory_id)
    if to_add:
        return _add_voter({controller: wanted[controller] for controller in to_add}, quorum)
    # Old voters are removed last, when all wanted controllers are voters.
    return RemoveVoter(to_remove[0].id, to_remove[0].directory_id)


def _add_voter(to_add: Mapping[int, str], quorum: QuorumDescription) -> AddVoter | VoterWait:
    """Add the first of the controllers ``to_add`` (names by id) that has caught up as an observer, or wait for them."""
    caught_up = {observer.id: observer for observer in quorum.observers if _is_caught_up(observer, quorum)}
    ready = [caught_up[controller] for controller in to_add if controller in caught_up]
    late_names = [name for controller, name in to_add.items() if controller not in caught_up]
    voter_ids = {voter.id for voter in quorum.voters}
    # A quorum of two tolerates no failure. So a single voter gets a second only when a third can follow at once.
    must_wait_for_third = len(voter_ids) <= 1 and len(ready) == 1 and len(to_add) > 1
    if ready and not must_wait_for_third:
        return AddVoter(ready[0].id, ready[0].directory_id)
    them = "it has" if len(late_names) == 1 else "they have"
    return VoterWait(f"{', '.join(late_names)} will be added to the quorum's voters as soon as {them} caught up")


@dataclass(frozen=True, kw_only=True)
class LeavingControllers:
    """The state that decides when to remove controllers that the spec no longer has.

    Attributes:
        stop_requested: for each leaving controller, by id, whether its StatefulSet is scaled to 0.
        wanted: names of the controllers that stay, by id.
        quorum: the quorum as its leader describes it; None until the first voters are complete.
        settled: no node lacks more than a Sluice release, so all know where the other controllers are.
        forgets: Kafka can unregister controllers (KIP-1312). Otherwise a removed controller would block every later
            metadata version, since it never reported support for it.
        draining: a leaving broker still has replicas, and may know only the old controllers.
        postponed: the spec asks for more controllers than ``wanted``, which Sluice can't create yet.
        stopping: ids of nodes whose pods are going down, as after an eviction. The quorum takes seconds to notice.
    """

    stop_requested: Mapping[int, bool]
    wanted: Mapping[int, str]
    quorum: QuorumDescription | None
    settled: bool
    forgets: bool
    draining: bool = False
    postponed: bool = False
    stopping: frozenset[int] = frozenset()

    def why_kept(self, node: int) -> str | None:
        """The reason that a leaving node can't stop yet or, once stopped, can't be deleted.

        None if it can, or if it is no controller. Controllers are deleted together, so other nodes restart only once.
        """
        if node not in self.stop_requested:
            return None
        if self.quorum is None:
            return "it can't be removed until the controllers have formed their initial quorum"
        voters = {voter.id for voter in self.quorum.voters}
        if self.stop_requested[node]:
            all_out = all(self.stop_requested.values()) and not voters & self.stop_requested.keys()
            return None if all_out else ("waiting for other controllers to be removed first")
        if not self.forgets:
            return NEEDS_LATER_METADATA
        if self.postponed:
            return "waiting for the new controllers to be created first"
        if self.draining:
            return "waiting for replicas to move off the brokers that are being removed"
        if not self.settled:
            return "waiting for the other nodes to restart with the new list of controllers"
        if (self.stopping - {node}) & self.quorum.caught_up:
            return "waiting for another controller to finish stopping"
        return explain_needed_controller(node, self.wanted, self.quorum)


def explain_needed_controller(controller: int, wanted: Mapping[int, str], quorum: QuorumDescription) -> str | None:
    """The reason that a controller that the spec no longer has can't stop yet; None if it can."""
    voters = {voter.id for voter in quorum.voters}
    if controller not in voters:
        return None
    if absent := [name for id_, name in sorted(wanted.items()) if id_ not in voters]:
        return f"waiting for {', '.join(absent)} to join the quorum's voters first"
    remaining = len(quorum.caught_up - {controller})
    if remaining < quorum.majority:
        return (
            f"without it, only {remaining} of {len(voters)} controllers would be caught up, and {quorum.majority} are "
            "needed"
        )
    return None


def _is_caught_up(replica: QuorumReplica, quorum: QuorumDescription) -> bool:
    """Whether an observer of the quorum was at the end of the leader's log within the fetch timeout."""
    leader = quorum.leader
    return leader is not None and replica.last_caught_up_ms >= leader.last_caught_up_ms - FETCH_TIMEOUT_MS
