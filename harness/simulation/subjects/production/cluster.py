"""The large cluster that the other subjects share. It lets time pass, and counts the operator's reconciliations."""

import random
from contextvars import Context
from unittest.mock import patch

from harness.simulation.played_kafka import calm_node
from harness.simulation.simulation import OPERATOR_PRINCIPAL
from harness.simulation.subject import Subject, action, to_seconds
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.own_cluster.cluster import prepare_for_own_nodes
from harness.simulation.subjects.own_cluster.login_uses import LoginUseReports
from harness.simulation.subjects.production.controllers import play_controllers
from harness.simulation.subjects.production.image import PlayedImage
from harness.simulation.subjects.production.layout import Layout
from harness.simulation.subjects.production.nodes import ProductionNodes
from harness.simulation.subjects.production.pod_status import State
from harness.simulation.subjects.production.shortcuts import cache_comparisons
from sluice.engine.cluster.reconciler import ClusterReconciler
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.handlers import startup
from sluice.kafka.errors import KafkaError
from sluice.kube.errors import KubeError

_JUMPS = (6, 70, 400, 1800, 7200)
"""Seconds of the clock's jumps while nothing happens. The operator reconciles after each, so time costs little."""
_MOMENT = 0.15
_MOST_RECONCILIATIONS = 800
"""In one history, which usually has about a hundred."""
_LONGEST_HEALING = 24 * 3600


class ProductionCluster(Subject):
    """The other subjects of the theme use its ``nodes``, ``layout`` and ``config``, and its count of reconciliations.

    Attributes:
        begun: the number of the cluster's reconciliations that have begun.
        finished: the number of the latest one that has ended, with a quorum to ask. A problem that Sluice reports
            instead of finishing its steps counts as an end, because it excuses none of the other steps.
        before_request: functions that are called before each request of the operator, to Kubernetes or Kafka.
        after_reconciliation: functions that are called when ``finished`` has risen.
        after_attempt: functions that are called after each reconciliation, also without a quorum or after an error.
    """

    name = "cluster"
    make_nodes = ProductionNodes

    def __init__(self, simulation):
        super().__init__(simulation)
        chance = random.Random(f"cluster {simulation.seed}")  # noqa: S311 - it has to be repeatable
        self.layout = Layout(chance)
        self.config = {"log.retention.hours": "720", "num.replica.fetchers": chance.choice(("1", "2", "2"))}
        soak = {"soakSeconds": chance.choice((0, 0, 0, 60))}
        self.fields = {"version": "4.4.0", "upgrade": {"canary": soak, **soak}, "probe": {"enabled": False}}
        self.fields["listeners"] = [{"name": "tls", "port": 9093}]
        self.nodes = self.make_nodes(simulation, self.later)
        self.image = PlayedImage(simulation, self.nodes)
        self.read_node = calm_node
        self.begun = self.finished = 0
        self.before_request, self.after_reconciliation = [], []
        self.after_attempt = []
        self._is_reconciling = False
        self._timers, self._quiet_jumps = {}, 0
        self._broken = {}

    def prepare(self):
        simulation, kafka, server = self.simulation, self.simulation.kafka, self.simulation.kubernetes
        prepare_for_own_nodes(simulation)
        simulation.keep(cache_comparisons())
        simulation.keep(play_controllers(kafka, self.nodes))
        kafka.copies_slowly = kafka.catches_up_slowly = kafka.authorizer = True
        kafka.super_users = {OPERATOR_PRINCIPAL}
        answer = LoginUseReports(kafka).answer
        kafka.answer = lambda request, version, _, node: answer(request, version, OPERATOR_PRINCIPAL, node)
        kafka.before_request = server.before_read = server.before_write = self._add_hooks(kafka.before_request)
        simulation.keep(patch.object(startup, "ClusterReconciler", self._build_reconciler))

    def begin(self):
        assert self.apply(), self.simulation.notices
        assert self.pass_time(3600, until=self.is_settled), self.simulation.notices

    def apply(self):
        """Apply what Git has; returns whether Kubernetes accepts it."""
        spec = {**self.fields, "nodePools": self.layout.write_pools(), "config": self.config}
        self._quiet_jumps = 0
        return self.simulation.apply(*CLUSTER, spec) is not None

    def list_brokers(self):
        return sorted(process.id for process in self.nodes.processes.values() if process.is_broker)

    def list_nodes(self):
        return sorted(self.nodes.processes)

    def is_serving(self, node):
        process = self.nodes.processes.get(node)
        return process is not None and process.state is State.SERVING and not process.is_stopping

    def is_settled(self):
        """Whether the cluster is ready, and its status tells of nothing that is under way."""
        simulation = self.simulation
        nodes = simulation.get_status(CLUSTER).get("nodes", ())
        is_moving = any(node.get("transfer") and node.get("drain", {}).get("state") != "Drained" for node in nodes)
        is_reconciling = simulation.get_condition(CLUSTER, "Reconciling").get("status") == "True"
        return simulation.is_ready(CLUSTER) and not is_moving and not is_reconciling

    # Time

    def later(self, seconds, function):
        """Set a timer that no jump of the clock passes over; returns its handle."""

        def call():
            del self._timers[handle]
            self._quiet_jumps = 0
            function()

        handle = self.simulation.loop.call_later(seconds, call, context=Context())  # not the operator's
        self._timers[handle] = None
        return handle

    def pass_time(self, seconds, *, until=lambda: False, jumps=_JUMPS):
        """Let time pass in jumps from one event to the next; returns whether ``until()`` has ended it."""
        simulation, loop = self.simulation, self.simulation.loop
        end = loop.time() + seconds
        while loop.time() < end:
            if (begun := self.begun) > _MOST_RECONCILIATIONS:
                simulation.violate("the operator comes to rest", simulation.get_condition(CLUSTER).get("message"))
                return False
            simulation.wait(_MOMENT)
            if self.is_operator_busy() or self.begun != begun:
                continue
            if until():
                return True
            longest = jumps[min(self._quiet_jumps, len(jumps) - 1)]
            events = (timer.when() for timer in self._timers if not timer.cancelled())
            self._quiet_jumps += 1
            loop.jump(max(0, min(end, loop.time() + longest, *events) - loop.time()))
        simulation.wait(_MOMENT)
        return until()

    def is_operator_busy(self):
        """Whether a jump of the clock would make one of the operator's requests time out."""
        return self._is_reconciling

    def settle(self):
        """Wait until the operator has nothing left to do, or for a day."""
        begun = self.begun
        self.pass_time(_LONGEST_HEALING, until=lambda: self.finished > begun and self.is_settled())

    @action(4, always=True, time=("30s", "3m", "15m", "2h"))
    def wait(self, time):
        self.pass_time(to_seconds(time))

    @action(1, writes=range(1, 12))
    def kill_operator_after(self, writes):
        self.simulation.operator.writes_left = writes

    # Checks

    def report(self, check, details):
        """Note a broken promise from inside a request or a timer, where an exception would go to the operator."""
        self._broken[check, details] = None

    def check(self):
        broken, self._broken = self._broken, {}
        for check, details in broken:
            self.simulation.violate(check, details)

    def heal(self):
        self.simulation.operator.writes_left = None

    def require_settled(self):
        if not self.is_settled():
            conditions = self.simulation.get_status(CLUSTER)["conditions"]
            told = {f"{one['reason']}: {one['message']}" for one in conditions if one.get("message")}
            self.simulation.violate("once the faults have ended, the cluster is ready", "; ".join(sorted(told)))

    def check_calm(self):
        self.require_settled()

    # The operator

    def _add_hooks(self, first):
        def call(request):
            first(request)
            if not self._is_reconciling:
                return
            for hook in self.before_request:
                hook()

        return call

    def _build_reconciler(self, context, probing):
        context.supervisors = self.image
        reconciler = ClusterReconciler(
            context,
            probing,
            read=self.read_node,
            shake=self.image.shake_hands,
            read_recovery=self.image.read_recovery,
            read_levels=self.image.read_levels,
        )
        reconcile, kafka = reconciler.reconcile, self.simulation.kafka

        async def count_reconciliation(keys):
            self.begun += 1
            number, had_quorum, self._is_reconciling = self.begun, kafka.has_quorum(), True
            try:
                outcomes = await reconcile(keys)
            except UserError, WaitingError, KubeError:
                self._note_end(number, is_finished=had_quorum and kafka.has_quorum())
                raise
            except KafkaError:
                self._note_end(number, is_finished=False)
                raise
            finally:
                self._is_reconciling = self._is_reconciling and number != self.begun
            self._note_end(number, is_finished=had_quorum and kafka.has_quorum())
            return outcomes

        reconciler.reconcile = count_reconciliation
        return reconciler

    def _note_end(self, number, *, is_finished):
        if is_finished:
            self.finished = number
            for hook in self.after_reconciliation:
                hook()
        for hook in self.after_attempt:
            hook()
