"""kubectl's flags and names of objects as people type them, and how a command ends when they don't fit."""

import inspect
import os
import re
import shlex
import signal
import sys
from collections.abc import Callable, Sequence
from contextvars import ContextVar
from functools import wraps
from typing import Annotated, Any, Final, NoReturn

import typer
from typer.core import TyperCommand, TyperGroup

from sluice import __version__

_WITH_VALUE: Final = ("--namespace", "--context", "--kubeconfig", "--output")
_WITH_VALUE_SHORT: Final = ("-n", "-o")
_LOCATING: Final = ("-n", "--namespace", "--context", "--kubeconfig")
_ALONE: Final = ("-A", "--all-namespaces")

_REMEDIES: Final = {
    ("-A", "--all-namespaces"): "This command works on one object or cluster. Specify its namespace with -n.",
    ("-n", "--namespace"): "Pass the namespaces to this command as arguments, without a flag.",
    (
        "-o",
        "--output",
    ): "This command has no machine-readable output. To print the object, run kubectl get TYPE NAME -o yaml.",
    (
        "-w",
        "--watch",
    ): "This flag works only with the commands status, list, show and timeline. To follow a topic or a replay, "
    "use topic tail -f or replay watch.",
    ("-f", "--filename", "--follow"): "Use kubectl apply -f FILE for manifests, and topic tail -f to follow records.",
    ("-l", "--selector"): "Use kubectl get TYPE -l LABEL=VALUE to find objects by label.",
    (
        "--as",
        "--as-group",
    ): "To impersonate a user, set the fields 'as' and 'as-groups' in the user entry of your kubeconfig.",
    ("--dry-run",): "Use --dry-run alone to see the plan, or -o yaml to print the manifest.",
    ("--from-beginning",): "Use --from Earliest.",
    ("--offset",): "To show one record, use topic get TOPIC PARTITION:OFFSET. To read from an offset, use topic tail "
    "TOPIC --from PARTITION:OFFSET.",
    (
        "--bootstrap-server",
        "--brokers",
    ): "Specify the cluster with --cluster, or a client configuration file with --config.",
}
_FILTERS: Final = ("--text", "--header", "--key", "--key-prefix", "--key-regex", "--where")
_FILTER_REMEDIES: Final = {
    "redrive": "To send only the dead letters that match a filter, use kubectl sluice replay create NAME "
    "--dead-letters-of GROUP {flag} VALUE.",
    "dismiss": "Find the dead letters with kubectl sluice topic search TOPIC {flag} VALUE, and pass their positions to "
    "kubectl sluice group dismiss GROUP --only POSITIONS.",
}
"""By command: how to choose dead letters with a filter, which that command doesn't accept."""
_OTHER_NAMES: Final = {
    **dict.fromkeys(("--since", "--since-time", "--start", "--after"), "--from"),
    **dict.fromkeys(("--until", "--end", "--before"), "--to"),
    **dict.fromkeys(("--max-messages", "--num"), "--limit"),
}
"""Flags of other tools, and Sluice's flag for each."""
_FIRST: Final = ("status", "dashboard", "topic", "group", "replay", "user", "client", "doctor", "audit")
_KUBECTL_COMMANDS: Final = ("get", "list", "ls", "describe", "delete", "apply", "edit", "logs", "create")
_SYNONYMS: Final = {
    "list": ("ls", "get", "lag"),
    "show": ("describe", "info"),
    "tail": ("consume", "read", "cat", "peek"),
    "search": ("grep", "find", "query"),
    "produce": ("write", "send", "publish"),
    "rewind": ("seek", "reset", "reset-offsets"),
    "dashboard": ("ui", "web", "console"),
}
"""Commands, and the words that other tools have for them."""
_TYPES: Final = {
    "archive": "archives",
    "group": "consumergroups",
    "replay": "replayjobs",
    "topic": "topics",
    "retention": "topics",
    "hold": "retentionholds",
    "erasure": "erasures",
    "node": "messagingclusters",
    "upgrade": "messagingclusters",
    "user": "users",
}
"""The type of objects that each group of commands is about."""
_DELETED_IN_KAFKA: Final = {
    "group": ("the group and its offsets", "groupId", "docs/guides/group-snapshots.md"),
    "topic": ("the topic and all its records", "topicId", "docs/guides/topics.md"),
}
"""By group of commands: the data that ``deletionPolicy`` decides on, the status field with its id, and the guide."""
_EMPTYING: Final = ("empty", "purge", "clear", "truncate", "trim", "delete-records")
_OBJECTS: Final = ("ARCHIVE", "CLUSTER", "ERASURE", "GROUP", "HOLD", "JOB", "TOPIC", "USER")
"""Metavars of the arguments that name a Kubernetes object."""
_PART: Final = r"[a-z0-9](?:[a-z0-9-]*[a-z0-9])?"
_NAME: Final = re.compile(rf"{_PART}(?:\.{_PART})*")
_WITH_NAMESPACE: Final = re.compile(rf"({_PART})/({_NAME.pattern})")
_LONGEST: Final = 253
_COMMAND_FLAGS: Final[ContextVar[frozenset[str]]] = ContextVar("flags", default=frozenset())


def move_kubectl_flags(args: Sequence[str]) -> list[str]:
    """The same arguments, with kubectl's flags moved from before the command's name to right after it."""
    rest = list(args)
    flags = list[str]()
    while rest and (length := _flag_length(rest[0])):
        flags += rest[:length]
        del rest[:length]
    if not rest or rest[0].startswith("-"):
        return rest
    return [rest[0], *flags, *rest[1:]]


def _flag_length(flag: str) -> int:
    """The number of arguments that a kubectl flag takes up with its value; 0 for any other argument."""
    if flag in _ALONE or flag.startswith(tuple(f"{name}=" for name in _WITH_VALUE)):
        return 1
    if flag in _WITH_VALUE or flag in _WITH_VALUE_SHORT:
        return 2
    return 1 if flag[:2] in _WITH_VALUE_SHORT else 0


class CommonBehaviour:
    """Mixin for all commands and groups: ``--version``, and untruncated summaries."""

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        """Parse the flags. Every command answers ``--version``, without listing it in its help."""
        try:
            return super().parse_args(ctx, args)  # type: ignore[misc, no-any-return]
        except typer.TyperException as error:
            if isinstance(error, typer.BadParameter):  # typer passes on the prefix of pydantic's messages
                error.message = error.message.removeprefix("Value error, ")
            if getattr(error, "option_name", None) != "--version":
                raise
            typer.echo(__version__)
            raise typer.Exit from None

    def get_short_help_str(self, limit: int = 0) -> str:
        """The first sentence of the command's help, never truncated."""
        return super().get_short_help_str(limit=1_000)  # type: ignore[misc, no-any-return]


class PlainCommand(CommonBehaviour, TyperCommand):
    """A command that takes no flag of kubectl."""

    def invoke(self, ctx: Any) -> Any:
        """Run the command. A closed pipe ends it without a word, and with the exit code that shells give for that."""
        flags = frozenset(flag for param in self.params for flag in (*param.opts, *param.secondary_opts))
        outer_flags = _COMMAND_FLAGS.set(flags)
        try:
            try:
                return super().invoke(ctx)
            finally:
                _COMMAND_FLAGS.reset(outer_flags)
                sys.stdout.flush()
        except BrokenPipeError:
            os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())  # Python flushes once more as it ends
            raise typer.Exit(128 + signal.SIGPIPE) from None


class KubectlGroup(CommonBehaviour, TyperGroup):
    """A group of commands that also accepts kubectl's flags (``-n``, ``--context``) before a command's name."""

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        """Parse what comes before a command's name; ``help COMMAND`` is ``COMMAND --help``."""
        args = move_kubectl_flags(args)
        while args[:1] == ["help"]:
            args = [*args[1:], "--help"]
            while length := _flag_length(args[0] if args else ""):
                del args[:length]
        return super().parse_args(ctx, args)

    def list_commands(self, ctx: Any) -> list[str]:
        """The commands in the order of the help: first those that are needed during an incident."""
        names = super().list_commands(ctx)
        return names if ctx.parent else [*_FIRST, *(name for name in names if name not in _FIRST)]

    def resolve_command(self, ctx: Any, args: list[str]) -> tuple[str | None, Any, list[str]]:
        """Find the subcommand. For another tool's verb, such as ``get``, the error suggests the command to use."""
        try:
            return super().resolve_command(ctx, args)
        except typer.TyperException as error:
            if args and (better := self._suggest_command(args[0], ctx.info_name if ctx.parent else "", args[1:])):
                error.message = f"No such command {args[0]!r}. Use: {better}"
            raise

    def _suggest_command(self, word: str, group: str, rest: Sequence[str]) -> str | None:
        """Suggest what to type instead of the unknown command ``word``; None if there is no suggestion.

        ``group`` is the name of this group of commands, and is empty at the top level. ``rest`` are the other
        arguments.
        """
        if group == "topic" and word in _EMPTYING:
            return 'a short retention.ms in the Topic, as "Empty a topic" in docs/guides/topics.md shows'
        name = next((name for name, words in _SYNONYMS.items() if word in words), word)
        if name in self.commands:
            return " ".join(filter(None, ("kubectl sluice", group, name)))
        in_subgroups = [
            f"{sub} {name}" for sub, subgroup in self.commands.items() if name in getattr(subgroup, "commands", ())
        ]
        if in_subgroups and word not in _KUBECTL_COMMANDS:
            return ", or ".join(f"kubectl sluice {words}" for words in in_subgroups)
        if word in _KUBECTL_COMMANDS:
            return _suggest_kubectl("get" if name == "list" else word, group, rest)
        return None


def _suggest_kubectl(verb: str, group: str, rest: Sequence[str]) -> str:
    """The kubectl command that applies ``verb`` to the objects that a group of commands is about."""
    if verb in ("apply", "create"):
        return "kubectl apply -f FILE"
    if verb == "logs":
        return "kubectl logs -l sluice.dev/replayjob=JOB" if group == "replay" else "kubectl logs POD"
    if group not in _TYPES:
        return "kubectl sluice status, or kubectl get TYPE" if verb == "get" else f"kubectl {verb} TYPE NAME"
    if verb == "get":
        return f"kubectl get {_TYPES[group]}.sluice.dev"
    # These commands aren't about whole objects: "node delete demo" must not offer to delete the cluster demo.
    words = "NAME" if group in ("node", "upgrade", "retention") else _repeat_object(rest)
    target = f"{_TYPES[group]}.sluice.dev {words}"
    if verb == "delete" and group in _DELETED_IN_KAFKA:
        return _suggest_deletion(group, target)
    return f"kubectl {verb} {target}"


def _repeat_object(args: Sequence[str]) -> str:
    """Pick the object's name, and the flags for its namespace and context, out of the arguments that the user typed.

    The result is part of a suggested kubectl command, which must not act on another namespace or cluster than the typed
    one. The placeholder ``NAME`` is used unless the arguments contain exactly one valid name.
    """
    rest = list(args)
    names = list[str]()
    flags = list[str]()
    while rest:
        word = rest.pop(0)
        if word.partition("=")[0] in _LOCATING or word.startswith("-n"):
            flags.append(word)
            if word in _LOCATING and rest:  # the flag's value is the next word
                flags.append(rest.pop(0))
        elif word not in ("--yes", "-y", "--force"):
            names.append(word)
    if len(names) == 1 and _NAME.fullmatch(names[0]):
        return shlex.join([*names, *flags])
    has_namespace = any(flag.startswith(("-n", "--namespace")) for flag in flags)
    if len(names) == 1 and (qualified := _WITH_NAMESPACE.fullmatch(names[0])) and not has_namespace:
        namespace, name = qualified.group(1, 2)
        return shlex.join([name, "-n", namespace, *flags])
    return shlex.join(["NAME", *flags])


def _suggest_deletion(group: str, target: str) -> str:
    """The commands that delete a topic or a group in Kafka. The user has to copy the id of an adopted one."""
    data, id_field, guide = _DELETED_IN_KAFKA[group]
    patch = f"kubectl patch {target} --type merge -p"
    return "\n".join(
        [
            f"kubectl. By default, deleting the object leaves {data} in Kafka ({guide}).",
            f"To delete {data} too, first run:",
            f"""  {patch} '{{"spec":{{"deletionPolicy":"Delete"}}}}'""",
            "Unless the next command prints Created, also confirm the deletion with the id that it prints:",
            f"  kubectl get {target} -o jsonpath='{{.status.origin}} {{.status.{id_field}}}'",
            f"""  {patch} '{{"spec":{{"allowRemovalOf":"ID"}}}}'""",
            "Then delete the object:",
            f"  kubectl delete {target}",
        ]
    )


class KubectlCommand(PlainCommand):
    """A command that talks to Kubernetes, and accepts ``NAMESPACE/NAME`` for objects."""

    def collect_usage_pieces(self, ctx: Any) -> list[str]:
        """The words of the usage line. A metavar in brackets is one optional word, even if it is parsed as a list."""
        return [re.sub(r"^\[(\[\w+\])\](\.\.\.)?$", r"\1", piece) for piece in super().collect_usage_pieces(ctx)]

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        """Parse the command's flags and object name. An unsupported kubectl flag is refused with advice."""
        try:
            rest = super().parse_args(ctx, args)
        except typer.TyperException as error:
            self._add_advice(error)
            raise
        for param in self.params:
            if param.param_type_name == "argument" and param.metavar in _OBJECTS and ctx.params.get(param.name):
                namespace, name = read_name(param.metavar, ctx.params[param.name], ctx.params["namespace"])
                ctx.params["namespace"] = namespace
                ctx.params[param.name] = name
        return rest

    def _add_advice(self, error: typer.TyperException) -> None:
        """Add to the error for an unknown flag what the user can type instead."""
        flag = getattr(error, "option_name", None)
        for flags, remedy in _REMEDIES.items():
            if flag in flags:
                error.message = f"{error.message.rstrip('.')}. {remedy}"
                break
        if flag in _FILTERS and self.name in _FILTER_REMEDIES:
            error.message = f"{error.message.rstrip('.')}. {_FILTER_REMEDIES[self.name].format(flag=flag)}"
            error.possibilities = []  # type: ignore[attr-defined]  # --context only looks like --text
        own_flag = _OTHER_NAMES.get(flag or "")
        if own_flag and any(own_flag in param.opts for param in self.params):
            error.possibilities = [own_flag]  # type: ignore[attr-defined]  # in place of flags that only look alike


def read_name(argument: str, text: str, flag: str | None = None) -> tuple[str | None, str]:
    """Split ``[NAMESPACE/]NAME``. The namespace defaults to ``flag``, the value of ``-n``; ``argument`` is the metavar.

    Raises:
        typer.Exit: no cluster can have the name.
        typer.BadParameter: ``-n`` names another namespace.
    """
    # `topic erase --name` makes the capitals of a ticket number small.
    namespace, name = split_namespace(text.lower() if argument == "ERASURE" else text)
    if argument == "CLUSTER" and (refusal := describe_bad_name("MessagingCluster", name)):
        fail(refusal)
    if namespace is not None and flag not in (None, namespace):
        raise typer.BadParameter(
            f"{text} is in namespace {namespace}, but -n specifies {flag}. Specify the namespace only once."
        )
    return namespace or flag, name


_KUBECONFIG: Final = inspect.Parameter(
    "kubeconfig",
    inspect.Parameter.KEYWORD_ONLY,
    default=None,
    annotation=Annotated[
        str | None,
        typer.Option(
            "--kubeconfig", metavar="FILE", help="Path of the kubeconfig file. Defaults to the KUBECONFIG variable."
        ),
    ],
)
_TYPED_KUBECONFIG: Final[ContextVar[str | None]] = ContextVar("kubeconfig", default=None)


def with_kubeconfig(command: Callable[..., None]) -> Callable[..., None]:
    """Add the flag ``--kubeconfig`` to a command; it sets KUBECONFIG for this process."""
    signature = inspect.signature(command)

    @wraps(command)
    def run(*, kubeconfig: str | None = None, **values: Any) -> None:
        if kubeconfig is not None:
            os.environ["KUBECONFIG"] = kubeconfig
        _TYPED_KUBECONFIG.set(kubeconfig)
        command(**values)

    run.__signature__ = signature.replace(parameters=[*signature.parameters.values(), _KUBECONFIG])  # type: ignore[attr-defined]
    return run


def list_place_flags(namespace: str | None, context: str | None) -> list[str]:
    """The words that lead a printed command to the same Kubernetes and namespace as this one."""
    given = {"-n": namespace, "--context": context, "--kubeconfig": _TYPED_KUBECONFIG.get()}
    return [word for flag, value in given.items() if value for word in (flag, value)]


def list_command_flags() -> frozenset[str]:
    """The flags that the running command accepts."""
    return _COMMAND_FLAGS.get()


def is_interactive() -> bool:
    """Whether standard input is a terminal, so that the user can be prompted."""
    return sys.stdin.isatty()


def print_failure(message: str) -> int:
    """Print a message on standard error, and return the exit code 1."""
    typer.echo(message, err=True)
    return 1


def fail(message: str, code: int = 1) -> NoReturn:
    """End the command with a message on standard error."""
    typer.echo(message, err=True)
    raise typer.Exit(code) from None


def split_namespace(text: str) -> tuple[str | None, str]:
    """Namespace and name in ``NAMESPACE/NAME``. Other text, such as a group id with a slash, stays whole."""
    match = _WITH_NAMESPACE.fullmatch(text)
    return (match[1], match[2]) if match else (None, text)


def describe_bad_name(kind: str, name: str) -> str | None:
    """The reason that no object can have this name, with a similar name that works; None if it is valid."""
    if len(name) > _LONGEST:
        return f"the name of a Kubernetes object can't be longer than {_LONGEST} characters: choose a shorter name"
    if _NAME.fullmatch(name):
        return None
    similar = suggest_name(name)
    return (
        f'no {kind} can have the name "{name}": names consist of lower-case letters and digits, with - or . between'
        " them" + (f", such as {similar}" if similar else "")
    )


def suggest_name(text: str) -> str:
    """A name that an object can have, from the letters and digits of a text; empty if it has none."""
    return "-".join(re.findall(r"[a-z0-9]+", text.lower()))
