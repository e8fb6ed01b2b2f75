"""The description of a promotion, or of the opening of a standby, for its approvers and for the audit log's views."""

from collections.abc import Iterator, Sequence
from typing import Final

from sluice.api.restore import RestoreFrom, RestoreStatus
from sluice.api.standby import Promotion, PromotionMode
from sluice.plan.approval.plan_description import PlanDescription, PlanFact
from sluice.plan.standby.open_now import opens_now
from sluice.plan.standby.opening import StandbyOpening
from sluice.plan.standby.promotion import list_left_behind

_EFFECTS: Final = {
    PromotionMode.SWITCHOVER: "the primary is closed, and then the standby replaces it",
    PromotionMode.FAILOVER: "the standby replaces the primary, and records that weren't archived yet are lost",
}
OPENING_EFFECT: Final = PlanFact("Effect", "the standby opens as an independent copy, and doesn't replace the primary")


def describe_promotion(cluster: str, spec: RestoreFrom, request: Promotion, status: RestoreStatus) -> PlanDescription:
    """Describe a promotion that is waiting for approval. Whatever changes its request also changes the description."""
    facts = (
        *describe_promotion_request(request),
        *describe_left_behind(list_left_behind(spec)),
        *_describe_standby(status),
    )
    return PlanDescription(f"{request.mode.lower()} to {cluster}", facts, plan_hash=status.plan_hash)


def describe_opening(cluster: str, status: RestoreStatus) -> PlanDescription:
    """Describe the opening of a standby whose ``restoreFrom`` was removed."""
    facts = [OPENING_EFFECT, *describe_left_behind(status.left_behind or ()), *_describe_standby(status)]
    if status.standby is not None:
        facts.append(_identify_standby(status.standby.id))
    return PlanDescription(f"opening of {cluster}", tuple(facts), plan_hash=status.plan_hash)


def list_left_behind_in_opening(spec: RestoreFrom) -> list[str] | None:
    """The value of ``status.restore.leftBehind``. An opening's ``spec`` is only implied, so approvers can't read it."""
    if not isinstance(spec.promote, StandbyOpening):
        return None
    return list(list_left_behind(spec)) or None


def describe_promotion_request(request: Promotion) -> Iterator[PlanFact]:
    """The facts in ``spec.restoreFrom.promote``, which the audit log contains too."""
    yield PlanFact("Effect", _EFFECTS[request.mode])
    if request.reason is not None:
        yield PlanFact("Reason", request.reason)
    if opens_now(request):
        yield PlanFact("Open now", "the standby opens with the records that it has, even if topics are incomplete")
    elif request.open_now is not None:
        yield PlanFact("Open now", f"no effect, because {request.open_now} doesn't confirm this request")
    if request.clients_stopped:
        yield PlanFact("Clients", "the requester confirms that all clients of the primary are stopped")
    if request.deadline is not None:
        yield PlanFact("Deadline", request.deadline)
    if request.standby_id:
        yield _identify_standby(request.standby_id)


def describe_left_behind(topics: Sequence[str]) -> Iterator[PlanFact]:
    """The topics that the standby doesn't have to contain."""
    if topics:
        yield PlanFact("May leave behind", ", ".join(topics))


def _identify_standby(standby_id: str) -> PlanFact:
    return PlanFact("Standby id", standby_id, is_background=True)


def _describe_standby(status: RestoreStatus) -> Iterator[PlanFact]:
    if status.standby is None:
        return
    yield PlanFact("Primary", f"Kafka cluster {status.standby.primary_kafka_id}", is_background=True)
    if status.standby.complete_until is not None:
        yield PlanFact("Complete until", status.standby.complete_until, is_background=True)
