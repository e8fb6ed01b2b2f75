"""Switchovers, failovers and restores between the Redrives and dismissals. The team continues in the new cluster."""

import math
import re
from collections import Counter

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.contracts.model import list_records
from harness.simulation.subjects.standby.following import read_time
from harness.simulation.subjects.triage.book import Standing
from harness.simulation.subjects.triage.sites import LETTERS

_EARLIER = "restore of an earlier point"
_PREPARED = "prepared switchover"
"""The user reads ``standby show`` first."""
_WAYS = ("switchover", _PREPARED, "failover", "restore", _EARLIER)
_MOST_RECOVERIES = 2
_POINT_SECONDS = 12
"""A restore point comes every ten seconds."""


def _may_recover(recoveries, way, **_):
    has_point = way != _EARLIER or recoveries._earlier_time is not None
    return has_point and recoveries.count < _MOST_RECOVERIES


class BacklogRecoveries(Subject):
    name = "recoveries"
    count = 0
    _earlier_time = None

    def prepare(self):
        self._sites = self.simulation.sites
        self._backlog = self.simulation.backlog

    @action(1, when=lambda recoveries: recoveries._sites.standby is None and not recoveries.count)
    def add_standby(self):
        self._add_standby()

    @action(2, always=True, when=lambda recoveries: recoveries._earlier_time is None)
    def note_time(self):
        """A later restore may go back to this moment, although the archive also has what happens afterwards."""
        self.simulation.wait(_POINT_SECONDS)
        self._earlier_time = self.simulation.now

    @action(3.5, always=True, when=_may_recover, way=_WAYS, delay=(0, 4, _POINT_SECONDS))
    def recover(self, way, delay=0):
        """``delay`` is the time that the archive gets to catch up with the last act."""
        simulation = self.simulation
        sites = self._sites
        simulation.wait(delay)
        shown = []
        if way == _PREPARED:
            shown.append(self._show_standby())
            way = "switchover"
        if way != "switchover":
            sites.primary.stop_everything()
        if way in ("switchover", "failover"):
            self._promote(way.capitalize())
        else:
            self._restore(way)
        point_time = math.inf if way == "switchover" else read_time(sites.standby.restore["pointTime"])
        shown.append("; ".join(sites.standby.restore.get("warnings", ())))
        sites.turn_around()
        self.count += 1
        self._earlier_time = None
        offsets = {record.value: record.offset for _, record in list_records(sites.primary.kafka, LETTERS)}
        self._backlog.book.note_recovery(way, offsets, self._backlog.count_copies(), point_time)
        sites.await_objects()
        for group in self._backlog.book.groups:
            self._check_reports(group, shown)

    def heal(self):
        """A standby that was never promoted has shown all that it can."""
        sites = self._sites
        if sites.standby:
            sites.tear_down(sites.standby)
            sites.standby = None

    def _check_reports(self, group, shown):
        """If the group's count shows that settled dead letters wait again, each of these reports must have said so."""
        backlog = self._backlog
        standings = Counter(letter.standings[group] for letter in backlog.book.list_possibly_waiting(group))
        without_forgotten = standings.total() - standings[Standing.FORGOTTEN] + backlog.count_markers(group)
        if backlog.read_count(group) <= without_forgotten:
            return
        for text in shown:
            if not re.search(f"{LETTERS}.* wait again", text):
                self.simulation.violate("a standby and a recovery report that dead letters wait again", text)

    def _show_standby(self):
        sites = self._sites
        self._add_standby()
        sites.expect("a standby catches up", lambda: sites.standby.status.get("state") == "Following")
        self.simulation.wait(2 * _POINT_SECONDS)
        return sites.standby.region.command("standby", "show", CLUSTER.name, "-n", CLUSTER.namespace).output

    def _add_standby(self):
        sites = self._sites
        if sites.standby:
            return
        sites.add_standby()
        sites.expect("a cluster with follow becomes a standby", lambda: sites.standby.status)

    def _promote(self, mode):
        sites = self._sites
        self._add_standby()
        request = {"mode": mode, "standbyId": sites.standby.status["id"], "reason": "a test"}
        assert sites.standby.region.edit(CLUSTER, {"restoreFrom": {"promote": request}}), self.simulation.notices[-1]
        sites.expect("a promotion ends", self._is_completed)

    def _restore(self, way):
        sites = self._sites
        if sites.standby:
            sites.tear_down(sites.standby)
        point = {"time": self.simulation.write_date(self._earlier_time)} if way == _EARLIER else {}
        sites.add_standby(follow=False, **point)
        sites.expect("a restore ends", self._is_completed)
        sites.standby.region.edit(ARCHIVE, {"allowTakeoverFrom": sites.primary.kafka.cluster_id})

    def _is_completed(self):
        """Whether the new cluster is open. The user confirms an earlier restore point, as the condition asks."""
        new = self._sites.standby
        if older := re.search(r'allowOlderThan: "(.+?)"', new.restore.get("message", "")):
            new.region.edit(CLUSTER, {"restoreFrom": {"allowOlderThan": older[1]}})
        return new.restore.get("phase") == "Completed"
