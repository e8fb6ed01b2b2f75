"""The differences between a primary and its standby, from the journals of the two Kafka clusters alone.

Each method whose name starts with ``find`` yields pairs of a broken promise and its details.
"""

import math
from itertools import pairwise

from harness.simulation.subjects.archives.model import read_content
from harness.simulation.subjects.standby.clients import GROUPS

_ONCE = "a standby has only committed records, unchanged, once and in order"
_REPORTED = "a failover has all that was archived, or lists the topic as incomplete"
_SAME_RECORD = "a group continues at the record where it committed"
POINT_SECONDS = 12
"""A restore point may contain offsets of groups that were read so long before its time."""
_POLICY, _RETENTION = "cleanup.policy", "retention.ms"
_OWN_SETTINGS = (_POLICY, "retention.", "message.timestamp.", "max.message.bytes")
"""The settings in which a standby differs until its promotion."""


def is_present(written):
    return written.removed == written.lost == math.inf


def _list_changes(changes, first, last=math.inf):
    """The times and values of an offset between two times, starting with the one that it had at the first."""
    earlier = [change for change in changes if change[0] <= first]
    return [*earlier[-1:], *(change for change in changes if first < change[0] <= last)]


def read_number(written):
    """The number of a client's record, or None for the tombstone of an Erasure."""
    return dict(written.record.headers).get("number")


class PartitionComparison:
    """One partition of two `TopicHistory`. ``copies`` has the standby's `WrittenRecord` for each of the primary's."""

    def __init__(self, source, target, index, erased, group_losses, *, may_have_tail):
        self._source, self._target, self._index, self._group_losses = source, target, index, group_losses
        self._erased = {key for name, key in erased if name == source.name}
        self.place, self._name = (source.name, index), f"{source.name}-{index}"
        self._originals = source.list_committed(index)
        written = target.list_committed(index) if target else []
        if may_have_tail:  # a failover appends the tail of its restore point
            copied = {read_content(copy.record) for copy in written}
            self._originals += [
                one for one in source.list_behind_transaction(index) if read_content(one.record) in copied
            ]
        by_content = {read_content(one.record): one for one in self._originals}
        self._pairs = [(by_content.get(read_content(copy.record)), copy) for copy in written]
        self.copies = {original: copy for original, copy in self._pairs if original}

    def find_wrong_copies(self):
        for original, copy in self._pairs:
            if original is None:
                yield _ONCE, f"{self._name} has {copy}, which the primary hasn't committed there"
                return
        for (first, _), (second, copy) in pairwise(self._pairs):
            if first.record.appended > second.record.appended or (
                first.lost == math.inf and first.record.offset >= second.record.offset
            ):
                yield _ONCE, f"{self._name} has {second} after {first}, as {copy}"

    def list_missing(self):
        """The primary's records that the standby doesn't have, except those that the topic's settings remove."""
        is_compacted = "compact" in self._source.topic.setting(_POLICY)
        latest = {one.record.key: one for one in self._originals}
        missing = []
        for one in filter(is_present, self._originals):
            key, copy = one.record.key, self.copies.get(one)
            is_obsolete = key is None or latest[key] is not one or (one.record.value is None and not self._has_key(key))
            if copy and self._has_expired(copy):
                continue
            if not (copy and is_present(copy)) and key not in self._erased and not (is_compacted and is_obsolete):
                missing.append(one)
        return missing

    def find_missing(self, check, is_due=lambda _: True):
        if missing := list(filter(is_due, self.list_missing())):
            causes = {(self.copies[one].cause or "lost") if one in self.copies else "never copied" for one in missing}
            yield check, f"{self._name} is missing {len(missing)} records ({sorted(causes)}), first {missing[0]}"

    def find_stale_values(self):
        latest = {original.record.key: original for original, copy in self.copies.items() if is_present(copy)}
        for key, one in latest.items():
            if key is not None and one.record.value is not None and one.cause == "compaction":
                yield "a deleted or replaced value doesn't return", f"{self._name} ends with {one}"
        for original, copy in self.copies.items():
            if is_present(copy) and original.lost < math.inf:
                yield "a standby drops records that the primary has replaced", f"{self._name} has {original}"

    def list_erased_keys(self, hidden):
        """The topic's name with each of the ``hidden`` keys of which the standby has a value."""
        values = [copy for copy in self.copies.values() if is_present(copy) and copy.record.value is not None]
        return {(self._source.name, copy.record.key) for copy in values}.intersection(hidden)

    def find_erased(self, hidden):
        for _, key in sorted(self.list_erased_keys(hidden)):
            yield "an erased key leaves the standby", f"{self._name} has a value of {key}"

    def find_surplus(self):
        """A topic that is no longer compacted may get records back from the archive that its cleaner had removed."""
        is_compacted = "compact" in self._source.topic.setting(_POLICY)
        for original, copy in self.copies.items():
            is_excused = original.cause == "compaction" and not (is_compacted and original.record.value is not None)
            if is_present(copy) and not is_present(original) and not is_excused:
                yield "a standby is no larger than its primary", f"{self._name} has {original} ({original.cause})"

    def list_lost_copies(self):
        """The standby's records that the primary has lost."""
        return [copy for original, copy in self.copies.items() if is_present(copy) and original.lost < original.removed]

    def list_moved_groups(self, since, excused, *, is_exact):
        """The groups that would skip a record of a copy that has stopped, or with ``is_exact`` also repeat one.

        A group hasn't read a record if it committed a higher offset only after the primary had lost that record.
        """
        if not self._has_target() or self._target.has_lost_records:
            return []
        copies = {one: copy for one, copy in self.copies.items() if is_present(copy) and one.removed == math.inf}
        is_new = self._target.topic.created > since
        moved = []
        for group in (one for one in GROUPS if (one, *self.place) not in excused):
            commits = self._list_commits(group, since - POINT_SECONDS)
            _, after = self._target.offsets[group, self._index][-1]
            if after is None:
                is_right = is_new or any(offset is None for _, offset in commits)
            else:
                ahead = {one for one, copy in copies.items() if copy.record.offset >= after}
                unread = [
                    {one for one in copies if one.record.offset >= offset or one.lost < time}
                    for time, offset in commits
                    if offset is not None
                ]
                is_right = any(one == ahead if is_exact and not is_new else one <= ahead for one in unread)
            if not is_right:
                offsets = [(one.record.offset, copy.record.offset) for one, copy in copies.items()]
                moved.append(f"{group} in {self._name}: {commits} became {after}; {offsets=}")
        return moved

    def _has_target(self):
        return self._target is not None and self._index < len(self._target.topic.partitions)

    def _list_commits(self, group, since, *, keeps_lost_groups=True):
        """The times and offsets that a group may have on the standby, which include those from before it vanished."""
        changes, now = self._source.offsets[group, self._index], self._source.topic.kafka.now()
        commits = _list_changes(changes, since)
        for loss in reversed(self._group_losses) if keeps_lost_groups else ():
            vanished = (loss.time, None)
            if vanished in commits and loss.may_be_kept(group, since):
                earlier = _list_changes(changes, loss.since - POINT_SECONDS, loss.time)
                earlier.remove(vanished)
                if self._target.topic.created <= loss.since and loss.must_be_kept(group, earlier[0][0], now):
                    commits.remove(vanished)
                for time, offset in earlier:  # a loss before the groups vanished has moved no offset on the primary
                    commits += [(time, self._lower_to_loss(start, offset)) for start in (time, loss.time)]
        return commits

    def _lower_to_loss(self, since, offset):
        """A topic that was filled again after a loss has other records at the lost offsets. No group has read those."""
        written = self._source.written.get(self._index, ())
        lost = [one.record.offset for one in written if since <= one.lost <= self._target.topic.created]
        return offset and min([offset, *lost])

    def find_wrong_offsets(self, since, *, keeps_lost_groups=True):
        """Each group must be where it was on the primary at some time from ``since`` on."""
        if self._has_target():
            for group in GROUPS:
                commits = self._list_commits(group, since, keeps_lost_groups=keeps_lost_groups)
                candidates = [offset for _, offset in commits]
                _, after = self._target.offsets[group, self._index][-1]
                if not any(self._is_translation(before, after) for before in candidates):
                    offsets = [(one.record.offset, copy.record.offset) for one, copy in self.copies.items()]
                    starts = [one.topic.partitions[self._index].start for one in (self._source, self._target)]
                    yield _SAME_RECORD, f"{group} in {self._name}: {candidates} became {after}; {starts=}, {offsets=}"

    def _is_translation(self, before, after):
        if before is None or after is None:
            return before is after
        old, new = (one.topic.partitions[self._index] for one in (self._source, self._target))
        skipped = [copy for copy in self.copies.values() if after <= copy.record.offset < new.start]
        has_expired = skipped and all(map(self._has_expired, skipped))
        if after > new.end or (after < new.start and before >= old.start and not has_expired):
            return False
        return all(
            (original.record.offset >= before) == (copy.record.offset >= after)
            for original, copy in self.copies.items()
            if is_present(copy) and original.lost == math.inf and original.record.offset >= old.start
        )

    def _has_expired(self, copy):
        """The primary may keep a record beyond its retention, behind a newer transaction marker that no copy has."""
        age_ms = copy.removed * 1000 - copy.record.timestamp
        return copy.cause == "retention" and 0 <= self._source.topic.number(_RETENTION) < age_ms

    def _has_key(self, key):
        return any(copy.record.key == key and is_present(copy) for copy in self.copies.values())


class ClusterComparison:
    """The primary and a standby at one moment.

    Attributes:
        partitions: those of the primary. A standby's topic that stems from an earlier topic counts as absent.
        outdated: the partitions of such topics, compared with the earlier topics.
    """

    def __init__(self, simulation, standby=None):
        self._sites, erased = simulation.sites, simulation.changes.erased
        primary, standby, history = self._sites.primary, standby or self._sites.standby, self._sites.history
        targets = (history.find(standby.kafka, name) for name in standby.list_topics())
        self._targets = {self._identify_source(target): target for target in targets}
        self._sources = [history.find(primary.kafka, name) for name in primary.list_topics()]
        self.partitions, self.outdated = [], []
        may_have_tail, losses = simulation.promotions.may_have_tail(), simulation.kept.group_losses
        for source in dict.fromkeys([*self._sources, *self._targets]):
            target = self._targets.get(source)
            for index in range(len(source.topic.partitions)):
                comparison = PartitionComparison(source, target, index, erased, losses, may_have_tail=may_have_tail)
                (self.partitions if source in self._sources else self.outdated).append(comparison)

    def list_followed_topics(self):
        return [source.name for source in self._sources if source in self._targets]

    def find_wrong_topics(self, *, is_promoted):
        check = "a standby has the primary's topics, partitions and settings"
        for source in self._targets:
            if source not in self._sources:
                yield check, f"it still has the deleted topic {source.name}"
        for source in self._sources:
            if source not in self._targets:
                yield check, f"it doesn't have {source.name}"
                continue
            old, new = source.topic, self._targets[source].topic
            keys = [key for key in old.config if not key.startswith(_OWN_SETTINGS)]
            if is_promoted:  # the brokers' default retention may differ
                keys = {*old.config, *new.config} - {_RETENTION}
                if old.number(_RETENTION) != new.number(_RETENTION):
                    yield check, f"{old.name} has {_RETENTION}={new.number(_RETENTION)}, not {old.number(_RETENTION)}"
            compacts = {"compact" in topic.setting(_POLICY) for topic in (old, new)}
            if len(old.partitions) != len(new.partitions):
                yield check, f"{old.name} has {len(new.partitions)} of {len(old.partitions)} partitions"
            if len(compacts) > 1 or any(old.config.get(key) != new.config.get(key) for key in keys):
                yield check, f"{old.name} has {new.config} instead of {old.config}"

    def find_unreported_differences(self, incomplete, is_due, offsets_since, equal_at):
        """After a failover, every topic that isn't listed as ``incomplete`` has the records that were due.

        The archive may not include a topic yet that was created after the clusters were last equal.
        """
        for source in self._sources:
            target = self._targets.get(source)
            if source.name in incomplete or (target is None and source.topic.created >= equal_at):
                continue
            if target and len(target.topic.partitions) > len(source.topic.partitions):
                yield _REPORTED, f"{source.name} has more partitions than on the primary"
            for partition in (one for one in self.partitions if one.place[0] == source.name):
                yield from partition.find_missing(_REPORTED, is_due)
                yield from partition.find_wrong_offsets(offsets_since)

    def find_skipping_groups(self, since, excused):
        """This applies to incomplete topics too."""
        for partition in self.partitions:
            for details in partition.list_moved_groups(since, excused, is_exact=False):
                yield "no group skips a record in a failover", details

    def _identify_source(self, target):
        """The primary's topic that has the target's first record, or otherwise the last one before the target."""
        namesakes = [
            one
            for one in self._sites.history.topics.values()
            if one.topic.kafka is self._sites.primary.kafka
            and one.name == target.name
            and one.topic.created <= target.topic.created
        ]
        if len(namesakes) > 1:
            for copy in target.list_all()[:1]:
                for source in reversed(namesakes):  # as a standby, the primary may have filled the topic twice
                    if any(read_content(one.record) == read_content(copy.record) for one in source.list_all()):
                        return source
        return namesakes[-1]
