"""A clone of the standby's volumes has its Kafka id, its record and its id. Only one of the two may be promoted.

The other one is a visitor, so the general checks notice if it opens or takes the archive.
"""

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.standby.guarantees import POSSIBLE, is_reported_possible
from harness.simulation.subjects.standby.promotions import begin_episode

_REACTION_SECONDS = 25


def _is_external(clones, **_):
    return clones.simulation.sites.standby.kind == "external"


class StandbyClones(Subject):
    name = "clones"

    def prepare(self):
        self._sites = self.simulation.sites

    @action(when=_is_external, is_epilogue=True, rehearsal=("opening", "failover on a copy", "switchover"))
    def rehearse_with_clone(self, rehearsal):
        """The original remains the standby of an open primary."""
        simulation, sites, visitors = self.simulation, self._sites, self.simulation.visitors
        clone = self._add_clone(on_copy=rehearsal == "failover on a copy")
        if rehearsal == "opening":
            self._open(clone)
        elif rehearsal == "switchover":
            self._switch_over_to(clone)
        else:
            clone.may_open = True
            visitors.request(clone, "Failover")
            sites.expect("a failover can be rehearsed on a copy", lambda: clone.restore.get("phase") == "Completed")
            sites.await_ready(clone, ARCHIVE)
            visitors.return_to_real_bucket(clone)
        visitors.end_episode(clone)
        simulation.following.catch_up(then=0)

    @action(when=_is_external, is_epilogue=True, is_requested_in_both=(False, True), opens_original=(False, True))
    def fail_over_to_clone(self, is_requested_in_both, opens_original):
        """If both clusters get the request from Git, the original can't reach the bucket until the clone has won."""
        simulation, sites, promotions = self.simulation, self._sites, self.simulation.promotions
        clone, original = self._add_clone(), sites.standby
        sites.standby, sites.visitors[-1] = clone, original
        sites.history.prefer(clone.kafka)
        original.purpose = "a standby whose clone was promoted"
        if is_requested_in_both:
            original.bucket.unreachable = True
            simulation.visitors.request(original, "Failover")
        promotions.write_request("Failover")
        promotions.await_end()
        original.heal()
        simulation.wait(_REACTION_SECONDS)
        promotions.finish()
        if is_reported_possible(original, "Failover"):
            simulation.violate(POSSIBLE, f"a failover after that of a clone\n# {sites.describe()}")
        if opens_original:
            self._open(original)
            self._check_silence(original)
        simulation.visitors.end_episode(original)

    def _add_clone(self, *, on_copy=False):
        sites = begin_episode(self.simulation)
        source = sites.standby.region.manifests[CLUSTER]["spec"]["restoreFrom"]
        clone = sites.add_visitor("a clone of the standby", on_copy=on_copy, is_clone=True, **source)
        self.simulation.following.await_start(clone)
        assert clone.status["id"] == sites.standby.status["id"], "the clone has to continue the original's record"
        return clone

    def _open(self, site):
        site.may_open = True
        site.region.edit(CLUSTER, {"restoreFrom": None})
        self.simulation.outages.note_repair()  # a standby that can't follow first waits for its archive
        self._sites.expect("a standby opens when its restoreFrom is removed", lambda: site.allows("Write"))

    def _switch_over_to(self, clone):
        """The primary can't tell the two apart, so it may close until the original has objected."""
        sites, promotions = self._sites, self.simulation.promotions
        promotions.mode = "Switchover"
        self.simulation.visitors.request(clone, "Switchover")
        self.simulation.wait(_REACTION_SECONDS)
        sites.expect("a standby cancels the switchover of its clone", lambda: sites.primary.allows("Write"))
        promotions.mode = None

    def _check_silence(self, opened):
        """The opened cluster has the primary's Kafka id, and sees that a switchover is requested from that id."""
        sites, promotions = self._sites, self.simulation.promotions

        def note_creation(site, name):
            if site is opened:
                sites.note_breach("a clone never responds in the name of the primary", f"it creates {name}")

        sites.after_creation.append(note_creation)
        self.simulation.following.catch_up(then=0)
        self.simulation.outages.lose(side="primary", part="operator", then=0)
        promotions.write_request("Switchover")
        self.simulation.wait(_REACTION_SECONDS)
        if not opened.allows("Write"):
            self.simulation.violate("a clone never responds in the name of the primary", "it has closed")
        promotions.write_request(None)
        self.simulation.outages.heal()
        promotions.await_decision()
        sites.after_creation.remove(note_creation)
