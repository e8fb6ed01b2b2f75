"""Jobs that rewrite records and are stuck for days, and the deletion of expired objects, which waits for them."""

import asyncio

from harness.simulation.subject import Subject
from harness.simulation.subjects.ages.clocks import POD_COMMAND
from harness.simulation.subjects.ages.traffic import DAY
from harness.simulation.subjects.archives.storage import ARCHIVE

_ERASING = "sluice-archive-erase"
_ATTEMPT_SECONDS = 30
"""For a Job that fails at a lost pack, and the pass of the operator that removes the Job."""
_STUCK_DAYS = 4
_DELETION_SECONDS = 2 * DAY
"""The manual: the deletion starts an hour after the expiry. A Job may delay it by a day without a report."""


class StuckRewrites(Subject):
    """Jobs that are stuck, or that fail again and again.

    Attributes:
        stuck_until: the time until which Jobs were last unable to write, or will be.
        last_retry: the last time at which a Job ran again after it had failed at a pack that the bucket has lost.
    """

    name = "rewrites"

    def prepare(self):
        self.stuck_until, self._is_free, self._expired_since = 0.0, asyncio.Event(), {}
        self._is_free.set()
        self.last_retry = 0.0
        self._last_error = None
        self._packs_after_attempt = set()
        self._needless_packs = set()
        self.simulation.workers.after_exit.append(self._note_attempt)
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
        if self._find_erasing_job() and self.simulation.losses.is_named_in(self._last_error or ""):
            self._await_end_of_attempt()

    def check(self):
        if self._needless_packs:
            details = f"{sorted(self._needless_packs)}: {self._last_error}"
            self.simulation.violate("a Job that keeps failing adds no copies", details)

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
        freed = 0 if self.is_stuck else self.stuck_until
        for name, since in self._expired_since.items():
            if simulation.now - max(since, freed) > _DELETION_SECONDS and said["status"] == "True":
                details = f"{name} had expired by {simulation.write_date(since)}: {said}"
                simulation.violate("expired objects are deleted while ExpiredOnTime is true", details)

    def _await_end_of_attempt(self):
        """The deletion runs in the hour between two attempts. A jump in the middle of an attempt would skip it."""
        simulation = self.simulation
        self.last_retry = simulation.now
        simulation.archive.wait_until(lambda: self._find_erasing_job() is None, _ATTEMPT_SECONDS)
        simulation.wait(1)

    def _find_erasing_job(self):
        """The UID of the Job that removes erased records, or None."""
        for job in self.simulation.kubernetes.peek_all("Job"):
            if job["metadata"]["labels"]["app.kubernetes.io/name"] == _ERASING:
                return job["metadata"]["uid"]
        return None

    def _note_attempt(self, container, message):
        """An attempt that fails for the same reason as the one before it must have written nothing."""
        if container.job_uid != self._find_erasing_job():
            return
        error = message.get("error")
        packs = {name for name in self.simulation.archive.rewritten if name.startswith("packs/")}
        if error and error == self._last_error:
            self._needless_packs |= packs - self._packs_after_attempt
        self._last_error = error
        self._packs_after_attempt = packs

    async def _delay_write(self, action, _):
        if action == "create" and "archive-maintenance" in POD_COMMAND.get():
            await self._is_free.wait()
