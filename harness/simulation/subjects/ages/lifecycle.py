"""A lifecycle rule of the bucket deletes old packs, or moves them to offline storage, until somebody undoes that."""

from contextlib import contextmanager

from harness.simulation.subject import Subject
from harness.simulation.subjects.ages.traffic import HOUR
from harness.simulation.subjects.archives.storage import ARCHIVE
from sluice.archive.errors import BucketRefusedError

_READS = ("get", "get_range", "get_oldest", "read_signed")
_NOTICE_SECONDS = 40


class LifecycleRules(Subject):
    name = "lifecycle"

    def prepare(self):
        self._frozen = set()
        self._removed = {}
        self.simulation.archive.before_request.append(self._receive)

    def apply_for_an_hour(self, age, *, deletes):
        """The rule takes the packs that are older than ``age``. Locked packs can only be frozen."""
        simulation = self.simulation
        archive = simulation.archive
        packs = simulation.run(simulation.losses.list_packs())
        if all(archive.created[name] > simulation.now - age for name in packs):
            return
        old = [
            name
            for name in archive.bucket.objects
            if name.startswith("packs/") and archive.created[name] <= simulation.now - age
        ]
        # A Job would take a deleted pack for lost, and then it couldn't be put back.
        may_delete = deletes and not archive.is_locked and simulation.erasures.is_idle()
        with self._remove(old) if may_delete else self._freeze(old):
            simulation.days.pass_time(HOUR)
            if not archive.wait_until(self._is_reported, _NOTICE_SECONDS):
                details = f"{len(old)} packs are unreadable: {simulation.get_condition(ARCHIVE, 'Readable')}"
                simulation.violate("a lifecycle rule is noticed within an hour", details)
        if not simulation.losses.names and not archive.wait_until(lambda: not self._is_reported(), _NOTICE_SECONDS):
            simulation.violate("a bucket that works again is readable", simulation.get_condition(ARCHIVE, "Readable"))

    def _is_reported(self):
        return self.simulation.get_condition(ARCHIVE, "Readable").get("status") == "False"

    @contextmanager
    def _freeze(self, names):
        self._frozen = set(names)
        yield
        self._frozen = set()

    @contextmanager
    def _remove(self, names):
        objects = self.simulation.archive.bucket.objects
        self._removed = {name: objects.pop(name) for name in names}
        yield
        objects.update(self._removed)
        self._removed = {}

    async def _receive(self, action, name):
        if action == "delete":
            self._removed.pop(name, None)
        elif action in _READS and name in self._frozen:
            raise BucketRefusedError(f"Sluice can't read {name}: the storage service returned InvalidObjectState")
