"""One request of each type that brokers forward to the active controller, and whether it is answered."""

import asyncio

from harness.servers.kafka import kafka_uuid
from sluice.kafka.errors import KafkaError
from sluice.plan.kafka_types import AclBinding, NewTopic, TopicPartition

_NOWHERE = TopicPartition("missing", 0)
_ACL = AclBinding("Topic", "missing", "Literal", "User:nobody", "*", "Read", "Allow")


def _list_requests(controller_port):
    """None of them changes anything: a broker still delivers one that has timed out if the quorum returns soon."""
    return {
        "AddRaftVoter": lambda admin: admin.add_voter(0, kafka_uuid(), ("CONTROLLER", "127.0.0.1", controller_port)),
        "AlterClientQuotas": lambda admin: admin.alter_user_quotas("nobody", {"producer_byte_rate": None}),
        "AlterPartitionReassignments": lambda admin: admin.reassign({_NOWHERE: None}),
        "AlterUserScramCredentials": lambda admin: admin.delete_scram("nobody", ["SCRAM-SHA-512"]),
        "CreateAcls": lambda admin: admin.create_acls([_ACL]),
        "CreatePartitions": lambda admin: admin.create_partitions({"missing": 2}),
        "CreateTopics": lambda admin: admin.create_topics([NewTopic("missing", 1, 1)], validate_only=True),
        "DeleteAcls": lambda admin: admin.delete_acls([_ACL]),
        "DeleteTopics": lambda admin: admin.delete_topics(["missing"]),
        "DescribeQuorum": lambda admin: admin.describe_quorum(),
        "ElectLeaders": lambda admin: admin.elect_preferred([_NOWHERE]),
        "IncrementalAlterConfigs": lambda admin: admin.alter_topic_configs({"missing": {"retention.ms": "1"}}),
        "ListPartitionReassignments": lambda admin: admin.list_reassignments(),
        "RemoveRaftVoter": lambda admin: admin.remove_voter(9, kafka_uuid()),
        "UnregisterBroker": lambda admin: admin.unregister_broker(9),
        "UnregisterController": lambda admin: admin.unregister_controller(9),
        "UpdateFeatures": lambda admin: admin.raise_feature("group.version", 1),
    }


async def list_unanswered(clients, controller_port, seconds):
    """The types of requests that time out. The double says so at once, while a real broker keeps waiting.

    ``controller_port`` is that of node 0, which has to be a voter.
    """

    async def times_out(request):
        admin = clients.make_admin(clients.admin.settings)  # a broker answers a connection's requests in order
        try:
            async with asyncio.timeout(seconds):
                answer = await request(admin)
        except TimeoutError:
            return True
        except KafkaError as error:
            answer = {None: error}
        finally:
            await admin.close()
        errors = answer.values() if isinstance(answer, dict) else ()
        return any(isinstance(error, KafkaError) and error.code == "REQUEST_TIMED_OUT" for error in errors)

    requests = _list_requests(controller_port)
    outcomes = await asyncio.gather(*map(times_out, requests.values()))
    return {name for name, timed_out in zip(requests, outcomes, strict=True) if timed_out}
