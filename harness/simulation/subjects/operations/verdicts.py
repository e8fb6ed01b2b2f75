"""Canaries that the cluster's clients pass, pause or fail. The rates of refusals are about those of real clients."""

import math
import re
from typing import NamedTuple

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.operations.clients import CONSUMERS, MEMBERS, PAYMENTS, PRODUCERS, Refusal
from harness.simulation.subjects.operations.cluster import NO_SOAKS, PROMPTLY, SAMPLE_INTERVAL, SAMPLING
from harness.simulation.subjects.operations.metrics_page import CLOSED, FAILED_LOGIN, OVER_LIMIT, Sign
from harness.simulation.subjects.operations.nodes import Behavior

PASSED, PAUSED, ROLLED_BACK = "passed", "paused", "rolled back"
DEATHS = (None, None, None, None, "3 writes", "8 writes", "14 writes", "25s", "75s", "100s", "120s", "170s")
"""When the operator dies: after so many writes of an episode, or so long after the change."""
_SOAKS = (60, 60, 60, 150)
_DEADLINE = 240
_EITHER = (False, True)
_MANY_TOPICS = 120
_FEWEST_SAMPLED_SECONDS = 3 * SAMPLE_INTERVAL
"""A refusal has to show in each third of a soak, so a shorter soak takes this long to fail."""


class BadChange(NamedTuple):
    """A refusal, the patterns that the message about it must contain, and whether the producer stalls.

    ``noise`` has the signs that all brokers count with any revision.
    """

    refusal: Refusal
    words: tuple = ()
    stalls: bool = False
    noise: tuple = ()


def _refuse_with(code, request, stops=None, per_second=0.3):
    return BadChange(
        Refusal(Sign(code, per_second, request), stops), (code, PAYMENTS) if stops == PRODUCERS else (code,)
    )


_LISTENER, _GROUP = "(?i)listener.*tls|tls.*listener", r"billing-\d"
FATAL = {
    "request limit": BadChange(Refusal(Sign(CLOSED, 5), PRODUCERS), (_LISTENER, PAYMENTS)),
    "request limit, synchronous": BadChange(Refusal(Sign(CLOSED, 2), PRODUCERS), (_LISTENER, PAYMENTS), stalls=True),
    "old TLS": BadChange(Refusal(Sign(FAILED_LOGIN, 2.5), PRODUCERS), (_LISTENER, PAYMENTS)),
    "consumers' mechanism": BadChange(Refusal(Sign(FAILED_LOGIN, 3), CONSUMERS), (_LISTENER, _GROUP)),
    "one group's mechanism": BadChange(Refusal(Sign(FAILED_LOGIN, 1), MEMBERS), (_LISTENER, _GROUP)),
    "connection limit": BadChange(Refusal(Sign(OVER_LIMIT, 7), PRODUCERS), (_LISTENER, PAYMENTS)),
    "authorizer": _refuse_with("TOPIC_AUTHORIZATION_FAILED", "Produce", PRODUCERS, 6),
    "record size": _refuse_with("MESSAGE_TOO_LARGE", "Produce", PRODUCERS, 10),
    "record size, shared topic": _refuse_with("MESSAGE_TOO_LARGE", "Produce", per_second=10),
    "session limit": _refuse_with("INVALID_SESSION_TIMEOUT", "JoinGroup"),
    "group protocol": _refuse_with("UNSUPPORTED_VERSION", "ConsumerGroupHeartbeat", MEMBERS),
    "transaction limit": _refuse_with("INVALID_TRANSACTION_TIMEOUT", "InitProducerId", per_second=0.13),
    "timestamps": _refuse_with("INVALID_TIMESTAMP", "Produce", per_second=2),
    "validation": _refuse_with("INVALID_RECORD", "Produce", per_second=2),
}
"""A refusal with a silence, or with an error code that only a broker's change explains."""
DOUBTFUL = {
    "closed connections": BadChange(Refusal(Sign(CLOSED, 5)), (_LISTENER,)),
    "connections over the limit": BadChange(Refusal(Sign(OVER_LIMIT, 7)), (_LISTENER,)),
    "denied requests": _refuse_with("TOPIC_AUTHORIZATION_FAILED", "Produce", per_second=6),
    "failed logins": BadChange(Refusal(Sign(FAILED_LOGIN, 2.5)), (_LISTENER,)),
    "silent partition": BadChange(Refusal(None, PRODUCERS), (PAYMENTS,)),
    "unread partition": BadChange(Refusal(None, CONSUMERS), (_GROUP,)),
    "blocked connections": BadChange(Refusal(None, PRODUCERS), (PAYMENTS,), stalls=True),
    "behind health checks": BadChange(
        Refusal(Sign(CLOSED, 2), PRODUCERS), (PAYMENTS,), stalls=True, noise=(Sign(CLOSED, 3),)
    ),
    "silent group": BadChange(Refusal(None, MEMBERS), (_GROUP,)),
}
"""A refusal alone, or a silence alone."""
_OF_PRODUCERS = [name for name, change in FATAL.items() if change.refusal.stops == PRODUCERS]
_WITH_DEADLINE = ("failed logins", *(name for name, change in DOUBTFUL.items() if change.refusal.stops))
_RESTART_ERRORS = {
    "UNKNOWN_LEADER_EPOCH": "Fetch",
    "FENCED_LEADER_EPOCH": "Fetch",
    "FETCH_SESSION_ID_NOT_FOUND": "Fetch",
    "MEMBER_ID_REQUIRED": "JoinGroup",
    "NOT_COORDINATOR": "Heartbeat",
    "NOT_LEADER_OR_FOLLOWER": "Produce",
}
_FAINT_NOISE = (Sign(CLOSED, 0.2), Sign(FAILED_LOGIN, 0.1))
"""Health checks, and a forgotten client."""
_LOUD_NOISE = (Sign(CLOSED, 6), Sign(FAILED_LOGIN, 2), Sign("MESSAGE_TOO_LARGE", 1, "Produce"))
"""A client that connects for each record, a wrong password, and records that were always too large."""
HARMLESS = (
    "nothing",
    "job ends",
    "consumer is killed",
    "group rebalances",
    "topic is deleted",
    "noise starts everywhere",
    "errors of a restart",
    "brief refusal",
    "replicas reconnect",
)
_ENDS_OF_CLIENTS = ("job ends", "consumer is killed")
"""These events are harmless only after the canary's soak, in which nothing tells them from a refusal."""
BACKGROUNDS = ("steady", "steady", "faint noise", "loud noise", "loud noise on one broker", "bursts")
_OLD_LISTENERS = [{"name": "tls", "port": 9093}, {"name": "old", "port": 9094}]


class Verdicts(Subject):
    """Its acts are epilogues, because the histories in ``drawn.tsv`` rely on the other acts of their seeds."""

    name = "verdicts"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster, self._clients = simulation.cluster, simulation.clients
        self._put_back = self._death = None
        self._soak = self._since = 0

    # Rollbacks

    @action(
        6,
        is_epilogue=True,
        change=FATAL,
        soak=_SOAKS,
        is_noisy=_EITHER,
        one_pool=(False, False, True),
        catch_up=(0, 0, 200),
        death=DEATHS,
    )
    def refuse_clients(self, change, soak=60, is_noisy=False, one_pool=False, catch_up=0, death=None):
        """With ``one_pool``, the canary is the only node that changes, so that its soak is the last one too."""
        self.begin_episode(death, brokers=1 if one_pool else None, stalls=FATAL[change].stalls)
        self._clients.noise = [(sign, None) for sign in _FAINT_NOISE if is_noisy]
        behavior = Behavior(refusal=FATAL[change].refusal, catch_up=catch_up)
        self.start(behavior, soak, pools=("brokers",) if one_pool else ("nodes", "brokers"), soakSeconds=soak)
        self.require_verdict(ROLLED_BACK)
        self._require_words(FATAL[change].words)
        self.finish_rollback()

    @action(1, is_epilogue=True, death=DEATHS)
    def refuse_by_dynamic_setting(self, death=None):
        """An untried limit spares open connections, so it strikes when an innocent change restarts a broker."""
        cluster = self._cluster
        self.begin_episode(death)
        cluster.apply(config={"max.connections.per.ip": "5"}, upgrade=NO_SOAKS)
        cluster.pass_time(600, jumps=(6, 600))
        cluster.require("a setting that Kafka changes while it runs restarts no node", not cluster.restarts)
        self.start(Behavior(refusal=FATAL["connection limit"].refusal))
        self.require_verdict(ROLLED_BACK)
        self._require_words([r"max\.connections\.per\.ip"])
        self.finish_rollback()

    @action(1.5, is_epilogue=True, moment=("step", "last soak"), death=DEATHS)
    def refuse_later(self, moment, death=None):
        """The refusal begins after the canary has passed: while unchanged brokers exist, or when none is left."""
        cluster, behavior = self._cluster, Behavior()
        self.begin_episode(death)
        steps = [{"count": 1, "soakSeconds": 60}] if moment == "step" else []
        self.start(behavior, steps=steps, soakSeconds=60)
        self.require_verdict(PASSED)
        upgraded = 2 if steps else len(cluster.nodes.processes)
        cluster.expect("an upgrade goes on as soon as no soak is left", lambda: len(cluster.restarts) == upgraded, 90)
        behavior.refusal = FATAL["record size"].refusal
        if steps:
            promise = "clients are asked in each soak while unchanged brokers exist"
            self._watch(promise, lambda: cluster.read_upgrade()["phase"] != "Progressing", self._patience + PROMPTLY)
            self.finish_rollback(changed=2)
        else:
            promise = "clients judge no soak without unchanged brokers"
            self._watch(promise, lambda: cluster.read_upgrade()["phase"] == "Complete", self._patience + PROMPTLY)
            self.finish_upgrade(may_have_paused=False)

    @action(2, is_epilogue=True, change=(None, None, None, *_OF_PRODUCERS), soak=(1, 10, 20))
    def soak_briefly(self, change, soak):
        """The soak has time for only a few samples. Groups may commit nothing for longer, so only producers fail."""
        self.begin_episode()
        self.start(Behavior(refusal=FATAL[change].refusal if change else None), soak)
        self.require_verdict(ROLLED_BACK if change else PASSED, "even the shortest soak ends in the right verdict")
        if change:
            self.finish_rollback()
        else:
            self.finish_upgrade(may_have_paused=False)

    @action(1, is_epilogue=True, change=_OF_PRODUCERS, has_grown=_EITHER)
    def refuse_among_many_topics(self, change, has_grown):
        """There are more topics than Sluice samples. A cluster that ``has_grown`` has got brokers without clients."""
        cluster, size = self._cluster, self._cluster.pools["brokers"]["replicas"]
        self.begin_episode()
        self._clients.add_idle_topics(_MANY_TOPICS)
        if has_grown:
            cluster.begin_episode(brokers=size + 2)
        self.start(Behavior(refusal=FATAL[change].refusal))
        self.require_verdict(ROLLED_BACK, "the busy topics of a large cluster judge its canary")
        self._require_words(FATAL[change].words)
        self.finish_rollback()

    # Pauses

    @action(
        2.5,
        is_epilogue=True,
        change=("silent partition", "silent partition", "old TLS", "request limit"),
        soak=(60, 300),
        patience=(90, 130),
        death=(None, None, "170s"),
    )
    def give_up_in_pause(self, change, soak, patience, death=None):
        """The refused producer exits. Brokers then count no refusal, and its whole topic is as silent as a job's."""
        cluster = self._cluster
        self.begin_episode(death, patience=patience)
        self.start(Behavior(refusal=(DOUBTFUL | FATAL)[change].refusal), soak)
        promise = "a pause doesn't end because the outage has grown, or because a refused client has given up"
        self._watch(promise, lambda: self.read_verdict() in (PASSED, ROLLED_BACK), self._patience + _DEADLINE + 60)
        cluster.require(promise, self.read_verdict() == ROLLED_BACK)
        self._require_words([PAYMENTS])
        self.finish_rollback()

    @action(
        2.5,
        is_epilogue=True,
        fault=("errors", "no response"),
        since=("change", "soak"),
        change=(None, None, "record size", "session limit"),
    )
    def hide_offsets(self, fault, since, change):
        """Brokers don't report offsets to Sluice. Their counters can still be read."""
        cluster = self._cluster
        self.begin_episode()
        if since == "change":
            self._hide_offsets(fault)
        self.start(Behavior(refusal=FATAL[change].refusal if change else None))
        self._hide_offsets(fault)
        if change:
            self.require_verdict(ROLLED_BACK, "the counters judge a canary even if offsets can't be read")
        elif since == "change":
            self.require_verdict(PASSED)
            report = cluster.read_upgrade()["clients"]
            cluster.require("a check without offsets is reported as such", "only the counters" in report, report)
        else:
            self._require_lasting_pause("a soak waits for offsets that it could read before", self._patience)
            self._require_words(["offsets can't be read"])
        self._show_offsets()
        if change:
            self.finish_rollback()
        else:
            self._require_going_on("a soak ends when the offsets can be read again")
            self.finish_upgrade(may_have_paused=False)

    def _hide_offsets(self, fault):
        if fault == "errors":
            self.simulation.kafka.refuses["ListOffsets"] = "UNKNOWN_SERVER_ERROR"
        else:
            self.simulation.kafka.delayed_apis.add("OffsetFetch")

    def _show_offsets(self):
        self.simulation.kafka.refuses.pop("ListOffsets", None)
        self.simulation.kafka.delayed_apis.clear()

    @action(5, is_epilogue=True, change=DOUBTFUL, ending=("recovery", "deadline", "deadline", "switch"), death=DEATHS)
    def pause_for_clients(self, change, ending, death=None):
        cluster, behavior = self._cluster, Behavior(refusal=DOUBTFUL[change].refusal)
        self._begin_doubtful_episode(change, death)
        self.start(behavior)
        self.require_verdict(PAUSED)
        self._require_words(DOUBTFUL[change].words)
        if ending == "deadline" and self._outlast_deadline(is_fatal=change in _WITH_DEADLINE):
            return
        if ending == "switch":
            cluster.apply(upgrade=cluster.fields["upgrade"] | {"analysis": {"clients": {"enabled": False}}})
        else:
            cluster.follow_time()
            behavior.refusal = None
        self._require_going_on("a pause ends with its cause, or when the check is switched off")
        self.finish_upgrade()

    def _begin_doubtful_episode(self, change, death=None):
        self.begin_episode(death, stalls=DOUBTFUL[change].stalls)
        self._clients.noise = [(sign, None) for sign in DOUBTFUL[change].noise]

    def _outlast_deadline(self, *, is_fatal):
        """Returns whether the upgrade was rolled back. The deadline may count from the first refusal, or the pause."""
        cluster, paused = self._cluster, self.simulation.now
        promise = "a pause ends in a rollback after progressDeadlineSeconds, and only for failed logins or a silence"
        earliest = cluster.restarts[0].leads + _DEADLINE - 3 - paused
        self._require_lasting_pause(promise, earliest if is_fatal else 2 * _DEADLINE)
        if is_fatal:
            seconds = paused + _DEADLINE + self._patience - self._soak - self.simulation.now
            self._watch(promise, lambda: self.read_verdict() == ROLLED_BACK, seconds)
            self.finish_rollback()
        return is_fatal

    @action(3, is_epilogue=True, change=DOUBTFUL, edit=("revert", "correction", "unrelated"))
    def edit_paused_upgrade(self, change, edit):
        """After an unrelated edit, the canary's refusals are older than the latest change, and still its fault."""
        cluster, refusal = self._cluster, DOUBTFUL[change].refusal
        self._begin_doubtful_episode(change)
        canary = self.start(Behavior(refusal=refusal))
        self.require_verdict(PAUSED)
        put_back = self._put_back
        cluster.restarts.clear()
        if edit == "revert":
            put_back()
            cluster.expect("no sampling delays a rollback", lambda: cluster.nodes.find_behavior(canary).refusal is None)
            self._end_episode(is_rolled_back=False)
        elif edit == "correction":
            self.start(Behavior())
            self._require_going_on("a corrected change isn't blamed for the refusals of the change before")
            self.finish_upgrade()
        else:
            self.start(Behavior(refusal=refusal))
            self._put_back = put_back
            cluster.pass_time(self._patience, until=lambda: self.read_verdict() == PASSED, jumps=(SAMPLE_INTERVAL,))
            cluster.require("a second change doesn't hide the refusals of the first", self.read_verdict() != PASSED)
            self._end_episode(is_rolled_back=True)

    @action(3, is_epilogue=True, change=("failed logins", "request limit"), sequel=("nothing", "load", "upgrade"))
    def accept_break(self, change, sequel):
        """A person accepts a pause or a rollback. Then the canary is overloaded, or the next change breaks more."""
        cluster, bad = self._cluster, (DOUBTFUL | FATAL)[change]
        behavior = Behavior(refusal=bad.refusal)
        self.begin_episode()
        self.start(behavior, steps=[{"count": 1, "soakSeconds": 60}])
        self.require_verdict(ROLLED_BACK if change in FATAL else PAUSED)
        if change in FATAL:
            self._await_rollback()
            cluster.restarts.clear()
        behavior.busy = 0.99 if sequel == "load" else behavior.busy
        self._accept()
        promise = "an accepted break stops the upgrade no more, but the other checks still do"
        if sequel == "load":
            self._watch(promise, lambda: cluster.read_reason() == "UpgradeRolledBack", 400)
            self._require_words(["busy"])
            self._end_episode(is_rolled_back=True)
            return
        self._watch(promise, lambda: cluster.read_upgrade()["phase"] == "Complete", 400)
        if sequel == "upgrade":
            cluster.restarts.clear()
            self.start(Behavior(refusal=FATAL["timestamps"].refusal))
            self.require_verdict(ROLLED_BACK, "an acceptance applies to one upgrade")
            self._await_rollback()
        self._end_episode(is_rolled_back=sequel == "upgrade")

    @action(2, is_epilogue=True, users=(None, PRODUCERS, CONSUMERS), death=DEATHS)
    def remove_listener(self, users, death=None):
        cluster, clients = self._cluster, self._clients
        cluster.begin_episode()
        cluster.apply(listeners=_OLD_LISTENERS, upgrade={"canary": {"soakSeconds": 0}, "soakSeconds": 0})
        cluster.end_episode()
        self.begin_episode(death)
        for client in {None: (), PRODUCERS: clients.producers, CONSUMERS: clients.consumers}[users]:
            client.listener = "OLD"
        cluster.fields["allowListenerOutage"] = ["old"]
        self.start(None)
        self.require_verdict(PAUSED if users else PASSED)
        if users:
            self._accept()
            self._require_going_on("an accepted break stops the upgrade no more, but the other checks still do")
        self.finish_upgrade(may_have_paused=bool(users))

    @action(2, is_epilogue=True, is_bad=_EITHER, death=DEATHS)
    def lose_other_broker(self, is_bad, death=None):
        """An unchanged broker hangs. The canary leads a partition that needs it, and refuses writes to that one."""
        cluster, clients, nodes = self._cluster, self._clients, self._cluster.nodes
        self.begin_episode(death)
        clients.add_producer("ledger", cluster.list_brokers(), {"min.insync.replicas": 2})
        canary = self.start(Behavior(refusal=FATAL["request limit"].refusal if is_bad else None))
        partition = next(one for one in self.simulation.kafka.topics["ledger"].partitions if one.leader == canary)
        other = nodes.processes[partition.replicas[1]]
        self.simulation.kafka.set_config("ledger", {"min.insync.replicas": "3"})
        self.simulation.outages.note_failure(other.id)
        nodes.hang(other.id)
        clients.noise = [(Sign("NOT_ENOUGH_REPLICAS", 6, "Produce"), [canary])]
        cluster.pass_time(200, jumps=(SAMPLE_INTERVAL,))
        is_waiting = self.read_verdict() in (None, PAUSED)
        cluster.require("the problem of another node only pauses an upgrade", is_waiting, self.read_verdict())
        cluster.follow_time()
        clients.noise = []
        self.simulation.kafka.set_config("ledger", {"min.insync.replicas": "2"})
        nodes.wake(other)
        promise = "the canary is judged when the other nodes are back"
        self._watch(promise, lambda: self.read_verdict() in (PASSED, ROLLED_BACK), self._patience + PROMPTLY)
        cluster.require(promise, self.read_verdict() == (ROLLED_BACK if is_bad else PASSED))
        (self.finish_rollback if is_bad else self.finish_upgrade)()

    # Passes

    @action(8, is_epilogue=True, event=HARMLESS, background=BACKGROUNDS, delay=(0, 0, 12), soak=_SOAKS, death=DEATHS)
    def change_harmlessly(self, event, background="steady", delay=0, soak=60, death=None):
        """The event happens ``delay`` seconds after the canary leads again, or after the next broker has stopped."""
        cluster, clients = self._cluster, self._clients
        self.begin_episode(death)
        self._set_background(background)
        if event in ("job ends", "topic is deleted"):
            clients.add_producer("exports", cluster.list_brokers())
            for broker in cluster.list_brokers():
                clients.add_producer(f"exports-{broker}", [broker])
        is_later = event in _ENDS_OF_CLIENTS
        canary = self.start(Behavior(), soak, steps=[{"count": 1, "soakSeconds": soak}] * is_later)
        if not is_later:
            cluster.later(delay, lambda: self._disturb(event, canary))
        self.require_verdict(PASSED)
        if background != "bursts" and death is None:
            self._require_report(was_tested=True)
        if is_later:
            cluster.later(delay, lambda: self._disturb(event, canary))
            promise = "a client that stops after the canary's soak doesn't stop an upgrade"
            self._watch(promise, lambda: len(cluster.restarts) > 2, self._patience + PROMPTLY)
        self.finish_upgrade(may_have_paused=False)

    def change_again_after_job(self):
        """A job ends after the canary of one change has passed, and a second change follows in mid-upgrade."""
        cluster = self._cluster
        self.begin_episode()
        self._clients.add_producer("exports", cluster.list_brokers())
        self.start(Behavior(), steps=[{"count": 1, "soakSeconds": 600}])
        self.require_verdict(PASSED)
        cluster.pass_time(PROMPTLY, jumps=(SAMPLE_INTERVAL,))
        self._disturb("job ends", None)
        cluster.restarts.clear()
        self.start(Behavior())
        self.require_verdict(PASSED, "a canary isn't blamed for a job that ended before its change")
        self.finish_upgrade(may_have_paused=False)

    def _set_background(self, background):
        clients, candidate = self._clients, self._cluster.list_candidates()[0]
        if background == "bursts":
            clients.producers[0].burst_seconds, clients.producers[0].shares = 40, {candidate: 30}
        elif background == "faint noise":
            clients.noise = [(sign, None) for sign in _FAINT_NOISE]
        elif background.startswith("loud noise"):
            clients.noise = [(sign, [candidate] if "one broker" in background else None) for sign in _LOUD_NOISE]

    def _disturb(self, event, canary):
        clients, kafka, now = self._clients, self.simulation.kafka, self.simulation.now
        match event:
            case "job ends":
                del clients.producers[1:]
            case "consumer is killed":
                clients.find_consumer(canary).silent_until = math.inf
            case "group rebalances":
                for consumer in clients.consumers:
                    consumer.silent_until = now + 40
                clients.noise.append((Sign("REBALANCE_IN_PROGRESS", 0.5, "Heartbeat"), [canary]))
            case "topic is deleted":
                for producer in clients.producers[1:]:
                    kafka.delete_topic(producer.topic)
                clients.noise.append((Sign("UNKNOWN_TOPIC_OR_PARTITION", 5, "Metadata"), [canary]))
            case "noise starts everywhere":
                clients.noise += [(sign, None) for sign in _LOUD_NOISE]
            case "errors of a restart":
                clients.noise += [(Sign(code, 2, request), [canary]) for code, request in _RESTART_ERRORS.items()]
            case "brief refusal":
                noise = [(sign._replace(per_second=20), [canary]) for sign in _LOUD_NOISE]
                clients.noise += noise
                self._cluster.later(15, lambda: [clients.noise.remove(one) for one in noise])
            case "replicas reconnect":
                clients.noise += [(Sign(CLOSED, 5, listener=name), [canary]) for name in ("REPLICATION", "CONTROLLER")]

    @action(1.5, is_epilogue=True, has_groups=_EITHER, death=DEATHS)
    def change_idle_cluster(self, has_groups, death=None):
        """Groups may still have members, with nothing to read."""
        self.begin_episode(death)
        self._clients.producers.clear()
        if not has_groups:
            self._clients.stop()
        self.start(Behavior())
        self.require_verdict(PASSED)
        self._require_report(was_tested=False)
        self.finish_upgrade(may_have_paused=False)

    @action(1.5, is_epilogue=True, change=FATAL)
    def refuse_without_check(self, change):
        self.begin_episode()
        self.start(Behavior(refusal=FATAL[change].refusal), analysis={"clients": {"enabled": False}})
        self.require_verdict(PASSED, "clients stop no upgrade if their check is switched off")
        self.finish_upgrade(may_have_paused=False)

    # The parts of an episode

    def begin_episode(self, death=None, brokers=None, **clients):
        writes = int(death.split()[0]) if death and death.endswith("writes") else None
        self._cluster.begin_episode(brokers=brokers, death=writes)
        self._death = death
        self._clients.start(**clients)
        self._cluster.pass_time(2)
        self._cluster.follow_time()

    def apply_change(self, behavior, soak=60, pools=("nodes", "brokers"), steps=(), **upgrade):
        """Apply a revision with this behavior; or, without one, the spec as it is."""
        cluster = self._cluster
        self._soak, self._since = soak, self.simulation.now
        self._put_back = behavior and cluster.change_revision(behavior, pools)
        canary = {"soakSeconds": soak, "steps": list(steps)}
        cluster.apply(upgrade={"canary": canary, "soakSeconds": 0, "progressDeadlineSeconds": _DEADLINE, **upgrade})
        if self._death and not self._death.endswith("writes"):
            cluster.later(int(self._death.removesuffix("s")), lambda: self.simulation.operator.kill())

    def start(self, *arguments, **options):
        """Apply a change, and return the canary when it leads again."""
        cluster = self._cluster
        self.apply_change(*arguments, **options)
        seconds = SAMPLING * (2 if self._death else 1) + PROMPTLY
        self._watch("a change goes to a canary", lambda: cluster.restarts, seconds)
        cluster.expect("a change goes to a canary", lambda: cluster.restarts[0].back)
        self.simulation.upgrades.await_leading(cluster.restarts[0])
        return cluster.restarts[0].node

    def read_verdict(self):
        cluster = self._cluster
        phase = cluster.read_upgrade()["phase"]
        if phase in ("RollingBack", "RolledBack"):
            return ROLLED_BACK
        if phase == "Complete" or len(cluster.restarts) > 1:
            return PASSED
        return PAUSED if cluster.read_reason() == "ClientsFailing" else None

    def require_verdict(self, verdict, promise=None):
        """A rollback may follow a pause, while the second of its two signs is still being measured."""
        cluster = self._cluster
        promise = promise or f"a canary is {verdict} if its clients give reason for that"
        final = {PASSED, ROLLED_BACK, verdict} if verdict == ROLLED_BACK else {PASSED, ROLLED_BACK, PAUSED}
        self._watch(promise, lambda: self.read_verdict() in final, self._patience)
        cluster.require(promise, self.read_verdict() == verdict, f"it is {self.read_verdict()}")
        if verdict == PAUSED:
            is_told = any(one.type == "Warning" for one in cluster.list_events(cluster.restarts[0].leads))
            is_reported = cluster.read_upgrade().get("clientsFailingSince") and (is_told or self._death)
            cluster.require("a pause for clients is reported in the status and an Event", is_reported)

    def finish_rollback(self, changed=1):
        cluster = self._cluster
        self._await_rollback()
        promise = "a failed change reaches only the canary, which is rolled back"
        cluster.require(promise, len({one.node for one in cluster.restarts}) == changed, cluster.restarts)
        self._end_episode(is_rolled_back=True)

    def finish_upgrade(self, *, may_have_paused=True):
        cluster = self._cluster
        promise = "an upgrade goes on as soon as no soak is left"
        self._watch(promise, lambda: cluster.read_upgrade()["phase"] == "Complete", 4 * PROMPTLY)
        pauses = [
            one.text for one in self.simulation.find_notices(CLUSTER, self._since) if one.reason == "ClientsFailing"
        ]
        cluster.require(
            "clients pause an upgrade only if they give reason for that", may_have_paused or not pauses, pauses
        )
        cluster.require("a pause that has ended isn't reported", "clientsFailingSince" not in cluster.read_upgrade())
        self._end_episode(is_rolled_back=False)

    @property
    def _patience(self):
        """The seconds in which a verdict is due. An operator that dies may have to measure again."""
        timeouts = PROMPTLY if self.simulation.kafka.delayed_apis else 0  # each sample waits for its timeout
        return max(self._soak, _FEWEST_SAMPLED_SECONDS) * (2 if self._death else 1) + timeouts + PROMPTLY

    def _watch(self, promise, until, seconds):
        self._cluster.expect(promise, until, seconds, jump=SAMPLE_INTERVAL)

    def _require_going_on(self, promise):
        self._watch(promise, lambda: self.read_verdict() in (PASSED, ROLLED_BACK), self._patience)
        self._cluster.require(promise, self.read_verdict() == PASSED)

    def _require_lasting_pause(self, promise, seconds):
        def has_ended():
            return self.read_verdict() in (PASSED, ROLLED_BACK)

        self._cluster.pass_time(seconds, until=has_ended, jumps=(SAMPLE_INTERVAL,))
        self._cluster.require(promise, not has_ended(), f"it is {self.read_verdict()}")

    def _require_words(self, patterns):
        cluster = self._cluster
        text = self.simulation.get_condition(CLUSTER)["message"]
        if self.read_verdict() == ROLLED_BACK:
            text = " ".join(cluster.read_upgrade()["evidence"])
        missing = [pattern for pattern in patterns if not re.search(pattern, text)]
        cluster.require("the message names what fails, and what may be the cause", not missing, f"{missing} in {text}")

    def _require_report(self, *, was_tested):
        cluster, promise = self._cluster, "the status and an Event report whether any client has tested the canary"
        report = cluster.read_upgrade().get("clients", "")
        cluster.require(promise, report and ("no client" not in report) == was_tested, report)
        is_told = any(report.lower() in one.text.lower() for one in cluster.list_events(self._since))
        cluster.require(promise, is_told or self._death, f"no Event contains: {report}")

    def _accept(self):
        result = self.simulation.command("upgrade", "accept", CLUSTER.name, "-n", CLUSTER.namespace)
        self._cluster.require("a person can accept a break", result.exit_code == 0, result.output)

    def _await_rollback(self):
        cluster = self._cluster
        seconds = PROMPTLY + 10 * len(cluster.restarts)
        cluster.expect("no sampling delays a rollback", lambda: cluster.read_reason() == "UpgradeRolledBack", seconds)

    def _end_episode(self, *, is_rolled_back):
        if is_rolled_back:
            self._put_back()
        self._clients.stop()
        self._cluster.end_episode()
