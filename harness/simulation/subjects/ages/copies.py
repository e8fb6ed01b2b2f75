"""A restore from an incomplete copy of the bucket, by a user who confirms whatever the status asks for."""

import itertools
import random
from typing import NamedTuple

from harness.simulation.bucket import MemoryBucket, StoredVersion
from harness.simulation.kubernetes.values import merge_patch
from harness.simulation.subject import Subject
from harness.simulation.subjects.ages.independent import LenientReader
from harness.simulation.subjects.ages.points import PartitionCopy
from harness.simulation.subjects.ages.restores import claims_exactness, list_restored
from harness.simulation.subjects.archives.model import read_content
from harness.simulation.subjects.archives.storage import ARCHIVE
from sluice.api.objects import Key

_DRAWS = 8
_MOST_SECONDS = 120
_ARCHIVE_SECONDS = 12
"""The time that an Archive gets to start writing after the restore."""
_WRITES = ("create", "delete", "extend_lock")
_HOLES = "offsets/"
_LOST_AMENDMENT = "lost-amendment/"
_SHORTENED = ("commits-from/", _LOST_AMENDMENT)
_NOT_ARCHIVED = "isn't archived"
_FINISHED = "a finished run of the guide's script leaves a complete copy"
_WHOLE = "a copy with a whole restore point is restored, with the confirmations that it names"


class UsableCopy(NamedTuple):
    """A `BucketCopy`, a root key that opens it, and the last ``commit`` with a point before anything is missing."""

    objects: dict
    created: set
    root_key: object
    reader: LenientReader
    commit: int


def _list_numbers(names, folder):
    return sorted(int(name.rpartition("/")[2]) for name in names if name.startswith(folder))


def _has_hole(numbers):
    return numbers != list(range(numbers[0], numbers[-1] + 1))


def _shows_missing_commits(copy):
    commits = [number for number in _list_numbers(copy.objects, "commits/") if number >= copy.commit]
    return _has_hole(commits) or max(_list_numbers(copy.objects, "summaries/"), default=0) > commits[-1]


def _shows_missing_amendment(copy):
    return _has_hole(copy.reader.list_needed_amendments())


def _find_confirmed_holes(copy, status, confirmed):
    """The holes of the last whole point according to the independent reader, if the user was asked about holes."""
    if status["commit"] == copy.commit and any(entry.startswith(_HOLES) for entry in confirmed):
        return copy.reader.find_holes_before_loss(copy.commit)
    return {}


def _is_from_erasure(record):
    _, _, headers, _ = read_content(record)
    return b"sluice-erasure" in dict(headers)


class RestoredCopies(Subject):
    """The copy gets an Archive and a cluster of its own, as after a disaster. The archived cluster keeps running."""

    name = "copies"

    def prepare(self):
        self._numbers = itertools.count(1)

    def compare(self):
        """Run the guide's script over the last day's writes. It has its own random numbers, and takes no time."""
        simulation = self.simulation
        chance = random.Random(f"script {simulation.seed} {simulation.days.count}")  # noqa: S311 - repeatable
        self.check_guides_script(chance)

    def check_guides_script(self, chance):
        """The copy may be missing only what the original is missing too."""
        drawn = self.simulation.journal.run_guides_script(chance)
        if drawn is None:
            return
        original, copy = drawn
        _, reader = self._open(copy)
        if reader is not None and not reader.list_incomplete_commits():
            return
        _, of_original = self._open(original)
        if of_original is None:  # a rotation of the root key is in progress
            return
        if reader is None:
            self.simulation.violate(_FINISHED, "no root key opens all its keyrings")
        elif incomplete := reader.list_incomplete_commits() - of_original.list_incomplete_commits():
            self.simulation.violate(_FINISHED, f"the commits {sorted(incomplete)} are incomplete")

    def _open(self, objects):
        """The root key that opens these objects and their reader, or two Nones."""
        for root_key in self.simulation.archive.list_root_keys():
            if reader := LenientReader.try_key(objects, root_key):
                return root_key, reader
        return None, None

    def rehearse(self, chance, *, is_replica):
        """Restore from a replica or a synchronized copy. Prefer one in which something is visibly missing."""
        journal = self.simulation.journal
        usable = None
        for _ in range(_DRAWS):
            drawn = journal.draw_replica(chance) if is_replica else journal.draw_synchronized(chance)
            usable = (drawn and self.inspect(drawn)) or usable
            if usable and usable.commit < self._find_newest_point(usable):
                break
            if usable and (_shows_missing_commits(usable) or _shows_missing_amendment(usable)):
                break
        if usable:
            self.restore(usable, gets_new_prefix=chance.random() < 0.3)

    def inspect(self, copy):
        """The `UsableCopy`, or None if the independent reader finds no whole restore point."""
        simulation = self.simulation
        root_key, reader = self._open(copy.objects)
        if reader is None:
            return None
        point = simulation.points.ever_offered.get(reader.find_last_whole_point())
        if point is None or any(one.is_misdated for one in self._list_points_from(point.commit, copy)):
            return None
        return UsableCopy(copy.objects, copy.created, root_key, reader, point.commit)

    def restore(self, copy, *, gets_new_prefix=False):
        simulation = self.simulation
        name = f"copy-{next(self._numbers)}"
        cluster = Key("MessagingCluster", ARCHIVE.namespace, name)
        archive = Key("Archive", ARCHIVE.namespace, name)
        bucket = self._add_bucket(name, copy.objects)
        spec = merge_patch(
            simulation.manifests[ARCHIVE]["spec"], {"clusterRef": {"name": name}, "storage": {"url": bucket.url}}
        )
        spec["encryption"] = simulation.archive.provide_root_key(name, copy.root_key)
        kafka = simulation.restores.add_cluster(cluster, {"archive": {"name": name}}, disk_bytes=2**30)
        simulation.apply(*archive, spec)
        if not simulation.archive.wait_until(lambda: simulation.restores.attend(cluster, kafka), _MOST_SECONDS):
            simulation.violate(_WHOLE, f"commit {copy.commit} is whole: {simulation.get_condition(cluster)}")
        status = simulation.get_status(cluster)["restore"]
        confirmed = simulation.manifests[cluster]["spec"]["restoreFrom"].get("allowMissing", ())
        holes = _find_confirmed_holes(copy, status, confirmed)
        self._check_confirmations(copy, status, confirmed, holes)
        self._check_records(copy, status, kafka, holes)
        is_shortened = any(entry.startswith(_SHORTENED) for entry in confirmed)
        if is_shortened or _shows_missing_commits(copy):
            simulation.wait(_ARCHIVE_SECONDS)
            self._check_reports(archive, status)
            if gets_new_prefix:
                self._give_new_prefix(archive, spec)
            if writes := [request for request in bucket.requests if request[0] in _WRITES]:
                simulation.violate("nothing is written to an incomplete copy", writes)
        simulation.restores.remove(archive)
        simulation.restores.remove(cluster)
        simulation.kafkas.remove(kafka)

    def _add_bucket(self, name, objects):
        archive = self.simulation.archive
        bucket = MemoryBucket(archive.bucket.versioned, clock=archive.bucket.clock, url=f"s3://{name}/archive")
        for object_name, data in objects.items():
            bucket.objects[object_name] = [StoredVersion("copied" if bucket.versioned else None, data)]
        archive.other_buckets[bucket.url] = bucket
        return bucket

    def _list_points_from(self, commit, copy):
        last = _list_numbers(copy.objects, "commits/")[-1]
        return [point for point in self.simulation.points.ever_offered.values() if commit <= point.commit <= last]

    def _find_newest_point(self, copy):
        return max(point.commit for point in self._list_points_from(copy.commit, copy))

    def _check_confirmations(self, copy, status, confirmed, holes):
        simulation = self.simulation
        details = f"commit {copy.commit} is whole, and {status['commit']} was restored after {confirmed}"
        needless = ("packs/",) if holes else ("packs/", _HOLES)
        gives_up_records = any(entry.startswith(needless) for entry in confirmed)
        if status["commit"] < copy.commit or (gives_up_records and not simulation.losses.names):
            simulation.violate("the last whole restore point of a copy is offered first", details)
        gives_up_amendment = any(entry.startswith(_LOST_AMENDMENT) for entry in confirmed)
        if _shows_missing_amendment(copy) and not gives_up_amendment:
            simulation.violate("a missing amendment needs a confirmation of its own", details)
        if gives_up_amendment and all(name in copy.objects for name in copy.created if name.startswith("amendments/")):
            simulation.violate("only a missing amendment is called missing", details)

    def _check_records(self, copy, status, kafka, holes):
        """A key may return only if no amendment in the copy erases it."""
        simulation = self.simulation
        topics = simulation.kafka.topics
        point = simulation.points.ever_offered[status["commit"]]
        hidden = {(name, key) for name, key in simulation.erasures.hidden if copy.reader.hides(topics[name].id, key)}
        for place in point.spans.keys() & simulation.traffic.list_places():
            # Without its amendment, an Erasure's tombstones are restored too.
            kept = [record for record in list_restored(kafka, place) if not _is_from_erasure(record)]
            copied = simulation.traffic.identify("a restore from a copy", place, map(read_content, kept), hidden)
            restored = PartitionCopy(copied, holes=[], is_exact=claims_exactness(status))
            simulation.points.compare_partition("a restore from a copy", point, place, restored, holes.get(place, ()))
            simulation.restores.check_group(kafka, point, place, copied, kept)

    def _check_reports(self, archive, status):
        simulation = self.simulation
        warnings = " ".join(status.get("warnings", ()))
        if not all(word in warnings for word in ("Erasure", "revocation", "hold")):
            simulation.violate("a restore from an incomplete copy lists what has to be repeated", warnings)
        ready = simulation.get_condition(archive)
        if ready.get("status") != "False" or _NOT_ARCHIVED not in ready["message"] or _NOT_ARCHIVED not in warnings:
            simulation.violate("a cluster that isn't archived reports it", f"{ready}; {warnings}")

    def _give_new_prefix(self, archive, spec):
        simulation = self.simulation
        bucket = self._add_bucket(f"{archive.name}-new", {})
        simulation.restores.remove(archive)
        simulation.apply(*archive, merge_patch(spec, {"storage": {"url": bucket.url}}))
        if not simulation.archive.wait_until(lambda: simulation.is_ready(archive), _MOST_SECONDS):
            simulation.violate("a cluster with a new prefix is archived", simulation.get_condition(archive))
