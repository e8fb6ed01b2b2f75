"""Canaries that harm real clients are rolled back. The benchmark ``canary`` runs these cases and many more."""

from pathlib import Path

import pytest

from harness.canary.bad_changes import KEYED_PRODUCER, SICK_CANARY
from harness.canary.case import Case
from harness.canary.limits import HARMFUL_LIMITS
from harness.canary.trial import Findings, Trial, create_cluster
from harness.local_kubernetes.provider import choose
from harness.scenarios.environment import Environment
from harness.scenarios.kubectl import Kubectl

pytestmark = pytest.mark.timeout(1200)  # a minute of samples, a whole soak and two restarts, on a slow computer


def _roll_back(case: Case, space: Kubectl, environment: Environment, folder: Path) -> Findings:
    """Run a case, and check that only the canary was changed and that its clients recovered without a loss."""
    findings = Trial(create_cluster(space, environment.node_address), folder).run(case.play)
    print(*findings.timeline, sep="\n")
    assert findings.problems == []
    assert findings.not_measured is None
    assert findings.rolled_back
    assert len(set(findings.stops)) == 1
    assert findings.outages[-1].end is not None
    assert findings.acknowledged > 100
    assert findings.lost == 0
    return findings


def test_a_change_that_refuses_a_producer_is_rolled_back_at_the_canary(
    space: Kubectl, environment: Environment, tmp_path: Path
) -> None:
    findings = _roll_back(KEYED_PRODUCER, space, environment, tmp_path)
    evidence = " ".join(findings.upgrades[0]["evidence"])
    assert "outside" in evidence.lower(), "the producer's listener"
    assert "orders-" in evidence, "the producer's topic"


def test_a_canary_that_rejects_its_followers_is_rolled_back_without_losing_a_record(
    space: Kubectl, environment: Environment, tmp_path: Path
) -> None:
    if choose().name != "embedded":
        pytest.skip("only the embedded Kubernetes cluster lets a test change the network of a pod")
    _roll_back(SICK_CANARY, space, environment, tmp_path)


def test_a_size_limit_that_refuses_a_producer_is_taken_back_at_one_broker(
    space: Kubectl, environment: Environment, tmp_path: Path
) -> None:
    """The case reports a problem if another broker refuses a write, or if the outage lasts over two minutes."""
    findings = Trial(create_cluster(space, environment.node_address), tmp_path).run(HARMFUL_LIMITS[0].play)
    print(*findings.timeline, sep="\n")
    assert findings.problems == []
    assert findings.not_measured is None
    assert "MESSAGE_TOO_LARGE" in " ".join(findings.upgrades[0]["evidence"])
    assert findings.stops == []
    assert findings.lost == 0
