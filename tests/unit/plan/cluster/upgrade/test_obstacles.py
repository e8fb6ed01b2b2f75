"""What keeps Kafka from running in a pod, and which of it a change can cause."""

import pytest

from sluice.plan.cluster.upgrade.pod_start_failures import Obstacle, find_obstacle, list_possible_obstacles


def pod(*, kafka=None, meta=None, **status):
    containers = [{"name": "kafka", **kafka}] if kafka else []
    return {"metadata": meta or {}, "status": {"containerStatuses": containers, **status}}


def waiting(reason):
    return {"state": {"waiting": {"reason": reason}}}


@pytest.mark.parametrize(
    ("found", "delay", "obstacle"),
    [
        (None, None, Obstacle.POD),
        (None, "Kubernetes refuses its pod: exceeded quota: memory", Obstacle.PLACEMENT),
        (None, "Kubernetes refuses its pod: failed calling webhook", Obstacle.POD),
        (None, "Kubernetes refuses its pod: violates PodSecurity", Obstacle.SETUP),
        (pod(meta={"deletionTimestamp": "2026-12-23T00:00:00Z"}), None, Obstacle.POD),
        (pod(kafka={"ready": True}, conditions=[{"type": "Ready", "status": "False"}]), None, Obstacle.POD),
        (pod(phase="Failed", reason="Evicted"), None, Obstacle.POD),
        (pod(conditions=[{"type": "PodScheduled", "status": "False"}]), None, Obstacle.PLACEMENT),
        (pod(kafka=waiting("ContainerCreating")), "its pod hasn't started: FailedAttachVolume", Obstacle.PLACEMENT),
        (pod(kafka=waiting("ContainerCreating")), None, None),
        (pod(kafka=waiting("ImagePullBackOff")), None, Obstacle.IMAGE),
        (pod(kafka=waiting("CreateContainerConfigError")), None, Obstacle.SETUP),
        (pod(initContainerStatuses=[waiting("CrashLoopBackOff")]), None, Obstacle.SETUP),
        (pod(kafka=waiting("CrashLoopBackOff")), None, None),
        (pod(kafka={"lastState": {"terminated": {"message": "x\ndisk full: 0 MiB"}}}), None, Obstacle.DISK),
    ],
)
def test_the_obstacle_is_read_from_the_pod(found, delay, obstacle):
    assert find_obstacle(found, delay) is obstacle


def template(image="kafka:1", config="a", memory="1Gi", **spec):
    container = {"name": "kafka", "image": image, "resources": {"requests": {"memory": memory}}}
    return {"spec": {"containers": [container], "volumes": [{"name": "config", "configMap": {"name": config}}], **spec}}


@pytest.mark.parametrize(
    ("changed", "possible"),
    [
        (template(config="b"), set()),
        (template(image="kafka:2"), {Obstacle.IMAGE}),
        (template(memory="2Gi"), {Obstacle.PLACEMENT}),
        (template(nodeSelector={"disk": "ssd"}), {Obstacle.PLACEMENT}),
    ],
)
def test_a_change_can_cause_only_the_obstacles_of_what_it_changes(changed, possible):
    assert list_possible_obstacles(template(), changed) == {Obstacle.SETUP, *possible}
