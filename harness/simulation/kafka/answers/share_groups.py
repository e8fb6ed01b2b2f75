"""Answers about share groups. A group's ``offsets`` are its start offsets, and all records behind them are its lag."""

from harness.simulation.kafka.answers.calls import Outcome, Reply, answers
from harness.simulation.kafka.answers.groups import describe_newer_groups, sort_by_topic
from harness.simulation.kafka.errors import RefusalError
from harness.simulation.kafka.groups import Commit, Group
from sluice.kafka import protocol_messages


@answers(protocol_messages.ShareGroupDescribeRequest)
def describe_share_groups(kafka, request, call):
    return describe_newer_groups(request, call, "share")


@answers(protocol_messages.DescribeShareGroupOffsetsRequest)
def describe_start_offsets(kafka, request, call):
    def describe(offsets, topic, index):
        start = offsets[topic, index]
        lag = max(0, kafka.find_partition(topic, index).end - start)
        return Reply(partition_index=index, start_offset=start, lag=lag, error_code=0, error_message=None)

    replies = []
    for wanted in request.groups:
        with Outcome(group_id=wanted.group_id, topics=[], error_message=None) as reply:
            call.require("Describe", "Group", wanted.group_id)
            call.require_coordinator(wanted.group_id)
            group = kafka.groups.get(wanted.group_id)
            offsets = group.offsets if group and group.type == "share" else {}
            reply.topics = [
                Reply(topic_name=topic, partitions=[describe(offsets, topic, index) for index in indexes])
                for topic, indexes in sort_by_topic(offsets).items()
                if call.may("Describe", "Topic", topic)
            ]
        replies.append(reply)
    return Reply(groups=replies)


@answers(protocol_messages.AlterShareGroupOffsetsRequest, writes=True)
def alter_start_offsets(kafka, request, call):
    name = request.group_id
    call.require("Read", "Group", name)
    call.require_coordinator(name)
    group = kafka.groups.setdefault(name, Group(name, "share", "share"))
    if group.type != "share":
        raise RefusalError("GROUP_ID_NOT_FOUND", f"Group {name} is not a share group.")
    if group.members:
        raise RefusalError("NON_EMPTY_GROUP")

    def alter(topic, wanted):
        with Outcome(partition_index=wanted.partition_index, error_message=None) as reply:
            call.require("Read", "Topic", topic)
            kafka.store_offsets(
                group, {kafka.find_partition(topic, wanted.partition_index).place: Commit(wanted.start_offset)}
            )
        return reply

    topics = [
        Reply(topic_name=topic.topic_name, partitions=[alter(topic.topic_name, one) for one in topic.partitions])
        for topic in request.topics
    ]
    return Reply(error_code=0, error_message=None, responses=topics)
