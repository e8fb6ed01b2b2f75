"""Find a JSON value that satisfies some formulas and violates others, or prove that there is none.

`json_comparison` explains what this is for, and `json_formulas` lists the operations of formulas.

The input is a list of *claims*. A claim is a formula together with whether it has to hold. For each kind of value
(string, integer, object and so on), the search does this:

1. `_expand` takes the logical operations apart. That leaves *facts*, which are claims about simple conditions such as
   ``min``, and *choices*, which are lists of claims of which at least one has to be true.
2. A solver for that kind, such as `_find_number`, builds a value from the facts alone. The solvers for objects and
   arrays start a new search for each property or item.
3. If that value doesn't satisfy the choices, `_branch` picks one choice and repeats these steps for each option.

For example, take the claims that ``all(type(integer), min(0))`` holds and that ``any(max(-1), min(1))`` doesn't. All
kinds but integers contradict the type. For integers, the facts are "at least 0", "not at most -1" and "not at least 1",
so `_find_number` returns 0.

Every function of the search has three possible results, and it is essential to keep them apart:

- ``FoundValue(value)`` is a candidate. It may be wrong, since the real validators check it afterwards.
- ``FoundValue(doubt=field)`` means that no value was found, but that one may exist. For example, the search can't
  reason about regular expressions, and only tries some strings.
- ``None`` is a proof that no value exists. Nothing checks it, and a wrong ``None`` lets a breaking change pass as
  compatible. If a solver has only run out of ideas, it must return a doubt, as `_try_values` does.

The search makes one assumption. Most schemas allow undeclared properties, so adding an optional property would strictly
be a breaking change: an old record could have used that name for something else. The search assumes that no record
does, and lists the field in `ValueSearch.assumed`, so that the user gets a note.
"""

import json
import math
from collections.abc import Collection, Container, Hashable, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from fractions import Fraction
from functools import lru_cache
from itertools import chain, islice
from typing import Any, Final

from sluice.schema.json_formulas import KINDS, NUMBERS, Formula, Formulas, OpaqueKeywordError, find_kind

Claim = tuple[Formula, bool]
"""A formula, and whether it has to hold (True) or has to fail (False)."""
_Choice = list[Claim]
"""Claims of which at least one has to be true."""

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
"""Strings to try: a few short ones, examples of common formats and encodings, and one that has no format."""
_LONGEST_EXAMPLE: Final = 1_100_000
_MOST_NUMBERS: Final = 100
"""The number of steps that `_find_number` tries from its start. Each value that an ``enum`` excludes adds a step."""


@dataclass(frozen=True, slots=True)
class FoundValue:
    """A candidate value. If ``doubt`` is set, no value was found for that field, although one may exist.

    The field of the top-level value is the empty string, so test ``doubt`` with ``is None``.
    """

    value: Any = None
    doubt: str | None = None


@dataclass(frozen=True, slots=True)
class _PropertyRules:
    """The facts that restrict an object's properties.

    Attributes:
        by_name: for each property that a fact mentions by name, the claims about its value.
        general: the ``properties`` formulas that have to hold. Each applies to all names that satisfy its first part.
    """

    by_name: dict[str, list[Claim]]
    general: list[Formula]


class _ItemRules:
    """The facts that restrict an array's items.

    Attributes:
        demands: (index, claim, count) means that at least that many items from that index on satisfy the claim.
        tail: from this index on, all items have the same claims, so one of them can stand for the rest.
    """

    def __init__(self, facts: Sequence[Claim]) -> None:
        """Sort the facts by the items that they restrict. A claim is a formula and whether it has to hold."""
        self._from_index = [(fact.arg, (fact.parts[0], True)) for fact in _select(facts, "items")]
        """(index, claim) means that every item from that index on satisfies the claim."""
        for fact in _select(facts, "contains", False):
            if fact.arg == 1:  # fewer than one item matches
                self._from_index.append((0, (fact.parts[0], False)))
        self._at_index = [(fact.arg, (fact.parts[0], holds)) for fact, holds in facts if fact.op == "item"]
        """(index, claim) means that the item at that index satisfies the claim."""
        # An `items` formula that has to fail demands one item that violates it. `contains` demands its count.
        self.demands = [(fact.arg, (fact.parts[0], False), 1) for fact in _select(facts, "items", False)]
        self.demands += [(0, (fact.parts[0], True), fact.arg) for fact in _select(facts, "contains") if fact.arg]
        after_single_items = max((index + 1 for index, _ in self._at_index), default=0)
        last_start = max((index for index, _ in self._from_index), default=0)
        self.tail: int = max(after_single_items, last_start)

    def list_claims(self, index: int) -> list[Claim]:
        """Return the claims about the item at an index, apart from the ``demands``."""
        claims = [claim for first, claim in self._from_index if first <= index]
        return claims + [claim for at, claim in self._at_index if at == index]

    def count_needed_items(self) -> int:
        """Return the lowest length that these facts allow. An item that has to violate a formula has to exist."""
        lengths = [index + 1 for index, (_, holds) in self._at_index if not holds]
        lengths += [first + times for first, _, times in self.demands]
        return int(max(lengths, default=0))


class _PartialObject:
    """The entries that were found for an object so far, and the doubts about those that weren't found."""

    def __init__(self) -> None:
        self.value: dict[str, Any] = {}
        self.doubts: list[FoundValue] = []

    def add(self, entry: FoundValue) -> None:
        """Add an entry. A doubt doesn't end the search, because a proof may still follow."""
        if entry.doubt is None:
            self.value.update(entry.value)
        else:
            self.doubts.append(entry)


def _pick_first(results: Iterable[FoundValue | None]) -> FoundValue | None:
    """Combine the results of alternatives: the first value, otherwise the first doubt, otherwise None."""
    doubtful = None
    for result in results:
        if result and result.doubt is None:
            return result
        doubtful = doubtful or result
    return doubtful


def _select(facts: Iterable[Claim], op: str, holds: bool = True) -> list[Formula]:
    return [formula for formula, sign in facts if formula.op == op and sign == holds]


def _find_range(facts: Sequence[Claim], step: Fraction | int) -> tuple[Any, Any]:
    """Return the lowest and highest n for which ``n * step`` satisfies the ``min`` and ``max`` facts.

    With a step of 1, this is the range of a length or size. With a step of 0, it returns the limits themselves, whether
    they are exclusive or not.
    """
    low: Any = -math.inf
    high: Any = math.inf
    for formula, holds in facts:
        if formula.op not in ("min", "max"):
            continue
        limit = Fraction(formula.arg[0])
        # Negation swaps both the direction and the exclusiveness: "not at least 3" is "less than 3".
        is_lower_limit = (formula.op == "min") == holds
        is_exclusive = formula.arg[1] == holds
        if is_lower_limit:
            low = max(low, _count_steps_above(limit, step, is_exclusive=is_exclusive))
        else:
            high = min(high, -_count_steps_above(-limit, step, is_exclusive=is_exclusive))
    return low, high


def _count_steps_above(limit: Fraction, step: Fraction | int, *, is_exclusive: bool) -> Fraction | int:
    """Return the lowest n for which ``n * step`` satisfies a lower limit. With a step of 0, return the limit."""
    if not step:
        return limit
    if is_exclusive:
        return math.floor(limit / step) + 1
    return math.ceil(limit / step)


class ValueSearch:
    """The search for the values of one comparison. ``new_names`` are the properties that the reader's schema adds.

    Attributes:
        assumed: the fields for which a proof assumed that old records don't contain a new property, in order.
        unchecked: for the field of a doubt, the reason why consumers break there although validators accept the value.
    """

    def __init__(self, formulas: Formulas, new_names: Container[str]) -> None:
        self._formulas, self._new_names = formulas, new_names
        self._results: dict[Hashable, FoundValue | None] = {}
        self._reused: set[Hashable] = set()
        self.assumed: dict[str, None] = {}
        self.unchecked: dict[str, str] = {}

    def find(self, claims: Sequence[Claim]) -> FoundValue | None:
        """Return a value that satisfies all claims, a doubt, or None if no such value exists. Results are cached."""
        self._formulas.spend(1 + len(claims))
        key = frozenset((formula.key, formula.of_writer, holds) for formula, holds in claims)
        if key in self._results:
            self._reused.add(key)
            return self._results[key]
        # With a recursive schema, the search for a property can lead back to the same claims. That inner search may
        # return None: if a part of a value satisfied the same claims, the part itself would be a smaller solution.
        cached_before = len(self._results)
        self._results[key] = None
        result = _pick_first(self._search(kind, {}, [], claims) for kind in KINDS)
        # If that provisional None was used and has turned out to be wrong, so may be all results cached since then.
        while result and key in self._reused and len(self._results) > cached_before:
            self._results.popitem()
        self._results[key] = result
        return result

    def _search(
        self, kind: str, known: dict[tuple[int, bool], Claim], choices: list[_Choice], claims: Sequence[Claim],
        *, branches: bool = True,
    ) -> FoundValue | None:  # fmt: skip
        """Find a value of one kind that satisfies the ``known`` claims, the open ``choices`` and the new ``claims``.

        With ``branches=False``, this is a quick test for a contradiction: None is still a proof, but a value may
        violate the choices.

        A claim is a formula and whether it has to hold, and a choice is a list of claims of which one has to be true.
        None means that no such value exists.
        """
        if any((formula.key, not holds) in known for formula, holds in claims):
            return None
        known = dict(known)
        choices = list(choices)
        if not self._expand(kind, known, choices, list(claims)):
            return None
        self._formulas.spend(len(known))
        facts = [claim for claim in known.values() if claim[0].op not in ("all", "any", "one", "not", "ref")]
        # If there are only a few possible values, as for an enum, trying them all decides the search.
        listed = _list_values(kind, facts)
        if listed is not None:
            return next((FoundValue(value) for value in listed if self._fits(value, facts, choices)), None)
        # Build a value from the simple facts alone, and look at the choices only afterwards.
        result = self._solve(kind, facts)
        if result is None:
            return None
        new_properties = self._list_violated_new_properties(facts)
        if self._assume_missing(new_properties, choices):
            return None
        if not choices or not branches:
            return result
        # If only an open choice of the writer declares a new property, the answer depends on the option.
        if not new_properties and result.doubt is None and self._fits(result.value, [], choices):
            return result
        return self._branch(kind, known, choices)

    def _solve(self, kind: str, facts: Sequence[Claim]) -> FoundValue | None:
        if kind == "string":
            return self._find_string(facts)
        if kind == "object":
            return self._find_object(facts)
        if kind == "array":
            return self._find_array(facts)
        return self._find_number(kind, facts)

    def _list_violated_new_properties(self, facts: Sequence[Claim]) -> list[Formula]:
        """Return the reader's new properties that have to be violated, and that no fact of the writer declares."""
        violated = _select(facts, "property", False)
        new = [formula for formula in violated if not formula.of_writer and formula.arg in self._new_names]
        return [formula for formula in new if not self._is_declared(formula.arg, (fact for fact, _ in facts))]

    def _assume_missing(self, new_properties: Sequence[Formula], choices: list[_Choice]) -> bool:
        """Return whether old records are assumed to be without one of these properties. See the module's docstring."""
        for formula in new_properties:
            options = (option for choice in choices for option, _ in choice)
            if not self._is_declared(formula.arg, options):
                self.assumed[f"{formula.field}.{formula.arg}"] = None
                return True
        return False

    def _expand(
        self, kind: str, known: dict[tuple[int, bool], Claim], choices: list[_Choice], todo: list[Claim]
    ) -> bool:
        """Take the claims in ``todo`` apart into ``known`` and ``choices``. Return False at a contradiction.

        A claim is a formula and whether it has to hold, for a value of this ``kind``. All three collections are changed
        in place: the parts of a logical operation are appended to ``todo`` while the loop runs, or become a choice if
        only one of them has to be true.
        """
        for formula, holds in todo:
            self._formulas.spend()
            same = known.get((formula.key, holds))
            # If both schemas contain a formula, keep the writer's copy, because `_is_declared` looks for that.
            if same and same[0].of_writer >= formula.of_writer:
                continue
            if kind not in formula.kinds or formula.op == "type":
                # The kind alone decides: a condition on other kinds always holds.
                is_true = formula.op != "type" or kind in formula.arg
                if holds != is_true:
                    return False
                continue
            if (formula.key, not holds) in known:
                return False
            known[formula.key, holds] = formula, holds
            self._split_claim(formula, holds, choices, todo)
        return all(choices)  # a choice without options can't be satisfied

    def _split_claim(self, formula: Formula, holds: bool, choices: list[_Choice], todo: list[Claim]) -> None:
        """Add the parts of a logical operation to ``todo`` if all have to be true, or to ``choices`` if one has to."""
        op = formula.op
        if op == "one":
            todo.append((self._formulas.split_one(formula, holds), holds))
        elif op == "not":
            todo += [(part, not holds) for part in formula.parts]
        elif op == "ref" or op == ("all" if holds else "any"):
            # An `all` that holds, or an `any` that fails, makes a claim about each of its parts.
            todo += [(part, holds) for part in formula.parts]
        elif op in ("all", "any"):
            choices.append([(part, holds) for part in formula.parts])

    def _branch(self, kind: str, known: dict[tuple[int, bool], Claim], choices: list[_Choice]) -> FoundValue | None:
        """Pick the choice with the fewest possible options, which keeps the search small, and try each of them.

        A choice is a list of claims, its options, of which at least one has to be true. An option is possible unless it
        contradicts the ``known`` claims. Return the first value that an option leads to, otherwise a doubt, or None if
        no value exists.
        """

        def is_possible(formula: Formula, holds: bool) -> bool:
            return self._search(kind, known, choices, [(formula, holds)], branches=False) is not None

        # The reader's choices come first.
        undecided = sorted(choices, key=lambda choice: choice[0][0].of_writer)
        best: tuple[_Choice, _Choice] | None = None  # a choice, and those of its options that are possible
        for choice in list(undecided):
            options = [option for option in choice if is_possible(*option)]
            if not all(is_possible(formula, not holds) for formula, holds in options):
                # One option can't be false, so the known claims already satisfy this choice.
                undecided.remove(choice)
            elif best is None or len(options) < len(best[1]):
                best = choice, options
                if len(options) <= 1:
                    break
        if best is None:
            return self._search(kind, known, [], [])
        undecided.remove(best[0])
        return _pick_first(self._search(kind, known, undecided, [option]) for option in best[1])

    def _is_declared(self, name: str, formulas: Iterable[Formula]) -> bool:
        """Return whether any of these formulas is from the writer's schema and may restrict the property ``name``."""
        for formula in formulas:
            self._formulas.spend()
            if not formula.of_writer:
                continue
            if formula.op in ("all", "any", "one", "not", "ref"):
                found = self._is_declared(name, formula.parts)
            elif formula.op == "properties":
                # Part 0 selects the names, and part 1 restricts their values. An empty `all` allows anything.
                says_nothing = formula.parts[1].op == "all" and not formula.parts[1].parts
                found = not says_nothing and self._fits(name, [(formula.parts[0], True)])
            else:
                found = formula.op == "opaque" or (formula.op in ("property", "required") and formula.arg == name)
            if found:
                return True
        return False

    def _fits(self, value: Any, facts: Iterable[Claim], choices: Iterable[_Choice] = ()) -> bool:
        """Return False only if the value certainly violates a fact or a choice. Opaque formulas count as satisfied."""

        def may_hold(formula: Formula, holds: bool) -> bool:
            with suppress(OpaqueKeywordError):
                return self._formulas.holds(formula, value) == holds
            return True

        return all(may_hold(*fact) for fact in facts) and all(any(may_hold(*o) for o in choice) for choice in choices)

    def _try_values(self, values: Iterable[Any], facts: Sequence[Claim]) -> FoundValue:
        """Return the first value that fits the facts. Otherwise return a doubt, since other values might fit."""
        found = next((FoundValue(value) for value in values if self._fits(value, facts)), None)
        return found or FoundValue(doubt=max((formula.field for formula, _ in facts), key=len, default=""))

    def _find_number(self, kind: str, facts: Sequence[Claim]) -> FoundValue | None:
        """Choose a step of which every solution is a multiple, and try the multiples that are nearest to 0.

        Fractions without a ``multiple`` fact have no such step, so any step that is fine enough for the range is used.

        Return None only if it is proven that no number satisfies the facts. Otherwise a failure is returned as a doubt.
        """
        steps = [formula.arg for formula in _select(facts, "multiple")]
        avoided = [formula.arg for formula in _select(facts, "multiple", False)]
        # An integer is a multiple of 1, and a fraction must not be one.
        if kind == "fraction":
            avoided.append(Fraction(1))
        else:
            steps.append(Fraction(1))
        step = _find_common_step(steps, avoided) if steps else self._find_fine_step(facts, avoided)
        if step is None:
            return None
        low, high = _find_range(facts, step)
        tries = _MOST_NUMBERS + _count_excluded(facts)
        result = self._try_values(_list_multiples(kind, step, low, high, tries), facts)
        # A failure is a proof only if every possible number was tried.
        lowest, highest = _find_range(facts, 0)
        all_tried = high - low < tries and (bool(steps) or lowest == highest)
        return None if result.doubt is not None and all_tried else result

    def _find_fine_step(self, facts: Sequence[Claim], avoided: Sequence[Fraction]) -> Fraction | None:
        """Return a step with several multiples in the range of the facts, or None if that range is empty."""
        low, high = _find_range(facts, 0)
        if low > high:
            return None
        if low == high:
            return Fraction(abs(low) or 1)
        step = Fraction(1, 2)
        while step * 10 > high - low or any(step % other == 0 for other in avoided):
            self._formulas.spend(100)
            step /= 10
        return step

    def _find_string(self, facts: Sequence[Claim]) -> FoundValue | None:
        """Find a string. If only the reader declares how its content is encoded, record that in ``unchecked``."""
        if (result := self._try_strings(facts)) is None:
            return None
        for content in _select(facts, "opaque", False):
            if isinstance(content.arg, str) and not content.of_writer:
                self.unchecked[content.field] = (
                    f"the consumer's schema decodes it as {content.arg}, but the producer's schema doesn't"
                )
                return FoundValue(doubt=content.field)
        return result

    def _try_strings(self, facts: Sequence[Claim]) -> FoundValue | None:
        """Try likely strings. Only the limits on the length can prove that there is none."""
        # The shortest and the longest length that the facts allow.
        low, high = _find_range(facts, 1)
        low = max(low, 0)
        if low > high or (high == 0 and not self._fits("", facts)):
            return None
        seeds = _list_seed_strings(facts)
        if low > _LONGEST_EXAMPLE:
            return self._try_values((), facts)
        self._formulas.spend(low // 100)
        padded = (seed.ljust(low, seed[-1:] or "a") for seed in seeds)
        longer = (seed + ending for seed in seeds for ending in "aA0 ")
        excluded = _count_excluded(facts)
        numbered = (f"{seeds[0]}{number}".ljust(low, "a") for number in range(excluded))
        return self._try_values(chain(padded, longer, numbered), facts)

    def _find_object(self, facts: Sequence[Claim]) -> FoundValue | None:
        """Build a small object, by adding only the properties that the facts demand.

        The helpers return each property as an *entry*, which is an object with only that property.
        """
        rules = self._collect_property_rules(facts)
        if any(_has_opaque(rule.parts[0], self._formulas) for rule in rules.general):
            return self._try_values([{}], facts)  # it is unknown which names such a rule applies to
        # A `property` formula holds if the property is missing, so violating it requires the property.
        needed = dict.fromkeys(fact.arg for fact in _select(facts, "required") + _select(facts, "property", False))
        fewest, most = _find_range(facts, 1)
        if max(fewest, len(needed)) > most:
            return None
        found = _PartialObject()
        for entry in self._find_demanded_entries(facts, rules, needed, found):
            if entry is None:
                return None
            found.add(entry)
        while len(found.value) < fewest and not found.doubts:
            entry = self._find_entry(rules, [], [], taken=found.value)
            if entry is None:
                return None
            found.add(entry)
        if found.doubts:
            return found.doubts[0]
        # The entries were found one by one, so the whole object can still violate a fact such as maxProperties.
        return self._try_values([found.value], facts)

    def _find_demanded_entries(
        self, facts: Sequence[Claim], rules: _PropertyRules, needed: Iterable[str], found: _PartialObject
    ) -> Iterator[FoundValue | None]:
        """Find an entry for each ``needed`` name, and for each rule that ``found`` has to violate but doesn't yet."""
        for name in needed:
            yield self._find_named_entry(rules, name, [])
        for rule in _select(facts, "properties", False):
            is_still_satisfied = self._fits(found.value, [(rule, True)])
            if is_still_satisfied:
                yield self._find_violating_entry(rules, rule, found.value)

    def _collect_property_rules(self, facts: Sequence[Claim]) -> _PropertyRules:
        by_name: dict[str, list[Claim]] = {}
        for formula, holds in facts:
            if formula.op == "property":
                by_name.setdefault(formula.arg, []).append((formula.parts[0], holds))
            elif formula.op == "required":
                claims = by_name.setdefault(formula.arg, [])
                if not holds:  # the property must be missing, so its value gets a claim that nothing satisfies
                    claims.append((self._formulas.make("any"), True))
        return _PropertyRules(by_name, _select(facts, "properties"))

    def _find_violating_entry(self, rules: _PropertyRules, rule: Formula, taken: Collection[str]) -> FoundValue | None:
        """Find an entry that violates a ``properties`` formula: the rule applies to its name, and rejects its value."""
        of_name, of_value = [(rule.parts[0], True)], [(rule.parts[1], False)]
        # A new property leaves the others as they are. But None is a proof only after the taken names were tried too.
        return self._find_entry(rules, of_name, of_value, taken) or self._find_entry(rules, of_name, of_value, ())

    def _find_entry(
        self, rules: _PropertyRules, of_name: list[Claim], of_value: list[Claim], taken: Collection[str]
    ) -> FoundValue | None:
        """Find an entry whose name isn't ``taken``, and whose name and value satisfy these claims."""
        make = self._formulas.make
        is_other_name = [(make("type", frozenset({"string"})), True), (make("enum", [*rules.by_name, *taken]), False)]

        def try_names() -> Iterator[FoundValue | None]:
            for name in rules.by_name:
                if name not in taken and self._fits(name, of_name):
                    yield self._find_named_entry(rules, name, of_value)
            yield self._find_unnamed_entry(rules.general, [*of_name, *is_other_name], of_value)

        return _pick_first(try_names())

    def _find_named_entry(self, rules: _PropertyRules, name: str, of_value: list[Claim]) -> FoundValue | None:
        """Find the entry for a given name. Its value satisfies ``of_value`` and all rules that apply to the name."""
        general = [(rule.parts[1], True) for rule in rules.general if self._formulas.holds(rule.parts[0], name)]
        found = self.find([*rules.by_name.get(name, ()), *general, *of_value])
        return found and FoundValue({name: found.value}, found.doubt)

    def _find_unnamed_entry(
        self, general: list[Formula], of_name: list[Claim], of_value: list[Claim]
    ) -> FoundValue | None:
        """Find an entry by searching for its name as well as for its value.

        The name decides which of the ``general`` rules apply to the value. So each rule gives two cases: either the
        name doesn't match the rule, or it does and the value satisfies the rule.
        """
        if not (name := self.find(of_name)) or not (found := self.find(of_value)):
            return None
        if not general:
            return FoundValue({name.value: found.value}, found.doubt if name.doubt is None else name.doubt)
        selector, inner = general[0].parts
        cases = (
            ([*of_name, (selector, False)], of_value),
            ([*of_name, (selector, True)], [*of_value, (inner, True)]),
        )
        return _pick_first(self._find_unnamed_entry(general[1:], *case) for case in cases)

    def _find_array(self, facts: Sequence[Claim]) -> FoundValue | None:
        """Build a short array: work out its possible lengths, assign the claims to indexes, and find each item."""
        rules = _ItemRules(facts)
        shortest, longest = self._find_lengths(facts, rules)
        if shortest > longest or self._has_too_many_matches(facts, rules):
            return None
        placed = self._place_demands(rules, longest)
        if placed is None:
            return None
        length = max([shortest, *(index + 1 for index in placed)])
        value: list[Any] = []
        for index in range(length):
            claims = [*rules.list_claims(index), *placed.get(index, ())]
            if _select(facts, "unique"):
                self._formulas.spend(index)
                claims.append((self._formulas.make("enum", value), False))
            item = self.find(claims)
            if item is None:
                return self._try_values((), facts)  # a doubt, because other choices might have succeeded
            if item.doubt is not None:
                return item
            value.append(item.value)
        # The second and third candidates repeat an item, in case uniqueItems has to be violated.
        return self._try_values([value, value + value[-1:], value[:1] * len(value)], facts)

    def _find_lengths(self, facts: Sequence[Claim], rules: _ItemRules) -> tuple[Any, Any]:
        """Return the lowest and the highest length that an array can have."""
        shortest, longest = _find_range(facts, 1)
        # The array has to end before the first index for which no item exists.
        for index in range(rules.tail + 1):
            if not self.find(rules.list_claims(index)):
                longest = min(longest, index)
                break
        for_duplicates = 2 * len(_select(facts, "unique", False))
        return max(0, shortest, rules.count_needed_items(), for_duplicates), longest

    def _has_too_many_matches(self, facts: Sequence[Claim], rules: _ItemRules) -> bool:
        """Return whether a fact of the form "fewer than n items match" is impossible.

        That is the case if n is 0, or if another fact demands n items that all match.
        """
        for limit in _select(facts, "contains", False):
            if not limit.arg:
                return True
            for _, claim, times in rules.demands:
                if times >= limit.arg and not self.find([claim, (limit.parts[0], False)]):
                    return True
        return False

    def _place_demands(self, rules: _ItemRules, longest: Any) -> dict[int, list[Claim]] | None:
        """Give each demand the first indexes that can satisfy it. Return None if no index at all can.

        This is greedy, so it proves nothing if an item fails later.

        A demand requires that ``times`` items from the index ``first`` on satisfy a claim. The result lists the
        demanded claims by index, and ``longest`` is the array's highest possible length.
        """
        placed: dict[int, list[Claim]] = {}
        for first, claim, times in rules.demands:
            # From `rules.tail` on, all indexes have the same claims, so trying one of them is enough.
            distinct_indexes = range(first, min(max(first, rules.tail) + 1, longest))
            if not any(self.find([*rules.list_claims(index), claim]) for index in distinct_indexes):
                return None
            end = min(longest, first + rules.tail + len(placed) + times)
            free = (
                index
                for index in range(first, end)
                if self.find([*rules.list_claims(index), *placed.get(index, ()), claim])
            )
            for index in list(islice(free, times)):
                placed.setdefault(index, []).append(claim)
        return placed


def _list_seed_strings(facts: Sequence[Claim]) -> list[str]:
    """Return samples for each pattern, then all their lower bounds joined into one string, and then common strings."""
    seeds: list[str] = []
    for formula in _select(facts, "text"):
        seeds += _sample_pattern(formula.arg[0])
    if joined := "".join(seeds[::2]):
        seeds.append(joined)
    return [*seeds, *_STRINGS]


def _count_excluded(facts: Sequence[Claim]) -> int:
    """Return the number of values that the ``enum`` facts rule out."""
    return sum(len(formula.arg) for formula in _select(facts, "enum", False))


def _find_common_step(steps: Sequence[Fraction], avoided: Sequence[Fraction]) -> Fraction | None:
    """Return the least common multiple of ``steps``, or None if it is a multiple of an ``avoided`` number."""
    numerator = math.lcm(*(step.numerator for step in steps))
    denominator = math.gcd(*(step.denominator for step in steps))
    common = Fraction(numerator, denominator)
    if any(common % other == 0 for other in avoided):
        return None
    return common


def _list_multiples(kind: str, step: Fraction, low: Any, high: Any, tries: int) -> Iterator[int | float]:
    """Yield the numbers ``n * step`` of a kind for n from ``low`` to ``high``, starting with the n nearest to 0."""
    start = min(max(0, low), high)
    for distance in range(tries):
        for times in (start + distance, start - distance):
            if not low <= times <= high:
                continue
            value = int(times * step) if kind == "integer" else float(times * step)
            if find_kind(value) == kind:
                yield value


def _has_opaque(formula: Formula, formulas: Formulas) -> bool:
    """Return whether evaluating the formula may reach an opaque one. References count, since they can form cycles."""
    formulas.spend()
    return formula.op in ("opaque", "ref") or any(_has_opaque(part, formulas) for part in formula.parts)


def _list_values(kind: str, facts: Sequence[Claim]) -> list[Any] | None:
    """Return all possible values of a kind if they can be listed, as for an ``enum`` or a boolean. Otherwise None."""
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
    """Return RE2's lower and upper bound for the strings that match a pattern. They often match it themselves."""
    import re2

    options = re2.Options()
    options.log_errors = False
    with suppress(re2.error, KeyError):  # RE2 doesn't know the syntax, or this is a format and not a pattern
        ends = re2.compile(json.loads(keywords)["pattern"], options).possiblematchrange(64)
        return [end.decode(errors="ignore") for end in ends]
    return []
