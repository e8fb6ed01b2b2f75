"""What is measured of upgraded nodes: since when, how often, and what is said where nothing can be."""

from datetime import datetime, timedelta
from typing import Any

import pytest

from harness.processes.lifecycle import free_port
from harness.simulated_engine.world import NOW, World
from sluice.api.upgrade_analysis import Analysis, LoadLimits
from sluice.engine.cluster.upgrade.measurements import UpgradeWatches
from sluice.plan.cluster.upgrade.load_analysis import NodeLoad
from tests.unit.engine.cluster.clusters import make_cluster
from tests.unit.engine.cluster.upgrade.node_pages import NODES, NodePages


@pytest.fixture
def pages() -> NodePages:
    return NodePages()


@pytest.fixture
def measure(world: World, pages: NodePages) -> Any:
    """Measures a cluster whose node 1 is upgraded, and lets ``later`` seconds pass."""
    watches = UpgradeWatches(world.context, pages.read)

    async def measure_once(since: datetime = NOW, later: float = 3, **analysis: Any) -> Any:
        found = await watches.measure(make_cluster(), NODES, {1}, since, Analysis.model_validate(analysis))
        world.now += timedelta(seconds=later)
        return found

    return measure_once


def _asking(port: int, **more: Any) -> dict[str, Any]:
    query = {"name": "errors", "query": 'errors{pod="{{ pod }}"}', "max": 1}
    return {"prometheus": {"address": f"http://127.0.0.1:{port}", "queries": [query], **more}}


async def test_loads_are_known_after_two_readings_and_nodes_are_not_read_at_every_look(
    measure: Any, pages: NodePages
) -> None:
    loads, _ = await measure()
    assert loads.known == {}
    await measure()
    assert pages.reads == 3
    loads, _ = await measure()
    assert pages.reads == 6
    assert loads.known == {0: NodeLoad(1, 0, 0), 1: NodeLoad(0.5, 0, 0), 2: NodeLoad(1, 0, 0)}


async def test_another_soak_and_another_process_are_measured_anew(measure: Any, pages: NodePages) -> None:
    await measure(later=10)
    loads, _ = await measure(since=NOW + timedelta(seconds=9), later=10)
    assert loads.known == {}
    pages.started[2] = 15.0
    loads, _ = await measure(since=NOW + timedelta(seconds=9))
    assert loads.known.keys() == {0, 1}


async def test_a_node_that_cannot_be_read_has_no_load_whatever_it_had_before(measure: Any, pages: NodePages) -> None:
    await measure(later=10)
    pages.away = {1}
    loads, _ = await measure(later=10)
    assert loads.known.keys() == {0, 2}
    assert loads.trouble == {1: "no answer within 3 s"}
    pages.away = set()
    loads, _ = await measure()
    assert loads.known.keys() == {0, 1, 2}


async def test_nodes_are_left_alone_where_that_is_asked_for(measure: Any, pages: NodePages) -> None:
    assert await measure(load=LoadLimits(enabled=False)) == (None, [])
    assert pages.reads == 0


async def test_a_prometheus_that_is_out_of_reach_is_no_answer_and_says_so(measure: Any) -> None:
    port = free_port()
    analysis = _asking(port, intervalSeconds=3)
    for asked in (1, 2):
        _, [answers] = await measure(**analysis)
        assert (answers.good, answers.silent) == (0, asked)
        assert answers.latest.startswith(f"Prometheus at http://127.0.0.1:{port}: it can't be reached: ")


@pytest.mark.parametrize("secret", [None, {"other": "x"}, {"token": ""}])
async def test_a_missing_token_is_said(world: World, measure: Any, secret: dict[str, str] | None) -> None:
    analysis = _asking(free_port(), tokenSecretRef={"name": "monitoring", "key": "token"})
    if secret is not None:
        world.put_secret("ns", "monitoring", secret)
    _, [answers] = await measure(**analysis)
    assert answers.latest == "Secret monitoring has no key token, which upgrade.analysis.prometheus refers to"
