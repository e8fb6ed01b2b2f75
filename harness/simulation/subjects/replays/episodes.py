"""Helpers for acts that create their own topics and run a replay to its end."""

from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.replays.workers import ENDED
from sluice.api.objects import Key

KEEP = {"retention.ms": "-1"}
DEATHS = (None, None, 2, 4, 7, 11)
"""After how many writes the operator dies."""


def apply_topic(simulation, name, spec):
    """Apply a valid Topic that keeps all records, and wait until it is ready."""
    key = Key("Topic", "shop", name)
    simulation.apply(*key, {"clusterRef": CLUSTER_REF, "config": KEEP} | spec)
    for _ in range(20):
        simulation.wait(0.5)
        if simulation.is_ready(key):
            break
    simulation.expect_ready(key)
    return key


def run_replay(simulation, name, spec, dies_after=None, ends_as="Completed"):
    """Create a valid ReplayJob, and wait until it has ended in this phase; returns its Attempt."""
    attempt = simulation.workers.create(name, spec)
    if attempt is None:
        simulation.violate("a valid replay is accepted", simulation.notices[-1].text)
    simulation.operator.writes_left = dies_after
    for _ in range(60):
        simulation.wait(2)
        if attempt.phase in ENDED:
            break
    simulation.operator.writes_left = None
    if attempt.phase != ends_as:
        simulation.violate("a replay ends as its records and its spec demand", f"not {ends_as}: {attempt.words}")
    return attempt
