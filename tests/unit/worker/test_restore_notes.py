"""The note that a restore's worker commits with a position."""

import re

import pytest

from sluice.kafka.replay_positions import Position
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.plan.replay.position.restore_stall_reason import DamagedRange, RestoreNote


def test_a_note_is_in_its_released_field_so_that_older_workers_keep_counts_and_bookmarks():
    note = RestoreNote(7, True, DamagedRange(5, 9, "packs/2027-01-31/ab12"))
    position = Position(offset=5, counts=Counts(records=3, bytes=90), bookmarks=(0, 3), note=note)

    assert re.fullmatch(r"r=3;b=90;m=0,3;h=[^;]*", position.metadata)
    assert Position.committed(5, position.metadata) == position


def test_the_note_of_an_ordinary_restore_keeps_its_released_text():
    assert RestoreNote(7, True, DamagedRange(5, 9, "packs/a")).to_text() == "7,1,5,9,packs/a"


@pytest.mark.parametrize("damage", [None, DamagedRange(5, 9, "packs/a~b")])
@pytest.mark.parametrize("field", [{"commit": 12}, {"missing": (0, 4)}, {"outdated": "Expired"}, {"is_refused": True}])
def test_the_note_of_a_standby_is_read_back_and_moves_no_field_that_earlier_releases_parse(field, damage):
    position = Position(offset=5, counts=Counts(), note=RestoreNote(7, damage=damage, **field))
    scanned, _, *rest = position.note.to_text().split(",", 4)

    assert Position.committed(5, position.metadata) == position
    assert [scanned, *rest] == ["7", *map(str, damage or ())]
