"""The comparison of the job's output with the numbers that follow from its input."""

from collections import Counter, defaultdict
from collections.abc import Iterable

from bench.applications.application import Comparison


def compare_numbers(visits: Iterable[str], results: Iterable[str]) -> Comparison:
    """Compare results such as ``ann 17 3`` with visits such as ``ann 17``, which are in order for each visitor.

    A visit is lost if it has no result. A number that is too low also counts, because the state has lost a visit.
    """
    counts: Counter[str] = Counter()
    expected: dict[str, int] = {}
    for visit in visits:
        visitor = visit.split()[0]
        counts[visitor] += 1
        expected[visit] = counts[visitor]
    found: defaultdict[str, list[int]] = defaultdict(list)
    for result in results:
        visit, _, number = result.rpartition(" ")
        found[visit].append(int(number))
    numbered = expected.keys() & found.keys()
    differences = {
        "missing": len(expected.keys() - found.keys()),
        "too_low": sum(min(found[visit]) < expected[visit] for visit in numbered),
        "too_high": sum(max(found[visit]) > expected[visit] for visit in numbered),
        "repeated": sum(len(numbers) - 1 for numbers in found.values()),
        "without_input": len(found.keys() - expected.keys()),
    }
    return Comparison(
        wrong=sum(differences.values()),
        lost=differences["missing"] + differences["too_low"],
        details={"visits": len(expected), **differences},
    )
