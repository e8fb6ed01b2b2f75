"""Incomplete copies of the bucket: a replica that is behind, and a bucket with only its locked objects."""

import math
import re

from harness.simulation.bucket import MemoryBucket
from harness.simulation.subject import Subject
from harness.simulation.subjects.ages.replays import read_entry
from harness.simulation.subjects.ages.traffic import DAY, ORDERS

_PLACE = ORDERS, 0
_MOST_DELAY = 2 * DAY
_WRITERS_FOLDERS = ("commits/", "packs/", "summaries/")
_CONFIRMATION = re.compile(r"(commits/\d+) to spec\.restoreFrom\.allowMissing")


class IncompleteCopies(Subject):
    name = "replicas"

    def prepare(self):
        self._copies, self._written = [], {}
        self.simulation.archive.after_creation.append(self._note_creation)

    def take(self):
        self._copies.append((self.simulation.now, dict(self.simulation.archive.bucket.objects)))

    def catch_up(self):
        self._copies = []

    def fall_back(self):
        """Replace the bucket with a replica that has received only the writer's objects since an earlier Erasure.

        The user puts the old root keys back until the operator has had its time, and repeats the lost Erasures.
        """
        simulation, archive = self.simulation, self.simulation.archive
        recent = [(taken, objects) for taken, objects in self._copies if taken > simulation.now - _MOST_DELAY]
        if not recent or simulation.losses.names:  # the replica wouldn't know what verifications have found
            return
        (taken, objects), self._copies = recent[0], []
        simulation.erasures.close_finished()
        simulation.operator.kill()
        for pod in list(simulation.workers.controller.containers):
            simulation.workers.controller.kill(pod)
        later = {name: versions for name, versions in self._written.items() if archive.created[name] >= taken}
        archive.bucket.objects.clear()
        archive.bucket.objects.update(objects | later)
        simulation.journal.restart()
        lost = simulation.erasures.forget_since(taken)
        archive.put_root_keys(with_old=True)
        simulation.start_operator()
        simulation.wait(10)
        simulation.rotations.remove_old_keys()
        for name, customer in lost:
            simulation.erasures.erase(name, customer)

    def compare(self):
        """Read a bucket in which somebody has deleted all that has no lock, with the confirmations that it asks for.

        Lost commits are reported one range at a time, and the locks of past holds can leave several ranges.
        """
        simulation, archive = self.simulation, self.simulation.archive
        if not archive.is_locked or simulation.losses.has_lost_any or archive.repository.catalog.first_commit == 1:
            return
        if len(simulation.locks.terms) > 1:  # the manual: later objects, keyrings too, get the new lock or none
            return
        objects = archive.bucket.objects.items()
        locked = MemoryBucket(objects={name: of for name, of in objects if of[0].locked_until / 1000 > simulation.now})
        written = simulation.traffic.list_written(*_PLACE)
        due = [one for one in written if one.archived < math.inf and simulation.locks.is_locked(one.record.appended)]
        if not due:
            return
        span = "--topic", ORDERS, "--partition", "0", "--from", str(due[0].record.offset)
        result, entries = archive.read(*span, bucket=locked)
        confirmations = []
        while (asked := _CONFIRMATION.search(result.stderr)) and asked[1] not in confirmations:
            confirmations += "--allow-missing", asked[1]
            result, entries = archive.read(*span, *confirmations, bucket=locked)
        copied = simulation.traffic.identify("archive read", _PLACE, map(read_entry, entries))
        if lack := simulation.traffic.find_lack(due, copied):
            simulation.violate("the locked objects alone contain the records of keep", f"{lack}: {result.stderr}")

    def _note_creation(self, name):
        archive = self.simulation.archive
        if name.startswith(_WRITERS_FOLDERS) and name not in archive.rewritten:
            self._written[name] = archive.bucket.objects[name]
