"""A day of the archive. Two or three times a day records arrive and Sluice runs; in between the clock jumps."""

import random
from datetime import datetime

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.ages.archive import KEEP
from harness.simulation.subjects.ages.traffic import CUSTOMERS, DAY, HOUR, LEDGER, ORDERS
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.gitops import PAUSED

DAYS = 3 * KEEP // DAY
_HOURS = ((12, 12), (9, 15), (15, 9), (11, 13), (4, 9, 11))
_LONGER = 120
"""Seconds that each jump adds, so that what is daily is due on each day."""
_POINT_SECONDS = 120
"""The manual: an Archive is ready with a restore point of the last two minutes."""
_FATAL_WRITES = 16
"""About twice the writes of a rotation, so that half of the operators die at its very end."""
_POINT_METRIC = "sluice_archive_restore_point_timestamp_seconds"
_FAULTS = (
    None,
    "many updates",
    "slow bucket",
    "lifecycle rule",
    "lost pack and an Erasure",
    "stuck Job",
    "restore from a backup",
    "restore from a backup",
    "pause",
    "short-lived topic",
    "long transaction",
    "writer's clock ahead",
    "writer's clock behind",
    "operator's clock ahead",
    "lost pack",
    "lost pack and a verification",
    "lost summary",
    "unclean election",
    "new partition",
    "outage",
    "new operator",
    "new writer",
)
_CHORES = (
    *[None] * 3,
    "shorter keep",
    "shorter keep",
    "leaked key",
    "interrupted rotation",
    "rotation",
    "hold",
    "hold",
    "verification",
    "slow verification",
    "rotation",
)
_REHEARSALS = (
    *[None] * 4,
    "synchronized copy",
    "replica",
    "restore with a slow expiry",
    "restore onto a small disk with a silent broker",
    "restore with failed workers",
    "restore with a lost pack",
    "replay",
    "replay",
    "restore",
    "restore",
    "restore onto a small disk",
)
"""In these three lists, let a new entry replace a None, so that each seed keeps the other entries that it draws."""


def _list_erased_topics(days):
    return days.erased_topics


def _list_rehearsals(days):
    """They cost as much as two days, so they wait until something has expired."""
    return _REHEARSALS if days.count > KEEP // DAY else (None,)


class Days(Subject):
    """The seed chooses whether a customer is erased never, on some nights, or on all."""

    name = "days"

    def prepare(self):
        chance = random.Random(f"days {self.simulation.seed}")  # noqa: S311 - it has to be repeatable
        self.erased_topics = chance.choice(
            ((None,), (None,), (None, None, None, None, LEDGER, ORDERS, CUSTOMERS), (LEDGER,), (CUSTOMERS,))
        )
        self.count, self._jumps = 0, []

    def begin(self):
        self.await_point()

    @action(
        always=True,
        traffic=range(1000),
        erase=_list_erased_topics,
        fault=_FAULTS,
        chore=_CHORES,
        rehearsal=_list_rehearsals,
    )
    def live(self, traffic, erase=None, fault=None, chore=None, rehearsal=None):
        """``traffic`` seeds the records, the hours, and the details of fault, chore and rehearsal."""
        simulation, chance = self.simulation, random.Random(traffic)  # noqa: S311 - it has to be repeatable
        self.count += 1
        hours = chance.choice(_HOURS)
        fault_at, chore_at = chance.randrange(len(hours)), chance.randrange(len(hours))
        for number, jump in enumerate(hours):
            self._jump(jump * HOUR + _LONGER)
            simulation.traffic.produce(chance)
            if fault == "outage" and number < len(hours) - 1:
                continue  # neither operator nor writer runs, for longer than Kafka keeps a tombstone
            self.await_point()
            simulation.rewrites.continue_if_due()
            if number == fault_at:
                self._cause(fault, chance)
            if number == chore_at:
                self._do(chore, chance)
            if number == 0 and erase:
                simulation.erasures.erase(simulation.traffic.choose_topic(erase))
        if chore != "slow verification":
            simulation.losses.let_verification_end()
        simulation.erasures.give_up_lost_objects()
        self._pass_imminent_expiry()
        simulation.archive.open_anew()
        for subject in (
            simulation.backups,
            simulation.erasures,
            simulation.points,
            simulation.losses,
            simulation.locks,
            simulation.full_copies,
            simulation.replays,
            simulation.rewrites,
            simulation.replicas,
            simulation.copies,
        ):
            subject.compare()
        if rehearsal == "replay":
            simulation.replays.replay(chance.choice((*simulation.traffic.names, CUSTOMERS)))
        elif rehearsal in ("synchronized copy", "replica"):
            simulation.copies.rehearse(chance, is_replica=rehearsal == "replica")
        elif rehearsal:
            age, obstacle = chance.choice((0, 0.3, 0.6, 1)), rehearsal.partition(" with ")[2]
            simulation.restores.rehearse(age, has_small_disk="small" in rehearsal, obstacle=obstacle, chance=chance)

    def add_running_time(self, time, seconds):
        """The time at which processes have run for ``seconds`` since ``time``. They stand still in a jump."""
        end = time + seconds
        for start, length in self._jumps:
            if time - 0.002 <= start < end:
                end += length
        return end

    def pass_time(self, seconds, chance=None):
        """Jump, and let the writer and the operator catch up. With ``chance``, records arrive after the jump."""
        self._jump(seconds)
        if chance:
            self.simulation.traffic.produce(chance)
        self.await_point()

    def heal(self):
        self.simulation.losses.let_verification_end()

    def _jump(self, seconds):
        simulation = self.simulation
        if (simulation.now + seconds) // DAY > simulation.now // DAY:
            simulation.backups.take()
        self._jumps.append((simulation.now, seconds))
        simulation.loop.jump(seconds)
        simulation.kafka.clean()

    def _pass_imminent_expiry(self):
        """A rehearsal is compared with the reading before it, so nothing may expire between the two."""
        last = self.simulation.get_status(ARCHIVE)["retention"]["checkedAt"]
        if 0 < (left := datetime.fromisoformat(last).timestamp() + DAY + 30 - self.simulation.now) < 300:
            self._jump(max(left, _POINT_SECONDS))
            self.await_point()

    def await_point(self, promise="the Archive has a new restore point within two minutes", seconds=_POINT_SECONDS):
        """Let the writer commit a point that has all records, and the operator make a pass."""
        simulation, since = self.simulation, self.simulation.now

        def is_up_to_date():
            shown = datetime.fromisoformat(simulation.get_status(ARCHIVE)["restorePoint"]).timestamp()
            if not (simulation.is_ready(ARCHIVE) and 0 <= simulation.now - shown < _POINT_SECONDS):
                return False
            return since - 0.001 <= simulation.archive.find_newest_point().time_ms / 1000 <= simulation.now

        if simulation.archive.wait_until(is_up_to_date, seconds, 0.5):
            simulation.traffic.note_archived()
        else:
            simulation.violate(promise, simulation.get_condition(ARCHIVE))

    def _cause(self, fault, chance):
        simulation = self.simulation
        match fault:
            case "long transaction":
                self._keep_transaction_open(chance)
            case "writer's clock ahead" | "writer's clock behind" | "operator's clock ahead":
                whose = fault.partition("'")[0]
                errors = (10 * DAY,) if whose == "operator" else (HOUR, 3 * DAY, 30 * DAY)
                simulation.traffic.produce(chance)
                error = chance.choice(errors) * (1 if "ahead" in fault else -1)
                simulation.clocks.run_wrong(whose, error, chance.choice((15, 90)))
                simulation.traffic.produce(chance)
                self.await_point("the archive goes on within minutes once a wrong clock is right", 300)
            case "lost pack":
                simulation.losses.lose_pack(chance)
            case "lost pack and a verification":
                simulation.losses.lose_pack(chance)
                simulation.losses.verify()
            case "lost pack and an Erasure":
                simulation.losses.lose_pack(chance)
                simulation.erasures.erase(simulation.traffic.choose_topic(chance.choice((ORDERS, LEDGER, CUSTOMERS))))
            case "many updates":
                simulation.traffic.update_often(chance)
                self.await_point()
            case "slow bucket":
                chance.choice((simulation.links.send_backlog, simulation.links.slow_down))(chance)
            case "lifecycle rule":
                simulation.lifecycle.apply_for_an_hour(chance.choice((1, 2)) * DAY, deletes=chance.random() < 0.5)
            case "lost summary":
                simulation.losses.lose_summary(chance)
            case "unclean election":
                simulation.traffic.elect_unclean(chance.choice((1, 2, 4)))
                simulation.traffic.produce(chance)
                self.await_point()
            case "new partition":
                simulation.traffic.add_partition()
                simulation.traffic.produce(chance)
                self.await_point()
            case "stuck Job":
                simulation.rewrites.get_stuck()
            case "restore from a backup" if simulation.archive.uses_vault:
                simulation.backups.restore()
            case "restore from a backup":
                simulation.replicas.fall_back()
                self.await_point()
            case "pause":
                self._pause()
            case "short-lived topic":
                simulation.visitors.come_and_go()
            case "new operator":
                simulation.start_operator()
            case "new writer":
                for pod in list(simulation.workers.controller.containers):  # the pods of Jobs restart too
                    simulation.workers.controller.kill(pod)

    def _pause(self):
        """The status of a paused Archive gets old, and a new operator knows nothing else about the archive."""
        simulation = self.simulation
        simulation.annotate(ARCHIVE, {PAUSED: "true"})
        simulation.wait(1)
        self._jump(HOUR)
        simulation.start_operator()
        simulation.wait(3)
        promise, point = "an old restore point doesn't look healthy", simulation.get_status(ARCHIVE)["restorePoint"]
        labels = {"namespace": ARCHIVE.namespace, "name": ARCHIVE.name}
        measured = simulation.operator.parts.metrics.registry.get_sample_value(_POINT_METRIC, labels)
        if measured != datetime.fromisoformat(point).timestamp():
            simulation.violate(promise, f"the status has {point}, and the alert's metric {measured}")
        if not (shown := simulation.command("archive", "show", ARCHIVE.name, "-n", ARCHIVE.namespace)).exit_code:
            simulation.violate(promise, f"archive show succeeds: {shown.output}")
        simulation.annotate(ARCHIVE, {PAUSED: None})
        self.await_point()

    def _keep_transaction_open(self, chance):
        simulation = self.simulation
        simulation.traffic.begin_transaction()
        for _ in range(2):
            self._jump(150)
            simulation.traffic.produce(chance)
            self.await_point("a long transaction delays only its own partitions")
        simulation.traffic.end_transaction(chance.choice(("commit", "commit", "abort")))
        self._jump(150)
        self.await_point()

    def _do(self, chore, chance):
        simulation = self.simulation
        match chore:
            case "hold":
                simulation.erasures.hold_or_release(
                    simulation.traffic.choose_topic(chance.choice((ORDERS, LEDGER, CUSTOMERS)))
                )
            case "verification" | "slow verification":
                simulation.losses.verify(chance.choice((0, -1, -1)) if "slow" in chore else None)
            case "shorter keep":
                simulation.locks.edit(chance)
            case "rotation" if simulation.archive.uses_vault:
                simulation.backups.rotate()
                simulation.wait(1)
            case "rotation":
                simulation.rotations.rotate()
            case "interrupted rotation" if not simulation.archive.uses_vault:
                simulation.rotations.rotate(fatal_write=chance.randint(1, _FATAL_WRITES))
            case "leaked key" if simulation.archive.uses_vault and self.count > 1:  # it needs the keys of a past day
                simulation.leaks.replace_and_erase(chance)
