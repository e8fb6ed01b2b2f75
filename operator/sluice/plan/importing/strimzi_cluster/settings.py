"""The Kafka version, broker settings and log levels of a converted cluster."""

import re
from collections.abc import Mapping
from typing import Final

from sluice.api.broker_config import is_owned
from sluice.api.logging import ROOT_LOGGER, SUPERVISOR_LOGGERS, LogLevel
from sluice.plan.cluster.config.broker_config import COPIES, WHOLE, static_defaults
from sluice.plan.cluster.config.setting_names import load_setting_names
from sluice.plan.importing.strimzi_cluster.report import NOT_NEEDED, FieldOutcome, FieldReport
from sluice.plan.importing.strimzi_fields import StrimziFields, format_setting
from sluice.versions import DEFAULT_KAFKA_VERSION, KAFKA_VERSIONS

_OLD_DEFAULTS: Final = {
    "auto.create.topics.enable": "true",
    "default.replication.factor": "1",
    "min.insync.replicas": "1",
    "num.partitions": "1",
    "offsets.retention.minutes": "10080",
}
"""Strimzi's defaults for the settings that clients notice, where Sluice's defaults differ."""
_FUTURE_LIMIT: Final = "log.message.timestamp.after.max.ms"
"""Since Kafka 4, brokers reject records that are more than an hour in the future, unless this is set."""
_NO_LIMIT: Final = str(2**63 - 1)
_SUCCESSORS: Final = {"log.message.timestamp.difference.max.ms": ("log.message.timestamp.before.max.ms", _FUTURE_LIMIT)}
_OBSOLETE: Final = ("inter.broker.protocol.version", "log.message.format.version", "zookeeper.")
_IGNORED_BY_STRIMZI: Final = re.compile(
    r"(advertised|log\.dir|password|security)\..*|broker\.(?!session\.|heartbeat\.).*|cordoned\.log\.dirs"
)
_PROVIDED_VALUE: Final = re.compile(r"\$\{\w+:[^-].*\}")
_ROOT_LEVELS: Final = ("kafka.root.logger.level", "rootLogger.level")


def may_be_before_kafka_4(root: StrimziFields) -> bool:
    """Whether the brokers of a Kafka object may run Kafka 3 or older."""
    spec = root.inside("spec")
    if spec.has("zookeeper"):
        return True
    if (version := spec.inside("kafka").peek("version")) is None:
        # Strimzi chooses the version then. All of its releases with the API v1 run Kafka 4.
        return not str(root.peek("apiVersion")).endswith("/v1")
    return re.match(r"[0-3]\.", format_setting(version)) is not None


def convert_version(kafka: StrimziFields, report: FieldReport) -> str | None:
    """The old cluster's Kafka version, if Sluice runs it."""
    version = kafka.take_text("version")
    if version in KAFKA_VERSIONS:
        return version
    report.add(
        FieldOutcome.DIFFERENT,
        kafka,
        "version",
        f"Sluice doesn't run Kafka {version}, so the new cluster gets {DEFAULT_KAFKA_VERSION}. To choose, set version"
        f" to one of {', '.join(KAFKA_VERSIONS)}",
    )
    return None


def convert_config(root: StrimziFields, brokers: int, report: FieldReport) -> dict[str, str]:
    """The broker settings with which the new cluster treats clients as the old one did."""
    fields = root.inside("spec").inside("kafka").inside("config")
    config: dict[str, str] = {}
    for key in fields.list_names():
        if (omission := _explain_omission(key, format_setting(fields.peek(key)))) is not None:
            outcome, reason = omission
            report.add(outcome, fields, key, reason)
        elif key in _SUCCESSORS:
            # The setting's successors get its value, unless the config sets them itself.
            config = dict.fromkeys(_SUCCESSORS[key], fields.require_text(key)) | config
        else:
            config[key] = fields.take_text(key) or ""
    if config.get("delete.topic.enable", "").lower() == "false":
        report.conversion.precautions.append(
            "config has delete.topic.enable=false, but a standby has to delete a topic to copy it again. Set it to true"
            " before you apply the manifests, and back to false after the switchover"
        )
    minimum = config.get("min.insync.replicas", "1")
    if minimum != "1" and "default.replication.factor" not in config:
        config["default.replication.factor"] = minimum
        report.conversion.notes.append(
            f"{fields.owner}: default.replication.factor is {minimum} instead of 1, because Sluice requires at least"
            " as many replicas as min.insync.replicas"
        )
    if added := {key: value for key, value in _OLD_DEFAULTS.items() if key not in config}:
        report.conversion.notes.append(
            f"{fields.owner}: config also has the defaults that the old brokers used: "
            + ", ".join(f"{key}={value}" for key, value in added.items())
        )
    if may_be_before_kafka_4(root) and _FUTURE_LIMIT not in config:
        added[_FUTURE_LIMIT] = _NO_LIMIT
        report.conversion.notes.append(
            f"{fields.owner}: config has no limit in {_FUTURE_LIMIT}, so that brokers accept records with timestamps in"
            " the future, as they did by default before Kafka 4"
        )
    return config | added | _limit_minimums(config, brokers)


def _explain_omission(key: str, value: str) -> tuple[FieldOutcome, str] | None:
    """The consequence of leaving out a setting, and the advice; None if the setting can be converted."""
    if key.startswith(_OBSOLETE):
        return FieldOutcome.HARMLESS, "Kafka 4 no longer has this setting"
    if key in ("allow.everyone.if.no.acl.found", "unclean.leader.election.enable") and value.lower() == "false":
        return FieldOutcome.HARMLESS, NOT_NEEDED
    if key == "allow.everyone.if.no.acl.found":
        return FieldOutcome.STOPS_CLIENTS, "Sluice denies whatever no ACL allows. Add ACLs to the Users that need them"
    if key == "unclean.leader.election.enable":
        return FieldOutcome.MISSING, "to accept the loss of a partition's records, set failover.uncleanElection"
    if key == "principal.builder.class":
        return FieldOutcome.STOPS_CLIENTS, "Sluice identifies clients itself. Create a User for each client"
    if is_owned(key):
        return FieldOutcome.MISSING, "Sluice manages this setting itself. Check that your clients don't depend on it"
    if _IGNORED_BY_STRIMZI.fullmatch(key):
        return FieldOutcome.HARMLESS, "Strimzi ignores this setting too"
    if _PROVIDED_VALUE.search(value):
        return FieldOutcome.MISSING, "the value comes from a config provider. Write the value itself in config"
    if key not in load_setting_names().of_brokers and key not in _SUCCESSORS:
        return FieldOutcome.MISSING, "not a broker setting in Kafka 4. If a plugin reads it, add it to config"
    is_class = key.endswith((".class", ".class.name", ".classes"))
    if is_class and not value.startswith("org.apache.kafka."):
        return FieldOutcome.MISSING, "Sluice's broker image doesn't have this class. Build an image with it first"
    return None


def _limit_minimums(config: Mapping[str, str], brokers: int) -> dict[str, str]:
    """Lower default minimums of in-sync replicas to the replication factor. Kafka does so silently; Sluice refuses."""
    defaults = static_defaults(brokers)
    limited = {}
    for copies_key, minimum_key in COPIES.items():
        copies = config.get(copies_key, "")
        is_default = minimum_key in defaults and minimum_key not in config
        if is_default and WHOLE.fullmatch(copies) and int(copies) < int(defaults[minimum_key]):
            limited[minimum_key] = copies
    return limited


def convert_log_levels(kafka: StrimziFields) -> dict[str, str]:
    """The levels of inline loggers, in the notations of Log4j 1 and 2. Other entries remain unread."""
    logging = kafka.inside("logging")
    if logging.peek("type") != "inline":
        return {}
    logging.take("type")
    loggers = logging.inside("loggers")
    levels = {}
    for key in loggers.list_names():
        level = format_setting(loggers.peek(key)).upper()
        name_key = f"{key.removesuffix('.level')}.name"
        if key in _ROOT_LEVELS:
            logger = ROOT_LOGGER
        elif key.startswith("log4j.logger."):
            logger = key.removeprefix("log4j.logger.")
        elif key.endswith(".level") and loggers.has(name_key):
            logger = format_setting(loggers.peek(name_key))
        else:
            continue
        if level in LogLevel.__members__ and logger not in SUPERVISOR_LOGGERS:
            levels[logger] = level
            loggers.take(key)
            loggers.take(name_key)
    return levels
