"""Questions before a replay is created: skipped records, dead letters sent twice."""

from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from typing import Any

import pytest
import typer
import yaml
from typer.testing import CliRunner, Result

from sluice.api.replay import ReplayJobSpec
from sluice.api.replay_target import Target
from sluice.cli.main import app
from sluice.cli.replay import create, prompts
from sluice.cli.replay.flag_names import FLAG_OF_SETTING
from sluice.kube.errors import ForbiddenError
from sluice.plan.kafka_types import GroupDescription, PartitionDescription, TopicDescription, TopicPartition
from sluice.plan.records.offset_at_time import TimeStart
from sluice.plan.replay.planning.target import explain_compacted, explain_refused_target
from sluice.plan.replay.rewind.direction import apply_direction
from sluice.plan.replay.rewind.new_group_offsets import PartitionBounds, RewindInput, plan_rewind
from sluice.plan.replay.rewind.plan_status import rewind_status
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode

NOW = datetime(2026, 11, 24, tzinfo=UTC)
COPY = "replay create back -n n --cluster demo --source sales --target copy --from"
REWIND = "replay create back -n n --cluster demo --rewind shop --to"


@dataclass
class Operator:
    """Plans dry runs, as the operator does. One partition has offsets 0 to 999, and a group has read 400 of them."""

    end: int = 1000
    present: bool = True
    """Whether it plans at all."""
    may_delete: bool = True
    has_read_returns: bool = False
    """Whether the group has also read all of a second topic."""
    warnings: tuple[str, ...] = ()
    """Further warnings of each plan."""
    obstacle: tuple[str, str, str] | None = None
    """Phase, reason and message of each replay, in place of a plan."""
    objects: dict[str, dict[str, Any]] = field(default_factory=dict)

    @property
    def created(self) -> list[dict[str, Any]]:
        """What is there in the end, which is no dry run of the command's own."""
        return [body["spec"] for name, body in self.objects.items() if "-look-" not in name]

    async def create(self, body: Mapping[str, Any]) -> None:
        metadata = {**body["metadata"], "uid": "u", "creationTimestamp": "2026-01-01T00:00:00Z"}
        self.objects[body["metadata"]["name"]] = {**body, "metadata": metadata}

    async def get(self, _version: str, _kind: str, _namespace: str, name: str) -> dict[str, Any]:
        body = self.objects[name]
        if self.obstacle is not None:
            phase, reason, message = self.obstacle
            ready = {"type": "Ready", "status": "False", "reason": reason, "message": message}
            ready["lastTransitionTime"] = "2026-11-24T00:00:00Z"
            return {**body, "status": {"phase": phase, "conditions": [ready]}}
        if "-look-" not in name:
            return body
        return {**body, "status": self.status(body["spec"]) if self.present else {}}

    async def delete(self, _version: str, _kind: str, _namespace: str, name: str) -> None:
        if not self.may_delete:
            raise ForbiddenError(403, "Forbidden", "DELETE is forbidden")
        del self.objects[name]

    def status(self, spec: Mapping[str, Any]) -> dict[str, Any]:
        assert spec["dryRun"]
        place = TopicPartition("sales", 0)
        topics = {
            "sales": TopicDescription(
                "sales", "id", (PartitionDescription(id=0, leader=0, leader_epoch=0, replicas=(0,), isr=(0,)),)
            )
        }
        bounds = {place: PartitionBounds(0, self.end, self.end, at_time=TimeStart(700))}
        group = GroupDescription("shop", "Empty", "consumer", 0)
        committed = {place: 400}
        if self.has_read_returns:
            other = TopicPartition("returns", 0)
            topics["returns"] = replace(topics["sales"], name="returns", id="other")
            bounds[other], committed[other] = bounds[place], self.end
        observed = RewindInput(group=group, members=(), positions=committed, topics=topics, bounds=bounds)
        plan_ = plan_rewind(apply_direction(ReplayJobSpec.model_validate(spec)), "look", observed, NOW).plan
        assert plan_ is not None
        further = [ReplayWarning(WarningCode.UNCLASSIFIED, text) for text in self.warnings]
        plan_ = replace(plan_, warnings=(*plan_.warnings, *further))
        return {"phase": "Planned", "rewind": rewind_status(plan_, snapshot=False).manifest()}


@pytest.fixture
def operator(monkeypatch: pytest.MonkeyPatch) -> Operator:
    there = Operator()

    @asynccontextmanager
    async def kubernetes(_: str | None) -> AsyncIterator[Operator]:
        yield there

    monkeypatch.setattr(create, "open_kubernetes", kubernetes)
    monkeypatch.setattr(prompts, "_POLL_SECONDS", 0)
    monkeypatch.setattr(prompts, "_PLAN_SECONDS", 0)
    return there


def run(command: str) -> Result:
    """A command in a script: there is nobody to ask."""
    return CliRunner().invoke(app, command.split())


def typed(monkeypatch: pytest.MonkeyPatch, command: str, answer: str) -> Result:
    """A command in a terminal, and what is answered."""
    monkeypatch.setattr(prompts, "is_interactive", lambda: True)
    return CliRunner().invoke(app, command.split(), input=f"{answer}\n")


def test_a_rewinds_manifest_is_printed_without_a_cluster() -> None:
    result = run(f"{REWIND} offset:20240201 -o yaml")
    assert yaml.safe_load(result.stdout)["spec"]["rewind"]["to"] == {"offset": 20240201}


def test_a_rewind_that_skips_records_needs_a_yes(operator: Operator, monkeypatch: pytest.MonkeyPatch) -> None:
    result = run(f"{REWIND} 9h --only-forward")
    assert result.exit_code == 1
    assert "the group skips up to 300 records that it hasn't read: 300 in sales" in result.output
    assert "To confirm that, add --yes" in result.output
    assert "--only-back" not in result.output, "with that flag, this Rewind would move nothing"
    assert operator.objects == {}
    assert typed(monkeypatch, f"{REWIND} 9h --only-forward", "n").exit_code == 1
    assert operator.objects == {}
    assert typed(monkeypatch, f"{REWIND} 9h --only-forward", "y").exit_code == 0
    assert len(operator.created) == 1


@pytest.mark.parametrize("more", ["--to Latest --yes", "--to 9h", "--to Earliest", "--to -50", "--to 9h --dry-run"])
def test_a_rewind_that_skips_nothing_or_may_do_so_is_created_at_once(operator: Operator, more: str) -> None:
    operator.present = False
    assert run(f"{REWIND[: -len(' --to')]} {more}").exit_code == 0
    assert len(operator.created) == 1


def test_a_dry_run_without_a_plan_says_how_to_see_its_plan_but_not_how_to_run_the_replay(operator: Operator) -> None:
    told = run(f"{REWIND} 9h --dry-run").stdout
    assert told.endswith("there is no plan yet. To see its plan later, run kubectl sluice replay plan back -n n\n")
    assert "without --dry-run" not in told


def test_a_rewind_back_to_an_offset_is_created_after_a_look(operator: Operator) -> None:
    assert run(f"{REWIND} 100").exit_code == 0
    assert [spec["rewind"]["to"] for spec in operator.created] == [{"offset": 100}]


def test_what_a_rewind_skips_is_asked_about_also_if_nobody_knows(operator: Operator) -> None:
    operator.present = False
    result = run(f"{REWIND} Latest")
    assert result.exit_code == 1
    assert (
        "Sluice can't determine whether the group would skip records: the operator hasn't processed it yet"
        in result.output
    )


def test_a_dry_run_that_may_not_be_deleted_is_left_to_the_operator(operator: Operator) -> None:
    operator.may_delete = False
    result = run(f"{REWIND} 100")
    assert result.exit_code == 0
    assert "the operator will delete it later" in result.output
    (look,) = (body["spec"] for name, body in operator.objects.items() if "-look-" in name)
    assert look["ttlSecondsAfterFinished"] == 60


REDRIVE = "replay create back -n n --cluster demo --dead-letters-of billing --redrive Spring --topic sales"


@pytest.mark.parametrize(
    ("more", "start"),
    [
        ("", "Waiting"),
        ("--on-invalid Skip", "Waiting"),
        ("--key k --from waiting", "Waiting"),
        ("--from Earliest", "Earliest"),
        ("--to 100", "Earliest"),
        ("--key k", "Waiting"),
        ("--exclude-replayed", "Waiting"),
    ],
)
def test_a_groups_dead_letters_start_at_waiting_unless_a_range_is_set(more: str, start: str) -> None:
    result = run(f"{REDRIVE} {more} -o yaml")
    assert yaml.safe_load(result.stdout)["spec"]["source"]["range"]["from"] == {"at": start}


def test_a_copy_cannot_start_at_what_waits() -> None:
    assert "--from Waiting works only with --redrive or --dead-letters-of" in run(f"{COPY} Waiting -o yaml").output


def test_the_question_of_a_rewind_names_the_flag_that_skips_nothing(
    operator: Operator, monkeypatch: pytest.MonkeyPatch
) -> None:
    operator.has_read_returns = True
    said = typed(monkeypatch, f"{REWIND} 1h --accept RecordsSkipped", "n").stderr
    assert "; with spec.rewind.onlyBack (--only-back), a Rewind moves no offset forward" in said
    assert operator.created == []


@pytest.mark.parametrize("to", ["399", "400", "401", "9h", "Latest"])
def test_the_command_adds_no_direction_wherever_the_group_is(
    operator: Operator, monkeypatch: pytest.MonkeyPatch, to: str
) -> None:
    typed(monkeypatch, f"{REWIND} {to}", "y")
    (spec,) = operator.created
    assert spec["rewind"].keys() == {"group", "to"}


def test_a_copy_can_choose_partitions_by_key() -> None:
    assert yaml.safe_load(run(f"{COPY} 6h --by-key -o yaml").stdout)["spec"]["target"]["partitioning"] == "ByKey"
    assert "--by-key works only for a copy" in run(f"{REWIND} 6h --by-key -o yaml").stderr


@pytest.mark.parametrize(
    ("command", "in_scripts"),
    [
        (f"{REWIND} Earliest", True),
        (f"{REWIND} 9h --only-back", True),
        (f"{REWIND} 100", True),
        (f"{REWIND} 9h", True),
    ],
)
def test_a_rewind_prints_the_warnings_of_its_plan_once(
    operator: Operator, monkeypatch: pytest.MonkeyPatch, command: str, in_scripts: bool
) -> None:
    operator.warnings = ("something is left out",)
    assert run(command).stderr.count("warning: something is left out\n") == in_scripts
    result = typed(monkeypatch, command, "y")
    assert (result.exit_code, result.stderr.count("warning: something is left out\n")) == (0, 1)


NO_TOPIC = ("Pending", "TopicNotFound", "topic copy doesn't exist: create it as a Topic")


@pytest.mark.parametrize("flag", ["", "--yes", "--dry-run"])
def test_a_script_is_warned_of_a_missing_topic_and_gets_its_replay(operator: Operator, flag: str) -> None:
    operator.obstacle = NO_TOPIC
    result = run(f"{COPY} Earliest {flag}")
    assert (result.exit_code, len(operator.created)) == (0, 1)
    assert result.stderr == f"warning: back can't start yet: {NO_TOPIC[2]}\n"


def test_a_missing_topic_ends_the_wait_for_the_plan_and_nobody_is_asked(
    monkeypatch: pytest.MonkeyPatch, operator: Operator
) -> None:
    operator.obstacle = NO_TOPIC
    monkeypatch.setattr(prompts, "_PLAN_SECONDS", 20)
    monkeypatch.setattr(prompts.asyncio, "sleep", lambda _: pytest.fail("it waits for a plan"))
    result = typed(monkeypatch, f"{COPY} Earliest", "n")
    assert (result.exit_code, len(operator.objects)) == (0, 1)


@pytest.mark.parametrize(
    ("phase", "outcome"), [("Refused", "it was refused"), ("Cancelled", "it won't run"), ("Failed", "it has failed")]
)
@pytest.mark.parametrize("command", [f"{COPY} Earliest", f"{COPY} Earliest --yes", f"{REWIND} Latest"])
def test_a_replay_that_ends_at_once_without_success_fails_the_command(
    operator: Operator, command: str, phase: str, outcome: str
) -> None:
    operator.obstacle = (phase, phase, "there is a reason")
    result = run(command)
    assert (result.exit_code, result.stdout) == (1, "")
    assert result.stderr.startswith(f"back was created, but {outcome}: there is a reason\n")


def test_a_script_waits_for_a_refusal_that_follows_a_first_condition(
    monkeypatch: pytest.MonkeyPatch, operator: Operator
) -> None:
    read = operator.get
    obstacles = [("Refused", "Refused", "topic copy is compacted"), ("Pending", "Progressing", "a Topic may change")]

    async def get_next(version: str, kind: str, namespace: str, name: str) -> dict[str, Any]:
        operator.obstacle = obstacles.pop()
        return await read(version, kind, namespace, name)

    monkeypatch.setattr(operator, "get", get_next)
    monkeypatch.setattr(prompts, "_PLAN_SECONDS", 20)
    assert run(f"{COPY} Earliest").exit_code == 1


def test_a_refused_dry_run_fails_the_command_even_if_the_operator_then_falls_silent(
    monkeypatch: pytest.MonkeyPatch, operator: Operator
) -> None:
    operator.obstacle = ("Refused", "Refused", "group shop has no committed offsets")
    read = operator.get

    async def get_only_dry_runs(version: str, kind: str, namespace: str, name: str) -> dict[str, Any]:
        return operator.objects[name] if name == "back" else await read(version, kind, namespace, name)

    monkeypatch.setattr(operator, "get", get_only_dry_runs)
    result = run(f"{REWIND} Latest")
    assert (result.exit_code, result.stdout) == (1, "")
    assert "won't run: group shop has no committed offsets" in result.stderr


def test_a_replay_that_the_operator_has_not_checked_yet_is_reported_as_such(operator: Operator) -> None:
    result = run(f"{COPY} Earliest")
    assert (result.exit_code, "may still refuse it" in result.stdout) == (0, True)


def test_the_refusal_of_a_dry_run_names_the_flags_of_its_remedy(operator: Operator) -> None:
    spec = {"clusterRef": {"name": "demo"}, "source": {"topic": "orders", "range": {}}, "target": {"topic": "copy"}}
    spec["source"]["range"] = {"from": {"at": "Earliest"}, "to": {"at": "Latest"}}
    why = explain_compacted(ReplayJobSpec.model_validate(spec), "copy")
    operator.obstacle = ("Refused", "Refused", why)
    result = run(f"{COPY} Earliest --dry-run")
    assert result.exit_code == 1
    assert (
        "to AcceptReordering (--accept-reordering), or to SkipSuperseded (--skip-superseded) to skip" in result.stderr
    )


def test_a_target_with_too_few_partitions_is_refused_with_the_flag_once(operator: Operator) -> None:
    def topic(count: int) -> TopicDescription:
        return TopicDescription(
            "t",
            "id",
            tuple(PartitionDescription(id=n, leader=0, leader_epoch=0, replicas=(0,), isr=(0,)) for n in range(count)),
        )

    operator.obstacle = ("Refused", "Refused", explain_refused_target(Target(topic="t"), [0, 1], topic(2), topic(1)))
    output = run(f"{COPY} Earliest --dry-run").stderr
    assert "ByKey (--by-key)" in output
    assert output.count("--by-key") == 1


def test_each_flag_that_a_warning_names_exists() -> None:
    groups = typer.main.get_command(app).commands
    parameters = [*groups["replay"].commands["create"].params, *groups["group"].commands["dismiss"].params]
    flags = {flag for parameter in parameters for flag in (*parameter.opts, *parameter.secondary_opts)}
    assert set(FLAG_OF_SETTING.values()) <= flags
