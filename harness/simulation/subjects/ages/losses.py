"""Objects that the bucket loses for good, and the verifications that look for them."""

import asyncio
import itertools
import math
from collections import defaultdict

from harness.simulation.subject import Subject
from harness.simulation.subjects.ages.clocks import POD_COMMAND
from harness.simulation.subjects.archives.storage import ARCHIVE

_REPAIR_SECONDS = 25
"""For a pass of the operator, and a survey and a commit of the writer."""
_SURVEY_SECONDS = 10


class LostObjects(Subject):
    """``names`` has the packs that are lost, and ``ranges`` their offsets by (topic, partition)."""

    name = "losses"

    def prepare(self):
        self.names, self.ranges = set(), defaultdict(list)
        self._unnoticed = defaultdict(list)
        self.has_lost_any, self._requests = False, itertools.count(1)
        self._slow_pack, self.is_verifying, self._faster = None, False, asyncio.Event()
        self.simulation.archive.before_request.append(self._delay_verification)

    def lose_pack(self, chance, is_wanted=lambda place, first, end: True):
        """Lose one of the packs that have the users' records, in a chunk that ``is_wanted``."""
        packs = self.simulation.run(self.list_packs())
        if names := sorted(name for name, chunks in packs.items() if any(is_wanted(*chunk) for chunk in chunks)):
            name = chance.choice(names)
            self.simulation.archive.bucket.lose(name)
            self.names.add(name)
            self.has_lost_any = True
            for place, first, end in packs[name]:
                self.ranges[place].append((first, end))
                self._unnoticed[place].append((first, end))

    def affects(self, topic):
        return any(ranges for (name, _), ranges in self.ranges.items() if name == topic)

    def is_named_in(self, text):
        """Whether a text names a lost pack. When an Erasure writes its day again, its place gets the name "damaged"."""
        return any(name in text for name in self.names) or bool(self.names and "/damaged" in text)

    def lose_summary(self, chance):
        bucket = self.simulation.archive.bucket
        if names := [name for name in bucket.objects if name.startswith("summaries/")]:
            bucket.lose(chance.choice(names))
            self.has_lost_any = True

    def verify(self, slow_at=None):
        """A slow verification stands still at the ``slow_at`` pack (0 or -1) until `let_verification_end`."""
        if self.is_verifying:
            return
        self.is_verifying, self._request = True, str(next(self._requests))
        if slow_at is not None:
            packs = self.simulation.run(self.list_packs())
            self._slow_pack = sorted(packs, key=self.simulation.archive.created.get)[slow_at]
        self._faster.clear()
        self.simulation.annotate(ARCHIVE, {"sluice.dev/verify": self._request})
        self.simulation.wait(2)
        if slow_at is None:
            self.let_verification_end()
            if self._unnoticed:
                # The writer takes up one range of each partition in each survey.
                most_ranges = max(map(len, self._unnoticed.values()))
                self._unnoticed.clear()
                self.simulation.wait(_REPAIR_SECONDS + (most_ranges - 1) * _SURVEY_SECONDS)

    def compare(self):
        """After a verification, the newest point has all that Kafka still has. Call it after the points' comparison."""
        simulation = self.simulation
        for place, copy in simulation.points.copies[simulation.points.offered[-1].commit].items():
            written = simulation.traffic.list_written(*place)
            due = [one for one in written if one.removed == math.inf and one.record.value is not None]
            if lack := simulation.traffic.find_lack(due, copy.records, self._unnoticed.get(place, ())):
                details = f"{place} lacks {lack}: {simulation.get_condition(ARCHIVE, 'Verified')}"
                simulation.violate("the writer copies damaged records again while Kafka has them", details)

    def let_verification_end(self):
        simulation = self.simulation
        if not self.is_verifying:
            return
        self._slow_pack, self.is_verifying = None, False
        self._faster.set()
        if self.has_lost_any:
            simulation.rewrites.heal()  # the verification's Job has to write too, to record the damage
        if not simulation.archive.wait_until(self._has_result, 60):
            simulation.violate("a verification ends", simulation.get_status(ARCHIVE).get("verification"))
        verified = simulation.get_condition(ARCHIVE, "Verified")
        if verified["status"] != "True" and not self.has_lost_any:
            simulation.violate("an archive that nobody has damaged is sound", verified)

    def _has_result(self):
        run = self.simulation.get_status(ARCHIVE).get("verification") or {}
        return run.get("request") == self._request and run.get("completionTime")

    async def _delay_verification(self, _, name):
        if name == self._slow_pack and "archive-maintenance" in POD_COMMAND.get():
            await self._faster.wait()

    async def list_packs(self):
        catalog, packs = (await self.simulation.archive.open()).catalog, defaultdict(list)
        for topic in await catalog.topics():
            if topic.name in self.simulation.traffic.names:
                async for _, chunk in catalog.stored_chunks(topic.topic_id):
                    packs[chunk.pack.name].append(((topic.name, chunk.place.partition), chunk.first, chunk.end))
        return {name: chunks for name, chunks in packs.items() if name in self.simulation.archive.bucket.objects}
