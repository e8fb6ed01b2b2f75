"""Inventory of a Kafka cluster, through the operator: the caller needs a kubeconfig, but no access to the brokers."""

import asyncio
import base64
import gzip
import time
from collections.abc import Mapping
from typing import Any, Final

from sluice.api.base import API_VERSION, PAUSED_ANNOTATION, ConditionType
from sluice.api.objects import Cluster, find_condition
from sluice.cli.kubernetes import annotate_resource, new_request_token
from sluice.cli.usage_errors_and_suggestions import fail
from sluice.kube.client import Kube
from sluice.plan.importing.inventory import ERROR_KEY, IMPORT_ANNOTATION, INVENTORY_KEY, Inventory, inventory_name
from sluice.plan.times import format_duration

ANSWER_SECONDS: Final = 120.0
"""Timeout for the operator's answer. The operator reads the configuration of every topic."""
_POLL_SECONDS: Final = 0.5


async def request_inventory(kube: Kube, cluster: Cluster, scope: str = "") -> Inventory:
    """Have the operator list a Kafka's topics, users and groups; the token prefix ``scope`` asks for a part only.

    Raises:
        typer.Exit: the operator doesn't answer, or can't read that Kafka.
    """
    if cluster.paused:
        fail(f"{cluster.name} can't be read while it is paused: remove its annotation {PAUSED_ANNOTATION}")
    request_token = scope + new_request_token()
    await annotate_resource(kube, cluster, {IMPORT_ANNOTATION: request_token})
    try:
        answer = await _await_answer(kube, cluster, request_token)
    finally:
        patch = {"metadata": {"annotations": {IMPORT_ANNOTATION: None}}}
        await kube.patch(API_VERSION, cluster.key.kind, cluster.namespace, cluster.name, patch)
    if answer is None:
        ready = find_condition(cluster, ConditionType.READY)
        message = ready.message if ready else "it has no status yet"
        fail(
            f"the operator didn't respond within {format_duration(ANSWER_SECONDS)}. It may not be running, or may be"
            f" from an earlier release. The Ready condition of {cluster.name} reports: {message}"
        )
    if (error := (answer.get("data") or {}).get(ERROR_KEY)) is not None:
        fail(f"{cluster.name} can't be read: {error}")
    return Inventory.model_validate_json(gzip.decompress(base64.b64decode(answer["binaryData"][INVENTORY_KEY])))


async def _await_answer(kube: Kube, cluster: Cluster, token: str) -> Mapping[str, Any] | None:
    latest = time.monotonic() + ANSWER_SECONDS
    while time.monotonic() < latest:
        config_map = await kube.get("v1", "ConfigMap", cluster.namespace, inventory_name(cluster.name))
        if config_map is not None and (config_map["metadata"].get("annotations") or {}).get(IMPORT_ANNOTATION) == token:
            return config_map
        await asyncio.sleep(_POLL_SECONDS)
    return None
