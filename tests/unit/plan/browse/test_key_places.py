"""``topic produce`` puts a key where the topic's writers do."""

import pytest

from sluice.api.choices import Partitioner
from tests.unit.plan.browse.placed_keys import KEYS, java, librdkafka, look_at


@pytest.mark.parametrize(
    ("places", "rule", "note"),
    [
        ([], java, ""),
        ([(key, java(key)) for key in KEYS], java, ""),
        ([(key, librdkafka(key)) for key in KEYS], librdkafka, "by CRC32, which fits 40 of 40 keys"),
        ([*((key, librdkafka(key)) for key in KEYS), (b"customer-17", 4)], librdkafka, "fits 40 of 41 keys"),
        ([(key, java(key, 3 if number % 2 else 6)) for number, key in enumerate(KEYS)], java, "had 3 partitions"),
        (None, java, "can't be read, so keys were placed by Murmur2"),
    ],
)
def test_new_keys_go_by_the_partitioner_that_fits_and_a_note_names_it(places, rule, note):
    placer, keys = look_at(places), [b"new-%d" % number for number in range(20)]
    assert list(map(placer.place, keys)) == list(map(rule, keys))
    assert [note in one for one in placer.notes] == ([True] if note else [])


def test_a_tombstone_goes_to_the_record_that_librdkafka_has_written():
    assert look_at([(key, librdkafka(key)) for key in KEYS]).place(b"customer-17", is_tombstone=True) == 5


def test_a_declared_partitioner_holds_but_a_tombstone_that_would_miss_its_record_is_refused():
    placer = look_at([(key, librdkafka(key)) for key in KEYS], Partitioner.MURMUR2)
    with pytest.raises(ValueError, match=r"would go to partition 4 and delete nothing.*--partition 5"):
        placer.place(b"customer-17", is_tombstone=True)
    assert placer.place(b"customer-17") == 4
    assert "earlier records in another partition" in next(iter(placer.notes))


def test_where_no_partitioner_fits_only_keys_that_were_seen_are_placed():
    placer = look_at([(key, number % 6) for number, key in enumerate(KEYS)])
    assert placer.place(KEYS[8]) == 2
    with pytest.raises(ValueError, match=r"spec\.partitioner.*--partition"):
        placer.place(b"new")


def test_one_key_that_fits_two_partitioners_proves_neither():
    both = next(key for key in KEYS if java(key) == librdkafka(key))
    placer = look_at([(both, java(both))])
    assert (placer.place(both), placer.notes) == (java(both), {})
    assert placer.place(b"customer-17") == 4
    assert "too few keys" in next(iter(placer.notes))


def test_a_custom_partitioner_needs_a_partition():
    with pytest.raises(ValueError, match="is Custom: set --partition"):
        look_at([], Partitioner.CUSTOM).place(b"a")
