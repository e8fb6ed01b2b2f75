"""One run: the servers, the operator and the clock, and what users do and see."""

import asyncio
import logging
import random
from contextlib import ExitStack
from datetime import UTC, datetime
from functools import cache
from typing import NamedTuple
from unittest.mock import patch

from typer import testing as typer_testing
from typer.main import get_command

from sluice.api.objects import KINDS, Key
from sluice.cli import kubernetes as cli_kubernetes
from sluice.cli.main import app
from sluice.kube.client import Kube
from tests.simulation import processes
from tests.simulation.clock import VirtualLoop, use_virtual_clock
from tests.simulation.kafka import Kafka, Network
from tests.simulation.kubernetes import OPERATOR, ApiServer, KubectlError
from tests.simulation.kubernetes.values import copy_value, merge_patch
from tests.simulation.reasons import contradict_reason

OPERATOR_PRINCIPAL = "User:sluice"
INTERRUPTED = 130
"""The exit code after Ctrl-C."""
_CONTEXT = {"name": "simulation", "context": {"namespace": "default"}}
_RESTART_SECONDS = 5
_CALM_ROUNDS = 6
"""Timers end one after the other, and the status of a watched topic is written every hour: that takes a round each."""
_build_commands = cache(get_command)
"""Typer builds all commands at each call, which takes longer than most of them run."""


class ViolationError(AssertionError):
    """A promise is broken. ``check`` is the promise, in the same words for each history that breaks it."""

    def __init__(self, check, details):
        super().__init__(f"{check}: {details}")
        self.check = check


class Notice(NamedTuple):
    """Something that a user could read. ``source`` is event, condition, warning, refusal or command.

    ``type`` is Normal or Warning for an Event, and such as ``Ready=False`` for a condition.
    """

    time: float
    source: str
    key: Key | None
    type: str
    reason: str
    text: str


class _ErrorLog(logging.Handler):
    def __init__(self):
        super().__init__(logging.ERROR)
        self.lines = []

    def emit(self, record):
        self.lines.append(self.format(record))


class Simulation:
    """A context manager. Its methods are plain calls; the operator runs while they wait.

    Attributes:
        kubernetes, kafka, network: the doubles; `add_kafka` makes another Kafka.
        operator: the `OperatorProcess`. A dead one is followed by another, unless ``operator_stays_away``.
        operator_settings: fields of `Settings` for the operators that start from now on.
        manifests: what users have applied, by key, as Git has it. A pruned object stays in it.
        notices: all that users could read, in order.
    """

    def __init__(self, subjects, seed):
        self.seed = seed
        self.loop = VirtualLoop()
        self.network = Network()
        self._chance = random.Random(f"servers {seed}")  # noqa: S311 - it has to be repeatable
        self.kubernetes = ApiServer(self._read_date, self._chance)
        self.kafkas = []
        self.kafka = self.add_kafka("kafka.example:9092")
        self.operator = None
        self.operator_stays_away = False
        self.operator_settings = {}
        self.manifests = {}
        self.notices = []
        self.subjects = []
        for subject in subjects:
            self.subjects.append(subject(self))
            setattr(self, subject.name, self.subjects[-1])
        self._conditions = {}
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
            kubernetes = self.kubernetes
            kubernetes.latency = self._draw_latency
            kubernetes.before_read = kubernetes.before_write = processes.end_if_killed
            kubernetes.after_write = processes.count_write
            kubernetes.watch(self._note_change, {*KINDS, "Event"})
            for subject in self.subjects:
                subject.prepare()
            self.start_operator()
            for subject in self.subjects:
                subject.begin()
            self._stack = stack.pop_all()
        return self

    def __exit__(self, *_):
        self._stack.close()

    def keep(self, context):
        """Enter a context, such as a patch, until the run ends."""
        self._stack.enter_context(context)

    def add_kafka(self, address, **options):
        kafka = Kafka(self.loop.wall_time, self._chance, **options)
        kafka.latency = self._draw_latency
        kafka.before_request, kafka.after_write = processes.end_if_killed, processes.count_write
        self.network.add(address, kafka)
        self.kafkas.append(kafka)
        return kafka

    def start_operator(self):
        """Start the operator, in place of one that may be running."""
        if self.operator:
            self.operator.kill()
        self.operator = processes.OperatorProcess(self.loop, self.kubernetes, **self.operator_settings)
        self.run(asyncio.sleep(0.2))

    # Time

    @property
    def now(self):
        """Seconds since the epoch."""
        return self.loop.wall_time()

    def write_date(self, seconds):
        """A time as manifests have it."""
        return datetime.fromtimestamp(seconds, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")

    def run(self, coroutine):
        """The result of a coroutine; everything else runs meanwhile."""
        return self.loop.run_until_complete(coroutine)

    def wait(self, seconds):
        """Let time pass, with everything that happens in it. It costs by the minute."""
        end = self.now + seconds
        longest = min(subject.tick_seconds or 60 for subject in self.subjects)
        while True:
            is_down = not (self.operator.alive or self.operator_stays_away)
            self.run(asyncio.sleep(max(0, min(_RESTART_SECONDS if is_down else longest, end - self.now))))
            if seconds and not (self.operator.alive or self.operator_stays_away):
                self.start_operator()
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

    # What users do

    def kubectl(self, verb, *arguments, user="admin", about=None, **options):
        """The object that a command of `Kubectl` returns; None if it is refused. Its words become notices."""
        try:
            result = self.run(getattr(self.kubernetes.kubectl(user), verb)(*arguments, **options))
        except KubectlError as error:
            self._tell("refusal", about, "", error.reason, str(error))
            return None
        for warning in result.warnings:
            self._tell("warning", about, "", "", warning)
        return result.body

    def apply(self, kind, namespace, name, spec, *, user="admin", **metadata):
        """Apply an object of Sluice's; returns it, or None if it is refused."""
        metadata = {"namespace": namespace, "name": name, **metadata}
        body = {"apiVersion": "sluice.dev/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec}
        return self.apply_manifest(body, user=user)

    def apply_manifest(self, body, *, user="admin"):
        key = Key(body["kind"], body["metadata"].get("namespace", ""), body["metadata"]["name"])
        stored = self.kubectl("apply", body, user=user, about=key)
        if stored:
            self.manifests[key] = copy_value(body)
        return stored

    def edit(self, key, changes, *, user="admin"):
        """Change a manifest's spec by a merge patch, and apply it."""
        return self.apply_manifest(merge_patch(self.manifests[key], {"spec": changes}), user=user)

    def annotate(self, key, annotations, *, user="admin"):
        return self.kubectl("annotate", *key, annotations, user=user, about=key)

    def delete(self, key, *, user="admin"):
        return self.kubectl("delete", *key, user=user, about=key)

    def command(self, *arguments, user="admin", answers=None, ctrl_c=None):
        """Run ``kubectl sluice``; returns the result, with ``exit_code`` and ``output``.

        ``ctrl_c``: the seconds after which the user interrupts it.
        """
        deadline = ctrl_c and self.loop.time() + ctrl_c

        def run(coroutine):
            task = self.loop.create_task(coroutine)
            timer = deadline and self.loop.call_at(deadline, task.cancel)
            try:
                return self.run(task)
            except asyncio.CancelledError:
                raise KeyboardInterrupt from None
            finally:
                if timer:
                    timer.cancel()

        async def connect(*, field_manager, **_):
            return self.kubernetes.client(user, field_manager=field_manager)

        with (
            patch.object(asyncio, "run", run),
            patch.object(Kube, "connect", connect),
            patch.object(typer_testing, "_get_command", _build_commands),
            patch.object(cli_kubernetes, "list_kube_config_contexts", lambda _: ([_CONTEXT], _CONTEXT)),
        ):
            result = typer_testing.CliRunner().invoke(app, list(arguments), input=answers, catch_exceptions=False)
        self._tell("command", None, str(result.exit_code), " ".join(arguments), result.output)
        return result

    # What users see

    def get(self, key):
        """The stored object, which nobody may change; or None."""
        return self.kubernetes.peek(*key)

    def get_status(self, key):
        return (self.get(key) or {}).get("status") or {}

    def get_condition(self, key, type_="Ready"):
        """The condition, or an empty one."""
        return next((one for one in self.get_status(key).get("conditions", ()) if one["type"] == type_), {})

    def is_ready(self, key):
        """Whether the object is ready with its present spec, and is neither paused nor being deleted."""
        ready, metadata = self.get_condition(key), (self.get(key) or {}).get("metadata", {})
        is_current = ready.get("observedGeneration") == metadata.get("generation") and ready.get("reason") != "Paused"
        return ready.get("status") == "True" and is_current and "deletionTimestamp" not in metadata

    def find_notices(self, key=None, since=0.0):
        return [one for one in self.notices if one.time >= since and key in (None, one.key)]

    def _tell(self, *facts):
        self.notices.append(Notice(self.now, *facts))

    def _note_change(self, change, body):
        if change == "DELETED":
            return
        if body["kind"] == "Event":
            key = Key(*(body["regarding"].get(part, "") for part in ("kind", "namespace", "name")))
            self._tell("event", key, body["type"], body["reason"], body["note"])
            return
        key = Key(body["kind"], body["metadata"]["namespace"], body["metadata"]["name"])
        for one in (body.get("status") or {}).get("conditions", ()):
            facts = f"{one['type']}={one['status']}", one["reason"], one.get("message", "")
            if self._conditions.get((body["metadata"]["uid"], one["type"])) != facts:
                self._conditions[body["metadata"]["uid"], one["type"]] = facts
                self._tell("condition", key, *facts)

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
        for kind in KINDS:
            for body in self.kubernetes.peek_all(kind):
                key = Key(kind, body["metadata"]["namespace"], body["metadata"]["name"])
                ready = self.get_condition(key)
                says_why = ready.get("message") and ready["reason"] not in ("InternalError", "KafkaUnreachable")
                if ready.get("status") != "True" and not says_why:
                    self.violate("in the end everything is ready, or says why", f"{key}: {ready}")
                if fact := contradict_reason(self, body, ready):
                    self.violate("the reason that an object gives is true", f"{key}: {fact}, but it says {ready}")
        for subject in self.subjects:
            subject.check_calm()

    def _watch_for_writes(self):
        """The operator's writes in the time in which it looks at everything again."""
        marks = [len(server.journal) for server in (self.kubernetes, *self.kafkas)]
        self.skip(900, looks=1)
        self.wait(65)
        writes = [one for one in self.kubernetes.journal[marks[0] :] if one.user == OPERATOR and one.changed]
        for kafka, mark in zip(self.kafkas, marks[1:], strict=True):
            writes += [one for one in kafka.journal[mark:] if one.principal == OPERATOR_PRINCIPAL]
        return [write for write in writes if not any(subject.expects(write) for subject in self.subjects)]

    def _read_date(self):
        return datetime.fromtimestamp(self.now, UTC)

    def _draw_latency(self):
        return self._chance.random() * 0.004

    def _note_loop_error(self, _, context):
        # A killed process leaves errors that nobody fetches. When the collector finds them, no seed decides.
        if "handle" in context:
            self._errors.lines.append(f"{context['message']}: {context.get('exception')!r}")

    def _end_tasks(self):
        if self.operator:
            self.operator.kill()
        for _ in range(10):
            for task in asyncio.all_tasks(self.loop):
                task.cancel()
            self.run(asyncio.sleep(0.01))
            if not asyncio.all_tasks(self.loop):
                break
        self.loop.close()
