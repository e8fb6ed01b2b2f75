"""A reader for the fields of Strimzi's objects. It remembers what was read, so that the rest can be reported."""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

Part = Mapping[str, Any]
RENDERING: Final = "Render it first, for example with helm template or envsubst"
RENDER_FIRST: Final = f"{RENDERING}, and convert the output"
PLACEHOLDER: Final = re.compile(r"\{\{.*?\}\}|\$\{.*?\}")


class UnconvertibleError(Exception):
    """An object without a counterpart; the message gives the reason."""


class StrimziFields:
    """The fields at one path of an object.

    ``owner`` is the object's kind and name. It begins the errors' messages, unless it is empty.
    """

    def __init__(self, part: Any, path: str, owner: str = "") -> None:
        self.path = path
        self.owner = owner
        self._part = read_fields(part, f"{owner}: {path}" if owner else path)
        self._taken: set[str] = set()
        self._inner: dict[str, StrimziFields] = {}

    def locate(self, name: str) -> str:
        """The path of a field."""
        return f"{self.path}.{name}" if self.path else name

    def reject(self, name: str, problem: str) -> UnconvertibleError:
        """An error about a field. ``problem`` continues a sentence that begins with the field's path."""
        message = f"{self.locate(name)} {problem}"
        return UnconvertibleError(f"{self.owner}: {message}" if self.owner else message)

    def list_names(self) -> list[str]:
        """The names of the fields that have a value."""
        return [name for name in self._part if self.has(name)]

    def has(self, name: str) -> bool:
        """Whether a field has a value."""
        return self.peek(name) is not None

    def peek(self, name: str) -> Any:
        """A field's value. The field still counts as unread."""
        return self._part.get(name)

    def take(self, name: str, default: Any = None) -> Any:
        """Mark a field as read, and return its value; ``default`` if it is unset."""
        self._taken.add(name)
        return self._part[name] if self.has(name) else default

    def inside(self, name: str) -> StrimziFields:
        """Take a field that is an object, and return a reader for it."""
        return self._open(self.take(name, {}), name)

    def each(self, name: str) -> list[StrimziFields]:
        """Take a field that is a list of objects, and return a reader for each."""
        return [self._open(entry, f"{name}.{number}") for number, entry in enumerate(self.take_list(name))]

    def take_list(self, name: str) -> list[Any]:
        """Take a field that must be a list; empty if it is unset."""
        entries = self.take(name, [])
        if not isinstance(entries, list):
            raise self.reject(name, "isn't a list: start each entry with a hyphen")
        return entries

    def take_number(self, name: str) -> int | None:
        """Take a field that must be a whole number, quoted or not; None if it is unset."""
        if (value := self.take(name)) is None:
            return None
        if not re.fullmatch(r"[0-9]{1,20}", text := format_setting(value).strip()) or isinstance(value, list):
            raise self.reject(name, f"is {value}: set a whole number")
        return int(text)

    def take_text(self, name: str) -> str | None:
        """Take a field that must be a single value without a placeholder; None if it is unset or empty."""
        value = self.take(name, "")
        if isinstance(value, Mapping | list):
            raise self.reject(name, "contains nested fields: set a single value")
        text = format_setting(value)
        if placeholder := PLACEHOLDER.search(text):
            raise self.reject(name, f"contains the placeholder {placeholder[0]}. {RENDER_FIRST}")
        return text or None

    def require_text(self, name: str) -> str:
        """Take a field as `take_text` does. It must be set."""
        if (text := self.take_text(name)) is None:
            raise self.reject(name, "is missing")
        return text

    def take_flag(self, name: str, *, default: bool) -> bool:
        """Take a field that must be true or false."""
        text = self.take_text(name)
        if text not in (None, "true", "false"):
            raise self.reject(name, f"is {text}: set true or false")
        return default if text is None else text == "true"

    def list_unread(self) -> Iterator[tuple[StrimziFields, str]]:
        """The fields that haven't been taken, each as its reader and its name."""
        for name in self._part:
            if name not in self._taken:
                yield self, name
        for inner in self._inner.values():
            yield from inner.list_unread()

    def _open(self, part: Any, name: str) -> StrimziFields:
        if name not in self._inner:
            self._inner[name] = StrimziFields(part, self.locate(name), self.owner)
        return self._inner[name]


def read_fields(part: Any, path: str) -> Part:
    """The fields of a value that must be an object or unset."""
    if isinstance(part, list):
        raise UnconvertibleError(f"{path} is a list: write its fields as key: value, without hyphens")
    if not isinstance(part, Mapping | None):
        raise UnconvertibleError(f"{path} isn't an object with fields")
    return {str(key): value for key, value in (part or {}).items()}


def format_setting(value: Any) -> str:
    """A configuration value as Kafka writes it."""
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, float) and value.is_integer():  # such as 6.048e+8
        return str(int(value))
    if isinstance(value, Sequence) and not isinstance(value, str):
        return ",".join(map(format_setting, value))
    return str(value)
