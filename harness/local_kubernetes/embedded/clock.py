"""Clock skew: brokers on a prepared node read their clock's offset from a file, which can change at any time.

By libfaketime, which has to be in a process from its start. So containerd starts containers by this file instead of
runc; it changes what a broker's container is started with, and then is runc. Monotonic clocks stay right, as they do on
machines whose clock is set.
"""

import json
import os
import shutil
import sys
from pathlib import Path
from typing import Any, Final

LIBRARY: Final = Path("/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1")
_CONTAINER: Final = "kafka"
_CONTAINER_NAME: Final = "io.kubernetes.cri.container-name"
_INSIDE: Final = "/run/clock"
_WRONG: Final = "wrong"


def write_runtime(folder: Path) -> Path:
    """What containerd starts containers of the node in ``folder`` with: runc, unless clocks are prepared."""
    program = folder / "runc"
    program.write_text(
        f"#!/bin/sh\n"
        f'[ -d "{folder}/clock" ] || exec runc "$@"\n'
        f'exec "{sys.executable}" -I "{Path(__file__).resolve()}" "{folder}/clock" "$@"\n'
    )
    program.chmod(0o755)
    return program


def prepare(folder: Path) -> None:
    """From now on, the clocks of brokers that start on the node in ``folder`` can be set."""
    clock = folder / "clock"
    clock.mkdir(exist_ok=True)
    if not (clock / LIBRARY.name).exists():  # else processes run with it
        shutil.copy(LIBRARY, clock)
    put_wrong(folder, 0)


def put_wrong(folder: Path, seconds: int) -> None:
    """Put the brokers' clocks forward, or back; with 0 they are right again. They notice within a second."""
    half = folder / "clock" / "half"
    half.write_text(f"{seconds:+d}\n")
    half.replace(half.with_name(_WRONG))


def with_clock(spec: dict[str, Any], clock: Path) -> dict[str, Any]:
    """An OCI runtime specification, changed if it is a broker's."""
    if spec.get("annotations", {}).get(_CONTAINER_NAME) != _CONTAINER:
        return spec
    environment = {
        "LD_PRELOAD": f"{_INSIDE}/{LIBRARY.name}",
        "FAKETIME_TIMESTAMP_FILE": f"{_INSIDE}/{_WRONG}",
        "FAKETIME_CACHE_DURATION": "1",
        "FAKETIME_DONT_FAKE_MONOTONIC": "1",
        "FAKETIME_FORCE_MONOTONIC_FIX": "0",  # for an older glibc; with this one, Java's threads would never sleep
        "FAKETIME_DONT_RESET": "1",
    }
    mount = {"destination": _INSIDE, "type": "bind", "source": str(clock), "options": ["rbind", "ro"]}
    process = spec["process"]
    variables = [*process.get("env", []), *(f"{name}={value}" for name, value in environment.items())]
    return spec | {"process": process | {"env": variables}, "mounts": [*spec.get("mounts", []), mount]}


def main(clock: str, *arguments: str) -> None:
    """Be runc, for a bundle that may have been changed."""
    if "create" in arguments:
        bundle = Path(arguments[arguments.index("--bundle") + 1]) if "--bundle" in arguments else Path()
        config = bundle / "config.json"
        config.write_text(json.dumps(with_clock(json.loads(config.read_text()), Path(clock))))
    os.execvp("runc", ["runc", *arguments])  # noqa: S606 - nothing for a shell to do


if __name__ == "__main__":
    main(*sys.argv[1:])
