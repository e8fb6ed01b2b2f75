"""Requests that the library doesn't know are encoded and decoded by it all the same."""

import struct

from sluice.kafka.protocol_messages import (
    BrokerHeartbeatRequest,
    ConsumerGroupDescribeRequest,
    ConsumerGroupDescribeResponse,
    EndQuorumEpochRequest,
)


def test_a_request_is_as_the_protocol_has_it() -> None:
    request = ConsumerGroupDescribeRequest(group_ids=["g"], include_authorized_operations=False, version=0)
    assert (request.API_KEY, bytes(request.encode())) == (69, b"\x02\x02g\x00\x00")


def test_members_are_read_from_an_answer() -> None:
    nothing = b"\x01\x00"  # no partitions, no tagged fields
    member = (
        b"\x02m"
        + b"\x00"
        + b"\x00"
        + b"\x00\x00\x00\x05"
        + b"\x04app"
        + b"\x03/1"
        + b"\x01"
        + b"\x00"
        + nothing
        + nothing
    )
    group = (
        b"\x00\x00"
        + b"\x00"
        + b"\x02g"
        + b"\x07Stable"
        + b"\x00\x00\x00\x01" * 2
        + b"\x02u"
        + b"\x02"
        + member
        + b"\x00"
    )
    answer = b"\x00\x00\x00\x00" + b"\x02" + group + b"\x80\x00\x00\x00" + b"\x00" + b"\x00"
    (found,) = ConsumerGroupDescribeResponse.decode(answer, version=0).groups
    assert (found.group_id, found.group_state, found.error_code) == ("g", "Stable", 0)
    assert [(m.member_id, m.client_id, m.client_host, m.member_epoch) for m in found.members] == [("m", "app", "/1", 5)]


def test_a_fencing_request_is_as_controllers_read_it() -> None:
    fenced = BrokerHeartbeatRequest(
        broker_id=7, broker_epoch=42, current_metadata_offset=42, want_fence=True, want_shut_down=False, version=0
    )
    assert bytes(fenced.encode()) == struct.pack(">iqq??b", 7, 42, 42, True, False, 0)
    topic = EndQuorumEpochRequest.TopicData
    partition = topic.PartitionData(partition_index=0, leader_id=7, leader_epoch=5, preferred_successors=[])
    resigned = EndQuorumEpochRequest(topics=[topic(topic_name="t", partitions=[partition])], version=0)
    assert bytes(resigned.encode()) == struct.pack(">hihciiiii", -1, 1, 1, b"t", 1, 0, 7, 5, 0)
