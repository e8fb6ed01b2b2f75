"""The API server's validation of a listener's load balancer fields."""

from typing import Any

import pytest

from tests.integration.crds.objects import GOOD, Api, RefusedError, replace_at_path

OUTSIDE: dict[str, Any] = {"name": "outside", "port": 9095, "type": "LoadBalancer"}


@pytest.mark.parametrize(
    ("listener", "sentence"),
    [
        ({**OUTSIDE, "type": "ClusterIP", "loadBalancerClass": "a"}, "require type LoadBalancer"),
        ({**OUTSIDE, "type": "ClusterIP", "externalTrafficPolicy": "Local"}, "require type LoadBalancer"),
        ({**OUTSIDE, "loadBalancerSourceRanges": ["192.0.2.1"]}, "a network such as 192.0.2.0/24"),
    ],
)
def test_load_balancer_fields_require_a_load_balancer_listener(
    api: Api, listener: dict[str, Any], sentence: str
) -> None:
    with pytest.raises(RefusedError, match=sentence):
        api.create("MessagingCluster", "refused", replace_at_path(GOOD["MessagingCluster"], "listeners", [listener]))


def test_the_load_balancer_class_is_immutable(api: Api) -> None:
    whole = {
        **OUTSIDE,
        "loadBalancerClass": "example.com/internal",
        "externalTrafficPolicy": "Local",
        "loadBalancerSourceRanges": ["192.0.2.0/24", "2001:db8::/32"],
    }
    spec = replace_at_path(GOOD["MessagingCluster"], "listeners", [whole])
    stored = api.create("MessagingCluster", "balanced", spec, dry_run=False)
    try:
        api.update(
            stored, replace_at_path(stored["spec"], "listeners", [{**whole, "externalTrafficPolicy": "Cluster"}])
        )
        for other in ({**whole, "loadBalancerClass": "example.com/other"}, OUTSIDE):
            with pytest.raises(RefusedError, match="loadBalancerClass can't be changed"):
                api.update(stored, replace_at_path(stored["spec"], "listeners", [other]))
    finally:
        api.delete(stored)
