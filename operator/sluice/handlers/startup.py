"""Login, startup and cleanup: all parts of the operator are created and wired together here."""

import asyncio
import logging
import os
import ssl
from collections.abc import Coroutine
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial
from typing import Any, Final

import kopf

from sluice.engine.archive.reconciler import ArchiveReconciler
from sluice.engine.cluster.failover.broker_fencing import BrokerFencer
from sluice.engine.cluster.reconciler import ClusterReconciler
from sluice.engine.erasure.reconciler import ErasureReconciler
from sluice.engine.group.reconciler import ConsumerGroupReconciler
from sluice.engine.hold.reconciler import RetentionHoldReconciler
from sluice.engine.probe.prober import Prober, ProbeTargets
from sluice.engine.replay.reconciler import ReplayJobReconciler
from sluice.engine.runtime.errors import NotLeaderError
from sluice.engine.runtime.index import Index
from sluice.engine.runtime.kafka_clients import KafkaClients
from sluice.engine.runtime.loop import ReconcileLoop
from sluice.engine.runtime.old_pod_detection import await_upgraded_pods
from sluice.engine.runtime.outdated_crd_detection import await_crds
from sluice.engine.runtime.reconciler import Context, Reconciler
from sluice.engine.runtime.resync import Resync
from sluice.engine.runtime.second_installation import OtherReleases
from sluice.engine.runtime.settings import Settings
from sluice.engine.runtime.traces import TracedKafkaAdmin, note_kubernetes_request
from sluice.engine.runtime.watched_namespaces import watch_for_return
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.engine.user.reconciler import UserReconciler
from sluice.engine.window.reconciler import DeletedTopicReconciler
from sluice.handlers.admission_server import ReviewServer
from sluice.handlers.index_and_admission_dispatch import Dispatcher
from sluice.handlers.owned_objects import OWNED
from sluice.handlers.webhook_certificate import WebhookCertificate
from sluice.kafka.supervisors import SupervisorClient
from sluice.kube.client import PAGE, Kube
from sluice.kube.lease import Elector
from sluice.manifests.labels import MANAGED_BY
from sluice.observability.events import Events
from sluice.observability.health import HealthServer
from sluice.observability.metrics import Metrics, ProbeMetrics
from sluice.tls_trust import accept_older_certificates
from sluice.token_claims import read_claims

_LOG = logging.getLogger(__name__)
_LAST_EVENTS_SECONDS: Final = 10.0
"""The time for writing Events during a shutdown. It leaves enough of the pod's grace period to release the Lease."""
_USED_SHARE: Final = 0.9
"""The share of its lifetime for which a token is used. The kubelet replaces the file after 0.8."""


class Operator:
    """All parts of one replica of the operator: clients, queue, reconcilers, leader election and servers."""

    def __init__(self, settings: Settings, own: Kube, metrics: Metrics) -> None:
        """``own`` is a Kubernetes client that may also write without leadership; ``metrics`` counts its requests."""
        self.settings = settings
        self.metrics = metrics
        self.failed = False
        """Whether a part that must always run has ended."""
        self.ending = asyncio.Event()
        """Set to make the process end, and when it has been cleaned up."""
        self.own = own
        workers = self.workers = ReconcileLoop(concurrency=settings.concurrency, queue_limit=settings.queue_limit)
        elector = self.elector = Elector(
            own,
            namespace=settings.namespace,
            name=settings.lease,
            identity=settings.identity,
            duration=settings.lease_seconds,
            on_change=self._lead,
        )
        kube = own.with_fence(self.fence)
        index = Index()
        make_admin = partial(TracedKafkaAdmin, fence=self.fence, on_request=metrics.count_kafka)
        self.clusters = KafkaClients(kube, index, make_admin, cloud_namespaces=settings.cloud_identity_namespaces)
        self.prober = Prober(ProbeMetrics(metrics.registry), fence=self.fence, on_request=metrics.count_kafka)
        self.probing = ProbeTargets(self.prober, self.clusters)
        self.resync = Resync(
            own,
            index,
            workers,
            namespaces=settings.watch_namespaces,
            interval=settings.resync_seconds,
            on_absent=lambda lost: metrics.leave_out({*settings.left_out, *lost}),
            on_restored=lambda: self.ending.set(),  # by then it is another Event than now
        )
        self.edge = Dispatcher(
            index, workers, self.clusters, self.resync, allow_open_listeners=settings.allow_open_listeners
        )
        self.certificate = WebhookCertificate(
            own,
            namespace=settings.namespace,
            secret=settings.webhook_secret,
            service=settings.service,
            configuration=settings.webhook_configuration,
        )
        self.events = Events(kube, instance=settings.identity)
        self.context = Context(
            kube=kube,
            clusters=self.clusters,
            index=index,
            events=self.events,
            metrics=metrics,
            settings=settings,
            clock=lambda: datetime.now(UTC),
            enqueue=workers.enqueue,
            fence=self.fence,
            supervisors=SupervisorClient(),
        )
        self.broker_fencer = BrokerFencer(self.context)
        self.admission: ReviewServer | None = None
        self.health = HealthServer(
            metrics,
            settings.metrics_port,
            healthy={"parts": lambda: not self.failed, "election": lambda: not elector.is_stuck()},
            ready={
                "index": lambda: self.resync.synced,
                "admission": lambda: self.admission is not None and self.admission.serving,
            },
        )
        self._tasks: list[asyncio.Task[None]] = []

    @classmethod
    async def make(cls, settings: Settings) -> Operator:
        """Connect to the API server, and create the operator without starting it."""
        metrics = Metrics()
        return cls(settings, await Kube.connect(count=partial(count_kubernetes_request, metrics)), metrics)

    def fence(self) -> None:
        """Raise `NotLeaderError` unless this replica holds the Lease. Called before each write."""
        if not self.elector.may_act():
            raise NotLeaderError("this replica doesn't hold the Lease, or couldn't renew it in time")

    async def start(self, memo: Any) -> ReviewServer:
        """Start every part; returns the admission server, which kopf runs, and which gives ``memo`` to handlers."""
        self.workers.set_reconcilers(self.context, self.reconcilers())
        await self.health.start()
        await await_crds(self.own)
        await await_upgraded_pods(self.own, self.elector, self.settings.watch_namespaces)
        await self.certificate.ensure()
        path = str(self.certificate.path)
        self.admission = ReviewServer(memo, port=self.settings.webhook_port, certfile=path, pkeyfile=path)
        await self.resync.fill_index()
        for name, part in self._parts().items():
            task = asyncio.create_task(part, name=name)
            task.add_done_callback(self._on_part_end)
            self._tasks.append(task)
        _LOG.info("started", extra={"identity": self.settings.identity})
        return self.admission

    def reconcilers(self) -> list[Reconciler]:
        """Create one reconciler for each kind."""
        return [
            ClusterReconciler(self.context, self.probing),
            TopicReconciler(self.context),
            DeletedTopicReconciler(self.context),
            UserReconciler(self.context),
            ConsumerGroupReconciler(self.context),
            ReplayJobReconciler(self.context),
            RetentionHoldReconciler(self.context),
            ErasureReconciler(self.context),
            ArchiveReconciler(self.context),
        ]

    async def stop(self) -> None:
        """Stop all parts in bounded time, and release the Lease, so that another replica can lead at once."""
        await self.workers.stop()
        await self.probing.stop()
        await self.broker_fencer.stop()
        await self.events.stop(_LAST_EVENTS_SECONDS)
        for task in self._tasks:
            task.remove_done_callback(self._on_part_end)
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        await self.elector.release()
        await self.clusters.close()
        await self.health.stop()
        await self.own.close()
        self.certificate.remove()
        await asyncio.to_thread(self.context.traces.close)
        _LOG.info("stopped", extra={"identity": self.settings.identity})

    def _lead(self, leads: bool) -> None:
        self.metrics.set_leader(leads)
        self.workers.set_leading(leads)
        if not leads:
            self.prober.clear()

    def _parts(self) -> dict[str, Coroutine[Any, Any, None]]:
        parts = {
            "workers": self.workers.run(),
            "probe": self.prober.run(),
            "resync": self.resync.run(),
            "election": self.elector.run(),
            "certificate": self.certificate.run(),
            "other releases": OtherReleases(self.context, self.elector.may_act).run(),
        }
        if self.settings.left_out:
            parts["return of namespaces"] = watch_for_return(self.own, self.settings.left_out, self.ending.set)
        return parts

    def _on_part_end(self, task: asyncio.Task[None]) -> None:
        """Mark the operator as failed and end the process, because a task that must always run has ended."""
        error = None if task.cancelled() else task.exception()
        _LOG.critical("%s has ended: %s", task.get_name(), error, exc_info=error)
        self.failed = True
        self.ending.set()


def count_kubernetes_request(metrics: Metrics, verb: str, kind: str, code: str) -> None:
    """Count a request to the API server in the metrics, and in the span of the running reconciliation."""
    metrics.count_kubernetes(verb, kind, code)
    note_kubernetes_request(verb, kind, code)


class _NoDiffBase(kopf.DiffBaseStorage):
    """Keeps kopf from copying and comparing each object for handlers of changes, of which there are none."""

    def build(self, **_: Any) -> kopf.BodyEssence:
        """Return an empty essence, so that kopf copies nothing of the object."""
        return kopf.BodyEssence()

    def fetch(self, **_: Any) -> kopf.BodyEssence | None:
        """Return no previous state of the object."""
        return None

    def store(self, **_: Any) -> None:
        """Store no state of the object."""


@kopf.on.startup(errors=kopf.ErrorsMode.PERMANENT)
async def startup(settings: kopf.OperatorSettings, memo: kopf.Memo, **_: Any) -> None:
    """Create and start the operator, and limit kopf to watching and admission."""
    settings.posting.enabled = False
    settings.scanning.disabled = True
    # Workers are kopf's tasks for objects; with a limit, a slow one would hold up the events of others.
    settings.queueing.worker_limit = None
    settings.queueing.idle_timeout = 1.0
    settings.persistence.diffbase_storage = _NoDiffBase()
    settings.watching.chunk_size = PAGE
    for group, version, plural in OWNED:
        settings.watching.label_selectors[group, version, plural] = f"{MANAGED_BY}=sluice"
    operator = await memo.get("operator_type", Operator).make(memo.settings)
    operator.ending = memo.get("ending", operator.ending)
    memo.operator = operator
    memo.edge = operator.edge
    memo.broker_fencer = operator.broker_fencer
    settings.admission.managed = None
    settings.admission.server = await operator.start(memo)


@kopf.on.cleanup()
async def cleanup(memo: kopf.Memo, **_: Any) -> None:
    """Stop the operator."""
    if "operator" in memo:
        await memo.operator.stop()
        # kopf has a task that waits for this, and would wait five seconds for that task.
        memo.operator.ending.set()


class _ConnectionInfo(kopf.ConnectionInfo):
    """Credentials with which kopf checks the API server's certificate as the operator's own client does."""

    def as_ssl_context(self) -> ssl.SSLContext:
        return accept_older_certificates(super().as_ssl_context())


@kopf.on.login()
def login(**kwargs: Any) -> kopf.ConnectionInfo | None:
    """Credentials for kopf's watches, found as those of the operator's own client are."""
    found = _find_credentials(**kwargs)
    return found and _ConnectionInfo(**vars(found))


def _find_credentials(**kwargs: Any) -> kopf.ConnectionInfo | None:
    if "KUBERNETES_SERVICE_HOST" not in os.environ or "KUBECONFIG" in os.environ:
        return kopf.login_with_kubeconfig(**kwargs)
    found = kopf.login_with_service_account(**kwargs)
    return found and replace(found, expiration=token_renewal_time(found.token or "", datetime.now(UTC)))


def token_renewal_time(token: str, now: datetime) -> datetime | None:
    """The time to read a ServiceAccount token from its file again: shortly before it becomes stale or expires.

    None if the token never expires, or that time has passed: kopf then reads the file when the token is refused.
    """
    claims = read_claims(token)
    try:
        issued = claims["iat"]
        stale = claims.get("kubernetes.io", {}).get("warnafter") or claims["exp"]
    except KeyError:
        return None
    due = datetime.fromtimestamp(issued + _USED_SHARE * (stale - issued), UTC)
    return due if due > now else None
