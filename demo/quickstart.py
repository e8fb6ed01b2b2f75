"""The quickstart as the demo applies it: with the address of this machine's Kubernetes, by a Kustomize overlay."""

import json
from pathlib import Path
from typing import Final

import yaml

from harness.scenarios.objects import QUICK_START

ROOT: Final = Path(__file__).resolve().parent.parent
QUICKSTART: Final = ROOT / "examples" / "quickstart"
REPLAY: Final = QUICKSTART / "replay" / "february.yaml"
OVERLAY: Final = ROOT / "build" / "demo" / "overlay"
NAMESPACE: Final = "sluice-demo"
CLUSTER: Final = "demo"
SOURCE: Final = "departures"
TARGET: Final = "departures-february"
GROUP: Final = "departure-board"
REPLAY_NAME: Final = "february"
GROUP_NAME: Final = "sluice.dev"
KINDS: Final = "messagingclusters,topics,users.sluice.dev,consumergroups"


def kafka_version() -> str:
    """The version of Kafka that it runs."""
    return str(yaml.safe_load((QUICKSTART / "cluster.yaml").read_text())["spec"]["version"])


def write_overlay(host: str) -> Path:
    """Write the overlay for this machine, and return its folder.

    It sets where clients outside Kubernetes reach the nodes. It also makes their JVMs start sooner, and lets the
    volumes be deleted with the namespace. The quickstart itself does neither, since people copy it for real brokers.
    """
    cluster = yaml.safe_load((QUICKSTART / "cluster.yaml").read_text())
    listeners = cluster["spec"]["listeners"]
    index = next(n for n, listener in enumerate(listeners) if "advertisedHost" in listener)
    patch: list[dict[str, object]] = [
        {"op": "replace", "path": f"/spec/listeners/{index}/advertisedHost", "value": host}
    ]
    patch.append({"op": "add", "path": "/spec/nodePools/0/jvm/options", "value": [QUICK_START]})
    patch.append({"op": "add", "path": "/spec/deletionPolicy", "value": "Delete"})
    OVERLAY.mkdir(parents=True, exist_ok=True)
    up = "../" * len(OVERLAY.relative_to(ROOT).parts)
    (OVERLAY / "kustomization.yaml").write_text(
        yaml.safe_dump(
            {
                "apiVersion": "kustomize.config.k8s.io/v1beta1",
                "kind": "Kustomization",
                "resources": [f"{up}{QUICKSTART.relative_to(ROOT)}"],
                "patches": [
                    {"target": {"kind": "MessagingCluster", "name": CLUSTER}, "patch": json.dumps(patch)},
                ],
            },
            sort_keys=False,
        )
    )
    return OVERLAY


def names() -> list[tuple[str, str]]:
    """Kind (for kubectl) and name of every object of Sluice in the quickstart, the cluster first."""
    found = [
        (f"{body['kind'].lower()}.{GROUP_NAME}", body["metadata"]["name"])
        for path in sorted(QUICKSTART.glob("*.yaml"))
        for body in yaml.safe_load_all(path.read_text())
        if body["apiVersion"].startswith(f"{GROUP_NAME}/")
    ]
    return sorted(found, key=lambda entry: not entry[0].startswith("messagingcluster"))
