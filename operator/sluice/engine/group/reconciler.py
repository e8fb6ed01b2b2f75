"""The ConsumerGroup reconciler: observes all due groups of a cluster with shared requests, then runs the steps."""

from collections.abc import Mapping, Sequence
from typing import Final

from sluice.api.base import Condition
from sluice.api.objects import ConsumerGroup, Key
from sluice.api.reasons import Reason
from sluice.engine.group.backpressure import BackpressureStep
from sluice.engine.group.dead_letter_retention import DeadLetterRetentionStep
from sluice.engine.group.dead_letters import DeadLettersStep
from sluice.engine.group.deleted_groups import sweep_deleted_groups, take_back_groups
from sluice.engine.group.deletion import DeletionStep
from sluice.engine.group.lag_reporting import BudgetStep, LagReportStep, ObjectiveStep
from sluice.engine.group.lost_offsets import OffsetProtection
from sluice.engine.group.members import MembersStep
from sluice.engine.group.observation import GroupScanner
from sluice.engine.group.offset_notices import NoticesStep
from sluice.engine.group.renames import postpone_successors, take_over_groups
from sluice.engine.group.share_settings import ShareSettingsStep
from sluice.engine.group.snapshots import SnapshotStep
from sluice.engine.group.status import StatusWriter
from sluice.engine.group.step_interface import GroupScan, GroupStep
from sluice.engine.runtime.bulk import call_each, get_readable, lane_of
from sluice.engine.runtime.conditions import write_paused
from sluice.engine.runtime.deletion_grace import wait_out_graces
from sluice.engine.runtime.errors import ClusterNotReadyError
from sluice.engine.runtime.finalizers import remove_finalizer
from sluice.engine.runtime.first_steps import (
    DueObjects,
    NameClaims,
    connect_to_cluster,
    find_name_conflicts,
    resolve_cluster,
)
from sluice.engine.runtime.reconciler import Context, Outcome, Results
from sluice.engine.runtime.renames import list_other_names, require_takeover
from sluice.engine.runtime.steps import (
    AnyStep,
    DepartureReason,
    Reports,
    list_unknown_conditions,
    notify_leaving,
    run_steps,
)
from sluice.engine.runtime.tenants import split_by_tenant_rules
from sluice.plan.group.deleted_group import find_swept_cluster
from sluice.plan.group.start_positions import group_id

REFRESH_SECONDS: Final = 15.0
"""Interval between scans."""


def group_steps(context: Context, protection: OffsetProtection) -> list[GroupStep]:
    """The steps between the observation and the writing of the status, in the order in which they run."""
    return [
        ObjectiveStep(context),
        BudgetStep(context),
        MembersStep(context),
        ShareSettingsStep(context),
        DeadLettersStep(context),
        DeadLetterRetentionStep(context),
        LagReportStep(context),
        BackpressureStep(context),
        SnapshotStep(context, protection),
        NoticesStep(context),  # after the snapshots, whose OffsetsKept it replaces
        DeletionStep(context),
    ]


class ConsumerGroupReconciler:
    """Commits start positions, measures lag, and writes the reports of all steps into each group's status."""

    kind = "ConsumerGroup"

    def __init__(self, context: Context, own_steps: Sequence[GroupStep] | None = None) -> None:
        self._context = context
        self._claims = NameClaims(context, self.kind)
        protection = OffsetProtection(context)
        self._observer = GroupScanner(context, protection)
        self._status = StatusWriter(context)
        reporting = group_steps(context, protection) if own_steps is None else own_steps
        self._steps: list[AnyStep[GroupScan]] = [
            take_back_groups,
            self._observer.observe,
            *reporting,
            self._status.write,
        ]

    def lane(self, key: Key) -> str:
        """The ConsumerGroup's work queue lane: one per cluster, and a second for deletions."""
        swept = find_swept_cluster(key)
        return self._claims.lane(key) if swept is None else lane_of(swept, None)

    def list_unknown_conditions(self, group: ConsumerGroup, reason: Reason, why: str) -> list[Condition]:
        """The group's measured conditions as ``Unknown``, after its reconciliation has failed."""
        return list_unknown_conditions(self._steps, group, reason, why)

    async def reconcile(self, keys: Sequence[Key]) -> Mapping[Key, Outcome | Exception]:
        """Reconcile the ConsumerGroups of one cluster, and return an outcome or error for each key."""
        sweeps = {key: cluster for key in keys if (cluster := find_swept_cluster(key)) is not None}
        results = await self._reconcile_objects([key for key in keys if key not in sweeps])
        # After the objects, so that one that has returned in time gets its group back.
        outcomes = await call_each(sweeps.values(), lambda cluster: sweep_deleted_groups(self._context, cluster))
        return results | dict(zip(sweeps, outcomes, strict=True))

    async def _reconcile_objects(self, keys: Sequence[Key]) -> Results:
        not_taken_over = await take_over_groups(self._context, keys)
        due = DueObjects[ConsumerGroup](self._context, [key for key in keys if key not in not_taken_over])

        # The steps have to let go of every group that isn't scanned.
        departures = dict.fromkeys([*due.gone, *due.unreadable], DepartureReason.GONE)
        departures |= {group.key: DepartureReason.DELETING for group in due.deleting}
        for key in departures:
            self._claims.release(key)
        departures |= {group.key: DepartureReason.PAUSED for group in due.paused}
        scan = GroupScan(
            context=self._context, resources=[self._status.with_waiting_status(group) for group in due.live]
        )
        refused = await run_steps(
            [resolve_cluster, _check_tenant, _check_owner, postpone_successors, connect_to_cluster], scan
        )
        for key, why in refused.items():
            if not isinstance(why, ClusterNotReadyError):
                departures[key] = DepartureReason.REFUSED

        results: Results = dict.fromkeys(keys, Outcome())
        results |= refused
        without_successor = [group for group in due.deleting if not list_other_names(self._context, group.key)]
        waiting = await wait_out_graces(self._context, without_successor)
        results |= waiting
        results |= await self._depart({key: why for key, why in departures.items() if key not in waiting})
        results |= await run_steps(self._steps, scan)
        again = Outcome(requeue_after=REFRESH_SECONDS, in_step=True)
        return results | not_taken_over | {group.key: again for group in scan.resources}

    async def _depart(self, departures: Mapping[Key, DepartureReason]) -> dict[Key, Exception]:
        """Have the steps clean up after groups that are deleted, paused or refused; returns the errors."""

        async def depart(key: Key) -> None:
            why = departures[key]
            if why is DepartureReason.DELETING:
                require_takeover(self._context, key)
            self._observer.forget(key)
            self._status.forget(key)
            await notify_leaving(self._steps, key, get_readable(self._context, key), why)
            group = get_readable(self._context, key)  # a step may have written its status
            if group is not None and why is DepartureReason.DELETING:
                await remove_finalizer(self._context, group)
            elif group is not None and why is DepartureReason.PAUSED:
                await write_paused(self._context, group)

        errors = zip(departures, await call_each(departures, depart), strict=True)
        return {key: error for key, error in errors if error is not None}


async def _check_tenant(scan: GroupScan) -> Reports:
    """Refuse groups with names outside the prefixes of their namespace's tenant."""
    return split_by_tenant_rules(scan.cluster, scan.resources, "Until then, Sluice doesn't change the group")[1]


async def _check_owner(scan: GroupScan) -> Reports:
    """Refuse groups whose id belongs to another object. An object that is being deleted claims no id."""
    bodies = scan.context.index.claiming(scan.cluster.key, "ConsumerGroup", map(group_id, scan.resources))
    return find_name_conflicts(scan, group_id, (body for body in bodies if "deletionTimestamp" not in body["metadata"]))
