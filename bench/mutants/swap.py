"""Replaces the code of a function in the running process, so that no file changes and nothing is imported again."""

import gc
import importlib
import sys
from collections import defaultdict
from collections.abc import Iterable
from types import FunctionType

from bench.mutants.functions import Function, walk_code


class LiveFunctions:
    """The function objects of some modules. The garbage collector also finds those behind decorators and properties."""

    def __init__(self, modules: Iterable[str]) -> None:
        self._files = {module: str(importlib.import_module(module).__file__) for module in modules}
        self._by_file: dict[str, list[FunctionType]] = defaultdict(list)
        for value in gc.get_objects():
            if type(value) is FunctionType:
                self._by_file[value.__code__.co_filename].append(value)

    def swap(self, function: Function, source: str) -> None:
        """Give the function this source, and likewise the closures that it has already created."""
        file = self._files[function.module]
        original = function.find_code(compile(function.module_source, file, "exec", dont_inherit=True))
        if original.co_freevars:  # Python requires the same free variables, also if a call of super() was removed
            indent = source[: len(source) - len(source.lstrip())]
            source += f"{indent}    if False: {', '.join(original.co_freevars)}\n"
        mutated = function.find_code(compile(function.replace_in_module(source), file, "exec", dont_inherit=True))
        live = self._by_file[file]
        if not any(one.__code__ == original for one in live):
            raise LookupError(f"{function} has changed since it was imported")
        pairs = {original: mutated}
        if len(before := list(walk_code(original))) == len(after := list(walk_code(mutated))):
            pairs = {old: new for old, new in zip(before, after, strict=True) if old.co_freevars == new.co_freevars}
        for one in live:
            if one.__code__ in pairs:
                one.__code__ = pairs[one.__code__]
        # A cached result of the previous code would hide the mutation.
        for value in list(vars(sys.modules[function.module]).values()):
            if hasattr(type(value), "cache_clear"):
                value.cache_clear()
