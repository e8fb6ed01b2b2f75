"""The files that the operator gives an archive's writer.

    sluice archive-worker --plan FILE --plan-sha256 HEX --credentials FOLDER --bucket FOLDER --topics FILE

``--plan`` has the `WriterAssignment`, which is fixed for a pod. ``--credentials`` has Kafka's credentials, as for a
replay. ``--bucket`` has the keys of the bucket's Secret; without it, the pod's own identity counts. ``--topics`` is a
Secret's key with the `WriterTopics`, which the writer reads again while it runs.

The writer needs these permissions in Kafka, and no others:

- Read, Describe and DescribeConfigs on each of its topics;
- Read on its own ``group``, and Describe on all groups (``*``), whose offsets are in restore points;
- Describe on the cluster, without which Kafka hides groups and ACLs;
- Describe on all topics (``*``), to name those that a restore point lacks, and to see in ``__consumer_offsets`` that
  every group has a coordinator.
"""

import base64
import hashlib
import json
import zlib
from collections.abc import Collection, Mapping
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any, Final

from sluice.plan.archive.commits import KeyId, PartitionId
from sluice.plan.archive.repairs import Repair
from sluice.worker.errors import AlteredPlanError, BadPlanError
from sluice.worker.kafka_access import KafkaAccess

FORMAT: Final = 1
_MALFORMED: Final = (ValueError, TypeError, KeyError, AttributeError, zlib.error)


@dataclass(frozen=True, slots=True, kw_only=True)
class WriterAssignment:
    """The settings of one pod. ``lock`` is ``Compliance``, ``Governance`` or None.

    Objects are locked for ``lock_seconds``, by default ``keep_seconds``. The latter is longer while the locks from
    before a shorter ``keep`` last, because frequent full copies couldn't expire before those locks end.
    ``group`` gets a copy of the positions. ``ca`` signs the endpoint's certificate.
    ``commit_seconds`` is the interval of commits and restore points.
    """

    name: str
    kafka: KafkaAccess
    kafka_id: str
    group: str
    archive_id: str
    timeline: int
    url: str
    keep_seconds: int
    endpoint: str | None = None
    region: str | None = None
    ca: str | None = None
    lock: str | None = None
    lock_seconds: int | None = None
    commit_seconds: float = 10.0
    stall_seconds: int = 300
    server_side_encryption: str | None = None
    kms_key_id: str | None = None

    def to_json(self) -> str:
        """The contents of the file."""
        return json.dumps(asdict(self) | {"format": FORMAT}, sort_keys=True, separators=(",", ":"))

    @classmethod
    def from_json(cls, text: str | bytes) -> WriterAssignment:
        """Parse the file. Raises `BadPlanError` if it is malformed, or has another release's format."""
        try:
            value = _load(text)
            kafka = value["kafka"] | {"bootstrap_servers": tuple(value["kafka"]["bootstrap_servers"])}
            value["kafka"] = KafkaAccess(**kafka)
            return cls(**value)
        except _MALFORMED as error:
            raise BadPlanError(f"the archive writer can't read its configuration: {error!r}") from error

    @classmethod
    def read(cls, path: Path, digest: str | None = None) -> WriterAssignment:
        """Read the file. Raises as `from_json`, and `AlteredPlanError` if its SHA-256 isn't ``digest``."""
        data = read_file(path)
        if digest is not None and hashlib.sha256(data).hexdigest() != digest:
            raise AlteredPlanError(
                f"nothing was archived, because the archive writer's configuration in {path} was changed. Sluice"
                " resets the configuration and starts a new writer"
            )
        return cls.from_json(data)


@dataclass(frozen=True, slots=True, kw_only=True)
class WriterTopics:
    """The topics to follow, and the keys. With 1,000 topics and eight days of keys, it takes about 350 kB.

    Attributes:
        names: the topics' names by id. A restore point has all of these topics that Kafka has.
        keys: their keys for today and the days ahead. Of a day's keys, the writer uses the highest number.
        index_keys: all index keys, by number.
        created: the ids of topics that were selected since their creation. Records that they lose at first are a gap.
        others: the ids of Kafka's other topics.
        chosen_by: a digest of the ``spec.topics`` that selected them. Only the operator reads it.
        repairs: the offsets to copy again, since a verification has found their copies damaged.
        future_ms: the time of the newest commit, if that lies in the future by the operator's clock; or else 0.
        connect_offsets: the ids of those topics in ``names`` in which Kafka Connect stores its offsets.
        residency: by topic id, the allowed regions. The writer only passes them on to standbys, in each commit.
        has_standby: a standby follows the archive, so the cluster may be closed for a switchover.
    """

    names: Mapping[str, str] = field(default_factory=dict)
    keys: Mapping[KeyId, bytes] = field(default_factory=dict, repr=False)
    index_keys: Mapping[int, bytes] = field(default_factory=dict, repr=False)
    created: frozenset[str] = frozenset()
    others: frozenset[str] = frozenset()
    chosen_by: str = ""
    repairs: Mapping[PartitionId, tuple[Repair, ...]] = field(default_factory=dict)
    future_ms: int = 0
    connect_offsets: frozenset[str] = frozenset()
    residency: Mapping[str, tuple[str, ...]] = field(default_factory=dict, kw_only=True)
    has_standby: bool = False

    @classmethod
    def update(
        cls,
        before: WriterTopics | None,
        names: Mapping[str, str],
        in_kafka: Collection[str],
        keys: Mapping[KeyId, bytes],
        index_keys: Mapping[int, bytes],
    ) -> WriterTopics:
        """The value that follows the one in the Secret, if any. ``in_kafka`` are the ids of all of Kafka's topics."""
        created = () if before is None else before.created | (names.keys() - before.names.keys() - before.others)
        return cls(
            names=names,
            keys=keys,
            index_keys=index_keys,
            created=frozenset(names.keys() & created),
            others=frozenset(in_kafka).difference(names),
        )

    def to_bytes(self) -> bytes:
        """The contents of the file. Equal values give equal bytes."""
        value = {
            "format": FORMAT,
            "names": dict(self.names),
            "keys": [[*key_id, base64.b64encode(key).decode()] for key_id, key in sorted(self.keys.items())],
            "index_keys": [[number, base64.b64encode(key).decode()] for number, key in sorted(self.index_keys.items())],
            "created": sorted(self.created),
            "others": sorted(self.others),
            "chosen_by": self.chosen_by,
            "repairs": [[*place, repairs] for place, repairs in sorted(self.repairs.items())],
            "future_ms": self.future_ms,
            "connect_offsets": sorted(self.connect_offsets),
            "residency": dict(self.residency),
            "has_standby": self.has_standby,
        }
        return zlib.compress(json.dumps(value, sort_keys=True, separators=(",", ":")).encode())

    @classmethod
    def from_bytes(cls, data: bytes) -> WriterTopics:
        """Parse the file. Raises `BadPlanError` if it is malformed, or has another release's format."""
        try:
            value = _load(zlib.decompress(data))
            return cls(
                names=value["names"],
                keys={KeyId(*key_id): base64.b64decode(key) for *key_id, key in value["keys"]},
                index_keys={number: base64.b64decode(key) for number, key in value["index_keys"]},
                created=frozenset(value["created"]),
                others=frozenset(value["others"]),
                chosen_by=value["chosen_by"],
                repairs={PartitionId(t, p): tuple(map(Repair._make, rows)) for t, p, rows in value.get("repairs", ())},
                future_ms=value.get("future_ms", 0),
                connect_offsets=frozenset(value.get("connect_offsets", ())),
                residency={topic_id: tuple(regions) for topic_id, regions in value.get("residency", {}).items()},
                has_standby=value.get("has_standby", False),
            )
        except _MALFORMED as error:
            raise BadPlanError(
                f"the archive writer can't read its list of topics and encryption keys ({type(error).__name__})"
            ) from error


def read_file(path: Path) -> bytes:
    """The contents of a mounted file. Raises `BadPlanError` if it can't be read."""
    try:
        return path.read_bytes()
    except OSError as error:
        raise BadPlanError(f"the archive writer can't read one of its files: {error}") from error


def _load(text: str | bytes) -> dict[str, Any]:
    value: dict[str, Any] = json.loads(text)
    if value.pop("format") != FORMAT:
        raise BadPlanError("the archive writer's files were written by another release of Sluice")
    return value
