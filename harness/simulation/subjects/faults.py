"""Acts that let time pass, kill or stop the operator, and make Kafka unreachable, reject requests or throttle."""

from harness.simulation.subject import Subject, action, to_seconds

REPORT_SECONDS = 100
"""Time in which a condition tells of a change: the manual's minute, and the pauses between the operator's looks."""
_REFUSED_RETRY_SECONDS = 300
"""The manual: Sluice repeats a refused request every five minutes."""
_REFUSALS = {
    "DescribeConfigs": "TOPIC_AUTHORIZATION_FAILED",
    "IncrementalAlterConfigs": "POLICY_VIOLATION",
    "CreateAcls": "CLUSTER_AUTHORIZATION_FAILED",
    "DeleteAcls": "CLUSTER_AUTHORIZATION_FAILED",
    "DeleteTopics": "TOPIC_AUTHORIZATION_FAILED",
    "DescribeClientQuotas": "CLUSTER_AUTHORIZATION_FAILED",
    "DescribeUserScramCredentials": "CLUSTER_AUTHORIZATION_FAILED",
    "OffsetFetch": "GROUP_AUTHORIZATION_FAILED",
}


class Faults(Subject):
    """A fault lasts until `mend`. `is_calm` tells checks whether the operator can do its work."""

    name = "faults"
    _calm_since, _operator = 0.0, None

    def is_calm(self):
        simulation, kafka = self.simulation, self.simulation.kafka
        is_faulty = kafka.unreachable or kafka.refuses or kafka.throttles or simulation.operator_stays_away
        return simulation.operator.alive and not is_faulty

    def has_had_time(self, since):
        """Whether one operator has run for `REPORT_SECONDS` after ``since``, without a fault or a jump of the clock."""
        simulation = self.simulation
        return simulation.now - max(since, self._calm_since, simulation.loop.jumped_to) >= REPORT_SECONDS - 1e-3

    def check(self):
        simulation = self.simulation
        if simulation.operator is not self._operator:
            self._calm_since, self._operator = simulation.now, simulation.operator
        if not self.is_calm():
            retry = _REFUSED_RETRY_SECONDS if simulation.kafka.refuses else 0
            self._calm_since = max(self._calm_since, simulation.now + retry)

    @action(2, always=True, time=("20s", "70s"))
    def wait(self, time):
        self.simulation.wait(to_seconds(time))

    @action(4, always=True, time=("15m", "2h", "25h", "2d", "4d", "8d", "40d"))
    def skip(self, time):
        self.simulation.skip(to_seconds(time))

    @action(2, writes=range(1, 12))
    def kill_operator_after(self, writes):
        self.simulation.operator.writes_left = writes

    @action(0.5)
    def stop_operator(self):
        self.simulation.operator_stays_away = True
        self.simulation.operator.kill()

    @action(0.5)
    def cut_off_kafka(self):
        self.simulation.kafka.unreachable = True

    @action(0.7, request=_REFUSALS)
    def refuse(self, request):
        self.simulation.kafka.refuses[request] = _REFUSALS[request]

    @action(0.7, fetches=(1, 3, 20))
    def throttle(self, fetches):
        self.simulation.kafka.throttles = fetches

    @action(12, always=True, when=lambda faults: not faults.is_calm())
    def mend(self):
        self.heal()

    def heal(self):
        simulation, kafka = self.simulation, self.simulation.kafka
        kafka.unreachable = kafka.throttles = simulation.operator_stays_away = False
        kafka.refuses.clear()
        simulation.operator.writes_left = None
