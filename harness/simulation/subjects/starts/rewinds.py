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
        self._status = attempt.status
        if attempt.phase != "Completed":
            simulation.violate(COMPLETES, f"{rewind}: {attempt.message}")
        after = records.get_offsets(group)
        simulation.delete(attempt.key)
        if records.read_logs() != logs:  # retention has deleted records in these very seconds
            return
        for place, log in logs.items():
            if place in places and place in before:
                self._check_move(rewind, log, time_ms, before[place], after.get(place, -1))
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
        """The Attempt, and what ``group rewind`` has printed."""
        simulation, name = self.simulation, rewind["group"]
        simulation.records.heal()  # nothing restarts the operator while a command runs
        simulation.records.wait_until(lambda: simulation.operator.alive)
        flags = [f"--to={goal}", "--name", name, "--yes", "-n", "shop", "--cluster", "kafka/demo"]
        if rewind["onlyBack"]:
            flags.append("--only-back")
        flags += [f"--topic={one['topic']}" for one in rewind.get("topics", ())]
        spec = {"mode": "Rewind", "rewind": rewind}
        result, attempt = simulation.workers.create_by_command(name, spec, "group", "rewind", name, *flags)
        if attempt is None or result.exit_code != 0:
            simulation.violate(COMPLETES, result.output)
        return attempt, result.output.splitlines()[-1]

    def _check_move(self, rewind, log, time_ms, before, after):
        simulation, to, end = self.simulation, rewind["to"], len(log.entries)
        unread = max(before, log.start)
        if rewind["onlyBack"] and after > unread:
            simulation.violate("with onlyBack, no offset moves ahead", f"{log.name}: from {before} to {after}")
        if time_ms is not None:
            has_stayed = rewind["onlyBack"] and after == unread
            for promise, details in list_broken_rules(log, time_ms, after, self.words, self._status):
                if not has_stayed or "misses" in promise or "deleted" in promise:
                    simulation.violate(promise, f"{details}; the Rewind says: {self.words}")
            return
        goal = {"Earliest": log.start, "Latest": end}.get(to.get("at"), to.get("offset", before + to.get("shift", 0)))
        expected = max(log.start, min(goal, unread if rewind["onlyBack"] else end))
        if after != expected:
            simulation.violate(EXACT, f"{to} has moved {log.name} from {before} to {after}, and not to {expected}")
        if max(0, goal) < log.start and not is_warned(self.words, log.name, "StartDeleted", self._status):
            simulation.violate("a Rewind to a deleted offset says so", f"{log.name}: {self.words}")

    def _check_untouched(self, rewind, log, time_ms):
        wanted = log.list_records(rewind["to"].get("offset", 0)) if time_ms is None else log.list_wanted(time_ms)
        if wanted and not is_warned(self.words, log.name, "NoCommittedOffset", self._status):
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
        if not records.wait_until(lambda: records.get_offsets(group) == {place: log.start}):
            details = f"it stands at {records.get_offsets(group)}, and the log starts at {log.start}"
            simulation.violate("a rewound group stays within the log until its consumers start", details)
        simulation.delete(attempt.key)
