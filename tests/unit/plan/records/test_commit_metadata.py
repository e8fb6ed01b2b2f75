"""Only metadata that Kafka Streams could have written is taken for its own."""

import base64
import random
import struct

import pytest

from sluice.plan.records.commit_metadata import is_streams_metadata
from tests.support.commit_metadata import encode_streams_metadata

TIME = struct.pack(">q", 1_800_000_000_000)


def encode(data):
    return base64.b64encode(data).decode()


@pytest.mark.parametrize(
    "metadata",
    [
        "AQAAAXRzR2sA",
        "AgAAAaMYXFAA",
        "Av//////////",
        encode_streams_metadata(5, {"KSTREAM-AGGREGATE-STATE-STORE-0000000003": 4, "fenêtres": -1}),
    ],
)
def test_both_versions_of_the_format_are_recognized(metadata):
    assert is_streams_metadata(metadata)


@pytest.mark.parametrize(
    "metadata",
    [
        "",
        "1042",
        '{"offset":7}',
        "kgo-5b1c0c95-31fc-0940",
        "AgAAAaMYXFAA\n",
        "AgAAAaMYXFAÄ",
        encode(b"\0" + TIME),
        encode(b"\3" + TIME),
        encode(b"\2" + TIME[:-1]),
        encode(b"\2" + TIME + b"\0"),
        encode(b"\2" + TIME + struct.pack(">i", 0)),
        encode(b"\2" + TIME + struct.pack(">ii", 2**31 - 1, -12)),
        encode(b"\2" + TIME + struct.pack(">ii", 1, 1) + b"\xff" + TIME),
        encode_streams_metadata(-2),
        encode_streams_metadata(5, {"windows": 4}, version=1),
    ],
)
def test_any_other_string_is_not(metadata):
    assert not is_streams_metadata(metadata)


def test_drawn_metadata_is_recognized_until_its_length_changes_and_no_damage_raises():
    draw = random.Random(1)  # noqa: S311
    for _ in range(3000):
        processors = {"ü" * draw.randrange(9) + str(n): draw.randrange(2**63) for n in range(draw.randrange(4))}
        metadata = encode_streams_metadata(draw.randrange(2**63), processors)
        assert is_streams_metadata(metadata)
        data = bytearray(base64.b64decode(metadata))
        assert not is_streams_metadata(encode(data + draw.randbytes(draw.randrange(1, 12))))
        cut = draw.randrange(len(data))
        assert is_streams_metadata(encode(data[:cut])) == (cut == 9)
        data[cut] = draw.randrange(256)
        assert is_streams_metadata(encode(data)) in (True, False)
        assert not is_streams_metadata(metadata[:cut] + draw.choice(" -_\0é") + metadata[cut + 1 :])
