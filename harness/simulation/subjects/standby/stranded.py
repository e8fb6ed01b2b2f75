"""The previous primary reports the offsets that the new primary doesn't have, and a ReplayJob copies them."""

import json
from collections import Counter

from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.replays.workers import ENDED
from harness.simulation.subjects.standby.comparison import ClusterComparison, is_present, read_number
from harness.simulation.subjects.standby.sites import LEDGER, PREFIX
from sluice.api.objects import Key, key_of

_NEW_PRIMARY = Key(CLUSTER.kind, CLUSTER.namespace, "new-primary")
_COPIED = "the printed ReplayJobs copy each stranded record once"
_EXACT = "the previous primary reports exactly the records that the new one doesn't have"


def reuse_copied_offsets(simulation):
    """The lost primary starts without the last record that the standby has copied, and a producer continues."""
    primary, clients = simulation.sites.primary, simulation.clients
    primary.kafka.unreachable = False
    clients.end_transaction()
    log = primary.kafka.find_partition(LEDGER, 0)
    [ledger] = [one for one in ClusterComparison(simulation).partitions if one.place == log.place]
    last = max((one.record.offset for one in ledger.copies), default=0)
    end = max([0, *(batch.last + 1 for batch in log.batches if batch.control and batch.last < last)])
    simulation.sites.elect_unclean(log, end)
    clients.write(log, [(key, "a value") for key in clients.keys])


def check_stranded_records(simulation):
    sites = simulation.sites
    if not sites.wait_patiently(lambda: not any(_find_wrong_ranges(simulation))):
        simulation.violate(_EXACT, f"{next(_find_wrong_ranges(simulation))}\n# {sites.describe()}")


def replay_stranded_records(simulation):
    """The old region can log in to the new primary only if that is external."""
    sites, (primary, standby) = simulation.sites, simulation.sites.list_both()
    region, comparison = primary.region, ClusterComparison(simulation)
    if standby.kind == "managed" or not standby.status["previousPrimary"].get("stranded"):
        return
    for name in {one.place[0] for one in comparison.outdated}.intersection(primary.list_topics()):
        standby.kafka.delete_topic(name)  # the primary had created it again, and the failover has kept the earlier one
    create_missing_partitions(primary, standby)
    for name in region.get_status(ARCHIVE)["handover"].get("compacted") or ():
        standby.kafka.set_config(name, {"message.timestamp.type": None})  # the replay refuses LogAppendTime
    for name in standby.list_topics():  # stranded records keep their timestamps
        standby.kafka.set_config(name, {"message.timestamp.before.max.ms": None})
    apply_printed_replays(simulation)
    for partition in comparison.partitions:
        target = sites.history.find(standby.kafka, partition.place[0])
        counts = Counter(number for number in map(read_number, target.list_all()) if number is not None)
        stranded = [one for one in partition.list_missing() if one not in partition.copies]
        missing = [
            one
            for one in stranded
            if not counts[read_number(one)] and not _is_superseded(one, target, partition.place[1])
        ]
        if missing or max(counts.values(), default=0) > 1:
            simulation.violate(_COPIED, f"{partition.place} is missing {missing}, and has {counts.most_common(1)}")


def apply_printed_replays(simulation, without=()):
    """Run the printed ReplayJobs in the old region, except for the topics that the user leaves out."""
    sites = simulation.sites
    primary, standby = sites.list_both()
    region = primary.region
    primary.put_secret("sluice-login", {"username": "sluice", "password": "secret"})
    region.apply(*_NEW_PRIMARY, {"external": standby.region.cluster.spec["external"]})
    sites.await_ready(primary, _NEW_PRIMARY)
    printed = region.command("standby", "show", CLUSTER.name, "-n", CLUSTER.namespace, "--replays", "-o", "json")
    manifests = [one for one in json.loads(printed.stdout)["items"] if one["spec"]["source"]["topic"] not in without]
    for spec in (manifest["spec"] for manifest in manifests):
        old, new = (site.kafka.topics.get(spec["source"]["topic"]) for site in (primary, standby))
        if old and new and len(new.partitions) > len(old.partitions):
            spec["accept"] = ["KeysSplit"]  # the partitions that somebody has added have split the keys already
    if not all(map(region.apply_manifest, manifests)):
        simulation.violate(_COPIED, simulation.notices[-1])
    keys = list(map(key_of, manifests))
    sites.wait_patiently(lambda: all(region.get_status(key).get("phase") in ENDED for key in keys))
    for key in keys:
        if region.get_status(key).get("phase") != "Completed":
            simulation.violate(_COPIED, f"{key}: {region.get_condition(key)}")


def _is_superseded(written, target, index):
    """The manual: in a compacted topic, the replay keeps a value of the same key with an equal or later timestamp."""
    key, time = written.record.key, written.record.timestamp
    has_newer = any(one.record.key == key and one.record.timestamp >= time for one in target.list_committed(index))
    return has_newer and any("compact" in config.get("cleanup.policy", "") for _, config in target.settings)


def create_missing_partitions(primary, standby):
    for old in map(primary.kafka.find_topic, primary.list_topics()):
        if (new := standby.kafka.topics.get(old.name)) is None:
            config = {key: value for key, value in old.config.items() if value}  # not the empty policy of a hold
            standby.kafka.create_topic(old.name, len(old.partitions), config)
        elif len(new.partitions) < len(old.partitions):
            standby.kafka.add_partitions(old.name, len(old.partitions))


def _find_wrong_ranges(simulation):
    primary, standby = simulation.sites.list_both()
    reports = primary.handover, standby.status["previousPrimary"]
    old, new = ((report.get("strandedOffsets"), report.get("stranded") or []) for report in reports)
    if old != new or old[0] is None:
        yield f"the clusters report {old} and {new}"
    ranges = {(one["topic"], one["partition"]): range(one["start"], one["end"]) for one in old[1]}
    if any(name.startswith(PREFIX) for name, _ in ranges) and standby.status["promotion"] == "Switchover":
        yield f"a switchover has left {ranges}"
    incomplete = [name for name in standby.status.get("incomplete") or () if name.startswith(PREFIX)]
    if incomplete and not reports[0].get("mayHaveMore"):
        yield f"the report claims to be complete, but {incomplete} are incomplete"
    for partition in ClusterComparison(simulation).partitions:
        offsets = ranges.get(partition.place, ())
        for one in partition.list_missing():
            if one not in partition.copies and one.record.offset not in offsets:
                yield f"{partition.place} is missing {one}, which isn't in {offsets}"
        for one in filter(is_present, partition.copies):
            if one.record.offset in offsets:
                yield f"{partition.place} has {one}, which is in {offsets}"
