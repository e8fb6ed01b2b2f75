"""Processes that tests start don't outlive them, and the cleanup kills no other process."""

from contextlib import suppress
from pathlib import Path

from harness.processes.lifecycle import Process
from harness.waiting import wait_until


def _guarded(number: int) -> bool:
    """Whether something waits to kill whatever has this process number when the tests end."""
    for file in Path("/proc").glob("[0-9]*/cmdline"):
        with suppress(OSError):  # it has ended since
            if file.read_bytes().split(b"\0")[-3:-1] == [b"guard", b"%d" % number]:
                return True
    return False


def test_the_guard_of_a_finished_process_exits_so_that_it_cannot_kill_a_reused_pid(tmp_path: Path) -> None:
    process = Process(["sh", "-c", "sleep 0.5"], tmp_path / "log")
    # A new process shows its arguments a moment after its start has been reported.
    wait_until(lambda: _guarded(process.pid), "its guard", every=0.01)
    wait_until(lambda: not process.running, "its end", every=0.05)
    assert not _guarded(process.pid)
