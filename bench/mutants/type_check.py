"""Finds the mutations that only produce what mypy rejects, such as a call without a required argument.

One run of mypy checks many mutations, because each becomes a renamed copy beside its function. A copy without a
mutation shows which errors come from the copying.
"""

import json
import re
import subprocess
import sys
import tempfile
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path

from bench.mutants.functions import Function
from bench.mutants.mutations import Mutation
from bench.mutants.operators import TYPE_CHECKED_KINDS
from bench.mutants.project import Project

type _Owners = dict[int, Function | Mutation]
"""For each added line of a module, the mutation that it belongs to, or the function if the copy is unchanged."""


def find_rejected(project: Project, mutations: Iterable[Mutation]) -> set[Mutation]:
    """The mutations that Python can't compile, and those of `TYPE_CHECKED_KINDS` that mypy rejects."""
    rejected = set()
    by_file: dict[Path, dict[Function, list[Mutation]]] = defaultdict(lambda: defaultdict(list))
    for mutation in mutations:
        if not mutation.compiles():
            rejected.add(mutation)
        elif mutation.kind in TYPE_CHECKED_KINDS:
            by_file[project.find_file(mutation.function.module)][mutation.function].append(mutation)
    if not by_file:
        return rejected
    copies = {file: _add_copies(functions) for file, functions in by_file.items()}
    places = _run_mypy(project, {file: source for file, (source, _) in copies.items()})
    errors = Counter(copies[file][1].get(line) for file, line in places if file in copies)
    return rejected | {one for one in errors if isinstance(one, Mutation) and errors[one] > errors[one.function]}


def _add_copies(functions: Mapping[Function, Sequence[Mutation]]) -> tuple[str, _Owners]:
    original = next(iter(functions)).module_source.split("\n")
    lines: list[str] = []
    owners: _Owners = {}
    copied = 0
    for function in sorted(functions, key=lambda one: one.lines.start):
        lines += original[copied : function.lines.stop - 1]
        copied = function.lines.stop - 1
        decorator = original[function.lines.start - 2]
        decorators = [decorator] if decorator.strip() in ("@classmethod", "@staticmethod") else []
        versions: list[Function | Mutation] = [function, *functions[function]]
        for owner in versions:
            renamed = re.sub(r"def \w+", f"def _copy_{len(lines)}", owner.source, count=1)
            for line in [*decorators, *renamed.split("\n")]:
                lines.append(line)
                owners[len(lines)] = owner
    return "\n".join(lines + original[copied:]), owners


def _run_mypy(project: Project, sources: Mapping[Path, str]) -> list[tuple[Path, int]]:
    """The file and line of each error, if the files had these sources."""
    command = [sys.executable, "-m", "mypy", "--output=json", "--cache-dir=build/mutants/mypy"]
    with tempfile.TemporaryDirectory(prefix="sluice-mutants-") as directory:
        for number, (file, source) in enumerate(sources.items()):
            shadow = Path(directory, f"{number}.py")
            shadow.write_text(source, encoding="utf-8")
            command += ["--shadow-file", str(file), str(shadow)]
        checked = subprocess.run(
            [*command, *map(str, sources)], cwd=project.root, capture_output=True, text=True, check=False
        )
    if checked.returncode not in (0, 1) or (checked.returncode and not checked.stdout):
        raise RuntimeError(f"mypy couldn't check the mutations:\n{checked.stdout}{checked.stderr}")
    findings = [json.loads(line) for line in checked.stdout.splitlines() if line.startswith("{")]
    return [(project.root / one["file"], one["line"]) for one in findings if one["severity"] == "error"]
