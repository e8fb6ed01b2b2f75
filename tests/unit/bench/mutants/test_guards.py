"""The lists of the mutation benchmark match the code and the architecture page."""

import re

from bench.mutants.functions import read_guards, select_functions
from bench.mutants.mutations import list_mutations
from bench.mutants.project import SLUICE
from bench.mutants.results import read_equivalents


def list_deleted_things() -> list[str]:
    page = (SLUICE.root / "docs" / "architecture.md").read_text(encoding="utf-8")
    section = page.partition("\n## What Sluice deletes\n")[2].partition("\n## ")[0]
    cells = re.findall(r"^\| ([^|]+) \|", section, re.MULTILINE)[1:]
    return [re.sub(r"\[(.*?)\]\(.*?\)", r"\1", cell) for cell in cells]


def test_each_listed_function_exists_and_each_row_of_the_table_has_a_subject() -> None:
    guards = read_guards(SLUICE)
    subjects = {subject.replace("`", "") for subject, functions in guards.items() if functions}
    rows = [row.replace("`", "") for row in list_deleted_things()]

    assert rows
    assert [row for row in rows if row not in subjects] == []


def test_each_mutation_that_is_listed_as_equivalent_has_a_reason_and_still_exists() -> None:
    equivalents = read_equivalents(SLUICE.equivalents)
    names = {name for name, _ in equivalents}
    functions = [function for function in select_functions(SLUICE) if function.name in names]
    existing = {(mutation.function.name, mutation.id) for mutation in list_mutations(SLUICE, functions)}

    assert all(equivalents.values())
    assert equivalents.keys() - existing == set()
