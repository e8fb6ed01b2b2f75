"""The selection of records that a search and a replay share: its flags, and the ReplayJob's fields for them."""

import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final

from sluice.cel.regex import compile_regex
from sluice.plan.browse.hex_notation import looks_like_hex, parse_word

if TYPE_CHECKING:
    from sluice.schema.schema import Schema

_WRITTEN_IN_SEVERAL_WAYS: Final = re.compile(r'[^ -~]|" ?[:,]|[:,] ?"')
"""Characters that JSON may escape, and separators beside which it may have spaces."""
_SURROGATE: Final = re.compile("[\ud800-\udfff]")
"""The characters that Python puts in an argument for bytes that aren't UTF-8."""


@dataclass(frozen=True, kw_only=True)
class SearchSelection:
    """Conditions as people type them; a record has to meet all. ``headers`` are ``NAME`` or ``NAME=VALUE``.

    ``hex``: a key, a prefix, a header's value or a text that begins with ``0x`` is bytes. The ReplayJob's fields for
    keys and headers take only text, so an expression stands for such conditions.
    """

    keys: Sequence[str] = ()
    key_prefixes: Sequence[str] = ()
    key_regex: str | None = None
    key_share: str | None = None
    headers: Sequence[str] = ()
    exclude_replayed: bool = False
    where: str | None = None
    text: str | None = None
    hex: bool = False

    def is_bytes(self, word: str) -> bool:
        """Whether a word of this selection is in the notation of bytes."""
        return self.hex and word.startswith("0x")

    def encode(self, word: str) -> bytes:
        """The bytes that a word of this selection stands for. Raises ValueError."""
        return parse_word(word, is_hex=self.hex)

    @property
    def bytes_cel(self) -> str | None:
        """The expression for the keys, prefixes and headers that are bytes."""
        conditions = []
        if any(map(self.is_bytes, self.keys)):
            conditions.append(f"keyHex in {json.dumps([self.encode(key).hex() for key in self.keys])}")
        if any(map(self.is_bytes, self.key_prefixes)):
            begins = " || ".join(f'keyHex.startsWith("{self.encode(prefix).hex()}")' for prefix in self.key_prefixes)
            conditions.append(f"keyHex != null && ({begins})")
        for name, _, value in (header.partition("=") for header in self.headers):
            if self.is_bytes(value):
                values = f"headersHex[?{json.dumps(name, ensure_ascii=False)}].orValue([])"
                conditions.append(f'"{self.encode(value).hex()}" in {values}')
        return " && ".join(conditions) or None

    @property
    def cel(self) -> str | None:
        """The one expression for bytes, ``text`` and ``where``."""
        conditions = [self.bytes_cel] if self.bytes_cel else []
        # valueText has U+FFFD for any invalid byte. The pairs of dots keep a match from beginning within a byte.
        if self.text and (self.is_bytes(self.text) or "\ufffd" in self.text):
            conditions.append(f'valueHex != null && valueHex.matches("^(..)*{self.encode(self.text).hex()}")')
        elif self.text:
            conditions.append(f"valueText.contains({json.dumps(self.text, ensure_ascii=False)})")
        if self.where:
            ends_comment = "\n" if "//" in self.where else ""
            conditions.append(f"({self.where}{ends_comment})" if conditions else self.where)
        return " && ".join(conditions) or None

    def list_flags(self) -> list[tuple[str, str]]:
        """The flags with a value that stand for this selection."""
        repeated = {"--key": self.keys, "--key-prefix": self.key_prefixes, "--header": self.headers}
        once = {
            "--key-regex": self.key_regex,
            "--key-share": self.key_share,
            "--text": self.text,
            "--where": self.where,
        }
        flags = [(flag, value) for flag, values in repeated.items() for value in values]
        return flags + [(flag, value) for flag, value in once.items() if value is not None]

    def build_select(self) -> dict[str, Any]:
        """The ReplayJob's ``spec.select``; empty if all records are selected.

        Raises:
            ValueError: a flag can't be read, or two flags conflict.
        """
        if why := self.explain_empty_flag():
            raise ValueError(why)
        self._check_flag_values()
        self._check_hex_is_used()
        if self.where and self.cel != self.where:
            _check_cel(self.where)  # by itself, since `a) || (b` would be valid in parentheses
        select: dict[str, Any] = {}
        if key := self._build_key_selection():
            select["key"] = key
        if headers := self._build_header_selections():
            select["headers"] = headers
        if cel := self.cel:
            select["value"] = {"cel": cel}
        return select

    def explain_empty_flag(self) -> str | None:
        """The message for a flag without a value, such as ``--where "$FILTER"`` with an unset variable; or None."""
        for flag, value in self.list_flags():
            if not value and flag == "--key":
                return "--key is empty: set it, or leave it out. To select the empty key, use --hex --key 0x"
            if not value or (self.hex and value == "0x" and flag in ("--key-prefix", "--text")):
                return f"{flag} is empty: set it, or leave it out"
        return None

    def _check_flag_values(self) -> None:
        """Raise `ValueError` if a flag's value isn't valid UTF-8, or a header has no name."""
        for flag, value in self.list_flags():
            if _SURROGATE.search(value):
                raise ValueError(f"{flag} isn't valid UTF-8, which is required because it is compared as text")
            if flag == "--header" and value.startswith("="):
                raise ValueError(f"{flag} has no name: set it, or leave it out")

    def _check_hex_is_used(self) -> None:
        header_values = [header.partition("=")[2] for header in self.headers]
        words = (*self.keys, *self.key_prefixes, *header_values, self.text or "")
        if self.hex and not any(map(self.is_bytes, words)):
            raise ValueError(
                "--hex is set, but no key, header value or text starts with 0x: write the bytes with a 0x prefix"
            )

    def _build_key_selection(self) -> dict[str, Any]:
        """``spec.select.key``; empty if the keys are bytes, which `bytes_cel` selects."""
        fields: dict[str, Any] = {
            "exact": list(self.keys),
            "prefix": list(self.key_prefixes),
            "regex": self.key_regex,
            "hashRange": parse_key_share(self.key_share) if self.key_share else None,
        }
        key = {name: value for name, value in fields.items() if value}
        if len(key) > 1:
            raise ValueError("set only one of --key, --key-prefix, --key-regex and --key-share")
        if any(map(self.is_bytes, (*self.keys, *self.key_prefixes))):
            return {}
        return key

    def _build_header_selections(self) -> list[dict[str, Any]]:
        """``spec.select.headers``, without the headers whose values are bytes, which `bytes_cel` selects."""
        selections = []
        for header in self.headers:
            name, separator, value = header.partition("=")
            if self.is_bytes(value):
                continue
            selection: dict[str, Any] = {"name": name}
            if separator:
                selection["exact"] = [value]
            selections.append(selection)
        return selections

    def check(self) -> None:
        """Raise `ValueError` for a mistake that the API server or the operator would refuse in a replay."""
        share = self.build_select().get("key", {}).get("hashRange")
        if share and not share["from"] < share["to"] <= 100:
            raise ValueError(
                f"--key-share {self.key_share} is an empty range, or exceeds 100 percent: set a share such as 10 "
                "or 10-20"
            )
        if self.where:
            _check_cel(self.where)
        if self.key_regex:
            try:
                compile_regex(self.key_regex)
            except ValueError as error:
                raise ValueError(f"--key-regex isn't a valid regular expression (RE2): {error}; correct it") from None

    def check_keys(self, schema: Schema | None) -> None:
        """Raise `ValueError` if keys are compared from their first byte on, where this topic has a schema id."""
        has_text = not all(map(self.is_bytes, (*self.keys, *self.key_prefixes)))
        is_anchored = has_text or (self.key_regex or "").startswith(("^", "\\A"))
        if is_anchored and schema is not None and schema.key_framing == "Confluent":
            raise ValueError(
                "this topic's keys start with a schema ID (spec.schema.keyFraming), and a selection compares the raw "
                "bytes of a key, not the decoded key: use --key-regex without ^ to match text anywhere in the key, "
                "or add --hex for the bytes that topic tail shows as 0x…"
            )

    def check_fields(self, schema: Schema | None) -> str | None:
        """Raise `ValueError` if ``where`` doesn't fit the types of a topic's records; else return any warning."""
        if not self.where:
            return None
        from sluice.cel.schema_check import ValueSchemas, check_selection

        verdict = check_selection(self.where, ValueSchemas.of_current([schema]))
        if verdict.refusal is not None:
            raise ValueError(f"--where: {verdict.refusal}")
        return verdict.warning and f"--where: {verdict.warning}"

    def describe_hex_as_text(self) -> str | None:
        """A note if a key or a header's value looks like the bytes that ``topic tail`` shows, and is taken as text."""
        words = (*self.keys, *self.key_prefixes, *(header.partition("=")[2] for header in self.headers))
        word = None if self.hex else next(filter(looks_like_hex, words), None)
        return word and f"{word} is compared as text: add --hex if you mean hexadecimal bytes"

    def describe_unseen_text(self, schema: Schema | None) -> str | None:
        """A note if values may be shown with ``text`` in them, although their bytes don't have it."""
        if not self.text or self.is_bytes(self.text):
            return None
        if schema is not None and schema.format != "JSONSchema":
            return f"--text finds only the strings in {schema.format} values: use --where for numbers and enums"
        if _WRITTEN_IN_SEVERAL_WAYS.search(self.text):
            return (
                "--text compares bytes, and the stored JSON may contain different spaces or escapes than the "
                "output shows: --where finds all such records"
            )
        return None


def _check_cel(where: str) -> None:
    from sluice.cel.expressions import compile_cel

    try:
        mistake = compile_cel(where).mistake
    except ValueError as error:
        mistake = str(error)
    if mistake:
        raise ValueError(f"--where isn't a valid CEL expression: {mistake}; correct it")


def parse_key_share(text: str) -> Mapping[str, int]:
    """Parse ``--key-share``, a percentage of all keys or a range of percentages: ``10`` or ``10-20``.

    Raises:
        ValueError: it is neither.
    """
    match = re.fullmatch(r"(?:(\d{1,3})-)?(\d{1,3})", text, re.ASCII)
    if match is None:
        raise ValueError(f"--key-share {text} is neither a percentage (10) nor a range of percentages (10-20)")
    return {"from": int(match[1] or 0), "to": int(match[2])}
