"""The steps that report lag: as metrics, against the objective and its error budget, and by partition on request."""

from datetime import datetime
from functools import lru_cache
from typing import Final, Literal

from sluice.api.base import ConditionType
from sluice.api.group_lag import REPORT_ANNOTATION, LagReport
from sluice.api.objects import ConsumerGroup, Key, cluster_key, find_condition
from sluice.api.reasons import Reason
from sluice.concurrent_tasks import iterate_cooperatively
from sluice.engine.group.step_interface import GroupScan, GroupStep, ObservedGroup
from sluice.engine.runtime.conditions import make_condition, write_fields
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.steps import DepartureReason, Reports, StepReport
from sluice.plan.group.error_budget import WINDOWS, assess_budget, compute_budget, update_breaches
from sluice.plan.group.lag import LagVerdict, lag_report, unknown_since

_WINDOW_LABELS: Final = tuple((name,) for name in WINDOWS)


class ObjectiveStep(GroupStep):
    """Sets the metrics of lag, the condition ``LagWithinObjective``, and an Event when that changes."""

    fields = ("lag_excesses",)
    conditions = (ConditionType.LAG_WITHIN_OBJECTIVE,)
    unmeasured = Reason.LAG_UNKNOWN, "the group's lag is unknown"

    async def run(self, scan: GroupScan) -> Reports:
        """Export each partition's lag as metrics, and report whether each group meets its lag objective."""
        metrics = self._context.metrics
        reports = {}
        async for observed in iterate_cooperatively(scan.groups):
            key = observed.key
            labels = metric_labels(observed)
            by_place = observed.all_lags
            places = tuple(by_place)
            lags = by_place.values()
            metrics.set_bulk(key, metrics.group_lag_records, labels, places, [lag.records for lag in lags])
            metrics.set_bulk(key, metrics.group_lag_seconds, labels, places, [lag.seconds for lag in lags])
            if observed.verdict is not None:
                reports[key] = report_verdict(self._context, observed.group, self.conditions[0], observed.verdict)
        return reports

    async def leave(self, key: Key, group: ConsumerGroup | None, why: DepartureReason) -> None:
        """Remove the lag metrics of a group that is deleted, paused or refused."""
        self._context.metrics.forget_lag(key)


def metric_labels(observed: ObservedGroup) -> tuple[str, ...]:
    """Label values of a group's metrics: namespace, cluster, the cluster's namespace if it differs, and group id."""
    namespace = observed.group.namespace
    cluster = cluster_key(observed.group.spec.cluster_ref, namespace)
    return namespace, cluster.name, "" if cluster.namespace == namespace else cluster.namespace, observed.id


def report_verdict(context: Context, group: ConsumerGroup, type_: ConditionType, verdict: LagVerdict) -> StepReport:
    """Report a lag verdict as a condition, and publish an Event when it turns false or true again."""
    previous = find_condition(group, type_)
    if verdict.within is not None and str(verdict.within) != ("True" if previous is None else previous.status):
        kind: Literal["Normal", "Warning"] = "Normal" if verdict.within else "Warning"
        context.events.publish(group, kind, verdict.reason, verdict.message)
    return _build_report(type_, verdict)


@lru_cache(maxsize=64)
def _build_report(type_: ConditionType, verdict: LagVerdict) -> StepReport:
    """Most groups have the same verdict, and share its report."""
    condition = make_condition(type_, verdict.within, verdict.reason, verdict.message)
    fields = {"lag_excesses": list(verdict.excesses)} if verdict.excesses else {}
    return StepReport(fields, (condition,))


class BudgetStep(GroupStep):
    """Records breaches in the status, so that they outlast the operator, and reports burn rates from them."""

    fields = ("breaches",)
    conditions = (ConditionType.WITHIN_ERROR_BUDGET,)
    unmeasured = Reason.LAG_UNKNOWN, ("Sluice can't calculate the group's error budget")

    def wants(self, group: ConsumerGroup) -> bool:
        """Whether the group's lag objective has a ``targetPercent``, or its budget condition is still to be removed."""
        return _target(group) is not None or find_condition(group, ConditionType.WITHIN_ERROR_BUDGET) is not None

    async def run(self, scan: GroupScan) -> Reports:
        """Update each group's breaches, burn rate metrics and ``WithinErrorBudget`` condition."""
        return {observed.key: self._report(observed, scan.now) async for observed in iterate_cooperatively(scan.groups)}

    async def leave(self, key: Key, group: ConsumerGroup | None, why: DepartureReason) -> None:
        """End the breach of a paused group, whose lag nobody measures."""
        if group is not None and why is DepartureReason.PAUSED and any(b.end is None for b in group.status.breaches):
            now = self._context.clock()
            ended = update_breaches(group.status.breaches, None, now, unknown_since=unknown_since(group))
            await write_fields(self._context, group, {"breaches": [breach.manifest() for breach in ended]})

    def _report(self, observed: ObservedGroup, now: datetime) -> StepReport:
        """Update the periods in which a group exceeded its lag objective, and report its error budget from them."""
        group = observed.group
        metrics = self._context.metrics
        target = _target(observed.group)
        if target is None or observed.verdict is None:
            metrics.group_burn_rate.forget(group.key)
            metrics.group_budget_left.forget(group.key)
            return StepReport()
        within = not observed.verdict.above
        breaches = update_breaches(group.status.breaches, within, now, unknown_since=unknown_since(group))
        budget = compute_budget(breaches, target, now)
        labels = metric_labels(observed)
        metrics.set_bulk(group.key, metrics.group_burn_rate, labels, _WINDOW_LABELS, tuple(budget.rates.values()))
        metrics.set_bulk(group.key, metrics.group_budget_left, labels, ((),), (budget.left,))
        report = report_verdict(self._context, group, self.conditions[0], assess_budget(budget, target))
        return StepReport({"breaches": breaches}, report.conditions)


def _target(group: ConsumerGroup) -> float | None:
    return None if group.spec.lag_objective is None else group.spec.lag_objective.target_percent


def is_report_requested(group: ConsumerGroup) -> bool:
    """Whether the group's annotation requests a lag report that its status doesn't have yet."""
    request = group.annotations.get(REPORT_ANNOTATION)
    report = group.status.lag_report
    return request is not None and (report is None or report.request != request)


class LagReportStep(GroupStep):
    """Writes ``status.lagReport`` once for each value of the annotation, and removes it with the annotation."""

    fields = ("lag_report",)
    conditions = (ConditionType.LAG_WITHIN_OBJECTIVE,)

    def wants(self, group: ConsumerGroup) -> bool:
        """Whether the group has the annotation that requests a lag report."""
        return REPORT_ANNOTATION in group.annotations

    async def run(self, scan: GroupScan) -> Reports:
        """Build the lag report of each group with a new request, and keep the others' reports."""
        return {observed.key: StepReport({"lag_report": _answer(scan, observed)}) for observed in scan.groups}


def _answer(scan: GroupScan, observed: ObservedGroup) -> LagReport | None:
    group = observed.group
    if not is_report_requested(group):
        return group.status.lag_report
    members = () if observed.membership is None else observed.membership.members
    request = group.annotations[REPORT_ANNOTATION]
    return lag_report(request, scan.now, observed.all_lags, observed.committed, scan.ends, members)
