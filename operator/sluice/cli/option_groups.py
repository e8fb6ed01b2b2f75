"""Help that lists a command's flags under several headings. Typer itself does that only if it prints with rich."""

from typing import Any, ClassVar

from sluice.cli.usage_errors_and_suggestions import KubectlCommand


class CommandWithOptionGroups(KubectlCommand):
    """A command whose help has a section for each group of flags."""

    option_groups: ClassVar[tuple[tuple[str, tuple[str, ...]], ...]] = ()
    """Each heading with its flags, in the order of the help."""

    def format_options(self, ctx: Any, formatter: Any) -> None:
        """Write the sections of the help that describe the arguments and the flags."""
        for heading, params in list_help_sections(self, self.get_params(ctx)):
            with formatter.section(heading):
                formatter.write_dl([param.get_help_record(ctx) for param in params])


def list_help_sections(command: Any, params: list[Any]) -> list[tuple[str, list[Any]]]:
    """Divide the visible arguments and flags of any command among headings. Flags without a group are listed last."""
    visible = [param for param in params if not param.hidden]
    sections = [("Arguments", [param for param in visible if param.param_type_name == "argument"])]
    options = [param for param in visible if param.param_type_name == "option"]
    by_flag = {flag: option for option in options for flag in option.opts}
    groups = command.option_groups if isinstance(command, CommandWithOptionGroups) else ()
    sections += [(heading, [by_flag[flag] for flag in flags]) for heading, flags in groups]
    grouped = {flag for _, flags in groups for flag in flags}
    ungrouped = [option for option in options if grouped.isdisjoint(option.opts)]
    sections.append(("Other options" if groups else "Options", ungrouped))
    return [(heading, members) for heading, members in sections if members]
