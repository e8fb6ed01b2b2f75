"""Orders the tests of a mutation so that one that catches it is likely to run early."""

import re
from collections import Counter
from collections.abc import Collection, Mapping
from typing import Final

_OVERHEAD_SECONDS: Final = 0.05


def order_tests(function: str, cpu_seconds: Mapping[str, float], catchers: Collection[str] = ()) -> list[str]:
    """Sort the tests' names by their cost for the chance of a catch. ``function`` is ``module:name``.

    The ``catchers`` have caught other mutations of the function, and come first. The chance of another test is higher
    for each word that it shares with the function, above all in its path, and lower if similar tests come before it.
    """
    module_words, words = _split_words(function.partition(":")[0]), _split_words(function)
    costs = {}
    for name, seconds in cpu_seconds.items():
        chance = 3 ** len(module_words & _split_words(name.partition("::")[0])) * 2 ** len(words & _split_words(name))
        costs[name] = (seconds + _OVERHEAD_SECONDS) / chance
    earlier: Counter[str] = Counter()
    for name in sorted(costs, key=lambda name: (costs[name], name)):
        test_function = name.partition("[")[0]
        earlier[test_function] += 1
        costs[name] *= earlier[test_function]
    return sorted(costs, key=lambda name: (name not in catchers, costs[name], name))


def _split_words(text: str) -> set[str]:
    """The beginnings of the longer words, so that ``deleted`` matches ``deletion``."""
    return {word[:5].lower().removesuffix("s") for word in re.findall(r"[A-Za-z][a-z]{3,}", text)}
