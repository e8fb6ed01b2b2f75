"""Answers about brokers, controllers, features and disks."""

from functools import cache

from kafka.protocol import admin
from kafka.protocol.metadata import ApiVersionsRequest, FindCoordinatorRequest

from harness.simulation.kafka.answers.calls import HANDLERS, Outcome, Reply, answers
from harness.simulation.kafka.answers.security import OPERATIONS
from harness.simulation.kafka.errors import RefusalError
from sluice.kafka import protocol_messages

_CLUSTER_OPERATIONS = (
    "Create",
    "Alter",
    "Describe",
    "ClusterAction",
    "DescribeConfigs",
    "AlterConfigs",
    "IdempotentWrite",
)


def list_versions(kafka):
    """The lowest and highest version of each API that the Kafka has."""
    return {
        key: (0, kafka.max_versions.get(api, most)) for key, api, most in _list_apis() if api not in kafka.unsupported
    }


@cache
def _list_apis():
    return [(key, handler.api, handler.request.max_version) for key, handler in HANDLERS.items()]


@answers(ApiVersionsRequest)
def describe_versions(kafka, request, call):
    call.admit()
    return Reply(
        error_code=0,
        api_keys=[Reply(api_key=key, min_version=a, max_version=b) for key, (a, b) in list_versions(kafka).items()],
        supported_features=[Reply(name=n, min_version=0, max_version=v) for n, v in kafka.supported_features.items()],
        finalized_features=[
            Reply(name=name, min_version_level=level, max_version_level=level)
            for name, level in kafka.features.items()
            if level
        ],
    )


@answers(admin.UpdateFeaturesRequest, writes=True)
def update_features(kafka, request, call):
    call.require("Alter")
    for update in request.feature_updates:
        name, level = update.feature, update.max_version_level
        if not kafka.features.get(name, 0) <= level <= kafka.supported_features.get(name, 0):
            raise RefusalError("INVALID_UPDATE_VERSION", f"Invalid update version {level} for feature {name}.")
        if call.writes:
            kafka.note("feature", name, kafka.features.get(name, 0), level)
            kafka.features[name] = level
    return Reply(error_code=0, error_message=None, results=[])


@answers(admin.DescribeClusterRequest)
def describe_cluster(kafka, request, call):
    call.admit()
    allowed = None
    if request.include_cluster_authorized_operations:
        allowed = {OPERATIONS[one] for one in _CLUSTER_OPERATIONS if call.may(one)} if call.may("Describe") else set()
    brokers = [
        Reply(
            broker_id=one.id, host=one.host, port=one.port, rack=one.rack, is_fenced=not kafka.is_shown_serving(one.id)
        )
        for one in kafka.brokers.values()
        if request.include_fenced_brokers or kafka.is_shown_serving(one.id)
    ]
    return Reply(
        error_code=0,
        error_message=None,
        cluster_id=kafka.cluster_id,
        controller_id=call.node,
        brokers=brokers,
        authorized_operations=allowed,
    )


@answers(FindCoordinatorRequest)
def find_coordinators(kafka, request, call):
    transactional, found = request.key_type == 1, []
    for key in request.coordinator_keys if call.version >= 4 else [request.key]:
        with Outcome(key=key, node_id=-1, host="", port=-1, error_message=None) as reply:
            call.require("Describe", "TransactionalId" if transactional else "Group", key)
            broker = kafka.brokers[kafka.find_coordinator(key, transactional=transactional)]
            reply.node_id, reply.host, reply.port = broker.id, broker.host, broker.port
        found.append(reply)
    if call.version >= 4:
        return Reply(coordinators=found)
    del reply.key
    return Reply(coordinators=[], **vars(reply))


@answers(admin.DescribeQuorumRequest)
def describe_quorum(kafka, request, call):
    call.require("Describe")
    now, end = kafka.now_ms(), 1000

    def describe(directories):
        return [
            Reply(
                replica_id=node,
                replica_directory_id=directory,
                log_end_offset=end,
                last_fetch_timestamp=kafka.stopped_controllers.get(node, now),
                last_caught_up_timestamp=kafka.stopped_controllers.get(node, now),
            )
            for node, directory in directories.items()
        ]

    following = {broker.id: kafka.make_directory_id(broker.id) for broker in kafka.list_serving()} | kafka.observers
    partition = Reply(
        partition_index=0,
        error_code=0,
        error_message=None,
        leader_id=kafka.find_active_controller(),
        leader_epoch=1,
        high_watermark=end,
        current_voters=describe(kafka.voters),
        observers=describe({node: directory for node, directory in following.items() if node not in kafka.voters}),
    )
    return Reply(
        error_code=0, error_message=None, topics=[Reply(topic_name="__cluster_metadata", partitions=[partition])]
    )


@answers(protocol_messages.AddRaftVoterRequest, writes=True)
def add_voter(kafka, request, call):
    call.require("Alter")
    if request.voter_id in kafka.voters:
        raise RefusalError("DUPLICATE_VOTER")
    kafka.voters[request.voter_id] = request.voter_directory_id
    kafka.note("voter", request.voter_id, None, request.voter_directory_id)
    return Reply(error_code=0, error_message=None)


@answers(protocol_messages.RemoveRaftVoterRequest, writes=True)
def remove_voter(kafka, request, call):
    call.require("Alter")
    if kafka.voters.get(request.voter_id) != request.voter_directory_id:
        raise RefusalError("VOTER_NOT_FOUND")
    kafka.note("voter", request.voter_id, kafka.voters.pop(request.voter_id), None)
    return Reply(error_code=0, error_message=None)


@answers(protocol_messages.UnregisterBrokerRequest, writes=True)
def unregister_broker(kafka, request, call):
    call.require("Alter")
    if request.broker_id not in kafka.brokers:
        raise RefusalError("BROKER_ID_NOT_REGISTERED")
    kafka.stop_broker(request.broker_id)
    kafka.unregistered_configs[request.broker_id] = kafka.brokers[request.broker_id].config
    kafka.note("broker", request.broker_id, kafka.brokers.pop(request.broker_id), None)
    return Reply(error_code=0, error_message=None)


@answers(protocol_messages.UnregisterControllerRequest, writes=True)
def unregister_controller(kafka, request, call):
    call.require("Alter")
    if request.controller_id not in kafka.observers:
        raise RefusalError("CONTROLLER_ID_NOT_REGISTERED")
    kafka.note("controller", request.controller_id, kafka.observers.pop(request.controller_id), None)
    return Reply(error_code=0, error_message=None)


@answers(admin.DescribeLogDirsRequest)
def describe_log_dirs(kafka, request, call):
    call.require("Describe")
    wanted = request.topics and {(topic.topic, index) for topic in request.topics for index in topic.partitions}
    topics = []
    for name, topic in kafka.topics.items():
        partitions = [
            # The lag is counted from the replica's own high watermark, so it is 0 however far behind the replica is.
            Reply(
                partition_index=one.index,
                partition_size=one.measure_replica(call.node),
                offset_lag=0,
                is_future_key=False,
            )
            for one in topic.partitions
            if call.node in one.replicas and (wanted is None or one.place in wanted)
        ]
        if partitions:
            topics.append(Reply(name=name, partitions=partitions))
    total = kafka.brokers[call.node].disk_bytes
    free = max(0, total - kafka.count_used_bytes(call.node))
    folder = Reply(error_code=0, log_dir="/var/lib/kafka", topics=topics, total_bytes=total, usable_bytes=free)
    return Reply(error_code=0, results=[folder])
