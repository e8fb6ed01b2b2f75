"""A cloud's storage driver, which expands volumes and applies VolumeAttributesClasses."""

from dataclasses import dataclass

from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.production.machines import measure_claim
from harness.simulation.subjects.production.pod_status import write_time
from sluice.api.resources import parse_quantity

CLAIM = "PersistentVolumeClaim"


def measure_capacity(claim):
    return int(parse_quantity(claim["status"].get("capacity", {}).get("storage", 0)))


@dataclass(frozen=True)
class Cloud:
    """The default expands any volume at once.

    Attributes:
        seconds: the time that a change of a volume takes.
        pause: the seconds after an expansion in which the cloud refuses the next one.
        refuses: every change is infeasible.
        is_offline: a file system grows only when its volume is mounted again.
        forgets_file_systems: the claim gets its capacity, but the file system stays as it is.
    """

    seconds: float = 0
    pause: float = 0
    refuses: bool = False
    is_offline: bool = False
    forgets_file_systems: bool = False


class VolumeDriver:
    """``wake(seconds)`` has `play` called again after that time."""

    def __init__(self, server, now, wake):
        self._server, self._now, self._wake = server, now, wake
        self._cloud = Cloud()
        self._due, self._expanded, self._mounted, self._small = {}, {}, {}, {}

    def change_cloud(self, cloud):
        self._cloud = cloud
        self._due.clear()
        self._small.clear()
        self._wake(0)

    def mount(self, claim):
        self._mounted[claim["metadata"]["uid"]] = self._now()
        if self._cloud.is_offline or "volumeAttributesClassName" in claim["spec"]:
            self._wake(0)

    def measure_file_system(self, claim):
        return self._small.get(claim["metadata"]["uid"]) or measure_capacity(claim)

    def play(self):
        """Advance the changes of all volumes; returns the bound claims."""
        for claim in self._list_bound():
            resized = self._resize(claim) if measure_claim(claim) > measure_capacity(claim) else {}
            if status := resized | self._modify(claim):
                self._server.merge(CLAIM, CLUSTER.namespace, claim["metadata"]["name"], {"status": status})
        return self._list_bound()

    def _list_bound(self):
        return [one for one in self._server.peek_all(CLAIM, CLUSTER.namespace) if one["status"]["phase"] == "Bound"]

    def _find_end(self, change, earliest=0):
        if change not in self._due:
            self._due[change] = max(self._now(), earliest) + self._cloud.seconds
            if self._due[change] > self._now():
                self._wake(self._due[change] - self._now() + 0.001)
        return self._due[change]

    def _resize(self, claim):
        cloud, uid, now = self._cloud, claim["metadata"]["uid"], self._now()
        if cloud.refuses:
            return _describe("ControllerResizeInfeasible", "ControllerResizeError", message="the size is out of range")
        allowed = self._expanded.get(uid, 0) + cloud.pause
        end = self._find_end((uid, measure_claim(claim)), allowed)
        if now < allowed:
            return _describe("ControllerResizeInProgress", "ControllerResizeError", message="it was modified recently")
        if now < end:
            return _describe("ControllerResizeInProgress", "Resizing")
        if cloud.is_offline and self._mounted[uid] < end:
            return _describe("NodeResizePending", "FileSystemResizePending", lastTransitionTime=write_time(end))
        if cloud.forgets_file_systems:
            self._small.setdefault(uid, measure_capacity(claim))
        self._expanded[uid] = now
        return {
            "capacity": claim["spec"]["resources"]["requests"],
            "conditions": None,
            "allocatedResourceStatuses": None,
        }

    def _modify(self, claim):
        wanted = claim["spec"].get("volumeAttributesClassName")
        if wanted == claim["status"].get("currentVolumeAttributesClassName"):
            return {"modifyVolumeStatus": None} if "modifyVolumeStatus" in claim["status"] else {}
        if not self._cloud.refuses and self._find_end((claim["metadata"]["uid"], wanted)) <= self._now():
            return {"currentVolumeAttributesClassName": wanted, "modifyVolumeStatus": None}
        state = "Infeasible" if self._cloud.refuses else "InProgress"
        return {"modifyVolumeStatus": {"targetVolumeAttributesClassName": wanted, "status": state}}


def _describe(state, type_, **more):
    return {"allocatedResourceStatuses": {"storage": state}, "conditions": [{"type": type_, "status": "True", **more}]}
