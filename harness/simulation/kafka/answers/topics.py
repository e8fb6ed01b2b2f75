"""Answers about topics and their replicas."""

from kafka.protocol import admin
from kafka.protocol.metadata import MetadataRequest

from harness.simulation.kafka.answers.calls import Outcome, Reply, answers
from harness.simulation.kafka.errors import CODES, RefusalError
from harness.simulation.kafka.topics import INTERNAL_TOPICS, is_valid_name


def _describe_partition(partition):
    kafka = partition.topic.kafka
    partition = kafka.find_shown_partition(partition)
    leader, is_offline = partition.leader, partition.place in kafka.offline
    return Reply(
        error_code=CODES["LEADER_NOT_AVAILABLE"] if leader is None else 0,
        partition_index=partition.index,
        leader_id=-1 if leader is None else leader,
        leader_epoch=partition.leader_epoch,
        replica_nodes=list(partition.replicas),
        isr_nodes=[] if leader is None else list(partition.isr),
        offline_replicas=[node for node in partition.replicas if is_offline or not kafka.is_shown_serving(node)],
    )


def _describe_topic(kafka, name, call):
    with Outcome(name=name, topic_id=None, is_internal=False, partitions=[]) as reply:
        call.require("Describe", "Topic", name)
        if name not in kafka.topics and not is_valid_name(name):
            raise RefusalError("INVALID_TOPIC")
        if name in kafka.hidden_topics:
            raise RefusalError("UNKNOWN_TOPIC_OR_PARTITION")
        topic = kafka.find_topic(name)
        reply.topic_id, reply.is_internal = topic.uuid, name in INTERNAL_TOPICS
        reply.partitions = [_describe_partition(partition) for partition in topic.partitions]
    return reply


@answers(MetadataRequest)
def describe_metadata(kafka, request, call):
    if request.topics is None:
        names = [
            name for name in kafka.topics if name not in kafka.hidden_topics and call.may("Describe", "Topic", name)
        ]
    else:
        names = dict.fromkeys(topic.name for topic in request.topics)
    serving = [broker for broker in kafka.brokers.values() if kafka.is_shown_serving(broker.id)]
    return Reply(
        brokers=[Reply(node_id=one.id, host=one.host, port=one.port, rack=one.rack) for one in serving],
        cluster_id=kafka.cluster_id,
        controller_id=call.node,
        topics=[_describe_topic(kafka, name, call) for name in names],
        authorized_operations=None,
        error_code=0,
    )


@answers(admin.DescribeTopicPartitionsRequest)
def describe_partitions(kafka, request, call):
    topics = [_describe_topic(kafka, topic.name, call) for topic in request.topics]
    for topic in topics:
        for partition in topic.partitions:
            shown = kafka.find_shown_partition(kafka.find_partition(topic.name, partition.partition_index))
            partition.eligible_leader_replicas = sorted(shown.eligible)
            partition.last_known_elr = [shown.last_leader] if shown.elected is None else []
    return Reply(topics=topics, next_cursor=None)


@answers(admin.CreateTopicsRequest, writes=True)
def create_topics(kafka, request, call):
    replies = []
    for new in request.topics:
        with Outcome(name=new.name, topic_id=None, error_message=None) as reply:
            call.admit()
            if not call.may("Create"):
                call.require("Create", "Topic", new.name)
            if new.name not in kafka.topics:
                call.admit_settings(new.configs)
            topic = kafka.create_topic(
                new.name,
                new.num_partitions,
                {config.name: config.value for config in new.configs},
                replicas=new.replication_factor,
                placements=[one.broker_ids for one in sorted(new.assignments, key=lambda one: one.partition_index)],
                validate_only=request.validate_only,
            )
            reply.topic_id = topic and topic.uuid
        replies.append(reply)
    return Reply(topics=replies)


@answers(admin.CreatePartitionsRequest, writes=True)
def create_partitions(kafka, request, call):
    replies = []
    for topic in request.topics:
        with Outcome(name=topic.name, error_message=None) as reply:
            call.require("Alter", "Topic", topic.name)
            placements = [one.broker_ids for one in topic.assignments or ()]
            kafka.add_partitions(topic.name, topic.count, placements=placements, validate_only=request.validate_only)
        replies.append(reply)
    return Reply(results=replies)


@answers(admin.DeleteTopicsRequest, writes=True)
def delete_topics(kafka, request, call):
    replies = []
    wanted = [(one.name, one.topic_id) for one in request.topics] or [(name, None) for name in request.topic_names]
    for name, topic_id in wanted:
        with Outcome(name=name, topic_id=topic_id, error_message=None) as reply:
            call.admit()
            if kafka.setting("delete.topic.enable") != "true":
                raise RefusalError("TOPIC_DELETION_DISABLED")
            found = kafka.find_topic_by_id(topic_id).name if name is None else name
            if not call.may("Delete"):
                call.require("Describe", "Topic", found)
                reply.name = kafka.find_topic(found).name
                call.require("Delete", "Topic", found)
            reply.name = found
            kafka.delete_topic(found)
        replies.append(reply)
    return Reply(responses=replies)


@answers(admin.AlterPartitionReassignmentsRequest, writes=True)
def reassign_partitions(kafka, request, call):
    call.require("Alter")

    def reassign(name, wanted):
        with Outcome(partition_index=wanted.partition_index, error_message=None) as reply:
            partition = kafka.find_partition(name, wanted.partition_index)
            copies = len(partition.replicas) - len(partition.moving[0] if partition.moving else ())
            if wanted.replicas is None:
                kafka.cancel_reassignment(name, partition.index)
            elif not request.allow_replication_factor_change and len(wanted.replicas) != copies:
                raise RefusalError("INVALID_REPLICATION_FACTOR")
            else:
                kafka.reassign(name, partition.index, wanted.replicas)
        return reply

    topics = [Reply(name=t.name, partitions=[reassign(t.name, one) for one in t.partitions]) for t in request.topics]
    return Reply(error_code=0, error_message=None, responses=topics)


@answers(admin.ListPartitionReassignmentsRequest)
def list_reassignments(kafka, request, call):
    call.require("Describe")

    def describe(one):
        adding, removing = one.moving
        return Reply(
            partition_index=one.index, replicas=one.replicas, adding_replicas=adding, removing_replicas=removing
        )

    moving = {name: [describe(one) for one in topic.partitions if one.moving] for name, topic in kafka.topics.items()}
    topics = [Reply(name=name, partitions=partitions) for name, partitions in moving.items() if partitions]
    return Reply(error_code=0, error_message=None, topics=topics)


@answers(admin.ElectLeadersRequest, writes=True)
def elect_leaders(kafka, request, call):
    call.require("Alter")

    def elect(name, index):
        with Outcome(partition_id=index, error_message=None) as reply:
            partition = kafka.find_partition(name, index)
            kafka.elect(partition, preferred=request.election_type == 0)
            if request.election_type == 1:
                kafka.elect_any_replica(partition)
        return reply

    results = [
        Reply(topic=topic.topic, partition_result=[elect(topic.topic, index) for index in topic.partitions])
        for topic in request.topic_partitions
    ]
    return Reply(error_code=0, replica_election_results=results)
