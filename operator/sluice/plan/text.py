"""Numbers and names in sentences: ``1 broker serves``, ``2 brokers serve``."""

import re
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from sluice.plan.kafka_types import TopicPartition

_NAMED: Final = 5
_PLAIN_WORD: Final = re.compile(r"[a-z]+('s)?,? ")


_IRREGULAR: Final = {"are": "is", "have": "has", "were": "was", "don't": "doesn't"}
"""The singular of each irregular plural verb."""


def format_count(number: int, noun: str, verb: str = "") -> str:
    """A number with its noun and an optional verb (pass its plural): ``1 broker is``, ``2 brokers are``."""
    return _with_verb(f"{number:,} {noun}" if number == 1 else f"{number:,} {noun}s", verb, singular=number == 1)


def name_items(noun: str, names: Sequence[str], verb: str = "") -> str:
    """A noun with the first few names and an optional verb (pass its plural): ``topic a is``, ``topics a, b are``."""
    return _with_verb(f"{noun if len(names) == 1 else noun + 's'} {join_some(names)}", verb, singular=len(names) == 1)


def is_or_are(number: int) -> str:
    """``is`` for one, and ``are`` for any other number."""
    return "is" if number == 1 else "are"


def format_occurrences(number: int) -> str:
    """``once``, or for example ``3 times``."""
    return "once" if number == 1 else f"{number:,} times"


def _with_verb(subject: str, verb: str, *, singular: bool) -> str:
    if not verb:
        return subject
    return f"{subject} {_IRREGULAR.get(verb, f'{verb}s') if singular else verb}"


def join_some(items: Sequence[str], most: int = _NAMED) -> str:
    """Join the first ``most`` items with commas, and count the rest: ``a, b, c, d, e and 2 more``."""
    more = len(items) - most
    return ", ".join(items[:most]) + (f" and {more} more" if more > 0 else "")


def join_alternatives(items: Sequence[str]) -> str:
    """Join the first few items as alternatives, and count the rest: ``a, b or c``, ``a, b, c, d, e or 2 others``."""
    named = list(items[:_NAMED])
    if more := len(items) - len(named):
        named.append(format_count(more, "other"))
    return f"{', '.join(named[:-1])} or {named[-1]}" if len(named) > 1 else "".join(named)


def join_sentences(sentences: Iterable[str]) -> str:
    """Join messages with periods, and capitalize all but the first.

    A name such as ``spec.keys`` or ``demo-nodes-0`` keeps its spelling at the start of a sentence.
    """
    return ". ".join(
        sentence[0].upper() + sentence[1:] if number and _PLAIN_WORD.match(sentence) else sentence
        for number, sentence in enumerate(sentences)
    )


def describe_partitions(places: Sequence[TopicPartition]) -> str:
    """Partitions in words: the first five by name, and the other topics, which would else look unaffected."""
    named = join_some([str(place) for place in places])
    others = sorted({place.topic for place in places[_NAMED:]} - {place.topic for place in places[:_NAMED]})
    return f"{named} (also in {name_items('topic', others)})" if others else named


def format_bytes(size: int) -> str:
    """Bytes as a quantity for people, to a tenth: ``9.8Gi``."""
    power = min(max(0, size.bit_length() - 1) // 10, 4)
    return f"{size / 1024**power:.1f}".removesuffix(".0") + ("", "Ki", "Mi", "Gi", "Ti")[power]


def describe_bytes(size: int) -> str:
    """Bytes in a sentence, where a number needs a unit: ``9.8Gi``, ``512 bytes``."""
    return format_bytes(size) if size >= 1024 else format_count(size, "byte")
