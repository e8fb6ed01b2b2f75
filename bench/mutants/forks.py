"""Runs functions in forked processes, which inherit the collected tests and leave the parent unchanged."""

import os
import signal
import sys
import traceback
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from functools import partial
from itertools import islice
from multiprocessing.connection import Connection, Pipe, wait


def fork(work: Callable[[Connection], None]) -> tuple[int, Connection]:
    """Start a process, and return its id and the connection on which it reports."""
    receiver, sender = Pipe(duplex=False)
    sys.stdout.flush()
    # Python ignores a KeyboardInterrupt in the functions that libraries register for forks, so a stop could get lost.
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT, signal.SIGTERM})
    if process := os.fork():
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)
        sender.close()
        return process, receiver
    try:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)
        receiver.close()
        work(sender)
    except Exception:  # noqa: BLE001 - the parent notices the missing report
        traceback.print_exc()
    finally:
        os._exit(0)


def map_in_forks[Task, Result](
    work: Callable[[Task], Result], tasks: Iterable[Task], jobs: int
) -> Iterator[tuple[Task, Result]]:
    """Yield the results as they finish. Each task sees what the caller has done with the earlier results."""

    def report(task: Task, connection: Connection) -> None:
        connection.send(work(task))

    waiting = iter(tasks)
    running: dict[Connection, tuple[int, Task]] = {}
    try:
        while True:
            for task in islice(waiting, jobs - len(running)):
                process, connection = fork(partial(report, task))
                running[connection] = process, task
            if not running:
                return
            ready = wait(list(running))
            connection = next(one for one in running if one in ready)
            result = connection.recv()
            process, task = running.pop(connection)
            connection.close()
            os.waitpid(process, 0)
            yield task, result
    finally:
        for process, _ in running.values():
            with suppress(ProcessLookupError):
                os.kill(process, signal.SIGINT)
            os.waitpid(process, 0)
