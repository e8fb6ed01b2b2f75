"""Lasting problems. The standby has to keep its copies, and to know which promotions are still possible.

Each obstacle is a context manager that starts when the standby has everything, and ends when the user has fixed it.
"""

from contextlib import contextmanager

from harness.simulation.simulation import OPERATOR_PRINCIPAL
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.standby.comparison import ClusterComparison
from harness.simulation.subjects.standby.guarantees import is_reported_possible
from harness.simulation.subjects.standby.promotions import has_time
from harness.simulation.subjects.standby.sites import CUSTOMERS, DAY, KEEP_DAYS, LEDGER, LEDGER_TOPIC, ORDERS, PREFIX

_MODES = ("Switchover", "Failover")
_METRICS = "strimzi.cruisecontrol.metrics"
_ARCHIVING_SECONDS = 25
_LISTING_SECONDS = 60
"""The archive writer and the operator list the primary's topics at least so often."""
_BLOCKED_SECONDS = 15


def _is_external(obstacles, **_):
    return has_time(obstacles) and obstacles.simulation.sites.primary.kind != "managed"


def _has_topic(obstacles, name, **_):
    return has_time(obstacles) and name in obstacles.simulation.sites.primary.kafka.topics


class PromotionObstacles(Subject):
    name = "obstacles"

    def prepare(self):
        self._sites = self.simulation.sites

    @action(0.7, when=_is_external, mode=_MODES, name=(None, LEDGER, CUSTOMERS), days=(0, 0, KEEP_DAYS + 1))
    def hide_topics(self, mode, name=None, days=0):
        """Sluice's user loses its ACL for one of the primary's topics, or for all of them."""
        self.try_promotion(mode, self._take_acls_away(name, days))

    @action(0.7, when=has_time, mode=_MODES, cause=("hold", "hold", "Erasure"))
    def lose_packs(self, mode, cause):
        """The bucket loses records that the standby has. Then something gives the standby a reason to fill again."""
        simulation = self.simulation
        simulation.outages.heal()
        simulation.changes.release(then=0)
        topic = self._sites.primary.kafka.topics.get(CUSTOMERS)
        if topic is None or topic.setting("cleanup.policy") != "compact":
            simulation.changes.create_topic(name=CUSTOMERS, partitions=1, is_compacted=True, then=0)
        self.try_promotion(mode, self._lose_next_packs(cause))

    @action(0.5, when=has_time, mode=_MODES)
    def move_standby_out_of_residency(self, mode):
        self.try_promotion(mode, self._restrict_ledger())

    @action(0.5, when=has_time)
    def let_brokers_report_metrics(self):
        """No ACL stops the brokers, which write to a topic that the Archive selects."""
        self.try_promotion("Switchover", self._write_metrics())

    @action(0.5, when=_has_topic, name=(ORDERS, CUSTOMERS), mode=(*_MODES, "Failover"))
    def lose_leader_on_standby(self, name, mode):
        """If that blocks a failover, the user gives the topic up."""
        self.try_promotion(mode, self._take_partition_offline(name), give_up=name if mode == "Failover" else None)

    @action(0.5, when=has_time, mode=_MODES, is_empty=(False, True))
    def leave_standby_unlisted(self, mode, is_empty):
        self.try_promotion(mode, self._list_others([] if is_empty else ["0123456789"]))

    def try_promotion(self, mode, obstacle, give_up=None):
        """The user requests the promotion, whatever ``standby show`` reports, and withdraws it if it is blocked."""
        simulation, sites, promotions = self.simulation, self._sites, self.simulation.promotions
        simulation.following.catch_up(then=0)
        with obstacle:
            is_possible = is_reported_possible(sites.standby, mode)
            if mode == "Switchover":
                promotions.request_switchover()
            else:
                promotions.write_request(mode)
            if is_possible:
                promotions.await_end()
            elif give_up:
                sites.standby.region.edit(CLUSTER, {"restoreFrom": {"allowMissing": [f"topics/{give_up}"]}})
                promotions.await_end("a failover doesn't wait for a topic that is given up")
            elif not sites.wait_until(lambda: promotions.has_opened, _BLOCKED_SECONDS):
                promotions.write_request(None)
                promotions.await_decision()
            is_promoted = promotions.has_opened or sites.standby.restore.get("phase") == "Completed"
            if is_promoted and mode == "Failover":
                simulation.wait(_BLOCKED_SECONDS)  # the previous primary learns of it
        simulation.outages.note_repair()
        if is_promoted:
            promotions.finish()
        else:
            sites.episodes += 1
            simulation.following.catch_up(then=0)

    def _work(self):
        self.simulation.clients.work(variant=self.simulation.seed, then=0)
        self.simulation.clients.end_transaction()
        self.simulation.wait(_ARCHIVING_SECONDS)

    @contextmanager
    def _take_acls_away(self, name, days):
        simulation, primary = self.simulation, self._sites.primary
        kafka, hidden = primary.kafka, {name} if name else set(primary.list_topics())
        resources = [("Cluster", "kafka-cluster"), ("Group", "*"), ("TransactionalId", "*")]
        resources += [("Topic", one) for one in primary.list_topics() if one not in hidden]
        acls = [kafka.add_acl(OPERATOR_PRINCIPAL, "All", *resource) for resource in resources]
        acls += [kafka.add_acl(OPERATOR_PRINCIPAL, "All", "Topic", own, pattern="Prefixed") for own in ("sluice", "__")]
        kafka.super_users.remove(OPERATOR_PRINCIPAL)
        for seconds in (_LISTING_SECONDS, *[DAY] * days):
            simulation.skip(seconds)
        self._work()
        simulation.guarantees.await_deleted_copies("topics that ACLs hide from Sluice")
        yield
        kafka.super_users.add(OPERATOR_PRINCIPAL)
        for acl in acls:
            kafka.remove_acl(acl)

    @contextmanager
    def _lose_next_packs(self, cause):
        simulation, primary = self.simulation, self._sites.primary
        objects, clients = primary.bucket.objects, simulation.clients
        earlier = set(objects)
        pairs = [(key, "a value") for key in (*clients.keys, f"account-{simulation.now}")]
        clients.write(primary.kafka.find_partition(CUSTOMERS, 0), pairs)
        simulation.following.catch_up(then=0)
        lost = {name: objects.pop(name) for name in list(objects) if name.startswith("packs/") and name not in earlier}
        (simulation.changes.hold if cause == "hold" else simulation.changes.erase)(name=CUSTOMERS, then=0)
        simulation.wait(_ARCHIVING_SECONDS)
        simulation.guarantees.await_deleted_copies("lost packs")
        yield
        objects.update(lost)

    @contextmanager
    def _restrict_ledger(self):
        simulation, sites = self.simulation, self._sites
        for site in sites.list_both():
            for key in (CLUSTER, ARCHIVE):
                site.region.edit(key, {"regions": ["eu"]})
            site.region.edit(LEDGER_TOPIC, {"residency": ["eu"]})
        is_outside = sites.standby.region.edit(CLUSTER, {"regions": ["us"]})
        simulation.wait(_BLOCKED_SECONDS)
        since = simulation.now
        simulation.clients.write(sites.primary.kafka.find_partition(LEDGER, 0), [("restricted", "a value")])
        self._work()
        [ledger] = [one for one in ClusterComparison(simulation).partitions if one.place == (LEDGER, 0)]
        if is_outside and (copied := [one for one in ledger.copies if one.decided >= since]):
            simulation.violate("a standby gets no records from outside their residency", copied)
        yield
        for site in sites.list_both():
            site.region.edit(LEDGER_TOPIC, {"residency": None})
            for key in (CLUSTER, ARCHIVE):
                site.region.edit(key, {"regions": None})

    @contextmanager
    def _write_metrics(self):
        simulation, sites, timers = self.simulation, self._sites, []
        kafka = sites.primary.kafka

        def report():
            kafka.produce(_METRICS, 0, "a broker's load")
            timers.append(simulation.loop.call_later(4, report))

        kafka.create_topic(_METRICS)
        for site in sites.list_both():
            site.region.edit(ARCHIVE, {"topics": {"all": True, "prefixes": None}})
        report()
        simulation.following.catch_up(then=_ARCHIVING_SECONDS)
        yield
        timers[-1].cancel()
        for site in sites.list_both():
            if _METRICS in site.kafka.topics:
                site.kafka.delete_topic(_METRICS)
            site.region.edit(ARCHIVE, {"topics": {"all": None, "prefixes": [PREFIX]}})

    @contextmanager
    def _take_partition_offline(self, name):
        primary, standby = self._sites.list_both()
        standby.kafka.offline.add((name, 0))
        for topic in (name, LEDGER):
            self.simulation.clients.write(primary.kafka.find_partition(topic, 0), [("late", "a value")])
        self.simulation.wait(_ARCHIVING_SECONDS)
        yield
        standby.kafka.offline.clear()

    @contextmanager
    def _list_others(self, ids):
        primary, standby = self._sites.list_both()
        own = standby.status["id"]
        primary.region.edit(ARCHIVE, {"standbys": ids})
        self.simulation.wait(_ARCHIVING_SECONDS)
        yield
        primary.region.edit(ARCHIVE, {"standbys": [own]})
