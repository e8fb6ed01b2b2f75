"""A keyring remembers its dropped keys for as long as a previous keyring may contain them."""

from sluice.archive.keys.keyring_contents import Keyring, drop_keys
from tests.unit.archive.days import make_key_id

FIRST, SECOND, THIRD, FOURTH = (make_key_id("orders", 1, number) for number in range(1, 5))
OTHERS = make_key_id("orders", 2), make_key_id("clicks", 1)


def test_a_key_counts_as_dropped_if_it_or_a_successor_of_the_same_topic_and_day_is_remembered():
    ring = Keyring(dropped={SECOND: 3, make_key_id("visits", 9): 3})

    assert [key for key in (FIRST, SECOND, THIRD, *OTHERS) if ring.has_dropped(key)] == [FIRST, SECOND]


def test_dropped_keys_are_remembered_while_an_older_keyring_exists_and_the_last_of_each_day_forever():
    dropped = {SECOND: 5, FIRST: 4, **dict.fromkeys(OTHERS, 2)}
    ring = Keyring(number=7, keys={THIRD: b"3", FOURTH: b"4"}, dropped=dropped)

    changed = drop_keys([THIRD, make_key_id("unknown", 1)], 4, ring)

    assert changed.keys == {FOURTH: b"4"}
    assert changed.dropped == {SECOND: 5, THIRD: 8, **dict.fromkeys(OTHERS, 2)}
    assert drop_keys([FIRST], 7, ring) == ring
