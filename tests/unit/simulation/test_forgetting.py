"""Once all objects are deleted, the operator remembers nothing of them. Else it would grow for as long as it runs."""

import asyncio
from collections import deque
from collections.abc import Mapping

import pytest

from harness.simulation.history import _draw_acts
from harness.simulation.simulation import Simulation
from harness.simulation.themes import THEMES
from sluice.api.objects import KINDS, Key

LIMITED = (
    "AuditService._written",
    "Events._sent",
    "Events._tokens",
    "Index._gone",
    "TopicClasses._known",
    "WriteRates._meters",
)
"""Attributes that may name deleted objects, since they are pruned by size or age whenever they grow."""


def find_mentions(root, names):
    """The paths from ``root``, through Sluice's own objects and containers, to a Key or one of ``names``."""
    found, seen, ahead = set(), {}, deque([("", root)])
    while ahead:
        path, value = ahead.popleft()
        if isinstance(value, Key) or (isinstance(value, str) and value in names):
            found.add(path)
        elif id(value) not in seen and path not in LIMITED:
            seen[id(value)] = value
            if isinstance(value, Mapping):
                ahead += [(path, part) for item in value.items() for part in item]
            elif isinstance(value, list | tuple | set | frozenset | deque):
                ahead += [(path, part) for part in value]
            elif hasattr(value, "__self__"):
                ahead.append((path, value.__self__))
            elif any(kind.__module__.startswith("sluice.") for kind in type(value).__mro__):
                owner = type(value).__name__
                ahead += [(f"{owner}.{name}", part) for name, part in getattr(value, "__dict__", {}).items()]
    return found


def collect_uids(region):
    """A set that also receives the UIDs of later objects."""
    uids = {body["metadata"]["uid"] for kind in KINDS for body in region.kubernetes.peek_all(kind)}
    region.kubernetes.watch(lambda _, body: uids.add(body["metadata"]["uid"]), KINDS)
    return uids


def delete_everything(region, *, force):
    # Retained volumes outlive their cluster, and the operator protects their namespace until they are deleted too.
    for kind in (*sorted(KINDS, key=lambda kind: kind == "MessagingCluster"), "PersistentVolumeClaim"):
        for body in list(region.kubernetes.peek_all(kind)):
            region.kubernetes.delete(kind, body["metadata"]["namespace"], body["metadata"]["name"], force=force)
        region.run(asyncio.sleep(5))


def check_forgetting(region, uids):
    operator = region.operator
    assert find_mentions(operator.parts, uids)

    delete_everything(region, force=False)
    delete_everything(region, force=True)
    region.loop.jump(3600)
    region.run(asyncio.sleep(30))
    assert operator.alive
    left = find_mentions(operator.parts, uids)
    series = [
        s for family in operator.parts.metrics.registry.collect() for s in family.samples if "namespace" in s.labels
    ]
    assert not left, sorted(left)
    assert not series, series


@pytest.mark.parametrize(
    "theme", ["retention", "erasures", "lag", "redrives", "users", "keys", "archives", "contracts"]
)
def test_the_operator_forgets_deleted_objects(theme):
    with Simulation(THEMES[theme], seed=2) as simulation:
        uids = collect_uids(simulation)
        for act in _draw_acts(simulation, 25):
            if "operator" not in act.name:  # a new operator would remember nothing
                act.perform(simulation)
        for subject in simulation.subjects:
            subject.heal()
        simulation.wait(30)
        check_forgetting(simulation, uids)


@pytest.mark.parametrize("stage", ["Open", "Closing", "Promoted"])
def test_the_operators_of_a_primary_and_its_standby_forget_deleted_objects(stage):
    with Simulation(THEMES["standby"], seed=1) as simulation:
        sites = simulation.sites
        uids = {site: collect_uids(site.region) for site in sites.list_both()}
        simulation.changes.leak_and_revoke()
        simulation.following.catch_up()
        if stage == "Closing":
            simulation.promotions.write_request("Switchover")
            assert sites.wait_until(lambda: not sites.primary.allows("Write"), 60)
        elif stage == "Promoted":
            simulation.promotions.heal()
        for site in sites.list_both():
            check_forgetting(site.region, uids[site] | {sites.standby.status["id"]})
