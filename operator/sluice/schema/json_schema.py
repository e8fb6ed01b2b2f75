"""Compile a JSON Schema with its imports, and validate, read and convert values.

The library ``jsonschema_rs`` validates. Sluice's own code limits the search for errors (`json_errors`), compares two
schemas (`json_comparison`), and finds the types and units of fields (`json_value_types`, `json_schema_lookup`).
"""

import json
import re
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import replace
from decimal import Decimal
from functools import cached_property, lru_cache, partial, reduce
from operator import getitem
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import quote, unquote, urldefrag, urljoin

from sluice.schema import json_errors
from sluice.schema.child_process import LIMITS, run_child
from sluice.schema.format_interface import (
    NOT_JSON,
    ExactValue,
    MigrationChanges,
    MisfitError,
    NotJsonError,
    SchemaDifference,
    Violation,
)
from sluice.schema.json_schema_lookup import JsonPlace, JsonPlaces, describe_changes
from sluice.schema.schema_text_and_versions import SchemaText, check_text_limits
from sluice.schema.time_units import UNIT_OF_NAME

if TYPE_CHECKING:
    from jsonschema_rs import Resolved, ValidationError, Validator

_HOST: Final = "https://imports.invalid/"
_BASE: Final = _HOST + "_/" * 8
"""The made-up address of a schema without ``$id``. Its directories keep ``../a.json`` and ``a.json`` distinct."""
_DEEPEST_SCHEMA: Final = 256
_LIGHT_REFERENCES: Final = 10
_LIGHT_PATTERNS: Final = 200
"""A schema with more references, or more characters in patterns, is first compiled in a child process with limits."""
_TRIAL: Final = """
import json, jsonschema_rs, orjson
from sluice.schema.json_schema import JsonSchema, SchemaText
set_limits()
try:
    definition, imports = json.load(sys.stdin.buffer)
    schema = JsonSchema(SchemaText(format="JSONSchema", definition=definition, imports=imports), is_trial=True)
    list(schema.validator.iter_errors(None))  # follows every path, as the check of a valid value can
except (ValueError, MemoryError) as error:
    sys.exit(isinstance(error, MemoryError))
"""
_PATTERN_FAULTS: Final = (
    (r"\(\?<?[=!]|\\[1-9]|\\k<", "look-around and back-references aren't supported, since patterns run in linear time"),
    (
        r"\[[^\]]*(\\[wdsWDS]-[^\]]|[^\[\\]-\\[wdsWDS])",
        r"a hyphen next to a class such as \w is not a range; write it as \-",
    ),
    (r"\{\d*,?\d{3,}\}", "it is too large when its repetitions are expanded; limit the length with maxLength"),
)


class JsonSchema:
    """A compiled JSON Schema. References lead to the schema itself or to its imports, and are never fetched."""

    def __init__(self, text: SchemaText, *, is_trial: bool = False) -> None:
        """Compile a schema, which may wait for a child process. Raises a ValueError with the location of a mistake."""
        # Both libraries are native code. With them, one core validates 375,000 records of 80 bytes per second,
        # compared with 8,000 for jsonschema and json.
        import jsonschema_rs
        import orjson

        check_text_limits(text)
        self.text = text
        self._loads = orjson.loads
        self._document = _parse_document(text.definition, "it")
        self._imports = {name: _parse_document(file, f"the import {name}") for name, file in text.imports}
        # A schema that may be expensive is first compiled in a child process with limits, which sets `is_trial`.
        if not is_trial and _is_heavy([self._document, *self._imports.values()]) and not _passes_trial(text):
            raise ValueError(f"compiling it takes more than {LIMITS}; use fewer or simpler patterns and references")
        # The name of each import, by each address under which a reference may request it.
        self._addresses: dict[str, str] = {}
        self._add_base(urljoin(_BASE, _find_id(self._document)))
        self._draft: int | None = None
        try:
            try:
                self.validator = self._compile(self._document, self._find_import)
            except jsonschema_rs.ValidationError as error:
                if error.instance_path[-1:] != ["items"] or "$schema" in self._document:
                    raise
                # Confluent's registry assumes draft 7 for a schema without $schema, and there `items` can be a list.
                self._draft = jsonschema_rs.Draft7
                self.validator = self._compile(self._document, self._find_import)
        except jsonschema_rs.ValidationError as error:
            # The error doesn't include its file, so look for the document that has the faulty part at that path.
            files = {"": self._document} | {f"the import {name}: ": file for name, file in self._imports.items()}
            file = next((name for name, document in files.items() if _has_fault(document, error)), "")
            raise ValueError(file + _explain_schema_error(error)) from None

    def _compile(self, document: Any, retriever: Callable[[str], Any], **options: Any) -> Validator:
        import jsonschema_rs as library

        build = library.validator_for if self._draft is None else library.Draft7Validator
        return build(
            document,
            validate_formats=self.text.checks_formats,
            retriever=retriever,
            base_uri=_BASE,
            pattern_options=library.RegexOptions(),  # linear time
            **options,
        )

    @cached_property
    def _error_finder(self) -> Validator | None:
        """The validator that `json_errors` uses. None if the rewritten schema exceeds the library's depth limit."""
        is_old = json_errors.has_old_draft(self._document, otherwise=self._draft is not None)
        rewrite = partial(json_errors.rewrite_schema, is_old=is_old)
        document = rewrite(self._document)
        if document == self._document and not self._imports:
            return self.validator
        try:
            return self._compile(document, lambda at: rewrite(self._find_import(at)), keywords=json_errors.KEYWORDS)
        except ValueError:
            return None

    def list_errors(self, value: Any, size: int, *, only_first: bool = False) -> list[ValidationError]:
        """The errors of a parsed value of ``size`` bytes. The list is empty if they are too expensive to find."""
        if self._error_finder is None:
            return []
        return json_errors.find_errors(self._error_finder, value, size, only_first=only_first)

    def _add_base(self, base: str) -> None:
        for name in self._imports:
            self._addresses.setdefault(_normalize(urljoin(base, name)), name)

    def _find_import(self, address: str, /) -> Any:
        """Return the import at an address. It matches by its name, relative to any file loaded so far, or by its id."""
        by_id = (name for name, file in self._imports.items() if _normalize(_find_id(file)) == unquote(address))
        if (name := self._addresses.get(unquote(address)) or next(by_id, None)) is None:
            raise LookupError(address)
        self._add_base(address)
        document = self._imports[name]
        if urljoin(address, _find_id(document)).rstrip("#") == address or isinstance(document, bool):
            return document
        # The library can't follow the references of a file that has two addresses.
        return {word: part for word, part in document.items() if word not in ("$id", "id")}

    @cached_property
    def root(self) -> Resolved:
        """The definition, with its draft and a resolver of its references."""
        from jsonschema_rs import Registry

        registry = Registry([(_BASE, self._document)], draft=self._draft, retriever=self._find_import)
        return registry.resolver(_BASE).lookup("#")

    @cached_property
    def top(self) -> JsonPlace:
        """The place of a whole value."""
        return JsonPlaces(self.root).top

    @cached_property
    def _has_units(self) -> bool:
        texts = (self.text.definition, *(text for _, text in self.text.imports))
        return any(name in text for text in texts for name in UNIT_OF_NAME)

    def _is_json(self, payload: bytes) -> bool:
        try:
            self._loads(payload)
        except ValueError:
            return False
        return True

    def accepts(self, payload: bytes) -> bool:
        """Whether a payload is valid, without the cost of finding out why it isn't."""
        try:
            return self.validator.is_valid(self._loads(payload))
        except ValueError:
            return False

    def validate(self, payload: bytes) -> Violation | None:
        """The violation of a payload that was written with this schema, or None."""
        try:
            value = self._loads(payload)
        except ValueError as error:
            return (f"{NOT_JSON}: {error}",) * 2
        try:
            if self.validator.is_valid(value):
                return None
            errors = self.list_errors(value, len(payload), only_first=True)
        except ValueError as error:  # nested too deeply
            return (f"it can't be validated: {error}",) * 2
        if not errors:
            return ("it doesn't match the schema",) * 2
        first = errors[0]
        where = _pointer(first.instance_path)
        keyword = json_errors.restore_location(_pointer(first.schema_path))
        return (
            f"it doesn't match the schema at {keyword or 'the top level'}",
            f"at {where}: {first.message}" if where else first.message,
        )

    def make_reader(self, writer: JsonSchema) -> Callable[[bytes], Any]:
        """A function that parses ``writer``'s payloads, after converting those that this schema rejects."""
        convert, loads, is_valid = self._make_completer(writer), self._loads, self.validator.is_valid

        def read(payload: bytes) -> Any:
            try:
                if is_valid(value := loads(payload)):
                    return value
            except ValueError:
                pass  # `convert` raises the error with the reason
            return loads(convert(payload))

        return read

    def read_exactly(self, payload: bytes) -> Any:
        """Parse a valid payload without a loss. Raises MisfitError."""
        return self.parse_with_units(self._require_valid(payload))

    def parse_with_units(self, payload: bytes) -> Any:
        """Parse like `parse_exactly`, but return a `TimeCount` for each number that this schema declares as a time."""
        if not self._has_units:
            return parse_exactly(payload)
        from sluice.schema.json_migration_values import add_units

        try:
            return add_units(parse_exactly(payload), self.top)
        except RecursionError:
            raise MisfitError("it is nested too deeply") from None

    def make_converter(self, writer: JsonSchema) -> Callable[[bytes], bytes]:
        """A function that adds the defaults of missing required properties, and writes times in this schema's units."""
        changes = describe_changes(self.top, writer.top) if self._has_units and writer._has_units else None
        if changes is None or not (changes.converted or changes.differences):
            return self._make_completer(writer)

        def convert(payload: bytes) -> bytes:
            rescaled = self._write(writer.read_exactly(payload))
            return rescaled if self.accepts(rescaled) else self._require_valid(self._add_defaults(rescaled))

        return convert

    def describe_conversion(self, writer: JsonSchema) -> MigrationChanges:
        """The effects of `make_converter` on ``writer``'s values."""
        changes = describe_changes(self.top, writer.top)
        others = (difference for difference in self.compare(writer) if not difference.is_converted)
        return replace(changes, differences=[*changes.differences, *others])

    def _make_completer(self, writer: JsonSchema) -> Callable[[bytes], bytes]:
        """A function that keeps a valid payload, and adds the defaults of required properties that are missing."""

        def convert(payload: bytes) -> bytes:
            if self.accepts(payload):
                return payload
            if violation := writer.validate(payload):  # defaults must not hide a faulty record
                raise (MisfitError if self._is_json(payload) else NotJsonError)(violation[0])
            return self._require_valid(self._add_defaults(payload))

        return convert

    def _add_defaults(self, payload: bytes) -> bytes:
        """Return the payload with the schema's default added for each required property that is missing."""
        import orjson

        value = _parse_with(payload, orjson.Fragment)  # numbers keep their digits
        for error in self.list_errors(self._loads(payload), len(payload)):
            if error.kind.name == "required":
                name, parent = error.kind.as_dict()["property"], value
                for step in error.instance_path:
                    parent = parent[str(step) if isinstance(parent, dict) else step]
                with suppress(KeyError):  # without a default, it stays invalid
                    parent[name] = self._find_default(error, name)
        try:
            return orjson.dumps(value)
        except TypeError:
            raise MisfitError("it is nested too deeply to be converted") from None

    def _find_default(self, error: ValidationError, name: str) -> Any:
        """Return the default of the property ``name``, which the ``required`` error reports as missing.

        The default is looked up in the ``properties`` beside that ``required`` keyword, following a limited number of
        references. Raise KeyError if there is none.
        """
        from jsonschema_rs import ReferencingError

        place = error.absolute_keyword_location or "#" + quote(_pointer(error.schema_path))
        reference = json_errors.restore_location(place).removesuffix("/required") + quote(
            _pointer(["properties", name])
        )
        found = self.root
        with suppress(ReferencingError):
            for _ in range(10):
                found = found.resolver.lookup(reference)
                contents = found.contents
                if not isinstance(contents, dict):
                    break
                if "default" in contents:
                    return contents["default"]
                reference = str(contents["$ref"])
        raise KeyError(name)

    def encode(self, value: Any) -> bytes:
        """An expression's result as JSON. Timestamps are RFC 3339, unless the schema has a unit. Raises MisfitError."""
        return self._require_valid(self._write(value))

    def _write(self, value: Any) -> bytes:
        import orjson

        from sluice.schema.json_migration_values import prepare_json

        try:
            return orjson.dumps(prepare_json(value, self.top), option=orjson.OPT_NON_STR_KEYS)
        except TypeError, ValueError, RecursionError:
            raise MisfitError(
                "it contains something that JSON can't represent, such as bytes, a duration, NaN or unknown fields"
            ) from None

    def _require_valid(self, payload: bytes) -> bytes:
        if violation := self.validate(payload):
            raise MisfitError(violation[0])
        return payload

    def compare(self, writer: JsonSchema) -> list[SchemaDifference]:
        """The reasons that this schema rejects values that ``writer`` accepts, and notes."""
        from sluice.schema.json_comparison import compare_json_schemas  # imported late: workers never need it

        parts = [(s.text.checks_formats, json.dumps([s._document, s._imports], sort_keys=True)) for s in (self, writer)]
        return [] if parts[0] == parts[1] else compare_json_schemas(self, writer)


def parse_exactly(payload: bytes) -> Any:
    """Parse any JSON for a migration, with ExactValue for numbers that CEL would round. Raises MisfitError."""

    def parse_number(text: str) -> Any:
        if text.lstrip("-").isdigit():
            return int(text) if -(2**63) <= int(text) < 2**64 else ExactValue(float(text), text)
        return float(text) if Decimal(repr(float(text))) == Decimal(text) else ExactValue(float(text), text)

    return _parse_with(payload, parse_number)


def _parse_with(payload: bytes, parse_number: Callable[[str], Any]) -> Any:
    import orjson

    def make_object(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
        if len(made := dict(pairs)) < len(pairs):
            raise MisfitError("an object contains the same key twice, so one of the two values would be lost")
        return made

    try:
        orjson.loads(payload)  # rejects what `json` would let pass, such as NaN
        return json.loads(payload, parse_int=parse_number, parse_float=parse_number, object_pairs_hook=make_object)
    except ValueError, ArithmeticError, RecursionError:
        raise MisfitError("it isn't JSON, or is nested too deeply") from None


def _parse_document(text: str, subject: str) -> Any:
    import orjson

    try:
        document = orjson.loads(text)
    except orjson.JSONDecodeError as error:
        raise ValueError(f"{subject} isn't JSON: {error}") from None
    if not isinstance(document, dict | bool):
        raise ValueError(f"{subject} has to be an object: {{…}}")
    # Check the depth level by level, without recursion.
    level: list[Any] = [document]
    for _ in range(_DEEPEST_SCHEMA):
        lists = (node.values() if isinstance(node, dict) else node for node in level if isinstance(node, dict | list))
        if not (level := [child for children in lists for child in children]):
            return document
    raise ValueError(f"{subject} is nested deeper than {_DEEPEST_SCHEMA} levels")


def _is_heavy(nodes: list[Any]) -> bool:
    """Whether the library might take long to compile these documents: a few bytes can cost it minutes or gigabytes."""
    references = patterns = 0
    for node in nodes:  # the loop appends to this list
        if isinstance(node, list):
            nodes += node
        elif isinstance(node, dict):
            references += len(node.keys() & {"$ref", "$dynamicRef", "$recursiveRef"})
            if isinstance(node.get("pattern"), str):
                patterns += len(node["pattern"])
            if isinstance(node.get("patternProperties"), dict):
                patterns += sum(map(len, node["patternProperties"]))
            nodes += node.values()
    return references > _LIGHT_REFERENCES or patterns > _LIGHT_PATTERNS


@lru_cache(256)
def _passes_trial(text: SchemaText) -> bool:
    return run_child(_TRIAL, data=json.dumps([text.definition, text.imports]).encode())[0] == 0


def _normalize(address: str) -> str:
    return unquote(urldefrag(address).url)


def _find_id(document: Any) -> str:
    found = document.get("$id", document.get("id")) if isinstance(document, dict) else None
    return found if isinstance(found, str) else ""


def _has_fault(document: Any, error: ValidationError) -> bool:
    with suppress(LookupError, TypeError):
        return bool(reduce(getitem, error.instance_path, document) == error.instance)
    return False


def _explain_schema_error(error: ValidationError) -> str:
    message = error.message
    if missing := re.search(r"LookupError: (\S+)", message):
        message = f"it refers to {missing[1]}, which isn't among its imports; references are never fetched"
    elif message.endswith('is not a "regex"'):
        causes = (cause for sign, cause in _PATTERN_FAULTS if re.search(sign, message))
        message += ": " + next(causes, "check its brackets and escapes")
    elif error.instance_path[-1:] == ["items"] and isinstance(error.instance, list):
        message += '; use prefixItems, or set "$schema" to "http://json-schema.org/draft-07/schema#"'
    message = re.sub(re.escape(_HOST) + "(_/)*", "", message)
    where = _pointer(error.instance_path)
    return f"at {where}: {message}" if where else message


def _pointer(path: Iterable[str | int]) -> str:
    import jsonpointer  # late: only a value that doesn't fit needs a pointer

    return "".join(f"/{jsonpointer.escape(str(part))}" for part in path)
