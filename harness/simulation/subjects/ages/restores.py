"""A rehearsal: the operator and its workers restore an offered point into another Kafka, whose disk fills up."""

import asyncio
import itertools
import random
import re
from collections import Counter
from datetime import datetime
from unittest.mock import patch

from harness.simulation.kubernetes.values import merge_patch
from harness.simulation.missing_records import list_entries_for_newest_point
from harness.simulation.subject import Subject
from harness.simulation.subjects.ages.clocks import POD_COMMAND
from harness.simulation.subjects.ages.traffic import CUSTOMERS, DAY, GROUP, HOUR
from harness.simulation.subjects.archives.model import read_content
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.cluster import CLUSTER
from sluice.api.objects import Key
from sluice.engine.archive.older_restore_points import find_commits_for_points
from sluice.worker.restore import join_chunks_across_commits, kept_records

_SLOW_EXPIRY, _SILENT_BROKER = "a slow expiry", "a silent broker"
_MOST_SECONDS = 180
_BEFORE_EXPIRY_SECONDS = 15
"""After a jump, the operator needs two passes, ten seconds apart, to report a new restore point."""
_OLDER = re.compile(r'allowOlderThan: "(.+?)"')
_INEXACT = "exact copy of the compacted"
_OFFSETS_MINUTES = 600
_IDLE_SECONDS = 6 * HOUR + 60
"""Twice this time is longer than `_OFFSETS_MINUTES`."""
_NOTICE_SECONDS = 70
_SMALL_DISK = 2000
_SIZE_MARGIN = 1.5
_FEW_KEYS = 3
_FEW_OFFSETS = 16
_FEW_BYTES = 800
"""Half of the seeds give the workers too small a table for the keys of ``customers``, and fill it chunk by chunk."""
_LARGER_BATCH_BYTES = 2**21
"""Half of the seeds restore into brokers with a higher default limit, which no record comes close to."""
_LIMITS = ("retention.ms", "retention.bytes", "max.compaction.lag.ms", "max.message.bytes")
_OWN_BYTES = 20_000
"""Room for the record that a restore keeps of itself."""


def _has_full_disk(kafka):
    return any(broker.fenced for broker in kafka.brokers.values())


def claims_exactness(status):
    return not any(_INEXACT in warning for warning in status.get("warnings", ()))


def list_restored(kafka, place):
    """The records that the workers wrote, which Kafka may have compacted or deleted since."""
    appends = [one for one in kafka.journal if (one.kind, one.subject) == ("append", place)]
    return [record for one in appends for record in one.records]


class AgedRestores(Subject):
    """``postponed_expiries`` has the times of the daily expiries that had to leave everything to a restore."""

    name = "restores"

    def prepare(self):
        self._numbers, self._may_read, self._is_worker_waiting = itertools.count(1), asyncio.Event(), False
        self._may_read.set()
        self.postponed_expiries, self._may_expire, self._is_expiry_waiting = [], asyncio.Event(), False
        self.simulation.archive.before_request.append(self._delay_worker)
        chance = random.Random(f"restores {self.simulation.seed}")  # noqa: S311 - it has to be repeatable
        self.has_few_keys = chance.random() < 0.5
        if self.has_few_keys:
            self.simulation.keep(patch("sluice.plan.restore.compaction_limits.LEAST_TRACKED_KEYS", _FEW_KEYS))
            self.simulation.keep(patch.object(join_chunks_across_commits, "_LARGE_BYTES", _FEW_BYTES))
            self.simulation.keep(patch.object(kept_records, "_BLOCK", _FEW_OFFSETS))

    def rehearse(self, age, *, has_small_disk, obstacle="", chance=None):
        """Restore the point at this share of the way from the newest to the oldest, just after their comparison.

        The disk is three times as large as the most that the archived Kafka has needed. A small one gets that size
        once the restore is refused. A slow expiry and a silent broker are an ``obstacle`` from the start. The others
        arise after the plan is made, before the workers read anything.
        """
        simulation = self.simulation
        if obstacle == _SLOW_EXPIRY and simulation.erasures.held:
            obstacle = ""  # the wait would double this day, and `NightlyErasures` knows the end of a hold only by days
        elif obstacle == _SLOW_EXPIRY:
            self._stall_next_expiry()
            age = 1  # the point that is about to expire
        offered = [one for one in simulation.points.offered if not one.is_misdated]
        key = Key("MessagingCluster", CLUSTER.namespace, f"rehearsal-{next(self._numbers)}")
        second = int(offered[round((1 - age) * (len(offered) - 1))].time)
        point = [one for one in offered if int(one.time) == second][-1]
        restore = {"archive": {"name": ARCHIVE.name}, "time": simulation.write_date(second)}
        disk_bytes = _SMALL_DISK if has_small_disk else self._size_disk()
        kafka = self.add_cluster(key, restore, disk_bytes, brokers=2 if obstacle == _SILENT_BROKER else 1)
        if obstacle == _SILENT_BROKER:
            self._silence_broker(key, kafka)
        elif obstacle:
            self._obstruct(key, kafka, point, obstacle, chance)
        if not simulation.archive.wait_until(lambda: self.attend(key, kafka), _MOST_SECONDS):
            simulation.violate("a restore ends, with the consents that it names", simulation.get_condition(key))
        elif _has_full_disk(kafka):
            simulation.violate("a restore fills no disk", f"{kafka.brokers[0].disk_bytes} bytes are full")
        else:
            self._compare(key, kafka, point)
        self.remove(key)
        simulation.kafkas.remove(kafka)

    def add_cluster(self, key, restore, disk_bytes, brokers=1):
        """Apply a MessagingCluster with this ``restoreFrom``, and return its empty Kafka."""
        simulation = self.simulation
        address = f"{key.name}.example:9092"
        kafka = simulation.add_kafka(address, brokers=brokers)
        kafka.authorizer, kafka.super_users = True, simulation.kafka.super_users
        kafka.set_password("sluice", "secret")
        kafka.limit_disks(disk_bytes)
        if simulation.seed % 2:
            kafka.static_config["message.max.bytes"] = str(_LARGER_BATCH_BYTES)
        changes = {"external": {"bootstrapServers": [address]}, "restoreFrom": restore}
        simulation.apply(*key, merge_patch(simulation.cluster.spec, changes))
        return kafka

    def remove(self, key):
        simulation = self.simulation
        simulation.delete(key)
        del simulation.manifests[key]
        simulation.archive.wait_until(lambda: simulation.get(key) is None, 30)

    def _obstruct(self, key, kafka, point, obstacle, chance):
        simulation, self._is_worker_waiting = self.simulation, False
        self._may_read.clear()
        simulation.archive.wait_until(lambda: self.attend(key, kafka) or self._is_worker_waiting, _MOST_SECONDS)
        if obstacle == "a lost pack":
            ends = {place: end for place, (_, end) in point.spans.items() if place[0] == CUSTOMERS}
            simulation.losses.lose_pack(chance, lambda place, first, end: first < ends.get(place, 0) <= end)
            simulation.losses.verify()
        elif obstacle == _SLOW_EXPIRY:
            self._finish_expiry(key, point)
        elif self._is_worker_waiting:
            self._fail_workers(key, kafka, chance)
        self._may_read.set()

    def _stall_next_expiry(self):
        """Go to the next daily expiry, which stands still while it reads old commits, and compare the points again."""
        simulation, last = self.simulation, self._get_last_expiry()

        async def read_slowly(*arguments):
            commits = await find_commits_for_points(*arguments)
            self._is_expiry_waiting = True
            await self._may_expire.wait()
            return commits

        for share in (0.5, 1):  # one jump could be longer than Kafka keeps a tombstone
            simulation.days.pass_time(share * max(0, last + DAY - _BEFORE_EXPIRY_SECONDS - simulation.now))
        self._may_expire.clear()
        with patch("sluice.engine.archive.expiry.find_commits_for_points", read_slowly):
            self._await_expiry(lambda: self._is_expiry_waiting or self._get_last_expiry() != last)
        simulation.wait(1)  # an expiry that didn't get that far, as after a wrong clock, finishes its pass
        simulation.archive.open_anew()
        simulation.points.compare()

    def _finish_expiry(self, key, point):
        """The restore has begun, and its workers have yet to read."""
        simulation, last = self.simulation, self._get_last_expiry()
        simulation.wait(1)  # the operator's watch delivers the status of the restore
        self._may_expire.set()
        if not self._is_expiry_waiting:
            return
        self._is_expiry_waiting = False
        self._await_expiry(lambda: self._get_last_expiry() != last)
        self.postponed_expiries.append(simulation.now)
        _, listed = simulation.archive.read("--points")
        if all(entry["commit"] != point.commit for entry in listed):
            details = f"the point in commit {point.commit} is gone: {simulation.get_status(key).get('restore')}"
            simulation.violate("nothing expires during a restore", details)

    def _get_last_expiry(self):
        return datetime.fromisoformat(self.simulation.get_status(ARCHIVE)["retention"]["checkedAt"]).timestamp()

    def _await_expiry(self, is_done):
        if not self.simulation.archive.wait_until(is_done, _MOST_SECONDS):
            self.simulation.violate("the expiry runs every day", self.simulation.get_status(ARCHIVE))

    def _silence_broker(self, key, kafka):
        """One of two brokers loses each connection that asks for its disk, until the user has enlarged the disks."""
        usual = kafka.before_request

        def lose_connection(call):
            usual(call)
            if (call.api, call.node) == ("DescribeLogDirs", 1):
                raise ConnectionResetError("the connection was lost")

        with patch.object(kafka, "before_request", lose_connection):
            self.simulation.archive.wait_until(
                lambda: self.attend(key, kafka) or kafka.brokers[0].disk_bytes != _SMALL_DISK, _MOST_SECONDS
            )

    def _fail_workers(self, key, kafka, chance):
        """They fail during an outage, and the user replaces them only after Kafka's retention of offsets."""
        simulation = self.simulation
        jobs = simulation.kubernetes.peek_all("Job", key.namespace)
        (job,) = (one for one in jobs if one["metadata"]["name"].startswith(key.name))

        def list_secrets():
            names = (one["metadata"]["name"] for one in simulation.kubernetes.peek_all("Secret", key.namespace))
            return [name for name in names if name.startswith(key.name) and name.endswith("-archive")]

        (secret,) = list_secrets()
        with patch.object(chance.choice((kafka, simulation.archive.bucket)), "unreachable", new=True):
            simulation.workers.controller.fail(job)
            if not simulation.archive.wait_until(lambda: not list_secrets(), _NOTICE_SECONDS, 2):
                simulation.violate("failed workers lose the root key", f"{secret}: {simulation.get_condition(key)}")
        kafka.static_config["offsets.retention.minutes"] = str(_OFFSETS_MINUTES)
        for _ in range(2):
            simulation.days.pass_time(_IDLE_SECONDS)
            simulation.wait(5)
        if "offsets expired" in (message := simulation.get_status(key)["restore"]["message"]):
            simulation.violate("a restore keeps its positions", message)
        simulation.delete(Key("Job", key.namespace, job["metadata"]["name"]))

    async def _delay_worker(self, *_):
        if "--archive" in POD_COMMAND.get():
            self._is_worker_waiting = True
            await self._may_read.wait()

    def _size_disk(self):
        if CUSTOMERS in self.simulation.erasures.ever_held:
            return 2**30  # the manual: a held topic comes back with all its updates
        return 3 * self.simulation.kafka.brokers[0].most_used_bytes + _OWN_BYTES

    def attend(self, key, kafka):
        """Do what the cluster's status asks for; whether the restore is complete, or has filled the disk.

        A user who has chosen a time insists on that point. Any other user takes the first offer.
        """
        simulation, status = self.simulation, self.simulation.get_status(key).get("restore") or {}
        spec, message = simulation.manifests[key]["spec"]["restoreFrom"], status.get("message", "")
        asked = list_entries_for_newest_point(status) if "time" in spec else status.get("missing", ())
        if any(entry.startswith("commits/") for entry in list_entries_for_newest_point(status)):
            simulation.violate("a lost commit isn't offered as if it cost only its own records", message)
        if older := _OLDER.search(message):
            simulation.edit(key, {"restoreFrom": {"allowOlderThan": older[1]}})
        elif missing := set(asked) - set(spec.get("allowMissing", ())):
            simulation.edit(key, {"restoreFrom": {"allowMissing": [*spec.get("allowMissing", ()), *sorted(missing)]}})
        elif "disk" in message and kafka.brokers[0].disk_bytes == _SMALL_DISK:
            if status["phase"] != "Pending" or any(map(kafka.count_used_bytes, kafka.brokers)):
                simulation.violate("what can't fit is refused before anything is written", message)
            kafka.limit_disks(self._size_disk())
        return status.get("phase") == "Completed" or _has_full_disk(kafka)

    def _compare(self, key, kafka, point):
        simulation, status = self.simulation, self.simulation.get_status(key)["restore"]
        if status["commit"] != point.commit:
            simulation.violate("a restore takes the point that was chosen", f"{point.commit}: {status}")
        confirmations = simulation.manifests[key]["spec"]["restoreFrom"].get("allowMissing", ())
        if sound := [
            name for name in confirmations if name.startswith("packs/") and not simulation.losses.is_named_in(name)
        ]:
            simulation.violate("a restore calls only lost objects damaged", sound)
        is_exact = claims_exactness(status)
        self._check_planned_size(kafka, status)
        self._check_default_limits(kafka, status)
        for place in point.spans.keys() & simulation.traffic.list_places():
            read = simulation.points.copies[point.commit][place]
            if read.holes and not confirmations:
                simulation.violate("a hole needs a consent", f"{place} lacks {read.holes}: {status}")
            kept = list_restored(kafka, place)
            copied = simulation.traffic.identify("a restore", place, map(read_content, kept))
            copy = read._replace(records=copied, is_exact=read.is_exact and (is_exact or place[0] != CUSTOMERS))
            simulation.points.compare_partition("a restore", point, place, copy)
            self.check_group(kafka, point, place, copied, kept)
            if place[0] == CUSTOMERS:
                self._check_size(point, place, copied)
                self._check_superseded(point, place, copied)
                if is_exact and not confirmations:
                    self._check_exactness(point, place, copied)

    def _check_default_limits(self, kafka, status):
        warnings = " ".join(status.get("warnings", ()))
        original = self.simulation.kafka.topics[CUSTOMERS]
        restored = kafka.topics[CUSTOMERS]
        for key in _LIMITS:
            is_default = key not in original.config and key not in restored.config
            if is_default and original.setting(key) != restored.setting(key) and key not in warnings:
                details = f"{key} was {original.setting(key)}, and is {restored.setting(key)}"
                self.simulation.violate("a restored topic keeps its default limits, or the result warns", details)

    def _check_planned_size(self, kafka, status):
        """A topic that comes back without compaction, as under a hold, gets all its updates, whatever Kafka had left.

        Only values count, so the check doesn't depend on how workers form batches. The plan may be somewhat too low,
        because the archive counts bytes only for long runs of offsets, and a later copy replaces a part of a run.
        """
        if "compact" in kafka.topics[CUSTOMERS].setting("cleanup.policy"):
            return
        if self.simulation.losses.affects(CUSTOMERS):
            return  # if the loss is noticed after the plan is made, an older and larger copy stands in
        appends = [one for one in kafka.journal if one.kind == "append" and one.subject[0] == CUSTOMERS]
        size = sum(len(record.value or b"") for one in appends for record in one.records)
        for planned in status["largestTopics"]:
            if planned["name"] == CUSTOMERS and size > _SIZE_MARGIN * planned["bytes"] and not planned.get("estimated"):
                promise = "a topic has about its planned size, unless that is called an estimate"
                self.simulation.violate(promise, f"the plan has {planned}, and the values alone take {size} bytes")

    def _check_exactness(self, point, place, copied):
        """A lost pack is no excuse here, because the restore hasn't mentioned it."""
        traffic, (start, end) = self.simulation.traffic, point.spans[place]
        had = [one for one in traffic.list_written(*place, point.time) if start <= one.record.offset < end]
        if wrong := traffic.find_wrong_key(had, copied):
            self.simulation.violate("a restore ends each key as Kafka did, or warns", f"{place} {wrong}")

    def check_group(self, kafka, point, place, copied, kept):
        if (before := point.restored_offsets.get(place)) is None:
            return
        after = kafka.groups[GROUP].offsets.get(place) if GROUP in kafka.groups else None
        unread = [one.record.headers for one in copied if one.record.offset >= before]
        if after is None or unread != [record.headers for record in kept if record.offset >= after]:
            offsets = [(one.record.offset, record.offset) for one, record in zip(copied, kept, strict=False)]
            details = f"in {place} it went from {before} to {after}, and records {offsets}"
            self.simulation.violate("a group resumes at the first record that it hasn't read", details)

    def _check_size(self, point, place, copied):
        """Kafka's own log is the measure, with all that ``min.compaction.lag.ms`` lets it keep.

        Only values count, since a restore keeps the tombstones that a group has yet to read.
        """
        simulation, end = self.simulation, point.spans[place][1]
        recent = point.time - simulation.traffic.compaction_lag
        written = [one for one in simulation.traffic.list_written(*place) if one.record.offset < end]
        had = [one for one in written if one.removed > point.time or one.record.appended > recent]
        before, after = (sum(len(one.record.value or b"") for one in of) for of in (had, copied))
        if after <= 3 * before or CUSTOMERS in simulation.erasures.ever_held:
            return
        if after > 3 * before + self._measure_largest_unread_chunk(point, place):
            details = f"{place} had {before} bytes of values, and gets {after}"
            simulation.violate("a compacted topic comes back at about the size that it had", details)

    def _measure_largest_unread_chunk(self, point, place):
        """The manual: the updates that a group hasn't read are measured in whole chunks of at most 1 MiB."""
        simulation, end = self.simulation, point.spans[place][1]
        unread = point.restored_offsets.get(place, end)
        reader, topic_id = simulation.archive.read_independently(), simulation.kafka.topics[place[0]].id
        chunks = reader.list_restored_chunks(topic_id, place[1], point.commit)
        return min(max((one["size"] for one in chunks if unread <= one["first"] < end), default=0), 2**20)

    def _check_superseded(self, point, place, copied):
        """A key may have several values only if a group has yet to read them, or Kafka couldn't compact them yet."""
        simulation = self.simulation
        if CUSTOMERS in simulation.erasures.ever_held:
            return
        start, end = point.spans[place]
        groups = (point.group_offsets, point.restored_offsets)
        first_unread = min((offsets.get(place, start) for offsets in groups if offsets), default=end)
        recent = point.time - simulation.traffic.compaction_lag - 1
        old = [one for one in copied if one.record.offset < first_unread and one.record.appended < recent]
        counts = Counter(one.record.key for one in old if one.record.value is not None)
        if repeated := {key: count for key, count in counts.items() if count > 1}:
            simulation.violate("a restore leaves out superseded records, however many keys there are", repeated)
