"""Rewinds to each kind of goal. Each is held to the exact offsets and warnings that the manual promises."""

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.replays.workers import ENDED
from harness.simulation.subjects.starts.records import AGES, EVENTS, PLACES, VISITS
from harness.simulation.subjects.starts.rules import is_warned, list_broken_rules

_GOALS = {"Earliest": {"at": "Earliest"}, "Latest": {"at": "Latest"}, "2": {"offset": 2}, "-2": {"shift": -2}}
_SCOPES = {
    "all": ([], PLACES),
    "one topic": ([{"topic": EVENTS}], PLACES[:3]),
    "some partitions": ([{"topic": EVENTS, "partitions": [0, 2]}, {"topic": VISITS}], (PLACES[0], *PLACES[2:])),
}
"""The spec's topics, and the partitions that they mean."""
_COMMITS = {
    "everywhere at the end": dict.fromkeys(PLACES, 0),
    "behind": dict.fromkeys(PLACES, 5),
    "not everywhere": {PLACES[0]: 0, PLACES[3]: 1},
}
"""By partition, how far the group's offset is from the end."""
COMPLETES = "a valid Rewind is completed"
EXACT = "a Rewind moves the group to its goal, in the partitions that it names"
_SKIPS_NOTHING = "a Rewind skips no record unless its request says so"


class ExactRewinds(Subject):
    name = "rewinds"

    @action(
        8,
        always=True,
        to=(*AGES, *AGES, *_GOALS, *_GOALS),
        scope=("all", *_SCOPES),
        commits=_COMMITS,
        only_back=(False, False, True),
        how=("manifest", "manifest", "manifest", "command", "with members"),
    )
    def rewind(self, to, scope="all", commits="everywhere at the end", only_back=False, how="manifest"):
        """``to`` is a goal, or how long ago a time is. Afterwards, ``words`` has what the user was told."""
        simulation, records = self.simulation, self.simulation.records
        logs, group, (topics, places) = records.read_logs(), records.name_new_group(), _SCOPES[scope]
        before = {place: max(0, len(logs[place].entries) - back) for place, back in _COMMITS[commits].items()}
        simulation.kafka.commit(group, before)
        time, time_ms = (None, None) if to in _GOALS else records.find_time(to)
        rewind = {"group": group, "to": _GOALS.get(to) or {"time": time}, "onlyBack": only_back}
        if topics:
            rewind["topics"] = topics
        if how == "command" and scope != "some partitions":
            attempt, self.words = self._run_command(rewind, time or to)
        else:
            attempt = self.run(rewind, has_members=how == "with members")
            self.words = attempt.message
        self._status = attempt.status if attempt else {}
        after = records.get_offsets(group)
        self._is_refused = attempt is None or attempt.phase != "Completed"
        is_behind = any(before[place] < len(logs[place].entries) for place in places if place in before)
        may_be_refused = is_behind and not only_back and to in (*AGES, "2") and after == before
        if self._is_refused and not (may_be_refused and "set spec.rewind.onlyForward" in self.words):
            simulation.violate(COMPLETES, f"{rewind}: {self.words}")
        if attempt is not None:
            simulation.delete(attempt.key)
        if records.read_logs() != logs:  # retention has deleted records in these very seconds
            return
        for place, log in logs.items():
            if place in places and place in before:
                self._check_move(rewind, log, time_ms, before[place], after.get(place, -1))
            elif place in places and place in after:
                self._check_first_offset(rewind, log, time_ms, after[place])
            elif after.get(place) != before.get(place):
                simulation.violate(EXACT, f"{rewind} has moved {place} to {after.get(place)}")
            elif place in places and any(topic == place[0] for topic, _ in before):
                self._check_untouched(rewind, log, time_ms)

    def run(self, rewind, *, has_members=False):
        """Apply a Rewind, and wait for its end. Members leave a moment after it was applied."""
        simulation, kafka = self.simulation, self.simulation.kafka
        if has_members:
            rewind = rewind | {"waitForInactiveSeconds": 600}
            member = kafka.join(rewind["group"], [EVENTS])
        attempt = simulation.workers.create(rewind["group"], {"mode": "Rewind", "rewind": rewind})
        if attempt is None:
            simulation.violate(COMPLETES, simulation.notices[-1])
        if has_members:
            simulation.wait(3)
            kafka.leave(rewind["group"], member)
        simulation.records.wait_until(lambda: attempt.phase in ENDED)
        return attempt

    def _run_command(self, rewind, goal):
        """The Attempt, which is None if the command has created nothing, and what ``group rewind`` has printed."""
        simulation, name = self.simulation, rewind["group"]
        simulation.records.heal()  # nothing restarts the operator while a command runs
        simulation.records.wait_until(lambda: simulation.operator.alive)
        flags = [f"--to={goal}", "--name", name, "--yes", "-n", "shop", "--cluster", "kafka/demo"]
        if rewind["onlyBack"]:
            flags.append("--only-back")
        flags += [f"--topic={one['topic']}" for one in rewind.get("topics", ())]
        spec = {"mode": "Rewind", "rewind": rewind}
        result, attempt = simulation.workers.create_by_command(name, spec, "group", "rewind", name, *flags)
        if (result.exit_code == 0) != (attempt is not None and attempt.phase == "Completed"):
            simulation.violate(COMPLETES, result.output)
        return attempt, result.output.splitlines()[-1]

    def _check_move(self, rewind, log, time_ms, before, after):
        simulation, to, end = self.simulation, rewind["to"], len(log.entries)
        unread = max(before, log.start)
        only_back = rewind["onlyBack"] or to.get("at") != "Latest"
        if only_back and after > unread:
            promise = "with onlyBack, no offset moves ahead" if rewind["onlyBack"] else _SKIPS_NOTHING
            simulation.violate(promise, f"{log.name}: from {before} to {after}")
        if time_ms is not None:
            for promise, details in list_broken_rules(log, time_ms, after, self.words, self._status):
                if after != unread or "misses" in promise or ("deleted" in promise and not self._is_refused):
                    simulation.violate(promise, f"{details}; the Rewind says: {self.words}")
            return
        goal = {"Earliest": log.start, "Latest": end}.get(to.get("at"), to.get("offset", before + to.get("shift", 0)))
        expected = max(log.start, min(goal, unread if only_back else end))
        if after != expected:
            simulation.violate(EXACT, f"{to} has moved {log.name} from {before} to {after}, and not to {expected}")
        if after != goal and "already at the requested offsets" in self.words:
            simulation.violate("a group is said to be at the requested offsets only if it is", self.words)
        is_told = self._is_refused or is_warned(self.words, log.name, "StartDeleted", self._status)
        if max(0, goal) < log.start and not is_told:
            simulation.violate("a Rewind to a deleted offset says so", f"{log.name}: {self.words}")

    def _check_first_offset(self, rewind, log, time_ms, after):
        if after != log.start:
            self.simulation.violate(_SKIPS_NOTHING, f"{log.name} had no offset, and starts at {after}")
        if time_ms is not None:
            for promise, details in list_broken_rules(log, time_ms, after, self.words, self._status):
                self.simulation.violate(promise, f"{details}; the Rewind says: {self.words}")
        elif rewind["to"] != _GOALS["Earliest"]:
            self.simulation.violate(EXACT, f"{rewind} has given {log.name} an offset")

    def _check_untouched(self, rewind, log, time_ms):
        wanted = log.list_records(rewind["to"].get("offset", 0)) if time_ms is None else log.list_wanted(time_ms)
        if wanted and rewind["to"] == _GOALS["Earliest"]:
            self.simulation.violate(EXACT, f"{log.name} has got no offset: {self.words}")
        if wanted and not self._is_refused and not is_warned(self.words, log.name, "NoCommittedOffset", self._status):
            self.simulation.violate("a Rewind names the partitions that get no position", f"{log.name}: {self.words}")

    @action(1, place=PLACES)
    def rewind_and_start_late(self, place):
        """Retention passes a group without a ConsumerGroup after its Rewind, and before its consumers start."""
        simulation, records = self.simulation, self.simulation.records
        log, group = simulation.kafka.find_partition(*place), records.name_new_group()
        records.write(kind="live", first=PLACES.index(place), then=0)
        simulation.kafka.commit(group, {place: log.end})
        attempt = self.run({"group": group, "to": {"at": "Earliest"}})
        simulation.kafka.delete_records(*place, log.start + 2)
        if not records.wait_until(lambda: records.get_offsets(group).get(place) == log.start):
            details = f"it stands at {records.get_offsets(group)}, and the log starts at {log.start}"
            simulation.violate("a rewound group stays within the log until its consumers start", details)
        simulation.delete(attempt.key)
