"""Kafka's definitions of the settings of topics, and their values as people write them.

The models call `normalize_settings` when they read a Topic. So everything that decides sees the text that Kafka gets.
``topic_settings.json`` is generated from Kafka's jars by ``hack/topic_settings.py``.
"""

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass
from fractions import Fraction
from functools import cache
from importlib.resources import files
from typing import Final, Literal

from sluice.api.duration import AMBIGUOUS_POINT, MILLISECONDS

LONGEST: Final = 2**63 - 1
_MOST_CHARACTERS: Final = 100
"""Of a value that is worth reading as a number."""
_DIGITS: Final = r"[0-9]+(?:_[0-9]+)*"
_NUMBER: Final = re.compile(rf"[+-]?(?:{_DIGITS}(?:\.[0-9]*)?|\.[0-9]+)(?:[eE][+-]?[0-9]{{1,3}})?")
_AMOUNT: Final = re.compile(rf"({_DIGITS}(?:\.[0-9]+)?) *([A-Za-z]+) *")
_TIME_WORDS: Final = {
    "y": ("year", "years"),
    "w": ("week", "weeks"),
    "d": ("day", "days"),
    "h": ("hr", "hrs", "hour", "hours"),
    "m": ("min", "mins", "minute", "minutes"),
    "s": ("sec", "secs", "second", "seconds"),
    "ms": ("millisecond", "milliseconds"),
}
_TIME_UNITS: Final = {word: MILLISECONDS[unit] for unit, words in _TIME_WORDS.items() for word in (unit, *words)}
_SIZE_UNITS: Final = {"b": 1, "bytes": 1} | {
    f"{letter}{end}": 1024**power for power, letter in enumerate("kmgtp", 1) for end in ("i", "ib")
}
"""Without GB and G: people mean 1000**3 as often as 1024**3."""
_BOOLEANS: Final = dict.fromkeys(("true", "yes", "on", "1"), "true") | dict.fromkeys(
    ("false", "no", "off", "0"), "false"
)
_UNLIMITED: Final = frozenset({"forever", "for ever", "infinite", "unlimited"})
_LIMITS: Final = frozenset({"retention.ms", "retention.bytes"})
_AGES: Final = frozenset(
    {"retention.ms", "local.retention.ms", "delete.retention.ms", "min.compaction.lag.ms", "max.compaction.lag.ms"}
)
"""Settings in which ``6m`` may be meant as months, and records are lost if it is taken for minutes."""


@dataclass(frozen=True)
class SettingDefinition:
    """A setting of topics in some ``versions`` of Kafka.

    Attributes:
        words: the allowed values, or items of a list; empty if Kafka names none.
        numbers: the allowed numbers, if they are no range.
        synonyms: the brokers' names for its default.
    """

    name: str
    type: Literal["BOOLEAN", "INT", "LONG", "DOUBLE", "STRING", "LIST"]
    versions: tuple[str, ...]
    lowest: int | None = None
    highest: int | None = None
    words: tuple[str, ...] = ()
    numbers: tuple[int, ...] = ()
    synonyms: tuple[str, ...] = ()


_OF_KAFKA_3: Final = (
    SettingDefinition("message.downconversion.enable", "BOOLEAN", ()),
    SettingDefinition("message.format.version", "STRING", ()),
    SettingDefinition("message.timestamp.difference.max.ms", "LONG", (), lowest=0),
)
"""Settings that Kafka 4 has dropped, and an external cluster may have."""


@cache
def load_definitions(version: str | None = None) -> Mapping[str, SettingDefinition]:
    """The settings of a version of Kafka by name; without a version, those of any."""
    rows = json.loads(files("sluice.api").joinpath("topic_settings.json").read_text(encoding="utf-8"))
    definitions = (
        SettingDefinition(**{key: tuple(fact) if isinstance(fact, list) else fact for key, fact in row.items()})  # type: ignore[arg-type]
        for row in rows
    )
    return {item.name: item for item in (*definitions, *_OF_KAFKA_3) if version is None or version in item.versions}


def normalize_settings(settings: Mapping[str, str]) -> dict[str, str]:
    """Settings in Kafka's notation. Unknown names, and values without one clear meaning, stay as they are."""
    return {name: normalize_value(name, text) for name, text in settings.items()}


def normalize_value(name: str, text: str) -> str:
    """One topic setting in Kafka's notation, such as milliseconds for ``7d``; unchanged if unknown or ambiguous."""
    definition = load_definitions().get(name)
    value = None if definition is None else parse_value(definition, text)
    return text if value is None else value


def parse_value(definition: SettingDefinition, text: str) -> str | None:
    """Convert a setting's value to Kafka's notation, without checking its range; None if invalid or ambiguous."""
    text = text.strip()
    match definition.type:
        case "BOOLEAN":
            return _BOOLEANS.get(text.lower())
        case "INT" | "LONG":
            number = _parse_whole_number(definition, text) if len(text) <= _MOST_CHARACTERS else None
            return None if number is None else str(number)
        case "DOUBLE":
            return _parse_ratio(text) if len(text) <= _MOST_CHARACTERS else None
        case "LIST" if definition.words:
            words = [_find_word(definition, item) for item in split_list(text)]
            # An empty policy keeps all records: only the empty text asks for that.
            return None if None in words or (text and not words) else ",".join(dict.fromkeys(filter(None, words)))
        case _:
            return _find_word(definition, text) if definition.words else text


def split_list(text: str) -> list[str]:
    """The items of ``a,b``, and of lists as templates print them: ``[a b]``, ``['a', 'b']``."""
    return re.findall(r"""[^\s,\[\]'"]+""", text)


def _find_word(definition: SettingDefinition, text: str) -> str | None:
    folded = re.sub(r"[_-]", "", text).lower()
    return next((word for word in definition.words if word.lower() == folded), None)


def _parse_whole_number(definition: SettingDefinition, text: str) -> int | None:
    """The value of an integer setting, which may have a unit of time or size; None if invalid or ambiguous."""
    if AMBIGUOUS_POINT.search(text):
        return None
    name = definition.name
    number: Fraction | None = None
    if _NUMBER.fullmatch(text):
        number = Fraction(text.replace("_", ""))
        # Tools that keep numbers as floats print the largest one rounded up.
        if definition.type == "LONG" and LONGEST < number < 2**64 and float(number) == float(LONGEST):
            return LONGEST
    elif name in _LIMITS and text.lower() in _UNLIMITED:
        return -1
    elif name.endswith(".ms"):
        number = _parse_time(text, may_be_months=name in _AGES)
    elif name.endswith(".bytes"):
        number = _parse_size(text)
    if number is None or number.denominator != 1 or abs(number) >= 2**100:
        return None
    return int(number)


def _parse_size(text: str) -> Fraction | None:
    """Bytes of an amount with a unit, such as ``1.5Gi``; None if invalid or ambiguous."""
    amount = _AMOUNT.fullmatch(text)
    if amount is None:
        return None
    number, unit = amount.groups()
    if unit.lower() not in _SIZE_UNITS:
        return None
    unit_bytes: int = _SIZE_UNITS[unit.lower()]
    return Fraction(number.replace("_", "")) * unit_bytes


def _parse_time(text: str, *, may_be_months: bool) -> Fraction | None:
    """Milliseconds of amounts in descending units, such as ``1d12h`` or ``7 days``; None if invalid or ambiguous."""
    amounts = _AMOUNT.findall(text)
    other_text = _AMOUNT.sub("", text)
    units = [unit for _, unit in amounts]
    if not amounts or other_text or any(unit.lower() not in _TIME_UNITS for unit in units):
        return None
    sizes = [_TIME_UNITS[unit.lower()] for unit in units]
    is_strictly_descending = sizes == sorted(set(sizes), reverse=True)
    if not is_strictly_descending:
        return None
    # "M" can always mean months. So can "m" after years or weeks, or alone in a setting for the age of records.
    starts_above_days = sizes[0] > MILLISECONDS["d"]
    if "M" in units or ("m" in units and starts_above_days) or (units == ["m"] and may_be_months):
        return None
    numbers = (Fraction(number.replace("_", "")) for number, _ in amounts)
    return sum((number * size for number, size in zip(numbers, sizes, strict=True)), Fraction())


def _parse_ratio(text: str) -> str | None:
    number = text.removesuffix("%").rstrip().replace("_", "")
    if not _NUMBER.fullmatch(text.removesuffix("%").rstrip()) or abs(Fraction(number)) >= 2**100:
        return None
    return str(float(Fraction(number) / 100)) if text.endswith("%") else number
