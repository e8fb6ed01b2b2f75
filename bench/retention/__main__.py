"""``python -m bench.retention``: try to delete records from held topics, with a real API server and real Kafka.

A *door* is one method of deleting records. Each method is first tried without a hold, where it must succeed. Then all
methods are tried at the same time, each on its own held topic, and librdkafka counts the remaining records. The exit
code is 1 if a record is lost.

The operator runs with three brokers. The records are counted after Kafka has deleted and compacted the records of other
topics. These are the methods:

- Kafka: both APIs for changing settings, removing the retention setting, enabling compaction, changing the cluster's
  default, DeleteRecords, DeleteTopics (by name, by id, and with a cluster-level ACL), removing the hold's ACLs, and
  setting a password for a super user.
- Topics and retention classes: a shorter retention, compaction, a shorter class, deleting the Topic (also through a
  second MessagingCluster), ``untilConsumedBy``, the end of a deletion window, and an Erasure.
- Admission: deleting the cluster, its namespace or the hold, ending the hold earlier, releasing the hold without the
  ``release`` verb, and forging a release.

A run takes about three minutes. To try only some methods, pass ``--only DeleteTopics --output /tmp/some.json``.
"""

import argparse
import asyncio
import sys
import tempfile
from collections.abc import Awaitable, Callable, Mapping, Sequence
from pathlib import Path
from typing import Final, cast

from rich.console import Console

from bench.common import tell, until
from bench.objects.stage import NAMESPACE, stage
from bench.retention import kafka_doors, kubernetes_doors, operator_doors
from bench.retention.kafka_doors import COMPACTABLE, DELETING
from bench.retention.kubernetes_doors import DELETE_NAMESPACE, HOLD
from bench.retention.results import Results, Tally
from bench.retention.scene import CLUSTER_USER, USER, Door, Scene, manifest, scene
from harness.integration.holds import BROKER, PASSWORD
from harness.servers.kafka import JAVA_OPTIONS
from sluice.api.base import API_VERSION
from sluice.api.retention_hold import RELEASE_ANNOTATION
from sluice.plan.text import format_count

RESULTS: Final = Path(__file__).parents[1] / "results" / "retention.json"
DOORS: Final = (*kafka_doors.DOORS, *kubernetes_doors.DOORS, *operator_doors.DOORS)


async def _all[T](*acts: Awaitable[T]) -> list[T]:
    """Run all tasks to their end even if some fail, so that one run shows every failing method."""
    answers = await asyncio.gather(*acts, return_exceptions=True)
    if errors := [answer for answer in answers if isinstance(answer, Exception)]:
        raise ExceptionGroup("the benchmark is incomplete", errors)
    return cast(list[T], answers)


async def _prepare(here: Scene, door: Door, topic: str) -> None:
    await here.fill(topic, door.config)
    if door.prepare is not None:
        await door.prepare(here, topic)


async def _loses(here: Scene, topic: str) -> int:
    """Wait until a topic has lost records; returns how many."""

    async def some() -> bool:
        await asyncio.sleep(0.5)
        return await here.lost(topic) > 0

    try:
        await until(some)
    except TimeoutError:
        raise TimeoutError(f"topic {topic} isn't held, and loses no record") from None
    return await here.lost(topic)


async def _control(here: Scene, door: Door, topic: str) -> str:
    """Show that a method deletes records if there is no hold."""
    if door.control == "none":
        return ""
    await _prepare(here, door, topic)
    if await here.lost(topic) or not await door.attempt(here, topic, 0):
        raise RuntimeError(
            f"{door.name}: its topic loses records without an attempt, or the method fails without a hold"
        )
    said = "accepted" if door.control == "accepted" else f"{format_count(await _loses(here, topic), 'record')} lost"
    if door.undo is not None:
        await door.undo(here)
    return said


async def _hold(here: Scene, topics: Sequence[str]) -> None:
    await here.kube.create(manifest("RetentionHold", HOLD, topics=list(topics), reason="case 4711"))
    await here.answered("RetentionHold", HOLD, "Enforced")

    async def in_effect() -> bool:  # the API server learns of a changed policy within seconds
        return not await DELETE_NAMESPACE(here, "", 0)

    await until(in_effect)
    here.held = True


async def _try(here: Scene, door: Door, topic: str, tally: Tally, attempts: int) -> None:
    for number in range(attempts):
        tally.accepted += await door.attempt(here, topic, number)
        tally.attempts += 1


async def _await_cleaners(here: Scene) -> None:
    """Wait until Kafka has deleted and compacted records that aren't held, and were written after the last attempt."""
    configs: Mapping[str, Mapping[str, str]] = {"due": DELETING, "dirty": {**COMPACTABLE, "cleanup.policy": "compact"}}
    for topic, config in configs.items():
        await here.fill(topic, config)
    await _all(*(_loses(here, topic) for topic in configs))


async def measure(here: Scene, doors: Sequence[Door], attempts: int, say: Callable[[str], None]) -> Results:
    """Try each method without a hold and with a hold, and then release the hold."""
    results = Results(len(here.stage.kafka.nodes), {door.name: Tally() for door in doors})
    say("without a hold")
    controls = await _all(*(_control(here, door, f"open-{number}") for number, door in enumerate(doors)))
    topics = {f"held-{number}": door for number, door in enumerate(doors)}
    await _all(*(_prepare(here, door, topic) for topic, door in topics.items()))
    await _hold(here, list(topics))
    say(f"with a hold: {format_count(attempts, 'attempt')} with each of {format_count(len(doors), 'method')}")
    await _all(*(_try(here, door, topic, results.doors[door.name], attempts) for topic, door in topics.items()))
    await _await_cleaners(here)
    for (topic, door), control in zip(topics.items(), controls, strict=True):
        results.records_held += len(here.written[topic])
        results.doors[door.name].lost, results.doors[door.name].control = await here.lost(topic), control
    if not results.figures()["records_lost"]:
        say("released")
        release = {"metadata": {"annotations": {RELEASE_ANNOTATION: "case closed"}}}
        await here.kube.patch(API_VERSION, "RetentionHold", NAMESPACE, HOLD, release)
        due = [topic for topic, door in topics.items() if door.due]
        results.deleted_after_release = sum(await _all(*(_loses(here, topic) for topic in due)))
    return results


async def _run(folder: Path, arguments: argparse.Namespace, console: Console) -> Results:
    users = dict.fromkeys((USER, CLUSTER_USER), PASSWORD)
    doors = [door for door in DOORS if arguments.only in door.name]
    with stage(folder, brokers=arguments.brokers, config=BROKER, jvm=JAVA_OPTIONS, tls=True, scram=users) as made:
        try:
            async with scene(made, folder) as here:
                return await measure(here, doors, arguments.attempts, console.print)
        except Exception:
            if (log := folder / "operator.log").exists():
                print(*log.read_text().splitlines()[-20:], sep="\n", file=sys.stderr)
            raise


def main() -> int:
    """Run the benchmark, and print its results."""
    parser = argparse.ArgumentParser(
        prog="python -m bench.retention", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument(
        "--attempts", type=int, default=50, help="number of attempts with each method of deleting records"
    )
    parser.add_argument("--brokers", type=int, default=3, help="number of brokers, each of which stores all records")
    parser.add_argument("--only", default="", metavar="TEXT", help="try only the methods whose names contain this text")
    parser.add_argument("--output", type=Path, default=RESULTS, help="path of the result file")
    arguments = parser.parse_args()
    if not any(arguments.only in door.name for door in DOORS):
        parser.error(f"no method has {arguments.only!r} in its name: {'; '.join(door.name for door in DOORS)}")
    console = Console()
    with tempfile.TemporaryDirectory(prefix="sluice-bench-") as folder:
        results = asyncio.run(_run(Path(folder), arguments, console))
    results.write(arguments.output)
    tell(console, results, arguments.output)
    return 1 if results.figures()["records_lost"] else 0


if __name__ == "__main__":
    sys.exit(main())
