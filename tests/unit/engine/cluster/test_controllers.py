"""Former controllers stay while Sluice holds back those that replace them."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

from sluice.engine.cluster.controllers import departure
from sluice.manifests import labels
from tests.unit.engine.cluster.test_objects import OURS, Api, loaded, made
from tests.unit.plan.cluster.test_controllers import quorum


@pytest.mark.parametrize(
    ("created", "why"), [(False, "the new controllers of the spec are created first"), (True, None)]
)
async def test_a_former_controller_goes_only_when_the_new_one_of_the_spec_exists(
    created: bool, why: str | None
) -> None:
    marks = {one: {**OURS, labels.CONTROLLER: "true", labels.NODE_ID: str(one)} for one in range(3)}
    former = [made("StatefulSet", f"demo-old-{one}", marks[one]) | {"spec": {"replicas": 1}} for one in marks]
    new = SimpleNamespace(id=5, name="demo-n-5", host="demo-n-5-0", is_controller=True)
    desired: Any = SimpleNamespace(nodes=[new] if created else [], leaving=())
    kafka: Any = SimpleNamespace(
        votes=SimpleNamespace(quorum=quorum("0 1 2 5" if created else "0 1 2")),
        identity=SimpleNamespace(format_version="4.4.0"),
    )
    assert departure(await loaded(Api(*former)), desired, kafka, settled=True).why_kept(2) == why
