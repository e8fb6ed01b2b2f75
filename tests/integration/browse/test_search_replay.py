"""For random topics, ranges and selections, the command that a search prints replays exactly the matches."""

import asyncio
import json
import os
import shlex
import time
import uuid
from contextlib import aclosing
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from pathlib import Path
from random import Random
from typing import Any

from typer.testing import CliRunner

from harness.replay_checks.copy_rules import EXPRESSIONS
from harness.servers.kafka import KafkaCluster
from sluice.api.objects import parse
from sluice.browse.reading import read_records, resolve_range
from sluice.browse.session import KafkaSession
from sluice.cli.main import app
from sluice.kafka.settings import ConnectionSettings
from tests.integration.support.replay_cases import Bound, Case, Era, code
from tests.integration.support.replay_drawn import drawn
from tests.integration.support.replay_trials import Outcome, Trials
from tests.integration.support.replay_writing import Writer, source_of, target_of

SEARCHES = int(os.environ.get("SLUICE_TEST_SEARCHES", "24"))
KEYS = (
    ["--key", "a", "--key", "customer-7"],
    ["--hex", "--key", "0x"],
    ["--key", "grün"],
    ["--key-prefix", "a", "--key-prefix", "customer"],
    ["--key", "0x6772c3bc6e", "--key", "a"],
    ["--key-regex", "^c.*-7$"],
    ["--key-share", "20-70"],
)
HEADERS = (["--header", "tenant"], ["--header", "tenant=acme"], ["--header", "internal=", "--header", "place"])
TEXTS = ('"odd": true', "no JSON", "1", "acme", "n")


@dataclass
class Trial:
    """A case, and what the search has found: offsets by partition, and the ReplayJob of the command that it printed."""

    case: Case
    era_ms: int
    flags: list[str]
    found: dict[int, list[int]] = field(default_factory=dict)
    spans: list[dict[str, int]] | None = None
    job: dict[str, Any] | None = None


def type_bound(flag: str, bound: Bound | None, era_ms: int) -> list[str]:
    if bound is None or bound.by == "offset":
        return [flag, str(bound.value)] if bound else []
    at = era_ms + bound.value
    if bound.by == "ago" and (past := int(time.time()) * 1000 - at) >= 0:
        return [flag, f"{past}ms"]
    return [flag, datetime.fromtimestamp(at / 1000, UTC).isoformat(timespec="milliseconds")]


def draw_trial(number: int) -> Trial:
    chance, now = Random(number), int(time.time()) * 1000  # noqa: S311
    case = replace(drawn(number), partitioning="Preserve", chosen=(), overrides=())
    if case.start and case.end and case.start.value == case.end.value:
        case = replace(
            case, end=None
        )  # an age and a time that are equal now would be in the wrong order a moment later
    era_ms = {Era.YEARS_AGO: 1_359_676_800_000, Era.HOURS_AGO: now - 6 * 3_600_000, Era.NOW: now}[case.era]
    conditions = (
        chance.choice(KEYS),
        chance.choice(HEADERS),
        ["--text", chance.choice(TEXTS)],
        ["--where", chance.choice(sorted(EXPRESSIONS))],
        ["--exclude-replayed"],
    )
    flags = [word for some in chance.sample(conditions, chance.choice((0, 1, 1, 2, 2, 3))) for word in some]
    return Trial(case, era_ms, flags if case.read_to_end else [*flags, "--no-read-to-end"])


def search(name: str, trial: Trial, config: Path) -> None:
    """Run the search, and the command that it prints with -o json."""
    trial.flags += type_bound("--from", trial.case.start, trial.era_ms)
    trial.flags += type_bound("--to", trial.case.end, trial.era_ms)
    command = ["topic", "search", source_of(name), "--config", str(config), "-o", "json", *trial.flags]
    totals = json.loads(CliRunner().invoke(app, [*command, "--count"]).stdout)
    for at, flag in enumerate(command[:-1]):
        if flag in ("--from", "--to") and command[at + 1].endswith("ms"):  # an age is another time by now
            command[at + 1] = totals["range"][flag[2:]]
    searched = CliRunner().invoke(app, command, catch_exceptions=False)
    for record in map(json.loads, searched.stdout.splitlines()):
        trial.found.setdefault(record["partition"], []).append(record["offset"])
    assert searched.stderr.splitlines()[-1].startswith("found "), searched.stderr
    has_gap = any(gap in searched.stderr for gap in ("can't be evaluated", "is deleted"))
    assert searched.exit_code == (3 if has_gap else 0 if trial.found else 1)
    assert totals["matches"] == sum(map(len, trial.found.values()))
    trial.spans, printed = totals["range"]["partitions"], totals["replayCommand"]
    if trial.found:
        assert searched.stderr.splitlines()[-2] == f"  {printed}"
    blanks = {"NAME": name, "CLUSTER": "demo", "TARGET": target_of(name)}
    words = [blanks.get(word, word) for word in shlex.split(printed)[2:]]
    trial.job = json.loads(CliRunner().invoke(app, [*words, "-n", "exact", "-o", "json"]).stdout)
    trial.job["metadata"] |= {"uid": name, "creationTimestamp": datetime.now(UTC).isoformat()}


async def test_the_printed_command_replays_exactly_what_was_found(broker: KafkaCluster, tmp_path: Path) -> None:
    config = tmp_path / "client.json"
    config.write_text(json.dumps({"bootstrap.servers": broker.bootstrap}))
    named = {f"search-{uuid.uuid4().hex[:10]}": draw_trial(number) for number in range(SEARCHES)}
    cases = {name: trial.case for name, trial in named.items()}
    session = KafkaSession(ConnectionSettings(bootstrap_servers=(broker.bootstrap,)), "the test")
    writer, replays = Writer(broker), Trials(broker, tmp_path)
    try:
        writer.create(cases)
        written = await writer.write(session.admin, cases, {name: trial.era_ms for name, trial in named.items()})
        # A replay waits for an open transaction, whereas a search ends before it.
        await writer.end_open(session.admin, commit=True)
        writer.read_settled(list(map(source_of, named)))
        writer.settle(cases, written)
        writer.compact([name for name, case in cases.items() if case.compacted])
        for name, trial in named.items():
            await asyncio.to_thread(search, name, trial, config)
        outcomes = {name: Outcome(case) for name, case in cases.items()}
        for names in (list(named)[start : start + 30] for start in range(0, SEARCHES, 30)):
            now = datetime.now(UTC)
            await asyncio.gather(*(replays.copy(session.admin, parse(named[n].job), outcomes[n], now) for n in names))
        sources, copies = writer.read(list(map(source_of, named))), writer.read_copies(list(named))
        for name, trial in named.items():
            story, source = f"{shlex.join(trial.flags)}\n{code(trial.case)}", sources[source_of(name)]
            assert not outcomes[name].trouble, story
            found = {number: [dict(source[number])[at] for at in offsets] for number, offsets in trial.found.items()}
            assert found == copies[name], story
            plan = outcomes[name].plan
            assert plan is not None
            planned = [{"partition": p.partition, "start": p.start, "end": p.end} for p in plan.partitions]
            assert trial.spans == planned, story
            assert await read_all(session, source_of(name)) == {n: of for n, of in source.items() if of}, story
        assert sum(bool(trial.found) for trial in named.values()) > SEARCHES // 3
        await writer.forget(session.admin, named)
    finally:
        await session.close()
        writer.close()
        replays.close()


async def read_all(session: KafkaSession, topic: str) -> dict[int, list[Any]]:
    """The whole topic by `read_records`, in the form in which the other client has it."""
    read: dict[int, list[Any]] = {}
    spans = (await resolve_range(session, topic, None, None)).spans
    async with aclosing(read_records(session, topic, spans)) as lists:
        async for records in lists:
            for one in records:
                read.setdefault(one.partition, []).append(
                    (one.offset, (one.key, one.value, one.timestamp, one.headers))
                )
    return read
