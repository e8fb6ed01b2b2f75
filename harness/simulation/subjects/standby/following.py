"""Checks a standby that follows its primary: the guarantees that always apply, and those after it has caught up."""

import re
from datetime import datetime

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.standby.comparison import ClusterComparison
from harness.simulation.subjects.standby.sites import APP, PREFIX

FOLLOWS = ("Filling", "Following")
_LONGEST_DELAY = 60


def read_time(text):
    return datetime.fromisoformat(text).timestamp()


def read_archived_time(primary):
    """The time up to which the primary reports all committed records as archived; None if it reports none."""
    archive = primary.region.get_status(ARCHIVE)
    text = (archive.get("heldBack") or {}).get("since") or archive.get("restorePoint")
    return text and read_time(text)


def follow_advice(site):
    """Do what a blocked restore or a new standby asks for: accept missing records, or delete a leftover topic."""
    ready, source = site.region.get_condition(CLUSTER), site.region.manifests[CLUSTER]["spec"]["restoreFrom"]
    if ready.get("reason") != "RestoreBlocked":
        return
    if new := sorted(set(site.restore.get("missing") or ()).difference(allowed := source.get("allowMissing", ()))):
        site.region.edit(CLUSTER, {"restoreFrom": {"allowMissing": [*allowed, *new]}})
    for name in _list_leftovers(site):
        if name in re.findall(r"[\w-]+", ready["message"]):
            site.kafka.delete_topic(name)


def _list_leftovers(site):
    created = read_time(site.region.get(CLUSTER)["metadata"]["creationTimestamp"])
    return [name for name, topic in site.kafka.topics.items() if topic.created < created]


class Following(Subject):
    """``equal_at`` is the last time at which the standby had everything."""

    name = "following"
    equal_at, _claim, _has_new_copies = 0.0, None, False

    def prepare(self):
        self._sites = sites = self.simulation.sites
        sites.after_change.append(self._note_change)
        sites.after_status.append(self._check_claim)
        sites.after_creation.append(self._check_creation)

    def begin(self):
        self.start_standby()

    def start_standby(self, **fields):
        sites = self._sites
        self.simulation.clients.end_transaction()
        sites.await_ready(sites.primary, ARCHIVE)
        self.equal_at, is_reused = 0.0, sites.spare is not None
        sites.add_standby(**fields)
        self.await_start(sites.standby, ("Following",) if is_reused else FOLLOWS)
        if "standbys" in sites.primary.region.manifests[ARCHIVE]["spec"]:
            sites.primary.region.edit(ARCHIVE, {"standbys": [sites.standby.status["id"]]})

    def await_start(self, site, states=("Following",)):
        def has_started():
            follow_advice(site)
            return site.status.get("state") in states

        if not self._sites.wait_patiently(has_started):
            details = f"its state is {site.status.get('state')}, and it has the old topics {_list_leftovers(site)}"
            self.simulation.violate("a cluster with follow becomes a standby", f"{details}\n# {self._sites.describe()}")

    @action(3, always=True)
    def catch_up(self):
        """End all faults. The standby then becomes equal to the primary. The user only accepts the primary's losses."""
        simulation, sites = self.simulation, self._sites
        simulation.outages.heal()
        simulation.clients.end_transaction()
        since = simulation.now

        def is_equal():
            simulation.kept.accept_reported_losses()
            return not any(self._find_differences(since))

        if not sites.wait_patiently(is_equal):
            check, details = next(self._find_differences(since))
            simulation.violate(check, f"{details}\n# {sites.describe()}")
        self.equal_at = simulation.now
        simulation.kept.forget()

    def _find_differences(self, since):
        simulation, standby = self.simulation, self._sites.standby
        status = standby.status
        yield from simulation.kept.find_moved_groups()
        if status.get("state") != "Following" or not standby.region.is_ready(CLUSTER):
            yield "a standby follows", status.get("state")
        comparison = ClusterComparison(simulation)
        yield from simulation.guarantees.find_lost_copies(comparison)
        yield from comparison.find_wrong_topics(is_promoted=False)
        for partition in comparison.partitions:
            yield from partition.find_missing("a standby receives every record")
            yield from partition.find_erased(simulation.changes.hidden)
            yield from partition.find_stale_values()
            yield from partition.find_surplus()
            yield from partition.find_wrong_offsets(simulation.now)
        credentials = standby.read_credentials(APP)
        if not (credentials and standby.kafka.accepts(credentials.login, credentials.password)):
            yield "a standby's Users have their Secrets", standby.region.get_condition(APP)
        until = status.get("completeUntil")
        if not until or read_time(until) < since or status["delaySeconds"] > _LONGEST_DELAY:
            yield "a standby reports its delay", until
        if blockers := status.get("switchoverBlockers") or status.get("failoverBlockers"):
            yield "a standby that has everything can be promoted", blockers

    def check(self):
        if self._has_new_copies and self._is_following(self._sites.standby):
            self._has_new_copies = False
            comparison = ClusterComparison(self.simulation)
            for partition in (*comparison.partitions, *comparison.outdated):
                for breach in partition.find_wrong_copies():
                    self.simulation.violate(*breach)

    def _is_following(self, site):
        return site is not None and site is self._sites.standby and not self.simulation.promotions.has_opened

    def _note_change(self, site, change):
        is_copy = change.kind == "transaction" or (change.kind == "append" and change.subject[0].startswith(PREFIX))
        self._has_new_copies |= is_copy and site is self._sites.standby

    def _check_claim(self, site):
        until = site.status.get("completeUntil")
        if not (self._is_following(site) and until and until != self._claim):
            return
        self._claim, comparison, clients = until, ClusterComparison(self.simulation), self.simulation.clients
        filled = set(comparison.list_followed_topics()).difference(site.status.get("filling") or ())
        filled.difference_update(site.status.get("incomplete") or ())
        for partition in comparison.partitions:
            uncopied = [one for one in partition.list_missing() if one not in partition.copies]
            due = [one for one in uncopied if clients.was_readable(one, read_time(until))]
            if due and partition.place[0] in filled:
                details = f"{partition.place} is missing {due[0]} of {site.region.write_date(clients.readable[due[0]])}"
                self._sites.note_breach("filled topics have all records up to completeUntil", f"{until}: {details}")

    def _check_creation(self, site, name):
        is_standby = self._is_following(site) and site.restore.get("phase") != "Completed"
        if is_standby and not name.startswith("handovers/"):
            self._sites.note_breach("a standby adds nothing to the archive", name)
