"""Avro's rules for reading one schema's values with another (the specification's "Schema Resolution").

One walk over both schemas yields the steps that convert values, and the differences that a check reports.
"""

from array import array
from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any, Final

from sluice.schema.avro_encoding import AvroEncoder, encode_number, encode_unscaled
from sluice.schema.avro_examples import ANY_VALUE, ValuePath
from sluice.schema.avro_native_conversion_steps import PREFIXED, REST, AvroOp, AvroOutput, AvroStep
from sluice.schema.avro_types import NO_DEFAULT, AvroField, AvroType
from sluice.schema.format_interface import ChangeVerdict, MisfitError
from sluice.schema.time_units import NANOS_IN, differ_only_in_size

_PROMOTIONS: Final = {
    "int": ("long", "float", "double"),
    "long": ("float", "double"),
    "float": ("double",),
    "string": ("bytes",),
    "bytes": ("string",),
}
_ROUNDING: Final = {("int", "float"), ("long", "float"), ("long", "double")}
_WIDENED: Final = {"float": AvroOutput.AS_FLOAT, "double": AvroOutput.AS_DOUBLE}
_INT_BYTES: Final = 5
_LONG_BYTES: Final = 10
_MOST_STEPS: Final = 500_000
_LOGICAL: Final = "it doesn't match its logicalType"
_KEY: Final = AvroType(kind="string", name="string", where="")


@dataclass(frozen=True, slots=True)
class AvroFinding:
    """A difference. ``value``, in Avro's JSON, breaks where ``path`` leads in a value of the writer."""

    verdict: ChangeVerdict
    where: str
    reason: str
    path: ValuePath
    value: Any


class AvroResolution:
    """The steps (from ``root`` on) and ``findings`` for a writer's and a reader's schema.

    Without a reader, the steps only validate. With ``kept``, they write only these fields of the reader's record.
    With ``migrates``, they write times in the reader's unit, which Avro's own readers don't do.
    ``dropped``, ``defaulted`` and ``converted`` are as in `MigrationChanges`.
    Raises a ValueError if the two need too many steps.
    """

    def __init__(
        self, reader: AvroType | None, writer: AvroType, kept: frozenset[str] | None = None, *, migrates: bool = False
    ) -> None:
        self.findings: list[AvroFinding] = []
        self.dropped: list[str] = []
        self.defaulted: list[str] = []
        self.converted: list[str] = []
        self._kept, self._migrates = kept, migrates
        self._steps = 0
        self._encoder = AvroEncoder()
        # The steps of records and enums, by reader, writer, and whether only the kept fields are written.
        self._named: dict[tuple[AvroType | None, AvroType, bool], AvroStep] = {}
        self._branches: dict[AvroType, dict[tuple[str, str], list[int]]] = {}
        # Calls that fill in the steps of records. They are queued, because records may be nested deeper than Python can
        # recurse. The loop below also runs the calls that are added while it runs.
        self._later: list[Callable[[], None]] = []
        self.root = self._resolve(reader, ValuePath(writer), (reader or writer).where, is_top=True)
        for fill in self._later:
            fill()

    def _resolve(
        self, reader: AvroType | None, path: ValuePath, where: str, is_top: bool = False, has_namesake: bool = False
    ) -> AvroStep:
        """Return the step that converts the writer's type at ``path`` to ``reader``, choosing the branches of unions.

        Without a ``reader``, the step only validates. ``where`` is the place for messages, and ``is_top`` is true for
        the whole value. ``has_namesake`` means that another branch of the writer's union has the same name in another
        namespace.
        """
        writer = path.type
        self._count(1)
        if writer.kind == "union":
            counts = Counter(map(_shorten, writer.parts))
            branches = [
                self._resolve(reader, path.enter(part), where, is_top, counts[_shorten(part)] > 1)
                for part in writer.parts
            ]
            return AvroStep(
                op=AvroOp.SWITCH, where=where, size=_LONG_BYTES, children=branches, reason="a union has no such branch"
            )
        if reader is None:
            # Any bytes of this length are valid, so they are skipped.
            if writer.extent is not None:
                return AvroStep(op=AvroOp.TEXT, where=where, size=writer.extent)
            return self._resolve_matching(None, path, where, False)
        index = self._choose_branch(reader, writer, has_namesake)
        if index is None:
            return self._fail(where, _explain_no_branch(reader, writer, has_namesake), path)
        if reader.kind != "union":
            return self._resolve_matching(reader, path, where, is_top and self._kept is not None)
        branch = self._resolve_matching(reader.parts[index], path, where, False)
        return AvroStep(op=AvroOp.SEQUENCE, children=[_constant(encode_number(index)), branch])

    def _choose_branch(self, reader: AvroType, writer: AvroType, has_namesake: bool) -> int | None:
        """Return the index of the reader's branch for the writer's type, or None. A non-union is its own branch 0.

        A full name or an alias matches first, then the name without its namespace, and then the first type to which
        Avro promotes the writer's. The specification ignores namespaces, but here they count wherever a name alone
        would fit two branches.
        """
        if reader not in self._branches:
            self._branches[reader] = _index_branches(reader)
        indexes = self._branches[reader]
        exact = indexes.get((writer.kind, f"={writer.name}")) or indexes.get((writer.kind, f"alias {writer.name}"))
        if exact:
            return exact[0]
        if by_short_name := indexes.get(_shorten(writer)):
            is_ambiguous = has_namesake or len(by_short_name) > 1
            return None if is_ambiguous else by_short_name[0]
        promotions = _PROMOTIONS.get(writer.kind, ())
        return min((indexes[kind, kind][0] for kind in promotions if (kind, kind) in indexes), default=None)

    def _resolve_matching(self, reader: AvroType | None, path: ValuePath, where: str, is_cut: bool) -> AvroStep:
        """Return the step that converts the writer's type at ``path`` to ``reader``. Neither type is a union.

        Without a ``reader``, the step validates the value and writes nothing. With ``is_cut``, the step for a record
        writes only the fields in ``kept``.
        """
        writer = path.type
        output = AvroOutput.SAME if reader else AvroOutput.NOTHING
        if writer.parts:  # an array or a map
            item = self._resolve(reader and reader.parts[0], path.enter(writer.parts[0]), f"{where}[]")
            if writer.kind == "map":
                key = self._resolve_scalar(reader and _KEY, ValuePath(_KEY), where)
                item = AvroStep(op=AvroOp.SEQUENCE, children=[key, item])
            # If an array is only validated, items of a fixed length don't have to be read one by one.
            extent = None if reader or writer.kind == "map" else writer.parts[0].extent
            return AvroStep(
                op=AvroOp.BLOCKS,
                where=where,
                size=PREFIXED if extent is None else extent,
                output=output,
                children=[item],
            )
        if writer.kind not in ("record", "enum"):
            return self._resolve_scalar(reader, path, where)
        # The step is cached while it is still empty, because a record may contain itself.
        if (reader, writer, is_cut) not in self._named:
            step = self._named[reader, writer, is_cut] = AvroStep(op=AvroOp.SEQUENCE, where=where)
            if writer.kind == "enum":
                self._fill_enum(step, reader, path)
            else:
                self._later.append(partial(self._fill_record, step, reader, path, is_cut))
        return self._named[reader, writer, is_cut]

    def _fill_enum(self, step: AvroStep, reader: AvroType | None, path: ValuePath) -> None:
        """Turn the empty ``step`` into a switch with one child for each symbol of the writer's enum at ``path``.

        Each child writes the symbol's index in ``reader``, or nothing if there is no reader. A symbol that the reader
        doesn't have becomes the reader's default, or fails. Both cases are reported as findings.
        """
        step.op = AvroOp.SWITCH
        step.size = _INT_BYTES
        step.reason = "an enum has no such symbol"
        symbols = path.type.symbols
        self._count(len(symbols))
        if reader is None:
            step.children = [_constant(b"")] * len(symbols)
            return
        known = {symbol: _constant(encode_number(index)) for index, symbol in enumerate(reader.symbols)}
        self._count(len(known))
        default = known.get(reader.default) if isinstance(reader.default, str) else None
        if gone := [symbol for symbol in symbols if symbol not in known]:
            listed = ", ".join(gone[:5]) + (", …" if gone[5:] else "")
            if default:
                self._report(ChangeVerdict.NOTE, step.where, f"{listed} will be read as {reader.default}", path)
            else:
                default = self._fail(
                    step.where,
                    f"the enum in the consumer's schema doesn't include {listed}, and has no default",
                    path,
                    gone[0],
                )
                default.reason = "the current enum doesn't include the symbol, and has no default"
        children = [known.get(symbol, default) for symbol in symbols]
        step.children = [child for child in children if child]

    def _fill_record(self, step: AvroStep, reader: AvroType | None, path: ValuePath, is_cut: bool) -> None:
        """Give the empty ``step`` the children that convert the writer's record at ``path`` to ``reader``.

        The children read the writer's fields in their order, and then add the defaults of the reader's other fields.
        Each child has a rank, which is its place in the output. Without a ``reader``, the children only validate. With
        ``is_cut``, they write only the kept fields.
        """
        written = path.type.fields
        wanted = reader.fields if reader else []
        self._count(len(wanted))
        targets = _match_fields(wanted, written)
        matched_names = {target.name for target in targets.values()}
        added = [field for field in wanted if field.name not in matched_names]
        dropped = [field for field in written if field.name not in targets] if reader else []
        self.dropped += (field.where for field in dropped)
        self.defaulted += (field.where for field in added if field.default is not NO_DEFAULT)
        previous_names = _pair_renamed(added, dropped)

        ranks = self._rank_output_fields(wanted, is_cut)
        ranked = self._resolve_written_fields(path, targets, ranks)
        for field in added:
            if field.name in ranks:
                ranked.append((ranks[field.name], self._add_field(field, path, previous_names.get(field.name))))
        _set_children(step, ranked)

    def _rank_output_fields(self, wanted: list[AvroField], is_cut: bool) -> dict[str, int]:
        """The place of each of the reader's fields in the output. A record that is cut has only the kept fields."""
        if is_cut:
            wanted = [field for field in wanted if field.name in (self._kept or ())]
        return {field.name: rank for rank, field in enumerate(wanted)}

    def _resolve_written_fields(
        self, path: ValuePath, targets: Mapping[str, AvroField], ranks: Mapping[str, int]
    ) -> list[tuple[int | None, AvroStep]]:
        """The step for each of the writer's fields, with its place in the output, or with None if it is skipped."""
        ranked: list[tuple[int | None, AvroStep]] = []
        for field in path.type.fields:
            target = targets.get(field.name)
            inner = path.enter(field.type, field.name)
            if target and target.name in ranks:
                ranked.append((ranks[target.name], self._resolve(target.type, inner, target.where)))
            elif field.type.extent != 0:
                ranked.append((None, self._resolve(None, inner, field.where)))
        return ranked

    def _add_field(self, field: AvroField, path: ValuePath, previous: str | None) -> AvroStep:
        """The step for a field that the writer lacks. ``previous``: the dropped field that it may be, renamed."""
        advice = f'; if it is the new name of {previous}, give it "aliases": ["{previous}"]' if previous else ""
        if field.default is NO_DEFAULT:
            return self._fail(field.where, f"the records don't have this field, and it has no default{advice}", path)
        try:
            encoded = self._encoder.encode(field.type, field.default, field.where, is_default=True)
        except MisfitError as error:
            return self._fail(
                field.where, f"the records don't have this field, and its default is invalid ({error})", path
            )
        self._count(len(encoded) // 8)
        if previous:
            reason = f"it gets its default, and the values of {previous} are dropped{advice}"
            self._report(ChangeVerdict.NOTE, field.where, reason, path)
        return _constant(encoded)

    def _resolve_scalar(self, reader: AvroType | None, path: ValuePath, where: str) -> AvroStep:
        """Return the step that checks the writer's scalar at ``path``, and writes it as ``reader`` if there is one."""
        writer = path.type
        checks = _list_checks(writer, where)
        if not reader:
            return _make_scalar_step(writer, where, AvroOutput.NOTHING, checks)
        if self._migrates and reader.kind == "long" and differ_only_in_size(reader.label, writer.label):
            return self._rescale(reader, path, where)
        if failure := self._compare_scalars(reader, path, where):
            return failure
        # If the reader allows fewer values than the writer, each value has to pass the reader's checks too.
        if _find_excess(reader, writer) is not None:
            checks += _list_checks(reader, where)
        return _make_scalar_step(writer, where, _choose_output(reader, writer), checks)

    def _rescale(self, reader: AvroType, path: ValuePath, where: str) -> AvroStep:
        """The step that writes a time in the reader's unit.

        ``old`` and ``new`` are the nanoseconds in one unit. A coarser unit is reported as breaking, because it can't
        represent every value. ``reason`` is the error for a single value that doesn't fit.
        """
        writer = path.type
        old = NANOS_IN[writer.label]
        new = NANOS_IN[reader.label]
        if old < new:
            reason = f"it is more precise than {reader.label}"
            self._report(ChangeVerdict.BREAKING, where, f"{writer.label} is more precise than {reader.label}", path)
        else:
            reason = f"it is beyond the range of {reader.label}"
            self.converted.append(f"{where or 'the value'} is converted from {writer.label} to {reader.label}")
        checks = []
        # A time of day must be less than one day.
        if reader.day or writer.day:
            checks.append(AvroStep(op=AvroOp.BELOW, where=where, size=NANOS_IN["date"] // old, reason=_LOGICAL))
        size = _INT_BYTES if writer.kind == "int" else _LONG_BYTES
        factor = old // new or 1
        divisor = new // old or 1
        scale = array("q", [factor, divisor]).tobytes()
        return AvroStep(
            op=AvroOp.RESCALE,
            where=where,
            size=size,
            output=AvroOutput.SAME,
            children=checks,
            data=scale,
            reason=reason,
        )

    def _compare_scalars(self, reader: AvroType, path: ValuePath, where: str) -> AvroStep | None:
        """Report how two scalars differ. Returns the step that fails, if no value may pass."""
        writer = path.type
        if reader.size != writer.size:
            return self._fail(
                where, f"a fixed type of {writer.size} bytes can't be read as a fixed type of {reader.size} bytes", path
            )
        change = f"{writer.label or writer.kind} would be read as {reader.label or reader.kind}"
        if reader.label != writer.label and reader.has_known_meaning and writer.has_known_meaning:
            return self._fail(where, f"{change}, which changes the meaning of its values", path)
        if (excess := _find_excess(reader, writer)) is not None:
            limit = f"{reader.precision} digits" if reader.precision else reader.logical or "UTF-8"
            self._report(
                ChangeVerdict.BREAKING,
                where,
                f"the consumer's schema accepts only {limit}, but the records can contain other values",
                path,
                excess,
            )
        elif reader.label and writer.label and reader.label != writer.label:
            self._report(
                ChangeVerdict.UNKNOWN,
                where,
                f"{change}, and Sluice can't tell whether the two types have the same meaning",
                path,
            )
        elif (writer.kind, reader.kind) in _ROUNDING:
            self._report(ChangeVerdict.NOTE, where, f"{change}, which rounds large numbers", path)
        elif reader.label != writer.label:
            self._report(ChangeVerdict.NOTE, where, f"{change}; the stored values stay the same", path)
        return None

    def _fail(self, where: str, reason: str, path: ValuePath, value: Any = ANY_VALUE) -> AvroStep:
        self._report(ChangeVerdict.BREAKING, where, reason, path, value)
        return AvroStep(op=AvroOp.FAIL, where=where, reason=reason)

    def _report(self, verdict: ChangeVerdict, where: str, reason: str, path: ValuePath, value: Any = ANY_VALUE) -> None:
        self._count(len(reason) // 32)
        self.findings.append(AvroFinding(verdict, where or "the top level", reason, path, value))

    def _count(self, steps: int) -> None:
        self._steps += steps
        if self._steps > _MOST_STEPS:
            raise ValueError(f"reading one version with the other takes more than {_MOST_STEPS:,} steps")


def _constant(data: bytes) -> AvroStep:
    return AvroStep(op=AvroOp.CONSTANT, size=len(data), data=data)


def _shorten(of: AvroType) -> tuple[str, str]:
    """A type's kind, and its name without the namespace."""
    return of.kind, of.name.rpartition(".")[2]


def _set_children(step: AvroStep, ranked: list[tuple[int | None, AvroStep]]) -> None:
    """Give a record's step its children, and let it sort their output if they aren't in the order of their ranks."""
    step.children = [child for _, child in ranked]
    with_output = [(rank, index) for index, (rank, _) in enumerate(ranked) if rank is not None]
    order = [index for _, index in sorted(with_output)]
    if order != sorted(order):
        step.op = AvroOp.REORDER
        step.size = len(order)
        step.data = array("q", order).tobytes()


def _index_branches(reader: AvroType) -> dict[tuple[str, str], list[int]]:
    """The indexes of the reader's branches, by their kind and by each name under which they can be found.

    A key is ``=`` with the full name, ``alias`` with an alias, or a bare alias or short name.
    """
    indexes: dict[tuple[str, str], list[int]] = {}
    branches = reader.parts if reader.kind == "union" else [reader]
    for index, branch in enumerate(branches):
        namespace = branch.name.rpartition(".")[0]
        qualified = [f"{namespace}.{alias}" for alias in branch.aliases if "." not in alias]
        aliases = [f"alias {alias}" for alias in (*branch.aliases, *qualified)]
        _, short_name = _shorten(branch)
        for name in {f"={branch.name}", *aliases, *branch.aliases, short_name}:
            indexes.setdefault((branch.kind, name), []).append(index)
    return indexes


def _explain_no_branch(reader: AvroType, writer: AvroType, has_namesake: bool) -> str:
    reason = f"{writer} can't be read as {reader}"
    branches = reader.parts if reader.kind == "union" else ()
    has_similar_branch = not has_namesake and _shorten(writer) in map(_shorten, branches)
    if writer.is_named and (writer.kind == reader.kind or has_similar_branch):
        return f"{reason}; add {writer.name} to its aliases"
    return reason


def _choose_output(reader: AvroType, writer: AvroType) -> AvroOutput:
    """The way in which a scalar of the writer has to be written for the reader."""
    if reader.kind in ("bytes", "string") and not reader.is_bare:
        return AvroOutput.WITH_LENGTH
    if reader.kind == writer.kind:
        return AvroOutput.SAME
    return _WIDENED.get(reader.kind, AvroOutput.SAME)


def _make_scalar_step(writer: AvroType, where: str, output: AvroOutput, checks: list[AvroStep]) -> AvroStep:
    """The step that reads a scalar of the writer."""
    if writer.kind == "boolean":
        return AvroStep(op=AvroOp.BOOLEAN, where=where, size=0, output=output, reason="a boolean is neither 0 nor 1")
    if writer.kind == "int":
        return AvroStep(op=AvroOp.NUMBER, where=where, size=_INT_BYTES, output=output, children=checks)
    if writer.kind == "long":
        return AvroStep(op=AvroOp.NUMBER, where=where, size=_LONG_BYTES, output=output, children=checks)
    if writer.is_bare:
        size = REST
    elif writer.kind in ("bytes", "string"):
        size = PREFIXED
    else:
        size = writer.size if writer.extent is None else writer.extent
    return AvroStep(op=AvroOp.TEXT, where=where, size=size, output=output, children=checks)


def _pair_renamed(added: list[AvroField], dropped: list[AvroField]) -> dict[str, str]:
    """For added fields, in their order, the names of dropped ones that have the same type apart from null."""
    if not added:
        return {}
    candidates: dict[frozenset[str], list[str]] = {}
    for old_field in reversed(dropped):
        candidates.setdefault(_name_non_null_types(old_field.type), []).append(old_field.name)
    pairs = {}
    for new_field in added:
        if old_names := candidates.get(_name_non_null_types(new_field.type)):
            pairs[new_field.name] = old_names.pop()
    return pairs


def _name_non_null_types(avro_type: AvroType) -> frozenset[str]:
    branches = avro_type.parts if avro_type.kind == "union" else [avro_type]
    return frozenset(str(branch) for branch in branches if branch.kind != "null")


def _match_fields(wanted: list[AvroField], written: list[AvroField]) -> dict[str, AvroField]:
    """The reader's field for each of the writer's that has one: that of the same name, or else with that alias."""
    names = {field.name for field in written}
    targets = {field.name: field for field in wanted if field.name in names}
    for new_field in wanted:
        free = [alias for alias in new_field.aliases if alias in names and alias not in targets]
        if free and new_field.name not in names:
            targets[free[0]] = new_field
    return targets


def _list_checks(scalar: AvroType, where: str) -> list[AvroStep]:
    """The steps that test a scalar's content."""
    if scalar.day:
        return [AvroStep(op=AvroOp.BELOW, where=where, size=scalar.day, reason=_LOGICAL)]
    if scalar.precision:
        most = encode_unscaled(10**scalar.precision - 1)
        bounds = most + encode_unscaled(1 - 10**scalar.precision, len(most))
        return [AvroStep(op=AvroOp.DIGITS, where=where, size=len(most), data=bounds, reason=_LOGICAL)]
    if scalar.kind != "string":
        return []
    uuid = [AvroStep(op=AvroOp.UUID, where=where, reason=_LOGICAL)] if scalar.logical else []
    return [AvroStep(op=AvroOp.UTF8, where=where, reason="a string isn't UTF-8"), *uuid]


def _find_excess(reader: AvroType, writer: AvroType) -> int | str | None:
    """Return a value, in Avro's JSON, that the writer's type allows but the reader's rejects, or None."""
    if reader.precision and writer.precision:  # two decimals: a number with one digit too many
        fits = reader.precision >= writer.precision
        return None if fits else encode_unscaled(10**reader.precision, min(writer.size, 1000)).decode("latin-1")
    if reader.precision:  # plain bytes as a decimal: no bytes at all, or a huge number that fills a fixed type
        return "\x7f" * min(writer.size, 1000)
    if reader.kind == "string" and writer.kind == "bytes":
        return "\xff"  # invalid UTF-8
    if reader.logical != writer.logical and (reader.day or (reader.kind == "string" and reader.logical)):
        return -1 if reader.day else ""  # not a time of day, or not a UUID
    return None
