"""The move from another Kafka cluster: a standby or a restore has an open listener, and waits for the old name."""

import random

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from harness.simulation.subjects.endpoints.cluster import DEATHS
from harness.simulation.subjects.open_listeners.access import to_user_key
from harness.simulation.subjects.open_listeners.cluster import is_unprotected
from harness.simulation.subjects.open_listeners.strimzi import (
    OLD_NAME,
    OWNERS,
    ForeignObjects,
    is_foreign,
    put_foreign_service,
    to_service_key,
)
from harness.simulation.subjects.standby.backups import restore_kubernetes
from harness.simulation.subjects.standby.sites import LEDGER, Sites

_LISTENER = {"name": "plain", "port": 9092, "tls": False, "authentication": "None", "user": "legacy"}
_USER = to_user_key("legacy")
_SERVICE = to_service_key(OLD_NAME)
_RECORDS = [b"first", b"second"]
_WAYS = ("Switchover", "Switchover", "Failover", "restore")


def _is_closed(moving, **_):
    return not moving.may_open


class MovingSites(Sites):
    """The old cluster is external, and Sluice runs the new one."""

    first_kinds = (("external", "managed"),)
    broker_counts = (1,)
    may_use_vault = False

    def add_new_cluster(self):
        """Returns its `Site`, in which nothing is applied yet."""
        self.standby = site = self._add_region()
        site.region.cluster.size = site.region.cluster.spec["nodePools"][0]["replicas"] = 1
        site.region.start_operator()
        return site

    def wait_patiently(self, is_done):
        return self.wait_until(is_done, 180)


class MovingIn(Subject):
    """The acts happen before the new cluster opens, and the history ends with the move.

    Attributes:
        may_open: whether the new cluster was asked to accept clients. A restore opens by itself, once its pods can run.
    """

    name = "moving"
    may_open = False

    def begin(self):
        simulation, sites = self.simulation, self.simulation.sites
        chance = random.Random(f"moving {simulation.seed}")  # noqa: S311 - it has to be repeatable
        self._way, self._death = chance.choice(_WAYS), chance.choice(DEATHS)
        self._backup = None
        self._is_confirmed = False
        sites.primary.kafka.produce(LEDGER, 0, *_RECORDS)
        sites.await_ready(sites.primary, ARCHIVE)
        simulation.wait(20)  # for a restore point with the records
        self.site = site = sites.add_new_cluster()
        self._region, self._foreign = site.region, ForeignObjects(site.region)
        if chance.random() < 0.5:
            put_foreign_service(site.region, OLD_NAME, "Strimzi")
        site.region.kubernetes.watch(self._note_service, {"Service"})
        sites.after_change.append(self._note_change)
        site.kafka.check_client = self._check_own_connection
        self._apply_manifests()

    def _apply_manifests(self):
        site, sites = self.site, self.simulation.sites
        source = {"archive": {"name": ARCHIVE.name}}
        if self._way == "restore":
            site.stop_pods()
        else:
            source["follow"] = True
        listeners = [_LISTENER, *site.region.cluster.spec["listeners"]]
        site.apply_manifests(restoreFrom=source, listeners=listeners, bootstrapServices=[{"name": OLD_NAME}])
        acls = [{"resource": "Topic", "name": "*", "operations": ["All"]}]
        assert site.region.apply(*_USER, {"clusterRef": CLUSTER_REF, "authentication": "None", "acls": acls})
        if self._way == "restore":
            sites.expect("a restore starts its workers", lambda: site.region.kubernetes.peek_all("Job"))
        else:
            sites.expect("a cluster with follow becomes a standby", lambda: site.status.get("state") == "Following")
        self._backup = site.region.kubernetes.snapshot()

    # Acts

    @action(3, always=True, has_webhook=(True, False), when=_is_closed)
    def confirm_early(self, has_webhook):
        kubernetes, webhooks = self._region.kubernetes, self._region.kubernetes.webhooks
        is_refusable = not self._is_confirmed
        kubernetes.webhooks = webhooks if has_webhook else None
        is_accepted = self._confirm()
        if self._region.operator.alive:
            kubernetes.webhooks = webhooks
        if is_accepted and is_refusable:
            self.simulation.violate("a confirmation is refused until the cluster has opened", self.site.describe())

    @action(1, when=_is_closed)
    def store_confirmation(self):
        """Somebody has removed the webhook configurations, so nothing refuses the confirmation."""
        entry = {"name": OLD_NAME, "clientsStoppedFor": self.site.kafka.cluster_id}
        self._region.kubernetes.merge(*CLUSTER, {"spec": {"bootstrapServices": [entry]}})
        self._is_confirmed = True

    @action(2, when=_is_closed)
    def delete_foreign_service(self):
        if self._is_taken():
            self._region.delete(_SERVICE)

    @action(1, owner=OWNERS, when=_is_closed)
    def create_foreign_service(self, owner):
        if self._region.get(_SERVICE) is None:
            put_foreign_service(self._region, OLD_NAME, owner)

    @action(1, when=_is_closed)
    def allow_everybody(self):
        self.site.kafka.add_acl("*", "Read", "Topic", "news")

    @action(2, writes=range(1, 9), when=_is_closed)
    def kill_operator_after(self, writes):
        self._region.operator.writes_left = writes

    @action(1.5, when=_is_closed)
    def lose_status(self):
        """A tool writes the MessagingCluster back without its status."""
        self._region.operator.kill()
        self._region.kubernetes.merge(*CLUSTER, {"status": None})
        self.simulation.wait(10)

    @action(1, when=_is_closed)
    def restore_kubernetes(self):
        restore_kubernetes(self.site, self._backup, with_statuses=True)
        self._foreign.read_again()
        self._is_confirmed = False
        self._region.edit(CLUSTER, {"bootstrapServices": [{"name": OLD_NAME}]})
        self.simulation.wait(10)

    def heal(self):
        """The order of the guide: open the cluster, stop the clients, and give it the name."""
        simulation, sites, site = self.simulation, self.simulation.sites, self.site
        site.region.operator.writes_left = None
        self._open()
        promise = "an open listener serves its User once the cluster has opened"
        sites.expect(promise, lambda: site.kafka.allows_anonymously(_LISTENER["name"], "Write", "Topic", LEDGER))
        site.region.operator.writes_left = None
        sites.await_ready(site, CLUSTER, _USER)
        if not self._confirm():
            simulation.violate("a valid change is accepted", simulation.notices[-1].text)
        simulation.wait(3)
        if self._is_taken():
            site.region.delete(_SERVICE)
        sites.expect("a cluster that has opened gets a confirmed name", lambda: site.region.get(_SERVICE))

    def _open(self):
        sites, site = self.simulation.sites, self.site
        if self._way != "restore":
            sites.expect("a standby follows", lambda: site.status.get("state") == "Following")
            request = {"mode": self._way, "standbyId": site.status["id"], "reason": "the move"}
            assert site.region.edit(CLUSTER, {"restoreFrom": {"promote": request}}), self.simulation.notices[-1]
        self.may_open = True
        site.heal()
        site.region.operator.writes_left = self._death

    def _confirm(self):
        entry = {"name": OLD_NAME, "clientsStoppedFor": self.site.kafka.cluster_id}
        is_accepted = bool(self._region.edit(CLUSTER, {"bootstrapServices": [entry]}))
        self._is_confirmed |= is_accepted
        return is_accepted

    # Checks

    def _is_taken(self):
        service = self._region.get(_SERVICE)
        return service is not None and is_foreign(service)

    def _has_opened(self):
        topic = self.site.kafka.topics.get(LEDGER)
        values = [record.value for record in topic.partitions[0].records()] if topic else []
        return self.may_open and values == _RECORDS

    def _note_service(self, change, body):
        if change != "ADDED" or body["metadata"]["name"] != OLD_NAME or is_foreign(body):
            return
        if not self._has_opened():
            self.simulation.sites.note_breach("a cluster that hasn't opened never has the name", OLD_NAME)
        if not self._is_confirmed:
            self.simulation.sites.note_breach("a cluster takes a name only after its clients were stopped", OLD_NAME)

    def _note_change(self, site, change):
        is_listening = site is self.site and change.kind == "acl" and site.kafka.find_listener_user(_LISTENER["name"])
        if is_listening and not self._has_opened():
            self.simulation.sites.note_breach("a cluster that hasn't opened serves no anonymous client", change.after)

    def _check_own_connection(self, settings, where):
        if is_unprotected(settings):
            self.simulation.sites.note_breach("Sluice's own connections use TLS with certificates", where)

    def check(self):
        if self.simulation.sites.standby and (changed := self._foreign.list_changed()):
            self.simulation.violate("Sluice never changes a foreign object", changed)
