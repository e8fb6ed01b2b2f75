"""Stories of clones, of damaged and late entries of the agreement, and of topics that only seem to be deleted."""

import pytest

from harness.simulation.history import draw_epilogue
from harness.simulation.simulation import Simulation
from harness.simulation.subjects.standby import STANDBY
from harness.simulation.subjects.standby.sites import LEDGER
from tests.unit.simulation.standby_seeds import EXTERNAL


@pytest.fixture
def simulation():
    with Simulation(STANDBY, EXTERNAL) as simulation:
        yield simulation


def test_a_hundred_seeds_draw_every_epilogue(simulation):
    drawn = set()
    for seed in range(1, 101):
        simulation.seed = seed
        if act := draw_epilogue(simulation):
            drawn.add(act.name)
    assert drawn == {
        "rehearse_with_clone",
        "fail_over_to_clone",
        "damage_newest_entries",
        "delay_takeover",
        "empty_primary",
        "omit_from_metadata",
        "open_with_erased_key",
    }


@pytest.mark.parametrize("rehearsal", ["opening", "failover on a copy", "switchover"])
def test_a_rehearsal_with_a_clone_leaves_the_primary_open_and_the_original_closed(simulation, rehearsal):
    simulation.clones.rehearse_with_clone(rehearsal=rehearsal)
    assert [site.allows("Write") for site in simulation.sites.list_both()] == [True, False]


def test_only_the_clone_becomes_the_primary_if_it_wins_a_failover_that_both_have_requested(simulation):
    original = simulation.sites.standby
    simulation.clones.fail_over_to_clone(is_requested_in_both=True, opens_original=True)
    primary = simulation.sites.primary
    assert (primary is original, primary.kafka.cluster_id) == (False, original.kafka.cluster_id)


@pytest.mark.parametrize(
    ("subject", "act", "arguments", "is_promoted"),
    [
        ("agreement", "damage_newest_entries", {"fails_over": True}, True),
        ("agreement", "damage_newest_entries", {"fails_over": False, "step": 4, "count": 2}, False),
        ("agreement", "delay_takeover", {"is_before_cancellation": False, "restarts": False}, False),
        ("agreement", "delay_takeover", {"is_before_cancellation": True, "restarts": True}, True),
        ("copies", "empty_primary", {"fails_over": True, "restarts": True}, True),
        ("copies", "empty_primary", {"fails_over": False, "restarts": False}, False),
        ("copies", "omit_from_metadata", {"name": LEDGER, "mode": "Failover"}, False),
        ("copies", "omit_from_metadata", {"name": "sluice-restore", "mode": "Switchover"}, False),
        ("copies", "omit_from_metadata", {"name": None, "mode": "unapproved opening", "restarts": True}, False),
        ("copies", "open_with_erased_key", {"is_compacted": True, "remedy": "give up"}, False),
    ],
    ids=str,
)
def test_an_epilogue_leaves_one_open_primary(simulation, subject, act, arguments, is_promoted):
    sites, standby = simulation.sites, simulation.sites.standby
    getattr(getattr(simulation, subject), act)(**arguments)
    assert sites.episodes
    assert (sites.primary is standby) == is_promoted
    assert [site.allows("Write") for site in sites.list_all()] == [True, False]
