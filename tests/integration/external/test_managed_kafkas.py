"""Under each restriction, each kind works or reports what is missing, and the doctor agrees.

Relays before one real broker play the restrictions of managed services. One real operator serves all of them.
"""

import asyncio
import json
import traceback
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping
from contextlib import ExitStack
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final, NamedTuple

import pytest
from confluent_kafka.admin import AdminClient

from harness.integration.holds import BROKER
from harness.integration.replica import running_replica
from harness.integration.waiting import eventually
from harness.integration.world import open_world
from harness.servers.kafka import KafkaCluster, start_cluster
from sluice.api.capabilities import Capability as Kind
from tests.integration.support.managed_cells import Cells, NotDoneError, Shortfall
from tests.support.managed_kafka import ManagedKafka, Restrictions


class Says(NamedTuple):
    """A cell that doesn't just work: the object's reason, words of its message, and the doctor's verdict.

    The doctor has the same words, unless it has ``its_words``. Without a reason, the cell works, and the doctor warns.
    """

    reason: str | None
    words: str
    doctor: str = "No"
    its_words: str | None = None


@dataclass(frozen=True)
class Row:
    """Restrictions, and the kinds that they cost. All other kinds work."""

    restrictions: Restrictions
    costs: Mapping[Kind, Says] = field(default_factory=dict)
    read_only: bool = False
    has_probe: bool = True


def refuse(words: str, *kinds: Kind) -> dict[Kind, Says]:
    return dict.fromkeys(kinds, Says("KafkaRefused", words))


ROWS_AT_ONCE: Final = 4
HIDDEN: Final = ("__consumer_offsets", "__transaction_state")
PASSWORDS: Final = ("DescribeUserScramCredentials", "AlterUserScramCredentials")
QUOTAS: Final = ("DescribeClientQuotas", "AlterClientQuotas")
ACLS: Final = ("DescribeAcls", "CreateAcls", "DeleteAcls")
TRANSACTIONS: Final = ("AddPartitionsToTxn", "AddOffsetsToTxn", "TxnOffsetCommit", "EndTxn")
INSPECTIONS: Final = (
    *("DescribeCluster", "DescribeLogDirs", "DescribeProducers", "DescribeQuorum", "DescribeTransactions"),
    *("ListTransactions", "ListPartitionReassignments", "AlterPartitionReassignments", "ElectLeaders"),
    *("ConsumerGroupDescribe", "ShareGroupDescribe", "DescribeShareGroupOffsets", "DescribeTopicPartitions"),
)
PRECAUTIONS: Final = ("unclean.leader.election.enable", "min.insync.replicas", "max.message.bytes", "segment.ms")
WITH_JOURNAL: Final = (Kind.REPLAYS, Kind.REWINDS, Kind.HOLDS, Kind.DELETION_WINDOWS, Kind.ERASURES)
WRITING: Final = [kind for kind in Kind if kind not in (Kind.LAG, Kind.IMPORT)]
NO_PASSWORDS: Final = refuse("passwords need the requests DescribeUserScramCredentials", Kind.PASSWORDS)
NO_QUOTAS: Final = refuse("quotas need the requests DescribeClientQuotas", Kind.QUOTAS)
NO_ACLS: Final = refuse("ACLs need the requests DescribeAcls", Kind.ACLS)
NO_IDS: Final = {Kind.TOPICS: Says(None, "can't detect that a topic was deleted and created again", "Partly")}
NO_RATIO: Final = {Kind.ERASURES: Says("Refused", "min.cleanable.dirty.ratio is protected", "Partly")}

TABLE: Final = {
    "open": Row(Restrictions()),
    "throttled": Row(Restrictions(throttles=True)),
    "watched": Row(
        Restrictions(hidden_topics=HIDDEN),
        dict.fromkeys(WRITING, Says("ReadOnly", "readOnly", "Unknown"))
        | {Kind.ERASURES: Says("Refused", "readOnly", "Unknown")},
        read_only=True,
        has_probe=False,
    ),
    "few-requests": Row(
        Restrictions(hidden_topics=HIDDEN, missing=(*PASSWORDS, *QUOTAS, *INSPECTIONS)),
        NO_PASSWORDS | NO_QUOTAS | {Kind.HOLDS: Says("Watched", "or Kafka doesn't report whether it is", "Partly")},
    ),
    "few-rights": Row(
        Restrictions(
            hidden_topics=HIDDEN,
            denied=(PASSWORDS[0], QUOTAS[0], "DescribeLogDirs"),
            refused_at_change=["min.cleanable.dirty.ratio"],
        ),
        refuse("isn't authorized for this operation on the cluster", Kind.PASSWORDS, Kind.QUOTAS)
        | NO_RATIO
        | {Kind.IMPORT: Says("not read", "quotas: Sluice's own user isn't authorized", "Partly")},
    ),
    "no-acls": Row(
        Restrictions(missing=(*ACLS, *TRANSACTIONS)),
        NO_ACLS
        | refuse("replays need the requests AddPartitionsToTxn", Kind.REPLAYS)
        | dict.fromkeys(
            (Kind.HOLDS, Kind.DELETION_WINDOWS), Says("Watched", "no authorizer", "Partly", "ACLs need the requests")
        ),
    ),
    "no-precautions": Row(Restrictions(refused_at_creation=PRECAUTIONS, refused_at_change=PRECAUTIONS)),
    "no-changes": Row(
        Restrictions(refused_at_change=("retention.ms", "cleanup.policy", "min.cleanable.dirty.ratio")),
        refuse("cleanup.policy is protected", Kind.HOLDS)
        | refuse("retention.ms is protected", Kind.DELETION_WINDOWS)
        | NO_RATIO
        | {Kind.TOPIC_CHANGES: Says("KafkaRefused", "retention.ms is protected", "Partly")},
    ),
    "not-for-ever": Row(
        Restrictions(refused_at_creation=["retention.ms=-1"], refused_at_change=["retention.ms=-1"]),
        refuse("retention.ms=-1 is protected", *WITH_JOURNAL),
    ),
    "old-versions": Row(
        Restrictions(missing=PASSWORDS, highest={"Fetch": 11, "Produce": 7, "Metadata": 8, "DeleteTopics": 4}),
        NO_PASSWORDS | NO_IDS | refuse("Fetch only up to version 11", Kind.SNAPSHOTS, *WITH_JOURNAL),
    ),
    "only-streams": Row(
        Restrictions(
            hidden_topics=HIDDEN,
            missing=(*PASSWORDS, *QUOTAS, *ACLS, *INSPECTIONS, "DescribeConfigs", "IncrementalAlterConfigs"),
            highest={"Fetch": 6, "Produce": 7, "Metadata": 5, "ListOffsets": 2, "OffsetFetch": 3}
            | {"OffsetCommit": 3, "FindCoordinator": 1, "ListGroups": 1, "DescribeGroups": 1, "CreateTopics": 2},
        ),
        NO_PASSWORDS
        | NO_QUOTAS
        | NO_ACLS
        | NO_IDS
        | refuse("DescribeConfigs", Kind.TOPIC_CHANGES, Kind.SNAPSHOTS, *WITH_JOURNAL)
        | {Kind.IMPORT: Says("not read", "DescribeConfigs", "Partly")},
    ),
}


@pytest.fixture(scope="module")
def kafka(tmp_path_factory: pytest.TempPathFactory) -> Iterator[KafkaCluster]:
    """A broker of its own, since holds put rules on the whole cluster."""
    with start_cluster(tmp_path_factory.mktemp("managed") / "cluster", config=BROKER) as cluster:
        yield cluster


async def check_cell(trial: Callable[[], Awaitable[Shortfall | None]], expected: Says | None) -> str | None:
    """The fault of a cell, or None. One fault hides no other."""
    try:
        told = await trial()
    except NotDoneError as error:
        told = error.told
    except AssertionError as error:
        return "".join(traceback.format_exception(error, limit=-1))
    if expected is None or expected.reason is None:
        return None if told is None else f"it should work, but says {told}"
    is_right = told is not None and told.reason == expected.reason and expected.words in told.message
    return None if is_right else f"it should say {expected[:2]}, but {f'says {told}' if told else 'works'}"


def check_doctor(verdict: Mapping[str, Any], expected: Says | None) -> str | None:
    works, words = (expected.doctor, expected.its_words or expected.words) if expected else ("Yes", "")
    is_right = verdict["works"] == works and words in verdict.get("message", "")
    return None if is_right else f"the doctor should say {works}, {words!r}, but says {verdict}"


async def check_rows(rows: Iterable[Cells]) -> list[str]:
    """The faults of all rows. Only a few run at a time, so that a busy machine answers in time."""
    turns = asyncio.Semaphore(ROWS_AT_ONCE)

    async def check_in_turn(cells: Cells) -> list[str]:
        async with turns:
            return await check_row(cells, TABLE[cells.name])

    return [fault for faults in await asyncio.gather(*map(check_in_turn, rows)) for fault in faults]


async def check_row(cells: Cells, row: Row) -> list[str]:
    await cells.fill()
    await cells.connect(read_only=row.read_only)
    if row.has_probe:  # the import has the operator look at the cluster again, and try settings on that topic
        await eventually(cells.has_probe, f"the probe of {cells.name} has its topic", pause=1)
    trials = cells.list_trials()
    faults = await asyncio.gather(*(check_cell(trial, row.costs.get(kind)) for kind, trial in trials.items()))
    verdicts = {one["name"]: one for one in json.loads(await cells.ask_doctor("-o", "json"))["capabilities"]}
    found = [*zip(trials, faults, strict=True)]
    found += [(kind, check_doctor(verdicts[kind], row.costs.get(kind))) for kind in trials]
    lines = [f"{cells.name}, {kind}: {fault}" for kind, fault in found if fault is not None]
    return lines + [f"{cells.name}: Sluice sent {request}, which isn't offered" for request in cells.relay.unoffered]


async def test_each_kind_works_or_reports_what_is_missing_and_the_doctor_agrees(
    kubeconfig: Path, kafka: KafkaCluster, tmp_path: Path
) -> None:
    admin, module = (
        AdminClient({"bootstrap.servers": kafka.bootstrap}),
        ("harness.integration.sluice_command", "operator"),
    )
    spec = {"external": {"bootstrapServers": [kafka.bootstrap], "readOnly": True}}
    async with open_world(kubeconfig, kafka, spec) as here:
        with ExitStack() as stack:
            relays = {
                name: stack.enter_context(ManagedKafka(kafka, number, row.restrictions))
                for number, (name, row) in enumerate(TABLE.items())
            }
            operator = stack.enter_context(
                running_replica(kubeconfig, here.namespace, tmp_path, lease_seconds=120, module=module)
            )
            await eventually(operator.ready, "the operator is ready")
            rows = [
                Cells(name, relay, here, kafka, admin, operator, kubeconfig, tmp_path) for name, relay in relays.items()
            ]
            faults = await check_rows(rows)
    assert not faults, "\n".join(faults)
