"""Full disks and lost packs in the way of a restore, and the user who does what its status says."""

from unittest.mock import patch

from harness.simulation.missing_records import list_entries_for_newest_point
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.archives.clients import NAMES
from harness.simulation.subjects.cluster import CLUSTER
from sluice.archive.repository import ArchiveRepository

OBSTACLES = (None, None, "full disks", "lost pack")
_HOLES = "offsets/"


class RestoreObstacles(Subject):
    """The user never does without a pack that has Sluice's own topics: other checks need revocations and the ledger."""

    name = "obstacles"

    def prepare(self):
        self._full, self._given_up, self._confirmations = [], {}, {}

    def arrange(self, kafka, obstacle):
        """Put an obstacle in the way of a restore into a new Kafka."""
        storage = self.simulation.storage
        if obstacle == "full disks":
            self._full.append(kafka)
            for broker in kafka.brokers.values():
                broker.other_bytes = broker.disk_bytes
        if obstacle != "lost pack":
            return
        for name in list(self._read_packs())[-1:]:
            storage.spoiled[name], storage.was_damaged = "missing", True

    @action(6, always=True, when=lambda obstacles: obstacles._full)
    def grow_disks(self):
        while self._full:
            for broker in self._full.pop().brokers.values():
                broker.other_bytes = 0

    def list_without_confirmation(self):
        return [key.name for key in self.simulation.disasters.restoring if self._read_restore(key).get("missing")]

    @action(20, always=True, name=list_without_confirmation)
    def confirm(self, name):
        simulation, key, packs = self.simulation, CLUSTER._replace(name=name), self._read_packs()
        asked = list_entries_for_newest_point(self._read_restore(key))
        entries = {one for one in asked if one in packs or one.startswith(_HOLES)}
        given = simulation.manifests[key]["spec"]["restoreFrom"].get("allowMissing", ())
        if not entries or not simulation.edit(key, {"restoreFrom": {"allowMissing": sorted({*given, *entries})}}):
            return
        self._given_up |= {entry: packs[entry] for entry in entries & simulation.storage.spoiled.keys()}
        self._confirmations[key] = entries.union(given)
        operator, was_calm = simulation.operator, self._is_calm_but_for_packs()
        simulation.wait(20)
        is_calm = was_calm and simulation.operator is operator and self._is_calm_but_for_packs()
        if is_calm and entries.intersection(self._read_restore(key).get("missing", ())):
            simulation.violate("a restore takes the consent that it has asked for", self._read_restore(key))

    def give_up_pack(self, key):
        """Confirm as soon as a restore without other faults asks for it, while the pack is still lost."""
        if self.simulation.storage.spoiled and self._wait_until(lambda: self._read_restore(key).get("missing")):
            self.confirm(name=key.name, then=0)
            if not self._wait_until(lambda: self._read_restore(key).get("percent") == 100):
                self.simulation.violate("with the consent, all the rest is restored", self._read_restore(key))

    def _wait_until(self, condition):
        end = self.simulation.now + 30
        while not (is_true := condition()) and self.simulation.now < end:
            self.simulation.wait(3)
        return bool(is_true)

    def may_lack(self, key, place, warnings):
        """The offsets that a completed restore may lack in a partition; None if it has holes, which may be any."""
        confirmations = self._confirmations.get(key, ())
        if "the archive is missing the offsets" in warnings or "expired from the archive during" in warnings:
            if not any(entry.startswith(_HOLES) for entry in confirmations):
                self.simulation.violate("a hole needs a consent", warnings)
            return None
        chunks = [chunk for entry in confirmations for chunk in self._given_up.get(entry, ()) if chunk.place == place]
        is_told = "from the damaged" in warnings
        return {offset for chunk in chunks if is_told for offset in range(chunk.first, chunk.end)}

    def check(self):
        for key, kafka in self.simulation.disasters.restoring.items():
            written = kafka.topics.keys() & set(NAMES)
            if kafka in self._full and written and self._read_restore(key).get("totalBytes"):
                self.simulation.violate("what can't fit is refused before anything is written", sorted(written))

    def heal(self):
        self.grow_disks(then=10)

    def _is_calm_but_for_packs(self):
        with patch.dict(self.simulation.storage.spoiled, clear=True):
            return self.simulation.faults.is_calm()

    def _read_restore(self, key):
        return self.simulation.get_status(key).get("restore") or {}

    def _read_packs(self):
        """The chunks of each pack that has only users' topics, the oldest first."""

        async def read():
            catalog = (await ArchiveRepository.open(*self.simulation.storage.open_for_inspection())).catalog
            found = [
                (number, topic.name, chunk)
                for topic in await catalog.topics()
                async for number, chunk in catalog.stored_chunks(topic.topic_id)
            ]
            own, packs = {chunk.pack.name for _, name, chunk in found if name.startswith("sluice-")}, {}
            for _, _, chunk in sorted(found, key=lambda one: one[0]):
                if chunk.pack.name not in own:
                    packs.setdefault(chunk.pack.name, []).append(chunk)
            return packs

        return self.simulation.run(read())
