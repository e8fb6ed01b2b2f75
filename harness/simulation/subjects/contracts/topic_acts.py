"""Helpers that apply, create and verify Topics, which the subjects of this package share."""

import json

from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.gitops import PAUSED


def apply_topic(simulation, key, changes, *, checked=True):
    """Change a manifest. Unless it is ``checked``, the webhook doesn't answer meanwhile."""
    kubernetes, webhooks = simulation.kubernetes, simulation.kubernetes.webhooks
    kubernetes.webhooks = webhooks if checked else None
    stored = simulation.edit(key, changes)
    if not checked and simulation.operator.alive:
        kubernetes.webhooks = kubernetes.webhooks or webhooks
    return stored


def is_managed(simulation, key):
    """Whether a Topic is there, and is neither paused nor being deleted."""
    metadata = (simulation.get(key) or {}).get("metadata")
    return bool(metadata) and "deletionTimestamp" not in metadata and PAUSED not in metadata.get("annotations", {})


def create_target(simulation, name, spec):
    """Create a Topic that no GitOps tool knows, and that keeps all records; whether it is ready soon."""
    config = {"retention.ms": "-1", "min.insync.replicas": "2"}
    if not simulation.apply("Topic", "shop", name, {"clusterRef": CLUSTER_REF, "replicas": 3, "config": config} | spec):
        return False
    key, _ = simulation.manifests.popitem()
    simulation.wait(1)
    return simulation.is_ready(key)


def run_verification(simulation, key):
    """The result of a pass that ``topic verify`` has begun, with its ``exit_code``; None if there is none in time."""
    ended = simulation.command("topic", "verify", key.name, "-n", key.namespace, "--timeout", "8", "-o", "json")
    if not ended.stdout.startswith("{") or "requested earlier" in ended.output:
        return None
    return json.loads(ended.stdout) | {"exit_code": ended.exit_code}
