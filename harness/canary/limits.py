"""Tightened limits, which Sluice tries on one broker. Each limit meets the same clients with two values."""

from functools import partial
from typing import Final, NamedTuple

from harness.canary.case import Case
from harness.canary.clients import Task
from harness.canary.outages import measure_span
from harness.canary.trial import SluiceFailedError, Trial

LONGEST_OUTAGE_SECONDS: Final = 120
_VERDICT_SECONDS: Final = 420


class _Limit(NamedTuple):
    """``producers`` builds the clients' `Task` for a topic. ``stops``: the trial restarts its broker so many times."""

    key: str
    harmful: str
    harmless: str
    producers: partial[Task]
    stops: int = 0


_PRODUCER: Final = partial(Task, "Java", "produce", names=("shop",))
_SIZE: Final = _Limit("message.max.bytes", "20000", "100000", partial(_PRODUCER, size=30_000))
_AGE: Final = _Limit("log.message.timestamp.before.max.ms", "600000", "86400000", partial(_PRODUCER, age=3600))
# The limit also applies to the operator and to the other nodes, each of which needs only a few connections.
_CONNECTIONS: Final = _Limit(
    "max.connections.per.ip",
    "15",
    "100",
    partial(_PRODUCER, names=tuple(f"till{number}" for number in range(25)), pause=1),
    stops=1,
)


def _try(trial: Trial, limit: _Limit, value: str) -> None:
    """Start the clients, tighten the limit, and wait for the end of its trial."""

    def has_ended() -> bool:
        return trial.observer.upgrade.get("phase") in {"Complete", "RolledBack"}

    trial.start(limit.producers(topic=trial.topic))
    trial.findings.asked_stops = limit.stops
    trial.change({"config": {limit.key: value}}, f"{limit.key}={value}")
    try:
        trial.expect(has_ended, "the trial of the limit ends", _VERDICT_SECONDS)
    finally:
        trial.keep_upgrade_status()


def _remove(trial: Trial, limit: _Limit) -> None:
    """Remove the limit, which needs no trial, so that the next case can use the cluster."""
    trial.cluster.patch({"config": {limit.key: None}})
    trial.note("the previous spec is restored")
    trial.cluster.wait_ready()
    if len(trial.observer.stops) > limit.stops:
        raise SluiceFailedError("a broker was stopped, although the trial didn't need that")


def _tighten_harmfully(limit: _Limit, trial: Trial) -> None:
    findings = trial.findings
    _try(trial, limit, limit.harmful)
    if not trial.list_outages():
        findings.not_measured = "no client was refused"
    if not trial.is_rolled_back():
        raise SluiceFailedError("the limit reached all brokers")
    trial.expect_writes()
    trial.expect(lambda: limit.harmful not in trial.read_setting(limit.key), "no broker has the limit", 30)
    elsewhere = trial.list_outages(without_partition=trial.observer.upgrade["broker"])
    findings.facts["outages_on_other_brokers"] = len(elsewhere)
    if elsewhere:
        findings.problems.append("the partitions of another broker refused writes")
    if (seconds := measure_span(trial.list_outages()) or 0) > LONGEST_OUTAGE_SECONDS:
        findings.problems.append(f"the outage lasted {seconds:.0f} s")
    _remove(trial, limit)


def _tighten_harmlessly(limit: _Limit, trial: Trial) -> None:
    _try(trial, limit, limit.harmless)
    if trial.is_rolled_back():
        raise SluiceFailedError("the limit was rolled back")
    if trial.topic not in trial.observer.upgrade.get("clients", ""):
        trial.findings.not_measured = "the producers didn't test the limit"
    trial.expect(lambda: trial.read_setting(limit.key) == {limit.harmless}, "all brokers have the limit", 30)
    trial.expect_writes()
    _remove(trial, limit)


HARMFUL_LIMITS: Final = (
    Case("limit-1", "The size limit is below a Java producer's records", partial(_tighten_harmfully, _SIZE), 3),
    Case("limit-2", "The timestamp limit is below the age of the records", partial(_tighten_harmfully, _AGE), 3),
    Case(
        "limit-3",
        "The limit for an address is below the number of producers",
        partial(_tighten_harmfully, _CONNECTIONS),
    ),
)
HARMLESS_LIMITS: Final = (
    Case("limit-4", "The size limit is lowered, but the records fit", partial(_tighten_harmlessly, _SIZE), 3),
    Case("limit-5", "A timestamp limit is set, but the records are newer", partial(_tighten_harmlessly, _AGE), 3),
    Case(
        "limit-6", "A limit for each address is set, but the producers fit", partial(_tighten_harmlessly, _CONNECTIONS)
    ),
)
