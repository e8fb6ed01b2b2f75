"""The erased keys that wait for missing or damaged objects."""

import pytest

from sluice.api.archive import ArchiveErasures, UnreadableForErasures
from sluice.plan.archive.amendments import ErasedKey
from sluice.plan.archive.commits import PartitionId
from sluice.plan.archive.unreadable_objects import is_waiting_for_objects, select_in_topics

UNREADABLE = UnreadableForErasures(objects=["packs/"], message="lost")


def test_an_erased_key_waits_only_if_it_is_postponed_and_damaged_and_an_object_is_still_unreadable():
    state = ArchiveErasures(held=[1, 2], damaged=[2, 3], unreadable=UNREADABLE)

    assert [number for number in range(4) if is_waiting_for_objects([number], state)] == [2]
    assert not is_waiting_for_objects([2], state.model_copy(update={"unreadable": None}))
    assert not is_waiting_for_objects([2], state.model_copy(update={"damaged": None}))
    assert not is_waiting_for_objects([2], None)


@pytest.mark.parametrize(("topic_ids", "selected"), [(["a"], {1, 2}), (["b"], {2}), ([], set()), (None, {1, 2, 3})])
def test_erased_keys_are_selected_by_any_of_their_topics(topic_ids, selected):
    erased = [ErasedKey("e", b"", b"", {PartitionId(one, 0): 1 for one in its}) for its in ("a", "a", "ab", "c")]

    assert select_in_topics(erased, [1, 2, 3], topic_ids) == selected
