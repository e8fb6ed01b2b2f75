"""A filtered copy into a compacted topic deletes the keys that it selects, and no others."""

import pytest

from harness.simulation.kafka import NewRecord
from harness.simulation.simulation import Simulation
from harness.simulation.subjects.cluster import CLUSTER_REF, ExternalCluster
from harness.simulation.subjects.contracts.model import list_records
from harness.simulation.subjects.replays.episodes import KEEP, apply_topic
from harness.simulation.subjects.replays.workers import ReplayWorkers
from sluice.api.objects import Key
from sluice.worker.selection.deduplication_hash_table import EntryBudget
from tests.unit.simulation.advice import wait_until

TABLE = KEEP | {"cleanup.policy": "compact", "min.compaction.lag.ms": str(10**13)}
BY_VALUE = {"value": {"cel": "value.country == 'SE'"}}
BY_HEADER = {"headers": [{"name": "country", "exact": ["SE"]}]}
KEY = Key("ReplayJob", "shop", "copy")
FOLLOWING = Key("ReplayJob", "shop", "following")


@pytest.fixture
def shop():
    with Simulation([ExternalCluster, ReplayWorkers], 1) as running:
        for topic in ("customers", "swedes"):
            running.kafka.create_topic(topic, 1, TABLE)
        yield running


def write(shop, changes, topic="customers", partition=0):
    """Write records such as ``anna=SE``, a second apart. ``anna=`` is a tombstone."""
    for change in changes.split():
        key, country = change.split("=")
        value = f'{{"country": "{country}"}}' if country else None
        headers = (("country", country.encode()),) if country else ()
        shop.kafka.produce(topic, partition, NewRecord(key, value, headers))
        shop.wait(1)


def read(shop, topic="swedes"):
    """The records of a topic, in the notation of `write`."""
    records = [record for _, record in list_records(shop.kafka, topic)]
    return " ".join(f"{one.key.decode()}={(one.value or b'')[-4:-2].decode()}" for one in records)


def start(shop, key=KEY, **fields):
    spec = {"source": {"topic": "customers"}, "target": {"topic": "swedes"}, "select": BY_VALUE} | fields
    assert shop.apply(*key, {"clusterRef": CLUSTER_REF, "ordering": "AcceptReordering"} | spec)


def finish(shop, key=KEY, phase="Completed"):
    wait_until(shop, lambda: shop.get_status(key).get("phase") == phase, 300)
    return shop.get_status(key)


def compact_source(shop):
    shop.kafka.set_config("customers", {"min.compaction.lag.ms": "0", "delete.retention.ms": str(10**13)})
    shop.kafka.clean()


@pytest.mark.parametrize("select", [BY_VALUE, BY_HEADER])
def test_only_the_tombstones_of_copied_keys_are_copied(shop, select):
    write(shop, "bo= anna=SE bo=SE ola=NO anna= ola=")

    start(shop, select=select)
    status = finish(shop)

    assert read(shop) == "anna=SE bo=SE anna="
    assert (status["progress"]["records"], status["progress"]["filtered"]) == (3, 3)
    assert "the replay succeeded" in shop.get_condition(KEY, "Ready")["message"]


def test_a_target_that_is_not_compacted_gets_only_what_the_filter_matches(shop):
    shop.kafka.create_topic("events", 1, KEEP)
    write(shop, "anna=SE anna=")

    start(shop, select=BY_HEADER, target={"topic": "events"})

    assert "tombstoneTargets" not in finish(shop)["plan"]
    assert read(shop, "events") == "anna=SE"


def test_a_dry_run_describes_the_tombstones_and_expects_no_failure(shop):
    write(shop, "anna=SE anna=")

    start(shop, dryRun=True)
    finish(shop, phase="Planned")

    shown = shop.command("replay", "plan", "shop/copy").stdout
    assert "also those that delete selected keys in swedes" in shown
    assert "would fail" not in shown


@pytest.mark.parametrize(("partitioning", "partitions"), [("Preserve", 1), ("ByKey", 3)])
def test_a_new_worker_deletes_a_key_whose_copied_value_is_gone_from_the_source(shop, partitioning, partitions):
    """Without the header, only the producer shows that the replay has written the key."""
    others = " ".join(f"k{number}=SE" for number in range(20))
    write(shop, f"anna=SE ola=NO {others} anna= ola=")
    apply_topic(shop, "wide", {"partitions": partitions, "partitioner": "Murmur2", "config": TABLE})
    target = {"topic": "wide", "partitioning": partitioning}
    fields = {"select": BY_HEADER, "headers": {"drop": ["country"]}, "pace": {"recordsPerSecond": 1}}
    start(shop, target=target, **fields)
    wait_until(shop, lambda: "anna=SE" in read(shop, "wide"))

    compact_source(shop)
    shop.workers.end_pod(how="kill", then=0)
    finish(shop)

    assert "anna=SE" not in read(shop, "customers")
    assert sorted(read(shop, "wide").split()) == sorted(f"anna=SE {others} anna=".split())


def test_the_copy_of_the_next_range_deletes_a_key_that_the_previous_copy_wrote(shop):
    write(shop, "anna=SE ola=NO")
    start(shop)
    finish(shop)
    write(shop, "anna= ola=")
    compact_source(shop)

    start(shop, FOLLOWING, source={"topic": "customers", "range": {"from": {"offset": 2}}})
    finish(shop, FOLLOWING)

    assert read(shop) == "anna=SE anna="


def copy_next_range(shop, phase="Completed", **fields):
    """Copy two values, and then their tombstones with another ReplayJob. The values are copied after their deletion."""
    write(shop, "anna=SE ola=NO anna= ola=")
    fields = {"select": BY_HEADER, "ordering": "Refuse"} | fields
    start(shop, source={"topic": "customers", "range": {"to": {"offset": 2}}}, **fields)
    finish(shop)
    start(shop, FOLLOWING, source={"topic": "customers", "range": {"from": {"offset": 2}}}, **fields)
    finish(shop, FOLLOWING, phase)


def test_the_copy_of_the_next_range_deletes_a_key_in_a_target_that_replaces_timestamps(shop):
    shop.kafka.set_config("swedes", {"message.timestamp.type": "LogAppendTime"})

    copy_next_range(shop)

    assert read(shop) == "anna=SE anna="


def test_the_copy_of_the_next_range_finds_the_filtered_header_under_its_new_name(shop):
    copy_next_range(shop, headers={"rename": {"country": "land"}})

    assert read(shop) == "anna=SE anna="


def test_the_copy_of_the_next_range_may_drop_a_header_that_the_filter_does_not_read(shop):
    copy_next_range(shop, select=BY_VALUE, headers={"drop": ["country"]})

    assert read(shop) == "anna=SE anna="


@pytest.mark.parametrize(
    ("fields", "timestamps", "reason"),
    [
        ({"headers": {"drop": ["country"]}}, "CreateTime", "removes the header country"),
        ({"select": {"value": {"cel": "value.country == 'SE' && offset < 9"}}}, "CreateTime", "reads offsets"),
        ({"ordering": "AcceptReordering"}, "LogAppendTime", "replaces timestamps"),
    ],
)
def test_the_copy_of_the_next_range_is_refused_if_it_cannot_recognize_earlier_copies(shop, fields, timestamps, reason):
    shop.kafka.set_config("swedes", {"message.timestamp.type": timestamps})

    copy_next_range(shop, "Refused", **fields)

    message = shop.get_condition(FOLLOWING, "Ready")["message"]
    assert reason in message
    assert "spec.accept: [TombstonesMissing]" in message


@pytest.mark.parametrize(("before", "after"), [(1, 2), (2, 1)])
def test_a_worker_that_takes_over_a_partition_deletes_the_keys_that_another_one_has_copied(shop, before, after):
    """Without the header, only the producer shows that the replay has written a key."""
    for topic in ("wide", "wide-swedes"):
        shop.kafka.create_topic(topic, 2, TABLE)
    others = " ".join(f"k{number}=SE" for number in range(30))
    write(shop, f"anna=SE {others} anna=", "wide")
    write(shop, f"bo=SE {others} bo=", "wide", partition=1)
    topics = {"source": {"topic": "wide"}, "target": {"topic": "wide-swedes"}}
    fields = {"select": BY_HEADER, "headers": {"drop": ["country"]}, "pace": {"recordsPerSecond": 1}}
    start(shop, parallelism=before, **topics, **fields)
    wait_until(shop, lambda: {"anna=SE", "bo=SE"} <= set(read(shop, "wide-swedes").split()))

    shop.edit(KEY, {"parallelism": after})
    status = finish(shop)

    assert status["plan"]["sharing"]
    assert sorted(read(shop, "wide-swedes").split()) == sorted(f"anna=SE bo=SE {others} {others} anna= bo=".split())


def test_keys_of_a_live_target_remain_if_they_dont_match_or_were_created_again(shop):
    write(shop, "ola=NO moved=SE moved=NO", "swedes")
    write(shop, "ola= moved= anna=")
    write(shop, "anna=SE", "swedes")

    start(shop)
    finish(shop)

    assert read(shop) == "ola=NO moved=SE moved=NO anna=SE"


def test_latest_per_key_copies_no_value_of_a_deleted_key_and_deletes_it_where_it_exists(shop):
    write(shop, "bo=SE", "swedes")
    write(shop, "anna=SE bo=SE cia=SE anna= bo= bo= cia= cia=SE")

    start(shop, select=BY_VALUE | {"latestPerKey": True})
    finish(shop)

    assert read(shop) == "bo=SE bo= cia=SE"


def test_a_second_run_that_skips_present_records_repeats_no_tombstone(shop):
    write(shop, "anna=SE bo=SE anna= bo= anna=SE")
    start(shop, provenance="Headers")
    finish(shop)

    again = Key("ReplayJob", "shop", "again")
    start(shop, again, provenance="Headers", skipPresent={"by": "Provenance"})
    finish(shop, again)

    assert read(shop) == "anna=SE bo=SE anna= bo= anna=SE"


@pytest.mark.parametrize(("deleted", "phase", "records"), [("a= b=", "Completed", 6), ("a= b= c=", "Failed", 0)])
def test_only_deleted_keys_count_towards_the_limit_of_a_workers_memory(shop, monkeypatch, deleted, phase, records):
    monkeypatch.setattr(EntryBudget.__init__, "__defaults__", (2,))
    write(shop, f"a=SE b=SE c=SE d=SE {deleted}")

    start(shop)
    finish(shop, phase=phase)

    assert len(read(shop).split()) == records
