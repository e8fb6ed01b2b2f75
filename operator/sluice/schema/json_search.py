"""Search for a JSON value that fulfils some formulas and violates others, or prove that there is none."""

from __future__ import annotations

import json
import math
from collections.abc import Collection, Container, Hashable, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from fractions import Fraction
from functools import lru_cache
from itertools import chain, count, islice
from typing import Any, Final

from sluice.schema.json_formulas import KINDS, NUMBERS, Formula, Formulas, OpaqueKeywordError, find_kind

Claim = tuple[Formula, bool]
"""A formula, and whether it is to hold."""
_Choice = list[Claim]
"""Claims of which one is enough."""

_STRINGS: Final = (
    *("a", "", "A", "0", " ", "-", "é", "2026-01-01T00:00:00Z", "2026-01-01", "00:00:00Z", "P1D", "a@example.com"),
    *(
        "https://example.com/",
        "192.0.2.1",
        "::1",
        "00000000-0000-0000-0000-000000000000",
        "/a",
        "YQ==",
        "MA==",
        "\\ {[",
    ),
)
_LONGEST_EXAMPLE: Final = 1_100_000
_MOST_NUMBERS: Final = 100
"""Numbers that are tried, besides those that a claim rules out by name."""


@dataclass(frozen=True, slots=True)
class FoundValue:
    """A value for some claims. With ``doubt``, the field at which none was found, though there may be one."""

    value: Any = None
    doubt: str | None = None


def _pick_first(results: Iterable[FoundValue | None]) -> FoundValue | None:
    """The first value; else the first doubt; None if there is provably no value."""
    doubtful = None
    for result in results:
        if result and result.doubt is None:
            return result
        doubtful = doubtful or result
    return doubtful


def _select(facts: Iterable[Claim], op: str, holds: bool = True) -> list[Formula]:
    return [formula for formula, sign in facts if formula.op == op and sign == holds]


def _find_range(facts: Sequence[Claim], step: Fraction | int) -> tuple[Any, Any]:
    """The least and greatest multiplier of ``step`` within the limits. With a step of 0, the limits themselves."""
    low: Any = -math.inf
    high: Any = math.inf
    for formula, holds in facts:
        if formula.op in ("min", "max"):
            limit, exclusive = Fraction(formula.arg[0]) / (step or 1), formula.arg[1] == holds
            if (formula.op == "min") == holds:
                low = max(low, limit if not step else math.floor(limit) + 1 if exclusive else math.ceil(limit))
            else:
                high = min(high, limit if not step else math.ceil(limit) - 1 if exclusive else math.floor(limit))
    return low, high


class ValueSearch:
    """A search by cases. It takes for granted that writers don't send ``new_names`` where they don't declare them.

    ``assumed``: the fields at which that mattered. ``unchecked``: for a field of doubt, why readers break there
    although validators don't.
    """

    def __init__(self, formulas: Formulas, new_names: Container[str]) -> None:
        self._formulas, self._new_names = formulas, new_names
        self._results: dict[Hashable, FoundValue | None] = {}
        self._reused: set[Hashable] = set()
        self.assumed: dict[str, None] = {}
        self.unchecked: dict[str, str] = {}

    def find(self, claims: Sequence[Claim]) -> FoundValue | None:
        """A value that fulfils all claims; None if there is none."""
        self._formulas.spend(1 + len(claims))
        key = frozenset((formula.key, formula.of_writer, holds) for formula, holds in claims)
        if key in self._results:
            self._reused.add(key)
            return self._results[key]
        # The smallest value for these claims has no part for the same claims: so recursion ends with None.
        known, self._results[key] = len(self._results), None
        result = _pick_first(self._search(kind, {}, [], claims) for kind in KINDS)
        while result and key in self._reused and len(self._results) > known:
            self._results.popitem()  # it may rest on that None
        self._results[key] = result
        return result

    def _search(
        self, kind: str, known: dict[tuple[int, bool], Claim], choices: list[_Choice], claims: Sequence[Claim],
        *, branches: bool = True,
    ) -> FoundValue | None:  # fmt: skip
        """Add claims to the ``known`` ones, and try the cases. Without ``branches``, only None is conclusive."""
        if any((formula.key, not holds) in known for formula, holds in claims):
            return None
        known, choices = dict(known), list(choices)
        if not self._expand(kind, known, choices, list(claims)):
            return None
        self._formulas.spend(len(known))
        facts = [claim for claim in known.values() if claim[0].op not in ("all", "any", "one", "not", "ref")]
        if (listed := _list_values(kind, facts)) is not None:
            return next((FoundValue(value) for value in listed if self._fits(value, facts, choices)), None)
        solve = {"string": self._find_string, "object": self._find_object, "array": self._find_array}.get(kind)
        if (result := solve(facts) if solve else self._find_number(kind, facts)) is None:
            return None
        new = [f for f in _select(facts, "property", False) if not f.of_writer and f.arg in self._new_names]
        new = [f for f in new if not self._is_declared(f.arg, (fact for fact, _ in facts))]
        for formula in new:
            if not self._is_declared(formula.arg, (option for choice in choices for option, _ in choice)):
                self.assumed[f"{formula.field}.{formula.arg}"] = None
                return None
        if not choices or not branches or (not new and result.doubt is None and self._fits(result.value, [], choices)):
            return result
        return self._branch(kind, known, choices)

    def _expand(
        self, kind: str, known: dict[tuple[int, bool], Claim], choices: list[_Choice], todo: list[Claim]
    ) -> bool:
        """Take claims apart into ``known`` and ``choices``. Returns False at a contradiction."""
        for formula, holds in todo:
            self._formulas.spend()
            op, same = formula.op, known.get((formula.key, holds))
            if same and same[0].of_writer >= formula.of_writer:
                continue
            if kind not in formula.kinds or op == "type":
                if holds != (op != "type" or kind in formula.arg):
                    return False
                continue
            if (formula.key, not holds) in known:
                return False
            known[formula.key, holds] = formula, holds
            if op == "one":
                todo.append((self._formulas.split_one(formula, holds), holds))
            elif op in ("not", "ref") or op == ("all" if holds else "any"):
                todo += [(part, holds != (op == "not")) for part in formula.parts]
            elif op in ("all", "any"):
                choices.append([(part, holds) for part in formula.parts])
        return all(choices)

    def _branch(self, kind: str, known: dict[tuple[int, bool], Claim], choices: list[_Choice]) -> FoundValue | None:
        """Try the options of the choice that has the fewest left. A choice that is made already is dropped."""

        def is_possible(formula: Formula, holds: bool) -> bool:
            return self._search(kind, known, choices, [(formula, holds)], branches=False) is not None

        rest = sorted(choices, key=lambda choice: choice[0][0].of_writer)
        best: tuple[_Choice, _Choice] | None = None
        for choice in list(rest):
            options = [option for option in choice if is_possible(*option)]
            if not all(is_possible(formula, not holds) for formula, holds in options):
                rest.remove(choice)
            elif best is None or len(options) < len(best[1]):
                best = choice, options
                if len(options) <= 1:
                    break
        if best is None:
            return self._search(kind, known, [], [])
        rest.remove(best[0])
        return _pick_first(self._search(kind, known, rest, [option]) for option in best[1])

    def _is_declared(self, name: str, formulas: Iterable[Formula]) -> bool:
        """Whether one of the writer's formulas says anything about a property."""
        for formula in formulas:
            self._formulas.spend()
            if not formula.of_writer:
                continue
            if formula.op in ("all", "any", "one", "not", "ref"):
                found = self._is_declared(name, formula.parts)
            elif formula.op == "properties":
                says_nothing = formula.parts[1].op == "all" and not formula.parts[1].parts
                found = not says_nothing and self._fits(name, [(formula.parts[0], True)])
            else:
                found = formula.op == "opaque" or (formula.op in ("property", "required") and formula.arg == name)
            if found:
                return True
        return False

    def _fits(self, value: Any, facts: Iterable[Claim], choices: Iterable[_Choice] = ()) -> bool:
        """Whether a value may fulfil claims and choices. The real validators have the last word."""

        def may_hold(formula: Formula, holds: bool) -> bool:
            with suppress(OpaqueKeywordError):
                return self._formulas.holds(formula, value) == holds
            return True

        return all(may_hold(*fact) for fact in facts) and all(any(may_hold(*o) for o in choice) for choice in choices)

    def _try_values(self, values: Iterable[Any], facts: Sequence[Claim]) -> FoundValue:
        found = next((FoundValue(value) for value in values if self._fits(value, facts)), None)
        return found or FoundValue(doubt=max((formula.field for formula, _ in facts), key=len, default=""))

    def _find_number(self, kind: str, facts: Sequence[Claim]) -> FoundValue | None:
        steps = [formula.arg for formula in _select(facts, "multiple")] + [Fraction(1)] * (kind != "fraction")
        avoided = [formula.arg for formula in _select(facts, "multiple", False)] + [Fraction(1)] * (kind == "fraction")
        if steps:
            step = Fraction(math.lcm(*(s.numerator for s in steps)), math.gcd(*(s.denominator for s in steps)))
            if any(step % other == 0 for other in avoided):
                return None
        else:  # any fraction: take steps that are fine enough for the range
            low, high = _find_range(facts, 0)
            if low > high:
                return None
            step = Fraction(1, 2) if low < high else abs(low) or Fraction(1)
            while low < high and (step * 10 > high - low or any(step % other == 0 for other in avoided)):
                self._formulas.spend(100)
                step /= 10
        low, high = _find_range(facts, step)
        start, tries = min(max(0, low), high), _MOST_NUMBERS + sum(len(f.arg) for f in _select(facts, "enum", False))
        near = (start + sign * distance for distance in range(tries) for sign in (1, -1))
        numbers = (times * step for times in near if low <= times <= high)
        values = (int(number) if kind == "integer" else float(number) for number in numbers)
        result = self._try_values((value for value in values if find_kind(value) == kind), facts)
        all_tried = high - low < tries and (bool(steps) or len(set(_find_range(facts, 0))) == 1)
        return None if result.doubt is not None and all_tried else result

    def _find_string(self, facts: Sequence[Claim]) -> FoundValue | None:
        if (result := self._try_strings(facts)) is None:
            return None
        for content in _select(facts, "opaque", False):
            if isinstance(content.arg, str) and not content.of_writer:
                self.unchecked[content.field] = f"the reader decodes it by {content.arg}, unlike the writer"
                return FoundValue(doubt=content.field)
        return result

    def _try_strings(self, facts: Sequence[Claim]) -> FoundValue | None:
        low, high = _find_range(facts, 1)
        if (low := max(low, 0)) > high or (high == 0 and not self._fits("", facts)):
            return None
        seeds = [*chain.from_iterable(_sample_pattern(formula.arg[0]) for formula in _select(facts, "text"))]
        seeds += [*filter(None, ["".join(seeds[::2])]), *_STRINGS]
        if low > _LONGEST_EXAMPLE:
            return self._try_values((), facts)
        self._formulas.spend(low // 100)
        padded = (seed.ljust(low, seed[-1:] or "a") for seed in seeds)
        longer = (seed + ending for seed in seeds for ending in "aA0 ")
        excluded = sum(len(formula.arg) for formula in _select(facts, "enum", False))
        numbered = (f"{seeds[0]}{number}".ljust(low, "a") for number in range(excluded))
        return self._try_values(chain(padded, longer, numbered), facts)

    def _find_object(self, facts: Sequence[Claim]) -> FoundValue | None:
        make, rules = self._formulas.make, _select(facts, "properties")
        named: dict[str, list[Claim]] = {}
        for formula, holds in facts:
            if formula.op == "property":
                named.setdefault(formula.arg, []).append((formula.parts[0], holds))
            elif formula.op == "required":
                named.setdefault(formula.arg, []).extend([] if holds else [(make("any"), True)])
        if any(_has_opaque(rule.parts[0], self._formulas) for rule in rules):
            return self._try_values([{}], facts)

        def find_named(name: str, *more: Claim) -> FoundValue | None:
            ruled = [(rule.parts[1], True) for rule in rules if self._formulas.holds(rule.parts[0], name)]
            found = self.find([*named.get(name, ()), *ruled, *more])
            return found and FoundValue({name: found.value}, found.doubt)

        def find_unnamed(of_name: list[Claim], of_value: list[Claim], left: list[Formula]) -> FoundValue | None:
            if not (name := self.find(of_name)) or not (found := self.find(of_value)):
                return None
            if not left:
                return FoundValue({name.value: found.value}, found.doubt if name.doubt is None else name.doubt)
            selector, inner = left[0].parts
            cases = ((False, of_value), (True, [*of_value, (inner, True)]))
            return _pick_first(find_unnamed([*of_name, (selector, fits)], case, left[1:]) for fits, case in cases)

        def find_entry(of_name: list[Claim], of_value: list[Claim], taken: Collection[str]) -> FoundValue | None:
            names = (name for name in named if name not in taken and self._fits(name, of_name))
            other = [(make("type", frozenset({"string"})), True), (make("enum", [*named, *taken]), False)]
            last = (find_unnamed([*of_name, *other], of_value, rules) for _ in range(1))
            return _pick_first(chain((find_named(name, *of_value) for name in names), last))

        needed = dict.fromkeys(f.arg for f in _select(facts, "required") + _select(facts, "property", False))
        low, high = _find_range(facts, 1)
        if max(low, len(needed)) > high:
            return None
        value: dict[str, Any] = {}

        def find_entries() -> Iterator[FoundValue | None]:
            yield from map(find_named, needed)
            for broken in _select(facts, "properties", False):
                claims = [(broken.parts[0], True)], [(broken.parts[1], False)]
                if self._fits(value, [(broken, True)]):
                    yield find_entry(*claims, value) or find_entry(*claims, ())
            while len(value) < low and not doubts:
                yield find_entry([], [], value)

        doubts: list[FoundValue] = []
        for entry in find_entries():
            if entry is None:
                return None
            if entry.doubt is None:
                value.update(entry.value)
            else:
                doubts.append(entry)
        return doubts[0] if doubts else self._try_values([value], facts)

    def _find_array(self, facts: Sequence[Claim]) -> FoundValue | None:
        # Pairs of a first index and a claim: for all items from there on, and for so many of them.
        every = [(f.arg, (f.parts[0], True)) for f in _select(facts, "items")]
        every += [(0, (f.parts[0], False)) for f in _select(facts, "contains", False) if f.arg == 1]
        some = [(f.arg, (f.parts[0], False), 1) for f in _select(facts, "items", False)]
        some += [(0, (f.parts[0], True), f.arg) for f in _select(facts, "contains") if f.arg]
        single = [(f.arg, (f.parts[0], holds)) for f, holds in facts if f.op == "item"]
        tail = max([0, *(at + 1 for at, _ in single), *(at for at, _ in every)])

        def list_claims(index: int) -> list[Claim]:
            return [claim for at, claim in every if at <= index] + [claim for at, claim in single if at == index]

        low, high = _find_range(facts, 1)
        high = min(high, next((at for at in range(tail + 1) if not self.find(list_claims(at))), high))
        low = max(0, low, *(at + 1 for at, claim in single if not claim[1]), *(at + times for at, _, times in some))
        low = max(low, 2 * len(_select(facts, "unique", False)))
        if low > high:
            return None
        for few in _select(facts, "contains", False):
            if not few.arg or any(n >= few.arg and not self.find([c, (few.parts[0], False)]) for _, c, n in some):
                return None
        placed: dict[int, list[Claim]] = {}
        for first, claim, times in some:
            if not any(self.find([*list_claims(at), claim]) for at in range(first, min(max(first, tail) + 1, high))):
                return None
            places = islice(count(first), min(high - first, tail + len(placed) + times))
            free = (at for at in places if self.find([*list_claims(at), *placed.get(at, ()), claim]))
            for at in list(islice(free, times)):
                placed.setdefault(at, []).append(claim)
        value: list[Any] = []
        for at in range(max([low, *(at + 1 for at in placed)])):
            claims = [*list_claims(at), *placed.get(at, ())]
            if _select(facts, "unique"):
                self._formulas.spend(at)
                claims.append((self._formulas.make("enum", value), False))
            if not (item := self.find(claims)) or item.doubt is not None:
                return item or self._try_values((), facts)
            value.append(item.value)
        return self._try_values([value, value + value[-1:], value[:1] * len(value)], facts)


def _has_opaque(formula: Formula, formulas: Formulas) -> bool:
    formulas.spend()
    return formula.op in ("opaque", "ref") or any(_has_opaque(part, formulas) for part in formula.parts)


def _list_values(kind: str, facts: Sequence[Claim]) -> list[Any] | None:
    """All values of a kind that come into question, if they are few."""
    for enum in _select(facts, "enum"):
        values = list(enum.arg.values())
        if kind in NUMBERS:  # 1 and 1.0 are equal
            values += [
                int(v) if isinstance(v, float) else float(v) for v in values if find_kind(v) in ("integer", "whole")
            ]
        return [value for value in values if find_kind(value) == kind]
    return [None] if kind == "null" else [False, True] if kind == "boolean" else None


@lru_cache(256)
def _sample_pattern(keywords: str) -> list[str]:
    """The first and the last string, in sorted order, that a pattern may match."""
    import re2

    options = re2.Options()
    options.log_errors = False
    with suppress(re2.error, KeyError):  # another dialect, or no pattern: other strings are tried
        ends = re2.compile(json.loads(keywords)["pattern"], options).possiblematchrange(64)
        return [end.decode(errors="ignore") for end in ends]
    return []
