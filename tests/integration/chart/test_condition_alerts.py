"""Every condition that reports a problem raises an alert, or is listed here with the reason why it doesn't.

The kinds, conditions and reasons come from the source. Prometheus runs the chart's rules on one object for each
combination, which stays in that state for days.
"""

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import yaml

import sluice
from sluice.api.base import ConditionType
from sluice.api.objects import KINDS
from sluice.api.reasons import Reason
from sluice.engine.runtime.conditions import is_failing
from tests.support.promtool import RULES, promtool


class State(NamedTuple):
    """A condition of an object. In the lists below, each field is a regular expression."""

    kind: str
    type: str
    status: str
    reason: str = ".*"

    def covers(self, state: State) -> bool:
        return all(re.fullmatch(pattern, value) for pattern, value in zip(self, state, strict=True))


CHECKED = "Topic|ConsumerGroup|Archive"
NOT_A_PROBLEM = {
    State(
        "MessagingCluster|Topic|User|ConsumerGroup|Archive|RetentionHold|DeletedTopic", "Ready", "False", "Standby"
    ): ("The objects of a standby wait for its promotion, and the standby has alerts of its own."),
    State("ReplayJob", "Ready", "False", "Suspended|Paused|Cancelled|Revoked"): "Somebody asked for this.",
    State("ReplayJob", "Ready", "False", "Holding"): "The replay waits for a group, as its spec.pace.holdWhile asks.",
    State("ConsumerGroup", "Backpressure", "True"): (
        "Backpressure is working. The lag or the disk that causes it has its own alert."
    ),
    State("User", "Slowed", "True", "Lagging|DiskFilling"): "Backpressure is working.",
    State("User", "ClientsRestarted", "False", "Rolling|WaitingForWindow"): "The restarts proceed as the spec asks.",
    State("ConsumerGroup", "DeletedWithObject", "False"): "It announces that a deletion would keep the group.",
    State("ConsumerGroup", "SnapshotsTaken", "False|Unknown", "ReadOnly|Paused"): "The user has stopped all writes.",
    State("Topic", "SchemaReady", "False", "ReadOnly"): "The user has stopped all writes.",
    State("Topic", "SchemaReady", "False", "SchemaUnversioned"): "The schema is in use, and this is advice about it.",
    State(CHECKED, ".*", "Unknown", "ReadOnly"): "The user has ruled out the writes that the check needs.",
    State(CHECKED, ".*", "Unknown", "Progressing"): "The check is running.",
    State(CHECKED, ".*", "Unknown", "NoEvidence|UnknownPartitioner|PartitionsAdded"): (
        "The topic has no records from which Sluice could draw a conclusion."
    ),
    State("MessagingCluster", "BootstrapServicesReady", "False", "ConfirmationRequired"): (
        "The name is listed in advance of a move, as the manual recommends."
    ),
    State("MessagingCluster", "TenantsListed", "False|Unknown"): "It is advice about the spec, which doctor repeats.",
    State("Archive", "WithoutGaps", "False", "RecordsMissedEarlier"): "The gap raised an alert when it was new.",
    State("MessagingCluster", "QuorumSpread|PartitionsSpread", "Unknown"): (
        "The operator may have been installed without the permission to read the zones of Kubernetes nodes."
    ),
}
REPORTED_IN_ANOTHER_WAY = {
    State("ReplayJob", "Ready", "False", "Running"): "SluiceReplayStuck reads the replay's progress.",
    State("ConsumerGroup", "WithinErrorBudget", "False", "BudgetBurning"): (
        "SluiceConsumerGroupBudgetBurns and SluiceConsumerGroupBudgetBurnsFast read the burn rates."
    ),
    State(
        "ConsumerGroup", "DeadLettersKept", "False"
    ): "It is about a setting. A loss fires SluiceConsumerGroupLostRecords.",
    State("ConsumerGroup", "DeadLettersKept", "Unknown"): "As for False.",
    State("ConsumerGroup", "ShareSettingsApplied", "False"): "The group isn't ready: SluiceObjectNotReady.",
    State("Topic", "Archived", "False"): "SluiceArchiveIncomplete fires for the Archive that leaves the topic out.",
    State("Archive", "Stuck", "True"): "The Archive's Ready condition has the same reason: SluiceArchiveBehind.",
    State("Archive", "ErasuresComplete", "False", "Progressing"): "The Erasure isn't ready: SluiceObjectNotReady.",
    State("MessagingCluster", "PartitionsSpread", "False"): "SluicePartitionsOnTooFewRacks reads their number.",
    State("MessagingCluster", "VolumesCanGrow", "Unknown"): "SluiceDiskNotMeasured reads which disks are measured.",
    State("MessagingCluster", "LogLevelsApplied|OpenListenersSupported|BootstrapServicesReady", "Unknown"): (
        "Nodes don't respond, or the cluster isn't ready: SluiceBrokerDown and SluiceObjectNotReady."
    ),
}
NEVER_WRITTEN = {
    State("MessagingCluster", "LogLevelsApplied|OpenListenersSupported", "False", "ConfirmationRequired"): (
        "These settings need no confirmation."
    ),
    State("User", "Slowed|ClientsRestarted", "Unknown"): "The operator knows what it has done to a User.",
    State("Archive", "WithoutGaps|Verified", "False", "Progressing"): "These checks are Unknown until they finish.",
    State("Archive", "AllTopicsArchived|Verified", "False|Unknown", "RecordsMissedEarlier"): "WithoutGaps has this.",
    State(
        "Topic|User|ConsumerGroup|Archive|RetentionHold|DeletedTopic|Erasure",
        "Ready",
        "False",
        "Rolling|RollBlocked|Upgrad.*|ClientsFailing|SickLeader",
    ): ("Only a MessagingCluster restarts nodes."),
}
WITHOUT_ALERT = NOT_A_PROBLEM | REPORTED_IN_ANOTHER_WAY | NEVER_WRITTEN

PROBLEMS_DESPITE_STATUS = [
    State("ConsumerGroup", "Backpressure", "False", "CannotSlow"),
    State("Topic", "KeptUntilConsumed", "True", "UnconsumedAtRisk"),
]
"""Conditions whose status is the healthy one, and whose reason reports a problem."""
PART_OF_READY = {"Reconciling", "Stalled", "Planned", "Suspended", "Complete", "Failed"}
"""Conditions that repeat the reason of Ready, or record a step of a replay.

A ready cluster is also Reconciling while it moves replicas, whose progress SluiceMovesStuck reads.
"""
KIND_OF_SUBJECT = {
    "archive": "Archive",
    "cluster": "MessagingCluster",
    "erasure": "Erasure",
    "group": "ConsumerGroup",
    "hold": "RetentionHold",
    "replay": "ReplayJob",
    "topic": "Topic",
    "user": "User",
    "window": "DeletedTopic",
}
OBJECT_RULES = [
    rule
    for group in yaml.safe_load(RULES.read_text())["groups"]
    for rule in group["rules"]
    if "sluice_object_" in rule["expr"]
]


def is_exported(type_: str, status: str, reason: str = "Any") -> bool:
    return is_failing({"type": type_, "status": status, "reason": reason})


def list_conditions() -> set[tuple[str, str]]:
    """Each kind with the types of condition that its reconciler or its decisions mention, apart from Ready."""
    package = Path(sluice.__file__).parent
    found = set()
    for subject, kind in KIND_OF_SUBJECT.items():
        files = [file for layer in ("engine", "plan") for file in (package / layer / subject).rglob("*.py")]
        names = {name for file in files for name in re.findall(r"ConditionType\.([A-Z_]+)", file.read_text())}
        found |= {(kind, ConditionType[name].value) for name in names}
    return {(kind, type_) for kind, type_ in found if type_ not in {"Ready", *PART_OF_READY}}


def can_select(selector: str, kind: str, type_: str) -> bool:
    """False if a selector of a rule asks for another kind or another type of condition."""
    if selector.startswith("sluice_object_ready") != (type_ == "Ready"):
        return False
    labels = {"kind": kind, "type": type_}
    wanted = re.findall(r'(kind|type)=~?"(.*?)"', selector)
    return all(re.fullmatch(pattern, labels[label]) for label, pattern in wanted)


def list_distinct_reasons(kind: str, type_: str) -> list[str]:
    """One of each set of reasons that neither a rule nor a list distinguishes, because promtool takes few series."""
    selectors = [one for rule in OBJECT_RULES for one in re.findall(r"sluice_object_\w+\{[^}]*", rule["expr"])]
    selected = " ".join(selector for selector in selectors if can_select(selector, kind, type_))
    patterns = set(re.findall(r'reason[=!~]+"(.*?)"', selected))
    patterns |= {one.reason for one in WITHOUT_ALERT if re.fullmatch(one.kind, kind) and re.fullmatch(one.type, type_)}
    # The operator exports no other condition than Ready with the reason Standby.
    reasons = [reason.value for reason in Reason if reason is not Reason.STANDBY or type_ == "Ready"]
    by_matches = {frozenset(one for one in patterns if re.fullmatch(one, reason)): reason for reason in reasons}
    return sorted(by_matches.values())


def list_problems() -> Iterator[State]:
    yield from PROBLEMS_DESPITE_STATUS
    for kind in KINDS:
        yield from (State(kind, "Ready", "False", reason) for reason in list_distinct_reasons(kind, "Ready"))
    for kind, type_ in sorted(list_conditions()):
        statuses = [status for status in ("True", "False", "Unknown") if is_exported(type_, status)]
        for reason in list_distinct_reasons(kind, type_):
            yield from (State(kind, type_, status, reason) for status in statuses)


def make_series(state: State) -> Iterator[dict[str, str]]:
    """The series of an object in this state. Its namespace names the state, because every alert has that label."""
    labels = f'kind="{state.kind}",namespace="{"/".join(state)}",name="it"'
    if state.type == "Ready":
        yield {"series": f'sluice_object_ready{{{labels},reason="{state.reason}"}}', "values": "0x600"}
        return
    condition = f'type="{state.type}",status="{state.status}",reason="{state.reason}"'
    yield {"series": f'sluice_object_ready{{{labels},reason="Ready"}}', "values": "1x600"}
    yield {"series": f"sluice_object_condition_failing{{{labels},{condition}}}", "values": "1x600"}


def test_the_search_finds_every_type_of_condition_and_every_reason_that_is_a_problem_despite_its_status() -> None:
    assert set(KIND_OF_SUBJECT.values()) == set(KINDS)
    assert {type_ for _, type_ in list_conditions()} | {"Ready", *PART_OF_READY} == set(ConditionType)
    despite_status = {reason for reason in Reason if is_exported("Verified", "True", reason)}
    assert despite_status == {state.reason for state in PROBLEMS_DESPITE_STATUS}


def test_each_problem_raises_an_alert_or_is_listed_and_each_entry_of_the_lists_is_needed(tmp_path: Path) -> None:
    series = []
    for state in list_problems():
        series += make_series(state)
        for entry in WITHOUT_ALERT:
            if entry.covers(state):
                labels = f'namespace="{"/".join(state)}",entry="{"/".join(entry)}"'
                series.append({"series": f"listed{{{labels}}}", "values": "1x600"})
    alerts = 'max_over_time(ALERTS{alertstate="firing"}[50h])'
    silent = f"count by (namespace) (sluice_object_ready) unless on (namespace) {alerts}"
    unlisted = f"{silent} unless on (namespace) listed"
    needless = f"count by (entry) (listed) unless on (entry) (listed and on (namespace) ({silent}))"
    checks = [{"expr": expr, "eval_time": "50h", "exp_samples": []} for expr in (unlisted, needless)]

    rules = tmp_path / "rules.json"
    rules.write_text(json.dumps({"groups": [{"name": "objects", "rules": OBJECT_RULES}]}))
    case = {"interval": "5m", "input_series": series, "promql_expr_test": checks}
    tests = tmp_path / "tests.json"
    tests.write_text(json.dumps({"rule_files": [str(rules)], "evaluation_interval": "1h", "tests": [case]}))
    promtool("test", "rules", str(tests))
