"""The definitions of requests that kafka-python doesn't support, each as a JSON schema and a class of that name."""

import sys
from typing import Final

from kafka.protocol.api_message import ApiMessage

_HERE: Final = sys.modules[__name__]


class ConsumerGroupDescribeRequest(ApiMessage, load_json=_HERE):  # type: ignore[misc,call-arg] # the library ships no types
    """Groups of the newer consumer protocol, with their members (KIP-848)."""


class ConsumerGroupDescribeResponse(ApiMessage, load_json=_HERE):  # type: ignore[misc,call-arg] # the library ships no types
    """The response to `ConsumerGroupDescribeRequest`."""


class BrokerHeartbeatRequest(ApiMessage, load_json=_HERE):  # type: ignore[misc,call-arg] # the library ships no types
    """A broker's periodic message to the active controller; used here to ask for fencing (KIP-631)."""


class BrokerHeartbeatResponse(ApiMessage, load_json=_HERE):  # type: ignore[misc,call-arg] # the library ships no types
    """The response to `BrokerHeartbeatRequest`."""


class EndQuorumEpochRequest(ApiMessage, load_json=_HERE):  # type: ignore[misc,call-arg] # the library ships no types
    """A resigning quorum leader's message to the other controllers, so that they elect a leader at once (KIP-595)."""


class EndQuorumEpochResponse(ApiMessage, load_json=_HERE):  # type: ignore[misc,call-arg] # the library ships no types
    """The response to `EndQuorumEpochRequest`."""


class UnregisterBrokerRequest(ApiMessage, load_json=_HERE):  # type: ignore[misc,call-arg] # the library ships no types
    """Controllers forget a broker that doesn't come back (KIP-500)."""


class UnregisterBrokerResponse(ApiMessage, load_json=_HERE):  # type: ignore[misc,call-arg] # the library ships no types
    """The response to `UnregisterBrokerRequest`."""


class AddRaftVoterRequest(ApiMessage, load_json=_HERE):  # type: ignore[misc,call-arg] # the library ships no types
    """A controller that follows the metadata log gets a vote (KIP-853)."""


class AddRaftVoterResponse(ApiMessage, load_json=_HERE):  # type: ignore[misc,call-arg] # the library ships no types
    """The response to `AddRaftVoterRequest`."""


class RemoveRaftVoterRequest(ApiMessage, load_json=_HERE):  # type: ignore[misc,call-arg] # the library ships no types
    """A controller no longer votes (KIP-853)."""


class RemoveRaftVoterResponse(ApiMessage, load_json=_HERE):  # type: ignore[misc,call-arg] # the library ships no types
    """The response to `RemoveRaftVoterRequest`."""


class UnregisterControllerRequest(ApiMessage, load_json=_HERE):  # type: ignore[misc,call-arg] # the library ships no types
    """Controllers forget one that doesn't come back (KIP-1312)."""


class UnregisterControllerResponse(ApiMessage, load_json=_HERE):  # type: ignore[misc,call-arg] # the library ships no types
    """The response to `UnregisterControllerRequest`."""


class ShareGroupDescribeRequest(ApiMessage, load_json=_HERE):  # type: ignore[misc,call-arg] # the library ships no types
    """Share groups, with their members (KIP-932)."""


class ShareGroupDescribeResponse(ApiMessage, load_json=_HERE):  # type: ignore[misc,call-arg] # the library ships no types
    """The response to `ShareGroupDescribeRequest`."""


class DescribeShareGroupOffsetsRequest(ApiMessage, load_json=_HERE):  # type: ignore[misc,call-arg] # the library ships no types
    """Start offsets of share groups, with their lag (KIP-1226)."""


class DescribeShareGroupOffsetsResponse(ApiMessage, load_json=_HERE):  # type: ignore[misc,call-arg] # the library ships no types
    """The response to `DescribeShareGroupOffsetsRequest`."""


class AlterShareGroupOffsetsRequest(ApiMessage, load_json=_HERE):  # type: ignore[misc,call-arg] # the library ships no types
    """New start offsets of a share group without members (KIP-932)."""


class AlterShareGroupOffsetsResponse(ApiMessage, load_json=_HERE):  # type: ignore[misc,call-arg] # the library ships no types
    """The response to `AlterShareGroupOffsetsRequest`."""


class StreamsGroupDescribeRequest(ApiMessage, load_json=_HERE):  # type: ignore[misc,call-arg] # the library ships no types
    """Groups of the newer protocol of Kafka Streams, with their members and topologies (KIP-1071)."""


class StreamsGroupDescribeResponse(ApiMessage, load_json=_HERE):  # type: ignore[misc,call-arg] # the library ships no types
    """The response to `StreamsGroupDescribeRequest`."""
