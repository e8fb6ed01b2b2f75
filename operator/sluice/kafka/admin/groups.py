"""Groups of every protocol: state, members and offsets, many groups at once. Share groups (KIP-932) need Kafka 4.2."""

import asyncio
import struct
from collections import defaultdict
from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import partial
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final

from kafka.protocol.admin import DeleteGroupsRequest, DescribeGroupsRequest, ListGroupsRequest
from kafka.protocol.consumer import OffsetFetchRequest
from kafka.protocol.consumer.metadata import ConsumerProtocolAssignment

from sluice.kafka.admin.group_offsets import (
    OffsetAndMetadata,
    join_metadata,
    offset_commit_request,
    offset_fetch_request,
    split_offsets,
)
from sluice.kafka.admin.requests import ATTEMPT_PAUSE_SECONDS, COORDINATOR_ATTEMPTS, MOVING
from sluice.kafka.admin.topics import TopicAdmin
from sluice.kafka.errors import (
    KafkaError,
    KafkaRefusedError,
    KafkaUnreachableError,
    ResultsByKey,
    check_error_code,
    code_name,
    error_from_code,
)
from sluice.kafka.protocol_messages import (
    AlterShareGroupOffsetsRequest,
    ConsumerGroupDescribeRequest,
    DescribeShareGroupOffsetsRequest,
    ShareGroupDescribeRequest,
    StreamsGroupDescribeRequest,
)
from sluice.plan.group.members import CLASSIC, CONSUMER, AssignedMember, Membership
from sluice.plan.kafka_types import SHARE, STREAMS, GroupDescription, GroupMember, TopicPartition, shared_partition

if TYPE_CHECKING:
    from sluice.plan.group.share_groups import ShareOffset

OFFSETS_TOPIC: Final = "__consumer_offsets"
NO_OFFSET: Final = -1
NEW_TYPES: Final = (CONSUMER, SHARE, STREAMS)
"""Types of groups that DescribeGroups doesn't know: KIP-848, KIP-932, KIP-1071."""

Positions = dict[TopicPartition, OffsetAndMetadata]
_OF_ANOTHER_PROTOCOL: Final = ("GROUP_ID_NOT_FOUND", "UNSUPPORTED_VERSION")
"""Kafka's answers for a group that doesn't exist, or needs another request, or whose protocol is switched off."""
_FIRST_VERSION: Final = b"\0\0"
"""Assignments of all versions begin with the fields of the first."""
ShareOffsets = dict[TopicPartition, "ShareOffset"]


class GroupAdmin(TopicAdmin):
    """Describes groups, reads and sets their committed offsets, deletes them."""

    async def describe_groups(self, groups: Sequence[str]) -> dict[str, GroupDescription]:
        """State and number of members of each group. A group that doesn't exist is ``Dead`` without members.

        For groups of the newer protocols the number is always 0: only their state shows whether they have members.
        """
        return (await self.each_group(groups)).all()

    async def each_group(self, groups: Sequence[str]) -> ResultsByKey[str, GroupDescription]:
        """State and number of members of each group, or the group's own error."""

        async def describe(coordinator: int, names: Sequence[str]) -> ResultsByKey[str, GroupDescription]:
            response = await self.read(DescribeGroupsRequest(groups=list(names)), "groups", node=coordinator)
            answers: ResultsByKey[str, GroupDescription] = ResultsByKey()
            not_classic: list[str] = []
            for group in response.groups:
                name = group.group_id
                error = code_name(group.error_code) if group.error_code else None
                # Since Kafka 4.0, a group of another protocol gets the same response as a group that doesn't exist.
                if error == "GROUP_ID_NOT_FOUND" or (error is None and group.group_state == "Dead"):
                    not_classic.append(name)
                elif error is not None:
                    answers.errors[name] = error_from_code(group.error_code, f"group {name}")
                else:
                    answers.found[name] = GroupDescription(
                        name, group.group_state, group.protocol_type, len(group.members)
                    )
            listed = await self._newer_groups(coordinator) if not_classic else {}
            answers.found |= {name: listed.get(name, GroupDescription(name, "Dead", "", 0)) for name in not_classic}
            return answers

        return await self._at_coordinators(groups, describe)

    async def list_groups(self, *only: str) -> dict[str, str]:
        """Types of the groups that we may see, by their ids. Asking for ``only`` some types needs Kafka 3.8."""
        fields: dict[str, Any] = {"states_filter": [], "types_filter": list(only), "min_version": 5} if only else {}
        types: dict[str, str] = {}
        brokers = await self.broker_ids()
        for _ in range(COORDINATOR_ATTEMPTS):
            reads = (self.read(ListGroupsRequest(**fields), "groups", node=node) for node in brokers)
            for response in await asyncio.gather(*reads):
                check_error_code(response.error_code, "groups")
                for group in response.groups:
                    # Older brokers tell the protocol's type alone: "consumer" for classic groups, too.
                    type_ = getattr(group, "group_type", "") or group.protocol_type or "classic"
                    types[group.group_id] = type_.lower()
            # A broker that has come back meanwhile may have taken groups over, which no other one has listed.
            await self.refresh_brokers()
            asked, brokers = brokers, await self.broker_ids()
            if brokers == asked:
                break
        return types

    async def list_all_groups(self) -> dict[str, str]:
        """Like `list_groups`, but fails if a group could be missing: a broker only lists those that it coordinates."""
        before = await self._list_coordinators()
        await self.refresh_brokers()
        listed = await self.list_groups()
        if any(leader is None for leader, _ in before) or before != await self._list_coordinators():
            raise KafkaUnreachableError(
                f"some consumer groups can't be listed, because a partition of {OFFSETS_TOPIC} has no leader or is"
                " changing its leader. Check that all brokers are running"
            )
        return listed

    async def _list_coordinators(self) -> list[tuple[int | None, int]]:
        topic = (await self.describe_topics([OFFSETS_TOPIC])).get(OFFSETS_TOPIC)
        return [(partition.leader, partition.leader_epoch) for partition in topic.partitions] if topic else []

    async def _newer_groups(self, coordinator: int) -> dict[str, GroupDescription]:
        """Groups at a coordinator that don't use the classic protocol; their ``protocol_type`` is the group's type."""
        if await self.version_of(ListGroupsRequest) < 5:  # Kafka 3.8
            return {}
        request = ListGroupsRequest(states_filter=[], types_filter=list(NEW_TYPES), min_version=5)
        response = await self.read(request, "groups", node=coordinator)
        check_error_code(response.error_code, "groups")
        return {
            group.group_id: GroupDescription(group.group_id, group.group_state, group.group_type.lower(), 0)
            for group in response.groups
        }

    async def group_members(self, group: GroupDescription) -> tuple[GroupMember, ...]:
        """Members of the described group. Empty for share groups, and for streams groups with hidden topics."""
        name = group.group_id
        if group.protocol_type == STREAMS and not group.empty:
            membership = (await self.each_membership([name], STREAMS)).all().get(name)
            members = membership.members if membership else ()
            return tuple(GroupMember(m.member_id, m.client_id, m.host, m.instance_id) for m in members)
        if group.empty or (not group.members and group.protocol_type != CONSUMER):
            return ()
        # Only a classic group's description has a number of members. Any other group here uses the consumer protocol.
        request = (
            DescribeGroupsRequest(groups=[name])
            if group.members
            else ConsumerGroupDescribeRequest(group_ids=[name], include_authorized_operations=False)
        )

        async def describe(coordinator: int, _: Sequence[str]) -> ResultsByKey[str, tuple[GroupMember, ...]]:
            (description,) = (await self.read(request, "groups", node=coordinator)).groups
            if description.error_code and code_name(description.error_code) != "GROUP_ID_NOT_FOUND":  # it has just gone
                check_error_code(description.error_code, f"group {name}")
            field = "group_instance_id" if group.members else "instance_id"
            members = (
                GroupMember(m.member_id, m.client_id, m.client_host, getattr(m, field, None) or None)
                for m in description.members
            )
            return ResultsByKey({name: tuple(members)})

        return (await self._at_coordinators([name], describe)).all()[name]

    async def list_group_offsets(
        self, groups: Mapping[str, Sequence[TopicPartition] | None], *, require_stable: bool = False
    ) -> dict[str, dict[TopicPartition, int]]:
        """Committed offsets of each group, of the named partitions (of all with any for None).

        Partitions without a committed offset are left out. ``require_stable`` fails, retriably, while a transaction's
        commit of an offset is pending (KIP-447).
        """
        return (await self.each_group_offsets(groups, require_stable=require_stable)).all()

    async def each_group_offsets(
        self, groups: Mapping[str, Sequence[TopicPartition] | None], *, require_stable: bool = False
    ) -> ResultsByKey[str, dict[TopicPartition, int]]:
        """Committed offsets of each group in the named partitions (None: in all), or the group's own error."""
        return await self._each_commit(groups, attrgetter("committed_offset"), require_stable=require_stable)

    async def each_group_position(
        self, groups: Mapping[str, Sequence[TopicPartition] | None], *, require_stable: bool = False
    ) -> ResultsByKey[str, Positions]:
        """Committed offsets of each group with their metadata and leader epochs, or the group's own error."""
        return await self._each_commit(groups, _position, require_stable=require_stable)

    async def _each_commit[T](
        self, groups: Mapping[str, Sequence[TopicPartition] | None], read: Callable[[Any], T], *, require_stable: bool
    ) -> ResultsByKey[str, dict[TopicPartition, T]]:
        """The commits of each group; ``read`` takes what is wanted from a partition in Kafka's answer."""

        async def fetch(coordinator: int, names: Sequence[str]) -> ResultsByKey[str, dict[TopicPartition, T]]:
            batched = await self.version_of(OffsetFetchRequest) >= 8  # KIP-709
            answers: ResultsByKey[str, dict[TopicPartition, T]] = ResultsByKey()
            requests = [names] if batched else [[name] for name in names]
            for chunk in requests:
                wanted = {name: groups[name] for name in chunk}
                request = offset_fetch_request(wanted, require_stable=require_stable, batched=batched)
                response = await self.read(request, "committed offsets", node=coordinator)
                for name, group in _split_by_group(response, chunk, batched=batched):
                    try:
                        answers.found[name] = _commits(group, name, read)
                    except KafkaError as error:
                        answers.errors[name] = error
            return answers

        return await self._at_coordinators(list(groups), fetch)

    async def alter_group_offsets(
        self, group: str, offsets: Mapping[TopicPartition, int], metadata: Mapping[TopicPartition, str] | None = None
    ) -> None:
        """Commit offsets for a group that has no members, in their order; many are committed in parts.

        Kafka replaces each offset's metadata too, so an offset without ``metadata`` has none afterwards.

        Raises:
            KafkaRefusedError: the group has members (code ``UNKNOWN_MEMBER_ID``), or we may not commit for it.
        """
        for part in split_offsets(join_metadata(offsets, metadata or {})):
            await self._commit(group, part)

    async def delete_group(self, group: str) -> None:
        """Delete a group with its offsets, if it exists.

        Raises:
            KafkaRefusedError: the group has members (code ``NON_EMPTY_GROUP``), or we may not delete it.
        """

        async def delete(coordinator: int, _: Sequence[str]) -> ResultsByKey[str, None]:
            response = await self.write(DeleteGroupsRequest(groups_names=[group]), f"group {group}", node=coordinator)
            for result in response.results:
                if result.error_code and code_name(result.error_code) != "GROUP_ID_NOT_FOUND":
                    check_error_code(result.error_code, f"deleting group {group}")
            return ResultsByKey({group: None})

        (await self._at_coordinators([group], delete)).all()

    async def _commit(self, group: str, offsets: Mapping[TopicPartition, OffsetAndMetadata]) -> None:
        request = offset_commit_request(group, offsets)

        async def commit(coordinator: int, names: Sequence[str]) -> ResultsByKey[str, None]:
            response = await self.write(request, f"offsets of group {group}", node=coordinator)
            for answered in response.topics:
                for partition in answered.partitions:
                    what = f"offset of group {group} in {answered.name}-{partition.partition_index}"
                    check_error_code(partition.error_code, what)
            return ResultsByKey({group: None})

        (await self._at_coordinators([group], commit)).all()

    async def _at_coordinators[T](
        self, groups: Sequence[str], call: Callable[[int, Sequence[str]], Awaitable[ResultsByKey[str, T]]]
    ) -> ResultsByKey[str, T]:
        """Run ``call`` with each coordinator's id and its groups, concurrently, and combine the results.

        A group whose coordinator is unreachable is tried once more. Further attempts are only made while Kafka reports
        that the coordinator is moving.
        """
        answers = await self._ask_coordinators(groups, call)
        for attempt in range(1, COORDINATOR_ATTEMPTS):
            unreachable = {g: e.code for g, e in answers.errors.items() if isinstance(e, KafkaUnreachableError)}
            again = [group for group, code in unreachable.items() if attempt == 1 or code in MOVING]
            if not again:
                break
            self.forget_coordinators(again)
            for group in again:
                del answers.errors[group]
            await asyncio.sleep(ATTEMPT_PAUSE_SECONDS * (attempt - 1))
            answers.add(await self._ask_coordinators(again, call))
        return answers

    async def _ask_coordinators[T](
        self, groups: Sequence[str], call: Callable[[int, Sequence[str]], Awaitable[ResultsByKey[str, T]]]
    ) -> ResultsByKey[str, T]:
        coordinators = await self.each_coordinator(groups)
        answers: ResultsByKey[str, T] = ResultsByKey(errors=dict(coordinators.errors))
        by_coordinator: dict[int, list[str]] = defaultdict(list)
        for group, coordinator in coordinators.found.items():
            by_coordinator[coordinator].append(group)

        async def ask(coordinator: int, names: Sequence[str]) -> ResultsByKey[str, T]:
            try:
                return await call(coordinator, names)
            except KafkaError as error:
                return ResultsByKey(errors=dict.fromkeys(names, error))

        for answered in await asyncio.gather(*(ask(node, names) for node, names in by_coordinator.items())):
            answers.add(answered)
        return answers

    async def each_membership(self, groups: Sequence[str], protocol: str) -> ResultsByKey[str, Membership]:
        """State and members of the groups that use ``protocol``: ``classic``, ``consumer``, or else any other.

        Groups of other protocols than the requested one are left out, as are those that don't exist.
        """
        if protocol == CONSUMER and not await self._supports(ConsumerGroupDescribeRequest):
            return ResultsByKey()
        if protocol in (CLASSIC, CONSUMER):
            return await self._at_coordinators(groups, partial(self._describe_memberships, protocol))
        return await self._at_coordinators(groups, self._list_memberships)

    async def _supports(self, request: type[Any]) -> bool:
        try:
            await self.version_of(request)
        except KafkaRefusedError:
            return False
        return True

    async def _describe_memberships(
        self, protocol: str, coordinator: int, names: Sequence[str]
    ) -> ResultsByKey[str, Membership]:
        """Describe those of a coordinator's groups that use the ``protocol``, which is ``classic`` or ``consumer``."""
        request = (
            DescribeGroupsRequest(groups=list(names))
            if protocol == CLASSIC
            else ConsumerGroupDescribeRequest(group_ids=list(names), include_authorized_operations=False)
        )
        answers: ResultsByKey[str, Membership] = ResultsByKey()
        for group in (await self.read(request, "groups", node=coordinator)).groups:
            if group.error_code and code_name(group.error_code) not in _OF_ANOTHER_PROTOCOL:
                answers.errors[group.group_id] = error_from_code(group.error_code, f"group {group.group_id}")
            elif not group.error_code and group.group_state != "Dead":
                members = _classic_members(group) if protocol == CLASSIC else _consumer_members(group)
                answers.found[group.group_id] = Membership(group.group_state, protocol, members)
        return answers

    async def _list_memberships(self, coordinator: int, names: Sequence[str]) -> ResultsByKey[str, Membership]:
        listed = await self._newer_groups(coordinator)
        groups = [listed[name] for name in names if name in listed and listed[name].protocol_type != CONSUMER]
        memberships = {group.group_id: Membership(group.state, group.protocol_type) for group in groups}
        shared = [group.group_id for group in groups if group.protocol_type == SHARE]
        streams = [group.group_id for group in groups if group.protocol_type == STREAMS and not group.empty]
        memberships |= await self._share_members(coordinator, shared)
        memberships |= await self._streams_members(coordinator, streams)
        return ResultsByKey(memberships)

    async def _streams_members(self, coordinator: int, names: Sequence[str]) -> dict[str, Membership]:
        """Members of a coordinator's streams groups. A group is left out if permissions on its topics are missing."""
        if not names or not await self._supports(StreamsGroupDescribeRequest):
            return {}
        request = StreamsGroupDescribeRequest(group_ids=list(names), include_authorized_operations=False)
        return {
            group.group_id: Membership(group.group_state, STREAMS, _list_streams_members(group))
            for group in (await self.read(request, "streams groups", node=coordinator)).groups
            if not group.error_code
        }

    async def _share_members(self, coordinator: int, names: Sequence[str]) -> dict[str, Membership]:
        """Members of a coordinator's share groups. A group is left out if permissions on its topics are missing."""
        if not names or not await self._supports(ShareGroupDescribeRequest):  # Kafka 4.0 has only a preview
            return {}
        request = ShareGroupDescribeRequest(group_ids=list(names), include_authorized_operations=False)
        return {
            group.group_id: Membership(group.group_state, SHARE, tuple(map(_share_member, group.members)))
            for group in (await self.read(request, "share groups", node=coordinator)).groups
            if not group.error_code
        }

    async def each_share_offsets(self, groups: Sequence[str]) -> ResultsByKey[str, ShareOffsets]:
        """Start offset and lag of each group, in the partitions in which it has a start offset."""
        group_type = DescribeShareGroupOffsetsRequest.Group

        async def describe(coordinator: int, names: Sequence[str]) -> ResultsByKey[str, ShareOffsets]:
            request = DescribeShareGroupOffsetsRequest(
                groups=[group_type(group_id=name, topics=None) for name in names]
            )
            answers: ResultsByKey[str, ShareOffsets] = ResultsByKey()
            for group in (await self.read(request, "offsets of share groups", node=coordinator)).groups:
                try:
                    answers.found[group.group_id] = _share_offsets(group)
                except KafkaError as error:
                    answers.errors[group.group_id] = error
            return answers

        return await self._at_coordinators(groups, describe)

    async def alter_share_offsets(self, group: str, offsets: Mapping[TopicPartition, int]) -> None:
        """Set start offsets of a share group without members; Kafka creates the group if it doesn't exist.

        Raises:
            KafkaRefusedError: the group has members (code ``NON_EMPTY_GROUP``), or we may not change it.
        """
        topic_type = AlterShareGroupOffsetsRequest.Topic
        by_topic: dict[str, list[Any]] = defaultdict(list)
        for (name, partition), offset in offsets.items():
            by_topic[name].append(topic_type.Partition(partition_index=partition, start_offset=offset))
        topics = [topic_type(topic_name=name, partitions=partitions) for name, partitions in by_topic.items()]
        request, what = AlterShareGroupOffsetsRequest(group_id=group, topics=topics), f"offsets of share group {group}"

        async def alter(coordinator: int, _: Sequence[str]) -> ResultsByKey[str, None]:
            response = await self.write(request, what, node=coordinator)
            check_error_code(response.error_code, what, response.error_message)
            for topic in response.responses:
                for partition in topic.partitions:
                    check_error_code(partition.error_code, f"{what} in {topic.topic_name}", partition.error_message)
            return ResultsByKey({group: None})

        (await self._at_coordinators([group], alter)).all()


def _commits[T](group: Any, name: str, read: Callable[[Any], T]) -> dict[TopicPartition, T]:
    """Apply ``read`` to each committed offset in a group's OffsetFetch response. Skip a missing group or topic."""
    if group.error_code and code_name(group.error_code) == "GROUP_ID_NOT_FOUND":
        return {}
    check_error_code(group.error_code, f"committed offsets of group {name}")
    commits: dict[TopicPartition, T] = {}
    for topic in group.topics:
        for partition in topic.partitions:
            if partition.error_code:
                if code_name(partition.error_code) != "UNKNOWN_TOPIC_OR_PARTITION":
                    raise error_from_code(partition.error_code, f"committed offset of group {name} in {topic.name}")
            elif partition.committed_offset != NO_OFFSET:
                commits[shared_partition(topic.name, partition.partition_index)] = read(partition)
    return commits


def _position(partition: Any) -> OffsetAndMetadata:
    return OffsetAndMetadata(partition.committed_offset, partition.metadata or "", partition.committed_leader_epoch)


def _classic_members(group: Any) -> tuple[AssignedMember, ...]:
    consumes = group.protocol_type == CONSUMER  # Kafka Connect and others have assignments in formats of their own
    return tuple(
        AssignedMember(
            member.member_id,
            member.client_id,
            member.client_host,
            getattr(member, "group_instance_id", None) or None,
            parse_assignment(member.member_assignment) if consumes else (),
        )
        for member in group.members
    )


def _consumer_members(group: Any) -> tuple[AssignedMember, ...]:
    members = []
    for member in group.members:
        partitions: list[TopicPartition] = []
        for topic in member.assignment.topic_partitions:
            partitions += [shared_partition(topic.topic_name, number) for number in topic.partitions]
        members.append(_make_member(member, partitions))
    return tuple(members)


def _split_by_group(response: Any, names: Sequence[str], *, batched: bool) -> list[tuple[str, Any]]:
    """Each group's name with its part of an OffsetFetch response. An unbatched response is about a single group."""
    if batched:
        return [(group.group_id, group) for group in response.groups]
    return [(names[0], response)]


def _make_member(member: Any, partitions: Sequence[TopicPartition]) -> AssignedMember:
    instance_id = member.instance_id or None
    return AssignedMember(member.member_id, member.client_id, member.client_host, instance_id, tuple(partitions))


def _list_streams_members(group: Any) -> tuple[AssignedMember, ...]:
    """Kafka assigns tasks. A task reads the partition of its number from each source topic of its subtopology."""
    sources = _list_source_topics(group.topology)
    members = []
    for member in group.members:
        partitions: list[TopicPartition] = []
        for tasks in member.assignment.active_tasks:
            for topic in sources.get(tasks.subtopology_id, ()):
                partitions += [shared_partition(topic, number) for number in tasks.partitions]
        members.append(_make_member(member, partitions))
    return tuple(members)


def _list_source_topics(topology: Any) -> dict[str, list[str]]:
    """The topics that each subtopology reads, including its repartition topics."""
    if topology is None or not topology.subtopologies:
        return {}
    sources = {}
    for subtopology in topology.subtopologies:
        repartition_topics = [topic.name for topic in subtopology.repartition_source_topics]
        sources[subtopology.subtopology_id] = [*subtopology.source_topics, *repartition_topics]
    return sources


def parse_assignment(assignment: bytes | None) -> tuple[TopicPartition, ...]:
    """Partitions in a classic member's assignment; empty if it is malformed, since Kafka doesn't validate it."""
    if not assignment:
        return ()
    try:
        decoded = ConsumerProtocolAssignment.decode(_FIRST_VERSION + bytes(assignment[2:]))
        return tuple(shared_partition(topic, number) for topic, number in decoded.partitions() if topic)
    except ValueError, TypeError, IndexError, struct.error:
        return ()


def _share_member(member: Any) -> AssignedMember:
    assigned = member.assignment.topic_partitions
    places = sorted(TopicPartition(topic.topic_name, number) for topic in assigned for number in topic.partitions)
    return AssignedMember(member.member_id, member.client_id, member.client_host, partitions=tuple(places))


def _share_offsets(group: Any) -> ShareOffsets:
    from sluice.plan.group.share_groups import ShareOffset  # late: it loads all kinds' models, which workers do without

    what = f"offsets of share group {group.group_id}"
    if group.error_code and code_name(group.error_code) == "GROUP_ID_NOT_FOUND":
        return {}
    check_error_code(group.error_code, what, group.error_message)
    offsets: ShareOffsets = {}
    for topic in group.topics:
        for partition in topic.partitions:
            check_error_code(partition.error_code, f"{what} in {topic.topic_name}", partition.error_message)
            if partition.start_offset != NO_OFFSET:
                place = TopicPartition(topic.topic_name, partition.partition_index)
                offsets[place] = ShareOffset(partition.start_offset, partition.lag if partition.lag >= 0 else None)
    return offsets
