"""Settings of topics as people and tools may type them, and near misses, drawn from a seed."""

import random
from collections.abc import Iterator

from sluice.api.topic_settings import load_definitions
from sluice.versions import DEFAULT_KAFKA_VERSION

_NUMBERS = ("0", "1", "7", "-1", "-2", "-3", "+5", "007", "23", "1.5", "0.5", "1.0", ".5", "2.", "1_000", "1e3", "1e-2")
_LARGE = ("6.048e+08", "1e999", "9" * 120, *(str(2**bits + step) for bits in (20, 31, 63) for step in (-1, 0)))
_UNITS = ("d", "w", "y", "h", "m", "M", "s", "ms", " days", "Gi", "MiB", "GB", "k", "B", "%", "L")
_WORDS = ("compact", "Delete", "true", "FALSE", "no", "zstd", "CreateTime", "forever")
_NOISE = (" ", ",", "_", "-", ".", "e", "[", "]", "'", "\n", "é", "²")


def draw_settings(number: int, seed: int = 1) -> Iterator[tuple[str, str]]:
    """Names and values. Left out are the settings whose values Sluice leaves to Kafka."""
    chance = random.Random(seed)  # noqa: S311 - it has to be repeatable
    known = load_definitions(DEFAULT_KAFKA_VERSION)
    names = [name for name in known if "throttled" not in name and not name.startswith("internal.")]
    for _ in range(number):
        shape = chance.choice(
            [
                [_NUMBERS + _LARGE],
                [_NUMBERS, _UNITS],
                [_NUMBERS, _UNITS, _NUMBERS, _UNITS],
                [_WORDS],
                [_WORDS, _NOISE, _WORDS],
                [_NUMBERS + _LARGE + _UNITS + _WORDS + _NOISE] * chance.randrange(4),
            ]
        )
        yield chance.choice(names), "".join(chance.choice(pieces) for pieces in shape)
