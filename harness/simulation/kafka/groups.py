"""Groups: their members, their offsets, and when these expire."""

from dataclasses import dataclass, field
from typing import NamedTuple

from harness.simulation.kafka import settings
from harness.simulation.kafka.errors import RefusalError
from harness.simulation.kafka.topics import change_config


class Commit(NamedTuple):
    """A committed offset with all that Kafka keeps of it. ``time`` is in seconds."""

    offset: int
    metadata: str = ""
    leader_epoch: int = -1
    time: float = 0.0


@dataclass
class Member:
    id: str
    topics: tuple[str, ...]
    client_id: str
    host: str
    instance_id: str | None = None
    assigned: list[tuple[str, int]] = field(default_factory=list)


@dataclass
class Group:
    """``type`` is classic, consumer, share or streams. ``protocol_type`` is empty until a member has joined."""

    id: str
    type: str = "classic"
    protocol_type: str = ""
    members: dict[str, Member] = field(default_factory=dict)
    offsets: dict[tuple[str, int], int] = field(default_factory=dict)
    commits: dict[tuple[str, int], Commit] = field(default_factory=dict)
    rebalancing: bool = False
    emptied: float | None = None

    @property
    def state(self):
        if not self.members:
            return "Empty"
        if self.rebalancing and self.type != "share":
            return "PreparingRebalance" if self.type == "classic" else "Reconciling"
        return "Stable"

    def subscribes(self, topic):
        return any(topic in member.topics for member in self.members.values())


class GroupActs:
    """The part of `Kafka` that has groups."""

    def join(self, group, topics, member=None, *, type="classic", client_id="consumer", instance_id=None):
        """Add a member that subscribes to ``topics``, and return its id."""
        self.find_coordinator(group)
        joined = self.groups.setdefault(group, Group(group, type))
        if joined.type != type and (joined.members or "share" in (joined.type, type)):
            raise RefusalError("INCONSISTENT_GROUP_PROTOCOL")
        joined.type, joined.protocol_type = type, type if type in ("share", "streams") else "consumer"
        member = member or f"{client_id}-{self.random.getrandbits(32):08x}"
        before = tuple(joined.members)
        topics = (topics,) if isinstance(topics, str) else tuple(topics)
        joined.members[member] = Member(member, topics, client_id, f"/{self.client_host}", instance_id)
        self.rebalance(group)
        self.note("members", group, before, tuple(joined.members))
        return member

    def leave(self, group, member=None):
        """Remove a member, or all."""
        left = self.groups[group]
        before = tuple(left.members)
        for one in before if member is None else [member]:
            del left.members[one]
        if before and not left.members:
            left.emptied = self.now()
        self.rebalance(group)
        self.note("members", group, before, tuple(left.members))

    def rebalance(self, group):
        """Share out the partitions that exist now."""
        group = self.groups[group]
        members = list(group.members.values())
        for member in members:
            member.assigned = []
        for name, topic in self.topics.items():
            readers = [member for member in members if name in member.topics]
            if not readers:
                continue
            for index in range(len(topic.partitions)):
                for reader in readers if group.type == "share" else [readers[index % len(readers)]]:
                    reader.assigned.append((name, index))

    def commit_offsets(self, group, offsets, *, member=None, transaction=None):
        """Commit offsets (numbers, or `Commit`) by topic and partition.

        Without ``member`` or ``transaction``, Kafka accepts that only while the group has no members.
        """
        self.find_coordinator(group)
        commits = {place: at if isinstance(at, Commit) else Commit(at) for place, at in offsets.items()}
        for place, commit in commits.items():
            self.find_partition(*place)
            if len(commit.metadata) > self.number("offset.metadata.max.bytes"):
                raise RefusalError("OFFSET_METADATA_TOO_LARGE")
        known = self.groups.get(group) or Group(group)
        if known.type == "share" and member is None:
            raise RefusalError("GROUP_ID_NOT_FOUND")
        if member not in known.members and (member is not None or (known.members and transaction is None)):
            raise RefusalError("UNKNOWN_MEMBER_ID")
        self.groups[group] = known
        if transaction is None:
            self.store_offsets(known, commits)
        else:
            self.include(transaction)
            transaction.offsets.setdefault(group, {}).update(commits)

    def store_offsets(self, group, commits):
        for place, commit in commits.items():
            place = tuple(place)
            before = group.offsets.get(place)
            group.offsets[place], group.commits[place] = commit.offset, commit._replace(time=self.now())
            self.note("offset", (group.id, *place), before, commit.offset, cause="commit")

    def delete_offset(self, group, place, cause):
        if place in group.offsets:
            del group.commits[place]
            self.note("offset", (group.id, *place), group.offsets.pop(place), None, cause=cause)

    def delete_group(self, group, cause="DeleteGroups"):
        if group not in self.groups:
            raise RefusalError("GROUP_ID_NOT_FOUND")
        deleted = self.groups[group]
        if deleted.members:
            raise RefusalError("NON_EMPTY_GROUP")
        for place in list(deleted.offsets):
            self.delete_offset(deleted, place, cause)
        del self.groups[group]
        self.note("delete group", group, deleted, None, cause=cause)

    def set_group_config(self, group, changes, *, validate_only=False):
        """Set keys of a group, which needn't exist; None removes one."""
        before = self.group_configs.get(group, {})
        after = settings.validate_group_config(change_config(before, changes))
        if after != before and not validate_only:
            self.group_configs[group] = after
            self.note("group config", group, before, after)

    def expire_offsets(self):
        oldest = self.now() - 60 * self.number("offsets.retention.minutes")
        for group in list(self.groups.values()):
            if group.type == "share" or (group.type == "classic" and group.state == "PreparingRebalance"):
                continue
            pending = self.list_pending_offsets(group.id)
            since_empty = group.type == "classic" and group.protocol_type and not group.members
            for place, commit in list(group.commits.items()):
                since = group.emptied if since_empty else commit.time
                if since <= oldest and not group.subscribes(place[0]) and place not in pending:
                    self.delete_offset(group, place, "expiry")
            if not group.members and not group.offsets and not pending:
                self.delete_group(group.id, "expiry")
