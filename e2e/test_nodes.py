"""Commands for a single broker, which remove it from the middle of its pool or restart it."""

import json
import secrets
import shlex
from collections.abc import Iterator
from contextlib import contextmanager, suppress

import pytest
from confluent_kafka import KafkaError, KafkaException
from confluent_kafka.admin import AdminClient, NewTopic

from harness.chaos.unaware import Unaware
from harness.scenarios import kafka, objects
from harness.scenarios.cluster import KafkaCluster, numbered
from harness.scenarios.environment import Environment
from harness.scenarios.kubectl import Body
from harness.scenarios.traffic import Traffic, lost_or_disordered
from harness.waiting import PATIENCE, wait_until

NAME = "four"


@pytest.fixture(scope="module")
def four(environment: Environment) -> Iterator[KafkaCluster]:
    """Node 0, which is also the controller, and a pool of the brokers 100, 101 and 102."""
    space = environment.kubectl.within(f"e2e-nodes-{secrets.token_hex(2)}")
    environment.kubectl.apply(objects.namespace(space.namespace))
    pools = [objects.pool("first", "controller", "broker"), objects.pool("more", "broker", replicas=3)]
    # All brokers are on the disk of one machine, which may be fuller than a broker's is to get.
    spec = {"nodePools": pools, "rebalance": {"diskLimitPercent": 99}}
    space.apply([objects.cluster(NAME, host=environment.node_address, **spec), objects.user("tester", {"name": NAME})])
    space.wait_ready("messagingcluster", NAME, timeout=2 * PATIENCE)
    space.wait_ready("user.sluice.dev", "tester")
    yield KafkaCluster(space, NAME, "tester")
    environment.kubectl.delete("namespace", space.namespace, wait=False)


@contextmanager
def clients_notice_nothing(cluster: KafkaCluster, topic: str) -> Iterator[None]:
    """A producer, one with transactions and a consumer work meanwhile, without an error or a lost record."""
    names, config = (topic, f"{topic}-orders"), {"min.insync.replicas": "2"}
    cluster.space.apply([objects.topic(one, {"name": NAME}, partitions=8, replicas=3, config=config) for one in names])
    for name in names:
        cluster.space.wait_ready("topic", name)
    cluster.produce(names[1], numbered(20))  # waits until every broker has heard of the topics
    with Traffic(cluster.client(), topic, rate=50) as traffic:
        others = Unaware(cluster.client(), names[1], topic)
        try:
            # A small cluster could otherwise be done before Kafka has created its topics for groups and transactions.
            wait_until(others.are_working, "the consumer and the producer with transactions are working")
            yield
        except BaseException:
            with suppress(RuntimeError):  # that they have done nothing yet isn't the cause
                others.close()
            raise
        noticed = others.close()
    assert not traffic.failed
    assert not noticed
    assert traffic.acknowledged
    assert lost_or_disordered(traffic.acknowledged, cluster.read(topic)) == []


def list_containers(cluster: KafkaCluster) -> dict[int, str]:
    """The id of each node's Kafka container, which changes with any kind of restart."""
    return {
        int(pod["metadata"]["labels"]["sluice.dev/node-id"]): status["containerID"]
        for pod in cluster.pods()
        for status in pod["status"]["containerStatuses"]
        if status["name"] == "kafka"
    }


def find_node(body: Body | None, node_id: int) -> Body | None:
    assert body is not None
    return next((node for node in body["status"]["nodes"] if node["id"] == node_id), None)


def has_four_open_brokers(admin: AdminClient) -> bool:
    """Whether the controller would place a new partition on four brokers."""
    try:
        admin.create_topics([NewTopic("trial", 1, 4)], validate_only=True)["trial"].result(60)
    except KafkaException as error:
        if error.args[0].code() != KafkaError.INVALID_REPLICATION_FACTOR:
            raise
        return False
    return True


def create_topic(admin: AdminClient, name: str) -> set[int]:
    """Let Kafka place a new topic, and return its brokers before Sluice could move a replica."""
    admin.create_topics([NewTopic(name, 8, 3)])[name].result(60)
    brokers: set[int] = set()

    def is_known() -> bool:
        if (topic := admin.list_topics(timeout=30).topics.get(name)) is not None:
            brokers.update(id_ for partition in topic.partitions.values() for id_ in partition.replicas)
        return bool(brokers)

    wait_until(is_known, f"a broker knows the topic {name}")
    return brokers


def expect_audit_entry(cluster: KafkaCluster, fact: str, node_id: int) -> Body:
    """The only entry of this kind in the cluster's audit log, which must be about this node and name the user."""
    found: list[Body] = []
    said: list[str] = []

    def is_written() -> bool:
        done = cluster.space.attempt("sluice", "audit", NAME, f"--user={cluster.user}", "-o", "json")
        said.append(done.stdout + done.stderr)
        found[:] = [entry for entry in map(json.loads, done.stdout.splitlines()) if entry["fact"] == fact]
        return bool(found)

    wait_until(is_written, lambda: f"{fact} in the audit log: {said[-1]}", every=2)
    me = json.loads(cluster.space.run("auth", "whoami", "-o", "json"))["status"]["userInfo"]["username"]
    assert [(entry["node"], entry["by"]) for entry in found] == [(node_id, me)]
    return found[0]


@pytest.mark.timeout(900)
def test_a_broker_in_the_middle_of_a_pool_is_removed_and_no_client_notices(four: KafkaCluster) -> None:
    space, before = four.space, list_containers(four)
    assert sorted(before) == [0, 100, 101, 102]
    with clients_notice_nothing(four, "removal"):
        admin = AdminClient(four.client())
        assert kafka.replicas_of(four.client(), 101)
        assert has_four_open_brokers(admin)

        space.run("sluice", "node", "drain", NAME, "101", "--no-wait", timeout=PATIENCE)
        # The controller learns of a cordon with the broker's next heartbeat.
        wait_until(lambda: not has_four_open_brokers(admin), "the controller knows of the cordon", every=0.5)
        assert create_topic(admin, "meanwhile") == {0, 100, 102}

        printed = space.run("sluice", "node", "remove", NAME, "101", timeout=PATIENCE)
        assert "removedIds: [101]" in printed
        wait_until(lambda: not kafka.replicas_of(four.client(), 101), "every broker knows of the last move", every=1)
        assert list_containers(four) == before, "the command was to leave the spec alone"
        change, tidy_up = (shlex.split(line)[1:] for line in printed.splitlines() if line.startswith("  kubectl "))
        space.run(*change)
        space.wait("messagingcluster", NAME, lambda body: find_node(body, 101) is None)
        space.run(*tidy_up)
        four.wait_ready()
    assert list_containers(four) == {node: before[node] for node in (0, 100, 102)}
    assert sorted(AdminClient(four.client()).list_topics(timeout=30).brokers) == [0, 100, 102]
    assert "sluice.dev/drain" not in four.body()["metadata"].get("annotations", {})
    expect_audit_entry(four, "DrainRequested", 101)


def test_a_log_level_needs_no_restart_and_survives_the_restart_of_one_node(four: KafkaCluster) -> None:
    space, before = four.space, list_containers(four)

    def logs_requests() -> bool:
        lines = space.run("logs", f"{NAME}-more-102-0", "--container=kafka", "--tail=1000").splitlines()
        return any(" DEBUG " in line and "is Allowed" in line for line in lines)

    with clients_notice_nothing(four, "restart"):
        assert not logs_requests()
        four.patch({"logging": {"levels": {"kafka.authorizer.logger": "DEBUG"}}})
        space.wait_condition("messagingcluster", NAME, "LogLevelsApplied", "True")
        wait_until(logs_requests, "broker 102 logs the requests that it allows", every=1)
        assert list_containers(four) == before

        space.run("sluice", "node", "restart", NAME, "102", "--reason=a thread is stuck", timeout=PATIENCE)
        four.wait_ready()
        wait_until(logs_requests, "the new pod of broker 102 logs the requests that it allows", every=1)
    after = list_containers(four)
    assert {node for node in before if after[node] != before[node]} == {102}
    assert "a thread is stuck" in expect_audit_entry(four, "NodeRestarted", 102)["message"]
