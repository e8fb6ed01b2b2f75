"""The choice between a restore and a standby, which share the table in `sluice.plan.restore.state_machine`."""

from collections.abc import Mapping

from sluice.api.objects import Key
from sluice.engine.restore.actions import RestoreActions, RestoreStep, report_unstarted
from sluice.engine.restore.step import RestorePass
from sluice.engine.runtime.reconciler import Context
from sluice.engine.standby.reconciler import Standbys
from sluice.plan.restore.state_machine import (
    RestoreAction,
    RestoreState,
    find_restore_wish,
    find_state_without_record,
    next_restore_action,
)
from sluice.plan.restore.status_messages import RestoreReport


class RestoreOrStandby:
    """Runs each action of the table as a step of a restore or of a standby. A standby ends as a finished restore."""

    def __init__(self, context: Context) -> None:
        self.restores = RestoreActions(context)
        self.standbys = Standbys(context)
        self._steps: Mapping[RestoreAction, RestoreStep] = {
            **self.restores.steps,
            RestoreAction.READ_RECORD: self._read_record,
            RestoreAction.PLAN: self._plan,
            RestoreAction.FOLLOW: self._follow,
            RestoreAction.SHOW_RESULT: self._show_result,
        }

    def forget(self, key: Key) -> None:
        """Drop what is remembered of a cluster's restore or standby."""
        self.restores.forget(key)
        self.standbys.forget(key)

    async def advance(self, current: RestorePass, state: RestoreState) -> RestoreReport:
        """Take all steps that are possible now, from the ``state`` that the status has."""
        wish = find_restore_wish(current.cluster.spec)
        while isinstance(result := await self._steps[next_restore_action(state, wish)](current), RestoreState):
            state = result
        return result

    async def _read_record(self, current: RestorePass) -> RestoreState:
        """Find the state of the restore or standby: in memory, else in its record in Kafka, else in the status."""
        # The record of a restore comes first, because a standby that has ended has both records.
        state = self.restores.recall_state(current)
        if state is not None:
            return state
        if self.standbys.is_known(current):
            return RestoreState.STANDBY
        state = await self.restores.read_record(current)
        if state is not None:
            return state
        if await self.standbys.read_record(current):
            return RestoreState.STANDBY
        return find_state_without_record(current.cluster.status.restore)

    async def _plan(self, current: RestorePass) -> RestoreState | RestoreReport:
        """Start a restore or a standby if that is possible. Returns the next state, or else a report."""
        await self.restores.remove_previous_workers(current)
        if not current.readiness.can_copy:
            return RestoreReport(current.cluster.status.restore)
        if not current.restore_from.follow:
            return await self.restores.freeze_plan(current)
        unstarted = await self.standbys.start(current)
        return RestoreState.STANDBY if unstarted is None else report_unstarted(unstarted)

    async def _follow(self, current: RestorePass) -> RestoreState | RestoreReport:
        result = await self.standbys.advance(current)
        return result if isinstance(result, RestoreReport) else await self.restores.write_record(current, result)

    async def _show_result(self, current: RestorePass) -> RestoreReport:
        report = await self.restores.report_result(current)
        self.forget(current.cluster.key)
        return report
