"""A record's partition and offset are accepted in every form in which Sluice prints them, and nothing else is."""

import random
import re
import string

import pytest

from sluice.plan.browse.positions import (
    PlainBounds,
    RecordPosition,
    looks_like_time_of_day,
    parse_position,
    replace_positions,
)

WITH_TOPIC = (
    "{topic}/{partition}:{offset}",
    "from={topic}/{partition}:{offset}",
    "  from={topic}/{partition}:{offset}  ",
    "{topic}/{partition}/{offset}",
    "[sluice-replay-source={topic}/{partition}/{offset}]",
    "sluice-dead-letter-source={topic}/{partition}/{offset}",
    "offset {offset} of {topic}-{partition}",
    "offset {offset} in {topic}-{partition},",
    "{topic}-{partition}, offset {offset}:",
    "{topic}-{partition}: offset {offset}",
    "{topic}-{partition} at offset {offset}",
)
WITHOUT_TOPIC = (
    "{partition}:{offset}",
    "({partition}:{offset})",
    "offset {offset} of partition {partition}:",
    "offset {offset} in partition {partition}",
    "(partition {partition}, offset {offset})",
    "Partition {partition}, offset {offset}",
)


def draw_position(draw):
    letters = string.ascii_letters + string.digits + "._-"
    topic = "".join(draw.choices(letters, k=draw.choice([1, 3, 12, 249])))
    topic = draw.choice([topic, "orders-2", "from", "offset", "7", "partition", "a.b-1-2"])
    return RecordPosition(topic, draw.choice([0, 2, 14, 2**31 - 1]), draw.randrange(2 ** draw.choice([1, 7, 40, 63])))


def test_every_printed_form_is_read_back():
    draw = random.Random(1)  # noqa: S311
    for _ in range(1000):
        position = draw_position(draw)
        assert parse_position(str(position)) == position
        assert parse_position(draw.choice(WITH_TOPIC).format(**vars(position))) == position
        bare = RecordPosition(None, position.partition, position.offset)
        assert parse_position(draw.choice(WITHOUT_TOPIC).format(**vars(position))) == bare
    assert parse_position("offset 68 of partition 2 of orders:") == RecordPosition("orders", 2, 68)


def test_damaged_text_is_rejected_or_read_as_the_numbers_that_it_contains():
    draw = random.Random(2)  # noqa: S311
    pieces = [*":/-=@ .,0179\n\0\u0663\u00b2\ud800", "from=", "offset ", "9" * 5000, "", "", ""]
    accepted = 0
    for _ in range(5000):
        text = draw.choice(WITH_TOPIC + WITHOUT_TOPIC).format(**vars(draw_position(draw)))
        for _ in range(draw.randrange(1, 4)):
            at = draw.randrange(len(text) + 1)
            text = text[:at] + draw.choice(pieces) + text[at + draw.randrange(3) :]
        position = parse_position(text)
        if position is None:
            continue
        accepted += 1
        assert {str(position.partition), str(position.offset)} <= set(re.findall("[0-9]+", text)), text
        assert position.partition < 2**31
        assert position.offset < 2**63
        assert parse_position(str(position)) == position
    assert 100 < accepted < 4900


@pytest.mark.parametrize(
    "text",
    [
        *("", "68", "2:", ":68", "2:-1", "-1:5", "2:68:1", "orders:68", "orders/68", "orders/", "a/b/2:68", "2:6 8"),
        *("14:00", "09:30", "9:05", "14:30Z", "2026-11-01T14:30", "2026/11/01", "offset:68", "time:1772359200000"),
        *("snapshot:billing@2:68", "6h", f"{2**31}:0", f"0:{2**63}", "from=orders/", "2:68 2:69"),
    ],
)
def test_other_text_is_no_position(text):
    assert parse_position(text) is None


def test_a_position_that_could_be_a_time_of_day_is_recognized():
    assert all(map(looks_like_time_of_day, ["14:30", "2:37", "0:10", "23:59"]))
    assert not any(map(looks_like_time_of_day, ["2:68", "24:30", "2:5", "2:130", "orders/14:30", "68", None]))


def test_a_position_in_a_bound_limits_the_range_to_its_partition():
    assert replace_positions("orders", "2:68", None, None) == PlainBounds("offset:68", None, (2,))
    assert replace_positions("orders", "6h", "from=orders/0:70", [0]) == PlainBounds("6h", "offset:70", (0,))
    assert replace_positions("orders", "68", None, [2, 0, 2]) == PlainBounds("68", None, (0, 2))
    assert replace_positions("orders", None, None, []) == PlainBounds(None, None, None)


@pytest.mark.parametrize(
    ("start", "end", "partitions", "cause"),
    [
        ("payments/2:68", None, None, "is in topic payments"),
        ("2:68", None, [1], "but --partition specifies"),
        ("2:68", None, [1, 2], "but --partition specifies"),
        ("2:68", "1:70", None, "but --from 2:68 specifies"),
    ],
)
def test_flags_that_contradict_a_position_are_rejected(start, end, partitions, cause):
    with pytest.raises(ValueError, match=cause):
        replace_positions("orders", start, end, partitions)


@pytest.mark.parametrize("date", ["2026/11/15", "11/15/2026", "1/2/2027"])
def test_a_date_with_slashes_is_not_taken_for_a_record_of_a_topic_whose_name_is_a_number(date):
    assert parse_position(date) is None
    assert parse_position(f"sluice-replay-source={date}") is not None
