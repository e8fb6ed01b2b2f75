"""Settings of Python for commands that are over in a second or two, and would spend most of that on imports."""

from __future__ import annotations

import atexit
import gc
import os
import sys
import threading
from collections.abc import Sequence
from contextlib import suppress
from copy import copy
from functools import cache
from importlib import import_module, util
from typing import Any, Final

import typer
from typer.models import CommandInfo

_DEFERRED: Final = (
    "kafka",
    "kafka.net",
    "kafka.protocol.consumer",
    "kubernetes",
    "kubernetes.aio",
    "kubernetes.aio.utils",
)
"""Packages whose ``__init__`` only gathers the names of many modules, of which a command needs few. Parents first."""
_OBJECTS_OF_IMPORTS: Final = 500_000


@cache
def prepare_quick_start() -> None:
    """Spare this process the work that a short command doesn't need. One that goes on for long works as usual."""
    os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")  # numpy would start threads that nothing uses
    _postpone_collection()
    for name in _DEFERRED:
        defer_package(name)


def import_ahead(*packages: str) -> None:
    """Import packages in a thread, which works while the command waits for servers.

    It also takes what needs no interpreter to another core: aiohttp reads the system's certificates twice.
    """

    def load() -> None:
        for name in packages:
            with suppress(ImportError):  # the command's own import reports it
                import_module(name)

    threading.Thread(target=load, name="imports").start()


def narrow_commands(app: typer.Typer, words: Sequence[str]) -> typer.Typer:
    """A copy of ``app`` with only the command that ``words`` begin with: Typer builds all that it is given."""
    commands = [command for command in app.registered_commands if _name_command(command) in words[:1]]
    groups = [copy(group) for group in app.registered_groups if group.name in words[:1]]
    if not commands and not groups:
        return app
    for group in groups:
        group.typer_instance = group.typer_instance and narrow_commands(group.typer_instance, words[1:])
    narrowed = copy(app)
    narrowed.registered_commands, narrowed.registered_groups = commands, groups
    return narrowed


def _name_command(command: CommandInfo) -> str:
    return command.name or typer.main.get_command_name(getattr(command.callback, "__name__", ""))


def _postpone_collection() -> None:
    """Collect no garbage during imports or at exit: imports leave little, and looking takes a quarter of their time."""
    usual = gc.get_threshold()
    gc.set_threshold(_OBJECTS_OF_IMPORTS)
    gc.callbacks.append(lambda *_: gc.set_threshold(*usual))
    atexit.register(gc.freeze)


def defer_package(name: str) -> None:
    """Let a package's modules be imported without its ``__init__``, which runs once one of its own names is used."""
    if name in sys.modules or (spec := util.find_spec(name)) is None or (loader := spec.loader) is None:
        return
    package, lock, begun = util.module_from_spec(spec), threading.RLock(), False

    def find_attribute(attribute: str) -> Any:
        nonlocal begun
        with lock:
            if not begun and util.find_spec(f"{name}.{attribute}") is None:
                begun = True
                loader.exec_module(package)
        if attribute not in vars(package):  # for a module, `from package import module` goes on to import it
            raise AttributeError(f"module {name!r} has no attribute {attribute!r}")
        return vars(package)[attribute]

    vars(package)["__getattr__"] = find_attribute
    sys.modules[name] = package
    parent, _, child = name.rpartition(".")
    if parent:
        setattr(sys.modules[parent], child, package)
