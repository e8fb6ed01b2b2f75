"""The ValidatingAdmissionPolicy that refuses to delete held or protected clusters and namespaces.

The policy names them itself, and takes no parameters: once a binding with a ConfigMap as its parameter was deleted,
an API server sees no change of any such ConfigMap until it restarts (kubernetes/kubernetes#130887).
"""

import json
from collections.abc import Mapping
from typing import Any, Final

from sluice.api.base import GROUP, VERSION
from sluice.api.objects import Key
from sluice.manifests import labels

API_VERSION: Final = "admissionregistration.k8s.io/v1"
KIND: Final = "ValidatingAdmissionPolicy"


def hold_policy(name: str, refusals: Mapping[Key, str]) -> dict[str, Any]:
    """The policy that refuses to delete each Namespace or MessagingCluster in ``refusals`` with its message."""
    deletions = [
        {"apiGroups": [group], "apiVersions": [version], "operations": ["DELETE"], "resources": [resource]}
        for group, version, resource in (("", "v1", "namespaces"), (GROUP, VERSION, "messagingclusters"))
    ]
    return {
        "apiVersion": API_VERSION,
        "kind": KIND,
        "metadata": {"name": name, "labels": {labels.MANAGED_BY: "sluice"}},
        "spec": {
            "failurePolicy": "Fail",
            "matchConstraints": {"matchPolicy": "Equivalent", "resourceRules": deletions},
            "validations": [
                {"expression": f"!({_match_object(thing)})", "reason": "Forbidden", "message": message}
                for thing, message in sorted(refusals.items())
            ],
        },
    }


def _match_object(thing: Key) -> str:
    """A CEL expression that matches the deletion of this object, also as part of a collection, which has no name."""
    facts = {"request.kind.kind": thing.kind, "oldObject.metadata.name": thing.name}
    if thing.namespace:
        facts["request.namespace"] = thing.namespace
    return " && ".join(f"{field} == {json.dumps(value)}" for field, value in facts.items())
