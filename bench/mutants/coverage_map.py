"""A cache of the lines that each test executes.

The cache is a directory of measurements, which are only ever added, so that several checkouts can share it. Each
measurement includes the source that was measured. A function is therefore still found after it has moved to another
module, and its lines after they have shifted or changed. An outdated measurement selects the wrong tests for a
mutation, which can lose a catch but can't invent one.
"""

import json
import os
import time
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from difflib import SequenceMatcher
from functools import cache
from pathlib import Path
from typing import Final
from zipfile import ZIP_DEFLATED, ZipFile

from bench.mutants.functions import Function, list_functions

_SIMILAR: Final = 0.5
"""A function of the same name in another module is the same function if this share of their lines is equal."""


@dataclass(frozen=True)
class MeasuredCase:
    """The cost and the coverage of one test."""

    key: str
    cpu_seconds: float
    lines: Mapping[str, int]
    """For each module, a number in which the bits of the executed lines are set."""


def save_measurement(directory: Path, sources: Mapping[str, str], cases: Sequence[MeasuredCase]) -> None:
    """Add a file to the cache. For each line, it has a number in which the bits of the tests that run it are set."""
    alike: dict[str, dict[int, int]] = defaultdict(lambda: defaultdict(int))
    for index, case in enumerate(cases):
        for module, lines in case.lines.items():
            alike[module][lines] |= 1 << index
    directory.mkdir(parents=True, exist_ok=True)
    draft = directory / f"{time.time_ns()}-{os.getpid()}.part"
    with ZipFile(draft, "w", ZIP_DEFLATED, compresslevel=1) as archive:
        archive.writestr("cases.json", json.dumps([(case.key, round(case.cpu_seconds, 3)) for case in cases]))
        for module, source in sources.items():
            by_line: dict[int, int] = defaultdict(int)
            for lines, indexes in alike[module].items():
                for line in _list_bits(lines):
                    by_line[line] |= indexes
            archive.writestr(f"{module}.py", source)
            archive.writestr(f"{module}.lines", json.dumps({line: hex(bits) for line, bits in by_line.items()}))
    draft.rename(draft.with_suffix(".zip"))


def _list_bits(number: int) -> Iterator[int]:
    digits = f"{number:b}"[::-1]
    position = -1
    while (position := digits.find("1", position + 1)) >= 0:
        yield position


class CoverageMap:
    """The newest measurement of each test in the cache, or of the tests with the given keys."""

    def __init__(self, directory: Path, keys: Collection[str] | None = None) -> None:
        self.cpu_seconds: dict[str, float] = {}
        self._measurements: list[_Measurement] = []
        for file in sorted(directory.glob("*.zip"), reverse=True):
            with ZipFile(file) as archive:
                cases = json.loads(archive.read("cases.json"))
            wanted = {
                index: key
                for index, (key, _) in enumerate(cases)
                if key not in self.cpu_seconds and (keys is None or key in keys)
            }
            if wanted:
                self.cpu_seconds.update(cases[index] for index in wanted)
                self._measurements.append(_Measurement(file, wanted))

    def find_keys(self, function: Function, lines: Collection[int]) -> set[str]:
        """The keys of the tests that execute one of these lines of the function."""
        return {key for measurement in self._measurements for key in measurement.find_keys(function, lines)}

    def list_uncovered_lines(self, function: Function) -> list[int]:
        lines = sorted(function.list_executable_lines())
        return [line for line in lines if not any(one.find_cases(function, [line]) for one in self._measurements)]


class _Measurement:
    """One file of the cache."""

    def __init__(self, file: Path, keys: Mapping[int, str]) -> None:
        self._keys = keys
        self._wanted = sum(1 << index for index in keys)
        with ZipFile(file) as archive:
            self._modules = [name.removesuffix(".py") for name in archive.namelist() if name.endswith(".py")]
        self._file = file
        self._read_function = cache(self._load_function)
        self._read_module = cache(self._load_module)

    def find_keys(self, function: Function, lines: Collection[int]) -> list[str]:
        return [self._keys[index] for index in _list_bits(self.find_cases(function, lines))]

    def find_cases(self, function: Function, lines: Collection[int]) -> int:
        by_line = self._read_function(function)
        cases = 0
        for line in lines:
            cases |= by_line.get(line, 0)
        return cases & self._wanted

    def _load_module(self, module: str) -> tuple[Sequence[Function], Mapping[int, int]]:
        with ZipFile(self._file) as archive:
            source, lines = archive.read(f"{module}.py").decode(), json.loads(archive.read(f"{module}.lines"))
        return list_functions(module, source), {int(line): int(bits, 16) for line, bits in lines.items()}

    def _load_function(self, function: Function) -> Mapping[int, int]:
        """The tests of each line that the function has now."""
        measured = self._find_measured(function)
        if measured is None:
            return {}
        cases = self._read_module(measured.module)[1]
        by_line: dict[int, int] = defaultdict(int)
        for line, earlier_lines in align_lines(measured, function).items():
            for earlier in earlier_lines:
                by_line[line] |= cases.get(earlier, 0)
        return by_line

    def _find_measured(self, function: Function) -> Function | None:
        def list_namesakes(module: str) -> list[Function]:
            return [one for one in self._read_module(module)[0] if one.name == function.name]

        def compare(other: Function) -> float:
            return _match_lines(other, function).ratio()

        if function.module in self._modules and (namesakes := list_namesakes(function.module)):
            return max(namesakes, key=compare)
        definition = f"def {function.name.rpartition('.')[2]}".encode()
        with ZipFile(self._file) as archive:
            modules = [module for module in self._modules if definition in archive.read(f"{module}.py")]
        moved = [one for module in modules for one in list_namesakes(module) if compare(one) >= _SIMILAR]
        return max(moved, key=compare, default=None)


def _match_lines(old: Function, new: Function) -> SequenceMatcher[str]:
    before, after = ([line.strip() for line in one.source.removesuffix("\n").split("\n")] for one in (old, new))
    return SequenceMatcher(None, before, after, autojunk=False)


def align_lines(old: Function, new: Function) -> Mapping[int, range]:
    """For each line of a function, the lines of its old version that stand for it.

    A changed line stands for all lines that it replaces, and an added line for the two lines around it.
    """
    aligned = {}
    for change, old_start, old_end, start, end in _match_lines(old, new).get_opcodes():
        earlier = old.lines[max(old_start - 1, 0) : old_end + 1] if change == "insert" else old.lines[old_start:old_end]
        for offset, line in enumerate(new.lines[start:end]):
            aligned[line] = earlier[offset : offset + 1] if change == "equal" else earlier
    return aligned
