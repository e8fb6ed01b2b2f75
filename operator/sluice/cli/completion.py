"""Shell completion of commands, flags and names, in the protocol that kubectl speaks with its plugins.

Names are found by a parameter's metavar or flag, so a new command needs no code here. They come from ``kubectl get``,
which answers before Python has imported a client of Kubernetes.
"""

import re
import sys
from collections.abc import Mapping, Sequence
from typing import Any, Final

import typer
from typer.core import TyperGroup

from sluice.cli.command_selection import select_command
from sluice.cli.usage_errors_and_suggestions import move_kubectl_flags

_FILES: Final = ":0"
_NO_FILES: Final = ":4"
"""Last lines of an answer: whether the shell offers files."""
_TIMEOUT_SECONDS: Final = 2
_HARMLESS: Final = re.compile(r"[\w.:/@+-]+", re.ASCII)
"""Names that are offered. Shells would expand or split others."""

_NAME: Final = "{{println .metadata.name}}"
_KAFKA_NAME: Final = "{{println (or .spec.topicName .metadata.name)}}"
_SNAPSHOTS: Final = "{{with .status}}{{with .snapshots}}{{range .kept}}snapshot:{{println .}}{{end}}{{end}}{{end}}"
_NODES: Final = "{{with .status}}{{range .nodes}}{{println .id}}{{println .name}}{{end}}{{end}}"
_OBJECTS: Final = {
    ("ARCHIVE", "--archive"): ("archives", _NAME),
    ("CLUSTER", "--cluster", "--target-cluster"): ("messagingclusters", _NAME),
    ("ERASURE",): ("erasures", _NAME),
    ("GROUP", "--dead-letters-of"): ("consumergroups", _NAME),
    ("--rewind",): ("consumergroups", "{{println (or .spec.groupId .metadata.name)}}"),
    ("HOLD",): ("retentionholds", _NAME),
    ("JOB", "OBJECT"): ("replayjobs", _NAME),
    ("TOPIC",): ("topics", _NAME + _KAFKA_NAME),
    ("--source", "--target", "--topic", "--allow-repeats-in"): ("topics", _KAFKA_NAME),
    ("USER", "--user"): ("users", _NAME),
}
"""By metavars of arguments and by flags: the type of objects, and the template that prints an object's names."""
_WORDS: Final = {
    "--from": ("Earliest",),
    "--to": ("Latest",),
    "--redrive": ("Connect", "Spring", "Sluice", "ShareGroup", "SmallRye", "Streams"),
    "--schema": ("Keep", "Translate", "Migrate"),
    "--on-invalid": ("Fail", "Skip"),
}


def print_completions() -> None:
    """The program ``kubectl_complete-sluice``. Its arguments are the words after ``sluice``, up to the cursor."""
    from sluice.cli.main import app

    *words, typed = sys.argv[1:] or [""]
    print(*list_completions(typer.main.get_command(select_command(app, words)), words, typed), sep="\n")


def list_completions(command: Any, words: Sequence[str], typed: str) -> list[str]:
    """The lines that answer a shell: candidates for the word ``typed``, each maybe with a tab and its help."""
    command, words = _find_subcommand(command, list(words))
    if isinstance(command, TyperGroup):
        return _complete_in_group(command, words, typed)
    options = [param for param in command.params if param.param_type_name == "option" and not param.hidden]
    if typed.startswith("--") and "=" in typed:
        flag, _, typed = typed.partition("=")
        words = [*words, flag]
    given, arguments, param = _read_words(options, words)
    if "--" in words:
        return [_FILES]
    if param is None and typed.startswith("-"):
        return _complete_flag(options, typed)
    if param is None:
        param = _find_next_argument(command, len(arguments))
    if param is None:
        return [_NO_FILES]
    return _complete_value(command, param, given, arguments, typed)


def _find_subcommand(command: Any, words: list[str]) -> tuple[Any, list[str]]:
    """The innermost command or group that the words select, and the remaining words."""
    if words[:1] == ["help"]:
        words = words[1:]
    while isinstance(command, TyperGroup):
        moved = move_kubectl_flags(words)
        if not moved or moved[0] not in command.commands:
            break
        command = command.commands[moved[0]]
        words = moved[1:]
    return command, words


def _complete_in_group(group: TyperGroup, words: Sequence[str], typed: str) -> list[str]:
    if words and words[-1] in ("-n", "--namespace", "--context"):
        given, _, _ = _read_words([], words[:-1])
        return _offer(_list_names(words[-1], "", given, typed), typed)
    shown = {name: subcommand for name, subcommand in group.commands.items() if not subcommand.hidden}
    return _offer([f"{name}\t{subcommand.get_short_help_str()}" for name, subcommand in shown.items()], typed)


def _complete_flag(options: Sequence[Any], typed: str) -> list[str]:
    flags = []
    for option in options:
        first_sentence = (option.help or "").partition(". ")[0]
        flags += [f"{flag}\t{first_sentence}" for flag in (*option.opts, *option.secondary_opts)]
    return _offer([*flags, "--help\tShow the help."], typed)


def _find_next_argument(command: Any, position: int) -> Any:
    """The parameter for the argument at this position, or None if the command accepts no more arguments."""
    expected = [parameter for parameter in command.params if parameter.param_type_name == "argument"]
    if position < len(expected):
        return expected[position]
    if expected and expected[-1].nargs == -1:
        return expected[-1]
    return None


def _read_words(options: Sequence[Any], words: Sequence[str]) -> tuple[dict[str, str], list[str], Any]:
    """The values of flags, the arguments, and the option whose value is still missing."""
    with_value = {flag: option for option in options if not option.is_flag for flag in option.opts}
    given: dict[str, str] = {}
    arguments: list[str] = []
    rest = list(words)
    while rest:
        word = rest.pop(0)
        if not word.startswith("-"):
            arguments.append(word)
            continue
        flag, value = _split_flag(word)
        if flag not in with_value and flag not in ("-n", "--namespace", "--context", "--kubeconfig"):
            continue
        if value is None:
            if not rest:
                return given, arguments, with_value.get(flag)
            value = rest.pop(0)
        given["--namespace" if flag == "-n" else flag] = value
    return given, arguments, None


def _split_flag(word: str) -> tuple[str, str | None]:
    """The flag in a word, and its value if the word contains one, as in ``--namespace=a``, ``-na`` and ``-n=a``."""
    if word.startswith("--"):
        flag, equals, value = word.partition("=")
        return flag, value.removeprefix("=") if equals else None
    value = word[2:]
    return word[:2], value.removeprefix("=") if value else None


def _complete_value(command: Any, param: Any, given: Mapping[str, str], arguments: list[str], typed: str) -> list[str]:
    """Return the completion lines for the value of ``param``, which is an option or an argument of ``command``.

    ``given`` contains the values of the flags so far, ``arguments`` the earlier arguments, and ``typed`` the start of
    the current word.
    """
    metavar = (param.metavar or "").removeprefix("[NAMESPACE/]").strip("[].")
    # An option is recognized by its flag, such as --from, and an argument by its placeholder, such as NODE.
    what = param.opts[0] if param.param_type_name == "option" else metavar
    if choices := param.type_descriptor.choices:
        return _offer([str(choice) for choice in choices], typed)
    if metavar in ("FILE", "FOLDER", "PATH") or what in ("--config", "--file", "--key-file", "--bundle"):
        return [_FILES]
    uses_kubernetes = any(parameter.name == "context" for parameter in command.params)
    is_new_name = command.name == "create" and what == "JOB"
    if not uses_kubernetes or is_new_name or metavar == "TIME":
        return [_NO_FILES]
    if what == "NODE":
        namespace, _, cluster = arguments[0].rpartition("/")
        selector = f"--field-selector=metadata.name={cluster}"
        nodes = _get_names("messagingclusters.sluice.dev", _NODES, _with_namespace(given, namespace), selector)
        return _offer(nodes, typed)
    names = [*_WORDS.get(what, ())]
    if what in ("--from", "--to"):
        names += _list_bounds(command.name, given, arguments, typed)
    else:
        names += _list_names(what, command.name, given, typed)
    return _offer(names, typed)


def _list_bounds(command: str, given: Mapping[str, str], arguments: Sequence[str], typed: str) -> list[str]:
    """The values for ``--from`` and ``--to`` that depend on the rest of the line: those of a Rewind, and snapshots."""
    bounds = []
    namespace = group = ""
    has_group_argument = command == "rewind" and bool(arguments)
    if has_group_argument:
        namespace, _, group = arguments[0].rpartition("/")
    if has_group_argument or "--rewind" in given:
        bounds.append("Earliest")
    if "snapshot:".startswith(typed[:9]):
        selectors = [f"--field-selector=metadata.name={group}"] if group else []
        bounds += _get_names("consumergroups.sluice.dev", _SNAPSHOTS, _with_namespace(given, namespace), *selectors)
    return bounds


def _with_namespace(given: Mapping[str, str], namespace: str) -> Mapping[str, str]:
    return {**given, "--namespace": namespace} if namespace else given


def _list_names(what: str, command: str, given: Mapping[str, str], typed: str) -> list[str]:
    """Return the names in Kubernetes that fit ``what``, which is a flag or an argument's metavar.

    ``given`` contains the flags so far. If the ``typed`` word starts with ``NAMESPACE/``, the names come from that
    namespace and keep the prefix.
    """
    if what in ("-n", "--namespace", "NAMESPACE"):
        return _get_names("namespaces", _NAME, given)
    if what == "--context":
        return _ask_kubectl(given, "config", "get-contexts", "-o", "name")
    plural, template = next((found for keys, found in _OBJECTS.items() if what in keys), (None, ""))
    if (command, what) == ("restore", "TOPIC"):
        plural = "deletedtopics"
    if plural is None:
        return []
    namespace, slash, _ = typed.rpartition("/")
    if slash:
        given = {**given, "--namespace": namespace}
    return [namespace + slash + name for name in _get_names(f"{plural}.sluice.dev", template, given)]


def _get_names(resource: str, template: str, given: Mapping[str, str], *flags: str) -> list[str]:
    return _ask_kubectl(given, "get", resource, "-o", "go-template={{range .items}}" + template + "{{end}}", *flags)


def _ask_kubectl(given: Mapping[str, str], *words: str) -> list[str]:
    """The names that kubectl prints; none if it fails or is slow, since a message would garble the line."""
    import subprocess

    flags = [f"{flag}={given[flag]}" for flag in ("--namespace", "--context", "--kubeconfig") if flag in given]
    try:
        printed = subprocess.check_output(
            ["kubectl", *words, *flags], stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL, timeout=_TIMEOUT_SECONDS
        )
    except OSError, subprocess.SubprocessError:
        return []
    return [name for name in printed.decode(errors="replace").splitlines() if _HARMLESS.fullmatch(name)]


def _offer(candidates: Sequence[str], typed: str) -> list[str]:
    return [*(candidate for candidate in dict.fromkeys(candidates) if candidate.startswith(typed)), _NO_FILES]
