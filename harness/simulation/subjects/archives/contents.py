"""An auditor who reads each commit with the root key, and compares the archive with all that Kafka has had."""

import math
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial

from harness.simulation.archive_builder import parse_batches, read_archived
from harness.simulation.subject import Subject
from harness.simulation.subjects.archives.clients import CUSTOMERS, GROUPS
from harness.simulation.subjects.archives.model import list_values_between, read_content
from harness.simulation.subjects.archives.storage import ARCHIVE, COPIES
from sluice.archive.catalog.points import assess_topic
from sluice.archive.errors import ArchiveError
from sluice.archive.repository import ArchiveRepository

_OWN_TOPICS = ("sluice-replay-audit", "sluice-replay-ledger")
_DAY_CLOSES = 600
"""Seconds after midnight. Once a commit is later, the days before may be written again under other keys."""
_ROUNDING = 0.002
"""Archives have times in whole milliseconds."""


def find_span(commit):
    """The times between which the restore point of a commit was read from Kafka."""
    return commit.point.time_ms / 1000 - _ROUNDING, commit.time_ms / 1000 + _ROUNDING


def append_tail(commit):
    """The commit with its point as the manual says that a restore gets it, with the records and groups of its tail."""
    point = commit.point
    if point.tail is None:
        return commit
    topics = []
    for topic in point.topics:
        ends = list(topic.ends)
        for chunk in point.tail.chunks:
            if chunk.place.topic_id == topic.topic_id:
                ends[chunk.place.partition] = max(ends[chunk.place.partition], chunk.end)
        topics.append(replace(topic, ends=ends))
    return replace(commit, point=replace(point, topics=topics, groups=point.tail.groups, held_back={}))


def _fold_keys(written):
    latest = {one.record.key: one.record.value for one in written}
    return {key: value for key, value in latest.items() if value is not None}


def _is_unread(commit, lowest_offset, written):
    """Whether Kafka still had an update at a restore point, and a group had yet to read it."""
    is_update = written.record.value is not None
    return is_update and written.record.offset >= lowest_offset and written.removed > find_span(commit)[1]


def _list_cleanable(commit, place, at_point, config):
    """The manual: superseded records outside the lag, and old tombstones, unless a group still needs them."""
    lag, point_ms = int(config.get("min.compaction.lag.ms", 0)), commit.point.time_ms
    old = [
        one for one in at_point if one.record.key is not None and (not lag or one.record.timestamp <= point_ms - lag)
    ]
    last = {one.record.key: one for one in old}
    expired = (point_ms - lag - int(config.get("delete.retention.ms", 86_400_000))) / 1000
    offsets = [of[place] for of in commit.point.groups.values() if place in of]
    read = min(filter(None, offsets), default=math.inf)
    is_unread = partial(_is_unread, commit, min(offsets, default=math.inf))
    return [
        one
        for one in old
        if (last[one.record.key] is not one and not is_unread(one))
        or (one.record.value is None and one.record.appended < expired and one.record.offset < read)
    ]


def _list_decided(history, partition, time):
    """The records that were committed at a time, also behind open transactions."""
    return [one for one in history.written.get(partition, ()) if one.decided <= time and not one.batch.aborted]


def _took_archived_offset(written, one):
    """Whether a record has the offset of a lost, archived one. Once it is deleted, Kafka has no trace of that."""
    return any(other.record.offset == one.record.offset and other.archived < one.record.appended for other in written)


class ArchiveContents(Subject):
    """``points`` has the commits with a restore point, by number, and ``newest`` the last of them.

    A subject that plays wrong clocks sets ``correct_times``, which returns a commit with its true times.
    """

    name = "contents"

    def prepare(self):
        self.points, self.newest, self.timelines = {}, None, 0
        self._history = self.simulation.clients.history
        self._repository = self._looked_at = self._expiry = None
        self._digests, self._followed, self._followed_since = {}, set(), {}
        self.correct_times, self._point_seconds = lambda commit: commit, set()
        self._last_change, self._last_time = 0, self.simulation.now

    def check(self):
        if self._digests or self.simulation.get_status(ARCHIVE).get("timeline"):
            self._read(self._inspect(), cold=False)
        self._check_status()

    def check_calm(self):
        simulation = self.simulation
        if simulation.storage.is_foreign:
            return
        for _ in range(12):
            if (lack := self._explain_lack()) is None:
                break
            simulation.wait(10)
        else:
            simulation.violate("in the end the archive is up to date", f"{lack}: {simulation.get_condition(ARCHIVE)}")
        self._read(self._inspect(), cold=True)

    def check_point_copy(self, commit, topic, partition, copied, promise, compacted_by=None, *, is_exact=True):
        """Compare a partition at a restore point with the `WrittenRecord` objects that were ``copied`` from it.

        ``compacted_by`` are the settings of a copy that may lack what Kafka's cleaner could have removed at the point.
        """
        history, (first, last) = self._history.topics[topic.topic_id], find_span(commit)
        place, erasable = f"{topic.name}-{partition} at commit {commit.number}", self.simulation.expiry.may_be_erased
        at_point = self.list_at_point(commit, topic, partition)
        if strays := [one for one in copied if one not in at_point]:
            self.simulation.violate(promise, f"{place} hadn't {strays[0]}")
        tail_start = self._find_tail_start(commit, topic, partition)
        at_point = [one for one in at_point if one.record.offset < tail_start or one.decided <= first or one in copied]
        cleanable = _list_cleanable(commit, (topic.topic_id, partition), at_point, compacted_by) if compacted_by else ()
        for one in at_point:
            was_kept = one.removed > last or (one.cause != "compaction" and one.archived <= last)
            is_due = was_kept and one.lost > last and one.record.appended <= first and not one.is_in_gap
            is_due = is_due and (is_exact or one.cause != "compaction")
            if is_due and one not in copied and one not in cleanable and not erasable(history, one):
                self.simulation.violate(promise, f"{place} lacks {one}")
        if topic.name == CUSTOMERS and is_exact and not history.has_lost_records:
            wanted, got = (_fold_keys(one for one in of if not erasable(history, one)) for of in (at_point, copied))
            if wanted != got:
                self.simulation.violate("a restore point has each key's last value", f"{place}: {got}, not {wanted}")

    def list_at_point(self, commit, topic, partition):
        """The records that a partition may have had at a restore point."""
        (first, last), start, end = find_span(commit), topic.starts[partition], topic.ends[partition]
        history = self._history.topics[topic.topic_id]
        tail_start = self._find_tail_start(commit, topic, partition)
        committed = [one for one in history.list_committed(partition) if one.record.offset < tail_start]
        committed += [one for one in _list_decided(history, partition, last) if one.record.offset >= tail_start]
        return [
            one
            for one in committed
            if start <= one.record.offset < end and one.record.appended <= last and one.lost >= first
        ]

    def _find_tail_start(self, commit, topic, partition):
        stored = next(one for one in self.points[commit.number].point.topics if one.topic_id == topic.topic_id)
        return stored.ends[partition]

    def _read(self, inspection, *, cold):
        if cold:
            self._repository = self._looked_at = self._expiry = None
        try:
            self.simulation.run(inspection)
        except ArchiveError as error:
            self.simulation.violate("the bucket and the root key open all of the archive", repr(error))

    async def _inspect(self):
        simulation = self.simulation
        store, root_key = simulation.storage.open_for_inspection()
        if self._repository is None:
            self._repository = await ArchiveRepository.open(store, root_key)
        self._repository.keyrings.root_key = root_key
        catalog = self._repository.catalog
        await catalog.refresh()
        self.timelines = len(catalog.amendments.timelines)
        for number in range(len(self._digests) + 1, (catalog.head.number if catalog.head else 0) + 1):
            await self._take_commit(await catalog.read_commit(number))
        state = self.newest and self.newest.point.topics, self._last_change, catalog.amendments.count
        if self.newest is not None and state != self._looked_at:
            self._looked_at = state
            await self._compare_newest_point()
            await self._compare_topics()
        if self.newest is not None and catalog.amendments.expiry != self._expiry:
            self._expiry = catalog.amendments.expiry
            await self._compare_oldest_point()

    async def _take_commit(self, commit):
        self._point_seconds.update([commit.point.time_ms // 1000] if commit.point else [])
        commit = self.correct_times(commit)
        time = commit.time_ms / 1000
        self._digests[commit.number] = commit.digest
        # A point that was pending when the writer left a topic still has that topic, so earlier times are kept.
        self._followed_since |= dict.fromkeys(commit.names.keys() - self._followed, time)
        self._followed = set(commit.names)
        if commit.gaps or commit.chunks:
            self._last_change = commit.number
        for gap in commit.gaps:
            self._take_gap(gap, time)
        closed = f"{datetime.fromtimestamp(self._last_time - _DAY_CLOSES, UTC):%Y-%m-%d}"
        if late := [chunk for chunk in commit.chunks if chunk.key.day < closed]:
            self.simulation.violate("a day's key isn't used once Sluice may destroy it", late[0].key)
        self._last_time = time
        for chunk in await self._repository.catalog.replace_chunks(commit):
            stored = parse_batches(await self._repository.read_stored(chunk))
            for one in self._identify(*chunk.place, [r for r in stored if chunk.first <= r.offset < chunk.end]):
                one.archived, one.copied, one.is_readable = min(one.archived, time), time, True
                one.keys.add(chunk.key)
        if commit.point:
            self.points[commit.number] = self.newest = commit
            for topic in commit.point.topics:
                self._check_point(commit, topic)
            if commit.point.tail is not None:
                await self._check_tail(commit)

    def _take_gap(self, gap, time):
        history = self._history.topics[gap.place.topic_id]
        inside = [one for one in history.written[gap.place.partition] if gap.first <= one.record.offset < gap.end]
        if gap.cause == "Replaced":
            if not history.has_lost_records:
                self.simulation.violate("a gap is true", f"{history.name} had no unclean election: {gap}")
            for one in inside:
                one.archived = math.inf
        elif gap.cause == "Expired":
            for one in inside:
                one.is_in_gap = True
                if not one.batch.aborted and min(one.removed, one.lost, history.deleted) > time + _ROUNDING:
                    self.simulation.violate("a gap is true", f"{history.name} still had {one}: {gap}")

    def _identify(self, topic_id, partition, records):
        history = self._history.topics[topic_id]
        known = {(one.record.offset, read_content(one.record)): one for one in history.list_committed(partition)}
        for record in records:
            if (record.offset, read_content(record)) not in known:
                self.simulation.violate("the archive has only committed records", f"{history.name}: {record}")
        return [known[record.offset, read_content(record)] for record in records]

    def _check_point(self, commit, topic):
        history, (first, last) = self._history.topics[topic.topic_id], find_span(commit)
        place, violate = f"{topic.name} at commit {commit.number}", self.simulation.violate
        followed_since = self._followed_since.get(topic.topic_id, first)
        if dict(topic.config) not in list_values_between(history.settings, first, last):
            violate("a restore point has the topics' settings", f"{place}: {topic.config}")
        self._check_offsets(commit, topic)
        for partition, written in history.written.items():
            whole_until = first
            if (held_ms := commit.point.held_back.get((topic.topic_id, partition))) is not None:
                whole_until, end = held_ms / 1000 - _ROUNDING, topic.ends[partition]
                if not any(one.batch.transactional and one.batch.base <= end <= one.record.offset for one in written):
                    violate("only a transaction holds a partition back", f"{place} ends at {end} in {partition}")
            for one in history.list_committed(partition):
                if one.record.appended > whole_until or one.lost <= last:
                    continue
                if partition >= len(topic.ends) or one.record.offset >= topic.ends[partition]:
                    violate("a restore point has all that came before its time", f"{place} ends before {one}")
                is_excused = one.cause == "compaction" or one.removed <= followed_since + _ROUNDING
                is_excused |= self.simulation.expiry.may_be_erased(history, one)
                is_excused |= one.removed <= last and _took_archived_offset(history.written[partition], one)
                if one.archived == math.inf and not (one.is_in_gap or is_excused):
                    violate("the archive has each committed record, or tells a gap", f"{place}: {one}")

    async def _check_tail(self, commit):
        """With its tail, a point has all that was committed before its time, and the groups' offsets of that time."""
        point = append_tail(commit).point
        first, last = find_span(commit)
        stored_ends = {topic.topic_id: topic.ends for topic in commit.point.topics}
        copied = set()
        for chunk in point.tail.chunks:
            history = self._history.topics[chunk.place.topic_id]
            if chunk.end <= stored_ends[chunk.place.topic_id][chunk.place.partition]:
                self.simulation.violate("a tail begins where its point ends", f"commit {commit.number} has {chunk}")
            committed = _list_decided(history, chunk.place.partition, last)
            known = {(one.record.offset, read_content(one.record)): one for one in committed}
            for record in parse_batches(await self._repository.read_stored(chunk)):
                if chunk.first <= record.offset < chunk.end:
                    if (one := known.get((record.offset, read_content(record)))) is None:
                        self.simulation.violate("the archive has only committed records", f"a tail has {record}")
                    one.keys.add(chunk.key)
                    copied.add(one)
        for topic in point.topics:
            history = self._history.topics[topic.topic_id]
            for partition in range(len(topic.ends)):
                start = stored_ends[topic.topic_id][partition]
                for one in _list_decided(history, partition, first):
                    if one.record.offset >= start and one.lost > last and one not in copied:
                        details = f"{topic.name}-{partition} at commit {commit.number} lacks {one}"
                        self.simulation.violate("a tail has the committed records behind open transactions", details)
            self._check_offsets(replace(commit, point=point), topic)

    def _check_offsets(self, commit, topic):
        """Outside a tail, groups are as they were before the first record that a held-back partition lacks."""
        point, (first, last), violate = commit.point, find_span(commit), self.simulation.violate
        ends = {one.topic_id: one.ends for one in point.topics}
        lacking = [
            one.record.appended
            for topic_id, partition in point.held_back
            for one in self._history.topics[topic_id].written[partition]
            if one.record.offset >= ends[topic_id][partition] and one.lost > last
        ]
        first = min([first, *(time_ms / 1000 - _ROUNDING for time_ms in point.held_back.values())])
        for (group, partition), offsets in self._history.topics[topic.topic_id].offsets.items():
            found = point.groups.get(group, {}).get((topic.topic_id, partition))
            if group not in GROUPS or (found is not None and lacking and found == topic.starts[partition]):
                continue
            details = f"{topic.name} at commit {commit.number}: {group} at {found}, not {offsets}"
            if found not in list_values_between(offsets, first, last):
                violate("a restore point has the groups' offsets", details)
            earlier = [offset or 0 for offset in list_values_between(offsets, 0, min(lacking, default=last))]
            if found is not None and found > max(topic.starts[partition], *earlier):
                violate("a restore point has the output of all that its groups count as done", details)

    async def _compare_newest_point(self):
        if await self._repository.catalog.find_point() is None:
            self.simulation.violate("the newest restore point never expires", f"commit {self.newest.number}")
        await self._compare_point(self.newest, "the newest restore point can be restored")

    async def _compare_oldest_point(self):
        """Expiry takes most from it. Only the date by which records have to be gone excuses a hole, if that is told."""
        commit = self.points[min(number for number in self.points if number >= self._expiry.first_commit)]
        await self._compare_point(commit, "every restore point within keep is whole")

    async def _compare_point(self, commit, promise):
        catalog = self._repository.catalog
        for topic in commit.point.topics:
            told = await assess_topic(catalog, commit.number, topic)
            if commit is self.newest and not (told.is_exact or told.missing or catalog.amendments.expiry.damaged):
                self.simulation.violate("the newest restore point is exact", f"{topic.name} at {commit.number}")
            if told.missing and commit is not self.newest and self.simulation.expiry.may_go_early(topic):
                continue
            for partition, span in enumerate(zip(topic.starts, topic.ends, strict=True)):
                place = topic.topic_id, partition
                records = await read_archived(self._repository, *place, *span, as_of=commit.number, newest_copy=True)
                copied = self._identify(*place, records)
                self.check_point_copy(commit, topic, partition, copied, promise, is_exact=told.is_exact)

    async def _compare_topics(self):
        catalog = self._repository.catalog
        for topic_id, history in self._history.topics.items():
            for partition, written in history.written.items():
                if not any(one.keys for one in written):
                    continue
                records = await read_archived(self._repository, topic_id, partition)
                if [one.offset for one in records] != sorted({one.offset for one in records}):
                    self.simulation.violate("a reader gets each record once and in order", f"{history.name}: {records}")
                readable = set(self._identify(topic_id, partition, records))
                is_damaged = any(c.place == (topic_id, partition) for c in catalog.amendments.expiry.damaged)
                for one in written:
                    is_repaired_without = is_damaged and one.cause == "compaction"
                    if one.archived < math.inf and one.is_readable and one not in readable and not is_repaired_without:
                        self.simulation.expiry.check_absence(history, one)
                    one.is_readable = one in readable
                await self._check_tombstones(topic_id, partition, written)

    async def _check_tombstones(self, topic_id, partition, written):
        """A reader that gets a key's value also gets its tombstone, unless it is told what it may miss."""
        catalog, history = self._repository.catalog, self._history.topics[topic_id]
        archived = [one for one in written if one.archived < math.inf and one.record.key is not None]
        last = {one.record.key: one for one in archived}
        for key in _fold_keys(one for one in archived if one.is_readable):
            if last[key].record.value is None and not self.simulation.expiry.may_be_erased(history, last[key]):
                extent = (await catalog.extents(topic_id))[partition]
                gaps = [
                    *extent.gaps,
                    *await catalog.compaction.find_missed_tombstones(await catalog.find_topic(topic_id)),
                ]
                told = [(gap.first, gap.end) for gap in gaps if gap.place.partition == partition]
                if not any(
                    first <= last[key].record.offset < end for first, end in (*told, *extent.missing(0, extent.end))
                ):
                    self.simulation.violate("a replay revives no key without a warning", f"{history.name}: {last[key]}")

    def _check_status(self):
        status, violate = self.simulation.get_status(ARCHIVE), self.simulation.violate
        if (mark := status.get("lastCommit")) and self._digests.get(mark["number"], mark["hash"]) != mark["hash"]:
            violate("the status names a commit of the archive", mark)
        if shown := status.get("restorePoint"):
            second = datetime.fromisoformat(shown).timestamp()
            if second not in self._point_seconds:
                violate("the status names a restore point that the archive has", shown)

    def _explain_lack(self):
        simulation, point = self.simulation, self.newest.point
        wanted = {
            topic.id: name
            for name, topic in simulation.kafka.topics.items()
            if name in (*simulation.storage.selected, *_OWN_TOPICS) or name.startswith(COPIES)
            if not simulation.expiry.may_be_left_out(name)
        }
        shown = simulation.get_status(ARCHIVE).get("restorePoint")
        if simulation.now - point.time_ms / 1000 > 30 or not simulation.is_ready(ARCHIVE):
            return f"the newest point is of {simulation.write_date(point.time_ms / 1000)}"
        if simulation.now - datetime.fromisoformat(shown).timestamp() > 100:
            return f"the status shows the point of {shown}"
        if missing := [name for at, name in wanted.items() if all(at != topic.topic_id for topic in point.topics)]:
            return f"the newest point lacks {missing}"
        return None
