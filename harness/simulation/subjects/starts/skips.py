"""Skips of one record: when Sluice offers them, and what they do if the group gets past the record before it stops."""

from harness.simulation.simulation import OPERATOR_PRINCIPAL
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.replays.workers import ENDED
from harness.simulation.subjects.starts.rewinds import COMPLETES
from sluice.api.objects import Key

NEVER_BACK = "a request that only moved a group forward when it was confirmed never moves it back"
_UNDONE = "an undo returns the group to the offsets that it had before the Rewind"
_OFFERED = "a stuck group is offered a skip unless the partition's member is committing elsewhere"
_RECORDS = 20
_POISON = 7
_MEMBER = "reader"
READS_ON = (0, 1, 9)
COMMITTERS = ("nobody", "the same member", "another member")
WAYS = ("manifest", "group rewind", "replay create")


class Skips(Subject):
    """Each act has its own topic and group, which is at the poison record in both partitions."""

    name = "skips"

    @action(is_epilogue=True, how=("manifest", *WAYS), reads_on=(*READS_ON, 9), in_both=(False, True))
    def skip_record(self, how, reads_on, in_both=False):
        """``reads_on`` is the number of records that the consumers process in partition 0 after the confirmation."""
        simulation, kafka, records = self.simulation, self.simulation.kafka, self.simulation.records
        name = self._start_group()
        attempt = self._request(name, how, [0, 1] if in_both else [0])

        kafka.commit(name, {(name, 0): _POISON + reads_on}, member=_MEMBER)
        simulation.wait(3)
        before = records.get_offsets(name)
        mark = len(kafka.journal)
        kafka.leave(name)
        records.wait_until(lambda: attempt.phase in ENDED)
        self._check_direction(name, mark, attempt)
        expected = {(name, 0): _POISON + max(1, reads_on), (name, 1): _POISON + in_both}
        if attempt.phase != "Completed" or records.get_offsets(name) != expected:
            simulation.violate(COMPLETES, f"the group is at {records.get_offsets(name)}: {attempt.message}")

        if in_both:
            self._cancel_undo(name, attempt, expected)
        simulation.annotate(attempt.key, {"sluice.dev/undo": "now"})
        records.wait_until(lambda: attempt.phase == "Undone")
        if attempt.phase != "Undone" or records.get_offsets(name) != before:
            simulation.violate(_UNDONE, f"{before} has become {records.get_offsets(name)}: {attempt.message}")
        simulation.delete(attempt.key)

    def _cancel_undo(self, name, attempt, expected):
        simulation = self.simulation
        simulation.kafka.join(name, name, _MEMBER)
        simulation.annotate(attempt.key, {"sluice.dev/undo": "by mistake"})
        simulation.wait(3)
        since = simulation.now
        simulation.annotate(attempt.key, {"sluice.dev/cancel": "now"})
        simulation.kafka.leave(name)
        is_told = simulation.records.wait_until(
            lambda: any(one.reason == "Cancelled" for one in simulation.find_notices(attempt.key, since))
        )
        if not is_told or simulation.records.get_offsets(name) != expected:
            simulation.violate("an undo that was cancelled while it waited moves nothing", attempt.message)

    @action(0.5, is_epilogue=True, committer=COMMITTERS)
    def stall(self, committer):
        """The group stands still in partition 0 for seven minutes, while ``committer`` commits in partition 1."""
        simulation, kafka = self.simulation, self.simulation.kafka
        simulation.records.heal()  # a new operator begins the five minutes again
        simulation.records.wait_until(lambda: simulation.operator.alive)
        name = self._start_group()
        member = kafka.join(name, name, "second reader") if committer == "another member" else _MEMBER
        key = Key("ConsumerGroup", "shop", name)
        simulation.apply(*key, {"clusterRef": CLUSTER_REF, "topics": [name]})
        for minute in range(7):
            kafka.produce(name, 0, b"value")
            if committer != "nobody":
                kafka.commit(name, {(name, 1): _POISON + minute}, member=member)
            simulation.wait(60)
        message = (simulation.get_condition(key, "Stuck") or {}).get("message", "")
        is_offered = f"--topic {name}:0 --to {_POISON + 1} --only-forward" in message
        if f"{name}-0" not in message or is_offered == (committer == "the same member"):
            simulation.violate(_OFFERED, f"{committer} commits: {message}")

    def _start_group(self):
        kafka, name = self.simulation.kafka, self.simulation.records.name_new_group()
        kafka.create_topic(name, 2, {"retention.ms": "-1"})
        for number in range(2):
            kafka.produce(name, number, *[b"value"] * _RECORDS)
        kafka.join(name, name, _MEMBER)
        kafka.commit(name, {(name, 0): _POISON, (name, 1): _POISON}, member=_MEMBER)
        return name

    def _request(self, name, how, partitions):
        simulation = self.simulation
        simulation.records.heal()  # nothing restarts the operator while a command runs
        simulation.records.wait_until(lambda: simulation.operator.alive)
        topics = [{"topic": name, "partitions": partitions}]
        rewind = {"group": name, "topics": topics, "to": {"offset": _POISON + 1}, "waitForInactiveSeconds": 600}
        spec = {"mode": "Rewind", "rewind": rewind | {"onlyForward": True}}
        if how == "manifest":
            return simulation.workers.create(name, spec)
        words = ["group", "rewind", name, "--name", name]
        if how == "replay create":
            words = ["replay", "create", name, "--rewind", name, "--wait=10m"]
        flags = [f"--topic={name}:{','.join(map(str, partitions))}", f"--to={_POISON + 1}", "--only-forward", "--yes"]
        result, attempt = simulation.workers.create_by_command(
            name, spec, *words, *flags, "--cluster=kafka/demo", "-n", "shop"
        )
        if attempt is None:
            simulation.violate(COMPLETES, result.output)
        return attempt

    def _check_direction(self, name, mark, attempt):
        for change in self.simulation.kafka.journal[mark:]:
            is_of_group = change.kind == "offset" and change.subject[:2] == (name, name)
            if is_of_group and change.principal == OPERATOR_PRINCIPAL and change.after < change.before:
                self.simulation.violate(NEVER_BACK, f"from {change.before} to {change.after}: {attempt.message}")
