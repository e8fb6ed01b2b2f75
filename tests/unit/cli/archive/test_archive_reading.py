"""``sluice archive read`` and ``verify`` with a URL, on a bucket in memory."""

import asyncio
import json
import os

import pytest
import yaml
from typer.testing import CliRunner

from harness.simulation.archive_builder import START_MS, ArchiveBuilder, ArchivedRecord
from sluice.cli.archive import bucket, reading
from sluice.cli.main import app
from sluice.plan.archive.amendments import ArchiveExpiry
from sluice.plan.archive.commits import Gap, GapCause, PartitionId

URL = "s3://acme/main"


@pytest.fixture
def addresses():
    """Those with which a store was opened."""
    return []


@pytest.fixture
async def archive(tmp_path, monkeypatch, addresses):
    """An empty archive, which is at every address. Its root key is in ``root.key``."""
    built = await ArchiveBuilder.create()
    for name in [name for name in os.environ if name.startswith(("AWS_", "AZURE_", "GOOGLE_", "VAULT_"))]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "id")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "key")
    monkeypatch.setattr(bucket, "open_store", lambda address: addresses.append(address) or built.bucket.open())
    monkeypatch.chdir(tmp_path)
    (tmp_path / "root.key").write_text("01" * 32 + "\n")
    return built


async def run(flags="", command="read", url=URL, key="--root-key root.key"):
    words = ["archive", command, url, *key.split(), *flags.split()]
    return await asyncio.to_thread(CliRunner().invoke, app, words, catch_exceptions=False)


async def read_offsets(flags=""):
    """Exit code, offsets and standard error of reading ``orders``."""
    result = await run(f"--topic orders --json {flags}")
    return result.exit_code, [json.loads(line)["offset"] for line in result.stdout.splitlines()], result.stderr


async def fill(archive, topic, commits, partition=0):
    """Two records and a restore point in each commit, which are 10 s apart."""
    for _ in range(commits):
        archive.append(topic, partition, [b"a", b"b"])
        await archive.commit(point=True)


async def test_json_tells_binary_from_text_null_from_empty_and_keeps_repeated_headers(archive):
    headers = ((b"h", b"1"), (b"h", None), (b"\xff", b""))
    records = [ArchivedRecord(None, b"", 5, headers), (b"", None), ("é".encode(), b"\x00\xff")]
    archive.append(archive.add_topic("orders"), 0, records, codec=4)
    await archive.commit()
    first, *others = map(json.loads, (await run("--topic orders --json")).stdout.splitlines())
    headers = [(one["name"], one["value"]) for one in first["headers"]]
    assert headers == [("h", "1"), ("h", None), ("\ufffd", "")]
    assert [first[name] for name in ("partition", "offset", "timestamp", "key", "value")] == [0, 0, 5, None, ""]
    shown = [(one["key"], one["value"], one["valueForm"]) for one in others]
    assert shown == [("", None, "null"), ("é", "00ff", "hex")]


async def test_no_control_character_reaches_the_terminal(archive):
    controls = "\x1b[2J\r\n\x7f\x9b\u202e".encode()
    records = [
        ArchivedRecord(b"null", b"\x00\xff", headers=((b"trace", None),)),
        ArchivedRecord(controls, controls + b"\xff", 2**62, ((controls, controls),)),
        ArchivedRecord(None, None, -1),
    ]
    archive.append(archive.add_topic("orders"), 0, records)
    await archive.commit()
    text, lines = (await run("--topic orders")).stdout, (await run("--topic orders --json")).stdout
    assert text.count("\n") == lines.count("\n") == 3
    assert (text + lines).replace("\n", "").isprintable()
    documents = (await run("--topic orders -o yaml")).stdout
    assert documents.replace("\n", "").isprintable()
    assert list(yaml.safe_load_all(documents)) == list(map(json.loads, lines.splitlines()))
    first, _, last = text.splitlines()
    assert first == '2027-01-01T12:00:00.000Z  0:0  key="null"  [trace=null]  0x00ff'
    assert last == "no time  0:2  key=null  null"


@pytest.mark.parametrize(
    ("flags", "offsets"),
    [
        ("--partition 1", [0, 1, 2, 3, 4, 5]),
        ("--partition 0", []),
        ("--partition 1 --from 1 --to 5", [1, 2, 3, 4]),
        ("--partition 1 --from 6", []),
        ("--from 1:4", [4, 5]),
        ("--from from=orders/1:1 --to orders/1/3", [1, 2]),
        ("--from 2027-01-01T12:00:00.001Z", [2, 3, 4, 5]),
        ("--from 2027-01-01 --to 2027-01-01T13:00:10+01:00", [0, 1]),
        (f"--from time:{START_MS + 20_000} --to latest", [4, 5]),
        ("--from 36500d", [0, 1, 2, 3, 4, 5]),
    ],
)
async def test_records_are_chosen_by_partition_offsets_and_times(archive, flags, offsets):
    await fill(archive, archive.add_topic("orders", 2), 3, partition=1)
    assert await read_offsets(flags) == (0, offsets, "")


async def test_a_position_chooses_the_topic_and_the_partition_and_must_agree_with_the_other_flags(archive):
    orders = archive.add_topic("orders", 2)
    for partition in range(2):
        await fill(archive, orders, 2, partition=partition)
    lines = (await run("--from orders/1:2")).stdout.splitlines()
    assert [line.split()[1] for line in lines] == ["1:2", "1:3"]
    for flags in ("--from 1:2", "--from orders/1:2 --partition 0", "--from orders/1:2 --topic carts"):
        result = await run(flags)
        assert (result.exit_code, result.stdout) == (2, ""), flags
    assert "If you meant a time of day" in (await run("--topic orders --from 14:30")).stderr


async def test_a_base_repeats_no_record(archive):
    await fill(archive, orders := archive.add_topic("orders"), 12)
    archive.copy_base(orders, 0, 0, 24)
    await archive.commit()
    assert await read_offsets() == (0, list(range(24)), "")


async def test_an_erased_key_stays_hidden_also_from_a_read_that_has_begun(archive, monkeypatch):
    orders = archive.add_topic("orders")
    for _ in range(20):
        archive.append(orders, 0, [(b"ann", b"1"), (b"bob", b"2"), (b"cy", b"3")])
        await archive.commit()
    await archive.erase(orders, b"ann")
    loop, build_record = asyncio.get_running_loop(), reading.build_record

    def erase_at_the_first_record(partition, offset, *rest):
        if offset == 1:
            asyncio.run_coroutine_threadsafe(archive.erase(orders, b"bob", "another"), loop).result()
        return build_record(partition, offset, *rest)

    monkeypatch.setattr(reading, "build_record", erase_at_the_first_record)
    monkeypatch.setattr(reading, "_AMENDMENTS_SECONDS", 0)
    code, offsets, _ = await read_offsets()
    assert (code, offsets[:2], offsets[-2:]) == (0, [1, 2], [56, 59])
    assert all(offset % 3 for offset in offsets)


async def test_a_gap_is_told_if_the_range_may_meet_it(archive):
    await fill(archive, orders := archive.add_topic("orders"), 1)
    archive.miss(orders, 0, 3)
    await fill(archive, orders, 2)
    told = "orders-0: offsets 2 to 4 are a gap: Kafka deleted them before they were archived\n"
    assert await read_offsets() == (3, [0, 1, 5, 6, 7, 8], told)
    assert await read_offsets("--from 2027-01-01T12:00:05Z") == (3, [5, 6, 7, 8], told)
    assert await read_offsets("--to 2027-01-01T12:00:05Z") == (3, [0, 1], told)
    assert await read_offsets("--from 2027-01-01T12:00:15Z") == (0, [7, 8], "")
    assert await read_offsets("--to 2") == (0, [0, 1], "")


async def test_missed_tombstones_and_lost_records_are_told(archive):
    await fill(archive, orders := archive.add_topic("orders"), 2)
    archive.add_gap(Gap(PartitionId(orders, 0), 0, 2, GapCause.COMPACTED))
    archive.truncate(orders, 0, 3)
    await fill(archive, orders, 1)
    code, offsets, told = await read_offsets()
    assert (code, offsets) == (3, [0, 1, 2, 3, 4])
    assert "offsets 0 to 1 are a gap: Kafka may have removed tombstones" in told
    assert "offsets 3 to 3 are a gap: Kafka lost them" in told


async def test_what_has_expired_or_is_not_archived_yet_is_told(archive):
    await fill(archive, archive.add_topic("orders"), 3)
    await archive.catalog.amend(ArchiveExpiry(first_commit=2))
    expired = "orders-0: offsets 0 to 1 have expired from the archive, or were deleted before archiving started\n"
    assert await read_offsets() == (0, [2, 3, 4, 5], "orders-0: the archive starts at offset 2\n")
    assert await read_offsets("--from 0") == await read_offsets("--from 2027-01-01") == (3, [2, 3, 4, 5], expired)
    assert (await read_offsets("--to 2027-01-01T12:00:05Z"))[:2] == (3, [])
    assert await read_offsets("--from 5 --to 9") == (3, [5], "orders-0: offsets 6 and higher haven't been archived\n")
    code, offsets, told = await read_offsets("--from 4 --to 2027-01-02")
    assert (code, offsets) == (3, [4, 5])
    assert "orders is only archived up to 2027-01-01T12:00:20.000Z" in told
    points = await run("--points --from 2027-01-01")
    assert (points.exit_code, len(points.stdout.splitlines())) == (3, 2)
    assert "before 2027-01-01T12:00:10.000Z have expired" in points.stderr


async def test_topics_and_restore_points_are_listed(archive):
    assert "Newest restore point: none" in (await run()).stdout
    assert "no restore point" in (await run("--points")).stderr
    await fill(archive, orders := archive.add_topic("orders"), 3)
    _, row, _, last = (await run()).stdout.splitlines()
    assert row.split()[:5] == ["orders", orders, "1", "1", "6"]
    assert last.endswith("Newest restore point: 2027-01-01T12:00:20.000Z")
    (partition,) = json.loads((await run("--json")).stdout)["partitions"]
    assert (partition["from"], partition["to"], partition["gaps"]) == (0, 6, [])
    assert len((await run("--points")).stdout.splitlines()) == 3
    point = json.loads((await run("--points --json --from 2027-01-01T12:00:10Z --to 2027-01-01T12:00:20Z")).stdout)
    assert (point["time"], point["commit"], point["topics"]) == ("2027-01-01T12:00:10.000Z", 2, 1)


async def test_points_that_lack_records_or_are_not_exact_are_marked(archive):
    orders = archive.add_topic("orders", config={"cleanup.policy": "compact,delete"})
    archive.append(orders, 0, [b"deleted", b"stays"])
    for start in (0, 0, 1):
        archive.starts[orders, 0] = start
        await archive.commit(point=True)
    archive.copy_base(orders, 0, 1, 2)
    await archive.commit(point=True)
    await archive.catalog.amend(ArchiveExpiry(first_commit=2))
    lines = (await run("--points")).stdout.splitlines()
    assert [line.partition("(")[2] for line in lines] == [
        "may be missing records)",
        "not exact for compacted topics)",
        "",
    ]
    points = map(json.loads, (await run("--points --json")).stdout.splitlines())
    assert [(point["whole"], point["exact"]) for point in points] == [(False, False), (True, False), (True, True)]


async def test_a_point_that_a_wrong_clock_dated_in_the_future_is_not_exact_for_that_and_hides_no_later_one(archive):
    orders = archive.add_topic("orders", config={"cleanup.policy": "compact"})
    archive.append(orders, 0, [b"value"])
    for jump_ms in (0, 30 * 86_400_000, -30 * 86_400_000):
        archive.now_ms += jump_ms
        if jump_ms < 0:
            archive.copy_base(orders, 0, 0, 1)
        await archive.commit(point=True)
    await archive.catalog.amend(ArchiveExpiry(first_commit=2))
    for flags, expected in (("", [(2, False), (3, True)]), (" --to 2027-01-02", [(3, True)])):
        points = map(json.loads, (await run(f"--points --json{flags}")).stdout.splitlines())
        assert [(point["commit"], point["exact"]) for point in points] == expected


async def test_a_base_that_may_lack_the_tombstones_of_earlier_records_is_told(archive):
    orders = archive.add_topic("orders", config={"cleanup.policy": "compact,delete"})
    archive.append(orders, 0, [(b"ann", b"1"), (b"bob", b"1"), (b"ann", None), (b"eve", b"1")])
    await archive.commit(point=True)
    for first, end, without in ((0, 2, ()), (1, 4, [2])):
        archive.now_ms += 2 * 86_400_000
        archive.copy_base(orders, 0, first, end, without=without)
        await archive.commit(point=True)
    await archive.catalog.amend(ArchiveExpiry(first_commit=2))
    code, offsets, told = await read_offsets()
    assert (code, offsets) == (3, [0, 1, 3])
    assert "orders-0: offsets 1 to 3 come from a copy of the partition that was archived later" in told


async def test_topics_of_one_name_are_never_mixed(archive):
    await fill(archive, previous := archive.add_topic("orders"), 2)
    archive.delete_topic(previous)
    await fill(archive, later := archive.add_topic("orders"), 1)
    code, offsets, told = await read_offsets()
    assert (code, offsets, previous in told, later in told) == (1, [], True, True)
    assert len((await run(f"--topic {later}")).stdout.splitlines()) == 2


@pytest.mark.parametrize(
    ("flags", "code", "told"),
    [
        ("--topic order", 1, "topic order, or all of the topic's records have expired. Topics in the archive: orders"),
        ("--topic orders --partition 2", 1, "topic orders has no partition 2"),
        ("--topic orders --from 1", 2, "add --partition"),
        ("--topic orders --from 1h --to 2h", 2, "isn't before --to"),
        ("--topic orders --from 2027-01-01T12:00", 2, "time zone"),
        ("--topic orders --from snapshot:x", 2, "snapshots can't be used without Kafka"),
        ("--from 1h", 2, "require --topic"),
        ("--points --topic orders", 2, "Use times in --from and --to"),
        ("--vault http://127.0.0.1:1", 2, "either --root-key FILE or --vault URL"),
        ("--vault-mount x", 2, "can only be used with --vault"),
        ("--root-key nowhere.key", 1, "nowhere.key can't be read"),
    ],
)
async def test_a_mistake_gets_its_remedy(archive, flags, code, told):
    await fill(archive, archive.add_topic("orders", 2), 1)
    result = await run(flags)
    assert (result.exit_code, result.stdout) == (code, "")
    assert told in result.stderr


async def test_a_wrong_key_names_the_right_fingerprint(archive, tmp_path):
    (tmp_path / "other.key").write_text("02" * 32)
    result = await run(key="--root-key other.key")
    assert (result.exit_code, archive.root_key.name in result.stderr) == (1, True)
    assert (await run("--root-key other.key")).exit_code == 0


@pytest.mark.parametrize(
    ("url", "variable"),
    [
        (URL, "AWS_SECRET_ACCESS_KEY"),
        ("az://c/p", "AZURE_STORAGE_KEY"),
        ("gs://acme", "GOOGLE_APPLICATION_CREDENTIALS"),
    ],
)
async def test_the_identity_of_the_machine_is_used_only_if_asked_for(archive, addresses, monkeypatch, url, variable):
    monkeypatch.delenv("AWS_SECRET_ACCESS_KEY")
    result = await run(url=url)
    assert (result.exit_code, variable in result.stderr, addresses) == (1, True, [])
    await run("--machine-identity", url=url)
    monkeypatch.setenv(variable, "root.key")
    await run(url=url)
    assert [address.ambient_identity for address in addresses] == [True, False]
    assert variable in addresses[1].credentials


async def test_damage_fails_a_read_and_a_verification(archive):
    await fill(archive, archive.add_topic("orders"), 3)
    sound = await run(command="verify")
    assert (sound.exit_code, sound.stderr) == (0, "")
    assert "is intact: decrypted and checked 3 commits with 6 records" in sound.stdout
    archive.bucket.lose(pack := (await archive.catalog.read_commit(2)).chunks[0].pack.name)
    code, offsets, told = await read_offsets()
    assert (code, offsets, pack in told) == (1, [0, 1], True)
    damaged = await run(command="verify")
    assert (damaged.exit_code, "topic orders, partition 0, offsets 2 to 3" in damaged.stdout) == (1, True)
    result = json.loads((await run("-o json", "verify")).stdout)
    assert (result["sound"], len(result["defects"])) == (False, 1)


async def test_a_name_and_a_url_are_not_mistaken_for_each_other(archive):
    results = await run(url="main"), await run(command="verify", url="main"), await run(command="show", key="")
    assert [result.exit_code for result in results] == [2, 2, 2]
    remedies = "isn't a bucket URL", "--root-key can only be used with a bucket URL", "run: sluice archive read URL"
    assert all(remedy in result.stderr for remedy, result in zip(remedies, results, strict=True))


async def test_an_added_object_stops_a_read_until_it_is_named_and_is_a_defect_for_verify(archive):
    await fill(archive, archive.add_topic("orders"), 1)
    archive.bucket.overwrite(name := f"amendments/{'9' * 20}", b"junk")
    code, offsets, error = await read_offsets()
    assert (code, offsets, "--allow-missing" in error) == (1, [], True)
    code, offsets, error = await read_offsets(f"--allow-missing {name}")
    assert (code, offsets, "erased or expired records may reappear" in error) == (3, [0, 1], True)
    assert (await read_offsets("--allow-missing amendments/"))[0] == 2
    verified = await run(command="verify")
    assert (verified.exit_code, name in verified.stdout, "has 1 defect" in verified.stdout) == (1, True, True)


async def test_a_copy_that_ends_before_a_summary_is_read_up_to_its_last_commit(archive):
    await fill(archive, archive.add_topic("orders"), 64)
    await archive.catalog.summarize()
    for number in range(4, 65):
        archive.bucket.lose(f"commits/{number:020}")
    refused = await run("--points")
    assert (refused.exit_code, '"commits-from/4"' in refused.stderr) == (1, True)
    verified = await run(command="verify")
    assert (verified.exit_code, '"commits-from/4"' in verified.stdout) == (1, True)

    code, offsets, told = await read_offsets("--allow-missing commits-from/4")
    points = await run("--points --json --allow-missing commits-from/4")

    assert (code, offsets, "archive commit 4 is missing" in told) == (3, list(range(6)), True)
    assert (points.exit_code, len(points.stdout.splitlines())) == (3, 3)
