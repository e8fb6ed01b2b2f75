"""Canaries that pass or fail a check of the analysis. Each limit is tried above and below its default."""

import re
from dataclasses import replace
from itertools import pairwise
from typing import NamedTuple
from unittest.mock import patch

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.operations.nodes import Behavior
from harness.simulation.subjects.operations.prometheus import ACCESS, PlayedPrometheus
from sluice.observability import promql


class Trial(NamedTuple):
    """Fields of ``upgrade.analysis``, nodes without and with the change, and whether the change is to pass."""

    analysis: dict
    usual: Behavior
    canary: Behavior
    passes: bool


_LOADS = {
    "too busy": Trial({"load": {"minIdlePercent": 40}}, Behavior(busy=0.3), Behavior(busy=0.7), False),
    "busy": Trial({"load": {"minIdlePercent": 2}}, Behavior(busy=0.5), Behavior(busy=0.95), True),
    "too much garbage": Trial({"load": {"maxGcPercent": 8}}, Behavior(0.1, 0.05), Behavior(0.1, 0.14), False),
    "much garbage": Trial({"load": {"maxGcPercent": 40}}, Behavior(0.1, 0.12), Behavior(0.1, 0.3), True),
    "twice as busy": Trial({"load": {"maxPercentOfOthers": 150}}, Behavior(busy=0.35), Behavior(busy=0.7), False),
    "seven times as busy": Trial({"load": {"maxPercentOfOthers": 900}}, Behavior(busy=0.1), Behavior(busy=0.7), True),
    "no metrics": Trial({"load": {"enabled": False}}, Behavior(), Behavior(has_metrics=False), True),
}
_PROBES = {
    "too slow": Trial({"maxLatencyMillis": 200}, Behavior(latency=0.1), Behavior(latency=0.25), False),
    "slow": Trial({"maxLatencyMillis": 3000}, Behavior(latency=0.5), Behavior(latency=1.1), True),
    "twice as slow": Trial({"maxLatencyPercent": 150}, Behavior(latency=0.06), Behavior(latency=0.13), False),
    "six times as slow": Trial({"maxLatencyPercent": 1000}, Behavior(latency=0.02), Behavior(latency=0.15), True),
    "one failure": Trial({"failureLimit": 0}, Behavior(), Behavior(failing_writes=1), False),
    "four failures": Trial({"failureLimit": 4}, Behavior(), Behavior(failing_writes=4), True),
}
_ANSWERS = {
    "too high": ({"max": 0.5}, 1.5, False),
    "too low": ({"min": 100, "max": 1000}, 50, False),
    "good": ({"min": 100}, 150, True),
    "late": ({"min": 100}, 150, True),
}
"""A query's limits, the canary's value, and whether it passes. A late value has no series at first."""
_QUERY = 'sum(rate(shop_orders_total{namespace="{{ namespace }}", broker_pod="{{ pod }}"}[1m]))'
_QUERY_SECONDS = 25
_VERDICT_SECONDS = 150
"""The default soak, and the time for measurements that are still missing then."""


class Canaries(Subject):
    name = "canaries"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster = simulation.cluster
        self._prometheus = PlayedPrometheus(simulation)
        self._put_back = None

    def prepare(self):
        self.simulation.keep(patch.object(promql, "fetch_page", self._prometheus.fetch_page))

    @action(6, always=True, trial=_LOADS)
    def judge_load(self, trial):
        analysis, usual, canary, passes = _LOADS[trial]
        self._cluster.begin_episode()
        self._cluster.nodes.usual = replace(usual)
        self._start({"analysis": analysis}, replace(canary), passes=passes)
        self._require_verdict(passes=passes)
        self._finish(passes=passes)

    @action(4, trial=_PROBES)
    def judge_probe(self, trial):
        analysis, usual, canary, passes = _PROBES[trial]
        self._cluster.begin_episode()
        self._cluster.nodes.usual = replace(usual)
        self.simulation.probe.turn_on()
        # As with a real node, the restart takes so long that the probe notices it.
        self._start({"analysis": analysis}, replace(canary, first_start=12), passes=passes)
        self._require_verdict(passes=passes, jump=6)
        self.simulation.probe.turn_off()
        self._finish(passes=passes)

    @action(1.5, allowed=(1, 2), crashes=(1, 1, 3))
    def judge_crashes(self, allowed, crashes):
        cluster, passes = self._cluster, crashes <= allowed
        cluster.begin_episode()
        node = self._start({"analysis": {"maxRestarts": allowed}}, Behavior(), passes=passes)
        for _ in range(crashes):
            cluster.nodes.crash(node)
        self._require_verdict(passes=passes)
        self._finish(passes=passes)

    @action(1.5, passes=(False, True))
    def judge_slow_start(self, passes):
        deadline, start = (1800, 900) if passes else (120, 400)
        self._cluster.begin_episode()
        self._start({"progressDeadlineSeconds": deadline}, Behavior(first_start=start), passes=passes)
        self._cluster.pass_time(start - 20, until=self._has_verdict, jumps=(start / 3,))
        self._require_verdict(passes=passes)
        self._finish(passes=passes)

    @action(3, answer=_ANSWERS)
    def judge_query(self, answer):
        cluster, prometheus = self._cluster, self._prometheus
        limits, value, passes = _ANSWERS[answer]
        cluster.begin_episode()
        prometheus.issue_credentials()
        prometheus.asked.clear()
        text = _QUERY.replace("{{ namespace }}", CLUSTER.namespace)
        values = {text.replace("{{ pod }}", one.name): value for one in cluster.nodes.processes.values()}
        prometheus.values = {} if answer == "late" else values
        queries = [{"name": "orders a second", "query": _QUERY, **limits}]
        analysis = {"prometheus": {**ACCESS, "intervalSeconds": _QUERY_SECONDS, "queries": queries}}
        self._start({"analysis": analysis}, Behavior(), passes=passes)
        if answer == "late":
            cluster.pass_time(3600, jumps=(30, 1800))
            is_paused = cluster.read_reason() == "UpgradePaused" and not self._has_verdict()
            cluster.require("an upgrade pauses while a query has no answer", is_paused)
            self._require_query_name()
            prometheus.values = values
        self._require_verdict(passes=passes, jump=13)
        if not passes:
            self._require_query_name()
        pauses = [later - earlier for times in prometheus.asked.values() for earlier, later in pairwise(times)]
        cluster.require("a query runs once in each interval", min(pauses, default=0) > _QUERY_SECONDS - 1, pauses)
        self._finish(passes=passes)

    def _require_query_name(self):
        message = self.simulation.get_condition(CLUSTER)["message"]
        self._cluster.require("the condition names the query at fault", re.search(r"\borders a second\b", message))

    def _start(self, upgrade, canary, *, passes):
        """Apply a change; returns the canary when it has a new pod. A change that passes gets no last soak."""
        cluster = self._cluster
        self._put_back = cluster.change_revision(canary)
        cluster.apply(upgrade=upgrade | ({"soakSeconds": 0} if passes else {}))

        def has_new_pod():
            return cluster.restarts and cluster.nodes.find_behavior(cluster.restarts[0].node) is canary

        cluster.expect("a change goes to a canary", has_new_pod)
        return cluster.restarts[0].node

    def _has_verdict(self):
        return len(self._cluster.restarts) > 1 or self._cluster.read_upgrade()["phase"] != "Progressing"

    def _require_verdict(self, *, passes, jump=32):
        cluster = self._cluster
        promise = "a canary passes if it is within the limits of the analysis, and is rolled back otherwise"
        cluster.expect(promise, self._has_verdict, seconds=_VERDICT_SECONDS, jump=jump)
        cluster.require(promise, (cluster.read_upgrade()["phase"] == "Progressing") == passes, f"{passes=}")

    def _finish(self, *, passes):
        cluster = self._cluster
        if passes:
            self.simulation.upgrades.follow(passed=1)
        else:
            promise = "a failed change reaches only the canary, which is rolled back"
            cluster.expect(promise, lambda: cluster.read_reason() == "UpgradeRolledBack", seconds=60)
            cluster.require(promise, len({one.node for one in cluster.restarts}) == 1, cluster.restarts)
            self._put_back()
        cluster.end_episode()
