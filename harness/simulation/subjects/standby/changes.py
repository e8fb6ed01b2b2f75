"""Changes on the primary that have to reach the standby."""

import itertools
from contextlib import contextmanager

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from harness.simulation.subjects.standby.clients import COMPACTED
from harness.simulation.subjects.standby.sites import CLICKS, CUSTOMERS, DAY, KEEP_DAYS, ORDERS, USER_SPEC
from harness.simulation.subjects.users.promises import REVOKE
from sluice.api.objects import Key

_SETTINGS = {
    "short retention": {"retention.ms": DAY * 1000 // 2},
    "append time": {"message.timestamp.type": "LogAppendTime"},
    "recent timestamps": {"message.timestamp.before.max.ms": 5000},
    "compression": {"compression.type": "gzip"},
    "no compression": {"compression.type": None},
    "compaction": COMPACTED,
    "no compaction": {"cleanup.policy": "delete"},
}
_NAMES = (ORDERS, CUSTOMERS, CLICKS)
_UNDER_WAY = (None, "Searching", "Compacting")
_EXPIRY_SLACK_DAYS = 3


def _is_free(changes, name, **_):
    return not changes.kafka.unreachable and name != changes.held


def _exists(changes, name, **_):
    return _is_free(changes, name) and name in changes.kafka.topics


class PrimaryChanges(Subject):
    """Administrators change most topics directly in Kafka, as on a cluster that Sluice doesn't run.

    Attributes:
        erased: the topics and keys that an Erasure may have removed.
        hidden: for those that the archive hides, since when.
        revoked: when each of these `Credentials` was revoked.
        held: the name of the topic under a hold, or None.
    """

    name = "changes"
    held = _hold = None

    def prepare(self):
        self._sites, self._numbers = self.simulation.sites, itertools.count(1)
        self.erased, self.hidden, self.revoked = set(), {}, {}

    @property
    def kafka(self):
        return self._sites.primary.kafka

    @action(3, when=_is_free, name=(*_NAMES, CLICKS), partitions=(1, 2), is_compacted=(False, True))
    def create_topic(self, name, partitions, is_compacted):
        """A topic that exists is deleted first. The new topic starts with old timestamps."""
        if name in self.kafka.topics:
            self.kafka.delete_topic(name)
        self.kafka.create_topic(name, partitions, COMPACTED if is_compacted else {})
        self._write_updates(name, age=DAY)

    @action(1, when=_exists, name=_NAMES)
    def delete_topic(self, name):
        self.kafka.delete_topic(name)

    @action(2, when=_exists, name=_NAMES)
    def add_partition(self, name):
        self.kafka.add_partitions(name, len(self.kafka.topics[name].partitions) + 1)
        self._write_updates(name)

    @action(3, when=_exists, name=_NAMES, setting=_SETTINGS)
    def configure(self, name, setting):
        self.kafka.set_config(name, _SETTINGS[setting])
        self._write_updates(name)

    @action(0.5, when=_exists, name=_NAMES)
    def write_large_record(self, name):
        self.kafka.set_config(name, {"max.message.bytes": 2**21})
        self.simulation.clients.write(self.kafka.find_partition(name, 0), [("large", bytes(2**20 + 1000))])

    @action(2, when=_exists, name=_NAMES, part=(0.5, 1))
    def delete_records(self, name, part):
        topic = self.kafka.topics[name]
        if "delete" not in topic.setting("cleanup.policy"):
            return
        for log in topic.partitions:
            self.kafka.delete_records(*log.place, int(log.stable_end * part))

    @action(1, when=_exists, name=_NAMES)
    def elect_unclean_leader(self, name):
        """The primary loses a record that may have reached the standby, and uses its offset again."""
        log, clients = self.kafka.topics[name].partitions[-1], self.simulation.clients
        clients.end_transaction()
        end = log.end
        clients.write(log, [(f"lost-{next(self._numbers)}", "a value")])
        self.simulation.wait(12)
        self._sites.elect_unclean(log, end)
        self._write_updates(name)

    @action(2, when=lambda changes, name: _exists(changes, name) and not changes.held, name=_NAMES)
    def hold(self, name):
        self.held, self._hold = name, Key("RetentionHold", CLUSTER.namespace, f"case-{next(self._numbers)}")
        self._held_since, self._held_sites = self.simulation.now, []
        self._policy = self.kafka.topics[name].setting("cleanup.policy")
        self._apply_hold(self._heal_primary())
        self._write_updates(name)

    def _apply_hold(self, site):
        if self.held:
            self._held_sites.append(site)
            site.region.apply(*self._hold, {"clusterRef": CLUSTER_REF, "topics": [self.held], "reason": "a case"})
            self._sites.await_ready(site, self._hold)

    @action(2, when=lambda changes: changes.held)
    def release(self):
        region, topic = self._heal_primary().region, self.kafka.topics[self.held]
        region.annotate(self._hold, {"sluice.dev/release": "closed"})
        if any(site.lost_statuses > self._held_since for site in self._held_sites):
            # The manual: the previous policy is lost with the hold's status, so the user has to set it.
            self._sites.expect("a hold can be released", lambda: not region.get_status(self._hold).get("topics"))
            self.kafka.set_config(self.held, {"cleanup.policy": self._policy})
        self._sites.expect("a hold can be released", lambda: topic.setting("cleanup.policy"))
        self.held = None

    @action(2, when=_exists, name=_NAMES)
    def erase(self, name):
        self._erase_key(name, self.simulation.clients.retire_key())

    def repeat_erasure(self, name, key):
        if name == self.held:
            self.release(then=0)
        self._erase_key(name, key.decode())

    def _erase_key(self, name, customer):
        site = self._heal_primary()
        self.simulation.clients.end_transaction()
        key = Key("Erasure", CLUSTER.namespace, f"request-{next(self._numbers)}")
        site.put_secret(key.name, {"key": customer}, type="sluice.dev/erasure-key")
        spec = {"clusterRef": CLUSTER_REF, "topic": name, "secretName": key.name, "allowEarlyCompaction": True}
        self.erased.add((name, customer.encode()))
        site.region.apply(*key, spec)
        if not self._sites.wait_patiently(lambda: site.region.get_status(key).get("phase") not in _UNDER_WAY):
            self.simulation.violate("a standby never stops an Erasure", site.region.get_condition(key))
        if any(part.get("amendments") for part in site.region.get_status(key).get("archives") or ()):
            self.hidden[name, customer.encode()] = self.simulation.now

    @action(1.5, is_concurrent=(False, True))
    def leak_and_revoke(self, is_concurrent=False):
        """A tool has copied a User's Secret to the standby's region. The password is revoked only on the primary.

        If it ``is_concurrent``, the standby's User is reconciled while the standby follows the revocation.
        """
        sites, user = self._sites, Key("User", "shop", f"partner-{next(self._numbers)}")
        primary, other = self._heal_primary(), sites.standby.region
        primary.region.apply(*user, USER_SPEC)
        sites.await_ready(primary, user)
        leaked = primary.read_credentials(user)
        sites.standby.copy_secret(leaked.secret)
        other.apply(*user, USER_SPEC)
        self.simulation.wait(2)
        primary.region.annotate(user, {REVOKE: "1 leaked"})
        sites.expect("a revocation takes effect", lambda: not leaked.list_principals(primary.region))
        self.simulation.wait(2)
        self.revoked[leaked] = self.simulation.now
        if is_concurrent:
            with self._reconcile_between_writes(sites.standby, user):
                sites.wait_until(lambda: not sites.standby.kafka.accepts(leaked.login, leaked.password), 25)
                self.simulation.wait(3)

    @contextmanager
    def _reconcile_between_writes(self, site, user):
        """Change the User object at each change of its passwords, and delay the next request to Kafka."""
        kafka, latency, delays = site.kafka, site.kafka.latency, []

        def note_change(changed, change):
            if changed is site and change.kind == "password" and change.subject[0].startswith(user.name):
                delays.append(0.5)
                patch = {"spec": {"quotas": {"requestPercentage": next(self._numbers)}}}
                self.simulation.loop.call_soon(site.region.kubernetes.merge, *user, patch)

        kafka.latency = lambda: delays.pop() if delays else latency()
        self._sites.after_change.append(note_change)
        try:
            yield
        finally:
            kafka.latency = latency
            self._sites.after_change.remove(note_change)

    @action(2, days=(1, 1, 3, 8))
    def pass_days(self, days):
        """Faults continue, so retention can overtake the writer, and the archive's expiry the standby."""
        simulation, primary = self.simulation, self._sites.primary
        old_commits = [name for name in primary.bucket.objects if name.startswith("commits/")]
        for day in range(days):
            simulation.clients.work(variant=day, then=0)
            simulation.clients.end_transaction()
            simulation.skip(DAY + 60)  # in two jumps, because nothing expires if the last commit is a day old
        is_due = (
            days > KEEP_DAYS + _EXPIRY_SLACK_DAYS and self._hold is None and not simulation.outages.affects(primary)
        )
        if is_due and all(name in primary.bucket.objects for name in old_commits):
            details = primary.region.get_condition(ARCHIVE, "ExpiredOnTime")
            simulation.violate("a standby never stops the archive's expiry", details)

    def move_to_new_primary(self):
        """A failover may have lost the held topic. The next standby never gets the leaked Secrets."""
        self.held = self.held if self.held in self.kafka.topics else None
        self.revoked.clear()
        self._apply_hold(self._sites.primary)

    def _heal_primary(self):
        """The standby's faults continue."""
        self.simulation.outages.heal_site(self._sites.primary)
        return self._sites.primary

    def _write_updates(self, name, age=0):
        clients = self.simulation.clients
        for value in ("a value", "an update"):
            clients.write(self.kafka.topics[name].partitions[-1], [(key, value) for key in clients.keys[:2]], age=age)
