"""Changes of an Archive whose records are under a Compliance lock, and the time for which each record is promised."""

import math
from datetime import datetime
from typing import NamedTuple

from harness.simulation.subject import Subject
from harness.simulation.subjects.ages.archive import KEEP
from harness.simulation.subjects.ages.traffic import DAY, HOUR
from harness.simulation.subjects.archives.storage import ARCHIVE

_COMPLIANCE = "Compliance"
_NEW_WRITER_SECONDS = 60
_LOCK_MARGIN = 2 * HOUR
"""The manual: a lock is rounded up to the next full hour. The second hour is for clocks that differ."""


class ArchiveTerms(NamedTuple):
    """The ``keep`` in seconds and the ``lock`` that the spec has had ``since`` a time."""

    since: float
    keep: int
    lock: str | None


class LockedEdits(Subject):
    """``terms`` has each `ArchiveTerms`, oldest first. Only an Archive that began with a lock is edited."""

    name = "locks"

    def prepare(self):
        self.terms = [ArchiveTerms(0.0, KEEP, _COMPLIANCE if self.simulation.archive.is_locked else None)]

    def find_keep(self, time):
        """The seconds for which the records of a time are promised. Only Compliance overrules a later ``keep``."""
        own = self._find_terms(time)
        if own.lock == _COMPLIANCE:
            return own.keep
        return min(terms.keep for terms in self.terms if terms.since >= own.since)

    def is_within_keep(self, time):
        return time + self.find_keep(time) > self.simulation.now

    def is_locked(self, time):
        """Whether the records of a time are still under a Compliance lock."""
        return self._find_terms(time).lock == _COMPLIANCE and self.is_within_keep(time)

    def edit(self, chance):
        """Shorten ``keep``, and maybe weaken the lock or replace the object. The next edit may take that back."""
        if not self.simulation.archive.is_locked:
            return
        if self.terms[-1].keep == KEEP:
            lock = chance.choice((_COMPLIANCE, _COMPLIANCE, _COMPLIANCE, "Governance", None))
            self.change(chance.choice((1, 2)), lock, replaces_object=chance.random() < 0.3)
        elif chance.random() < 0.5:
            self.change(KEEP // DAY, _COMPLIANCE)

    def change(self, days, lock, *, replaces_object=False):
        simulation = self.simulation
        self.terms.append(ArchiveTerms(simulation.now, days * DAY, lock))
        if replaces_object and not simulation.losses.is_verifying:
            simulation.delete(ARCHIVE)
            simulation.archive.wait_until(lambda: simulation.get(ARCHIVE) is None, _NEW_WRITER_SECONDS)
        if not simulation.edit(ARCHIVE, {"keep": f"{days}d", "allowShorterKeep": f"{days}d", "lock": lock}):
            simulation.violate("keep can be shortened with the confirmation", simulation.notices[-1].text)
        simulation.archive.wait_until(lambda: simulation.is_ready(ARCHIVE), _NEW_WRITER_SECONDS)
        simulation.expect_ready(ARCHIVE)
        simulation.days.pass_time(60)

    def compare(self):
        """Call it after the points' comparison."""
        if len(self.terms) > 1:
            self._check_locked_records()
            self._check_reported_end()
            self._check_expiry()

    def _find_terms(self, time):
        return [terms for terms in self.terms if terms.since <= time][-1]

    def _check_locked_records(self):
        simulation = self.simulation
        traffic = simulation.traffic
        reader = simulation.archive.read_independently()
        for place in traffic.list_places():
            contents = reader.read_contents(simulation.kafka.topics[place[0]].id, place[1])
            copied = traffic.identify("the independent reader", place, contents)
            archived = [one for one in traffic.list_written(*place) if one.archived < math.inf]
            locked = [one for one in archived if self.is_locked(one.record.appended)]
            if lack := traffic.find_lack(locked, copied, simulation.losses.ranges[place]):
                simulation.violate("locked records stay readable", f"{place} is missing {lack} after {self.terms}")

    def _check_reported_end(self):
        simulation = self.simulation
        present = self.terms[-1]
        end = present.since + KEEP
        if present.keep == KEEP or simulation.now > end - _LOCK_MARGIN:
            return
        retention = simulation.get_status(ARCHIVE)["retention"]
        reported = retention.get("lockedUntil")
        if reported is None or abs(datetime.fromisoformat(reported).timestamp() - end) > _LOCK_MARGIN:
            details = f"they end at about {simulation.write_date(end)}: {retention}"
            simulation.violate("the status reports when the longer locks end", details)

    def _check_expiry(self):
        """The first expiry after the end of the longer locks applies the shorter ``keep``, or reports a delay."""
        simulation = self.simulation
        retention = simulation.get_status(ARCHIVE)["retention"]
        expired_at = datetime.fromisoformat(retention["checkedAt"]).timestamp()
        present = self.terms[-1]
        if retention.get("delay") or expired_at < present.since + KEEP + _LOCK_MARGIN:
            return
        oldest = simulation.points.offered[0]
        if oldest.time < expired_at - present.keep - _LOCK_MARGIN:
            details = f"the point of {simulation.write_date(oldest.time)} remains after {self.terms}: {retention}"
            simulation.violate("a shorter keep applies when the locks have ended", details)
