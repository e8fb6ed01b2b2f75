"""Situations that resemble a bad change or a sick leader, but in which Sluice must not roll back or stop a broker.

In all of them, Sluice is allowed to stop a sick leader.
"""

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Final

from harness.canary.case import GROUPS_TOPIC, Case, make_harmless_change, set_sick_leader_policy, start_health_checks
from harness.canary.clients import KEYS, Client, Task, name_for_each_coordinator
from harness.canary.faults import limit_cpu
from harness.canary.trial import NAME, SluiceFailedError, Trial
from harness.chaos.faults import ProcessPaused, Target
from harness.scenarios.kubectl import Body

_INTO_SOAK_SECONDS: Final = 5
"""Early enough that the rest of the soak exceeds the time after which a group counts as silent."""
_UPGRADE_SECONDS: Final = 600
_FAULT_SECONDS: Final = 180
"""Longer than Kafka needs to shrink an ISR, plus the two minutes after which Sluice stops a sick leader."""
_STARVED_CORES: Final = (0.015, 0.01)
"""With the first limit, a broker only just copes with the load. With the second, it hardly responds."""
_LISTENER_IN_USE: Final = "legacy"


def _upgrade(
    trial: Trial, change: Body, description: str, step: Callable[[], None] | None = None, *, pauses: bool = False
) -> None:
    """Apply a change that has to reach all brokers. ``step`` is called during the upgrade."""

    def is_complete() -> bool:
        if trial.is_rolled_back():
            raise SluiceFailedError("the change was rolled back")
        return trial.observer.upgrade.get("phase") == "Complete"

    set_sick_leader_policy(trial, restart=True)
    earlier_reports = len(trial.observer.reports)
    trial.findings.asked_stops += 3
    trial.change(change, description)
    try:
        if step is not None:
            step()
        trial.expect(is_complete, "the upgrade is complete", _UPGRADE_SECONDS)
    finally:
        trial.keep_upgrade_status()
    if not pauses and any(report.reason == "ClientsFailing" for report in trial.observer.reports[earlier_reports:]):
        trial.findings.problems.append("the upgrade paused because of its clients")
    _expect_recovery(trial)


def _upgrade_harmlessly(trial: Trial, in_soak: Callable[[int], None] | None = None) -> None:
    """Apply a setting that affects no client. ``in_soak`` is called with the canary's id."""
    step = partial(act_in_soak, trial, in_soak) if in_soak else None
    _upgrade(trial, make_harmless_change(), "queued.max.requests", step)


def act_in_soak(trial: Trial, act: Callable[[int], None]) -> None:
    """Call ``act`` with the canary's id, early in the canary's soak."""
    canary = trial.wait_until_canary_leads()
    trial.observe(_INTO_SOAK_SECONDS)
    act(canary)
    trial.check_soaking()


def _expect_recovery(trial: Trial) -> None:
    _check_stops(trial)
    trial.expect(trial.is_ready, "the cluster is ready again")
    trial.expect_writes()
    _check_stops(trial)


def _check_stops(trial: Trial) -> None:
    if len(trial.observer.stops) > trial.findings.asked_stops:
        raise SluiceFailedError("a broker was stopped without a request")


def start_producer(trial: Trial) -> Client:
    """Start a producer that writes to all partitions of the case's topic."""
    return trial.start(Task("librdkafka", "produce", ("shop",), trial.topic))[0]


def start_groups(trial: Trial) -> dict[int, Client]:
    """Start a consumer group on each broker, and return the consumers by the ids of their coordinators."""
    groups = name_for_each_coordinator(trial.topic)
    consumers = trial.start(*(Task("librdkafka", "consume", (group,), trial.topic, pause=1) for group in groups))
    trial.arrange(lambda: trial.is_balanced(GROUPS_TOPIC), "the groups have their preferred coordinators")
    return {one.replicas[0]: client for one, client in zip(trial.list_partitions(GROUPS_TOPIC), consumers, strict=True)}


def _end_batch_job(trial: Trial) -> None:
    (job,) = trial.start(Task("Java", "produce", ("import",), trial.topic))

    def end_job() -> None:
        trial.expect(lambda: len(trial.list_changed_pods()) > 1 or trial.is_rolled_back(), "the canary passes")
        job.stop()
        trial.note("the batch job has ended")

    with_step = {"upgrade": {"canary": {"steps": [{"count": 1, "soakSeconds": 60}]}}}
    _upgrade(trial, make_harmless_change() | with_step, "queued.max.requests", end_job)
    trial.cluster.patch({"upgrade": {"canary": None}})


def _kill_consumer(trial: Trial) -> None:
    start_producer(trial)
    consumers = start_groups(trial)

    def kill(canary: int) -> None:
        consumers[canary].kill()
        trial.note(f"the consumer of the group {consumers[canary].task.names[0]} is killed")
        trial.launch(consumers[canary].task)

    _upgrade_harmlessly(trial, kill)


def _send_skewed_bursts(trial: Trial) -> None:
    def start_bursts(broker: int) -> Client:
        keys = (*KEYS, *[KEYS[broker]] * 17)
        task = Task("librdkafka", "produce", (f"bursts-{broker}",), trial.topic, keys=keys, burst=240, pause=40)
        return trial.start(task, steady=False)[0]

    # The active controller is never the canary.
    busy = min(node["id"] for node in trial.observer.body["status"]["nodes"] if not node.get("activeController"))
    bursts = start_bursts(busy)

    def follow_canary() -> None:
        canary = trial.wait_for_canary()
        trial.findings.facts["canary_was_busiest_before"] = canary == busy
        if canary != busy:
            bursts.stop()
            start_bursts(canary)

    _upgrade(trial, make_harmless_change(), "queued.max.requests", follow_canary)


def _remove_listeners(trial: Trial) -> None:
    def without(name: str) -> Body:
        others = [one for one in trial.observer.body["spec"]["listeners"] if one["name"] != name]
        return {"listeners": others, "allowListenerOutage": [name]}

    (old,) = trial.start(Task("Java", "produce", ("shop",), trial.topic, listener=_LISTENER_IN_USE))
    _upgrade(trial, without("tls"), "a listener without clients is removed")

    def accept() -> None:
        def has_reacted() -> bool:
            return trial.is_paused() or trial.is_rolled_back() or len(trial.list_changed_pods()) > 1

        trial.expect(has_reacted, "the upgrade pauses")
        if not trial.is_paused() or len(trial.list_changed_pods()) > 1:
            raise SluiceFailedError("the upgrade didn't pause at the canary, although the listener had a client")
        trial.note(f"the break is accepted: {trial.cluster.space.run('sluice', 'upgrade', 'accept', NAME).strip()}")
        # The client keeps trying until the last broker has closed the listener.
        trial.expect(lambda: len(trial.list_changed_pods()) == 3 or trial.is_rolled_back(), "the upgrade continues")
        old.stop()

    _upgrade(trial, without(_LISTENER_IN_USE), "a listener with a client is removed", accept, pauses=True)


def _make_noise(trial: Trial) -> None:
    start_producer(trial)
    wrong = Task("librdkafka", "produce", ("intern",), trial.topic, user="intern", listener="password")
    trial.start(replace(wrong, settings={"sasl.password": "wrong"}), works=False)
    trial.start(Task("librdkafka", "produce", ("script",), trial.topic, pause=1, lifetime=0.5), steady=False)
    start_health_checks(trial)
    _upgrade_harmlessly(trial)


def _delete_topic_and_rebalance(trial: Trial) -> None:
    doomed = f"{trial.topic}-old"
    trial.create_topic(doomed)
    trial.start(Task("Java", "produce", ("forgotten",), doomed), steady=False)
    start_producer(trial)
    consumers = start_groups(trial)

    def disturb(canary: int) -> None:
        trial.delete_topic(doomed)
        trial.note("a topic is deleted, and its producer keeps trying")
        trial.start(consumers[canary].task)
        trial.note("a second consumer has joined the canary's group")

    _upgrade_harmlessly(trial, disturb)


def _freeze_and_starve(trial: Trial) -> None:
    def observe_fault(name: str) -> None:
        sizes = []

        def note_isr() -> bool:
            sizes.extend(len(partition.isrs) for partition in trial.list_partitions(trial.topic))
            return bool(trial.observer.stops)

        trial.wait(note_isr, _FAULT_SECONDS)
        trial.findings.facts[f"smallest_isr_{name}"] = min(sizes, default=None)

    set_sick_leader_policy(trial, restart=True)
    trial.start(Task("librdkafka", "produce", ("shop",), trial.topic), Task("Java", "produce", ("till",), trial.topic))
    ProcessPaused(Target(trial.cluster, trial.observer.pods[trial.find_pod_name(1)]), _FAULT_SECONDS).inject()
    trial.start_clock("broker 1 is frozen")
    observe_fault("frozen")
    if trial.findings.facts["smallest_isr_frozen"] == 3:
        raise RuntimeError("the frozen broker remained in sync")
    _expect_recovery(trial)
    earlier_outages = len(trial.list_outages())
    for cores in _STARVED_CORES:
        with limit_cpu(trial.observer.pods.values(), cores):
            trial.note(f"each broker is limited to {cores:.1%} of a core")
            observe_fault(f"with_{cores * 1000:.0f}_millicores")
    trial.note("the limits are lifted")
    _expect_recovery(trial)
    if len(trial.list_outages()) == earlier_outages:
        raise RuntimeError("no client noticed that the brokers were starved")


HARMLESS: Final = (
    Case("harmless-1", "A batch job ends before the second soak", _end_batch_job, minutes=6),
    Case("harmless-2", "A consumer that the canary coordinates is killed and replaced during the soak", _kill_consumer),
    Case("harmless-3", "The cluster is idle", _upgrade_harmlessly, minutes=3),
    Case("harmless-4", "Bursts arrive every 40 seconds, with 90 % of the keys on the canary", _send_skewed_bursts),
    Case(
        "harmless-5",
        "A listener without clients is removed, and then a listener with a client",
        _remove_listeners,
        minutes=9,
        listeners=(_LISTENER_IN_USE,),
        own_cluster=True,
    ),
    Case("harmless-6", "A wrong password, TCP health checks, and a connection for each record", _make_noise),
    Case("harmless-7", "A topic is deleted and a group rebalances during the soak", _delete_topic_and_rebalance),
    Case(
        "harmless-8",
        "Without an upgrade, a follower is frozen, and then all brokers are starved of CPU",
        _freeze_and_starve,
        minutes=11,
        own_cluster=True,
    ),
)
