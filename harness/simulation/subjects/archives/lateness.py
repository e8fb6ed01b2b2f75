"""Checks whether an Archive reports itself as up to date, with long transactions, stuck partitions or wrong clocks."""

import itertools
import time
from dataclasses import replace
from unittest.mock import patch

from harness.simulation.subject import Subject, action, to_seconds
from harness.simulation.subjects.archives.clients import CUSTOMERS, GROUPS, ORDERS
from harness.simulation.subjects.archives.storage import ARCHIVE
from sluice.worker.archiver import clock

_YOUNG_SECONDS = 30
"""The manual: a point every ten seconds, which waits five for transactions."""


def _is_calm(subject, **_):
    simulation = subject.simulation
    return simulation.faults.is_calm() and simulation.is_ready(ARCHIVE) and not simulation.clients.are_stopped


def _is_up_to_date(simulation):
    age = simulation.now - simulation.contents.newest.point.time_ms / 1000
    return age <= _YOUNG_SECONDS and simulation.is_ready(ARCHIVE)


def _settle(simulation):
    """End what earlier acts have left. Returns whether the writer then takes points."""
    simulation.faults.heal()
    simulation.clients.heal()
    simulation.workers.heal()
    before = simulation.contents.newest.number
    simulation.wait(21)
    return simulation.contents.newest.number > before + 1 and _is_up_to_date(simulation)


class ArchiveLateness(Subject):
    name = "lateness"

    def prepare(self):
        self._numbers = itertools.count(1)

    @action(1, when=_is_calm, name=(ORDERS, CUSTOMERS), seconds=(40,))
    def run_transactional_job(self, name, seconds):
        """Two transactions overlap, as at Flink's checkpoints, and others write behind them. The second stays open."""
        simulation, clients, previous = self.simulation, self.simulation.clients, None
        if not _settle(simulation):
            return
        for _ in range(2):
            transaction = simulation.kafka.begin(f"job-{next(self._numbers)}", timeout_ms=(seconds + 20) * 1000)
            clients.write_batches(name, transaction=transaction)
            if previous is not None:
                simulation.kafka.commit(previous)
            previous = transaction
            for each in (ORDERS, CUSTOMERS):
                clients.write_batches(each)
                clients.consume(group=GROUPS[0], name=each, back=0, then=0)
            simulation.wait(seconds)
            if not _is_up_to_date(simulation) or simulation.get_condition(ARCHIVE, "Stuck")["status"] != "False":
                simulation.violate("a long transaction delays only its own partitions", simulation.get_status(ARCHIVE))
            point = simulation.contents.newest.point
            if point.held_back and point.tail is None:
                simulation.violate("no group goes back for a long transaction", point.held_back)
        clients.transaction = previous

    @action(0.7, when=_is_calm, late_after=("1m", "1m", "10m"))
    def stall(self, late_after):
        """A partition has no leader for a little over a minute."""
        simulation = self.simulation
        simulation.edit(ARCHIVE, {"lateAfter": late_after})
        if not _settle(simulation):
            return
        simulation.kafka.offline.add((CUSTOMERS, 1))  # orders may be left out for its atMost
        simulation.wait(85)
        if simulation.is_ready(ARCHIVE) != (to_seconds(late_after) > 85):
            simulation.violate(
                "an Archive is ready until its point is lateAfter old", simulation.get_condition(ARCHIVE)
            )
        simulation.kafka.offline.discard((CUSTOMERS, 1))

    def check_calm(self):
        simulation = self.simulation
        told = simulation.get_condition(ARCHIVE, "AllTopicsArchived")
        if not simulation.is_ready(ARCHIVE):
            return
        for prefix in simulation.get(ARCHIVE)["spec"]["topics"]["prefixes"]:
            if any(name.startswith(prefix) for name in simulation.kafka.topics) == (f'"{prefix}"' in told["message"]):
                simulation.violate("a prefix that matches no topic is named", f"{prefix}: {told}")


class WriterClocks(Subject):
    """The writer's node has a wrong clock for a while. The auditor knows the true time of each date."""

    name = "clocks"

    def prepare(self):
        self._error, self._true_ms, read_ms = 0, {}, clock.WriterClock.read_ms

        def note_time(writer_clock):
            if (dated := read_ms(writer_clock)) != (true := int(time.time() * 1000)):
                self._true_ms[dated] = true
            return dated

        self.simulation.keep(patch.object(clock, "read_clock_ms", lambda: int((time.time() + self._error) * 1000)))
        self.simulation.keep(patch.object(clock.WriterClock, "read_ms", note_time))
        self.simulation.contents.correct_times = self._correct_times

    @action(0.8, when=_is_calm, error=("3d", "400d", "10m", "-10m", "-3d"), seconds=(25, 95))
    def run_on_wrong_clock(self, error, seconds):
        simulation, clients = self.simulation, self.simulation.clients
        if not _settle(simulation):
            return
        self._error = to_seconds(error)
        clients.write_batches(ORDERS)
        simulation.wait(seconds)
        if (ready := simulation.get_condition(ARCHIVE))["reason"] != "ClockSkew":
            simulation.violate("an Archive with a wrong clock isn't ready", ready)
        self._error = 0
        clients.write_batches(ORDERS)
        last = clients.history.find(simulation.kafka, ORDERS).list_committed(0)[-1]
        for _ in range(18):
            simulation.wait(10)
            if _is_up_to_date(simulation) and (last.keys or simulation.expiry.may_be_left_out(ORDERS)):
                return
        simulation.violate("the writer goes on once its clock is right", simulation.get_status(ARCHIVE))

    def _correct_times(self, commit):
        def correct(dated):
            return self._true_ms.get(dated, dated)

        if (point := commit.point) is not None:
            held_back = {place: correct(dated) for place, dated in point.held_back.items()}
            point = replace(point, time_ms=correct(point.time_ms), held_back=held_back)
        return replace(commit, time_ms=correct(commit.time_ms), point=point)
