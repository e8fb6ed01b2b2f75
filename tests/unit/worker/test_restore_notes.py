"""The note that a restore's worker commits with a position."""

import re

from sluice.kafka.replay_positions import Position
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.plan.replay.position.restore_stall_reason import DamagedRange, RestoreNote


def test_a_note_is_in_a_field_that_release_0_3_knows_so_that_a_rollback_keeps_counts_and_bookmarks():
    note = RestoreNote(7, True, DamagedRange(5, 9, "packs/2027-01-31/ab12"))
    position = Position(5, Counts(records=3, bytes=90), bookmarks=(0, 3), note=note)

    assert re.fullmatch(r"r=3;b=90;m=0,3;h=[^;]*", position.metadata)
    assert Position.committed(5, position.metadata) == position
