"""Jobs that rewrite records and are stuck for days, and the deletion of expired objects, which waits for them."""

import asyncio

from tests.simulation.subject import Subject
from tests.simulation.subjects.ages.clocks import POD_COMMAND
from tests.simulation.subjects.ages.traffic import DAY
from tests.simulation.subjects.archives.storage import ARCHIVE

_STUCK_DAYS = 4
_DELETION_SECONDS = 2 * DAY
"""The manual: the deletion starts an hour after the expiry. A Job may delay it by a day without a report."""


class StuckRewrites(Subject):
    """``stuck_until`` is the time until which Jobs were last unable to write, or will be."""

    name = "rewrites"

    def prepare(self):
        self.stuck_until, self._is_free, self._expired_since = 0.0, asyncio.Event(), {}
        self._is_free.set()
        self._last_retry = 0.0
        self.simulation.archive.before_request.append(self._delay_write)

    @property
    def is_stuck(self):
        return not self._is_free.is_set()

    def get_stuck(self):
        if not self.is_stuck:
            self._is_free.clear()
            self.stuck_until = self.simulation.now + _STUCK_DAYS * DAY

    def continue_if_due(self):
        if self.simulation.now >= self.stuck_until:
            self.heal()
        status = self.simulation.get_status(ARCHIVE)
        if status.get("rewriting") and (status.get("erasures") or {}).get("error"):
            # The deletion runs in the hour between two attempts of a failing Job, but each jump skips that hour.
            self._last_retry = self.simulation.now

    def heal(self):
        if self.is_stuck:
            self._is_free.set()
            self.stuck_until = self.simulation.now
            self.simulation.wait(2)
            self.simulation.rotations.check_keyrings()

    def compare(self):
        simulation, archive = self.simulation, self.simulation.archive
        said = simulation.get_condition(ARCHIVE, "ExpiredOnTime")
        first = f"commits/{archive.repository.catalog.first_commit:020}"
        self._expired_since = {
            name: self._expired_since.get(name, simulation.now)
            for name, (oldest, *_) in archive.bucket.objects.items()
            if name.startswith("commits/") and name < first and (oldest.locked_until or 0) / 1000 < simulation.now
        }
        # Once a Job has ended, the deletion may still have to wait for the hour after an expiry.
        freed = 0 if self.is_stuck else max(self.stuck_until, self._last_retry)
        for name, since in self._expired_since.items():
            if simulation.now - max(since, freed) > _DELETION_SECONDS and said["status"] == "True":
                details = f"{name} had expired by {simulation.write_date(since)}: {said}"
                simulation.violate("expired objects are deleted while ExpiredOnTime is true", details)

    async def _delay_write(self, action, _):
        if action == "create" and "archive-maintenance" in POD_COMMAND.get():
            await self._is_free.wait()
