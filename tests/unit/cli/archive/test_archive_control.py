"""``kubectl sluice archive show``, ``verify`` and ``rotate``, with the real reconciler between doubles."""

import asyncio
import json
import stat
from contextlib import asynccontextmanager
from datetime import timedelta
from types import SimpleNamespace

import pytest
from typer.testing import CliRunner

from harness.simulation.bucket import make_root_key
from sluice.api.objects import Key
from sluice.archive.errors import BucketRefusedError
from sluice.archive.keys.root_keys import SecretRootKey
from sluice.cli import kubernetes
from sluice.cli.archive import show_and_verify
from sluice.cli.main import app
from sluice.manifests.metadata import decode_secret
from sluice.plan.archive.commits import ArchivePosition, PartitionId
from tests.unit.engine.archive.archives import (
    VAULT,
    commit,
    find_jobs,
    go_on,
    make_archive_world,
    open_bucket,
    play_verification,
)

MAIN = Key("Archive", "kafka", "main")
SECRET = Key("Secret", "kafka", "archive-root")


@pytest.fixture
async def world(monkeypatch, tmp_path):
    """Commands talk to its Kubernetes. After each of their reads the operator acts, if it ``has_operator``."""
    made, loop = make_archive_world(), asyncio.get_running_loop()
    for kind in ("MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"):
        for body in made.kubernetes.peek_all(kind):
            made.kubernetes.delete(kind, "", body["metadata"]["name"])  # nothing answers them here

    async def operate():
        await go_on(made, MAIN)
        if find_jobs(made, "archive-verify"):
            await play_verification(made)

    class KubeOnTheTestsLoop:
        def __getattr__(self, name):
            async def call(*arguments):
                result = await getattr(made.context.kube, name)(*arguments)
                made.deliver(MAIN)
                if name == "get" and made.has_operator:
                    await operate()
                return result

            return lambda *arguments: asyncio.wrap_future(asyncio.run_coroutine_threadsafe(call(*arguments), loop))

    @asynccontextmanager
    async def connect(_):
        yield KubeOnTheTestsLoop()

    monkeypatch.setattr(kubernetes, "open_kubernetes", connect)
    monkeypatch.setattr(show_and_verify, "_POLL_SECONDS", 0)
    monkeypatch.setattr(show_and_verify, "datetime", SimpleNamespace(now=lambda _: made.now))
    monkeypatch.chdir(tmp_path)
    made.has_operator = True
    return made


async def start(world, **spec):
    await world.settle(world.put_archive(**spec))
    if not spec:
        await commit(world)
    await world.settle(MAIN)


async def run(command, flags="", *more):
    """The exit code, and all that was printed."""
    words = ["archive", command, "kafka/main", *flags.split(), *more]
    result = await asyncio.to_thread(CliRunner().invoke, app, words, catch_exceptions=False)
    return result.exit_code, result.output


def read_keys(world):
    return decode_secret(world.get(SECRET))


async def test_show_tells_the_restore_point_or_what_is_missing(world):
    world.has_operator = False
    await world.try_reconcile(world.put_archive(encryption={"secretName": "archive-root"}))
    code, told = await run("show")
    assert (code, "not opened yet" in told) == (1, True)
    for command in ("verify", "rotate"):
        code, told = await run(command)
        assert (code, "hasn't opened or created the archive" in told) == (1, True)
    await start(world)
    code, told = await run("show")
    assert code == 0
    assert f"Restore point:     {world.status(MAIN)['restorePoint']}" in told
    assert f"{make_root_key().name}, in Secret archive-root" in told
    assert "Complete points:   all\nExact points:      all" in told
    world.merge(MAIN, {"status": {"olderPoints": {"wholeSince": None, "exactSince": "2020-02-02T00:00:00Z"}}})
    told = (await run("show"))[1]
    assert "Complete points:   none" in told
    assert "Exact points:      since 2020-02-02T00:00:00Z" in told
    assert json.loads((await run("show", "-o json"))[1])["archiveId"] == world.status(MAIN)["archiveId"]


@pytest.mark.parametrize("flags", ["", "-o json"])
async def test_show_fails_if_nobody_has_updated_a_ready_status_for_long(world, flags):
    await start(world)
    world.has_operator = False
    world.now += timedelta(minutes=4)
    assert (await run("show", flags))[0] == 0
    world.now += timedelta(hours=3)
    code, told = await run("show", flags)
    assert (world.condition(MAIN)[0], code, "status is out of date" in told) == ("True", 1, True)


async def test_show_fails_for_a_ready_archive_that_replays_cannot_read(world):
    await start(world)
    world.bucket().refuses_signed_urls = True
    world.now += timedelta(hours=1)
    await commit(world)
    await world.settle(MAIN)
    code, told = await run("show")
    assert (world.condition(MAIN)[0], code, "Readable is false" in told) == ("True", 1, True)


async def test_show_exits_with_code_3_if_the_operator_cannot_delete_objects(world):
    async def deny_deletions(action, _):
        if action == "delete":
            raise BucketRefusedError("access is denied")

    await start(world)
    world.bucket().before = deny_deletions
    world.restart()
    await commit(world)
    await world.settle(MAIN)
    code, told = await run("show")
    assert code == 3
    assert "BucketSuitable is false" in told


async def test_show_begins_with_the_trouble_and_does_not_vouch_for_older_checks(world):
    await start(world)
    world.has_operator = False
    failed = {"status": "False", "reason": "BucketRefused", "message": "it refuses the credentials"}
    conditions = [one | failed if one["type"] == "Ready" else one for one in world.status(MAIN)["conditions"]]
    world.merge(MAIN, {"status": {"conditions": conditions}})
    code, told = await run("show")
    assert (code, told.splitlines()[0]) == (1, "Not ready:         it refuses the credentials")
    assert "Stuck" not in told
    assert "True when last checked" in told
    assert "True\n" not in told


async def test_show_explains_that_the_archive_of_a_standby_is_not_ready(world):
    await start(world)
    world.has_operator = False
    waiting = {"status": "False", "reason": "Standby"}
    conditions = [one | waiting for one in world.status(MAIN)["conditions"] if one["type"] == "Ready"]
    world.merge(MAIN, {"status": {"conditions": conditions, "rootKey": None}})
    code, told = await run("show")
    assert (code, "kubectl sluice standby show" in told, "used only for reading" in told) == (1, True, True)


async def test_show_ends_as_incomplete_if_a_prefix_matches_no_topic(world):
    await start(world)
    world.merge(MAIN, {"spec": {"topics": {"all": None, "names": ["orders"], "prefixes": ["shop."]}}})
    await world.settle(MAIN)
    code, told = await run("show", "-o json")
    assert (world.condition(MAIN)[0], code, "AllTopicsArchived is false" in told) == ("True", 3, True)


async def test_show_doesnt_call_all_points_whole_if_the_archive_has_gaps(world):
    await start(world)
    world.has_operator = False
    conditions = world.status(MAIN)["conditions"]
    with_gaps = [one | {"status": "False"} if one["type"] == "WithoutGaps" else one for one in conditions]
    world.merge(MAIN, {"status": {"conditions": with_gaps}})
    assert "Complete points:   all (apart from gaps; see WithoutGaps)" in (await run("show"))[1]


async def test_show_names_twenty_topics_and_all_of_them_in_json(world):
    for name in ("sluice-probe", *(f"shop-{number:02}" for number in range(29))):
        world.kafka.create_topic(name, 1)
    await start(world)
    _, told = await run("show")
    assert "Topics:            30: orders, shop-00, " in told
    assert "shop-18 and 10 more (-o json lists them)" in told
    assert "Sluice's topics:   sluice-replay-audit, sluice-replay-ledger" in told
    assert "sluice-probe (" in told
    assert json.loads((await run("show", "-o json"))[1])["topicNames"][-1] == "shop-28"


async def test_verify_never_reports_an_earlier_result(world):
    await start(world)
    code, told = await run("verify")
    assert (code, told.startswith("main is intact: decrypted and checked 1 commit")) == (0, True)
    await commit(world)
    await commit(world)
    await go_on(world, MAIN, 61)
    world.bucket().damage(f"commits/{1:020}")
    code, told = await run("verify", "-o json")
    assert (code, json.loads(told)["sound"], f"commits/{1:020}" in told) == (1, False, True)


async def test_verify_goes_on_when_it_is_run_again(world):
    await start(world)
    world.has_operator = False
    code, told = await run("verify", "--timeout 0")
    assert (code, "hasn't started. Check that the operator is running" in told) == (3, True)
    await go_on(world, MAIN)
    request = world.status(MAIN)["verification"]["request"]
    code, told = await run("verify", "--timeout 0")
    assert (code, "is at 0 %" in told) == (3, True)
    world.has_operator = True
    assert (await run("verify"))[0] == 0
    assert world.status(MAIN)["verification"]["request"] == request


async def test_a_root_key_in_a_secret_is_rotated_in_two_runs_with_a_change_of_the_manifest_between(world, tmp_path):
    await start(world)
    spec, file = world.get(MAIN)["spec"], tmp_path / "new.key"
    code, told = await run("rotate", "--new-key-file new.key")
    new = SecretRootKey({"file": file.read_bytes()})
    assert (code, f'confirmedCopy: "{new.fingerprints["file"]}"' in told) == (3, True)
    assert file.read_text().strip() not in told
    assert stat.S_IMODE(file.stat().st_mode) == 0o600
    assert await run("rotate", "--new-key-file new.key") == (code, told)
    assert sorted(read_keys(world).values()) == sorted(["01" * 32, file.read_text()])
    assert world.get(MAIN)["spec"] == spec

    world.put_archive(encryption={"secretName": "archive-root", "confirmedCopy": new.fingerprints["file"]})
    world.has_operator = False
    code, told = await run("rotate", "--new-key-file new.key --timeout 0")
    assert (code, "Remove" in told) == (3, False)
    world.has_operator = True
    code, told = await run("rotate", "--new-key-file new.key")
    assert (code, "Remove key from Secret archive-root" in told) == (0, True)
    assert (await open_bucket(world, new)).catalog.head.number == 1

    (tmp_path / "old.key").write_text("01" * 32)
    code, told = await run("rotate", "--new-key-file old.key")
    assert (code, "contains an old root key" in told) == (1, True)


@pytest.mark.parametrize("text", ["", "my notes", "07" * 32])
async def test_an_existing_file_is_neither_overwritten_nor_taken_for_the_new_key(world, tmp_path, text):
    await start(world)
    (tmp_path / "new.key").write_text(text)
    code, told = await run("rotate", "--new-key-file new.key")
    assert (code, "doesn't overwrite" in told) == (1, True)
    assert ((tmp_path / "new.key").read_text(), list(read_keys(world))) == (text, ["key"])


async def test_a_key_whose_file_was_not_written_is_taken_up_by_the_next_run(world, tmp_path):
    await start(world)
    assert (await run("rotate"))[0] == 2
    code, told = await run("rotate", "--new-key-file nowhere/new.key")
    assert (code, "can't be written" in told) == (1, True)
    keys = read_keys(world)
    assert (await run("rotate", "--new-key-file new.key"))[0] == 3
    assert read_keys(world) == keys
    assert (tmp_path / "new.key").read_text() in keys.values()


async def test_a_key_in_vault_is_rotated_once_for_a_run_and_its_repetition(world):
    await start(world, encryption=VAULT)
    assert (await run("rotate", "--new-key-file new.key"))[0] == 2
    world.has_operator = False
    assert (await run("rotate", "--timeout 0"))[0] == 3
    world.has_operator = True
    assert (await run("rotate"))[0] == 0
    assert [set(versions) for versions in world.vault.versions.values()] == [{1, 2}]


async def test_a_paused_archive_gets_no_request(world):
    await start(world)
    world.put_archive(annotations={"sluice.dev/paused": "true"})
    assert await run("verify") == (1, "main is paused: remove its annotation sluice.dev/paused first\n")


async def test_leaked_keys_are_replaced_and_a_mistake_is_refused(world):
    await start(world)
    code, told = await run("rotate", "--leaked orders")
    assert (code, told.startswith("--leaked orders isn't a valid request")) == (2, True)
    for keys, refusal in (("topic nothing", "doesn't match any"), ("replay ns/nothing", "no ReplayJob ns/nothing")):
        code, told = await run("rotate", "--timeout 10 --leaked", keys)
        assert (code, refusal in told) == (1, True)
    code, told = await run("rotate", "--leaked index")
    assert (code, "new index key" in told) == (0, True)
    assert len(await (await open_bucket(world)).keyrings.index_keys()) == 2

    await commit(
        world,
        names={(topic_id := world.kafka.topics["orders"].id): "orders"},
        positions={PartitionId(topic_id, 0): ArchivePosition(0, 0)},
    )
    code, told = await run("rotate", "--leaked", "topic orders")
    assert (code, "will re-encrypt the records" in told) == (3, True)
    request = world.get(MAIN)["metadata"]["annotations"]["sluice.dev/replace-keys"]
    assert await run("rotate", "--leaked", "topic  orders") == (code, told)
    assert world.get(MAIN)["metadata"]["annotations"]["sluice.dev/replace-keys"] == request

    code, told = await run("rotate", "--timeout 10 --leaked", "topic ordres")
    assert (code, "doesn't match any" in told) == (1, True)
    code, told = await run("rotate", "--timeout 10 --leaked index")
    assert (code, "will be re-encrypted after an earlier request has finished" in told) == (3, True)
    assert len(await (await open_bucket(world)).keyrings.index_keys()) == 3
