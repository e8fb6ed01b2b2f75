"""The file from which nodes read ``spec.logging.levels``, and the verdict on the levels that they report.

The supervisor in the broker image adds the file to Log4j's configuration (``broker_image/supervisor/log_levels.go``).
Two loggers that nothing logs to show how far a node has got: the supervisor adds one of them, and the file contains the
other, whose name depends on the levels.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from sluice.api.logging import LogLevel
from sluice.api.reasons import Reason
from sluice.manifests import names
from sluice.plan.cluster.config.logger_names import warn_of_sensitive_loggers, warn_of_unknown_loggers
from sluice.plan.text import format_count, join_some, name_items

LEVELS_FILE: Final = "log-levels"
"""The file's key in the identity Secret. That Secret is the only volume that all nodes of all releases mount and that
can change while they run, so setting the field changes no pod."""
_SUPPORT_MARKER: Final = "sluice.levels"


def _name_version_marker(levels: Mapping[str, LogLevel]) -> str:
    return f"{_SUPPORT_MARKER}.{names.content_hash(dict(sorted(levels.items())))}"


def format_levels_file(levels: Mapping[str, LogLevel]) -> str:
    """The content of `LEVELS_FILE`."""
    entries = [*sorted(levels.items()), (_name_version_marker(levels), LogLevel.INFO)]
    return "".join(f"{logger}={level.value}\n" for logger, level in entries)


def list_loggers_to_check(levels: Mapping[str, LogLevel]) -> list[str]:
    """The loggers whose levels `assess_log_levels` needs from each node."""
    return sorted({*levels, _SUPPORT_MARKER, _name_version_marker(levels)})


@dataclass(frozen=True)
class LogLevelsVerdict:
    """Whether the nodes use the levels; ``is_applied`` is None if that isn't known."""

    is_applied: bool | None
    reason: Reason
    message: str


def assess_log_levels(
    levels: Mapping[str, LogLevel], reported: Mapping[str, Mapping[str, str] | None]
) -> LogLevelsVerdict:
    """Compare the spec with the levels that the ready nodes report, by node name. None: the node didn't respond.

    Two marker loggers show how far a node has got. One exists if the node's image supports the field at all. The name
    of the other contains a hash of the levels, so it exists once the node has read these levels.
    """
    answers = {node: loggers for node, loggers in sorted(reported.items()) if loggers is not None}
    marker = _name_version_marker(levels)
    if unable := [node for node, loggers in answers.items() if _SUPPORT_MARKER not in loggers]:
        message = (
            f"{name_items('node', unable, 'ignore')} spec.logging.levels, which requires a broker image of Sluice "
            "0.4.0 or later, with that image's Log4j configuration. To restart the nodes with the current image, run "
            "kubectl sluice upgrade roll. If you set spec.image or log4j2.configurationFile, update or remove it"
        )
        return LogLevelsVerdict(False, Reason.LOG_LEVELS_IGNORED, message)
    if late := [node for node, loggers in answers.items() if marker not in loggers]:
        message = (
            f"Kubernetes is still delivering spec.logging.levels to {name_items('node', late)}, which can take a "
            "minute or two"
        )
        return LogLevelsVerdict(False, Reason.LOG_LEVELS_PENDING, message)
    differences = [
        f"{node} has {logger}={loggers.get(logger)}"
        for node, loggers in answers.items()
        for logger, level in sorted(levels.items())
        if loggers.get(logger) != level.value
    ]
    if differences:
        message = (
            f"levels that were set through Kafka's Admin API override spec.logging.levels: {join_some(differences)}. "
            "They apply until the node restarts or spec.logging.levels changes"
        )
        return LogLevelsVerdict(False, Reason.LOG_LEVELS_IGNORED, message)
    if not answers or len(answers) < len(reported):
        silent = sorted(reported.keys() - answers.keys())
        why = f"{name_items('node', silent)} didn't respond" if silent else "no node is ready"
        return LogLevelsVerdict(None, Reason.LOG_LEVELS_PENDING, f"Sluice can't check the log levels, because {why}")
    applied = f"{format_count(len(answers), 'ready node', 'use')} spec.logging.levels"
    warnings = [*warn_of_unknown_loggers(levels), *warn_of_sensitive_loggers(levels)]
    return LogLevelsVerdict(True, Reason.READY, "; ".join([applied, *warnings]))
