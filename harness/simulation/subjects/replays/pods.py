"""A Kubernetes that keeps workers' pods from starting, or gives them sidecars."""

from harness.simulation.obstacles import OBSTACLES
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.faults import REPORT_SECONDS
from harness.simulation.subjects.replays.workers import ENDED
from sluice.api.objects import Key

_FINISHED = "all workers have finished"


class WorkerPods(Subject):
    """An obstacle lasts until `remove_obstacle`. A mesh is no fault, and stays: replays have to end all the same."""

    name = "pods"

    def prepare(self):
        self._controller = self.simulation.workers.controller
        self._states = {}
        """By the UID of a Job: `_FINISHED`, its obstacle or None, and since when."""
        self._waiting_pods = {}
        """By the UID of a Job: the names of its pods that an obstacle keeps from starting."""

    @action(3, obstacle=OBSTACLES, evicts=(True, False), when=lambda pods, **_: not pods._controller.obstacle)
    def add_obstacle(self, obstacle, evicts):
        self._controller.obstacle = OBSTACLES[obstacle]
        if not evicts:
            return
        for name in list(self._controller.containers):
            self._controller.evict(name)

    @action(
        2, always=True, when=lambda pods: pods._controller.obstacle in {one for one, _ in pods._states.values() if one}
    )
    def remove_obstacle(self):
        """Nobody does before a worker has met it."""
        self.heal()

    @action(2, fail=(False, True), when=lambda pods, fail: not pods._controller.sidecar)
    def inject_sidecars(self, fail):
        self._controller.sidecar = "fails" if fail else "runs"

    def _is_report_due(self):
        faults, now = self.simulation.faults, self.simulation.now
        return faults.is_calm() and any(
            now - since < REPORT_SECONDS if state == _FINISHED else not faults.has_had_time(since)
            for state, since in self._states.values()
        )

    @action(8, always=True, when=_is_report_due)
    def wait_for_report(self):
        self.simulation.wait(REPORT_SECONDS)

    def heal(self):
        self._controller.obstacle = None

    def check(self):
        simulation, before, self._states = self.simulation, self._states, {}
        for codes in self._controller.counted:
            if not codes["worker"]:
                simulation.violate("a sidecar's failure costs a replay no retry", codes)
        for job in simulation.kubernetes.peek_all("Job"):
            meta, controller = job["metadata"], self._controller
            is_finished = len(controller.finished[meta["uid"]]) == job["spec"]["completions"]
            state = _FINISHED if is_finished else controller.find_obstacle(job)
            earlier, since = before.get(meta["uid"], (state, simulation.now))
            if self._has_new_waiting_pods(meta["uid"]):
                since = simulation.now
            self._states[meta["uid"]] = state, (since := since if earlier == state else simulation.now)
            key = Key("ReplayJob", meta["namespace"], meta["ownerReferences"][0]["name"])
            if simulation.faults.has_had_time(since) and simulation.get(key):
                self._check_replay(key, job, state)

    def _has_new_waiting_pods(self, uid):
        """Whether all of a Job's waiting pods were replaced: each pod has its own minute to start."""
        pods = {name for name, pod in self._controller.containers.items() if pod.job_uid == uid and pod.obstacle}
        before, self._waiting_pods[uid] = self._waiting_pods.get(uid), pods
        return bool(before and pods) and before.isdisjoint(pods)

    def _check_replay(self, key, job, state):
        simulation = self.simulation
        phase, message = simulation.get_status(key).get("phase"), simulation.get_condition(key).get("message", "")
        if state == _FINISHED:
            if phase not in ENDED:
                simulation.violate("a replay whose workers have finished ends", f"{key}: {message}")
            if self._controller.has_sidecars(job):
                simulation.violate("no sidecar outlives its replay", key)
        elif state and state not in message:
            simulation.violate("a pod that hasn't started for a minute is named in the condition", f"{key}: {message}")
        elif not state and phase not in ENDED and any(words in message for words in OBSTACLES.values()):
            simulation.violate("a replay goes on when its pods can start", f"{key}: {message}")
