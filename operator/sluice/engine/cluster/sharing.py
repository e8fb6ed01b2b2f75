"""Admission of a MessagingCluster that is shared without entries in ``spec.tenants``."""

import asyncio
from typing import Final

from sluice.api.body import Body, spec_of
from sluice.kube.client import Kube
from sluice.kube.errors import KubeError
from sluice.manifests import labels, names
from sluice.plan.tenant.sharing import explain_new_sharing

_SECONDS: Final = 2.0


async def check_sharing(kube: Kube, body: Body, old: Body | None) -> list[str]:
    """Return the refusals. A cluster that is recreated on its volumes is admitted with its old manifest."""
    why = explain_new_sharing(body, old)
    if why is None or old is not None or "external" in spec_of(body):
        return [why] if why else []
    namespace, name = body["metadata"]["namespace"], body["metadata"]["name"]
    try:
        async with asyncio.timeout(_SECONDS):
            claims = await kube.list("v1", "PersistentVolumeClaim", namespace, {labels.CLUSTER: name})
            # After the loss of a namespace, only its Secrets are restored first.
            identity = await kube.get("v1", "Secret", namespace, names.identity_secret(name))
    except KubeError, TimeoutError:
        return []  # It may be a recovery, and the cluster's condition reports the missing entries.
    return [] if any(left and "deletionTimestamp" not in left["metadata"] for left in (*claims, identity)) else [why]
