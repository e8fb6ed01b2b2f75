"""A node that lost its disk starts empty, rejoins the quorum with a new directory id, and copies its replicas."""

from functools import partial

from e2e.support.quorum import until_replaced, voters
from harness.scenarios import kafka, objects
from harness.scenarios.cluster import KafkaCluster, numbered
from harness.scenarios.traffic import Traffic, lost_or_disordered
from harness.waiting import wait_until


def _until_restored(trio: KafkaCluster, topic: str) -> None:
    """Wait until every broker leads again what it should, long before Kafka itself would see to it (300 s)."""
    astray = partial(kafka.astray, trio.client(), topic)
    wait_until(lambda: not astray(), lambda: f"leader and replicas: {astray()}", every=1)


def test_a_node_that_lost_its_disk_is_replaced_and_rejoins_the_quorum(trio: KafkaCluster) -> None:
    config = {"min.insync.replicas": "2"}
    trio.space.apply(objects.topic("kept", {"name": trio.name}, partitions=3, replicas=3, config=config))
    trio.space.wait_ready("topic", "kept")
    trio.produce("kept", numbered(300))
    before = voters(trio.client())
    node = next(node for node in trio.body()["status"]["nodes"] if node["id"] == before[-1].id)
    pod, claim = f"{node['name']}-0", f"data-{node['name']}"
    lost = trio.space.get("persistentvolumeclaim", claim)
    assert lost is not None

    with Traffic(trio.client(), "kept", rate=50) as traffic:
        trio.space.delete("persistentvolumeclaim", claim, wait=False)
        trio.space.delete("pod", pod, options=["--grace-period=0", "--force"])
        trio.space.wait(
            "persistentvolumeclaim",
            claim,
            lambda body: (
                body is not None
                and body["metadata"]["uid"] != lost["metadata"]["uid"]
                and body["status"].get("phase") == "Bound"
            ),
        )
        after = until_replaced(trio.client, node["id"], before)
        trio.wait_ready()
        _until_restored(trio, "kept")
    assert {voter.id for voter in after} == {voter.id for voter in before}
    assert not traffic.failed
    found = trio.read("kept")
    assert lost_or_disordered(traffic.acknowledged, [r for r in found if not r.headers]) == []
    assert sum(1 for read in found if read.headers) == 300
