"""Stories of replays that select by an enum, or by a field of another type; the subject's checks judge each."""

import pytest

from harness.simulation.history import story
from harness.simulation.simulation import ViolationError
from harness.simulation.subjects.contracts.model import list_records
from sluice.cel import operations

OPEN_ORDERS = "value.status != 'SHIPPED'"


def test_a_replay_of_open_orders_leaves_out_the_shipped_ones_or_says_that_it_compared_different_types():
    with story("formats", 1) as simulation:
        for format_ in ("Protobuf", "Avro", "JSON"):
            simulation.selections.copy(format_=format_, cel=OPEN_ORDERS)
        targets = [list_records(simulation.kafka, f"parcels-{number}-open") for number in (1, 2, 3)]
        assert list(map(len, targets)) == [2, 2, 4]


@pytest.mark.parametrize(
    ("function", "format_", "promise"),
    [
        ("_are_equal_across_types", "Protobuf", "an enum equals its name"),
        ("_note_mismatch", "JSON", "a result says how often"),
    ],
)
def test_a_planted_defect_is_found(function, format_, promise, monkeypatch):
    monkeypatch.setattr(operations, function, lambda *_: False)
    with pytest.raises(ViolationError, match=promise), story("formats", 1) as simulation:
        simulation.selections.copy(format_=format_, cel=OPEN_ORDERS)
