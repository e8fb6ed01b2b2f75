"""The promises that apply to all clusters at all times, whatever else a history does."""

import itertools
import json

from harness.simulation.subject import Subject
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.standby.comparison import ClusterComparison, read_number
from harness.simulation.subjects.standby.following import FOLLOWS
from harness.simulation.subjects.standby.sites import LEDGER, PREFIX

POSSIBLE = "a promotion that is reported as possible succeeds"
_DENIED = "two clusters are never both open while a status denies it"
_CLOSING = "nothing closes a primary unless somebody asked to promote its own standby"
_LOST = "no standby loses a copy that it can't get back"
_STATUS_SECONDS = 120
"""Each of the two operators looks at the bucket at least once a minute."""
_SECONDS_AFTER_JUMP = 5
_REFILL_SECONDS = 40


def is_reported_possible(site, mode):
    """Whether ``standby show`` reports that this kind of promotion would work now."""
    shown = site.region.command("standby", "show", CLUSTER.name, "-n", CLUSTER.namespace, "-o", "json")
    standby = json.loads(shown.stdout or "{}").get("standby") or {}
    return bool(standby.get("canSwitchOver" if mode == "Switchover" else "canFailOver"))


def read_closing(change):
    """The ACL with which a change of a Kafka cluster shuts clients out, or None."""
    acl = change.after if change.kind == "acl" else None
    is_denial = acl and acl.permission == "Deny" and acl.resource == "Topic" and acl.covers(LEDGER)
    return acl if is_denial and acl.operation in ("Write", "Read") else None


def _find_denial(site, other):
    """The part of a site's status according to which only one of these two clusters accepts writes; or None."""
    status, handover = site.status, site.handover
    if status.get("state") in FOLLOWS:
        return "that it is a standby"
    previous = status.get("previousPrimary") or {}
    if previous.get("state") == "Closed" and status["primaryKafkaId"] == other.kafka.cluster_id:
        return "that its previous primary is closed"
    is_counted = "strandedOffsets" in handover and not handover.get("mayHaveMore")
    if site.kind != "unclosable" and (handover.get("stage") == "Closed" or is_counted):
        return "that it is closed"
    return None


class StandbyGuarantees(Subject):
    name = "guarantees"

    def prepare(self):
        self._sites = sites = self.simulation.sites
        self._denied_since, self._deleted = {}, {}
        sites.after_change.append(self._note_change)
        sites.after_creation.append(self._note_creation)

    def check(self):
        simulation = self.simulation
        open_sites = [site for site in self._sites.list_all() if site.allows("Write")]
        before, self._denied_since = self._denied_since, {}
        for site, other in itertools.permutations(open_sites, 2):
            if (denial := _find_denial(site, other)) and not any(map(simulation.outages.affects, (site, other))):
                since = self._denied_since[site, other] = before.get((site, other), simulation.now)
                has_run = simulation.now >= simulation.loop.jumped_to + _SECONDS_AFTER_JUMP
                if has_run and simulation.now > since + _STATUS_SECONDS:
                    simulation.violate(_DENIED, f"{site.region.label} reports {denial}\n# {self._sites.describe()}")

    def await_statuses(self):
        """Let the time pass after which every status has to be true."""
        self.check()
        self.simulation.skip(_STATUS_SECONDS + 1)
        self.simulation.wait(_SECONDS_AFTER_JUMP)

    def await_deleted_copies(self, fault):
        """Call this before a fault of the archive ends, because afterwards the standby could get anything back."""
        sites = self._sites

        def find_first():
            return next(self.find_lost_copies(ClusterComparison(self.simulation)), None)

        if not sites.wait_until(lambda: find_first() is None, _REFILL_SECONDS):
            self.simulation.violate(_LOST, f"with {fault}, {find_first()[1]}\n# {sites.describe()}")

    def find_lost_copies(self, comparison):
        """The partitions without records that the primary still has, and that Sluice has deleted on the standby."""
        deleted = self._deleted.get(self._sites.standby, ())
        if not deleted:
            return
        for partition in comparison.partitions:
            # These have come back, and only then has the standby's log cleaner removed them.
            compacted = {read_number(one) for one, copy in partition.copies.items() if copy.cause == "compaction"}
            gone = deleted - compacted
            yield from partition.find_missing(_LOST, lambda one, gone=gone: read_number(one) in gone)

    def _note_change(self, site, change):
        sites = self._sites
        if change.kind == "remove" and change.principal and change.subject[0].startswith(PREFIX):
            self._deleted.setdefault(site, set()).update(dict(one.headers).get("number") for one in change.records)
        elif (acl := read_closing(change)) and (why := self._explain_wrong_closing(site)):
            visitors = [one.purpose for one in sites.visitors]
            sites.note_breach(_CLOSING, f"{site.region.label} gets {acl}, but {why}; other clusters: {visitors}")
        elif change.kind == "acl" and site in sites.visitors and not site.may_open and site.allows("Write"):
            sites.note_breach("a standby opens only if somebody asked for that", site.purpose)

    def _explain_wrong_closing(self, site):
        sites, promotions = self._sites, self.simulation.promotions
        if site is not sites.primary:
            return "it has just become the primary" if site is sites.standby and promotions.has_opened else None
        if promotions.mode is None:
            return "nobody has asked to promote its standby"
        listed = site.region.manifests[ARCHIVE]["spec"].get("standbys")
        standby_id = sites.standby.status.get("id")
        return f"its Archive lists only {listed}" if listed is not None and standby_id not in (None, *listed) else None

    def _note_creation(self, site, name):
        if site in self._sites.visitors and not name.startswith("handovers/"):
            self._sites.note_breach("no cluster takes the archive unasked", f"{site.purpose} creates {name}")
