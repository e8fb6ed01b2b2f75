"""Under random faults, every acknowledged record is kept once and in order while clients write, read and replay."""

import os
import secrets
import time

import pytest

from harness.chaos.experiment import Experiment
from harness.chaos.faults import known
from harness.chaos.schedule import is_calm, rounds
from harness.scenarios.cluster import KafkaCluster

SECONDS = 60.0
"""No round of faults begins after that."""

# The operator and the API server are among the victims.
pytestmark = pytest.mark.alone


def test_no_acknowledged_record_is_lost_duplicated_or_reordered_under_random_faults(trio: KafkaCluster) -> None:
    seed = int(os.environ.get("SLUICE_CHAOS_SEED") or secrets.randbelow(10**6))
    print(f"seed {seed}: repeat it with SLUICE_CHAOS_SEED={seed} make e2e E2E=chaos", flush=True)
    kinds = known(trio)
    experiment = Experiment(trio, f"chaos-{seed}", kinds, print, rate=2000)
    begun = time.monotonic()
    for number, round_ in enumerate(rounds(seed, sorted(kinds))):
        experiment.suffer(round_, calm=is_calm(number))
        if time.monotonic() - begun > SECONDS:
            break
    verdict = experiment.judge()
    print(
        f"{experiment.faults.total()} faults, {verdict.acknowledged:,} records acknowledged, {verdict.replays} replays"
    )
    assert list(map(str, verdict.violations)) == []
    assert verdict.failed == []
