"""The traces of replays in a Kafka, as tests read and change them: ledger, audit log, positions and credentials."""

import json
from collections.abc import MutableMapping

from harness.simulation.kafka import Commit
from sluice.journal import audit, ledger
from sluice.journal.ledger import LedgerEntry, LedgerState
from sluice.journal.replay_positions import _parse_position, _to_offset
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.ledger_key import run_name
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.plan.replay.progress import CommittedPosition

OPERATOR = "boss"
"""Sluice's own name in a cluster with authentication."""
_ABOUT_ACCESS = (
    *("DescribeAcls", "CreateAcls", "DeleteAcls"),
    *("DescribeUserScramCredentials", "AlterUserScramCredentials", "DescribeClientQuotas", "AlterClientQuotas"),
)


class _View(MutableMapping):
    """A dict that reads and writes Kafka."""

    def __iter__(self):
        return iter(self._read())

    def __len__(self):
        return len(self._read())

    def __repr__(self):
        return repr(dict(self))


class Positions(_View):
    """A run's `CommittedPosition` by partition."""

    def __init__(self, kafka, group):
        self._kafka, self._group = kafka, group

    def _read(self):
        known = self._kafka.groups.get(self._group)
        return {TopicPartition(*place): commit for place, commit in known.commits.items()} if known else {}

    def __getitem__(self, place):
        return _parse_position(self._read()[place])

    def __setitem__(self, place, committed):
        at = _to_offset(committed)
        self._kafka.commit(self._group, {place: Commit(at.offset, at.metadata, at.leader_epoch)})

    def __delitem__(self, place):
        self._kafka.delete_offset(self._kafka.groups[self._group], place, "expiry")


class Texts(_View):
    """The last value of each key of the ledger's topic."""

    def __init__(self, kafka):
        self._kafka = kafka

    def _read(self):
        last = {record.key.decode(): record.value for record in list_records(self._kafka, ledger.TOPIC)}
        return {key: value for key, value in last.items() if value}

    def __getitem__(self, key):
        return self._read()[key].decode()

    def __setitem__(self, key, text):
        if ledger.TOPIC not in self._kafka.topics:
            self._kafka.create_topic(ledger.TOPIC, 1, {"cleanup.policy": "compact"})
        self._kafka.produce(ledger.TOPIC, 0, (key, text))

    def __delitem__(self, key):
        self[key] = None


class Entries(_View):
    """A replay's `LedgerEntry` by state."""

    def __init__(self, kafka, key):
        self._texts, self._key = Texts(kafka), key

    def _read(self):
        keys = set(self._texts)
        return [state for state in LedgerState if f"{state}:{self._key}" in keys]

    def __getitem__(self, state):
        return LedgerEntry.from_json(self._key, self._texts[f"{state}:{self._key}"])

    def __setitem__(self, state, entry):
        self._texts[f"{state}:{self._key}"] = entry.to_json()

    def __delitem__(self, state):
        del self._texts[f"{state}:{self._key}"]


def list_records(kafka, topic):
    return kafka.topics[topic].partitions[0].records() if topic in kafka.topics else []


class Traces:
    """``did`` names what the operator has done there, and ``key`` is that of the replay that it planned last."""

    def __init__(self, kafka):
        self.kafka, self.did, self.key = kafka, [], ""
        self.texts = Texts(kafka)
        self.write_errors = {}
        """By topic: the name of the error with which Kafka answers writes."""
        kafka.before_request = self._refuse_write

    @property
    def entries(self):
        """The ledger, by the keys of replays."""
        keys = dict.fromkeys(text.partition(":")[2] for text in self.texts)
        return {key: Entries(self.kafka, key) for key in keys}

    @property
    def ledger(self):
        return Entries(self.kafka, self.key)

    @property
    def positions(self):
        return self.positions_of(run_name(self.key))

    def positions_of(self, run):
        return Positions(self.kafka, run)

    def at(self, *offsets, topic="source"):
        """Have workers come so far."""
        for number, offset in enumerate(offsets):
            place = TopicPartition(topic, number)
            owner = known.owner if (known := self.positions.get(place)) else None
            self.positions[place] = CommittedPosition(
                offset=offset, counts=Counts(records=offset, bytes=10 * offset), owner=owner
            )

    def rename(self, key):
        """Make the entries of the last replay those of another one."""
        Entries(self.kafka, key).update(self.ledger)
        self.ledger.clear()

    @property
    def audit(self):
        """The audit log's entries, with repeated ones."""
        return [json.loads(record.value) for record in list_records(self.kafka, audit.TOPIC)]

    @property
    def facts(self):
        """The facts that a reader of the audit log sees, in order."""
        values = (record.value for record in list_records(self.kafka, audit.TOPIC))
        return [one["fact"] for one in audit.deduplicate_facts(values)]

    def lose_audit(self):
        self.kafka.delete_topic(audit.TOPIC)

    def refuse_audit(self, error):
        """Have Kafka answer writes to the audit log with an error; None ends that."""
        self.write_errors[audit.TOPIC] = error

    def refuse_access(self, error):
        """Have Kafka answer requests about passwords, ACLs and quotas with an error; None ends that."""
        self.kafka.refuses |= dict.fromkeys(_ABOUT_ACCESS, error)

    @property
    def scram(self):
        """The mechanism of each user that has a password, other than Sluice's own."""
        return {name: one for name, known in self.kafka.credentials.items() if name != OPERATOR for one in known}

    @property
    def acls(self):
        """The ACLs of others than Sluice itself."""
        return {acl for acl in self.kafka.acls if acl.principal != f"User:{OPERATOR}"}

    def _refuse_write(self, call):
        if call.api == "Produce":
            (data,) = call.request.topic_data
            self.kafka.refuses["Produce"] = self.write_errors.get(self.kafka.find_topic_by_id(data.topic_id).name)
