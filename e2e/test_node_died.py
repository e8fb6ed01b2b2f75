"""A broker's container is killed, as by the OOM killer. Other brokers take over immediately and nothing is lost."""

from harness.local_kubernetes.provider import choose
from harness.scenarios import objects
from harness.scenarios.cluster import KafkaCluster
from harness.scenarios.kubectl import Body, condition
from harness.scenarios.traffic import Traffic, lost_or_disordered

KILLS = 2


def _containers(pod: Body | None) -> list[Body]:
    return [] if pod is None else [s for s in pod["status"].get("containerStatuses", []) if s["name"] == "kafka"]


def _kill(trio: KafkaCluster, pod: Body) -> None:
    """Kill the container of a pod, and wait until the next one serves."""
    (running,) = _containers(pod)
    name, container = pod["metadata"]["name"], running["containerID"]
    choose().kill_container(pod["spec"]["nodeName"], container.partition("://")[2])

    def serves_again(found: Body | None) -> bool:
        anew = any(status.get("containerID") not in (None, container) for status in _containers(found))
        return anew and condition(found, "Ready").get("status") == "True"

    trio.space.wait("pod", name, serves_again)


def test_the_operator_fences_a_broker_whose_container_is_killed_and_no_write_is_lost(trio: KafkaCluster) -> None:
    trio.space.apply(
        objects.topic("mortal", {"name": trio.name}, partitions=6, replicas=3, config={"min.insync.replicas": "2"})
    )
    trio.space.wait_ready("topic", "mortal")
    trio.wait_ready()
    with Traffic(trio.client(), "mortal", rate=200) as traffic:
        for pod in trio.pods()[:KILLS]:
            _kill(trio, pod)
            trio.wait_ready()
    died = [
        event["note"]
        for event in trio.space.list("events.events.k8s.io")
        if event["reason"] == "NodeDied" and event["regarding"]["name"] == trio.name
    ]
    assert len(died) >= KILLS, died
    assert not traffic.failed
    assert lost_or_disordered(traffic.acknowledged, trio.read("mortal")) == []
    print(f"longest gap between two acknowledgements: {traffic.longest_gap:.1f} s; {died}")
