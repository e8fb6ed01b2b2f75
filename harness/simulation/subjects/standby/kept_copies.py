"""The promise that a loss on the primary removes nothing from its standby, unless a person accepts the loss."""

import math
from dataclasses import dataclass, field

from harness.simulation.subject import Subject
from harness.simulation.subjects.archives.model import TopicHistory, read_content
from harness.simulation.subjects.standby.clients import GROUPS
from harness.simulation.subjects.standby.comparison import ClusterComparison, is_present
from harness.simulation.subjects.standby.following import read_archived_time, read_time
from harness.simulation.subjects.standby.guarantees import is_reported_possible
from harness.simulation.subjects.standby.sites import DAY

KEPT = "a loss on the primary never removes a committed record from the standby, unless a person accepts it"
_OFFSETS = "the groups keep their offsets from before a loss on the primary, and skip no record"
_REPORTED = "a standby reports a copy that has records which the primary has lost"
_LISTED = "a failover lists a topic in which the primary has lost records"
_NOTICE_SECONDS = 1
"""A commit may have been prepared, and a deletion decided, so long before it takes effect."""
_GROUPS_SECONDS = 45
"""A restore point has the groups' offsets within 15 seconds, and the standby reads them every 30."""
_DECISION_SECONDS = 15
"""The manual: a topic that is deleted before the next restore point gets the lost records again."""
_OFFSETS_DAYS = 7


@dataclass(eq=False)
class LogLoss:
    """An unclean election in a topic of the primary, which nobody has accepted yet.

    Attributes:
        copy: the standby's topic at that time, or None.
        archived_until: the time up to which the records were archived then.
        noticed: when the archive got its next commit. Until then, no standby can know of the loss.
        reported: when the standby first listed its present copy of the topic as kept.
    """

    source: TopicHistory
    copy: TopicHistory | None
    time: float
    archived_until: float
    noticed: float = math.inf
    reported: float = math.inf


@dataclass
class GroupLoss:
    """The moment at which the primary's last group vanished.

    Attributes:
        since: the standby may have the offsets of any time from then on.
        returned: when each group committed again.
        is_seen: whether the standby had time to see that no group was left. Otherwise, the loss looks like a deletion.
    """

    time: float
    since: float
    returned: dict = field(default_factory=dict)
    is_seen: bool = True

    def may_be_kept(self, group, at):
        return at < min(self.returned.get(group, math.inf), self.time + (_OFFSETS_DAYS + 1) * DAY)

    def must_be_kept(self, group, committed, now):
        return self.is_seen and group not in self.returned and now < committed + (_OFFSETS_DAYS - 1) * DAY


class KeptCopies(Subject):
    """Also plays the user who accepts a loss, by deleting the topic on the standby."""

    name = "kept"

    def prepare(self):
        self._sites = sites = self.simulation.sites
        self.forget(with_groups=True)
        sites.after_election.append(self._note_election)
        sites.after_change.append(self._note_change)
        sites.after_creation.append(self._note_creation)
        sites.after_status.append(self._note_status)

    def forget(self, *, with_groups=False):
        """The standby has become equal to the primary, or ``with_groups`` there is another primary."""
        self._losses, self._reported = [], set()
        self._erased = set(self.simulation.changes.erased)
        self.moved = set()
        """The groups and places whose offsets on the standby were changed by a person, or expired in an outage."""
        if with_groups:
            self.group_losses = []

    def accept_reported_losses(self):
        """Delete each copy that the standby reports as kept, once for each loss, and only if its groups are right."""
        standby = self._sites.standby
        if not self._losses or self.simulation.promotions.has_opened or any(self.find_moved_groups()):
            return
        for name in self._list_reported_names():
            losses = [one for one in self._losses if one.source.name == name]
            if self.simulation.now > losses[0].reported + _DECISION_SECONDS:
                self._losses.remove(losses[0])
                for later in losses[1:]:
                    later.reported = math.inf
                standby.kafka.delete_topic(name)

    def check_report(self):
        """Call this when a healthy standby has had time to learn of the losses."""
        sites = self._sites
        names = {one.place[0] for one in ClusterComparison(self.simulation).partitions if one.list_lost_copies()}
        if names.difference(self._list_reported_names()):
            self.simulation.violate(_REPORTED, f"{sorted(names)}\n# {sites.describe()}")
        if names and is_reported_possible(sites.standby, "Switchover"):
            self.simulation.violate(
                "a copy with records that the primary has lost blocks a switchover", sites.describe()
            )
        if names and not is_reported_possible(sites.standby, "Failover"):
            self.simulation.violate("a loss on the primary doesn't block a failover", sites.describe())
        kept = sorted(sites.standby.kafka.groups.keys() & GROUPS)
        if kept and not sites.primary.kafka.groups.keys() & GROUPS and kept[0] not in str(sites.standby.restore):
            self.simulation.violate("a standby warns of groups that have vanished from the primary", sites.describe())

    def find_moved_groups(self):
        """In a kept copy, each group continues exactly where it was. Vanished groups keep their other offsets too."""
        names = {one.source.name for one in self._losses if self._is_kept(one)}
        if not (names or self.group_losses):
            return
        since = self.simulation.following.equal_at
        for partition in ClusterComparison(self.simulation).partitions:
            is_kept = partition.place[0] in names
            if is_kept or self.group_losses:
                for details in partition.list_moved_groups(since, self.moved, is_exact=is_kept):
                    yield _OFFSETS, details

    def find_breaches_in_failover(self, incomplete):
        yield from self.find_moved_groups()
        for loss in self._losses:
            name = loss.source.name
            if name not in incomplete and self._is_kept(loss):
                if loss.copy in self._reported:
                    yield _LISTED, f"{name} was reported as outdated"
                elif missing := self._list_uncopied(loss):
                    yield _LISTED, f"{name} is missing {missing[0]}, which was archived"

    def _list_uncopied(self, loss):
        copied = {read_content(one.record) for one in loss.copy.list_all()}
        lost = [one for one in loss.source.list_all() if one.lost == loss.time and one.removed == math.inf]
        archived = [one for one in lost if self.simulation.clients.was_readable(one, loss.archived_until)]
        is_compacted = any("compact" in config.get("cleanup.policy", "") for _, config in loss.source.settings)
        return [] if is_compacted else [one for one in archived if read_content(one.record) not in copied]

    def _is_kept(self, loss):
        """Whether both clusters still have the topics that they had at the loss."""
        return loss.copy is not None and loss.copy.deleted == loss.source.deleted == math.inf

    def _list_reported_names(self):
        standby = self._sites.standby
        names = {one.source.name for one in self._losses}.intersection(standby.status.get("lostOnPrimary") or ())
        return sorted(names & standby.kafka.topics.keys())

    def _is_following(self):
        return self._sites.standby is not None and not self.simulation.promotions.has_opened

    def _note_election(self, log):
        primary, standby, history = self._sites.primary, self._sites.standby, self._sites.history
        if log.topic.kafka is primary.kafka and self._is_following():
            source, copy = (history.find(site.kafka, log.topic.name) for site in (primary, standby))
            if copy and copy.topic.created < source.topic.created:
                copy = None
            self._losses.append(LogLoss(source, copy, self.simulation.now, read_archived_time(primary) or 0))

    def _note_creation(self, site, name):
        if site is self._sites.primary and name.startswith("commits/") and not site.kafka.unreachable:
            for loss in self._losses:
                if self.simulation.now > loss.time + _NOTICE_SECONDS:
                    loss.noticed = min(loss.noticed, self.simulation.now)

    def _note_status(self, site):
        if self._losses and site is self._sites.standby:
            names = self._list_reported_names()
            for loss in self._losses:
                if loss.source.name in names:
                    loss.reported = min(loss.reported, self.simulation.now)
                    self._reported.add(loss.copy)

    def _note_change(self, site, change):
        if not self._is_following():
            return
        if site is self._sites.primary:
            self._follow_groups(change)
        elif site is self._sites.standby and change.kind == "remove" and change.principal:
            self._check_removal(change)
        elif site is self._sites.standby and change.kind == "offset" and not change.principal:
            has_expired_in_outage = change.cause == "expiry" and self.simulation.outages.affects(site)
            if change.cause == "commit" or has_expired_in_outage:
                self.moved.add(change.subject)

    def _follow_groups(self, change):
        primary, standby = self._sites.list_both()
        if change.kind == "delete group" and change.subject in GROUPS and not primary.kafka.groups.keys() & GROUPS:
            self.group_losses.append(GroupLoss(change.time, self.simulation.following.equal_at))
        elif change.kind == "offset" and change.after is not None and change.subject[0] in GROUPS:
            for loss in self.group_losses:
                if not loss.returned:
                    until = standby.status.get("completeUntil")
                    loss.is_seen = bool(until) and read_time(until) > loss.time + _GROUPS_SECONDS
                loss.returned.setdefault(change.subject[0], change.time)

    def _is_erasure_announced(self, copy):
        """An Erasure may cost the standby its copy. If that was reported as kept, a warning has to come first."""
        if all(name != copy.name for name, _ in self.simulation.changes.erased - self._erased):
            return False
        source = f"{self._sites.standby.region.label} event"
        warnings = [one.text for one in self.simulation.notices if (one.source, one.type) == (source, "Warning")]
        return copy not in self._reported or any(copy.name in text and "erase" in text.lower() for text in warnings)

    def _check_removal(self, change):
        name, index = change.subject
        copy = self._sites.history.find(self._sites.standby.kafka, name)
        if change.cause == "DeleteTopics" and self._is_erasure_announced(copy):
            return
        for loss in self._losses:
            is_noticed = min(change.time, loss.source.deleted) > loss.noticed + _NOTICE_SECONDS
            if loss.copy is not copy or not is_noticed:
                continue
            removed = set(map(read_content, change.records))
            originals = [one for one in loss.source.written[index] if read_content(one.record) in removed]
            lost = [one for one in originals if one.lost <= loss.time and one.removed == math.inf]
            if lost or (change.cause == "DeleteTopics" and loss.copy in self._reported):
                others = sum(map(is_present, originals))
                details = f"{len(lost)} records that the primary has lost, and {others} that it still has"
                self._sites.note_breach(KEPT, f"{change.cause} in {name}-{index} has removed {details}")
                return
