"""The description of one object's workers, which is all that this package knows of that object's kind."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from typing import Literal

from sluice.api.base import ClusterReference
from sluice.api.objects import AnyResource
from sluice.api.pods import WorkerPodTemplate
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.errors import KafkaError, name_cluster_in_errors
from sluice.manifests.workers import WorkerObjects, WorkerProgram
from sluice.plan.workers.logins import WatchedGroup, make_run_name


@dataclass(frozen=True)
class WorkerKind:
    """A kind whose objects own workers.

    ``noun`` is its word in messages, labels and Kafka's user names. ``identify`` returns the key of an owner's work:
    owners with the same key share their user, group and transactional ids in Kafka. ``is_traced``: each owner has a
    trace, to which its workers add spans.
    """

    kind: str
    noun: str
    identify: Callable[[AnyResource], str]
    is_traced: bool = False

    def run_name(self, owner: AnyResource) -> str:
        """The run name of an owner's workers: their user name, group id and transactional id prefix in Kafka."""
        return make_run_name(self.noun, self.identify(owner))

    def objects(self, owner: AnyResource) -> WorkerObjects:
        """The names of the Job, Secrets and ConfigMaps of an owner's workers."""
        return WorkerObjects(
            kind=self.kind,
            noun=self.noun,
            name=owner.name,
            namespace=owner.namespace,
            uid=owner.uid,
            owner=owner.owner_reference(),
        )


@dataclass(frozen=True, kw_only=True)
class WorkerCluster:
    """A cluster that workers use, and the topics that they may read and write there.

    ``watched`` is the consumer group whose lag pauses them. ``commits``: they commit their transactions and positions
    here. ``folder`` is this cluster's subfolder of their credentials. ``label`` names it in errors, if there are two.
    ``further_acls`` are a resource's type, its name and an operation.
    """

    cluster: ClusterReference
    reads: tuple[str, ...]
    writes: tuple[str, ...] = ()
    watched: WatchedGroup | None = None
    commits: bool = True
    folder: str = ""
    label: str | None = None
    further_acls: tuple[tuple[str, str, str], ...] = ()

    def secret(self, objects: WorkerObjects) -> str:
        """Name of the Secret with the workers' credentials."""
        return objects.secret if self.commits else objects.source

    def add_label(self, text: str) -> str:
        """Append the cluster's label to a message, if the workers use two clusters."""
        return text if self.label is None else f"{text} ({self.label})"


@dataclass(frozen=True, kw_only=True)
class WorkerSet:
    """The workers of one object.

    Attributes:
        clusters: first the one that is written to, last the one that is read.
        has_started: the owner's status says that it has had workers. Until then, objects of their names aren't trusted.
        template: the owner's ``spec.template``.
        backoff_limit: the number of failures that all workers together may have.
        quota: bytes a second that brokers let them write, by the owner's ``spec.pace``; None: no limit.
        reads_archive: they mount the Secret that a `GrantKeeper` keeps.
        opens_archive: they mount the Secret with an archive's root key instead. Only a restore's workers may.
    """

    kind: WorkerKind
    owner: AnyResource
    clusters: Sequence[WorkerCluster]
    has_started: bool
    template: WorkerPodTemplate | None
    backoff_limit: int
    quota: float | None
    reads_archive: bool = False
    opens_archive: bool = False

    @property
    def run_name(self) -> str:
        """The workers' user name, group id and transactional id prefix in Kafka."""
        return self.kind.run_name(self.owner)

    @property
    def objects(self) -> WorkerObjects:
        """The names of the workers' Job, Secrets and ConfigMaps."""
        return self.kind.objects(self.owner)

    def publish_event(
        self, context: Context, type_: Literal["Normal", "Warning"], message: str, reason: Reason = Reason.RUNNING
    ) -> None:
        """Publish a Kubernetes Event on the object that owns the workers."""
        context.events.publish(self.owner, type_, reason, message, action=self.kind.noun.capitalize())


@dataclass(frozen=True)
class WorkerPlan:
    """The work of ``shards`` workers.

    ``assignment`` is the file that they read, and empty while they are suspended. ``epoch`` counts how often partitions
    were reassigned to workers. ``program`` is None for a replay's.
    """

    assignment: str
    shards: int
    epoch: int = 0
    program: WorkerProgram | None = None


def epoch_of_digest(digest: str) -> int:
    """The ``epoch`` for an assignment that can change. Each needs its own ConfigMap, as kubelets cache them by name."""
    return int(digest[:7], 16)


async def run_on_clusters[T](
    clusters: Sequence[WorkerCluster], act: Callable[[WorkerCluster], Awaitable[T]]
) -> list[T]:
    """Results of ``act`` on the source and target cluster, run concurrently so that neither delays the other.

    Raises:
        KafkaUnreachableError, KafkaRefusedError, WaitingError: the error of the first cluster that failed.
    """

    async def attempt(side: WorkerCluster) -> T | KafkaError | WaitingError:
        try:
            with name_cluster_in_errors(side.label):
                return await act(side)
        except (KafkaError, WaitingError) as problem:
            return problem

    answers: list[T] = []
    problems: list[KafkaError | WaitingError] = []
    for answer in await asyncio.gather(*(attempt(side) for side in clusters)):
        if isinstance(answer, KafkaError | WaitingError):
            problems.append(answer)
        else:
            answers.append(answer)
    if problems:
        raise problems[0]
    return answers
