"""Switchovers and failovers between real brokers, with an operator for each side.

The tests share one archive. Each of them starts with the primary that the previous test has left, and a standby.
"""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
import pytest_asyncio
import yaml
from confluent_kafka import KafkaError, KafkaException, Producer

from harness.integration.regions import Region, Regions, begin_transaction, open_regions
from harness.integration.world import CLUSTER
from harness.processes.lifecycle import free_port
from harness.replay_checks.checker import by_partition, check
from harness.scenarios import kafka as clients
from harness.scenarios.cluster import numbered
from harness.scenarios.region_clients import RegionClients, count_violations
from harness.servers.object_store import S3Server
from harness.servers.relay import Relay
from harness.waiting import PATIENCE
from sluice.api.objects import key_of
from tests.support.commit_metadata import encode_streams_metadata

pytestmark = [pytest.mark.asyncio(loop_scope="module"), pytest.mark.timeout(1400)]

STREAM_TIME = encode_streams_metadata(5000)
BUSY, QUIET, STRANDED = "shop-busy", "shop-quiet", "shop-stranded"
"""Topics, and groups of the same names."""
ORDERS, DEAD_LETTERS = "shop-orders", "shop-orders-dlq"
History = list[RegionClients]


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def shared_regions(
    kubeconfig: Path, s3: S3Server, tmp_path_factory: pytest.TempPathFactory
) -> AsyncIterator[Regions]:
    async with open_regions(kubeconfig, s3, tmp_path_factory.mktemp("promotions")) as regions:
        for topic, partitions in {BUSY: 3, QUIET: 1, STRANDED: 2}.items():
            await regions.primary.create_topic(topic, partitions)
        await regions.primary.write(QUIET, range(100))
        await regions.primary.commit(QUIET, QUIET, 42, STREAM_TIME)
        await regions.start_standby()
        yield regions


@pytest_asyncio.fixture(loop_scope="module")
async def regions(shared_regions: Regions) -> Regions:
    await ensure_standby(shared_regions)
    return shared_regions


@pytest.fixture(scope="module")
def history() -> History:
    """All clients that have used the busy topic."""
    return []


async def ensure_standby(regions: Regions) -> None:
    if (await regions.standby.read_standby()).get("state") != "Following":
        await regions.start_standby()
    await regions.wait_for_standby(lambda status: not status.get("switchoverBlockers"), "nothing blocks a switchover")


@asynccontextmanager
async def run_clients(regions: Regions, history: History) -> AsyncIterator[dict[Region, RegionClients]]:
    """Run the application in both regions, and finally check the primary's topic against the complete history."""
    both = {
        region: RegionClients(await region.read_client_config(), f"{region.name}.{len(history)}", BUSY, BUSY)
        for region in (regions.primary, regions.standby)
    }
    try:
        with both[regions.primary] as old, both[regions.standby] as new:
            await regions.wait(lambda: old.is_working() and new.errors, "only the primary accepts the clients")
            yield both
            last = both[regions.primary]
            await regions.wait(last.is_working, "the clients work on the primary")
            last.lags = False
            await asyncio.to_thread(last.stop_producing)
            await regions.wait(last.has_caught_up, "the group has read everything")
    finally:
        history += [one for one in both.values() if one.acknowledged]
    violations = count_violations(history, await regions.primary.read(BUSY))
    assert not any(violations.values()), violations
    assert [read.value for read in await regions.primary.read(QUIET)] == [record.value for record in numbered(100)]
    assert await regions.primary.read_next(QUIET, QUIET) == b"42"
    assert await regions.primary.read_metadata(QUIET, QUIET) == STREAM_TIME


async def test_a_cancelled_switchover_opens_the_primary_again_and_never_opens_the_standby(
    regions: Regions, history: History
) -> None:
    primary, standby = regions.primary, regions.standby
    async with run_clients(regions, history) as both:
        await standby.kubelet.stop()  # without its worker, the standby can't finish
        await regions.request_promotion("Switchover")
        await regions.wait_for_handover(primary, stage="Closed")
        await regions.wait(lambda: both[primary].errors["TOPIC_AUTHORIZATION_FAILED"], "the primary rejects writes")
        written = len(both[primary].acknowledged)

        await standby.patch_cluster({"restoreFrom": {"promote": None}})
        await regions.wait_for_handover(primary, stage="Open")
        standby.kubelet.start()
        await regions.wait(lambda: len(both[primary].acknowledged) > written, "the primary accepts writes again")
    assert (both[standby].acknowledged, both[standby].consumed) == ([], [])
    await regions.wait_for_state("Following")
    await regions.wait_for_copy(BUSY, "a switchover was cancelled")


async def test_a_switchover_under_load_loses_nothing_and_aborts_an_open_transaction(
    regions: Regions, history: History
) -> None:
    old, new = regions.primary, regions.standby
    async with run_clients(regions, history) as both:
        unfinished = await asyncio.to_thread(begin_transaction, both[old].config, QUIET, QUIET)
        await new.run_command("standby", "switchover", CLUSTER)
        await regions.finish_promotion()
        with pytest.raises(KafkaException):
            await asyncio.to_thread(unfinished.commit_transaction, PATIENCE)
    own = both[new].name.encode()
    copied = [read for read in await new.read(BUSY) if not (read.value or b"").startswith(own)]
    check(by_partition(copied), by_partition(await old.read(BUSY)), "a switchover under load")
    await regions.wait_for_previous_primary(state="Closed", strandedOffsets=0)

    async def has_finished() -> bool:
        ready = [(await region.world.condition(region.world.cluster))[0] for region in (old, new)]
        return ready == ["False", "True"] and bool((await new.read_standby()).get("hasRestorePoint"))

    await regions.wait(has_finished, "only the new primary is ready, and it has a restore point")
    config = (await new.world.admin.describe_topic_configs({BUSY: None}))[BUSY]
    assert not [key for key, setting in config.items() if setting.overridden]


async def test_the_old_primary_rejects_a_running_producer_whose_bootstrap_address_has_moved(regions: Regions) -> None:
    old, new = regions.primary, regions.standby
    with Relay(free_port(), old.kafka.nodes[0].ports["TLS"]) as dns:
        address = {"bootstrap.servers": f"127.0.0.1:{dns.port}", "log_level": 0}
        producer = Producer(await old.read_client_config() | address)

        def send(value: bytes) -> int | None:
            errors: list[KafkaError | None] = []
            producer.produce(STRANDED, value, on_delivery=lambda error, _: errors.append(error))
            producer.flush(PATIENCE)
            return None if errors[0] is None else errors[0].code()

        assert await asyncio.to_thread(send, b"before") is None
        await regions.request_promotion("Switchover")
        await regions.finish_promotion()
        dns.server = new.kafka.nodes[0].ports["TLS"]
        dns.lose()
        assert await asyncio.to_thread(send, b"after") == KafkaError.TOPIC_AUTHORIZATION_FAILED
    for region in (old, new):
        assert {b"before", b"after"} & {read.value for read in await region.read(STRANDED)} == {b"before"}


async def test_no_record_loops_or_is_duplicated_after_two_switchovers_and_switchbacks_with_killed_processes(
    regions: Regions, history: History
) -> None:
    # The switchovers of the tests above are included. The fourth one ends the fourth archive generation.
    generation = 0
    while generation < 4:
        await ensure_standby(regions)
        async with run_clients(regions, history) as both:
            errors = both[regions.primary].errors
            errors.clear()
            await regions.request_promotion("Switchover")
            await regions.wait(errors.total, "the primary is closing")
            victim = regions.standby if generation % 2 else regions.primary
            victim.kubelet.kill_pods()
            victim.start_operator()
            generation = (await regions.finish_promotion())["timeline"]
    topics = await regions.primary.world.admin.describe_topics()
    assert {name for name in topics if not name.startswith(("sluice-", "__"))} == {BUSY, QUIET, STRANDED}


async def test_after_a_switchover_only_dead_letters_beyond_the_first_waiting_one_wait_again(regions: Regions) -> None:
    old, new = regions.primary, regions.standby
    for topic in (ORDERS, DEAD_LETTERS):
        await old.create_topic(topic)
    await asyncio.to_thread(write_dead_letters, old.super_user, 6)
    await apply_group(old)
    await old.run_command("group", "dismiss", ORDERS, "--through", "0:2", "--yes")
    chosen = {"from": {"offset": 8}, "to": {"offset": 9}}
    redrive = {"format": "Connect", "topics": [{"origin": ORDERS}]}
    spec = {"mode": "Redrive", "source": {"topic": DEAD_LETTERS, "range": chosen}, "redrive": redrive}
    urgent = await old.world.apply("ReplayJob", "urgent", spec | {"provenance": "Headers"})

    async def is_sent() -> bool:
        return (await old.world.status(urgent)).get("phase") == "Completed"

    async def is_announced() -> bool:
        return "would wait again after a promotion" in str(await new.world.status(new.world.cluster))

    await regions.wait(is_sent, "the urgent dead letter is sent")
    await regions.wait(is_announced, "the standby warns of the urgent dead letter")
    await regions.wait_for_copy(DEAD_LETTERS)
    await regions.request_promotion("Switchover")
    await regions.finish_promotion()
    assert "may wait again" in " ".join((await new.run_command("standby", "show", CLUSTER)).split())

    await apply_group(new)
    printed = await new.run_command(
        "group", "redrive", ORDERS, "--yes", "--accept-reordering", "--accept", "WaitingAgain"
    )
    assert "/urgent had already sent or given up" in printed
    assert [read.value for read in await new.read(ORDERS)] == [b"4", b"2", b"3", b"4", b"5"]


def write_dead_letters(config: clients.Config, count: int) -> None:
    """Each dead letter has its own transaction, so number n is at offset 2n, and at another one on the standby."""
    producer = Producer(config | {"transactional.id": DEAD_LETTERS})
    producer.init_transactions(PATIENCE)
    headers = {"__connect.errors.topic": ORDERS, "__connect.errors.partition": "0"}
    for number in range(count):
        producer.begin_transaction()
        producer.produce(DEAD_LETTERS, b"%d" % number, headers=headers)
        producer.commit_transaction(PATIENCE)


async def apply_group(region: Region) -> None:
    spec = {"topics": [ORDERS], "deadLetters": {"topic": DEAD_LETTERS, "format": "Connect"}}
    await region.world.apply("ConsumerGroup", ORDERS, spec)


async def test_after_a_failover_the_previous_primary_is_closed_and_the_printed_replay_copies_stranded_records(
    regions: Regions,
) -> None:
    old, new = regions.primary, regions.standby
    await old.write(STRANDED, range(100))
    await regions.wait_for_restore_point()
    archived, starts = by_partition(await old.read(STRANDED)), clients.end_offsets(old.super_user, STRANDED)
    await old.kubelet.stop()
    await old.write(STRANDED, range(100, 130))
    await old.fail()

    await new.run_command("standby", "failover", CLUSTER, "--reason", "INC-4711")
    await regions.finish_promotion()
    await regions.wait_for_previous_primary(state="MayBeOpen")
    check(by_partition(await new.read(STRANDED)), archived, "a failover")
    assert await new.read_next(QUIET, QUIET) == b"42"
    assert await new.read_metadata(QUIET, QUIET) == STREAM_TIME

    await old.recover()
    previous = await regions.wait_for_previous_primary(state="Closed", strandedOffsets=30)
    ends = clients.end_offsets(old.super_user, STRANDED)
    ranges = [{"topic": STRANDED, "partition": n, "start": starts[n], "end": ends[n]} for n in sorted(ends)]
    assert previous["stranded"] == (await regions.wait_for_handover(old, strandedOffsets=30))["stranded"] == ranges
    with pytest.raises(clients.ProduceError, match=r"(?i)authorization"):
        await asyncio.to_thread(clients.produce, await old.read_client_config(), STRANDED, numbered(1))

    # A replay needs an operator that can reach both clusters.
    new.kill_operator()
    await new.patch_cluster({"allowedNamespaces": [old.world.namespace]})
    old.start_operator(new)
    (printed,) = yaml.safe_load_all(await old.run_command("standby", "show", CLUSTER, "--replays"))
    replay, status = key_of(await old.world.as_user.create(printed)), {}

    async def is_completed() -> bool:
        status.update(await old.world.status(replay))
        return status.get("phase") == "Completed"

    await regions.wait(is_completed, lambda: f"the replay is completed: {status}")
    old.kill_operator()
    new.start_operator()
    check(by_partition(await new.read(STRANDED)), by_partition(await old.read(STRANDED)), "stranded by a failover")
