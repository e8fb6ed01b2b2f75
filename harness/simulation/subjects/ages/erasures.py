"""Erasures of customers who leave, holds, and what they leave in the bucket."""

import itertools
import math
from collections import defaultdict
from datetime import datetime

from harness.simulation.archive_builder import parse_batches
from harness.simulation.subject import Subject
from harness.simulation.subjects.ages.traffic import CUSTOMERS, DAY, HOUR
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from sluice.api.objects import Key
from sluice.archive.errors import DamagedArchiveError

_UNDER_WAY = (None, "Searching", "Compacting")
_MOST_SECONDS = 3 * DAY + HOUR
"""The manual: erased records are unreadable within two days. The third day is for the times at which nothing runs."""


class NightlyErasures(Subject):
    """Each Erasure is of another key. It is deleted when the archive has destroyed its records.

    Attributes:
        requested: the topics and keys that an Erasure may have removed; no reader may get those in ``hidden``.
        held: the name of the topic under a hold, or None. ``ever_held`` has those of earlier holds too.
    """

    name = "erasures"

    def prepare(self):
        self.requested, self.hidden, self.has_begun = set(), set(), False
        self.held, self._hold, self.ever_held = None, None, set()
        self._numbers, self._open, self._begun = itertools.count(1), {}, {}
        self._commits_by_pack, self._replaced_since, self._last_held = {}, {}, 0.0
        self._confirmed_at = {}
        self._asked_again = []
        self.simulation.workers.after_exit.append(self._note_job)

    def erase(self, name, customer=None):
        """Erase a customer in one topic. The other topics keep the customer's records."""
        simulation = self.simulation
        key = Key("Erasure", CLUSTER.namespace, f"request-{next(self._numbers)}")
        customer, begun = customer or simulation.traffic.retire_key(), simulation.now
        simulation.replicas.take()
        simulation.archive.put_secret(key.name, {"key": customer}, type="sluice.dev/erasure-key")
        spec = {"clusterRef": CLUSTER_REF, "topic": name, "secretName": key.name}
        self.requested.add((name, customer))
        simulation.apply(*key, spec | ({"allowEarlyCompaction": True} if name == CUSTOMERS else {}))
        if not simulation.archive.wait_until(lambda: simulation.get_status(key).get("phase") not in _UNDER_WAY, 120, 2):
            simulation.violate("an erasure ends", simulation.get_condition(key))
        status = simulation.get_status(key)
        if status.get("phase") in ("Refused", "KeyNotFound"):
            if (name, customer) not in self._begun:  # an Erasure that the bucket has lost may have removed records
                self.requested.remove((name, customer))
            if status["phase"] == "Refused" and self.held != name:
                simulation.violate("a valid erasure isn't refused", simulation.get_condition(key))
            self._delete(key)
        else:
            self.has_begun, self._open[key], self._begun[name, customer] = True, (name, customer), begun
            self.hidden.add((name, customer))
            simulation.backups.note_erasure(name, customer)

    def forget_since(self, time):
        """The bucket has lost the Erasures from that time on. Returns their topics and keys."""
        lost = [erased for erased, begun in self._begun.items() if begun >= time]
        self.hidden.difference_update(lost)
        for key in [key for key, erased in self._open.items() if erased in lost]:
            del self._open[key]
            self._delete(key)
        return lost

    def hold_or_release(self, name):
        simulation = self.simulation
        if self._hold is not None:
            simulation.annotate(self._hold, {"sluice.dev/release": "closed"})
            simulation.wait(1)
            self._delete(self._hold)
            self.held = self._hold = None
            return
        self._hold = Key("RetentionHold", CLUSTER.namespace, f"case-{next(self._numbers)}")
        simulation.apply(*self._hold, {"clusterRef": CLUSTER_REF, "topics": [name], "reason": "a case"})
        simulation.archive.wait_until(lambda: simulation.is_ready(self._hold), 30)
        simulation.expect_ready(self._hold)
        self.held, self._held_since, self._held_chunks = name, simulation.now, set()
        self.ever_held.add(name)

    def close_finished(self):
        """Check and delete the Erasures whose records the archive has destroyed."""
        simulation = self.simulation
        for key in list(self._open):
            (part,) = simulation.get_status(key)["archives"]
            date = part.get("unreadableFrom")
            if part.get("destroyed"):
                simulation.run(self._check_removal(*self._open.pop(key)))
                self._delete(key)
            elif date and datetime.fromisoformat(date).timestamp() + DAY < simulation.now:
                simulation.violate("erased records are unreadable by the date that the Erasure states", part)
            elif simulation.now > self._find_deadline(self._open[key]):
                details = f"{part}: {simulation.get_condition(ARCHIVE, 'ErasuresComplete')}"
                simulation.violate("an Erasure finishes in time, even if a pack is lost", details)

    def is_idle(self):
        """Whether no Job has a reason to read the archive."""
        return not (self._open or self.simulation.losses.is_verifying or self.simulation.rewrites.is_stuck)

    def compare(self):
        simulation = self.simulation
        self.close_finished()
        self._last_held = simulation.now if self.held else self._last_held
        if simulation.archive.rewritten and not simulation.archive.is_locked:
            simulation.run(self._check_replaced_packs())
        if self.held:
            simulation.run(self._check_held_chunks())

    async def list_packs_with(self, name, customer, bucket=None):
        """The packs with a customer's values, read without the filter that hides erased keys from readers."""
        simulation = self.simulation
        repository = await simulation.archive.open(bucket=bucket)
        packs = []
        async for _, chunk in repository.catalog.stored_chunks(simulation.kafka.topics[name].id):
            try:
                records = parse_batches(await repository.read_stored(chunk))
            except DamagedArchiveError:
                if not simulation.losses.is_named_in(chunk.pack.name):
                    raise
                continue
            if any(record.key == customer and record.value is not None for record in records):
                packs.append(chunk.pack.name)
        return packs

    def give_up_lost_objects(self):
        """Confirm the loss of the objects for which Erasures are waiting."""
        simulation = self.simulation
        unreadable = (simulation.get_status(ARCHIVE).get("erasures") or {}).get("unreadable") or {}
        confirmed = simulation.manifests[ARCHIVE]["spec"].get("allowMissing", [])
        asked = [name for name in unreadable.get("objects", ()) if name not in confirmed]
        if sound := [name for name in asked if not simulation.losses.is_named_in(name)]:
            simulation.violate("an Erasure calls only lost objects unreadable", sound)
        if asked:
            simulation.edit(ARCHIVE, {"allowMissing": [*confirmed, *asked]})
            self._confirmed_at |= dict.fromkeys(asked, simulation.now)
            simulation.wait(2)

    def check(self):
        if self._asked_again:
            self.simulation.violate("a confirmed loss stops no later Job", self._asked_again)

    def _note_job(self, container, message):
        unreadable = str(message.get("result", {}).get("unreadable"))
        for job in self.simulation.kubernetes.peek_all("Job"):
            if job["metadata"]["uid"] == container.job_uid:
                created = datetime.fromisoformat(job["metadata"]["creationTimestamp"]).timestamp()
                confirmed = [name for name, time in self._confirmed_at.items() if time + 1 < created]
                self._asked_again += [name for name in confirmed if name in unreadable]

    def _find_deadline(self, erased):
        """The manual allows a delay for a hold, a Job that is stuck, locked keyrings, and a clock that was ahead.

        In a topic that has lost a pack, the time starts again when the user confirms the loss.
        """
        simulation = self.simulation
        archive = simulation.archive
        if self.held or simulation.clocks.ahead_since or (archive.is_locked and not archive.uses_vault):
            return math.inf
        start = max(self._begun[erased], self._last_held + DAY, simulation.rewrites.stuck_until)
        if simulation.losses.affects(erased[0]):
            start = max([start, *self._confirmed_at.values()])
        return start + _MOST_SECONDS

    async def _check_removal(self, name, customer):
        for pack in await self.list_packs_with(name, customer):
            details = f"{pack} has {customer} of {name}"
            self.simulation.violate("records that an Erasure calls destroyed are in no chunk", details)

    async def _check_held_chunks(self):
        simulation, catalog = self.simulation, self.simulation.archive.repository.catalog
        stored = [pair async for pair in catalog.stored_chunks(simulation.kafka.topics[self.held].id)]
        before, self._held_chunks = self._held_chunks, {(n, c.place.partition, c.first, c.end) for n, c in stored}
        if gone := sorted(before - self._held_chunks):
            simulation.violate("a hold stops expiry", f"{self.held} lacks commit, partition and offsets {gone[0]}")
        is_locked = simulation.get_condition(ARCHIVE, "Locked").get("status") == "True"
        if is_locked and simulation.now - self._held_since > HOUR:
            for commit, chunk in stored:
                for name in (f"commits/{commit:020}", chunk.pack.name):
                    for version in simulation.archive.bucket.objects.get(name, ())[:1]:
                        if version.locked_until is None:
                            simulation.violate("held records stay locked while Locked is true", f"{name} has no lock")
                        elif version.locked_until / 1000 < simulation.now:
                            details = (
                                f"the lock of {name} ended at {simulation.write_date(version.locked_until / 1000)}"
                            )
                            simulation.violate("held records stay locked while Locked is true", details)

    async def _check_replaced_packs(self):
        """A pack that a Job wrote is replaced if readers no longer use it, though its commits haven't expired."""
        simulation, archive = self.simulation, self.simulation.archive
        catalog, used = archive.repository.catalog, defaultdict(set)
        for topic in (topic for topic in await catalog.topics() if topic.name in simulation.traffic.names):
            async for commit, chunk in catalog.stored_chunks(topic.topic_id):
                used[chunk.pack.name].add((topic.topic_id, commit))
        self._commits_by_pack |= used
        unexpired = set().union(*used.values())
        for name in sorted(
            archive.rewritten & self._commits_by_pack.keys() & archive.bucket.objects.keys() - used.keys()
        ):
            if self._commits_by_pack[name] <= unexpired:
                first_seen = self._replaced_since.setdefault(name, simulation.now)
                # The old key stays while a Job keeps failing, and so does its copy. `StuckRewrites` limits the growth.
                since = max(first_seen, self._last_held + DAY, simulation.rewrites.last_retry)
                if simulation.now - since > DAY:
                    simulation.violate("an Erasure leaves no second copy in the bucket", f"{name} is a day overdue")

    def _delete(self, key):
        self.simulation.delete(key)
        del self.simulation.manifests[key]
