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
    """Jobs that are stuck, or that fail again and again.

    Attributes:
        stuck_until: the time until which Jobs were last unable to write, or will be.
        last_retry: the last time at which a Job ran again after a failure.
    """

    name = "rewrites"

    def prepare(self):
        self.stuck_until, self._is_free, self._expired_since = 0.0, asyncio.Event(), {}
        self._is_free.set()
        self.last_retry, self._last_attempt = 0.0, None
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
        if not (status.get("erasures") or {}).get("error"):
            self._last_attempt = None
        elif status.get("rewriting") == "erase":
            # The deletion runs in the hour between two attempts of a failing Job, but each jump skips that hour.
            self.last_retry = self.simulation.now
            self._check_retry(status["erasures"])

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
        freed = 0 if self.is_stuck else max(self.stuck_until, self.last_retry)
        for name, since in self._expired_since.items():
            if simulation.now - max(since, freed) > _DELETION_SECONDS and said["status"] == "True":
                details = f"{name} had expired by {simulation.write_date(since)}: {said}"
                simulation.violate("expired objects are deleted while ExpiredOnTime is true", details)

    def _check_retry(self, state):
        """An attempt that fails for the same reason as the one before it has written nothing."""
        packs = {name for name in self.simulation.archive.rewritten if name.startswith("packs/")}
        before, packs_before = self._last_attempt or (state, packs)
        self._last_attempt = state, packs
        has_failed_again = before["error"] == state["error"] and before["after"] != state["after"]
        if has_failed_again and packs - packs_before:
            self.simulation.violate("a Job that keeps failing adds no copies", state["error"])

    async def _delay_write(self, action, _):
        if action == "create" and "archive-maintenance" in POD_COMMAND.get():
            await self._is_free.wait()
