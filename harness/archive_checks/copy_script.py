"""The guide's script that copies an archive, and a model that runs its rclone commands on dictionaries.

tests/integration/archive/test_rclone_copies.py holds the model to the real rclone.
"""

import re
from pathlib import Path
from typing import NamedTuple

GUIDE = Path(__file__).parents[2] / "docs" / "guides" / "archive-storage.md"
COMMAND_STARTS = "a command starts"
_FOLDER_LISTED = "a folder has been listed"
_COMMAND = re.compile(
    r"run (copy|sync|check) --(include|exclude) '/\{?([\w,]+)\}?/\*\*'( --one-way)?(?: (\|\| continue|&& break))?"
)


class RcloneCommand(NamedTuple):
    """A line of the script's loop. ``jump`` is the part that follows the command."""

    action: str
    folders: list[str]
    excludes: bool
    is_one_way: bool
    jump: str | None

    def select(self, objects):
        return {name for name in objects if (name.partition("/")[0] in self.folders) != self.excludes}


def read_copy_script():
    (script,) = (block for block in GUIDE.read_text().split("```sh\n")[1:] if "rclone" in block.partition("```")[0])
    return script.partition("```")[0]


def parse_loop(script):
    commands = []
    for line in map(str.strip, script.partition("while true; do\n")[2].partition("\ndone\n")[0].splitlines()):
        if line and not line.startswith("#"):
            action, selection, folders, one_way, jump = _COMMAND.fullmatch(line).groups()
            commands.append(RcloneCommand(action, folders.split(","), selection == "exclude", bool(one_way), jump))
    return commands


def play_loop(commands, original, copy):
    """Bring ``copy`` up to date. This yields at each moment at which the caller may change the ``original``."""
    while True:
        for command in commands:
            yield COMMAND_STARTS
            if command.action != "check":
                yield from _transfer(command, original, copy)
                continue
            listed = yield from _list(command, original)
            present = command.select(copy)
            is_same = listed <= present if command.is_one_way else listed == present
            if is_same and command.jump == "&& break":
                return
            if not is_same and command.jump == "|| continue":
                break


def _list(command, original):
    """Folders are listed one after the other, so the result isn't a snapshot."""
    listed = set()
    for folder in sorted({name.rpartition("/")[0] for name in command.select(original)}):
        listed |= {name for name in original if name.rpartition("/")[0] == folder}
        yield _FOLDER_LISTED
    return listed


def _transfer(command, original, copy):
    """If a listed object has been deleted before it is copied, rclone deletes nothing, and starts again."""
    while True:
        listed = yield from _list(command, original)
        copy.update({name: original[name] for name in listed - copy.keys() if name in original})
        if listed <= copy.keys():
            break
    if command.action == "sync":
        for name in command.select(copy) - listed:
            del copy[name]
