"""Upgrades that succeed: their steps and soaks, feature levels, and releases of Sluice in maintenance windows."""

import math
from datetime import datetime, timedelta
from zoneinfo import ZoneInfo

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.operations.cluster import DEATHS, NO_SOAKS, PROMPTLY, has_no_racks
from harness.simulation.subjects.operations.nodes import METADATA_LEVELS, read_image

_STEPS = (
    [{"count": 2, "soakSeconds": 200}],
    [{"percent": 50, "soakSeconds": 5400}],
    [{"count": 1, "soakSeconds": 0}, {"percent": 10, "soakSeconds": 120}],
)
_DEFAULT_SOAK = 60
_DAY = 86_400
_WINDOW_MINUTES = 10


def list_soaks(upgrade, brokers):
    """The seconds of the soak after each restart, in a cluster whose nodes are all brokers."""
    canary, soaks, upgraded = upgrade.get("canary", {}), [0] * brokers, 1
    soaks[0] = canary.get("soakSeconds", _DEFAULT_SOAK)
    for step in canary.get("steps", ()):
        upgraded += step.get("count") or math.ceil(brokers * step["percent"] / 100)
        if upgraded < brokers:
            soaks[upgraded - 1] = step.get("soakSeconds", _DEFAULT_SOAK)
    soaks[-1] = upgrade.get("soakSeconds", _DEFAULT_SOAK)
    return soaks


def _has_default_image(upgrades, **_):
    return "image" not in upgrades.simulation.cluster.lasting


def _has_older_version(upgrades, **_):
    return _has_default_image(upgrades) and upgrades.simulation.cluster.lasting.get("version") == "4.3.1"


class Upgrades(Subject):
    name = "upgrades"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster = simulation.cluster
        self._count = 0

    @action(
        5,
        always=True,
        change=("image", "heap", "option"),
        canary=(0, 300, 4000),
        steps=_STEPS,
        last=(0, 10, 900),
        death=DEATHS,
    )
    def upgrade_in_steps(self, change, canary, steps, last, death):
        cluster = self._cluster
        cluster.begin_episode(death=death)
        self._count += 1
        if change == "image":
            version = cluster.lasting.get("version", "4.4.0")
            cluster.lasting["image"] = f"registry.example/own:{self._count}-kafka-{version}"
        elif change == "heap":
            for pool in cluster.pools.values():
                pool["jvm"] = pool.get("jvm", {}) | {"heap": f"{2000 + self._count}m"}
        else:
            cluster.change_revision()
        cluster.apply(upgrade={"canary": {"soakSeconds": canary, "steps": steps}, "soakSeconds": last})
        self.follow()
        cluster.end_episode()

    def follow(self, passed=0):
        """Check the restarts and soaks of an upgrade of all nodes, after the first nodes that have ``passed``."""
        cluster, restarts = self._cluster, self._cluster.restarts
        soaks = list_soaks(cluster.spec.get("upgrade", {}), len(cluster.nodes.processes))
        going_on = "an upgrade goes on as soon as no soak is left"
        for index, seconds in list(enumerate(soaks))[passed:]:
            cluster.expect(going_on, lambda index=index: len(restarts) > index and restarts[index].back)
            self.await_leading(restarts[index], is_soaked=seconds > 0)
            if seconds:
                self.await_reconciliation()
                cluster.pass_time(restarts[index].leads + seconds - 3 - self.simulation.now, jumps=(70, _DAY))
                is_soaking = len(restarts) == index + 1 and cluster.read_upgrade()["phase"] == "Progressing"
                cluster.require("each soak lasts as long as the spec says", is_soaking, f"{soaks}, after {restarts}")
                self._check_progress_metric()
        cluster.expect(going_on, lambda: cluster.read_upgrade()["phase"] == "Complete")
        cluster.require("an upgrade restarts each node once", len(restarts) == len(soaks), restarts)

    def await_leading(self, restart, *, is_soaked=True):
        """Wait until a node that is back has caught up, and, if a soak follows, until it leads again."""
        cluster = self._cluster
        if catch_up := cluster.nodes.find_behavior(restart.node).catch_up:
            cluster.pass_time(restart.back + catch_up - self.simulation.now, jumps=(40,))
        if is_soaked:
            cluster.expect("an upgraded broker leads again", lambda: restart.leads, seconds=2 * PROMPTLY)

    def await_reconciliation(self):
        """Let the operator see that a soak can begin, before the clock jumps far."""
        cluster, begun = self._cluster, self._cluster.begun
        cluster.expect("an upgrade goes on as soon as no soak is left", lambda: cluster.finished > begun, jump=2)

    @action(6, finalize=("AfterSoak", "AfterSoak", "Manual"), death=DEATHS, when=_has_older_version)
    def upgrade_version(self, finalize, death):
        simulation, cluster, features = self.simulation, self._cluster, self.simulation.kafka.features
        cluster.begin_episode(death=death)
        cluster.lasting["version"], begun = "4.4.0", len(simulation.kafka.journal)
        cluster.apply(upgrade={"canary": {"soakSeconds": 0}, "soakSeconds": 100, "finalize": finalize})
        self.follow()
        promise = "feature levels are raised after the last soak or on request, as finalize says"
        if finalize == "Manual":
            cluster.pass_time(3600, jumps=(1800,))
            cluster.require(promise, features["metadata.version"] == METADATA_LEVELS["4.3.1"], features)
            simulation.annotate(CLUSTER, {"sluice.dev/upgrade-finalize": "now"})
        cluster.expect(promise, lambda: features["metadata.version"] == METADATA_LEVELS["4.4.0"], seconds=90, jump=30)
        raised = next(one.time for one in simulation.kafka.journal[begun:] if one.kind == "feature")
        cluster.require(promise, raised >= cluster.restarts[-1].back + 99, "they are raised in the soak")

        cluster.restarts.clear()
        promise = "no node goes back to a version that can't read the metadata"
        if simulation.edit(CLUSTER, {"version": "4.3.1"}):
            cluster.expect(promise, lambda: cluster.read_reason() == "VersionNotReachable")
        cluster.require(promise, not cluster.restarts, cluster.restarts)
        cluster.apply()
        cluster.end_episode()

    @action(2.5, zone=("Asia/Tokyo", "America/New_York"), crashes=(False, True), when=_has_default_image)
    def install_release(self, zone, crashes):
        """The weekly window closes while the canary soaks, so the other nodes get the release a week later."""
        simulation, cluster, restarts = self.simulation, self._cluster, self._cluster.restarts
        cluster.begin_episode()
        opening = datetime.fromtimestamp(simulation.now + 2 * _DAY, ZoneInfo(zone))
        opening = opening.replace(hour=22, minute=0, second=0, microsecond=0)
        window = {"schedule": f"0 22 * * {opening:%w}", "durationMinutes": _WINDOW_MINUTES, "timeZone": zone}
        soaks = {"canary": {"soakSeconds": _WINDOW_MINUTES * 60 + 120}, "soakSeconds": 0}
        cluster.apply(maintenanceWindows=[window], upgrade=soaks)
        self._count += 1
        release = f"registry.example/sluice:{self._count}-kafka-"
        simulation.operator_settings["broker_image"] = release + "{version}"
        simulation.start_operator()

        self._wait_for_window(opening, restarted=0)
        cluster.expect("an upgraded broker leads again", lambda: restarts[0].leads)
        self.await_reconciliation()
        cluster.pass_time(_WINDOW_MINUTES * 60 + 150, jumps=(70, 400))
        if crashes:
            cluster.pass_time(3 * _DAY, jumps=(6, 3 * _DAY))
            cluster.nodes.crash(restarts[0].node)
            cluster.pass_time(100, jumps=(50,))
            promise = "one crash, days after a node's upgrade, rolls nothing back"
            cluster.require(promise, cluster.read_upgrade()["phase"] == "Progressing")
        self._wait_for_window(opening + timedelta(days=7), restarted=1)
        self.follow(passed=1)
        cluster.end_episode()
        images = {read_image(process) for process in cluster.nodes.processes.values()}
        cluster.require("a release reaches every node", all(one.startswith(release) for one in images), images)

    def _wait_for_window(self, opening, restarted):
        cluster, promise = self._cluster, "a release restarts nodes in maintenance windows, and only then"
        cluster.pass_time(opening.timestamp() - 20 - self.simulation.now, jumps=(70, 3 * _DAY))
        cluster.require(promise, len(cluster.restarts) == restarted, f"{cluster.restarts} before {opening}")
        cluster.require("a cluster stays ready while a release waits", self.simulation.is_ready(CLUSTER))
        cluster.expect(promise, lambda: len(cluster.restarts) > restarted, seconds=120, jump=30)

    @action(0.8, when=has_no_racks)
    def recover_for_hours(self):
        """A broker is killed at its restart, and needs longer to recover its logs than Kubernetes allows by default."""
        cluster = self._cluster
        cluster.begin_episode(brokers=1)
        [broker] = cluster.list_pool("brokers")
        self._count += 1
        cluster.nodes.recoveries[broker.id] = 3 * 3600
        cluster.pools["brokers"]["startupTimeoutSeconds"] = 4 * 3600 + 60 * self._count
        cluster.apply(upgrade=NO_SOAKS)
        cluster.pass_time(2.5 * 3600, jumps=(70, 3000))
        self._check_progress_metric()
        promise = "a broker may recover its logs for as long as startupTimeoutSeconds says"
        cluster.expect(promise, lambda: cluster.is_serving(broker.id), seconds=3600, jump=3600)
        cluster.end_episode()

    def _check_progress_metric(self):
        """The alert SluiceRollStuck counts its hour from five minutes after this time."""
        registry = self.simulation.operator.parts.context.metrics.registry
        labels = {"namespace": CLUSTER.namespace, "cluster": CLUSTER.name}

        def is_recent():
            progress = registry.get_sample_value("sluice_roll_progress_timestamp_seconds", labels)
            return progress is not None and self.simulation.now - progress < 300

        if self.simulation.operator.alive and not is_recent():
            self.simulation.wait(0.5)  # for the reconciliation that follows a jump
            is_same = self.simulation.operator.parts.context.metrics.registry is registry
            self._cluster.require("a soak or a recovery of logs counts as progress", is_recent() or not is_same)
