"""Virtual time and seeded chance, for the event loop and for all of the product."""

import asyncio
import datetime as datetimes
import hashlib
import importlib
import os
import random
import tempfile
import time
from contextlib import ExitStack, contextmanager
from functools import cache
from pathlib import Path
from unittest.mock import patch

from cryptography.hazmat.primitives.asymmetric import ec
from kafka.record.default_records import DefaultRecordBatchBuilder

import sluice.handlers  # it has to import kopf first
from sluice.engine.runtime.index import Index
from sluice.worker.pace.rate import RateLimit

BEGINNING = datetimes.datetime(2026, 3, 2, 9, tzinfo=datetimes.UTC).timestamp()
_MOST_TURNS = 200_000


class SpinningError(Exception):
    """Tasks keep each other busy while no time passes, or wait for something that never comes."""


class VirtualLoop(asyncio.BaseEventLoop):
    """An event loop whose time jumps to the next timer when nothing is ready. Work for threads is done at once."""

    def __init__(self):
        super().__init__()
        self._selector = self
        self._clock_resolution = 1e-6
        self._now = 1000.0
        self._turns = 0
        self.jumped_to = 0.0

    def time(self):
        return self._now

    def wall_time(self):
        """Seconds since the epoch."""
        return BEGINNING + self._now

    def jump(self, seconds):
        """Let time pass in which nothing runs, as on a machine that sleeps."""
        self._now += seconds
        self.jumped_to = self.wall_time()

    def select(self, timeout):
        self._turns = 0 if timeout else self._turns + 1
        if timeout is None or self._turns > _MOST_TURNS:
            self._turns = 0
            raise SpinningError(SpinningError.__doc__)
        # A real clock also moves during a wait that is too short to add to this one.
        self._now += timeout or (self._clock_resolution if self._turns % 1000 == 0 else 0)
        return ()

    def run_in_executor(self, executor, function, *args):
        future = self.create_future()
        try:
            self.call_soon(_complete, future.set_result, future, function(*args))
        except Exception as error:  # noqa: BLE001 - the caller gets it, as from a thread
            self.call_soon(_complete, future.set_exception, future, error)
        return future

    def _process_events(self, events):
        """There are no sockets."""

    def _write_to_self(self):
        """There are no other threads."""


def _complete(setter, future, value):
    if not future.cancelled():
        setter(value)


class _LikeDatetime(type):
    """A class that is `datetime` in all but what it defines."""

    def __call__(cls, *args, **kwargs):
        return datetimes.datetime(*args, **kwargs)  # noqa: DTZ001 - as the caller has it

    def __getattr__(cls, name):
        return getattr(datetimes.datetime, name)

    def __instancecheck__(cls, value):
        return isinstance(value, datetimes.datetime)


class _VirtualDatetime(metaclass=_LikeDatetime):
    @staticmethod
    def now(tz=None):
        return datetimes.datetime.fromtimestamp(time.time(), tz)


@cache
def _find_clock_readers():
    root = Path(sluice.__file__).parent
    paths = [path for path in sorted(root.rglob("*.py")) if "datetime.now(" in path.read_text()]
    modules = [importlib.import_module(".".join(path.relative_to(root.parent).with_suffix("").parts)) for path in paths]
    return [module for module in modules if vars(module).get("datetime") is datetimes.datetime]


def _salt_cheaply(digest, password, salt, iterations):
    """In place of PBKDF2, which is slow on purpose. The result still depends on each argument."""
    return hashlib.new(digest, repr((password, bytes(salt), iterations)).encode()).digest()


@contextmanager
def use_virtual_clock(loop, seed):
    """Have every clock read the loop's time, and every source of chance follow the seed."""
    entropy = random.Random(f"entropy {seed}")  # noqa: S311 - it has to be repeatable
    readers, real_seed, state = _find_clock_readers(), random.Random.seed, random.getstate()

    def seed_generator(generator, a=None, version=2):
        real_seed(generator, entropy.getrandbits(64) if a is None else a, version)

    def generate_key(curve):
        return ec.derive_private_key(entropy.getrandbits(200) + 1, curve)

    clocks = {time.monotonic: loop.time, time.time: loop.wall_time}
    replacements = (
        (time, "time", loop.wall_time),
        (time, "time_ns", lambda: int(loop.wall_time() * 1e9)),
        (time, "monotonic", loop.time),
        (os, "urandom", entropy.randbytes),
        (random, "_urandom", entropy.randbytes),
        (random.Random, "seed", seed_generator),
        (ec, "generate_private_key", generate_key),
        (hashlib, "pbkdf2_hmac", _salt_cheaply),
    )
    os.rmdir(tempfile.mkdtemp())  # the first name seeds a generator, which mustn't take from a history's chance
    with ExitStack() as stack:
        for owner, name, value in replacements:
            stack.enter_context(patch.object(owner, name, value))
        stack.enter_context(patch.dict(Index.__init__.__kwdefaults__, monotonic=loop.time))
        for function in (RateLimit.__init__, DefaultRecordBatchBuilder.append):
            stack.callback(setattr, function, "__defaults__", function.__defaults__)
            function.__defaults__ = tuple(clocks.get(one, one) for one in function.__defaults__)
        for module in readers:
            module.datetime = _VirtualDatetime
            stack.callback(setattr, module, "datetime", datetimes.datetime)
        stack.callback(random.setstate, state)
        random.seed(seed)
        yield
