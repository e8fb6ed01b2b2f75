"""Selection of records from a ReplayJob's range, and changes to the selected records."""

import re
from enum import StrEnum
from typing import Annotated, Final

from pydantic import Field, model_validator

from sluice.api.base import Model, cel, pattern_message, rules
from sluice.api.choices import Framing, OnError

HeaderName = Annotated[str, Field(min_length=1, max_length=249)]
Exact = Annotated[list[Annotated[str, Field(max_length=1024)]], Field(min_length=1, max_length=1000)]
Prefixes = Annotated[list[Annotated[str, Field(min_length=1, max_length=1024)]], Field(min_length=1, max_length=100)]
Regex = Annotated[str, Field(min_length=1, max_length=512)]
"""In RE2's syntax, which takes time in proportion to the text, whatever the expression."""
_STEP: Final = r"\.([A-Za-z_][A-Za-z0-9_]*)|\['([^'\\]+)'\]"
"""To a part of a value, as CEL writes it."""


class HashRange(Model):
    """A share of all keys: the same keys each time, whatever the number of partitions."""

    model_config = rules(cel("self.from < self.to", "the range is empty: hashRange.from has to be below hashRange.to"))

    from_: int = Field(
        alias="from", default=0, ge=0, le=99, description="Start of the hash range, as a percentage (inclusive)."
    )
    to: int = Field(ge=1, le=100, description="End of the hash range, as a percentage (exclusive).")


class KeySelection(Model):
    """Selection by key. A record without a key is never selected."""

    model_config = rules(
        cel(
            "[has(self.exact), has(self.prefix), has(self.regex), has(self.hashRange)].filter(x, x).size() == 1",
            "set exactly one of exact, prefix, regex and hashRange in select.key",
        )
    )

    exact: Exact | None = Field(default=None, description="Selects records whose key, read as UTF-8, is in this list.")
    prefix: Prefixes | None = Field(
        default=None, description="Selects records whose key, read as UTF-8, starts with one of these prefixes."
    )
    regex: Regex | None = Field(
        default=None,
        description="A regular expression (RE2) that matches part of the key, read as UTF-8. With `^` and `$`, it has to match the whole key.",
    )
    hash_range: HashRange | None = Field(
        default=None,
        description="Selects a percentage of all keys by their murmur2 hash, which Kafka's default partitioner uses. For "
        "example, `to: 10` selects 10 % of the keys, from all partitions.",
    )


class HeaderSelection(Model):
    """A header that a record must have, or must not. Where a name comes more than once, one of them is enough."""

    model_config = rules(
        cel(
            "[has(self.exact), has(self.prefix), has(self.regex), has(self.absent) && self.absent].filter(x, x).size() <= 1",
            "set at most one of exact, prefix, regex and absent for a header",
        )
    )

    name: HeaderName = Field(description="Name of the header.")
    exact: Exact | None = Field(default=None, description="The header's value, read as UTF-8, must be in this list.")
    prefix: Prefixes | None = Field(
        default=None, description="The header's value, read as UTF-8, must start with one of these prefixes."
    )
    regex: Regex | None = Field(default=None, description="A regular expression (RE2) that matches part of the value.")
    absent: bool = Field(default=False, description="Select records that don't have this header.")


class ValueSelection(Model):
    """Selection by value, with an expression about the record."""

    cel: str = Field(
        min_length=1,
        max_length=4096,
        description="A CEL expression. Records for which it is true are selected. The variables are `value` (in the "
        "shape of the current `schema` of the source's Topic, or read as JSON if there is none; `null` for a "
        "tombstone), `valueText` (the bytes of the value as UTF-8, whatever its schema; empty for a "
        "tombstone), `schemaId` and `schemaVersion` (of the version that the value was written with; `null` "
        "if unknown), `key` (as UTF-8; `null` if there is none), `headers` (a map of UTF-8), `keyHex` and "
        "`valueHex` (the bytes in hexadecimal, or `null`), `headersHex` (for each name, a list of such "
        "values), `timestamp` (a timestamp), and `offset` and `partition` of the source.",
    )
    framing: Framing = Field(
        default=Framing.NONE,
        description="Set it to `Confluent` if a zero byte and a four-byte schema id precede the JSON. This isn't needed "
        "if the source's Topic has a schema with this `framing`.",
    )
    on_error: OnError = Field(
        default=OnError.FAIL,
        description="What to do with a record for which the expression can't be evaluated, because its value can't be "
        "read, a field is missing, or a field has the wrong type. `Fail`: the replay fails, and reports the "
        "record's offset. `Exclude`: the record is left out (counted in `filtered`). `Include`: the record "
        "is selected. With `Exclude` and `Include`, `status.progress.expressionProblems` counts such records "
        "by cause.",
    )


_HEADER: Final = (
    "[[h.name], has(h.exact) ? h.exact : [], has(h.prefix) ? h.prefix : [], has(h.regex) ? [h.regex] : [],"
    " has(h.absent) && h.absent ? ['absent'] : []]"
)
"""A header's condition in CEL, the same whether ``absent`` has its default or is left out."""


class Selection(Model):
    """Selection of records from the range. A record has to match all criteria."""

    model_config = rules(
        cel(
            "has(self.key) || has(self.value) || (has(self.headers) && self.headers.size() > 0) || self.latestPerKey",
            "select is empty: set key, headers, value or latestPerKey in it, or remove it",
        ),
        cel(
            "has(self.key) == has(oldSelf.key) && (!has(self.key) || self.key == oldSelf.key) && has(self.value) == has(oldSelf.value) && (!has(self.value) || self.value == oldSelf.value) && self.latestPerKey == oldSelf.latestPerKey && has(self.headers) == has(oldSelf.headers) && (!has(self.headers) || "
            f"self.headers.map(h, {_HEADER}) == oldSelf.headers.map(h, {_HEADER}))",
            "the selection of records can't be changed after a replay was created: delete it, or create another ReplayJob",
        ),
    )

    key: KeySelection | None = Field(default=None, description="Select records by key.")
    headers: list[HeaderSelection] = Field(
        default_factory=list,
        max_length=20,
        description="Select records by headers. A record has to meet all of these conditions.",
    )
    value: ValueSelection | None = Field(
        default=None,
        description="Select records by their contents. The contents are read only if the record meets all other conditions.",
    )
    latest_per_key: bool = Field(
        default=False,
        description="Copy only the last selected record of each key, which may be a tombstone. Records without a key are "
        "left out.",
    )


class SkipPresentBy(StrEnum):
    """Means of recognizing a record in the target."""

    PROVENANCE = "Provenance"
    HEADER = "Header"
    FIELD = "Field"


class SkipPresent(Model):
    """Leaves out what the target holds already, in the same partition, when a worker begins."""

    model_config = rules(
        cel(
            "(self.by == 'Header') == has(self.header)",
            "skipPresent.header is needed with by: Header, and not allowed otherwise",
        ),
        cel(
            "(self.by == 'Field') == has(self.field)",
            "skipPresent.field is needed with by: Field, and not allowed otherwise",
        ),
    )

    by: SkipPresentBy = Field(
        description="How the replay recognises records that are already in the target. `Provenance`: by the header "
        "`sluice-replay-source`, which a replay adds if it has `provenance: Headers`. `Header`: by a header "
        "whose value identifies a record. `Field`: by a field of the value that identifies it.",
    )
    header: HeaderName | None = Field(
        default=None,
        description="With `by: Header`: name of the header. If a record has it more than once, the last value is used. "
        "Records without it are copied.",
    )
    field: str | None = Field(
        default=None,
        max_length=512,
        pattern=f"^value({_STEP})+$",
        json_schema_extra=pattern_message(
            "has to be the path of a field, such as value.order.id, or value['order-id'] if a name contains special "
            "characters"
        ),
        description="With `by: Field`: path of the field, as in CEL: `value.order.id`, or `value['order-id']`. Values are read with the `schema` of the source's or the target's Topic, or else as JSON. The field has to be a string, bytes or a whole number. Records without it are copied.",
    )

    @model_validator(mode="after")
    def _check_source(self) -> SkipPresent:
        if (self.by is SkipPresentBy.HEADER) != (self.header is not None):
            raise ValueError("skipPresent.header is needed with by: Header, and not allowed otherwise")
        if (self.by is SkipPresentBy.FIELD) != (self.field is not None):
            raise ValueError("skipPresent.field is needed with by: Field, and not allowed otherwise")
        return self

    @property
    def way(self) -> tuple[str, ...]:
        """The path in ``field``, split into the names of nested fields of a record's value; empty if it is unset."""
        return tuple(name or quoted for name, quoted in re.findall(_STEP, self.field or ""))


class HeaderChanges(Model):
    """Changes to the headers of selected records. The headers keep their order."""

    model_config = rules(
        cel(
            "(has(self.drop) && self.drop.size() > 0) || (has(self.rename) && self.rename.size() > 0)",
            "headers is empty: set drop or rename in it, or remove it",
        ),
        cel(
            "!has(self.drop) || !has(self.rename) || !self.drop.exists(name, name in self.rename)",
            "a header can't be both dropped and renamed",
        ),
        cel(
            "!has(self.rename) || !('' in self.rename) && self.rename.all(name, !self.rename[name].startsWith('sluice-replay-'))",
            "headers.rename needs an old and a new name, and the new one can't start with sluice-replay-: that "
            "prefix is reserved for the headers that replays add",
        ),
    )

    drop: list[HeaderName] = Field(default_factory=list, max_length=50, description="Names of headers to leave out.")
    rename: dict[str, HeaderName] = Field(
        default_factory=dict,
        max_length=50,
        description="Headers to rename, as a map from the current name to the new name.",
    )


class Provenance(StrEnum):
    """Provenance that a copied record carries."""

    NONE = "None"
    HEADERS = "Headers"
