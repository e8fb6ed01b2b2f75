"""Credentials are replaced, clients are restarted, and previous logins end, each exactly at its time."""

from harness.simulation.subject import Subject, action, to_seconds
from harness.simulation.subjects.access.cluster import DAY, DEATHS, HOUR, SCRAM
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.users.endings import ALERTED, find_warning_time, has_warning, is_alert_firing
from sluice.api.objects import Key

_REPLACED = "credentials are replaced at the end of their lifetime, or in the next maintenance window"
_ENDS = "a former login ends exactly when it is unused, or when maxOverlap is over"
_RESTARTED = "clients are restarted after a rotation, as soon as one of their windows is open"
_LEVELS = ("cluster", "user", "both")
"""Who sets a policy. With ``both``, the User's replaces the cluster's."""
_WEEK = 7 * DAY
_SATURDAY_AT_TWO = 2 * DAY + 2 * HOUR
"""Seconds into a week that begins on Thursday, as the epoch does."""
_MARGIN = 900
_ZONES = {"UTC": 0, "Asia/Tokyo": 9 * HOUR}
"""Their distance from UTC, which is the same all year."""


def _find_next(time, offset, period):
    """The first time after ``time`` that is ``offset`` into a period."""
    return time + (offset - time) % period


class UserRotations(Subject):
    name = "rotations"

    def _create(self, level, policy, death, **fields):
        cluster = self.simulation.cluster
        cluster.death = death
        replaced = {name: "200d" if isinstance(value, str) else not value for name, value in policy.items()}
        if level != "user":
            self.simulation.edit(CLUSTER, {"keys": {"users": policy if level == "cluster" else replaced}})
        return cluster.create_user(keys=None if level == "cluster" else policy, **fields)

    def _rotate(self, key):
        """Returns the time of the request."""
        asked = self.simulation.now
        self.simulation.annotate(key, {"sluice.dev/rotate": "1 routine"})
        self.simulation.cluster.settle()
        return asked

    @action(
        3,
        always=True,
        authentication=(SCRAM, "TLS"),
        lifetime=("2d", "10d"),
        level=_LEVELS,
        waits=(False, True),
        death=DEATHS,
    )
    def age(self, authentication, lifetime, level, waits, death=None):
        cluster = self.simulation.cluster
        field = "passwordLifetime" if authentication == SCRAM else "certificateLifetime"
        # At noon, a lifetime of whole days never ends near the window.
        cluster.skip_to(_find_next(self.simulation.now + 2, 12 * HOUR, DAY))
        due = self.simulation.now + to_seconds(lifetime)
        key = self._create(
            level, {field: lifetime, "inMaintenanceWindows": waits}, death, authentication=authentication
        )
        first = cluster.read_credentials(key)
        due = _find_next(due, _SATURDAY_AT_TWO, _WEEK) if waits else due
        cluster.skip_to(due - _MARGIN)
        cluster.require(key, cluster.read_credentials(key) == first, _REPLACED, "too early")
        cluster.skip_to(due + _MARGIN)
        cluster.settle()
        second = cluster.read_credentials(key)
        cluster.require(key, second != first and second.find_principal(self.simulation), _REPLACED, "too late")
        cluster.clean_up(key)

    @action(
        3,
        always=True,
        unused=("2h", "3d"),
        overlap=("4d", "20d"),
        level=(*_LEVELS, "cluster", "user"),
        client=("stays", "stays", "is restarted"),
        authentication=(SCRAM, "TLS"),
        death=DEATHS,
    )
    def overlap(self, unused, overlap, level, client, authentication=SCRAM, death=None):
        simulation, cluster = self.simulation, self.simulation.cluster
        policy = {"maxOverlap": overlap} if client == "stays" else {"unusedFor": unused}
        key = self._create(level, policy, death, authentication=authentication)
        first = cluster.read_credentials(key)
        cluster.nodes.connected = lambda: [(first.login, "10.0.0.7")]
        replaced = self._rotate(key)
        end = replaced + to_seconds(overlap if client == "stays" else unused)
        if client == "stays":
            warning = find_warning_time(replaced, end)
            for time in (warning - _MARGIN, warning + _MARGIN):
                cluster.skip_to(time)
                told = is_alert_firing(simulation, key, first.login), has_warning(simulation, key, first.login)
                details = f"{round((end - time) / HOUR)} hours before the end, alert and Warning are {told}"
                cluster.require(key, told == (time > warning,) * 2, ALERTED, details)
        else:
            cluster.nodes.connected = list
        cluster.skip_to(end - _MARGIN)
        cluster.require(key, first.find_principal(simulation), _ENDS, "too early")
        cluster.require(key, is_alert_firing(simulation, key, first.login) == (client == "stays"), ALERTED, "at last")
        cluster.skip_to(end + _MARGIN)
        cluster.settle()
        cluster.require(key, not first.find_principal(simulation), _ENDS, "too late")
        cluster.require(key, not is_alert_firing(simulation, key, first.login), ALERTED, "the alert outlasts the login")
        cluster.clean_up(key)

    @action(
        2,
        is_epilogue=True,
        operator=("stays", "dies with the broker"),
        interruption=(None, None, "use", "gap"),
    )
    def overlap_during_restarts(self, operator, interruption):
        """The broker restarts every hour, and ``unusedFor`` is three hours. Halfway, the period may begin again."""
        simulation, cluster = self.simulation, self.simulation.cluster
        key = self._create("user", {"unusedFor": "3h"}, None, authentication=SCRAM)
        first = cluster.read_credentials(key)
        since = self._rotate(key)
        if interruption is not None:
            self._restart_hourly(since + 1.5 * HOUR, operator)
            cluster.nodes.connected = lambda: [(first.login, "10.0.0.7")]
            if interruption == "use":
                simulation.skip(600)
            else:
                simulation.operator_stays_away = True
                simulation.operator.kill()
                simulation.skip(2 * HOUR)
            cluster.nodes.connected = list
            since = simulation.now
            self._restart_broker()
            simulation.operator_stays_away = False
        self._restart_hourly(since + 3 * HOUR - 300, operator)
        cluster.require(key, first.find_principal(simulation), _ENDS, f"too early after {interruption}")
        # Time before a restart that no report has covered doesn't count. A new operator knows less about that.
        self._restart_hourly(since + (3.5 if operator == "stays" else 7) * HOUR, operator)
        cluster.require(key, not first.find_principal(simulation), _ENDS, "too late, because the broker restarts")
        cluster.clean_up(key)

    def _restart_hourly(self, end, operator):
        simulation = self.simulation
        while simulation.now < end:
            simulation.skip(min(300, end - simulation.now), looks=1)
            if simulation.now - simulation.kafka.brokers[0].started >= HOUR:
                if operator != "stays":
                    simulation.operator.kill()
                self._restart_broker()

    def _restart_broker(self):
        self.simulation.delete(Key("Pod", CLUSTER.namespace, f"{CLUSTER.name}-nodes-0-0"))
        self.simulation.wait(10)

    @action(1.5, always=True, zone=_ZONES, minutes=(60, 240), when_rotated=("before", "within", "after"), death=DEATHS)
    def restart(self, zone, minutes, when_rotated, death=None):
        """The window opens each day at 03:00. The rotation comes before it, just before its end, or just after that."""
        simulation, cluster = self.simulation, self.simulation.cluster
        cluster.death, key = death, cluster.name_user()
        workload = Key("Deployment", key.namespace, key.name)
        window = {"schedule": "0 3 * * *", "durationMinutes": minutes, "timeZone": zone}
        cluster.apply_user(key)
        self._deploy(workload)
        simulation.edit(key, {"restartOnRotation": [f"Deployment/{key.name}"], "restartWindows": [window]})
        first = cluster.read_credentials(key)
        cluster.nodes.connected = lambda: [(first.login, "10.0.0.7")]
        template = simulation.get(workload)["spec"]["template"]

        def is_restarted():
            return simulation.get(workload)["spec"]["template"] != template

        opens = _find_next(simulation.now + HOUR, 3 * HOUR - _ZONES[zone], DAY)
        closes = opens + minutes * 60
        cluster.skip_to(
            {"before": opens - _MARGIN, "within": closes - _MARGIN, "after": closes + _MARGIN}[when_rotated]
        )
        cluster.require(key, not is_restarted(), _RESTARTED, "without a rotation")
        self._rotate(key)
        cluster.require(key, is_restarted() == (when_rotated == "within"), _RESTARTED, f"rotated {when_rotated} it")
        if when_rotated != "within":
            cluster.skip_to(opens + _MARGIN + (DAY if when_rotated == "after" else 0))
            cluster.settle()
            cluster.require(key, is_restarted(), _RESTARTED, "not in the next window")
        cluster.clean_up(key)

    def _deploy(self, workload):
        labels = {"app": workload.name}
        pod = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "app", "image": "app:1"}]}}
        body = {
            "apiVersion": "apps/v1",
            "kind": "Deployment",
            "metadata": {"namespace": workload.namespace, "name": workload.name},
            "spec": {"replicas": 1, "selector": {"matchLabels": labels}, "template": pod},
        }
        self.simulation.kubectl("apply", body)
