"""Requests to a primary and its standby other than a promotion, from users, Git reverts or restored backups."""

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.standby.backups import remove_and_revert, restore_kubernetes
from harness.simulation.subjects.standby.outages import SIDES
from harness.simulation.subjects.standby.promotions import begin_episode, has_time
from harness.simulation.subjects.standby.sites import CUSTOMERS

_DEADLINE_SECONDS = 300
_REACTION_SECONDS = 25


def _can_close(requests, **_):
    return has_time(requests) and requests.simulation.sites.primary.kind != "unclosable"


def _is_compacted(requests):
    topic = requests.simulation.sites.primary.kafka.topics.get(CUSTOMERS)
    return topic is not None and topic.setting("cleanup.policy") == "compact"


class StandbyRequests(Subject):
    name = "requests"

    def prepare(self):
        self._sites = self.simulation.sites

    @action(2, is_listed=(True, True, False))
    def list_standby(self, is_listed):
        """The primary's Archive gets the id of its standby, or Git reverts that."""
        primary, standby = self._sites.list_both()
        self.simulation.outages.heal_site(primary)
        if not primary.region.edit(ARCHIVE, {"standbys": [standby.status["id"]] if is_listed else None}):
            self.simulation.violate("a valid request is accepted", self.simulation.notices[-1])

    @action(0.5, when=has_time)
    def revert_removal_of_restore_from(self):
        """Nobody approves the removal, so the standby never opens."""
        standby = begin_episode(self.simulation).standby
        standby.region.edit(CLUSTER, {"replayPolicy": {"approvals": 1}})
        remove_and_revert(standby, self.simulation)
        standby.region.edit(CLUSTER, {"replayPolicy": None})
        self.simulation.following.catch_up(then=0)

    @action(1, when=has_time, side=SIDES, with_statuses=(False, True), step=(None, None, 2, 3, 5))
    def restore_kubernetes(self, side, with_statuses, step=None):
        """With a ``step``, a switchover was cancelled since the backup. The primary's backup is from that step."""
        simulation, promotions = self.simulation, self.simulation.promotions
        site = getattr(begin_episode(self.simulation), side)
        backup = site.region.kubernetes.snapshot()
        simulation.clients.work(variant=simulation.seed, then=0)
        if step:
            promotions.request_switchover()
            promotions.await_steps(step)
            backup = site.region.kubernetes.snapshot() if side == "primary" else backup
            promotions.write_request(None)
            promotions.await_decision()
            if promotions.has_opened:
                promotions.finish()
                return
        simulation.wait(12)
        restore_kubernetes(site, backup, with_statuses=with_statuses)
        simulation.outages.note_repair()
        simulation.following.catch_up(then=0)
        self._sites.await_ready(self._sites.primary, CLUSTER, ARCHIVE)

    @action(
        0.7,
        when=_can_close,
        step=range(5),
        loses_bucket=(False, True),
    )
    def miss_deadline(self, step, loses_bucket):
        """The standby's region is lost during a switchover, and returns after the deadline with the same request."""
        simulation, sites, promotions = self.simulation, begin_episode(self.simulation), self.simulation.promotions
        primary, outages = sites.primary, simulation.outages
        promotions.request_switchover(deadline=f"{_DEADLINE_SECONDS}s")
        requested_at = simulation.now
        sites.expect("a switchover closes the primary", lambda: not primary.allows("Write"))
        latest = simulation.now + _DEADLINE_SECONDS
        promotions.await_steps(step)
        outages.lose(side="standby", part="region", then=0)
        simulation.skip(max(0, requested_at + _DEADLINE_SECONDS - 10 - simulation.now), looks=1)
        if loses_bucket:
            outages.lose(side="primary", part="bucket", then=0)
        self._check_closed("before the deadline")
        simulation.skip(latest - simulation.now, looks=1)
        if loses_bucket:
            simulation.wait(_REACTION_SECONDS)
            self._check_closed("without its bucket")
            outages.heal_site(primary)

        def is_decided():
            return primary.allows("Write") or primary.handover.get("stage") == "Promoted"

        if not (sites.wait_patiently(is_decided) if loses_bucket else sites.wait_until(is_decided, _REACTION_SECONDS)):
            simulation.violate("a primary reopens at the deadline", sites.describe())
        if primary.allows("Write"):
            promotions.mode = None
        outages.heal()
        if promotions.mode:
            promotions.finish()
            return
        simulation.wait(_REACTION_SECONDS)
        promotions.write_request(None)
        promotions.await_decision()

    @action(0.5, when=lambda requests: has_time(requests) and _is_compacted(requests))
    def erase_in_compacted_topic(self):
        simulation, standby = self.simulation, self._sites.standby
        clients, log = simulation.clients, self._sites.primary.kafka.find_partition(CUSTOMERS, 0)
        simulation.outages.heal()
        clients.write(log, [(key, "a value") for key in clients.keys])
        begin_episode(self.simulation)
        copy = standby.kafka.topics[CUSTOMERS]
        simulation.changes.erase(name=CUSTOMERS, then=0)
        simulation.following.catch_up(then=0)
        if standby.kafka.topics[CUSTOMERS] is not copy and not self._sites.has_small_map:
            simulation.violate("an Erasure in a compacted topic restarts no fill", self._sites.describe())

    def _check_closed(self, when):
        if self._sites.primary.allows("Write"):
            self.simulation.violate("a primary reopens only after it has cancelled the switchover", when)
