"""Controllers that go back to a backup; and the checks of stray folders and of every record's last copy."""

from harness.simulation import processes
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.production.expired_folders import has_expired
from harness.simulation.subjects.production.nodes import read_node_id

_LAST_COPY = "no acknowledged record loses its last copy through an act of Sluice that nobody asked for"
_MOVED_TOPIC = "clicks"
_DELETE_STRAY = "sluice.dev/delete-stray"


def _list_records(topic_id, index, batches):
    """The identities of records. Offsets alone aren't, because an emptied partition uses them again."""
    return {(topic_id, index, record) for batch in batches if not batch.control for record in batch.records}


def _list_folder_records(stray):
    return _list_records(stray.topic_id, stray.index, stray.batches)


def _list_partition_records(partition):
    return _list_records(partition.topic.id, partition.index, partition.batches)


def _list_holders(partition):
    """The brokers whose replicas have all acknowledged records."""
    return {*partition.isr, *partition.eligible}


class LastCopies(Subject):
    name = "last_copies"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster = simulation.cluster
        self._kafka = simulation.kafka
        self._restores = 0
        self._released = set()
        """The records that retention, compaction or a client's request has removed from their partitions."""
        self._requested = set()
        """The names of the folders that a user has asked to delete."""
        self._removed_brokers = {}
        """By id, the brokers that Kafka has forgotten, but whose volumes exist."""

    def prepare(self):
        earlier_hook = self._kafka.after_change

        def note_change(change):
            earlier_hook(change)
            self._note_change(change)

        self._kafka.after_change = note_change
        self.simulation.kubernetes.watch(self._note_request, {CLUSTER.kind})
        self.simulation.kubernetes.watch(self._note_claim, {"PersistentVolumeClaim"})

    # Acts

    @action(0.7, loses=("move", "topic", "both"), then_shrinks=(False, False, True))
    def restore_controllers(self, loses, then_shrinks):
        """After a backup, a partition moves or a topic is created. Then all nodes stop, and the backup is put back."""
        cluster = self._cluster
        kafka = self._kafka
        if not cluster.pass_time(900, until=self.is_whole):
            return
        self._restores += 1
        backup = kafka.back_up_metadata()
        index = self._move_away_from_leader() if loses != "topic" else None
        if loses != "move":
            self._produce(kafka.create_topic(f"younger-{self._restores}").name, 0, "after the backup")
        length = kafka.find_partition(_MOVED_TOPIC, index or 0).end
        self.simulation.outages.lose_all_machines(time="30s")
        kafka.restore_metadata(backup)
        if not cluster.pass_time(900, until=self.is_whole):
            return
        if index is not None:
            for _ in range(length + 1):
                self._produce(_MOVED_TOPIC, index, "after the restore")
            self.simulation.operator.kill()  # its successor decides again, and sees the longer log
            cluster.pass_time(60)
        if then_shrinks:
            self.delete_volumes_of_removed_brokers(then=0)
            self.simulation.changes.scale(by=-1, then=0)

    @action(0.3)
    def delete_volumes_of_removed_brokers(self):
        self._cluster.fields["deletionPolicy"] = "Delete"
        self._cluster.apply()

    def is_whole(self):
        cluster = self._cluster
        in_sync = all(len(one.isr) == len(one.replicas) for one in self._kafka.list_partitions())
        all_serve = all(map(cluster.is_serving, {*cluster.list_nodes(), *self._kafka.brokers}))
        return in_sync and all_serve and cluster.is_settled()

    def _move_away_from_leader(self):
        """Replace a partition's leader by the newest broker that takes replicas; returns the partition's index."""
        kafka = self._kafka
        target = max(broker.id for broker in kafka.brokers.values() if not broker.is_cordoned)
        for partition in kafka.topics[_MOVED_TOPIC].partitions:
            replicas = [target if node == partition.leader else node for node in partition.replicas]
            if target not in partition.replicas and not any(kafka.brokers[node].is_cordoned for node in replicas):
                kafka.reassign(*partition.place, replicas)
                kafka.finish_reassignment(partition)
                self._produce(*partition.place, "after the backup")
                return partition.index
        return None

    def _produce(self, topic, index, text):
        self._kafka.produce(topic, index, f"{text} {self._restores}")

    # Checks

    def _note_request(self, _, cluster):
        self._requested.update(cluster["metadata"].get("annotations", {}).get(_DELETE_STRAY, "").split())

    def _note_change(self, change):
        if change.kind == "remove":
            name, index = change.subject
            self._released.update((self._kafka.topics[name].id, index, record) for record in change.records)
        elif change.kind == "stray folder" and change.before.name not in self._requested:
            self._check_folder_deletion(change.subject, change.before)
        elif change.kind == "replicas":
            partition = self._kafka.find_partition(*change.subject)
            act = f"the move of {partition.place} from {change.before} to {change.after}"
            if not _list_holders(partition):
                self._check_copies(act, _list_partition_records(partition))
        elif change.kind == "broker" and change.after is None:
            self._removed_brokers[change.subject] = change.before
            self._check_copies(f"the removal of broker {change.subject}", self._list_replica_records(change.subject))

    def _note_claim(self, change, claim):
        if change != "DELETED" and "deletionTimestamp" not in claim["metadata"]:
            return
        node = read_node_id(claim)
        broker = self._removed_brokers.pop(node, None) or self._kafka.brokers.get(node)
        if broker is not None and processes.CURRENT.get():
            records = self._list_replica_records(node)
            for stray in (*broker.strays, *broker.unassigned):
                records |= _list_folder_records(stray)
            self._check_copies(f"the deletion of the volume of broker {node}", records, without=node)

    def _check_folder_deletion(self, node, stray):
        if has_expired(self._kafka, stray):  # the topic's owner has asked for the deletion of these records
            return
        act = f"the deletion of the stray folder of {stray.topic}-{stray.index} on broker {node}"
        self._check_copies(act, _list_folder_records(stray))
        if stray.batches and (partition := self._find_live_partition(stray)) is not None:
            adding = partition.moving[0] if partition.moving else ()
            if len(partition.isr) + len(adding) < len(partition.replicas):
                check = "a stray folder is deleted only if its partition is fully in sync, or its topic is deleted"
                self._cluster.report(check, f"{act}: {partition.isr} of {partition.replicas}")

    def _check_copies(self, act, records, without=None):
        """Report the records of which no disk has a copy after an act. ``without``: a broker whose disk is gone."""
        kafka = self._kafka
        lost = {one for one in records - self._released if one[0] not in kafka.deleted_topic_ids}
        if lost:
            for partition in kafka.list_partitions():
                if _list_holders(partition).intersection(kafka.brokers) - {without}:
                    lost -= _list_partition_records(partition)
        for broker in (*kafka.brokers.values(), *self._removed_brokers.values()):
            if broker.id == without:
                continue
            for stray in (*broker.strays, *broker.unassigned):
                lost -= _list_folder_records(stray)
        if lost:
            offset, value = min((record.offset, record.value) for _, _, record in lost)
            self._cluster.report(_LAST_COPY, f"{act} destroys {value!r} at offset {offset}")

    def _list_replica_records(self, node):
        return {record for one in self._kafka.list_partitions(node) for record in _list_partition_records(one)}

    def _find_live_partition(self, stray):
        topic = self._kafka.topics.get(stray.topic)
        if topic is None or topic.id != stray.topic_id or stray.index >= len(topic.partitions):
            return None
        return topic.partitions[stray.index]

    def _is_safe(self, stray):
        """Whether a folder's topic was deleted, or its partition has all of its records."""
        partition = self._find_live_partition(stray)
        live = _list_partition_records(partition) if partition else set()
        return stray.topic_id in self._kafka.deleted_topic_ids or _list_folder_records(stray) <= live

    def check_calm(self):
        violate = self.simulation.violate
        entries = self.simulation.get_status(CLUSTER).get("strayFolders", ())
        reported = {entry["broker"]: entry.get("folders") for entry in entries}
        for broker in self._kafka.brokers.values():
            for stray in filter(self._is_safe, broker.strays):
                violate("stray folders whose records are safe are deleted", f"broker {broker.id} has {stray.name}")
            if broker.strays and reported.get(broker.id) != len(broker.strays):
                details = f"broker {broker.id} has {len(broker.strays)}, and the status has {reported}"
                violate("stray folders that are kept are reported", details)
