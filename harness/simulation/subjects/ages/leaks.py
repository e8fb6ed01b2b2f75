"""A leaked key and an Erasure on the same day, which need two versions of Vault's key on the next day."""

from harness.simulation.subject import Subject
from harness.simulation.subjects.ages.traffic import CUSTOMERS, DAY, HOUR, LEDGER
from harness.simulation.subjects.archives.storage import ARCHIVE

_JOB_SECONDS = 90
_ANNOUNCEMENT_SECONDS = 30
"""For a pass of the operator that plans the Erasure's Job, and another that adds its version."""
_HALF_DAY = 12 * HOUR + 120
_AFTER_DESTRUCTION = 22 * HOUR + 900
"""The manual: the keyrings move to an Erasure's version at 22:10 UTC on the next day."""


class LeakedKeys(Subject):
    """The manual promises the midnight backup only if nothing delays Sluice, so no fault arises during the act."""

    name = "leaks"

    def replace_and_erase(self, chance):
        """The leaked key is destroyed after a day, while the Erasure's Job is still running."""
        simulation, days, began = self.simulation, self.simulation.days, self.simulation.now
        if not self._is_undelayed():
            return
        if not HOUR <= began % DAY < 19 * HOUR:  # Sluice allows a Job the time from 00:10 until 20:10 UTC
            days.pass_time(6 * HOUR, chance)
        self._replace_keys()
        simulation.erasures.erase(simulation.traffic.choose_topic(LEDGER))
        simulation.wait(_ANNOUNCEMENT_SECONDS)
        simulation.rewrites.get_stuck()
        for _ in range(2):
            days.pass_time(_HALF_DAY, chance)
        simulation.rewrites.heal()
        simulation.archive.wait_until(lambda: not simulation.get_status(ARCHIVE).get("rewriting"), _JOB_SECONDS)
        days.pass_time(_AFTER_DESTRUCTION - simulation.now % DAY, chance)
        simulation.backups.check_last()
        days.pass_time((began - simulation.now) % (12 * HOUR) + 120, chance)  # later days keep their usual hours

    def _is_undelayed(self):
        """A lost pack can fail a Job, a slow pack stalls it, and an unfinished Erasure may have an earlier date."""
        simulation = self.simulation
        is_erasing = simulation.get_condition(ARCHIVE, "ErasuresComplete").get("status", "True") != "True"
        losses = simulation.losses
        return not (is_erasing or losses.names or losses.is_verifying or simulation.rewrites.is_stuck)

    def _replace_keys(self):
        """Replace the keys of past days, for which the Job starts immediately."""
        simulation = self.simulation
        first, last = (simulation.write_date(simulation.now - days * DAY)[:10] for days in (2, 1))
        request = f"topic {CUSTOMERS} {first} {last}"
        simulation.backups.was_asked = True
        simulation.annotate(ARCHIVE, {"sluice.dev/replace-keys": request})

        def is_replaced():
            state = simulation.get_status(ARCHIVE).get("keyReplacement") or {}
            return state.get("request") == request and state.get("completionTime")

        if not simulation.archive.wait_until(is_replaced, _JOB_SECONDS):
            simulation.violate("a leaked key is replaced", simulation.get_condition(ARCHIVE, "KeysReplaced"))
