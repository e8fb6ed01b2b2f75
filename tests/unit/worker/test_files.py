"""What operator and workers tell each other: plan, positions, ledger, credentials."""

import json
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

import pytest

from sluice.api.replay_plan import PartitionRange, ReplayPlan
from sluice.journal.ledger import LedgerEntry, LedgerState
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.tokens import Token
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.worker import credential_renewal
from sluice.worker.assignment import Assignment, KafkaAccess, Slice, TopicRoute, WorkerLimits
from sluice.worker.errors import BadPlanError
from sluice.worker.kafka_access import connection_settings
from sluice.worker.process import Worker
from sluice.worker.selection.record_rules import BytesMatch, HeaderRule, RecordRules

PLAN = Assignment(
    name="ns/job",
    source=KafkaAccess(("a:1", "b:2"), tls=True),
    target=KafkaAccess(("c:3",), sasl_mechanism="SCRAM-SHA-512", credentials="target"),
    group="g",
    transactional_id_prefix="x",
    routes=(
        TopicRoute(source="s", source_id="id-s", target="t", target_id="id-t", positions="s", max_batch_bytes=1000),
    ),
    slices=tuple(Slice(topic=0, partition=n, start=n * 10, end=n * 20, shard=n % 2) for n in range(3)),
    from_ms=5,
    limits=WorkerLimits(transaction_ms=10),
)


def test_a_plan_survives_its_file() -> None:
    assert Assignment.from_json(PLAN.to_json()) == PLAN
    reassigned = replace(PLAN, sharing=2, left=(5, 7))
    assert Assignment.from_json(reassigned.to_json()) == reassigned


def test_what_is_asked_of_records_survives_its_file() -> None:
    rules = RecordRules(
        key=BytesMatch(prefix=("a", "ä")),
        hash_range=(0, 10),
        headers=(HeaderRule("h"), HeaderRule("i", BytesMatch(regex="^x")), HeaderRule("j", absent=True)),
        exclude_replayed=True,
        drop=("d",),
        rename=(("old", "new"),),
        mark="ns/job",
    )
    plan = replace(PLAN, rules=rules)
    assert Assignment.from_json(plan.to_json()) == plan


def test_where_nothing_is_asked_of_records_the_plan_is_one_that_earlier_workers_read() -> None:
    assert "rules" not in json.loads(PLAN.to_json())


def test_ten_thousand_partitions_fit_into_a_config_map() -> None:
    wide = Assignment(
        name=PLAN.name,
        source=PLAN.source,
        target=PLAN.target,
        group="g",
        transactional_id_prefix="x",
        routes=PLAN.routes,
        slices=tuple(Slice(topic=0, partition=n, start=10**12, end=10**12 + n, shard=0) for n in range(10_000)),
    )
    assert len(wide.to_json()) < 1024 * 1024


@pytest.mark.parametrize("text", ["", "[]", "{}", '{"format": 1}', '{"format": 99}', PLAN.to_json()[:-20]])
def test_a_broken_plan_is_told(text: str, tmp_path: Path) -> None:
    with pytest.raises(BadPlanError, match="plan"):
        Assignment.from_json(text)
    with pytest.raises(BadPlanError):
        Assignment.read(tmp_path / "missing")


def test_a_worker_needs_a_shard_of_the_plan(tmp_path: Path) -> None:
    with pytest.raises(BadPlanError, match="no shard 7"):
        Worker(PLAN, tmp_path, 7)


def test_each_shard_has_a_transactional_id_of_its_own() -> None:
    assert PLAN.transactional_id(0) == "x-0"
    assert PLAN.transactional_id(1) == "x-1"


def test_credentials_are_what_stands_in_the_folder(tmp_path: Path) -> None:
    (tmp_path / "target").mkdir()
    (tmp_path / "target" / "username").write_text("me")
    with pytest.raises(BadPlanError, match="username and password"):
        connection_settings(PLAN.target, tmp_path)
    (tmp_path / "target" / "password").write_text("hidden")
    found = connection_settings(PLAN.target, tmp_path)
    assert (found.username, found.password, found.tls) == ("me", "hidden", False)
    assert "hidden" not in repr(found)


def test_files_that_change_while_they_are_read_are_read_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Else it were one user's name and another one's password."""
    for name in ("username", "password"):
        (tmp_path / name).write_text("old")
    real = credential_renewal._read
    looks = 0

    def read(folder: Path) -> dict[str, str]:
        nonlocal looks
        looks += 1
        found = real(folder)
        for name in ("username", "password"):
            (tmp_path / name).write_text("new")
        return found | {"password": "new"}

    monkeypatch.setattr(credential_renewal, "_read", read)
    assert credential_renewal.read_files(tmp_path) == {"username": "new", "password": "new"}
    assert looks == 3


async def test_a_new_token_ends_no_session_but_a_new_ca_does(monkeypatch: pytest.MonkeyPatch) -> None:
    """Tokens come every few minutes, and a session that follows pointers first reads its whole range."""
    first = ConnectionSettings(bootstrap_servers=("a:1",), sasl_mechanism="OAUTHBEARER", tokens=Token("first", 300))
    second = replace(first, tokens=Token("second", 400))
    looks = [first, second, replace(second, ca_pem="another")]
    monkeypatch.setattr(credential_renewal, "_REREAD_SECONDS", 0.0)
    await credential_renewal.await_renewal(lambda: (looks.pop(0),))
    assert not looks


def test_counts_without_filtered_records_are_as_earlier_workers_wrote_and_read_them() -> None:
    assert Counts(records=5, bytes=6).to_offset_metadata() == "r=5;b=6"
    assert Counts.parse("r=5;b=6") == Counts(records=5, bytes=6)


@pytest.mark.parametrize("counts", [Counts(), Counts(records=5, bytes=10**15), Counts(records=5, bytes=6, filtered=7)])
def test_counts_travel_in_the_offsets_metadata(counts: Counts) -> None:
    assert Counts.parse(counts.to_offset_metadata()) == counts


@pytest.mark.parametrize("metadata", [None, "", "r=1", "r=-1;b=2", "somebody else's"])
def test_other_metadata_counts_nothing(metadata: str | None) -> None:
    assert Counts.parse(metadata) == Counts()


def test_the_ledger_keeps_the_whole_plan() -> None:
    plan = ReplayPlan(
        hash="h",
        planned_at=datetime(2026, 1, 1, tzinfo=UTC),
        source_topic_id="a",
        target_topic_id="b",
        from_time=datetime(2013, 1, 1, tzinfo=UTC),
        offsets=10,
        partitions=[PartitionRange(partition=0, start=0, end=10, shard=0)],
        warnings=["careful"],
    )
    entry = LedgerEntry(
        key="ns/job/h",
        state=LedgerState.COMPLETED,
        uid="uid",
        plan=plan,
        max_batch_bytes=5,
        at="2026",
        counts=Counts(records=7, bytes=8, filtered=9),
    )
    assert LedgerEntry.from_json("ns/job/h", entry.to_json()) == entry
    earlier = {name: value for name, value in json.loads(entry.to_json()).items() if name != "filtered"}
    assert LedgerEntry.from_json("ns/job/h", json.dumps(earlier)) == replace(entry, counts=Counts(records=7, bytes=8))
    with pytest.raises(ValueError, match="is missing the field"):
        LedgerEntry.from_json("ns/job/h", "{}")
