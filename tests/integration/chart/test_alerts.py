"""Prometheus accepts the alert rules, and the alerts fire only when they should."""

import json
import re
from pathlib import Path

import yaml

from tests.support.promtool import RULES, promtool

TESTS = Path(__file__).parent / "rules" / "alerts_test.yaml"
METRIC = re.compile(r"\b(?:sluice|kafka)_\w+")
OTHER_SOURCE = re.compile(r"absent|vector|scalar|ALERTS|sluice:|__name__")
"""With one of these, an expression may have a result although none of its metrics has a series."""


def may_have_result(rule: dict, case: dict) -> bool:
    """False only if the rule reads nothing but metrics for which the test case has no series."""
    given = {series["series"].partition("{")[0] for series in case.get("input_series", ())}
    read = set(METRIC.findall(rule["expr"]))
    words = set(re.findall(r"\w+", rule["expr"]))
    return bool(not read or words & given or OTHER_SOURCE.search(rule["expr"]))


def test_prometheus_accepts_the_alert_rules() -> None:
    promtool("check", "rules", "--lint=all", "--lint-fatal", str(RULES))


def test_alerts_fire_when_they_should_and_at_no_other_time(tmp_path: Path) -> None:
    """promtool evaluates every rule for every minute of a case, so each case gets only the rules that it can affect."""
    tests = yaml.safe_load(TESTS.read_text())
    groups = yaml.safe_load(RULES.read_text())["groups"]
    files = []
    for number, case in enumerate(tests["tests"]):
        affected = [
            group | {"rules": [rule for rule in group["rules"] if may_have_result(rule, case)]} for group in groups
        ]
        rule_file = tmp_path / f"rules-{number}.json"
        rule_file.write_text(json.dumps({"groups": affected}))
        test_file = tmp_path / f"case-{number}.json"
        test_file.write_text(json.dumps(tests | {"rule_files": [str(rule_file)], "tests": [case]}))
        files.append(str(test_file))
    promtool("test", "rules", *files)
