"""No spec field is forgotten by the simulation, and the measure of that tells drawn fields from others."""

from harness.simulation.coverage.fields import FieldRecorder, list_fields
from harness.simulation.coverage.misreading import find_dependent_check
from harness.simulation.coverage.undrawn import UNDRAWN
from harness.simulation.coverage.witnesses import read_witnesses
from harness.simulation.history import story
from harness.simulation.simulation import Simulation
from harness.simulation.subjects.topics import ORDERS, to_topic_key
from harness.simulation.themes import LENGTHS, THEMES, TURNS


def test_each_spec_field_is_drawn_or_has_a_reason():
    forgotten = list_fields().keys() - read_witnesses().keys() - UNDRAWN.keys()
    assert not forgotten, "see 'Cover a new field' in docs/development/simulation.md"


def test_the_lists_name_only_fields_and_themes_that_exist_and_each_field_once():
    witnesses = read_witnesses()
    assert {*witnesses, *UNDRAWN} <= list_fields().keys()
    assert not witnesses.keys() & UNDRAWN.keys()
    assert {witness.theme for witness in witnesses.values()} <= THEMES.keys()


def test_a_field_is_recorded_only_with_a_value_other_than_its_default():
    with story("topics", 1, [FieldRecorder]) as simulation:
        recorder = simulation.field_recorder
        simulation.edit(to_topic_key(ORDERS), {"deletionPolicy": "Retain"})
        assert "Topic.deletionPolicy" not in recorder.fields
        simulation.edit(to_topic_key(ORDERS), {"deletionPolicy": "Delete"})
        assert "Topic.deletionPolicy" in recorder.fields
        assert {"Topic.deletionPolicy=Retain", "Topic.deletionPolicy=Delete"} <= recorder.enum_values


def test_fields_in_a_second_region_are_recorded():
    with Simulation([*THEMES["standby"], FieldRecorder], 1) as simulation:
        assert "MessagingCluster.restoreFrom.follow" in simulation.field_recorder.fields


def test_a_field_that_is_set_counts_only_if_a_check_notices_that_it_is_misread(monkeypatch):
    monkeypatch.setitem(LENGTHS, "topics", 1)
    assert find_dependent_check("Topic.clusterRef.name", "topics", 1) == "a valid object becomes ready"
    assert find_dependent_check("Topic.partitions", "topics", 1) is None


def test_seeds_take_every_theme_in_turn_and_each_with_all_its_variants():
    assert set(TURNS) == THEMES.keys() - {"production", "sickness", "small"}
    assert all(len(TURNS) % factor for factor in (2, 3, 5, 7))
