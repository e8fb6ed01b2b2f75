"""What the API server has against a pod template is told in the fields of the cluster."""

from typing import Any
from unittest.mock import AsyncMock

from sluice.engine.cluster.pod_templates import TemplateTrial, run_template_trials
from sluice.kube.errors import InvalidError


async def list_refusals(code: int, reason: str, body: dict[str, Any]) -> list[str]:
    kube = AsyncMock()
    kube.create.side_effect = InvalidError(code, reason, "refused", body)
    return await run_template_trials(kube, [TemplateTrial("spec.template", {})])


async def test_a_size_that_kubernetes_cant_read_is_refused() -> None:
    message = 'StatefulSet in version "v1" cannot be handled as a StatefulSet: quantities must match the regular'
    [sentence] = await list_refusals(400, "BadRequest", {"message": message})
    assert sentence.startswith("spec.template: a value in resources or sizeLimit isn't a Kubernetes quantity")


async def test_a_label_is_named_by_its_place_in_the_cluster() -> None:
    causes = [{"field": "spec.template.labels", "message": "Invalid value"}]
    assert await list_refusals(422, "Invalid", {"details": {"causes": causes}}) == [
        "spec.template.labels: Invalid value"
    ]
