"""A simulated Kubernetes cluster with its operator, and the methods with which users act on it and read it."""

import asyncio
from datetime import UTC, datetime
from functools import cache
from typing import NamedTuple
from unittest.mock import patch

from typer import testing as typer_testing
from typer.main import get_command

from harness.simulation import processes
from harness.simulation.kubernetes import ApiServer, KubectlError
from harness.simulation.kubernetes.values import copy_value, merge_patch
from sluice.api.objects import KINDS, Key
from sluice.cli import kubernetes as cli_kubernetes
from sluice.cli.main import app
from sluice.kube.client import Kube

_CONTEXT = {"name": "simulation", "context": {"namespace": "default"}}
_build_commands = cache(get_command)
"""Typer builds all commands at each call, which takes longer than most of them run."""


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


class Region:
    """The `Simulation` is the first region. All regions share its seed, clock, network and notices.

    Attributes:
        kubernetes, kafka: the doubles.
        operator: the `OperatorProcess`. A dead one is followed by another, unless ``operator_stays_away``.
        operator_settings: fields of `Settings` for the operators that start from now on.
        manifests: what users have applied, by key, as Git has it. A pruned object stays in it.
        label: the word in front of the ``source`` of its notices, if there are several regions.
    """

    def __init__(self, simulation, kafka_address, label=""):
        self._simulation, self._chance = simulation, simulation._chance
        self.seed, self.loop, self.network = simulation.seed, simulation.loop, simulation.network
        self.notices, self.label = simulation.notices, label
        self.kubernetes = ApiServer(self._read_date, self._chance)
        self.kafka = simulation.add_kafka(kafka_address)
        self.operator = None
        self.operator_stays_away = False
        self.operator_settings = {}
        self.manifests = {}
        self._conditions = {}

    def install_hooks(self):
        kubernetes = self.kubernetes
        kubernetes.latency = self._draw_latency
        kubernetes.before_read = kubernetes.before_write = processes.end_if_killed
        kubernetes.after_write = processes.count_write
        kubernetes.watch(self._note_change, {*KINDS, "Event"})

    def keep(self, context):
        """Enter a context, such as a patch, until the run ends."""
        self._simulation._stack.enter_context(context)

    def start_operator(self):
        """Start the operator, in place of one that may be running."""
        if self.operator:
            self.operator.kill()
        self.operator = self.create_operator()
        self.run(asyncio.sleep(0.2))

    def create_operator(self):
        """A process that begins to run when time passes."""
        return processes.OperatorProcess(self.loop, self.kubernetes, **self.operator_settings)

    def needs_operator(self):
        return not (self.operator.alive or self.operator_stays_away)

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

    def _tell(self, source, *facts):
        self.notices.append(Notice(self.now, f"{self.label} {source}".lstrip(), *facts))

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

    def _read_date(self):
        return datetime.fromtimestamp(self.now, UTC)

    def _draw_latency(self):
        return self._chance.random() * 0.004
