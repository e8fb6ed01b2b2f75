"""Every restore point that ``archive read --points`` lists, compared with what Kafka had then.

A point's records are read without the operator and the workers, but through the catalog that chooses their chunks.
"""

from datetime import datetime
from typing import NamedTuple

from harness.simulation.archive_builder import parse_batches
from harness.simulation.subject import Subject
from harness.simulation.subjects.ages.archive import KEEP
from harness.simulation.subjects.ages.traffic import CUSTOMERS, DAY, GROUP
from harness.simulation.subjects.archives.model import read_content
from harness.simulation.subjects.archives.storage import ARCHIVE
from sluice.archive.catalog.points import assess_topic
from sluice.archive.errors import ArchiveError, DamagedArchiveError

_EXPIRY_SLACK = 4 * DAY
"""The manual: what is older than keep is gone within four days."""
_SURVEY_SECONDS = 1
"""The time that the writer takes to read a point from Kafka, at most."""


class OfferedPoint(NamedTuple):
    """A point. By (topic, partition), it has the first offset and the end, and the group's offset.

    ``time`` is the one that it states. If that lay in the future, it is the true time of its commit. A restore
    gives the group the ``restored_offsets``, which are those of the point's tail if it has one.
    """

    commit: int
    time: float
    spans: dict
    group_offsets: dict
    restored_offsets: dict
    is_misdated: bool


class PartitionCopy(NamedTuple):
    """A partition as a restore gets it: `WrittenRecord` objects, and the ranges of offsets that it is told to lack."""

    records: list
    holes: list
    is_exact: bool = True


def _name_offsets(point, names):
    return {(names[of], number): at for (of, number), at in point.groups.get(GROUP, {}).items()}


class OfferedPoints(Subject):
    """As of the last comparison, ``offered`` has each `OfferedPoint`, and ``copies`` its partitions by commit.

    ``ever_offered`` has the points of all comparisons by commit.
    """

    name = "points"

    def prepare(self):
        self.offered, self.copies = [], {}
        self.ever_offered = {}

    def compare(self):
        simulation = self.simulation
        result, listed = simulation.archive.read("--points")
        if result.exit_code or not listed:
            simulation.violate("the bucket and the root key open all of the archive", result.stderr)
            return
        numbers = [entry["commit"] for entry in listed]
        for point in self.offered:
            if point.commit not in numbers and simulation.locks.is_within_keep(point.time):
                simulation.violate("a restore point stays for keep", self._describe(point))
        oldest = datetime.fromisoformat(listed[0]["time"]).timestamp()
        said = simulation.get_condition(ARCHIVE, "ExpiredOnTime")
        is_excused = simulation.clocks.ahead_since and said["status"] == "False"
        postponed = sum(DAY for time in simulation.restores.postponed_expiries if time > oldest + KEEP)
        if oldest < simulation.now - KEEP - _EXPIRY_SLACK - postponed and not is_excused:
            simulation.violate("what is older than keep expires", f"the point of {listed[0]['time']} stays: {said}")
        try:
            simulation.run(self._compare_all(listed))
        except ArchiveError as error:
            simulation.violate("the bucket and the root key open all of the archive", repr(error))

    def compare_partition(self, what, point, place, copy, given_up=()):
        """Compare a `PartitionCopy` with what Kafka had at the point, except for the ranges that were ``given_up``."""
        simulation, traffic, (start, end) = self.simulation, self.simulation.traffic, point.spans[place]
        what = f"{what} of {self._describe(point)}, in {place[0]}-{place[1]} from {start} to {end},"
        had = [one for one in traffic.list_written(*place, point.time) if start <= one.record.offset < end]
        if strays := [one for one in copy.records if not start <= one.record.offset < end]:
            simulation.violate("a restore has only the records of its point", f"{what} has {strays[0]}")
        excused = [*copy.holes, *given_up, *simulation.losses.ranges[place]]
        if place[0] == CUSTOMERS:
            if copy.is_exact and (wrong := traffic.find_wrong_key(had, copy.records, excused)):
                simulation.violate("a point that is called exact has each key's last value", f"{what} {wrong}")
        elif lack := traffic.find_lack(had, copy.records, excused):
            simulation.violate("a restore has the records of its point, or tells a hole", f"{what} lacks {lack}")
        if copy.holes and place[0] != CUSTOMERS and simulation.locks.is_within_keep(point.time):
            simulation.violate("every point within keep is whole without compaction", f"{what} lacks {copy.holes}")
        is_lost = simulation.losses.affects(place[0])
        is_recent = point.time > simulation.now - simulation.locks.find_keep(point.time) / 10
        if is_recent and (copy.holes or not (copy.is_exact or is_lost)):
            simulation.violate("the points of the last tenth of keep are exact", f"{what} lacks {copy.holes}")

    def _describe(self, point):
        hours = (self.simulation.now - point.time) / 3600
        return f"the point in commit {point.commit}, which is {hours:.1f} hours old"

    async def _compare_all(self, listed):
        simulation, known = self.simulation, {point.commit: point for point in self.offered}
        repository, chunks = simulation.archive.repository, {}
        commits = [await repository.catalog.read_commit(entry["commit"]) for entry in listed]
        self.offered = [known.get(commit.number) or self._take_point(commit) for commit in commits]
        self.ever_offered |= {point.commit: point for point in self.offered}
        for point, commit, entry in zip(self.offered, commits, listed, strict=True):
            self.copies[point.commit] = await self._read_point(repository, commit, chunks)
            for place, copy in self.copies[point.commit].items():
                self.compare_partition("the reading", point, place, copy)
                self._check_claims(point, entry, place, copy)

    def _check_claims(self, point, entry, place, copy):
        """Compare a partition with what the list of points and ``status.olderPoints`` say of its point."""
        simulation = self.simulation
        shown = simulation.get_status(ARCHIVE)["olderPoints"]
        for claim, is_true in (("whole", not copy.holes), ("exact", copy.is_exact)):
            since = shown.get(f"{claim}Since")
            is_shown = since is not None and point.time > datetime.fromisoformat(since).timestamp() + 1
            if not is_true and (entry[claim] or is_shown):
                details = f"{entry} isn't {claim} in {place}, which lacks {copy.holes}; the status has {shown}"
                simulation.violate("a point is as whole and exact as list and status say", details)

    def _take_point(self, commit):
        """Check that a new point has the offsets that Kafka had at its time."""
        simulation, time = self.simulation, commit.point.time_ms / 1000
        spans = {
            (topic.name, number): span
            for topic in commit.point.topics
            for number, span in enumerate(zip(topic.starts, topic.ends, strict=True))
        }
        names = {topic.topic_id: topic.name for topic in commit.point.topics}
        offsets = _name_offsets(commit.point, names)
        restored = _name_offsets(commit.point.tail or commit.point, names)
        created = simulation.archive.created[f"commits/{commit.number:020}"]
        point = OfferedPoint(commit.number, min(time, created), spans, offsets, restored, is_misdated=time > created)
        if point.is_misdated:
            if not simulation.clocks.may_be_misdated(created):
                simulation.violate("only a wrong clock dates a point in the future", self._describe(point))
            return point
        read_by = simulation.days.add_running_time(time, _SURVEY_SECONDS)
        for place in simulation.traffic.list_places():
            if place not in spans:
                if simulation.traffic.added.get(place, 0) < time:
                    simulation.violate("a restore point has all selected topics", f"{self._describe(point)}: {place}")
                continue
            start, end = spans[place]
            for one in simulation.traffic.list_written(*place, time):
                is_inside = start <= one.record.offset < end
                was_there = simulation.traffic.decided[one] < time and one.removed > read_by
                if (was_there and not is_inside) or (is_inside and one.record.appended > read_by):
                    details = f"{self._describe(point)}, has {place} from {start} to {end}: {one}"
                    simulation.violate("a restore point has the offsets that Kafka had at its time", details)
            self._check_group(point, place, commit.point.complete_ms / 1000)
            if commit.point.tail is not None:
                self._check_group(point._replace(group_offsets=restored), place, time)
        return point

    def _check_group(self, point, place, complete):
        """While a transaction holds a partition back, a group may be set back, so that it skips nothing."""
        read_by = self.simulation.days.add_running_time(complete, _SURVEY_SECONDS)
        had = self.simulation.traffic.list_group_offsets(place, complete - _SURVEY_SECONDS, read_by)
        found, highest = point.group_offsets.get(place), max(offset or point.spans[place][0] for offset in had)
        if found not in had and not (complete < point.time and (found or 0) <= highest):
            details = f"{self._describe(point)}, has {found} in {place}, and Kafka had {had}"
            self.simulation.violate("a restore point has the groups' offsets", details)

    async def _read_point(self, repository, commit, chunks):
        """A `PartitionCopy` for each (topic, partition). ``chunks`` remembers the records of chunks for one day."""
        catalog, traffic = repository.catalog, self.simulation.traffic
        ranges, places, copies = {}, {}, {}
        for topic in (topic for topic in commit.point.topics if topic.name in traffic.names):
            told = await assess_topic(catalog, commit.number, topic)
            for own in (own for own in commit.positions if own.topic_id == topic.topic_id):
                if (number := own.partition) >= len(topic.ends):
                    continue
                ranges[own], places[own] = (topic.starts[number], topic.ends[number]), (topic.name, number)
                copies[own] = PartitionCopy([], told.missing.get(number, ()), told.is_exact)
        positions = {own: start for own, (start, _) in ranges.items()}
        async for chunk in catalog.chunks(ranges, as_of=commit.number, newest_copy=True):
            if (stored := (chunk.pack.name, chunk.at)) not in chunks:
                chunks[stored] = await self._read_chunk(repository, chunk, places[chunk.place])
            first, positions[chunk.place] = max(chunk.first, positions[chunk.place]), chunk.end
            copies[chunk.place].records.extend(one for one in chunks[stored] if first <= one.record.offset < chunk.end)
        return {places[own]: copy for own, copy in copies.items()}

    async def _read_chunk(self, repository, chunk, place):
        try:
            records = parse_batches(await repository.read_chunk(chunk))
        except DamagedArchiveError:
            if not self.simulation.losses.is_named_in(chunk.pack.name):
                raise
            return []
        return self.simulation.traffic.identify(chunk.pack.name, place, map(read_content, records))
