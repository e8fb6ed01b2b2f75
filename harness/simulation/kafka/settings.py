"""The settings of topics, groups and brokers in Kafka 4.4: types, defaults, ranges and synonyms."""

import re
from collections.abc import Callable
from typing import NamedTuple

from harness.simulation.kafka.errors import RefusalError

BOOLEAN, STRING, INT, LONG, DOUBLE, LIST = 1, 2, 3, 5, 6, 7
"""Types, by their numbers in DescribeConfigs."""
OF_TOPIC, OF_BROKER, OF_ALL_BROKERS, STATIC, DEFAULT, OF_GROUP = 1, 2, 3, 4, 5, 8
"""Sources of a value, by their numbers in DescribeConfigs."""
FOREVER = str(2**63 - 1)
_BITS = {INT: 31, LONG: 63}
_TYPE_NAMES = {INT: "INT", LONG: "LONG", DOUBLE: "DOUBLE"}
_DECIMAL = re.compile(r"[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d+)?")
_DURATION = re.compile(r"by_duration:P(?=.)(\d+D)?(T(?=.)(\d+H)?(\d+M)?(\d+(\.\d+)?S)?)?")


class Setting(NamedTuple):
    """``fault`` says what is wrong with a parsed value. ``synonyms`` are the brokers' names, the strongest first."""

    type: int
    default: str | None
    fault: Callable = lambda _: None
    synonyms: tuple[str, ...] = ()


def _between(lowest, highest=None):
    def fault(value):
        if value < lowest:
            return f"Value must be at least {lowest}"
        return f"Value must be no more than {highest}" if highest is not None and value > highest else None

    return fault


def _one_of(*words):
    return lambda value: None if value in words else f"String must be one of: {', '.join(words)}"


def _any(_value):
    return None


def _policy_fault(words):
    return next(filter(None, map(_one_of("compact", "delete"), words)), None)


def _gzip_fault(level):
    return None if level == -1 or 1 <= level <= 9 else "Value must be between 1 and 9 or equal to -1"


def _replicas_fault(words):
    if words == ["*"] or all(re.fullmatch(r"([0-9]+:[0-9]+)?", word) for word in words):
        return None
    return "Value must be the literal '*' or a list of replicas as [partitionId]:[brokerId]"


def _reset_fault(value):
    known = value in ("latest", "earliest") or _DURATION.fullmatch(value)
    return (
        None
        if known
        else "The value must be either 'earliest', 'latest' or of the format 'by_duration:<PnDTnHnMn.nS.>'"
    )


def _of_log(kind, default, fault=_any, *synonyms):
    return Setting(kind, default, fault, synonyms)


_CODECS = _one_of("uncompressed", "zstd", "lz4", "snappy", "gzip", "producer")
_TIMES = _one_of("CreateTime", "LogAppendTime")
TOPIC_SETTINGS = {
    "cleanup.policy": _of_log(LIST, "delete", _policy_fault, "log.cleanup.policy"),
    "compression.gzip.level": _of_log(INT, "-1", _gzip_fault, "compression.gzip.level"),
    "compression.lz4.level": _of_log(INT, "9", _between(1, 17), "compression.lz4.level"),
    "compression.type": _of_log(STRING, "producer", _CODECS, "compression.type"),
    "compression.zstd.level": _of_log(INT, "3", _between(-131072, 22), "compression.zstd.level"),
    "delete.retention.ms": _of_log(LONG, "86400000", _between(0), "log.cleaner.delete.retention.ms"),
    "errors.deadletterqueue.group.enable": _of_log(BOOLEAN, "false"),
    "file.delete.delay.ms": _of_log(LONG, "60000", _between(0), "log.segment.delete.delay.ms"),
    "flush.messages": _of_log(LONG, FOREVER, _between(1), "log.flush.interval.messages"),
    "flush.ms": _of_log(LONG, FOREVER, _between(0), "log.flush.interval.ms"),
    "follower.replication.throttled.replicas": _of_log(LIST, "", _replicas_fault),
    "index.interval.bytes": _of_log(INT, "4096", _between(0), "log.index.interval.bytes"),
    "leader.replication.throttled.replicas": _of_log(LIST, "", _replicas_fault),
    "local.retention.bytes": _of_log(LONG, "-2", _between(-2), "log.local.retention.bytes"),
    "local.retention.ms": _of_log(LONG, "-2", _between(-2), "log.local.retention.ms"),
    "max.compaction.lag.ms": _of_log(LONG, FOREVER, _between(1), "log.cleaner.max.compaction.lag.ms"),
    "max.decompressed.message.bytes": _of_log(
        INT, "2147483639", _between(1, 2147483639), "max.decompressed.message.bytes"
    ),
    "max.message.bytes": _of_log(INT, "1048588", _between(0), "message.max.bytes"),
    "message.timestamp.after.max.ms": _of_log(LONG, "3600000", _between(0), "log.message.timestamp.after.max.ms"),
    "message.timestamp.before.max.ms": _of_log(LONG, FOREVER, _between(0), "log.message.timestamp.before.max.ms"),
    "message.timestamp.type": _of_log(STRING, "CreateTime", _TIMES, "log.message.timestamp.type"),
    "min.cleanable.dirty.ratio": _of_log(DOUBLE, "0.5", _between(0, 1), "log.cleaner.min.cleanable.ratio"),
    "min.compaction.lag.ms": _of_log(LONG, "0", _between(0), "log.cleaner.min.compaction.lag.ms"),
    "min.insync.replicas": _of_log(INT, "1", _between(1), "min.insync.replicas"),
    "preallocate": _of_log(BOOLEAN, "false", _any, "log.preallocate"),
    "remote.copy.lag.bytes": _of_log(LONG, "-1", _between(-1), "log.remote.copy.lag.bytes"),
    "remote.copy.lag.ms": _of_log(LONG, "0", _between(-1), "log.remote.copy.lag.ms"),
    "remote.log.copy.disable": _of_log(BOOLEAN, "false"),
    "remote.log.delete.on.disable": _of_log(BOOLEAN, "false"),
    "remote.storage.enable": _of_log(BOOLEAN, "false"),
    "retention.bytes": _of_log(LONG, "-1", _any, "log.retention.bytes"),
    "retention.ms": _of_log(
        LONG, "604800000", _between(-1), "log.retention.ms", "log.retention.minutes", "log.retention.hours"
    ),
    "segment.bytes": _of_log(INT, "1073741824", _between(1048576), "log.segment.bytes"),
    "segment.index.bytes": _of_log(INT, "10485760", _between(4), "log.index.size.max.bytes"),
    "segment.jitter.ms": _of_log(LONG, "0", _between(0), "log.roll.jitter.ms", "log.roll.jitter.hours"),
    "segment.ms": _of_log(LONG, "604800000", _between(1), "log.roll.ms", "log.roll.hours"),
    "unclean.leader.election.enable": _of_log(BOOLEAN, "false", _any, "unclean.leader.election.enable"),
}

GROUP_SETTINGS = {
    "consumer.assignment.interval.ms": Setting(INT, "1000", _between(0, 15000)),
    "consumer.heartbeat.interval.ms": Setting(INT, "5000", _between(5000, 15000)),
    "consumer.session.timeout.ms": Setting(INT, "45000", _between(45000, 60000)),
    "errors.deadletterqueue.copy.record.enable": Setting(BOOLEAN, "false"),
    "errors.deadletterqueue.topic.name": Setting(STRING, ""),
    "share.assignment.interval.ms": Setting(INT, "1000", _between(0, 15000)),
    "share.auto.offset.reset": Setting(STRING, "latest", _reset_fault),
    "share.delivery.count.limit": Setting(INT, "5", _between(2, 10)),
    "share.heartbeat.interval.ms": Setting(INT, "5000", _between(5000, 15000)),
    "share.isolation.level": Setting(STRING, "read_uncommitted", _one_of("read_committed", "read_uncommitted")),
    "share.partition.max.record.locks": Setting(INT, "2000", _between(100, 4000)),
    "share.record.lock.duration.ms": Setting(INT, "30000", _between(15000, 60000)),
    "share.renew.acknowledge.enable": Setting(BOOLEAN, "true"),
    "share.session.timeout.ms": Setting(INT, "45000", _between(45000, 60000)),
    "streams.assignment.interval.ms": Setting(INT, "1000", _between(0, 15000)),
    "streams.assignor.name": Setting(STRING, "sticky", _one_of("sticky")),
    "streams.heartbeat.interval.ms": Setting(INT, "5000", _between(5000, 15000)),
    "streams.initial.rebalance.delay.ms": Setting(INT, "3000", _between(0)),
    "streams.num.standby.replicas": Setting(INT, "0", _between(0, 2)),
    "streams.rack.aware.assignment.tags": Setting(LIST, ""),
    "streams.session.timeout.ms": Setting(INT, "45000", _between(45000, 60000)),
}

STATIC_SETTINGS = {
    "allow.everyone.if.no.acl.found": Setting(BOOLEAN, "false"),
    "auto.create.topics.enable": Setting(BOOLEAN, "true"),
    "connections.max.reauth.ms": Setting(LONG, "0"),
    "default.replication.factor": Setting(INT, "1"),
    "delete.topic.enable": Setting(BOOLEAN, "true"),
    "errors.deadletterqueue.topic.name.prefix": Setting(STRING, "dlq."),
    "log.retention.check.interval.ms": Setting(LONG, "300000"),
    "log.retention.hours": Setting(INT, "168"),
    "log.retention.minutes": Setting(INT, None),
    "log.roll.hours": Setting(INT, "168"),
    "log.roll.jitter.hours": Setting(INT, "0"),
    "num.partitions": Setting(INT, "1"),
    "offset.metadata.max.bytes": Setting(INT, "4096"),
    "offsets.retention.check.interval.ms": Setting(LONG, "600000"),
    "offsets.retention.minutes": Setting(INT, "10080"),
    "offsets.topic.num.partitions": Setting(INT, "50"),
    "producer.id.expiration.ms": Setting(INT, "86400000"),
    "remote.log.storage.system.enable": Setting(BOOLEAN, "false"),
    "transaction.max.timeout.ms": Setting(INT, "900000"),
    "transaction.state.log.num.partitions": Setting(INT, "50"),
    "transactional.id.expiration.ms": Setting(INT, "604800000"),
}
"""The brokers' settings that change only with a restart."""

THREAD_COUNTS = {
    "background.threads": "10",
    "log.cleaner.threads": "1",
    "num.io.threads": "8",
    "num.network.threads": "3",
    "num.recovery.threads.per.data.dir": "2",
    "num.replica.fetchers": "1",
    "remote.log.manager.copier.thread.pool.size": "10",
    "remote.log.manager.expiration.thread.pool.size": "10",
    "remote.log.manager.follower.thread.pool.size": "2",
    "remote.log.reader.threads": "10",
}
"""A running broker changes each of these by at most a factor of two."""

_UNSET_IN_BROKERS = ("log.retention.ms", "log.roll.ms", "log.roll.jitter.ms", "log.flush.interval.ms")
BROKER_SETTINGS = STATIC_SETTINGS | {
    name: Setting(of.type, None if name in _UNSET_IN_BROKERS else of.default, of.fault)
    for of in TOPIC_SETTINGS.values()
    for name in of.synonyms[:1]
}
BROKER_SETTINGS |= {name: Setting(INT, default, _between(1)) for name, default in THREAD_COUNTS.items()}
BROKER_SETTINGS |= dict.fromkeys(
    ("max.connection.creation.rate", "max.connections", "max.connections.per.ip"),
    Setting(INT, str(2**31 - 1), _between(0)),
)


def parse(name, text, setting, error="INVALID_CONFIG"):
    """The value of ``text``, if the setting allows it."""
    value = text.strip()
    fault = None
    if setting.type in _BITS:
        bound = 2 ** _BITS[setting.type]
        if re.fullmatch(r"[+-]?[0-9]+", value) and -bound <= int(value) < bound:
            value = int(value)
        else:
            fault = f"Not a number of type {_TYPE_NAMES[setting.type]}"
    elif setting.type == DOUBLE:
        value, fault = (float(value), None) if _DECIMAL.fullmatch(value) else (value, "Not a number of type DOUBLE")
    elif setting.type == BOOLEAN:
        value = value.lower()
        fault = None if value in ("true", "false") else "Expected value to be either true or false"
    elif setting.type == LIST:
        value = list(dict.fromkeys(word.strip() for word in value.split(","))) if value else []
    if fault := fault or setting.fault(value):
        raise RefusalError(error, f"Invalid value {text} for configuration {name}: {fault}")
    return value


def normalize(name, text, setting):
    """A value as Kafka shows it."""
    value = parse(name, text, setting)
    return ",".join(value) if setting.type == LIST else str(value)


def convert_to_ms(name, text):
    """A broker's value in the unit of the topics' setting."""
    factor = {"hours": 3_600_000, "minutes": 60_000}.get(name.rpartition(".")[2])
    return text if factor is None else str(max(-1, int(text) * factor))


def validate_topic_config(config, *, tiered):
    """A topic's own settings as Kafka shows them. ``tiered``: whether the brokers have tiered storage."""
    if missing := [name for name, text in config.items() if text is None]:
        raise RefusalError("INVALID_CONFIG", f"Null value not supported for topic configs: {','.join(missing)}")
    for name in config:
        if name not in TOPIC_SETTINGS:
            raise RefusalError("INVALID_CONFIG", f"Unknown topic config name: {name}")
    shown = {name: normalize(name, text, TOPIC_SETTINGS[name]) for name, text in config.items()}
    if int(shown.get("min.compaction.lag.ms", 0)) > int(shown.get("max.compaction.lag.ms", FOREVER)):
        raise RefusalError(
            "INVALID_CONFIG",
            f"conflict topic config setting min.compaction.lag.ms ({shown['min.compaction.lag.ms']})"
            f" > max.compaction.lag.ms ({shown['max.compaction.lag.ms']})",
        )
    if shown.get("remote.storage.enable") == "true":
        if not tiered:
            raise RefusalError("INVALID_CONFIG", "Tiered Storage functionality is disabled in the broker.")
        if "compact" in shown.get("cleanup.policy", ""):
            raise RefusalError("INVALID_CONFIG", "Remote log storage only supports topics with cleanup.policy=delete")
    return shown


def validate_group_config(config):
    """A group's own settings as Kafka shows them."""
    for name in config:
        if name not in GROUP_SETTINGS:
            raise RefusalError("INVALID_CONFIG", f"Unknown group config name: {name}")
    return {name: normalize(name, text, GROUP_SETTINGS[name]) for name, text in config.items()}


def validate_broker_config(config):
    """Dynamic settings of brokers. Kafka stores names that it doesn't know."""
    if static := [name for name in config if name in STATIC_SETTINGS]:
        raise RefusalError("INVALID_REQUEST", f"Cannot update these configs dynamically: [{', '.join(static)}]")
    for name, text in config.items():
        if name in BROKER_SETTINGS:
            parse(name, text, BROKER_SETTINGS[name], "INVALID_REQUEST")
    return dict(config)


def find_thread_fault(before, after):
    """Why a broker that runs with the settings ``before`` can't take ``after``; None if it can."""
    for name, default in THREAD_COUNTS.items():
        old, new = int(before.get(name, default)), int(after.get(name, default))
        failed = f"Dynamic thread count update validation failed for {name}={new}"
        if new > 2 * old:
            return f"{failed}, value should not be greater than double the current value {old}"
        if new < old // 2:
            return f"{failed}, value should be at least half the current value {old}"
    return None
