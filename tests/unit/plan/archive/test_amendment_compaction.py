"""Shorter amendments lead readers to the same chunks, and Erasures to the same encryption keys."""

import pytest

from sluice.plan.archive.amendment_compaction import (
    ListedChunks,
    forget_erased_keys,
    has_expired,
    join_replacements,
    list_awaited,
    list_last_dropped,
)
from sluice.plan.archive.amendments import Amendments, ErasedKey, ReplacedKey
from sluice.plan.archive.commits import KeyId, PartitionId

DAY = "2027-01-10"
A, B, C, D, E = (KeyId("orders", DAY, number) for number in range(1, 6))


def make_erased(erasure, *topic_ids):
    return ErasedKey(erasure, b"salt", b"digest", {PartitionId(topic_id, 0): 9 for topic_id in topic_ids})


@pytest.mark.parametrize(
    ("first_days", "is_expired"),
    [({}, True), ({"orders": ""}, True), ({"orders": "2027-01-11"}, True), ({"orders": DAY}, False)],
)
def test_a_key_has_expired_if_its_topic_has_no_chunks_of_its_day_or_before(first_days, is_expired):
    assert has_expired(A, first_days) == is_expired


def join(*links, present=()):
    """Each link has the old key, the last commit at its replacement, and the key and last commit of the new chunks.

    Returns each remaining replacement's key, with the index of the link whose listing it has.
    """
    replacements = [ReplacedKey(old, str(at), last) for at, (old, last, *_) in enumerate(links)]
    listed = {str(at): ListedChunks(*new) if new else None for at, (_, _, *new) in enumerate(links)}
    return [(each.key, int(each.listing)) for each in join_replacements(replacements, listed, present)]


def test_a_chain_of_dropped_keys_becomes_one_replacement():
    assert join((A, 5, B, 5), (B, 7, C, 5), (C, 9, D, 5)) == [(A, 2)]
    assert join((A, 1, B, 1), (B, 1, C, 1)) == [(A, 1)]


def test_a_key_that_the_keyrings_still_contain_keeps_its_own_listing():
    chain = (A, 5, B, 5), (B, 7, C, 5), (C, 9, D, 5)

    assert join(*chain, present={A}) == [(A, 0), (B, 2)]
    assert join(*chain, present={B}) == [(A, 0), (B, 1), (C, 2)]
    assert join((A, 5), (B, 7, C, 6), present={A}) == [(A, 0), (B, 1)]


def test_a_key_that_the_writer_has_used_too_keeps_its_replacement():
    assert join((A, 5, B, 5), (B, 7, C, 6)) == [(A, 0), (B, 1)]


def test_chunks_from_two_keys_keep_the_replacement_that_moves_them_together():
    assert join((A, 5, C, 2), (B, 5, C, 4), (C, 7, D, 4), (D, 9, E, 4)) == [(A, 0), (B, 1), (C, 3)]


def test_a_chain_is_joined_behind_the_replacement_of_an_unrelated_key():
    assert join((A, 5, B, 5), (C, 7, D, 7), (D, 9, E, 7)) == [(A, 0), (C, 2)]


def test_a_replacement_without_chunks_or_with_only_repeated_ones_is_left_out():
    assert join((A, 5), (B, 7, C, 6)) == [(B, 1)]
    assert join((A, 5, B, 5), (A, 8, C, 5), (A, 9, D, 6)) == [(A, 0), (A, 2)]


def list_stubs(*replaced, present=()):
    erased = tuple(make_erased(erasure, "orders") for erasure in ("first", "second", "first", "third"))
    amendments = Amendments(erased=erased, replaced=tuple(ReplacedKey(key, "x", 9, uids) for key, *uids in replaced))
    stubs = list_last_dropped(amendments, present)
    assert {(stub.listing, stub.last_commit) for stub in stubs} <= {("", 0)}
    return [(stub.key, *stub.erasures) for stub in stubs]


def test_each_erasure_waits_for_the_last_key_that_was_dropped_for_it_or_for_an_earlier_one():
    assert list_stubs((A, "first"), (B, "second"), (C, "third")) == [(A, "first"), (B, "second"), (C, "third")]
    assert list_stubs((A, "first"), (B, "second"), (C, "second")) == [(A, "first"), (C, "second")]
    assert list_stubs((A, "second"), (B, "third", "second", "first")) == [(B, "first")]


def test_keys_that_are_present_or_were_replaced_for_no_known_erasure_get_no_stub():
    assert list_stubs((A, "first"), (B,), (C, "unknown"), (D, "first"), present={D}) == [(A, "first")]


def test_each_topic_and_month_has_stubs_of_its_own():
    keys = [A._replace(day="2027-02-10"), A._replace(topic_id="clicks"), A._replace(day="2027-01-31")]

    assert list_stubs((A, "first"), *((key, "first") for key in keys)) == [(key, "first") for key in keys]


def test_an_erased_key_is_awaited_from_the_earliest_erasure_that_replaced_a_key_of_one_of_its_topics():
    erased = (
        make_erased("earlier", "orders"),
        make_erased("first", "orders"),
        make_erased("other", "clicks"),
        make_erased("second", "orders"),
        make_erased("both", "clicks", "orders"),
    )
    replaced = ReplacedKey(A, "", 0, ("first", "unknown")), ReplacedKey(B, "", 0, ("second",))

    assert list_awaited(Amendments(erased=erased, replaced=replaced)) == {1, 3, 4}
    assert list_awaited(Amendments(erased=erased, replaced=replaced[::-1])) == {1, 3, 4}


def test_a_forgotten_key_keeps_only_its_place_and_its_erasure():
    first, second = make_erased("first", "orders"), make_erased("second", "orders")

    assert forget_erased_keys([first, second], [1]) == (first, ErasedKey("second", b"", b"", {}))
