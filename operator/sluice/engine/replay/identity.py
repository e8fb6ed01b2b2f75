"""Names and keys by which a replay's objects and its entry in the ledger are found, and its Events."""

from typing import Final

from sluice.api.objects import ReplayJob
from sluice.api.reasons import Reason
from sluice.api.replay_plan import Place
from sluice.engine.runtime.reconciler import Context
from sluice.engine.workers.worker_set import WorkerKind
from sluice.journal.ledger import Ledger, LedgerEntry, LedgerState
from sluice.journal.replay_positions import read_positions
from sluice.kafka.admin.client import KafkaAdmin
from sluice.manifests.workers import WorkerObjects
from sluice.plan.replay.ledger_key import NOUN, ledger_key, make_twin
from sluice.plan.replay.planning.target import position_topics
from sluice.plan.replay.progress import CommittedPosition
from sluice.plan.replay.status_messages import EventType


def objects_of(job: ReplayJob) -> WorkerObjects:
    """The names and the owner of a replay's Kubernetes objects."""
    return REPLAY_WORKERS.objects(job)


def ledger_key_of(job: ReplayJob) -> str:
    """A replay's key in the ledger."""
    return ledger_key(job.namespace, job.name, job.spec)


def twin_key_of(job: ReplayJob) -> str:
    """The ledger key of a replay's twin (`make_twin`). It is the replay's own key if the field has no effect."""
    return ledger_key(job.namespace, job.name, make_twin(job.spec))


async def read_ended_twin(ledger: Ledger, job: ReplayJob) -> LedgerEntry | None:
    """Read the entry of a twin that has ended for good, which also ends this replay; None if there is none."""
    key, twin_key = ledger_key_of(job), twin_key_of(job)
    twin = None if twin_key == key else await ledger.read(twin_key)
    if twin is None or twin.state in (LedgerState.PLANNED, LedgerState.STARTED):
        return None
    return None if twin.successor == key else twin


REPLAY_WORKERS: Final = WorkerKind("ReplayJob", NOUN, ledger_key_of, is_traced=True)


def run_name_of(job: ReplayJob) -> str:
    """The name of a replay's principal and consumer group in Kafka, and the prefix of its transactional ids."""
    return REPLAY_WORKERS.run_name(job)


async def positions_of(
    admin: KafkaAdmin, job: ReplayJob, *, require_stable: bool = False
) -> dict[Place, CommittedPosition]:
    """Read a replay's committed positions, by source partition; ``require_stable`` waits for open transactions."""
    positions = await read_positions(admin, run_name_of(job), require_stable=require_stable)
    topics = {name: topic for topic, name in position_topics(job.spec).items()}
    return {(topics[at.topic], at.partition): position for at, position in positions.items() if at.topic in topics}


def publish_replay_event(
    context: Context, job: ReplayJob, message: str, type_: EventType = "Normal", reason: Reason = Reason.RUNNING
) -> None:
    """Publish an Event on a ReplayJob."""
    context.events.publish(job, type_, reason, message, action="Replay")
