"""The comparison of a table with its copy."""

from collections.abc import Mapping

from bench.applications.application import Comparison


def compare_rows(table: Mapping[str, str], target: Mapping[str, str]) -> Comparison:
    """Compare the rows' values by primary key. Every difference is a change that never arrived, so it is also lost."""
    differences = {
        "missing_rows": len(table.keys() - target.keys()),
        "deleted_rows_left": len(target.keys() - table.keys()),
        "outdated_rows": sum(table[key] != target[key] for key in table.keys() & target.keys()),
    }
    total = sum(differences.values())
    return Comparison(wrong=total, lost=total, details={"rows": len(table), **differences})
