"""Answers about consumer groups and their offsets."""

import struct

from kafka.protocol import admin, consumer

from harness.simulation.kafka.answers.calls import Outcome, Reply, answers
from harness.simulation.kafka.errors import RefusalError
from harness.simulation.kafka.groups import Commit
from sluice.kafka.protocol_messages import ConsumerGroupDescribeRequest, StreamsGroupDescribeRequest

_NO_COMMIT = Commit(-1)


def sort_by_topic(places):
    """Numbers of partitions by their topics."""
    topics = {}
    for name, index in places:
        topics.setdefault(name, []).append(index)
    return topics


def _find_group(call, name, kind):
    call.require("Describe", "Group", name)
    call.require_coordinator(name)
    group = call.kafka.groups.get(name)
    if group is None or group.type != kind:
        raise RefusalError("GROUP_ID_NOT_FOUND", f"Group {name} not found.")
    return group


@answers(admin.ListGroupsRequest)
def list_groups(kafka, request, call):
    call.admit()
    states, types = ({word.lower() for word in words} for words in (request.states_filter, request.types_filter))
    sees_all = call.may("Describe")
    groups = [
        Reply(
            group_id=name,
            protocol_type=group.protocol_type,
            group_state=group.state,
            group_type=group.type if call.version >= 5 else "",
        )
        for name, group in kafka.groups.items()
        if (not states or group.state.lower() in states)
        and (not types or group.type in types)
        and (sees_all or call.may("Describe", "Group", name))
        and kafka.find_coordinator(name) == call.node
    ]
    return Reply(error_code=0, groups=groups)


def _encode_assignment(places):
    topics = sort_by_topic(places)
    data = struct.pack(">hi", 0, len(topics))
    for name, indexes in topics.items():
        data += struct.pack(f">h{len(name)}si{len(indexes)}i", len(name), name.encode(), len(indexes), *indexes)
    return data + struct.pack(">i", -1)


@answers(admin.DescribeGroupsRequest)
def describe_classic_groups(kafka, request, call):
    replies = []
    for name in request.groups:
        with Outcome(group_id=name, error_message=None, group_state="", protocol_type="", members=[]) as reply:
            group = _find_group(call, name, "classic")
            reply.group_state, reply.protocol_type = group.state, group.protocol_type
            reply.members = [
                Reply(
                    member_id=member.id,
                    group_instance_id=member.instance_id,
                    client_id=member.client_id,
                    client_host=member.host,
                    member_metadata=b"",
                    member_assignment=b"" if group.rebalancing else _encode_assignment(member.assigned),
                )
                for member in group.members.values()
            ]
        if reply.error_code == RefusalError("GROUP_ID_NOT_FOUND").code:
            reply.group_state, reply.error_code = "Dead", reply.error_code if call.version >= 6 else 0
        replies.append(reply)
    return Reply(groups=replies)


def describe_newer_groups(request, call, kind):
    """The answer about groups whose assignments the broker makes. It needs permissions on their topics too."""
    replies = []
    for name in request.group_ids:
        with Outcome(group_id=name, error_message=None, group_state="", members=[]) as reply:
            group = _find_group(call, name, kind)
            for topic in {topic for member in group.members.values() for topic, _ in member.assigned}:
                call.require("Describe", "Topic", topic)
            reply.group_state = group.state
            reply.members = [_describe_member(member, kind) for member in group.members.values()]
        replies.append(reply)
    return Reply(groups=replies)


def _describe_member(member, kind):
    topics = [Reply(topic_name=name, partitions=indexes) for name, indexes in sort_by_topic(member.assigned).items()]
    assignment = Reply(topic_partitions=topics)
    return Reply(
        member_id=member.id,
        client_id=member.client_id,
        client_host=member.host,
        subscribed_topic_names=list(member.topics),
        assignment=assignment,
        **({"instance_id": member.instance_id, "target_assignment": assignment} if kind == "consumer" else {}),
    )


@answers(ConsumerGroupDescribeRequest)
def describe_consumer_groups(kafka, request, call):
    return describe_newer_groups(request, call, "consumer")


@answers(StreamsGroupDescribeRequest)
def describe_streams_groups(kafka, request, call):
    """Each topic that the members read is the source of a subtopology of its own."""
    replies = []
    for name in request.group_ids:
        with Outcome(group_id=name, error_message=None, group_state="", topology=None, members=[]) as reply:
            group = _find_group(call, name, "streams")
            topics = sorted({topic for member in group.members.values() for topic in member.topics})
            for topic in topics:
                call.require("Describe", "Topic", topic)
            reply.group_state = group.state
            reply.topology = Reply(epoch=0, subtopologies=[_describe_subtopology(*each) for each in enumerate(topics)])
            reply.members = [_describe_streams_member(member, topics) for member in group.members.values()]
        replies.append(reply)
    return Reply(groups=replies)


def _describe_subtopology(number, topic):
    is_internal = topic.endswith("-repartition")
    return Reply(
        subtopology_id=str(number),
        source_topics=[] if is_internal else [topic],
        repartition_source_topics=[Reply(name=topic)] if is_internal else [],
    )


def _describe_streams_member(member, topics):
    tasks = [
        Reply(subtopology_id=str(topics.index(topic)), partitions=indexes)
        for topic, indexes in sort_by_topic(member.assigned).items()
    ]
    return Reply(
        member_id=member.id,
        instance_id=member.instance_id,
        client_id=member.client_id,
        client_host=member.host,
        assignment=Reply(active_tasks=tasks, standby_tasks=[], warmup_tasks=[]),
    )


@answers(admin.DeleteGroupsRequest, writes=True)
def delete_groups(kafka, request, call):
    replies = []
    for name in request.groups_names:
        with Outcome(group_id=name) as reply:
            call.require("Delete", "Group", name)
            call.require_coordinator(name)
            kafka.delete_group(name)
        replies.append(reply)
    return Reply(results=replies)


@answers(consumer.OffsetFetchRequest)
def fetch_offsets(kafka, request, call):
    if call.version >= 8:
        groups = [_fetch_offsets_of(one.group_id, one.topics, request.require_stable, call) for one in request.groups]
        return Reply(groups=groups, topics=[], error_code=0)
    group = _fetch_offsets_of(request.group_id, request.topics, request.require_stable, call)
    return Reply(groups=[], topics=group.topics, error_code=group.error_code)


def _fetch_offsets_of(name, topics, require_stable, call):
    group = call.kafka.groups.get(name)
    commits = group.commits if group and group.type != "share" else {}
    pending = call.kafka.list_pending_offsets(name) if require_stable else ()

    def describe(topic, index):
        with Outcome(partition_index=index) as reply:
            commit = _NO_COMMIT
            call.require("Describe", "Topic", topic)
            if (topic, index) in pending:
                raise RefusalError("UNSTABLE_OFFSET_COMMIT")
            commit = commits.get((topic, index), _NO_COMMIT)
        reply.committed_offset, reply.metadata, reply.committed_leader_epoch, _ = commit
        return reply

    with Outcome(group_id=name, topics=[]) as reply:
        call.require("Describe", "Group", name)
        call.require_coordinator(name)
        if topics is None:
            wanted = [item for item in sort_by_topic(commits).items() if call.may("Describe", "Topic", item[0])]
        else:
            wanted = [(topic.name, topic.partition_indexes) for topic in topics]
        reply.topics = [Reply(name=t, partitions=[describe(t, index) for index in indexes]) for t, indexes in wanted]
    return reply


def commit_each(request, call, commit):
    """Answer a commit of offsets; ``commit`` stores those of one partition."""

    def store(topic, wanted):
        with Outcome(partition_index=wanted.partition_index) as reply:
            call.require("Read", "Group", request.group_id)
            call.require("Read", "Topic", topic)
            call.require_coordinator(request.group_id)
            at = Commit(wanted.committed_offset, wanted.committed_metadata or "", wanted.committed_leader_epoch)
            commit({(topic, wanted.partition_index): at})
        return reply

    return Reply(
        topics=[Reply(name=t.name, partitions=[store(t.name, p) for p in t.partitions]) for t in request.topics]
    )


@answers(consumer.OffsetCommitRequest, writes=True)
def commit_offsets(kafka, request, call):
    member = request.member_id or None
    return commit_each(request, call, lambda offsets: kafka.commit_offsets(request.group_id, offsets, member=member))


@answers(consumer.OffsetDeleteRequest, writes=True)
def delete_offsets(kafka, request, call):
    call.require("Delete", "Group", request.group_id)
    call.require_coordinator(request.group_id)
    if (group := kafka.groups.get(request.group_id)) is None:
        raise RefusalError("GROUP_ID_NOT_FOUND")

    def delete(topic, index):
        with Outcome(partition_index=index) as reply:
            call.require("Read", "Topic", topic)
            kafka.find_partition(topic, index)
            if group.subscribes(topic):
                raise RefusalError("GROUP_SUBSCRIBED_TO_TOPIC")
            kafka.delete_offset(group, (topic, index), "OffsetDelete")
        return reply

    topics = [
        Reply(name=topic.name, partitions=[delete(topic.name, one.partition_index) for one in topic.partitions])
        for topic in request.topics
    ]
    return Reply(error_code=0, topics=topics)
