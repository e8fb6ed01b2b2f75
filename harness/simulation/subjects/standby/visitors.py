"""Further clusters with the primary's names. Whatever they do, the primary remains open and keeps its archive."""

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.standby.backups import empty_site
from harness.simulation.subjects.standby.comparison import ClusterComparison
from harness.simulation.subjects.standby.following import follow_advice
from harness.simulation.subjects.standby.guarantees import POSSIBLE, is_reported_possible
from harness.simulation.subjects.standby.promotions import begin_episode, has_time

_REACTION_SECONDS = 20
_ARCHIVING_SECONDS = 25
_SILENCE_SECONDS = 70
"""A restored cluster leaves the archive alone until its writer has been inactive for a minute."""


class VisitingClusters(Subject):
    name = "visitors"

    def prepare(self):
        self._sites = self.simulation.sites

    @action(1.5, when=has_time, afterwards=("real bucket", "same manifest", "own topics left"))
    def rehearse_on_copy(self, afterwards):
        """A failover is rehearsed from Git on a copy of the bucket. That cluster then meets the real bucket."""
        sites = begin_episode(self.simulation)
        site = sites.add_visitor("a cluster that was promoted on a copy of the bucket", on_copy=True, follow=True)
        self.simulation.following.await_start(site)
        site.may_open = True
        self.request(site, "Failover")
        sites.expect("a failover can be rehearsed on a copy", lambda: site.restore.get("phase") == "Completed")
        sites.await_ready(site, ARCHIVE)
        if afterwards == "real bucket":
            self.return_to_real_bucket(site)
        else:
            source = site.region.manifests[CLUSTER]["spec"]["restoreFrom"]
            empty_site(site, keeps_own_topics=afterwards == "own topics left")
            site.purpose, site.copy, site.may_open = "a new standby with an earlier standby's manifest", None, False
            site.region.start_operator()
            site.apply_manifests(restoreFrom=source)
            self.simulation.following.await_start(site)
        self.end_episode(site)

    @action(0.7, when=has_time, is_primary_down=(False, True, True))
    def restore_for_staging(self, is_primary_down):
        simulation, sites = self.simulation, begin_episode(self.simulation)
        if is_primary_down:
            for part in ("operator", "pods"):
                simulation.outages.lose(side="primary", part=part, then=0)
        site = sites.add_visitor("a restore for staging")
        site.may_open = True
        sites.expect("a restore ends", lambda: follow_advice(site) or site.restore.get("phase") == "Completed")
        simulation.skip(_SILENCE_SECONDS, looks=1)
        self.end_episode(site)

    @action(0.7, when=has_time, approvals=(0, 1), is_behind=(False, True))
    def open_second_standby(self, approvals, is_behind):
        """A failover is rehearsed by removing ``restoreFrom`` from a second standby."""
        simulation, sites = self.simulation, begin_episode(self.simulation)
        site, equal_at = self.add_standby(), simulation.following.equal_at
        if approvals:
            site.region.edit(CLUSTER, {"replayPolicy": {"approvals": approvals}})
        if is_behind:
            site.stop_pods()
        simulation.clients.work(variant=simulation.seed, then=0)
        simulation.clients.end_transaction()
        simulation.wait(_ARCHIVING_SECONDS)
        removed_at, site.may_open = simulation.now, not approvals
        site.region.edit(CLUSTER, {"restoreFrom": None})
        site.heal()
        simulation.outages.note_repair()
        if approvals:
            simulation.wait(_REACTION_SECONDS)
            site.may_open = True
            site.region.command("restore", "approve", CLUSTER.name, "-n", CLUSTER.namespace, user="bob")
        sites.expect("a standby opens when its restoreFrom is removed", lambda: site.allows("Write"))
        comparison = ClusterComparison(simulation, site)
        breaches = list(comparison.find_unreported_differences((), lambda _: True, removed_at, equal_at))
        for partition in comparison.partitions:
            breaches += [*partition.find_wrong_copies(), *partition.find_erased(simulation.changes.hidden)]
        for check, details in breaches:
            simulation.violate("a standby without restoreFrom opens as in a failover", f"{check}: {details}")
        self.end_episode(site)

    @action(0.4, when=has_time)
    def request_for_unlisted_standby(self):
        """The primary has chosen its standby, and somebody requests a switchover to another one."""
        begin_episode(self.simulation)
        self.simulation.requests.list_standby(is_listed=True, then=0)
        self.request(site := self.add_standby(), "Switchover")
        self.end_episode(site)

    def add_standby(self):
        self.simulation.outages.heal()
        self.simulation.clients.end_transaction()
        site = self._sites.add_visitor("a second standby", follow=True)
        self.simulation.following.await_start(site)
        return site

    def check_left_behind(self, site):
        """Another standby has been promoted, so this one never can be."""
        for mode in ("Switchover", "Failover"):
            if is_reported_possible(site, mode):
                self.simulation.violate(POSSIBLE, f"a {mode} after another promotion\n# {self._sites.describe()}")
        self._sites.tear_down(site)

    def request(self, site, mode):
        request = {"mode": mode, "standbyId": site.status["id"], "reason": "a rehearsal"}
        site.region.edit(CLUSTER, {"restoreFrom": {"promote": request}})

    def return_to_real_bucket(self, site):
        """Git puts the real URL back. The Archive reports that as damage, so the user creates it again."""
        region = site.region
        region.edit(ARCHIVE, {"storage": {"url": site.bucket.url}})
        self.simulation.wait(5)
        region.delete(ARCHIVE)
        self._sites.expect("an Archive can be deleted", lambda: region.get(ARCHIVE) is None)
        region.edit(ARCHIVE, {"storage": {"url": site.bucket.url}})

    def end_episode(self, site):
        self.simulation.wait(_REACTION_SECONDS)
        self._sites.tear_down(site)
        self.simulation.outages.heal()
        self._sites.await_ready(self._sites.primary, CLUSTER, ARCHIVE)
