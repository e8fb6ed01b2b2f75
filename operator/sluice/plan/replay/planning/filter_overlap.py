"""Finds out whether the filters of two replays select some of the same records.

A filter is a list of conditions, and a condition is a set of alternative *terms*, such as "the key is jane". A term
implies others: that key also has a prefix, and is in one share of all keys. Two filters overlap if each condition of
one of them has a term that the other filter implies.

The ledger is kept for ever, so it stores only HMACs of the terms.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from enum import Enum, auto
from typing import Any, Final

from sluice.api.replay_selection import HeaderSelection, KeySelection, Selection
from sluice.cel.expressions import VARIABLES
from sluice.cel.parser import CelParser
from sluice.cel.regex import compile_regex
from sluice.cel.syntax import Syntax
from sluice.plan.replay.hidden_filters import compute_hmac

_KEY: Final = "key"
_ANY_KEY: Final = ".*"
"""The regular expression that Sluice advises for leaving out records without a key."""
_LONGEST_PREFIX: Final = 100
_SAME_SECRET: Final = "secret"  # noqa: S105 - a term
"""A term that every filter implies. Its HMAC shows whether two summaries can be compared."""

KeyHash = Callable[[bytes], int]
"""The 32-bit murmur2 hash of a key."""


class FilterOverlap(Enum):
    """Whether some record can match two filters."""

    NONE = auto()
    UNKNOWN = auto()
    CERTAIN = auto()


@dataclass(frozen=True)
class FilterSummary:
    """The terms of a filter. With ``lists_keys``, the first condition consists of exact keys or of shares of keys."""

    conditions: tuple[frozenset[str], ...] = ()
    implied: frozenset[str] = frozenset()
    lists_keys: bool = False

    @classmethod
    def read(cls, stored: Mapping[str, Any]) -> FilterSummary:
        """Parse a summary from a ledger entry; the inverse of `as_json`."""
        return cls(tuple(map(frozenset, stored["conditions"])), frozenset(stored["implied"]), stored["listsKeys"])

    def as_json(self) -> dict[str, Any]:
        """Serialize the summary for a ledger entry."""
        conditions = [sorted(terms) for terms in self.conditions]
        return {"conditions": conditions, "implied": sorted(self.implied), "listsKeys": self.lists_keys}

    def hide(self, secret: bytes) -> FilterSummary:
        """The summary with an HMAC in place of each term."""

        def hide_all(terms: Iterable[str]) -> frozenset[str]:
            return frozenset(compute_hmac(secret, term.encode()) for term in terms)

        return FilterSummary(tuple(map(hide_all, self.conditions)), hide_all(self.implied), self.lists_keys)

    def compare(self, other: FilterSummary) -> FilterOverlap:
        """Compare two summaries, of which both or neither are hidden."""
        own_met, others_met = other._list_met(self), self._list_met(other)
        if all(own_met) or all(others_met):
            return FilterOverlap.CERTAIN
        is_comparable = not self.implied.isdisjoint(other.implied)
        if is_comparable and self.lists_keys and other.lists_keys and not (own_met[0] or others_met[0]):
            return FilterOverlap.NONE
        return FilterOverlap.UNKNOWN

    def _list_met(self, other: FilterSummary) -> list[bool]:
        """For each condition of the ``other`` filter, whether this filter implies one of its terms."""
        terms = self.implied.union(*self.conditions)
        return [not terms.isdisjoint(condition) for condition in other.conditions]


def summarize_filter(select: Selection | None, hash_key: KeyHash, rival: Selection | None = None) -> FilterSummary:
    """The terms of a filter, in clear text.

    For a comparison, ``rival`` is the other filter, or an empty one if only its summary is known. The result then also
    has the prefixes of keys and headers, and those of the rival's regular expressions that match them.
    """
    if select is None:
        return FilterSummary()
    conditions = []
    implied = {_SAME_SECRET}
    for subject, match in _list_matches(select):
        conditions.append(frozenset(_list_terms(subject, match)))
        if not (isinstance(match, HeaderSelection) and match.absent):
            implied.add(f"{subject}\0present")
        if rival is not None:
            implied.update(_list_looser_terms(subject, match, rival))
    key = select.key or KeySelection()
    implied.update(_name_share(hash_key(text.encode()) * 100 >> 32) for text in key.exact or ())
    if select.value is not None:
        conditions += _split_expression(select.value.cel)
    return FilterSummary(tuple(conditions), frozenset(implied), bool(key.exact or key.hash_range))


def _list_matches(select: Selection) -> Iterator[tuple[str, KeySelection | HeaderSelection]]:
    if select.key is not None and select.key.regex != _ANY_KEY:
        yield _KEY, select.key
    for header in select.headers:
        yield f"header {header.name}", header


def _list_terms(subject: str, match: KeySelection | HeaderSelection) -> list[str]:
    if isinstance(match, KeySelection) and match.hash_range is not None:
        return [_name_share(share) for share in range(match.hash_range.from_, match.hash_range.to)]
    if isinstance(match, HeaderSelection) and match.absent:
        return [f"{subject}\0absent"]
    terms = [f"{subject}\0exact {text}" for text in match.exact or ()]
    terms += (f"{subject}\0prefix {text}" for text in match.prefix or ())
    if match.regex is not None:
        terms.append(f"{subject}\0regex {match.regex}")
    return terms or [f"{subject}\0present"]


def _list_looser_terms(subject: str, match: KeySelection | HeaderSelection, rival: Selection) -> Iterator[str]:
    texts = [*(match.exact or ()), *(match.prefix or ())]
    for text in texts:
        yield from (f"{subject}\0prefix {text[: end + 1]}" for end in range(min(len(text), _LONGEST_PREFIX)))
    for other_subject, other in _list_matches(rival):
        if other_subject == subject and other.regex is not None and _matches_any(other.regex, texts):
            yield f"{subject}\0regex {other.regex}"


def _matches_any(regex: str, texts: Iterable[str]) -> bool:
    try:
        search = compile_regex(regex)
    except ValueError:  # its replay is refused for that
        return False
    return any(search(text.encode()) for text in texts)


def _name_share(share: int) -> str:
    return f"{_KEY}\0share {share}"


def _split_expression(cel: str) -> list[frozenset[str]]:
    """The operands of an expression's ``&&`` as conditions, each with the operands of its ``||`` as terms."""
    try:
        tree = CelParser(cel, VARIABLES).tree
    except ValueError, RecursionError:  # its replay is refused for that
        return [frozenset({cel})]
    return [
        frozenset(term for part in _list_operands(condition, "||") for term in _name_alternatives(part))
        for condition in _list_operands(tree, "&&")
    ]


def _list_operands(node: Syntax, sign: str) -> list[Syntax]:
    if (node.kind, node.name) != ("operator", sign):
        return [node]
    return [operand for part in node.parts for operand in _list_operands(part, sign)]


def _name_alternatives(node: Syntax) -> list[str]:
    """Terms that don't depend on spaces, quotes or parentheses. ``a in [b, c]`` gives ``a == b`` and ``a == c``."""
    nodes = [node]
    if (node.kind, node.name) == ("operator", "in") and node.parts[1].kind == "list":
        nodes = [node._replace(name="==", parts=(node.parts[0], item)) for item in node.parts[1].parts]
    return [repr([(part.kind, part.name, len(part.parts), part.value) for part in one.walk()]) for one in nodes]
