"""Finds topic settings that Kafka's own definitions would reject, and suggests the correct names and values."""

import difflib
import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Final

from sluice.api.duration import AMBIGUOUS_POINT, MILLISECONDS, count_days, list_meanings
from sluice.api.topic import CLEANUP_POLICY, RETENTION_BYTES, RETENTION_MS
from sluice.api.topic_settings import LONGEST, SettingDefinition, load_definitions, parse_value, split_list
from sluice.plan.text import format_count

_MILLISECONDS: Final = {"hours": MILLISECONDS["h"], "minutes": MILLISECONDS["m"]}
_MONTHS: Final = re.compile(r"([0-9]{1,4}) *(m|M|[Mm]o|[Mm]onths?)")
_DECIMAL_SIZE: Final = re.compile(r"([0-9]{1,9}(?:\.[0-9]{1,3})?) *([kmgtp])b?", re.IGNORECASE | re.ASCII)
_GROUPED: Final = re.compile(r"[0-9]{1,3}([,.' ][0-9]{3})+|[0-9]+[lL]")
_FIELDS: Final = {
    "partitions": "partitions",
    "num.partitions": "partitions",
    "replicas": "replicas",
    "replication.factor": "replicas",
    "default.replication.factor": "replicas",
}
"""Fields of the spec, by the names that other tools have for them."""
_SHOWN: Final = 60
"""Characters of a name or value that a sentence repeats."""


@dataclass(frozen=True)
class SettingFault:
    """A topic setting that Kafka would refuse, with advice. ``everywhere``: in any version or compatible product."""

    name: str
    sentence: str
    everywhere: bool


def find_faults(config: Mapping[str, str], version: str | None = None) -> Iterator[SettingFault]:
    """The topic settings that this version of Kafka would refuse; without a version, those that all versions would."""
    definitions = load_definitions(version)
    for name, text in sorted(config.items()):
        if (definition := definitions.get(name)) is None:
            yield _explain_name(name, text, version)
        elif (value := parse_value(definition, text)) is None:
            sentence = f'{name} can\'t be "{text[:_SHOWN]}"{_advise_value(definition, text.strip())}'
            yield SettingFault(name, sentence, everywhere=not definition.words)
        elif (allowed := _check_range(definition, value)) is not None:
            yield SettingFault(name, f"{name} can't be {value}: set {allowed}", everywhere=False)


def describe_corrections(config: Mapping[str, str | None], refusal: str) -> str:
    """Sentences that follow Kafka's ``refusal`` of these settings, and say what to set; empty without any."""
    faults = find_faults({name: text for name, text in config.items() if text is not None})
    # Another product may have the name, and refuse only its value.
    doubted = {name for name in config if name in refusal and (name in load_definitions() or "Unknown" in refusal)}
    return "".join(f" {fault.sentence}." for fault in faults if fault.everywhere or fault.name in doubted)


def find_doubtful_limits(config: Mapping[str, str]) -> Iterator[str]:
    """Warnings about retention settings that Kafka accepts but that are probably mistakes, such as a wrong unit."""
    if config.get(CLEANUP_POLICY) == "":
        yield (
            f"{CLEANUP_POLICY} is empty, so Kafka neither deletes nor compacts records, whatever the retention is. If"
            " you didn't mean that, set delete or compact"
        )
    for name, unit, least, meant in (
        (RETENTION_MS, "millisecond", 60_000, "d"),
        (RETENTION_BYTES, "byte", 1024, "GiB"),
    ):
        if re.fullmatch(r"[0-9]{1,5}", text := config.get(name, "")) and int(text) < least:
            remedy = f"add a unit, as in {text}{meant}" if int(text) else "set -1 for no limit"
            yield (
                f"{name} is only {format_count(int(text), unit)}, so Kafka deletes records almost immediately. If you "
                f"meant a higher limit, {remedy}"
            )
    if re.fullmatch(r"[0-9]{5,9}", text := config.get(RETENTION_MS, "")):
        days, rest = divmod(int(text), MILLISECONDS["d"] // 1000)
        minutes = int(text) / MILLISECONDS["m"]
        # A whole number of days in seconds suggests the wrong unit, unless it is also whole minutes in milliseconds.
        if not rest and not minutes.is_integer():
            yield (
                f"{RETENTION_MS} is in milliseconds, so {text} is only about {format_count(round(minutes), 'minute')}. "
                f"If you meant {format_count(days, 'day')}, set {days}d"
            )


def _explain_name(name: str, text: str, version: str | None) -> SettingFault:
    """The fault of a setting whose name this Kafka version doesn't know, with the name that was probably meant."""
    definitions = load_definitions(version)
    if name in _FIELDS:
        return SettingFault(name, f"{name} isn't a topic setting: set spec.{_FIELDS[name]}", everywhere=True)
    if sentence := _suggest_equivalent(name, text[:_SHOWN], definitions):
        return SettingFault(name, sentence, everywhere=True)
    in_other_version = load_definitions().get(name)
    if in_other_version is not None:
        sentence = f"Kafka {version} no longer supports {name}: remove it"
        if in_other_version.versions:
            sentence = f"Kafka {version} doesn't support {name}: remove it, or run Kafka {in_other_version.versions[0]}"
        return SettingFault(name, sentence, everywhere=False)
    stem, _, unit = name.rpartition(".")
    if unit in ("days", "seconds") and f"{stem}.ms" in definitions:
        sentence = f'{name} isn\'t a topic setting: set {stem}.ms: "{text[:_SHOWN]}{unit[0]}"'
        return SettingFault(name, sentence, everywhere=True)
    public = (known.name for known in definitions.values() if known.versions and not known.name.startswith("internal."))
    meant = _find_similar(re.sub(r"[_-]", ".", name), public)
    remedy = f"did you mean {meant}? If not, remove it" if meant else "remove it"
    return SettingFault(name, f"{name[:_SHOWN]} isn't a topic setting in Apache Kafka 4: {remedy}", everywhere=False)


def _suggest_equivalent(name: str, text: str, definitions: Mapping[str, SettingDefinition]) -> str | None:
    """The topic setting to use in place of a broker setting, or of a setting in hours or minutes."""
    in_milliseconds = f"{name.rpartition('.')[0]}.ms" if name.endswith(tuple(_MILLISECONDS)) else None
    for definition in definitions.values():
        if name in definition.synonyms:
            return f'{name} is a broker setting: for a topic, set {definition.name}: "{_in_milliseconds(name, text)}"'
        if definition.name == in_milliseconds:
            return f'{name} isn\'t a topic setting: set {definition.name}: "{_in_milliseconds(name, text)}"'
    return None


def _find_similar(text: str, known: Iterable[str]) -> str | None:
    by_lower = {name.lower(): name for name in known}
    return next((by_lower[name] for name in difflib.get_close_matches(text[:_SHOWN].lower(), by_lower, 1, 0.75)), None)


def _advise_value(definition: SettingDefinition, text: str) -> str:
    """The rest of the sentence about a value without one clear meaning."""
    if definition.words:
        return _advise_words(definition, text)
    if definition.type == "BOOLEAN":
        return ": set true or false"
    if definition.type == "DOUBLE":
        example = text.replace(",", ".") if re.fullmatch("0,[0-9]{1,9}", text) else "0.5"
        return f": set a number such as {example}"
    if _GROUPED.fullmatch(text[:_SHOWN]):
        return f": set only digits, as in {re.sub('[^0-9]', '', text[:_SHOWN])}"
    if found := AMBIGUOUS_POINT.search(text):
        return f", because {found[0]} is ambiguous: write {' or '.join(list_meanings(found[0]))}"
    if definition.name.endswith(".ms"):
        return _advise_time(text)
    if definition.name.endswith(".bytes"):
        return _advise_size(text)
    return ": set a whole number"


def _advise_words(definition: SettingDefinition, text: str) -> str:
    """The advice for a setting that accepts only certain words."""
    allowed = f"{', '.join(definition.words[:-1])} or {definition.words[-1]}"
    if definition.type == "LIST":
        allowed += ", or both separated by a comma"
    wrong = next((item for item in split_list(text) if parse_value(definition, item) is None), text)
    if meant := _find_similar(wrong, definition.words):
        return f": did you mean {meant}? Set {allowed}"
    return f": set {allowed}"


def _advise_time(text: str) -> str:
    found = _MONTHS.fullmatch(text)
    if found is None:
        return ": set whole milliseconds, or a time such as 30min, 12h, 7d, 2w or 1y"
    number, unit = found.groups()
    months = int(number)
    advice = f": set {count_days(months)}d for {format_count(months, 'month')}"
    if unit in ("m", "M"):
        advice += f", or {number}min for minutes"
    return advice


def _advise_size(text: str) -> str:
    found = _DECIMAL_SIZE.fullmatch(text)
    if found is None:
        return ": set whole bytes, or a size such as 512KiB, 100MiB or 1GiB"
    number, prefix = found.groups()
    # The number has at most three decimals, so its thousandths are an exact integer.
    thousandths = round(float(number) * 1000)
    decimal_bytes = thousandths * 1000 ** "kmgtp".index(prefix.lower())
    return f", which is ambiguous: set {number}{prefix.upper()}iB (powers of 1024) or {decimal_bytes}"


def _check_range(definition: SettingDefinition, value: str) -> str | None:
    """The allowed numbers, if the value is none of them."""
    if definition.numbers:
        return None if int(value) in definition.numbers else f"one of {', '.join(map(str, definition.numbers))}"
    if definition.type not in ("INT", "LONG", "DOUBLE"):
        return None
    largest = 2**31 - 1 if definition.type == "INT" else LONGEST
    lowest = -largest - 1 if definition.lowest is None else definition.lowest
    highest = largest if definition.highest is None else definition.highest
    number = float(value) if definition.type == "DOUBLE" else int(value)
    return f"at least {lowest}" if number < lowest else f"at most {highest}" if number > highest else None


def _in_milliseconds(key: str, value: str) -> str:
    """The value in the unit of the topic's key."""
    factor = _MILLISECONDS.get(key.rpartition(".")[2])
    try:
        number = int(value)
    except ValueError:
        return value
    return str(number * factor) if factor is not None and number >= 0 else value
