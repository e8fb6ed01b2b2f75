"""Log levels of a MessagingCluster's Kafka nodes."""

from enum import StrEnum
from typing import Final

from pydantic import Field

from sluice.api.base import Model, cel

ROOT_LOGGER: Final = "root"
SUPERVISOR_LOGGERS: Final = (
    "kafka.Kafka$",
    "org.apache.kafka.raft.QuorumState",
    "org.apache.kafka.server.BrokerLifecycleManager",
    "org.apache.kafka.storage.internals.log.LogDirFailureChannel",
)
"""The loggers that the supervisor reads. The image sets their levels, so they inherit none from a parent."""


class LogLevel(StrEnum):
    """The levels that Kafka accepts for a logger."""

    TRACE = "TRACE"
    DEBUG = "DEBUG"
    INFO = "INFO"
    WARN = "WARN"
    ERROR = "ERROR"
    FATAL = "FATAL"


class Logging(Model):
    """Settings for the logs of the Kafka nodes."""

    levels: dict[str, LogLevel] = Field(
        default_factory=dict,
        max_length=100,
        description="Log levels by logger, such as `kafka.authorizer.logger: DEBUG`. A logger is a Java class, a "
        "package or `root`. The levels are `TRACE`, `DEBUG`, `INFO`, `WARN`, `ERROR` and `FATAL`. They apply to all "
        "brokers and controllers without a restart. If you remove an entry, the logger returns to its default level.",
        json_schema_extra={
            "x-kubernetes-validations": [
                cel(
                    "self.all(k, k.size() <= 200 && k.matches('^[A-Za-z0-9_$-]+([.][A-Za-z0-9_$-]+)*$'))",
                    "each key in logging.levels must be root, or the name of a Java class or package with at most 200 "
                    "characters, such as kafka.server.ReplicaManager. A package includes its classes without a wildcard",
                ),
                *(
                    cel(
                        f"!('{logger}' in self)",
                        f"the level of {logger} can't be changed, because Sluice reads this logger's messages to "
                        "handle the failure of a node: remove the entry",
                    )
                    for logger in SUPERVISOR_LOGGERS
                ),
            ]
        },
    )
