"""Limits in ``spec.config`` that are tightened, which one broker tries before the others get them."""

from typing import NamedTuple

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.operations.clients import PAYMENTS
from harness.simulation.subjects.operations.cluster import PROMPTLY, SAMPLE_INTERVAL, SAMPLING
from harness.simulation.subjects.operations.verdicts import DEATHS


class Limit(NamedTuple):
    """A setting, a value that refuses the clients, and one below Kafka's default that doesn't."""

    key: str
    harmful: str
    harmless: str


LIMITS = {
    "size": Limit("message.max.bytes", "500", "500000"),
    "timestamps": Limit("log.message.timestamp.before.max.ms", "1000", "86400000"),
    "connections of an address": Limit("max.connections.per.ip", "2", "100"),
    "connections": Limit("max.connections", "2", "1000"),
}
_EITHER = (False, True)
_LONGEST_OUTAGE = 120
_TRIAL = 2 * (SAMPLING + 60) + 4 * PROMPTLY
"""The seconds in which a trial ends, even if the operator dies and measures again."""


class Limits(Subject):
    """Its acts are epilogues, like those of `Verdicts`."""

    name = "limits"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster, self._clients, self._kafka = simulation.cluster, simulation.clients, simulation.kafka
        self._limit, self._value = LIMITS["size"], None
        self._reached, self._outage_since, self.longest_outage = set(), None, 0

    def prepare(self):
        self._cluster.followers_of_time.append(self._note_brokers)

    @action(4, is_epilogue=True, limit=LIMITS, stalls=_EITHER, sequel=("revert", "retry", "accept"), death=DEATHS)
    def tighten_too_far(self, limit, stalls=False, sequel="revert", death=None, soak=60):
        cluster = self._cluster
        self._begin(death, stalls=stalls)
        self._tighten(limit, is_harmful=True, death=death, soak=soak)
        self._require_rollback()
        cluster.require("a harmful limit reaches only one broker", len(self._reached) == 1, self._reached)
        is_brief = 0 < self.longest_outage <= _LONGEST_OUTAGE or death
        cluster.require("a harmful limit is taken back within two minutes", is_brief, self.longest_outage)
        self._require_restarts(death)
        self._reached.clear()
        cluster.pass_time(900, jumps=(SAMPLE_INTERVAL, 300))
        cluster.require("a rejected limit isn't tried again by itself", not self._reached)
        if sequel != "revert":
            result = self.simulation.command("upgrade", sequel, CLUSTER.name, "-n", CLUSTER.namespace)
            cluster.require("a rejected limit can be retried or accepted", result.exit_code == 0, result.output)
        if sequel == "retry":
            self._watch("a retry tries the limit again", lambda: self._reached)
            self._require_rollback()
        elif sequel == "accept":
            self._require_everywhere("an accepted limit applies at once", PROMPTLY)
        self._end()

    @action(3, is_epilogue=True, limit=LIMITS, death=DEATHS)
    def tighten_harmlessly(self, limit, death=None):
        """Only the last broker has clients."""
        busy = self._cluster.list_brokers()[-1]
        self._begin(death, leaders=[busy])
        self._tighten(limit, is_harmful=False, death=death)
        self._require_everywhere("a harmless limit reaches all brokers", _TRIAL)
        trial = self.read_trial()
        self._cluster.require("a broker with clients tries a limit", trial["broker"] == busy, trial)
        self._cluster.require("a trial reports its clients", death or PAYMENTS in trial["clients"], trial)
        self._require_restarts(death)
        self._end()

    @action(1, is_epilogue=True)
    def raise_and_remove(self):
        cluster = self._cluster
        self._begin()
        self._limit, self._value = LIMITS["size"], "5000000"
        cluster.apply(config={self._limit.key: self._value})
        self._require_everywhere("a raised limit applies at once", SAMPLE_INTERVAL)
        self._clients.producers[0].batch_bytes = 2_000_000
        cluster.apply(config={})
        self._require_rollback()
        cluster.apply(config={self._limit.key: self._value})
        self._require_everywhere("restoring the spec ends the report of a rejected limit", PROMPTLY)
        self._clients.stop()
        self._end()

    @action(3, is_epilogue=True, limit=LIMITS, event=("correction", "pause", "lost status", "upgrade", "other broker"))
    def interrupt_trial(self, limit, event):
        """The event happens as soon as a broker has a harmful limit."""
        cluster, simulation = self._cluster, self.simulation
        self._begin()
        self._tighten(limit, is_harmful=True)
        self._watch("a tightened limit goes to one broker", lambda: self.read_trial().get("podUid"))
        other = next(one for one in cluster.nodes.processes.values() if one.id not in self._reached)
        if event == "correction":
            self._tighten(limit, is_harmful=False)
        elif event == "pause":
            self._set_paused("true")
        elif event == "lost status":
            simulation.operator.kill()
            simulation.kubernetes.merge(*CLUSTER, {"status": None})
        elif event == "upgrade":
            cluster.change_revision()
            cluster.apply()
        else:
            self._watch("a broker returns", lambda: all(map(cluster.is_serving, cluster.nodes.processes)))
            simulation.outages.note_failure(other.id)
            cluster.nodes.hang(other.id)
        self._watch("no broker keeps a limit that nobody judges", lambda: not self._list_overrides(), 2 * PROMPTLY)
        if event == "pause":
            self._set_paused(None)
        elif event == "other broker":
            cluster.nodes.wake(other)
        if event == "correction":
            self._require_everywhere("a corrected limit isn't blamed for the one before", _TRIAL)
        else:
            self._require_rollback(3 * _TRIAL)
        self._end()

    @action(1, is_epilogue=True, limit=LIMITS)
    def lose_tried_broker(self, limit):
        """The broker stops responding, as it does if a limit on connections locks Sluice out."""
        cluster = self._cluster
        self._begin()
        self._tighten(limit, is_harmful=True)
        self._watch("a tightened limit goes to one broker", lambda: self.read_trial().get("soakSince"))
        broker = cluster.nodes.processes[self.read_trial()["broker"]]
        self.simulation.outages.note_failure(broker.id)
        cluster.nodes.hang(broker.id)
        promise = "a limit is taken back even if its broker doesn't respond"
        self._watch(promise, lambda: not self._list_overrides(), _LONGEST_OUTAGE)
        cluster.nodes.wake(broker)
        self._end()

    @action(1, is_epilogue=True, limit=LIMITS)
    def tighten_with_upgrade(self, limit):
        cluster = self._cluster
        self._begin()
        cluster.change_revision()
        self._tighten(limit, is_harmful=True)
        self._watch("a tightened limit goes to one broker", lambda: self._reached, 3 * _TRIAL)
        cluster.require("a trial waits for an upgrade", cluster.read_upgrade()["phase"] == "Complete")
        self._require_rollback()
        self._end()

    def read_trial(self):
        return self.simulation.get_status(CLUSTER).get("settingsTrial", {})

    def _begin(self, death=None, **clients):
        self.simulation.verdicts.begin_episode(death, **clients)
        self._reached, self._outage_since, self.longest_outage = set(), None, 0

    def _tighten(self, limit, *, is_harmful, death=None, soak=60):
        self._limit = LIMITS[limit]
        self._value = self._limit.harmful if is_harmful else self._limit.harmless
        self._cluster.apply(config={self._limit.key: self._value}, upgrade={"canary": {"soakSeconds": soak}})
        if death and not death.endswith("writes"):
            self._cluster.later(int(death.removesuffix("s")), lambda: self.simulation.operator.kill())

    def _end(self):
        self._value = None
        self._cluster.apply(config={})
        self._clients.stop()
        self._cluster.end_episode()
        self._require_no_override()

    def _set_paused(self, value):
        patch = {"metadata": {"annotations": {"sluice.dev/paused": value}}}
        self.simulation.kubernetes.merge(*CLUSTER, patch)

    def _note_brokers(self):
        if self._value is None:
            return
        kafka, now = self._kafka, self.simulation.now
        self._reached |= {one for one in kafka.brokers if kafka.setting(self._limit.key, one) == self._value}
        if self._outage_since is not None:
            self.longest_outage = max(self.longest_outage, now - self._outage_since)
        self._outage_since = (self._outage_since or now) if self._clients.is_any_limited() else None

    def _list_overrides(self):
        return [
            one.id for one in self._kafka.brokers.values() if one.config.get(self._limit.key) == self._limit.harmful
        ]

    def _watch(self, promise, until, seconds=_TRIAL):
        self._cluster.expect(promise, until, seconds, jump=SAMPLE_INTERVAL / 2)

    def _require_rollback(self, seconds=_TRIAL):
        cluster = self._cluster
        self._watch("a harmful limit is rolled back", lambda: cluster.read_reason() == "UpgradeRolledBack", seconds)
        message = self.simulation.get_condition(CLUSTER)["message"]
        cluster.require(
            "the message names the limit and its clients", self._limit.key in message and PAYMENTS in message
        )
        cluster.require("clients work again after a rollback", not self._clients.is_any_limited())
        self._require_no_override()

    def _require_everywhere(self, promise, seconds):
        def is_done():
            values = {self._kafka.setting(self._limit.key, broker) for broker in self._kafka.brokers}
            return values == {self._value} and self._cluster.is_settled()

        self._watch(promise, is_done, seconds)
        self._require_no_override()

    def _require_no_override(self):
        left = [key for one in self._kafka.brokers.values() for key in one.config if self._limit.key in key]
        self._cluster.require("a trial leaves no setting on its broker", not left, left)

    def _require_restarts(self, death):
        restarted = [one.node for one in self._cluster.restarts]
        expected = [self.read_trial()["broker"]] if "connections" in self._limit.key else []
        promise = "only a limit on connections restarts a broker, and only once"
        self._cluster.require(promise, restarted == expected, f"{restarted}, with the operator's death at {death}")
