"""Changes with which a broker starts and passes the probe, but refuses some of the cluster's clients."""

from collections.abc import Callable
from dataclasses import replace
from typing import Final

from harness.canary.case import (
    GROUPS_TOPIC,
    TRANSACTIONS_TOPIC,
    Case,
    make_harmless_change,
    read_harmless_setting,
    set_sick_leader_policy,
)
from harness.canary.clients import Task, name_for_each_coordinator
from harness.canary.faults import reject_followers
from harness.canary.trial import PROGRESS_DEADLINE_SECONDS, SluiceFailedError, Trial
from harness.scenarios import objects
from harness.scenarios.kubectl import Body

LARGE_RECORD: Final = 30_000
REQUEST_LIMIT: Final = ("socket.request.max.bytes", "20000")
_TLS_1_3_ONLY: Final = "-Djdk.tls.server.cipherSuites=TLS_AES_256_GCM_SHA384,TLS_AES_128_GCM_SHA256"
_JOB_SECONDS: Final = 15
"""The lifetime of clients in the cases whose setting Kafka checks only when a client starts."""
_VERDICT_SECONDS: Final = 420
_RELAPSE_SECONDS: Final = 330


def apply_bad_change(
    trial: Trial,
    change: Body,
    undo: Body,
    description: str,
    *,
    pause_is_enough: bool = False,
    harm: Callable[[Trial], None] | None = None,
) -> None:
    """Apply a change that Sluice has to stop at the canary, and restore the spec afterwards.

    ``harm`` is called during the upgrade. If no client was refused, the case counts as not measured, because it doesn't
    show why the change was stopped.
    """
    set_sick_leader_policy(trial, restart=False)
    trial.change(change, description)
    try:
        if harm is not None:
            harm(trial)
        expect_rollback(trial, pause_is_enough=pause_is_enough)
    finally:
        trial.keep_upgrade_status()
        if not trial.list_outages():
            trial.findings.not_measured = "no client was refused"
    restore_spec(trial, undo)


def restore_spec(trial: Trial, undo: Body) -> None:
    """Undo a change that was stopped at the canary, and wait until the cluster and its clients work again."""
    trial.cluster.patch(undo)
    trial.note("the previous spec is restored")
    trial.expect(lambda: trial.is_ready() and trial.is_balanced(trial.topic), "the cluster is ready again")
    trial.expect_writes()
    _check_one_broker_changed(trial)


def apply_bad_setting(trial: Trial, key: str, value: str, *, pause_is_enough: bool = False) -> None:
    """Apply a bad static setting with `apply_bad_change`."""
    change, undo = {"config": {key: value}}, {"config": {key: None}}
    apply_bad_change(trial, change, undo, f"{key}={value}", pause_is_enough=pause_is_enough)


def apply_bad_jvm_option(trial: Trial, option: str) -> None:
    """Apply a bad option for the brokers' JVMs with `apply_bad_change`."""
    pool = objects.pool("nodes", "controller", "broker", replicas=3)
    changed = pool | {"jvm": pool["jvm"] | {"options": [*pool["jvm"]["options"], option]}}
    apply_bad_change(trial, {"nodePools": [changed]}, {"nodePools": [pool]}, option)


def expect_rollback(trial: Trial, *, pause_is_enough: bool = False) -> None:
    """Wait until the canary has been rolled back, or with ``pause_is_enough``, until a pause has proved to last."""

    def is_decided() -> bool:
        _check_one_broker_changed(trial)
        return trial.is_rolled_back()

    if pause_is_enough:
        trial.expect(lambda: is_decided() or trial.is_paused(), "the upgrade pauses", _VERDICT_SECONDS)
        # A pause that ends with the progress deadline would only delay the change.
        if not trial.wait(is_decided, PROGRESS_DEADLINE_SECONDS + 15):
            trial.expect(trial.is_paused, "the upgrade is still paused", 15)
            return
    trial.expect(is_decided, "the rollback starts", _VERDICT_SECONDS)
    trial.expect(lambda: trial.observer.upgrade["phase"] == "RolledBack", "the rollback is complete")
    # The other brokers serve the clients while the canary restarts, so only its return shows that the change is gone.
    trial.wait_until_canary_leads()
    trial.expect_writes()


def _check_one_broker_changed(trial: Trial) -> None:
    if len(trial.list_changed_pods()) > 1:
        raise SluiceFailedError("the change reached a second broker")


def check_coordinators(trial: Trial, topic: str) -> None:
    """Make sure that each broker coordinates one of the clients, because any broker can become the canary."""

    def is_spread() -> bool:
        return trial.is_balanced(topic) and {one.leader for one in trial.list_partitions(topic)} == {0, 1, 2}

    trial.arrange(is_spread, f"each broker leads a partition of {topic}")


def _limit_requests_of_keyed_producer(trial: Trial) -> None:
    trial.start(Task("librdkafka", "produce", ("shop",), trial.topic, size=LARGE_RECORD))
    apply_bad_setting(trial, *REQUEST_LIMIT)


def _limit_requests_of_synchronous_producer(trial: Trial) -> None:
    trial.start(Task("Java", "produce synchronously", ("shop",), trial.topic, size=LARGE_RECORD))
    apply_bad_setting(trial, *REQUEST_LIMIT)


def _limit_requests_of_keyless_producer(trial: Trial) -> None:
    trial.start(Task("Java", "produce", ("shop",), trial.topic, keys=(), size=LARGE_RECORD))
    apply_bad_setting(trial, *REQUEST_LIMIT)


def _disable_tls_1_2(trial: Trial) -> None:
    settings = {"ssl.protocol": "TLSv1.2", "ssl.enabled.protocols": "TLSv1.2"}
    trial.start(Task("Java", "produce", ("shop",), trial.topic, settings=settings))
    apply_bad_jvm_option(trial, _TLS_1_3_ONLY)


def _lower_session_timeout(trial: Trial) -> None:
    trial.start(Task("librdkafka", "produce", ("shop",), trial.topic))
    job = Task("librdkafka", "consume", (), trial.topic, pause=1, lifetime=_JOB_SECONDS)
    trial.start(*(replace(job, names=(group,)) for group in name_for_each_coordinator(trial.topic)))
    check_coordinators(trial, GROUPS_TOPIC)
    apply_bad_setting(trial, "group.max.session.timeout.ms", "30000")


def _disable_consumer_protocol(trial: Trial) -> None:
    trial.start(Task("librdkafka", "produce", ("shop",), trial.topic))
    groups = name_for_each_coordinator(trial.topic)
    trial.start(Task("Java", "consume", groups, trial.topic, pause=1, settings={"group.protocol": "consumer"}))
    check_coordinators(trial, GROUPS_TOPIC)
    apply_bad_setting(trial, "group.coordinator.rebalance.protocols", "classic")


def _lower_transaction_timeout(trial: Trial) -> None:
    ids = name_for_each_coordinator(trial.topic)
    trial.start(Task("Java", "transact", ids, trial.topic, pause=0.5, lifetime=_JOB_SECONDS))
    check_coordinators(trial, TRANSACTIONS_TOPIC)
    apply_bad_setting(trial, "transaction.max.timeout.ms", "30000")


def _limit_requests_on_shared_topic(trial: Trial) -> None:
    large = Task("librdkafka", "produce", ("shop",), trial.topic, size=LARGE_RECORD)
    trial.start(large, Task("Java", "produce", ("till",), trial.topic))
    apply_bad_setting(trial, *REQUEST_LIMIT, pause_is_enough=True)


def _make_sick(trial: Trial, broker: int) -> None:
    pods = dict(trial.observer.pods)
    reject_followers(pods.pop(trial.find_pod_name(broker)), pods.values())
    trial.start_clock(f"broker {broker} rejects its followers")


def _start_both_producers(trial: Trial) -> None:
    trial.start(Task("librdkafka", "produce", ("shop",), trial.topic), Task("Java", "produce", ("till",), trial.topic))


def _make_canary_sick(trial: Trial) -> None:
    def harm(_: Trial) -> None:
        _make_sick(trial, trial.wait_until_canary_leads())
        trial.check_soaking()

    _start_both_producers(trial)
    apply_bad_change(trial, make_harmless_change(), read_harmless_setting(trial), "queued.max.requests", harm=harm)


def _make_leader_sick_for_good(trial: Trial) -> None:
    set_sick_leader_policy(trial, restart=True)
    _start_both_producers(trial)
    observer, broker = trial.observer, 0
    name, sick_pods = trial.find_pod_name(broker), set()

    def has_stopped(times: int) -> bool:
        """Count the stops, and apply the fault to each new pod of the broker."""
        pod = observer.pods.get(name)
        if pod is not None and pod["status"]["phase"] == "Running" and pod["metadata"]["uid"] not in sick_pods:
            sick_pods.add(pod["metadata"]["uid"])
            _make_sick(trial, broker)
        return len(observer.stops) >= times

    trial.expect(lambda: has_stopped(1), "the sick leader is stopped")
    if not any(report.reason == "SickLeader" and not report.ready for report in observer.reports):
        trial.findings.problems.append("the Ready condition didn't report the sick leader before it was stopped")
    # Without a relapse, the broker never became a leader again, and the clients have no reason to complain.
    trial.wait(lambda: has_stopped(2), _RELAPSE_SECONDS)
    if trial.wait(lambda: has_stopped(3), 60) or {stop.pod for stop in observer.stops} != {name}:
        raise SluiceFailedError("Sluice stopped another broker, or the sick broker more than twice")
    trial.expect_writes()
    trial.findings.facts["kept_stopped"] = name not in observer.pods
    if not trial.list_outages():
        trial.findings.not_measured = "no client was refused"


KEYED_PRODUCER: Final = Case(
    "bad-1", "A request limit refuses a librdkafka producer with keys", _limit_requests_of_keyed_producer
)
SICK_CANARY: Final = Case("bad-9", "The canary rejects its followers", _make_canary_sick)
BAD_CHANGES: Final = (
    KEYED_PRODUCER,
    Case("bad-2", "A request limit refuses a synchronous Java producer", _limit_requests_of_synchronous_producer),
    Case("bad-3", "A request limit refuses a Java producer without keys", _limit_requests_of_keyless_producer),
    Case("bad-4", "A JVM option disables TLS 1.2, which a Java producer needs", _disable_tls_1_2),
    Case("bad-5", "The longest session timeout is below that of librdkafka consumers", _lower_session_timeout),
    Case("bad-6", "The group protocol that Java consumers use is switched off", _disable_consumer_protocol),
    Case("bad-7", "The longest transaction timeout is below that of Java producers", _lower_transaction_timeout),
    Case("bad-8", "A request limit refuses one of a topic's two producers", _limit_requests_on_shared_topic, minutes=6),
    SICK_CANARY,
)
SICK_LEADER: Final = Case(
    "bad-10",
    "Without an upgrade, a leader rejects its followers, also after a restart",
    _make_leader_sick_for_good,
    minutes=9,
    own_cluster=True,
)
