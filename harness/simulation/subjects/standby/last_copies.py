"""A standby keeps its copies if topics only seem to be deleted, and reports an erased key that it opens with."""

from contextlib import contextmanager

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.standby.backups import empty_kafka, remove_and_revert
from harness.simulation.subjects.standby.clients import GROUPS
from harness.simulation.subjects.standby.comparison import ClusterComparison, is_present, read_number
from harness.simulation.subjects.standby.promotions import begin_episode
from harness.simulation.subjects.standby.sites import APP, CUSTOMERS, LEDGER, LEDGER_TOPIC, ORDERS

_KEPT = "a standby keeps its copies if the primary returns empty"
_UNREPORTED = "a topic that the standby's brokers fail to report doesn't count as deleted"
_OWN_TOPICS = ("sluice-restore", "sluice-standby-offsets", "sluice-replay-audit")
_REACTION_SECONDS = 25
_LISTING_SECONDS = 60
_PATIENCE_SECONDS = 120
"""A standby opens without its archive after a minute."""


class StandbyCopies(Subject):
    name = "copies"

    def prepare(self):
        self._sites = self.simulation.sites

    @action(1.5, is_epilogue=True, fails_over=(True, True, False), restarts=(False, True))
    def empty_primary(self, fails_over, restarts):
        """The primary loses its volumes, and starts with the same id. The user fails over, or accepts the loss."""
        simulation, sites, promotions = self.simulation, self._sites, self.simulation.promotions
        simulation.outages.heal()
        simulation.changes.release(then=0)
        primary, standby = begin_episode(simulation).list_both()
        numbers, offsets = self._list_numbers(is_present), self._read_offsets()
        simulation.outages.lose(side="primary", part="region" if restarts else "kafka", then=0)
        empty_kafka(primary.kafka, keeps_own_topics=False)
        primary.kafka.create_topic(ORDERS, 2)
        primary.kafka.create_topic(LEDGER, 1, {"retention.ms": -1}, replicas=1)
        simulation.outages.heal()
        for _ in range(3):  # the topics leave the archive, the standby asks for them, and the primary responds
            simulation.clients.write(primary.kafka.find_partition(ORDERS, 0), [("afterwards", "a value")])
            simulation.skip(10 * _LISTING_SECONDS, looks=1)
            simulation.wait(_REACTION_SECONDS)
        self._check_kept(numbers, offsets)
        if fails_over:
            promotions.write_request("Failover")
            promotions.await_end("a failover is possible after the primary has returned empty")
            self._check_kept(numbers, offsets)
            promotions.finish()
            return
        for name in standby.list_topics():
            standby.kafka.delete_topic(name)
        sites.await_ready(primary, CLUSTER, ARCHIVE, APP, LEDGER_TOPIC)
        simulation.following.catch_up(then=0)

    @action(
        1.5,
        is_epilogue=True,
        name=(LEDGER, LEDGER, None, *_OWN_TOPICS),
        mode=("Switchover", "Failover", "unapproved opening"),
        restarts=(False, True),
    )
    def omit_from_metadata(self, name, mode, restarts=False):
        """The standby's brokers leave one topic out of their responses, or all of them."""
        simulation, standby = self.simulation, begin_episode(self.simulation).standby
        names = [name] if name else [*standby.list_topics(), *_OWN_TOPICS]
        copies, standby_id = {one: standby.kafka.topics[one] for one in names}, standby.status["id"]
        if mode == "unapproved opening":
            standby.region.edit(CLUSTER, {"replayPolicy": {"approvals": 1}})
            with self._omit(copies, restarts):
                remove_and_revert(standby, simulation)
            standby.region.edit(CLUSTER, {"replayPolicy": None})
            simulation.outages.note_repair()
            simulation.following.catch_up(then=0)
        else:
            simulation.obstacles.try_promotion(mode, self._omit(copies, restarts))
        if standby.status.get("id") != standby_id:
            simulation.violate(_UNREPORTED, f"the standby has a new id\n# {self._sites.describe()}")
        if standby is self._sites.standby and not self._sites.has_small_map:
            self._check_undeleted(copies)

    @action(is_epilogue=True, is_compacted=(True, True, False), remedy=("delete", "give up"))
    def open_with_erased_key(self, is_compacted, remedy):
        """A second standby learns of an Erasure while its workers are down. It loses its bucket, and is opened."""
        simulation, sites, changes = self.simulation, self._sites, self.simulation.changes
        simulation.outages.heal()
        changes.release(then=0)
        changes.create_topic(name=CUSTOMERS, partitions=1, is_compacted=is_compacted, then=0)
        begin_episode(simulation)
        site = simulation.visitors.add_standby()
        source = site.region.manifests[CLUSTER]["spec"]["restoreFrom"]
        site.stop_pods()
        changes.erase(name=CUSTOMERS, then=_REACTION_SECONDS)
        site.heal()
        site.bucket.unreachable = site.may_open = True
        site.region.edit(CLUSTER, {"restoreFrom": None})
        simulation.outages.note_repair()
        simulation.wait(5)
        simulation.skip(_PATIENCE_SECONDS)
        if not sites.wait_until(lambda: site.allows("Read"), _REACTION_SECONDS):
            if remedy == "delete":
                site.kafka.delete_topic(CUSTOMERS)
            else:
                given_up = [*source.get("allowMissing", ()), f"topics/{CUSTOMERS}"]
                site.region.edit(CLUSTER, {"restoreFrom": source | {"allowMissing": given_up}})
                simulation.wait(5)
                site.region.edit(CLUSTER, {"restoreFrom": None})
            sites.expect("a standby without its bucket opens once its user has decided", lambda: site.allows("Read"))
        if remedy == "give up" and CUSTOMERS not in site.kafka.topics:
            simulation.violate("an opening never deletes a topic", f"{CUSTOMERS} is gone\n# {sites.describe()}")
        self._check_erased_keys_are_reported(site)
        simulation.visitors.end_episode(site)

    def _check_erased_keys_are_reported(self, site):
        site.region.operator.kill()
        self.simulation.wait(_REACTION_SECONDS)
        condition = site.region.get_condition(CLUSTER, "ErasuresComplete")
        if condition.get("status") == "False" and CUSTOMERS in condition["message"]:
            return
        for partition in ClusterComparison(self.simulation, site).partitions:
            for _, details in partition.find_erased(self.simulation.changes.hidden):
                self.simulation.violate("a standby never opens a topic with an erased key without a condition", details)

    @contextmanager
    def _omit(self, copies, restarts):
        standby = self._sites.standby
        standby.kafka.hidden_topics.update(copies)
        if restarts:
            standby.region.operator.kill()
        self.simulation.clients.work(variant=self.simulation.seed, then=0)
        self.simulation.clients.end_transaction()
        self.simulation.wait(_REACTION_SECONDS)
        self._check_undeleted(copies)
        yield
        standby.kafka.hidden_topics.clear()

    def _check_undeleted(self, copies):
        topics = self._sites.standby.kafka.topics
        if deleted := [name for name, copy in copies.items() if topics.get(name) is not copy]:
            self.simulation.violate(_UNREPORTED, f"Sluice has deleted {deleted}\n# {self._sites.describe()}")

    def _list_numbers(self, is_counted):
        standby, history = self._sites.standby, self._sites.history
        topics = (history.find(standby.kafka, name) for name in standby.list_topics())
        return {(topic.name, read_number(one)) for topic in topics for one in topic.list_all() if is_counted(one)}

    def _read_offsets(self):
        groups = self._sites.standby.kafka.groups
        return {(name, place, at) for name in GROUPS if name in groups for place, at in groups[name].offsets.items()}

    def _check_kept(self, numbers, offsets):
        kept = self._list_numbers(lambda one: is_present(one) or one.cause in ("compaction", "retention"))
        if lost := numbers - kept:
            names = sorted({name for name, _ in lost})
            self.simulation.violate(_KEPT, f"it has lost {len(lost)} records of {names}\n# {self._sites.describe()}")
        if changed := offsets - self._read_offsets():
            self.simulation.violate(_KEPT, f"it has lost the offsets {sorted(changed)}\n# {self._sites.describe()}")
