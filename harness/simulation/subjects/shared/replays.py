"""Users who copy, redrive and rewind the shared topics, several at a time, and steer these replays."""

import math
from dataclasses import dataclass, field

from harness.simulation.kubernetes.values import merge_patch
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.replays.workers import ENDED
from harness.simulation.subjects.shared.archive import ARCHIVE
from harness.simulation.subjects.shared.clients import GROUPS, SOURCES
from harness.simulation.subjects.shared.topics import CUSTOMERS, KEYS, LETTERS, NAMES, NAMESPACE, ORDERS
from sluice.api.objects import Key

_MOST_REPLAYS = 4
OTHER = {ORDERS: CUSTOMERS, CUSTOMERS: ORDERS}
_SLOW = {"pace": {"recordsPerSecond": 1}}
COPY_OPTIONS = {
    "none": {},
    "last 2 days": {"source": {"range": {"from": {"ago": "2d"}}}},
    "by key": {"target": {"partitioning": "ByKey"}},
    "skip expired": {"source": {"onExpired": "Skip"}},
    "skip superseded": {"ordering": "SkipSuperseded"},
    "validate": {"validation": {"onInvalid": "DeadLetter", "deadLetterTopic": LETTERS}},
}
GOALS = {"the start": {"at": "Earliest"}, "the end": {"at": "Latest"}, "2 back": {"shift": -2}}
_STATES = ("quick", "quick", "slow", "slow", "suspended")
_MOSTLY = (True, True, True, False)


@dataclass(eq=False)
class Replay:
    """A ReplayJob by its name, through all its objects. Times are infinite until the event has happened.

    Attributes:
        status: the last one, and ``plan`` the last plan in any status, which first showed at ``planned``.
        moves: each (topic, partition, from, to) that a plan of a Rewind has had.
        running_since: since when its phase has been Running or Suspended without a break.
    """

    key: Key
    spec: dict
    applied: float
    status: dict = field(default_factory=dict)
    plan: dict = field(default_factory=dict)
    moves: set = field(default_factory=set)
    planned: float = math.inf
    begun: float = math.inf
    running_since: float = math.inf
    is_undone: bool = False

    @property
    def phase(self):
        return self.status.get("phase")

    @property
    def words(self):
        """Its conditions, and the warnings of its plan."""
        messages = dict.fromkeys(one["message"] for one in self.status.get("conditions", ()))
        return "; ".join([*messages, *self.plan.get("warnings", ())])

    def find_planned_range(self, partition):
        parts = [one for one in self.plan.get("partitions", ()) if one["partition"] == partition]
        return range(parts[0]["start"], parts[0]["end"]) if parts else range(0)

    def leaves_out(self, partition, offset):
        """Whether the offset is outside the plan's range, or in one of its gaps."""
        texts = self.plan.get("gaps", {}).get(str(partition), "").split(",")
        gaps = [[*map(int, text.split("-"))] for text in texts if text]
        return offset not in self.find_planned_range(partition) or any(gap[0] <= offset <= gap[-1] for gap in gaps)


def _has_room(replays, **_):
    return len(replays.all) < _MOST_REPLAYS


class SharedReplays(Subject):
    """``all`` has each `Replay` by its name. Copies have provenance, by which checks know who wrote them."""

    name = "replays"

    def prepare(self):
        self._steered_at = -math.inf
        self.all = {}
        self.simulation.kubernetes.watch(self._note_status, {"ReplayJob"})

    @action(4, always=True, when=_has_room, source=SOURCES, option=COPY_OPTIONS, state=_STATES, repeats=_MOSTLY)
    def copy(self, source, option="none", state="quick", repeats=True):
        """Copy one topic into the other; from the Archive, if the history has one."""
        read = {"topic": source} | ({"archive": {"name": ARCHIVE.name}} if self.simulation.archive.exists else {})
        spec = {"source": read, "target": {"topic": OTHER[source]}, "ordering": "AcceptReordering"}
        if repeats:
            spec["accept"] = ["CopiedBefore"]
        self._create("copy", merge_patch(spec, COPY_OPTIONS[option]) | {"provenance": "Headers"}, state, repeats)

    @action(2.5, when=_has_room, waiting=_MOSTLY, back=_MOSTLY, state=_STATES, repeats=_MOSTLY)
    def redrive(self, waiting=True, back=True, state="quick", repeats=True):
        """Send dead letters ``back``, or else to the other topic."""
        routes = [{"origin": name} | ({} if back else {"target": OTHER[name]}) for name in SOURCES]
        spec = {
            "mode": "Redrive",
            "source": {"topic": LETTERS, "range": {"from": {"at": "Waiting" if waiting else "Earliest"}}},
            "redrive": {"format": self.simulation.clients.letter_format, "topics": routes, "onUnroutable": "Skip"},
            "provenance": "Headers",
            "ordering": "AcceptReordering",
        }
        if repeats and not waiting:
            spec["accept"] = ["CopiedBefore"]
        self._create("redrive", spec, state, repeats)

    @action(3, when=_has_room, group=GROUPS, to=(*GOALS, "a day ago"), name=(None, None, *SOURCES), repeats=_MOSTLY)
    def rewind(self, group, to, name=None, repeats=True):
        goal = GOALS.get(to) or {"time": self.simulation.write_date(self.simulation.now - 86_400)}
        rewind = {"group": group, "to": goal, "waitForInactiveSeconds": 600}
        if name:
            rewind |= {"topics": [{"topic": name}]}
        self._create("rewind", {"mode": "Rewind", "rewind": rewind}, "quick", repeats)

    def list_pending(self):
        """The replays that have an object, and haven't ended."""
        return [replay for replay in self.all.values() if self.simulation.get(replay.key) and replay.phase not in ENDED]

    def list_names(self, *phases):
        statuses = {name: self.simulation.get_status(replay.key) for name, replay in self.all.items()}
        return [name for name, status in statuses.items() if status.get("phase") in phases]

    @action(1, name=lambda replays: replays.list_names("Running", "AwaitingApproval"), verb=("suspend", "cancel"))
    def stop(self, name, verb):
        self._steer(name, verb)

    @action(2.5, always=True, name=lambda replays: replays.list_names("Suspended"))
    def resume(self, name):
        self._steer(name, "resume")

    @action(1.5, name=lambda replays: [name for name in replays.list_names("Completed") if "rewind" in name])
    def undo(self, name):
        self.all[name].is_undone = True
        self._steer(name, "undo")

    @action(0.7, name=lambda replays: list(replays.all))
    def apply_again(self, name):
        """Delete the ReplayJob, and apply it as it was."""
        simulation, replay = self.simulation, self.all[name]
        if simulation.workers.remove(replay):
            simulation.apply(*replay.key, replay.spec)

    def resume_all(self):
        for name in self.list_names("Suspended"):
            self.resume(name=name, then=5)

    def heal(self):
        if self.simulation.now < self._steered_at + 1:  # the status doesn't show that suspension yet
            self.simulation.wait(5)
        self.resume_all()

    def notice_restore(self, backup_time, with_statuses):
        for replay in self.all.values():
            replay.status, replay.running_since = self.simulation.get_status(replay.key), math.inf

    def _steer(self, name, verb):
        simulation = self.simulation
        # Of a suspend and a resume that are new at once, the later one wins, and their times have whole seconds.
        simulation.wait(1)
        simulation.annotate(self.all[name].key, {f"sluice.dev/{verb}": simulation.write_date(simulation.now)})
        self._steered_at = simulation.now

    def _create(self, prefix, spec, state, repeats):
        simulation, key = self.simulation, Key("ReplayJob", NAMESPACE, f"{prefix}-{len(self.all)}")
        spec = {"clusterRef": CLUSTER_REF, **spec, **({} if state == "quick" else _SLOW)}
        if repeats:
            once = [name for name in NAMES if self._get_spec(name).get("delivery") == "AtMostOnce"]
            if once:
                spec |= {"allowRepeatsIn": once}
        replay = self.all[key.name] = Replay(key, spec, simulation.now)
        if simulation.apply(*key, spec) and state == "suspended":
            for _ in range(4):
                if replay.phase not in (*ENDED, "Running", "AwaitingApproval"):
                    simulation.wait(1)
            self._steer(key.name, "suspend")

    def _get_spec(self, name):
        return self.simulation.manifests[KEYS[name]]["spec"]

    def _note_status(self, change, body):
        replay, now = self.all[body["metadata"]["name"]], self.simulation.now
        status = body.get("status") or {}
        plan = status.get("plan") or status.get("rewind")
        if plan and plan["hash"] != (replay.status.get("plan") or replay.status.get("rewind") or {}).get("hash"):
            replay.planned = now
        replay.status, replay.plan = status, plan or replay.plan
        replay.moves |= {
            (one["topic"], one["partition"], one.get("from"), one["to"]) for one in replay.plan.get("positions", ())
        }
        is_running = replay.phase in ("Running", "Suspended") and "startTime" in status
        if is_running or replay.phase == "Completed":
            replay.begun = min(replay.begun, now)
        is_there = change != "DELETED" and "deletionTimestamp" not in body["metadata"]
        replay.running_since = min(replay.running_since, now) if is_running and is_there else math.inf
