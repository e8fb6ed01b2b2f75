"""Producers and consumer groups. They obey the ACLs, and know nothing of a promotion."""

import itertools
import math
import random
from contextlib import contextmanager, suppress

from harness.simulation.kafka import NewRecord, RefusalError
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.standby.sites import CUSTOMERS, DAY, ORDERS, PREFIX

GROUPS = LIVE, SLOW, PROCESSOR = tuple(f"{PREFIX}{name}" for name in ("live", "slow", "processor"))
"""The first has a member and keeps up, the second moves only in acts, and the third commits in transactions."""
TRANSACTIONAL_ID = f"{PREFIX}checkout"
COMPACTED = {"cleanup.policy": "compact", "delete.retention.ms": DAY * 1000 // 2}
_BUSY_SECONDS = 1.3


class MovingClients(Subject):
    """Each record has a number of its own in its only header.

    Attributes:
        keys: the customers who are active.
        readable: when each `WrittenRecord` of a primary became readable for a consumer of committed records.
    """

    name = "clients"
    _timer = None

    def prepare(self):
        self._sites, self._numbers = self.simulation.sites, itertools.count(1)
        self.keys = [self._make_key() for _ in range(5)]
        self.readable = {}
        self._sites.after_change.append(self._note_change)

    def begin(self):
        kafka = self._sites.primary.kafka
        kafka.create_topic(ORDERS, 2, {"retention.ms": 2 * DAY * 1000})
        kafka.create_topic(CUSTOMERS, 1, COMPACTED)
        self.work(variant=self.simulation.seed, then=0)
        self.move_group(to="middle", then=0)

    @action(5, always=True, variant=range(1000))
    def work(self, variant):
        """A few batches, transactions and commits. A transaction may remain open."""
        chance = random.Random(variant)  # noqa: S311 - it has to be repeatable
        for _ in range(8):
            self._take_step(chance)

    @action(3, to=("zero", "start", "middle", "middle", "end", "deleted"))
    def move_group(self, to):
        site = self._sites.primary
        if site.kafka.unreachable or not site.allows("Read"):
            return
        with suppress(RefusalError):
            if to == "deleted":
                site.kafka.delete_group(SLOW)
                return
            for log in site.list_partitions():
                offsets = {"zero": 0, "start": log.start, "middle": (log.start + log.end) // 2, "end": log.end}
                site.kafka.commit(SLOW, {log.place: offsets[to]})

    @contextmanager
    def keep_busy(self):
        """Let the clients work all the time, and also right after each change of the primary's Deny ACLs."""
        self._chance = random.Random(next(self._numbers))  # noqa: S311 - it has to be repeatable
        self._repeat_step()
        try:
            yield
        finally:
            self.stop()

    def stop(self):
        if self._timer:
            self._timer.cancel()
        self._timer = None

    def end_transaction(self, *, commits=True):
        """No ACL on topics prevents this."""
        kafka = self._sites.primary.kafka
        if (transaction := self._find_transaction()) and not kafka.unreachable:
            (kafka.commit if commits else kafka.abort)(transaction)

    def leave(self):
        if LIVE in (kafka := self._sites.primary.kafka).groups:
            kafka.leave(LIVE)

    def retire_key(self):
        self.keys.append(self._make_key())
        return self.keys.pop(0)

    def write(self, log, pairs, transaction=None, *, age=0, compression="none"):
        """Write keys and values to a partition, whatever the ACLs are."""
        kafka = log.topic.kafka
        time = kafka.now_ms() - age * 1000
        records = [NewRecord(key, value, (("number", str(next(self._numbers))),), time) for key, value in pairs]
        with suppress(RefusalError):
            kafka.produce(*log.place, *records, transaction=transaction, compression=compression)

    def _repeat_step(self):
        self._timer = self.simulation.loop.call_later(_BUSY_SECONDS, self._repeat_step)
        self._take_step(self._chance)

    def _take_step(self, chance):
        site = self._sites.primary
        if site.kafka.unreachable:
            return
        with suppress(RefusalError):
            self._produce(site, chance)
            if chance.random() < 0.5:
                self._consume(site, chance)
            if self._find_transaction() is None:
                transaction = site.kafka.begin(TRANSACTIONAL_ID, timeout_ms=900_000)
                self._produce(site, chance, transaction)
                self._produce(site, chance, transaction)
                if offsets := self._choose_offsets(site, chance):
                    site.kafka.commit(PROCESSOR, offsets, transaction=transaction)
            if chance.random() < 0.5:
                self.end_transaction(commits=chance.random() < 0.67)

    def _produce(self, site, chance, transaction=None):
        log = chance.choice(site.list_partitions())
        pairs = [(chance.choice(self.keys), "a value" if chance.random() < 0.85 else None) for _ in range(3)]
        if log.topic.name != CUSTOMERS and log.topic.setting("cleanup.policy") == "delete" and chance.random() < 0.2:
            pairs[0] = None, "a value without a key"
        if site.allows("Write", log.topic.name):
            options = {"age": chance.choice((0, 0, 0, DAY)), "compression": chance.choice(("none", "none", "gzip"))}
            self.write(log, pairs[: chance.randint(1, 3)], transaction, **options)

    def _consume(self, site, chance):
        if offsets := self._choose_offsets(site, chance):
            site.kafka.commit(LIVE, offsets, member=site.kafka.join(LIVE, site.list_topics(), "member"))

    def _choose_offsets(self, site, chance):
        logs = [log for log in site.list_partitions() if site.allows("Read", log.topic.name)]
        return {log.place: max(log.start, log.stable_end - chance.choice((0, 0, 1, 2))) for log in logs}

    def _find_transaction(self):
        transaction = self._sites.primary.kafka.transactions.get(TRANSACTIONAL_ID)
        return transaction if transaction and transaction.open else None

    def _make_key(self):
        return f"customer-{next(self._numbers)}"

    def _note_change(self, site, change):
        if site is not self._sites.primary:
            return
        if change.kind == "acl" and self._timer and (change.after or change.before).permission == "Deny":
            self.simulation.loop.call_soon(self._take_step, self._chance)
        elif change.kind in ("append", "transaction"):
            for name in site.list_topics():
                for written in self._sites.history.find(site.kafka, name).list_all():
                    self.readable.setdefault(written, change.time)

    def was_readable(self, written, time):
        return self.readable.get(written, math.inf) < time
