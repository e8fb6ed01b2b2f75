"""The interface between the benchmark's rounds and an application."""

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from pathlib import Path
from typing import Any, Final

from harness.builds.cache import ROOT
from harness.integration.regions import Region
from harness.integration.waiting import eventually
from sluice.plan.kafka_types import TopicPartition

EXAMPLES: Final = ROOT / "examples" / "applications"


class Recovery(StrEnum):
    """The ways in which an application gets to another cluster."""

    SWITCHOVER = "switchover"
    FAILOVER = "failover"
    RESTORE = "restore"


@dataclass(frozen=True)
class Comparison:
    """An application's result, compared with the result that follows from its input.

    Attributes:
        wrong: the results that break the application's promise. It is added up over the switchovers.
        lost: the surviving inputs that the result doesn't include, missing rows, and deleted rows that remain. It is
            added up over the failovers and restores.
        repeated_s: the seconds of input that were counted twice, only for Kafka Streams with exactly-once processing.
        details: the numbers that these were computed from, for the file of results.
    """

    wrong: int
    lost: int
    repeated_s: float | None = None
    details: Mapping[str, Any] = field(default_factory=dict)


class Application(ABC):
    """An application with its load, for one round. A round calls the methods in the order in which they appear here.

    Several applications share a round and its event loop, so blocking calls belong in a thread.

    Attributes:
        manifests: a file with the guide's Users and Topics, which the round applies in each region.
        archive_topics: the fields that the guide adds to the Archive's ``spec.topics``, beside ``all: true``.
        shared_partitions: the partitions in which another producer leaves a transaction open in some rounds. Its
            records are never committed.
    """

    manifests: Path
    archive_topics: Mapping[str, Any] = {}
    shared_partitions: Sequence[TopicPartition] = ()

    def __init__(self, folder: Path) -> None:
        self.folder = folder

    @abstractmethod
    async def start(self, region: Region) -> None:
        """Start the application and its load, and return when it has results. Its Users and Topics are ready."""

    def check_running(self) -> None:  # noqa: B027 - optional
        """Fail if the application or its load has ended, because a recovery would then show nothing."""

    async def prepare_switchover(self, region: Region) -> None:  # noqa: B027 - most applications need no step
        """Follow the guide's steps before a switchover. A disaster has no such warning."""

    @abstractmethod
    async def stop(self) -> None:
        """Stop what uses the previous primary: after a switchover, or as soon as a disaster has ended its broker."""

    @abstractmethod
    async def resume(self, region: Region, recovery: Recovery) -> None:
        """Follow the guide's steps after a recovery, and continue the load. The Users and Topics are ready."""

    @abstractmethod
    async def compare(self, region: Region) -> Comparison:
        """Stop the load, wait until the application has processed it, and compare the result with the input."""

    @abstractmethod
    async def close(self) -> None:
        """End all processes and threads. It is also called after a failure in any other method."""


async def read_user_secret(region: Region, user: str) -> dict[str, str]:
    """The files of a User's Secret, such as ``client.properties``, ``librdkafka.json`` and ``bootstrap.servers``."""
    secret = await eventually(lambda: region.world.secret(f"{user}-kafka"), f"User {user} has a Secret", pause=1)
    return dict(secret)
