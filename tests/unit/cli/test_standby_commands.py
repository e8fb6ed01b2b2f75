"""``kubectl sluice standby``, with a list of the statuses that the operator reports after a change."""

import copy
import itertools
import json
import shlex
from contextlib import asynccontextmanager
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest
import yaml
from typer.testing import CliRunner

from sluice.api.base import API_VERSION
from sluice.api.replay import ReplayJobSpec
from sluice.api.standby import CANCEL_SWITCHOVER, MOST_LISTED
from sluice.cli import kubernetes, status
from sluice.cli.main import app
from sluice.cli.standby import objects, promote, users
from sluice.kube.errors import ForbiddenError
from sluice.plan.browse.cluster_view import summarise_cluster
from sluice.plan.browse.object_views import summarise_object
from sluice.plan.times import format_time

EXTERNAL = {"external": {"bootstrapServers": ["kafka:9092"]}}
ARCHIVE = {
    "clusterRef": {"name": "east"},
    "topics": {"all": True},
    "storage": {"url": "s3://acme/main"},
    "encryption": {"secretName": "root"},
    "keep": "7d",
}
SWITCHOVER = {"mode": "Switchover", "standbyId": "s1", "deadline": "10m"}
CLOSING = {"stage": "Closing", "message": "closing", "id": "p1", "newPrimary": "ns/west", "newPrimaryKafkaId": "W"}
STRANDED = CLOSING | {
    "stage": "Promoted",
    "strandedOffsets": 3,
    "strandedPartitions": 1,
    "stranded": [{"topic": "orders", "partition": 2, "start": 7, "end": 10}],
}


def merge(body, patch):
    for key, value in patch.items():
        if value is None:
            body.pop(key, None)
        elif isinstance(value, dict):
            merge(body.setdefault(key, {}), value)
        else:
            body[key] = value


def make_condition(type_="Ready", value="True", reason="Following", message=""):
    return {"type": type_, "status": value, "reason": reason, "message": message, "lastTransitionTime": ago(0)}


def ago(seconds):
    return format_time(datetime.now(UTC) - timedelta(seconds=seconds))


def report(message="following", phase="Running", **standby):
    return {"status": {"restore": {"phase": phase, "message": message, "planHash": "p1", "standby": standby}}}


def report_promotion(mode="Switchover", **previous):
    previous = {"state": "Closed", "message": "the previous primary is closed"} | previous
    return report("it is the primary", "Completed", state="Promoted", promotion=mode, previousPrimary=previous)


def request(promotion):
    return {"spec": {"restoreFrom": {"promote": promotion}}}


class Regions:
    """The primary ``east`` with its Archive ``main``, and the standby ``west``."""

    def __init__(self):
        self.objects, self.later, self.patches = {}, [], 0
        self.add("MessagingCluster", "east", EXTERNAL)
        self.add("MessagingCluster", "west", EXTERNAL | {"restoreFrom": {"archive": {"name": "own"}, "follow": True}})
        self.add("Archive", "main", ARCHIVE)
        self.add("Archive", "own", ARCHIVE | {"clusterRef": {"name": "west"}})
        self.change(
            report(id="s1", state="Following", primaryKafkaId="E", timeline=1, completeUntil=ago(40), delaySeconds=9)
        )
        self.change(report(longTransactions=[]))
        self.change({"status": {"restore": {"applications": []}}})

    def add(self, kind, name, spec):
        metadata = {"name": name, "namespace": "ns", "uid": name, "generation": 1, "creationTimestamp": ago(0)}
        self.objects[name] = {"apiVersion": API_VERSION, "kind": kind, "metadata": metadata}
        self.change({"spec": spec, "status": {"conditions": [make_condition()]}}, name)

    def change(self, patch, name="west"):
        merge(body := self.objects[name], patch)
        for condition in body["status"]["conditions"]:
            condition["observedGeneration"] = body["metadata"]["generation"]

    def hand_over(self, handover):
        self.change({"status": {"handover": handover}}, "main")

    @property
    def promote(self):
        return self.objects["west"]["spec"]["restoreFrom"].get("promote")

    async def get(self, _version, _kind, _namespace, name):
        if self.patches and self.later and (change := self.later.pop(0)) is not None:
            self.change(change, name)
        return copy.deepcopy(self.objects.get(name))

    async def list(self, _version, kind, _namespace):
        return [body for body in self.objects.values() if body["kind"] == kind]

    async def patch(self, _version, _kind, _namespace, name, patch):
        self.patches += 1
        merge(self.objects[name], patch)
        self.objects[name]["metadata"]["generation"] += "spec" in patch
        return copy.deepcopy(self.objects[name])


@pytest.fixture
def regions(monkeypatch):
    made = Regions()

    @asynccontextmanager
    async def connect(_):
        yield made

    monkeypatch.setattr(kubernetes, "open_kubernetes", connect)
    monkeypatch.setattr(status, "open_kubernetes", connect)
    monkeypatch.setattr(objects, "POLL_SECONDS", 0)
    return made


def run(line, code=0, typed=None):
    result = CliRunner().invoke(app, [*shlex.split(line), "-n", "ns"], input=typed, catch_exceptions=False)
    assert result.exit_code == code, result.output
    return result


def test_show_judges_each_kind_of_promotion(regions):
    assert "Delay:         9s\n" in run("standby show west").stdout
    regions.change(report(switchoverBlockers=["a replay is running"]))
    assert "Switchover:    blocked: a replay is running\nFailover:      possible" in run("standby show west", 1).stdout
    shown = json.loads(run("standby show west -o json", 1).stdout)["standby"]
    assert (shown["delaySeconds"], shown["canSwitchOver"], shown["canFailOver"]) == (9, False, True)


@pytest.mark.parametrize(
    "change",
    [
        report(completeUntil="2020-01-01T00:00:00Z"),
        {"metadata": {"annotations": {"sluice.dev/paused": "true"}}},
        {"status": {"conditions": [make_condition("Ready", "False", "KafkaUnreachable")]}},
    ],
)
def test_a_stale_status_promises_nothing_and_prevents_only_a_switchover(regions, change):
    regions.change(change)
    assert "possible" not in run("standby show west", 3).stdout
    run("standby switchover west", 1)
    assert regions.promote is None
    run("standby failover west --reason INC-1 --timeout 0", 3)
    assert regions.promote["mode"] == "Failover"


@pytest.mark.parametrize(("age", "exit_code"), [(15, 3), (100, 1)])
def test_a_rejected_object_prevents_a_switchover_only_if_the_standby_is_no_longer_checked(regions, age, exit_code):
    rejected = [make_condition("Ready", "False", "InvalidSpec"), make_condition("Stalled", reason="InvalidSpec")]
    regions.change(report(completeUntil=ago(age)))
    regions.change({"status": {"conditions": rejected}})
    run("standby switchover west --timeout 0", exit_code)


def test_status_and_dashboard_show_a_delay_that_grows_without_the_operator(regions):
    assert "Standby:       Following, delay 9s\n" in run("status").stdout
    regions.change(report(completeUntil=ago(7200)))
    assert "delay up to 2h" in run("status").stdout
    assert summarise_cluster(regions.objects["west"], datetime.now(UTC)).as_json()["standby"]["delaySeconds"] >= 7200


def test_doctor_and_dashboard_report_a_ready_standby_that_could_not_take_over(regions):
    regions.change(report(switchoverBlockers=["topic refunds isn't archived"]))
    [trouble] = summarise_object(regions.objects["west"], datetime.now(UTC)).troubles
    assert (trouble.reason, trouble.message) == ("SwitchoverBlocked", "topic refunds isn't archived")


def test_a_promotion_of_the_primary_points_to_the_standby(regions):
    assert "Run this command for the standby" in run("standby switchover east", 1).output


def test_an_object_that_waits_for_the_promotion_is_no_problem(regions):
    regions.change({"status": {"conditions": [make_condition("Ready", "False", "Standby")]}}, "main")
    run("status")
    assert summarise_object(regions.objects["main"], datetime.now(UTC)).troubles == ()


def add_user(regions, name, reason, cluster="west"):
    regions.add("User", name, {"clusterRef": {"name": cluster}})
    regions.change({"status": {"conditions": [make_condition(reason=reason)]}}, name)


def test_a_promotion_waits_for_the_acls_of_its_own_users(regions, monkeypatch):
    add_user(regions, "shop", "Standby")
    add_user(regions, "other", "Standby", "east")
    regions.later, list_objects, calls = [report_promotion()], regions.list, []

    async def list_and_grant(*arguments):
        calls.append(arguments)
        if len(calls) == 3:
            add_user(regions, "shop", "Ready")
        return await list_objects(*arguments)

    monkeypatch.setattr(regions, "list", list_and_grant)
    assert run("standby switchover west").stderr.endswith("the Users have their ACLs\n")
    assert len(calls) == 3


def test_users_that_remain_without_acls_are_listed_and_do_not_change_the_exit_code(regions, monkeypatch):
    monkeypatch.setattr(users, "LONGEST_WAIT_SECONDS", 0)
    add_user(regions, "shop", "Standby")
    add_user(regions, "mail", "Ready")
    regions.later = [report_promotion("Failover")]
    assert "warning: User ns/shop is not ready" in run("standby failover west --reason x").stderr


@pytest.mark.parametrize(("forbidden", "note"), [([None], "in namespace ns have"), ([None, "ns"], "Can't list Users")])
def test_a_promotion_needs_no_permission_to_list_users(regions, monkeypatch, forbidden, note):
    add_user(regions, "shop", "Ready")
    regions.change({"spec": {"allowedNamespaces": ["*"]}})
    regions.later, list_objects = [report_promotion()], regions.list

    async def list_allowed(version, kind, namespace):
        if namespace in forbidden:
            raise ForbiddenError(403, "Forbidden", "users is forbidden")
        return await list_objects(version, kind, namespace)

    monkeypatch.setattr(regions, "list", list_allowed)
    printed = run("standby switchover west").stderr
    assert note in printed
    assert "Start each client when its User is Ready" in printed


def test_a_standby_without_restore_from_is_shown_and_approved_as_opening(regions):
    regions.change({"spec": {"restoreFrom": None}} | report("it needs 1 approval", "AwaitingApproval"))
    assert "Opening:       it needs 1 approval" in run("standby show west", 3).stdout
    assert "put the field back" in run("standby cancel west", 1).output
    assert "the opening (plan p1) is approved" in run("restore approve west --plan p1").stdout


def test_a_switchover_prints_each_step_once(regions):
    regions.later = [report("closing"), report("closing"), report("copying"), report_promotion()]
    result = run("standby switchover west")
    assert result.stderr.splitlines() == ["requested a switchover to west", "closing", "copying"]
    assert result.stdout.startswith("west: it is the primary\n")
    assert regions.promote == SWITCHOVER


@pytest.fixture
def terminal(monkeypatch):
    monkeypatch.setattr("sluice.cli.standby.promote.is_interactive", lambda: True)


@pytest.mark.parametrize("verb", ["switchover", "failover --reason INC-1"])
def test_the_applications_steps_are_printed_before_and_after_a_promotion(regions, terminal, verb):
    steps = [{"type": "KafkaStreams", "names": ["shop"], "count": 1, "message": "delete its state"}]
    regions.change({"status": {"restore": {"applications": steps}}})
    assert "Applications:  delete its state" in run("standby show west").stdout
    assert json.loads(run("standby show west -o json").stdout)["standby"]["applications"] == steps
    regions.later = [report_promotion()]
    before, after = run(f"standby {verb} west").stderr.split("requested a ")
    assert "  - delete its state" in before
    assert "  - delete its state" in after
    assert "Applications:  delete its state" in run("standby show west").stdout


@pytest.mark.parametrize(("names", "text"), [(["totals-*"], "minute: totals-*. A switchover"), (None, "is unknown")])
def test_a_switchover_asks_on_a_terminal_before_it_aborts_long_transactions(regions, terminal, names, text):
    regions.change(report(longTransactions=names))
    assert text in run("standby show west").stdout
    assert json.loads(run("standby show west -o json").stdout)["standby"]["longTransactions"] == names
    assert text in run("standby switchover west --dry-run").stderr
    assert text in run("standby switchover west", 1, typed="n\n").stderr
    assert not regions.patches
    run("standby switchover west --timeout 0", 3, typed="y\n")
    assert regions.promote == SWITCHOVER
    assert text not in run("standby switchover west --timeout 0", 3).stderr


@pytest.mark.parametrize(("flag", "is_terminal"), [("--yes", True), ("", False)])
def test_a_script_is_warned_of_long_transactions_but_not_asked(regions, monkeypatch, flag, is_terminal):
    monkeypatch.setattr("sluice.cli.standby.promote.is_interactive", lambda: is_terminal)
    regions.change(report(longTransactions=["totals-*"]))
    regions.later = [report_promotion()]
    assert "totals-*" in run(f"standby switchover west {flag}").stderr


def test_a_blocker_that_appears_during_the_question_prevents_the_request(regions, terminal, monkeypatch):
    def confirm(*_, **__):
        regions.change(report(switchoverBlockers=["a replay is running"]))
        return True

    monkeypatch.setattr("typer.confirm", confirm)
    regions.change(report(longTransactions=["totals-*"]))
    assert "a replay is running" in run("standby switchover west", 1).stderr
    assert not regions.patches


def test_a_blocked_switchover_leaves_no_request_that_would_start_later(regions):
    regions.change(report(switchoverBlockers=["orders is being filled"], stopClientsBecause="it has no authorizer"))
    refusal = run("standby switchover west", 1).stderr
    assert "orders is being filled" in refusal
    assert "--clients-stopped" in refusal
    assert not regions.patches


def test_stopped_clients_are_confirmed_in_a_waiting_request(regions):
    regions.change(report(stopClientsBecause="it has no authorizer") | request(SWITCHOVER | {"reason": "move"}))
    regions.later = [report_promotion(state="MayBeOpen")]
    run("standby switchover west --clients-stopped")
    assert regions.promote == SWITCHOVER | {"reason": "move", "clientsStopped": True}


def test_a_dry_run_prints_the_field_for_git(regions):
    assert yaml.safe_load(run("standby switchover west --dry-run").stdout) == request(SWITCHOVER)
    assert not regions.patches


@pytest.mark.parametrize(("given", "deadline"), [("90", "1m30s"), ("1h", "1h"), ("0", None)])
def test_a_switchover_can_have_another_deadline_or_none(regions, given, deadline):
    run(f"standby switchover west --deadline {given} --timeout 0", 3)
    assert regions.promote.get("deadline") == deadline


@pytest.mark.parametrize("given", ["10", "8d"])
def test_a_deadline_that_makes_no_sense_is_rejected(regions, given):
    assert "between 1m and 7d" in " ".join(
        run(f"standby switchover west --deadline {given}", 2).output.replace("│", "").split()
    )
    assert not regions.patches


def test_the_command_says_if_the_request_that_it_keeps_has_no_deadline(regions):
    regions.change(request({"mode": "Switchover", "standbyId": "s1"}))
    assert "warning: the request has no deadline\n" in run("standby switchover west --timeout 0", 3).stderr


def test_repeating_the_command_keeps_the_request_and_its_approvals(regions):
    regions.change(request(SWITCHOVER) | report(state="SwitchingOver", switchoverBlockers=["it is behind"]))
    assert "but it continues" in run("standby switchover west --reason other --timeout 0", 3).stderr
    assert not regions.patches


def test_a_request_for_an_earlier_standby_is_replaced(regions):
    regions.change(request({"mode": "Failover", "standbyId": "s0", "reason": "last year"}))
    run("standby switchover west --timeout 0", 3)
    assert regions.promote == SWITCHOVER


def test_a_failover_replaces_a_blocked_switchover_but_not_the_reverse(regions):
    stalled = [
        make_condition("Ready", "False"),
        make_condition("Stalled", reason="RestoreBlocked", message="the primary is down"),
    ]
    regions.change(request(SWITCHOVER | {"clientsStopped": True}) | {"status": {"conditions": stalled}})
    assert "the primary is down" in run("standby switchover west", 1).stderr
    run("standby failover west --reason INC-1 --timeout 0", 3)
    run("standby switchover west --timeout 0", 1)
    assert regions.promote == {"mode": "Failover", "standbyId": "s1", "reason": "INC-1"}


@pytest.mark.parametrize("flags", ["", "--reason ' '", f"--reason {'x' * 501}"], ids=["none", "blank", "long"])
def test_a_failover_needs_a_usable_reason(regions, flags):
    run(f"standby failover west {flags}", 2)
    assert not regions.patches


@pytest.mark.parametrize(
    ("end", "code"), [(report_promotion("Failover"), 3), (report_promotion(strandedOffsets=2), 3), (request(None), 1)]
)
def test_less_than_a_switchover_is_no_success(regions, end, code):
    regions.later = [end]
    run("standby switchover west", code)


def test_a_failover_that_has_skipped_a_topic_is_incomplete(regions):
    regions.later = [
        report("it is the primary", "Completed", state="Promoted", promotion="Failover", incomplete=["clicks"])
    ]
    assert "missing or inconsistent records in topic clicks" in run("standby failover west --reason INC-1", 3).stderr


def test_a_previous_primary_that_may_have_further_records_is_a_problem(regions):
    regions.hand_over(STRANDED | {"stranded": [], "strandedOffsets": 0, "strandedPartitions": 0, "mayHaveMore": True})
    run("standby show east", 1)


def test_a_promotion_explains_its_approval_and_waits_for_it(regions):
    regions.later = [report(phase="AwaitingApproval"), report_promotion("Failover")]
    assert "restore approve west --plan p1 -n ns" in run("standby failover west --reason INC-1").stderr


def test_an_approver_leaves_out_the_name_of_the_only_cluster(regions):
    del regions.objects["east"]
    regions.change(report(phase="AwaitingApproval"))
    result = run("restore approve --plan p1")
    assert "west: the standby (plan p1) is approved" in result.stdout
    assert result.stderr == "using MessagingCluster ns/west\n"


@pytest.mark.parametrize("change", [request(SWITCHOVER), {"spec": {"restoreFrom": None}}], ids=["promotion", "opening"])
@pytest.mark.parametrize("flags", ["--plan p1", "--break-glass INC-1"])
def test_an_approver_must_name_even_the_only_cluster_to_make_it_the_primary(regions, change, flags):
    del regions.objects["east"]
    regions.change(change | report(phase="AwaitingApproval"))
    assert "with the arguments west -n ns" in run(f"restore approve {flags}", 1).stderr
    assert regions.patches == 0
    run(f"restore approve ns/west {flags}")
    assert regions.patches == 1


def test_an_approver_learns_which_promotion_they_have_approved(regions):
    regions.change(request(SWITCHOVER) | report(phase="AwaitingApproval"))
    assert "current switchover plan" in run("restore approve west --plan p0", 1).stderr
    assert "the switchover (plan p1) is approved" in run("restore approve west --plan p1").stdout


@pytest.mark.parametrize("verb", ["show", "switchover", "failover --reason INC-1", "cancel", "show --replays"])
def test_an_ordinary_cluster_is_left_alone(regions, verb):
    run(f"standby {verb} east", 1)
    assert not regions.patches


def test_a_cluster_that_was_promoted_and_then_replaced_is_not_called_the_primary(regions):
    regions.change(report_promotion())
    run("standby switchover west")
    regions.change({"status": {"conditions": [make_condition("Ready", "False", "Demoted")]}})
    assert "create a new standby" in run("standby switchover west", 1).stderr


@pytest.mark.parametrize(
    ("later", "code"), [([report(state="Following", promotion=None)], 0), ([report_promotion()], 1), ([], 3)]
)
def test_cancelling_on_the_standby_reports_what_came_of_it(regions, later, code):
    regions.change(request(SWITCHOVER) | report(state="SwitchingOver", promotion="Switchover"))
    regions.later = list(later)
    run(f"standby cancel west --timeout {60 if later else 0}", code)
    assert regions.promote is None


@pytest.mark.parametrize(
    ("later", "code"), [({"stage": "Open", "id": None}, 0), (STRANDED, 1), ({"id": "p2"}, 1), ({}, 3)]
)
def test_cancelling_on_the_primary_reports_what_came_of_it(regions, later, code):
    regions.hand_over(CLOSING)
    run("standby cancel east --dry-run")
    assert not regions.patches
    regions.later = [{"status": {"handover": later}}]
    run(f"standby cancel east --timeout {60 if later else 0}", code)
    assert regions.objects["main"]["metadata"]["annotations"] == {CANCEL_SWITCHOVER: "p1"}


def test_a_previous_primary_that_may_be_open_is_a_problem_until_restore_from_is_removed(regions):
    regions.change(report_promotion("Failover", state="MayBeOpen"))
    run("standby show west", 1)
    assert "PreviousPrimaryMayBeOpen" in summarise_object(regions.objects["west"], datetime.now(UTC)).troubles[0].reason
    regions.change({"spec": {"restoreFrom": None}})
    run("standby show west")
    assert not summarise_object(regions.objects["west"], datetime.now(UTC)).troubles


def test_an_earlier_promotion_is_not_mistaken_for_the_result_of_a_later_one(regions):
    regions.change(report_promotion() | request(SWITCHOVER))
    assert "too late" in run("standby cancel west", 1).stderr
    regions.change({"status": {"handover": {"stage": "Open", "message": "it has 1 standby"}}}, "own")
    assert "run this command for the standby" in run("standby cancel west", 1).stderr
    regions.change({"spec": {"restoreFrom": None}})
    assert "Result" not in run("standby show west").stdout
    del regions.objects["own"]
    assert "it is the primary" not in run("standby show west", 3).output


def test_a_primary_whose_archive_is_paused_may_have_been_replaced(regions):
    regions.hand_over({"stage": "Open", "message": "it has 1 standby"})
    regions.change({"metadata": {"annotations": {"sluice.dev/paused": "true"}}}, "main")
    assert "can't notice a promotion" in run("standby show east", 3).stdout


def test_stranded_records_are_replayed_to_the_cluster_with_the_new_primarys_kafka_id(regions):
    regions.hand_over(STRANDED | {"newPrimary": "ns/east", "compacted": ["orders"]})
    shown = run("standby show east", 1)
    assert ["orders", "2", "7", "9"] in [line.split() for line in shown.stdout.splitlines()]
    assert "name: new-primary" in shown.stdout
    assert "spec.external" in shown.stderr
    regions.change({"status": {"clusterId": "W"}})
    spec = yaml.safe_load(run("standby show east --replays").stdout)["spec"]
    assert ReplayJobSpec.model_validate(spec).ordering == "SkipSuperseded"
    assert spec["target"]["clusterRef"]["name"] == "west"


def test_stranded_state_of_applications_gets_no_replay(regions):
    regions.hand_over(STRANDED | {"stateTopics": ["orders"]})
    assert "ReplayJob" not in run("standby show east", 1).stdout
    printed = run("standby show east --replays")
    assert "ReplayJob" not in printed.stdout
    assert "topic orders" in printed.stderr


@pytest.mark.parametrize("handover", [CLOSING | {"stage": "Promoted"}, STRANDED | {"strandedPartitions": 9000}])
def test_stranded_offsets_that_are_uncounted_or_unlisted_make_the_result_incomplete(regions, handover):
    regions.hand_over(handover)
    run("standby show east", 3)
    run("standby show east --replays", 3)


FAILOVER = {"mode": "Failover", "standbyId": "s1", "reason": "INC-1"}
OPEN_NOW = FAILOVER | {"openNow": "s1/INC-1"}
OFFER = "run: kubectl sluice standby failover west --open-now -n ns\n"
SKIP = "run: kubectl sluice restore approve west --break-glass INC-1 -n ns\n"
NO_LEADER = "the standby has no leader for orders-0"


def report_stall(phase="Running", commit=7):
    stalled = [make_condition("Ready", "False"), make_condition("Stalled", reason="RestoreBlocked", message=NO_LEADER)]
    change = report(NO_LEADER, phase, failoverBlockers=[NO_LEADER])
    merge(change, {"status": {"conditions": stalled, "restore": {"commit": commit}}})
    return change


@pytest.fixture
def slow_polls(monkeypatch):
    """Each look at a stalled promotion takes a few seconds."""
    monkeypatch.setattr(promote, "time", SimpleNamespace(monotonic=itertools.count(step=3).__next__))


@pytest.mark.parametrize("flags", ["--timeout 0", "--open-now --timeout 0", "--dry-run"])
@pytest.mark.parametrize(("age", "delay"), [(6 * 3600, "6h"), (150, "2m")])
def test_a_failover_first_prints_the_delay_of_now_however_old_the_status_is(regions, flags, age, delay):
    regions.change(report(completeUntil=(until := ago(age))))
    printed = run(f"standby failover west --reason INC-1 {flags}", 0 if "dry" in flags else 3).stderr
    before = printed.split("requested a failover")[0]
    assert f"the standby's delay is {delay}" in before
    assert f"written after {until} may be lost" in before


def test_a_failover_prints_the_measured_delay_if_this_clock_is_behind_and_admits_an_unknown_one(regions):
    regions.change(report(completeUntil=ago(-600)))
    assert "delay is 9s" in run("standby failover west --reason INC-1 --dry-run").stderr
    regions.change(report(completeUntil=None, delaySeconds=None))
    assert "delay is unknown" in run("standby failover west --reason INC-1 --dry-run").stderr


@pytest.mark.parametrize("verb", ["failover", "switchover"])
def test_a_promotion_waits_for_its_approval_despite_another_problem(regions, slow_polls, verb):
    regions.later = [*[report_stall("AwaitingApproval")] * 20, report_promotion()]
    assert run(f"standby {verb} west --reason INC-1").stderr.count(SKIP) == 1


def test_a_missing_approval_always_comes_with_the_break_glass(regions):
    regions.change(request(FAILOVER) | report_stall("AwaitingApproval"))
    printed = run("standby failover west --timeout 0", 3).stderr
    assert SKIP in printed
    assert printed.endswith(OFFER)
    assert SKIP in run("standby show west", 3).stdout


def test_a_failover_does_not_judge_a_status_from_before_its_request(regions, slow_polls):
    regions.change(report_stall())
    regions.later = [*[None] * 20, report_promotion("Failover")]
    run("standby failover west --reason INC-1")


def test_a_failover_outlasts_a_problem_that_blocks_it_only_until_the_last_records_are_copied(regions, slow_polls):
    catching_up = [report_stall(commit=number // 3) for number in range(30)]
    regions.later = [*catching_up, report_promotion("Failover")]
    run("standby failover west --reason INC-1")


def test_a_failover_that_remains_blocked_ends_with_the_command_that_opens_now(regions, slow_polls):
    regions.later = [report_stall()]
    printed = run("standby failover west --reason INC-1", 1).stderr
    assert printed.endswith(OFFER)
    assert "again" not in printed


def test_a_failover_offers_to_open_now_while_it_waits_for_a_lost_bucket(regions):
    lost = "the bucket is unreachable"
    regions.later = [report(lost, failoverBlockers=[lost]), report_promotion("Failover")]
    assert OFFER in run("standby failover west --reason INC-1").stderr


def test_a_failover_that_times_out_prints_a_command_that_only_adds_open_now(regions):
    printed = run("standby failover west --reason INC-1 --timeout 0 --context far", 3).stderr
    assert "again" not in printed
    offered = printed.splitlines()[-1].split("run: kubectl sluice ")[1]
    assert "--context far" in offered
    assert "--open-now" not in run(f"{offered} --timeout 0", 3).stderr
    assert regions.promote == OPEN_NOW


def test_open_now_is_not_offered_while_the_standbys_own_kafka_is_down(regions):
    down = "the standby's Kafka cluster isn't available"
    regions.change(report(failoverBlockers=[down]))
    regions.change({"status": {"conditions": [make_condition("Ready", "False", "KafkaUnreachable", down)]}})
    regions.later = [{}]
    printed = run("standby failover west --reason INC-1 --timeout 0", 3).stderr
    assert (down in printed, "--open-now" in printed) == (True, False)


def test_a_switchover_is_never_offered_to_open_now(regions):
    regions.later = [report_stall()]
    assert "--open-now" not in run("standby switchover west", 1).stderr


def test_open_now_keeps_every_other_field_of_a_running_failover(regions):
    regions.change(request(FAILOVER | {"deadline": "10m"}))
    assert "keeps its reason: INC-1" in run("standby failover west --reason other --open-now --timeout 0", 3).stderr
    assert regions.promote == OPEN_NOW | {"deadline": "10m"}
    run("standby failover west --open-now --timeout 0", 3)
    assert "even if topics are incomplete" in run("standby failover west --timeout 0", 3).stderr
    assert regions.patches == 1


@pytest.mark.parametrize("pending", [None, FAILOVER, FAILOVER | {"openNow": "s1/INC-0"}])
def test_a_dry_run_prints_open_now_for_git(regions, pending):
    regions.change(request(pending))
    assert yaml.safe_load(run("standby failover west --reason INC-1 --open-now --dry-run").stdout) == request(OPEN_NOW)
    assert not regions.patches


@pytest.mark.parametrize("pending", [None, SWITCHOVER | {"reason": "move"}, OPEN_NOW | {"standbyId": "s0"}])
def test_open_now_without_a_reason_starts_no_failover(regions, pending):
    regions.change(request(pending))
    assert "add --reason" in run("standby failover west --open-now", 2).stderr
    assert not regions.patches


def test_open_now_needs_no_current_status_and_lists_every_incomplete_topic(regions):
    regions.change(report(completeUntil=ago(7200), failoverBlockers=["the bucket is unreachable"]))
    names = [f"topic-{number}" for number in range(8)]
    result = report_promotion("Failover", state="MayBeOpen", message="close it by hand")
    merge(result["status"]["restore"], {"standby": {"incomplete": names}})
    regions.later = [result]
    printed = run("standby failover west --reason INC-1 --open-now", 3)
    assert regions.promote == OPEN_NOW
    assert f"records in topics {', '.join(names)}\n" in printed.stderr
    assert "close it by hand" in printed.stdout


def test_a_full_list_of_incomplete_topics_may_not_be_all(regions):
    names = [f"topic-{number}" for number in range(MOST_LISTED)]
    regions.later = [report(phase="Completed", state="Promoted", promotion="Failover", incomplete=names)]
    assert "possibly in more topics" in run("standby failover west --reason INC-1", 3).stderr


@pytest.mark.parametrize(
    ("left", "verb", "expected"),
    [
        (OPEN_NOW | {"standbyId": "s0"}, "failover --reason INC-1", FAILOVER),
        (OPEN_NOW | {"standbyId": "s0"}, "switchover", SWITCHOVER),
        (SWITCHOVER | {"openNow": "s1/INC-1"}, "failover --reason INC-1", FAILOVER),
        (SWITCHOVER | {"openNow": "s1/INC-1"}, "switchover", SWITCHOVER),
    ],
)
def test_a_leftover_open_now_is_cleared(regions, left, verb, expected):
    regions.change(request(left))
    run(f"standby {verb} west --timeout 0", 3)
    assert regions.promote == expected


def test_an_approver_sees_that_a_failover_opens_now(regions, monkeypatch):
    monkeypatch.setattr("sluice.cli.plan_review.is_interactive", lambda: True)
    regions.change(request(OPEN_NOW) | report(phase="AwaitingApproval"))
    printed = run("restore approve west", typed="y\n")
    assert "Open now:" in printed.stderr
    assert "the failover with openNow (plan p1) is approved" in printed.stdout


def test_a_failover_that_ends_as_an_independent_copy_is_no_success(regions):
    result = {"phase": "Abandoned", "message": "north is the primary", "warnings": ["use north"], "standby": None}
    regions.later = [{"status": {"restore": result}}]
    printed = run("standby failover west --reason INC-1 --open-now", 3)
    assert printed.stdout == "west: north is the primary\n"
    assert "warning: use north\nwest is open as an independent copy" in printed.stderr


def test_a_cancellation_that_is_too_late_for_an_independent_copy_does_not_claim_that_the_standby_remains(regions):
    regions.change(request(OPEN_NOW) | report(state="Promoting", promotion="Failover"))
    regions.later = [{"status": {"restore": {"phase": "Abandoned", "message": "north is first", "standby": None}}}]
    assert "too late to cancel, because west has already opened" in run("standby cancel west", 1).stderr


KEPT = "this cluster has kept its copy of orders-0, which is complete until 2027-01-01T09:00:00Z"


def test_a_kept_copy_is_shown_with_its_time_wherever_somebody_decides_on_a_failover(regions):
    regions.change(report(lostOnPrimary=["orders"], switchoverBlockers=["the primary has lost records"]))
    regions.change({"status": {"restore": {"warnings": [KEPT]}}})
    shown = " ".join(run("standby show west", 1).stdout.split())
    assert "Failover: possible, but with an outdated copy of topic orders" in shown
    assert KEPT in shown
    assert "delay 9s, with an outdated copy of topic orders" in " ".join(run("status").stdout.split())
    on_dashboard = summarise_cluster(regions.objects["west"], datetime.now(UTC)).as_json()["standby"]
    assert (on_dashboard["lostOnPrimary"], on_dashboard["warnings"]) == (["orders"], [KEPT])
    printed = run("standby failover west --reason INC-1 --timeout 0", 3).stderr
    assert KEPT in printed.split("requested a failover")[0]


def test_a_failover_is_not_just_possible_while_a_topic_waits_for_a_refill(regions):
    regions.change(report(state="Filling", filling=["clicks"], switchoverBlockers=["clicks is outdated"]))
    assert "Failover:      possible, but with the incomplete topic clicks" in run("standby show west", 1).stdout
