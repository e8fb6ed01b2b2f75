"""Tenant rules, checked again by reconcilers: the webhook may have been down, or the rules may have changed since."""

from collections.abc import Sequence
from typing import Any

from sluice.api.objects import AnyResource, Cluster, Key, Resource, clusters_of
from sluice.api.reasons import Reason
from sluice.engine.runtime.bulk import get_readable
from sluice.engine.runtime.errors import UserError
from sluice.engine.runtime.reconciler import Context
from sluice.plan.ownership import allows_namespace
from sluice.plan.tenant.prefixes import Tenancy


def body_of(resource: Resource[Any, Any]) -> dict[str, Any]:
    """A minimal body with kind, name and spec of a parsed object. The index may already have a later spec."""
    metadata = {"namespace": resource.namespace, "name": resource.name}
    return {"kind": resource.key.kind, "metadata": metadata, "spec": resource.spec.manifest()}


def find_tenant_error(context: Context, resource: Resource[Any, Any], meanwhile: str = "") -> UserError | None:
    """An error if the object uses Kafka names outside its namespace's tenant prefixes, in any of its clusters.

    ``meanwhile`` is the sentence that says what becomes of the object until that is corrected.
    """
    for key in clusters_of(context.index.get(resource.key) or body_of(resource)):
        cluster = get_readable(context, key)
        if cluster is not None and allows_namespace(cluster, resource.namespace):
            for error in split_by_tenant_rules(cluster, [resource], meanwhile)[1].values():
                return error
    return None


def split_by_tenant_rules[ResourceT: AnyResource](
    cluster: Cluster, resources: Sequence[ResourceT], meanwhile: str
) -> tuple[list[ResourceT], dict[Key, UserError]]:
    """Split a cluster's objects into those within their tenant's names, and errors that end with ``meanwhile``."""
    tenancy = Tenancy(cluster)
    errors = {
        resource.key: UserError(Reason.OUTSIDE_TENANT, f"{why}. {meanwhile}" if meanwhile else why)
        for resource in resources
        if tenancy.of(resource.namespace) and (why := tenancy.refusal(body_of(resource))) is not None
    }
    return [resource for resource in resources if resource.key not in errors], errors
