"""The parts of a status that are true only while Sluice keeps measuring, and their withdrawal when it can't.

Everything else in a status remains: the records of what Sluice did, findings that report a problem, and the values
that later decisions compare with, such as a topic's size or the result of the last verification.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from sluice.api.base import Condition, ConditionType, Status
from sluice.api.cluster import MessagingClusterStatus
from sluice.api.deleted_topic import DeletedTopicStatus
from sluice.api.group import ConsumerGroupStatus
from sluice.api.open_listeners import OpenListenerStatus
from sluice.api.reasons import Reason
from sluice.api.replay import ReplayJobStatus, ReplayPhase
from sluice.api.restore import RestorePhase, RestoreStatus
from sluice.plan.standby.status import update_standby

MEASURED_CONDITIONS: Final[Mapping[str, Sequence[ConditionType]]] = {
    "MessagingCluster": (
        ConditionType.VOLUMES_CAN_GROW,
        ConditionType.LOG_LEVELS_APPLIED,
        ConditionType.OPEN_LISTENERS_SUPPORTED,
        ConditionType.BOOTSTRAP_SERVICES_READY,
    ),
    "Topic": (
        ConditionType.KEPT_UNTIL_CONSUMED,
        ConditionType.FLOOR_KEPT,
        ConditionType.CEILING_KEPT,
        ConditionType.REPLICATION_FITS,
        ConditionType.WRITERS_FIT,
        ConditionType.KEYS_FIT,
    ),
    "ConsumerGroup": (
        ConditionType.LAG_WITHIN_OBJECTIVE,
        ConditionType.WITHIN_ERROR_BUDGET,
        ConditionType.DEAD_LETTERS_WITHIN_LIMIT,
        ConditionType.DEAD_LETTERS_KEPT,
        ConditionType.SNAPSHOTS_TAKEN,
        ConditionType.OFFSETS_KEPT,
    ),
    "Archive": (
        ConditionType.STUCK,
        ConditionType.ALL_TOPICS_ARCHIVED,
        ConditionType.WITHOUT_GAPS,
        ConditionType.READABLE,
        ConditionType.BUCKET_SUITABLE,
        ConditionType.EXPIRED_ON_TIME,
        ConditionType.ERASURES_COMPLETE,
        ConditionType.REPLACED_COPIES_DELETED,
        ConditionType.LOCKED,
    ),
}
UNCHECKED: Final = "Sluice isn't checking this at the moment. See the Ready condition for the reason"
_STANDBY_UNCHECKED: Final = "Sluice isn't checking the standby at the moment. See the Ready condition of its cluster"


def list_unmeasured(kind: str, conditions: Iterable[Condition], reason: Reason, why: str) -> list[Condition]:
    """The measured ones of these conditions as ``Unknown``, without those that report a problem."""
    measured = MEASURED_CONDITIONS.get(kind, ())
    unknown = {"status": "Unknown", "reason": reason.value, "message": why}
    return [
        condition.model_copy(update=unknown)
        for condition in conditions
        if condition.type in measured and not _reports_problem(condition)
    ]


def _reports_problem(condition: Condition) -> bool:
    if condition.type == ConditionType.STUCK or condition.reason == Reason.UNCONSUMED_AT_RISK:
        return condition.status == "True"
    return condition.status == "False"


def clear_measured_fields(status: Status) -> Status:
    """The status without the fields that describe the present."""
    match status:
        case ConsumerGroupStatus():
            return status.model_copy(update={"membership": None})
        case DeletedTopicStatus():
            return status.model_copy(update={"remaining": None})
        case ReplayJobStatus(phase=ReplayPhase.RUNNING, progress=progress) if progress is not None:
            # The CRDs of all releases require a rate.
            progress = progress.model_copy(update={"records_per_second": 0, "seconds_left": None})
            return status.model_copy(update={"progress": progress})
        case MessagingClusterStatus():
            cleared = {
                "brokers": None,
                "nodes": [node.model_copy(update={"active_controller": None}) for node in status.nodes],
                "storage": [],
                "open_listeners": [_clear_use(listener) for listener in status.open_listeners],
                "restore": _clear_restore(status.restore),
            }
            return status.model_copy(update=cleared)
    return status


def _clear_use(listener: OpenListenerStatus) -> OpenListenerStatus:
    return listener.model_copy(update=dict.fromkeys(("clients", "more_clients", "unused_since", "confirmed_at")))


def _clear_restore(restore: RestoreStatus | None) -> RestoreStatus | None:
    if restore is None or restore.phase is not RestorePhase.RUNNING:
        return restore
    restore = restore.model_copy(update={"bytes_per_second": None, "seconds_left": None})
    if restore.standby is None:
        return restore
    # Without blockers, the standby would look ready for a promotion.
    blockers = [_STANDBY_UNCHECKED]
    return update_standby(restore, delay_seconds=None, switchover_blockers=blockers, failover_blockers=blockers)
