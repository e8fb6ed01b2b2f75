"""The `Simulation` class, which contains the regions, the subjects and the clock of one run."""

import asyncio
import logging
import random
from collections import Counter
from contextlib import ExitStack
from unittest.mock import patch

from harness.simulation import processes
from harness.simulation.clock import VirtualLoop, use_virtual_clock
from harness.simulation.kafka import Kafka, Network
from harness.simulation.kubernetes import OPERATOR
from harness.simulation.reasons import contradict_reason
from harness.simulation.region import Region
from sluice.api.objects import KINDS, Key

OPERATOR_PRINCIPAL = "User:sluice"
INTERRUPTED = 130
"""The exit code after Ctrl-C."""
_RESTART_SECONDS = 5
_CALM_ROUNDS = 6
"""Timers end one after the other, and the status of a watched topic is written every hour: that takes a round each."""


class ViolationError(AssertionError):
    """A promise is broken. ``check`` is the promise, in the same words for each history that breaks it."""

    def __init__(self, check, details):
        super().__init__(f"{check}: {details}")
        self.check = check


class _ErrorLog(logging.Handler):
    def __init__(self):
        super().__init__(logging.ERROR)
        self.lines = []

    def emit(self, record):
        self.lines.append(self.format(record))


class Simulation(Region):
    """A context manager. Its methods are plain calls; the operator runs while they wait.

    Attributes:
        network, kafkas: the doubles; `add_kafka` makes another Kafka.
        regions: itself, and those of `add_region`.
        after_new_region: functions that get each region that is added.
        notices: all that users could read, in order.
        tallies: events that break no promise, but whose frequency matters.
    """

    def __init__(self, subjects, seed):
        self.seed = seed
        self.loop = VirtualLoop()
        self.network = Network()
        self._chance = random.Random(f"servers {seed}")  # noqa: S311 - it has to be repeatable
        self.kafkas = []
        self.notices = []
        self.tallies = Counter()
        super().__init__(self, "kafka.example:9092")
        self.regions = [self]
        self.after_new_region = []
        self.subjects = []
        for subject in subjects:
            self.subjects.append(subject(self))
            setattr(self, subject.name, self.subjects[-1])
        self._errors = _ErrorLog()
        self._ticked = dict.fromkeys(self.subjects, self.now)
        self._stack = ExitStack()

    def __enter__(self):
        with self._stack as stack:
            stack.enter_context(use_virtual_clock(self.loop, self.seed))
            stack.enter_context(self.network.installed())
            log = logging.getLogger("sluice")
            stack.enter_context(patch.multiple(log, handlers=[*log.handlers, self._errors], propagate=False))
            stack.callback(self._end_tasks)
            self.loop.set_task_factory(processes.create_task)
            self.loop.set_exception_handler(self._note_loop_error)
            self.install_hooks()
            for subject in self.subjects:
                subject.prepare()
            self.start_operator()
            for subject in self.subjects:
                subject.begin()
            self._stack = stack.pop_all()
        return self

    def __exit__(self, *_):
        self._stack.close()

    def add_kafka(self, address, **options):
        kafka = Kafka(self.loop.wall_time, self._chance, **options)
        kafka.latency = self._draw_latency
        kafka.before_request, kafka.after_write = processes.end_if_killed, processes.count_write
        self.network.add(address, kafka)
        self.kafkas.append(kafka)
        return kafka

    def add_region(self, kafka_address, label):
        """Another Kubernetes cluster and Kafka cluster. Start its operator before time passes."""
        region = Region(self, kafka_address, label)
        region.install_hooks()
        self.regions.append(region)
        for hook in self.after_new_region:
            hook(region)
        return region

    # Time

    def wait(self, seconds):
        """Let time pass, with everything that happens in it. It costs by the minute."""
        end = self.now + seconds
        longest = min(subject.tick_seconds or 60 for subject in self.subjects)
        while True:
            is_down = any(region.needs_operator() for region in self.regions)
            self.run(asyncio.sleep(max(0, min(_RESTART_SECONDS if is_down else longest, end - self.now))))
            for region in self.regions:
                if seconds and region.needs_operator():
                    region.start_operator()
            self._catch_up()
            if self.now >= end - 1e-3:
                return

    def skip(self, seconds, *, looks=2):
        """Let days pass cheaply: the clock jumps, and the operator runs for a moment after each of ``looks`` jumps."""
        self.run(asyncio.sleep(1))
        for _ in range(looks):
            self.loop.jump(seconds / looks)
            self._catch_up()
            self.wait(2)

    def _catch_up(self):
        for subject, last in self._ticked.items():
            if subject.tick_seconds and self.now - last >= subject.tick_seconds - 1e-3:
                self._ticked[subject] = self.now
                subject.tick(self.now - last)
        for kafka in self.kafkas:
            kafka.clean()
        if self._errors.lines:
            self.violate("the operator meets no error that it didn't foresee", self._errors.lines[0])
        for subject in self.subjects:
            subject.check()

    # Checks

    def violate(self, check, details):
        raise ViolationError(check, details)

    def expect_ready(self, *keys):
        """Check that these valid objects are ready. Call it when the operator has had its time, without a fault."""
        for key in keys:
            if not self.is_ready(key):
                last = [notice.text for notice in self.find_notices(key)[-3:]]
                self.violate("a valid object becomes ready", f"{key}: {self.get_condition(key) or last}")

    def finish(self):
        """End the faults. Then everything becomes ready or says why, and nothing more is written."""
        for subject in self.subjects:
            subject.heal()
        self.wait(10)
        for _ in range(_CALM_ROUNDS):
            if not (writes := self._watch_for_writes()):
                break
        else:
            self.violate("in the end nothing more is written", writes[0])
        for region in self.regions:
            self._check_reasons(region)
        for subject in self.subjects:
            subject.check_calm()

    def _check_reasons(self, region):
        for kind in KINDS:
            for body in region.kubernetes.peek_all(kind):
                key = Key(kind, body["metadata"]["namespace"], body["metadata"]["name"])
                ready = region.get_condition(key)
                says_why = ready.get("message") and ready["reason"] not in ("InternalError", "KafkaUnreachable")
                if ready.get("status") != "True" and not says_why:
                    self.violate("in the end everything is ready, or says why", f"{key}: {ready}")
                if fact := contradict_reason(region, body, ready):
                    self.violate("the reason that an object gives is true", f"{key}: {fact}, but it says {ready}")

    def _watch_for_writes(self):
        """The operator's writes in the time in which it looks at everything again."""
        servers = [region.kubernetes for region in self.regions]
        marks = {server: len(server.journal) for server in (*servers, *self.kafkas)}
        self.skip(900, looks=1)
        self.wait(65)
        writes = []
        for server in servers:
            writes += [one for one in server.journal[marks[server] :] if one.user == OPERATOR and one.changed]
        for kafka in self.kafkas:
            writes += [one for one in kafka.journal[marks[kafka] :] if one.principal == OPERATOR_PRINCIPAL]
        return [write for write in writes if not any(subject.expects(write) for subject in self.subjects)]

    def _note_loop_error(self, _, context):
        # A killed process leaves errors that nobody fetches. When the collector finds them, no seed decides.
        if "handle" in context:
            self._errors.lines.append(f"{context['message']}: {context.get('exception')!r}")

    def _end_tasks(self):
        for region in self.regions:
            if region.operator:
                region.operator.kill()
        for _ in range(10):
            for task in asyncio.all_tasks(self.loop):
                task.cancel()
            self.run(asyncio.sleep(0.01))
            if not asyncio.all_tasks(self.loop):
                break
        self.loop.close()
