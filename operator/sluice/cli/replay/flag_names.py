"""Add a command's flags to the operator's messages, which mention the fields and values of a ReplayJob's spec.

The names of fields and values are part of the API, so this works whatever sentence they are in.
"""

import re
from typing import Final

from sluice.cli.usage_errors_and_suggestions import list_command_flags

FLAG_OF_SETTING: Final = {
    "AcceptReordering": "--accept-reordering",
    "SkipSuperseded": "--skip-superseded",
    "ByKey": "--by-key",
    "onUnroutable": "--skip-unroutable",
    "readToEnd": "--no-read-to-end",
    "spec.accept": "--accept",
    "spec.allowRepeatsIn": "--allow-repeats-in",
    "spec.parallelism": "--parallelism",
    "spec.redrive.format": "--redrive",
    "spec.redrive.maxReplays": "--max-replays",
    "spec.rewind.onExpired": "--skip-expired",
    "spec.rewind.onlyBack": "--only-back",
    "spec.rewind.onlyForward": "--only-forward",
    "spec.rewind.to.time": "--to",
    "spec.rewind.topics": "--topic",
    "spec.rewind.waitForInactiveSeconds": "--wait",
    "spec.runId": "--run-id",
    "spec.select.key.hashRange": "--key-share",
    "spec.select.key.regex": "--key-regex",
    "spec.select.value.onError": "--on-error",
    "spec.source.archive.topicId": "--topic-id",
    "spec.source.onExpired": "--skip-expired",
    "spec.source.positions": "--only",
    "spec.source.range.from.at": "--from",
    "spec.source.range.from.time": "--from",
    "spec.source.range.partitions": "--partition",
    "spec.source.range.readToEnd": "--read-to-end",
    "spec.source.range.to.time": "--to",
    "spec.target.clusterRef": "--target-cluster",
    "spec.target.migrations": "--migration",
    "spec.target.schema": "--schema",
    "spec.validation.onInvalid": "--on-invalid",
}
_NAME: Final = re.compile(r"(?P<setting>\w+(?:\.\w+)*)(?:(?<=spec\.accept): \[(?P<codes>[\w, ]+)\])?")
"""The name of a field or a value. ``spec.accept`` includes its list, because each code needs a flag of its own."""


def add_flag_names(message: str) -> str:
    """The message with a flag in parentheses behind each setting for which the running command has one."""
    available = list_command_flags()
    flags = {setting: flag for setting, flag in FLAG_OF_SETTING.items() if flag in available}

    def add_flag(name: re.Match[str]) -> str:
        flag = flags.pop(name["setting"], None)  # only once
        if flag is not None and name["codes"]:
            flag = " ".join(f"{flag} {code}" for code in name["codes"].split(", "))
        return name[0] if flag is None else f"{name[0]} ({flag})"

    return _NAME.sub(add_flag, message)


def find_setting_flags(message: str) -> dict[str, str]:
    """The flags of ``replay create`` for the settings that a message mentions, by setting."""
    return {name: FLAG_OF_SETTING[name] for name, _ in _NAME.findall(message) if name in FLAG_OF_SETTING}
