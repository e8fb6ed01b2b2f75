"""Pods that run a shell script in Sluice's broker image, which has Java and Kafka's jars."""

from collections.abc import Mapping
from typing import Final

from harness.scenarios.environment import image_names
from harness.scenarios.kubectl import Body
from harness.scenarios.objects import QUICK_START
from sluice.versions import DEFAULT_KAFKA_VERSION

JAVA: Final = f"java -Xmx256m -XX:+UseSerialGC {QUICK_START}"
JAVA_WITH_KAFKA: Final = (
    f"{JAVA} -XX:SharedArchiveFile=/opt/kafka/classes.jsa"
    " -Dlog4j2.configurationFile=/opt/kafka/config/log4j2.properties"
)
"""For a class path that starts with `KAFKA_JARS`."""
KAFKA_JARS: Final = "/opt/kafka/libs/*"


def render_pod_spec(script: str, volumes: Mapping[str, Body], **container_fields: object) -> Body:
    """A pod that meets the ``restricted`` Pod Security level. Each volume is mounted at ``/mnt/<its name>``."""
    container = {
        "name": "main",
        "image": next(name for name in image_names() if name.endswith(f"-kafka-{DEFAULT_KAFKA_VERSION}")),
        "imagePullPolicy": "Never",
        "command": ["sh", "-ec", script],
        "volumeMounts": [{"name": name, "mountPath": f"/mnt/{name}"} for name in volumes],
        "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
        **container_fields,
    }
    return {
        "containers": [container],
        "volumes": [{"name": name, **source} for name, source in volumes.items()],
        "securityContext": {"runAsNonRoot": True, "fsGroup": 1001, "seccompProfile": {"type": "RuntimeDefault"}},
        "automountServiceAccountToken": False,
        "terminationGracePeriodSeconds": 2,
    }


def render_deployment(metadata: Body, pod_spec: Body) -> Body:
    """A Deployment of one pod, which has the label ``app=<the Deployment's name>``."""
    labels = {"app": metadata["name"]}
    spec = {
        "replicas": 1,
        "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": pod_spec},
    }
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec}


def render_properties(settings: Mapping[str, object]) -> str:
    """The text of a Java properties file."""
    return "".join(f"{name}={value}\n" for name, value in settings.items())
