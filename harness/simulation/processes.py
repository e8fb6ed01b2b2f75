"""Processes: groups of tasks that end together when they are killed. The operator is one."""

import asyncio
import contextvars
from functools import partial
from types import SimpleNamespace

from harness.simulation.kubernetes import NAMESPACE, WEBHOOK_CONFIGURATION
from harness.simulation.kubernetes.webhooks import make_webhooks
from sluice.api.objects import KINDS
from sluice.engine.runtime.errors import NotLeaderError
from sluice.engine.runtime.settings import Settings
from sluice.handlers import startup
from sluice.manifests.labels import MANAGED_BY
from sluice.observability.metrics import Metrics

CURRENT = contextvars.ContextVar("process", default=None)
"""The process whose task runs; None for the simulation itself."""
_OWNED = ("StatefulSet", "Job", "Pod", "PersistentVolumeClaim", "Service", "Secret")


def create_task(loop, coroutine, **options):
    """The loop's task factory: a task belongs to the process that creates it."""
    task = asyncio.Task(coroutine, loop=loop, **options)
    if (process := CURRENT.get()) is not None:
        process.tasks[task] = None
        task.add_done_callback(process.tasks.pop)
    return task


def end_if_killed(_=None):
    """Called before each request: a process that is dead doesn't clean up."""
    if (process := CURRENT.get()) is not None and not process.alive:
        raise asyncio.CancelledError


def count_write(_=None):
    """Called after each write, at which a process may be due to die."""
    if (process := CURRENT.get()) is not None and process.writes_left is not None:
        process.writes_left -= 1
        if process.writes_left <= 0:
            process.kill()
            raise asyncio.CancelledError


class Process:
    """Set ``writes_left`` to have it die after that many writes, before it learns the last one's result."""

    def __init__(self, loop):
        self.loop = loop
        self.alive = True
        self.writes_left = None
        self.tasks = {}
        self._context = contextvars.Context()
        self._context.run(CURRENT.set, self)

    def start(self, coroutine):
        """Run a coroutine in this process; returns its task."""
        return self._context.copy().run(self.loop.create_task, coroutine)

    def kill(self):
        self.alive = False
        for task in list(self.tasks):
            task.cancel()


class _Leader(startup.Operator):
    """The product's wiring, in the only replica: it leads as long as it lives."""

    def fence(self):
        if (process := CURRENT.get()) is not None and not process.alive:
            raise NotLeaderError("this replica is dead")


class OperatorProcess(Process):
    """``parts`` is the product's `Operator`. Events reach it as they do through kopf, in their order."""

    def __init__(self, loop, kubernetes, **settings):
        super().__init__(loop)
        self._kubernetes = kubernetes
        self._events = asyncio.Queue()
        self._stop_watching = None
        settings = Settings(
            namespace=NAMESPACE, identity="sluice-0", webhook_configuration=WEBHOOK_CONFIGURATION, **settings
        )
        metrics = Metrics()
        count = partial(startup.count_kubernetes_request, metrics) if settings.trace_variables else lambda *_: None
        self.parts = _Leader(settings, kubernetes.client(count=count), metrics)
        self.parts.certificate.remove()  # webhooks are called without TLS here
        self.parts.elector.may_act = lambda: self.alive
        self.start(self._run())

    def kill(self):
        super().kill()
        self._kubernetes.webhooks = None
        if self._stop_watching:
            self._stop_watching()
            self._stop_watching = None

    async def _run(self):
        parts, kubernetes = self.parts, self._kubernetes
        parts.workers.set_reconcilers(parts.context, parts.reconcilers())
        self._stop_watching = kubernetes.watch(lambda *event: self._events.put_nowait(event), {*KINDS, *_OWNED})
        await parts.resync.fill_index()
        memo = SimpleNamespace(edge=parts.edge, operator=parts, broker_fencer=parts.broker_fencer)
        kubernetes.webhooks = make_webhooks(memo)
        parts.workers.set_leading(True)
        await asyncio.gather(parts.workers.run(), parts.resync.run(), self._deliver_events())

    async def _deliver_events(self):
        while True:
            change, body = await self._events.get()
            event = {"type": change, "object": body}
            if body["kind"] in KINDS:
                await self.parts.edge.on_event(event)
            elif body["metadata"].get("labels", {}).get(MANAGED_BY) == "sluice":
                if body["kind"] == "Pod":
                    self.parts.broker_fencer.on_pod_event(body)
                await self.parts.edge.on_owned_event(event)
