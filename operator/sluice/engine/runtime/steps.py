"""Runs a reconciler as a list of steps. The due objects of a lane run each step together, to share requests.

There are two sorts of steps:

- A function of the scan, such as "connect" or "plan", is needed by the steps after it. It leaves its findings in the
  scan. An error or an `Outcome` that it returns for an object ends the pass for that object, and an error that it
  raises ends the reconciliation of all.
- A `ReportingStep` owns some fields and conditions of the status. No other step needs it, so its failure only makes
  its condition ``Unknown``.

Either may return a `StepReport`. Reports are collected in the scan, for the one step that writes the status.
"""

import asyncio
import copy
import logging
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum
from typing import Any, Final

from sluice.api.base import Condition, ConditionType
from sluice.api.objects import AnyResource, Key
from sluice.api.reasons import Reason
from sluice.engine.runtime.bulk import call_each, get_readable
from sluice.engine.runtime.conditions import make_condition
from sluice.engine.runtime.errors import ChangedError, NotLeaderError, UserError, WaitingError
from sluice.engine.runtime.loop import explain_error, log_failure
from sluice.engine.runtime.measurements import clear_measured_fields, list_unmeasured
from sluice.engine.runtime.reconciler import Context, Outcome, Results
from sluice.kafka.errors import KafkaRefusedError

logger = logging.getLogger(__name__)

STEP_SECONDS: Final = 120.0
"""Time after which a `ReportingStep` is cancelled, so that the others run; the next pass continues it."""
_EXPLAINED: Final = (UserError, WaitingError, KafkaRefusedError)
"""Errors that have a reason and a message for the condition."""


@dataclass(frozen=True, slots=True)
class StepReport:
    """A step's part of an object's status. Fields and conditions of the step that aren't in it are removed.

    Attributes:
        fields: values by the Python names of fields of the kind's status.
        conditions: made with `conditions.make_condition`; the writer of the status fills in their times.
        again: for Topics, seconds until the step has to run again; None: the usual interval, if it has conditions.
            Infinity: only a change of the spec changes the report.
    """

    fields: Mapping[str, object] = field(default_factory=dict)
    conditions: Sequence[Condition] = ()
    again: float | None = None


Reports = Mapping[Key, StepReport | Outcome | Exception | None]
"""A step's answer for each object. None, or no entry: the object goes on, and there is nothing to report."""


@dataclass
class Scan[ResourceT: AnyResource]:
    """One reconciliation of a batch of objects by a list of steps. Subclasses add the data that steps share.

    Attributes:
        resources: the objects that are still in the pass. A function may replace them with amended ones.
        reports: the reports for each object so far, in the order of the steps.
    """

    context: Context
    resources: Sequence[ResourceT]
    reports: dict[Key, list[StepReport]] = field(default_factory=dict, init=False)


class DepartureReason(Enum):
    """The reason that an object is no longer reconciled by the steps."""

    DELETING = "deleting"
    """The object is being deleted, and still has a finalizer. Its cluster may be gone, and its name another's."""
    GONE = "gone"
    """The object no longer exists."""
    PAUSED = "paused"
    """The object has the annotation that suspends reconciliation."""
    REFUSED = "refused"
    """Its name belongs to another object or tenant, or the cluster is missing or doesn't allow the namespace."""


class ReportingStep[ResourceT: AnyResource, ScanT: Scan[Any]](ABC):
    """One subject of a kind that no other step depends on, such as a group's lag objective.

    A step that leaves something outside of Kubernetes calls `finalizers.add_finalizer` first. The reconciler removes
    the finalizer once `leave` of every step has returned.
    """

    fields: Sequence[str] = ()
    """Python names of its status fields. They keep their values while the step fails, except for measurements."""
    conditions: Sequence[ConditionType]
    """Types of its conditions. While the step fails, the first and those that are measurements are ``Unknown``."""

    def wants(self, resource: ResourceT, /) -> bool:
        """Whether the step has to run for the object: its spec uses the feature, or something is left to clean up."""
        return True

    @abstractmethod
    async def run(self, scan: ScanT, /) -> Reports:
        """A report or an error for each object; a missing one counts as empty, and a raised error for all objects.

        The scan is a copy that has only objects that the step wants, and at least one.
        """

    async def leave(self, key: Key, resource: ResourceT | None, why: DepartureReason, /) -> None:  # noqa: B027
        """Clean up after an object that is deleted, paused or refused; ``resource`` is None if it is gone.

        It is called for every object, wanted or not, and maybe repeatedly. After an error it is called again.
        """

    def list_unknown_conditions(self, resource: ResourceT, reason: Reason, why: str, /) -> list[Condition]:
        """Its conditions that become ``Unknown`` when a reconciliation ends with an error. The spec may be None."""
        return []


type AnyStep[ScanT: Scan[Any]] = ReportingStep[Any, ScanT] | Callable[[ScanT], Awaitable[Reports | None]]


def for_each[ResourceT: AnyResource, ScanT: Scan[Any]](
    call: Callable[[ScanT, ResourceT], Awaitable[StepReport | Outcome | Exception | None]],
) -> Callable[[ScanT], Awaitable[Reports]]:
    """A step that calls a function for all objects side by side. An error ends the pass for its object alone."""

    async def step(scan: ScanT) -> Reports:
        answers = await call_each(scan.resources, lambda resource: call(scan, resource))
        return dict(zip((resource.key for resource in scan.resources), answers, strict=True))

    return step


async def run_steps[ScanT: Scan[Any]](steps: Sequence[AnyStep[ScanT]], scan: ScanT) -> Results:
    """Run steps in order, as long as objects are left. Returns the results of those whose pass a step has ended.

    Raises:
        NotLeaderError: this process may no longer act.
    """
    ended: Results = {}
    for step in steps:
        if not scan.resources:
            break
        answers = await (_run_isolated(step, scan) if isinstance(step, ReportingStep) else step(scan))
        for key, answer in (answers or {}).items():
            if isinstance(answer, StepReport):
                scan.reports.setdefault(key, []).append(answer)
            elif answer is not None:
                ended[key] = answer
        if ended:
            scan.resources = [resource for resource in scan.resources if resource.key not in ended]
    return ended


async def notify_leaving[ScanT: Scan[Any]](
    steps: Sequence[AnyStep[ScanT]], key: Key, resource: AnyResource | None, why: DepartureReason
) -> None:
    """Call `ReportingStep.leave` of every step for a deleted, paused or refused object, then raise the first error."""
    reporting = [step for step in steps if isinstance(step, ReportingStep)]
    for error in await call_each(reporting, lambda step: step.leave(key, resource, why), limit=1):
        if error is not None:
            raise error


def list_unknown_conditions[ScanT: Scan[Any]](
    steps: Sequence[AnyStep[ScanT]], resource: AnyResource, reason: Reason, why: str
) -> list[Condition]:
    """The conditions that the steps set to ``Unknown`` when an object's reconciliation has failed."""
    reporting = [step for step in steps if isinstance(step, ReportingStep)]
    return [condition for step in reporting for condition in step.list_unknown_conditions(resource, reason, why)]


async def _run_isolated[ScanT: Scan[Any]](step: ReportingStep[Any, ScanT], scan: ScanT) -> Reports:
    """Run a reporting step for the objects that it applies to, and turn its failures into reports with a condition.

    The step gets a copy of the scan with only those objects. Only `NotLeaderError` is raised.
    """
    own = copy.copy(scan)
    own.resources = [resource for resource in scan.resources if step.wants(resource)]
    if not own.resources:
        return {}
    try:
        async with asyncio.timeout(STEP_SECONDS):
            answers = await step.run(own)
    except Exception as error:  # noqa: BLE001 - it becomes the condition of each object
        answers = {resource.key: error for resource in own.resources}
    reports = {}
    logged = set[str]()
    for resource in own.resources:
        answer = answers.get(resource.key)
        if isinstance(answer, NotLeaderError):
            raise answer
        if isinstance(answer, Exception):
            if not isinstance(answer, _EXPLAINED) and repr(answer) not in logged:
                logged.add(repr(answer))
                log_failure(logger, f"{resource.key}: {type(step).__name__} failed", answer)
            # The step may have written to the status before it failed, and the report must not undo that.
            present = get_readable(scan.context, resource.key)
            rewritten = present is not None and present.resource_version != resource.resource_version
            answer = _report_failure(step, present if present and rewritten else resource, answer)
        reports[resource.key] = answer
    return reports


def _report_failure(step: ReportingStep[Any, Any], resource: AnyResource, error: Exception) -> StepReport:
    """The step's part of the present status, with the error in its first condition."""
    status = resource.status
    types = {type_.value for type_ in step.conditions}
    present = {condition.type: condition for condition in resource.status.conditions if condition.type in types}
    if not isinstance(error, ChangedError):  # no failure: the changed object is reconciled next
        reason, message = (error.reason, error.message) if isinstance(error, _EXPLAINED) else explain_error(error)
        status = clear_measured_fields(status)
        for unknown in list_unmeasured(resource.key.kind, present.values(), reason, message):
            present[unknown.type] = unknown
        present[step.conditions[0].value] = make_condition(step.conditions[0], None, reason, message)
    fields = {name: getattr(status, name) for name in step.fields}
    return StepReport(fields, list(present.values()))
