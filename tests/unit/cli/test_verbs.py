"""``group rewind``, ``group redrive``, ``hold create`` and ``hold list`` work out what the objects already say."""

import json
import shlex
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import Any

import pytest
from typer.testing import CliRunner, Result

from harness.manual.docs import understood
from sluice.cli import group_redrive, group_replay
from sluice.cli.main import app
from sluice.cli.replay import create, prompts
from sluice.kube.errors import AlreadyExistsError
from sluice.plan.replay.planning.deleted_start import warn_of_skipped_start
from sluice.plan.replay.planning.redrive import warn_of_sending_elsewhere
from sluice.plan.warnings.start_warnings import warn_of_deleted_start
from sluice.plan.warnings.stored_warnings import (
    serialize_warnings,
)
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode

Body = dict[str, Any]
MAIN = {"name": "main", "namespace": "kafka"}
LETTERS = {"topic": "orders-dlq", "format": "Spring"}


def condition(type_: str, status: str, reason: str, message: str = "") -> Body:
    return {"type": type_, "status": status, "reason": reason, "message": message, "lastTransitionTime": "x"}


def planned(*ranges: tuple[int, int]) -> Body:
    partitions = [{"partition": n, "start": start, "end": end, "shard": 0} for n, (start, end) in enumerate(ranges)]
    plan = {"hash": "h", "plannedAt": "2026-11-24T00:00:00Z", "sourceTopicId": "s", "targetTopicId": "t"}
    offsets = sum(end - start for start, end in ranges)
    return {"phase": "Planned", "plan": {**plan, "offsets": offsets, "partitions": partitions}}


@dataclass
class Shop:
    """The namespace ``shop``, which uses a cluster elsewhere. New objects get the status that a test has set."""

    objects: dict[tuple[str, str], Body] = field(default_factory=dict)
    of_dry_run: Body = field(default_factory=lambda: planned((0, 0), (7, 10)))
    of_lenient_dry_run: Body | None = None
    of_others: Body = field(default_factory=lambda: {"phase": "Completed"})

    def add(self, kind: str, name: str, status: Body | None = None, **spec: Any) -> None:
        metadata = {"name": name, "namespace": "shop", "uid": "u", "creationTimestamp": "2026-01-01T00:00:00Z"}
        body = {"kind": kind, "metadata": metadata, "spec": {"clusterRef": MAIN, **spec}, "status": status or {}}
        self.objects[kind, name] = body

    def specs(self, kind: str) -> list[Body]:
        return [body["spec"] for (of, _), body in self.objects.items() if of == kind]

    async def create(self, body: Mapping[str, Any], *, dry_run: bool = False) -> None:
        if (body["kind"], body["metadata"]["name"]) in self.objects:
            raise AlreadyExistsError(409, "AlreadyExists", "it exists")
        if not dry_run:
            status = self.of_dry_run if body["spec"].get("dryRun") else self.of_others
            if body["spec"].get("dryRun") and body["spec"].get("ordering") == "AcceptReordering":
                status = self.of_lenient_dry_run or status
            self.add(body["kind"], body["metadata"]["name"], status, **body["spec"])

    async def get(self, _version: str, kind: str, _namespace: str | None, name: str) -> Body | None:
        return {} if kind in ("Namespace", "MessagingCluster") else self.objects.get((kind, name))

    async def delete(self, _version: str, kind: str, _namespace: str, name: str) -> None:
        del self.objects[kind, name]

    async def list(self, _version: str, kind: str, _namespace: str | None) -> Any:
        return [body for (of, _), body in self.objects.items() if of == kind]


@pytest.fixture
def shop(monkeypatch: pytest.MonkeyPatch) -> Shop:
    there = Shop()
    there.add("ConsumerGroup", "billing", groupId="Shop.Billing", topics=["shop.orders"], deadLetters=LETTERS)
    there.add("Topic", "orders", topicName="shop.orders", partitions=1)

    @asynccontextmanager
    async def kubernetes(_: str | None) -> AsyncIterator[Shop]:
        yield there

    monkeypatch.setattr("sluice.cli.kubernetes.open_kubernetes", kubernetes)
    monkeypatch.setattr(create, "open_kubernetes", kubernetes)
    monkeypatch.setattr(prompts, "_PLAN_SECONDS", 0)
    return there


def run(command: str, answer: str | None = None) -> Result:
    return CliRunner().invoke(app, ["-n", "shop", *shlex.split(command)], input=answer, catch_exceptions=False)


@pytest.mark.parametrize(
    ("typed", "group", "cluster"),
    [
        ("billing", "Shop.Billing", MAIN),
        ("Shop.Billing", "Shop.Billing", MAIN),
        ("billing --cluster kafka/main", "Shop.Billing", MAIN),
        ("Only_In/Kafka", "Only_In/Kafka", MAIN),
        ("billing --cluster own", "billing", {"name": "own"}),
    ],
)
def test_a_rewind_finds_the_groups_id_and_cluster(shop: Shop, typed: str, group: str, cluster: Body) -> None:
    body = json.loads(run(f"group rewind {typed} --to=-5 -o json").stdout)
    assert body["spec"]["clusterRef"] == cluster
    assert body["spec"]["rewind"] == {"group": group, "to": {"shift": -5}, "waitForInactiveSeconds": 600}
    assert "-rewind-2" in body["metadata"]["name"]
    assert shop.specs("ReplayJob") == []


def test_a_group_id_on_two_clusters_is_not_guessed(shop: Shop) -> None:
    shop.add("ConsumerGroup", "billing-us", groupId="Shop.Billing", topics=["t"], clusterRef={"name": "us"})
    assert "(billing, billing-us): specify one of them" in run("group rewind Shop.Billing --to 1h").stderr


def test_a_redrive_shows_how_to_look_and_sends_what_waits(shop: Shop) -> None:
    result = run("group redrive billing")
    look = "kubectl sluice topic tail orders-dlq -p 1 --from offset:7 --cluster kafka/main -n shop"
    assert result.exit_code == 0
    assert result.stderr == f"up to 3 dead letters are waiting in orders-dlq. To inspect them first, run:\n  {look}\n"
    understood(look)
    (spec,) = shop.specs("ReplayJob")
    assert spec["source"] == {"deadLettersOf": "billing", "range": {"from": {"at": "Waiting"}, "to": {"at": "Latest"}}}
    assert spec["redrive"] == {"format": "Spring", "topics": [{"origin": "shop.orders"}]}


def test_the_commands_to_look_begin_in_each_partition_where_the_redrive_does(shop: Shop) -> None:
    shop.of_dry_run = planned((0, 2), (7, 10), (5, 5), (0, 1))
    looks = run("group redrive billing --dry-run").stderr.splitlines()[1:]
    assert [look.split("orders-dlq ")[1].split(" --cluster")[0] for look in looks] == [
        "-p 0 -p 3 --from offset:0",
        "-p 1 --from offset:7",
    ]
    understood(looks[0].strip())


def test_a_rewind_that_does_not_wait_is_not_created_while_the_group_has_members(shop: Shop) -> None:
    plan = {"hash": "h", "plannedAt": "2026-11-24T00:00:00Z", "moved": 0, "backward": 0, "forward": 0}
    plan |= serialize_warnings([ReplayWarning(WarningCode.GROUP_ACTIVE, "it has 2 members")])
    shop.of_dry_run = {"phase": "Planned", "rewind": plan}
    result = run("group rewind billing --to 1h --wait 0")
    assert (result.exit_code, "it has 2 members" in result.output) == (1, True)


def test_the_warnings_of_an_earlier_release_are_printed_in_the_order_of_their_weight(shop: Shop) -> None:
    note = "partition 1 has records, but none in the range"
    loss = "offsets from 5 on were asked for, and partition 0 begin later: what was before is deleted"
    shop.of_dry_run = planned((4, 9))
    shop.of_dry_run["plan"]["warnings"] = [note, loss]
    assert f"warning: {loss}\nwarning: {note}\n" in run("group redrive billing").stderr


@pytest.mark.parametrize("flags", ["--to Earliest", "--to 1h", "--to 1h --yes"])
def test_a_rewind_warns_of_state_stores_before_it_is_created(shop: Shop, flags: str) -> None:
    plan = {"hash": "h", "plannedAt": "2026-11-24T00:00:00Z", "moved": 1, "backward": 5, "forward": 0}
    shop.of_dry_run = {"phase": "Planned", "rewind": {**plan, "warnings": ["it doesn't reset state stores"]}}
    before, _ = run(f"group rewind billing {flags}").output.split(": created")
    assert before.count("warning: it doesn't reset state stores") == 1


def test_the_command_that_skips_a_record_says_beforehand_if_it_now_moves_the_group_back(shop: Shop) -> None:
    plan = {"hash": "h", "plannedAt": "2026-11-24T00:00:00Z", "moved": 1, "backward": 5000, "forward": 0}
    shop.of_dry_run = {"phase": "Planned", "rewind": plan}
    before, _ = run("group rewind billing --topic orders:2 --to 38").output.split(": created")
    assert "moves the group back by 5,000 offsets" in before


def test_a_printed_command_goes_to_the_same_kubernetes(shop: Shop, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KUBECONFIG", "production")
    said = run("group redrive billing --dry-run --context eu --kubeconfig 'my staging'").stderr
    assert said.endswith("-n shop --context eu --kubeconfig 'my staging'\n")
    assert run("group redrive billing --dry-run").stderr.endswith("-n shop\n")


def test_who_types_can_look_at_dead_letters_before_they_are_sent(shop: Shop, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(group_redrive, "is_interactive", lambda: True)
    assert run("group redrive billing", "n\n").exit_code == 1
    assert shop.specs("ReplayJob") == []
    assert run("group redrive billing", "y\n").exit_code == 0
    assert len(shop.specs("ReplayJob")) == 1


def test_the_warning_about_another_topic_comes_before_the_question(shop: Shop, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(group_redrive, "is_interactive", lambda: True)
    shop.of_dry_run = planned((4, 9))
    shop.of_dry_run["plan"] |= serialize_warnings([warn_of_sending_elsewhere({"shop.orders": "staging"})])
    assert "no longer count as waiting" in run("group redrive billing --topic shop.orders=staging", "n\n").stderr
    assert shop.specs("ReplayJob") == []


def test_none_is_waiting_names_the_redrive_that_took_them(shop: Shop) -> None:
    taken = "the dead letters were taken by ReplayJob shop/trial, which sent 4 records to staging"
    shop.of_dry_run = planned((4, 4))
    warnings = [ReplayWarning(WarningCode.EMPTY_RANGE, "none"), ReplayWarning(WarningCode.DEAD_LETTERS_TAKEN, taken)]
    shop.of_dry_run["plan"] |= serialize_warnings(warnings)
    assert run("group redrive billing").stdout == f"no dead letters are waiting in orders-dlq: {taken}\n"


def test_a_dry_run_and_a_redrive_of_nothing_leave_no_object(shop: Shop) -> None:
    assert "at most 3 records" in run("group redrive billing --dry-run").stdout
    shop.of_dry_run = planned((4, 4))
    result = run("group redrive billing")
    assert (result.exit_code, result.stdout) == (0, "no dead letters are waiting in orders-dlq\n")
    shop.of_dry_run = {}
    result = run("group redrive billing --dry-run")
    assert (result.exit_code, result.stderr) == (1, "there is no plan yet: the operator hasn't processed it yet\n")
    assert shop.specs("ReplayJob") == []


def test_a_refusal_names_the_flag_and_leaves_nothing_to_delete(shop: Shop) -> None:
    why = "set spec.ordering to AcceptReordering"
    shop.of_dry_run = {"phase": "Refused", "conditions": [condition("Ready", "False", "Refused", why)]}
    result = run("group redrive billing")
    assert result.exit_code == 1
    assert result.stderr == f"nothing was changed: {why} (--accept-reordering)\n"
    assert shop.specs("ReplayJob") == []


def test_a_replay_that_fails_fails_the_command(shop: Shop) -> None:
    shop.of_others = {"phase": "Failed"}
    assert run("group redrive billing").exit_code == 1


def test_ctrl_c_says_that_the_replay_goes_on(shop: Shop, monkeypatch: pytest.MonkeyPatch) -> None:
    def interrupt(*_: Any) -> int:
        raise KeyboardInterrupt

    monkeypatch.setattr(group_replay, "run_watch", interrupt)
    result = run("group redrive billing --name again")
    assert result.exit_code == 130
    assert "again is still running. To stop it, run: kubectl sluice replay cancel again -n shop" in result.stderr


def test_a_group_without_dead_letters_is_told_what_to_set(shop: Shop) -> None:
    shop.add("ConsumerGroup", "cart", topics=["t"])
    assert "has no spec.deadLetters: set it there" in run("group redrive cart").stderr


@pytest.mark.parametrize(
    ("conditions", "code", "said"),
    [
        ([condition("Ready", "True", "Enforced", "it keeps all")], 0, "case-4711: Enforced: it keeps all"),
        (
            [condition("Ready", "False", "ReadOnly"), condition("Stalled", "True", "ReadOnly")],
            1,
            "isn't in force: Read",
        ),
        ([], 3, "isn't in force yet"),
    ],
)
def test_a_hold_succeeds_only_once_it_is_in_force(shop: Shop, conditions: list[Body], code: int, said: str) -> None:
    shop.of_others = {"conditions": conditions}
    result = run("hold create orders shop.orders payments --reason 'Case 4711' --timeout 0")
    assert result.exit_code == code
    assert said in result.output
    assert shop.specs("RetentionHold") == [
        {"clusterRef": MAIN, "topics": ["payments", "shop.orders"], "reason": "Case 4711"}
    ]
    assert "set a different --name" in run("hold create orders --reason 'case 4711'").stderr


@pytest.mark.parametrize(
    ("flags", "code", "said"),
    [
        ("--until 2020-01-01", 1, "is in the past"),
        ("--until 31.12.2999", 1, "isn't a date"),
        ("--until 2999-02-30", 1, "isn't a date"),
        ("--name Case", 1, "such as case"),
        ("abroad", 1, "create a hold for each cluster"),
        ("--dry-run --until 2999-12-31", 0, "would keep all records of topic shop.orders until 2999-12-31"),
        ("-o yaml", 0, "kind: RetentionHold"),
    ],
)
def test_no_hold_is_created_by_a_slip_or_a_look(shop: Shop, flags: str, code: int, said: str) -> None:
    shop.add("Topic", "abroad", partitions=1, clusterRef={"name": "us"})
    result = run(f"hold create --reason case orders {flags}")
    assert (result.exit_code, shop.specs("RetentionHold")) == (code, [])
    assert said in result.output


def test_holds_are_listed_with_nulls_for_programs_and_as_text_for_people(shop: Shop) -> None:
    assert run("hold list -o json").stdout == "[]\n"
    shop.add("RetentionHold", "case", topics=["a", "b"], reason="[b]\x1b[2J")
    (row,) = json.loads(run("hold list -o json").stdout)
    assert [row[key] for key in ("until", "state", "heldSince", "released")] == [None] * 4
    line = run("hold list -A").stdout.splitlines()[1]
    assert line.split() == ["shop/case", "kafka/main", "a,", "b", "Pending", "release", "[b]\\u001b[2J"]


def test_a_busy_topic_is_no_obstacle_if_no_dead_letter_waits(shop: Shop) -> None:
    why = "it is being written to: set spec.ordering to AcceptReordering"
    shop.of_dry_run = {"phase": "Refused", "conditions": [condition("Ready", "False", "Refused", why)]}
    shop.of_lenient_dry_run = planned((4, 4))
    result = run("group redrive billing")
    assert (result.exit_code, result.stdout) == (0, "no dead letters are waiting in orders-dlq\n")
    shop.of_lenient_dry_run = planned((4, 5))
    assert "(--accept-reordering)" in run("group redrive billing").stderr
    assert shop.specs("ReplayJob") == []


@pytest.mark.parametrize("end", [4, 9], ids=["none waits", "some wait"])
def test_a_redrive_warns_once_of_dead_letters_that_were_deleted_unsent(shop: Shop, end: int) -> None:
    warning = warn_of_skipped_start(warn_of_deleted_start(2, "partition 0").text)
    shop.of_dry_run = planned((4, end))
    shop.of_dry_run["plan"] |= serialize_warnings([warning])
    assert run("group redrive billing").stderr.count(f"warning: {warning.text}\n") == 1
