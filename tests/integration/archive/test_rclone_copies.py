"""Copies that the real rclone makes of an archive while it changes, and restores from them."""

import asyncio
import os
import re
import signal
from itertools import product
from pathlib import Path
from typing import NamedTuple

import pytest

from harness.archive_checks.copy_script import COMMAND_STARTS, parse_loop, play_loop, read_copy_script
from harness.local_kubernetes.embedded import binaries
from harness.servers.object_store import S3Server
from harness.simulated_engine.patches import UNTIL_TEST_ENDS
from harness.simulation.archive_builder import ArchiveBuilder, read_archived
from harness.simulation.bucket import MemoryBucket, make_root_key
from harness.waiting import PATIENCE
from sluice.archive.format.chain import FAN_OUT
from sluice.archive.keys.root_keys import SecretRootKey
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store.interface import DAY_MS, BucketAddress, ObjectStore, open_store
from sluice.archive.upkeep.expired_objects import delete_expired
from sluice.archive.upkeep.expired_packs import PackDeletion
from sluice.archive.upkeep.reencryption import remove_erased_records, replace_leaked_keys
from sluice.archive.upkeep.replaced_objects import ReplacedCopies, delete_replaced_copies, shorten_amendments
from sluice.archive.upkeep.verify import verify_archive
from sluice.plan.archive.amendments import ArchiveExpiry
from sluice.plan.archive.commits import PartitionId
from tests.unit.engine.restore.incomplete_copies import allow, write
from tests.unit.engine.restore.restores import advance, lose_everything, story
from tests.unit.engine.restore.small_restores import count_up, read_values

EARLY_COMMITS = FAN_OUT + 6
BEFORE_THE_STORIES_MS = 1_772_366_400_000
"""Noon of 1 March 2026."""
FINISHED = "The copy is complete."
NEXT_COMMAND = "rclone is about to run"
ASK_THE_TEST = f"""
rclone() {{
  echo "{NEXT_COMMAND}" >&2
  read -r options
  command rclone "$@" $options </dev/null
}}
"""
"""Before each command, the script waits for a line from the test, with further options for rclone."""


def open_prefix(s3: S3Server, bucket: str) -> ObjectStore:
    login = {"AWS_ACCESS_KEY_ID": s3.access_key, "AWS_SECRET_ACCESS_KEY": s3.secret_key}
    return open_store(
        BucketAddress(url=f"s3://{bucket}/main", endpoint=s3.endpoint, region=s3.region, credentials=login)
    )


def configure_rclone(s3: S3Server) -> dict[str, str]:
    """An environment with the remotes ``primary`` and ``backup``, in which rclone copies one object at a time."""
    remote = {
        "TYPE": "s3",
        "PROVIDER": "SeaweedFS",
        "ENDPOINT": s3.endpoint,
        "ACCESS_KEY_ID": s3.access_key,
        "SECRET_ACCESS_KEY": s3.secret_key,
    }
    remotes = {f"RCLONE_CONFIG_{name}_{key}": remote[key] for name in ("PRIMARY", "BACKUP") for key in remote}
    slowly = {"RCLONE_CHECKERS": "1", "RCLONE_TRANSFERS": "1", "RCLONE_MAX_BACKLOG": "1", "RCLONE_TPSLIMIT": "100"}
    path = f"{binaries.rclone().parent}{os.pathsep}{os.defpath}"
    return {"PATH": path, "RCLONE_CONFIG": os.devnull, **remotes, **slowly}


async def copy_live_archive(s3: S3Server, script: str) -> ObjectStore:
    """Run a script that copies ``acme-kafka`` to ``acme-backup`` while commits are added, and return the copy."""
    original = s3.create_bucket()
    backup = s3.create_bucket()
    archive = await ArchiveBuilder.create(open_prefix(s3, original), now_ms=BEFORE_THE_STORIES_MS)
    orders = archive.add_topic("orders")
    await write(archive, orders, EARLY_COMMITS)
    await archive.erase(orders, b"0")
    script = script.replace("acme-kafka", original).replace("acme-backup", backup)
    copy = open_prefix(s3, backup)
    process = await asyncio.create_subprocess_exec("sh", "-ec", script, env=configure_rclone(s3), process_group=0)
    try:
        async with asyncio.timeout(PATIENCE):
            while process.returncode is None and not await copy.list("commits", limit=1):  # noqa: ASYNC110 - no event
                await asyncio.sleep(0.02)
        # A large archive takes so long to copy that the next summary is written in the meantime.
        os.killpg(process.pid, signal.SIGSTOP)
        await write(archive, orders, FAN_OUT)
        os.killpg(process.pid, signal.SIGCONT)
        assert await process.wait() == 0
    finally:
        if process.returncode is None:
            os.killpg(process.pid, signal.SIGKILL)
    return copy


async def download(store: ObjectStore) -> dict[str, bytes]:
    folders = ("amendments", "commits", "keys", "packs", "summaries")
    names = [name for folder in folders for name in await store.list(folder)]
    return {name: await store.get(name) for name in ("archive.json", *names)}


def restore(objects: dict[str, bytes], folder: Path) -> list[str]:
    """Restore a simulated cluster from these objects, check its records, and return the confirmations it needed."""
    entries = []

    @story
    async def run(world):
        for name, data in objects.items():
            world.bucket().overwrite(name, data)
        await lose_everything(world)
        entries.extend((await advance(world, 2)).get("missing", ()))
        allow(world, *entries)
        result = await advance(world)
        assert result["phase"] == "Completed", result
        assert result["commit"] >= EARLY_COMMITS
        assert read_values(world, "orders") == count_up(result["commit"], 1)

    with UNTIL_TEST_ENDS:  # otherwise later tests would reach the simulated Kafka
        run(folder)
    return entries


def test_a_plain_sync_of_a_live_archive_is_restored_up_to_its_last_complete_restore_point(
    s3: S3Server, tmp_path: Path
) -> None:
    async def copy() -> dict[str, bytes]:
        store = await copy_live_archive(s3, "rclone sync primary:acme-kafka/main backup:acme-backup/main")
        return await download(store)

    assert restore(asyncio.run(copy()), tmp_path) == [f"commits-from/{EARLY_COMMITS + 1}"]


def test_the_commands_of_the_guide_make_a_complete_copy_of_a_live_archive(s3: S3Server, tmp_path: Path) -> None:
    async def copy() -> dict[str, bytes]:
        store = await copy_live_archive(s3, read_copy_script())
        assert (await verify_archive(await ArchiveRepository.open(store, make_root_key()))).findings == []
        return await download(store)

    assert restore(asyncio.run(copy()), tmp_path) == []


async def test_a_run_with_nothing_to_copy_doesnt_ask_for_the_time_of_each_object(s3: S3Server, tmp_path: Path) -> None:
    original = s3.create_bucket()
    archive = await ArchiveBuilder.create(open_prefix(s3, original), now_ms=BEFORE_THE_STORIES_MS)
    await write(archive, archive.add_topic("orders"), 5)
    script = read_copy_script().replace("acme-kafka", original).replace("acme-backup", s3.create_bucket())
    log = tmp_path / "requests.log"

    for options in ({}, {"RCLONE_DUMP": "headers", "RCLONE_LOG_FILE": str(log)}):
        process = await asyncio.create_subprocess_exec("sh", "-c", script, env=configure_rclone(s3) | options)
        assert await process.wait() == 0

    assert set(re.findall(r"HEAD /[^/ ]+/(\S+)", log.read_text())) == {"main", "main/archive.json"}


class ScriptRun(NamedTuple):
    """The result of the script, and the objects of the original and of the copy before each of its commands."""

    exit_code: int
    output: str
    originals: list[dict[str, bytes]]
    copies: list[dict[str, bytes]]


def read_directory(directory: Path) -> dict[str, bytes]:
    return {str(path.relative_to(directory)): path.read_bytes() for path in directory.rglob("*") if path.is_file()}


def fill_directory(directory: Path, objects: dict[str, bytes]) -> None:
    directory.mkdir(parents=True, exist_ok=True)
    for name in read_directory(directory).keys() - objects.keys():
        (directory / name).unlink()
    for name, data in objects.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_bytes(data)


class NightlyCopy:
    """An archive of four days with a complete copy. rclone sees both as directories."""

    def __init__(self, archive: ArchiveBuilder, directory: Path) -> None:
        self.archive = archive
        self.orders = archive.add_topic("orders")
        self.root_key = archive.root_key
        self.directory = directory
        self.copy_directory = directory / "acme-backup" / "main"

    @classmethod
    async def create(cls, directory: Path) -> NightlyCopy:
        store = MemoryBucket(versioned=False).open()
        nightly = cls(await ArchiveBuilder.create(store, now_ms=BEFORE_THE_STORIES_MS), directory)
        for _ in range(4):
            nightly.archive.now_ms += 2 * DAY_MS
            nightly.archive.append(nightly.orders, 0, [(b"ann", b"private"), (b"bob", b"kept")])
            await nightly.archive.commit(point=True)
        fill_directory(nightly.copy_directory, nightly.list_original())
        nightly.archive.now_ms += DAY_MS
        nightly.archive.starts[PartitionId(nightly.orders, 0)] = 4  # so the first two commits may expire
        await write(nightly.archive, nightly.orders, 1)
        return nightly

    def list_original(self) -> dict[str, bytes]:
        return {name: self.archive.bucket.read(name) for name in self.archive.bucket.objects}

    async def run(self, before_command=None) -> ScriptRun:
        """Run the script. ``before_command`` gets each command's number, and may return options for that command."""
        remote = {"TYPE": "alias", "REMOTE": str(self.directory)}
        remotes = {f"RCLONE_CONFIG_{name}_{key}": remote[key] for name in ("PRIMARY", "BACKUP") for key in remote}
        environment = {"PATH": f"{binaries.rclone().parent}{os.pathsep}{os.defpath}", "RCLONE_CONFIG": os.devnull}
        pipes = dict.fromkeys(("stdin", "stdout", "stderr"), asyncio.subprocess.PIPE)
        script = ASK_THE_TEST + read_copy_script()
        process = await asyncio.create_subprocess_exec("sh", "-c", script, env=environment | remotes, **pipes)
        originals = []
        copies = []
        try:
            async for line in process.stderr:
                if NEXT_COMMAND not in line.decode():
                    continue
                assert len(originals) < 50, "the script doesn't finish"
                options = await before_command(len(originals)) if before_command else None
                originals.append(self.list_original())
                copies.append(read_directory(self.copy_directory))
                fill_directory(self.directory / "acme-kafka" / "main", originals[-1])
                process.stdin.write(f"{options or ''}\n".encode())
        except BaseException:
            process.kill()
            raise
        finally:
            output, _ = await process.communicate(b"")
        return ScriptRun(process.returncode, output.decode(), originals, copies)

    async def open_copy(self, objects: dict[str, bytes], damaged: tuple[str, ...] = ()) -> ArchiveRepository:
        bucket = MemoryBucket(versioned=False)
        for name, data in objects.items():
            bucket.overwrite(name, data)
        return await ArchiveRepository.open(bucket.open(), self.root_key, damaged=damaged)

    async def erase(self) -> None:
        await self.archive.erase(self.orders, b"ann")
        arguments = {"erasures": [0], "open_day": self.archive.day}
        await remove_erased_records(self.archive.repository, arguments, lambda _: None)
        await self._destroy_replaced_objects()

    async def replace_keys(self) -> None:
        arguments = {"topic_ids": [self.orders], "first_day": "", "last_day": "9", "open_day": self.archive.day}
        await replace_leaked_keys(self.archive.repository, arguments, lambda _: None)
        await self._destroy_replaced_objects()

    async def _destroy_replaced_objects(self) -> None:
        repository = self.archive.repository
        await repository.keyrings.drop(replacement.key for replacement in repository.catalog.amendments.replaced)
        await repository.keyrings.delete_previous()
        copies = ReplacedCopies()
        for work in (shorten_amendments(repository, copies, (), ()), delete_replaced_copies(repository, copies)):
            async for _ in work:
                pass

    async def rotate_root_key(self) -> None:
        self.root_key = make_root_key(2)
        secret = {f"key-{seed}": (bytes([seed]) * 32).hex().encode() for seed in (1, 2)}
        keyrings = self.archive.repository.keyrings
        keyrings.root_key = SecretRootKey(secret, self.root_key.name)
        await keyrings.rewrap()
        await keyrings.delete_previous()

    async def expire(self) -> None:
        await self.archive.catalog.amend(ArchiveExpiry(first_commit=3))
        async for _ in delete_expired(self.archive.repository, PackDeletion("today", {})):
            pass


def play_with_the_model(run: ScriptRun) -> list[dict[str, bytes]]:
    """The copy before each command of the loop, if the model sees the same originals as rclone did."""
    original = {}
    copy = dict(run.copies[0])
    copies = []
    for moment in play_loop(parse_loop(read_copy_script()), original, copy):
        if moment == COMMAND_STARTS:
            copies.append(dict(copy))
            original.clear()
            original.update(run.originals[len(copies)])
    return copies


@pytest.mark.parametrize(
    ("change", "position"),
    [
        *product([NightlyCopy.erase], range(1 + len(parse_loop(read_copy_script())))),
        *product([NightlyCopy.replace_keys, NightlyCopy.rotate_root_key, NightlyCopy.expire], (5, 9, 10)),
    ],
)
async def test_a_finished_run_leaves_a_complete_copy_if_the_archive_changes_between_any_two_commands(
    tmp_path: Path, change, position: int
) -> None:
    nightly = await NightlyCopy.create(tmp_path)
    existed = set(nightly.list_original())
    commits_before = nightly.archive.head.number

    async def keep_working(number: int) -> None:
        await write(nightly.archive, nightly.orders, 1)
        if number == position:
            await change(nightly)

    run = await nightly.run(keep_working)

    assert (run.exit_code, run.output.splitlines()[-1]) == (0, FINISHED)
    objects = read_directory(nightly.copy_directory)
    copy = await nightly.open_copy(objects)
    assert (await verify_archive(copy)).findings == []
    assert copy.catalog.head.number > commits_before
    wanted = await read_archived(nightly.archive.repository, nightly.orders, 0, as_of=copy.catalog.head.number)
    assert await read_archived(copy, nightly.orders, 0) == wanted
    deleted = existed - nightly.list_original().keys()
    assert deleted
    assert deleted.isdisjoint(objects)
    assert play_with_the_model(run) == run.copies[1:]


async def test_the_copy_has_the_key_of_a_topic_that_was_created_during_the_run(tmp_path: Path) -> None:
    nightly = await NightlyCopy.create(tmp_path)

    async def add_topic(number: int) -> None:
        if number < 8:
            await write(nightly.archive, nightly.archive.add_topic(f"topic-{number}"), 1)

    run = await nightly.run(add_topic)

    assert len(run.copies) == 1 + len(parse_loop(read_copy_script())), "new topics cause no repetition"
    assert (await verify_archive(await nightly.open_copy(read_directory(nightly.copy_directory)))).findings == []


@pytest.mark.parametrize("position", [0, 2, 3, 8, 10])
async def test_a_run_that_stops_between_two_commands_keeps_the_records_of_the_previous_run(
    tmp_path: Path, position: int
) -> None:
    """An Erasure ends before the run, or at one of the moments at which the script's checks protect the copy."""
    nightly = await NightlyCopy.create(tmp_path)

    async def erase(number: int) -> None:
        if number == position:
            await nightly.erase()

    for objects in (await nightly.run(erase)).copies:
        copy = await nightly.open_copy(objects, damaged=("commits-from/5",))
        await copy.missing.require_last_amendment()
        records = await read_archived(copy, nightly.orders, 0, as_of=4)
        assert [record.value for record in records if record.key == b"bob"] == [b"kept"] * 4


async def test_a_failed_command_never_ends_a_run_as_if_it_had_finished(tmp_path: Path) -> None:
    actions = ["cat", *(command.action for command in parse_loop(read_copy_script()))]
    for position, action in enumerate(actions):
        nightly = await NightlyCopy.create(tmp_path / str(position))

        async def fail_from_here_on(number: int, first: int = position) -> str | None:
            return "--no-such-flag" if number >= first else None

        run = await nightly.run(fail_from_here_on)

        assert run.exit_code != 0
        assert FINISHED not in run.output
        assert len(run.copies) == position + (2 if action == "check" else 1), "only a check starts a repetition"


async def test_an_empty_original_leaves_the_copy_as_it_is(tmp_path: Path) -> None:
    nightly = await NightlyCopy.create(tmp_path)
    before = read_directory(nightly.copy_directory)
    nightly.archive.bucket.objects.clear()

    run = await nightly.run()

    assert run.exit_code != 0
    assert read_directory(nightly.copy_directory) == before
