"""The cluster itself: brokers, the controllers' quorum, disks, feature levels (KIP-584)."""

import asyncio
from typing import Any, Final

from kafka.protocol.admin import (
    DescribeClusterRequest,
    DescribeLogDirsRequest,
    DescribeLogDirsResponse,
    DescribeQuorumRequest,
    UpdateFeaturesRequest,
)
from kafka.protocol.metadata import ApiVersionsRequest, MetadataRequest

from sluice.kafka.admin.acls_scram_quotas import OPERATIONS
from sluice.kafka.admin.metadata_and_logdirs_decoding import LOG_DIRS_VERSIONS, decode_log_dirs
from sluice.kafka.admin.requests import RequestChannel
from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError, check_error_code, code_name
from sluice.kafka.protocol_messages import (
    AddRaftVoterRequest,
    RemoveRaftVoterRequest,
    UnregisterBrokerRequest,
    UnregisterControllerRequest,
)
from sluice.kafka.settings import CLIENT_ID
from sluice.plan.cluster.upgrade.feature_levels import Feature
from sluice.plan.kafka_types import (
    Broker,
    ClusterDescription,
    LogDir,
    LogDirReplica,
    QuorumDescription,
    QuorumReplica,
    format_kafka_id,
    kafka_uuid,
)

METADATA_TOPIC = "__cluster_metadata"
_CONTROLLER_ID_NOT_REGISTERED: Final = 136
"""Newer than the client library."""
_VOTE_TIMEOUT_MS: Final = 5_000
"""Time that a controller may take to catch up when it is added as a voter."""
_LARGE_RESPONSE_BYTES: Final = 50_000
"""The size of a list of about 2,000 replicas."""
_FEATURE_TIMEOUT_MS: Final = 20_000
_UPGRADE: Final = 1


class ClusterAdmin(RequestChannel):
    """Requests about a cluster's brokers and controllers."""

    async def describe_cluster(self) -> ClusterDescription:
        """Cluster id and brokers, fenced ones included where Kafka tells (KIP-1073, 4.0)."""
        try:
            request = DescribeClusterRequest(include_fenced_brokers=True, include_cluster_authorized_operations=True)
            response = await self.read(request, "cluster")
            check_error_code(response.error_code, "cluster", response.error_message)
        except KafkaRefusedError as error:
            if error.code != "UNSUPPORTED_VERSION":
                raise
            response = await self.read(MetadataRequest(topics=[], allow_auto_topic_creation=False), "cluster")
        allowed = response.authorized_operations
        return ClusterDescription(
            cluster_id=response.cluster_id,
            controller_id=response.controller_id if response.controller_id >= 0 else None,
            brokers=tuple(sorted((_broker(entry) for entry in response.brokers), key=lambda broker: broker.id)),
            may_alter=allowed is None or OPERATIONS["Alter"] in allowed,
            may_alter_configs=allowed is not None and OPERATIONS["AlterConfigs"] in allowed,
            lists_permissions=allowed is not None,
        )

    async def describe_quorum(self) -> QuorumDescription:
        """Voters and observers of the metadata log, with directory ids (KIP-853)."""
        topic = DescribeQuorumRequest.TopicData
        request = DescribeQuorumRequest(
            topics=[topic(topic_name=METADATA_TOPIC, partitions=[topic.PartitionData(partition_index=0)])]
        )
        response = await self.read(request, "controller quorum")
        check_error_code(response.error_code, "controller quorum", response.error_message)
        partition = response.topics[0].partitions[0]
        check_error_code(partition.error_code, "controller quorum", partition.error_message)
        return QuorumDescription(
            leader_id=partition.leader_id,
            leader_epoch=partition.leader_epoch,
            high_watermark=partition.high_watermark,
            voters=tuple(map(_quorum_replica, partition.current_voters)),
            observers=tuple(map(_quorum_replica, partition.observers)),
        )

    async def add_voter(self, controller: int, directory_id: str, endpoint: tuple[str, str, int]) -> None:
        """Add a controller to the quorum's voters; returns when the change is committed.

        Args:
            controller: its node id.
            directory_id: id of its metadata directory, so that a replaced disk gets no vote.
            endpoint: name of the controllers' listener, and its host and port there.

        Raises:
            KafkaRefusedError: it isn't caught up, or the voters are being changed already.
        """
        name, host, port = endpoint
        request = AddRaftVoterRequest(
            timeout_ms=_VOTE_TIMEOUT_MS,
            voter_id=controller,
            voter_directory_id=kafka_uuid(directory_id),
            listeners=[AddRaftVoterRequest.Listener(name=name, host=host, port=port)],
        )
        response = await self.write(request, f"adding controller {controller} to the quorum")
        if response.error_code and code_name(response.error_code) != "DUPLICATE_VOTER":
            check_error_code(
                response.error_code, f"adding controller {controller} to the quorum", response.error_message
            )

    async def remove_voter(self, controller: int, directory_id: str) -> None:
        """Remove a controller from the quorum's voters; if it is the leader, the others elect a new leader.

        Raises:
            KafkaRefusedError: the voters are being changed already.
        """
        request = RemoveRaftVoterRequest(voter_id=controller, voter_directory_id=kafka_uuid(directory_id))
        response = await self.write(request, f"removing controller {controller} from the quorum")
        if response.error_code and code_name(response.error_code) != "VOTER_NOT_FOUND":
            check_error_code(
                response.error_code, f"removing controller {controller} from the quorum", response.error_message
            )

    async def unregister_broker(self, broker: int) -> None:
        """Unregister a broker that has stopped permanently. An unknown broker is no error.

        The request names no epoch: a broker that serves must not be named.

        Raises:
            KafkaRefusedError: Sluice's user lacks the permission.
        """
        response = await self.write(UnregisterBrokerRequest(broker_id=broker), f"unregister broker {broker}")
        if response.error_code and code_name(response.error_code) != "BROKER_ID_NOT_REGISTERED":
            check_error_code(response.error_code, f"unregister broker {broker}", response.error_message)

    async def unregister_controller(self, controller: int) -> None:
        """Unregister a controller that has stopped permanently. An unknown controller is no error.

        A feature level can be raised only if every registered controller supports it (KIP-1312).

        Raises:
            KafkaRefusedError: the metadata version is below 4.4.
        """
        response = await self.write(
            UnregisterControllerRequest(controller_id=controller), f"unregister controller {controller}"
        )
        if response.error_code != _CONTROLLER_ID_NOT_REGISTERED:
            check_error_code(response.error_code, f"unregister controller {controller}", response.error_message)

    async def describe_log_dirs(self) -> list[LogDir]:
        """Log folders of every broker that answers, with their replicas; brokers out of reach are left out."""
        return await self._all_log_dirs(with_replicas=True)

    async def describe_volumes(self) -> list[LogDir]:
        """Like `describe_log_dirs`, but without the replicas, which are costly to list."""
        return await self._all_log_dirs(with_replicas=False)

    async def _all_log_dirs(self, *, with_replicas: bool) -> list[LogDir]:
        brokers = [broker.id for broker in (await self.describe_cluster()).active_brokers]
        decoding = asyncio.Lock()
        answers = await asyncio.gather(
            *(self._log_dirs(broker, with_replicas=with_replicas, decoding=decoding) for broker in brokers),
            return_exceptions=True,
        )
        log_dirs: list[LogDir] = []
        for answer in answers:
            if isinstance(answer, KafkaUnreachableError):
                continue
            if isinstance(answer, BaseException):
                raise answer
            log_dirs.extend(answer)
        return log_dirs

    async def check_log_dirs(self) -> None:
        """Raise Kafka's refusal to describe log folders, without asking for any replica."""
        response = await self.read(DescribeLogDirsRequest(topics=[]), "disks of brokers")
        check_error_code(getattr(response, "error_code", 0) or 0, "disks of brokers")

    async def _log_dirs(self, broker: int, *, with_replicas: bool, decoding: asyncio.Lock) -> list[LogDir]:
        request, what = DescribeLogDirsRequest(topics=None if with_replicas else []), f"disks of broker {broker}"
        body, version = await self.read_body(request, what, node=broker)
        if len(body) >= _LARGE_RESPONSE_BYTES:
            # The responses of all brokers arrive together. Each one is decoded in its own step of the event loop.
            async with decoding:
                await asyncio.sleep(0)
        if version in LOG_DIRS_VERSIONS:
            error_code, folders = decode_log_dirs(body, version, broker)
            check_error_code(error_code, what)
            return folders
        response = DescribeLogDirsResponse.decode(body, version=version)
        check_error_code(getattr(response, "error_code", 0) or 0, what)
        return [_log_dir(broker, directory) for directory in response.results if directory.error_code == 0]

    async def describe_features(self) -> list[Feature]:
        """Every feature that the broker which answers knows, by name; level 0: not in use."""
        request = ApiVersionsRequest(client_software_name=CLIENT_ID, client_software_version="1", min_version=3)
        response = await self.read(request, "feature levels")
        check_error_code(response.error_code, "feature levels")
        levels = {feature.name: feature.max_version_level for feature in response.finalized_features or ()}
        return sorted(
            (
                Feature(feature.name, int(levels.get(feature.name, 0)), int(feature.max_version))
                for feature in response.supported_features or ()
            ),
            key=lambda feature: feature.name,
        )

    async def raise_feature(self, name: str, level: int) -> None:
        """Finalise one feature at a level; Kafka refuses one that a node doesn't support."""
        update = UpdateFeaturesRequest.FeatureUpdateKey(
            feature=name, max_version_level=level, allow_downgrade=False, upgrade_type=_UPGRADE
        )
        request = UpdateFeaturesRequest(timeout_ms=_FEATURE_TIMEOUT_MS, feature_updates=[update], validate_only=False)
        what = f"feature {name}"
        response = await self.write(request, what)
        check_error_code(response.error_code, what, response.error_message)
        for result in response.results or ():
            check_error_code(result.error_code, what, result.error_message)


def _log_dir(broker: int, found: Any) -> LogDir:
    size, free = (getattr(found, name, None) for name in ("total_bytes", "usable_bytes"))
    has_sizes = size is not None and free is not None and size >= 0 and free >= 0
    replicas = tuple(
        LogDirReplica(broker, topic.name, partition.partition_index, partition.partition_size)
        for topic in found.topics
        for partition in topic.partitions
        if not partition.is_future_key
    )
    return LogDir(broker, size if has_sizes else None, free if has_sizes else None, replicas)


def _broker(found: Any) -> Broker:
    # DescribeCluster says broker_id, Metadata node_id.
    broker_id = found.broker_id if hasattr(found, "broker_id") else found.node_id
    return Broker(broker_id, found.host, found.port, found.rack, bool(getattr(found, "is_fenced", False)))


def _quorum_replica(found: Any) -> QuorumReplica:
    return QuorumReplica(
        id=found.replica_id,
        directory_id=format_kafka_id(found.replica_directory_id) if found.replica_directory_id else "",
        log_end_offset=found.log_end_offset,
        last_fetch_ms=found.last_fetch_timestamp,
        last_caught_up_ms=found.last_caught_up_timestamp,
    )
