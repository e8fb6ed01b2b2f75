"""Restores, failovers and switchovers under load. After each, the applications continue in the new cluster."""

from collections import Counter

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.applications import failovers
from harness.simulation.subjects.applications.clients import store_row
from harness.simulation.subjects.applications.comparison import RecoveryComparison
from harness.simulation.subjects.applications.gaps import ARCHIVED_SECONDS
from harness.simulation.subjects.applications.results import find_skipped_rows, find_wrong_counts
from harness.simulation.subjects.applications.sites import BILLING_OBJECT
from harness.simulation.subjects.applications.streams import name_click
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.standby.sites import APP

_REPLACED = "switchover that replaces a failover"
_AFTER_ELECTION = "failover after an unclean election"
_WAYS = ("restore", "failover", "switchover", "failover from a living primary", "restore", _REPLACED, _AFTER_ELECTION)
_DELAYS = (0, 4, 13, 25, "purge")
"""Seconds of further work before the recovery, or the restore point that follows the next purge."""


class ApplicationRecoveries(Subject):
    """A history has up to one drawn recovery, and ends with another.

    Attributes:
        repeats: how often the moments of restore points allow each click or window to be processed again.
        recounts: how often they allow the state to contain each click again.
    """

    name = "recoveries"
    _has_recovered = False

    def prepare(self):
        self._sites = self.simulation.sites
        self._workload = self.simulation.workload
        self.repeats = Counter()
        self.recounts = Counter()

    @action(4, always=True, when=lambda recoveries: recoveries._sites.standby is None)
    def add_standby(self):
        sites = self._sites
        sites.add_standby()
        sites.expect("a cluster with follow becomes a standby", lambda: sites.standby.status)

    @action(1, when=lambda recoveries, **_: not recoveries._has_recovered, way=_WAYS, delay=_DELAYS)
    def recover(self, way, delay=0):
        """Without a standby, a failover goes to one that is created only then."""
        self._has_recovered = True
        self._recover(way, delay)
        self._workload.start()

    def heal(self):
        """Only the last recovery replays stranded records, because another couldn't tell them from wrong copies."""
        seed = self.simulation.seed
        self._recover(_WAYS[seed % len(_WAYS)], _DELAYS[seed % len(_DELAYS)], replays=True)

    def _recover(self, way, delay, *, replays=False):
        simulation = self.simulation
        sites = self._sites
        if way in (_REPLACED, _AFTER_ELECTION):
            simulation.outages.mend(then=0)
            self.add_standby(then=0)
            sites.expect("a standby catches up", lambda: sites.standby.status.get("state") == "Following")
        if way == _AFTER_ELECTION:
            failovers.elect_unclean_while_workers_lag(simulation)
        archived = self._work_on(delay)
        point_due = simulation.outages.point_due
        if way in ("restore", "failover", _AFTER_ELECTION):
            sites.primary.stop_everything()
        if way == _AFTER_ELECTION:
            sites.standby.heal()
        if way == _REPLACED:
            failovers.replace_failover(simulation, self._request)
        if way == "restore":
            self._restore()
        else:
            self._promote("Switchover" if way in ("switchover", _REPLACED) else "Failover")
        is_exact = way in ("switchover", _REPLACED)
        self._workload.stop()
        sites.await_ready(sites.standby, CLUSTER, APP, BILLING_OBJECT)
        simulation.gaps.check_result(sites.standby)
        comparison = RecoveryComparison(simulation, is_exact=is_exact)
        if comparison.point_time < point_due and not comparison.has_gone_back:
            details = f"{sites.standby.restore}, but {simulation.write_date(point_due)} was due"
            simulation.violate("a recovery uses a recent restore point", details)
        self._report(comparison.find_differences())
        if way != "restore":
            self._report(comparison.find_uncopied(archived))
        if replays and way != "restore" and not is_exact:
            in_tail = [name_click(number) for number in comparison.list_clicks_in_tail()]
            self.repeats.update(in_tail)  # the manual warns that a replay repeats these
            self.recounts.update(in_tail)
            failovers.replay_stranded_input(simulation)
        self._continue_applications(comparison)

    def _work_on(self, delay):
        """Let the clients work. Returns the offsets below which all records must have been archived by then."""
        simulation = self.simulation
        counter = self._workload.counter
        if delay == "purge":
            before = counter.purged_at
            self._sites.wait_until(lambda: counter.purged_at > before, 40)
            simulation.wait(7)
            return {}
        logs = self._sites.primary.list_partitions()
        stable_ends = {log.place: log.stable_end for log in logs if log.leader is not None}
        simulation.wait(delay)
        return stable_ends if delay >= ARCHIVED_SECONDS and not simulation.outages.is_recent() else {}

    def _restore(self):
        sites = self._sites
        has_lost_standby = sites.standby is not None
        if has_lost_standby:
            sites.remove_standby()
        sites.add_standby(follow=False)
        sites.expect("a restore ends", self._confirm_until_completed)
        if has_lost_standby:  # the archive still lists it
            sites.standby.region.edit(ARCHIVE, {"allowTakeoverFrom": sites.primary.kafka.cluster_id})

    def _promote(self, mode):
        sites = self._sites
        if mode == "Switchover":
            self.simulation.outages.mend(then=0)
        self.add_standby(then=0)
        open_ids = self.simulation.outages.list_open_ids()
        self._request(mode)
        is_completed = self._unblock_until_completed if mode == "Switchover" else self._confirm_until_completed
        sites.expect("a promotion ends", is_completed)
        warnings = " ".join(sites.standby.restore.get("warnings", ()))
        has_aborted = mode == "Switchover" and open_ids and self.simulation.outages.has_uncommitted_transactions()
        if has_aborted and not any(name in warnings for name in open_ids):
            self.simulation.violate("a switchover reports that it has aborted long transactions", warnings)

    def _request(self, mode):
        standby = self._sites.standby
        request = {"mode": mode, "standbyId": standby.status["id"], "reason": "a test"}
        assert standby.region.edit(CLUSTER, {"restoreFrom": {"promote": request}}), self.simulation.notices[-1]

    def _unblock_until_completed(self):
        self.simulation.outages.commit_blocking_transactions()
        return self._confirm_until_completed()

    def _confirm_until_completed(self):
        new = self._sites.standby
        if missing := new.restore.get("missing"):
            self.simulation.gaps.check_request(new)
            new.region.edit(CLUSTER, {"restoreFrom": {"allowMissing": missing}})
        return new.restore.get("phase") == "Completed"

    def _continue_applications(self, comparison):
        simulation = self.simulation
        sites = self._sites
        workload = self._workload
        result = sites.standby.restore
        for work in workload.transactions:
            if work.is_committed and work.ended >= comparison.repeats_from:
                self.repeats.update(work.handled)
                if work.began <= comparison.state_until:
                    self.recounts.update(work.handled)
        sites.turn_around()
        simulation.outages.move_to_primary()
        sites.expect("Users get their ACLs in the new cluster", lambda: workload.may("Write"))
        if comparison.has_gone_back:  # as the warning tells the user
            store_row(workload, 0)
        workload.move_to_primary()
        workload.catch_up()
        self._report(find_wrong_counts(workload.kafka, sites.history, self.repeats, self.recounts), result)
        self._report(find_skipped_rows(workload.kafka, sites.history), result)
        sites.await_ready(sites.primary, ARCHIVE)
        simulation.outages.note_first_point()

    def _report(self, breaches, result=None):
        for check, details in breaches:
            self.simulation.violate(check, f"{details}\n# {result or self._sites.standby.restore}")
