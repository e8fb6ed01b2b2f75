"""Entries of the agreement that are damaged, or that arrive late. The checks know only the objects' names."""

from contextlib import contextmanager

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.standby.following import FOLLOWS
from harness.simulation.subjects.standby.guarantees import is_reported_possible
from harness.simulation.subjects.standby.promotions import begin_episode

_ENTRIES = "handovers/"
_CONFIRMED = "a standby passes a damaged entry only with a confirmation of its name"
_REACTION_SECONDS = 20


class AgreementFaults(Subject):
    name = "agreement"

    def prepare(self):
        self._sites = self.simulation.sites

    @action(1.5, is_epilogue=True, fails_over=(True, True, False), step=(None, None, 1, 2, 3, 4, 5), count=(1, 1, 2, 3))
    def damage_newest_entries(self, fails_over, step=None, count=1):
        """With a ``step``, during a switchover. Both operators restart, so that neither remembers the entries."""
        simulation, sites, promotions = self.simulation, begin_episode(self.simulation), self.simulation.promotions
        primary, standby = sites.list_both()
        if step:
            promotions.request_switchover()
            promotions.await_steps(step)
        simulation.outages.lose(side="primary", part="region" if fails_over else "operator", then=0)
        standby.region.operator.kill()
        damaged = self._list_entries()[-count:]
        for name in damaged:
            standby.bucket.damage(name)
        promotions.write_request("Failover" if fails_over else None)
        self._confirm(damaged[-1])
        if fails_over:
            promotions.await_end("a failover is possible after a damaged entry was confirmed")
            promotions.finish()
            return
        simulation.outages.heal()
        promotions.await_decision()
        sites.await_ready(primary, CLUSTER, ARCHIVE)
        simulation.following.catch_up(then=0)

    @action(is_epilogue=True, is_before_cancellation=(False, False, True), restarts=(False, True))
    def delay_takeover(self, is_before_cancellation, restarts):
        """A failover's write times out, and the user cancels. The write arrives before or after that has succeeded."""
        simulation, sites, promotions = self.simulation, begin_episode(self.simulation), self.simulation.promotions
        standby, bucket = sites.standby, sites.standby.bucket

        def is_cancelled():
            return standby.region.is_ready(CLUSTER) and standby.status.get("state") in FOLLOWS

        bucket.delayed_prefix = _ENTRIES
        promotions.write_request("Failover")
        sites.expect("a failover writes to the agreement", lambda: bucket.delayed)
        if restarts:
            standby.region.operator.kill()
        promotions.write_request(None)
        is_in_time = not sites.wait_until(is_cancelled, _REACTION_SECONDS) and is_before_cancellation
        bucket.delayed_prefix = None
        simulation.outages.note_repair()
        if is_in_time:
            bucket.deliver_delayed()
            promotions.finish()
            return
        sites.expect("a failover can be cancelled", is_cancelled)
        promotions.mode = None
        bucket.deliver_delayed()
        simulation.guarantees.await_statuses()
        sites.await_ready(sites.primary, CLUSTER, ARCHIVE)
        simulation.following.catch_up(then=0)

    @contextmanager
    def damage_for_a_while(self):
        """The user puts a copy of the newest entry back afterwards."""
        bucket, name = self._sites.standby.bucket, self._list_entries()[-1]
        bucket.damage(name)
        yield
        bucket.damage(name)  # this changes the same bit back

    def _list_entries(self):
        """Those of the newest archive generation, in their order."""
        names = [name for name in self._sites.standby.bucket.objects if name.startswith(_ENTRIES)]
        generation = max(int(name.split("/")[1]) for name in names)
        return sorted(name for name in names if name.startswith(f"{_ENTRIES}{generation}/"))

    def _confirm(self, name):
        """The user first confirms the wrong entry."""
        simulation, sites, standby = self.simulation, self._sites, self._sites.standby
        allowed = standby.region.manifests[CLUSTER]["spec"]["restoreFrom"].get("allowMissing", [])
        folder, _, number = name.rpartition("/")
        for entries in ([], [f"{folder}/{int(number) - 1:020}"]):
            standby.region.edit(CLUSTER, {"restoreFrom": {"allowMissing": [*allowed, *entries] or None}})
            simulation.wait(_REACTION_SECONDS)
            if simulation.promotions.has_opened or self._list_entries()[-1] != name:
                simulation.violate(_CONFIRMED, f"{name} with {entries}\n# {sites.describe()}")
            if is_reported_possible(standby, "Failover"):
                simulation.violate(_CONFIRMED, f"it reports a failover as possible\n# {sites.describe()}")
        sites.expect("a standby asks to confirm a damaged entry", lambda: name in standby.restore.get("missing", ()))
        standby.region.edit(CLUSTER, {"restoreFrom": {"allowMissing": [*allowed, name]}})
