"""Decides which revision each node has to run until the upgrade restarts it with the spec's revision.

A node's *previous* revision is the last one that was proven: the one that it ran before the first change that hasn't
completed. Further changes of the spec leave it as it is, so that a rollback never ends halfway.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum
from typing import Final

from sluice.api.upgrade import UpgradeCause, UpgradePhase, UpgradeStatus
from sluice.plan.released_messages import is_released_withdrawal

WITHDRAWN: Final = "the spec no longer asks for it"
"""The evidence of a rollback that the user has asked for."""


class RevisionAssignment(Enum):
    """The revision that a node's StatefulSet gets or keeps."""

    TARGET = "target"
    """It is as the spec asks, and needs no previous revision."""
    UPGRADED = "upgraded"
    """It is as the spec asks, and keeps its previous revision."""
    WAITING = "waiting"
    """It keeps its proven revision until its turn."""
    SUPERSEDED = "superseded"
    """It keeps the revision of an earlier, unfinished change until its turn, and also its previous revision."""
    EXEMPT = "exempt"
    """It has all that the running upgrade is about. It only lacks a Sluice release that was installed meanwhile."""
    ROLL_BACK = "roll back"
    """It returns to its previous revision."""


@dataclass(frozen=True)
class NodeRevisions:
    """A node's present and previous revision, compared with the one that the spec asks for.

    Attributes:
        runs_target: the present revision is that one.
        runs_spec: the present revision is that one, or another Sluice release made it from the same spec.
        ran_target: as ``runs_target``, of the previous revision.
        ran_spec: as ``runs_spec``, of the previous revision.
    """

    runs_target: bool
    runs_spec: bool
    has_previous: bool = False
    ran_target: bool = False
    ran_spec: bool = False


def assign_revisions(
    nodes: Mapping[int, NodeRevisions], record: UpgradeStatus | None, target: str
) -> dict[int, RevisionAssignment]:
    """The assignment of each node, by id. ``record``: ``status.upgrade``; ``target``: see `format_target`."""
    reverted = is_upgrading(record) and all(node.ran_spec for node in nodes.values() if node.has_previous)
    pending = is_upgrading(record) or not all(node.runs_target for node in nodes.values())
    return {id_: _assign(node, record, target, reverted=reverted, pending=pending) for id_, node in nodes.items()}


def _assign(
    node: NodeRevisions, record: UpgradeStatus | None, target: str, *, reverted: bool, pending: bool
) -> RevisionAssignment:
    """Decide which revision of the pod template a node gets or keeps.

    ``record`` is the upgrade's status, and ``target`` is the revision that the spec requests. ``reverted`` means that
    the spec is back to what it was before the running upgrade, and ``pending`` that an upgrade is running or due.
    """
    if node.has_previous and needs_rollback(record, target):
        return RevisionAssignment.ROLL_BACK
    if not node.runs_target:
        return _assign_outdated(node, record, target, reverted=reverted)
    is_watched = node.has_previous and pending and not (reverted and node.ran_target)
    return RevisionAssignment.UPGRADED if is_watched else RevisionAssignment.TARGET


def _assign_outdated(
    node: NodeRevisions, record: UpgradeStatus | None, target: str, *, reverted: bool
) -> RevisionAssignment:
    """Decide whether a node that doesn't run the ``target`` revision is rolled back, or keeps its revision for now.

    ``record`` is the upgrade's status. ``reverted`` means that the spec is back to what it was before that upgrade. A
    node ``has_previous`` if it was upgraded, and its previous revision is still stored for a rollback.
    """
    runs_reverted_change = reverted and (node.ran_target or not node.runs_spec)
    # A revision that has failed doesn't stay while the next change is tried.
    if node.has_previous and (_has_failed(record) or runs_reverted_change):
        return RevisionAssignment.ROLL_BACK if is_upgrading(record) else RevisionAssignment.WAITING
    # The node has the changed spec, and differs only by a release of Sluice that was installed during the upgrade.
    if node.runs_spec and record is not None and record.target != target and is_progressing_to(record, target):
        return RevisionAssignment.EXEMPT
    # The node runs an earlier change that never completed.
    if node.has_previous and (record is None or is_upgrading(record)):
        return RevisionAssignment.SUPERSEDED
    return RevisionAssignment.WAITING


def format_target(asked: str, release: str) -> str:
    """An upgrade's target, made of two hashes: of the spec's request, and of the release of Sluice that runs it."""
    return f"{asked} {release}"


def asks_for_same_spec(first: str, second: str) -> bool:
    """Whether two targets differ in no more than the release of Sluice."""
    return first.partition(" ")[0] == second.partition(" ")[0]


def needs_rollback(record: UpgradeStatus | None, target: str) -> bool:
    """Whether the recorded upgrade to ``target`` has failed, so that nodes must run their previous revision."""
    return record is not None and _has_failed(record) and _has_target(record, target)


def is_progressing_to(record: UpgradeStatus, target: str) -> bool:
    """Whether the recorded upgrade is under way, and is the one to ``target``."""
    return record.phase is UpgradePhase.PROGRESSING and _has_target(record, target)


def is_upgrade_in_charge(record: UpgradeStatus | None, target: str) -> bool:
    """Whether a running or failed upgrade decides which nodes run ``target``, rather than the spec alone."""
    return is_upgrading(record) or needs_rollback(record, target)


def is_upgrading(record: UpgradeStatus | None) -> bool:
    """Whether an upgrade has begun and neither completed nor been rolled back."""
    return record is not None and record.phase in (UpgradePhase.PROGRESSING, UpgradePhase.ROLLING_BACK)


def _has_failed(record: UpgradeStatus | None) -> bool:
    if record is None or record.phase not in (UpgradePhase.ROLLING_BACK, UpgradePhase.ROLLED_BACK):
        return False
    return not (record.withdrawn or is_released_withdrawal(record.evidence))


def _has_target(record: UpgradeStatus, target: str) -> bool:
    """A change of the spec stays the same upgrade under another Sluice release. A change of the release doesn't."""
    if record.cause is UpgradeCause.SPEC:
        return asks_for_same_spec(record.target, target)
    return record.target == target
