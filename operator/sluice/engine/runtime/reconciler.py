"""The interface of a reconciler, and its context."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import TYPE_CHECKING, Any, Protocol, runtime_checkable

from sluice.api.base import Condition
from sluice.api.objects import Key, Resource
from sluice.api.reasons import Reason
from sluice.engine.runtime.archives import OpenArchives
from sluice.engine.runtime.audit import AuditService
from sluice.engine.runtime.grace_timers import GraceTimers
from sluice.engine.runtime.kubernetes_node_labels import MachineCache
from sluice.engine.runtime.ledgers import Ledgers
from sluice.engine.runtime.partition_traffic import ClusterTraffic
from sluice.engine.runtime.restores import RestoreLookup
from sluice.engine.runtime.schemas import TopicSchemas
from sluice.engine.runtime.traces import OperatorTraces

if TYPE_CHECKING:
    from sluice.engine.runtime.index import Index
    from sluice.engine.runtime.kafka_clients import KafkaClients
    from sluice.engine.runtime.settings import Settings
    from sluice.kafka.supervisors import Supervisors
    from sluice.kube.client import Kube
    from sluice.observability.events import Events
    from sluice.observability.metrics import Metrics


@dataclass(frozen=True)
class Outcome:
    """The result of a successful reconciliation.

    Attributes:
        requeue_after: seconds until the next reconciliation; None: only on the next event or resync.
        in_step: requeue at the next multiple of that time instead, so that all such objects are due together.
    """

    requeue_after: float | None = None
    in_step: bool = False


Results = dict[Key, Outcome | Exception]


class Reconciler(Protocol):
    """Brings the objects of one kind to what their specs say.

    It sees keys, reads the objects from the index, and is called again whenever something may have changed: it
    must not care why it is called. Deleted objects are called for too (the index has no object for the key then).
    Objects whose spec can't be read are passed on only if they are ReplayJobs or Users, and paused ones only if they
    are ReplayJobs, MessagingClusters, Users, ConsumerGroups or Archives.
    """

    @property
    def kind(self) -> str:
        """The Kubernetes kind that it reconciles."""
        ...

    def lane(self, key: Key) -> str:
        """Name of the key's lane in the work queue. A lane's keys are reconciled as a batch; lanes run concurrently.

        It is called whenever the key is enqueued, so a key can change its lane.
        """
        ...

    async def reconcile(self, keys: Sequence[Key]) -> Mapping[Key, Outcome | Exception]:
        """Reconcile the objects with these keys, all of one lane.

        Returns an outcome or error for each key (a missing key counts as success). An exception that is raised counts
        for every key. See :mod:`sluice.engine.runtime.errors` for what the engine makes of each error.
        """
        ...


@runtime_checkable
class MeasuringReconciler(Protocol):
    """A reconciler with its own words for conditions that it can't check. `measurements` has the general rule."""

    def list_unknown_conditions(self, resource: Resource[Any, Any], reason: Reason, why: str, /) -> list[Condition]:
        """The measured conditions as ``Unknown``, after a failed reconciliation. The spec may be None."""
        ...


@dataclass(kw_only=True)
class Context:
    """Dependencies of every reconciler; created once in ``handlers/startup.py``.

    Attributes:
        clock: now, aware, UTC.
        enqueue: schedules a reconciliation of an object.
        fence: raises NotLeaderError when this process may not act. The clients call it before each effect.
        supervisors: the way to brokers' stray folders; None in tests whose nodes have no disks.
    """

    kube: Kube
    clusters: KafkaClients
    index: Index
    events: Events
    metrics: Metrics
    settings: Settings
    clock: Callable[[], datetime]
    enqueue: Callable[[Key], None]
    fence: Callable[[], None]
    supervisors: Supervisors | None = None
    audit: AuditService = field(init=False)
    archives: OpenArchives = field(init=False)
    graces: GraceTimers = field(init=False)
    ledgers: Ledgers = field(init=False)
    machines: MachineCache = field(init=False)
    restores: RestoreLookup = field(init=False)
    schemas: TopicSchemas = field(init=False)
    traces: OperatorTraces = field(init=False)
    traffic: ClusterTraffic = field(init=False)

    def __post_init__(self) -> None:
        self.audit = AuditService(self)
        self.archives = OpenArchives(self)
        self.graces = GraceTimers(self.index, lambda: self.clock())
        self.ledgers = Ledgers(self)
        self.machines = MachineCache(self.kube)
        self.restores = RestoreLookup(self)
        self.schemas = TopicSchemas(self)
        self.traces = OperatorTraces(self)
        self.traffic = ClusterTraffic(self)
