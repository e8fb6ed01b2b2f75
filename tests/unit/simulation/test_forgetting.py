"""Once all objects are deleted, the operator remembers nothing of them. Else it would grow for as long as it runs."""

import asyncio
from collections import deque
from collections.abc import Mapping

import pytest

from sluice.api.objects import KINDS, Key
from tests.simulation.history import _draw_acts
from tests.simulation.simulation import Simulation
from tests.simulation.themes import THEMES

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


def delete_everything(simulation, *, force):
    for kind in sorted(KINDS, key=lambda kind: kind == "MessagingCluster"):
        for body in list(simulation.kubernetes.peek_all(kind)):
            simulation.kubernetes.delete(kind, body["metadata"]["namespace"], body["metadata"]["name"], force=force)
        simulation.run(asyncio.sleep(5))


@pytest.mark.parametrize(
    "theme", ["retention", "erasures", "lag", "redrives", "users", "keys", "archives", "contracts"]
)
def test_the_operator_forgets_deleted_objects(theme):
    with Simulation(THEMES[theme], seed=2) as simulation:
        uids = {body["metadata"]["uid"] for kind in KINDS for body in simulation.kubernetes.peek_all(kind)}
        simulation.kubernetes.watch(lambda _, body: uids.add(body["metadata"]["uid"]), KINDS)
        for act in _draw_acts(simulation, 25):
            if "operator" not in act.name:  # a new operator would remember nothing
                act.perform(simulation)
        for subject in simulation.subjects:
            subject.heal()
        simulation.wait(30)
        operator = simulation.operator
        assert find_mentions(operator.parts, uids)

        delete_everything(simulation, force=False)
        delete_everything(simulation, force=True)
        simulation.loop.jump(3600)
        simulation.run(asyncio.sleep(30))
        assert operator.alive
        left = find_mentions(operator.parts, uids)
        series = [
            s for family in operator.parts.metrics.registry.collect() for s in family.samples if "namespace" in s.labels
        ]
        assert not left, sorted(left)
        assert not series, series
