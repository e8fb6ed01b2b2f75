"""Users who copy with drawn specs, one replay at a time, while records arrive and expire and processes die."""

import itertools
import math
import random
import re

from harness.replay_checks.copy_rules import ALWAYS_TRUE
from harness.simulation.kubernetes.values import merge_patch
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.copying import model
from harness.simulation.subjects.copying.checks import CopyRun
from harness.simulation.subjects.copying.specs import OTHER_CLUSTER_REF, SpecDrawer, write_time
from harness.simulation.subjects.copying.topics import LONG_SOURCE, MINUTE_MS, MISDATED_SOURCE, SOURCES, CopiedTopics
from harness.simulation.subjects.replays.workers import ENDED
from sluice.api.objects import Key

_OTHER_ADDRESS = "test.example:9092"
_GROUPS = {"billing": tuple(SOURCES), "shipping": ("orders", "refunds")}
_INTERRUPTIONS = ("kill", "evict", "delete", "change onError")
_FAULTS = (*[None] * 6, *["open transaction", "kill operator"] * 2, *_INTERRUPTIONS)
_ADVICE = ("Exclude", "Include")
_PATIENCE_SECONDS = 120
_INTO_ONE_PARTITION = {
    "target": {"topic": "copy", "partitioning": "Explicit", "partition": 0},
    "ordering": "AcceptReordering",
}


def _draw_specs(copying):
    return [SpecDrawer(copying.spec_chance, copying.observe()).draw()]


def _has_last_run(copying, **_):
    last = copying.last
    return last is not None and last.attempt is not None and last.attempt.phase in ("Planned", "Completed")


class Copying(Subject):
    """An act returns when its replay has ended, so each new record of a target belongs to that replay.

    Two groups have snapshots: one from early in the logs, and one from three hours later.
    """

    name = "copying"

    def prepare(self):
        simulation = self.simulation
        self._chance = random.Random(f"copying {simulation.seed}")  # noqa: S311 - it has to be repeatable
        self.spec_chance = random.Random(f"specs {simulation.seed}")  # noqa: S311 - only the draw of acts uses it
        self._numbers = itertools.count(1)
        self._completed, self._routes, self.snapshots, self.last = [], [], [], None
        if self._chance.random() < 0.5:
            other = simulation.add_kafka(_OTHER_ADDRESS)
            other.authorizer, other.super_users = True, simulation.kafka.super_users
            other.set_password("sluice", "secret")
        self.topics = CopiedTopics(simulation.kafkas, self._chance)

    def begin(self):
        simulation = self.simulation
        if len(simulation.kafkas) > 1:
            cluster = merge_patch(simulation.cluster.spec, {"external": {"bootstrapServers": [_OTHER_ADDRESS]}})
            simulation.apply("MessagingCluster", OTHER_CLUSTER_REF["namespace"], OTHER_CLUSTER_REF["name"], cluster)
        self._take_snapshots(0.05, 0.45)
        simulation.loop.jump(3 * 3600)
        self._take_snapshots(0.6, 0.95)
        for group in _GROUPS:
            simulation.delete(Key("ConsumerGroup", "shop", group))
        simulation.loop.jump(3 * 3600)
        simulation.wait(2)
        for source, count in SOURCES.items():
            if self._chance.random() < 0.4:
                self.topics.delete_records(source, self._chance.randrange(count), self._chance.randint(1, 4))

    def observe(self):
        topics = self.topics
        return model.Situation(self.simulation.now, topics.read_sources(), topics.read_targets(), list(self.snapshots))

    @action(10, always=True, spec=_draw_specs, fault=_FAULTS, on_error=_ADVICE)
    def copy(self, spec, fault=None, on_error="Exclude"):
        """Run a replay. If it fails, continue it as its message says, with ``on_error`` for an expression."""
        self._run(f"copy-{next(self._numbers)}", spec, fault, on_error)

    @action(2, always=True, spec=_draw_specs, on_expired=("Fail", "Skip"), index=range(6), on_error=_ADVICE)
    def copy_while_records_expire(self, spec, on_expired, index, on_error="Exclude"):
        """The plan's partition of this ``index`` loses the first two offsets of its range."""
        spec = merge_patch(spec, {"source": {"onExpired": on_expired}})
        self._run(f"copy-{next(self._numbers)}", spec, on_error=on_error, expiring=index)

    @action(
        1.5,
        always=True,
        when=lambda copying, **_: LONG_SOURCE not in copying.simulation.kafka.topics,
        fields=(
            {},
            *[{"latenessSeconds": 6 * 3600, "readToEnd": False}] * 2,
            {"readToEnd": False},
            {"readToEnd": True},
        ),
        stragglers=((), (0,), (1,), (2,), (0, 1)),
    )
    def copy_from_long_log(self, fields, stragglers):
        end = {"time": write_time(self.topics.create_long_source(stragglers))}
        spec = {"source": {"topic": LONG_SOURCE, "range": {"to": end, **fields}}} | _INTO_ONE_PARTITION
        self._run(f"copy-{next(self._numbers)}", spec)
        first_unread_stretch = 2 if "latenessSeconds" in fields else 1
        if fields.get("readToEnd") is False and all(stretch < first_unread_stretch for stretch in stragglers):
            self._check_shortcut()

    def _check_shortcut(self):
        plan = self.last.attempt.status.get("plan") if self.last.attempt else None
        if plan and plan["offsets"] >= self.simulation.kafka.find_partition(LONG_SOURCE, 0).end:
            self.simulation.violate("a replay reads as far as its spec says", f"{self.last.spec} reads to the end")

    @action(is_epilogue=True, older_batches=(0, 1, 3), minutes=(0.5, 5, 20))
    def copy_from_misdated_log(self, older_batches, minutes):
        """Copy the last ``minutes`` of a log in which Kafka's lookup of a time can find nothing."""
        now_ms = self.topics.create_misdated_source(older_batches)
        start = {"time": write_time(now_ms - int(minutes * MINUTE_MS))}
        spec = {"source": {"topic": MISDATED_SOURCE, "range": {"from": start}}} | _INTO_ONE_PARTITION
        self._run(f"copy-{next(self._numbers)}", spec)

    @action(3, always=True, when=_has_last_run, has_new_run_id=(False, True, True))
    def apply_again(self, has_new_run_id):
        """Delete the last ReplayJob, and apply it again; after a dry run, as a real replay."""
        last = self.last
        self._remove(last.attempt)
        spec = merge_patch(last.spec, {"dryRun": None})
        if has_new_run_id:
            spec["runId"] = f"run-{next(self._numbers)}"
        if has_new_run_id or last.spec.get("dryRun"):
            self._run(last.name, spec)
            return
        run = self.last = CopyRun(self.simulation, last.name, spec, self.observe())
        run.attempt = self.simulation.workers.create(run.name, spec)
        self._wait_for_end(run.attempt)
        run.check_nothing_written(self.topics.read_targets(), "a replay runs once")
        if run.attempt.phase != "AlreadyCompleted":
            self.simulation.violate("a replay runs once", f"{run.attempt.phase}: {run.attempt.message}")

    @action(0.7, source=SOURCES, part=(0.3, 0.3, 1))
    def delete_beginning(self, source, part):
        log = self.topics.list_logs(source)[1]
        self.topics.delete_records(source, log.index, max(log.start, int(log.end * part)))

    @action(1, when=lambda copying, offset: not copying.snapshots[-1].is_of_rewind, offset=(2, 5))
    def rewind_group(self, offset):
        """A Rewind takes a snapshot too, and its goal counts as the group's position from then on."""
        simulation, group = self.simulation, "billing"
        before = dict(simulation.kafka.groups[group].offsets)
        rewind = {"group": group, "to": {"offset": offset}}
        if max(before.values(), default=0) <= offset:
            rewind["onlyForward"] = True
        attempt = simulation.workers.create("rewind", {"mode": "Rewind", "rewind": rewind})
        self._wait_for_end(attempt)
        simulation.expect_ready(attempt.key)
        name, after = attempt.status["rewind"]["snapshot"], dict(simulation.kafka.groups[group].offsets)
        self.snapshots.append(model.GroupSnapshot(name, group, _read_snapshot_time(name), before, is_of_rewind=True))
        self.snapshots.append(model.GroupSnapshot(None, group, math.ceil(simulation.now), after, is_of_rewind=True))
        simulation.wait(1)

    def _take_snapshots(self, least, most):
        """Have each group commit between these parts of each log, and ask for a snapshot of that."""
        simulation, request, positions = self.simulation, f"at {least}", {}
        for group, sources in _GROUPS.items():
            logs = [log for source in sources for log in self.topics.list_logs(source)]
            positions[group] = {log.place: int(log.end * self._chance.uniform(least, most)) for log in logs}
            simulation.kafka.commit(group, positions[group])
            spec = {"clusterRef": CLUSTER_REF, "topics": list(sources)}
            simulation.apply("ConsumerGroup", "shop", group, spec, annotations={"sluice.dev/snapshot": request})

        def read_status(group):
            return simulation.get_status(Key("ConsumerGroup", "shop", group)).get("snapshots", {})

        if not self._wait_until(lambda: all(read_status(group).get("request") == request for group in _GROUPS)):
            simulation.violate("a snapshot is taken on request", [read_status(group) for group in _GROUPS])
        for group in _GROUPS:
            name = read_status(group)["requested"]
            self.snapshots.append(model.GroupSnapshot(name, group, _read_snapshot_time(name), positions[group]))

    def _run(self, name, spec, fault=None, on_error="Exclude", expiring=None):
        simulation = self.simulation
        [(source, _, (is_elsewhere, _)), *_] = pairs = list(model.list_topic_pairs(spec))
        if any(target == "live" for _, _, (_, target) in pairs):
            self.topics.write_as_application(simulation.kafkas[is_elsewhere])
        transaction = None
        if fault == "open transaction":
            transaction = simulation.kafka.begin("shop-checkout", timeout_ms=600_000)
            self.topics.write_late_records(source, 0, transaction)
            self.topics.write_late_records(source, 0)
        # These copies repeat one another on purpose, so that they meet records in their targets.
        routes = {(source, target) for source, _, target in pairs}
        if any(routes & earlier for other, earlier in self._routes if other != name):
            spec = spec | {"accept": sorted({*spec.get("accept", ()), "CopiedBefore"})}
        self._routes.append((name, routes))
        if fault in _INTERRUPTIONS:
            spec = spec | {"pace": {"recordsPerSecond": 4}}
        if fault == "change onError" and "value" not in spec.get("select", {}):
            spec = merge_patch(spec, {"select": {"value": {"cel": ALWAYS_TRUE}}})
        run = self.last = CopyRun(simulation, name, spec, self.observe())
        is_planned = self._plan(run, self._chance.randint(1, 30) if fault == "kill operator" else None)
        if transaction:
            simulation.wait(3)  # so that a worker has to wait for it
            simulation.kafka.commit(transaction)
        if not is_planned:
            run.check_nothing_written(self.topics.read_targets(), "a refused replay copies nothing")
        elif spec.get("dryRun"):
            simulation.wait(3)
            run.check_dry_run(self.topics.read_targets())
        else:
            # A pod needs a second to start, so no worker has read anything yet.
            if expiring is not None:
                self._expire_records(run, expiring)
            if source in SOURCES:
                self.topics.write_late_records(source, 0)
            if fault in _INTERRUPTIONS:
                self._interrupt(run, fault)
            self._see_through(run, on_error)
        simulation.operator.writes_left = None

    def _plan(self, run, operator_writes):
        """Apply the spec, and check its plan or its refusal; whether it has a plan."""
        simulation = self.simulation
        attempt = run.attempt = simulation.workers.create(run.name, run.spec)
        simulation.operator.writes_left = operator_writes
        if attempt is None:
            run.check_refusal(next(one.text for one in reversed(simulation.notices) if one.source == "refusal"))
            return False
        if not self._wait_until(lambda: attempt.planned):
            simulation.violate("a replay gets a plan, or is refused", f"{run.spec}: {attempt.message}")
        if attempt.phase == "Refused":
            run.check_refusal(attempt.message)
            return False
        if "plan" not in attempt.status:
            simulation.violate("a new replay runs", f"{run.spec} is {attempt.phase}: {attempt.message}")
        run.check_plan()
        return True

    def _expire_records(self, run, index):
        entries = list(run.read_plan().items())
        (source, partition), planned = entries[index % len(entries)]
        if count := min(2, planned["end"] - planned["start"]):
            self.topics.delete_records(source, partition, planned["start"] + count)
            run.note_expiry(source, partition, planned["start"] + count, count)

    def _interrupt(self, run, how):
        """Once some records are committed, end a worker's pod, or delete the ReplayJob and apply it again."""
        self._wait_until(lambda: self.topics.read_targets() != run.situation.targets or run.attempt.phase in ENDED)
        if how in ("kill", "evict"):
            self.simulation.workers.end_pod(how=how, then=0)
        elif run.attempt.phase == "Running" and not run.list_failure_reasons():
            self._remove(run.attempt)
            if how == "change onError" and run.spec["select"]["value"].get("onError", "Fail") == "Fail":
                run.spec = merge_patch(run.spec, {"select": {"value": {"onError": "Exclude"}}})
            run.spec = merge_patch(run.spec, {"pace": None, "parallelism": 3})
            run.attempt = self.simulation.workers.create(run.name, run.spec)
            run.may_have_ended = True

    def _see_through(self, run, on_error):
        self._wait_for_end(run.attempt)
        run.check_end(self.topics.read_targets())
        advice = {
            "InvalidRecord": {"select": {"value": {"onError": on_error}}},
            "RangeLost": {"source": {"onExpired": "Skip"}},
        }
        if reasons := run.list_failure_reasons() & advice.keys():
            self._remove(run.attempt)
            for reason in sorted(reasons):
                run.spec = merge_patch(run.spec, advice[reason])
            run.update_prediction()
            run.attempt = self.simulation.workers.create(run.name, run.spec)
            self._see_through(run, on_error)
        elif run.attempt.phase == "Completed":
            run.check_repeats(self._completed)
            self._completed.append(run)

    def _remove(self, attempt):
        self.simulation.operator.writes_left = None
        if not self._wait_until(lambda: self.simulation.workers.remove(attempt)):
            self.simulation.violate("a ReplayJob can be deleted", f"{attempt.key}: {attempt.message}")

    def _wait_for_end(self, attempt):
        if not self._wait_until(lambda: attempt.phase in ENDED):
            self.simulation.violate("a replay ends", f"{attempt.spec}: {attempt.message}")

    def _wait_until(self, is_done):
        deadline = self.simulation.now + _PATIENCE_SECONDS
        while not is_done():
            if self.simulation.now > deadline:
                return False
            self.simulation.wait(0.5)
        return True


def _read_snapshot_time(name):
    return model.read_time(re.search(r"\d{8}t\d{6}z", name)[0].upper())
