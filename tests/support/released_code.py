"""Runs a function with the code of an earlier release, to show what that release stores, or makes of today's data.

def read_groups(objects):
    from sluice.archive.repository import ArchiveRepository  # the release's
    ...
assert run_in_release(read_groups, objects) == {"billing": 7}

The default is the previous release, because its programs are the only ones that may run beside today's. An older
release only writes data for today's code to read.
"""

import inspect
import os
import pickle
import subprocess
import sys
import tempfile
import textwrap
from pathlib import Path

import pytest

from harness.scenarios.releases import PREVIOUS, find_release_code, is_known

_PROGRAM = """
import asyncio, inspect, pathlib, pickle, sys
import sluice

assert pathlib.Path(sluice.__file__).is_relative_to(pathlib.Path.cwd()), sluice.__file__
source, name, arguments = pickle.load(sys.stdin.buffer)
defined = {}
exec(source, defined)
result = defined[name](*arguments)
if inspect.iscoroutine(result):
    result = asyncio.run(result)
pathlib.Path(sys.argv[1]).write_bytes(pickle.dumps(result))
"""


def run_in_release(function, *arguments, commit=PREVIOUS):
    """Call a function in another process, in which ``sluice`` and ``tests`` are those of a release.

    Import helpers by the names that they have in that release. Up to 0.5.0, the modules of ``harness`` were in
    ``tests``, ``e2e`` and ``hack``.

    Only the function's source gets there, so it must import all that it uses. It may be async. Use built-in types for
    its arguments and its result, because an object would be rebuilt with the other side's class. The test is skipped
    in a shallow clone.
    """
    if not is_known(commit):
        pytest.skip(f"this checkout doesn't have commit {commit}")
    code = find_release_code(commit)
    source = textwrap.dedent(inspect.getsource(function))
    with tempfile.TemporaryDirectory() as folder:
        result = Path(folder) / "result"
        done = subprocess.run(
            [sys.executable, "-c", _PROGRAM, str(result)],
            cwd=code,
            env=os.environ | {"PYTHONPATH": f"{code / 'operator'}{os.pathsep}{code}"},
            input=pickle.dumps((source, function.__name__, arguments)),
            capture_output=True,
            check=False,
        )
        assert done.returncode == 0, f"{function.__name__} failed in release {commit}:\n{done.stderr.decode()}"
        return pickle.loads(result.read_bytes())  # noqa: S301 - written by the process above


def restore_in_release(objects, now):
    """Restore an archive with the previous release's operator and workers, at the Unix time ``now``.

    ``objects`` are those of a bucket without versions, by name. The result has the restore's ``status``, the
    ``records`` of each topic, and the values that are ``unread`` by each group.
    """
    return run_in_release(_restore, objects, now)


def _restore(objects, now):
    import tempfile
    import time
    from pathlib import Path

    from tests.unit.engine.restore import restores

    result = {}

    @restores.story
    async def restore(world):
        world.bucket().versioned = False
        for name, data in objects.items():
            world.bucket().overwrite(name, data)
        await restores.pass_time(world, now - time.time())
        await restores.lose_everything(world)
        result["status"] = await restores.advance(world)
        kafka = world.kafka
        topics = [name for name in kafka.topics if not name.startswith(("__", "sluice-"))]
        groups = [name for name in kafka.groups if not name.startswith("sluice-")]
        result["records"] = {name: restores.read_records(kafka, name) for name in topics}
        result["unread"] = {name: restores.read_unconsumed(kafka, name) for name in groups}

    with tempfile.TemporaryDirectory() as folder:
        restore(Path(folder))
    return result
