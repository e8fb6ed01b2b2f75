"""The members of a streams group, from a recorded response of Kafka 4.4.0 about an application with two threads."""

import base64

from sluice.kafka.admin.groups import _list_streams_members
from sluice.kafka.protocol_messages import StreamsGroupDescribeResponse

HEADER_BYTES = 5
RESPONSE = base64.b64decode(
    "AAAAPwAAAAAAAgAAAAthcHBzdHJlYW1zB1N0YWJsZQAAAAQAAAAEAQAAAAADAjACA2luAh1hcHBzdHJlYW1zLWJ5a2V5LXJlcGFydGl0aW9uAQEA"
    "AjEBAQIXYXBwc3RyZWFtcy1uLWNoYW5nZWxvZwAAAAL//wMPY2xlYW51cC5wb2xpY3kIY29tcGFjdAAXbWVzc2FnZS50aW1lc3RhbXAudHlwZQtD"
    "cmVhdGVUaW1lAAACHWFwcHN0cmVhbXMtYnlrZXktcmVwYXJ0aXRpb24AAAAC//8FD2NsZWFudXAucG9saWN5B2RlbGV0ZQAXbWVzc2FnZS50aW1l"
    "c3RhbXAudHlwZQtDcmVhdGVUaW1lAA1yZXRlbnRpb24ubXMDLTEADnNlZ21lbnQuYnl0ZXMJNTI0Mjg4MDAAAAAAAxdsaE15NFdBV1FiYTVUOThU"
    "MkY2NlNBAAAABAAASGFwcHN0cmVhbXMtZjE1NGMyMGYtZTQzNS00NDhmLWE3NDEtODY0MDA5ZDZmNmQ3LVN0cmVhbVRocmVhZC0yLWNvbnN1bWVy"
    "Cy8xMjcuMC4wLjEAAAAAJWYxNTRjMjBmLWU0MzUtNDQ4Zi1hNzQxLTg2NDAwOWQ2ZjZkNwEKbG9jYWxob3N0nEAAAQEBAwIwAgAAAAAAAjECAAAA"
    "AAABAQADAjACAAAAAAACMQIAAAAAAAEBAAAAF3RrU1ZlZU53Uk55cUxfV2RjQ2FfQXcAAAAEAABIYXBwc3RyZWFtcy1mMTU0YzIwZi1lNDM1LTQ0"
    "OGYtYTc0MS04NjQwMDlkNmY2ZDctU3RyZWFtVGhyZWFkLTEtY29uc3VtZXILLzEyNy4wLjAuMQAAAAAlZjE1NGMyMGYtZTQzNS00NDhmLWE3NDEt"
    "ODY0MDA5ZDZmNmQ3AQpsb2NhbGhvc3ScQAABAQEDAjACAAAAAQACMQIAAAABAAEBAAMCMAIAAAABAAIxAgAAAAEAAQEAAACAAAAAAAA="
)


def test_each_thread_has_the_input_and_repartition_partitions_of_its_tasks():
    (group,) = StreamsGroupDescribeResponse.decode(RESPONSE[HEADER_BYTES:], version=0).groups
    assert (group.group_id, group.group_state) == ("appstreams", "Stable")
    assert [(member.host, member.partitions) for member in _list_streams_members(group)] == [
        ("/127.0.0.1", (("in", number), ("appstreams-bykey-repartition", number))) for number in (0, 1)
    ]
